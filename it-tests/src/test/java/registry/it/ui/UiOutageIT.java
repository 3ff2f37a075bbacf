package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.test.Agent;
import registry.test.TestCluster;

/** Tests that the pages of the web UI agree with each other while servers fail. */
final class UiOutageIT {
    private static final String TOKEN = "management-secret";

    @TempDir
    private Path dir;

    @TempDir
    private Path profile;

    @Tag("soak")
    @Test
    void pagesAgreeWhileServersFailOneByOne() throws Exception {
        Browser.assumeInstalled();
        Map<String, ?> acl =
                Map.of("enabled", true, "default_policy", "deny", "tokens", Map.of("initial_management", TOKEN));
        try (Cluster cluster = Cluster.of(3)
                        .onLoopback()
                        .with("ui_config", Map.of("enabled", true))
                        .with("encrypt", Cluster.GOSSIP_KEY)
                        .with("acl", acl)
                        .with("snapshot_agent", Map.of("command", "true"))
                        .token(TOKEN)
                        .start();
                var browser = new Browser(profile)) {
            Node survivor = cluster.node("s1");
            survivor.put("/v1/agent/service/register", "{\"Name\": \"web\", \"Port\": 80}");
            await().until(() -> !survivor.getJson("/v1/catalog/service/web").isEmpty());
            browser.open(survivor.client().agent() + "/ui/");
            browser.fill(".sign-in input", TOKEN);
            browser.press("Enter");
            browser.awaitText(".total:has(.passing)", "Saved by s");
            browser.assertNothingIsClipped();
            browser.click("header a", "Nodes");
            browser.awaitText("tr", "Server (leader)");
            assertThat(browser.texts("tr")).noneMatch(row -> row.contains("consul-version"));

            cluster.node("s3").kill();
            browser.awaitTexts("tr:has(.critical) .name-cell a", "s3");
            browser.click("header a", "Services");
            browser.awaitText("tr:has(.warning)", "2 of 3 servers available");
            browser.assertNothingIsClipped();

            cluster.node("s2").kill();
            browser.awaitText("tr:has(.critical)", "1 of 3 servers available");
            browser.click("header a", "Nodes");
            browser.awaitTexts("[aria-label=Nodes] tr:has(.critical) .name-cell a", "s2", "s3");
            assertThat(browser.texts("main .status.passing")).isEmpty();
            browser.assertNothingIsClipped();
            browser.click("header a", "Cluster");
            browser.awaitTexts("[aria-label=Servers] tr:has(.critical) .name-cell a", "s2", "s3");
            browser.value("location.hash = '#/services/web'");
            awaitUnknownBar(browser);
            browser.assertNothingIsClipped();

            awaitMinimumOutage();
            cluster.node("s2").restart();
            browser.awaitText(".change", "No leader");
            browser.awaitText("h1 .status", "Passing");
            awaitUnknownBar(browser);
            browser.assertNoErrors();
        }
    }

    @Test
    void timelineShowsCrashOfAllServersAsUnknown() throws Exception {
        Browser.assumeInstalled();
        try (AgentProcess agent = AgentProcess.agent()
                        .with("ui_config", Map.of("enabled", true))
                        .with("service", Map.of("name", "web"))
                        .start();
                var browser = new Browser(profile)) {
            browser.open("http://" + agent.http() + "/ui/#/services/web");
            browser.awaitText("h1 .status", "Passing");
            browser.awaitText(".timeline", "web on n1");
            assertThat(browser.texts(".bars .unknown")).isEmpty();

            agent.kill();
            awaitMinimumOutage();
            agent.restart();

            browser.awaitText(".change", "No leader");
            browser.awaitText("h1 .status", "Passing");
            awaitUnknownBar(browser);
            browser.assertNothingIsClipped();
            browser.assertAccessible();
            browser.value("location.hash = '#/nodes/n1'");
            browser.awaitText(".timeline", "Node checks");
            awaitUnknownBar(browser);
            browser.assertNoErrors();
        }
    }

    @Test
    void leaderIsUnknownWhileAgentOrServersAreUnreachable() throws Exception {
        Browser.assumeInstalled();
        Path config = Files.writeString(dir.resolve("agent.hcl"), "ui_config { enabled = true }");
        try (TestCluster cluster =
                        TestCluster.of(1, "-clients=1", "-config=" + config).start();
                var browser = new Browser(profile)) {
            String failureTolerance = ".total:last-child";
            Agent client = cluster.agent("c1");
            browser.open(client.http() + "/ui/");
            browser.awaitText(failureTolerance, "No spare server");

            client.kill();
            browser.awaitText(failureTolerance, "Health unknown");

            cluster.agent("s1").kill();
            client.start();
            browser.awaitTrue("!document.querySelector('h1').innerText.includes('serves this page')");
            browser.awaitText(failureTolerance, "Health unknown");
        }
    }

    @Test
    void removesFailedServerCompletelyAndReportsLaterLossOfQuorum() throws Exception {
        Browser.assumeInstalled();
        try (Cluster cluster = Cluster.of(3)
                        .onLoopback()
                        .with("ui_config", Map.of("enabled", true))
                        .start();
                var browser = new Browser(profile)) {
            Node leader = cluster.awaitLeader();
            String failed = leader.equals(cluster.node("s3")) ? "s2" : "s3";
            cluster.node(failed).kill();
            browser.open(leader.client().agent() + "/ui/#/nodes/" + failed);

            browser.click("button", "Remove node");
            browser.click("dialog button", "Remove node");

            browser.awaitText(".empty", "This node is not registered");
            browser.click("header a", "Cluster");
            browser.awaitText(".subtitle", "2 of 2 servers available");
            browser.awaitTexts(".problem");

            cluster.nodes().stream()
                    .filter(node -> !node.equals(leader) && !node.equals(cluster.node(failed)))
                    .forEach(Node::kill);
            browser.click("header a", "Overview");
            browser.awaitText(".total:last-child:has(.critical)", "No leader");
            browser.assertNoErrors();
        }
    }

    /** Waits until the outage is too long to be an ordinary election. */
    private static void awaitMinimumOutage() {
        Instant end = Instant.now().plusSeconds(5);
        await().until(() -> Instant.now().isAfter(end));
    }

    private static void awaitUnknownBar(Browser browser) {
        browser.awaitTrue("document.querySelector('.bars .unknown') !== null");
    }
}
