package registry.cli.acl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static registry.cli.client.AgentConnection.decode;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import registry.api.AclToken;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.DurableFiles;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The commands {@code acl auth-method}, {@code acl binding-rule}, {@code login} and {@code logout}. */
public final class AuthMethodCommands {
    private static final String METHOD_PATH = "/v1/acl/auth-method";
    private static final String RULE_PATH = "/v1/acl/binding-rule";

    /** The JSON field that each auth method flag sets. {@code -config} is handled separately. */
    private static final Map<String, String> METHOD_FIELDS = Map.of(
            "name",
            "Name",
            "type",
            "Type",
            "display-name",
            "DisplayName",
            "description",
            "Description",
            "max-token-ttl",
            "MaxTokenTTL",
            "token-locality",
            "TokenLocality");

    private static final Map<String, String> RULE_FIELDS = Map.of(
            "method",
            "AuthMethod",
            "description",
            "Description",
            "selector",
            "Selector",
            "bind-type",
            "BindType",
            "bind-name",
            "BindName");

    private AuthMethodCommands() {}

    public static void createMethod(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        require(flags, "type");
        require(flags, "name");
        ObjectNode body = methodBody(Json.mapper().createObjectNode(), flags, terminal);
        print(
                Json.tree(agent.putJson("Failed to create new auth method", METHOD_PATH, body)
                        .body()),
                flags,
                terminal);
    }

    public static void readMethod(Flags flags, Terminal terminal, AgentConnection agent) {
        print(agent.getJson("Error reading auth method", methodPath(flags)), flags, terminal);
    }

    public static void updateMethod(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        String errorPrefix = "Error updating auth method";
        String path = methodPath(flags);
        ObjectNode body = methodBody(updateBase(agent.getJson(errorPrefix, path), flags), flags, terminal);
        print(Json.tree(agent.putJson(errorPrefix, path, body).body()), flags, terminal);
    }

    public static void deleteMethod(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.call("Error deleting auth method", "DELETE", methodPath(flags), new UrlQuery());
        terminal.println("Auth method \"%s\" deleted successfully".formatted(flags.get("name")));
    }

    public static void listMethods(Flags flags, Terminal terminal, AgentConnection agent) {
        print(agent.getJson("Failed to retrieve the auth method list", METHOD_PATH + "s"), flags, terminal);
    }

    public static void createRule(Flags flags, Terminal terminal, AgentConnection agent) {
        require(flags, "method");
        require(flags, "bind-name");
        ObjectNode body = ruleBody(Json.mapper().createObjectNode(), flags);
        print(
                Json.tree(agent.putJson("Failed to create new binding rule", RULE_PATH, body)
                        .body()),
                flags,
                terminal);
    }

    public static void readRule(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error reading binding rule";
        print(agent.getJson(errorPrefix, rulePath(ruleId(flags, agent, errorPrefix))), flags, terminal);
    }

    public static void updateRule(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error updating binding rule";
        String path = rulePath(ruleId(flags, agent, errorPrefix));
        ObjectNode body = ruleBody(updateBase(agent.getJson(errorPrefix, path), flags), flags);
        print(Json.tree(agent.putJson(errorPrefix, path, body).body()), flags, terminal);
    }

    public static void deleteRule(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error deleting binding rule";
        String id = ruleId(flags, agent, errorPrefix);
        agent.call(errorPrefix, "DELETE", rulePath(id), new UrlQuery());
        terminal.println("Binding rule \"%s\" deleted successfully".formatted(id));
    }

    public static void listRules(Flags flags, Terminal terminal, AgentConnection agent) {
        UrlQuery query = new UrlQuery().addIfNotEmpty("authmethod", flags.get("method"));
        print(agent.getJson("Failed to retrieve the binding rule list", RULE_PATH + "s", query), flags, terminal);
    }

    public static void login(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        String method = require(flags, "method");
        Path sink = Path.of(require(flags, "token-sink-file"));
        String jwt = terminal.text("@" + require(flags, "bearer-token-file")).strip();
        byte[] body = Json.write(Map.of("AuthMethod", method, "BearerToken", jwt, "Meta", pairs(flags, "meta")));
        // The token file may be the sink, which does not exist before the first login.
        agent.omitToken();
        Response response = agent.call("Error logging in", "POST", "/v1/acl/login", new UrlQuery(), body);
        DurableFiles.replace(
                sink, decode(response.body(), AclToken.class).secretId().getBytes(UTF_8));
    }

    public static void logout(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.call("Error destroying token", "POST", "/v1/acl/logout", new UrlQuery());
    }

