package registry.agent.metrics;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.SingleServer;
import registry.agent.config.AgentConfig.MetricsTargets;
import registry.agent.config.AgentConfig.Telemetry;
import registry.agent.gossip.protocol.GossipMetric;
import registry.agent.metrics.Metrics.Report;
import registry.api.ApiException;
import registry.common.net.HostPort;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.config.AclConfig;
import registry.server.kv.KvEndpoint;
import registry.server.session.SessionEndpoint;

/** Tests the collection of metrics and their Consul, Prometheus and statsd formats. */
class MetricsTest {
    private static final ServerRequest DESTROY = ServerRequest.of(SessionEndpoint.DESTROY, Credential.NONE, "id");

    /** The simulated time. It starts at 2026-11-22 12:00:40 UTC to match the recorded Consul responses. */
    private final VirtualClock clock = new VirtualClock();

    MetricsTest() {
        clock.setNow(Instant.ofEpochMilli(1_795_348_840_000L));
    }

    private Metrics metrics(Telemetry telemetry) {
        return new Metrics(telemetry, List.of(sink -> sink.put("runtime.alloc_bytes", 5, "pool", "a")), clock);
    }

    private static Telemetry plain() {
        return new Telemetry(Duration.ZERO, "host-1", "consul", true, MetricsTargets.NONE);
    }

    @ParameterizedTest
    @CsvSource({
        "SUSPICION,      consul_memberlist_msg_suspect",
        "REFUTATION,     consul_gossip_refutations",
        "MEMBER_JOINED,  consul_serf_member_join",
        "MEMBER_FAILED,  consul_serf_member_failed",
        "MEMBER_LEFT,    consul_serf_member_left",
        "MEMBER_FLAPPED, consul_serf_member_flap",
        "SILENCE_MILLIS, consul_gossip_suspect_silence_sum",
        "STALL_MILLIS,   consul_gossip_stall_sum"
    })
    void gossipMetricStartsAtZeroAndNeverExpires(GossipMetric metric, String name) {
        Metrics metrics = metrics(new Telemetry(Duration.ofMinutes(1), "", "consul", true, MetricsTargets.NONE));
        var gossip = new GossipMetrics(metrics);
        assertThat(metrics.prometheus().lines()).contains(name + " 0");

        gossip.add(metric, 7);
        clock.advance(Duration.ofHours(1));

        assertThat(metrics.prometheus().lines()).contains(name + " 7");
    }

    /**
     * Covers statsd, statsite and DogStatsD. Unlike the other two, DogStatsD supports tags and adds the host name
     * itself.
     */
    @Test
    void sendsCompletedIntervalToStatsdSinks() throws Exception {
        try (var statsd = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var dogstatsd = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var statsite = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            var telemetry = new Telemetry(
                    Duration.ZERO,
                    "host-1",
                    "consul",
                    true,
                    new MetricsTargets(
                            new HostPort("0.0.0.0", statsd.getLocalPort()),
                            new HostPort("::", statsite.getLocalPort()),
                            new HostPort("localhost", dogstatsd.getLocalPort()),
                            List.of("env:test")));
            Metrics metrics = metrics(telemetry);
            metrics.sample("kvs.apply").add(1.5);
            metrics.counter("rpc.query", "kind", "a b").add(2);
            for (int i = 0; i < 1024; i++) {
                metrics.sample("api.http").add(i);
            }
            clock.advance(Duration.ofMillis(10_000));

            try (var sender = new StatsdReporter(metrics, telemetry)) {
                sender.send();
            }
            try (var connection = statsite.accept()) {
                String lines = new String(connection.getInputStream().readAllBytes(), UTF_8);
                assertThat(lines)
                        .startsWith("consul.host-1.runtime.alloc_bytes.a:5.000000|g\n")
                        .contains("consul.rpc.query.a_b:2.000000|c\n")
                        .contains("consul.api.http:1023.000000|ms|@0.25\n")
                        .contains("consul.kvs.apply:1.500000|ms\n");
                assertThat(lines).startsWith(received(statsd));
                assertThat(received(dogstatsd)).startsWith("consul.runtime.alloc_bytes:5.000000|g|#env:test,pool:a\n");
            }
        }
    }

    @Test
    void failingSinkDoesNotStopTheOthers() throws Exception {
        try (var dogstatsd = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            var unusable = new HostPort("127.0.0.1", 0);
            var targets =
                    new MetricsTargets(unusable, null, new HostPort("127.0.0.1", dogstatsd.getLocalPort()), List.of());
            var telemetry = new Telemetry(Duration.ZERO, "host-1", "", true, targets);

            try (var sender = new StatsdReporter(metrics(telemetry), telemetry)) {
                assertThatThrownBy(sender::send).isInstanceOf(IOException.class);
            }

            assertThat(received(dogstatsd)).startsWith("runtime.alloc_bytes:");
        }
    }

    private static String received(DatagramSocket socket) throws IOException {
        var packet = new DatagramPacket(new byte[65_535], 65_535);
        socket.setSoTimeout(WAIT_MILLIS);
        socket.receive(packet);
        return new String(packet.getData(), 0, packet.getLength(), UTF_8);
    }

