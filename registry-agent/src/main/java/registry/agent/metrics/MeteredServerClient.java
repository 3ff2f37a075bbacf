package registry.agent.metrics;

import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** A {@link ServerClient} decorator that counts the requests that this agent sends, and their failures. */
public final class MeteredServerClient implements ServerClient.Forwarding {
    private final ServerClient serverClient;
    private final boolean isServer;
    private final Series calls;
    private final Series failures;

    public MeteredServerClient(ServerClient serverClient, Metrics metrics, boolean isServer) {
        this.serverClient = serverClient;
        this.isServer = isServer;
        calls = metrics.counter("client.rpc");
        failures = metrics.counter("client.rpc.failed");
    }

    @Override
    public ServerClient serverClient() {
        return serverClient;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        calls.count();
        try {
            return serverClient.call(request);
        } catch (ApiException e) {
            // Consul counts ACL denials only on client agents.
            if (e.kind().httpStatus() >= 500 || (e.kind() == ApiException.Kind.FORBIDDEN && !isServer)) {
                failures.count();
            }
            throw e;
        }
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        ApiResponse response = serverClient.tryQuery(request);
        if (response != null) {
            calls.count();
        }
        return response;
    }
}
