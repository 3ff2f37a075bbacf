package registry.it.docs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.dataformat.yaml.YAMLMapper;

/** Tests the shipped alerting rules and Grafana dashboard with a real Prometheus. */
final class MonitoringIT {
    private static final Path RULES =
            Launcher.home().resolve("etc/prometheus-alerts.yaml").toAbsolutePath();
    private static final Path DASHBOARD = Launcher.home().resolve("etc/grafana-dashboard.json");
    private static final Pattern SELECTOR =
            Pattern.compile("\\b(?:(?:consul|registry_haproxy)_\\w+|up\\b)(?:\\{[^}]*})?");

    @TempDir
    Path directory;

    private final List<Process> processes = new ArrayList<>();

    @AfterEach
    void stopProcesses() throws InterruptedException {
        for (Process process : processes) {
            process.destroy();
            process.waitFor();
        }
    }

    @Test
    @RequiresPrograms("promtool")
    void eachAlertFiresOnItsConditionAndOnlyThen() throws IOException {
        Path cases = Path.of("src/test/resources/monitoring/alerts-test.yaml");
        Files.copy(RULES, directory.resolve("prometheus-alerts.yaml"));
        Path copy = Files.copy(cases, directory.resolve("alerts-test.yaml"));

        Launcher.Result result = Launcher.run(List.of("promtool", "test", "rules", copy.toString()), Map.of(), "");

        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(rules().findValuesAsString("alert"))
                .as("each alert needs a case in %s", cases)
                .allSatisfy(alert -> assertThat(cases).content().contains("alertname=\"" + alert + "\""));
    }

    @Test
    @RequiresPrograms({"dig", "haproxy", "prometheus"})
    void dashboardAndAlertsQueryOnlyMetricsThatARealClusterExports() throws Exception {
        Certificates certificates = Certificates.in(directory);
        AgentPorts firstPorts = AgentPorts.free();
        String firstGossipAddress = "127.0.0.1:" + firstPorts.gossip();
        int prometheusPort = Ports.free();
        int metricsPort = Ports.free();
        int servicePort = Ports.free();
        try (AgentProcess first = server("s1", firstGossipAddress, certificates)
                        .ports(firstPorts)
                        .prepare();
                AgentProcess second =
                        server("s2", firstGossipAddress, certificates).prepare();
                var prometheus = new RegistryClient(URI.create("http://127.0.0.1:" + prometheusPort), null);
                var controller = new RegistryClient(URI.create("http://127.0.0.1:" + metricsPort), null)) {
            first.spawn();
            second.spawn();
            startPrometheus(prometheusPort, first, second, metricsPort);
            startController(first, metricsPort, servicePort);
            first.awaitReady();
            second.awaitReady();
            String service = "{\"Name\":\"web\",\"Port\":%d}".formatted(first.httpPort());
            assertThat(first.send("PUT", "/v1/agent/service/register", service).isOk())
                    .isTrue();

            Set<String> pending = queries();
            pending.add("consul_serf_member_join >= 2");
            pending.add("consul_gossip_tolerated_pause == 35000");
            pending.add("min(consul_autopilot_healthy) == 1 and count(consul_server_isLeader) == 2");
            pending.add("consul_rpc_queries_blocking > 0");
            await().pollInterval(Duration.ofMillis(250))
                    .ignoreExceptionsInstanceOf(IOException.class)
                    .untilAsserted(() -> {
                        first.client().put("/v1/kv/load", new byte[1], WAIT_TIMEOUT);
                        Launcher.run(
                                List.of(
                                        "dig",
                                        "@127.0.0.1",
                                        "-p",
                                        Integer.toString(firstPorts.dns()),
                                        "web.service.consul"),
                                Map.of(),
                                "");
                        for (String query : List.copyOf(pending)) {
                            if (hasValues(prometheus, query)) {
                                pending.remove(query);
                            }
                        }
                        assertThat(pending).as("queries without data").isEmpty();
                    });

            await().untilAsserted(() -> {
                for (String condition : rules().findValuesAsString("expr")) {
                    assertThat(query(prometheus, condition))
                            .as("alert in a healthy cluster: %s", condition)
                            .isEmpty();
                }
            });
            for (AgentProcess agent : List.of(first, second)) {
                assertEachMetricHasHelp(
                        agent.get("/v1/agent/metrics?format=prometheus").text());
            }
            assertEachMetricHasHelp(controller.get("/metrics", WAIT_TIMEOUT).text());

            second.kill();
            await().untilAsserted(() -> assertThat(first.get("/v1/agent/metrics?format=prometheus")
                            .text()
                            .lines())
                    .as("gauges without a quorum")
                    .contains(
                            "consul_server_isLeader 0",
                            "consul_autopilot_healthy 0",
                            "consul_autopilot_failure_tolerance 0"));
        }
    }

