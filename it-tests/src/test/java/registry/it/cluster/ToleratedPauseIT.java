package registry.it.cluster;

import static java.time.temporal.ChronoUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;

/** Tests a cluster whose {@code gossip_lan} tolerates a pause of 35 seconds. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class ToleratedPauseIT {
    private static final Map<String, Object> GOSSIP = Map.of("probe_interval", "5s", "suspicion_mult", 6);
    private static final Duration FREEZE_DURATION = Duration.ofSeconds(25);

    /** Ends just after a TCP retransmission, which causes the longest stall. */
    private static final Duration OUTAGE_DURATION = Duration.ofSeconds(28);

    @AutoClose
    private final Cluster cluster =
            Cluster.of(3).later(1).clients(1).with("gossip_lan", GOSSIP).start();

    private final Node client = cluster.node("c1");
    private final List<Node> servers = cluster.servers().subList(0, 3);

    @Test
    void frozenNodesKeepServicesAndLocksAndDeadServerIsReplaced() throws Exception {
        for (Node server : servers) {
            registerAndLock(server);
        }
        registerAndLock(client);
        await().until(() -> passingNodes(client).size() == 4);

        Node leader = cluster.awaitLeader();
        assertSurviveFreeze(List.of(client, otherServer(leader)), leader);
        leader = cluster.awaitLeader();
        assertSurviveFreeze(List.of(leader), otherServer(leader));
        assertDeadHostsFailAndServerIsReplaced();
    }

    /** Unlike a frozen process, a paused virtual machine does not acknowledge TCP segments. */
    @Test
    void eventsFromToleratedOutageArriveInOrderAndGossipRecovers() throws Exception {
        assumeTrue(cluster.hasNetwork(), "requires network namespaces");
        Node leader = cluster.awaitLeader();
        cluster.awaitMembers(4);
        registerAndLock(client);
        leader.put("/v1/event/fire/before", "");
        await().until(() -> eventNames(client).contains("before"));

        cluster.isolate(client);
        client.pause();
        for (String name : List.of("early", "late")) {
            leader.put("/v1/event/fire/" + name, "");
            Thread.sleep(OUTAGE_DURATION.dividedBy(2));
        }
        cluster.heal();
        client.resume();
        leader.put("/v1/event/fire/after", "");

        // The documented limit of the stall is about the duration of the outage.
        await().atMost(OUTAGE_DURATION.plusSeconds(10))
                .untilAsserted(
                        () -> assertThat(eventNames(client)).containsExactly("before", "early", "late", "after"));
        assertThat(heldLocks(leader)).isEqualTo(1);
        client.leave();
        await().until(() -> leader.getJson("/v1/health/service/db").isEmpty());
    }

    private static List<String> eventNames(Node node) throws Exception {
        return node.getJson("/v1/event/list").findValuesAsString("Name");
    }

    private void assertSurviveFreeze(List<Node> frozen, Node observer) throws Exception {
        String serfChecks = "/v1/health/state/any?filter=CheckID==serfHealth";
        JsonNode before = observer.getJson(serfChecks);

        frozen.forEach(Node::pause);
        Thread.sleep(FREEZE_DURATION);
        assertThat(passingNodes(observer)).hasSize(4);
        frozen.forEach(Node::resume);

        await().during(Duration.ofSeconds(3))
                .until(() -> observer.get("/v1/operator/autopilot/health").isOk());
        assertThat(observer.getJson(serfChecks)).isEqualTo(before);
        assertThat(passingNodes(observer)).hasSize(4);
        assertThat(heldLocks(observer)).isEqualTo(4);
    }

    private void assertDeadHostsFailAndServerIsReplaced() throws Exception {
        Node leader = cluster.awaitLeader();
        Node dead = otherServer(leader);
        Instant diedAt = Instant.now();
        dead.pause();
        client.kill();
        cluster.node("s4").restart();

        await().until(() -> leader.get("/v1/health/summary").text().contains("2 of 3 servers"));
        assertThat(passingNodes(leader))
                .as("the voter is reported before it fails")
                .hasSize(4);
        assertThat(voters(leader)).containsExactlyInAnyOrder("s1", "s2", "s3");

        await().untilAsserted(() ->
                assertThat(voters(leader)).hasSize(3).contains("s4").doesNotContain(dead.name()));
        await().until(() -> passingNodes(leader).size() == 2);
        assertThat(Duration.between(diedAt, Instant.now()).toSeconds()).isBetween(35L, 50L);
        assertThat(heldLocks(leader)).isEqualTo(2);
        assertThat(leader.getJson("/v1/health/summary").path("Problems"))
                .filteredOn(problem -> problem.path("Kind").asString().equals("node_unreachable"))
                .isNotEmpty()
                .allSatisfy(problem -> assertThat(
                                Instant.parse(problem.path("Since").asString()))
                        .isCloseTo(diedAt, within(10, SECONDS)));
    }

    private static void registerAndLock(Node node) throws Exception {
        node.put("/v1/agent/service/register", "{\"Name\": \"db\"}");
        await().ignoreExceptions().until(() -> passingNodes(node).contains(node.name()));
        String session = node.putJson("/v1/session/create", "{}").path("ID").asString();
        node.put("/v1/kv/lock/" + node.name() + "?acquire=" + session, "");
    }

    private Node otherServer(Node server) {
        return servers.get((servers.indexOf(server) + 1) % servers.size());
    }

    private static List<String> passingNodes(Node observer) throws Exception {
        return observer.getJson("/v1/health/service/db?passing")
                .valueStream()
                .map(instance -> instance.at("/Node/Node").asString())
                .toList();
    }

    private static int heldLocks(Node observer) throws Exception {
        return observer.getJson("/v1/kv/lock?recurse").findValues("Session").size();
    }

    private static List<String> voters(Node observer) throws Exception {
        return observer.getJson("/v1/operator/raft/configuration")
                .path("Servers")
                .valueStream()
                .filter(server -> server.path("Voter").asBoolean())
                .map(server -> server.path("Node").asString())
                .toList();
    }
}
