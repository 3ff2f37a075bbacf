package registry.cli.health;

import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import registry.api.ApiException;
import registry.api.HaproxyReport;
import registry.api.HaproxyReports;
import registry.api.HealthChange;
import registry.api.HealthSummary;
import registry.api.HealthSummary.State;
import registry.api.KvPair;
import registry.api.Node;
import registry.api.NodeInfo;
import registry.api.ServiceEntry;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.cli.SpellingSuggestions;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.limit.DecodingMemory;
import tools.jackson.databind.JsonNode;

/** The {@code status}, {@code why}, {@code dismiss} and {@code checks history} commands, which Consul does not have. */
public final class HealthCommands {
    private static final String SUMMARY_PATH = "/v1/health/summary";
    private static final String HISTORY_PATH = "/v1/health/history";
    private static final String WHY_ERROR = "Error querying health";
    private static final String MAX_NODE_CHANGES = "3";
    private static final String MAX_SEARCHED_CHANGES = "1000";

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(8);

    // Exit codes of "status" and "why", as defined for Nagios and Icinga plugins.
    private static final int WARNING = 1;
    private static final int CRITICAL = 2;
    private static final int UNKNOWN = 3;

    private static final long MAX_REPORT_BYTES = 64 << 20;

    private HealthCommands() {}

    /** Prints the health summary and exits with a Nagios-compatible exit code. */
    public static void status(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error querying cluster health";
        JsonNode json;
        HealthSummary summary;
        try {
            Response response =
                    agent.send(errorPrefix, "GET", SUMMARY_PATH, new UrlQuery(), new byte[0], STATUS_TIMEOUT);
            byte[] body = summaryBody(errorPrefix, response, agent);
            summary = parse(errorPrefix, body, HealthSummary.class);
            json = Json.tree(body);
        } catch (CommandException e) {
            throw new CommandException(e.text(), UNKNOWN);
        }
        if (flags.isJson()) {
            terminal.printJson(json);
        } else {
            formatter(flags).lines(summary).forEach(line -> line.print(terminal));
        }
        agent.warnIfNeedsToken(summary);
        exitWith(summary.state());
    }

    private static HealthFormatter formatter(Flags flags) {
        return new HealthFormatter(
                ZonedDateTime.now(ZoneId.systemDefault()), flags.get("http-addr"), flags.get("datacenter"));
    }

    private static byte[] summaryBody(String errorPrefix, Response response, AgentConnection agent) {
        if (response.status() == 404) {
            throw new CommandException("""
                    %s: the agent at %s is probably Consul, because it responded to %s with status 404.
                    If you have migrated that host, Consul is serving outdated data. See "Repair a host \
                    on which Consul was reinstalled" in docs/guides/migrated-hosts.md.\
                    """.formatted(errorPrefix, agent.client().agent(), SUMMARY_PATH));
        }
        return agent.requireOk(errorPrefix, response).body();
    }

    private static <T> T parse(String errorPrefix, byte[] body, Class<T> type) {
        try {
            return Json.read(body, type);
        } catch (UncheckedIOException e) {
            throw new CommandException(errorPrefix + ": " + e.getMessage());
        }
    }

    /**
     * Throws a {@code CommandException} with the Nagios exit code for the given state. Returns normally if the state is
     * healthy.
     */
    private static void exitWith(State state) {
        int code = switch (state) {
            case HEALTHY -> 0;
            case DEGRADED, MAINTENANCE, FLAPPING -> WARNING;
            case DOWN -> CRITICAL;
            case UNKNOWN -> UNKNOWN;
        };
        if (code != 0) {
            throw CommandException.silentExit(code);
        }
    }

    /** Explains the health of a service or node. Without a name, this is the same as {@link #status}. */
    public static void why(Flags flags, Terminal terminal, AgentConnection agent) {
        boolean isNode = !flags.get("node").isEmpty();
        if (isNode && !flags.arguments().isEmpty()) {
            throw CommandException.usageError("Specify either NAME or -node, not both.");
        }
        String name = isNode ? flags.get("node") : flags.argument();
        if (name.isEmpty()) {
            status(flags, terminal, agent);
            return;
        }
        State state;
        try {
            state = explain(name, isNode, flags, terminal, agent);
        } catch (CommandException e) {
            throw new CommandException(e.text(), UNKNOWN);
        }
        exitWith(state);
    }