    private AgentProcess.Builder server(String name, String joinAddress, Certificates certificates) {
        return AgentProcess.agent()
                .with("node_name", name)
                .with("bootstrap_expect", 2)
                .with("retry_join", List.of(joinAddress))
                .with("retry_interval", "200ms")
                .with("gossip_lan", Map.of("probe_interval", "7s"))
                .with("ca_file", certificates.ca().toString())
                .with("cert_file", certificates.agent().toString())
                .with("key_file", certificates.agentKey().toString())
                .with("verify_outgoing", true)
                .with(
                        "snapshot_agent",
                        Map.of(
                                "local_storage",
                                Map.of("path", directory.resolve("snapshots").toString())))
                .with("telemetry", Map.of("prometheus_retention_time", "5m", "disable_hostname", true));
    }

    private void startPrometheus(int port, AgentProcess first, AgentProcess second, int metricsPort)
            throws IOException {
        String config = """
                global: {scrape_interval: 1s}
                rule_files: ['%s']
                scrape_configs:
                  - job_name: registry
                    metrics_path: /v1/agent/metrics
                    params: {format: [prometheus]}
                    static_configs: [{targets: ['%s', '%s']}]
                  - job_name: registry-haproxy
                    static_configs: [{targets: ['127.0.0.1:%d']}]
                """.formatted(RULES, first.http(), second.http(), metricsPort);
        Process process = new ProcessBuilder(
                        "prometheus",
                        "--config.file=" + Files.writeString(directory.resolve("prometheus.yaml"), config),
                        "--storage.tsdb.path=" + directory.resolve("tsdb"),
                        "--web.listen-address=127.0.0.1:" + port)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("prometheus.log").toFile())
                .start();
        CleanupReaper.killOnExit(process);
        processes.add(process);
    }

    private void startController(AgentProcess agent, int metricsPort, int servicePort) throws IOException {
        String config = """
                agents: [http://%s]
                listen: 127.0.0.1:%d
                data_dir: controller
                haproxy: {config: haproxy.cfg, socket: admin.sock}
                services:
                  web: {bind: "127.0.0.1:%d"}
                """.formatted(agent.http(), metricsPort, servicePort);
        Path file = Files.writeString(directory.resolve("registry-haproxy.yaml"), config);
        processes.add(Launcher.startRegistryHaproxy(file, directory.resolve("registry-haproxy.log")));
    }

    /**
     * Returns the PromQL queries that must return data. These are the dashboard's queries, and each metric selector
     * that appears in the dashboard or in the alerting rules.
     */
    private static Set<String> queries() throws IOException {
        String dashboard = Files.readString(DASHBOARD)
                .replace("$__rate_interval", "1m")
                .replace("$job", "registry")
                .replace("$haproxy_job", "registry-haproxy");
        JsonNode tree = new ObjectMapper().readTree(dashboard);
        var queries = new LinkedHashSet<>(tree.findValuesAsString("expr"));
        assertThat(queries).isNotEmpty();

        var expressions = new ArrayList<>(queries);
        expressions.addAll(tree.findValuesAsString("definition"));
        expressions.addAll(rules().findValuesAsString("expr"));
        expressions.forEach(expression ->
                SELECTOR.matcher(expression).results().map(MatchResult::group).forEach(queries::add));
        return queries;
    }

    private static JsonNode rules() throws IOException {
        return new YAMLMapper().readTree(RULES.toFile());
    }

    private static boolean hasValues(RegistryClient prometheus, String query) throws Exception {
        return query(prometheus, query)
                .valueStream()
                .anyMatch(series -> !series.at("/value/1").asString().equals("NaN"));
    }

    private static JsonNode query(RegistryClient prometheus, String query) throws Exception {
        var response = prometheus.get("/api/v1/query?query=" + URLEncoder.encode(query, UTF_8), WAIT_TIMEOUT);
        assertThat(response.isOk()).as("%s: %s", query, response.text()).isTrue();
        return new ObjectMapper().readTree(response.body()).requiredAt("/data/result");
    }

    /**
     * Asserts that the help text of each metric is a sentence. If metrics.txt does not list a metric, the agent uses
     * the metric's name as the help text, and this assertion fails.
     */
    private static void assertEachMetricHasHelp(String exposition) {
        assertThat(exposition.lines().filter(line -> line.startsWith("# HELP ")))
                .isNotEmpty()
                .as("describe each metric in metrics.txt")
                .allMatch(line -> line.endsWith("."));
    }
}
