package registry.cli.acl;

import static registry.cli.client.AgentConnection.decode;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import registry.api.AclGrants.Link;
import registry.api.AclGrants.TemplatedPolicy;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.AclTokenExpansion;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.acl.Authorizer;
import registry.common.cli.Flags;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The types of ACL objects, with the create, read, update, delete and list commands that they share. The behavior
 * follows Consul 1.9.8.
 */
public enum AclKind {
    TOKEN("tokens"),
    POLICY("policies"),
    ROLE("roles");

    private static final int UUID_LENGTH = 36;

    /** The flags of each list in a token or role, by the list's JSON field. */
    private static final Map<String, ListFlags> LIST_FLAGS = Map.of(
            "Policies", new ListFlags("merge-policies", List.of("policy-id", "policy-name")),
            "Roles", new ListFlags("merge-roles", List.of("role-id", "role-name")),
            "ServiceIdentities", new ListFlags("merge-service-identities", List.of("service-identity")),
            "NodeIdentities", new ListFlags("merge-node-identities", List.of("node-identity")));

    /**
     * The flags that update one list.
     *
     * @param merge the flag that keeps a token's existing entries
     * @param entries the flags that give entries. Each also has a form with the prefix {@code append-}.
     */
    private record ListFlags(String merge, List<String> entries) {}

    private final String plural;

    AclKind(String plural) {
        this.plural = plural;
    }

    /** Returns the name used in commands and API paths. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }

    String path(String id) {
        return UrlQuery.path("/v1/acl/" + this + "/", id);
    }

    public void create(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        ObjectNode body = body(flags, terminal, agent);
        if (this == TOKEN) {
            addToken(body, flags);
        } else if (flags.get("name").isEmpty()) {
            throw new CommandException("Missing require '-name' flag");
        } else {
            body.put("Name", flags.get("name"));
        }
        String errorPrefix = "Failed to create new " + this;
        show(agent.putJson(errorPrefix, "/v1/acl/" + this, body), flags, terminal);
    }

    private static void addToken(ObjectNode body, Flags flags) {
        if (body.deepCopy().without("Description").isEmpty()) {
            throw new CommandException(
                    "Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, -service-identity, or -node-identity at least once");
        }
        body.put("AccessorID", flags.get("accessor"))
                .put("SecretID", flags.get("secret"))
                .put("Local", flags.isOn("local"));
        if (flags.isGiven("expires-ttl")) {
            // Reject an empty value, which the agent would read as a token that never expires.
            flags.duration("expires-ttl", "");
            body.put("ExpirationTTL", flags.get("expires-ttl"));
        }
    }

    public void delete(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error deleting " + this;
        String id = resolveId(flags, agent, errorPrefix);
        agent.call(errorPrefix, "DELETE", path(id), new UrlQuery());
        String noun = name().charAt(0) + toString().substring(1);
        terminal.println("%s \"%s\" deleted successfully".formatted(noun, id));
    }

    public void list(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Failed to retrieve the %s list".formatted(this);
        agent.show(errorPrefix, "/v1/acl/" + plural, JsonNode[].class, all -> {
            boolean meta = flags.isOn("meta");
            List<String> blocks =
                    Stream.of(all).map(each -> format(each, meta, true)).toList();
            terminal.println(String.join(this == TOKEN ? "\n\n" : "\n", blocks));
        });
    }

    public void read(Flags flags, Terminal terminal, AgentConnection agent) {
        String errorPrefix = "Error reading " + this;
        String id = flags.isOn("self") ? "self" : resolveId(flags, agent, errorPrefix);
        var query = new UrlQuery().addIf(flags.isOn("expanded"), "expanded", "");
        show(agent.call(errorPrefix, "GET", path(id), query), flags, terminal);
    }

    public void update(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        String errorPrefix = "Failed to update " + this;
        String id = resolveId(flags, agent, errorPrefix);
        JsonNode existing = agent.getJson(errorPrefix, path(id));
        ObjectNode body = body(flags, terminal, agent);
        if (this != TOKEN) {
            boolean renamed = flags.hasValue("id") && flags.hasValue("name");
            body.put("Name", renamed ? flags.get("name") : link(existing).name());
        }
        mergeExisting(flags, existing, body);
        show(agent.putJson(errorPrefix, path(id), body), flags, terminal);
    }

    /**
     * Copies the fields that an update preserves from the existing object into {@code body}.
     *
     * <p>For a token, a field is preserved unless a flag sets it. A list is also preserved if its merge flag, such as
     * {@code -merge-policies}, is set.
     *
     * <p>For a policy or role, nothing is copied if {@code -no-merge} is set. Otherwise, flags add to the existing
     * lists of policies and identities, and replace any other field that they set.
     */
    private void mergeExisting(Flags flags, JsonNode existing, ObjectNode body) {
        LIST_FLAGS.values().forEach(list -> rejectReplacingWithAppending(flags, list));
        if (this != TOKEN && flags.isOn("no-merge")) {
            return;
        }
        existing.properties().forEach(field -> {
            ListFlags list = LIST_FLAGS.get(field.getKey());
            if (list != null && keepsList(flags, list)) {
                keepEntries(field.getValue(), body.withArray(field.getKey()));
            }
        });
        if (!TemplatedPolicies.replacesExisting(flags)) {
            for (JsonNode policy : existing.path("TemplatedPolicies")) {
                ArrayNode all = body.withArray("TemplatedPolicies");
                if (!List.of(decode(all, TemplatedPolicy[].class)).contains(decode(policy, TemplatedPolicy.class))) {
                    all.add(policy);
                }
            }
        }
        for (String field : List.of("Description", "Rules", "Datacenters")) {
            if (!body.has(field) && existing.has(field)) {
                body.set(field, existing.get(field));
            }
        }
        if (this == TOKEN) {
            body.put("Local", decode(existing, AclToken.class).local());
        }
    }

