package registry.agent.metrics;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.Set;
import java.util.SortedMap;

/**
 * A formatter for the Prometheus text format (prometheus.io/docs/instrumenting/exposition_formats).
 */
final class PrometheusFormatter {
    private static final double[] QUANTILES = {0.5, 0.9, 0.99};

    private final StringBuilder out = new StringBuilder();
    private final Set<String> headed = new HashSet<>();

    void gauge(String name, SortedMap<String, String> labels, double value) {
        line(head(name, "gauge"), labels, "", value);
    }

    void counter(String name, SortedMap<String, String> labels, double total) {
        line(head(name, "counter"), labels, "", total);
    }

    void summary(String name, SortedMap<String, String> labels, Series series) {
        String plain = head(name, "summary");
        double[] values = series.quantiles(QUANTILES);
        for (int i = 0; i < QUANTILES.length; i++) {
            line(plain, labels, "quantile=\"" + QUANTILES[i] + "\"", values[i]);
        }
        line(plain + "_sum", labels, "", series.totalSum());
        line(plain + "_count", labels, "", series.totalCount());
    }

    /**
     * Writes the HELP and TYPE lines on the first use of a name, and returns the sanitized name.
     * All series with the same name must be written consecutively.
     */
    private String head(String name, String type) {
        String plain = plain(name);
        if (headed.add(plain)) {
            out.append("# HELP ")
                    .append(plain)
                    .append(' ')
                    .append(MetricHelp.find(name).orElse(plain))
                    .append('\n');
            out.append("# TYPE ").append(plain).append(' ').append(type).append('\n');
        }
        return plain;
    }

    private void line(String name, SortedMap<String, String> labels, String more, double value) {
        var all = new ArrayList<String>();
        labels.forEach((label, text) -> all.add(plain(label) + "=\"" + escape(text) + "\""));
        if (!more.isEmpty()) {
            all.add(more);
        }
        out.append(name).append(all.isEmpty() ? "" : "{" + String.join(",", all) + "}");
        out.append(' ').append(number(value)).append('\n');
    }

    private static String number(double value) {
        if (Double.isNaN(value)) {
            return "NaN";
        }
        return value == Math.rint(value) && Math.abs(value) < 1e15
                ? Long.toString((long) value)
                : Double.toString(value);
    }

    /** Replaces characters that Prometheus does not allow in names with underscores. */
    private static String plain(String name) {
        String plain = name.replaceAll("[^a-zA-Z0-9_:]", "_");
        return Character.isDigit(plain.isEmpty() ? '_' : plain.charAt(0)) ? "_" + plain : plain;
    }

    private static String escape(String value) {
        return value.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
    }

    @Override
    public String toString() {
        return out.toString();
    }
}
