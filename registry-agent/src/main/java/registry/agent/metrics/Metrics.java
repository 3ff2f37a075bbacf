package registry.agent.metrics;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.Telemetry;

/**
 * All metrics of an agent, by name. There is no thread: a series starts its next interval with the
 * first value after it, and gauges are read for each request. Safe for any thread. Source:
 * developer.hashicorp.com/consul/docs/agent/telemetry
 */
public final class Metrics {
    private static final Logger LOG = LoggerFactory.getLogger(Metrics.class);

    /** As long as Consul's. */
    static final long INTERVAL_MILLIS = 10_000;

    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss '+0000 UTC'", Locale.ROOT)
                    .withZone(ZoneOffset.UTC);
    private static final double INTERVAL_SECONDS = INTERVAL_MILLIS / 1000.0;

    /**
     * What a value is of.
     *
     * @param labels name, value, name, value, …
     */
    record Name(String text, List<String> labels) implements Comparable<Name> {
        @Override
        public int compareTo(Name other) {
            int order = text.compareTo(other.text);
            return order != 0
                    ? order
                    : String.join("\0", labels).compareTo(String.join("\0", other.labels));
        }

        SortedMap<String, String> labelMap() {
            var map = new TreeMap<String, String>();
            for (int at = 0; at < labels.size(); at += 2) {
                map.put(labels.get(at), labels.get(at + 1));
            }
            return map;
        }
    }

    public record Gauge(String name, double value, SortedMap<String, String> labels) {
        private String line() {
            return "'%s': %.3f".formatted(flat(name, labels), value);
        }
    }

    /** What came in an interval: of a counter, or of values that were measured. */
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
                    .formatted(flat(name, labels), count, min, mean, max, stddev, sum);
        }
    }

    /** The body of {@code /v1/agent/metrics}; {@code points} is always empty. */
    public record Finished(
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

    /** The maximum number of values that statsd receives for one series and interval. */
    private static final int MAX_STATSD_VALUES = 256;

    private final Telemetry telemetry;
    private final Series.Clock clock;
    private final long firstInterval;
    private final Map<Name, Series> counters = new ConcurrentSkipListMap<>();
    private final Map<Name, Series> samples = new ConcurrentSkipListMap<>();
    private final List<Gauges> gauges;

    /**
     * @param gauges in the order in which they are shown
     */
    public Metrics(Telemetry telemetry, List<Gauges> gauges) {
        this(telemetry, gauges, System::currentTimeMillis);
    }

    Metrics(Telemetry telemetry, List<Gauges> gauges, Series.Clock clock) {
        this.telemetry = telemetry;
        this.gauges = List.copyOf(gauges);
        this.clock = clock;
        firstInterval = clock.millis() / INTERVAL_MILLIS;
    }

    /**
     * @param name without the prefix: {@code rpc.query}
     */
    public Series counter(String name, String... labels) {
        return counters.computeIfAbsent(name(name, labels), absent -> series(false));
    }

    /**
     * @param name without the prefix: {@code kvs.apply}
     */
    public Series sample(String name, String... labels) {
        return samples.computeIfAbsent(name(name, labels), absent -> series(true));
    }

    /**
     * How long requests of one route take, under the names that Consul's dashboards ask for.
     *
     * @param path as in the table of routes; with a slash at its end for all below it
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
        // Statsd takes single values, too.
        return new Series(clock, quantiles && (isForPrometheus() || telemetry.targets().any()));
    }

    private Name name(String name, String... labels) {
        return new Name(prefixed(name), List.of(labels));
    }

    private String prefixed(String name) {
        return telemetry.prefix().isEmpty() ? name : telemetry.prefix() + "." + name;
    }

    public boolean isForPrometheus() {
        return telemetry.prometheusRetention().isPositive();
    }

    /** The last finished interval; the present one while there is no other. */
    public Finished finished() {
        long present = clock.millis() / INTERVAL_MILLIS;
        long shown = present == firstInterval ? present : present - 1;
        return new Finished(
                TIME.format(Instant.ofEpochMilli(shown * INTERVAL_MILLIS)),
                gauges(),
                List.of(),
                intervals(counters, shown),
                intervals(samples, shown));
    }

    public void log() {
        Finished all = finished();
        String time = "[" + all.timestamp() + "]";
        all.gauges().forEach(gauge -> LOG.info("{}[G] {}", time, gauge.line()));
        all.counters().forEach(counter -> LOG.info("{}[C] {}", time, counter.line()));
        all.samples().forEach(sample -> LOG.info("{}[S] {}", time, sample.line()));
    }

    /**
     * A value as statsd takes it.
     *
     * @param type {@code g}, {@code c} or {@code ms}; the latter with the part of all values that
     *     is sent, if not all are
     */
    record Value(String name, SortedMap<String, String> labels, double value, String type) {}

    /** All that came in the last finished interval, and the gauges of this moment. */
    List<Value> values() {
        long shown = clock.millis() / INTERVAL_MILLIS - 1;
        var values = new ArrayList<Value>();
        gauges().forEach(gauge ->
                values.add(new Value(gauge.name(), gauge.labels(), gauge.value(), "g")));
        intervals(counters, shown)
                .forEach(all -> values.add(new Value(all.name(), all.labels(), all.sum(), "c")));
        samples.forEach((name, series) -> {
            int count = series.window(shown).count();
            double[] sample = series.sample(Math.min(count, MAX_STATSD_VALUES));
            String type = sample.length < count ? "ms|@" + (double) sample.length / count : "ms";
            for (double value : sample) {
                values.add(new Value(name.text(), name.labelMap(), value, type));
            }
        });
        return values;
    }

    /** With the values of the labels, for systems that have none. */
    static String flat(String name, SortedMap<String, String> labels) {
        return labels.isEmpty() ? name : name + "." + String.join(".", labels.values());
    }

    private static List<Interval> intervals(Map<Name, Series> all, long shown) {
        var list = new ArrayList<Interval>();
        all.forEach((name, series) -> {
            Series.Window window = series.window(shown);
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
        String host = telemetry.host();
        Gauges.Sink sink =
                (name, value, labels) -> {
                    String full = prefixed(host.isEmpty() ? name : host + "." + name);
                    list.add(new Gauge(full, value, name(name, labels).labelMap()));
                };
        gauges.forEach(some -> some.read(sink));
        return list;
    }

    public String prometheus() {
        long oldest = clock.millis() - telemetry.prometheusRetention().toMillis();
        var text = new PrometheusFormatter();
        gauges().forEach(gauge -> text.gauge(gauge.name(), gauge.labels(), gauge.value()));
        counters.forEach(
                (name, series) -> text.counter(name.text(), name.labelMap(), series.totalSum()));
        samples.forEach((name, series) -> {
            if (series.lastMillis() > oldest) {
                text.summary(name.text(), name.labelMap(), series);
            }
        });
        ProcessMetrics.writeTo(text);
        return text.toString();
    }
}