    private boolean keepsList(Flags flags, ListFlags list) {
        return this != TOKEN
                || flags.isOn(list.merge())
                || list.entries().stream().noneMatch(flags::isGiven);
    }

    private static void rejectReplacingWithAppending(Flags flags, ListFlags list) {
        for (String replacing : list.entries()) {
            for (String other : list.entries()) {
                if (flags.isGiven(replacing) && flags.isGiven("append-" + other) && !flags.isOn(list.merge())) {
                    throw new CommandException(
                            "Cannot combine -%s with -append-%s: the first replaces the existing entries, and the second keeps them"
                                    .formatted(replacing, other));
                }
            }
        }
    }

    /**
     * Appends the existing entries that the flags do not specify again. A service identity is recognized by its name
     * alone, so that an update can restrict its datacenters.
     */
    private static void keepEntries(JsonNode existing, ArrayNode updated) {
        List<JsonNode> given = updated.valueStream().map(AclKind::entryKey).toList();
        existing.valueStream().filter(entry -> !given.contains(entryKey(entry))).forEach(updated::add);
    }

    private static JsonNode entryKey(JsonNode entry) {
        return entry.has("ServiceName") ? entry.get("ServiceName") : entry;
    }

    /** Returns the full ID of the object that the flags select by ID, unique ID prefix or name. */
    String resolveId(Flags flags, AgentConnection agent, String errorPrefix) {
        String id = flags.nonEmpty("accessor-id", flags.get("id"));
        String name = id.isEmpty() ? flags.get("name") : "";
        if (id.isEmpty() && name.isEmpty()) {
            throw new CommandException(
                    this == TOKEN
                            ? "Must specify the -id parameter"
                            : "Must specify either the -id or -name parameters");
        }
        return resolve(id, name, agent, errorPrefix);
    }

    /** Returns the IDs of the built-in objects, by the names that may stand for these IDs. */
    private Map<String, String> builtInIds() {
        return switch (this) {
            case TOKEN -> Map.of("anonymous", Authorizer.ANONYMOUS);
            case POLICY ->
                Map.of(
                        "global-management", "00000000-0000-0000-0000-000000000001",
                        "builtin/global-read-only", "00000000-0000-0000-0000-000000000002");
            case ROLE -> Map.of();
        };
    }

