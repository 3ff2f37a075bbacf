package registry.it.diagnosis;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Instant;
import java.util.NavigableSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.it.fixture.Node;

/** A client that sends ten requests per second to a service, through HAProxy. */
final class Client implements AutoCloseable {
    private static final int TIMEOUT_MILLIS = 3_000;

    final String service;
    private final Node node;
    private final int port;
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();

    /** The times at which the failed requests were sent. */
    private final NavigableSet<Instant> failures = new ConcurrentSkipListSet<>();

    private volatile Instant lastSuccess = Instant.EPOCH;

    Client(String service, Node node, int port) {
        this.service = service;
        this.node = node;
        this.port = port;
        var _ = timer.scheduleWithFixedDelay(() -> Thread.ofVirtual().start(this::send), 0, 100, TimeUnit.MILLISECONDS);
    }

    /** Returns the time of the first failure after {@code start}, or null if there is none. */
    @Nullable
    Instant firstFailureAfter(Instant start) {
        return failures.ceiling(start);
    }

    /** Returns whether requests are still failing. A few failures during a failover do not count. */
    boolean isFailing() {
        return failures.tailSet(Instant.now().minusSeconds(6)).size() >= 3;
    }

    /** Returns whether requests have been succeeding for a second. */
    boolean isSucceeding() {
        return lastSuccess.isAfter(Instant.now().minusSeconds(1))
                && failures.ceiling(lastSuccess.minusSeconds(1)) == null;
    }

    private void send() {
        Instant sentAt = Instant.now();
        try (Socket socket = node.openSocket()) {
            socket.connect(new InetSocketAddress(node.address(), port), TIMEOUT_MILLIS);
            socket.setSoTimeout(TIMEOUT_MILLIS);
            socket.getOutputStream()
                    .write("GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n".getBytes(US_ASCII));
            if (new String(socket.getInputStream().readAllBytes(), US_ASCII).startsWith("HTTP/1.1 200")) {
                lastSuccess = sentAt;
                return;
            }
        } catch (IOException e) {
            // Count this as a failure below.
        }
        failures.add(sentAt);
    }

    @Override
    public void close() {
        timer.close();
    }
}
