package registry.server.rpc;

import java.lang.ref.WeakReference;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryBudget;
import registry.common.limit.RequestFailureLog;
import registry.common.os.HeapMonitor;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.server.raft.ReplicatedLog;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The part of a read that builds the response from the current state, filtered by ACLs. {@link BlockingQueries} decides
 * when. This class is thread-safe.
 *
 * <p>If the plan allows caching, {@link ResponseCache} shares the response among identical requests with the same ACL
 * rules. This avoids serializing it separately for each of the thousands of queries that one change may wake. Large
 * responses are streamed instead. {@link ReadThrottle} moves expensive work to a platform thread.
 */
final class ReadResponder {
    private static final Logger log = LoggerFactory.getLogger(ReadResponder.class);
    private static final RequestFailureLog FAILURES = new RequestFailureLog(log);

    /**
     * The maximum size of a cached response. A larger response is generated separately for each client and streamed.
     */
    private static final int MAX_CACHED_RESPONSE_BYTES = 1 << 20;

    /**
     * The maximum size of an uncached response that is buffered in memory. Larger responses are streamed. The limit is
     * low because hundreds of responses may be waiting to be sent.
     */
    private static final int MAX_UNCACHED_RESPONSE_BYTES = 64 << 10;

    /** The size above which a buffered response becomes a {@link WeakBody}, if it may be streamed. */
    private static final int MAX_INLINE_RESPONSE_BYTES = 32 << 10;

    /** The maximum size of a response that cannot be streamed. It must fit in a send queue. */
    private static final long MAX_BUFFERED_RESPONSE_BYTES = Math.min(32 << 20, MemoryBudget.CONNECTIONS.bytes() / 2);

    private final StateStore store;
    private final ReplicatedLog consensus;
    private final Function<ServerRequest, ReadPlan> planner;
    private final ResponseCache cache;
    private final AclFilter access;
    private final Semaphore bufferingPermit = new Semaphore(1);
    private volatile boolean closed;

    ReadResponder(
            StateStore store,
            ReplicatedLog consensus,
            Function<ServerRequest, ReadPlan> planner,
            ResponseCache cache,
            AclFilter access) {
        this.store = store;
        this.consensus = consensus;
        this.planner = planner;
        this.cache = cache;
        this.access = access;
    }

    /**
     * Plans a read. Planning a read with a filter counts as expensive, because the filter's regular expressions can use
     * megabytes of memory and take tens of milliseconds to compile. The compiled filter is not retained while the read
     * waits.
     */
    ReadPlan plan(ServerRequest request) {
        if (!hasFilter(request)) {
            return planner.apply(request);
        }
        ReadPlan validated = ReadThrottle.run(request, throttle -> {
            throttle.markExpensive();
            return planner.apply(request);
        });
        return new ReadPlan(
                validated.watches(),
                validated.index(),
                (state, caller) -> planner.apply(request).query().evaluate(state, caller),
                validated.cached(),
                validated.watchSelector());
    }

