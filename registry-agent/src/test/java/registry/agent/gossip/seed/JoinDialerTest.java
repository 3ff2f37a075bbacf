package registry.agent.gossip.seed;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.agent.gossip.TestNode.config;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;
import static registry.agent.gossip.TestNode.start;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import registry.agent.gossip.encryption.GossipSockets;
import registry.agent.gossip.protocol.Seed;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView.ProbeResult;

class JoinDialerTest {
    private static final String NAME = "servers.test";

    /** Returns a dialer for which only {@link #NAME} resolves. */
    private static JoinDialer dialer(int port, String... ips) {
        RetryJoin.Resolver resolver = host -> {
            if (!host.equals(NAME)) {
                throw new UnknownHostException(host);
            }
            return Stream.of(ips).map(InetAddress::ofLiteral).toArray(InetAddress[]::new);
        };
        return new JoinDialer(
                new RetryJoin(resolver, List.of(), List.of(), port, null, _ -> false),
                new GossipSockets(Keyring.off(), _ -> ProbeResult.NOT_FOUND));
    }

    @Test
    void returnsEveryAddressOfNameAtWhichAgentResponds() throws IOException {
        int port = freePort();
        JoinDialer dialer = dialer(port, "127.0.0.2", "127.0.0.1", "127.0.0.3", "127.0.0.4");
        InetAddress second = InetAddress.ofLiteral("127.0.0.3");
        try (var _ = start(node("n1", port));
                var _ = start(config(node("n2", port), "dc1", second))) {
            var reachable = dialer.addReachable(List.of("unknown.test", NAME));
            assertThat(reachable).containsOnlyKeys(NAME);
            assertThat(reachable.get(NAME))
                    .extracting(Seed::addressText)
                    .containsExactly("127.0.0.1:" + port, "127.0.0.3:" + port);
            assertThat(dialer.seeds().names()).containsExactly(NAME);
        }
    }

    @Test
    void reportsEveryAddressOfNameWhenNoAgentResponds() throws IOException {
        int port = freePort();
        JoinDialer dialer = dialer(port, "127.0.0.1", "127.0.0.3");
        assertThatThrownBy(() -> dialer.addReachable(List.of(NAME, "unknown.test")))
                .hasMessage("""
                        3 errors occurred:
                        \t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:%1$d: connect: connection refused
                        \t* Failed to join 127.0.0.3: dial tcp 127.0.0.3:%1$d: connect: connection refused
                        \t* Failed to resolve unknown.test: lookup unknown.test: no such host

                        """.formatted(port));
        assertThat(dialer.seeds().names()).isEmpty();
    }
}
