package registry.agent.http.local;

import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Membership;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringReport;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.api.KeyringPool;
import registry.api.Member;
import registry.api.compat.GoBool;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/**
 * The {@code /v1/operator/keyring} endpoints for the gossip encryption keys, compatible with Consul 1.9.8. There is no
 * separate WAN keyring. For compatibility, responses include a WAN pool that consists of the LAN pool's servers and has
 * the same keys, unless their WAN ports are disabled.
 */
record KeyringRoutes(Membership membership, String datacenter) {
    private static final String PATH = "/v1/operator/keyring";

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.read(Resource.KEYRING)).add("GET", PATH, this::list);
        RouteTable.Builder writes = table.with(RequiredPermission.write(Resource.KEYRING), RouteFlag.DATACENTER);
        writes.add("POST", PATH, request -> change(request, KeyringOp.INSTALL));
        writes.add("PUT", PATH, request -> change(request, KeyringOp.USE));
        writes.add("DELETE", PATH, request -> change(request, KeyringOp.REMOVE));
    }

    private ApiResponse list(ApiRequest request) {
        checkRelayFactor(request);
        KeyringReport report = run(KeyringOp.LIST, "", isLocalOnly(request));
        int servers = Math.min(countServers(), report.nodes());
        KeyringPool lan = pool(false, report.nodes(), report);
        return ApiResponse.json(
                request, membership.hasWanPool() ? List.of(pool(true, servers, report), lan) : List.of(lan));
    }

    private KeyringPool pool(boolean wan, int nodes, KeyringReport report) {
        return new KeyringPool(
                wan, datacenter, "", capCounts(nodes, report.keys()), capCounts(nodes, report.primaryKeys()), nodes);
    }

    private ApiResponse change(ApiRequest request, KeyringOp op) {
        checkRelayFactor(request);
        if (isLocalOnly(request)) {
            throw ApiException.badRequest("Bad request: Invalid use of local-only: it can be used only to list keys");
        }
        String key = RequestBodyDecoder.read(request.body(), body -> body.text("Key"));
        run(op, key, false);
        return ApiResponse.empty(200);
    }

    private static void checkRelayFactor(ApiRequest request) {
        String factor = request.query().first("relay-factor");
        if (!factor.matches("[0-5]?")) {
            throw ApiException.badRequest("Bad request: Invalid relay-factor: \"" + factor + "\", expected 0 to 5");
        }
    }

    private static boolean isLocalOnly(ApiRequest request) {
        String text = request.query().first("local-only");
        if (text.isEmpty()) {
            return false;
        }
        @Nullable Boolean localOnly = GoBool.parse(text);
        if (localOnly == null) {
            throw ApiException.badRequest("Bad request: Invalid local-only: \"" + text + "\", expected true or false");
        }
        return localOnly;
    }

    /**
     * Runs a keyring operation on the members.
     *
     * @throws ApiException if the operation fails on any node. The message lists those nodes; the other nodes have
     *     applied the change.
     */
    private KeyringReport run(KeyringOp op, String key, boolean localOnly) {
        KeyringReport report = membership.keyring(op, key, localOnly);
        if (report.errors().isEmpty()) {
            return report;
        }
        throw ApiException.rejected("%d of %d nodes reported failure: %s"
                .formatted(report.errors().size(), report.nodes(), report.errors()));
    }

    private int countServers() {
        return (int) membership.members().stream()
                .filter(member -> member.status() == Member.ALIVE)
                .filter(member -> "consul".equals(member.tags().get("role")))
                .count();
    }

    private static SortedMap<String, Integer> capCounts(int nodes, SortedMap<String, Integer> keys) {
        var capped = new TreeMap<>(keys);
        capped.replaceAll((key, count) -> Math.min(nodes, count));
        return capped;
    }
}
