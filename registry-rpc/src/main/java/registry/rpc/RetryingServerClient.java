package registry.rpc;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;

/**
 * A {@link ServerClient} that retries requests across leader elections and server failures.
 * Subclasses track the available servers and select one for each attempt.
 *
 * <p>Each request runs on the calling thread as follows:
 *
 * <ol>
 *   <li>A write is assigned a {@link RequestId} so that the state machine can deduplicate retries.
 *       A write received from another process keeps its ID. A write goes without an ID if {@link
 *       #requiresRequestIds} returns false or the deduplication window is full.
 *   <li>The request is sent to the server that {@link #selectServer} returns. If no server is
 *       available, the attempt fails with {@link #noServerError}.
 *   <li>If the attempt fails, {@link RetryState} decides whether to report an error or to retry.
 *   <li>To retry, the thread sleeps for a backoff delay and returns to step 2. A blocking query is
 *       retried with the same index and its remaining wait time.
 * </ol>
 *
 * <p>A frozen or partitioned server can keep its connection open without responding. A background
 * thread therefore calls {@link #checkServers}, in which subclasses detect unresponsive servers and
 * leader changes and abort the affected attempts so that they are retried. Checks can be less
 * frequent while the client is <em>idle</em>, meaning that no write is pending and no read has
 * started in the last second. A client with only long-running blocking queries is idle.
 *
 * <p>This class is thread-safe. Subclasses must be thread-safe too, because request threads and the
 * health check thread call their methods concurrently.
 */
