package registry.rpc;

/**
 * The identity of a write, which is the same in all its attempts.
 *
 * @param client the sending process: a random ID that is created when it starts
 * @param number counts the writes of that client, from 1
 * @param oldest the lowest number whose result the client still waits for. Results below it need
 *     not be kept, and a write below it is rejected.
 * @param isRetry whether an earlier attempt has an unknown outcome and may still reach the log
 */
public record RequestId(String client, long number, long oldest, boolean isRetry) {
    /** The maximum distance between a client's newest write and its oldest pending one. */
    public static final int WINDOW = 1024;

    /** Creates the ID of a first attempt. */
    public RequestId(String client, long number, long oldest) {
        this(client, number, oldest, false);
    }

    /** Returns this ID for an attempt that follows one with an unknown outcome. */
    public RequestId asRetry() {
        return new RequestId(client, number, oldest, true);
    }
}
