package registry.agent.http.listener;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import org.eclipse.jetty.util.BufferUtil;
import org.junit.jupiter.api.Test;

class FairEndPointTest {
    @Test
    void reportsNoInputFromEndOfTurnUntilNextSelection() throws IOException {
        var loopback = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        try (var listener = ServerSocketChannel.open().bind(loopback);
                var client = SocketChannel.open(listener.getLocalAddress());
                var accepted = listener.accept();
                var selector = Selector.open()) {
            client.write(ByteBuffer.allocate(10_000));
            SelectionKey key = accepted.configureBlocking(false).register(selector, SelectionKey.OP_READ);
            selector.select();
            var endPoint = new FairEndPoint(accepted, null, key, null, new RoundRobinQueue(_ -> {}), _ -> {});

            assertThat(endPoint.fill(BufferUtil.allocate(1))).isEqualTo(1);
            // Read one byte at a time until fill() returns 0. Input remains available, because the client has sent
            // 10,000 bytes. A result of 0 therefore means that the connection has used up its time slice.
            await().until(() -> endPoint.fill(BufferUtil.allocate(1)) == 0);

            endPoint.onSelected();
            assertThat(endPoint.fill(BufferUtil.allocate(1))).isEqualTo(1);
        }
    }
}
