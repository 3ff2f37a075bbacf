package registry.consul;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.catalog.MetadataValidator;
import registry.server.kv.KvTable;
import registry.server.state.State;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Rewrites a state so that Consul 1.9.8 can restore it. A Consul server panics if it cannot decode or index a row of a
 * snapshot, so such data is converted to an equivalent if there is one, and is otherwise omitted with a warning.
 */
final class ExportAdapter {
    /**
     * The fields of Consul's proxy struct, each with a value of its type. An empty object stands for any object. The
     * registry stores these settings without validating them.
     */
    private static final JsonNode PROXY_SCHEMA = Json.tree("""
            {"DestinationServiceName": "", "DestinationServiceID": "", "LocalServiceAddress": "",
             "LocalServicePort": 0, "Config": {}, "MeshGateway": {"Mode": ""},
             "Upstreams": [{"DestinationType": "", "DestinationNamespace": "", "DestinationName": "",
                            "Datacenter": "", "LocalBindAddress": "", "LocalBindPort": 0, "Config": {},
                            "MeshGateway": {"Mode": ""}}],
             "Expose": {"Checks": false, "Paths": [{"ListenerPort": 0, "Path": "", "LocalPathPort": 0,
                                                    "Protocol": "", "ParsedFromCheck": false}]}}
            """.getBytes(StandardCharsets.US_ASCII));

    private ExportAdapter() {}

    /**
     * Returns the state to export.
     *
     * @param warnings receives a message for each object that is omitted or may work differently in Consul
     */
    static State adapt(State state, Consumer<String> warnings) {
        var tx = new Tx(state, state.index(), state.time());
        for (Instance instance : state.table(CatalogTable.INSTANCES).rows().values()) {
            adaptService(tx, instance, warnings);
        }
        // Deleting all keys leaves this tombstone. Consul cannot index an empty key.
        tx.delete(KvTable.TOMBSTONES, "");
        QueryExporter.adapt(tx, warnings);
        TemplatedPolicyExporter.adapt(tx, warnings);
        return tx.after();
    }

    private static void adaptService(Tx tx, Instance instance, Consumer<String> warnings) {
        NodeService service = instance.service();
        String owner = "service %s on node %s".formatted(service.id(), instance.node());
        SortedMap<String, String> meta = acceptedMeta(
                service.meta(),
                key -> warnings.accept(
                        "omitted the metadata \"%s\" of %s: Consul accepts neither values over 512 bytes nor keys with dots"
                                .formatted(key, owner)));
        List<String> omitted = new ArrayList<>();
        JsonNode proxy = conforming("Proxy", service.proxy(), PROXY_SCHEMA, omitted);
        if (!omitted.isEmpty()) {
            warnings.accept("omitted %s of %s: Consul 1.9.8 has no such field, or expects another type"
                    .formatted(String.join(", ", omitted), owner));
        }
        NodeService adapted = service.with(s -> {
            s.meta = meta;
            s.proxy = proxy == null ? JsonNodeFactory.instance.objectNode() : proxy;
        });
        if (!adapted.equals(service)) {
            tx.put(CatalogTable.INSTANCES, new Instance(instance.node(), adapted));
        }
    }

    private static @Nullable SortedMap<String, String> acceptedMeta(
            @Nullable SortedMap<String, String> meta, Consumer<String> omittedKeys) {
        if (meta == null) {
            return null;
        }
        var accepted = new TreeMap<String, String>();
        meta.forEach((key, value) -> {
            if (MetadataValidator.isAcceptedByConsul(key, value)) {
                accepted.put(key, value);
            } else {
                omittedKeys.accept(key);
            }
        });
        return accepted;
    }

    /**
     * Returns the part of a value that matches its schema, or null if nothing does.
     *
     * @param omitted receives the path of each part that does not match, unless that part is unset
     */
    private static @Nullable JsonNode conforming(String path, JsonNode value, JsonNode schema, List<String> omitted) {
        boolean isInteger = value.isIntegralNumber() && value.canConvertToInt();
        if (!value.isNull() && (value.getNodeType() != schema.getNodeType() || (value.isNumber() && !isInteger))) {
            if (!Json.isZero(value)) {
                omitted.add(path);
            }
            return null;
        }
        if (value.isArray()) {
            ArrayNode elements = JsonNodeFactory.instance.arrayNode();
            for (JsonNode element : value) {
                JsonNode kept = conforming(path + "[]", element, schema.path(0), omitted);
                if (kept != null) {
                    elements.add(kept);
                }
            }
            return elements;
        }
        if (value.isObject() && !schema.isEmpty()) {
            ObjectNode fields = JsonNodeFactory.instance.objectNode();
            for (Map.Entry<String, JsonNode> field : value.properties()) {
                String name = field.getKey();
                JsonNode kept = conforming(path + "." + name, field.getValue(), schema.path(name), omitted);
                if (kept != null) {
                    fields.set(name, kept);
                }
            }
            return fields;
        }
        return value;
    }
}
