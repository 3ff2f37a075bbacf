package registry.server.rpc;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.acl.AclDenials;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.limit.MemoryBudget;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.raft.ReplicatedLog;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * The read path of a server, which implements consistency modes and blocking queries for all features. A read blocks
 * the calling thread and proceeds as follows:
 *
 * <ol>
 *   <li>The feature validates the request and returns a {@link ReadPlan}: the paths to watch, and functions that
 *       compute the index and the response from any state.
 *   <li>A consistent read waits until a quorum has confirmed that this server is the leader.
 *   <li>A blocking query (one with {@code ?index}) registers with {@link StateWatches} and only then computes the
 *       index, so that no change is missed. It waits until that index exceeds the client's. A commit that touches a
 *       watched path wakes the query, which then repeats this step.
 *   <li>The wait also ends when the wait time elapses or the caller's ACL rules change. Other ACL writes neither end it
 *       nor advance the index, which clients use as a version. If this server can no longer serve the request, the read
 *       fails with {@code NO_LEADER}. The wait time already includes the jitter that the agent adds in
 *       {@code ReadOptions}.
 *   <li>{@link ReadResponder} builds the response.
 * </ol>
 *
 * <p>This class is thread-safe. Thousands of queries may block concurrently, so callers should use virtual threads.
 */
public final class BlockingQueries implements AutoCloseable {
    /** The number of queries that are woken before yielding to other threads. */
    private static final int WAKE_BATCH_SIZE = 64;

    /**
     * The maximum wait time for a blocking query whose {@code ?index} is higher than the leader's current index. It
     * does not apply to stale reads.
     */
    private static final Duration FUTURE_INDEX_TIMEOUT = Duration.ofSeconds(2);

    /** The paths that every blocking query watches, to notice a change of its caller's rules. */
    private static final List<String> PERMISSIONS = List.of(TokenResolver.SCOPE);

    private final StateStore store;
    private final ReplicatedLog consensus;
    private final AclFilter access;
    private final ReadResponder responder;
    private final AtomicInteger abandonCount = new AtomicInteger();
    private final AtomicInteger waitingCount = new AtomicInteger();

    /**
     * Creates the component that serves this server's reads, including blocking queries.
     *
     * @param store the state store, which must be configured to call {@link #wake} with the waiters whose watches have
     *     fired
     * @param planner plans a read, or rejects it with an {@link ApiException}
     * @param cache a cache created by {@link #newCache()}
     */
    public BlockingQueries(
            StateStore store,
            ReplicatedLog consensus,
            Function<ServerRequest, ReadPlan> planner,
            ResponseCache cache,
            AclFilter access) {
        this.access = access;
        this.store = store;
        this.consensus = consensus;
        responder = new ReadResponder(store, consensus, planner, cache, access);
    }

    /** Creates a response cache. It must be cleared whenever a snapshot replaces the state. */
    public static ResponseCache newCache() {
        return new ResponseCache(MemoryBudget.AUXILIARY.bytes());
    }

    /** Wakes blocked queries on a new virtual thread, so that the state machine thread is not delayed. */
    public static void wake(Set<Semaphore> waiters) {
        Thread.ofVirtual().name("query-wake").start(() -> {
            int woken = 0;
            for (Semaphore waiter : waiters) {
                waiter.release();
                if (++woken % WAKE_BATCH_SIZE == 0) {
                    Thread.yield();
                }
            }
        });
    }

    /** Serves a read as described in the class comment; see {@link ServerClient#call}. */
    public ApiResponse read(ServerRequest request) throws InterruptedException {
        ReadPlan readPlan = responder.plan(request);
        if (request.consistency() == Consistency.CONSISTENT) {
            consensus.awaitReadIndex();
        }
        if (request.minIndex() > 0 && !readPlan.watches().isEmpty()) {
            awaitChange(request, readPlan);
        }
        return responder.respond(request, readPlan);
    }

    /**
     * Tries to serve a read without blocking. Returns null if the read is expensive, would block or fails. See
     * {@link ServerClient#tryQuery}.
     */
    public @Nullable ApiResponse readNow(ServerRequest request) {
        return AclDenials.attempt(() -> responder.respondNow(request));
    }

