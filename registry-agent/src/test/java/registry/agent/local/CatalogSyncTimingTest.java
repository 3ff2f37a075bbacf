package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.ApiException.Kind;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.Node;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogOp;
import registry.server.members.AgentNodeEndpoint;

/** Tests when full syncs run. All times are virtual, in milliseconds since the start of a test. */
class CatalogSyncTimingTest {
    private static final String DENIED_SERVICE = "denied";
    private static final Duration START = Duration.ofHours(1);
    private static final RandomGenerator NO_LATENCY = () -> 0;
    private static final RandomGenerator HALF_JITTER = new RandomGenerator() {
        @Override
        public long nextLong() {
            throw new UnsupportedOperationException();
        }

        @Override
        public long nextLong(long bound) {
            return bound / 2;
        }
    };

    private final VirtualClock clock = new VirtualClock();
    private final SimulatedCatalog catalog = new SimulatedCatalog(clock, NO_LATENCY);
    private final LocalTables tables = new LocalTables(LocalFixture.node(), _ -> "");
    private final List<Integer> readTimes = new ArrayList<>();
    private final List<String> rejectionReports = new ArrayList<>();
    private final Queue<Kind> readErrors = new ArrayDeque<>();
    private final Queue<Kind> watchErrors = new ArrayDeque<>();
    private final Queue<Kind> writeErrors = new ArrayDeque<>();
    private final List<CompletableFuture<?>> requests = new ArrayList<>();

    /** The future that delays the response to the next request, or null. */
    private CompletableFuture<Void> nextResponse;

    @AutoClose
    private CatalogSync sync;

    @BeforeEach
    void open() {
        clock.advance(START);
        putNode(tables.node());
        var client = new CatalogClient(this::call, tables::node, this::send);
        sync = new CatalogSync(
                tables, client, all -> rejectionReports.add(all.size() + " at " + now()), _ -> {}, clock, HALF_JITTER);
    }

    @Test
    void readsAtStartAndThenPeriodically() {
        sync.startPushes();
        runUntil(1_000);
        start();
        runUntil(600_000);

        assertThat(readTimes).containsExactly(1_000, 271_000, 541_000);
        assertThat(requests)
                .as("open watches")
                .filteredOn(each -> !each.isDone())
                .hasSize(2);
    }

    @ParameterizedTest
    @CsvSource({"10000, 11000", "12000, 13000", "14500, 15000"})
    void writesPostponeTheSyncAfterAChangeForUpToFiveSeconds(int lastWrite, int expected) {
        start();
        for (int time = 10_000; time <= lastWrite; time += 500) {
            runUntil(time);
            register("web" + time);
        }
        runUntil(60_000);

        assertThat(readTimes).containsExactly(0, expected);
    }

    @ParameterizedTest
    @CsvSource({"10000, 11000", "269500, 270000"})
    void syncsWithinASecondOfAnExternalChange(int changeTime, int expected) {
        start();
        runUntil(changeTime);
        removeNode();
        runUntil(expected);

        assertThat(readTimes).containsExactly(0, expected);
    }

    @ParameterizedTest
    @CsvSource({"NO_LEADER, 1000", "FORBIDDEN, 1000", "TOO_LARGE, 30000"})
    void retriesFailedRead(Kind error, int expected) {
        // The client repeats an oversized read as a stream.
        readErrors.addAll(List.of(error, error));
        start();
        runUntil(expected);

        assertThat(readTimes).containsOnly(0, expected);
    }

