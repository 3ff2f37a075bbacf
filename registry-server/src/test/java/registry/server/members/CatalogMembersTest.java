package registry.server.members;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.identity.MembershipView;
import registry.server.TestServer;
import registry.server.health.summary.HealthSummaryEndpoint;

/** Tests how the catalog and the health summary treat members of another cluster. */
class CatalogMembersTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void joinCluster() {
        test.consensus.setClusterId("ours");
    }

    private void member(String name, int rpcPort, String clusterId) {
        String id = UUID.nameUUIDFromBytes(name.getBytes(UTF_8)).toString();
        test.members.put(
                name,
                "10.0.0.1",
                rpcPort,
                MembershipView.State.ALIVE,
                id,
                Map.of(MembershipView.CLUSTER_ID, clusterId));
    }

    private List<String> nodes() {
        return test.list("GET /v1/catalog/nodes", "", "Node");
    }

    @Test
    void membersOfAnotherClusterAreReportedAndNotRegistered() {
        member("stray", 8300, "theirs");
        member("stray-client", 0, "theirs");
        member("undecided", 0, "");
        member("web", 0, "ours");

        awaitWakeUp().untilAsserted(() -> assertThat(nodes()).contains("web"));
        assertThat(nodes()).doesNotContain("stray", "stray-client", "undecided");
        awaitWakeUp()
                .untilAsserted(() -> assertThat(test.text(HealthSummaryEndpoint.SUMMARY.name(), ""))
                        .startsWith("{\"State\":\"down\"")
                        .contains("Two clusters", "stray (10.0.0.1)", "stray-client (10.0.0.1)", "registry leave"));
    }

    @ParameterizedTest
    @CsvSource({"0, 60", "8300, 3"})
    void memberOfAnotherClusterIsDeregisteredAfterTheDelay(int rpcPort, int delaySeconds) {
        member("app", rpcPort, "ours");
        awaitWakeUp().untilAsserted(() -> assertThat(nodes()).contains("app"));
        member("app", rpcPort, "theirs");
        member("marker1", 0, "ours");
        awaitWakeUp().untilAsserted(() -> assertThat(nodes()).contains("marker1"));

        test.nanos.addAndGet(Duration.ofSeconds(delaySeconds - 1).toNanos());
        member("marker2", 0, "ours");
        awaitWakeUp().untilAsserted(() -> assertThat(nodes()).contains("marker2"));
        assertThat(nodes()).contains("app");

        test.nanos.addAndGet(Duration.ofSeconds(1).toNanos());
        awaitWakeUp().untilAsserted(() -> assertThat(nodes()).doesNotContain("app"));
    }
}
