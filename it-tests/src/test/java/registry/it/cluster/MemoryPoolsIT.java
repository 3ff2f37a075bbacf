package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Fills each memory pool of a leader and a client agent, and then all pools together, at the
 * default heap size. Both agents must keep serving probes and check results, and must recover
 * afterward. The leader must keep its leadership, unless a garbage collection pauses it for so long
 * that its followers time out.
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

    private static final Pattern GC_PAUSE =
            Pattern.compile("\\] GC\\(\\d+\\) Pause .* (\\d+)\\.\\d+ms");

    /** The default election timeout minus the heartbeat interval. No shorter pause times out. */
    private static final int MIN_PAUSE_FOR_ELECTION_MILLIS = 500 - 125;

    @AutoClose private Cluster cluster;
    private Node leader;
    private Node client;
    private final List<String> unexplainedElections = new ArrayList<>();

    @BeforeEach
    void start() {
        String javaOptions = System.getProperty("registry.javaOptions", "") + " -Xlog:gc";
        cluster =
                Cluster.of(3)
                        .clients(1)
                        .onLoopback()
                        .with("acl", Map.of("enabled", true, "default_policy", "allow"))
                        .environment("REGISTRY_JAVA_OPTS", javaOptions)
                        .start();
        leader = cluster.awaitLeader();
        client = cluster.node("c1");
    }

    @Test
    void survivesEachPoolAndAllPoolsBeingFilled() throws Exception {
        put(leader, "/v1/kv/probe", new byte[1]);
        put(leader, "/v1/kv/small", new byte[23 << 10]);
        put(leader, "/v1/kv/large", LARGE_VALUE);
        for (int n = 0; n < 30; n++) {
            put(leader, "/v1/kv/tree/" + n, LARGE_VALUE);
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
        assertThat(unexplainedElections).isEmpty();
    }

    private void runRounds(String name, List<MemoryAttack> attacks) throws Exception {
        for (String role : List.of("leader", "client")) {
            boolean isLeader = role.equals("leader");
            List<MemoryAttack> applicable =
                    attacks.stream()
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

    private void runRound(String round, Node target, List<MemoryAttack> attacks, boolean reads)
            throws Exception {
        System.out.println(Instant.now() + " memory pools: " + round);
        String term = raftStat("term");
        int logOffset = leader.agent().log().length();
        try (var running = new MemoryAttack.Running()) {
            for (MemoryAttack attack : attacks) {
                running.start(
                        attacks.size() == 1 ? attack : attack.limitedTo(1_000),
                        target.address(),
                        reads);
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
        await(round)
                .atMost(TIMEOUT)
                .failFast(this::assertNoAgentHasExited)
                .untilAsserted(() -> {
                    put(target, "/v1/kv/written", LARGE_VALUE);
                    get(target, "/v1/kv/large");
                    get(target, "/v1/kv/probe?stale&index=999999999&wait=1ms");
                });
        boolean hadElection = !raftStat("term").equals(term);
        String log = leader.agent().log();
        if (hadElection) {
            int pauseMillis = longestPauseMillis(log.substring(logOffset));
            String election = "%s: election, longest pause %d ms".formatted(round, pauseMillis);
            System.out.println(election);
            if (pauseMillis < MIN_PAUSE_FOR_ELECTION_MILLIS) {
                unexplainedElections.add(election);
            }
        }
        assertThat(log).as(round).doesNotContain("member failed");
    }

    private static int longestPauseMillis(String log) {
        return GC_PAUSE.matcher(log)
                .results()
                .mapToInt(pause -> Integer.parseInt(pause.group(1)))
                .max()
                .orElse(0);
    }

    private void assertEssentialRequestsWork(Node target) throws Exception {
        assertNoAgentHasExited();
        get(target, "/v1/status/leader");
        get(cluster.awaitLeader(), "/v1/kv/probe?index=1");
        // The client agent's result travels through the leader's RPC port.
        for (Node agent : List.of(leader, client)) {
            String output = UUID.randomUUID().toString();
            put(agent, "/v1/agent/check/fail/service:probe", new byte[0]);
            put(agent, "/v1/agent/check/pass/service:probe?note=" + output, new byte[0]);
            Node follower =
                    cluster.servers().stream()
                            .filter(node -> node != leader)
                            .findFirst()
                            .orElseThrow();
            await().atMost(TIMEOUT)
                    .failFast(this::assertNoAgentHasExited)
                    .until(() -> get(follower, "/v1/health/checks/probe?stale").contains(output));
        }
    }

    private void assertNoAgentHasExited() {
        assertThat(cluster.unexpectedlyExitedNodes()).as(cluster::logTails).isEmpty();
    }

    @Test
    void restartsWithAllAcceptedChecksAtTheirLargestOutput() throws Exception {
        byte[] update =
                Json.write(Map.of("Status", "passing", "Output", "\u0100" + "a".repeat(60_000)));
        var checks = Collections.nCopies(128, Map.of("TTL", "24h", "OutputMaxSize", 1 << 20));
        List<String> accepted = new ArrayList<>();
        RegistryClient.Response response;
        while ((response = tryRegister(leader, "s" + accepted.size(), checks)).isOk()) {
            accepted.add("s" + accepted.size());
            for (int n = 1; n <= checks.size(); n++) {
                put(
                        leader,
                        "/v1/agent/check/update/service:" + accepted.getLast() + ":" + n,
                        update);
            }
        }
        assertThat(response.text()).contains("not enough heap memory");

        leader.kill();
        leader.restart();
        assertThat(Json.tree(get(leader, "/v1/agent/services").getBytes(UTF_8)).fieldNames())
                .toIterable()
                .containsExactlyInAnyOrderElementsOf(accepted);
        put(leader, "/v1/agent/check/fail/service:s0:1", new byte[0]);
        await().atMost(TIMEOUT)
                .until(() -> get(client, "/v1/health/checks/s0").contains("critical"));
    }

    private String raftStat(String name) throws Exception {
        JsonNode value =
                Json.tree(get(leader, "/v1/agent/self").getBytes(UTF_8)).at("/Stats/raft/" + name);
        assertThat(value.asText()).as(name).isNotEmpty();
        return value.asText();
    }

    private static void register(Node agent, String name, List<?> checks) throws Exception {
        assertOk(tryRegister(agent, name, checks));
    }

    private static RegistryClient.Response tryRegister(Node agent, String name, List<?> checks)
            throws Exception {
        byte[] service = Json.write(Map.of("Name", name, "Checks", checks));
        return agent.client().put("/v1/agent/service/register", service, TIMEOUT);
    }

    private static void put(Node agent, String path, byte[] body) throws Exception {
        assertOk(agent.client().put(path, body, TIMEOUT));
    }

    private static String get(Node agent, String path) throws Exception {
        return assertOk(agent.client().get(path, TIMEOUT));
    }

    private static String assertOk(RegistryClient.Response response) {
        assertThat(response.status()).as(response::text).isEqualTo(200);
        return response.text();
    }
}