    /** Prints the diagnosis, and returns the state that determines the exit code. */
    private static State explain(String name, boolean isNode, Flags flags, Terminal terminal, AgentConnection agent) {
        var query = new UrlQuery().addIf(!isNode, "service", name);
        Response response = agent.send(WHY_ERROR, "GET", SUMMARY_PATH, query, new byte[0]);
        HealthSummary summary = parse(WHY_ERROR, summaryBody(WHY_ERROR, response, agent), HealthSummary.class);
        HealthFormatter formatter = formatter(flags);
        boolean hasLeader = summary.leader();
        if (!hasLeader) {
            formatter.leaderlessWarning(summary).forEach(line -> terminal.printError(line.text()));
        }
        Lookup lookup = lookUp(name, isNode, summary, formatter, agent);
        Diagnosis diagnosis = lookup.diagnosis();
        boolean isHidden = agent.needsToken(summary) && !diagnosis.state().isWorseThan(State.UNKNOWN);
        State state = isHidden ? State.UNKNOWN : diagnosis.state();
        if (flags.isJson()) {
            terminal.printJson(diagnosis
                    .toJson()
                    .put("State", state.jsonValue())
                    .put("Leader", hasLeader)
                    .put("Complete", summary.complete()));
        } else if (isHidden || !lookup.error().isEmpty()) {
            String reason = isHidden ? "no problem is visible" : "failed to look up the node: " + lookup.error();
            new Line(state, "The health of " + name + " is unknown", ": " + reason).print(terminal);
        } else {
            diagnosis.lines().forEach(line -> line.print(terminal));
        }
        agent.warnIfNeedsToken(summary);
        if (!lookup.isFound()) {
            similarName(name, isNode, summary, agent)
                    .map("Did you mean \"%s\"?"::formatted)
                    .ifPresent(terminal::printError);
        }
        return hasLeader ? state : State.DOWN;
    }

    /**
     * The diagnosis for a name.
     *
     * @param error why it is unknown whether a node has the name, or an empty string
     */
    private record Lookup(Diagnosis diagnosis, boolean isFound, String error) {}

    /** Looks for a service, and then for a node. An unknown name may still have the history of a former service. */
    private static Lookup lookUp(
            String name, boolean isNode, HealthSummary summary, HealthFormatter formatter, AgentConnection agent) {
        if (!isNode && summary.serviceState(name).isPresent()) {
            return new Lookup(diagnoseService(name, summary, formatter, agent), /* isFound= */ true, "");
        }
        NodeDiagnosis node = diagnoseNode(name, summary, formatter, agent);
        if (node.exists()) {
            return new Lookup(node, /* isFound= */ true, "");
        }
        Diagnosis diagnosis = isNode ? node : diagnoseService(name, summary, formatter, agent);
        return new Lookup(diagnosis, /* isFound= */ false, node.lookupError());
    }

    private static Optional<String> similarName(
            String name, boolean isNode, HealthSummary summary, AgentConnection agent) {
        var names = new ArrayList<String>();
        listOrEmpty(agent, "/v1/catalog/nodes", new UrlQuery(), Node[].class).forEach(node -> names.add(node.node()));
        if (!isNode) {
            find(agent, "/v1/catalog/services", new UrlQuery(), JsonNode.class)
                    .ifPresent(services -> services.propertyNames().forEach(names::add));
            summary.serviceStates().forEach(entry -> names.add(entry.name()));
        }
        return SpellingSuggestions.of(name, names);
    }

    private static NodeDiagnosis diagnoseNode(
            String name, HealthSummary summary, HealthFormatter formatter, AgentConnection agent) {
        String path = UrlQuery.path("/v1/internal/ui/node/", name);
        Response response = agent.send(WHY_ERROR, "GET", path, new UrlQuery().add("stale", ""), new byte[0]);
        NodeInfo node = response.status() == 200 ? parse(WHY_ERROR, response.body(), NodeInfo.class) : null;
        String error = response.status() < 500 ? "" : "status %d (%s)".formatted(response.status(), response.text());
        var query = new UrlQuery().add("limit", MAX_NODE_CHANGES).add("node", name);
        return new NodeDiagnosis(name, summary, node, error, history(agent, query), formatter);
    }

