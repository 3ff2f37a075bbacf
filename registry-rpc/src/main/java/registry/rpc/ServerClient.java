package registry.rpc;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;

/**
 * A client for the servers of a datacenter. Callers do not need to know which server responds, or whether it runs in
 * this process. Implementations are thread-safe.
 */
public interface ServerClient {
    /**
     * A base interface for decorators. By default, its methods delegate to the client that {@link #serverClient}
     * returns.
     */
    interface Forwarding extends ServerClient {
        /** Returns the delegate. */
        ServerClient serverClient();

        @Override
        default ApiResponse call(ServerRequest request) throws InterruptedException {
            return serverClient().call(request);
        }

        @Override
        default @Nullable ApiResponse tryQuery(ServerRequest request) {
            return serverClient().tryQuery(request);
        }

        @Override
        default Optional<String> leaderAddress() {
            return serverClient().leaderAddress();
        }

        @Override
        default List<String> peers() {
            return serverClient().peers();
        }

        @Override
        default List<String> datacenters() {
            return serverClient().datacenters();
        }

        @Override
        default Optional<String> clusterProblem() {
            return serverClient().clusterProblem();
        }

        @Override
        default Freshness freshness() {
            return serverClient().freshness();
        }

        @Override
        default void abandonBlockedReads() {
            serverClient().abandonBlockedReads();
        }
    }

    /**
     * Sends a request of any {@linkplain RpcRoute.Kind kind} and waits for the response. A blocking query returns when
     * its result changes or its wait time elapses. A write returns when it is durable on a quorum and applied.
     * Interrupting the thread cancels a query.
     *
     * @throws ApiException if the request is rejected, there is no leader, or the servers are overloaded; the message
     *     is intended for the user
     */
    ApiResponse call(ServerRequest request) throws InterruptedException;

    /**
     * Sends a query like {@link #call(ServerRequest)}, and cancels it if no response arrives within {@code timeout}.
     *
     * @throws ApiException TIMEOUT if there is no response in time
     */
    default ApiResponse call(ServerRequest request, Duration timeout) throws InterruptedException {
        var task = new FutureTask<>(() -> call(request));
        Thread.ofVirtual().name("read").start(task);
        try {
            return task.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            throw new ApiException(ApiException.Kind.TIMEOUT, "timed out waiting for a response", e);
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } finally {
            task.cancel(true);
        }
    }

    /**
     * Sends a write with {@code body} encoded as JSON, and waits for the response.
     *
     * @throws ApiException {@code UNKNOWN} if the thread is interrupted, because the write may still be applied. Other
     *     failures are reported as for {@link #call(ServerRequest)}.
     */
    default ApiResponse write(RpcRoute route, Credential credential, Object body) {
        try {
            return call(ServerRequest.of(route, credential).withBody(Json.write(body)));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ApiException(ApiException.Kind.UNKNOWN, "interrupted", e);
        }
    }

    /**
     * Serves a cheap query from the state in this process without blocking. Returns null if that is not possible or the
     * query fails; the caller then uses {@link #call(ServerRequest)}.
     */
    default @Nullable ApiResponse tryQuery(ServerRequest request) {
        return null;
    }

    /** Returns the leader's RPC address as {@code ip:port}, or empty if no leader is known. */
    default Optional<String> leaderAddress() {
        return Optional.empty();
    }

    /**
     * Returns the RPC addresses of the voters as {@code ip:port}. If no server reports the voters, a client agent
     * returns the addresses of all servers that it knows.
     */
    default List<String> peers() {
        return List.of();
    }

    /**
     * Returns how up to date this server's state is, which determines whether it is suitable for stale reads. The
     * result has no meaning on a client agent.
     */
    default Freshness freshness() {
        return Freshness.CURRENT;
    }

    /**
     * Fails the blocking queries that are waiting in this process with {@code NO_LEADER}, so that they are retried on
     * another server. Meaningful only on a server.
     */
    default void abandonBlockedReads() {}

    /** Returns a client for another datacenter. Its calls fail while the datacenter is unknown. */
    default ServerClient in(String datacenter) {
        return request -> call(request.in(datacenter));
    }

    /** Returns the other known datacenters, nearest first. */
    default List<String> datacenters() {
        return List.of();
    }

    /**
     * Returns a message if this agent has no cluster yet, or can reach servers but does not use them, for example
     * because they belong to another cluster. The message explains the problem and how to fix it. Returns empty if
     * there is no such problem.
     */
    default Optional<String> clusterProblem() {
        return Optional.empty();
    }
}
