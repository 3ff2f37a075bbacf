package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Tests changes to the Raft configuration with three initial servers and two that join later. Each
 * test starts and ends with three healthy voters. {@link MixedFaultsIT} tests random faults.
 */
@ExtendWith(NodeLogs.class)
final class ServersIT {
    private static final Duration ASK = Duration.ofSeconds(1);
    private static final Duration LONG = Duration.ofSeconds(60);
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
    void threeAreWell() {
        await().atMost(LONG)
                .untilAsserted(() ->
                        assertThat(founders())
                                .allMatch(node -> voters(node).equals(addresses(founders())))
                                .allMatch(ServersIT::reads));
    }

    @Test
    void aLeaderThatLeavesIsGoneFromVotersAndCatalogue() {
        Node leaving = cluster.awaitLeader();
        Node other = without(leaving).getLast();
        cluster.awaitMembers(3);
        var left = CompletableFuture.supplyAsync(() -> leave(leaving));
        await().pollInterval(Duration.ofMillis(10))
                .atMost(LONG)
                .until(() -> !text(other, "/v1/catalog/nodes").contains(quoted(leaving)));
        untilWritten(without(leaving));
        assertThat(left.join()).isEqualTo(200);
        assertThat(leaving.agent().awaitExit(LONG)).isZero();
        assertThat(voters(other)).isEqualTo(addresses(without(leaving)));
        leaving.restart();
        awaitVoters(founders());
    }

    @Test
    void aWipedServerComesBackAsSomebodyElse() {
        Node leader = cluster.awaitLeader();
        Node wiped = without(leader).getFirst();
        untilWritten(founders());
        String before = raftId(wiped);
        wiped.kill();
        wiped.wipe();
        // With this setting, the wiped server could bootstrap a separate cluster.
        wiped.agent().reconfigure("bootstrap_expect", 1);
        wiped.restart();
        await().atMost(LONG).until(() -> voters(leader).equals(addresses(founders())));
        await().atMost(LONG).until(() -> voters(wiped).equals(addresses(founders())));
        assertThat(raftId(wiped)).isNotEqualTo(before);
        assertThat(clusterId(wiped)).isEqualTo(clusterId(leader));
        await().atMost(LONG).until(() -> !text(wiped, "/v1/kv/servers?stale").isEmpty());
    }

    @Test
    void theLastServerGoesOnWhenTheOthersAreLostForGood() throws IOException {
        Node left = cluster.awaitLeader();
        await().atMost(LONG).until(() -> writes(left, "/v1/kv/kept", "all along"));
        String before = clusterId(left);
        cluster.kill(founders());
        without(left).forEach(Node::wipe);
        Path raft = Files.createDirectories(left.agent().dataDir().resolve("raft"));
        Files.writeString(
                raft.resolve("peers.json"),
                "[{\"address\": \"%s:8300\", \"non_voter\": false}]".formatted(left.address()));
        left.restart();
        untilWritten(List.of(left));
        assertThat(text(left, "/v1/kv/kept?raw&consistent")).isEqualTo("all along");
        assertThat(clusterId(left)).isNotEqualTo(before);
        assertThat(raft.resolve("peers.json")).doesNotExist();
        cluster.restart(without(left));
        awaitVoters(founders());
        assertThat(text(without(left).getFirst(), "/v1/kv/kept?raw")).isEqualTo("all along");
    }

    @Test
    void anAddressChanges() {
        Assumptions.assumeTrue(cluster.hasNetwork());
        Node leader = cluster.awaitLeader();
        Node moved = without(leader).getFirst();
        String before = raftId(moved);
        for (String address : List.of("10.42.0.77", moved.address())) {
            run(moved, "ip", "addr", "replace", address + "/24", "dev", "eth0");
            moved.kill();
            moved.agent().reconfigure("bind_addr", address);
            moved.restart();
            await().atMost(LONG).until(() -> voters(leader).contains(address + ":8300"));
            assertThat(voters(leader)).hasSize(3);
            await().atMost(LONG).until(() -> raftId(moved).equals(before));
        }
    }

    @Test
    void moreServersComeAndGo() {
        List<Node> later =
                cluster.servers().stream().filter(node -> !founders().contains(node)).toList();
        cluster.restart(later);
        awaitVoters(cluster.servers());
        Node leader = cluster.awaitLeader();
        List<Node> killed = List.of(leader, without(leader).getFirst());
        cluster.kill(killed);
        untilWritten(running());
        cluster.restart(killed);
        awaitVoters(cluster.servers());
        later.forEach(Node::leave);
        awaitVoters(founders());
    }

