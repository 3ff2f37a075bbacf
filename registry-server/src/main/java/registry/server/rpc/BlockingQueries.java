package registry.server.rpc;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryBudget;
import registry.common.os.HeapMonitor;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.server.raft.Consensus;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * The read path of a server, which implements consistency modes, blocking queries and response
 * caching for all features. A read blocks the calling thread and proceeds as follows:
 *
 * <ol>
 *   <li>The feature validates the request and returns a {@link ReadPlan}: the paths to watch, and
 *       functions that compute the index and the response from any state.
 *   <li>A consistent read waits until a quorum has confirmed that this server is the leader.
 *   <li>A blocking query (one with {@code ?index}) registers with {@link StateWatches} and only
 *       then computes the index, so that no change is missed. It waits until that index exceeds the
 *       client's. A commit that touches a watched path wakes the query, which then repeats this
 *       step.
 *   <li>The wait also ends when the wait time elapses or the caller's ACL rules change. Other ACL
 *       writes neither end it nor advance the index, which clients use as a version. If this server
 *       can no longer serve the request, the read fails with {@code NO_LEADER}. The wait time
 *       already includes the jitter that the agent adds in {@code ReadOptions}.
 *   <li>The response is built from the current state, filtered by ACLs. If the plan allows caching,
 *       {@link ResponseCache} shares the response among identical requests with the same ACL rules.
 *       This avoids serializing it separately for each of the thousands of queries that one change
 *       may wake. Large responses are streamed instead.
 * </ol>
 *
 * <p>This class is thread-safe. Thousands of queries may block concurrently, so callers should use
 * virtual threads. {@code ReadThrottle} moves expensive work to a platform thread.
 */
