package registry.agent.token;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.ResolvedToken;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.catalog.CatalogEndpoint;
import registry.server.members.AgentNodeEndpoint;

final class NodeClientTest {
    private static final String NODE = "node \"n1\" { policy = \"%s\" }\n";
    private static final String SERVICES = "service_prefix \"\" { policy = \"read\" }\n";

    /** The rules of each token, by secret. */
    private static final Map<String, String> RULES = Map.of(
            "node",
            NODE.formatted("write") + SERVICES,
            "node-only",
            NODE.formatted("write"),
            "dns",
            NODE.formatted("read") + SERVICES,
            "none",
            "");

    @TempDir
    private Path dir;

    @ParameterizedTest
    @CsvSource({
        // agent token, default token, rules of the identity, token for reads, token for writes
        "'',   '',        node, identity,  identity",
        "none, node,      node, none,      none",
        "'',   node,      node, node,      node",
        "'',   node,      none, node,      node",
        "'',   dns,       node, dns,       identity",
        "'',   dns,       none, dns,       dns",
        "'',   node-only, node, identity,  node-only",
        "'',   node-only, none, node-only, node-only",
        "'',   none,      node, identity,  identity",
        "'',   deleted,   node, identity,  identity",
        "'',   deleted,   none, deleted,   deleted"
    })
    void usesAgentTokenThenDefaultTokenThenIdentity(
            String agent, String fallback, String identity, String reads, String writes) throws Exception {
        var secrets = Map.of(AgentTokenType.AGENT, agent, AgentTokenType.DEFAULT, fallback);
        var tokens = new AgentTokens(dir, new AgentTokens.Config(secrets, false));
        for (DefaultPolicy policy : List.of(DefaultPolicy.DENY, DefaultPolicy.WARN)) {
            ServerClient servers = request -> {
                boolean isIdentity = request.token().equals(tokens.nodeSecret());
                return request.route() == AclEndpoint.GRANT
                        ? resolve(isIdentity ? identity : request.token(), policy)
                        : ApiResponse.text(200, isIdentity ? "identity" : request.token());
            };
            var client = new NodeClient(servers, tokens, "n1");
            var read = ServerRequest.of(CatalogEndpoint.NODE_SERVICES, Credential.NONE, "n1");
            var write = ServerRequest.of(CatalogEndpoint.DEREGISTER, Credential.NONE);

            assertThat(client.call(read).body()).asString().isEqualTo(reads);
            assertThat(client.call(write).body()).asString().isEqualTo(writes);
            for (var route : List.of(AgentNodeEndpoint.SERVICES, AgentNodeEndpoint.CHECKS)) {
                assertThat(client.call(ServerRequest.of(route, Credential.NONE, "n1"))
                                .body())
                        .asString()
                        .isEqualTo(writes);
            }
            assertThat(client.call(write.withToken("own")).body()).asString().isEqualTo("own");
        }
    }

    private static ApiResponse resolve(String secret, DefaultPolicy policy) {
        String rules = RULES.get(secret);
        if (rules == null) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found");
        }
        return ApiResponse.json(Json.write(new ResolvedToken("id", List.of(rules), policy, "")));
    }
}
