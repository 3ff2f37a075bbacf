package registry.server.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.os.HeapMonitor;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.fsm.Fsm;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.raft.LocalConsensus;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;
import registry.server.txn.TxnEndpoint;

class BlockingQueriesTest {
    private static final RpcRoute ROUTE = new RpcRoute.Unknown("Test.Read", RpcRoute.Kind.QUERY);
    private static final ServerRequest BLOCKED =
            ServerRequest.of(ROUTE, Credential.NONE).waiting(7, Duration.ofMinutes(5));

    private final StateStore store = new StateStore(new StateWatches(BlockingQueries::wake));

    private final LocalConsensus consensus =
            new LocalConsensus(new Fsm(store, Clock.SYSTEM, () -> {}, () -> {}, line -> {}, HeapMonitor.ofProcess()));

    @AutoClose
    private final BlockingQueries reads = reads((state, _) -> "x");

    private BlockingQueries reads(ReadPlan.Query query) {
        return readsWithPlan(ReadPlan.of("test", query));
    }

    private BlockingQueries readsWithPlan(ReadPlan plan) {
        return new BlockingQueries(store, consensus, _ -> plan, BlockingQueries.newCache(), new OpenAccess());
    }

    /** A follower can discard its state for a snapshot while an expensive read is queued. */
    @Test
    void rejectsStaleReadWhenStateIsDiscardedAfterItStarted() {
        store.commit(new Tx(store.current(), 1, 0));
        consensus.depose();
        ServerRequest stale = ServerRequest.of(ROUTE, Credential.NONE).with(Consistency.STALE);
        ReadPlan discarding = ReadPlan.of(
                List.of(),
                state -> {
                    store.discard();
                    return state.index();
                },
                (state, _) -> state.index());

        try (var follower = readsWithPlan(discarding)) {
            assertThatThrownBy(() -> follower.read(stale)).hasMessage("No cluster leader");
        }
        assertThat(store.current().index()).isZero();
    }

    @Test
    void interruptedReadLeavesNoWatch() {
        // A non-stale read would return after two seconds, because its index is in the future.
        var blocked = new TestServer.Pending(() -> reads.read(BLOCKED.with(Consistency.STALE)));
        assertThat(store.watches().size()).isPositive();
        assertThat(reads.waitingCount()).isOne();
        blocked.abort();
        assertThatThrownBy(blocked::join).hasCauseInstanceOf(InterruptedException.class);
        assertThat(store.watches().size()).isZero();
        assertThat(reads.waitingCount()).isZero();
    }

    @Test
    void returnsEarlyWhenIndexIsAheadOfLeader() throws InterruptedException {
        ApiResponse reply = reads.read(BLOCKED.waiting(1_000_000, Duration.ofMinutes(10)));
        assertThat(reply.index()).isLessThan(1_000_000);
        assertThat(reads.waitingCount()).isZero();
    }

    @Test
    void readNowServesCachedResponseOnlyForNonBlockingRead() throws InterruptedException {
        ServerRequest now = BLOCKED.waiting(0, Duration.ZERO);
        assertThat(reads.readNow(now)).isNull();
        ApiResponse reply = reads.read(now);
        assertThat(reads.readNow(now)).isEqualTo(reply);
        assertThat(reads.readNow(BLOCKED)).isNull();
    }

    @Test
    void stalePreparedQueryReportsAgeInBody() {
        try (var test = new TestServer()) {
            test.write("POST /v1/query", "", Map.of("Name", "q", "Service", Map.of("Service", "web")));
            test.consensus.depose();
            test.consensus.setLastContactMillis(5_000);
            ServerRequest execute = ServerRequest.of(QueryEndpoint.EXECUTE, Credential.NONE, "q");

            ApiResponse reply = test.callAsync(execute.with(Consistency.STALE)).join();

            assertThat(reply.body()).asString().contains("\"LastContact\":5000000000,\"KnownLeader\":false");
        }
    }

    /** Large uncached responses must be streamed, because buffering hundreds of them at once can exhaust the heap. */
    @Test
    void streamsLargeUncachedResponses() {
        try (var test = new TestServer()) {
            test.put("a", "x".repeat(200_000));
            var streamed = ServerRequest.of(TxnEndpoint.READ, Credential.NONE)
                    .withBody("{\"Ops\":[{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}}]}".getBytes(UTF_8))
                    .streamed(true);
            ApiResponse reply = test.callAsync(streamed).join();
            assertThat(reply.content()).isNotNull();
            assertThat(reply.buffered(1 << 20).body()).hasSizeGreaterThan(200_000);
        }
    }

    /**
     * Expensive reads must leave CPU time for other requests, for example when a large service has a thousand watchers.
     */
    @Test
    @Tag("verify")
    void slowReadsDoNotStarveOtherThreads() {
        int cpus = Runtime.getRuntime().availableProcessors();
        assumeThat(cpus).isGreaterThan(1);
        var busy = new AtomicBoolean(true);
        try (var slow = reads((state, _) -> spin(busy));
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int n = 0; n < cpus; n++) {
                String name = "slow" + n;
                var _ = threads.submit(() -> slow.read(ServerRequest.of(ROUTE, Credential.NONE, name)));
            }
            try {
                assertThat(threads.submit(() -> "x")).succeedsWithin(WAIT_TIMEOUT);
            } finally {
                busy.set(false);
            }
        }
    }

    /**
     * Expensive reads must not occupy all carrier threads, even if they come from several clients. One IP address can
     * count as several clients, because a client is identified by its address and the agent that it uses.
     */
    @Test
    void expensiveReadsOfSeveralClientsLeaveCarriersToOthers() {
        var busy = new AtomicBoolean(true);
        try (var slow = reads((state, _) -> spin(busy));
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var started = new AtomicInteger();
            int clients = Runtime.getRuntime().availableProcessors();
            for (int n = 0; n < clients; n++) {
                var read = ServerRequest.of(ROUTE, Credential.NONE, "slow").withClient("agent" + n + " 10.0.0.1");
                var _ = threads.submit(() -> {
                    started.incrementAndGet();
                    return slow.read(read);
                });
            }
            try {
                await().until(() -> started.get() == clients);
                assertThat(threads.submit(() -> "x")).succeedsWithin(WAIT_TIMEOUT);
            } finally {
                busy.set(false);
            }
        }
    }

    private static String spin(AtomicBoolean busy) {
        while (busy.get()) {
            Thread.onSpinWait();
        }
        return "x";
    }
}
