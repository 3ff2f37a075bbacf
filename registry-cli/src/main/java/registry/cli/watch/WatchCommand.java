package registry.cli.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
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
    private WatchCommand() {}

    public static void run(Flags flags, Terminal terminal, AgentConnection agent) throws InterruptedException {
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
        StopSignals.exitSuccessfully();
        boolean isHealth = watch.hasType(WatchType.HEALTH);
        // Fail if the agent is unreachable at startup. Later failures are retried. A health watch
        // probes an endpoint that needs no ACL permission.
        JsonNode probe =
                agent.getJson("Error querying Consul agent", isHealth ? "/v1/agent/members" : "/v1/agent/self");
        String datacenter = probe.at("/0/Tags/dc").asString("");
        RegistryClient client = agent.client();
        BiConsumer<IOException, Duration> errorListener =
                (e, retry) -> terminal.printError("Watch errored: type=%s error=\"%s\" retry=%ds"
                        .formatted(watch.type(), AgentConnection.reason(e, client.agent()), retry.toSeconds()));
        boolean hasCommand = !flags.arguments().isEmpty();
        WatchHandler handler =
                hasCommand ? script(flags, terminal, isHealth) : (_, result) -> printAndStop(result, terminal);
        try {
            if (!isHealth) {
                WatchHandler reporting = reportingFailures(handler, flags, terminal);
                new WatchLoop(watch, !hasCommand, client, reporting, errorListener).run();
            } else if (hasCommand) {
                new HealthWatch(watch, client, datacenter, handler, errorListener).run(null, _ -> {});
            } else {
                new HealthWatch(watch, client, datacenter, handler, errorListener).runOnce();
            }
        } catch (IOException e) {
            throw new CommandException(String.valueOf(e.getMessage()));
        }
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

    private static WatchHandler script(Flags flags, Terminal terminal, boolean isHealth) {
        List<String> child = flags.arguments();
        boolean shell = !flags.isGiven("shell") || flags.isOn("shell");
        return new TerminatingHandler(
                shell ? terminal.inShell(String.join(" ", child)) : child,
                isHealth ? HealthWatch.SCRIPT_TIMEOUT : null);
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
