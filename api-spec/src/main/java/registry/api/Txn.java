package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.annotation.JsonDeserialize;
import com.fasterxml.jackson.databind.annotation.JsonSerialize;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.json.UnsignedLongJson;

/** Steps that are done all or none. Source: developer.hashicorp.com/consul/api-docs/txn */
public record Txn(List<Op> ops) {
    public Txn {
        ops = List.copyOf(ops);
    }

    /** Whether any step changes anything; if none does, the transaction is a read. */
    public boolean writes() {
        return ops.stream().anyMatch(Op::writes);
    }

    /** One step: at most one member is set; one without does nothing. */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record Op(
            @JsonProperty("KV") @Nullable Kv kv,
            @Nullable OfNode node,
            @Nullable OfService service,
            @Nullable OfCheck check) {
        private static final Set<String> KV_WRITES =
                Set.of("set", "cas", "lock", "unlock", "delete", "delete-tree", "delete-cas");
        private static final Set<String> WRITES = Set.of("set", "cas", "delete", "delete-cas");

        /**
         * Returns whether the operation has a known write verb. If several fields are set, only the
         * first one is authorized and executed, so only that one counts.
         */
        boolean writes() {
            if (kv != null) {
                return KV_WRITES.contains(kv.verb);
            }
            if (node != null) {
                return WRITES.contains(node.verb);
            }
            if (service != null) {
                return WRITES.contains(service.verb);
            }
            return check != null && WRITES.contains(check.verb);
        }
    }

    /**
     * An operation on a key.
     *
     * @param verb in Consul's spelling, such as {@code delete-tree}; not checked here
     * @param index for the verbs that compare the ModifyIndex
     */
    public record Kv(
            String verb,
            String key,
            byte @Nullable [] value,
            @JsonSerialize(using = UnsignedLongJson.Writer.class)
                    @JsonDeserialize(using = UnsignedLongJson.Reader.class)
                    long flags,
            @JsonSerialize(using = UnsignedLongJson.Writer.class)
                    @JsonDeserialize(using = UnsignedLongJson.Reader.class)
                    long index,
            String session) {}

    /** What is done with a node; verbs that compare do so with its ModifyIndex. */
    public record OfNode(String verb, Node node) {
        public OfNode {
            Objects.requireNonNull(node, "Node is missing");
        }
    }

    /**
     * What is done with an instance; verbs that compare do so with its ModifyIndex.
     *
     * @param node the name of the node that carries it
     */
    public record OfService(String verb, String node, NodeService service) {
        public OfService {
            Objects.requireNonNull(service, "Service is missing");
        }
    }

    /** What is done with a check; verbs that compare do so with its ModifyIndex. */
    public record OfCheck(String verb, HealthCheck check) {
        public OfCheck {
            Objects.requireNonNull(check, "Check is missing");
        }
    }
}
