package registry.rpc;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A {@link ServerClient} that retries requests across leader elections and server failures. Subclasses track the
 * available servers and select one for each attempt.
 *
 * <p>Each request runs on the calling thread as follows:
 *
 * <ol>
 *   <li>A write is assigned a {@link RequestId} so that the state machine can deduplicate retries. A write received
 *       from another process keeps its ID. A write goes without an ID if {@link #requiresRequestIds} returns false, the
 *       deduplication window is full, or the write is a {@link RouteFlag#RAFT_OPERATION}.
 *   <li>The request is sent to the server that {@link #selectServer} returns. If no server is available, the attempt
 *       fails with {@link #noServerError}.
 *   <li>If the attempt fails, {@link RetryState} decides whether to report an error or to retry.
 *   <li>To retry, the thread sleeps for a backoff delay and returns to step 2. A blocking query is retried with the
 *       same index and its remaining wait time.
 * </ol>
 *
 * <p>A frozen or partitioned server can keep its connection open without responding. A background thread therefore
 * calls {@link #checkServers}. In that method, subclasses detect unresponsive servers and leader changes. They then
 * abort the affected attempts, which causes a retry.
 *
 * <p>Checks can be less frequent while the client is <em>idle</em>, meaning that no write is pending and no read has
 * started in the last second. A client with only long-running blocking queries is idle.
 *
 * <p>This class is thread-safe. Subclasses must be thread-safe too, because request threads and the health check thread
 * call their methods concurrently.
 */
public abstract class RetryingServerClient implements ServerClient, AutoCloseable {

    /**
     * How long a request is retried while no leader is available, unless {@link RetryState} resets the deadline. The
     * value matches the default of Consul's {@code rpc_hold_timeout}.
     */
    public static final int LEADER_WAIT_TIMEOUT_MILLIS = 7_000;

    /**
     * The longest time that a server is expected to need for a write. After this time and a grace period have passed,
     * {@link RetryState} stops extending the write's retry deadline. The write timeout is a separate limit, which
     * {@link RemoteServer} enforces.
     */
    private static final Duration MAX_WRITE_PROCESSING_TIME = Duration.ofSeconds(30);

    private static final long READ_IDLE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The base interval between health checks while the client is idle. */
    protected static final long IDLE_CHECK_INTERVAL_MILLIS = 2_000;

    /**
     * The delay between a wake-up and the health check. The delay gives a new connection time to become usable. It also
     * avoids a needless check if the write that caused the wake-up finishes quickly.
     */
    private static final Duration WAKEUP_DELAY = Duration.ofMillis(50);

    /** Health checks must abort calls to a failed server even while all carriers are busy. */
    private static final Clock CLOCK = Clock.PLATFORM;

    private final RequestIdGenerator requestIds;
    private final AtomicInteger pendingReads = new AtomicInteger();
    private final AtomicInteger pendingWrites = new AtomicInteger();
    private volatile long lastReadStartNanos = CLOCK.nanos();

    private final Loop healthChecks = new Loop("rpc-health", CLOCK, this::checkHealth);
    private final AtomicBoolean wakeupScheduled = new AtomicBoolean();

    /** When the next health check is due. Only {@link #healthChecks} uses this field. */
    private long nextCheckNanos = CLOCK.nanos();

    /** Whether a new request must wake the health checks, which may be in a long wait. */
    private volatile boolean needsWakeup;

    private volatile boolean checkRequested;
    private volatile Runnable checkListener = () -> {};

    private volatile boolean closed;

    protected RetryingServerClient() {
        this(new RequestIdGenerator(CLOCK::nanos));
    }

    RetryingServerClient(RequestIdGenerator requestIds) {
        this.requestIds = requestIds;
    }

    /**
     * Selects the server for the next attempt.
     *
     * @param allowStale whether the request is a stale read, which any server can serve
     * @param lastFailed the server on which the previous attempt failed, which should be avoided if possible. It is
     *     null if this is the first attempt or the previous attempt found no server.
     * @return the server, or null if none is currently available
     */
    protected abstract @Nullable RpcTarget selectServer(boolean allowStale, @Nullable RpcTarget lastFailed);

    /**
     * Returns the error to report when no server is available. When {@link #selectServer} returns null, the kind of
     * this error determines whether the request is retried.
     */
    protected abstract ApiException noServerError();

    /**
     * Returns whether a server is known or may be discovered soon. If false, reads fail immediately with
     * {@link #noServerError}. Writes are not affected.
     */
    protected boolean expectsServers() {
        return true;
    }

    /**
     * Returns how long a server may wait for a leader in each attempt, or 0 for no wait. If there are other servers,
     * the value should be less than {@link #LEADER_WAIT_TIMEOUT_MILLIS}, so that the client has time to try another
     * server.
     */
    protected abstract int maxServerLeaderWaitMillis();

    /** Returns whether writes need a request ID. An ID is needed if a write could be retried on another server. */
    protected boolean requiresRequestIds() {
        return true;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return call(request, LEADER_WAIT_TIMEOUT_MILLIS);
    }

    /**
     * Sends a request on behalf of another process. The sender runs its own retry loop, and therefore sets a limit on
     * how long this client may wait for a leader. Blocks and fails like {@link #call(ServerRequest)}.
     *
     * @param leaderWaitMillis the limit set by the sender; clamped to between 0 and {@link #LEADER_WAIT_TIMEOUT_MILLIS}
     */
    public ApiResponse call(ServerRequest request, int leaderWaitMillis) throws InterruptedException {
        RequestLimits.checkEnvelope(request);
        int leaderWaitTimeoutMillis = Math.clamp(leaderWaitMillis, 0, LEADER_WAIT_TIMEOUT_MILLIS);
        if (request.isWrite()) {
            return write(request, leaderWaitTimeoutMillis);
        }
        if (!expectsServers()) {
            throw noServerError();
        }
        long startNanos = CLOCK.nanos();
        Duration maxProcessingTime = request.minIndex() == 0 ? Duration.ZERO : request.maxWait();
        var retryState = new RetryState(
                null, leaderWaitTimeoutMillis, maxServerLeaderWaitMillis(), maxProcessingTime, startNanos);
        pendingReads.incrementAndGet();
        lastReadStartNanos = startNanos;
        try {
            return sendWithRetries(
                    request.allowsStale(),
                    retryState,
                    target -> target.send(request.withRemainingWait(startNanos), retryState));
        } catch (ApiException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw e;
        } finally {
            pendingReads.decrementAndGet();
        }
    }

    /**
     * Sends a write. A write received from another process keeps its request ID, because that process may also retry it
     * on another server. A write of this process starts over with a new client ID if its own is stale.
     */
    private ApiResponse write(ServerRequest request, int leaderWaitTimeoutMillis) throws InterruptedException {
        RequestId receivedId = WriteContext.id();
        boolean needsId = requiresRequestIds() && !request.route().has(RouteFlag.RAFT_OPERATION);
        if (receivedId != null || !needsId) {
            return write(request, receivedId, leaderWaitTimeoutMillis);
        }
        RequestId id = requestIds.begin();
        try {
            return write(request, id, leaderWaitTimeoutMillis);
        } catch (ApiException e) {
            if (id == null || !RequestId.isStale(e)) {
                throw e;
            }
            // No attempt has had an effect, or RetryState would have reported an unknown outcome.
            requestIds.replaceClient(id);
            id = requestIds.begin();
            return write(request, id, leaderWaitTimeoutMillis);
        } finally {
            requestIds.end(id);
        }
    }

    private ApiResponse write(ServerRequest request, @Nullable RequestId id, int leaderWaitTimeoutMillis)
            throws InterruptedException {
        var retryState = new RetryState(
                id, leaderWaitTimeoutMillis, maxServerLeaderWaitMillis(), MAX_WRITE_PROCESSING_TIME, CLOCK.nanos());
        pendingWrites.incrementAndGet();
        try {
            return sendWithRetries(false, retryState, target -> target.send(request, retryState));
        } finally {
            pendingWrites.decrementAndGet();
        }
    }

    /** One attempt to send a request to a server. */
    @FunctionalInterface
    private interface Attempt {
        ApiResponse sendTo(RpcTarget target) throws InterruptedException;
    }

    private ApiResponse sendWithRetries(boolean allowStale, RetryState retryState, Attempt attempt)
            throws InterruptedException {
        if (needsWakeup) {
            needsWakeup = false;
            scheduleWakeup();
        }
        RpcTarget target = null;
        while (true) {
            ApiException error;
            long attemptStartNanos = CLOCK.nanos();
            target = selectServer(allowStale, target);
            if (target == null) {
                error = noServerError();
            } else {
                try {
                    return attempt.sendTo(target);
                } catch (ApiException e) {
                    error = e;
                }
            }
            long now = CLOCK.nanos();
            ApiException finalError = retryState.recordFailure(error, attemptStartNanos, now);
            if (finalError != null) {
                throw finalError;
            }
            if (closed || Thread.currentThread().isInterrupted()) {
                throw retryState.finalError(error);
            }
            LockSupport.parkNanos(retryState.backoffDelayNanos(now));
        }
    }

    /**
     * Starts the health checks. Call this once, after the subclass is fully initialized, because {@link #checkServers}
     * is called immediately.
     */
    protected final void startHealthChecks() {
        healthChecks.start();
    }

    /** Sets the listener that runs after each {@link #checkServers}. It must not block. */
    public final void onServersChecked(Runnable listener) {
        checkListener = listener;
    }

    /** Requests a health check ahead of schedule, even if the client is idle. Does not block. */
    protected final void requestHealthCheck() {
        checkRequested = true;
        scheduleWakeup();
    }

    private void scheduleWakeup() {
        if (wakeupScheduled.compareAndSet(false, true)) {
            CLOCK.after(WAKEUP_DELAY, () -> {
                wakeupScheduled.set(false);
                healthChecks.wake();
            });
        }
    }

    private Duration checkHealth(long nowNanos) {
        // Set needsWakeup before computing "idle" to avoid a lost wakeup. If a request starts
        // concurrently, either this step sees that request, or the request sees needsWakeup.
        needsWakeup = true;
        boolean idle = pendingWrites.get() == 0 && nowNanos - lastReadStartNanos > READ_IDLE_TIMEOUT_NANOS;
        if (!idle) {
            needsWakeup = false;
        }
        if (!idle || checkRequested || nowNanos - nextCheckNanos >= 0) {
            checkRequested = false;
            nextCheckNanos = nowNanos + TimeUnit.MILLISECONDS.toNanos(checkServers(idle));
            checkListener.run();
        }
        return Duration.ofNanos(nextCheckNanos - nowNanos);
    }

    /**
     * Checks which servers are responsive and which is the leader. Calls never overlap and must not block. A runtime
     * exception is logged and does not stop later checks.
     *
     * @param idle whether no write is pending and no read has started in the last second
     * @return the delay until the next check, in milliseconds. The check runs earlier if {@link #requestHealthCheck} is
     *     called or the client stops being idle.
     */
    protected abstract long checkServers(boolean idle);

    /** Returns the number of reads and writes in progress, including those waiting to retry. */
    public final int pendingCalls() {
        return pendingReads.get() + pendingWrites.get();
    }

    @Override
    public void close() {
        closed = true;
        healthChecks.close();
    }
}
