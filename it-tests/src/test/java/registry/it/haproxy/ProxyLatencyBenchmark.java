package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;

/**
 * Measures the latency that HAProxy adds. One client sends sequential requests, alternating between batches that go
 * directly to the backend and batches that go through HAProxy.
 */
record ProxyLatencyBenchmark(HaproxyEnvironment site) {
    private static final byte[] KEEP_ALIVE_REQUEST = "GET / HTTP/1.1\r\nHost: web\r\n\r\n".getBytes(US_ASCII);

    /** The median latencies in milliseconds. */
    record Latencies(double direct, double proxied) {
        double added() {
            return proxied - direct;
        }
    }

    /**
     * Measures direct and proxied latency after one warm-up round.
     *
     * @param newConnections whether each request uses a new connection
     * @param rounds the number of rounds, each with one direct and one proxied batch
     * @param batchSize the number of requests in a batch
     */
    Latencies measure(boolean newConnections, int rounds, int batchSize) {
        int backendPort = site.instances().getFirst().port();
        medianLatencyMillis(backendPort, newConnections, batchSize);
        medianLatencyMillis(site.frontendPort(), newConnections, batchSize);
        List<Double> directMedians = new ArrayList<>();
        List<Double> proxiedMedians = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            directMedians.add(medianLatencyMillis(backendPort, newConnections, batchSize));
            proxiedMedians.add(medianLatencyMillis(site.frontendPort(), newConnections, batchSize));
        }
        return new Latencies(Measurements.median(directMedians), Measurements.median(proxiedMedians));
    }

    private static double medianLatencyMillis(int port, boolean newConnections, int batchSize) {
        var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
        List<Double> millis = new ArrayList<>();
        if (newConnections) {
            for (int i = 0; i < batchSize; i++) {
                LoadGenerator.Sample sample = LoadGenerator.send(address, System.nanoTime());
                if (!sample.isSuccess()) {
                    throw new IllegalStateException("request failed: " + sample.failure());
                }
                millis.add(sample.latencyNanos() / 1e6);
            }
            return Measurements.median(millis);
        }
        try (var socket = new Socket()) {
            socket.connect(address);
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(5_000);
            var in = new DataInputStream(new java.io.BufferedInputStream(socket.getInputStream()));
            for (int i = 0; i < batchSize; i++) {
                long startNanos = System.nanoTime();
                socket.getOutputStream().write(KEEP_ALIVE_REQUEST);
                readResponse(in);
                millis.add(Measurements.millisSince(startNanos));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return Measurements.median(millis);
    }

    private static void readResponse(DataInputStream in) throws IOException {
        int length = 0;
        for (String line = readLine(in); !line.isEmpty(); line = readLine(in)) {
            if (line.regionMatches(true, 0, "content-length:", 0, 15)) {
                length = Integer.parseInt(line.substring(15).strip());
            }
        }
        in.readFully(new byte[length]);
    }

    private static String readLine(DataInputStream in) throws IOException {
        var line = new StringBuilder();
        for (int c = in.readUnsignedByte(); c != '\n'; c = in.readUnsignedByte()) {
            if (c != '\r') {
                line.append((char) c);
            }
        }
        return line.toString();
    }
}
