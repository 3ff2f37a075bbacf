package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.MembershipObservations;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Tests membership and failure detection with encrypted gossip, as seen by every node and in the catalog.
 * {@code GossipSoakIT} has the long-running variants. {@code MixedFaultsIT} checks for false failures during other
 * faults, such as packet loss.
 */
@ExtendWith(NodeLogs.class)
final class GossipIT {
    private static final String NEXT_KEY = "i0P+gFTkLPg0h53eNYjydg==";

    /** The time after which an agent is marked as failed if its host refuses connections. */
    private static final Duration RESTART_GRACE_PERIOD = Duration.ofSeconds(10);

    /** The longest outage that the failure detector is guaranteed to tolerate. */
    private static final Duration MAX_TOLERATED_OUTAGE = Duration.ofSeconds(5);

    /** An outage that is short enough for the agent not to be marked as failed. */
    private static final Duration SHORT_OUTAGE = Duration.ofMillis(4_500);

    private static final ObjectMapper JSON = new ObjectMapper();

    /** A script that captures all datagrams sent from port 8301 for three seconds and writes them to a file. */
    private static final String CAPTURE_SCRIPT = """
            import pickle, socket, sys, time
            raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
            raw.settimeout(0.2)
            found, end = [], time.time() + 3
            while time.time() < end:
                try:
                    frame, where = raw.recvfrom(65535)
                except TimeoutError:
                    continue
                ip = frame[14:]
                head = (ip[0] & 15) * 4
                if where[2] == 4 and frame[12:14] == b'\\x08\\0' and ip[9] == 17:
                    if int.from_bytes(ip[head:head + 2], 'big') == 8301:
                        found.append(ip[head + 8:])
            pickle.dump(found, open(sys.argv[1], 'wb'))
            print(len(found))
            """;

    /**
     * A script that replays the captured datagrams. Its arguments are the file, the source address and the target
     * addresses.
     */
    private static final String REPLAY_SCRIPT = """
            import pickle, socket, sys, time
            out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            out.bind((sys.argv[2], 8301))
            recorded = pickle.load(open(sys.argv[1], 'rb'))
            for datagram in recorded:
                for other in sys.argv[3:]:
                    out.sendto(datagram, (other, 8301))
                time.sleep(3 / len(recorded))
            print(len(recorded))
            """;

    @AutoClose
    private static Cluster cluster;

    @TempDir
    private Path tempDir;

