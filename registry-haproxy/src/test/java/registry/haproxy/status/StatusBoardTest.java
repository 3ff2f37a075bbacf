package registry.haproxy.status;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.Server;
import registry.api.HaproxyReport.ServerState;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.catalog.SkippedInstance;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reload.OldWorkers;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.runtime.Certificates;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

class StatusBoardTest {
    private static final EditVerdict VERDICT = new EditVerdict(1, 0, null, false, null);

    @TempDir
    private Path directory;

    private final ErrorRateTracker errorRates = new ErrorRateTracker();

    private ControllerConfig config(int port) {
        return ConfigReader.parse(
                directory.resolve("in.yaml"),
                "agents: [http://127.0.0.1:%d]\ndata_dir: data\nservices: {web: {bind: ':80'}}\n".formatted(port));
    }

    private static Endpoint endpoint(int lastOctet) {
        return new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80);
    }

    private static Slot slot(int number, int lastOctet, int admin, int operational, int check) {
        return new Slot(3, number, "srv" + number, endpoint(lastOctet), admin, operational, 1, 9, check, false, 0);
    }

    private ObjectNode report(ControllerConfig config, int instanceCount, List<Slot> slots) {
        return ReportPublisher.bounded(fullReport(config, instanceCount, slots));
    }

    private static HaproxyReport parse(JsonNode report) {
        return Json.mapper().convertValue(report, HaproxyReport.class);
    }

    private HaproxyReport fullReport(ControllerConfig config, int instanceCount, List<Slot> slots) {
        var desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        var servers = new ArrayList<DesiredServer>();
        for (int lastOctet = 1; lastOctet <= instanceCount; lastOctet++) {
            servers.add(new DesiredServer(endpoint(lastOctet), 1, false, "n" + lastOctet + "/web"));
        }
        var response = new HealthResponse(
                servers,
                Set.of(),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of(new SkippedInstance("n0/web", "no address")),
                List.of());
        desired.applyResponse(config.services().getFirst(), response, 1);
        ServiceConfig web = config.services().getFirst();
        var comparison = ServerComparison.of(desired.view(web), slots);
        comparison.updateFailureWindow(errorRates);
        return new StatusBoard(directory)
                .latest()
                .withServices(List.of(StatusBoard.describe(comparison, List.of(), false, null, errorRates)));
    }

    @ParameterizedTest
    @CsvSource({"9, 0", "10, 1", "49, 1", "87, 5", "199, 10", "1000, 100"})
    void roundsFailureRateDownAndKeepsItsStartTime(int failures, int percent) throws IOException {
        sampleCounters(0, "web,BACKEND,0,0,0");
        sampleCounters(4, "web,BACKEND,1000,1000,%d,%d".formatted(failures, 1000 - failures));
        sampleCounters(5, "web,BACKEND,1000,1000,%d,%d".formatted(failures, 1000 - failures));

        assertThat(web().path("failedPercent").asInt()).isEqualTo(percent);
        assertThat(web().path("failingSince").stringValue(null))
                .isEqualTo(percent > 0 ? "1970-01-01T00:00:04.000Z" : null);
    }

    @ParameterizedTest
    @CsvSource({"dc2, ''", "shop, backup: web"})
    @Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void reportsHeldServiceWhoseBackupAnEditHasRemovedOrReversed(String oldBackup, String newShop) {
        Path file = directory.resolve("in.yaml");
        var before = ConfigReader.parse(file, "services: {web: {backup: %s}, shop: {}}".formatted(oldBackup));
        var after = ConfigReader.parse(file, "services: {web: {tags: v2}, shop: {%s}}".formatted(newShop));
        var views = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM)
                .views(List.of(before.services().getFirst(), after.services().getLast()));
        var renderer = new ConfigRenderer(after, HaproxyVersion.MIN_SUPPORTED);
        var pass = new PassResult(
                renderer, 0, views, Map.of(), List.of(), null, false, 0, false, 0, null, List.of(), null, VERDICT);
        var board = new StatusBoard(directory);

        board.update(pass, false, errorRates);

        assertThat(board.latest().services()).hasSize(2).allMatch(backend -> backend.backup() == null);
    }

    @Test
    void reportsNoBackendsUntilSilentHaproxyCountsAsDown() {
        var clock = new VirtualClock();
        var desired = new DesiredState(directory.resolve("last-good.json"), clock);
        var board = new StatusBoard(directory);
        var renderer = new ConfigRenderer(config(1), HaproxyVersion.MIN_SUPPORTED);
        var views = desired.views(renderer.config().services());
        try (var monitor =
                new StatusMonitor(new RecordingRuntimeApi(), desired, new OldWorkers(directory), board, clock)) {
            monitor.update(new PassResult(
                    renderer, 0, views, Map.of(), List.of(), null, false, 0, false, 0, null, List.of(), null, VERDICT));
            clock.advance(Duration.ofSeconds(1));
            assertThat(board.latest().services()).isEmpty();

            monitor.update(new PassResult(
                    renderer,
                    0,
                    views,
                    Map.of(),
                    List.of(),
                    null,
                    false,
                    0,
                    false,
                    0,
                    "no response",
                    List.of(),
                    null,
                    VERDICT));
            clock.advance(Duration.ofSeconds(1));
            assertThat(board.latest().services()).hasSize(1);
            assertThat(board.latest().problem()).isEqualTo("no response");
        }
    }

    @Test
    void doesNotMistakeTimeoutsOfEarlierRequestsForOutage() throws IOException {
        sampleCounters(0, "web,BACKEND,100,100,0,0");
        // 100 requests time out while 100 new ones succeed.
        sampleCounters(5, "web,BACKEND,200,200,100,100");

        assertThat(web().path("failedPercent").asInt()).isEqualTo(50);
    }

    @Test
    void countsFailedRequestsEvenWhenChecksPass() throws IOException {
        List<Slot> slots = List.of(slot(1, 1, 0, 2, 6), slot(2, 2, 0, 2, 6));
        // The first server returns errors, and the second has not responded yet.
        sampleCounters(0, "web,srv1,0,0,0 web,srv2,0,0,0 web,BACKEND,0,0,0");
        sampleCounters(4, "web,srv1,20,20,10,10 web,srv2,20,0,0 web,BACKEND,40,20,10,10");
        // A reload resets the counters, and no further request arrives.
        sampleCounters(200, "web,srv1,0,0,0 web,srv2,0,0,0 web,BACKEND,0,0,0");

        JsonNode web = report(config(1), 2, slots).at("/services/0");
        assertThat(web.path("failedPercent").asInt()).isEqualTo(50);
        assertThat(web.path("failingServers").toString()).isEqualTo("[\"n1/web\"]");
    }

    @ParameterizedTest
    @CsvSource({"299, 1, outage, false", "300, 1, none, false", "15, 2, none, true", "14, 2, outage, false"})
    void outageEndsWithoutRequestsIfItExpiresOrItsServerIsReplaced(
            int idleSeconds, int server, String impact, boolean succeeding) throws IOException {
        sampleCounters(0, "web,BACKEND,0,0,0");
        report(config(1), 2, List.of(slot(1, 1, 0, 2, 6)));
        sampleCounters(1, "web,BACKEND,20,20,20");
        report(config(1), 2, List.of(slot(1, server, 0, 2, 6)));
        sampleCounters(1 + idleSeconds, "web,BACKEND,20,20,20");

        assertThat(web().path("failureImpact").asString()).isEqualTo(impact);
        assertThat(web().path("succeeding").asBoolean()).isEqualTo(succeeding);
    }

    @Test
    void serversThatReturnWithHaproxyDoNotCountAsReplaced() throws IOException {
        List<Slot> slots = List.of(slot(1, 1, 0, 2, 6));
        sampleCounters(0, "web,BACKEND,0,0,0");
        report(config(1), 1, slots);
        sampleCounters(1, "web,BACKEND,20,20,20");

        report(config(1), 1, List.of());
        report(config(1), 1, slots);
        sampleCounters(60, "web,BACKEND,0,0,0");

        JsonNode web = report(config(1), 1, slots).at("/services/0");
        assertThat(web.path("failureImpact").asString()).isEqualTo("outage");
    }

    @Test
    void failuresDoNotFollowABackendToAnotherService() throws IOException {
        ControllerConfig green = ConfigReader.parse(
                directory.resolve("in.yaml"), "data_dir: data\nservices: {web: {service: green, bind: ':80'}}");
        List<Slot> oldServers = List.of(slot(1, 9, 0, 2, 6));
        List<Slot> newServers = List.of(slot(1, 1, 0, 2, 6));
        sampleCounters(0, "web,BACKEND,0,0,0");
        sampleCounters(1, "web,BACKEND,50,50,50");
        assertThat(failedPercent(config(1), oldServers)).isEqualTo(100);

        assertThat(failedPercent(green, oldServers)).isZero();
        // The old servers fail more requests before HAProxy has replaced them.
        sampleCounters(2, "web,BACKEND,100,100,100");
        assertThat(failedPercent(green, newServers)).isZero();

        sampleCounters(3, "web,BACKEND,150,150,150");
        assertThat(failedPercent(green, newServers)).isEqualTo(100);
    }

    private int failedPercent(ControllerConfig config, List<Slot> slots) {
        return fullReport(config, 1, slots).services().getFirst().failedPercent();
    }

    /** Each number is the increase per second of one error counter. */
    @ParameterizedTest
    @CsvSource({
        // server's econ, backend's econ, backend's eresp, whether the server restarts, impact
        "0, 2, 0, true, none",
        "2, 2, 0, true, none",
        "0, 2, 0, false, outage",
        "2, 2, 0, false, outage",
        "0, 0, 2, true, outage",
        "0, 0, 2, false, outage"
    })
    void restartOfTheServerEndsOnlyAnOutageOfConnections(
            int refused, int unconnected, int aborted, boolean restarts, String impact) throws IOException {
        ControllerConfig config = config(1);
        for (int second = 0; second <= 50; second++) {
            int failing = Math.min(second, 20);
            String reply = "# pxname,svname,stot,econ,eresp\nweb,srv1,%1$d,%2$d,0\nweb,BACKEND,%1$d,%3$d,%4$d"
                    .formatted(2 * failing, refused * failing, unconnected * failing, aborted * failing);
            errorRates.sample(_ -> reply, SECONDS.toNanos(second), Instant.ofEpochSecond(second));
            boolean isDown = restarts && second == 25;
            fullReport(config, 1, List.of(slot(1, 1, 0, isDown ? 0 : 2, 6)));
        }
        assertThat(web().path("failureImpact").asString()).isEqualTo(impact);
    }

    @Test
    void tcpConnectionThatFailsLaterIsNotASuccess() throws IOException {
        for (int second = 0; second <= 30; second++) {
            String reply = "# pxname,svname,stot,econ\nweb,BACKEND,%d,%d".formatted((second + 3) / 6, second / 6);
            errorRates.sample(_ -> reply, SECONDS.toNanos(second), Instant.EPOCH);
        }
        assertThat(web().path("failureImpact").asString()).isEqualTo("outage");
    }

    private JsonNode web() {
        return report(config(1), 0, List.of()).at("/services/0");
    }

    /**
     * Makes the error rate tracker take a sample of the given counters.
     *
     * @param seconds the time of the sample
     * @param rows space-separated rows of the form {@code backend,server,stot,req_tot,hrsp_5xx}, optionally followed by
     *     {@code hrsp_2xx}
     */
    private void sampleCounters(int seconds, String rows) throws IOException {
        String reply = "# pxname,svname,stot,req_tot,hrsp_5xx,hrsp_2xx\n" + rows.replace(' ', '\n');
        errorRates.sample(
                new RecordingRuntimeApi()
                        .reply("show stat -1 6 -1 no-maint", reply)
                        .connect(),
                SECONDS.toNanos(seconds),
                Instant.ofEpochSecond(seconds));
    }

    @Test
    void listsEachDifferenceFromCatalog() {
        List<Slot> slots = List.of(
                slot(1, 1, 0, 2, 6),
                slot(2, 2, 0, 0, 8),
                slot(3, 3, 8, 2, 6),
                slot(4, 4, 1, 2, 6),
                slot(5, 9, 0, 2, 6));
        JsonNode web = report(config(1), 4, slots).path("services").path(0);
        assertThat(web.toString()).startsWith("""
                        {"key":"web","service":"web","datacenter":null,"instances":4,"up":1,"down":1,"drained":1,"skipped":1,"stale":false,\
                        """.strip());
        assertThat(web.path("differences"))
                .extracting(difference -> difference.path("server").asString()
                        + " "
                        + difference.path("state").asString())
                .containsExactly("n2/web down", "n4/web missing", "srv5 extra", "n0/web skipped");
        assertThat(web.path("differences").path(0).path("reason").asString()).isEqualTo("connection failed");
    }

    @Test
    void publishesStateAndWeightOfEachServer() {
        JsonNode web = report(config(1), 2, List.of(slot(1, 1, 0, 2, 6), slot(2, 2, 8, 2, 6)))
                .at("/services/0");

        assertThat(web.path("servers"))
                .extracting(JsonNode::toString)
                .containsExactly(
                        "{\"name\":\"srv1\",\"instance\":\"n1/web\",\"address\":\"10.0.0.1:80\",\"state\":\"up\",\"weight\":1}",
                        "{\"name\":\"srv2\",\"instance\":\"n2/web\",\"address\":\"10.0.0.2:80\",\"state\":\"drained\",\"weight\":1}");
    }

    @Test
    void listsOwnFrontendRoutesAndDefaultRoute() {
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                        data_dir: data
                        frontends:
                          public: {bind: ":80", default: web}
                          other: {bind: ":81"}
                        services:
                          web: {bind: ":82", route: {frontend: public, paths: [/shop]}}
                        """);

        assertThat(StatusBoard.routes(config, config.services().getFirst()))
                .extracting(route -> new String(Json.write(route), UTF_8).replace("\"", ""))
                .containsExactly(
                        "{frontend:web:in,bind:[:82]}",
                        "{frontend:public,bind:[:80],hosts:[*],paths:[/shop]}",
                        "{frontend:public,bind:[:80]}");
    }

    @ParameterizedTest
    @CsvSource({"web, true", "other, false"})
    void backendIsRoutedOnlyIfHaproxyHasLoadedIt(String loaded, boolean routed) {
        var desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        var renderer = new ConfigRenderer(config(1), HaproxyVersion.MIN_SUPPORTED);
        var slots = Map.of(loaded, List.of(slot(1, 1, 0, 2, 6)));
        var board = new StatusBoard(directory);

        board.update(
                new PassResult(
                        renderer,
                        0,
                        desired.views(renderer.config().services()),
                        Map.of(),
                        List.of(),
                        new Worker(1, 1, Optional.empty(), slots, slots, Set.of(), Map.of(), false),
                        false,
                        0,
                        false,
                        0,
                        null,
                        List.of(),
                        null,
                        VERDICT),
                false,
                errorRates);

        assertThat(board.latest().services().getFirst().routed()).isEqualTo(routed);
        assertThat(board.latest().services().getFirst().awaitsReload()).isEqualTo(!routed);
    }

    @Test
    void omitsServersOfServicesThatDoNotFitInTheReport() {
        ObjectNode status = Json.mapper().createObjectNode();
        for (int servers : List.of(1_000, 1_000, 1)) {
            ArrayNode list = status.withArray("services").addObject().putArray("servers");
            for (int i = 0; i < servers; i++) {
                list.addObject().put("instance", "x".repeat(30));
            }
        }

        assertThat(ReportPublisher.bounded(parse(status)).path("services"))
                .extracting(service -> service.path("servers").size() + " " + service.has("detailsOmitted"))
                .containsExactly("1000 false", "0 true", "1 false");
    }

    @Test
    void findsExpiringCertificates() throws IOException {
        var haproxy = new RecordingRuntimeApi()
                .reply("show ssl cert", "# filename\n/a.pem\n/b.pem\n")
                .reply("show ssl cert /a.pem", "Status: Used\nnotAfter: Dec  4 04:59:22 2026 GMT")
                .reply("show ssl cert /b.pem", "notAfter: Dec 24 04:59:22 2026 GMT");
        Instant end = Instant.parse("2026-12-04T04:59:22Z");
        assertThat(Certificates.expiringBefore(end.plusSeconds(1), haproxy.connect()))
                .isEqualTo(Map.of("/a.pem", end));
    }

    @Test
    void truncatesLongListOfDifferences() {
        JsonNode web = report(config(1), 200, List.of()).path("services").path(0);
        assertThat(web.path("differences")).hasSize(20);
        assertThat(web.path("omittedDifferences").asInt()).isEqualTo(181);
    }

    @Test
    void fitsReportInKvValueWhenAllInstancesOfManyServicesAreDown() {
        var down = new Difference("node-12/orders-8080", "10.0.0.12:8080", ServerState.DOWN, "connection failed", true);
        var server = new Server("srv1", down.server(), down.address(), ServerState.DOWN, 1);
        Backend backend = Backend.of(b -> {
            b.differences = Collections.nCopies(10, down);
            b.servers = Collections.nCopies(10, server);
        });

        ObjectNode report =
                ReportPublisher.bounded(HaproxyReport.of(r -> r.services = Collections.nCopies(300, backend)));

        assertThat(Json.write(report).length).isLessThan(512 * 1024);
        assertThat(report.path("services")).hasSize(300).allSatisfy(service -> {
            int listed = service.path("differences").size();
            assertThat(listed).isPositive();
            assertThat(service.path("omittedDifferences").asInt()).isEqualTo(10 - listed);
        });
    }

    /** A fake registry that supports only sessions and key/value writes. */
    private static final class FakeRegistry implements AutoCloseable {
        private final HttpServer server;
        private final Map<String, String> values = new ConcurrentHashMap<>();
        private final Map<String, String> holders = new ConcurrentHashMap<>();
        private final AtomicInteger sessions = new AtomicInteger();

        FakeRegistry() throws IOException {
            server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
            server.createContext("/v1/", this::handle);
            server.start();
        }

        private void handle(HttpExchange exchange) throws IOException {
            String path = exchange.getRequestURI().getPath();
            String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
            String lastSegment = path.substring(path.lastIndexOf('/') + 1);
            String response = "true";
            if (path.equals("/v1/session/create")) {
                response = "{\"ID\":\"s" + sessions.incrementAndGet() + "\"}";
            } else if (path.startsWith("/v1/session/info/")) {
                response = "[{\"Node\":\"lb1\"}]";
            } else if (path.startsWith("/v1/session/destroy/")) {
                holders.entrySet().removeIf(held -> held.getValue().equals(lastSegment));
            } else if (exchange.getRequestMethod().equals("DELETE")) {
                values.remove(path);
            } else {
                String session = exchange.getRequestURI().getQuery().substring("acquire=".length());
                if (holders.computeIfAbsent(path, free -> session).equals(session)) {
                    values.put(path, body);
                } else {
                    response = "false";
                }
            }
            exchange.sendResponseHeaders(200, response.length());
            exchange.getResponseBody().write(response.getBytes(UTF_8));
            exchange.close();
        }

        @Override
        public void close() {
            server.stop(0);
        }
    }

    @Test
    void usesFallbackAgentOnlyAfterFirstAgentHasNamedTheReport() throws Exception {
        ControllerConfig config = config(1);
        String key = "/v1/kv/registry-haproxy/lb1" + config.dataDir();
        var rounds = new AtomicInteger();
        try (var local = new FakeRegistry();
                var fallback = new FakeRegistry();
                var down = client(1);
                var up = client(local.server.getAddress().getPort());
                var second = client(fallback.server.getAddress().getPort());
                var publisher = new ReportPublisher(
                        config.dataDir(),
                        // The first agent responds only in the second round.
                        () -> List.of(rounds.incrementAndGet() == 2 ? up : down, second),
                        () -> fullReport(config, rounds.get(), List.of()),
                        Clock.SYSTEM)) {
            publisher.start();

            await().until(() -> rounds.get() > 2 && fallback.values.containsKey(key));
            assertThat(local.sessions).hasValue(1);
            assertThat(fallback.sessions).hasValue(0);
        }
    }

    @Test
    void publishesAgainOnlyIfMoreThanTransientFieldsChange() throws IOException {
        var clock = new VirtualClock();
        var up = new AtomicInteger(1);
        Supplier<HaproxyReport> report = () -> HaproxyReport.of(r -> {
            r.errors = clock.nanos();
            r.services = List.of(Backend.of(b -> {
                b.up = up.get();
                b.lastResponseAt = clock.now();
            }));
        });
        String key = "/v1/kv/registry-haproxy/lb1" + directory;
        try (var store = new FakeRegistry();
                var agent = client(store.server.getAddress().getPort());
                var publisher = new ReportPublisher(directory, () -> List.of(agent), report, clock)) {
            publisher.start();
            clock.advance(Duration.ZERO);
            String first = store.values.get(key);
            assertThat(first).contains("\"up\":1").doesNotContain("lastResponseAt", "errors");

            clock.advance(Duration.ofSeconds(3));
            assertThat(store.values).containsEntry(key, first);

            up.set(2);
            clock.advance(Duration.ofSeconds(1));
            assertThat(store.values.get(key)).contains("\"up\":2");
        }
    }

    private RegistryClient client(int port) {
        return CatalogWatches.clients(config(port)).getFirst();
    }

    @Test
    void publishesReportAndHoldsKeyUntilWithdrawn() throws Exception {
        try (var store = new FakeRegistry()) {
            ControllerConfig config = config(store.server.getAddress().getPort());
            String key = "/v1/kv/registry-haproxy/lb1" + config.dataDir();
            var publisher = new ReportPublisher(
                    config.dataDir(),
                    () -> CatalogWatches.clients(config),
                    () -> fullReport(config, 1, List.of()),
                    Clock.SYSTEM);
            publisher.start();
            await().until(() -> store.values.containsKey(key));
            assertThat(store.values.get(key)).contains("\"node\":\"lb1\"", "\"state\":\"missing\"");
            publisher.close();
            publisher.withdraw(ReportPublisher.Ending.FAILED);
            assertThat(store.holders).isEmpty();
            assertThat(store.values.get(key)).contains("\"reportedAt\":\"2");
            publisher.withdraw(ReportPublisher.Ending.STOPPED_WITH_HAPROXY);
            assertThat(store.holders).isEmpty();
            assertThat(store.values.get(key)).contains("\"stopped\":true", "\"serving\":false");
        }
    }
}
