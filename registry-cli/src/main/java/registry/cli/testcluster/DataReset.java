package registry.cli.testcluster;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.HealthCheck;
import registry.common.client.UrlQuery;

/** Deletes the data that tests have created in a healthy cluster. ACL objects are kept. */
record DataReset(List<TestAgent> agents, TestAgent leader) {
    /** The IDs of the built-in service and check. */
    private static final Set<String> BUILT_IN_IDS = Set.of("consul", HealthCheck.SERF_HEALTH);

    /** Deletes all keys, prepared queries, sessions, services, checks and external nodes. */
    void run() throws IOException, InterruptedException {
        leader.call("DELETE", "/v1/kv/?recurse");
        for (JsonNode query : leader.get("/v1/query")) {
            leader.call("DELETE", "/v1/query/" + query.path("ID").asText());
        }
        for (JsonNode session : leader.get("/v1/session/list")) {
            leader.call("PUT", "/v1/session/destroy/" + session.path("ID").asText());
        }
        for (TestAgent agent : agents) {
            deregisterLocal(agent, "service");
            deregisterLocal(agent, "check");
        }
        // The remaining entries were registered directly in the catalog.
        for (JsonNode node : leader.get("/v1/internal/ui/nodes")) {
            String name = node.path("Node").asText();
            if (agents.stream().anyMatch(agent -> agent.name().equals(name))) {
                deregister(name, "ServiceID", node.path("Services"), "ID");
                deregister(name, "CheckID", node.path("Checks"), "CheckID");
            } else {
                leader.call("PUT", "/v1/catalog/deregister", Map.of("Node", name));
            }
        }
    }

    private static void deregisterLocal(TestAgent agent, String kind)
            throws IOException, InterruptedException {
        for (var entry : agent.get("/v1/agent/" + kind + "s").properties()) {
            agent.call("PUT", UrlQuery.path("/v1/agent/" + kind + "/deregister/", entry.getKey()));
        }
    }

    private void deregister(String node, String requestField, JsonNode entries, String idField)
            throws IOException, InterruptedException {
        for (JsonNode entry : entries) {
            String id = entry.path(idField).asText();
            if (!BUILT_IN_IDS.contains(id)) {
                leader.call(
                        "PUT", "/v1/catalog/deregister", Map.of("Node", node, requestField, id));
            }
        }
    }
}
