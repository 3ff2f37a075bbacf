package registry.agent.metrics;

import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import registry.common.os.TextFiles;

/** The help texts in {@code metrics.txt}, which are loaded at the first Prometheus scrape. */
final class MetricHelp {
    private static final int NAME_COLUMN = 0;
    private static final int HELP_COLUMN = 3;

    private static final Map<String, String> HELP_BY_NAME = TextFiles.resource(MetricHelp.class, "metrics.txt")
            .lines()
            .filter(line -> !line.startsWith("#") && line.contains("|"))
            .map(line -> line.split("\\|", -1))
            .collect(
                    Collectors.toMap(columns -> columns[NAME_COLUMN].strip(), columns -> columns[HELP_COLUMN].strip()));

    private MetricHelp() {}

    /**
     * Returns the help text of a metric, or empty if the table does not list the metric.
     *
     * @param fullName the name, optionally preceded by the prefix and the host name, both of which can contain dots
     */
    static Optional<String> find(String fullName) {
        for (String name = fullName; ; ) {
            int dot = name.indexOf('.');
            String wildcard = name.substring(0, dot + 1) + "*";
            String help = HELP_BY_NAME.getOrDefault(name, HELP_BY_NAME.get(wildcard));
            if (help != null || dot < 0) {
                return Optional.ofNullable(help);
            }
            name = name.substring(dot + 1);
        }
    }
}