    @Test
    void anOperatorSeesAndMovesTheLeader() throws Exception {
        Node leader = cluster.awaitLeader();
        Node next = without(leader).getFirst();
        String list = next.cli("operator", "raft", "list-peers").out();
        assertThat(list.lines()).hasSize(4);
        assertThat(list)
                .containsPattern(leader.name() + " .*" + leader.address() + ":8300 +leader +true");
        String id = JSON.readTree(text(next, "/v1/agent/self")).at("/Config/NodeID").asText();
        await().atMost(LONG)
                .untilAsserted(() -> {
                    next.cli("operator", "raft", "transfer-leader", "-id=" + id);
                    assertThat(cluster.leader()).contains(next);
                });
        await().atMost(LONG)
                .untilAsserted(() ->
                        assertThat(text(leader, "/v1/operator/autopilot/health"))
                                .contains("\"FailureTolerance\":1"));
        assertThat(next.cli("operator", "raft", "remove-peer", "-id=" + id).all())
                .contains("is alive and would be added again");
        Node dead = without(next).getFirst();
        dead.kill();
        await().atMost(LONG)
                .untilAsserted(() ->
                        assertThat(
                                        next.cli(
                                                        "operator",
                                                        "raft",
                                                        "remove-peer",
                                                        "-address=" + dead.address() + ":8300")
                                                .exit())
                                .isZero());
        assertThat(voters(next)).isEqualTo(addresses(without(dead)));
        dead.restart();
        awaitVoters(founders());
    }

    private static List<Node> founders() {
        return cluster.servers().subList(0, 3);
    }

    private static List<Node> running() {
        return cluster.servers().stream().filter(node -> node.agent().isAlive()).toList();
    }

    private static List<Node> without(Node node) {
        return founders().stream().filter(other -> other != node).toList();
    }

    private static Set<String> addresses(List<Node> nodes) {
        var addresses = new TreeSet<String>();
        nodes.forEach(node -> addresses.add(node.address() + ":8300"));
        return addresses;
    }

    private static void awaitVoters(List<Node> nodes) {
        await().atMost(LONG)
                .pollInterval(Duration.ofMillis(20))
                .untilAsserted(() ->
                        assertThat(nodes)
                                .allSatisfy(node ->
                                        assertThat(voters(node)).isEqualTo(addresses(nodes))));
    }

    /**
     * Returns the voters' addresses as reported by this server, or an empty set if the request
     * fails.
     */
    private static Set<String> voters(Node node) {
        try {
            var voters = new TreeSet<String>();
            JSON.readTree(text(node, "/v1/status/peers"))
                    .forEach(peer -> voters.add(peer.asText()));
            return voters;
        } catch (IOException e) {
            return Set.of();
        }
    }

    private static boolean reads(Node node) {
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
        try {
            return JSON.readTree(text(node, "/v1/agent/self")).at("/Stats/raft/" + name).asText();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    private static String quoted(Node node) {
        return "\"Node\":\"" + node.name() + "\"";
    }

    private static int status(Node node, String path) {
        return status(node, "GET", path, ASK);
    }

    private static int leave(Node node) {
        return status(node, "PUT", "/v1/agent/leave", LONG);
    }

    private static int status(Node node, String method, String path, Duration patience) {
        try {
            return node.client().send(method, path, new byte[0], patience).status();
        } catch (IOException e) {
            return 0;
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns the response body, or an empty string if the request fails. */
    private static String text(Node node, String path) {
        try {
            var answer = node.client().get(path, ASK);
            return answer.isOk() ? answer.text() : "";
        } catch (IOException e) {
            return "";
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** Waits until one of the nodes has acknowledged a write. */
    private static void untilWritten(List<Node> over) {
        await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(10))
                .atMost(LONG)
                .until(() -> over.stream().anyMatch(ServersIT::writes));
    }

    private static boolean writes(Node node) {
        return writes(node, "/v1/kv/servers", "x");
    }

    private static boolean writes(Node node, String path, String value) {
        try {
            return node.client().put(path, value.getBytes(UTF_8), ASK).isOk();
        } catch (IOException e) {
            return false;
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    private static void run(Node node, String... words) {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(Arrays.asList(words));
        var result = Launcher.run(command, Map.of("PATH", "/usr/sbin:/sbin:/usr/bin:/bin"), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