public final class BlockingQueries implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(BlockingQueries.class);

    /** The number of queries that are woken before yielding to other threads. */
    private static final int WAKE_BATCH_SIZE = 64;

    /**
     * The maximum size of a cached response. A larger response is generated separately for each
     * client and streamed.
     */
    private static final int MAX_CACHED_RESPONSE_BYTES = 1 << 20;

    /**
     * The maximum size of an uncached response that is buffered in memory. Larger responses are
     * streamed. The limit is low because hundreds of responses may be waiting to be sent.
     */
    private static final int MAX_UNCACHED_RESPONSE_BYTES = 64 << 10;

    /**
     * The size above which a buffered response becomes a {@link WeakBody}, if it may be streamed.
     */
    private static final int MAX_INLINE_RESPONSE_BYTES = 32 << 10;

    /** The maximum size of a response that cannot be streamed. It must fit in a send queue. */
    private static final long MAX_BUFFERED_RESPONSE_BYTES =
            Math.min(32 << 20, MemoryBudget.CONNECTIONS.bytes() / 2);

    /**
     * The maximum wait time for a blocking query whose {@code ?index} is higher than the leader's
     * current index. It does not apply to stale reads.
     */
    private static final Duration FUTURE_INDEX_TIMEOUT = Duration.ofSeconds(2);

    /** The paths that every blocking query watches, to notice a change of its caller's rules. */
    private static final List<String> PERMISSIONS = List.of(TokenResolver.SCOPE);

    private final StateStore store;
    private final Consensus consensus;
    private final Function<ServerRequest, ReadPlan> planner;
    private final ResponseCache cache;
    private final Semaphore bufferingPermit = new Semaphore(1);
    private final AclFilter access;
    private final AtomicInteger abandonCount = new AtomicInteger();
    private volatile boolean closed;

    /**
     * Creates the component that serves this server's reads, including blocking queries.
     *
     * @param store the state store, which must be configured to call {@link #wake} with the waiters
     *     whose watches have fired
     * @param planner plans a read, or rejects it with an {@link ApiException}
     * @param cache a cache created by {@link #newCache()}
     */
    public BlockingQueries(
            StateStore store,
            Consensus consensus,
            Function<ServerRequest, ReadPlan> planner,
            ResponseCache cache,
            AclFilter access) {
        this.cache = cache;
        this.access = access;
        this.store = store;
        this.consensus = consensus;
        this.planner = planner;
    }

    /** Creates a response cache. It must be cleared whenever a snapshot replaces the state. */
    public static ResponseCache newCache() {
        return new ResponseCache(MemoryBudget.AUXILIARY.bytes());
    }

    /**
     * Wakes blocked queries on a new virtual thread, so that the state machine thread is not
     * delayed.
     */
    public static void wake(Set<Semaphore> waiters) {
        Thread.ofVirtual()
                .name("query-wake")
                .start(() -> {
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
        ReadPlan readPlan = plan(request);
        if (request.consistency() == Consistency.CONSISTENT) {
            verifyLeadership();
        }
        if (request.minIndex() > 0 && !readPlan.watches().isEmpty()) {
            awaitChange(request, readPlan);
        }
        return bufferIfRequired(request, reply(request, readPlan));
    }

    /**
     * Plans a read. Planning a read with a filter counts as expensive, because the filter's regular
     * expressions can use megabytes of memory and take tens of milliseconds to compile. The
     * compiled filter is not retained while the read waits.
     */
    private ReadPlan plan(ServerRequest request) {
        if (!hasFilter(request)) {
            return planner.apply(request);
        }
        ReadPlan validated =
                ReadThrottle.run(
                        request,
                        throttle -> {
                            throttle.markExpensive();
                            return planner.apply(request);
                        });
        return new ReadPlan(
                validated.watches(),
                validated.index(),
                (state, caller) -> planner.apply(request).query().evaluate(state, caller),
                validated.cached());
    }

    /**
     * Tries to serve a read without blocking. Returns null if the read is expensive, would block or
     * fails. See {@link ServerClient#tryQuery}.
     */
    public @Nullable ApiResponse readNow(ServerRequest request) {

        try {
            if (request.route().kind() != RpcRoute.Kind.QUERY
                    || request.minIndex() != 0
                    || request.consistency() == Consistency.CONSISTENT
                    || !canServe(request, store.current())
                    || (!ServerRoute.queryOptions(request).isCheap(request)
                            && !wasSmall(request, access.caller(store.current(), request)))) {
                return null;
            }
            ApiResponse reply =
                    ReadThrottle.runIfCheap(throttle -> {
                        var view = new View(request, planner.apply(request), throttle);
                        ApiResponse cached = view.cachedResponse();
                        return view.withQueryMeta(cached == null ? view.buildResponse() : cached);
                    });
            return reply != null && (reply.content() == null || request.streamed()) ? reply : null;
        } catch (RuntimeException e) {
            // Return null so that the caller repeats the request with read(), which reports the
            // error.
            return null;
        }
    }

    /** Predicts the size of a response from the last cached one, even if that is out of date. */
    private boolean wasSmall(ServerRequest request, Authorizer caller) {
        return !hasFilter(request) && cache.isSmall(request, caller.rules());
    }

    private static boolean hasFilter(ServerRequest request) {
        return request.params().containsKey("filter");
    }

    /** Waits until a quorum has confirmed that this server is the leader. */
    private void verifyLeadership() throws InterruptedException {
        try {
            consensus.readIndex().get();
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        }
    }

    /**
     * Blocks until the result may have changed since the index that the client sent. Also returns
     * when the wait time elapses or the query can no longer succeed.
     */
    private void awaitChange(ServerRequest request, ReadPlan readPlan) throws InterruptedException {
        int initialAbandonCount = abandonCount.get();
        Duration maxWait = request.maxWait();
        long deadlineNanos = System.nanoTime() + (maxWait.isNegative() ? 0 : maxWait.toNanos());
        CompiledPolicy rules = CompiledPolicy.ALL;
        if (canServe(request, store.current())) {
            State state = store.current();
            rules = access.caller(state, request).rules();
            if (Long.compareUnsigned(aclIndex(readPlan, state), request.minIndex()) > 0) {
                return;
            }
            if (request.consistency() != Consistency.STALE
                    && Long.compareUnsigned(request.minIndex(), state.index()) > 0) {
                // The client's index is higher than the leader's, for example because it comes
                // from a previous cluster. Shorten the wait, so that the client soon receives a
                // valid index.
                deadlineNanos =
                        Math.min(deadlineNanos, System.nanoTime() + FUTURE_INDEX_TIMEOUT.toNanos());
            }
        }
        var wakeups = new Semaphore(0);
        StateWatches watches = store.watches();
        try {
            while (true) {
                // A wakeup removes the registration, so register again before checking the state.
                boolean isTouched =
                        watches.register(readPlan.watches(), wakeups) || watchesAcls(readPlan);
                watches.register(PERMISSIONS, wakeups);
                if (abandonCount.get() != initialAbandonCount) {
                    throw ApiException.noLeader();
                }
                // Some reads share their index with data that they do not watch. An ACL write must
                // not end the query because that data has changed.
                if (hasAccessChanged(request, rules)
                        || (isTouched && hasHigherIndex(request, readPlan))) {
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
            watches.deregister(readPlan.watches(), wakeups);
            watches.deregister(PERMISSIONS, wakeups);
        }
    }

    /**
     * Returns the index of all ACL data if the read watches that data, and otherwise 0. An agent
     * that is between two queries for a token thereby notices a change to the token's policies.
     */
    private static long aclIndex(ReadPlan readPlan, State state) {
        return watchesAcls(readPlan) ? state.index(TokenResolver.SCOPE) : 0;
    }

    private static boolean watchesAcls(ReadPlan readPlan) {
        return readPlan.watches().contains(TokenResolver.SCOPE);
    }

    /**
     * Returns whether the caller's ACL rules have changed, or the query would now be rejected.
     *
     * @param rules the caller's ACL rules when the query started
     */
    private boolean hasAccessChanged(ServerRequest request, CompiledPolicy rules) {
        State state = store.current();
        try {
            return !canServe(request, state)
                    || !access.caller(state, request).rules().equals(rules);
        } catch (ApiException e) {
            return true;
        }
    }

    /** Returns whether the result's index exceeds the client's, or the query would now fail. */
    private boolean hasHigherIndex(ServerRequest request, ReadPlan readPlan) {
        try {
            View view =
                    ReadThrottle.run(request, throttle -> new View(request, readPlan, throttle));
            return Long.compareUnsigned(view.index, request.minIndex()) > 0;
        } catch (ApiException e) {
            return true;
        }
    }

    /**
     * Wakes all blocked queries after a loss of leadership. Queries that require the leader then
     * fail and are retried on another server.
     */
    public void leadershipLost() {
        store.watches().wakeAll();
    }

    /**
     * Fails all blocked queries with {@code NO_LEADER}; see {@link
     * ServerClient#abandonBlockedReads}.
     */
    public void abandonBlockedReads() {
        abandonCount.incrementAndGet();
        store.watches().wakeAll();
    }

    @Override
    public void close() {
        closed = true;
        store.watches().wakeAll();
    }

    /**
     * Returns whether the local state can serve the request. A restarted server has only its last
     * snapshot, whose age is unknown. It therefore serves no reads, not even stale ones, until it
     * has caught up with a leader once.
     */
    private boolean canServe(ServerRequest request, State state) {
        boolean canServeStale =
                request.consistency() == Consistency.STALE
                        && state.index() > 0
                        && consensus.lastContactMillis() != Consensus.NEVER;
        return !closed && (canServeStale || consensus.isReadyLeader());
    }

    /** Builds the response from the current state. */
    private ApiResponse reply(ServerRequest request, ReadPlan readPlan)
            throws InterruptedException {
        try {
            return ReadThrottle.run(
                    request,
                    throttle -> {
                        var view = new View(request, readPlan, throttle);
                        return view.withQueryMeta(view.response());
                    });
        } catch (ApiException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw e;
        } catch (RuntimeException e) {
            log.error(
                    "failed to serve query: method={} name={}",
                    request.route().name(),
                    request.name(),
                    e);
            throw new ApiException(ApiException.Kind.INTERNAL, e.toString(), e);
        }
    }

    /** The current state as visible to the caller of one read. */
    private final class View {
        private final ServerRequest request;
        private final ReadPlan readPlan;
        private final ReadThrottle throttle;
        private final long ageMillis;
        private final State state;
        private final Authorizer caller;
        private final long index;

        View(ServerRequest request, ReadPlan readPlan, ReadThrottle throttle) {
            this.throttle = throttle;
            this.request = request;
            this.readPlan = readPlan;
            // Read the time since the last leader contact before reading the state, so that the
            // response never appears fresher than it is.
            ageMillis =
                    request.consistency() == Consistency.STALE ? consensus.lastContactMillis() : 0;
            state = store.current();
            // Check for each view, because the state may be discarded while a read is queued.
            if (!canServe(request, state)) {
                throw ApiException.noLeader();
            }
            caller = access.caller(state, request);
            // Compute the index from visible rows only, so that it does not reveal hidden keys.
            index = readPlan.index(rows());
        }

        /**
         * Returns the part of the state that the caller may see. If the caller may see everything,
         * this is the state itself. Otherwise, it is a new view that records whether it has hidden
         * any row from the query.
         */
        private State rows() {
            return access.visible(state, caller, request, throttle::countRow);
        }

        /** Returns the cached response, or builds a new one. */
        ApiResponse response() {
            if (!readPlan.cached()) {
                return buildResponse();
            }
            ApiResponse cached = cachedResponse();
            if (cached != null) {
                return cached;
            }
            if (!wasSmall(request, caller)) {
                throttle.markExpensive();
            }
            return buildResponse();
        }

        /**
         * Returns the cached response, or null if there is none. The cache does not hold the body
         * of a large response, so that body is generated again when the response is sent.
         */
        @Nullable ApiResponse cachedResponse() {
            ApiResponse cached =
                    readPlan.cached() ? cache.get(request, caller.rules(), version()) : null;
            return cached == null || cached.content() == null
                    ? cached
                    : cached.withContent(out -> render(rows()).writeTo(out));
        }

        /** Returns a number that, unlike the index, never returns to that of an older result. */
        private long version() {
            return Math.max(index, state.index(ResponseCache.FORGOTTEN));
        }

        private ApiResponse render(State visibleState) {
            return readPlan.respond(visibleState, caller, request);
        }

        @SuppressWarnings("ReferenceEquality")
        ApiResponse buildResponse() {
            State visibleState = rows();
            int maxBytes =
                    readPlan.cached() ? MAX_CACHED_RESPONSE_BYTES : MAX_UNCACHED_RESPONSE_BYTES;
            ApiResponse response = render(visibleState).buffered(maxBytes);
            if (access.isFiltered(
                    caller, request, visibleState != state && visibleState.hasHidden())) {
                response = response.with(new ApiResponse.QueryMeta(true, 0, true, 0));
            }
            if (readPlan.cached()) {
                cache.put(request, caller.rules(), version(), response);
            }
            return response;
        }

        /**
         * Adds the query metadata: the index, whether a leader is known, and the time since the
         * last contact with the leader.
         */
        ApiResponse withQueryMeta(ApiResponse response) {
            StreamingBody content = response.content();
            // Only the leader serves default and consistent reads, so the leader can be unknown
            // only for a stale read.
            boolean knowsLeader =
                    request.consistency() != Consistency.STALE || consensus.leaderId().isPresent();
            var meta =
                    new ApiResponse.QueryMeta(
                            response.queryMeta().filtered(),
                            Math.max(1, Math.max(index, aclIndex(readPlan, state))),
                            knowsLeader,
                            ageMillis);
            if (request.streamed() && content != null) {
                return response.withContent(new ThrottledBody(store, content)).with(meta);
            }
            if (request.streamed()
                    && readPlan.cached()
                    && response.body().length > MAX_INLINE_RESPONSE_BYTES) {
                var generator = new ThrottledBody(store, out -> render(rows()).writeTo(out));
                return response.withContent(
                                new WeakBody(new WeakReference<>(response.body()), generator))
                        .with(meta);
            }
            return response.with(meta);
        }
    }

    /** Buffers a streamed response if the caller cannot consume a stream. */
    private ApiResponse bufferIfRequired(ServerRequest request, ApiResponse reply)
            throws InterruptedException {
        if (reply.content() == null || request.streamed()) {
            return reply;
        }
        bufferingPermit.acquire();
        try {
            // The buffer, the body and the encoded reply exist at the same time.
            int maxBytes = (int) MAX_BUFFERED_RESPONSE_BYTES;
            while (maxBytes > MAX_CACHED_RESPONSE_BYTES
                    && HeapMonitor.ofProcess().checkNearlyFull(4L * maxBytes)) {
                maxBytes /= 2;
            }
            ApiResponse buffered = reply.buffered(maxBytes);
            if (buffered.content() == null) {
                return buffered;
            }
            throw maxBytes < MAX_BUFFERED_RESPONSE_BYTES
                    ? ClientQuota.exhausted()
                    : new ApiException(
                            ApiException.Kind.TOO_LARGE,
                            "The response exceeds the %d MiB limit for responses that cannot be streamed; request less data"
                                    .formatted(maxBytes >> 20));
        } finally {
            bufferingPermit.release();
        }
    }
}
