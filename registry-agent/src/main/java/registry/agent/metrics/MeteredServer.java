package registry.agent.metrics;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.Server;

/**
 * A decorator of the local server that counts the queries and times the writes that it executes. Attempts that it
 * rejects because it is not the leader are ignored, since the sender retries them.
 */
public final class MeteredServer implements ServerClient.Forwarding {
    private final Server server;
    private final Metrics metrics;
    private final Series queries;
    private final Map<String, Series> timers = new ConcurrentHashMap<>();

    public MeteredServer(Server server, Metrics metrics) {
        this.server = server;
        this.metrics = metrics;
        queries = metrics.counter("rpc.query");
    }

    @Override
    public ServerClient serverClient() {
        return server;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        // As in Consul, a blocking query counts when it starts.
        if (request.route().kind() == RpcRoute.Kind.QUERY && server.canServe(request)) {
            queries.count();
        }
        Optional<String> timerName = request.route().timerName();
        return timerName.isPresent() ? callAndTime(request, timerName.get()) : server.call(request);
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        ApiResponse response = server.tryQuery(request);
        if (response != null) {
            queries.count();
        }
        return response;
    }

    private ApiResponse callAndTime(ServerRequest request, String timerName) throws InterruptedException {
        long startNanos = System.nanoTime();
        boolean wasExecuted = true;
        try {
            return server.call(request);
        } catch (ApiException e) {
            wasExecuted = e.kind() != ApiException.Kind.NO_LEADER;
            throw e;
        } finally {
            if (wasExecuted) {
                timers.computeIfAbsent(timerName, metrics::sample).measureSince(startNanos);
            }
        }
    }
}
