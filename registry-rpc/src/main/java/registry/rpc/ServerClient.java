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

/** Requests that an agent sends to the servers, whichever of them answers. */
public interface ServerClient {
    /** Changes some of what it passes on to another. */
    interface Forwarding extends ServerClient {
        ServerClient serverClient();

        @Override
        default ApiResponse read(ServerRequest request) throws InterruptedException {
            return serverClient().read(request);
        }

        @Override
        default @Nullable ApiResponse readNow(ServerRequest request) {
            return serverClient().readNow(request);
        }

        @Override
        default String leader() {
            return serverClient().leader();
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
     * Reads, or writes through the log. Blocks until the answer is there: for a blocking query
     * until its data changes or its time is up, for a write until it is durable on a quorum and
     * applied. Interrupting the thread cancels a read.
     *
     * @throws ApiException when refused (the text is for the user), without a leader, or when
     *     overloaded
     */
    ApiResponse read(ServerRequest request) throws InterruptedException;

    /** Writes for this process itself: {@code value} goes as JSON. */
    default ApiResponse write(String method, Object value) {
        try {
            return read(ServerRequest.write(method, Json.write(value)));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ApiException(ApiException.Kind.UNKNOWN, "interrupted", e);
        }
    }

    /**
     * The same for those who can't wait longer than {@code limit}.
     *
     * @throws ApiException TIMEOUT when there is no answer by then
     */
    default ApiResponse read(ServerRequest request, Duration limit) throws InterruptedException {
        var reading = new FutureTask<>(() -> read(request));
        Thread.ofVirtual().name("read").start(reading);
        try {
            return reading.get(limit.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            throw new ApiException(ApiException.Kind.TIMEOUT, "no answer in time", e);
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } finally {
            reading.cancel(true);
        }
    }

    /**
     * The answer, if this process has the state and the answer is short; else null, also for an
     * error. Never blocks.
     */
    default @Nullable ApiResponse readNow(ServerRequest request) {
        return null;
    }

    /** The leader's RPC address as {@code ip:port}, empty while none is known. */
    default String leader() {
        return "";
    }

    /** The RPC addresses of all voters as {@code ip:port}, as far as they are known. */
    default List<String> peers() {
        return List.of();
    }

    /** Returns the freshness of the state in this process. Meaningful only on a server. */
    default Freshness freshness() {
        return Freshness.CURRENT;
    }

    /**
     * Fails the blocking queries that are waiting for the state in this process with NO_LEADER, so
     * that they are retried on another server. Meaningful only on a server.
     */
    default void abandonBlockedReads() {}

    /** The servers of another datacenter. All is refused while none of that name is known. */
    default ServerClient in(String datacenter) {
        return request -> read(request.in(datacenter));
    }

    /** The other datacenters that can be asked, the nearest first. */
    default List<String> datacenters() {
        return List.of();
    }

    /** Returns why this agent does not use the servers that respond, and how to fix that. */
    default Optional<String> clusterProblem() {
        return Optional.empty();
    }
}