    @Test
    void reportsLastCompletedInterval() {
        Metrics metrics = metrics(plain());
        Series applied = metrics.sample("kvs.apply");
        for (double value : new double[] {1, 2, 6}) {
            applied.add(value);
        }
        metrics.counter("rpc.query").count();
        // No interval has completed yet, so the current one is reported.
        assertThat(metrics.report().samples().getFirst().count()).isEqualTo(3);
        clock.advance(Duration.ofMillis(10_000));
        applied.add(100);
        Report finished = metrics.report();
        assertThat(finished.timestamp()).isEqualTo("2026-11-22 12:00:40 +0000 UTC");
        assertThat(finished.points()).isEmpty();
        assertThat(finished.counters())
                .containsExactly(new Metrics.Interval("consul.rpc.query", 1, 0.1, 1, 1, 1, 1, 0, labels()));
        var shown = finished.samples().getFirst();
        assertThat(shown.name()).isEqualTo("consul.kvs.apply");
        assertThat(shown.count()).isEqualTo(3);
        assertThat(shown.sum()).isEqualTo(9);
        assertThat(shown.rate()).isEqualTo(0.9);
        assertThat(shown.min()).isEqualTo(1);
        assertThat(shown.max()).isEqualTo(6);
        assertThat(shown.mean()).isEqualTo(3);
        assertThat(shown.stddev()).isCloseTo(Math.sqrt(7), within(1e-9));
        clock.advance(Duration.ofMillis(20_000));
        assertThat(metrics.report().samples()).isEmpty();
    }

    private static java.util.SortedMap<String, String> labels(String... pairs) {
        return new Metrics.Name("", List.of(pairs)).labelMap();
    }

    @Test
    void reportsRequestsUnderCurrentAndLegacyNames() {
        Metrics metrics = metrics(plain());
        metrics.requests("GET", "/v1/kv/").add(2);
        assertThat(metrics.report().samples())
                .extracting(Metrics.Interval::name)
                .containsExactly("consul.api.http", "consul.http.GET.v1.kv._");
        assertThat(metrics.report().samples().getFirst().labels()).isEqualTo(Map.of("method", "GET", "path", "v1_kv_"));
        Metrics later = metrics(new Telemetry(Duration.ZERO, "host-1", "consul", false, MetricsTargets.NONE));
        later.requests("PUT", "/v1/agent/reload").add(2);
        assertThat(later.report().samples()).hasSize(1);
    }

    @Test
    void prefixesExportedGaugesWithHostnameUnlessDisabled() {
        assertThat(metrics(plain()).report().gauges().getFirst().name()).isEqualTo("consul.runtime.alloc_bytes");
        var scraped = new Telemetry(Duration.ofMinutes(1), "host-1", "consul", true, MetricsTargets.NONE);
        assertThat(metrics(scraped).report().gauges().getFirst().name()).isEqualTo("consul.host-1.runtime.alloc_bytes");
        var without = new Telemetry(Duration.ofMinutes(1), "", "my", true, MetricsTargets.NONE);
        assertThat(metrics(without).report().gauges().getFirst().name()).isEqualTo("my.runtime.alloc_bytes");
    }

    @Test
    void exportsTotalsAndQuantilesToPrometheus() {
        Metrics metrics = metrics(new Telemetry(Duration.ofSeconds(60), "", "consul", true, MetricsTargets.NONE));
        Series apply = metrics.sample("kvs.apply");
        for (int n = 1; n <= 100; n++) {
            apply.add(n);
        }
        metrics.counter("rpc.query").count();
        metrics.counter("rpc.query").count();
        metrics.sample("api.http", "path", "a\"b\\", "method", "GET").add(1.5);
        assertThat(metrics.prometheus())
                .containsPattern("\nprocess_open_fds \\d+\n")
                .containsPattern("\ngo_goroutines \\d+\n")
                .containsPattern("\nprocess_resident_memory_bytes \\d{7,}\n")
                .startsWith("""
                        # HELP consul_runtime_alloc_bytes Bytes of heap in use, including garbage that has not been collected yet.
                        # TYPE consul_runtime_alloc_bytes gauge
                        consul_runtime_alloc_bytes{pool="a"} 5
                        # HELP consul_rpc_query Number of reads that this server has executed, including blocking queries.
                        # TYPE consul_rpc_query counter
                        consul_rpc_query 2
                        # HELP consul_api_http Duration of HTTP requests in milliseconds, including the time that blocking queries wait. The path label is the route with underscores instead of slashes, such as v1_kv_.
                        # TYPE consul_api_http summary
                        consul_api_http{method="GET",path="a\\"b\\\\",quantile="0.5"} 1.5
                        consul_api_http{method="GET",path="a\\"b\\\\",quantile="0.9"} 1.5
                        consul_api_http{method="GET",path="a\\"b\\\\",quantile="0.99"} 1.5
                        consul_api_http_sum{method="GET",path="a\\"b\\\\"} 1.5
                        consul_api_http_count{method="GET",path="a\\"b\\\\"} 1
                        # HELP consul_kvs_apply Duration in milliseconds of KV writes. Reported by the leader.
                        # TYPE consul_kvs_apply summary
                        consul_kvs_apply{quantile="0.5"} 50
                        consul_kvs_apply{quantile="0.9"} 90
                        consul_kvs_apply{quantile="0.99"} 99
                        consul_kvs_apply_sum 5050
                        consul_kvs_apply_count 100
                        """);
        clock.advance(Duration.ofMillis(30_000));
        assertThat(metrics.prometheus())
                .contains("consul_kvs_apply{quantile=\"0.5\"} NaN\n", "consul_kvs_apply_count 100\n");
        clock.advance(Duration.ofMillis(31_000));
        assertThat(metrics.prometheus()).doesNotContain("kvs_apply").contains("consul_rpc_query 2\n");
    }

