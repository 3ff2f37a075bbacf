package registry.cli.cluster;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;

/** The {@code registry operator} subcommands. */
public final class OperatorCommands {
    static final String AUTOPILOT = "/v1/operator/autopilot/configuration";
    static final String AUTOPILOT_STATE = "/v1/operator/autopilot/state";
    private static final String REMOVE_FAILED = "Error removing peer";

    private OperatorCommands() {}

    public static void autopilotConfig(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Error querying Autopilot configuration",
                AUTOPILOT,
                config -> {
                    for (String name :
                            List.of(
                                    "CleanupDeadServers",
                                    "LastContactThreshold",
                                    "MaxTrailingLogs",
                                    "MinQuorum",
                                    "ServerStabilizationTime",
                                    "RedundancyZoneTag",
                                    "DisableUpgradeMigration",
                                    "UpgradeVersionTag")) {
                        JsonNode value = config.path(name);
                        boolean quoted = name.endsWith("Tag");
                        terminal.println(name + " = " + (quoted ? value : value.asText()));
                    }
                });
    }

    /** Updates the Autopilot settings given by flags and preserves the others. */
    public static void changeAutopilot(Flags flags, Terminal terminal, AgentConnection agent) {
        var config =
                (ObjectNode) agent.getJson("Error querying Autopilot configuration", AUTOPILOT);
        for (String flag : flags.given().keySet()) {
            String field = fieldName(flag);
            switch (config.path(field).getNodeType()) {
                case BOOLEAN -> config.put(field, flags.isOn(flag));
                case NUMBER -> config.put(field, flags.number(flag, 0, 0));
                case STRING -> config.put(field, flags.get(flag));
                default -> {} // The flag is not an Autopilot setting, for example -http-addr.
            }
        }
        var urlQuery = new UrlQuery().add("cas", config.path("ModifyIndex").asText());
        if (!agent.call(
                        "Error setting Autopilot configuration",
                        "PUT",
                        AUTOPILOT,
                        urlQuery,
                        Json.write(config))
                .text()
                .contains("true")) {
            terminal.println("Configuration could not be atomically updated, please try again");
            throw new CommandException("");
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
        agent.show(
                "Error querying Autopilot state",
                AUTOPILOT_STATE,
                state -> {
                    printFields(
                            terminal,
                            "%-30s%s",
                            state,
                            "Healthy",
                            "Failure Tolerance",
                            "Optimistic Failure Tolerance",
                            "Leader");
                    terminal.println("Voters:");
                    state.path("Voters").forEach(voter -> terminal.println("   " + voter.asText()));
                    terminal.println("Servers:");
                    for (JsonNode server : state.path("Servers")) {
                        terminal.println("   " + server.path("ID").asText());
                        printFields(
                                terminal,
                                "      %-16s%s",
                                server,
                                "Name",
                                "Address",
                                "Version",
                                "Status",
                                "Node Type",
                                "Node Status",
                                "Healthy",
                                "Last Contact",
                                "Last Term",
                                "Last Index");
                    }
                });
    }

    /**
     * Prints one line per label. Each value is read from the JSON field whose name is the label
     * with its spaces removed.
     */
    private static void printFields(
            Terminal terminal, String format, JsonNode object, String... labels) {
        for (String label : labels) {
            terminal.println(
                    format.formatted(label + ":", object.path(label.replace(" ", "")).asText()));
        }
    }

    public static void listPeers(Flags flags, Terminal terminal, AgentConnection agent) {
        JsonNode configuration =
                agent.getJson(
                        "Error getting peers: Failed to retrieve raft configuration",
                        "/v1/operator/raft/configuration");
        // The Autopilot state provides each server's log index. This request fails if there is no
        // leader, in which case the table is printed without indexes.
        Response response =
                agent.send(
                        "Error getting peers", "GET", AUTOPILOT_STATE, new UrlQuery(), new byte[0]);
        JsonNode state =
                response.status() == 200
                        ? Json.tree(response.body())
                        : Json.mapper().createObjectNode();
        if (flags.isJson()) {
            terminal.printJson(configuration);
            return;
        }
        long leader = lastIndex(state, state.path("Leader").asText());
        var textTable =
                new TextTable(2)
                        .row(
                                "Node", "ID",
                                "Address", "State",
                                "Voter", "RaftProtocol",
                                "Commit Index", "Trails Leader By");
        for (JsonNode server : configuration.path("Servers")) {
            long index = lastIndex(state, server.path("ID").asText());
            boolean known = index > 0 && leader > 0;
            boolean isLeader = server.path("Leader").asBoolean();
            long behind = Math.max(0, leader - index);
            textTable.row(
                    server.path("Node").asText(),
                    server.path("ID").asText(),
                    server.path("Address").asText(),
                    isLeader ? "leader" : "follower",
                    server.path("Voter").asText(),
                    server.path("ProtocolVersion").asText(),
                    known ? Long.toString(index) : "-",
                    !known || isLeader ? "-" : behind == 1 ? "1 commit" : behind + " commits");
        }
        terminal.println(textTable.text());
    }

    private static long lastIndex(JsonNode state, String id) {
        return state.path("Servers").path(id).path("LastIndex").asLong();
    }

    public static void removeRaftPeer(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.get("address").isEmpty() && flags.get("id").isEmpty()) {
            throw new CommandException(
                    REMOVE_FAILED + ": an address or id is required for the peer to remove");
        }
        if (!flags.get("address").isEmpty() && !flags.get("id").isEmpty()) {
            throw new CommandException(REMOVE_FAILED + ": cannot give both an address and id");
        }
        String selector = flags.get("id").isEmpty() ? "address" : "id";
        agent.call(
                REMOVE_FAILED,
                "DELETE",
                "/v1/operator/raft/peer",
                new UrlQuery().add(selector, flags.get(selector)));
        terminal.println("Removed peer with %s \"%s\"".formatted(selector, flags.get(selector)));
    }

    public static void transferLeader(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error transferring leadership";
        var urlQuery = new UrlQuery().addIfNotEmpty("id", flags.get("id"));
        agent.call(errorPrefix, "POST", "/v1/operator/raft/transfer-leader", urlQuery);
        terminal.println("Success");
    }

    public static void usage(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Error fetching usage",
                "/v1/operator/usage#/Usage",
                usage -> {
                    var textTable =
                            new TextTable(2)
                                    .row("Datacenter", "Nodes", "Services", "Service instances");
                    usage.forEachEntry((datacenter, counts) ->
                            textTable.row(
                                    datacenter,
                                    counts.path("Nodes").asText(),
                                    counts.path("Services").asText(),
                                    counts.path("ServiceInstances").asText()));
                    terminal.println(textTable.text());
                });
    }
}
