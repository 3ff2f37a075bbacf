package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.annotation.JsonSerialize;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.StdConverter;

/**
 * The outcome of a transaction. Exactly one of the two fields is null.
 *
 * @param results the objects that the operations read or wrote, in order. Each object is looked up only when the
 *     iteration reaches it. Holding all results in memory would be too expensive, because one transaction can read a
 *     large key tree many times.
 */
public record TxnResult(
        @Nullable Iterable<Row> results, @Nullable List<Failure> errors) {
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record Row(
            @JsonProperty("KV") @Nullable KvPair kv,
            @Nullable Node node,

            @JsonSerialize(converter = NullTags.class) @Nullable
            NodeService service,

            @JsonSerialize(converter = NullTags.class) @Nullable
            HealthCheck check) {
        public static Row of(KvPair pair) {
            return new Row(pair, null, null, null);
        }

        public static Row of(Node node) {
            return new Row(null, node, null, null);
        }

        public static Row of(NodeService service) {
            return new Row(null, null, service, null);
        }

        public static Row of(HealthCheck check) {
            return new Row(null, null, null, check);
        }

        public long modifyIndex() {
            return kv != null
                    ? kv.modifyIndex()
                    : node != null
                            ? node.modifyIndex()
                            : service != null ? service.modifyIndex() : check != null ? check.modifyIndex() : 0;
        }
    }

    /**
     * A JSON converter for services and checks that replaces an empty tag list with null. Consul does the same in
     * transaction results and in the responses of its UI endpoints.
     */
    public static final class NullTags extends StdConverter<Object, JsonNode> {
        @Override
        public JsonNode convert(Object row) {
            var json = (ObjectNode) Json.tree(Json.write(row));
            for (String list : List.of("Tags", "ServiceTags")) {
                if (json.path(list).isArray() && json.path(list).isEmpty()) {
                    json.putNull(list);
                }
            }
            return json;
        }
    }

    /** The zero-based position of a failed operation, and the reason for the failure. */
    public record Failure(int opIndex, String what) {}

    public static TxnResult succeeded(Iterable<Row> results) {
        return new TxnResult(results, null);
    }

    public static TxnResult failed(List<Failure> errors) {
        return new TxnResult(null, List.copyOf(errors));
    }
}
