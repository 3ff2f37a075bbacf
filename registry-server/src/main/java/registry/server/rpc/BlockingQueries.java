package registry.server.rpc;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.CompiledPolicy;
import registry.server.raft.Consensus;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * Answers the reads of all features: checks their consistency, blocks until the answer has changed,
 * and caches answers that many ask for.
 *
 * <p>A blocked query waits on the thread that asks. There may be thousands, so these threads should
 * be virtual. A query is registered with {@link StateWatches} first and reads the state afterwards,
 * so no change is missed.
 */
public final class BlockingQueries implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(BlockingQueries.class);
    private static final long CACHED_BYTES = 16L << 20;

    /** Queries that are woken at a time; then all other threads get their turn. */
    private static final int BATCH = 64;

    /** Larger answers are made anew for each reader, while it takes them. */
    private static final int MAX_SHARED = 1 << 20;

    /** The same for answers that are not kept: hundreds may wait to be sent. */
    private static final int MAX_ALONE = 64 << 10;

    private static final int MAX_WHOLE = 32 << 20;

    /** How long an index that these servers have not reached yet is waited for. */
    private static final Duration FOREIGN_INDEX = Duration.ofSeconds(2);

    private final StateStore store;
    private final Consensus consensus;
    private final Function<ServerRequest, ReadPlan> features;
    private final ResponseCache cache;
    private final Semaphore collecting = new Semaphore(1);
    private final AclFilter access;
    private final AtomicInteger abandonCount = new AtomicInteger();
    private volatile boolean closed;

    /**
     * @param store its watches hand their waiters to {@link #wake}
     * @param cache what {@link #cache()} made
     * @param features prepares a read, or refuses it with an {@link ApiException}
     */
    public BlockingQueries(
            StateStore store,
            Consensus consensus,
            Function<ServerRequest, ReadPlan> features,
            ResponseCache cache,
            AclFilter access) {
        this.cache = cache;
        this.access = access;
        this.store = store;
        this.consensus = consensus;
        this.features = features;
    }

    /** Where answers are kept; to be cleared when the state is replaced by another history's. */
    public static ResponseCache cache() {
        return new ResponseCache(CACHED_BYTES);
    }

    /** Called by the thread that applies commands: hands the waiters over and returns. */
    public static void wake(Set<Thread> waiters) {
        Thread.ofVirtual()
                .name("query-wake")
                .start(() -> {
                    int woken = 0;
                    for (Thread waiter : waiters) {
                        LockSupport.unpark(waiter);
                        if (++woken % BATCH == 0) {
                            Thread.yield();
                        }
                    }
                });
    }

    /** See {@link ServerClient#call}. */
    public ApiResponse read(ServerRequest request) throws InterruptedException {
        ReadPlan readPlan = plan(request);
        if (request.consistency() == Consistency.CONSISTENT) {
            verify();
        }
        if (request.minIndex() > 0 && !readPlan.watches().isEmpty()) {
            awaitChange(request, readPlan);
        }
        return inOnePiece(request, reply(request, readPlan));
    }

    /**
     * Prepares a read. The regular expressions of a filter can take megabytes and tens of
     * milliseconds to compile, so compiling a filter counts as expensive, and the result is not
     * retained while the read waits.
     */
    private ReadPlan plan(ServerRequest request) {
        if (!hasFilter(request)) {
            return features.apply(request);
        }
        ReadPlan validated =
                ReadThrottle.run(
                        request,
                        throttle -> {
                            throttle.markExpensive();
                            return features.apply(request);
                        });
        return new ReadPlan(
                validated.watches(),
                validated.index(),
                (state, caller) -> features.apply(request).answer().answer(state, caller),
                validated.cached());
    }

    /** See {@link ServerClient#tryQuery}. */
    public @Nullable ApiResponse readNow(ServerRequest request) {

        try {
            if (request.route().kind() != RpcRoute.Kind.QUERY
                    || request.minIndex() != 0
                    || request.consistency() == Consistency.CONSISTENT
                    || !mayAnswer(request)
                    || !ServerRoute.queryOptions(request).isCheap(request)
                            && !wasShort(request, access.caller(store.current(), request))) {
                return null;
            }
            ApiResponse reply =
                    ReadThrottle.runIfCheap(throttle -> {
                        var view = new View(request, features.apply(request), throttle);
                        ApiResponse kept = view.kept();
                        return view.known(kept == null ? view.made() : kept);
                    });
            return reply != null && (reply.content() == null || request.streamed()) ? reply : null;
        } catch (RuntimeException e) {
            return null; // Whoever reads again meets the same error.
        }
    }

    /** Whether the last answer was short, whatever its index. */
    private boolean wasShort(ServerRequest request, Authorizer caller) {
        return !hasFilter(request) && cache.isShort(request, caller.rules());
    }

    private static boolean hasFilter(ServerRequest request) {
        return request.params().containsKey("filter");
    }

    /** Waits until a quorum has confirmed that this server leads. */
    private void verify() throws InterruptedException {
        try {
            consensus.readIndex().get();
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        }
    }

    /** Returns when the answer is another one than the client has, or an error, or time is up. */
    private void awaitChange(ServerRequest request, ReadPlan readPlan) throws InterruptedException {
        Duration hold = request.maxWait();
        long until = System.nanoTime() + (hold.isNegative() ? 0 : hold.toNanos());
        CompiledPolicy rules = CompiledPolicy.ALL;
        if (mayAnswer(request)) {
            State state = store.current();
            rules = access.caller(state, request).rules();
            long changed = state.index(TokenResolver.SCOPE);
            if (Long.compareUnsigned(changed, request.minIndex()) > 0) {
                // Perhaps the client's answer was made with other rights.
                return;
            }
            if (request.consistency() != Consistency.STALE
                    && Long.compareUnsigned(request.minIndex(), state.index()) > 0) {
                // The leader has all that was ever reported: the index is of servers before these.
                until = Math.min(until, System.nanoTime() + FOREIGN_INDEX.toNanos());
            }
        }
        Thread parked = Thread.currentThread();
        int initialAbandonCount = abandonCount.get();
        var watches = new ArrayList<>(readPlan.watches());
        watches.add(TokenResolver.SCOPE);
        try {
            store.watches().register(watches, parked);
            while (!hasChanged(request, readPlan, rules)) {
                long left = until - System.nanoTime();
                if (left <= 0) {
                    return;
                }
                LockSupport.parkNanos(left);
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                if (abandonCount.get() != initialAbandonCount) {
                    throw ApiException.noLeader();
                }
                // What has woken it has also removed it.
                store.watches().register(watches, parked);
            }
        } finally {
            store.watches().deregister(watches, parked);
        }
    }

    /**
     * True when the query can be answered: with a new result, or with an error.
     *
     * @param rules what the caller could see when the query began
     */
    private boolean hasChanged(ServerRequest request, ReadPlan readPlan, CompiledPolicy rules) {
        if (!mayAnswer(request)) {
            return true;
        }
        try {
            View view =
                    ReadThrottle.run(request, throttle -> new View(request, readPlan, throttle));
            return !view.caller.rules().equals(rules)
                    || Long.compareUnsigned(view.index, request.minIndex()) > 0;
        } catch (ApiException e) {
            return true;
        }
    }

    /**
     * This server may no longer answer from its own state. Clients that do not accept stale data
     * must ask another server.
     */
    public void leadershipLost() {
        store.watches().wakeAll();
    }

    /** See {@link ServerClient#abandonBlockedReads}. */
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
     * snapshot, whose age is unknown, so even stale reads require one catch-up with a leader.
     */
    private boolean mayAnswer(ServerRequest request) {
        boolean canServeStale =
                request.consistency() == Consistency.STALE
                        && store.current().index() > 0
                        && consensus.lastContactMillis() != Consensus.NEVER;
        return !closed && (canServeStale || consensus.isReadyLeader());
    }

    /** The answer from the current state. */
    private ApiResponse reply(ServerRequest request, ReadPlan readPlan)
            throws InterruptedException {
        if (!mayAnswer(request)) {
            throw ApiException.noLeader();
        }
        try {
            return ReadThrottle.run(
                    request,
                    throttle -> {
                        var view = new View(request, readPlan, throttle);
                        return view.known(view.answer());
                    });
        } catch (ApiException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw e;
        } catch (RuntimeException e) {
            log.error(
                    "answering failed: method={} name={}",
                    request.route().name(),
                    request.name(),
                    e);
            throw new ApiException(ApiException.Kind.INTERNAL, e.toString(), e);
        }
    }

    /** What the caller of a read sees of the current state. */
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
            // Read the age first: a later age could describe a newer state.
            ageMillis =
                    request.consistency() == Consistency.STALE ? consensus.lastContactMillis() : 0;
            state = store.current();
            caller = access.caller(state, request);
            // The index of hidden keys would tell that they are there.
            index = readPlan.index(rows());
        }

        /** The rows that the caller may see. They remember whether others were asked for. */
        private State rows() {
            return access.visible(state, caller, request, throttle::countRow);
        }

        /** The answer as the other callers get it. */
        ApiResponse answer() {
            if (!readPlan.cached()) {
                return made();
            }
            ApiResponse kept = kept();
            if (kept != null) {
                return kept;
            }
            if (!wasShort(request, caller)) {
                throttle.markExpensive();
            }
            return made();
        }

        /** The answer that was given before; a large one is made again while it is written. */
        @Nullable ApiResponse kept() {
            ApiResponse kept = readPlan.cached() ? cache.get(request, caller.rules(), index) : null;
            return kept == null || kept.content() == null
                    ? kept
                    : kept.withContent(out -> plain(rows()).writeTo(out));
        }

        private ApiResponse plain(State shown) {
            return readPlan.answer(shown, caller, request);
        }

        ApiResponse made() {
            State shown = rows();
            int most = readPlan.cached() ? MAX_SHARED : MAX_ALONE;
            ApiResponse made = plain(shown).buffered(most);
            if (access.isFiltered(caller, request, shown != state && shown.hasHidden())) {
                made = made.with(new ApiResponse.QueryMeta(true, 0, true, 0));
            }
            if (readPlan.cached()) {
                cache.put(request, caller.rules(), index, made);
            }
            return made;
        }

        /** The answer with what this server knows. */
        ApiResponse known(ApiResponse answer) {
            StreamingBody content = answer.content();
            var known =
                    new ApiResponse.QueryMeta(
                            answer.queryMeta().filtered(),
                            // Another answer after a change of rights needs another index.
                            Math.max(1, Math.max(index, state.index(TokenResolver.SCOPE))),
                            !consensus.leaderId().isEmpty(),
                            ageMillis);
            return content != null && request.streamed()
                    ? answer.withContent(new ThrottledBody(store, content)).with(known)
                    : answer.with(known);
        }
    }

    /** The same reply, with its body in memory for readers that need all of it at once. */
    private ApiResponse inOnePiece(ServerRequest request, ApiResponse reply)
            throws InterruptedException {
        if (reply.content() == null || request.streamed()) {
            return reply;
        }
        collecting.acquire();
        try {
            ApiResponse whole = reply.buffered(MAX_WHOLE);
            if (whole.content() != null) {
                throw new ApiException(
                        ApiException.Kind.TOO_LARGE,
                        "The answer has more than 32 MB, which this reader can't take");
            }
            return whole;
        } finally {
            collecting.release();
        }
    }
}
