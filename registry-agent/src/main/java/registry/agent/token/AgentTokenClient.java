package registry.agent.token;

import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * A server client for the agent's internal requests. It adds one of the agent's tokens to each request that does not
 * already have a token.
 *
 * @param secret the supplier of the token's secret ID; supplies an empty string if there is no token
 */
public record AgentTokenClient(ServerClient serverClient, Supplier<String> secret) implements ServerClient.Forwarding {
    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return serverClient.call(withToken(request));
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        return serverClient.tryQuery(withToken(request));
    }

    private ServerRequest withToken(ServerRequest request) {
        return request.token().isEmpty() ? request.withToken(secret.get()) : request;
    }
}
