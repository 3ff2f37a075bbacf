package registry.cli.health;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.cli.terminal.Terminal;

/**
 * Builds the output of {@code registry why}. The output has three parts: the problems of one
 * service in the format of {@code registry status}, related recent changes, and the status of the
 * service in each HAProxy.
 *
 * @param service the name of the service
 * @param summary the response of {@code /v1/health/summary?service=NAME}
 * @param serviceChanges the health history of the service, newest first
 * @param allChanges the health history of all nodes, newest first
 * @param reports the current status reports of registry-haproxy
 */
record ServiceDiagnosis(
        String service,
        JsonNode summary,
        JsonNode serviceChanges,
        JsonNode allChanges,
        List<JsonNode> reports,
        HealthFormatter formatter) {
    private static final int MAX_EARLIER_CHANGES = 3;
    private static final Duration EARLIER_CHANGES_WINDOW = Duration.ofMinutes(10);

    List<String> lines() {
        var lines = new ArrayList<String>();
        relevantProblems().forEach(problem -> lines.addAll(formatter.problem(problem)));
        JsonNode serviceProblem = serviceProblem();
        JsonNode causes = serviceProblem.path("Causes");
        if (serviceProblem.isMissingNode()) {
            lines.addFirst(service + ": " + noInstancesMessage());
        }
        if (!causes.isEmpty()) {
            lines.addAll(earlierChanges(causes.get(0)));
        } else if (!serviceProblem.isMissingNode() && !serviceChanges.isEmpty()) {
            lines.add("  last change: " + formatter.change(serviceChanges.get(0)));
        }
        for (JsonNode report : reports) {
            backend(report)
                    .ifPresent(
                            backend -> lines.add("  " + HealthFormatter.haproxy(report, backend)));
        }
        return lines.stream().map(line -> Terminal.printable(line, "")).toList();
    }

    /**
     * Returns the state of the service, using the state names of the health summary. A service
     * without instances is {@code down} if it appears in the health history. It is {@code unknown}
     * if it does not appear there, or if ACLs may be hiding its instances.
     */
    String state() {
        JsonNode problem = serviceProblem();
        if (!problem.isMissingNode()) {
            return problem.path("State").asText();
        }
        return summary.path("Complete").asBoolean() && !serviceChanges.isEmpty()
                ? "down"
                : "unknown";
    }

    /** Returns the output of {@code registry why -format=json}. */
    ObjectNode toJson() {
        ObjectNode json =
                Json.mapper()
                        .createObjectNode()
                        .put("Service", service)
                        .put("State", state())
                        .put("Leader", summary.path("Leader").asBoolean())
                        .put("Complete", summary.path("Complete").asBoolean());
        json.putArray("Problems").addAll(relevantProblems());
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

    /**
     * Returns the service's entry in the summary's {@code Problems} list, which exists even if the
     * service is healthy. Returns Jackson's {@code MissingNode} if the service has no instances.
     */
    private JsonNode serviceProblem() {
        return summary.path("Problems")
                .valueStream()
                .filter(this::isServiceProblem)
                .findFirst()
                .orElse(Json.mapper().missingNode());
    }

    private List<JsonNode> relevantProblems() {
        return summary.path("Problems")
                .valueStream()
                .filter(problem -> isServiceProblem(problem) || isRelevantHaproxyProblem(problem))
                .toList();
    }

    private boolean isServiceProblem(JsonNode problem) {
        return problem.path("Kind").asText().equals("service")
                && problem.path("Name").asText().equalsIgnoreCase(service);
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
                ? "no instances are registered, and the health history has no record of this service"
                : "no instances are registered; last change: "
                        + formatter.change(serviceChanges.get(0));
    }

    /**
     * Returns true for an HAProxy problem that either affects the whole HAProxy instance or lists
     * this service as affected.
     */
    private boolean isRelevantHaproxyProblem(JsonNode problem) {
        JsonNode affected = problem.path("Services");
        return problem.path("Kind").asText().equals("haproxy")
                && (affected.isEmpty()
                        || affected.valueStream()
                                .map(JsonNode::asText)
                                .anyMatch(service::equalsIgnoreCase));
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
                .map(change -> "  earlier change: " + formatter.change(change))
                .toList();
    }
}
