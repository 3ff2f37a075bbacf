package registry.cli.health;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.json.Json;

/**
 * The state of one service, its recent changes, its status in each HAProxy, and the problems that
 * affect it.
 *
 * @param service the name of the service
 * @param summary the response of {@code /v1/health/summary?service=NAME}
 * @param serviceChanges the health history of the service, including its states, newest first
 * @param allChanges the health history of all nodes, newest first
 * @param reports the current status reports of registry-haproxy
 */
record ServiceDiagnosis(
        String service,
        JsonNode summary,
        JsonNode serviceChanges,
        JsonNode allChanges,
        List<JsonNode> reports,
        HealthFormatter formatter)
        implements Diagnosis {
    private static final int MAX_EARLIER_CHANGES = 3;
    private static final int MAX_STATE_CHANGES = 4;
    private static final Duration EARLIER_CHANGES_WINDOW = Duration.ofMinutes(10);

    /**
     * Returns the service's entry in the summary, or Jackson's {@code MissingNode} if it has none.
     * The summary includes the requested service unless it has neither instances nor a problem.
     */
    static JsonNode entry(JsonNode summary, String service) {
        return summary.path("ServiceStates")
                .valueStream()
                .filter(entry -> entry.path("Name").asText().equalsIgnoreCase(service))
                .findFirst()
                .orElse(Json.mapper().missingNode());
    }

    @Override
    public String state() {
        return entry(summary, service).path("State").asText("unknown");
    }

    @Override
    public List<Line> lines() {
        JsonNode entry = entry(summary, service);
        var lines = new ArrayList<Line>();
        if (entry.isMissingNode()) {
            lines.add(new Line(state(), service, ": " + noInstancesMessage()));
        } else {
            lines.addAll(formatter.describe(entry));
        }
        var otherProblems = new ArrayList<Line>();
        for (JsonNode problem : problems()) {
            if (!problem.path("Title").equals(entry.path("Title"))) {
                otherProblems.add(Line.EMPTY);
                otherProblems.add(formatter.heading(problem));
                otherProblems.addAll(HealthFormatter.advice(problem));
            } else {
                lines.addAll(HealthFormatter.advice(problem));
            }
        }
        changes(entry.path("Causes")).forEach(text -> lines.add(Line.indented(text)));
        for (JsonNode report : reports) {
            backend(report)
                    .ifPresent(backend ->
                            lines.add(Line.indented(HealthFormatter.haproxy(report, backend))));
        }
        lines.addAll(otherProblems);
        return lines;
    }

    /**
     * Returns the changes that may explain a failing check. If no check is failing, returns the
     * last change of an instance, and the last changes of the service's state.
     */
    private List<String> changes(JsonNode causes) {
        if (!causes.isEmpty()) {
            return earlierChanges(causes.get(0));
        }
        return Stream.concat(
                        serviceChanges
                                .valueStream()
                                .filter(change -> !isStateChange(change))
                                .limit(1)
                                .map(change -> "last change: " + formatter.change(change)),
                        serviceChanges
                                .valueStream()
                                .filter(ServiceDiagnosis::isStateChange)
                                .limit(MAX_STATE_CHANGES)
                                .map(change -> "history: " + formatter.change(change)))
                .toList();
    }

    private static boolean isStateChange(JsonNode change) {
        return change.path("CheckID").asText().equals(HealthChange.SERVICE_STATE);
    }

    @Override
    public ObjectNode toJson() {
        ObjectNode json = Json.mapper().createObjectNode().put("Service", service);
        JsonNode entry = entry(summary, service);
        json.set("ServiceState", entry.isMissingNode() ? json.nullNode() : entry);
        json.putArray("Problems").addAll(problems());
        json.set("Changes", serviceChanges);
        ArrayNode haproxies = json.putArray("HAProxy");
        for (JsonNode report : reports) {
            backend(report)
                    .ifPresent(backend ->
                            haproxies
                                    .addObject()
                                    .put("Node", report.path("node").asText())
                                    .put("InSync", report.path("inSync").asBoolean())
                                    .set("Backend", backend));
        }
        return json;
    }

    private List<JsonNode> problems() {
        return summary.path("Problems").valueStream().filter(this::affectsService).toList();
    }

    /** An HAProxy problem that lists no service concerns the HAProxy as a whole. */
    private boolean affectsService(JsonNode problem) {
        JsonNode affected = problem.path("Services");
        return affected.isEmpty()
                ? problem.path("Subject").asText().equals("haproxy")
                : affected.valueStream().map(JsonNode::asText).anyMatch(service::equalsIgnoreCase);
    }

    /**
     * Returns the first backend in an HAProxy status report that belongs to this service, if there
     * is one.
     */
    private Optional<JsonNode> backend(JsonNode report) {
        return report.path("services")
                .valueStream()
                .filter(backend -> backend.path("service").asText().equalsIgnoreCase(service))
                .findFirst();
    }

    private String noInstancesMessage() {
        if (!summary.path("Complete").asBoolean()) {
            return "no instances found; your token may lack permission to read them";
        }
        return serviceChanges.isEmpty()
                ? "no service or node has this name"
                : "no instances are registered";
    }

    /**
     * Returns lines for up to three earlier changes that may explain a failing check. Only changes
     * on the same node in the ten minutes before the failure are considered. Changes to {@code
     * passing} and changes of the failing check itself are omitted.
     */
    private List<String> earlierChanges(JsonNode cause) {
        String since = cause.path("Since").asText("");
        if (since.isEmpty()) {
            return List.of();
        }
        String from = Instant.parse(since).minus(EARLIER_CHANGES_WINDOW).toString();
        String node = cause.path("Node").asText();
        return allChanges
                .valueStream()
                .filter(change -> change.path("Node").asText().equals(node))
                .filter(change -> change.path("Time").asText().compareTo(since) <= 0)
                .filter(change -> change.path("Time").asText().compareTo(from) > 0)
                .filter(change -> !change.path("To").asText().equals(HealthCheck.PASSING))
                .filter(change ->
                        !change.path("CheckID").asText().equals(cause.path("CheckID").asText()))
                .limit(MAX_EARLIER_CHANGES)
                .map(change -> "earlier change: " + formatter.change(change))
                .toList();
    }
}
