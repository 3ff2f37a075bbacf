package registry.it.docs;

import static registry.it.docs.Markdown.code;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;
import tools.jackson.dataformat.yaml.YAMLMapper;

/** Generates the reference of metrics and alerts from the metric tables and the alerting rules. */
record MetricsPage(Path repository) {
    private static final String AGENT_METRICS = "registry-agent/src/main/resources/registry/agent/metrics/metrics.txt";
    private static final String ALERTS = "registry-agent/src/main/dist/etc/prometheus-alerts.yaml";
    private static final String HAPROXY_METRICS =
            "registry-haproxy/src/main/resources/registry/haproxy/status/metrics.txt";

    private static final String INTRODUCTION = """
            This page lists all metrics and the alerts that are shipped with registry. To set up Prometheus, Grafana or statsd, see
            [Monitoring and alerts](../guides/monitoring.md).
            """;

    private static final String AGENT_INTRODUCTION = """
            The agent serves these metrics at `/v1/agent/metrics`. If Consul has an equivalent metric, registry uses Consul's name for it.

            The tables show each name as it appears in the JSON and statsd formats, but they omit the prefix `consul.`. You can change this prefix with [`telemetry.metrics_prefix`](agent-configuration.md#telemetrymetrics_prefix).
            The Prometheus format replaces dots and hyphens with underscores: `raft.commitTime` becomes `consul_raft_commitTime`.
            If Prometheus or another destination is configured, the names of gauges also contain the host name, unless [`telemetry.disable_hostname`](agent-configuration.md#telemetrydisable_hostname) is set.

            In the Prometheus format, a summary has the quantiles 0.5, 0.9 and 0.99 of the last 10 seconds, and the totals `_sum` and `_count`.
            A summary appears after its first measurement. It disappears when it has not been updated for
            [`telemetry.prometheus_retention_time`](agent-configuration.md#telemetryprometheus_retention_time).
            The gossip counters and summaries are always present.

            In the JSON format, counters and timers cover the last complete 10-second interval. In the Prometheus format, counters are totals since the agent started.
            StatsD and statsite receive labels as part of the name, and a sample of at most 256 values for each timer and interval.
            `SIGUSR1` writes the metrics to the agent's log.
            """;

    String render() throws IOException {
        var page = new Markdown("Metrics", "the two metrics.txt files and " + ALERTS).paragraph(INTRODUCTION);
        page.heading(2, "Agent metrics").paragraph(AGENT_INTRODUCTION);
        addTables(page, AGENT_METRICS);
        page.heading(2, "registry-haproxy metrics")
                .paragraph(
                        "If [`listen`](haproxy-configuration.md#listen) is set, `registry-haproxy` serves these metrics at `/metrics` in the Prometheus format.");
        addTables(page, HAPROXY_METRICS);
        page.heading(2, "Alerting rules")
                .paragraph(
                        "The file `prometheus-alerts.yaml` defines these alerts. Each name links to the guide for resolving the alert.")
                .table(alerts(), "Alert", "Severity", "Fires after", "Condition");
        return page.toString();
    }

    /**
     * Adds a table for each section of a {@code metrics.txt} file. A line of the form {@code [Heading]} starts a
     * section. Each metric is one line whose first columns are the name, type, labels and help text, separated by
     * {@code |}.
     */
    private void addTables(Markdown page, String file) throws IOException {
        var rows = new ArrayList<List<String>>();
        for (String line : Files.readAllLines(repository.resolve(file))) {
            if (line.startsWith("[")) {
                page.table(rows, "Metric", "Type", "Description").heading(3, line.substring(1, line.length() - 1));
                rows.clear();
            } else if (!line.isBlank() && !line.startsWith("#")) {
                String[] columns = line.split("\\s*\\|\\s*", -1);
                String labels = Arrays.stream(columns[2].split(" ", -1))
                        .map(Markdown::code)
                        .collect(Collectors.joining(", "));
                rows.add(List.of(
                        code(columns[0]),
                        columns[1],
                        columns[3] + (labels.isEmpty() ? "" : " Labels: " + labels + ".")));
            }
        }
        page.table(rows, "Metric", "Type", "Description");
    }

    private List<List<String>> alerts() throws IOException {
        JsonNode file = new YAMLMapper().readTree(repository.resolve(ALERTS).toFile());
        return file.get("groups")
                .valueStream()
                .flatMap(group -> group.get("rules").valueStream())
                .map(rule -> {
                    // Convert the runbook URL to a relative link, so that DocumentationTest
                    // verifies that its target exists.
                    String guide = rule.requiredAt("/annotations/runbook_url")
                            .asString()
                            .replaceFirst(".*/docs/", "../");
                    return List.of(
                            "[%s](%s)".formatted(rule.get("alert").asString(), guide),
                            rule.requiredAt("/labels/severity").asString(),
                            rule.required("for").asString(),
                            rule.requiredAt("/annotations/summary").asString());
                })
                .toList();
    }
}
