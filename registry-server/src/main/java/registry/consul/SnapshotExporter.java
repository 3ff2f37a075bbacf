package registry.consul;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.RecordComponent;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.commons.io.function.IOBiConsumer;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.HealthCheck;
import registry.api.KvPair;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.api.json.ConsulNamingStrategy;
import registry.api.json.Json;
import registry.server.acl.AclObjects;
import registry.server.acl.AclTables;
import registry.server.authmethod.AuthMethod;
import registry.server.authmethod.AuthMethodTables;
import registry.server.authmethod.BindingRule;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.kv.KvTable;
import registry.server.kv.Tombstone;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts the registry's state to the rows of a Consul 1.9.8 snapshot. Each row is a tree of maps, lists, strings,
 * byte arrays, numbers and booleans. As in Consul's own snapshots, most unset fields are written with their zero values
 * instead of being omitted.
 */
record SnapshotExporter(State state, IOBiConsumer<MessageType, Object> sink) {
    private static final String CONSUL = "consul";

    private static final JsonNode PROXY = Json.tree("""
                    {"Config":null,"DestinationServiceID":"","DestinationServiceName":"",
                    "Expose":{"Checks":false,"Paths":null},"LocalServiceAddress":"",
                    "LocalServicePort":0,"MeshGateway":{"Mode":""},"Upstreams":null}
                    """.getBytes(StandardCharsets.US_ASCII));

    /** The fields of a check definition that Consul 1.9 does not have. */
    private static final Set<String> AFTER_1_9 = Set.of(
            "DisableRedirects",
            "H2PING",
            "H2PingUseTLS",
            "OSService",
            "SessionName",
            "TCPUseTLS",
            "TLSServerName",
            "UDP");

    void write() throws IOException {
        for (Node node : state.table(CatalogTable.NODES).rows().values()) {
            node(node);
        }
        for (SessionRow sessionRow : state.table(SessionTable.SESSIONS).rows().values()) {
            sink.accept(MessageType.SESSION, session(sessionRow.session()));
        }
        for (KvPair pair : state.table(KvTable.PAIRS).rows().values()) {
            sink.accept(MessageType.KVS, entry(pair));
        }
        for (Tombstone tombstone : state.table(KvTable.TOMBSTONES).rows().values()) {
            var pair = new KvPair(0, tombstone.key(), 0, null, null, 0, tombstone.index());
            sink.accept(MessageType.TOMBSTONE, entry(pair));
        }
        for (PreparedQuery query : state.table(QueryTable.QUERIES).rows().values()) {
            sink.accept(MessageType.PREPARED_QUERY, fields(query));
        }
        for (AclToken token : AclTables.tokens(state)) {
            sink.accept(MessageType.ACL_TOKEN, token(token));
        }
        for (AclPolicy policy : state.table(AclTables.POLICIES).rows().values()) {
            SortedMap<String, @Nullable Object> row = fields(policy);
            row.put("Datacenters", nullIfEmpty(policy.datacenters()));
            row.put("Hash", Base64.getDecoder().decode(policy.hash()));
            row.put("Syntax", 0);
            sink.accept(MessageType.ACL_POLICY, row);
        }
        for (AclRole role : state.table(AclTables.ROLES).rows().values()) {
            sink.accept(MessageType.ACL_ROLE, tokenOrRole(role, role.grants(), role.hash()));
        }
        for (AuthMethod method : state.table(AuthMethodTables.METHODS).rows().values()) {
            SortedMap<String, @Nullable Object> row = fields(method);
            // Omit unset fields, because Consul stores and returns the configuration as the client sent it.
            JsonNode setFields = Json.mapper().valueToTree(method.config());
            SortedMap<String, @Nullable Object> config = fields(method.config());
            config.keySet().removeIf(name -> !setFields.has(name));
            row.put("Config", config);
            sink.accept(MessageType.ACL_AUTH_METHOD, row);
        }
        for (BindingRule rule : state.table(AuthMethodTables.RULES).rows().values()) {
            sink.accept(MessageType.ACL_BINDING_RULE, fields(rule));
        }
        indexes();
    }