    @Test
    void reportsRaftMetricsUnderConsulNames() {
        Metrics metrics = metrics(new Telemetry(Duration.ofSeconds(60), "", "consul", true, MetricsTargets.NONE));
        var raft = new RaftMetrics(metrics);
        // Counters must start at 0, or Prometheus would miss their first increment.
        assertThat(metrics.prometheus()).contains("consul_raft_state_candidate 0\n", "consul_raft_state_leader 0\n");
        raft.electionStarted();
        raft.electionStarted();
        raft.electionWon();
        raft.committed(2_500_000);
        raft.followerChecked(40);
        assertThat(metrics.prometheus())
                .contains(
                        "consul_raft_apply 1\n",
                        "consul_raft_commitTime{quantile=\"0.99\"} 2.5\n",
                        "consul_raft_commitTime_count 1\n",
                        "consul_raft_leader_lastContact{quantile=\"0.99\"} 40\n",
                        "consul_raft_state_candidate 2\n",
                        "consul_raft_state_leader 1\n");
    }

    @Test
    void serverRecordsOnlyRequestsThatItExecutes(@TempDir Path directory) throws Exception {
        Metrics metrics = metrics(new Telemetry(Duration.ofSeconds(60), "", "consul", true, MetricsTargets.NONE));
        ServerRequest write = ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "k");
        ServerRequest read = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "k");
        MeteredServer metered;
        try (var single = new SingleServer(directory, UUID.randomUUID().toString(), AclConfig.OFF)) {
            await().until(single.server.consensus()::isReadyLeader);
            metered = new MeteredServer(single.server, metrics);
            metered.call(write);
            var watch = new FutureTask<>(
                    () -> metered.call(read.waiting(metered.call(read).index(), WAIT_TIMEOUT)));
            Thread.startVirtualThread(watch);
            await().until(() -> single.server.blockingQueryCount() == 1);
            assertThat(metrics.prometheus()).contains("consul_rpc_query 2\n");
            metered.call(ServerRequest.of(KvEndpoint.DELETE, Credential.NONE, "k"));
            watch.get();
            assertThatThrownBy(() -> metered.call(DESTROY)).isInstanceOf(ApiException.class);
        }

        assertThat(metered.tryQuery(read)).isNull();
        for (ServerRequest request : List.of(read, write)) {
            assertThatThrownBy(() -> metered.call(request)).hasMessageContaining("No cluster leader");
        }

        assertThat(metrics.prometheus())
                .contains("consul_rpc_query 2\n", "consul_kvs_apply_count 2\n", "consul_session_apply_count 1\n");
    }

    @ParameterizedTest
    @CsvSource({"false, 4", "true, 2"})
    void countsRpcsAndFailures(boolean isServer, int failures) throws InterruptedException {
        Metrics metrics = metrics(new Telemetry(Duration.ofSeconds(60), "", "consul", true, MetricsTargets.NONE));
        var succeeding = new MeteredServerClient(new StubServers(), metrics, isServer);
        succeeding.call(DESTROY);
        assertThat(metrics.prometheus()).contains("consul_client_rpc_failed 0\n");
        for (ApiException error : List.of(
                ApiException.noLeader(),
                ApiException.notFound("x"),
                new ApiException(ApiException.Kind.FORBIDDEN, "x"))) {
            var failing = new MeteredServerClient(new Failing(error), metrics, isServer);
            assertThatThrownBy(() -> failing.call(DESTROY)).isSameAs(error);
            ServerRequest read = ServerRequest.of(CatalogEndpoint.NODES, Credential.NONE);
            assertThatThrownBy(() -> failing.call(read)).isSameAs(error);
        }
        assertThat(metrics.prometheus())
                .contains("consul_client_rpc 7\n", "consul_client_rpc_failed " + failures + "\n");
    }

    private static final class Failing extends StubServers {
        private final ApiException error;

        Failing(ApiException error) {
            this.error = error;
        }

        @Override
        public ApiResponse call(ServerRequest request) {
            throw error;
        }
    }

    /** A stub that returns {@code true} for every request. */
    private static class StubServers implements ServerClient {
        @Override
        public ApiResponse call(ServerRequest request) {
            return ApiResponse.json("true".getBytes(UTF_8));
        }
    }
}
