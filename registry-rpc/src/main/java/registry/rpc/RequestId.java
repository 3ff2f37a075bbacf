package registry.rpc;

import registry.api.ApiException;

/**
 * The ID with which the state machine deduplicates the attempts of a write.
 *
 * @param client a random ID that the sending process generates at startup, and after a {@linkplain #staleError stale
 *     write}
 * @param number the sequence number of the write within that client. Numbers increase, but can have gaps.
 * @param oldest the lowest sequence number that is still pending on the client. The state machine rejects writes with
 *     lower numbers and may discard their stored results.
 * @param isRetry whether an earlier attempt has an unknown outcome and may still reach the log
 */
public record RequestId(String client, long number, long oldest, boolean isRetry) {
    /**
     * The size of the deduplication window. The sequence numbers of a client's pending writes differ by less than this
     * value.
     */
    public static final int WINDOW = 1024;

    private static final String STALE_TEXT = "stale write rejected: the client is no longer waiting for this write";

    /**
     * Returns the error for an attempt whose number the client has already used or given up. If the client is still
     * waiting for that attempt, its host has been reverted to a memory snapshot.
     */
    public static ApiException staleError() {
        return ApiException.rejected(STALE_TEXT);
    }

    /** Returns whether an error is the {@link #staleError}, which RPC identifies only by its text. */
    static boolean isStale(ApiException error) {
        return error.text().equals(STALE_TEXT);
    }

    /** Creates the ID of a first attempt. */
    public RequestId(String client, long number, long oldest) {
        this(client, number, oldest, false);
    }

    /**
     * Returns a copy that is marked as a retry. The client sends this copy if the outcome of an earlier attempt is
     * unknown.
     */
    public RequestId asRetry() {
        return new RequestId(client, number, oldest, true);
    }
}
