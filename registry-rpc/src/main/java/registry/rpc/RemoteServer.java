package registry.rpc;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.limit.ClientQuota;
import registry.common.util.ByteArrays;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;

/**
 * An RPC client for one remote server. Each call is a single attempt; {@link RetryingServerClient} handles retries.
 * This class is thread-safe.
 */
public final class RemoteServer implements RpcTarget, AutoCloseable {
    /**
     * The margin that is added to the server's maximum processing time to compute a request's timeout. Cancellations,
     * and chunk fetches on a LAN, use this value as their entire timeout.
     */
    private static final long TIMEOUT_MARGIN_MILLIS = 10_000;

    private static final long WRITE_TIMEOUT_MILLIS = 30_000;

    /** The maximum time that a write or a chunk fetch waits for room in the connection's send queue. */
    private static final long ENQUEUE_TIMEOUT_MILLIS = 1_000;

    private static final int STATUS_TIMEOUT_MILLIS = 1_000;

    /**
     * The timeout of status requests and chunk fetches between datacenters. Their replies can be queued behind a large
     * response, so it exceeds the timeout of a non-blocking read. The connection's read timeout detects a silent server
     * much earlier.
     */
    private static final long WAN_TIMEOUT_MILLIS = 45_000;

    private static final AtomicLong IDS = new AtomicLong();

    private final String address;
    private final PeerDialer dialer;
    private final boolean forwards;

    /** The pending requests that are safe to retry on another server: reads, and writes with a request ID. */
    private final Set<CompletableFuture<byte[]>> retriableRequests = ConcurrentHashMap.newKeySet();

    /**
     * Creates a client for one server.
     *
     * @param address the server's RPC address, used in error messages
     * @param dialer maintains the connection; closed when this object is closed
     * @param forwards whether requests are marked as forwarded to the leader, so that the receiver does not forward
     *     them again
     */
    public RemoteServer(String address, PeerDialer dialer, boolean forwards) {
        this.address = address;
        this.dialer = dialer;
        this.forwards = forwards;
    }

    public String address() {
        return address;
    }

    public boolean isConnected() {
        return dialer.connection() != null;
    }

    /** Reconnects without waiting for the backoff delay, if there is no connection. Does not block. */
    public void dialNow() {
        dialer.wake();
    }

    @Override
    public void close() {
        dialer.close();
    }

    /** Returns whether a read, or a write with a request ID, is waiting for a response. */
    public boolean hasRetriableRequests() {
        return !retriableRequests.isEmpty();
    }

    private PeerConnection requireConnection() {
        PeerConnection connection = dialer.connection();
        if (connection == null) {
            throw unresponsiveError();
        }
        return connection;
    }

    /**
     * Returns the retriable error for an unresponsive server. If this client forwards requests from one server to
     * another, the error message includes the receiver's address. The receiver is usually the leader, but it can be a
     * follower for a stale read. A failed connection to another datacenter must not look like a lost quorum there,
     * because registry-haproxy treats the two differently.
     */
    private ApiException unresponsiveError() {
        return forwards || dialer.isWan()
                ? new ApiException(ApiException.Kind.NO_LEADER, "the server at " + address + " is not responding")
                : ApiException.noLeader();
    }

    /**
     * Aborts the pending retriable requests. Reads fail with {@code NO_LEADER}, and writes that have a request ID fail
     * with {@code UNKNOWN}.
     */
    public void abandon() {
        for (CompletableFuture<byte[]> response : retriableRequests) {
            response.completeExceptionally(new IOException("stopped waiting for a response"));
        }
    }

    @Override
    public ApiResponse send(ServerRequest request, RetryState retryState) throws InterruptedException {
        PeerConnection connection = requireConnection();
        long id = IDS.incrementAndGet();
        int leaderWaitMillis = retryState.serverLeaderWaitMillis(System.nanoTime());
        byte[] body = new RpcCodec.RpcRequest(forwards, leaderWaitMillis, id, retryState.requestId(), request).bytes();
        boolean isWrite = request.isWrite();
        long blockingMillis =
                request.minIndex() == 0 ? 0 : Math.max(0, request.maxWait().toMillis());
        long timeoutMillis = (isWrite ? WRITE_TIMEOUT_MILLIS : blockingMillis + blockingMillis / 16)
                + leaderWaitMillis
                + ClientQuota.QUEUE_TIMEOUT.toMillis()
                + TIMEOUT_MARGIN_MILLIS;
        CompletableFuture<byte[]> response =
                connection.call(RpcCodec.REQUEST, body, timeoutMillis, isWrite ? ENQUEUE_TIMEOUT_MILLIS : 0);
        if (!isWrite || retryState.requestId() != null) {
            retriableRequests.add(response);
        }
        boolean needsCancel = !isWrite;
        try {
            byte[] bytes = response.get();
            needsCancel = false;
            return RpcCodec.decodeResponse(bytes, out -> fetch(connection, id, out));
        } catch (ExecutionException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            needsCancel &= !(cause instanceof PeerConnection.RequestRejectedException);
            throw failure(cause, isWrite);
        } catch (RpcCodec.MalformedFrameException e) {
            throw failure(e, isWrite);
        } catch (InterruptedException e) {
            if (isWrite) {
                Thread.currentThread().interrupt();
                throw unknownOutcome(e);
            }
            throw e;
        } finally {
            retriableRequests.remove(response);
            if (needsCancel) {
                cancel(connection, id);
            }
        }
    }

