package registry.cli.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import registry.agent.config.WatchDefinition;
import registry.agent.config.WatchType;
import registry.agent.watch.HealthWatch;
import registry.agent.watch.WatchHandler;
import registry.agent.watch.WatchLoop;
import registry.api.compat.GoBool;
import registry.cli.client.AgentConnection;
import registry.cli.kv.KvCommands;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.StopSignals;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * The {@code registry watch} command, which runs a handler on every change or prints the current state. The behavior
 * follows Consul 1.9.8.
 */
public final class WatchCommand {
    private static final String PROBE_ERROR = "Error querying Consul agent";

    private WatchCommand() {}

    /** Runs the watch. Fails if the agent is unreachable at startup, but retries later failures. */
    public static void run(Flags flags, Terminal terminal, AgentConnection agent) throws InterruptedException {
        WatchDefinition watch = validDefinition(flags);
        StopSignals.exitSuccessfully();
        try {
            if (watch.hasType(WatchType.HEALTH)) {
                watchHealth(watch, flags, terminal, agent);
            } else {
                watchQuery(watch, flags, terminal, agent);
            }
        } catch (IOException e) {
            throw new CommandException(String.valueOf(e.getMessage()));
        }
    }

    private static void watchHealth(WatchDefinition watch, Flags flags, Terminal terminal, AgentConnection agent)
            throws IOException, InterruptedException {
        // Unlike /v1/agent/self, this endpoint needs no ACL permission.
        String datacenter =
                agent.getJson(PROBE_ERROR, "/v1/agent/members").at("/0/Tags/dc").asString("");
        RegistryClient client = agent.client();
        WatchHandler handler = handler(flags, terminal, HealthWatch.SCRIPT_TIMEOUT);
        var health = new HealthWatch(watch, client, datacenter, handler, errorPrinter(watch, client, terminal));
        if (flags.arguments().isEmpty()) {
            health.runOnce();
        } else {
            health.run(null, _ -> {});
        }
    }

    private static void watchQuery(WatchDefinition watch, Flags flags, Terminal terminal, AgentConnection agent)
            throws IOException, InterruptedException {
        agent.getJson(PROBE_ERROR, "/v1/agent/self");
        RegistryClient client = agent.client();
        WatchHandler handler = reportingFailures(handler(flags, terminal, /* scriptTimeout= */ null), flags, terminal);
        boolean pastEvents = flags.arguments().isEmpty();
        new WatchLoop(watch, pastEvents, client, handler, errorPrinter(watch, client, terminal)).run();
    }

    private static WatchDefinition validDefinition(Flags flags) {
        if (flags.get("type").isEmpty()) {
            throw CommandException.usageError("Watch type must be specified");
        }
        var watch = new WatchDefinition(flags.get("type"), parameters(flags));
        Optional<String> validationError = watch.validate();
        if (validationError.isPresent()) {
            throw new CommandException(validationError.get());
        }
        for (String name : List.of("key", "prefix")) {
            KvCommands.requireNormalized(KvCommands.key(flags.get(name)));
        }
        return watch;
    }

    private static ObjectNode parameters(Flags flags) {
        ObjectNode parameters = JsonNodeFactory.instance.objectNode();
        for (String name : List.of("key", "prefix", "service", "state", "datacenter", "name", "filter", "risk-delay")) {
            if (!flags.get(name).isEmpty()) {
                parameters.put(name.replace('-', '_'), flags.get(name));
            }
        }
        if (flags.isGiven("tag")) {
            flags.all("tag").forEach(parameters.putArray("tag")::add);
        }
        if (flags.isOn("stale")) {
            parameters.put("stale", true);
        }
        if (flags.hasValue("passingonly")) {
            Boolean passing = GoBool.parse(flags.get("passingonly"));
            if (passing == null) {
                throw new CommandException("Failed to parse passingonly: \"%s\", expected true or false"
                        .formatted(flags.get("passingonly")));
            }
            parameters.put("passingonly", passing);
        }
        return parameters;
    }

    private static WatchHandler handler(Flags flags, Terminal terminal, @Nullable Duration scriptTimeout) {
        List<String> child = flags.arguments();
        if (child.isEmpty()) {
            return (_, result) -> printAndStop(result, terminal);
        }
        boolean shell = !flags.isGiven("shell") || flags.isOn("shell");
        return new TerminatingHandler(shell ? terminal.inShell(String.join(" ", child)) : child, scriptTimeout);
    }

    private static BiConsumer<IOException, Duration> errorPrinter(
            WatchDefinition watch, RegistryClient client, Terminal terminal) {
        return (e, retry) -> terminal.printError("Watch errored: type=%s error=\"%s\" retry=%ds"
                .formatted(watch.type(), AgentConnection.reason(e, client.agent()), retry.toSeconds()));
    }

    private static WatchHandler reportingFailures(WatchHandler handler, Flags flags, Terminal terminal) {
        return (index, result) -> {
            try {
                return handler.handle(index, result);
            } catch (IOException e) {
                String failed = "Error executing handler: " + e.getMessage();
                if (!flags.isOn("keep-running")) {
                    throw new IOException(failed, e);
                }
                terminal.printError(failed);
                return true;
            }
        };
    }

    private static boolean printAndStop(JsonNode result, Terminal terminal) {
        terminal.printJson(result);
        return false;
    }
}