    private Object token(AclToken token) {
        SortedMap<String, @Nullable Object> row = tokenOrRole(token, token.grants(), token.hash());
        row.put("Roles", links(token, "Roles"));
        row.put("CreateTime", AclImporter.encodeTime(token.createTime()));
        String end = token.expirationTime();
        row.put("ExpirationTime", end.isEmpty() ? null : AclImporter.encodeTime(end));
        row.put("ExpirationTTL", 0);
        row.put("Rules", "");
        row.put("Type", "");
        return row;
    }

    /** Converts a token or role. Consul 1.9.8 has no field for templated policies. */
    private SortedMap<String, @Nullable Object> tokenOrRole(Record object, AclGrants grants, String hash) {
        SortedMap<String, @Nullable Object> row = fields(object);
        row.remove("Grants");
        row.put("Hash", Base64.getDecoder().decode(hash));
        row.put("Policies", links(object, "Policies"));
        row.put(
                "NodeIdentities",
                nullIfEmpty(grants.nodeIdentities().stream()
                        .map(SnapshotExporter::fields)
                        .toList()));
        List<Object> services = new ArrayList<>();
        for (var each : grants.serviceIdentities()) {
            var identity = fields(each);
            identity.put("Datacenters", nullIfEmpty(each.datacenters()));
            services.add(identity);
        }
        row.put("ServiceIdentities", nullIfEmpty(services));
        return row;
    }

    private @Nullable Object links(Object object, String field) {
        return Json.mapper()
                .convertValue(AclObjects.toResponseJson(state, object).get(field), Object.class);
    }

    /** Writes one registration for the node, and one for each of its services and checks. */
    private void node(Node node) throws IOException {
        sink.accept(MessageType.REGISTER, registration(node, null, null));
        List<HealthCheck> checks = CatalogTable.checksOn(state, node.node());
        boolean hasAgent = checks.stream().anyMatch(row -> row.checkId().equals(HealthCheck.SERF_HEALTH));
        for (Instance instance : CatalogTable.instancesOn(state, node.node())) {
            boolean byAgent = hasAgent && !instance.id().equals(CONSUL);
            sink.accept(MessageType.REGISTER, registration(node, service(instance.service(), byAgent), null));
        }
        for (HealthCheck check : checks) {
            sink.accept(MessageType.REGISTER, registration(node, null, check(check)));
        }
    }

    private static Object registration(Node node, @Nullable Object service, @Nullable Object check) {
        return row(
                "Address", node.address(),
                "Check", check,
                "Checks", null,
                "CreateIndex", node.createIndex(),
                "Datacenter", node.datacenter(),
                "ID", node.id(),
                "ModifyIndex", node.modifyIndex(),
                "Node", node.node(),
                "NodeMeta", node.meta(),
                "Service", service,
                "SkipNodeUpdate", false,
                "TaggedAddresses", node.taggedAddresses(),
                "Token", "");
    }

    /**
     * Converts a service.
     *
     * @param byAgent whether an agent registered the service. Consul agents always send a map of tagged addresses. A
     *     service without tagged addresses is therefore exported with an empty map if an agent registered it, and with
     *     null otherwise.
     */
    private Object service(NodeService service, boolean byAgent) {
        SortedMap<String, @Nullable Object> row = fields(service);
        boolean isNative = service.connect().path("Native").booleanValue(false);
        row.put("Connect", row("Native", isNative, "SidecarService", null));
        row.put("LocallyRegisteredAsSidecar", false);
        row.put("Proxy", proxy(service));
        if (service.taggedAddresses() == null || service.taggedAddresses().isEmpty()) {
            row.put("TaggedAddresses", byAgent ? Map.of() : null);
        }
        row.put("Tags", nullIfEmpty(service.tags()));
        return row;
    }

    /**
     * Converts the service's proxy settings to Consul's proxy struct. Fields that the registration did not set get
     * their zero values.
     */
    private static Object proxy(NodeService service) {
        var proxy = (ObjectNode) PROXY.deepCopy();
        service.proxy().properties().stream()
                .filter(field -> !field.getValue().isEmpty() || field.getValue().isValueNode())
                .forEach(field -> proxy.set(field.getKey(), field.getValue()));
        return Json.mapper().convertValue(proxy, Object.class);
    }

