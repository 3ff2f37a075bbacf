package registry.consul;

import java.util.Map;
import java.util.stream.Collectors;

/**
 * A summary of an import from Consul.
 *
 * @param imported the number of imported objects, by kind
 * @param skipped the number of skipped objects, by kind
 */
public record ImportReport(Map<String, Integer> taken, Map<String, Integer> left) {
    /** Returns one line for the imported objects and, if any were skipped, one line for those. */
    public String text() {
        String text = "Imported from Consul: " + list(taken);
        return left.isEmpty() ? text : text + "\nSkipped: " + list(left);
    }

    static void count(Map<String, Integer> numbers, String name) {
        numbers.merge(name, 1, Integer::sum);
    }

    private static String list(Map<String, Integer> numbers) {
        return numbers.isEmpty()
                ? "nothing"
                : numbers.entrySet().stream()
                        .map(each -> each.getKey() + ": " + each.getValue())
                        .collect(Collectors.joining(", "));
    }
}
