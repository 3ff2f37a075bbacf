package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.LOOPBACK;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.prepare;
import static registry.agent.gossip.TestNode.start;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.encryption.IdentityProbe;
import registry.agent.gossip.encryption.IdentityProbe.Identity;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.ProbeResult;

@Execution(ExecutionMode.CONCURRENT)
class IdentityProbeTest {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final Identity N1 = new Identity("id-n1", "dc1", "ours");

    private static Keyring keyring(boolean encrypted) throws IOException {
        return encrypted
                ? Keyring.open(new Keyring.Config(KEY, true, true, true, false, true, List.of()), null)
                : Keyring.off();
    }

    private static ProbeResult probe(int port, Identity expected, Keyring keyring) {
        return IdentityProbe.send(new InetSocketAddress(LOOPBACK, port), expected, keyring);
    }

    private static void awaitResult(int port, Keyring keyring, ProbeResult expected) {
        await().until(() -> probe(port, N1, keyring) == expected);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlyTheExpectedNodeResponds(boolean encrypted) throws IOException {
        int port = freePort();
        Keyring keyring = keyring(encrypted);
        try (var n1 = start(node("n1", port).with(keyring))) {
            n1.publish(new TreeMap<>(Map.of(MembershipView.CLUSTER_ID, "ours", MembershipView.NODE_TOKEN, "mine")));
            await().until(() -> n1.localRecord().peer().clusterId().equals("ours"));
            awaitResult(port, keyring, ProbeResult.RUNNING);

            assertThat(List.of(
                            probe(port, new Identity("id-n2", "dc1", "ours"), keyring),
                            probe(port, new Identity("id-n1", "dc2", "ours"), keyring),
                            probe(port, new Identity("id-n1", "dc1", "theirs"), keyring),
                            probe(port, new Identity("id-n1", "dc1", "ours", "earlier"), keyring),
                            probe(port, N1, keyring(!encrypted))))
                    .containsOnly(ProbeResult.NOT_FOUND);
            assertThat(n1.members()).hasSize(1);
        }
    }

    @Test
    void clientAgentReportsThatItBelongsToAnotherCluster() throws IOException {
        int port = freePort();
        try (var n1 = start(TestConfigs.with(TestNode.config(node("n1", port)), "server", false))) {
            n1.publish(new TreeMap<>(Map.of(MembershipView.CLUSTER_ID, "theirs")));
            awaitResult(port, Keyring.off(), ProbeResult.OTHER_CLUSTER);
        }
    }

    @Test
    void agentIsDownUntilItsStartupHasCompleted() throws IOException {
        int port = freePort();
        awaitResult(port, Keyring.off(), ProbeResult.AGENT_DOWN);
        try (var n1 = prepare(node("n1", port))) {
            n1.open();
            awaitResult(port, Keyring.off(), ProbeResult.AGENT_DOWN);
            n1.announce();
            awaitResult(port, Keyring.off(), ProbeResult.RUNNING);
        }
    }

    @Test
    void listenerThatNeverRespondsIsNotTheNode() throws IOException {
        try (var listener = new ServerSocket(0, 1, LOOPBACK)) {
            assertThat(probe(listener.getLocalPort(), N1, Keyring.off())).isEqualTo(ProbeResult.NOT_FOUND);
        }
    }
}