    private MembershipObservations observations;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(3).clients(2).with("encrypt", Cluster.GOSSIP_KEY).start();
    }

    /** Removes the faults that the previous test or attempt left, and waits until all nodes see each other. */
    @BeforeEach
    void restoreCluster() {
        if (cluster.hasNetwork()) {
            cluster.heal();
        }
        cluster.nodes().stream().filter(node -> node.agent().isAlive()).forEach(Node::resume);
        cluster.restart(
                cluster.nodes().stream().filter(node -> !node.agent().isAlive()).toList());
        cluster.awaitMembers(5);
        cluster.nodes().forEach(node -> node.agent().awaitReady());
        observations = new MembershipObservations(cluster);
    }

    private List<Node> others(Node... excluded) {
        var others = new ArrayList<>(cluster.nodes());
        others.removeAll(List.of(excluded));
        return others;
    }

    private static void report(String description, Duration elapsed) {
        System.out.printf("gossip: %s: %d ms%n", description, elapsed.toMillis());
    }

    /** Returns the {@code serfHealth} checks by node name, using a stale read on the given node. */
    private static Map<String, JsonNode> serfHealthChecks(Node observer) throws Exception {
        var checks = new HashMap<String, JsonNode>();
        var response = observer.get("/v1/health/state/any?stale");
        for (JsonNode check : JSON.readTree(response.body())) {
            if (check.path("CheckID").asString().equals("serfHealth")) {
                checks.put(check.path("Node").asString(), check);
            }
        }
        return checks;
    }

    private static void awaitHealth(Node observer, Node subject, String status) {
        await().ignoreExceptionsInstanceOf(IOException.class).untilAsserted(() -> {
            JsonNode check = serfHealthChecks(observer).get(subject.name());
            assertThat(check == null ? "none" : check.path("Status").asString())
                    .as("%s, seen by %s", subject, observer)
                    .isEqualTo(status);
        });
    }

    /**
     * Verifies that a short outage does not mark a node as failed. A failed node would lose its sessions, and its
     * services would be removed from discovery.
     */
    @Test
    void outageUnderFiveSecondsDoesNotMarkNodeAsFailed() {
        Assumptions.assumeTrue(cluster.hasNetwork());
        await().pollInSameThread().until(this::survivesShortOutages);
    }

    /** Returns false if a node was marked as failed because a busy host prolonged its outage. */
    private boolean survivesShortOutages() throws Exception {
        restoreCluster();
        Node frozen = cluster.node("c1");
        Node partitioned = cluster.node("c2");
        Node leader = cluster.awaitLeader();
        Node restarted = others(leader, frozen, partitioned).getFirst();
        Map<String, JsonNode> before = serfHealthChecks(leader);
        List<String> sessions = List.of(createSession(frozen), createSession(partitioned), createSession(restarted));

        long stopped = System.nanoTime();
        restarted.agent().signal("TERM");
        restarted.agent().awaitExit(WAIT_TIMEOUT);
        restarted.restart();
        boolean restartedInTime = System.nanoTime() - stopped < RESTART_GRACE_PERIOD.toNanos();
        long outageStart = System.nanoTime();
        frozen.pause();
        cluster.isolate(partitioned);
        LockSupport.parkNanos(SHORT_OUTAGE.toNanos());
        frozen.resume();
        cluster.heal();
        boolean endedInTime = System.nanoTime() - outageStart < MAX_TOLERATED_OUTAGE.toNanos();

        try {
            for (String session : sessions) {
                for (Node node : cluster.nodes()) {
                    assertThat(node.get("/v1/session/info/" + session).text()).contains(session);
                }
            }
            assertThat(serfHealthChecks(leader)).isEqualTo(before);
            assertThat(observations.failedOrLeftMembers()).isEmpty();
            return true;
        } catch (AssertionError e) {
            if (restartedInTime && endedInTime) {
                throw e;
            }
            return false;
        }
    }

    private static String createSession(Node node) throws Exception {
        var response = node.send("PUT", "/v1/session/create", "");
        return JSON.readTree(response.body()).path("ID").asString();
    }

    /**
     * Simulates a replay attack. Without the gossip key, an attacker cannot forge datagrams but can still capture and
     * resend a member's datagrams.
     */
    @Test
    @RequiresPrograms("python3")
    void failedMemberRejoinsAfterRestartButNotAfterReplayAttack() throws Exception {
        Assumptions.assumeTrue(cluster.hasNetwork());
        Node victim = cluster.node("c2");
        Path recording = tempDir.resolve("datagrams");
        assertThat(runPython(victim, CAPTURE_SCRIPT, recording.toString())).isGreaterThan(10);
        long killed = System.nanoTime();
        victim.agent().process().destroyForcibly();
        List<Node> others = others(victim);
        Duration elapsed = MembershipObservations.awaitStatus(others, "c2", MembershipObservations.FAILED, killed);
        report("time until all members detect a killed process", elapsed);
        var replayArguments = new ArrayList<String>(List.of(recording.toString(), victim.address()));
        others.forEach(other -> replayArguments.add(other.address()));
        Thread attacker = Thread.startVirtualThread(
                () -> runPython(victim, REPLAY_SCRIPT, replayArguments.toArray(String[]::new)));
        while (attacker.isAlive()) {
            for (Node other : others) {
                assertThat(reportedStatus(other, "c2")).isEqualTo(MembershipObservations.FAILED);
            }
            LockSupport.parkNanos(100_000_000);
        }
        awaitHealth(cluster.node("s1"), victim, "critical");
        victim.kill();
        victim.restart();
        awaitHealth(cluster.node("s1"), victim, "passing");
    }

    /** Returns a member's status as seen by {@code observer}, retrying requests that fail. */
    private static int reportedStatus(Node observer, String name) {
        return await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(1))
                .until(() -> MembershipObservations.statusOf(observer, name), code -> code >= 0);
    }

    /** Runs a Python script in a node's network namespace and returns the number that it prints. */
    private static int runPython(Node node, String script, String... arguments) {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(List.of("python3", "-c", script));
        command.addAll(List.of(arguments));
        return Integer.parseInt(Launcher.run(command, Map.of(), "").all().strip());
    }

    @Test
    void gracefulLeaveIsVisibleInCatalogAndCli() throws Exception {
        Node leaver = cluster.node("c2");
        Node cliNode = cluster.node("s1");
        long startNanos = System.nanoTime();
        Thread command = Thread.startVirtualThread(leaver::leave);
        Duration elapsed =
                MembershipObservations.awaitStatus(others(leaver), "c2", MembershipObservations.LEFT, startNanos);
        report("time until all members see a graceful leave, including CLI startup", elapsed);
        await().untilAsserted(() ->
                assertThat(cliNode.get("/v1/catalog/nodes").text()).doesNotContain("\"c2\""));
        command.join();

        assertThat(cliNode.cli("members").out())
                .startsWith("Node  Address         Status  Type    Build  Protocol  DC   Segment\n")
                .contains("c2    %s:8301  left    client  1.9.8  2         dc1  <default>".formatted(leaver.address()))
                .contains("s1    %s:8301  alive   server  1.9.8  2         dc1  <all>".formatted(cliNode.address()));
        assertThat(cliNode.cli("members", "-status=left", "-detailed")
                        .out()
                        .lines()
                        .skip(1))
                .singleElement()
                .asString()
                .startsWith("c2    " + leaver.address() + ":8301  left    acls=0,build=1.9.8:");
        assertThat(cliNode.cli("members", "-status=failed").exit()).isEqualTo(2);
        assertThat(cliNode.cli("members", "-wan").out().lines()).hasSize(4);
        assertThat(cliNode.cli("force-leave", "-prune", "c2")).isEqualTo(new Launcher.Result(0, "", ""));
        MembershipObservations.awaitStatus(others(leaver), "c2", 0, System.nanoTime());
    }

    /**
     * Verifies that only the majority side of a partition marks nodes as failed in the catalog. Also verifies that a
     * node that the majority has forced to leave rejoins when the partition heals.
     */
    @Test
    void minorityPartitionDoesNotMarkNodesAsFailedInCatalog() throws Exception {
        Assumptions.assumeTrue(cluster.hasNetwork());
        Node leader = cluster.awaitLeader();
        Node client = cluster.node("c1");
        List<Node> majority = others(leader, client);
        Node witness = majority.getFirst();
        // Read from the leader, because a follower may not have applied the latest changes yet.
        Map<String, JsonNode> before = serfHealthChecks(leader);
        long partitionedAt = System.nanoTime();
        cluster.isolate(leader, client);
        Duration elapsed =
                MembershipObservations.awaitStatus(majority, "c1", MembershipObservations.FAILED, partitionedAt);
        report("time until the majority detects an unreachable host", elapsed);
        awaitHealth(witness, leader, "critical");
        awaitHealth(witness, client, "critical");
        for (Node lost : majority) {
            MembershipObservations.awaitStatus(
                    List.of(leader, client), lost.name(), MembershipObservations.FAILED, System.nanoTime());
        }
        LockSupport.parkNanos(Duration.ofSeconds(2).toNanos());
        assertThat(serfHealthChecks(leader)).hasSize(5);
        assertThat(serfHealthChecks(leader).values())
                .allMatch(check -> check.path("Status").asString().equals("passing"));

        assertThat(witness.cli("force-leave", "c1").exit()).isZero();
        MembershipObservations.awaitStatus(majority, "c1", MembershipObservations.LEFT, System.nanoTime());
        cluster.heal();
        long healed = System.nanoTime();
        Duration convergenceTime = Duration.ZERO;
        for (Node node : cluster.nodes()) {
            convergenceTime = MembershipObservations.awaitStatus(
                    cluster.nodes(), node.name(), MembershipObservations.ALIVE, healed);
        }
        report("time until membership converges after a partition heals", convergenceTime);
        awaitHealth(witness, leader, "passing");
        awaitHealth(witness, client, "passing");
        Map<String, JsonNode> after = serfHealthChecks(witness);
        assertThat(majority)
                .as("nodes of the majority were never marked as failed")
                .allMatch(node -> after.get(node.name()).equals(before.get(node.name())));
    }

    @Test
    void rotatedKeyReachesAllNodesAndSurvivesRestart() throws Exception {
        Node cliNode = cluster.node("c1");
        assertThat(cliNode.cli("keyring", "-list").out())
                .isEqualTo(
                        "==> Gathering installed encryption keys...\n\nWAN:\n  %1$s [3/3]\n\ndc1 (LAN):\n  %1$s [5/5]\n"
                                .formatted(Cluster.GOSSIP_KEY));
        rotateKey(cliNode, Cluster.GOSSIP_KEY, NEXT_KEY);
        assertThat(cliNode.cli("keyring", "-list").out())
                .contains(NEXT_KEY + " [5/5]")
                .doesNotContain(Cluster.GOSSIP_KEY);
        Node restarted = cluster.node("c2");
        restarted.kill();
        restarted.restart();
        cluster.awaitMembers(5);
        rotateKey(cliNode, NEXT_KEY, Cluster.GOSSIP_KEY);
        assertThat(observations.failedOrLeftMembers().keySet()).isSubsetOf("c2");
    }

    private static void rotateKey(Node cliNode, String from, String to) {
        for (String step : List.of("-install=" + to, "-use=" + to, "-remove=" + from)) {
            Launcher.Result result = cliNode.cli("keyring", step);
            assertThat(result.exit()).as(result.all()).isZero();
        }
    }
}
