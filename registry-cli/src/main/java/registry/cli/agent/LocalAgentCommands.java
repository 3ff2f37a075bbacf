package registry.cli.agent;

import static registry.cli.client.AgentConnection.decode;

import java.io.FilterOutputStream;
import java.util.Map;
import java.util.Optional;
import registry.api.HealthCheck;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.StopSignals;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;

/** The {@code info}, {@code reload}, {@code monitor} and {@code maint} commands, which act on a single agent. */
public final class LocalAgentCommands {
    private LocalAgentCommands() {}

    public static void info(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show("Error querying agent", "/v1/agent/self", "/Stats", JsonNode.class, self -> {
            self.at("/Stats")
                    .propertyStream()
                    .sorted(Map.Entry.comparingByKey())
                    .forEach(section -> {
                        terminal.println(section.getKey() + ":");
                        section.getValue()
                                .propertyStream()
                                .map(stat ->
                                        stat.getKey() + " = " + stat.getValue().asString(""))
                                .sorted()
                                .forEach(line -> terminal.println("\t" + line));
                    });
        });
    }

    public static void reload(Flags flags, Terminal terminal, AgentConnection agent) {
        Optional<String> restartKeys = agent.call("Error reloading", "PUT", "/v1/agent/reload", new UrlQuery())
                .header("X-Registry-Restart-Required");
        terminal.println("Configuration reload triggered");
        restartKeys.ifPresent(keys -> terminal.printError(
                "Changes to these keys take effect only after a restart: " + keys.replace(",", ", ")));
    }

    public static void monitor(Flags flags, Terminal terminal, AgentConnection agent) {
        var urlQuery = new UrlQuery()
                .add("loglevel", flags.nonEmpty("log-level", "INFO"))
                .addIf(flags.isOn("log-json"), "logjson", "");
        var out = new FilterOutputStream(terminal.out()) {
            @Override
            public void write(byte[] bytes, int offset, int length) {
                terminal.out().write(bytes, offset, length);
                if (terminal.out().checkError()) {
                    // Main reports the failure, unless the reader of a pipe has exited.
                    throw CommandException.silentExit(0);
                }
            }
        };
        StopSignals.exitSuccessfully();
        agent.follow("Error starting monitor", "/v1/agent/monitor", urlQuery, out);
        terminal.printError("The agent closed the log stream. Check whether it is still running.");
    }

    public static void maintain(Flags flags, Terminal terminal, AgentConnection agent) {
        boolean enable = flags.isOn("enable");
        boolean disable = flags.isOn("disable");
        String service = flags.get("service");
        if (enable && disable) {
            throw new CommandException("Only one of -enable or -disable may be provided");
        }
        boolean isListing = !enable && !disable;
        boolean isConfirmed = flags.isGiven("wait") || flags.isGiven("min-passing") || flags.isOn("haproxy");
        if (isConfirmed && isListing) {
            throw CommandException.usageError("-wait, -min-passing and -haproxy require -enable or -disable");
        }
        if (!enable && !isConfirmed && !flags.get("reason").isEmpty()) {
            throw new CommandException("Reason may only be provided with -enable");
        }
        if (isListing && !service.isEmpty()) {
            throw new CommandException("Service requires either -enable or -disable");
        }
        if (isListing) {
            printMaintenance(flags, terminal, agent);
            return;
        }
        String target = service.isEmpty() ? "node" : "service";
        String errorPrefix = "Error %s %s maintenance".formatted(enable ? "enabling" : "disabling", target);
        if (isConfirmed) {
            new ConfirmedMaintenance(flags, terminal, agent, errorPrefix).run();
        } else {
            agent.call(
                    errorPrefix,
                    "PUT",
                    service.isEmpty()
                            ? "/v1/agent/maintenance"
                            : UrlQuery.path("/v1/agent/service/maintenance/", service),
                    new UrlQuery().add("enable", String.valueOf(enable)).addIfNotEmpty("reason", flags.get("reason")));
        }
        String state = enable ? "enabled" : "disabled";
        terminal.println(
                service.isEmpty()
                        ? "Node maintenance is now " + state
                        : "Service maintenance is now %s for \"%s\"".formatted(state, service));
        if (enable && !isConfirmed) {
            warnOfEarlierReason(service, flags.get("reason"), terminal, agent);
        }
    }

    /** The agent ignores a request to enable maintenance that is already enabled, as Consul does. */
    private static void warnOfEarlierReason(String service, String reason, Terminal terminal, AgentConnection agent) {
        String id = service.isEmpty() ? HealthCheck.NODE_MAINTENANCE : HealthCheck.SERVICE_MAINTENANCE_PREFIX + service;
        agent.getForHint("/v1/agent/checks", JsonNode.class).stream()
                .flatMap(JsonNode::propertyStream)
                .filter(check -> check.getKey().equalsIgnoreCase(id))
                .map(check -> check.getValue().path("Notes").asString(""))
                .filter(notes -> !notes.equals(HealthCheck.maintenanceNotes(service.isEmpty(), reason)))
                .forEach(notes -> terminal.printError(
                        "Warning: Maintenance was already enabled, and the earlier reason stays in effect: " + notes));
    }

    private static void printMaintenance(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error querying Consul agent";
        if (flags.isJson()) {
            terminal.printJson(agent.getJson(errorPrefix, "/v1/agent/checks")
                    .valueStream()
                    .filter(check -> HealthCheck.isMaintenance(
                            decode(check, HealthCheck.class).checkId()))
                    .toList());
            return;
        }
        String node = agent.getJson(errorPrefix, "/v1/agent/self")
                .at("/Config/NodeName")
                .asString("");
        for (JsonNode json : agent.getJson(errorPrefix, "/v1/agent/checks")) {
            HealthCheck check = decode(json, HealthCheck.class);
            String id = check.checkId();
            String reason = check.notes();
            if (id.equals(HealthCheck.NODE_MAINTENANCE)) {
                terminal.println("Node:\n  Name:   %s\n  Reason: %s\n".formatted(node, reason));
            } else if (id.startsWith(HealthCheck.SERVICE_MAINTENANCE_PREFIX)) {
                terminal.println("Service:\n  ID:     %s\n  Reason: %s\n".formatted(check.serviceId(), reason));
            }
        }
    }
}
