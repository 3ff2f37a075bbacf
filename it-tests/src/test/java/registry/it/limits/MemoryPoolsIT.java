package registry.it.limits;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;

/**
 * Fills each memory budget of a leader and a client agent, and then all budgets together, with a small heap. Both
 * agents must keep serving probes and check results, and must recover afterward. The leader must keep its leadership.
 *
 * <p>{@code -Dmemory.only=REGEX} selects rounds by name, such as {@code all/leader/unread}, and
 * {@code -Dmemory.seconds=N} sets how long each round holds its connections.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class MemoryPoolsIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(120);
    private static final Duration HOLD_TIME = Duration.ofSeconds(Long.getLong("memory.seconds", 6));
    private static final String ROUNDS = System.getProperty("memory.only", ".*");
    private static final byte[] LARGE_VALUE = new byte[512 << 10];

    @AutoClose
    private Cluster cluster;

    private Node leader;
    private Node client;
    private final List<String> elections = new ArrayList<>();

    @BeforeEach
    void start() {
        cluster = Cluster.of(3)
                .clients(1)
                .onLoopback()
                .with("acl", Map.of("enabled", true, "default_policy", "allow"))
                .environment("REGISTRY_HEAP", "512m")
                .environment("REGISTRY_JAVA_OPTS", "-Xlog:gc")
                .prepare();
        cluster.node("c1").agent().environment("REGISTRY_HEAP", "256m");
        cluster.restart(cluster.nodes());
        leader = cluster.awaitLeader();
        client = cluster.node("c1");
    }

    @Test
    void survivesEachPoolAndAllPoolsBeingFilled() throws Exception {
        leader.put("/v1/kv/probe", new byte[1]);
        leader.put("/v1/kv/small", new byte[23 << 10]);
        leader.put("/v1/kv/large", LARGE_VALUE);
        for (int n = 0; n < 30; n++) {
            leader.put("/v1/kv/tree/" + n, LARGE_VALUE);
        }
        for (Node agent : cluster.nodes()) {
            register(agent, "probe", List.of(Map.of("TTL", "24h")));
            register(agent, "notes", List.of(Map.of("TTL", "24h", "Notes", "a".repeat(1_000_000))));
        }
        List<MemoryAttack> attacks = MemoryAttack.all(raftStat("cluster_id"));
        for (MemoryAttack attack : attacks) {
            runRounds(attack.name(), List.of(attack));
        }
        runRounds("all", attacks);
        assertThat(elections).isEmpty();
    }

    private void runRounds(String name, List<MemoryAttack> attacks) throws Exception {
        for (String role : List.of("leader", "client")) {
            boolean isLeader = role.equals("leader");
            List<MemoryAttack> applicable = attacks.stream()
                    .filter(attack -> isLeader || attack.port() != MemoryAttack.RPC)
                    .toList();
            for (String mode : List.of("unread", "read")) {
                String round = String.join("/", name, role, mode);
                if (round.matches(ROUNDS) && !applicable.isEmpty()) {
                    leader = cluster.awaitLeader();
                    runRound(round, isLeader ? leader : client, applicable, mode.equals("read"));
                }
            }
        }
    }

    private void runRound(String round, Node target, List<MemoryAttack> attacks, boolean reads) throws Exception {
        System.out.println(Instant.now() + " memory pools: " + round);
        String term = raftStat("term");
        try (var running = new MemoryAttack.Running()) {
            for (MemoryAttack attack : attacks) {
                running.start(attacks.size() == 1 ? attack : attack.limitedTo(1_000), target.address(), reads);
            }
            long endNanos = System.nanoTime() + HOLD_TIME.toNanos();
            await(round)
                    .pollInSameThread()
                    .pollInterval(Duration.ofMillis(500))
                    .atMost(HOLD_TIME.plus(TIMEOUT.multipliedBy(2)))
                    .until(() -> {
                        assertEssentialRequestsWork(target);
                        return System.nanoTime() - endNanos > 0;
                    });
        } catch (IOException e) {
            assertNoAgentHasExited();
            throw e;
        }
        await(round).failFast(this::assertNoAgentHasExited).untilAsserted(() -> {
            target.put("/v1/kv/written", LARGE_VALUE);
            get(target, "/v1/kv/large");
            get(target, "/v1/kv/probe?stale&index=999999999&wait=1ms");
        });
        if (!raftStat("term").equals(term)) {
            elections.add(round);
        }
        assertThat(leader.agent().log()).as(round).doesNotContain("member failed");
    }

    private void assertEssentialRequestsWork(Node target) throws Exception {
        assertNoAgentHasExited();
        get(target, "/v1/status/leader");
        get(cluster.awaitLeader(), "/v1/kv/probe?index=1");
        // The client agent's result travels through the leader's RPC port.
        for (Node agent : List.of(leader, client)) {
            String output = UUID.randomUUID().toString();
            agent.put("/v1/agent/check/fail/service:probe", new byte[0]);
            agent.put("/v1/agent/check/pass/service:probe?note=" + output, new byte[0]);
            Node follower = cluster.servers().stream()
                    .filter(node -> node != leader)
                    .findFirst()
                    .orElseThrow();
            await().failFast(this::assertNoAgentHasExited)
                    .until(() -> get(follower, "/v1/health/checks/probe?stale").contains(output));
        }
    }

    private void assertNoAgentHasExited() {
        assertThat(cluster.unexpectedlyExitedNodes()).as(cluster::logTails).isEmpty();
    }

    private String raftStat(String name) throws Exception {
        JsonNode value =
                Json.tree(get(leader, "/v1/agent/self").getBytes(UTF_8)).at("/Stats/raft/" + name);
        assertThat(value.asString()).as(name).isNotEmpty();
        return value.asString();
    }

    private static void register(Node agent, String name, List<?> checks) throws Exception {
        byte[] service = Json.write(Map.of("Name", name, "Checks", checks));
        agent.put("/v1/agent/service/register", service);
    }

    private static String get(Node agent, String path) throws Exception {
        return assertOk(agent.get(path));
    }

    private static String assertOk(RegistryClient.Response response) {
        assertThat(response.status()).as(response::text).isEqualTo(200);
        return response.text();
    }
}
