package registry.agent.metrics;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.MetricsTargets;
import registry.agent.config.AgentConfig.Telemetry;
import registry.agent.outbound.TcpDialer;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A background task that sends each interval's metrics to statsd, statsite and DogStatsD as {@code NAME:VALUE|TYPE}
 * lines (github.com/statsd/statsd/blob/master/docs/metric_types.md). A failed send is not retried, so the metrics of
 * that interval are lost.
 */
public final class StatsdReporter implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StatsdReporter.class);

    /** The UDP payload size that fits into one Ethernet frame. */
    private static final int MAX_PACKET_BYTES = 1_400;

    private static final Duration STATSITE_TIMEOUT = Duration.ofSeconds(10);

    private final Metrics metrics;
    private final MetricsTargets to;
    private final Loop loop = new Loop("metrics-sender", Clock.PLATFORM, _ -> report());
    private boolean failing;

    /** Starts the reporter. The first report is sent at the end of the current interval. */
    public StatsdReporter(Metrics metrics, Telemetry telemetry) {
        this.metrics = metrics;
        this.to = telemetry.targets();
        Clock.PLATFORM.after(untilEndOfInterval(), loop::start);
    }

    private static Duration untilEndOfInterval() {
        return Duration.ofMillis(Metrics.INTERVAL_MILLIS - Clock.PLATFORM.millis() % Metrics.INTERVAL_MILLIS);
    }

    private Duration report() throws InterruptedException {
        try {
            send();
            failing = false;
        } catch (IOException | RuntimeException e) {
            if (!failing && !Thread.currentThread().isInterrupted()) {
                log.warn("failed to send metrics, will try again at the next interval: error=\"{}\"", e.toString());
            }
            failing = true;
        }
        return untilEndOfInterval();
    }

    /** Sends the metrics to every destination, and then throws the last failure, if any. */
    void send() throws IOException, InterruptedException {
        List<Metrics.Value> values = metrics.values();
        List<String> lines = values.stream().map(StatsdReporter::line).toList();
        List<Sink> sinks = List.of(
                () -> sendPackets(to.statsd(), lines),
                () -> sendPackets(
                        to.dogstatsd(), values.stream().map(this::taggedLine).toList()),
                () -> sendStream(to.statsite(), lines));
        IOException failure = null;
        for (Sink sink : sinks) {
            try {
                sink.send();
            } catch (IOException e) {
                failure = e;
            }
        }
        if (failure != null) {
            throw failure;
        }
    }

    private interface Sink {
        void send() throws IOException, InterruptedException;
    }

    private static void sendStream(@Nullable HostPort target, List<String> lines)
            throws IOException, InterruptedException {
        if (target == null) {
            return;
        }
        try (Socket socket = TcpDialer.connect(target.host(), target.port(), STATSITE_TIMEOUT)) {
            socket.getOutputStream().write(String.join("", lines).getBytes(UTF_8));
        }
    }

    private static void sendPackets(@Nullable HostPort target, List<String> lines) throws IOException {
        if (target == null) {
            return;
        }
        // Resolve the name each time, because its address may have changed.
        InetAddress address = IpAddresses.resolveTarget(target.host()).getFirst();
        try (var socket = new DatagramSocket()) {
            var packet = new StringBuilder();
            for (int i = 0; i < lines.size(); i++) {
                packet.append(lines.get(i));
                if (i + 1 == lines.size() || packet.length() + lines.get(i + 1).length() > MAX_PACKET_BYTES) {
                    byte[] bytes = packet.toString().getBytes(UTF_8);
                    socket.send(new DatagramPacket(bytes, bytes.length, address, target.port()));
                    packet.setLength(0);
                }
            }
        }
    }

    /** Formats a statsd line, with the label values appended to the name. */
    private static String line(Metrics.Value value) {
        return line(Metrics.flattenLabels(value.name(), value.labels()), value, "");
    }

    private static String line(String name, Metrics.Value value, String suffix) {
        String sanitized = name.replaceAll("[:| \n]", "_");
        return String.format(Locale.ROOT, "%s:%f|%s%s\n", sanitized, value.value(), value.type(), suffix);
    }

    /**
     * Formats a DogStatsD line, in which the labels are sent as tags. The metric name omits the host name, because
     * DogStatsD adds the host to each metric itself.
     */
    private String taggedLine(Metrics.Value value) {
        var tags = new ArrayList<>(to.tags());
        value.labels().forEach((name, text) -> tags.add(name + ":" + text));
        return line(value.nameWithoutHost(), value, tags.isEmpty() ? "" : "|#" + String.join(",", tags));
    }

    @Override
    public void close() {
        loop.close();
    }
}