    /** Returns the full ID for an ID or its prefix, or for a name. One of the two is empty. */
    private String resolve(String id, String name, AgentConnection agent, String errorPrefix) {
        String known = builtInIds().getOrDefault(id, id);
        if (known.length() == UUID_LENGTH) {
            return known;
        }
        var found = new ArrayList<String>();
        for (JsonNode each : agent.getJson(errorPrefix, "/v1/acl/" + plural)) {
            Link other = link(each);
            if (!name.isEmpty() && other.name().equals(name)) {
                return other.id();
            }
            if (name.isEmpty() ? other.id().startsWith(id) : other.name().equalsIgnoreCase(name)) {
                found.add(other.id());
            }
        }
        if (found.size() != 1) {
            String count = found.isEmpty() ? "no" : "more than one";
            String selector = name.isEmpty() ? id : name;
            throw new CommandException("%s: %s %s \"%s\"".formatted(errorPrefix, count, this, selector));
        }
        return found.getFirst();
    }

    /** Returns the ID and name of an object of this kind. A token has no name. */
    private Link link(JsonNode object) {
        return this == TOKEN ? new Link(decode(object, AclToken.class).accessorId(), "") : decode(object, Link.class);
    }

    private String format(JsonNode object, boolean meta, boolean isListEntry) {
        return switch (this) {
            case TOKEN ->
                AclFormatter.token(decode(object, AclToken.class), meta)
                        + AclFormatter.expansion(decode(object, AclTokenExpansion.class));
            case POLICY -> AclFormatter.policy(decode(object, AclPolicy.class), meta, isListEntry);
            case ROLE -> AclFormatter.role(decode(object, AclRole.class), meta, isListEntry);
        };
    }

    void show(Response response, Flags flags, Terminal terminal) {
        JsonNode object = Json.tree(response.body());
        if (flags.isOn("secret-only")) {
            terminal.println(decode(object, AclToken.class).secretId());
        } else if (flags.isJson()) {
            terminal.printJson(object);
        } else {
            terminal.println(format(object, flags.isOn("meta"), false));
        }
    }

    /**
     * Builds the part of the request body that create and update share. It contains the description, rules,
     * datacenters, policies, roles and identities that the flags specify.
     */
    private ObjectNode body(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        ObjectNode body = Json.mapper().createObjectNode();
        // As in Consul, an empty description clears only that of a policy.
        if (this == POLICY ? flags.isGiven("description") : flags.hasValue("description")) {
            body.put("Description", flags.get("description"));
        }
        if (flags.isGiven("rules")) {
            body.put("Rules", terminal.text(flags.get("rules")));
        }
        if (flags.isGiven("valid-datacenter")) {
            flags.all("valid-datacenter").forEach(body.putArray("Datacenters")::add);
        }
        POLICY.addLinks(body, "Policies", flags, agent);
        ROLE.addLinks(body, "Roles", flags, agent);
        for (String identity : flagValues(flags, "service-identity")) {
            String[] parts = identity.split(":", 2);
            ObjectNode service = body.withArray("ServiceIdentities").addObject().put("ServiceName", parts[0]);
            if (parts.length == 2) {
                ArrayNode datacenters = service.putArray("Datacenters");
                List.of(parts[1].split(",", -1)).forEach(datacenters::add);
            }
        }
        for (TemplatedPolicy policy : TemplatedPolicies.of(flags, terminal)) {
            body.withArray("TemplatedPolicies").add(Json.mapper().<JsonNode>valueToTree(policy));
        }
        for (String identity : flagValues(flags, "node-identity")) {
            String[] parts = identity.split(":", -1);
            if (parts.length != 2) {
                throw new CommandException(
                        "Malformed -node-identity argument: \"%s\", expected NODE:DATACENTER".formatted(identity));
            }
            body.withArray("NodeIdentities")
                    .addObject()
                    .put("NodeName", parts[0])
                    .put("Datacenter", parts[1]);
        }
        return body;
    }

    private void addLinks(ObjectNode body, String field, Flags flags, AgentConnection agent) {
        String errorPrefix = "Error resolving %s ID".formatted(this);
        for (String id : flagValues(flags, this + "-id")) {
            // As a prefix, an unset shell variable would select the only policy or role.
            if (id.isEmpty()) {
                throw new CommandException("%s: -%s-id is empty".formatted(errorPrefix, this));
            }
            body.withArray(field).addObject().put("ID", resolve(id, "", agent, errorPrefix));
        }
        for (String name : flagValues(flags, this + "-name")) {
            body.withArray(field).addObject().put("Name", name);
        }
    }

    private static List<String> flagValues(Flags flags, String option) {
        return flags.inOrder(Set.of(option, "append-" + option));
    }
}
