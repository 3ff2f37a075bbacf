package registry.agent.metrics;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.Telemetry;
import registry.common.task.Clock;

/**
 * The registry of an agent's metrics, named as in Consul (developer.hashicorp.com/consul/docs/agent/telemetry).
 *
 * <p>There is no background thread: a series rolls over to a new interval when it receives a value, and gauges are read
 * on demand. This class is thread-safe.
 */
public final class Metrics {
    private static final Logger log = LoggerFactory.getLogger(Metrics.class);

    /** The length of a reporting interval, as in Consul. */
    static final long INTERVAL_MILLIS = 10_000;

    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern(
                    "yyyy-MM-dd HH:mm:ss '+0000 UTC'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);
    private static final double INTERVAL_SECONDS = INTERVAL_MILLIS / 1000.0;

    /**
     * The identity of a series.
     *
     * @param labels alternating label names and values
     */
    record Name(String text, List<String> labels) implements Comparable<Name> {
        @Override
        public int compareTo(Name other) {
            int order = text.compareTo(other.text);
            return order != 0 ? order : String.join("\0", labels).compareTo(String.join("\0", other.labels));
        }

        SortedMap<String, String> labelMap() {
            var map = new TreeMap<String, String>();
            for (int i = 0; i < labels.size(); i += 2) {
                map.put(labels.get(i), labels.get(i + 1));
            }
            return map;
        }
    }

    public record Gauge(String name, double value, SortedMap<String, String> labels) {
        private String line() {
            return "'%s': %.3f".formatted(flattenLabels(name, labels), value);
        }
    }

    /** The statistics of a counter or a sample for one interval. */
    public record Interval(
            String name,
            int count,
            double rate,
            double sum,
            double min,
            double max,
            double mean,
            double stddev,
            SortedMap<String, String> labels) {
        private String line() {
            return "'%s': Count: %d Min: %.3f Mean: %.3f Max: %.3f Stddev: %.3f Sum: %.3f"
                    .formatted(flattenLabels(name, labels), count, min, mean, max, stddev, sum);
        }
    }

    /** The response body of {@code /v1/agent/metrics}. {@code points} is always empty. */
    public record Report(
            String timestamp,
            List<Gauge> gauges,
            List<String> points,
            List<Interval> counters,
            List<Interval> samples) {}

    public interface Gauges {
        void read(Sink sink);

        interface Sink {
            void put(String name, double value, String... labels);
        }
    }

    /** The maximum number of values that are sent to statsd for one series in one interval. */
    private static final int MAX_STATSD_VALUES = 256;

    private final Telemetry telemetry;
    private final Clock clock;
    private final long firstInterval;
    private final Map<Name, Series> counters = new ConcurrentSkipListMap<>();
    private final Map<Name, Series> samples = new ConcurrentSkipListMap<>();
    private final Set<Name> permanentSamples = ConcurrentHashMap.newKeySet();
    private final List<Gauges> gauges;

    /**
     * Creates a metrics registry that has no counters or samples yet.
     *
     * @param gauges the gauge sources, in output order
     */
    public Metrics(Telemetry telemetry, List<Gauges> gauges) {
        this(telemetry, gauges, Clock.SYSTEM);
    }

    Metrics(Telemetry telemetry, List<Gauges> gauges, Clock clock) {
        this.telemetry = telemetry;
        this.gauges = List.copyOf(gauges);
        this.clock = clock;
        firstInterval = clock.millis() / INTERVAL_MILLIS;
    }

    /**
     * Returns a counter, creating it if necessary.
     *
     * @param name the name without the prefix, such as {@code rpc.query}
     */
    public Series counter(String name, String... labels) {
        return counters.computeIfAbsent(name(name, labels), absent -> series(false));
    }

    /**
     * Returns a series of measurements, creating it if necessary.
     *
     * @param name the name without the prefix, such as {@code kvs.apply}
     */
    public Series sample(String name, String... labels) {
        return samples.computeIfAbsent(name(name, labels), absent -> series(true));
    }

    /**
     * Returns a {@link #sample} that the Prometheus output always includes. Use it for rare events, because
     * {@code increase()} misses the first value of a series that has just appeared.
     */
    Series permanentSample(String name) {
        permanentSamples.add(name(name));
        return sample(name);
    }

    /**
     * Returns the latency series of an HTTP route, under the names that Consul dashboards use.
     *
     * @param path the route's path; a trailing slash denotes a prefix route
     */
    public Series requests(String method, String path) {
        String label = path.substring(1).replace('/', '_');
        Series series = sample("api.http", "method", method, "path", label);
        if (telemetry.oldNames()) {
            String name = path.endsWith("/") ? path + "_" : path;
            samples.put(name("http." + method + name.replace('/', '.')), series);
        }
        return series;
    }

    private Series series(boolean quantiles) {
        // Keep the individual values only if they are needed. Prometheus needs them for quantiles,
        // and statsd receives a sample of them.
        return new Series(clock, quantiles && hasDestination());
    }

    private boolean hasDestination() {
        return isPrometheusEnabled() || telemetry.targets().any();
    }

    private Name name(String name, String... labels) {
        return new Name(prefixed(name), List.of(labels));
    }

    private String prefixed(String name) {
        return telemetry.prefix().isEmpty() ? name : telemetry.prefix() + "." + name;
    }

    public boolean isPrometheusEnabled() {
        return telemetry.prometheusRetention().isPositive();
    }

    /**
     * Returns the current gauges, and the counters and samples of the last completed interval. During the first
     * interval after startup, returns the counters and samples collected so far.
     */
    public Report report() {
        long currentInterval = clock.millis() / INTERVAL_MILLIS;
        long reportedInterval = currentInterval == firstInterval ? currentInterval : currentInterval - 1;
        return new Report(
                TIME.format(Instant.ofEpochMilli(reportedInterval * INTERVAL_MILLIS)),
                gauges(),
                List.of(),
                intervals(counters, reportedInterval),
                intervals(samples, reportedInterval));
    }

    public void log() {
        Report all = report();
        String time = "[" + all.timestamp() + "]";
        all.gauges().forEach(gauge -> log.info("{}[G] {}", time, gauge.line()));
        all.counters().forEach(counter -> log.info("{}[C] {}", time, counter.line()));
        all.samples().forEach(sample -> log.info("{}[S] {}", time, sample.line()));
    }

    /**
     * A value to send to statsd.
     *
     * @param nameWithoutHost differs from {@code name} only for a gauge
     * @param type the statsd type: {@code g} for a gauge, {@code c} for a counter or {@code ms} for a timer. If only
     *     some of a timer's values are sent, the sample rate is appended, as in {@code ms|@0.5}.
     */
    record Value(String name, String nameWithoutHost, SortedMap<String, String> labels, double value, String type) {}

    /** Returns the counters and samples of the last completed interval, and the current gauges. */
    List<Value> values() {
        long reportedInterval = clock.millis() / INTERVAL_MILLIS - 1;
        var values = new ArrayList<Value>();
        readGauges((name, value, labels) -> values.add(
                new Value(gaugeName(name), prefixed(name), name(name, labels).labelMap(), value, "g")));
        intervals(counters, reportedInterval)
                .forEach(all -> values.add(new Value(all.name(), all.name(), all.labels(), all.sum(), "c")));
        samples.forEach((name, series) -> {
            int count = series.window(reportedInterval).count();
            double[] sample = series.sample(Math.min(count, MAX_STATSD_VALUES));
            String type = sample.length < count ? "ms|@" + (double) sample.length / count : "ms";
            for (double value : sample) {
                values.add(new Value(name.text(), name.text(), name.labelMap(), value, type));
            }
        });
        return values;
    }

    /** Appends the label values to the name, for sinks that do not support labels. */
    static String flattenLabels(String name, SortedMap<String, String> labels) {
        return labels.isEmpty() ? name : name + "." + String.join(".", labels.values());
    }

    private static List<Interval> intervals(Map<Name, Series> all, long reportedInterval) {
        var list = new ArrayList<Interval>();
        all.forEach((name, series) -> {
            Series.Window window = series.window(reportedInterval);
            if (window.count() > 0) {
                list.add(interval(name, window));
            }
        });
        return list;
    }

    private static Interval interval(Name name, Series.Window window) {
        return new Interval(
                name.text(),
                window.count(),
                window.sum() / INTERVAL_SECONDS,
                window.sum(),
                window.min(),
                window.max(),
                window.mean(),
                window.deviation(),
                name.labelMap());
    }

    private List<Gauge> gauges() {
        var list = new ArrayList<Gauge>();
        readGauges((name, value, labels) ->
                list.add(new Gauge(gaugeName(name), value, name(name, labels).labelMap())));
        return list;
    }

    private void readGauges(Gauges.Sink sink) {
        gauges.forEach(source -> source.read(sink));
    }

    private String gaugeName(String name) {
        String host = hasDestination() ? telemetry.host() : "";
        return prefixed(host.isEmpty() ? name : host + "." + name);
    }

    public String prometheus() {
        long oldest = clock.millis() - telemetry.prometheusRetention().toMillis();
        var text = new PrometheusFormatter();
        gauges().forEach(gauge -> text.gauge(gauge.name(), gauge.labels(), gauge.value()));
        counters.forEach((name, series) -> text.counter(name.text(), name.labelMap(), series.totalSum()));
        samples.forEach((name, series) -> {
            if (series.lastMillis() > oldest || permanentSamples.contains(name)) {
                text.summary(name.text(), name.labelMap(), series);
            }
        });
        ProcessMetrics.writeTo(text);
        return text.toString();
    }
}
