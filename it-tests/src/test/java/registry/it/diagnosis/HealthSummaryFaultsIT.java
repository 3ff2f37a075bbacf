package registry.it.diagnosis;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/**
 * Tests the wording of {@code registry status} and of an already open web UI for maintenance, warnings, flapping,
 * failed servers and denied registrations. {@code DiagnosisIT} covers the faults that make requests fail.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class HealthSummaryFaultsIT {
    private static final int WARNING = 1;
    private static final int CRITICAL = 2;
    private static final int UNKNOWN = 3;

    private static Cluster cluster;
    private static Node uiNode;
    private static Node otherNode;
    private static Browser browser;
    private static HttpServer backend;

    /**
     * The error text that the backend of shop-1 returns with status 503. If the text is empty, the backend responds
     * successfully.
     */
    private static volatile String backendError = "";

    @BeforeAll
    static void start(@TempDir Path directory) throws Exception {
        Browser.assumeInstalled();
        cluster = Cluster.of(3)
                .clients(2)
                .with("ui_config", Map.of("enabled", true))
                .onLoopback()
                .start();
        cluster.awaitMembers(5);
        uiNode = cluster.node("c1");
        otherNode = cluster.node("c2");
        backend = backend();
        String check = "\"Check\": {\"HTTP\": \"http://127.0.0.1:%d/\", \"Interval\": \"1s\", \"Timeout\": \"1s\"}";
        registerService(
                uiNode, "shop-1", "shop", check.formatted(backend.getAddress().getPort()));
        registerService(
                uiNode,
                "search",
                "search",
                "\"Check\": {\"CheckID\": \"disk\", \"TTL\": \"1h\", \"Status\": \"passing\"}");
        registerService(otherNode, "shop-2", "shop", "\"Tags\": []");
        browser = new Browser(directory);
    }

    @BeforeEach
    void awaitHealthyCluster() throws IOException {
        browser.open(uiNode.client().agent() + "/ui/");
        browser.awaitText("h1", "Cluster is healthy");
    }

    @AfterAll
    static void stop() throws Exception {
        if (browser != null) {
            browser.close();
        }
        if (backend != null) {
            backend.stop(0);
        }
        if (cluster != null) {
            cluster.close();
        }
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    private static HttpServer backend() throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", exchange -> {
            byte[] body = backendError.getBytes(UTF_8);
            exchange.sendResponseHeaders(body.length == 0 ? 204 : 503, body.length == 0 ? -1 : body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        return server;
    }

    private static void registerService(Node node, String id, String name, String extraFields) throws Exception {
        node.put(
                "/v1/agent/service/register",
                "{\"ID\": \"%s\", \"Name\": \"%s\", %s}".formatted(id, name, extraFields));
    }

    private static void setMaintenance(Node node, String id, boolean on) throws Exception {
        node.put("/v1/agent/service/maintenance/" + id + "?reason=kernel+update&enable=" + on, "");
    }

    /**
     * Waits until both the web UI and {@code registry status} report a fault with the given headline.
     *
     * @param exit the expected exit code of {@code registry status}
     * @param details additional strings that the list of problems must contain
     */
    private static void awaitReported(String headline, int exit, String... details) throws IOException {
        long startNanos = System.nanoTime();
        browser.awaitText("h1", headline);
        System.out.printf("%5d ms: %s%n", (System.nanoTime() - startNanos) / 1_000_000, headline);
        for (String detail : details) {
            browser.awaitText(".problem", detail);
        }
        await().untilAsserted(() -> {
            Launcher.Result status = uiNode.cli("status");
            assertThat(status.all()).contains(headline);
            List.of(details).forEach(detail -> assertThat(status.all()).contains(detail));
            assertThat(status.exit()).isEqualTo(exit);
        });
    }

    private static void awaitLogged(String level, String state) {
        String line = "\\[" + level + "].* cluster health changed: state=" + state;
        await().untilAsserted(
                        () -> assertThat(cluster.awaitLeader().agent().log()).containsPattern(line));
    }

    @Test
    void reportsServiceDownWhenNoInstanceIsAvailable() throws Exception {
        setMaintenance(otherNode, "shop-2", true);
        awaitReported("shop is partly in maintenance", WARNING, "kernel update", "-disable -service=shop-2");
        awaitLogged("INFO", "maintenance");
        backendError = "out of memory";
        awaitReported("shop is down", CRITICAL, "0 of 2 instances passing, 1 in maintenance", backendError);
        awaitLogged("WARN", "down");
        backendError = "";
        setMaintenance(uiNode, "shop-1", true);
        awaitReported("shop is down", CRITICAL, "2 in maintenance");
        setMaintenance(uiNode, "shop-1", false);
        setMaintenance(otherNode, "shop-2", false);
    }

    @Test
    void reportsWarningAndFlappingChecks() throws Exception {
        uiNode.put("/v1/agent/check/warn/disk?note=97+%25+full", "");
        awaitReported("search is degraded", WARNING, "97 % full");
        uiNode.put("/v1/agent/check/pass/disk", "");
        registerService(
                uiNode,
                "nervous",
                "nervous",
                "\"Check\": {\"CheckID\": \"nerves\", \"TTL\": \"1h\", \"Status\": \"passing\"}");
        for (int i = 0; i < 4; i++) {
            uiNode.put("/v1/agent/check/fail/nerves?note=503", "");
            uiNode.put("/v1/agent/check/pass/nerves", "");
        }
        awaitReported("nervous is flapping", WARNING, "changes in a minute");
        uiNode.put("/v1/agent/service/deregister/nervous", "");
    }

    @Test
    void reportsReducedFailureToleranceWhenLeaderFails() throws Exception {
        Node leader = cluster.awaitLeader();
        leader.kill();
        await().until(() -> {
            String output = uiNode.cli("status").out();
            assertThat(output).doesNotContain(leader.name() + " is running");
            return output.contains("unreachable");
        });
        awaitReported(leader.name() + " is unreachable", WARNING, "one more failure will cause a loss of quorum");
        browser.awaitText(".change", "Elected leader");
        assertThat(cluster.awaitLeader().agent().log()).containsPattern("leader election won: .* sent no heartbeat");
        browser.awaitText(".total", "No spare server");
        browser.open(uiNode.client().agent() + "/ui/#/cluster");
        browser.awaitText("[aria-label=Servers] tbody tr:has(.critical) [data-label='Last contact']", "Unknown");
        leader.restart();
    }

    @Test
    void reportsLostQuorumWhenMajorityOfServersFails() throws Exception {
        List<Node> dead = cluster.servers().subList(0, 2);
        dead.forEach(Node::kill);
        awaitReported(
                "The cluster has no leader",
                CRITICAL,
                "1 of 3 servers is available, but a quorum requires 2. Servers s1 and s2 are unreachable");
        // Without a leader, the web UI still shows stale data, even after a page reload.
        browser.open(uiNode.client().agent() + "/ui/#/services");
        browser.awaitText(".name-cell", "search");
        browser.awaitText("[role=alert]", "The cluster has no leader");
        browser.awaitText("[role=alert]", "Start s1 and s2");
        assertThat(uiNode.cli("why", "search").all()).contains("no leader", "Start s1 and s2", "search is healthy");
        await().until(() -> cluster.node("s3").agent().log().contains("The cluster has no leader"));
        cluster.restart(dead);
    }

    @Test
    void reportsUnresponsiveLocalAgent() throws Exception {
        uiNode.pause();
        browser.awaitText("h1", "is not responding");
        browser.awaitText(".connection", "Stale");
        assertThat(uiNode.cli("status").exit()).isEqualTo(UNKNOWN);
        uiNode.resume();
    }

    @Test
    void requiresTokenAndReportsDeniedRegistration() throws Exception {
        try (AgentProcess withAcls = AgentProcess.agent()
                .with("ui_config", Map.of("enabled", true))
                .denyByDefault("initial_management", "root")
                .with("service", Map.of("name", "web"))
                .start()) {
            browser.open("http://" + withAcls.http() + "/ui/");
            browser.awaitText("h1", "Sign in");
            Launcher.Result withoutToken = withAcls.cli("status");
            assertThat(withoutToken.exit()).isEqualTo(UNKNOWN);
            assertThat(withAcls.cli("members").err()).contains("set CONSUL_HTTP_TOKEN");
            browser.tabTo("[name=token]");
            browser.type("root");
            browser.press("Enter");
            browser.awaitText("h1", "Failed to register service web on n1");
            browser.click(".problem a", "Failed to register");
            browser.awaitText("main", "registry why web");
            browser.awaitText("h1 .status", "Warning");
            browser.awaitText(".problem", "permission denied");
            await().untilAsserted(() ->
                    assertThat(withAcls.cli("status", "-token=root").all()).contains("web on n1: permission denied"));
        }
    }
}
