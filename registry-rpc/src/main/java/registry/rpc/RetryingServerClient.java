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
 * Sends each request to a server that answers it, and to another one when that fails. Without a
 * leader it waits up to {@link #HOLD_MILLIS} for one. Subclasses know the servers.
 */
public abstract class RetryingServerClient implements ServerClient, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(RetryingServerClient.class);

    /** How long to wait for a leader. Source: Consul's {@code rpc_hold_timeout}. */
    public static final int HOLD_MILLIS = 7_000;

    /** How long a server may take for a write. */
    private static final Duration WRITE = Duration.ofSeconds(30);

    private static final long QUIET_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Between two checks of the servers while no call runs, or all reads block. */
    protected static final long QUIET_CHECK_MILLIS = 2_000;

    /** A connection that has just begun is usable a moment later, and a short call has ended. */
    private static final long MOMENT_MILLIS = 50;

    private final RequestIdGenerator writeNumbers = new RequestIdGenerator();
    private final AtomicInteger reading = new AtomicInteger();
    private final AtomicInteger writing = new AtomicInteger();
    private volatile long readBegun = System.nanoTime();

    private final Thread checker =
            Thread.ofPlatform().name("rpc-timer").daemon().unstarted(this::checkAgainAndAgain);
    private final Semaphore checkDue = new Semaphore(0);

    /** Whether the next check may be far away, so that a call has to wake the checker. */
    private volatile boolean resting;

    private volatile boolean isDue;

    private volatile boolean closed;

    /**
     * The best server now; null while there is none to ask.
     *
     * @param stale any server will do
     * @param failed the one that has just failed: another is better
     */
    protected abstract @Nullable RpcTarget pick(boolean stale, @Nullable RpcTarget failed);

    /** The error when no server was found in time. */
    protected abstract ApiException noServer();

    /** Whether it is worth waiting for a server. */
    protected boolean knowsServers() {
        return true;
    }

    /**
     * How long the called server may wait for a leader itself: less than this side waits, when
     * there are other servers.
     */
    protected abstract int patienceMillis();

    /** Whether more than one server can apply a write, which then needs an ID. */
    protected boolean needsWriteIds() {
        return true;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return call(request, HOLD_MILLIS);
    }

    /**
     * The same for a process that itself waits for a leader.
     *
     * @param holdMillis how long it does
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

    /** What another process has sent keeps its ID, so that it is applied once. */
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

    /** Sends a request to one server. */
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

    /** Begins to check the servers. To be called once, when the subclass is complete. */
    protected final void start() {
        checker.start();
    }

    /** Lets the servers be checked now. Does not block. */
    protected final void checkSoon() {
        isDue = true;
        checkDue.release();
    }

    private void checkAgainAndAgain() {
        long next = System.nanoTime();
        try {
            while (true) {
                // First: a call that begins from here on may not be seen below.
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
                        log.error("the servers can't be checked", e);
                    }
                    next = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(pause);
                }
                if (checkDue.tryAcquire(next - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                    checkDue.drainPermits();
                    Thread.sleep(MOMENT_MILLIS);
                }
            }
        } catch (InterruptedException end) {
            // Closed.
        }
    }

    /**
     * Finds out which servers answer and lead. Called by one thread; must not block.
     *
     * @param quiet whether no write is running, and all reads have been blocked for a while
     * @return milliseconds until the next check, which comes earlier when a call begins
     */
    protected abstract long checkServers(boolean quiet);

    /** The number of requests that are not answered yet. */
    public final int pendingCalls() {
        return reading.get() + writing.get();
    }

    @Override
    public void close() {
        closed = true;
        checker.interrupt();
    }
}
