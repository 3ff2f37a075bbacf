package registry.it.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies who can replace and remove a node in a cluster with ACLs and gossip encryption. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class ProtectedNodeIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);
    private static final String TOKEN = "manager";
    private static final Map<String, Object> ACL =
            Map.of("enabled", true, "default_policy", "deny", "tokens", Map.of("initial_management", TOKEN));

    @Test
    void nodeOutlastsAnImpostorAndIsRemovedByItsOwnLeave() throws Exception {
        try (Cluster cluster = start(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node owner = cluster.node("c1");
            awaitRememberedMember(owner, server);
            eventually()
                    .until(() -> server.get("/v1/catalog/service/web").text().contains(owner.address()));
            owner.kill();
            Node impostor = cluster.prepareGuest(
                    "c1",
                    cluster.addHost(),
                    Map.of("encrypt", Cluster.GOSSIP_KEY, "retry_join", List.of(server.address())));
            impostor.spawn();
            awaitLog(impostor, "registry force-leave c1");
            eventually().until(() -> impostor.get("/v1/agent/ready").text().contains("another installation"));
            awaitHealth(server, owner, "critical");

            owner.spawn();
            awaitLog(owner, "this agent keeps running");
            impostor.kill();

            awaitHealth(server, owner, "passing");
            assertThat(server.get("/v1/catalog/node/c1").text()).contains(owner.address());
            assertThat(server.get("/v1/catalog/service/web").text()).contains(owner.address());

            owner.cli("leave", "-token=" + TOKEN);
            eventually()
                    .until(() ->
                            server.get("/v1/catalog/node/c1").text().strip().equals("null"));
        }
    }

    @Test
    void replacementKeepsItsNodeWhenTheReplacedHostReturnsAndLeaves() throws Exception {
        try (Cluster cluster = start(Cluster.of(1).clients(1))) {
            assumeTrue(cluster.hasNetwork(), "a partition needs network namespaces");
            Node server = cluster.node("s1");
            Node old = cluster.node("c1");
            Node replacement = cluster.prepareGuest(
                    "c1",
                    cluster.addHost(),
                    Map.of(
                            "encrypt", Cluster.GOSSIP_KEY,
                            "retry_join", List.of(server.address()),
                            "service", Map.of("name", "web", "token", TOKEN),
                            "check", Map.of("name", "disk", "ttl", "1h", "status", "passing")));
            // A name conflict can stop an agent that has just joined, but not a restarted one.
            awaitRememberedMember(old, server);
            old.kill();
            cluster.restart(List.of(old));
            awaitPassingInstance(server, old);
            awaitFullSync(server, old);
            cluster.isolate(old);
            replacement.spawn();
            readmit(server, replacement);
            awaitPassingInstance(server, replacement);
            awaitFullSync(server, replacement);
            String session = server.putJson("/v1/session/create", "{\"Node\": \"c1\"}")
                    .path("ID")
                    .asString();

            cluster.heal();
            awaitLog(old, "this agent keeps running");
            reportCheck(server, replacement, "fail");
            old.agent().signal("TERM");
            eventually().until(() -> !old.agent().isAlive());

            reportCheck(server, replacement, "pass");
            awaitPassingInstance(server, replacement);
            assertThat(server.get("/v1/session/node/c1").text()).contains(session);
        }
    }

    @Tag("soak")
    @Test
    void agentTokenReadmitsReinstalledHostWithTheSameNodeId() {
        try (Cluster cluster = plan(Cluster.of(1).clients(1)).prepare()) {
            Node client = cluster.node("c1");
            client.agent().reconfigure("node_id", "44444444-4444-4444-4444-444444444444");
            client.agent().reconfigure("acl", Map.of("tokens", Map.of("agent", TOKEN)));
            cluster.restart(cluster.nodes());
            eventually()
                    .until(() -> client.client()
                            .put("/v1/session/create", "{\"NodeChecks\": []}".getBytes(UTF_8), REQUEST_TIMEOUT)
                            .isOk());

            reinstall(client);

            eventually()
                    .until(() ->
                            client.get("/v1/session/node/c1").text().strip().equals("[]"));
            awaitHealth(client, client, "passing");
        }
    }

    @Tag("soak")
    @Test
    void reinstalledServersAreReadmittedWithAndWithoutALeader() throws Exception {
        try (Cluster cluster = start(Cluster.of(3))) {
            Node survivor = cluster.node("s1");
            List<Node> others = cluster.servers().subList(1, 3);
            reinstall(others.getFirst());
            readmit(survivor, others.getFirst());
            awaitHealthyCluster(survivor);

            cluster.kill(others);
            others.forEach(ProtectedNodeIT::reinstall);
            for (Node server : cluster.servers()) {
                awaitStatus(server, "outage-recovery.md");
            }
            survivor.kill();
            survivor.writePeersJson();
            survivor.spawn();

            for (Node server : others) {
                readmit(survivor, server);
            }
            awaitHealthyCluster(survivor);

            survivor.cli("leave", "-token=" + TOKEN);
            eventually()
                    .until(() -> others.getFirst()
                            .get("/v1/catalog/node/s1")
                            .text()
                            .strip()
                            .equals("null"));
        }
    }

    private static Cluster.Builder plan(Cluster.Builder size) {
        return size.with("encrypt", Cluster.GOSSIP_KEY)
                .with("acl", ACL)
                .with("service", Map.of("name", "web", "token", TOKEN))
                .token(TOKEN);
    }

    private static Cluster start(Cluster.Builder size) {
        return plan(size).start();
    }

    private static void reinstall(Node node) {
        node.kill();
        node.wipe();
        node.spawn();
    }

    private static void readmit(Node operator, Node node) throws Exception {
        awaitStatus(operator, "run: registry force-leave " + node.name());
        awaitHealth(operator, node, "critical");
        Launcher.Result result = operator.cli("force-leave", "-token=" + TOKEN, node.name());
        assertThat(result.exit()).as(result.all()).isZero();
        awaitHealth(operator, node, "passing");
    }

    private static void awaitRememberedMember(Node node, Node member) {
        eventually()
                .untilAsserted(() -> assertThat(node.agent().dataDir().resolve("serf/members.json"))
                        .content()
                        .contains(member.address() + ":"));
    }

    /** Waits until an agent has read its node, which it proves by removing an unknown service. */
    private static void awaitFullSync(Node server, Node node) throws Exception {
        server.put("/v1/catalog/register", """
                {"Node": "%s", "SkipNodeUpdate": true, "Service": {"Service": "stray"}}
                """.formatted(node.name()));
        eventually().until(() -> server.getJson("/v1/catalog/service/stray").isEmpty());
    }

    private static void reportCheck(Node observer, Node node, String result) throws Exception {
        String note = "reported-" + result;
        node.sendAs(TOKEN, "PUT", "/v1/agent/check/" + result + "/disk?note=" + note, "");
        awaitHealth(observer, node, note);
    }

    private static void awaitPassingInstance(Node observer, Node node) {
        eventually()
                .untilAsserted(() -> assertThat(
                                observer.get("/v1/health/service/web?passing").text())
                        .contains(node.address()));
    }

    private static void awaitHealthyCluster(Node observer) {
        eventually()
                .until(() ->
                        observer.get("/v1/operator/autopilot/health").text().contains("\"FailureTolerance\":1"));
        awaitStatus(observer, "\"Problems\":[]");
    }

    private static void awaitStatus(Node node, String text) {
        eventually()
                .untilAsserted(
                        () -> assertThat(node.get("/v1/health/summary").text()).contains(text));
    }

    private static void awaitLog(Node node, String text) {
        eventually().untilAsserted(() -> assertThat(node.agent().log()).contains(text));
    }

    private static void awaitHealth(Node observer, Node node, String status) {
        eventually()
                .untilAsserted(() -> assertThat(
                                observer.get("/v1/health/node/" + node.name()).text())
                        .contains(status));
    }

    private static ConditionFactory eventually() {
        return await().pollInterval(Duration.ofMillis(250)).ignoreExceptionsInstanceOf(IOException.class);
    }
}
