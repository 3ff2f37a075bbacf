package registry.it.faults;

/**
 * One operation on a register, as observed by its client. Every value is written only once, so a value identifies the
 * write that produced it.
 *
 * @param called when the operation was invoked, in nanoseconds
 * @param returned when the response arrived, in nanoseconds, or {@link Long#MAX_VALUE} if the outcome is unknown
 */
record Operation(Action action, long called, long returned) {
    /** The value of a register whose key does not exist. */
    static final String ABSENT = "";

    /** The request and its result. */
    sealed interface Action {
        /** A read that returned {@code value}. */
        record Read(String value) implements Action {}

        /** A write of {@code value}. If it was not acknowledged, it may or may not have been applied. */
        record Write(String value) implements Action {}

        /** A check-and-set that writes {@code value} only if the register contains {@code expected}. */
        record Swap(String expected, String value, Outcome outcome) implements Action {}
    }

    /** The outcome of a check-and-set. */
    enum Outcome {
        APPLIED,
        REJECTED,
        UNKNOWN
    }
}
