package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.gossip.TestNode.awaitAll;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;

import java.io.IOException;
import java.net.InetAddress;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.transport.GossipConfig;
import registry.common.identity.MembershipView.ProbeResult;

@Execution(ExecutionMode.CONCURRENT)
class ConnectivityCheckTest {
    private static String diagnose(GossipMembership node, GossipMembership silentNeighbor) {
        node.connectivity().setSilentNeighbor(silentNeighbor.localRecord());
        return node.connectivity().diagnose().orElseThrow();
    }

    @Test
    void reportsBlockedUdpWhenTcpWorksInBothDirections() throws IOException {
        int port = freePort();
        try (var n1 = start(node("n1", port));
                var n2 = start(node("n2", freePort(), port))) {
            awaitAll(List.of(n1, n2), 2);
            assertThat(n1.connectivity().diagnose()).isEmpty();

            assertThat(diagnose(n1, n2))
                    .startsWith("UDP is blocked: heartbeats from n2 do not arrive at 127.0.0.1:" + port);
            assertThat(n1.connectivity().probeMember("id-unknown")).isEqualTo(ProbeResult.NOT_FOUND);
        }
    }

    @Test
    void bothNodesNameTheUnreachableAdvertisedAddress() throws IOException {
        int port = freePort();
        GossipConfig reachable = TestNode.config(node("n2", freePort(), port));
        var endpoint = TestConfigs.with(reachable.endpoint(), "advertise", InetAddress.ofLiteral("127.0.0.3"));
        var advertisesOtherAddress = TestConfigs.with(reachable, "endpoint", endpoint);
        try (var n1 = start(node("n1", port));
                var n2 = start(advertisesOtherAddress)) {
            awaitAll(List.of(n1, n2), 2);

            assertThat(List.of(diagnose(n1, n2), diagnose(n2, n1)))
                    .allSatisfy(message -> assertThat(message)
                            .startsWith("advertised address is unreachable: n1 cannot connect to n2 at 127.0.0.3:"
                                    + reachable.endpoint().port())
                            .contains("set advertise_addr on n2"));
        }
    }
}
