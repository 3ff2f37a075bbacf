package registry.agent.metrics;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** A {@link ServerClient} decorator that counts requests and measures the latency of writes. */
public final class MeteredServerClient implements ServerClient.Forwarding {
    private final ServerClient serverClient;
    private final Metrics metrics;
    private final Series queries;
    private final Series calls;
    private final Map<String, Series> timers = new ConcurrentHashMap<>();

    public MeteredServerClient(ServerClient serverClient, Metrics metrics) {
        this.serverClient = serverClient;
        this.metrics = metrics;
        queries = metrics.counter("rpc.query");
        calls = metrics.counter("client.rpc");
    }

    @Override
    public ServerClient serverClient() {
        return serverClient;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        if (!request.isWrite()) {
            queries.count();
            return callAndCount(request);
        }
        Optional<String> name = request.route().timerName();
        long startNanos = System.nanoTime();
        try {
            return callAndCount(request);
        } finally {
            if (name.isPresent()) {
                timers.computeIfAbsent(name.get(), metrics::sample).measureSince(startNanos);
            }
        }
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        ApiResponse response = serverClient.tryQuery(request);
        if (response != null) {
            queries.count();
            calls.count();
        }
        return response;
    }

    private ApiResponse callAndCount(ServerRequest request) throws InterruptedException {
        calls.count();
        try {
            return serverClient.call(request);
        } catch (ApiException e) {
            // Client errors (4xx) do not count as failed RPCs.
            if (e.kind().httpStatus() >= 500) {
                metrics.counter("client.rpc.failed").count();
            }
            throw e;
        }
    }
}
