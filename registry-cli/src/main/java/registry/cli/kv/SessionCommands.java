package registry.cli.kv;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;

/** The {@code registry session} subcommands, which Consul does not have. */
public final class SessionCommands {
    private SessionCommands() {}

    public static void list(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Error listing sessions",
                "/v1/session/list",
                sessions -> {
                    var query = new UrlQuery().add("recurse", "").add("locked", "");
                    Map<String, List<String>> held = new HashMap<>();
                    for (JsonNode pair : KvCommands.find(agent, "", query)) {
                        held.computeIfAbsent(pair.path("Session").asText(), id -> new ArrayList<>())
                                .add(pair.path("Key").asText());
                    }
                    var table = new TextTable(2).row("ID", "Name", "Node", "TTL", "Holds");
                    for (JsonNode session : sessions) {
                        String id = session.path("ID").asText();
                        table.row(
                                id,
                                session.path("Name").asText(),
                                session.path("Node").asText(),
                                session.path("TTL").asText(),
                                String.join(", ", held.getOrDefault(id, List.of())));
                    }
                    terminal.println(table.text());
                });
    }

    public static void destroy(Flags flags, Terminal terminal, AgentConnection agent) {
        String id = flags.argument();
        if (id.isEmpty()) {
            throw CommandException.usageError("A session ID must be specified.");
        }
        String path = UrlQuery.path("/v1/session/destroy/", id);
        agent.call("Error destroying the session", "PUT", path, new UrlQuery());
        terminal.println("Session destroyed: " + id);
    }
}