    private static String require(Flags flags, String name) {
        if (flags.get(name).isEmpty()) {
            throw new CommandException("Missing required '-%s' flag".formatted(name));
        }
        return flags.get(name);
    }

    private static String methodPath(Flags flags) {
        return UrlQuery.path(METHOD_PATH + "/", require(flags, "name"));
    }

    private static String rulePath(String id) {
        return UrlQuery.path(RULE_PATH + "/", id);
    }

    /** Returns the ID of the only binding rule whose ID starts with the value of {@code -id}. */
    private static String ruleId(Flags flags, AgentConnection agent, String errorPrefix) {
        String prefix = require(flags, "id");
        List<String> ids = agent.getJson(errorPrefix, RULE_PATH + "s").findValuesAsString("ID").stream()
                .filter(id -> id.startsWith(prefix))
                .toList();
        if (ids.size() != 1) {
            throw new CommandException("%s: %s binding rule \"%s\""
                    .formatted(errorPrefix, ids.isEmpty() ? "no" : "more than one", prefix));
        }
        return ids.getFirst();
    }

    /**
     * Returns the initial request body of an update, before the flags are applied. This is the existing object, or an
     * empty object if {@code -no-merge} is set.
     */
    private static ObjectNode updateBase(JsonNode existing, Flags flags) {
        return flags.isOn("no-merge") ? Json.mapper().createObjectNode() : (ObjectNode) existing;
    }

    private static ObjectNode methodBody(ObjectNode body, Flags flags, Terminal terminal) throws IOException {
        // Reject an empty value, with which the tokens would never expire.
        flags.duration("max-token-ttl", "0s");
        setFields(body, flags, METHOD_FIELDS);
        if (!flags.get("config").isEmpty()) {
            body.set("Config", config(terminal.data(flags.get("config"))));
        }
        return body;
    }

    private static JsonNode config(byte[] json) {
        JsonNode config;
        try {
            config = Json.document(json);
        } catch (IllegalArgumentException e) {
            throw new CommandException("The configuration given with -config is not valid JSON: " + e.getMessage());
        }
        if (!config.isObject() && !config.isNull()) {
            throw new CommandException("The configuration given with -config is not a JSON object");
        }
        return config;
    }

    private static ObjectNode ruleBody(ObjectNode body, Flags flags) {
        setFields(body, flags, RULE_FIELDS);
        body.putIfAbsent("BindType", body.stringNode("service"));
        if (flags.isGiven("bind-vars")) {
            pairs(flags, "bind-vars").forEach(body.putObject("BindVars")::put);
        } else if (!body.path("BindType").asString("").equals("templated-policy")) {
            body.remove("BindVars");
        }
        return body;
    }

    private static void setFields(ObjectNode body, Flags flags, Map<String, String> fields) {
        new TreeMap<>(fields).forEach((flag, field) -> {
            // As in Consul, an empty value clears only the selector.
            if (flag.equals("selector") ? flags.isGiven(flag) : flags.hasValue(flag)) {
                body.put(field, flags.get(flag));
            }
        });
    }

    private static Map<String, String> pairs(Flags flags, String flag) {
        var pairs = new TreeMap<String, String>();
        for (String pair : flags.all(flag)) {
            String[] parts = pair.split("=", 2);
            if (parts.length != 2) {
                throw new CommandException("Invalid -%s \"%s\": expected KEY=VALUE".formatted(flag, pair));
            }
            pairs.put(parts[0], parts[1]);
        }
        return pairs;
    }

    /**
     * Prints an object or a list of objects. The output is JSON if {@code -format=json} is set, and otherwise text in
     * which each field starts on a new line.
     */
    private static void print(JsonNode result, Flags flags, Terminal terminal) {
        if (flags.isJson()) {
            terminal.printJson(result);
        } else if (!result.isArray()) {
            terminal.println(format(result, flags));
        } else if (!result.isEmpty()) {
            terminal.println(
                    result.valueStream().map(each -> format(each, flags)).collect(Collectors.joining("\n\n")));
        }
    }

    private static String format(JsonNode object, Flags flags) {
        return object.propertyStream()
                .filter(field -> flags.isOn("meta") || !field.getKey().endsWith("Index"))
                .map(field -> field.getValue().isObject()
                        ? field.getKey() + ":\n" + new String(Json.writePretty(field.getValue()), UTF_8).strip()
                        : "%-15s%s"
                                .formatted(
                                        field.getKey() + ":", field.getValue().asString("")))
                .collect(Collectors.joining("\n"));
    }
}
