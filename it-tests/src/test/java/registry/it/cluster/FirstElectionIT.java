package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** Tests that agents explain, without a token, why a new cluster has no leader. */
final class FirstElectionIT {
    @Test
    void statusReportsWhatServerAndClientAreWaitingFor() throws Exception {
        var acl = Map.of("enabled", true, "default_policy", "deny");
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess server = AgentProcess.agent()
                        .ports(ports)
                        .admitOtherHosts()
                        .with("acl", acl)
                        .with("bootstrap_expect", 3)
                        .prepare();
                AgentProcess client = AgentProcess.agent()
                        .with("acl", acl)
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .prepare()) {
            client.spawn();
            awaitStatus(client, "has not reached a server yet");
            server.spawn();
            awaitStatus(server, "found 1 of 3 expected servers");
            awaitStatus(client, "found 1 of 3 expected servers");
        }
    }

    private static void awaitStatus(AgentProcess agent, String reason) {
        await().ignoreExceptions()
                .untilAsserted(
                        () -> assertThat(agent.get("/v1/health/summary").text()).contains(reason));
        Launcher.Result status = agent.cli("status");
        assertThat(status.out()).contains(reason, "gossip key").doesNotContain("last known state");
        assertThat(status.exit()).isEqualTo(2);
    }
}
