package registry.server.rpc;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.limit.ExpensiveWork;
import registry.rpc.ServerRequest;

/**
 * A throttle that keeps expensive reads from delaying other requests.
 *
 * <p>The size of a response does not reveal its cost, because a read may examine any number of rows that ACLs then
 * hide. A read therefore runs in up to two attempts, and must have no side effects:
 *
 * <ol>
 *   <li>The first attempt runs on the calling thread. It is aborted if it calls {@link #markExpensive}, or if it
 *       {@linkplain #countRow counts} more than {@link #MAX_CHEAP_ROWS} rows. Table reads count rows only if the caller
 *       has restricted permissions.
 *   <li>The second attempt runs as {@link ExpensiveWork}.
 * </ol>
 *
 * <p>An instance belongs to one attempt and is not thread-safe.
 */
public final class ReadThrottle {
    private static final int MAX_CHEAP_ROWS = 256;

    /**
     * The separator between the two parts of {@link ServerRequest#client}. The first part is the agent's host, and the
     * second is the name of the client that called the agent.
     */
    static final char AGENT_SEPARATOR = ' ';

    /** The exception that aborts the first attempt of a read when the read turns out to be expensive. */
    private static final class ExpensiveReadException extends RuntimeException {
        ExpensiveReadException() {
            super(null, null, false, false);
        }
    }

    private boolean mayAbort;
    private boolean aborted;
    private int rows;

    private ReadThrottle() {}

    /**
     * Runs a read. Blocks if the read is expensive.
     *
     * @throws ApiException OVERLOADED if no permit becomes available in time, or if the thread is interrupted while it
     *     waits for one. The interrupt status stays set.
     */
    public static <T> T run(ServerRequest request, Function<ReadThrottle, T> read) {
        T result = runIfCheap(read);
        return result == null ? runExpensive(request.client(), read) : result;
    }

    /**
     * Runs the first attempt of a read on the calling thread. Returns null if the attempt was aborted because the read
     * is expensive.
     */
    static <T> @Nullable T runIfCheap(Function<ReadThrottle, T> read) {
        var throttle = new ReadThrottle();
        throttle.mayAbort = true;
        try {
            return read.apply(throttle);
        } catch (RuntimeException e) {
            // Check the flag instead of catching ExpensiveReadException, because the JSON
            // serializer may have wrapped that exception in another one.
            if (throttle.aborted) {
                return null;
            }
            throw e;
        } finally {
            // The read must not be aborted from now on. A streamed response continues to examine
            // rows after this method returns, and ThrottledBody throttles that remaining work.
            throttle.mayAbort = false;
        }
    }

    private static <T> T runExpensive(String client, Function<ReadThrottle, T> read) {
        int separator = client.indexOf(AGENT_SEPARATOR);
        String agent = separator < 0 ? client : client.substring(0, separator);
        return ExpensiveWork.run(agent, client, () -> read.apply(new ReadThrottle()));
    }

    /** Records that the read has examined a row, whether or not the caller may see it. */
    public void countRow() {
        if (++rows > MAX_CHEAP_ROWS) {
            markExpensive();
        }
    }

    /**
     * Marks the read as expensive. During the first attempt, this method throws an exception that aborts the attempt,
     * so that the read can be repeated on a platform thread. At any other time, it does nothing.
     */
    void markExpensive() {
        if (mayAbort) {
            aborted = true;
            throw new ExpensiveReadException();
        }
    }
}
