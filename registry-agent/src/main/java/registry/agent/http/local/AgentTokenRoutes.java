package registry.agent.http.local;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.agent.token.AgentTokens;
import registry.agent.token.TokenUse;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.os.DurableFiles;
import registry.server.acl.policy.Refusals;
import registry.server.acl.policy.Refusals.Refusal;
import registry.server.acl.policy.Resource;
import registry.api.compat.GoBody;
import registry.rpc.Answer;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** This agent's own tokens, and what it has refused to others. Source: Consul 1.9.8 */
record AgentTokenRoutes(ServerClient serverClient, AgentTokens tokens) {
    void addTo(RouteTable.Builder table) {
        table.with(Need.write(Resource.AGENT)).add("PUT", "/v1/agent/token/", this::set);
        table.with(Need.SERVERS).add("GET", "/v1/acl/denials", this::denials);
    }

    private byte[] ask(String method) throws InterruptedException {
        return serverClient.read(ServerRequest.now(method, "", Map.of())).body();
    }

    private Answer set(Request request) throws InterruptedException {
        // While access control is off this is refused.
        ask(ServerRequest.ACL_GRANT);
        TokenUse use = TokenUse.of(request.rest()).orElse(null);
        if (use == null) {
            return Answer.text(404, "Token \"%s\" is unknown".formatted(request.rest()));
        }
        String secret = GoBody.read(request.body(), body -> body.text("Token"));
        try {
            tokens.set(use, secret);
        } catch (IOException e) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL,
                    "the token was not kept: " + DurableFiles.explain(e),
                    e);
        }
        return Answer.empty(200);
    }

    /** What the servers' leader has refused or would have, and this agent itself. */
    private Answer denials(Request request) throws InterruptedException {
        var all = new LinkedHashMap<List<String>, Refusal>();
        Stream.concat(
                        Stream.of(Json.read(ask(ServerRequest.ACL_REFUSALS), Refusal[].class)),
                        Refusals.all().stream())
                .forEach(each -> all.putIfAbsent(List.of(each.accessorId(), each.rule()), each));
        return Answer.json(request, all.values());
    }
}