    /** Returns whether this server can currently satisfy the consistency mode of a read. */
    public boolean canServe(ServerRequest request) {
        return responder.canServe(request, store.current());
    }

    /** Returns the number of blocking queries that are waiting for a change. */
    public int waitingCount() {
        return waitingCount.get();
    }

    /**
     * Blocks until the result may have changed since the index that the client sent. Also returns when the wait time
     * elapses or the query can no longer succeed.
     */
    private void awaitChange(ServerRequest request, ReadPlan readPlan) throws InterruptedException {
        int initialAbandonCount = abandonCount.get();
        Duration maxWait = request.maxWait();
        long deadlineNanos = System.nanoTime() + (maxWait.isNegative() ? 0 : maxWait.toNanos());
        CompiledPolicy rules = CompiledPolicy.ALL;
        List<String> paths = readPlan.watches();
        if (canServe(request)) {
            State state = store.current();
            Authorizer caller = access.caller(state, request);
            rules = caller.rules();
            if (Long.compareUnsigned(readPlan.aclIndex(state), request.minIndex()) > 0) {
                return;
            }
            paths = responder.watches(request, readPlan, state, caller);
            if (request.consistency() != Consistency.STALE
                    && Long.compareUnsigned(request.minIndex(), state.index()) > 0) {
                // The client's index is higher than the leader's, for example because it comes from a previous cluster.
                // Shorten the wait, so that the client soon receives a valid index.
                deadlineNanos = Math.min(deadlineNanos, System.nanoTime() + FUTURE_INDEX_TIMEOUT.toNanos());
            }
        }
        var wakeups = new Semaphore(0);
        StateWatches watches = store.watches();
        waitingCount.incrementAndGet();
        try {
            while (true) {
                // A wakeup removes the registration, so register again before checking the state.
                boolean isTouched = watches.register(paths, wakeups) || readPlan.watchesAcls();
                watches.register(PERMISSIONS, wakeups);
                if (abandonCount.get() != initialAbandonCount) {
                    throw ApiException.noLeader();
                }
                // Some reads share their index with data that they do not watch. An ACL write must
                // not end the query because that data has changed.
                if (hasAccessChanged(request, rules) || (isTouched && hasHigherIndex(request, readPlan))) {
                    return;
                }
                long remainingNanos = deadlineNanos - System.nanoTime();
                if (remainingNanos <= 0) {
                    return;
                }
                if (wakeups.tryAcquire(remainingNanos, TimeUnit.NANOSECONDS)) {
                    wakeups.drainPermits();
                }
            }
        } finally {
            waitingCount.decrementAndGet();
            watches.deregister(paths, wakeups);
            watches.deregister(PERMISSIONS, wakeups);
        }
    }

    /**
     * Returns whether the caller's ACL rules have changed, or the query would now be rejected.
     *
     * @param rules the caller's ACL rules when the query started
     */
    private boolean hasAccessChanged(ServerRequest request, CompiledPolicy rules) {
        State state = store.current();
        try {
            return !responder.canServe(request, state)
                    || !access.caller(state, request).rules().equals(rules);
        } catch (ApiException e) {
            return true;
        }
    }

    /** Returns whether the result's index exceeds the client's, or the query would now fail. */
    private boolean hasHigherIndex(ServerRequest request, ReadPlan readPlan) {
        try {
            return Long.compareUnsigned(responder.index(request, readPlan), request.minIndex()) > 0;
        } catch (ApiException e) {
            return true;
        }
    }

    /**
     * Wakes all blocked queries after a loss of leadership. Queries that require the leader then fail and are retried
     * on another server.
     */
    public void leadershipLost() {
        store.watches().wakeAll();
    }

    /** Fails all blocked queries with {@code NO_LEADER}; see {@link ServerClient#abandonBlockedReads}. */
    public void abandonBlockedReads() {
        abandonCount.incrementAndGet();
        store.watches().wakeAll();
    }

    @Override
    public void close() {
        responder.close();
        store.watches().wakeAll();
    }
}
