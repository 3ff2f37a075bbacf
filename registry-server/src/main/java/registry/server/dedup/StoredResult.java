package registry.server.dedup;

import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.server.state.Deterministic;
import registry.server.state.ResultType;

/**
 * The result of a command, in the form in which it is kept for retries.
 *
 * @param type the {@link ApiException.Kind} of a rejection, or the {@link ResultType#name} of a result
 * @param value the error text or the result as text; null if only the outcome is kept
 */
@Deterministic
record StoredResult(Outcome outcome, String type, @Nullable String value) {
    /** The maximum length of a stored value, in characters. If a value is longer, only the outcome is stored. */
    static final int MAX_VALUE_CHARS = 32 << 10;

    /** The approximate heap size of a stored result, excluding its value. */
    static final int OVERHEAD_BYTES = 64;

    private static final StoredResult TRUE = new StoredResult(Outcome.APPLIED, ResultType.BOOLEAN.name(), "true");
    private static final StoredResult FALSE = new StoredResult(Outcome.APPLIED, ResultType.BOOLEAN.name(), "false");

    enum Outcome {
        APPLIED,
        /** A transaction whose operations were all undone. */
        ROLLED_BACK,
        REJECTED
    }

    /** Returns the stored form of a command's result. */
    static <R> StoredResult of(R result, ResultType<R> type) {
        if (result instanceof Boolean truth) {
            return truth ? TRUE : FALSE;
        }
        Outcome outcome = type.isRolledBack(result) ? Outcome.ROLLED_BACK : Outcome.APPLIED;
        return bounded(outcome, type.name(), type.encode(result, MAX_VALUE_CHARS));
    }

    /** Returns the stored form of the error that rejected a command. */
    static StoredResult of(ApiException rejection) {
        return bounded(Outcome.REJECTED, rejection.kind().name(), rejection.text());
    }

    private static StoredResult bounded(Outcome outcome, String type, @Nullable String value) {
        boolean fits = value != null && value.length() <= MAX_VALUE_CHARS;
        return new StoredResult(outcome, type, fits ? value : null);
    }

    /**
     * Returns a copy of this result without its value. A Boolean result is returned unchanged, because its value says
     * whether the write succeeded.
     */
    StoredResult outcomeOnly() {
        return type.equals(ResultType.BOOLEAN.name()) ? this : new StoredResult(outcome, type, null);
    }

    /** Returns the approximate heap size of this result in bytes. */
    int bytes() {
        return OVERHEAD_BYTES + (value == null || type.equals(ResultType.BOOLEAN.name()) ? 0 : 2 * value.length());
    }

    /**
     * Returns the stored result as the response to a retry.
     *
     * @throws ApiException the original rejection if the command was rejected, or an exception of kind
     *     {@code RESULT_LOST} if the command was applied but its result value was not kept
     */
    <R> R replay(ResultType<R> expected) {
        if (outcome != Outcome.REJECTED && type.equals(expected.name())) {
            if (value != null) {
                return expected.decode(value);
            }
            if (outcome == Outcome.ROLLED_BACK) {
                return expected.rollbackWithoutDetails();
            }
        }
        throw error();
    }

    /** Returns an exception that reports this outcome, for use when the original response cannot be rebuilt. */
    ApiException error() {
        return switch (outcome) {
            case APPLIED ->
                new ApiException(ApiException.Kind.RESULT_LOST, "the write was applied, but its response was lost");
            case ROLLED_BACK -> ApiException.rejected("the transaction was rolled back");
            case REJECTED ->
                new ApiException(
                        ApiException.Kind.valueOf(type),
                        value == null ? "the write was rejected; the error details were too large to store" : value);
        };
    }
}
