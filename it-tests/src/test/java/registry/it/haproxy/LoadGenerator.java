package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;

/**
 * An open-loop HTTP load generator, which sends GET requests at a fixed rate without waiting for earlier responses.
 * Half of the requests open a new connection, and the other half reuse an idle keep-alive connection if there is one.
 * Requests are never retried. Latency is measured from the scheduled start of a request to avoid coordinated omission.
 */
final class LoadGenerator implements AutoCloseable {
    private static final int TIMEOUT_MILLIS = 20_000;
    private static final String REQUEST = "GET / HTTP/1.1\r\nHost: web\r\n";

    private final InetSocketAddress target;
    private final int perSecond;
    private final Thread pacer;
    private final AtomicInteger sent = new AtomicInteger();
    private final AtomicInteger completed = new AtomicInteger();
    private final Queue<Sample> samples = new ConcurrentLinkedQueue<>();
    private final Queue<Socket> idle = new ConcurrentLinkedQueue<>();
    private volatile boolean running = true;

    /**
     * The result of one request.
     *
     * @param scheduledNanos the {@link System#nanoTime} at which the request was scheduled to start
     * @param failure the kind of failure, such as {@code status-503} or {@code read-timeout}, or an empty string if the
     *     response was complete and had status 200
     */
    record Sample(long scheduledNanos, long latencyNanos, String text, String failure) {
        boolean isSuccess() {
            return failure.isEmpty();
        }

        long end() {
            return scheduledNanos + latencyNanos;
        }
    }

    /** Creates the generator and starts sending immediately. */
    LoadGenerator(int port, int perSecond) {
        this.target = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
        this.perSecond = perSecond;
        this.pacer = Thread.ofPlatform().daemon().name("open-loop").start(this::pace);
    }

    private void pace() {
        long startNanos = System.nanoTime();
        for (long number = 0; running; number++) {
            long scheduledNanos = startNanos + number * 1_000_000_000L / perSecond;
            long remainingNanos = scheduledNanos - System.nanoTime();
            while (remainingNanos > 0) {
                LockSupport.parkNanos(remainingNanos);
                remainingNanos = scheduledNanos - System.nanoTime();
            }
            sent.incrementAndGet();
            Queue<Socket> connections = number % 2 == 0 ? idle : null;
            Thread.startVirtualThread(() -> {
                samples.add(send(target, scheduledNanos, connections));
                completed.incrementAndGet();
            });
        }
    }

    /** Sends one request on a new connection, and measures its latency from {@code scheduledNanos}. */
    static Sample send(InetSocketAddress target, long scheduledNanos) {
        return send(target, scheduledNanos, null);
    }

    /**
     * Sends one request.
     *
     * @param idle the pool of keep-alive connections to take from and return to, or null to use a new connection and
     *     close it
     */
    private static Sample send(InetSocketAddress target, long scheduledNanos, Queue<Socket> idle) {
        String stage = "connect";
        Socket socket = idle == null ? null : idle.poll();
        boolean reused = socket != null;
        try {
            if (!reused) {
                socket = new Socket();
                socket.connect(target, TIMEOUT_MILLIS);
                socket.setSoTimeout(TIMEOUT_MILLIS);
            }
            stage = reused ? "kept-write" : "write";
            String end = idle == null ? "Connection: close\r\n\r\n" : "\r\n";
            socket.getOutputStream().write((REQUEST + end).getBytes(US_ASCII));
            stage = reused ? "kept-read" : "read";
            String response = read(socket.getInputStream());
            if (idle == null || !isComplete(response) || response.contains("\r\nconnection: close")) {
                socket.close();
            } else {
                idle.add(socket);
            }
            return toSample(response, scheduledNanos);
        } catch (SocketTimeoutException e) {
            return failed(scheduledNanos, stage + "-timeout");
        } catch (ConnectException e) {
            return failed(scheduledNanos, "refused");
        } catch (IOException e) {
            return failed(scheduledNanos, stage + "-reset");
        }
    }

