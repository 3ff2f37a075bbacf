package registry.cli.testcluster;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.HealthCheck;
import registry.api.NodeInfo;
import registry.api.NodeService;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.common.client.UrlQuery;

/** Deletes the data that tests have created in a healthy cluster. ACL objects are kept. */
record DataReset(List<TestAgent> agents, TestAgent leader) {
    /** The IDs of the built-in service and check. */
    private static final Set<String> BUILT_IN_IDS = Set.of("consul", HealthCheck.SERF_HEALTH);

    /** Deletes all keys, prepared queries, sessions, services, checks and external nodes. */
    void run() throws IOException, InterruptedException {
        leader.call("DELETE", "/v1/kv/?recurse");
        for (PreparedQuery query : leader.list("/v1/query", PreparedQuery[].class)) {
            leader.call("DELETE", "/v1/query/" + query.id());
        }
        for (Session session : leader.list("/v1/session/list", Session[].class)) {
            leader.call("PUT", "/v1/session/destroy/" + session.id());
        }
        for (TestAgent agent : agents) {
            deregisterLocal(agent, "service");
            deregisterLocal(agent, "check");
        }
        // The remaining entries were registered directly in the catalog.
        for (NodeInfo node : leader.list("/v1/internal/ui/nodes", NodeInfo[].class)) {
            String name = node.node();
            if (agents.stream().anyMatch(agent -> agent.name().equals(name))) {
                deregister(
                        name,
                        "ServiceID",
                        node.services().stream().map(NodeService::id).toList());
                deregister(
                        name,
                        "CheckID",
                        node.checks().stream().map(HealthCheck::checkId).toList());
            } else {
                leader.call("PUT", "/v1/catalog/deregister", Map.of("Node", name));
            }
        }
    }

    private static void deregisterLocal(TestAgent agent, String kind) throws IOException, InterruptedException {
        for (var entry : agent.get("/v1/agent/" + kind + "s").properties()) {
            agent.call("PUT", UrlQuery.path("/v1/agent/" + kind + "/deregister/", entry.getKey()));
        }
    }

    private void deregister(String node, String requestField, List<String> ids)
            throws IOException, InterruptedException {
        for (String id : ids) {
            if (!BUILT_IN_IDS.contains(id)) {
                leader.call("PUT", "/v1/catalog/deregister", Map.of("Node", node, requestField, id));
            }
        }
    }
}
