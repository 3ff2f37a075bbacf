package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentApi;

/** A Unix socket that forwards the CLI's requests to a real agent, and lets a test act before each of them. */
final class AgentRelay implements AutoCloseable {
    private final ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();

    interface Hook {
        /** Receives a request in the form {@code METHOD path?query}, and delays it until this method returns. */
        void before(String request) throws Exception;
    }

    /** Starts a relay for requests without a body, which it sends with {@code token}. */
    AgentRelay(Path socket, AgentApi agent, String token, Hook hook) throws IOException {
        listener.bind(UnixDomainSocketAddress.of(socket));
        var _ = threads.submit(() -> {
            while (true) {
                SocketChannel connection = listener.accept();
                var _ = threads.submit(() -> forward(connection, agent, token, hook));
            }
        });
    }

    private static Response forward(SocketChannel connection, AgentApi agent, String token, Hook hook)
            throws Exception {
        try (connection) {
            List<String> head = new BufferedReader(Channels.newReader(connection, UTF_8))
                    .lines()
                    .takeWhile(line -> !line.isEmpty())
                    .toList();
            String[] request = head.getFirst().split(" ", -1);
            hook.before(request[0] + " " + request[1]);
            Response response = agent.sendAs(token, request[0], request[1], "");
            String reason = response.header("X-Consul-Reason")
                    .map(value -> "X-Consul-Reason: " + value + "\r\n")
                    .orElse("");
            String text = "HTTP/1.1 %d -\r\nConnection: close\r\n%sContent-Length: %d\r\n\r\n%s"
                    .formatted(response.status(), reason, response.body().length, response.text());
            Channels.newOutputStream(connection).write(text.getBytes(UTF_8));
            return response;
        }
    }

    /** Blocks until the requests that the relay has accepted are complete. */
    @Override
    public void close() throws IOException {
        listener.close();
        threads.close();
    }
}
