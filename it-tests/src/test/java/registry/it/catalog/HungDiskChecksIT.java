package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.channels.ServerSocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Verifies that check results reach the catalog while the disk of their agent hangs. */
@ExtendWith(NodeLogs.class)
final class HungDiskChecksIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int OPEN_PORT = 9001;
    private static final int CLOSED_PORT = 9002;

    @Test
    void clientAndServerReportFailuresWhileTheirDisksHang() throws Exception {
        // With one carrier thread, any virtual thread that blocks on the disk stops all others.
        String oneCarrier = "-XX:ActiveProcessorCount=2 -Djdk.virtualThreadScheduler.parallelism=1";
        try (Cluster cluster = Cluster.of(3)
                .clients(1)
                .disks(128)
                .environment("REGISTRY_JAVA_OPTS", oneCarrier)
                .prepare()) {
            assumeTrue(cluster.hasNetwork());
            for (Node node : cluster.nodes()) {
                node.agent().reconfigure("log_file", node.agent().dataDir() + ".log");
            }
            cluster.restart(cluster.nodes());
            Node leader = cluster.awaitLeader();
            List<Node> followers =
                    cluster.servers().stream().filter(s -> s != leader).toList();
            List<Node> hung = List.of(cluster.node("c1"), followers.getFirst());
            Node observer = followers.getLast();

            List<ServerSocketChannel> listeners = new ArrayList<>();
            for (Node node : hung) {
                listeners.add(node.listen(OPEN_PORT));
                registerPassingServices(node);
            }
            awaitStatusOfAllChecks(observer, hung, "passing");
            hung.forEach(Node::hangDisk);

            List<Future<?>> blockedWrites = new ArrayList<>();
            for (Node node : hung) {
                blockedWrites.addAll(startDurableWrites(node));
                node.put("/v1/agent/check/fail/service:reported", "");
            }
            for (ServerSocketChannel listener : listeners) {
                listener.close();
            }
            awaitStatusOfAllChecks(observer, hung, "critical");

            // A leadership transfer starts a new Raft term. On a server with a hung disk, JRaft blocks while it fsyncs
            // the new term. Check results from that server must still reach the catalog.
            transferLeadership(leader, observer);
            for (Node node : hung) {
                node.put("/v1/agent/check/pass/service:reported", "");
                await().until(() -> statuses(observer, node).get("service:reported"), "passing"::equals);
            }

            assertThat(blockedWrites).as("writes acknowledged without a sync").noneMatch(Future::isDone);
            hung.forEach(Node::resumeDisk);
            assertThat(blockedWrites).allSatisfy(write -> assertThat(write).succeedsWithin(WAIT_TIMEOUT));
        }
    }

    private static void transferLeadership(Node from, Node to) throws Exception {
        JsonNode self = JSON.readTree(to.get("/v1/agent/self").body());
        String id = self.at("/Config/NodeID").asString();
        // A transfer fails if the target does not respond within the election timeout. The target
        // may also have become the leader through an election or an attempt that timed out.
        await().pollDelay(Duration.ZERO).untilAsserted(() -> {
            Launcher.Result result = from.cli("operator", "raft", "transfer-leader", "-id=" + id);
            if (!result.all().contains("is already the leader")) {
                assertThat(result.exit()).as(result.all()).isZero();
            }
        });
    }

    private static void registerPassingServices(Node node) throws Exception {
        register(node, "tcp", tcpCheck(node, OPEN_PORT));
        register(node, "redefined", "\"TTL\": \"1h\", \"Status\": \"passing\"");
        register(node, "reported", "\"TTL\": \"1h\", \"Status\": \"passing\"");
        register(node, "expiring", "\"TTL\": \"1h\", \"Status\": \"passing\"");
        register(node, "alias", "\"AliasService\": \"tcp\"");
    }

    /**
     * Starts background requests that need to write to the node's disk. They cannot complete until the disk recovers.
     */
    private static List<Future<?>> startDurableWrites(Node node) {
        return List.of(
                inBackground(() -> register(node, "redefined", tcpCheck(node, CLOSED_PORT))),
                inBackground(() -> register(node, "expiring", "\"TTL\": \"1s\"")),
                inBackground(() -> node.put("/v1/agent/service/maintenance/redefined?enable=true", "")),
                inBackground(() -> node.client().put("/v1/snapshot", new byte[1], WAIT_TIMEOUT)));
    }

    private interface Request {
        void send() throws Exception;
    }

    private static Future<?> inBackground(Request request) {
        var task = new FutureTask<>(() -> {
            request.send();
            return true;
        });
        Thread.ofPlatform().daemon().start(task);
        return task;
    }

    private static String tcpCheck(Node node, int port) {
        return "\"TCP\": \"%s:%d\", \"Interval\": \"1s\"".formatted(node.address(), port);
    }

    private static void register(Node node, String service, String checkFields) throws Exception {
        String body = "{\"Name\": \"%s\", \"Check\": {%s}}".formatted(service, checkFields);
        node.put("/v1/agent/service/register", body);
    }

    private static void awaitStatusOfAllChecks(Node observer, List<Node> nodes, String status) {
        for (Node node : nodes) {
            await().untilAsserted(() -> assertThat(statuses(observer, node))
                    .as("checks of %s", node)
                    .hasSizeGreaterThanOrEqualTo(5)
                    .allSatisfy((id, actual) -> assertThat(actual).as(id).isEqualTo(status)));
        }
    }

    /** Returns the status of each service check of a node in the catalog, by check ID. */
    private static Map<String, String> statuses(Node observer, Node node) throws IOException, InterruptedException {
        var response = observer.get("/v1/health/node/" + node.name() + "?stale");
        Map<String, String> statuses = new TreeMap<>();
        for (JsonNode check : JSON.readTree(response.body())) {
            statuses.put(check.get("CheckID").asString(), check.get("Status").asString());
        }
        statuses.remove("serfHealth");
        return statuses;
    }
}
