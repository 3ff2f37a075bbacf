package registry.agent.http;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** Verifies that a client's request does not wait behind the queued requests of a client at another address. */
class FairnessTest {
    private static final String FLOODER = "127.0.0.3";
    private static final String OTHER = "127.0.0.2";
    private static final ApiResponse OK = ApiResponse.text(200, "ok");

    private final List<Wire> wires = new ArrayList<>();
    private TestApi api;
    private volatile boolean released;

    @AfterEach
    void close() throws IOException {
        released = true;
        for (Wire wire : wires) {
            wire.close();
        }
        api.close();
    }

    /**
     * Starts the API with hooks that receive the client address of each read.
     *
     * @param onSelector called on the thread that parsed the request
     * @param onVirtualThread if not null, called afterward on the request's virtual thread
     */
    private void start(Consumer<String> onSelector, Consumer<String> onVirtualThread) throws IOException {
        var servers = new ServerClient() {
            @Override
            public ApiResponse tryQuery(ServerRequest request) {
                onSelector.accept(request.client());
                return onVirtualThread == null ? OK : null;
            }

            @Override
            public ApiResponse call(ServerRequest request) {
                if (onVirtualThread != null && !request.client().isEmpty()) {
                    onVirtualThread.accept(request.client());
                }
                return OK;
            }
        };
        api = new TestApi(TestApi.config("{}"), servers);
        api.http.start();
    }

    private List<Wire> connect(String from, int count) throws IOException {
        var connected = new ArrayList<Wire>();
        for (int i = 0; i < count; i++) {
            var loopback = InetAddress.getLoopbackAddress();
            connected.add(new Wire(new Socket(loopback, api.http.port(), InetAddress.ofLiteral(from), 0)));
        }
        wires.addAll(connected);
        return connected;
    }

    /**
     * Starts the API so that each read from the flooding client blocks its selector thread for {@code millis}
     * milliseconds. The delay applies until the test ends. Returns a counter of the delayed reads.
     */
    private AtomicInteger startWithSlowReads(long millis) throws IOException {
        var flooded = new AtomicInteger();
        start(
                client -> {
                    if (client.equals(FLOODER) && !released) {
                        flooded.incrementAndGet();
                        LockSupport.parkNanos(MILLISECONDS.toNanos(millis));
                    }
                },
                null);
        return flooded;
    }

    private void assertOtherClientIsServed() throws IOException {
        Wire other = connect(OTHER, 1).getFirst();
        other.get("/v1/kv/a");
        assertThat(other.response().status()).isEqualTo(200);
    }

    /**
     * Each flooding connection sends 150 requests, which take 30 seconds to serve in total. Without fair scheduling,
     * the other client would wait behind them and time out.
     */
    @Test
    void servesOtherClientWhileConnectionsKeepSendingInput() throws IOException {
        AtomicInteger flooded = startWithSlowReads(200);
        String request = "GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nX: " + "x".repeat(4_000) + "\r\n\r\n";
        for (Wire wire : connect(FLOODER, 4)) {
            Thread.startVirtualThread(() -> {
                try {
                    wire.send(request.repeat(150));
                } catch (IOException e) {
                    assertThat(released).isTrue();
                }
            });
        }
        await().until(() -> flooded.get() >= 4);
        assertOtherClientIsServed();
    }

    /**
     * The flood keeps each selector thread busy for 30 seconds. Without fair scheduling, the other client would wait
     * behind the flood and time out.
     */
    @Test
    void servesOtherClientWhileManyConnectionsAreReady() throws IOException {
        AtomicInteger flooded = startWithSlowReads(200);
        for (Wire wire : connect(FLOODER, 300)) {
            wire.get("/v1/kv/a");
        }
        await().until(() -> flooded.get() >= 4);
        assertOtherClientIsServed();
    }

    /**
     * The flood keeps the carrier threads busy. Its first quarter may finish once the other client's request has been
     * submitted to the scheduler, and the rest only after that request has run. Without fair scheduling, the other
     * client would wait behind the rest and time out.
     */
    @Test
    void runsRequestOfOtherClientAheadOfQueuedRequests() throws IOException {
        int flood = 600;
        var parsed = new AtomicInteger();
        var started = new AtomicInteger();
        var otherSelector = new AtomicReference<Thread>();
        var otherSubmitted = new AtomicBoolean();
        var finished = new AtomicInteger();
        start(
                client -> {
                    parsed.incrementAndGet();
                    // A selector thread submits a request after this hook returns. The submission
                    // is therefore known to be complete when the thread parses its next request.
                    if (client.equals(OTHER)) {
                        otherSelector.set(Thread.currentThread());
                    } else if (Thread.currentThread().equals(otherSelector.get())) {
                        otherSubmitted.set(true);
                    }
                },
                client -> {
                    if (client.equals(OTHER)) {
                        released = true;
                        return;
                    }
                    boolean isInFirstQuarter = started.incrementAndGet() < flood / 4;
                    // Spin instead of blocking, so that the carrier thread stays busy.
                    while (!released && !(isInFirstQuarter && otherSubmitted.get())) {
                        Thread.onSpinWait();
                    }
                    finished.incrementAndGet();
                });
        Wire other = connect(OTHER, 1).getFirst();
        // Jetty assigns connections to selectors in round-robin order, so at least one of these
        // shares the other client's selector.
        List<Wire> followUps = connect(FLOODER, 8);
        for (Wire wire : connect(FLOODER, flood)) {
            wire.get("/v1/kv/a");
        }
        await().until(() -> parsed.get() == flood);
        other.get("/v1/kv/a");
        await().until(() -> otherSelector.get() != null);
        for (Wire wire : followUps) {
            wire.get("/v1/kv/a");
        }
        assertThat(other.response().status()).isEqualTo(200);
        await().until(() -> finished.get() == flood + followUps.size());
    }
}
