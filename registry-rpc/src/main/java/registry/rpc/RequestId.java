package registry.rpc;

/**
 * The ID with which the state machine deduplicates the attempts of a write.
 *
 * @param client a random ID that the sending process generates at startup
 * @param number the sequence number of the write within that client, starting at 1
 * @param oldest the lowest sequence number that is still pending on the client. Results of earlier
 *     writes may be discarded, and earlier writes are rejected.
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