    private static Object check(HealthCheck check) {
        SortedMap<String, @Nullable Object> row = fields(check);
        row.keySet().removeAll(List.of("Interval", "Since", "Timeout"));
        row.put("ServiceTags", nullIfEmpty(check.serviceTags()));
        SortedMap<String, @Nullable Object> definition = fields(check.definition());
        definition
                .entrySet()
                .removeIf(field -> AFTER_1_9.contains(field.getKey())
                        && (Boolean.FALSE.equals(field.getValue()) || "".equals(field.getValue())));
        // The field is unsigned in Consul.
        definition.put("OutputMaxSize", Math.max(0, check.definition().outputMaxSize()));
        row.put("Definition", definition);
        return row;
    }

    private static <T> @Nullable List<T> nullIfEmpty(List<T> list) {
        return list.isEmpty() ? null : list;
    }

    private static Object session(Session session) {
        SortedMap<String, @Nullable Object> row = fields(session);
        row.put("Checks", session.nodeChecks().isEmpty() ? List.of() : null);
        return row;
    }

    private static Object entry(KvPair pair) {
        SortedMap<String, @Nullable Object> row = fields(pair);
        row.put("Session", pair.session() == null ? "" : pair.session());
        if (pair.flags() < 0) {
            row.put("Flags", new BigInteger(Long.toUnsignedString(pair.flags())));
        }
        return row;
    }

    /**
     * Converts a record to the fields of the equivalent Go struct. Durations become nanoseconds, and null strings
     * become empty strings. A null component with a {@code JsonInclude} annotation is left out, because Consul omits
     * that field when it is empty.
     */
    private static SortedMap<String, @Nullable Object> fields(Record record) {
        var row = new TreeMap<String, @Nullable Object>();
        for (RecordComponent component : record.getClass().getRecordComponents()) {
            try {
                Method accessor = component.getAccessor();
                Object value = accessor.invoke(record);
                if (value != null || !accessor.isAnnotationPresent(JsonInclude.class)) {
                    row.put(
                            ConsulNamingStrategy.of(component),
                            value == null ? zero(component.getType()) : plain(value));
                }
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(e);
            }
        }
        return row;
    }

    private static @Nullable Object zero(Class<?> type) {
        return type == String.class ? "" : type == Duration.class ? 0 : null;
    }

    private static Object plain(Object value) {
        return switch (value) {
            case Record record -> fields(record);
            case Duration duration -> duration.toNanos();
            case List<?> list -> list.stream().map(SnapshotExporter::plain).toList();
            case Map<?, ?> map -> {
                var row = new TreeMap<String, Object>();
                map.forEach((name, each) -> row.put(String.valueOf(name), plain(each)));
                yield row;
            }
            default -> value;
        };
    }

    /**
     * Writes Consul's last-modified indexes for tables and service names. Each one is set to the index of the whole
     * state, which is never lower than the index of the table's or service's last change.
     */
    private void indexes() throws IOException {
        Set<String> names = new TreeSet<>(List.of("checks", "coordinates", "kvs", "nodes"));
        names.addAll(List.of("prepared-queries", "services", "sessions", "tombstones"));
        if (!state.table(AclTables.TOKENS).rows().isEmpty()) {
            names.addAll(List.of("acl-policies", "acl-roles", "acl-token-bootstrap", "acl-tokens"));
        }
        if (!state.table(AuthMethodTables.METHODS).rows().isEmpty()) {
            names.addAll(List.of("acl-auth-methods", "acl-binding-rules"));
        }
        for (Instance instance : state.table(CatalogTable.INSTANCES).rows().values()) {
            names.add("service." + instance.service().service());
        }
        for (String name : names) {
            sink.accept(MessageType.INDEX, row("Key", name, "Value", state.index()));
        }
    }

    /** Builds a row from alternating field names and values. */
    private static SortedMap<String, @Nullable Object> row(@Nullable Object... namesAndValues) {
        var row = new TreeMap<String, @Nullable Object>();
        for (int i = 0; i < namesAndValues.length; i += 2) {
            row.put(String.valueOf(namesAndValues[i]), namesAndValues[i + 1]);
        }
        return row;
    }
}
