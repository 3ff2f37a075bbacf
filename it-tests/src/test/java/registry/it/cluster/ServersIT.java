package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.ObjectMapper;

/**
 * Tests changes to the Raft configuration with three initial servers and two that join later. Each test starts and ends
 * with three healthy voters. {@code MixedFaultsIT} tests random faults.
 */
@ExtendWith(NodeLogs.class)
final class ServersIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();

    private static Cluster cluster;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(3).later(2).start();
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    @AfterEach
    void awaitThreeHealthyVoters() {
        await().untilAsserted(() -> assertThat(initialServers())
                .allMatch(node -> voters(node).equals(addresses(initialServers())))
                .allMatch(ServersIT::canRead));
    }

    @Test
    void removesLeavingLeaderFromVotersAndCatalog() {
        Node leaving = cluster.awaitLeader();
        Node other = initialServersExcept(leaving).getLast();
        cluster.awaitMembers(3);
        var leaveStatus = CompletableFuture.supplyAsync(() -> leave(leaving));
        await().pollInterval(Duration.ofMillis(10))
                .until(() -> !getBody(other, "/v1/catalog/nodes").contains(nodeJsonField(leaving)));
        awaitWrite(initialServersExcept(leaving));
        assertThat(leaveStatus.join()).isEqualTo(200);
        assertThat(leaving.agent().awaitExit(TIMEOUT)).isZero();
        awaitVoters(initialServersExcept(leaving));
        leaving.restart();
        awaitVoters(initialServers());
    }

    @Test
    void wipedServerRejoinsWithNewRaftId() {
        Node leader = cluster.awaitLeader();
        Node wiped = initialServersExcept(leader).getFirst();
        awaitWrite(initialServers());
        String before = raftId(wiped);
        wiped.kill();
        wiped.wipe();
        // With bootstrap_expect=1, the wiped server could bootstrap a separate cluster. The server
        // must rejoin the existing cluster instead.
        wiped.agent().reconfigure("bootstrap_expect", 1);
        wiped.restart();
        await().until(() -> voters(leader).equals(addresses(initialServers())));
        await().until(() -> voters(wiped).equals(addresses(initialServers())));
        assertThat(raftId(wiped)).isNotEqualTo(before);
        assertThat(clusterId(wiped)).isEqualTo(clusterId(leader));
        await().until(() -> !getBody(wiped, "/v1/kv/servers?stale").isEmpty());
    }

    @Test
    void serverKeepsRaftIdWhenAddressChanges() {
        Assumptions.assumeTrue(cluster.hasNetwork());
        Node leader = cluster.awaitLeader();
        Node moved = initialServersExcept(leader).getFirst();
        String before = raftId(moved);
        for (String address : List.of("10.42.0.77", moved.address())) {
            run(moved, "ip", "addr", "replace", address + "/24", "dev", "eth0");
            moved.kill();
            moved.agent().reconfigure("bind_addr", address);
            moved.restart();
            await().until(() -> voters(leader).contains(address + ":8300"));
            assertThat(voters(leader)).hasSize(3);
            await().until(() -> raftId(moved).equals(before));
        }
    }

    @Tag("soak")
    @Test
    void growsToFiveServersAndShrinksToThree() {
        List<Node> addedServers = cluster.servers().stream()
                .filter(node -> !initialServers().contains(node))
                .toList();
        cluster.restart(addedServers);
        awaitVoters(cluster.servers());
        Node leader = cluster.awaitLeader();
        List<Node> killed = List.of(leader, initialServersExcept(leader).getFirst());
        cluster.kill(killed);
        awaitWrite(running());
        cluster.restart(killed);
        awaitVoters(cluster.servers());
        addedServers.forEach(Node::leave);
        awaitVoters(initialServers());
    }

    @Test
    void operatorCanListPeersTransferLeadershipAndRemovePeer() throws Exception {
        Node leader = cluster.awaitLeader();
        Node next = initialServersExcept(leader).getFirst();
        // On an overloaded host, an election can replace the leader while the command starts.
        await().pollDelay(Duration.ZERO).untilAsserted(() -> {
            Node current = cluster.awaitLeader();
            String leaderRow = current.name() + " .*" + current.address() + ":8300 +leader +true";
            String list = next.cli("operator", "raft", "list-peers").out();
            assertThat(list.lines()).hasSize(4);
            assertThat(list).containsPattern(leaderRow);
        });
        long transferTerm = transferLeadership(next);
        await().untilAsserted(() ->
                assertThat(getBody(leader, "/v1/operator/autopilot/health")).contains("\"FailureTolerance\":1"));
        Node dead = initialServersExcept(next).getFirst();
        dead.kill();
        await().untilAsserted(() -> assertThat(
                        next.cli("operator", "raft", "remove-peer", "-address=" + dead.address() + ":8300")
                                .exit())
                .isZero());
        assertThat(voters(next)).isEqualTo(addresses(initialServersExcept(dead)));
        dead.restart();
        awaitVoters(initialServers());
        // FailoverIT verifies that the history records the election after a crash.
        assertThat(electionTerms(next)).doesNotContain(transferTerm);
    }

    /** Makes the server the leader, and returns its term. */
    private static long transferLeadership(Node target) throws Exception {
        String id = target.getJson("/v1/agent/self").at("/Config/NodeID").asString();
        await().untilAsserted(() -> {
            target.cli("operator", "raft", "transfer-leader", "-id=" + id);
            assertThat(cluster.leader()).contains(target);
        });
        return target.getJson("/v1/agent/self").at("/Stats/raft/term").asLong();
    }

    private static List<Long> electionTerms(Node node) throws Exception {
        return node.getJson("/v1/health/history?elections&check=_leader_election")
                .valueStream()
                .filter(change -> change.path("CheckID").asString().equals("_leader_election"))
                .map(change -> Long.valueOf(change.path("Output").asString().replace("term ", "")))
                .toList();
    }

    @Test
    void removedLiveServerKeepsItsDataAndIsAddedAgainLater() {
        Node removed = cluster.awaitLeader();
        List<Node> others = initialServersExcept(removed);
        String before = raftId(removed);
        await().until(() ->
                removed.cli("operator", "raft", "remove-peer", "-id=" + before).exit() == 0);

        awaitWrite(others);
        await().during(Duration.ofSeconds(3))
                .atMost(TIMEOUT)
                .until(() -> !getBody(others.getFirst(), "/v1/operator/raft/configuration")
                        .contains(removed.address() + ":"));

        // The restart ends the delay, which only the former leader measures.
        removed.kill();
        removed.restart();
        awaitVoters(initialServers());
        assertThat(raftId(removed)).isEqualTo(before);
    }

    private static List<Node> initialServers() {
        return cluster.servers().subList(0, 3);
    }

    private static List<Node> running() {
        return cluster.servers().stream().filter(node -> node.agent().isAlive()).toList();
    }

    private static List<Node> initialServersExcept(Node node) {
        return initialServers().stream().filter(other -> other != node).toList();
    }

    private static Set<String> addresses(List<Node> nodes) {
        var addresses = new TreeSet<String>();
        nodes.forEach(node -> addresses.add(node.address() + ":8300"));
        return addresses;
    }

    private static void awaitVoters(List<Node> nodes) {
        await().untilAsserted(() ->
                assertThat(nodes).allSatisfy(node -> assertThat(voters(node)).isEqualTo(addresses(nodes))));
    }

    /** Returns the voters' addresses as reported by the given server, or an empty set if the request fails. */
    private static Set<String> voters(Node node) {
        try {
            var voters = new TreeSet<String>();
            JSON.readTree(getBody(node, "/v1/status/peers")).forEach(peer -> voters.add(peer.asString()));
            return voters;
        } catch (JacksonException e) {
            return Set.of();
        }
    }

    private static boolean canRead(Node node) {
        int status = status(node, "/v1/kv/servers?consistent");
        return status == 200 || status == 404;
    }

    private static String raftId(Node node) {
        return stat(node, "raft_id");
    }

    private static String clusterId(Node node) {
        return stat(node, "cluster_id");
    }

    private static String stat(Node node, String name) {
        return JSON.readTree(getBody(node, "/v1/agent/self"))
                .at("/Stats/raft/" + name)
                .asString();
    }

    private static String nodeJsonField(Node node) {
        return "\"Node\":\"" + node.name() + "\"";
    }

    private static int status(Node node, String path) {
        return status(node, "GET", path, REQUEST_TIMEOUT);
    }

    private static int leave(Node node) {
        return status(node, "PUT", "/v1/agent/leave", TIMEOUT);
    }

    private static int status(Node node, String method, String path, Duration timeout) {
        try {
            return node.client().send(method, path, new byte[0], timeout).status();
        } catch (IOException e) {
            return 0;
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns the response body, or an empty string if the request fails. */
    private static String getBody(Node node, String path) {
        try {
            var response = node.client().get(path, REQUEST_TIMEOUT);
            return response.isOk() ? response.text() : "";
        } catch (IOException e) {
            return "";
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** Waits until one of the nodes has acknowledged a write. */
    private static void awaitWrite(List<Node> nodes) {
        await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .until(() -> nodes.stream().anyMatch(ServersIT::tryWrite));
    }

    private static boolean tryWrite(Node node) {
        return tryWrite(node, "/v1/kv/servers", "x");
    }

    private static boolean tryWrite(Node node, String path, String value) {
        try {
            return node.client()
                    .put(path, value.getBytes(UTF_8), REQUEST_TIMEOUT)
                    .isOk();
        } catch (IOException e) {
            return false;
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    private static void run(Node node, String... arguments) {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(Arrays.asList(arguments));
        var result = Launcher.run(command, Map.of("PATH", "/usr/sbin:/sbin:/usr/bin:/bin"), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
