package registry.it;

import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Collection;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentNavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * An open-loop load generator that sends GET requests to one address at a fixed rate. Requests alternate between a new
 * connection and the connection pool of the JDK's HTTP client, and time out after five seconds. This class does not
 * retry requests, but the JDK's client may resend one if its pooled connection was closed.
 */
public final class SteadyLoad implements AutoCloseable {
    private static final Duration REQUEST_TIMEOUT = WAKEUP_TIMEOUT;

    private final HttpClient http = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .connectTimeout(REQUEST_TIMEOUT)
            .build();
    private final ScheduledExecutorService scheduler = Executors.newSingleThreadScheduledExecutor();
    private final RawHttp unpooledClient;
    private final URI target;
    private final ScheduledFuture<?> ticks;
    private final AtomicInteger sent = new AtomicInteger();
    private final AtomicInteger succeeded = new AtomicInteger();
    private final ConcurrentNavigableMap<Integer, String> failures = new ConcurrentSkipListMap<>();
    private final Queue<Success> successes = new ConcurrentLinkedQueue<>();

    /** The start time of a successful request, and the body of its response. */
    record Success(long startNanos, String text) {}

    public SteadyLoad(int port, int perSecond) {
        target = URI.create("http://127.0.0.1:" + port + "/");
        unpooledClient = new RawHttp(port, (int) REQUEST_TIMEOUT.toMillis());
        long period = TimeUnit.SECONDS.toNanos(1) / perSecond;
        ticks = scheduler.scheduleAtFixedRate(
                () -> Thread.startVirtualThread(this::send), 0, period, TimeUnit.NANOSECONDS);
    }

    int sent() {
        return sent.get();
    }

    /** Returns a description of each failed request. */
    public Collection<String> failures() {
        return failures.values();
    }

    /**
     * Returns a description of each failed request, ignoring the first {@code skipped} requests that were sent. Callers
     * use this to exclude requests that were in flight when a backend was killed.
     */
    Collection<String> failuresAfter(int skipped) {
        return failures.tailMap(skipped, false).values();
    }

    /**
     * Returns whether a request that started after {@code nanoTime} has received a successful response with this body.
     * The arrival time is not used, because a response can be recorded long after the backend sent it.
     */
    boolean hasSeen(String text, long nanoTime) {
        return successes.stream().anyMatch(each -> each.text().equals(text) && each.startNanos() - nanoTime > 0);
    }

    /** Stops sending and waits for the requests in flight. */
    public void stop() {
        ticks.cancel(false);
        org.awaitility.Awaitility.await()
                .atMost(REQUEST_TIMEOUT.multipliedBy(2))
                .until(() -> succeeded.get() + failures.size() >= sent.get());
    }

    private void send() {
        int number = sent.incrementAndGet();
        long startNanos = System.nanoTime();
        try {
            int status;
            String text;
            if (number % 2 == 0) {
                var response = unpooledClient.send(
                        "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                                .getBytes(java.nio.charset.StandardCharsets.UTF_8),
                        false);
                status = response.status();
                text = response.body();
            } else {
                var response = http.send(
                        HttpRequest.newBuilder(target).timeout(REQUEST_TIMEOUT).build(), BodyHandlers.ofString());
                status = response.statusCode();
                text = response.body();
            }
            if (status == 200) {
                successes.add(new Success(startNanos, text));
                succeeded.incrementAndGet();
            } else {
                failures.put(number, "request " + number + ": status " + status + " " + text);
            }
        } catch (IOException e) {
            failures.put(number, "request " + number + ": " + e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        ticks.cancel(false);
        scheduler.shutdownNow();
        http.shutdownNow();
    }
}
