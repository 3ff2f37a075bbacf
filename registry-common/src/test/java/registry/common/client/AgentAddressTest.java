package registry.common.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.UnknownHostException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.tls.ClientTls;

class AgentAddressTest {
    /** For {@code ::}, the first address is {@code ::1}, on which nothing listens. */
    @ParameterizedTest
    @ValueSource(strings = {"0.0.0.0", "[::]"})
    void triesEachLoopbackAddressOfAWildcard(String host) throws IOException {
        try (var server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
            var address =
                    new AgentAddress(URI.create("http://" + host + ":" + server.getLocalPort()), ClientTls.DEFAULT);

            try (Socket socket = address.connect()) {
                assertThat(socket.getInetAddress()).isEqualTo(server.getInetAddress());
            }
        }
    }

    @Test
    void acceptsAHostNameWithAnUnderscore() {
        var address = new AgentAddress(URI.create("http://consul_server.invalid:8500/a"), ClientTls.DEFAULT);

        assertThat(address.authority()).isEqualTo("consul_server.invalid:8500");
        assertThat(address.target("/v1/kv/k")).isEqualTo("/a/v1/kv/k");
        assertThatThrownBy(address::connect)
                .isInstanceOf(UnknownHostException.class)
                .hasMessageContaining("consul_server.invalid");
    }
}
