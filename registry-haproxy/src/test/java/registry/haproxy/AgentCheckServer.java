package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** The application's side of HAProxy's {@code agent-check}. */
final class AgentCheckServer implements AutoCloseable {
    private final ServerSocket server;
    private volatile String reply;

    AgentCheckServer(String address, int port, String reply) throws IOException {
        this.reply = reply;
        server = new ServerSocket(port, 64, InetAddress.ofLiteral(address));
        Thread.ofVirtual().start(this::serve);
    }

    void report(String newReply) {
        reply = newReply;
    }

    private void serve() {
        while (!server.isClosed()) {
            try (Socket socket = server.accept()) {
                socket.getOutputStream().write((reply + "\n").getBytes(US_ASCII));
            } catch (IOException e) {
                // HAProxy has aborted the check, or this server was closed.
            }
        }
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
