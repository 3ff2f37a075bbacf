package registry.consul;

import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;

/**
 * The data of cluster peers and of non-default namespaces and partitions. An import skips it, because its names can
 * collide with those of the cluster's own data.
 */
final class ForeignData {
    /** The fields in which a row, a command or a transaction step holds its object. */
    private static final List<String> OBJECTS = List.of("Check", "DirEnt", "KV", "Node", "Query", "Service", "Session");

    /** The fields in which a command holds a batch of objects or steps. */
    private static final List<String> BATCHES =
            List.of("AuthMethods", "BindingRules", "Ops", "Policies", "Roles", "Tokens");

    /** The fields that name a peer, or a group of peers and partitions. */
    private static final List<String> PEER_FIELDS = List.of("Peer", "PeerName", "SamenessGroup");

    private ForeignData() {}

    /** Counts a row or command in {@code skipped} and returns true if it is foreign. */
    static boolean countIfForeign(JsonNode value, Map<String, Integer> skipped) {
        boolean isForeign = isForeign(value);
        if (isForeign) {
            ImportReport.count(skipped, "rows from cluster peers or non-default namespaces or partitions");
        }
        return isForeign;
    }

    /** Removes the foreign elements from a command's batch, and counts them in {@code skipped}. */
    static void removeFromBatch(JsonNode command, Map<String, Integer> skipped) {
        for (String field : BATCHES) {
            if (command.path(field) instanceof ArrayNode batch) {
                batch.removeIf(element -> countIfForeign(element, skipped));
            }
        }
    }

    /** Removes the foreign failover targets from a prepared query, and counts them in {@code skipped}. */
    static void removeFailoverTargets(JsonNode query, Map<String, Integer> skipped) {
        if (query.at("/Service/Failover/Targets") instanceof ArrayNode targets) {
            int count = targets.size();
            targets.removeIf(ForeignData::isForeign);
            if (targets.size() < count) {
                skipped.merge(
                        "failover targets in cluster peers or non-default namespaces or partitions",
                        count - targets.size(),
                        Integer::sum);
            }
        }
    }

    private static boolean isForeign(JsonNode value) {
        return value.isObject()
                && (!isDefault(value, "Namespace")
                        || !isDefault(value, "Partition")
                        || PEER_FIELDS.stream()
                                .anyMatch(
                                        field -> !value.path(field).asString("").isEmpty())
                        || OBJECTS.stream().map(value::path).anyMatch(ForeignData::isForeign));
    }

    private static boolean isDefault(JsonNode value, String field) {
        String name = value.path(field).asString("");
        return name.isEmpty() || name.equals("default");
    }
}
