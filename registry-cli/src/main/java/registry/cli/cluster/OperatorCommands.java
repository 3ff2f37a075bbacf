package registry.cli.cluster;

import static registry.cli.client.AgentConnection.decode;
import static registry.cli.client.AgentConnection.wasApplied;

import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import registry.api.AutopilotConfig;
import registry.api.AutopilotState;
import registry.api.OperatorUsage;
import registry.api.RaftConfiguration;
import registry.api.RaftConfiguration.RaftServer;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.util.Plurals;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/** The {@code registry operator} subcommands. */
public final class OperatorCommands {
    static final String AUTOPILOT = "/v1/operator/autopilot/configuration";
    static final String AUTOPILOT_STATE = "/v1/operator/autopilot/state";
    private static final String REMOVE_FAILED = "Error removing peer";

    private OperatorCommands() {}

    public static void autopilotConfig(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show("Error querying Autopilot configuration", AUTOPILOT, AutopilotConfig.class, config -> {
            terminal.println("CleanupDeadServers = " + config.cleanupDeadServers());
            terminal.println("LastContactThreshold = " + GoDuration.format(config.lastContactThreshold()));
            terminal.println("MaxTrailingLogs = " + Long.toUnsignedString(config.maxTrailingLogs()));
            terminal.println("MinQuorum = " + Long.toUnsignedString(config.minQuorum()));
            terminal.println("ServerStabilizationTime = " + GoDuration.format(config.serverStabilizationTime()));
            terminal.println("RedundancyZoneTag = " + new StringNode(config.redundancyZoneTag()));
            terminal.println("DisableUpgradeMigration = " + config.disableUpgradeMigration());
            terminal.println("UpgradeVersionTag = " + new StringNode(config.upgradeVersionTag()));
        });
    }

    /** Updates the Autopilot settings given by flags and preserves the others. */
    public static void changeAutopilot(Flags flags, Terminal terminal, AgentConnection agent) {
        // Reject an empty value, which the agent would read as zero.
        flags.duration("last-contact-threshold", "0s");
        flags.duration("server-stabilization-time", "0s");
        var config = (ObjectNode) agent.getJson("Error querying Autopilot configuration", AUTOPILOT);
        long index = decode(config, AutopilotConfig.class).modifyIndex();
        for (String flag : flags.given().keySet()) {
            String field = fieldName(flag);
            switch (config.path(field).getNodeType()) {
                case BOOLEAN -> config.put(field, flags.isOn(flag));
                case NUMBER -> config.put(field, flags.number(flag, 0, 0));
                case STRING -> config.put(field, flags.get(flag));
                default -> {} // The flag is not an Autopilot setting, for example -http-addr.
            }
        }
        var urlQuery = new UrlQuery().add("cas", Long.toString(index));
        Response response =
                agent.call("Error setting Autopilot configuration", "PUT", AUTOPILOT, urlQuery, Json.write(config));
        if (!wasApplied(response)) {
            terminal.println("Configuration could not be atomically updated, please try again");
            throw CommandException.silentExit(1);
        }
        terminal.println("Configuration updated!");
    }

    /** Returns the configuration field that a flag sets, such as MinQuorum for min-quorum. */
    private static String fieldName(String flag) {
        return Pattern.compile("(?:^|-)(.)")
                .matcher(flag)
                .replaceAll(word -> word.group(1).toUpperCase(Locale.ROOT));
    }

    public static void autopilotState(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show("Error querying Autopilot state", AUTOPILOT_STATE, AutopilotState.class, state -> {
            terminal.println("Healthy:                      " + state.healthy());
            terminal.println("Failure Tolerance:            " + state.failureTolerance());
            terminal.println("Optimistic Failure Tolerance: " + state.optimisticFailureTolerance());
            terminal.println("Leader:                       " + state.leader());
            terminal.println("Voters:");
            state.voters().forEach(voter -> terminal.println("   " + voter));
            terminal.println("Servers:");
            state.servers().values().forEach(server -> print(server, terminal));
        });
    }

