package registry.server.health.summary;

/**
 * The effect of a check on the instances that it applies to. The constants are declared in increasing order of
 * precedence. {@code UNREACHABLE} is last, because all other check results are irrelevant when the node is unreachable.
 */
enum CheckSeverity {
    NONE,
    WARNING,
    FLAPPING,
    /** Flapping and currently critical. */
    FLAPPING_CRITICAL,
    CRITICAL,
    MAINTENANCE,
    UNREACHABLE;

    boolean isFlapping() {
        return this == FLAPPING || this == FLAPPING_CRITICAL;
    }

    boolean isWorseThan(CheckSeverity other) {
        return compareTo(other) > 0;
    }
}
