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
 * An open-loop HTTP load generator, which sends GET requests at a fixed rate without waiting for
 * earlier responses. Every second request opens a new connection, and the others reuse keep-alive
 * connections. Requests are never retried. Latency is measured from the scheduled start of a
 * request to avoid coordinated omission.
 */
final class OpenLoop implements AutoCloseable {
    private static final int PATIENCE_MILLIS = 20_000;
    private static final String REQUEST = "GET / HTTP/1.1\r\nHost: web\r\n";

    private final InetSocketAddress target;
    private final int perSecond;
    private final Thread pacer;
    private final AtomicInteger sent = new AtomicInteger();
    private final AtomicInteger done = new AtomicInteger();
    private final Queue<Sample> samples = new ConcurrentLinkedQueue<>();
    private final Queue<Socket> idle = new ConcurrentLinkedQueue<>();
    private volatile boolean running = true;

    /**
     * The result of one request.
     *
     * @param scheduledNanos the {@link System#nanoTime} at which the request was scheduled to start
     * @param failure the kind of failure, such as {@code status-503} or {@code read-timeout}, or an
     *     empty string if the response had status 200
     */
    record Sample(long intended, long nanos, String text, String failure) {
        boolean isGood() {
            return failure.isEmpty();
        }

        long end() {
            return intended + nanos;
        }
    }

    /** Creates the generator and starts sending immediately. */
    OpenLoop(int port, int perSecond) {
        this.target = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
        this.perSecond = perSecond;
        this.pacer = Thread.ofPlatform().daemon().name("open-loop").start(this::pace);
    }

    private void pace() {
        long begin = System.nanoTime();
        for (long number = 0; running; number++) {
            long intended = begin + number * 1_000_000_000L / perSecond;
            long left = intended - System.nanoTime();
            while (left > 0) {
                LockSupport.parkNanos(left);
                left = intended - System.nanoTime();
            }
            sent.incrementAndGet();
            Queue<Socket> connections = number % 2 == 0 ? idle : null;
            Thread.startVirtualThread(() -> {
                samples.add(send(target, intended, connections));
                done.incrementAndGet();
            });
        }
    }

    /**
     * Sends one request on a new connection, and measures its latency from {@code scheduledNanos}.
     */
    static Sample send(InetSocketAddress target, long intended) {
        return send(target, intended, null);
    }

    /**
     * Sends one request.
     *
     * @param idle the pool of keep-alive connections to take from and return to, or null to use a
     *     new connection and close it
     */
    private static Sample send(InetSocketAddress target, long intended, Queue<Socket> idle) {
        String stage = "connect";
        Socket socket = idle == null ? null : idle.poll();
        boolean again = socket != null;
        try {
            if (!again) {
                socket = new Socket();
                socket.connect(target, PATIENCE_MILLIS);
                socket.setSoTimeout(PATIENCE_MILLIS);
            }
            stage = again ? "kept-write" : "write";
            String end = idle == null ? "Connection: close\r\n\r\n" : "\r\n";
            socket.getOutputStream().write((REQUEST + end).getBytes(US_ASCII));
            stage = again ? "kept-read" : "read";
            String answer = read(socket.getInputStream());
            if (idle == null || !isWhole(answer) || answer.contains("\r\nconnection: close")) {
                socket.close();
            } else {
                idle.add(socket);
            }
            return judge(answer, intended);
        } catch (SocketTimeoutException e) {
            return failed(intended, stage + "-timeout");
        } catch (ConnectException e) {
            return failed(intended, "refused");
        } catch (IOException e) {
            return failed(intended, stage + "-reset");
        }
    }

    private static String read(InputStream in) throws IOException {
        String answer = "";
        var chunk = new byte[4096];
        int count = 0;
        while (count >= 0 && !isWhole(answer)) {
            count = in.read(chunk);
            answer += new String(chunk, 0, Math.max(0, count), ISO_8859_1);
        }
        return answer;
    }

    private static boolean isWhole(String answer) {
        int head = answer.indexOf("\r\n\r\n");
        String length = "\r\ncontent-length: " + (answer.length() - head - 4) + "\r\n";
        return head >= 0 && answer.substring(0, head + 2).toLowerCase(Locale.ROOT).contains(length);
    }

    private static Sample judge(String answer, long intended) {
        if (!answer.startsWith("HTTP/1.1 ") || !answer.contains("\r\n\r\n")) {
            return failed(intended, answer.isEmpty() ? "empty" : "cut");
        }
        String status = answer.substring(9, 12);
        if (!status.equals("200")) {
            return failed(intended, "status-" + status);
        }
        String text = answer.substring(answer.indexOf("\r\n\r\n") + 4);
        return isWhole(answer)
                ? new Sample(intended, System.nanoTime() - intended, text, "")
                : failed(intended, "cut");
    }

    private static Sample failed(long intended, String kind) {
        return new Sample(intended, System.nanoTime() - intended, "", kind);
    }

    int sent() {
        return sent.get();
    }

    /** Blocks until as many more requests have been sent as the rate yields in {@code time}. */
    void runFor(Duration time) {
        int until = sent() + (int) Math.ceil(perSecond * time.toMillis() / 1000.0);
        Awaitility.await()
                .atMost(time.multipliedBy(3).plusSeconds(60))
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> sent() >= until);
    }

    /**
     * Returns the earliest time after {@code from} at which a successful response with the body
     * {@code text} arrived.
     */
    OptionalLong firstFrom(String text, long from) {
        return samples.stream()
                .filter(sample -> sample.isGood() && sample.text().equals(text))
                .mapToLong(Sample::end)
                .filter(end -> end - from > 0)
                .min();
    }

    /** Stops sending and waits for the requests in flight. */
    OpenLoop stop() {
        running = false;
        Awaitility.await()
                .atMost(Duration.ofMillis(4L * PATIENCE_MILLIS))
                .pollInterval(Duration.ofMillis(10))
                .until(() -> !pacer.isAlive() && done.get() == sent.get());
        close();
        return this;
    }

    List<Sample> samples() {
        return List.copyOf(samples);
    }

    /** Returns the number of failed requests by kind of failure. */
    Map<String, Long> failures() {
        return samples.stream()
                .filter(sample -> !sample.isGood())
                .collect(
                        Collectors.groupingBy(
                                Sample::failure, TreeMap::new, Collectors.counting()));
    }

    int failed() {
        return (int) samples.stream().filter(sample -> !sample.isGood()).count();
    }

    /**
     * Returns a latency quantile of the successful requests in milliseconds.
     *
     * @param quantile the quantile to return, from 0 to 1
     */
    double millis(double share) {
        double[] sorted =
                samples.stream()
                        .filter(Sample::isGood)
                        .mapToDouble(sample -> sample.nanos() / 1e6)
                        .sorted()
                        .toArray();
        return Figures.share(sorted, share);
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