    private ApiException failure(Throwable cause, boolean isWrite) {
        return switch (cause) {
            case PeerConnection.RequestRejectedException rejection -> rejectionError(rejection);
            case Throwable _ when isWrite -> unknownOutcome(cause);
            case TimeoutException timeout ->
                new ApiException(ApiException.Kind.TIMEOUT, "rpc error making call: " + timeout.getMessage(), timeout);
            case RpcCodec.MalformedFrameException _ ->
                new ApiException(ApiException.Kind.INTERNAL, "server " + address + " sent a malformed response", cause);
            default -> unresponsiveError();
        };
    }

    private ApiException unknownOutcome(Throwable cause) {
        return new ApiException(
                ApiException.Kind.UNKNOWN,
                "rpc error making call: it is not known whether the write was applied: server "
                        + address
                        + ": "
                        + cause.getMessage(),
                cause);
    }

    /**
     * Converts a rejection by the transport layer to an API error. A rejected request has normally not been processed.
     * However, the transport also rejects a request after processing it if the response is too large.
     */
    private ApiException rejectionError(PeerConnection.RequestRejectedException rejection) {
        return rejection.isOverloaded()
                ? new ApiException(ApiException.Kind.OVERLOADED, "server " + address + " is busy, try again later")
                : new ApiException(
                        ApiException.Kind.INTERNAL, "rpc error making call: " + rejection.getMessage(), rejection);
    }

    /** Cancels a read on the server, or discards the rest of its response. */
    private static void cancel(PeerConnection connection, long id) {
        if (connection.isOpen()) {
            var _ = connection.call(RpcCodec.CANCEL, ByteArrays.of(id), TIMEOUT_MARGIN_MILLIS, 0);
        }
    }

    /** Fetches a streaming response, requesting each chunk after the previous one has been written to {@code out}. */
    private void fetch(PeerConnection connection, long id, OutputStream out) throws IOException {
        long timeoutMillis = dialer.isWan() ? WAN_TIMEOUT_MILLIS : TIMEOUT_MARGIN_MILLIS;
        boolean complete = false;
        try {
            while (!complete) {
                ChunkWriter.Chunk chunk = RpcCodec.decodeChunk(connection
                        .call(RpcCodec.FETCH_CHUNK, ByteArrays.of(id), timeoutMillis, ENQUEUE_TIMEOUT_MILLIS)
                        .get());
                ByteBuffer content = chunk.bytes();
                out.write(content.array(), content.arrayOffset(), content.remaining());
                complete = chunk.last();
            }
        } catch (ExecutionException e) {
            throw new IOException("failed to fetch the next chunk of the response", e);
        } catch (RpcCodec.MalformedFrameException e) {
            throw new IOException("the server sent a malformed chunk of its response", e);
        } catch (InterruptedException e) {
            throw new InterruptedIOException();
        } finally {
            if (!complete) {
                cancel(connection, id);
            }
        }
    }

    /**
     * Requests the server's status without blocking. Does nothing if there is no connection.
     *
     * @param onStatus receives the status and the round-trip time in nanoseconds
     * @param onTimeout called if the server does not respond within one second (45 seconds in another datacenter), plus
     *     a millisecond for each pending request. The caller then moves these requests to another server. With a fixed
     *     timeout, moving thousands would delay that server's status too, and they would never come to rest.
     */
    public void requestStatus(BiConsumer<Status, Long> onStatus, Runnable onTimeout) {
        PeerConnection connection = dialer.connection();
        if (connection == null) {
            return;
        }
        long timeoutMillis = dialer.isWan() ? WAN_TIMEOUT_MILLIS : STATUS_TIMEOUT_MILLIS;
        long startNanos = System.nanoTime();
        var _ = connection
                .call(RpcCodec.STATUS, ByteArrays.NONE, timeoutMillis + retriableRequests.size(), 0)
                .whenComplete((bytes, error) -> {
                    if (error instanceof TimeoutException) {
                        onTimeout.run();
                    } else if (error == null) {
                        try {
                            onStatus.accept(RpcCodec.decodeStatus(bytes), System.nanoTime() - startNanos);
                        } catch (RpcCodec.MalformedFrameException | ApiException e) {
                            // Ignore the error. If it persists, the next request to this server reports it.
                        }
                    }
                });
    }

    /**
     * A server's view of its datacenter.
     *
     * @param leader the leader's RPC address, or an empty string if there is no leader
     * @param peers the RPC addresses of the voters
     * @param freshness the freshness of the responding server's state
     * @param datacenters the remote datacenters that are reachable through this server, nearest first
     * @param self the responding server, for use by servers in other datacenters; may be null
     */
    public record Status(
            String leader,
            List<String> peers,
            Freshness freshness,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> datacenters,

            @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable
            Member self) {
        public static final Status NONE = new Status("", List.of(), Freshness.LAGGING, List.of(), null);
    }
}
