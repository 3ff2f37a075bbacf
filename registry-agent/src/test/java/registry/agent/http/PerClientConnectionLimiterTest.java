package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import org.eclipse.jetty.server.Handler;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.util.Callback;
import org.junit.jupiter.api.Test;

class PerClientConnectionLimiterTest {
    /** Idle connections from a few addresses must not lock out other clients. */
    @Test
    void evictsLeastRecentlyUsedConnectionOfLargestClient() throws Exception {
        var connections = new PerClientConnectionLimiter(0, 3);
        var server = new Server();
        var connector = new ServerConnector(server, 1, 1, new HttpConnectionFactory());
        connector.setHost("127.0.0.1");
        connector.addBean(connections);
        server.addConnector(connector);
        server.setHandler(new Handler.Abstract() {
            @Override
            public boolean handle(Request request, Response response, Callback callback) {
                assertThat(connections.admit(request)).isNull();
                callback.succeeded();
                return true;
            }
        });
        server.start();
        try (Wire other = from("127.0.0.2", connector.getLocalPort());
                Wire first = from("127.0.0.1", connector.getLocalPort());
                Wire second = from("127.0.0.1", connector.getLocalPort())) {
            for (Wire wire : new Wire[] {other, first, second, first}) {
                wire.get("/");
                assertThat(wire.response().status()).isEqualTo(200);
            }
            try (Wire next = from("127.0.0.3", connector.getLocalPort())) {
                next.get("/");
                assertThat(next.response().status()).isEqualTo(200);
                assertThat(second.isClosed()).isTrue();
                for (Wire wire : new Wire[] {other, first}) {
                    wire.get("/");
                    assertThat(wire.response().status()).isEqualTo(200);
                }
            }
        } finally {
            server.stop();
        }
    }

    private static Wire from(String address, int port) throws Exception {
        var socket = new Socket();
        socket.bind(new InetSocketAddress(InetAddress.ofLiteral(address), 0));
        socket.connect(new InetSocketAddress("127.0.0.1", port));
        return new Wire(socket);
    }
}
