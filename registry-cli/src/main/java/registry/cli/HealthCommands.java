package registry.cli;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.List;
import registry.api.cli.Flags;
import registry.api.client.RegistryClient.Answer;
import registry.api.client.UrlQuery;
import registry.api.json.Json;

/** Commands that say what is wrong, since when and why. Consul has none of them. */
final class HealthCommands {
    private static final String SUMMARY = "/v1/health/summary";
    private static final String HISTORY = "/v1/health/history";
    private static final String WHY_FAILED = "Error asking for the health of the service";

    /** An agent that takes longer does not answer. */
    private static final Duration PATIENCE = Duration.ofSeconds(5);

    /** As plugins of Nagios and Icinga end. */
    private static final int WARNING = 1;

    private static final int CRITICAL = 2;
    private static final int UNKNOWN = 3;

    private HealthCommands() {}

    /** How the cluster is, with an exit code for monitoring. */
    static void status(Flags flags, Terminal terminal, AgentConnection agent) {
        String trouble = "Error asking for the state of the cluster";
        JsonNode judgement;
        try {
            Answer answer =
                    agent.send(trouble, "GET", SUMMARY, new UrlQuery(), new byte[0], PATIENCE);
            judgement = PlainJson.read(agent.ok(trouble, answer).body());
        } catch (Failure e) {
            throw new Failure(e.text(), UNKNOWN);
        }
        if (flags.isJson()) {
            terminal.sayJson(judgement);
        } else {
            new HealthText(ZonedDateTime.now()).lines(judgement).forEach(terminal::say);
        }
        int code =
                switch (judgement.path("State").asText()) {
                    case "healthy" -> 0;
                    case "degraded", "maintenance", "flapping" -> WARNING;
                    case "down" -> CRITICAL;
                    default -> UNKNOWN;
                };
        if (code != 0) {
            throw new Failure("", code);
        }
    }

    /** Which instances of a service are out. */
    static void why(Flags flags, Terminal terminal, AgentConnection agent) {
        String service = flags.argument();
        if (service.isEmpty()) {
            status(flags, terminal, agent);
            return;
        }
        JsonNode judgement =
                agent.getJson(WHY_FAILED, SUMMARY, new UrlQuery().add("service", service));
        if (!judgement.path("Leader").asBoolean()) {
            terminal.complain(
                    judgement.path("Message").asText() + "\nThis is the last known state:");
        }
        JsonNode all = optional(agent, HISTORY, new UrlQuery().add("limit", "1000"));
        JsonNode changes =
                optional(
                        agent,
                        HISTORY,
                        new UrlQuery().add("limit", "1000").add("service", service));
        List<JsonNode> reports = new ArrayList<>();
        var below = new UrlQuery().add("recurse", "");
        for (JsonNode key : optional(agent, "/v1/kv/registry-haproxy/", below)) {
            try {
                if (key.has("Session")) {
                    reports.add(Json.tree(KvCommands.value(key)));
                }
            } catch (UncheckedIOException notWrittenByACompanion) {
                // Nothing is known of it.
            }
        }
        var text = new HealthText(ZonedDateTime.now());
        new Diagnosis(service, judgement, changes, all, reports, text)
                .lines()
                .forEach(terminal::say);
    }

    /** What the token may not see is missing in the answer. */
    private static JsonNode optional(AgentConnection agent, String path, UrlQuery query) {
        Answer answer = agent.send(WHY_FAILED, "GET", path, query.add("stale", ""), new byte[0]);
        return answer.status() == 200 ? Json.tree(answer.body()) : Json.mapper().createArrayNode();
    }

    /** When a check changed, and why. */
    static void history(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().size() != 1) {
            throw Failure.misuse("A single check ID must be specified.");
        }
        String id = flags.argument();
        String trouble = "Error reading the history of check \"%s\"".formatted(id);
        var query = new UrlQuery().add("check", id).addGiven("node", flags.get("node"));
        List<JsonNode> changes =
                agent.getJson(trouble, HISTORY, query).valueStream().toList().reversed();
        if (flags.isJson()) {
            terminal.sayJson(changes);
        } else if (changes.isEmpty()) {
            terminal.complain("No change of check \"%s\" is known.".formatted(id));
        } else {
            var columns = List.of("Time", "Node", "From", "To", "Output");
            var table = new TextTable(2).row(columns);
            for (JsonNode change : changes) {
                table.row(columns.stream().map(column -> cell(change, column)).toList());
            }
            terminal.say(table.text());
        }
    }

    private static String cell(JsonNode change, String column) {
        String text = change.path(column).asText();
        return text.isEmpty() && !column.equals("Output") ? "-" : text;
    }
}
