package registry.haproxy;

import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * An open-loop load generator, which sends requests at a fixed rate without waiting for responses. Half of the requests
 * use a new connection, and half reuse keep-alive connections.
 */
final class LoadClient implements AutoCloseable {
    private final int port;
    private final Thread pacer;
    private final Phaser running = new Phaser(1);
    private final AtomicInteger sent = new AtomicInteger();
    private final Queue<Socket> idle = new ConcurrentLinkedQueue<>();
    private final Queue<String> failures = new ConcurrentLinkedQueue<>();
    private final ConcurrentMap<String, AtomicInteger> responses = new ConcurrentHashMap<>();
    private volatile boolean stopped;

    LoadClient(int port, int perSecond) {
        this.port = port;
        pacer = Thread.ofPlatform().start(() -> pace(perSecond));
    }

    private void pace(int perSecond) {
        long startNanos = System.nanoTime();
        for (long count = 0; !stopped; count++) {
            long due = startNanos + count * 1_000_000_000L / perSecond;
            LockSupport.parkNanos(due - System.nanoTime());
            running.register();
            sent.incrementAndGet();
            boolean keepAlive = count % 2 == 0;
            Thread.ofVirtual().start(() -> request(keepAlive));
        }
    }

    private void request(boolean keepAlive) {
        Socket socket = keepAlive ? idle.poll() : null;
        try {
            if (socket == null) {
                socket = new Socket();
                socket.connect(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), port), (int) WAKEUP_TIMEOUT.toMillis());
                socket.setSoTimeout((int) WAKEUP_TIMEOUT.toMillis());
            }
            String close = keepAlive ? "" : "Connection: close\r\n";
            socket.getOutputStream()
                    .write(("GET / HTTP/1.1\r\nHost: test\r\n" + close + "\r\n").getBytes(StandardCharsets.US_ASCII));
            InputStream in = socket.getInputStream();
            var headers = new StringBuilder();
            while (headers.indexOf("\r\n\r\n") < 0) {
                int c = in.read();
                if (c < 0) {
                    break;
                }
                headers.append((char) c);
            }
            String text = headers.toString().toLowerCase(Locale.ROOT);
            if (!text.startsWith("http/1.1 200")) {
                failures.add((keepAlive ? "kept: " : "new: ")
                        + text.lines().findFirst().orElse("nothing"));
                socket.close();
                return;
            }
            int length = Integer.parseInt(text.replaceFirst("(?s).*content-length: (\\d+).*", "$1"));
            String name = new String(in.readNBytes(length), StandardCharsets.US_ASCII);
            responses.computeIfAbsent(name, n -> new AtomicInteger()).incrementAndGet();
            if (keepAlive && !text.contains("connection: close")) {
                idle.add(socket);
            } else {
                socket.close();
            }
        } catch (IOException e) {
            failures.add((keepAlive ? "kept: " : "new: ") + e);
        } finally {
            running.arriveAndDeregister();
        }
    }

    int sent() {
        return sent.get();
    }

    Queue<String> failures() {
        return failures;
    }

    int responsesFrom(String name) {
        AtomicInteger count = responses.get(name);
        return count == null ? 0 : count.get();
    }

    /** Stops sending, and waits for the outstanding responses. */
    @Override
    public void close() {
        stopped = true;
        try {
            pacer.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        running.arriveAndAwaitAdvance();
        for (Socket socket = idle.poll(); socket != null; socket = idle.poll()) {
            try {
                socket.close();
            } catch (IOException e) {
                failures.add(e.toString());
            }
        }
    }
}
