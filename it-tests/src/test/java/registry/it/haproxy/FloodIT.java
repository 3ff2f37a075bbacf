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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * Verifies that one client cannot starve other clients by overloading an agent. The flooding client repeats these
 * requests concurrently:
 *
 * <ul>
 *   <li>30 recursive KV reads that return 10 MB each;
 *   <li>700 KV reads that return one large value each;
 *   <li>400 uploads that never send the last byte of their body.
 * </ul>
 *
 * <p>Every request from another IP address must succeed. {@code registry-haproxy} must keep receiving updates, although
 * it has the same IP address as the flooding client.
 */
@Tag("soak")
@ResourceLock("load")
final class FloodIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final long RETRY_DELAY_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The number of KV entries that the flooding client reads. Each entry has a 400 KB value, which takes about 530 KB
     * in a JSON response.
     */
    private static final int KEY_COUNT = 20;

    private static final int BODY_BYTES = 2 << 20;

    @TempDir
    private Path tempDir;

    @AutoClose
    private HaproxyEnvironment site;

    private final Set<Socket> openSockets = ConcurrentHashMap.newKeySet();
    private volatile boolean stopped;
    private long maxLatencyMillis;

    @BeforeEach
    void start() {
        site = HaproxyEnvironment.start(tempDir, 1);
    }

    @Test
    void floodFromOneClientDoesNotStarveOthers() throws Exception {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
                HttpClient otherClient = HttpClient.newBuilder()
                        .localAddress(InetAddress.ofLiteral("127.0.0.2"))
                        .build()) {
            byte[] value = new byte[400_000];
            new Random(1).nextBytes(value);
            for (int n = 0; n < KEY_COUNT; n++) {
                assertThat(sendKvRequest(otherClient, "tree/" + n, value)).isEqualTo(200);
            }
            new ScaleScenarios(site, 200, 1).populate();
            String contentLengthHeader = "Content-Length: %d\r\n".formatted(BODY_BYTES);
            for (int n = 0; n < 700; n++) {
                String key = "GET /v1/kv/tree/" + n % KEY_COUNT;
                threads.execute(() -> sendRepeatedly(key, "", 0));
            }
            for (int n = 0; n < 30; n++) {
                threads.execute(() -> sendRepeatedly("GET /v1/kv/tree/?recurse", "", 0));
            }
            for (int n = 0; n < 400; n++) {
                threads.execute(
                        () -> sendRepeatedly("PUT /v1/agent/service/register", contentLengthHeader, BODY_BYTES - 1));
            }
            Future<List<Integer>> statuses = threads.submit(() -> sendUntilStopped(otherClient));
            try {
                for (int n = 0; n < 5; n++) {
                    site.register(site.startBackend());
                    site.awaitServing();
                }
            } finally {
                stopped = true;
                for (Socket socket : openSockets) {
                    socket.close();
                }
            }
            assertThat(statuses.get()).isNotEmpty().containsOnly(200);
            assertThat(site.agent().isAlive()).as(site.agent().logTail()).isTrue();
        }
    }

    /** Sends a request repeatedly until the test ends, with a pause after each attempt. */
    private void sendRepeatedly(String target, String header, int length) {
        byte[] requestHeader = "%s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n%s\r\n"
                .formatted(target, header)
                .getBytes(US_ASCII);
        while (!stopped) {
            try (var socket =
                    new Socket(InetAddress.getLoopbackAddress(), site.agent().httpPort())) {
                openSockets.add(socket);
                socket.getOutputStream().write(requestHeader);
                socket.getOutputStream().write(new byte[length]);
                socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                openSockets.remove(socket);
            } catch (IOException e) {
                // The agent is expected to reject some of these requests by closing the connection.
            }
            LockSupport.parkNanos(RETRY_DELAY_NANOS);
        }
    }

    private List<Integer> sendUntilStopped(HttpClient client) throws Exception {
        var statuses = new ArrayList<Integer>();
        while (!stopped) {
            statuses.add(sendKvRequest(client, "small", new byte[100]));
            statuses.add(sendKvRequest(client, "large", new byte[300_000]));
            statuses.add(sendKvRequest(client, "large", null));
            statuses.add(sendKvRequest(client, "tree/?recurse", null));
        }
        System.out.printf(
                "flood: %d responses to the other client, max latency %d ms%n", statuses.size(), maxLatencyMillis);
        return statuses;
    }

    private int sendKvRequest(HttpClient client, String key, byte[] value) throws Exception {
        URI uri = URI.create("http://" + site.agent().http() + "/v1/kv/" + key);
        HttpRequest.Builder request =
                HttpRequest.newBuilder(uri).version(HttpClient.Version.HTTP_1_1).timeout(TIMEOUT);
        if (value != null) {
            request.PUT(BodyPublishers.ofByteArray(value));
        }
        long startNanos = System.nanoTime();
        int status = client.send(request.build(), BodyHandlers.discarding()).statusCode();
        maxLatencyMillis = Math.max(maxLatencyMillis, (System.nanoTime() - startNanos) / 1_000_000);
        return status;
    }
}
