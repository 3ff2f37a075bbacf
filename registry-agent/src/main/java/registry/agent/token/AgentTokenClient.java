package registry.agent.token;

import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * The servers, for what the agent does by itself: requests without a token get one of the agent's
 * own.
 *
 * @param secret of that token; empty for none
 */
public record AgentTokenClient(ServerClient serverClient, Supplier<String> secret)
        implements ServerClient.Forwarding {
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
