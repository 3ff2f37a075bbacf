package registry.agent.outbound;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.SocketAddress;
import org.junit.jupiter.api.Test;

class BoundedSocketTest {
    @Test
    void connectionToItselfIsRefusedAndLeavesThePortFree() throws IOException {
        try (var socket = new BoundedSocket(System.nanoTime() + WAIT_TIMEOUT.toNanos());
                var service = new ServerSocket()) {
            socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            SocketAddress own = socket.getLocalSocketAddress();

            assertThatThrownBy(() -> socket.connect(own))
                    .isInstanceOfSatisfying(
                            IOException.class,
                            e -> assertThat(TcpDialer.reason(e)).isEqualTo("connect: connection refused"));

            service.bind(own);
            assertThat(service.isBound()).isTrue();
        }
    }
}