    /** Implements {@link BlockingQueries#readNow}. */
    @Nullable
    ApiResponse respondNow(ServerRequest request) {
        try {
            if (request.route().kind() != RpcRoute.Kind.QUERY
                    || request.minIndex() != 0
                    || request.consistency() == Consistency.CONSISTENT
                    || !canServe(request, store.current())
                    || (!ServerRoute.queryOptions(request).isCheap(request)
                            && !wasSmall(request, access.caller(store.current(), request)))) {
                return null;
            }
            ApiResponse reply = ReadThrottle.runIfCheap(throttle -> {
                var view = new View(request, planner.apply(request), throttle);
                ApiResponse cached = view.cachedResponse();
                return view.withQueryMeta(cached == null ? view.buildResponse() : cached);
            });
            return reply != null && (reply.content() == null || request.streamed()) ? reply : null;
        } catch (RuntimeException e) {
            // Return null so that the caller repeats the request on a thread that may block, and gets the error there.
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

    /** Rejects all further reads with {@code NO_LEADER}. */
    void close() {
        closed = true;
    }

    /**
     * Returns whether the local state can serve the request. A restarted server has only its last snapshot, whose age
     * is unknown. It therefore serves no reads, not even stale ones, until it has caught up with a leader once.
     */
    boolean canServe(ServerRequest request, State state) {
        boolean canServeStale = request.consistency() == Consistency.STALE
                && state.index() > 0
                && consensus.lastContactMillis() != ReplicatedLog.NEVER;
        return !closed && (canServeStale || consensus.isReadyLeader());
    }

    /** Returns the paths on which a blocking query waits if it starts in the given state. */
    List<String> watches(ServerRequest request, ReadPlan readPlan, State state, Authorizer caller) {
        Function<State, List<String>> selector = readPlan.watchSelector();
        return selector == null
                ? readPlan.watches()
                : ReadThrottle.run(
                        request,
                        throttle -> selector.apply(access.visible(state, caller, request, throttle::countRow)));
    }

    /**
     * Returns the current index of the result, without building a response.
     *
     * @throws ApiException if the read would be rejected
     */
    long index(ServerRequest request, ReadPlan readPlan) {
        return ReadThrottle.run(request, throttle -> new View(request, readPlan, throttle)).index;
    }

    /** Builds the response from the current state. */
    ApiResponse respond(ServerRequest request, ReadPlan readPlan) throws InterruptedException {
        return bufferIfRequired(request, reply(request, readPlan));
    }

    private ApiResponse reply(ServerRequest request, ReadPlan readPlan) throws InterruptedException {
        try {
            return ReadThrottle.run(request, throttle -> {
                var view = new View(request, readPlan, throttle);
                return view.withQueryMeta(view.response());
            });
        } catch (ApiException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw e;
        } catch (RuntimeException e) {
            FAILURES.log(request.route().name(), e);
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
            ageMillis = request.consistency() == Consistency.STALE ? consensus.lastContactMillis() : 0;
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
         * Returns the part of the state that the caller may see. If the caller may see everything, this is the state
         * itself. Otherwise, it is a new view that records whether it has hidden any row from the query.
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
         * Returns the cached response, or null if there is none. The cache does not hold the body of a large response,
         * so that body is generated again when the response is sent.
         */
        @Nullable
        ApiResponse cachedResponse() {
            ApiResponse cached = readPlan.cached() ? cache.get(request, caller.rules(), version()) : null;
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
            int maxBytes = readPlan.cached() ? MAX_CACHED_RESPONSE_BYTES : MAX_UNCACHED_RESPONSE_BYTES;
            ApiResponse response = render(visibleState).buffered(maxBytes);
            if (access.isFiltered(caller, request, visibleState != state && visibleState.hasHidden())) {
                response = response.with(new ApiResponse.QueryMeta(true, 0, true, 0));
            }
            if (readPlan.cached()) {
                cache.put(request, caller.rules(), version(), response);
            }
            return response;
        }

        /**
         * Adds the query metadata: the index, whether a leader is known, and the time since the last contact with the
         * leader.
         */
        ApiResponse withQueryMeta(ApiResponse response) {
            StreamingBody content = response.content();
            // Only the leader serves default and consistent reads, so the leader can be unknown only for a stale read.
            boolean knowsLeader = request.consistency() != Consistency.STALE
                    || consensus.leaderId().isPresent();
            var meta = new ApiResponse.QueryMeta(
                    response.queryMeta().filtered(),
                    Math.max(1, Math.max(index, readPlan.aclIndex(state))),
                    knowsLeader,
                    ageMillis);
            if (request.streamed() && content != null) {
                return response.withContent(new ThrottledBody(store, content)).with(meta);
            }
            if (request.streamed() && readPlan.cached() && response.body().length > MAX_INLINE_RESPONSE_BYTES) {
                var generator = new ThrottledBody(store, out -> render(rows()).writeTo(out));
                return response.withContent(new WeakBody(new WeakReference<>(response.body()), generator))
                        .with(meta);
            }
            return response.with(meta);
        }
    }

    /** Buffers a streamed response if the caller cannot consume a stream. */
    private ApiResponse bufferIfRequired(ServerRequest request, ApiResponse reply) throws InterruptedException {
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
