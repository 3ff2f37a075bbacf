package registry.agent.token;

import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.acl.StateTokenResolver;
import registry.server.members.AgentNodeEndpoint;

/**
 * A server client for the requests that the agent sends on behalf of its own node. A request that has no token is sent
 * with the agent token or, as in Consul, with the default token. The node's automatic identity is used if neither is
 * set, or if it has a permission that the default token lacks.
 *
 * <p>The permissions are looked up before the request is sent, because a denied read cannot be detected: the servers
 * respond as if the node did not exist.
 */
public record NodeClient(ServerClient serverClient, AgentTokens tokens, String node)
        implements ServerClient.Forwarding {
    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        ServerRequest identified = request.route() == AgentNodeEndpoint.REGISTER ? withNodeDigest(request) : request;
        return serverClient.call(request.token().isEmpty() ? identified.withToken(secretFor(request)) : identified);
    }

    /** Identifies this installation in a {@linkplain AgentNodeEndpoint#REGISTER registration}. */
    private ServerRequest withNodeDigest(ServerRequest registration) {
        String digest = StateTokenResolver.digest(tokens.nodeSecret());
        return registration
                .derive(registration.route(), digest, registration.params())
                .withBody(registration.body());
    }

    /** Returns null, because selecting the token may block. */
    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        return null;
    }

    private String secretFor(ServerRequest request) throws InterruptedException {
        Optional<String> configured = tokens.secret(AgentTokenType.AGENT);
        String identity = tokens.nodeSecret();
        if (configured.isEmpty()) {
            return identity;
        }
        String secret = configured.get();
        boolean needsNodeWrite = request.isWrite()
                || request.route() == AgentNodeEndpoint.SERVICES
                || request.route() == AgentNodeEndpoint.CHECKS;
        List<Permission> required = needsNodeWrite
                ? List.of(Permission.write(Resource.NODE, node))
                : List.of(Permission.read(Resource.NODE, node), Permission.read(Resource.SERVICE, ""));
        boolean isDefault = configured.equals(tokens.secret(AgentTokenType.DEFAULT));
        return isDefault && !grants(secret, required) && grants(identity, required) ? identity : secret;
    }

    private boolean grants(String secret, List<Permission> required) throws InterruptedException {
        try {
            ApiResponse token = serverClient.call(ServerRequest.of(AclEndpoint.GRANT, new Credential.Token(secret)));
            CompiledPolicy rules = Json.read(token.body(), ResolvedToken.class).rules();
            return required.stream().allMatch(rules::grants);
        } catch (ApiException e) {
            return switch (e.kind()) {
                case ACL_DISABLED -> true;
                case FORBIDDEN -> false;
                default -> throw e;
            };
        }
    }
}
