package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * Verifies that one client cannot starve the others by overloading an agent. The client runs 30
 * readers of 10 MB each, 700 readers of large keys, and 400 uploads whose bodies never complete.
 * {@code registry-haproxy}, which has the same IP address, must keep receiving updates, and every
 * request from another address must succeed.
 */
@ResourceLock("load")
final class FloodIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The number of large keys. Each is about 530 KB as JSON. */
    private static final int KEYS = 20;

    private static final int BODY = 2 << 20;

    @TempDir private Path folder;
    @AutoClose private Site site;
    private final Set<Socket> open = ConcurrentHashMap.newKeySet();
    private volatile boolean over;
    private long longestMillis;

    @BeforeEach
    void start() {
        site = Site.start(folder, 1);
    }

    @Test
    void oneClientHoldsNobodyUp() throws Exception {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
                HttpClient other =
                        HttpClient.newBuilder()
                                .localAddress(InetAddress.ofLiteral("127.0.0.2"))
                                .build()) {
            byte[] value = new byte[400_000];
            new Random(1).nextBytes(value);
            for (int n = 0; n < KEYS; n++) {
                assertThat(ask(other, "tree/" + n, value)).isEqualTo(200);
            }
            new Scale(site, 200, 1).fill();
            String body = "Content-Length: %d\r\n".formatted(BODY);
            for (int n = 0; n < 700; n++) {
                String key = "GET /v1/kv/tree/" + n % KEYS;
                threads.execute(() -> goOn(key, "", 0));
            }
            for (int n = 0; n < 30; n++) {
                threads.execute(() -> goOn("GET /v1/kv/tree/?recurse", "", 0));
            }
            for (int n = 0; n < 400; n++) {
                threads.execute(() -> goOn("PUT /v1/agent/service/register", body, BODY - 1));
            }
            Future<List<Integer>> answers = threads.submit(() -> askUntilItIsOver(other));
            try {
                for (int n = 0; n < 5; n++) {
                    site.register(site.startBackend());
                    site.awaitServing();
                }
            } finally {
                over = true;
                for (Socket socket : open) {
                    socket.close();
                }
            }
            assertThat(answers.get()).isNotEmpty().containsOnly(200);
            assertThat(site.agent().isAlive()).as(site.agent().logTail()).isTrue();
        }
    }

    /** Sends a request repeatedly until the test ends, with a pause after each attempt. */
    private void goOn(String target, String header, int length) {
        byte[] head =
                "%s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n%s\r\n"
                        .formatted(target, header)
                        .getBytes(US_ASCII);
        while (!over) {
            try (var socket =
                    new Socket(InetAddress.getLoopbackAddress(), site.agent().httpPort())) {
                open.add(socket);
                socket.getOutputStream().write(head);
                socket.getOutputStream().write(new byte[length]);
                socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                open.remove(socket);
            } catch (IOException e) {
                // The agent is expected to reject some of these requests by closing the
                // connection.
            }
            LockSupport.parkNanos(PAUSE_NANOS);
        }
    }

    private List<Integer> askUntilItIsOver(HttpClient client) throws Exception {
        var answers = new ArrayList<Integer>();
        while (!over) {
            answers.add(ask(client, "small", new byte[100]));
            answers.add(ask(client, "large", new byte[300_000]));
            answers.add(ask(client, "large", null));
            answers.add(ask(client, "tree/?recurse", null));
        }
        System.out.printf(
                "flood: %d responses to the other client, max latency %d ms%n",
                answers.size(), longestMillis);
        return answers;
    }

    private int ask(HttpClient client, String key, byte[] value) throws Exception {
        URI uri = URI.create("http://" + site.agent().http() + "/v1/kv/" + key);
        HttpRequest.Builder request =
                HttpRequest.newBuilder(uri).version(HttpClient.Version.HTTP_1_1).timeout(PATIENCE);
        if (value != null) {
            request.PUT(BodyPublishers.ofByteArray(value));
        }
        long begun = System.nanoTime();
        int status = client.send(request.build(), BodyHandlers.discarding()).statusCode();
        longestMillis = Math.max(longestMillis, (System.nanoTime() - begun) / 1_000_000);
        return status;
    }
}
