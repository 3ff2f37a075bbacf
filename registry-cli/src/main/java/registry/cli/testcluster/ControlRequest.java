package registry.cli.testcluster;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

/** The JSON body of a control command. An invalid field causes a {@link ControlException}. */
final class ControlRequest {
    private final LocalCluster cluster;
    private final JsonNode body;
    private final Deadline deadline;

    /**
     * Parses a body, which may be empty, and starts the command's timeout.
     *
     * @param fields the fields that the command accepts besides {@code timeout}
     */
    ControlRequest(LocalCluster cluster, byte[] json, Set<String> fields) {
        this.cluster = cluster;
        try {
            body = json.length == 0 ? Json.mapper().createObjectNode() : Json.document(json);
        } catch (IllegalArgumentException e) {
            throw invalid("the request body is not valid JSON: " + e.getMessage());
        }
        if (!body.isObject()) {
            throw invalid("the request body is " + body + ": expected a JSON object");
        }
        for (var field : body.properties()) {
            if (!field.getKey().equals("timeout") && !fields.contains(field.getKey())) {
                throw invalid("unknown field \"%s\": expected %s"
                        .formatted(
                                field.getKey(),
                                fields.isEmpty() ? "timeout" : String.join(", ", fields) + " or timeout"));
            }
        }
        deadline = new Deadline(body.has("timeout") ? timeout() : Deadline.DEFAULT_TIMEOUT);
    }

    private Duration timeout() {
        try {
            return GoDuration.parse(text("timeout"));
        } catch (IllegalArgumentException e) {
            throw mismatch("timeout", body.path("timeout"), "a duration such as \"30s\"");
        }
    }

    Deadline deadline() {
        return deadline;
    }

    String text(String field) {
        if (!body.path(field).isString()) {
            throw mismatch(field, body.path(field), "a string");
        }
        return body.path(field).asString("");
    }

    @Nullable
    TestAgent optionalAgent(String field) {
        return body.has(field) ? cluster.agent(text(field)) : null;
    }

    List<TestAgent> agents() {
        return agents("agents", body.path("agents")).stream().distinct().toList();
    }

    List<List<TestAgent>> groups() {
        JsonNode groups = body.path("groups");
        if (!groups.isArray() || groups.isEmpty()) {
            throw mismatch("groups", groups, "a list of groups, such as [[\"s1\", \"c1\"]]");
        }
        return groups.valueStream().map(group -> agents("a group", group)).toList();
    }

    private List<TestAgent> agents(String location, JsonNode names) {
        if (!names.isArray() || names.isEmpty() || !names.valueStream().allMatch(JsonNode::isString)) {
            throw mismatch(location, names, "a list of agent names, such as [\"s1\"]");
        }
        return names.valueStream().map(name -> cluster.agent(name.asString(""))).toList();
    }

    private static ControlException mismatch(String location, JsonNode value, String expected) {
        return invalid(
                "%s is %s: expected %s".formatted(location, value.isMissingNode() ? "missing" : value, expected));
    }

    private static ControlException invalid(String message) {
        return new ControlException(ControlException.INVALID, message);
    }
}
