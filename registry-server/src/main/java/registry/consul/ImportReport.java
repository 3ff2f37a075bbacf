package registry.consul;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * A summary of an import from Consul.
 *
 * @param imported the number of imported objects, by kind
 * @param skipped the number of skipped objects, by kind
 * @param warnings a message for each imported object that works differently than in Consul
 */
public record ImportReport(Map<String, Integer> imported, Map<String, Integer> skipped, List<String> warnings) {
    /** Returns the {@link #summary}, followed by a line for each warning. */
    public String text() {
        return warnings.stream().map("\nWarning: "::concat).collect(Collectors.joining("", summary(), ""));
    }

    /**
     * Returns a line that counts the imported objects. If any objects were skipped, a second line counts the skipped
     * objects.
     */
    public String summary() {
        String text = "Imported from Consul: " + list(imported);
        return skipped.isEmpty() ? text : text + "\nSkipped: " + list(skipped);
    }

    static void count(Map<String, Integer> counts, String name) {
        counts.merge(name, 1, Integer::sum);
    }

    private static String list(Map<String, Integer> counts) {
        return counts.isEmpty()
                ? "nothing"
                : counts.entrySet().stream()
                        .map(each -> each.getKey() + ": " + each.getValue())
                        .collect(Collectors.joining(", "));
    }
}
