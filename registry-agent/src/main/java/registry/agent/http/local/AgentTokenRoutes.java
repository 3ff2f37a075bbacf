package registry.agent.http.local;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.stream.Stream;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.agent.local.LocalState;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.api.AclDenial;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.common.acl.AclDenials;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Resource;
import registry.common.os.DurableFiles;
import registry.rpc.ApiResponse;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;

/**
 * The endpoints that set this agent's ACL tokens and list recent ACL denials. The token endpoints are compatible with
 * Consul 1.9.8.
 *
 * @param node the name of this agent's node
 */
record AgentTokenRoutes(ServerClient serverClient, AgentTokens tokens, LocalState local, String node) {
    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.write(Resource.AGENT)).add("PUT", "/v1/agent/token/", this::set);
        table.with(RequiredPermission.SERVERS).add("GET", "/v1/acl/denials", this::denials);
    }

    private byte[] query(RpcRoute route, ApiRequest request) throws InterruptedException {
        return serverClient.call(ServerRequest.of(route, request.credential())).body();
    }

    private ApiResponse set(ApiRequest request) throws InterruptedException {
        if (request.aclCache() == null) {
            // This query fails unless the servers have enabled ACLs, which this agent may not have noticed yet.
            ResolvedToken caller = Json.read(query(AclEndpoint.GRANT, request), ResolvedToken.class);
            new Authorizer(caller.accessorId(), caller.rules()).require(Permission.write(Resource.AGENT, node));
        }
        AgentTokenType type = AgentTokenType.of(request.rest()).orElse(null);
        if (type == null) {
            return ApiResponse.text(404, "Token \"%s\" is unknown".formatted(request.rest()));
        }
        String secret = RequestBodyDecoder.read(request.body(), body -> body.text("Token"));
        try {
            tokens.set(type, secret);
        } catch (IOException e) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL, "failed to persist the token: " + DurableFiles.explain(e), e);
        }
        local.onTokenChanged();
        return ApiResponse.empty(200);
    }

    /**
     * Returns the ACL denials that the leader and this agent have recorded. The list also includes requests that were
     * allowed only because the default policy is {@code warn}.
     */
    private ApiResponse denials(ApiRequest request) throws InterruptedException {
        var all = new LinkedHashMap<List<String>, AclDenial>();
        AclDenial[] onLeader = Json.read(query(AclEndpoint.DENIALS, request), AclDenial[].class);
        Stream.concat(Stream.of(onLeader), AclDenials.all().stream())
                .forEach(denial -> all.putIfAbsent(List.of(denial.accessorId(), denial.rule()), denial));
        return ApiResponse.json(request, all.values());
    }
}
