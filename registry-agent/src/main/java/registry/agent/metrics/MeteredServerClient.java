package registry.agent.metrics;

import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** Counts what an agent asks of the servers, and measures what it writes. */
public final class MeteredServerClient implements ServerClient.Forwarding {
    private final ServerClient serverClient;
    private final Metrics metrics;
    private final Series queries;

    /** Null on a server. */
    private final @Nullable Series calls;

    /**
     * @param remote whether this is a client agent, whose requests all go to other processes; they
     *     are counted, and those that fail
     */
    public MeteredServerClient(ServerClient serverClient, Metrics metrics, boolean remote) {
        this.serverClient = serverClient;
        this.metrics = metrics;
        queries = metrics.counter("rpc.query");
        calls = remote ? metrics.counter("client.rpc") : null;
    }

    @Override
    public ServerClient serverClient() {
        return serverClient;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        if (!request.isWrite()) {
            queries.count();
            return counted(request);
        }
        String name = request.route().timerName();
        long begin = System.nanoTime();
        try {
            return counted(request);
        } finally {
            if (!name.isEmpty()) {
                metrics.sample(name).measureSince(begin);
            }
        }
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        ApiResponse reply = serverClient.tryQuery(request);
        if (reply != null) {
            queries.count();
        }
        return reply;
    }

    private ApiResponse counted(ServerRequest request) throws InterruptedException {
        if (calls == null) {
            return serverClient.call(request);
        }
        calls.count();
        try {
            return serverClient.call(request);
        } catch (ApiException e) {
            // What the client has caused is an answer too.
            if (e.kind().httpStatus() >= 500) {
                metrics.counter("client.rpc.failed").count();
            }
            throw e;
        }
    }
}
