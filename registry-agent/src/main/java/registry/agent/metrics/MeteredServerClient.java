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
    public ApiResponse read(ServerRequest request) throws InterruptedException {
        if (!request.isWrite()) {
            queries.count();
            return counted(request);
        }
        String name = nameOf(request.method());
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
    public @Nullable ApiResponse readNow(ServerRequest request) {
        ApiResponse reply = serverClient.readNow(request);
        if (reply != null) {
            queries.count();
        }
        return reply;
    }

    /** As Consul calls a write; empty for one that it does not measure. */
    private static String nameOf(String method) {
        return switch (method) {
            case "PUT /v1/catalog/register", ServerRequest.CATALOG_REGISTER -> "catalog.register";
            case "PUT /v1/catalog/deregister" -> "catalog.deregister";
            case "PUT /v1/kv/", "DELETE /v1/kv/" -> "kvs.apply";
            case "PUT /v1/session/create", "PUT /v1/session/destroy/" -> "session.apply";
            case "PUT /v1/session/renew/" -> "session.renew";
            case ServerRequest.TXN_APPLY -> "txn.apply";
            case "POST /v1/query", "PUT /v1/query/", "DELETE /v1/query/" -> "prepared-query.apply";
            default -> "";
        };
    }

    private ApiResponse counted(ServerRequest request) throws InterruptedException {
        if (calls == null) {
            return serverClient.read(request);
        }
        calls.count();
        try {
            return serverClient.read(request);
        } catch (ApiException e) {
            // What the client has caused is an answer too.
            if (e.kind().httpStatus() >= 500) {
                metrics.counter("client.rpc.failed").count();
            }
            throw e;
        }
    }
}