public abstract class RetryingServerClient implements ServerClient, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(RetryingServerClient.class);

    /**
     * The time to keep retrying a request while no leader is available, unless {@link RetryState}
     * resets the deadline. Matches the default of Consul's {@code rpc_hold_timeout}.
     */
    public static final int HOLD_MILLIS = 7_000;

    /**
     * The bound on retry deadline resets for a write. {@link RemoteServer} enforces the write
     * timeout.
     */
    private static final Duration WRITE = Duration.ofSeconds(30);

    private static final long QUIET_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The base interval between health checks while the client is idle. Also used after {@link
     * #checkServers} throws an exception.
     */
    protected static final long QUIET_CHECK_MILLIS = 2_000;

    /**
     * The pause after the health check thread is woken, so that a new connection can become usable
     * and a short write can complete without causing a check.
     */
    private static final long MOMENT_MILLIS = 50;

    private final RequestIdGenerator writeNumbers = new RequestIdGenerator();
    private final AtomicInteger reading = new AtomicInteger();
    private final AtomicInteger writing = new AtomicInteger();
    private volatile long readBegun = System.nanoTime();

    private final Thread checker =
            Thread.ofPlatform().name("rpc-timer").daemon().unstarted(this::checkAgainAndAgain);
    private final Semaphore checkDue = new Semaphore(0);

    /** Whether a new request must wake the health check thread, which may be in a long wait. */
    private volatile boolean resting;

    private volatile boolean isDue;

    private volatile boolean closed;

    /**
     * Selects the server for the next attempt.
     *
     * @param allowStale whether the request is a stale read, which any server can serve
     * @param lastFailed the server to avoid if possible because the previous attempt failed there,
     *     or null if this is the first attempt or the previous attempt found no server
     * @return the server, or null if none is currently available
     */
    protected abstract @Nullable RpcTarget pick(boolean stale, @Nullable RpcTarget failed);

    /**
     * Returns the error for a request that finds no server. If {@link #selectServer} returned null,
     * the kind of this error determines whether the request is retried.
     */
    protected abstract ApiException noServer();

    /**
     * Returns whether a server is known or may be discovered soon. If false, reads fail immediately
     * with {@link #noServerError}. Writes are not affected.
     */
    protected boolean knowsServers() {
        return true;
    }

    /**
     * Returns how long a server may itself wait for a leader during one attempt, or 0 for no wait.
     * If there are other servers, keep this below {@link #LEADER_WAIT_TIMEOUT_MILLIS} to leave time
     * to try one of them.
     */
    protected abstract int patienceMillis();

    /** Returns whether writes need a request ID because more than one server could apply them. */
    protected boolean needsWriteIds() {
        return true;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return call(request, HOLD_MILLIS);
    }

    /**
     * Sends a request on behalf of another process, which runs its own retry loop and limits how
     * long this client may wait for a leader. Blocks and fails like {@link #call(ServerRequest)}.
     *
     * @param leaderWaitMillis the limit set by the sender; clamped to between 0 and {@link
     *     #LEADER_WAIT_TIMEOUT_MILLIS}
     */
    public ApiResponse call(ServerRequest request, int holdMillis) throws InterruptedException {
        RequestLimits.checkEnvelope(request);
        int hold = Math.clamp(holdMillis, 0, HOLD_MILLIS);
        if (request.isWrite()) {
            return write(request, hold);
        }
        if (!knowsServers()) {
            throw noServer();
        }
        long began = System.nanoTime();
        Duration work = request.minIndex() == 0 ? Duration.ZERO : request.maxWait();
        var attempts = new RetryState(null, hold, patienceMillis(), work, began);
        reading.incrementAndGet();
        readBegun = began;
        try {
            return send(
                    request.allowsStale(),
                    attempts,
                    target -> target.ask(request.withRemainingWait(began), attempts));
        } catch (ApiException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw e;
        } finally {
            reading.decrementAndGet();
        }
    }

    /**
     * Sends a write. A write received from another process keeps its request ID, because that
     * process may also retry it on another server.
     */
    private ApiResponse write(ServerRequest request, int hold) throws InterruptedException {
        RequestId sent = WriteContext.id();
        RequestId id = sent == null && needsWriteIds() ? writeNumbers.begin() : sent;
        var attempts = new RetryState(id, hold, patienceMillis(), WRITE, System.nanoTime());
        writing.incrementAndGet();
        try {
            return send(false, attempts, target -> target.ask(request, attempts));
        } finally {
            writing.decrementAndGet();
            if (sent == null) {
                writeNumbers.end(id);
            }
        }
    }

    /** One attempt to send a request to a server. */
    @FunctionalInterface
    private interface Attempt {
        ApiResponse at(RpcTarget target) throws InterruptedException;
    }

    private ApiResponse send(boolean stale, RetryState attempts, Attempt attempt)
            throws InterruptedException {
        if (resting) {
            resting = false;
            checkDue.release();
        }
        RpcTarget target = null;
        while (true) {
            ApiException why;
            long sent = System.nanoTime();
            target = pick(stale, target);
            if (target == null) {
                why = noServer();
            } else {
                try {
                    return attempt.at(target);
                } catch (ApiException e) {
                    why = e;
                }
            }
            long now = System.nanoTime();
            ApiException end = attempts.failed(why, sent, now);
            if (end != null) {
                throw end;
            }
            if (closed || Thread.currentThread().isInterrupted()) {
                throw attempts.given(why);
            }
            LockSupport.parkNanos(attempts.pauseNanos(now));
        }
    }

    /**
     * Starts the health check thread. Call this once, after the subclass is fully initialized,
     * because the thread calls {@link #checkServers} immediately.
     */
    protected final void start() {
        checker.start();
    }

    /** Requests a health check ahead of schedule, even if the client is idle. Does not block. */
    protected final void checkSoon() {
        isDue = true;
        checkDue.release();
    }

    private void checkAgainAndAgain() {
        long next = System.nanoTime();
        try {
            while (true) {
                // Set the flag before testing for activity to avoid a lost wakeup: a concurrent
                // request is either seen by the test below or sees the flag and wakes this thread.
                resting = true;
                boolean quiet = writing.get() == 0 && System.nanoTime() - readBegun > QUIET_NANOS;
                if (!quiet) {
                    resting = false;
                }
                if (!quiet || isDue || System.nanoTime() - next >= 0) {
                    isDue = false;
                    long pause = QUIET_CHECK_MILLIS;
                    try {
                        pause = checkServers(quiet);
                    } catch (RuntimeException e) {
                        log.error("failed to check server health", e);
                    }
                    next = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(pause);
                }
                if (checkDue.tryAcquire(next - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                    checkDue.drainPermits();
                    Thread.sleep(MOMENT_MILLIS);
                }
            }
        } catch (InterruptedException end) {
            // close() interrupts this thread to stop it.
        }
    }

    /**
     * Checks which servers are responsive and which is the leader. Called only by the health check
     * thread; must not block. A runtime exception is logged and does not stop later checks.
     *
     * @param idle whether no write is pending and no read has started in the last second
     * @return the delay until the next check, in milliseconds. The check runs earlier if {@link
     *     #requestHealthCheck} is called or the client stops being idle.
     */
    protected abstract long checkServers(boolean quiet);

    /** Returns the number of reads and writes in progress, including those waiting to retry. */
    public final int pendingCalls() {
        return reading.get() + writing.get();
    }

    @Override
    public void close() {
        closed = true;
        checker.interrupt();
    }
}
