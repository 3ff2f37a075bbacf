package registry.agent.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import registry.common.client.RegistryClient;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;
import registry.common.tls.ClientTls;

class SystemdStatusTest {
    private static Peer peer(int number, boolean server, State state) {
        return new Peer(
                "id" + number,
                "n" + number,
                "10.0.0." + number,
                server,
                server ? 8300 : 0,
                state,
                new TreeMap<>(),
                new TreeMap<>());
    }

    private final Peer one = peer(1, true, State.ALIVE);
    private final Peer two = peer(2, true, State.ALIVE);
    private final Peer dead = peer(3, true, State.FAILED);
    private final Peer client = peer(4, false, State.ALIVE);

    @Test
    void describesBootstrapAndLeaderOnServer() {
        assertThat(SystemdStatus.describe(true, 3, Optional.empty(), List.of(one, client), 0))
                .isEqualTo("waiting for 2 more servers: 1 of 3 found");
        assertThat(SystemdStatus.describe(true, 3, Optional.empty(), List.of(one, two, dead), 0))
                .isEqualTo("waiting for 1 more server: 2 of 3 found");
        assertThat(SystemdStatus.describe(true, 1, Optional.empty(), List.of(one), 0))
                .isEqualTo("waiting for a leader among 1 server");
        assertThat(SystemdStatus.describe(true, 3, Optional.of("10.0.0.2:8300"), List.of(one, two, client), 12))
                .isEqualTo("leader n2, 2 servers, 12 services");
        assertThat(SystemdStatus.describe(true, 1, Optional.of("10.0.0.1:8300"), List.of(), 1))
                .as("before gossip has started")
                .isEqualTo("leader 10.0.0.1:8300, 1 server, 1 service");
    }

    @Test
    void describesKnownServersOnClient() {
        assertThat(SystemdStatus.describe(false, 0, Optional.empty(), List.of(client, dead), 2))
                .isEqualTo("waiting for a server: none is reachable; 2 services");
        assertThat(SystemdStatus.describe(false, 0, Optional.empty(), List.of(client, one, two), 2))
                .isEqualTo("2 servers, 2 services");
    }

    /** Simulates a hung agent with a listener that does not accept connections. */
    @Test
    void apiIsUnresponsiveWhenRequestTimesOut() throws Exception {
        try (var stuck = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            var api = RegistryClient.shortLived(
                    URI.create("http://127.0.0.1:" + stuck.getLocalPort()), Map.of(), ClientTls.DEFAULT);
            assertThat(SystemdStatus.probe(api, Duration.ofMillis(50))).isFalse();
            Thread.ofVirtual().start(() -> {
                try {
                    while (true) {
                        stuck.accept().close();
                    }
                } catch (IOException e) {
                    // The test has ended.
                }
            });
            assertThat(SystemdStatus.probe(api, Duration.ofSeconds(30)))
                    .as("a connection that is closed by a limit counts as a response")
                    .isTrue();
        }
    }
}