    @ParameterizedTest
    @CsvSource({"NO_LEADER, 1000", "FORBIDDEN, 30000"})
    void retriesFailedPush(Kind error, int expected) {
        start();
        writeErrors.add(error);
        register("web");
        runUntil(expected);

        assertThat(readTimes).containsExactly(0, expected);
        assertThat(catalog.services()).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({"NO_LEADER, 1000", "NAME_RESERVED, 30000"})
    void retriesFailedClaimAndSyncsAsSoonAsItSucceeds(Kind error, int expected) {
        giveNodeToAnotherAgent();
        writeErrors.add(error);
        start();
        runUntil(expected);

        assertThat(readTimes).containsExactly(0, expected, expected);
    }

    @Test
    void reportsDeniedReadUntilTheNextSync() {
        readErrors.add(Kind.FORBIDDEN);
        start();
        runUntil(60_000);

        assertThat(rejectionReports).containsExactly("1 at 0", "0 at 1000");
    }

    @Test
    void clientWaitsOnlyUntilTheNextClaimFails() {
        giveNodeToAnotherAgent();
        writeErrors.addAll(List.of(Kind.NO_LEADER, Kind.NO_LEADER));
        start();
        register("web");
        var pushed = sync.syncNow("web");
        runUntil(999);
        assertThat(pushed).isNotDone();

        runUntil(1_000);
        assertThat(pushed).isCompletedWithValue(false);
    }

    @ParameterizedTest
    @CsvSource({"NO_LEADER, 0", "INTERNAL, 1"})
    void outagePausesOtherPushesUntilTheNextSync(Kind error, int servicesBeforeSync) {
        start();
        writeErrors.add(error);
        register("web");
        runUntil(500);
        register("db");
        runUntil(999);
        assertThat(catalog.services()).hasSize(servicesBeforeSync);

        runUntil(1_000);
        assertThat(catalog.services()).hasSize(2);
    }

    @Test
    void callsFirstListenerOnceAndTheOtherInEverySync() {
        List<String> calls = new ArrayList<>();
        sync.start(_ -> calls.add("first"), _ -> calls.add("each"));
        runUntil(300_000);

        assertThat(calls).containsExactly("first", "each", "each");
    }

    @Test
    void syncsWithJitterAfterFailedWatch() {
        watchErrors.add(Kind.NO_LEADER);
        start();
        runUntil(60_000);

        assertThat(readTimes).containsExactly(0, 2_500);
    }

    @Test
    void syncThatBecomesDueDuringAReadWaitsForItsEnd() {
        var response = new CompletableFuture<Void>();
        nextResponse = response;
        start();
        runUntil(300_000);
        sync.scheduleSync();
        runUntil(310_000);
        response.complete(null);
        runUntil(320_000);

        assertThat(readTimes).containsExactly(0, 310_000);
    }

    @Test
    void repeatsReadThatOverlappedAWriteWithoutRepeatingTheWrite() {
        start();
        var response = new CompletableFuture<Void>();
        nextResponse = response;
        runUntil(270_000);
        catalog.writes = 0;
        register("web");
        runUntil(280_000);
        // Keep the watches from reporting the write.
        watchErrors.addAll(List.of(Kind.NO_LEADER, Kind.NO_LEADER));
        response.complete(null);
        runUntil(300_000);

        assertThat(readTimes).containsExactly(0, 270_000, 281_000);
        assertThat(catalog.writes).isOne();
    }

    @Test
    void reportsNodeOnceAndOnlyAfterItsServices() {
        List<String> events = listen();
        register("web");
        writeErrors.addAll(List.of(Kind.NO_LEADER, Kind.NO_LEADER));
        start();
        assertThat(events).isEmpty();

        runUntil(600_000);

        assertThat(events).containsExactly("service web", "node");
    }

    @Test
    void reportsDeniedNodeAsSyncedOnlyWhenItIsAccepted() {
        List<String> events = listen();
        removeNode();
        writeErrors.add(Kind.FORBIDDEN);
        start();
        assertThat(events).containsExactly("rejected");

        runUntil(60_000);

        assertThat(events).containsExactly("rejected", "node");
    }

    @Test
    void reportsNodeAlthoughAServiceIsRejected() {
        List<String> events = listen();
        register(DENIED_SERVICE);
        start();

        assertThat(events).containsExactly("node");
    }

    private List<String> listen() {
        List<String> events = new ArrayList<>();
        sync.setListener(new SyncListener() {
            @Override
            public void onNodeSynced() {
                events.add("node");
            }

            @Override
            public void onNodeRejected() {
                events.add("rejected");
            }

            @Override
            public void onServiceSynced(String serviceId) {
                events.add("service " + serviceId);
            }
        });
        return events;
    }

    private void start() {
        sync.start(_ -> {}, _ -> {});
        clock.advance(Duration.ZERO);
    }

    private int now() {
        return (int) Duration.ofNanos(clock.nanos()).minus(START).toMillis();
    }

    private void runUntil(int time) {
        clock.advance(Duration.ofMillis(time - now()));
    }

    private void register(String id) {
        var client = Registrant.startup(LocalState.Source.API);
        sync.invalidate(tables.putService(client, LocalFixture.service(id, id), List.of(), false));
        sync.scheduleSync(id);
    }

    private void giveNodeToAnotherAgent() {
        removeNode();
        String otherId = "99999999-2222-3333-4444-555555555501";
        putNode(new Node(otherId, "n1", "10.0.0.9", "dc1", null, null, null, 0, 0));
    }

    private void putNode(Node node) {
        catalog.apply(new CatalogOp.Register(CatalogRegistration.on(node, null, List.of(), false)));
    }

    private void removeNode() {
        catalog.apply(new CatalogOp.Deregister(new CatalogDeregistration("dc1", "n1", "", "")));
    }

    private <T> CompletableFuture<T> send(Callable<T> call) {
        CompletableFuture<T> request = catalog.start(call);
        if (nextResponse != null) {
            request = request.thenCombine(nextResponse, (response, _) -> response);
            nextResponse = null;
        }
        requests.add(request);
        return request;
    }

    private ApiResponse call(ServerRequest request) {
        Kind error = null;
        if (request.isWrite()) {
            boolean isDenied = new String(request.body(), UTF_8).contains(DENIED_SERVICE);
            error = isDenied ? Kind.FORBIDDEN : writeErrors.poll();
        } else if (request.minIndex() > 0) {
            error = watchErrors.poll();
        } else if (request.route() == AgentNodeEndpoint.SERVICES) {
            readTimes.add(now());
            error = readErrors.poll();
        }
        if (error != null) {
            throw new ApiException(error, "injected");
        }
        return catalog.call(request);
    }
}
