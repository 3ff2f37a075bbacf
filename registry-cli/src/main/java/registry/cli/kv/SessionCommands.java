package registry.cli.kv;

import static registry.cli.client.AgentConnection.decode;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import registry.api.KvPair;
import registry.api.Session;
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
        agent.show("Error listing sessions", "/v1/session/list", Session[].class, sessions -> {
            var query = new UrlQuery().add("recurse", "").add("locked", "");
            Map<String, List<String>> held = new HashMap<>();
            for (KvPair pair : decode(KvCommands.find(agent, "", query), KvPair[].class)) {
                KvCommands.holder(pair)
                        .ifPresent(id ->
                                held.computeIfAbsent(id, _ -> new ArrayList<>()).add(pair.key()));
            }
            var table = new TextTable(2).row("ID", "Name", "Node", "TTL", "Holds");
            for (Session session : sessions) {
                String id = session.id();
                table.row(
                        id,
                        session.name(),
                        session.node(),
                        session.ttl(),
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
        String errorPrefix = "Error destroying the session";
        // The API also reports success for an unknown session, but denies the request for one that ACLs hide.
        boolean isUnknown = agent.getJson(errorPrefix, UrlQuery.path("/v1/session/info/", id))
                .isEmpty();
        agent.call(errorPrefix, "PUT", UrlQuery.path("/v1/session/destroy/", id), new UrlQuery());
        if (isUnknown) {
            terminal.printError("Warning: session \"%s\" does not exist".formatted(id));
        } else {
            terminal.println("Session destroyed: " + id);
        }
    }
}