    private static void print(AutopilotState.Server server, Terminal terminal) {
        terminal.println("   " + server.id());
        terminal.println("      Name:           " + server.name());
        terminal.println("      Address:        " + server.address());
        terminal.println("      Version:        " + server.version());
        terminal.println("      Status:         " + server.status());
        terminal.println("      Node Type:      " + server.nodeType());
        terminal.println("      Node Status:    " + server.nodeStatus());
        terminal.println("      Healthy:        " + server.healthy());
        terminal.println("      Last Contact:   " + GoDuration.format(server.lastContact()));
        terminal.println("      Last Term:      " + server.lastTerm());
        terminal.println("      Last Index:     " + server.lastIndex());
    }

    public static void listPeers(Flags flags, Terminal terminal, AgentConnection agent) {
        JsonNode configuration = agent.getJson(
                "Error getting peers: Failed to retrieve raft configuration", "/v1/operator/raft/configuration");
        // The Autopilot state provides each server's log index. This request fails if there is no
        // leader, in which case the table is printed without indexes.
        Response response = agent.send("Error getting peers", "GET", AUTOPILOT_STATE, new UrlQuery(), new byte[0]);
        if (flags.isJson()) {
            terminal.printJson(configuration);
            return;
        }
        Optional<AutopilotState> state =
                response.isOk() ? Optional.of(decode(response.body(), AutopilotState.class)) : Optional.empty();
        long leader = state.map(known -> lastIndex(known, known.leader())).orElse(0L);
        var textTable = new TextTable(2)
                .row(
                        "Node", "ID",
                        "Address", "State",
                        "Voter", "RaftProtocol",
                        "Commit Index", "Trails Leader By");
        for (RaftServer server : decode(configuration, RaftConfiguration.class).servers()) {
            long index = state.map(each -> lastIndex(each, server.id())).orElse(0L);
            boolean known = index > 0 && leader > 0;
            boolean isLeader = server.leader();
            long behind = Math.max(0, leader - index);
            textTable.row(
                    server.node(),
                    server.id(),
                    server.address(),
                    isLeader ? "leader" : "follower",
                    String.valueOf(server.voter()),
                    server.protocolVersion(),
                    known ? Long.toString(index) : "-",
                    !known || isLeader ? "-" : Plurals.count(behind, "commit"));
        }
        terminal.println(textTable.text());
    }

    private static long lastIndex(AutopilotState state, String id) {
        AutopilotState.Server server = state.servers().get(id);
        return server == null ? 0 : server.lastIndex();
    }

    public static void removeRaftPeer(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.get("address").isEmpty() && flags.get("id").isEmpty()) {
            throw new CommandException(REMOVE_FAILED + ": an address or id is required for the peer to remove");
        }
        if (!flags.get("address").isEmpty() && !flags.get("id").isEmpty()) {
            throw new CommandException(REMOVE_FAILED + ": cannot give both an address and id");
        }
        String selector = flags.get("id").isEmpty() ? "address" : "id";
        agent.call(
                REMOVE_FAILED, "DELETE", "/v1/operator/raft/peer", new UrlQuery().add(selector, flags.get(selector)));
        terminal.println("Removed peer with %s \"%s\"".formatted(selector, flags.get(selector)));
    }

    public static void transferLeader(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error transferring leadership";
        var urlQuery = new UrlQuery().addIfNotEmpty("id", flags.get("id"));
        agent.call(errorPrefix, "POST", "/v1/operator/raft/transfer-leader", urlQuery);
        terminal.println("Success");
    }

    public static void usage(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show("Error fetching usage", "/v1/operator/usage", "/Usage", OperatorUsage.class, response -> {
            var textTable = new TextTable(2).row("Datacenter", "Nodes", "Services", "Service instances");
            response.usage()
                    .forEach((datacenter, counts) -> textTable.row(
                            datacenter,
                            String.valueOf(counts.nodes()),
                            String.valueOf(counts.services()),
                            String.valueOf(counts.serviceInstances())));
            terminal.println(textTable.text());
        });
    }
}
