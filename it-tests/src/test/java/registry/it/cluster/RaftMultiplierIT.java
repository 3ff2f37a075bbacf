package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;

/** Tests the timers that depend on {@code raft_multiplier}. It needs an idle host. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class RaftMultiplierIT {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @ParameterizedTest
    @ValueSource(ints = {1, 5, 10})
    void staysHealthyPromotesAndFailsOver(int multiplier) throws Exception {
        try (Cluster cluster = Cluster.of(3)
                .with("performance", Map.of("raft_multiplier", multiplier))
                .start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node leader = cluster.awaitLeader();
            Node follower = cluster.servers().stream()
                    .filter(node -> node != leader)
                    .findFirst()
                    .orElseThrow();
            follower.leave();
            await().until(() -> !hasThreeHealthyVoters(leader));
            follower.wipe();
            follower.restart();
            await().atMost(TIMEOUT).during(Duration.ofSeconds(10)).until(() -> hasThreeHealthyVoters(leader));

            assertThat(leader.client().put("/v1/kv/key", new byte[1], TIMEOUT).isOk())
                    .isTrue();
            cluster.isolate(leader);
            await().pollInterval(Duration.ofMillis(10)).until(() -> {
                String known =
                        Json.tree(follower.get("/v1/status/leader").body()).asString();
                return !known.isEmpty() && !known.startsWith(leader.address() + ":");
            });
            await().pollDelay(Duration.ofSeconds(1)).until(() -> true);
            assertThat(leader.get("/v1/kv/key").status())
                    .as("a default read, a second after the successor's election")
                    .isEqualTo(500);
            assertThat(follower.client().put("/v1/kv/key", new byte[2], TIMEOUT).isOk())
                    .isTrue();
        }
    }

    private static boolean hasThreeHealthyVoters(Node leader) throws Exception {
        JsonNode health = Json.tree(leader.get("/v1/operator/autopilot/health").body());
        return health.path("Healthy").asBoolean()
                && health.path("FailureTolerance").asInt() == 1;
    }
}
