package registry.cli.catalog;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonInclude.Include;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ServiceDefinition;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;
import registry.common.net.IpAddresses;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/** The {@code registry services} subcommands. */
public final class ServicesCommands {
    /** Omits empty fields, but keeps the empty values of a map. */
    private static final ObjectMapper NON_EMPTY_MAPPER = Json.mapper()
            .rebuild()
            .changeDefaultPropertyInclusion(_ -> JsonInclude.Value.construct(Include.NON_EMPTY, Include.ALWAYS))
            .build();

    private static final Pattern TAGGED_ADDRESS = Pattern.compile("([^=]+)=(.+):([0-9]{1,5})");

    private ServicesCommands() {}

    public static void register(Flags flags, Terminal terminal, AgentConnection agent) {
        boolean hasServiceFlags = Stream.of(
                        "address", "id", "kind", "meta", "name", "port", "socket", "tag", "tagged-address")
                .anyMatch(flags::hasValue);
        if (!hasServiceFlags && flags.arguments().isEmpty()) {
            throw new CommandException("Service registration requires at least one argument or flags.");
        }
        if (hasServiceFlags && !flags.arguments().isEmpty()) {
            throw new CommandException("Service registration accepts either definition files or service flags "
                    + "(such as -name and -port), but not both.");
        }
        List<JsonNode> bodies = new ArrayList<>();
        if (hasServiceFlags) {
            bodies.add(registrationFromFlags(flags));
        } else {
            servicesInFiles(flags, terminal, warning -> terminal.printError("Warning: " + warning))
                    .forEach(service -> bodies.add(registration(service)));
        }
        for (JsonNode body : bodies) {
            String name = body.path("Name").asString("");
            agent.putJson("Error registering service \"%s\"".formatted(name), "/v1/agent/service/register", body);
            terminal.println("Registered service: " + name);
        }
    }

    private static List<ServiceDefinition> servicesInFiles(Flags flags, Terminal terminal, Consumer<String> warnings) {
        List<ServiceDefinition> services = ConfigLoader.servicesIn(flags.arguments(), warnings);
        if (services.isEmpty()) {
            terminal.printError("Warning: no service is defined in " + String.join(", ", flags.arguments()));
        }
        return services;
    }

    private static JsonNode registration(ServiceDefinition service) {
        ObjectNode body = NON_EMPTY_MAPPER.valueToTree(service);
        // As in Consul, the token of the command registers the service in the catalog.
        body.remove("Token");
        for (JsonNode check : body.path("Checks")) {
            if (check.has("ID")) {
                ((ObjectNode) check).set("CheckID", ((ObjectNode) check).remove("ID"));
            }
        }
        return body;
    }

    private static ObjectNode registrationFromFlags(Flags flags) {
        ObjectNode body = Json.mapper()
                .createObjectNode()
                .put("Name", flags.get("name"))
                .put("ID", flags.get("id"))
                .put("Address", flags.get("address"))
                .put("Kind", flags.get("kind"))
                .put("Port", new BigInteger(flags.get("port", "0")));
        if (flags.hasValue("socket")) {
            body.put("SocketPath", flags.get("socket"));
        }
        flags.all("tag").forEach(body.putArray("Tags")::add);
        ObjectNode meta = body.putObject("Meta");
        for (String pair : flags.all("meta")) {
            String[] parts = pair.split("=", 2);
            meta.put(parts[0], parts.length == 2 ? parts[1] : "");
        }
        ObjectNode addresses = body.putObject("TaggedAddresses");
        for (String tagged : flags.all("tagged-address")) {
            Matcher parts = TAGGED_ADDRESS.matcher(tagged);
            if (!parts.matches()) {
                throw new CommandException(
                        "Invalid tagged address \"%s\", expected tag=address:port".formatted(tagged));
            }
            addresses
                    .putObject(parts.group(1))
                    .put("Address", IpAddresses.withoutBrackets(parts.group(2)))
                    .put("Port", Integer.parseInt(parts.group(3)));
        }
        return body;
    }

    public static void deregister(Flags flags, Terminal terminal, AgentConnection agent) {
        String id = flags.get("id");
        if (id.isEmpty() && flags.arguments().isEmpty()) {
            throw new CommandException("Service deregistration requires at least one argument or -id.");
        }
        if (!id.isEmpty() && !flags.arguments().isEmpty()) {
            throw new CommandException("Service deregistration requires arguments or -id, not both.");
        }
        List<String> ids = id.isEmpty()
                ? servicesInFiles(flags, terminal, _ -> {}).stream()
                        .map(ServiceDefinition::id)
                        .toList()
                : List.of(id);
        var seen = new TreeSet<String>(String.CASE_INSENSITIVE_ORDER);
        for (String each : ids) {
            if (!seen.add(each)) {
                continue;
            }
            agent.call(
                    "Error deregistering service \"%s\"".formatted(each),
                    "PUT",
                    UrlQuery.path("/v1/agent/service/deregister/", each),
                    new UrlQuery());
            terminal.println("Deregistered service: " + each);
        }
    }
}
