package registry.it.histories;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.channels.ServerSocketChannel;
import java.time.Duration;
import java.util.List;

/**
 * A service instance that is always healthy. Its application is an HTTP server in this JVM, which names the instance in
 * each response and takes N seconds to respond to {@code /sleep/N}.
 */
final class Instance implements AutoCloseable {
    static final String ID_HEADER = "x-instance";
    static final String SLEEP_PATH = "/sleep/";

    final String service;
    final String id;
    final Member host;
    final int port;

    /** Whether the instance and its checks are registered through the API instead of the configuration file. */
    final boolean usesApi;

    /** The number of edits, from which the tags, metadata and weight are derived. */
    int revision;

    /** Whether the instance drops the requests of {@link Traffic}. Its checks keep passing. */
    volatile boolean isRestarting;

    private final ServerSocketChannel listener;

    Instance(String service, Member host, int port, boolean usesApi) {
        this.service = service;
        this.host = host;
        this.port = port;
        this.usesApi = usesApi;
        id = service + "-" + port;
        listener = host.node().listen(port);
        Thread.ofVirtual().start(this::accept);
    }

    private void accept() {
        try {
            while (true) {
                Socket socket = listener.accept().socket();
                Thread.ofVirtual().start(() -> serve(socket));
            }
        } catch (IOException closed) {
            // The instance has been closed.
        }
    }

    private void serve(Socket socket) {
        byte[] response = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n%s: %s\r\n\r\n"
                .formatted(ID_HEADER, id)
                .getBytes(US_ASCII);
        try (socket) {
            var in = new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII));
            for (List<String> request = readHead(in); !request.isEmpty(); request = readHead(in)) {
                if (isRestarting && request.contains(Traffic.HOST_HEADER)) {
                    return;
                }
                String path = request.getFirst().split(" ", -1)[1];
                if (path.startsWith(SLEEP_PATH)) {
                    Thread.sleep(Duration.ofSeconds(Long.parseLong(path.substring(SLEEP_PATH.length()))));
                }
                socket.getOutputStream().write(response);
            }
        } catch (IOException | UncheckedIOException reset) {
            // HAProxy ends its connection checks with a reset.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the first line and the headers of an HTTP message, or an empty list at the end of the stream. */
    static List<String> readHead(BufferedReader in) {
        return in.lines().takeWhile(line -> !line.isEmpty()).toList();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }

    @Override
    public String toString() {
        return "%s on %s (%s)".formatted(id, host, usesApi ? "API" : "file");
    }
}
