package registry.haproxy;

/** The exit codes of {@code registry-haproxy}, other than 0 for success. */
final class ExitCode {
    static final int FAILURE = 1;

    /** The arguments or the configuration are invalid. */
    static final int USAGE = 2;

    private ExitCode() {}
}
