package registry.cli.health;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.client.FastJsonParser;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.Color;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;

/**
 * The {@code status}, {@code why} and {@code checks history} commands, which Consul does not have.
 */
public final class HealthCommands {
    private static final String SUMMARY_PATH = "/v1/health/summary";
    private static final String HISTORY_PATH = "/v1/health/history";
    private static final String WHY_ERROR = "Error querying service health";

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);

    // Exit codes of "status" and "why", as defined for Nagios and Icinga plugins.
    private static final int WARNING = 1;
    private static final int CRITICAL = 2;
    private static final int UNKNOWN = 3;

    private HealthCommands() {}

    /** Prints the health summary and exits with a Nagios-compatible exit code. */
    public static void status(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error querying cluster health";
        JsonNode summary;
        try {
            Response response =
                    agent.send(
                            errorPrefix,
                            "GET",
                            SUMMARY_PATH,
                            new UrlQuery(),
                            new byte[0],
                            STATUS_TIMEOUT);
            summary = FastJsonParser.read(agent.requireOk(errorPrefix, response).body());
        } catch (CommandException e) {
            throw new CommandException(e.text(), UNKNOWN);
        }
        if (flags.isJson()) {
            terminal.printJson(summary);
        } else {
            printColored(
                    new HealthFormatter(ZonedDateTime.now()).lines(summary),
                    summary,
                    summary.path("State").asText(),
                    terminal);
        }
        exitWith(summary.path("State").asText());
    }

    /**
     * Prints the lines of a report. If a line starts with the message of a problem, that message is
     * colored according to the problem's state.
     *
     * @param overallState the state that determines the color of the first line, unless that line
     *     describes a problem
     */
    private static void printColored(
            List<String> lines, JsonNode summary, String overallState, Terminal terminal) {
        for (int i = 0; i < lines.size(); i++) {
            String line = lines.get(i);
            Optional<JsonNode> problem =
                    summary.path("Problems")
                            .valueStream()
                            .filter(each -> line.startsWith(each.path("Message").asText()))
                            .findFirst();
            if (problem.isPresent()) {
                int length = problem.get().path("Message").asText().length();
                terminal.printHighlighted(
                        line, 0, length, Color.ofState(problem.get().path("State").asText()));
            } else if (i == 0) {
                terminal.printHighlighted(line, 0, line.length(), Color.ofState(overallState));
            } else {
                terminal.println(line);
            }
        }
    }

    /**
     * Throws a {@code CommandException} with the Nagios exit code for the given state. Returns
     * normally if the state is healthy.
     */
    private static void exitWith(String state) {
        int code =
                switch (state) {
                    case "healthy" -> 0;
                    case "degraded", "maintenance", "flapping" -> WARNING;
                    case "down" -> CRITICAL;
                    default -> UNKNOWN;
                };
        if (code != 0) {
            throw new CommandException("", code);
        }
    }

    /**
     * Explains the health of a service. Without an argument, this is the same as {@link #status}.
     */
    public static void why(Flags flags, Terminal terminal, AgentConnection agent) {
        String service = flags.argument();
        if (service.isEmpty()) {
            status(flags, terminal, agent);
            return;
        }
        ServiceDiagnosis diagnosis;
        try {
            diagnosis = diagnose(service, agent);
        } catch (CommandException e) {
            throw new CommandException(e.text(), UNKNOWN);
        }
        JsonNode summary = diagnosis.summary();
        boolean hasLeader = summary.path("Leader").asBoolean();
        if (!hasLeader) {
            terminal.printError(
                    summary.path("Message").asText() + "\n" + HealthFormatter.LAST_KNOWN_STATE);
        }
        if (flags.isJson()) {
            terminal.printJson(diagnosis.toJson());
        } else {
            printColored(diagnosis.lines(), summary, diagnosis.state(), terminal);
        }
        exitWith(hasLeader ? diagnosis.state() : "down");
    }

    private static ServiceDiagnosis diagnose(String service, AgentConnection agent) {
        JsonNode summary =
                agent.getJson(WHY_ERROR, SUMMARY_PATH, new UrlQuery().add("service", service));
        JsonNode allChanges = getOrEmpty(agent, HISTORY_PATH, new UrlQuery().add("limit", "1000"));
        JsonNode changes =
                getOrEmpty(
                        agent,
                        HISTORY_PATH,
                        new UrlQuery().add("limit", "1000").add("service", service));
        List<JsonNode> reports = new ArrayList<>();
        var recurse = new UrlQuery().add("recurse", "");
        for (JsonNode key : getOrEmpty(agent, "/v1/kv/registry-haproxy/", recurse)) {
            try {
                if (key.has("Session")) {
                    reports.add(Json.tree(KvCommands.value(key)));
                }
            } catch (UncheckedIOException notAReport) {
                // Other clients may have written keys under this prefix, so ignore values that are
                // not JSON.
            }
        }
        var formatter = new HealthFormatter(ZonedDateTime.now());
        return new ServiceDiagnosis(service, summary, changes, allChanges, reports, formatter);
    }

    /** Performs a stale read of optional data. Returns an empty array unless the status is 200. */
    private static JsonNode getOrEmpty(AgentConnection agent, String path, UrlQuery query) {
        Response response = agent.send(WHY_ERROR, "GET", path, query.add("stale", ""), new byte[0]);
        return response.status() == 200
                ? Json.tree(response.body())
                : Json.mapper().createArrayNode();
    }

    /** Prints the status changes of a check, oldest first. */
    public static void history(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().size() != 1) {
            throw CommandException.usageError("A single check ID must be specified.");
        }
        String id = flags.argument();
        String errorPrefix = "Error reading the history of check \"%s\"".formatted(id);
        var query = new UrlQuery().add("check", id).addIfNotEmpty("node", flags.get("node"));
        List<JsonNode> changes =
                agent.getJson(errorPrefix, HISTORY_PATH, query).valueStream().toList().reversed();
        if (flags.isJson()) {
            terminal.printJson(changes);
        } else if (changes.isEmpty()) {
            terminal.printError("No status changes are recorded for check \"%s\".".formatted(id));
        } else {
            var columns = List.of("Time", "Node", "From", "To", "Output");
            var table = new TextTable(2).row(columns);
            for (JsonNode change : changes) {
                table.row(columns.stream().map(column -> cell(change, column)).toList());
            }
            terminal.println(table.text());
        }
    }

    private static String cell(JsonNode change, String column) {
        String text = change.path(column).asText();
        return text.isEmpty() && !column.equals("Output") ? "-" : text;
    }
}
