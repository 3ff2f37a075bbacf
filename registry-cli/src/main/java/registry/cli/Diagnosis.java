package registry.cli;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import registry.api.HealthCheck;
import registry.api.json.Json;

/**
 * Why a service is not healthy, in a few lines of text. The first ones are those of {@code registry
 * status}.
 *
 * @param service its name
 * @param judgement what {@code /v1/health/summary} answers
 * @param changes the last changes of the service, newest first
 * @param all the last changes on all nodes, newest first
 * @param reports what the companions of HAProxy tell, see docs/haproxy.md
 * @param text has the sentences
 */
record Diagnosis(
        String service,
        JsonNode judgement,
        JsonNode changes,
        JsonNode all,
        List<JsonNode> reports,
        HealthText text) {
    private static final int MOST_BEFORE = 3;
    private static final Duration BEFORE = Duration.ofMinutes(10);

    List<String> lines() {
        var lines = new ArrayList<String>();
        JsonNode finding = Json.mapper().missingNode();
        for (JsonNode each : judgement.path("Problems")) {
            boolean own =
                    each.path("Kind").asText().equals("service")
                            && each.path("Name").asText().equalsIgnoreCase(service);
            finding = own ? each : finding;
            if (own || isOfHaproxy(each)) {
                lines.addAll(text.of(each));
            }
        }
        JsonNode causes = finding.path("Causes");
        if (finding.isMissingNode()) {
            lines.addFirst(service + ": " + noInstance());
        }
        if (!causes.isEmpty()) {
            lines.addAll(justBefore(causes.get(0)));
        } else if (!finding.isMissingNode() && !changes.isEmpty()) {
            lines.add("  last change: " + text.change(changes.get(0)));
        }
        for (JsonNode report : reports) {
            report.path("services")
                    .valueStream()
                    .filter(row -> row.path("service").asText().equalsIgnoreCase(service))
                    .limit(1)
                    .forEach(row -> lines.add("  " + HealthText.haproxy(report, row)));
        }
        return lines.stream().map(line -> Terminal.printable(line, "")).toList();
    }

    private String noInstance() {
        if (!judgement.path("Complete").asBoolean()) {
            return "no instance that your token may see";
        }
        return changes.isEmpty()
                ? "no instance is registered, and none is known to have been"
                : "no instance is registered; last change: " + text.change(changes.get(0));
    }

    /** Whether a finding is about an HAProxy that has the service, and not about other services. */
    private boolean isOfHaproxy(JsonNode finding) {
        String text = finding.path("Message").asText();
        return finding.path("Kind").asText().equals("haproxy")
                && (text.contains(service) || !text.matches(".* (instance of|catalogue:) .*"));
    }

    /** What got worse on the node shortly before. */
    private List<String> justBefore(JsonNode cause) {
        String since = cause.path("Since").asText("");
        if (since.isEmpty()) {
            return List.of();
        }
        String from = Instant.parse(since).minus(BEFORE).toString();
        String node = cause.path("Node").asText();
        return all.valueStream()
                .filter(change -> change.path("Node").asText().equals(node))
                .filter(change -> change.path("Time").asText().compareTo(since) <= 0)
                .filter(change -> change.path("Time").asText().compareTo(from) > 0)
                .filter(change -> !change.path("To").asText().equals(HealthCheck.PASSING))
                .filter(change ->
                        !change.path("CheckID").asText().equals(cause.path("CheckID").asText()))
                .limit(MOST_BEFORE)
                .map(change -> "  before on " + node + ": " + text.change(change))
                .toList();
    }
}
