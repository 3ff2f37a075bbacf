package registry.cli;

import static registry.cli.client.AgentConnection.decode;

import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.Member;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.CommandSpecs;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.TextFiles;
import tools.jackson.databind.JsonNode;

/**
 * The {@code registry completion} command. The script for each shell delegates to {@code registry completion -suggest},
 * so all shells offer the same completions. Service, node and key names are fetched from the agent. These queries use
 * the address, token and TLS settings of the command that the user is typing.
 */
final class CompletionCommand {
    private static final List<String> SHELLS = List.of("bash", "fish", "zsh");

    /** The timeout for queries to the agent. It is short because the shell blocks during completion. */
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(5);

    private final String command;
    private final Flags flags;
    private final AgentConnection agent;

    private CompletionCommand(String command, Flags flags, AgentConnection agent) {
        this.command = command;
        this.flags = flags;
        this.agent = agent;
    }

    static void run(CommandSpecs commands, Flags flags, Terminal terminal) {
        if (flags.isOn("suggest")) {
            List<String> words = flags.arguments().isEmpty() ? List.of("") : flags.arguments();
            suggest(commands, words, /* includesValues= */ true, terminal);
        } else if (SHELLS.contains(flags.argument())) {
            terminal.println(script(flags.argument()).stripTrailing());
        } else {
            throw CommandException.usageError("The shell must be bash, zsh or fish.");
        }
    }

    /**
     * Completes {@code COMP_LINE} up to the cursor at {@code COMP_POINT}, for the {@code complete -C} line that Consul
     * installs. Suggests only commands and flags, because the shell would insert untrusted names without quoting them.
     */
    static void completeLine(CommandSpecs commands, Terminal terminal) {
        String line = terminal.variable("COMP_LINE");
        String cursor = terminal.variable("COMP_POINT");
        if (cursor.matches("[0-9]{1,9}")) {
            line = line.substring(0, Math.min(line.length(), Integer.parseInt(cursor)));
        }
        List<String> words =
                Stream.of(line.stripLeading().split("\\s+", -1)).skip(1).toList();
        if (!words.isEmpty()) {
            suggest(commands, words, /* includesValues= */ false, terminal);
        }
    }

    private static void suggest(CommandSpecs commands, List<String> words, boolean includesValues, Terminal terminal) {
        String current = words.getLast();
        candidates(commands, words.subList(0, words.size() - 1), current, includesValues, terminal).stream()
                .filter(candidate -> candidate.startsWith(current))
                // Omit names that contain control characters, because they cannot be passed to the shell unchanged.
                .filter(candidate -> Terminal.printable(candidate, "").equals(candidate))
                .distinct()
                .sorted()
                .forEach(terminal::println);
    }

    static String script(String shell) {
        return TextFiles.resource(CompletionCommand.class, "completion." + shell);
    }

    /**
     * Returns the completion candidates for the current word, not yet filtered by its prefix. The result is empty if
     * the preceding flags are invalid, or if the candidates come from the agent and the query fails.
     *
     * @param preceding the words between the program name and the current word
     */
    private static List<String> candidates(
            CommandSpecs commands, List<String> preceding, String current, boolean includesValues, Terminal terminal) {
        if (!preceding.isEmpty() && preceding.getFirst().equals("help")) {
            return commands.subcommands(String.join(" ", preceding.subList(1, preceding.size())));
        }
        List<String> path = commands.commandPath(preceding);
        String command = String.join(" ", path);
        List<String> args = preceding.subList(path.size(), preceding.size());
        if (path.isEmpty() || commands.isGroup(command)) {
            return args.isEmpty() ? commands.subcommands(command) : List.of();
        }
        Flags flags = commands.flags(command);
        if (!includesValues) {
            return current.startsWith("-") ? flagNames(flags, current).toList() : List.of();
        }
        try (var agent = new AgentConnection(flags, terminal)) {
            return new CompletionCommand(command, flags, agent)
                    .complete(args, current)
                    .toList();
        } catch (Flags.UsageException | CommandException | UncheckedIOException e) {
            return List.of();
        }
    }

