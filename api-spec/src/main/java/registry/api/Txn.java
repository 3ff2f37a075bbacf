package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.json.UnsignedLongJson;
import tools.jackson.databind.annotation.JsonDeserialize;
import tools.jackson.databind.annotation.JsonSerialize;

/** A list of operations that are applied atomically. See developer.hashicorp.com/consul/api-docs/txn. */
public record Txn(List<Op> ops) {
    public Txn {
        ops = List.copyOf(ops);
    }

    /** Returns true if any operation is a write, or false if the transaction is read-only. */
    public boolean writes() {
        return ops.stream().anyMatch(Op::writes);
    }

    /**
     * One operation of a transaction. Normally exactly one of the four fields is set. If all four are null, the
     * operation has no effect.
     */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record Op(
            @JsonProperty("KV") @Nullable Kv kv,
            @Nullable NodeOp node,
            @Nullable ServiceOp service,
            @Nullable CheckOp check) {
        private static final Set<String> KV_WRITES =
                Set.of("set", "cas", "lock", "unlock", "delete", "delete-tree", "delete-cas");
        private static final Set<String> WRITES = Set.of("set", "cas", "delete", "delete-cas");

        /**
         * Returns whether this operation is a write. An unknown verb does not count as a write. If more than one of the
         * KV, node, service and check fields is set, only the first in that order counts. Servers authorize and execute
         * only that field.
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
     * @param verb the verb as Consul spells it, such as {@code delete-tree}; this record does not validate it
     * @param index the modify index that the check-and-set verbs expect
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

    /** An operation on a node. The check-and-set verbs compare the node's modify index. */
    public record NodeOp(String verb, Node node) {
        public NodeOp {
            Objects.requireNonNull(node, "Node is missing");
        }
    }

    /**
     * An operation on a service instance. The check-and-set verbs compare the instance's modify index.
     *
     * @param node the name of the instance's node
     */
    public record ServiceOp(String verb, String node, NodeService service) {
        public ServiceOp {
            Objects.requireNonNull(service, "Service is missing");
        }
    }

    /** An operation on a check. The check-and-set verbs compare the check's modify index. */
    public record CheckOp(String verb, HealthCheck check) {
        public CheckOp {
            Objects.requireNonNull(check, "Check is missing");
        }
    }
}
