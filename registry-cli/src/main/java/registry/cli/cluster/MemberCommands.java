package registry.cli.cluster;

import static registry.cli.client.AgentConnection.decode;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import java.util.stream.Collectors;
import registry.agent.gossip.event.UserEvent;
import registry.api.Member;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.Color;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.net.IpAddresses;
import tools.jackson.databind.JsonNode;

/** The {@code members}, {@code join}, {@code leave}, {@code force-leave}, {@code event} and {@code exec} commands. */
public final class MemberCommands {
    private static final String ALL_SEGMENTS = "_all";
    private static final int EXIT_NO_MATCH = 2;
    private static final List<String> STATUSES = List.of("none", "alive", "leaving", "left", "failed");

    private MemberCommands() {}

    public static void list(Flags flags, Terminal terminal, AgentConnection agent) {
        Pattern status = status(flags.get("status", ".*"));
        String segment = flags.get("segment", ALL_SEGMENTS);
        boolean wan = flags.isOn("wan");
        var urlQuery = new UrlQuery()
                .addIf(wan, "wan", "1")
                .addIfNotEmpty("filter", flags.get("filter"))
                .addIf(!wan || flags.isGiven("segment"), "segment", segment);
        List<Member> found = new ArrayList<>();
        List<JsonNode> foundJson = new ArrayList<>();
        for (JsonNode json : agent.getJson("Error retrieving members", "/v1/agent/members", urlQuery)) {
            Member member = decode(json, Member.class);
            if (status.matcher(status(member)).find()) {
                found.add(member);
                foundJson.add(json);
            }
        }
        if (flags.isJson()) {
            terminal.printJson(foundJson);
        }
        if (found.isEmpty()) {
            agent.warnIfFiltered();
            throw CommandException.silentExit(EXIT_NO_MATCH);
        }
        if (!flags.isJson()) {
            boolean detailed = flags.isOn("detailed");
            List<String> header = detailed
                    ? List.of("Node", "Address", "Status", "Tags")
                    : List.of("Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Segment");
            var textTable = new TextTable(2).row(header);
            found.sort(Comparator.comparing(Member::name));
            found.forEach(member -> textTable.row(cells(member, segment, detailed)));
            printWithColoredStatus(textTable.text().lines().toList(), found, terminal);
        }
    }

    /**
     * Prints the member table with the Status column in color.
     *
     * @param lines the header, followed by one line for each element of {@code members}
     */
    private static void printWithColoredStatus(List<String> lines, List<Member> members, Terminal terminal) {
        terminal.println(lines.getFirst());
        int statusColumn = lines.getFirst().indexOf("Status");
        for (int i = 0; i < members.size(); i++) {
            String line = lines.get(i + 1);
            String status = status(members.get(i));
            int start = line.offsetByCodePoints(0, statusColumn);
            terminal.printHighlighted(line, start, start + status.length(), Color.ofStatus(status));
        }
    }

    private static Pattern status(String filter) {
        try {
            return Pattern.compile(filter);
        } catch (PatternSyntaxException e) {
            String reason = e.getDescription().startsWith("Unclosed group") ? "missing closing )" : e.getDescription();
            throw new CommandException(
                    "Failed to compile status regexp: error parsing regexp: %s: `%s`".formatted(reason, filter));
        }
    }

    private static String status(Member member) {
        int status = member.status();
        return status >= 0 && status < STATUSES.size() ? STATUSES.get(status) : "none";
    }

    private static List<String> cells(Member member, String segment, boolean detailed) {
        var tags = new TreeMap<>(member.tags());
        String role = tags.getOrDefault("role", "");
        if (tags.getOrDefault("segment", "").isEmpty()) {
            tags.put("segment", segment.equals(ALL_SEGMENTS) && role.equals("consul") ? "<all>" : "<default>");
        }
        String address = IpAddresses.withPort(member.addr(), member.port());
        String name = member.name();
        if (detailed) {
            return List.of(
                    name,
                    address,
                    status(member),
                    tags.entrySet().stream()
                            .map(tag -> tag.getKey() + "=" + tag.getValue())
                            .collect(Collectors.joining(",")));
        }
        return List.of(
                name,
                address,
                status(member),
                role.equals("node") ? "client" : "server",
                tags.getOrDefault("build", "").replaceFirst(":.*", ""),
                tags.getOrDefault("vsn", ""),
                tags.getOrDefault("dc", ""),
                tags.getOrDefault("segment", ""));
    }

    public static void join(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().isEmpty()) {
            throw CommandException.usageError("At least one address to join must be specified.");
        }
        // The errors below quote the address, and an auto-join entry may contain credentials.
        if (flags.arguments().stream().anyMatch(address -> address.matches("\\w+=.*"))) {
            throw new CommandException(
                    "Cloud auto-join entries cannot be joined at runtime. Add the entry to retry_join.");
        }
        int joined = 0;
        for (String address : flags.arguments()) {
            try {
                agent.call(
                        "Error joining address '%s'".formatted(address),
                        "PUT",
                        UrlQuery.path("/v1/agent/join/", address),
                        new UrlQuery().addIf(flags.isOn("wan"), "wan", "1"));
                joined++;
            } catch (CommandException e) {
                terminal.printError(e.text());
            }
        }
        if (joined == 0) {
            throw new CommandException("Failed to join any nodes.");
        }
        terminal.println("Successfully joined cluster by contacting %d nodes.".formatted(joined));
    }

    public static void leave(Flags flags, Terminal terminal, AgentConnection agent) {
        if (!flags.arguments().isEmpty()) {
            throw CommandException.usageErrorOnStdout(
                    "Error found unexpected args: [%s]".formatted(String.join(" ", flags.arguments())));
        }
        agent.call("Error leaving", "PUT", "/v1/agent/leave", new UrlQuery());
        terminal.println("Graceful leave complete");
    }

    public static void forceLeave(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().size() != 1) {
            throw CommandException.usageError("A single node name must be specified to force leave.");
        }
        agent.call(
                "Error force leaving",
                "PUT",
                UrlQuery.path("/v1/agent/force-leave/", flags.argument()),
                new UrlQuery().addIf(flags.isOn("prune"), "prune", "1"));
    }

    public static void event(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.get("name").isEmpty()) {
            throw CommandException.usageError("Event name must be specified");
        }
        if (flags.arguments().size() > 1) {
            throw CommandException.usageError("Too many command line arguments.");
        }
        var urlQuery = new UrlQuery();
        for (String filter : List.of("node", "service", "tag")) {
            urlQuery.addIfNotEmpty(filter, flags.get(filter));
        }
        Response fired = agent.call(
                "Error firing event",
                "PUT",
                UrlQuery.path("/v1/event/fire/", flags.get("name")),
                urlQuery,
                flags.argument().getBytes(StandardCharsets.UTF_8));
        terminal.println("Event ID: " + decode(fired.body(), UserEvent.class).id());
    }

    /**
     * Implements {@code registry exec}, which never executes the given command. Remote execution is always disabled, as
     * it is by default in Consul, so the output reports that zero nodes responded.
     */
    public static void exec(Flags flags, Terminal terminal, AgentConnection agent) {
        if (flags.arguments().isEmpty()) {
            throw new CommandException("Must specify a command to execute");
        }
        agent.getJson("Error querying Consul agent", "/v1/agent/self");
        terminal.println("0 / 0 node(s) completed / acknowledged");
    }
}
