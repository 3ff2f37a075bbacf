package registry.agent.metrics;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.Set;
import java.util.SortedMap;

/** A formatter for the Prometheus text format (prometheus.io/docs/instrumenting/exposition_formats). */
final class PrometheusFormatter {
    private static final double[] QUANTILES = {0.5, 0.9, 0.99};

    private final StringBuilder out = new StringBuilder();
    private final Set<String> describedNames = new HashSet<>();

    void gauge(String name, SortedMap<String, String> labels, double value) {
        writeSample(writeHeader(name, "gauge"), labels, "", value);
    }

    void counter(String name, SortedMap<String, String> labels, double total) {
        writeSample(writeHeader(name, "counter"), labels, "", total);
    }

    void summary(String name, SortedMap<String, String> labels, Series series) {
        String sanitized = writeHeader(name, "summary");
        double[] values = series.quantiles(QUANTILES);
        for (int i = 0; i < QUANTILES.length; i++) {
            writeSample(sanitized, labels, "quantile=\"" + QUANTILES[i] + "\"", values[i]);
        }
        writeSample(sanitized + "_sum", labels, "", series.totalSum());
        writeSample(sanitized + "_count", labels, "", series.totalCount());
    }

    /**
     * Writes the HELP and TYPE lines on the first use of a name, and returns the sanitized name. All series with the
     * same name must be written consecutively.
     */
    private String writeHeader(String name, String type) {
        String sanitized = sanitize(name);
        if (describedNames.add(sanitized)) {
            out.append("# HELP ")
                    .append(sanitized)
                    .append(' ')
                    .append(MetricHelp.find(name).orElse(sanitized))
                    .append('\n');
            out.append("# TYPE ").append(sanitized).append(' ').append(type).append('\n');
        }
        return sanitized;
    }

    private void writeSample(String name, SortedMap<String, String> labels, String extraLabel, double value) {
        var all = new ArrayList<String>();
        labels.forEach((label, text) -> all.add(sanitize(label) + "=\"" + escape(text) + "\""));
        if (!extraLabel.isEmpty()) {
            all.add(extraLabel);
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

    /**
     * Returns a valid Prometheus name. Invalid characters are replaced with underscores, and a name that starts with a
     * digit is prefixed with an underscore.
     */
    private static String sanitize(String name) {
        String sanitized = name.replaceAll("[^a-zA-Z0-9_:]", "_");
        return Character.isDigit(sanitized.isEmpty() ? '_' : sanitized.charAt(0)) ? "_" + sanitized : sanitized;
    }

    private static String escape(String value) {
        return value.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
    }

    @Override
    public String toString() {
        return out.toString();
    }
}
