package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;

/**
 * Tests that a client agent logs the problem when the server cannot reach its advertised address, as can happen behind
 * NAT.
 */
@Tag("soak")
class AdvertisedAddressIT {
    @Test
    void agentLogsThatItsAdvertisedAddressIsUnreachable() {
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess server = AgentProcess.agent().ports(ports).start();
                AgentProcess client = AgentProcess.agent()
                        .without("bootstrap_expect")
                        .with("server", false)
                        .with("node_name", "behind-nat")
                        .with("advertise_addr", "127.0.0.3")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .start()) {
            await().untilAsserted(() -> assertThat(client.log())
                    .contains("advertised address is unreachable: n1 cannot connect to behind-nat at 127.0.0.3:"));
            assertThat(client.log() + server.log()).doesNotContain("UDP is blocked");
        }
    }
}