    private static String read(InputStream in) throws IOException {
        String response = "";
        var chunk = new byte[4096];
        int count = 0;
        while (count >= 0 && !isComplete(response)) {
            count = in.read(chunk);
            response += new String(chunk, 0, Math.max(0, count), ISO_8859_1);
        }
        return response;
    }

    private static boolean isComplete(String response) {
        int headerEnd = response.indexOf("\r\n\r\n");
        String length = "\r\ncontent-length: " + (response.length() - headerEnd - 4) + "\r\n";
        return headerEnd >= 0
                && response.substring(0, headerEnd + 2).toLowerCase(Locale.ROOT).contains(length);
    }

    private static Sample toSample(String response, long scheduledNanos) {
        if (!response.startsWith("HTTP/1.1 ") || !response.contains("\r\n\r\n")) {
            return failed(scheduledNanos, response.isEmpty() ? "empty" : "cut");
        }
        String status = response.substring(9, 12);
        if (!status.equals("200")) {
            return failed(scheduledNanos, "status-" + status);
        }
        String text = response.substring(response.indexOf("\r\n\r\n") + 4);
        return isComplete(response)
                ? new Sample(scheduledNanos, System.nanoTime() - scheduledNanos, text, "")
                : failed(scheduledNanos, "cut");
    }

    private static Sample failed(long scheduledNanos, String kind) {
        return new Sample(scheduledNanos, System.nanoTime() - scheduledNanos, "", kind);
    }

    int sent() {
        return sent.get();
    }

    /**
     * Blocks while the load runs for about the given time. Instead of sleeping, this method waits until the
     * corresponding number of requests has been sent. For example, at 200 requests per second, a time of two seconds
     * means 400 more requests.
     */
    void runFor(Duration time) {
        int until = sent() + (int) Math.ceil(perSecond * time.toMillis() / 1000.0);
        Awaitility.await()
                .atMost(time.multipliedBy(3).plusSeconds(60))
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> sent() >= until);
    }

    /**
     * Returns the earliest time after {@code from} at which a successful response with the body {@code text} arrived.
     */
    OptionalLong firstResponseWith(String text, long from) {
        return samples.stream()
                .filter(sample -> sample.isSuccess() && sample.text().equals(text))
                .mapToLong(Sample::end)
                .filter(end -> end - from > 0)
                .min();
    }

    /** Stops sending and waits for the requests in flight. */
    LoadGenerator stop() {
        running = false;
        Awaitility.await()
                .atMost(Duration.ofMillis(4L * TIMEOUT_MILLIS))
                .pollInterval(Duration.ofMillis(10))
                .until(() -> !pacer.isAlive() && completed.get() == sent.get());
        close();
        return this;
    }

    List<Sample> samples() {
        return List.copyOf(samples);
    }

    /** Returns the number of failed requests by kind of failure. */
    Map<String, Long> failures() {
        return samples.stream()
                .filter(sample -> !sample.isSuccess())
                .collect(Collectors.groupingBy(Sample::failure, TreeMap::new, Collectors.counting()));
    }

    int failed() {
        return (int) samples.stream().filter(sample -> !sample.isSuccess()).count();
    }

    /**
     * Returns a latency quantile of the successful requests in milliseconds.
     *
     * @param quantile the quantile to return, from 0 to 1
     */
    double latencyMillis(double quantile) {
        double[] sorted = samples.stream()
                .filter(Sample::isSuccess)
                .mapToDouble(sample -> sample.latencyNanos() / 1e6)
                .sorted()
                .toArray();
        return Measurements.quantile(sorted, quantile);
    }

    @Override
    public void close() {
        running = false;
        for (Socket socket = idle.poll(); socket != null; socket = idle.poll()) {
            try {
                socket.close();
            } catch (IOException e) {
                // The connection is being discarded anyway.
            }
        }
    }
}