    private static ServiceDiagnosis diagnoseService(
            String service, HealthSummary summary, HealthFormatter formatter, AgentConnection agent) {
        List<HealthChange> allChanges = history(agent, new UrlQuery().add("limit", MAX_SEARCHED_CHANGES));
        var query = new UrlQuery()
                .add("limit", MAX_SEARCHED_CHANGES)
                .add("service", service)
                .add("states", "");
        List<HealthChange> changes = history(agent, query);
        return new ServiceDiagnosis(
                service,
                summary,
                instancesIfSilent(service, agent),
                changes,
                allChanges,
                currentReports(agent),
                formatter);
    }

    /** Reads the instances only if one has a silent check, because the response can be large. */
    private static List<ServiceEntry> instancesIfSilent(String service, AgentConnection agent) {
        String path = UrlQuery.path("/v1/health/service/", service);
        var onlySilent = new UrlQuery().add("filter", SilentInstances.FILTER);
        return listOrEmpty(agent, path, onlySilent, ServiceEntry[].class).isEmpty()
                ? List.of()
                : listOrEmpty(agent, path, new UrlQuery(), ServiceEntry[].class);
    }

    /** Returns the reports of running load balancers, unless the KV prefix is too large to read. */
    private static List<HaproxyReport> currentReports(AgentConnection agent) {
        var query = new UrlQuery().add("recurse", "").add("stale", "");
        List<KvPair> pairs;
        try {
            Response response = agent.send(WHY_ERROR, "GET", "/v1/kv/" + HaproxyReport.KV_PREFIX, query, new byte[0]);
            pairs = response.isOk() ? List.of(DecodingMemory.read(response.body(), KvPair[].class)) : List.of();
        } catch (CommandException | ApiException tooLarge) {
            // The summary has the diagnosis. The reports only add the details of each backend.
            return List.of();
        }
        return HaproxyReports.of(pairs, MAX_REPORT_BYTES).decoded().stream()
                .filter(each -> each.pair().session() != null)
                .map(HaproxyReports.Entry::report)
                .toList();
    }

    private static List<HealthChange> history(AgentConnection agent, UrlQuery query) {
        return listOrEmpty(agent, HISTORY_PATH, query, HealthChange[].class);
    }

    private static <T> List<T> listOrEmpty(AgentConnection agent, String path, UrlQuery query, Class<T[]> type) {
        return find(agent, path, query, type).map(List::of).orElse(List.of());
    }

    /** Performs a stale read of optional data. Returns empty unless the status is 200. */
    private static <T> Optional<T> find(AgentConnection agent, String path, UrlQuery query, Class<T> type) {
        Response response = agent.send(WHY_ERROR, "GET", path, query.add("stale", ""), new byte[0]);
        return response.status() == 200
                ? Optional.ofNullable(parse(WHY_ERROR, response.body(), type))
                : Optional.empty();
    }

    /** Dismisses a problem that the summary marks as dismissible. */
    public static void dismiss(Flags flags, Terminal terminal, AgentConnection agent) {
        String id = flags.argument();
        if (id.isEmpty()) {
            throw CommandException.usageError(
                    "A problem ID must be specified. \"registry status\" shows the IDs of the "
                            + "problems that can be dismissed.");
        }
        agent.call(
                "Error dismissing problem \"%s\"".formatted(id),
                "PUT",
                UrlQuery.path("/v1/health/dismiss/", id),
                new UrlQuery());
        terminal.println("Dismissed problem: " + id);
    }

    /** Prints the status changes of a check, oldest first. */
    public static void history(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().size() != 1) {
            throw CommandException.usageError("A single check ID must be specified.");
        }
        String id = flags.argument();
        String errorPrefix = "Error reading the history of check \"%s\"".formatted(id);
        var query = new UrlQuery().add("check", id).addIfNotEmpty("node", flags.get("node"));
        byte[] body = agent.call(errorPrefix, "GET", HISTORY_PATH, query).body();
        List<HealthChange> changes =
                List.of(parse(errorPrefix, body, HealthChange[].class)).reversed();
        if (flags.isJson()) {
            terminal.printJson(Json.tree(body).valueStream().toList().reversed());
        } else if (changes.isEmpty()) {
            terminal.printError("No status changes are recorded for check \"%s\".".formatted(id));
        } else {
            var table = new TextTable(2).row(List.of("Time", "Node", "From", "To", "Output"));
            for (HealthChange change : changes) {
                table.row(List.of(
                        Json.format(change.time()),
                        orDash(change.node()),
                        orDash(change.from()),
                        orDash(change.to()),
                        change.output()));
            }
            terminal.println(table.text());
        }
    }

    private static String orDash(String text) {
        return text.isEmpty() ? "-" : text;
    }
}