    private Stream<String> complete(List<String> args, String current) {
        String previous = args.isEmpty() ? "" : args.getLast();
        if (previous.startsWith("-") && flags.takesValue(flagName(previous))) {
            flags.parse(args.subList(0, args.size() - 1), Flags.Trailing.ALL);
            return flagValues(flagName(previous), current);
        }
        flags.parse(args, Flags.Trailing.ALL);
        if (!current.startsWith("-")) {
            return flags.arguments().isEmpty() ? firstArguments(current) : Stream.empty();
        }
        int equals = current.indexOf('=');
        if (equals < 0) {
            return flagNames(flags, current);
        }
        String flag = current.substring(0, equals);
        return flagValues(flagName(flag), current.substring(equals + 1)).map(value -> flag + "=" + value);
    }

    private static Stream<String> flagNames(Flags flags, String current) {
        String dashes = current.startsWith("--") ? "--" : "-";
        return flags.names().stream().map(name -> dashes + name);
    }

    private static String flagName(String word) {
        return word.replaceFirst("^--?", "");
    }

    private Stream<String> flagValues(String flag, String prefix) {
        return switch (flag) {
            case "format" ->
                command.equals("snapshot save") ? Stream.of("consul", "registry") : Stream.of("json", "pretty");
            case "service" -> command.equals("maint") ? localServiceIds() : serviceNames();
            case "id" -> command.equals("services deregister") ? localServiceIds() : Stream.empty();
            case "node", "near" -> nodeNames();
            case "key", "prefix" -> keys(prefix);
            default -> Stream.empty();
        };
    }

    private Stream<String> firstArguments(String prefix) {
        return switch (command) {
            case "completion" -> SHELLS.stream();
            case "services list" -> serviceNames();
            case "why" -> Stream.concat(serviceNames(), nodeNames());
            case "dismiss" -> dismissibleProblemIds();
            case "force-leave" -> elements("/v1/agent/members", Member.class).map(Member::name);
            case "kv get", "kv put", "kv delete", "kv export", "lock" -> keys(prefix);
            default -> Stream.empty();
        };
    }

    private Stream<String> serviceNames() {
        return query("/v1/catalog/services", new UrlQuery()).propertyStream().map(Map.Entry::getKey);
    }

    private Stream<String> nodeNames() {
        return elements("/v1/catalog/nodes", Node.class).map(Node::node);
    }

    private Stream<String> dismissibleProblemIds() {
        JsonNode response = query("/v1/health/summary", new UrlQuery());
        if (!response.isObject()) {
            return Stream.of();
        }
        return Json.mapper().convertValue(response, HealthSummary.class).problems().stream()
                .filter(Problem::dismissible)
                .map(Problem::id);
    }

    private Stream<String> localServiceIds() {
        return elements("/v1/agent/services", NodeService.class).map(NodeService::id);
    }

    private <T> Stream<T> elements(String path, Class<T> type) {
        return query(path, new UrlQuery()).valueStream().map(entry -> decode(entry, type));
    }

    /**
     * Returns the keys that start with {@code prefix}. Each key is cut off after the first slash that follows the
     * prefix, like a directory name.
     */
    private Stream<String> keys(String prefix) {
        var parameters = new UrlQuery().add("keys", "").add("separator", "/");
        return query(KvCommands.path(prefix), parameters).valueStream().map(JsonNode::asString);
    }

    /**
     * Sends a GET request and returns the parsed response. Returns Jackson's {@code MissingNode} if the agent responds
     * with an error, or if the command being completed does not connect to an agent.
     */
    private JsonNode query(String path, UrlQuery parameters) {
        if (!flags.names().contains("http-addr")) {
            return Json.mapper().missingNode();
        }
        // A stale read also works while the cluster has no leader.
        Response response = agent.send("", "GET", path, parameters.add("stale", ""), new byte[0], QUERY_TIMEOUT);
        return response.isOk() ? Json.tree(response.body()) : Json.mapper().missingNode();
    }
}
