package registry.rpc;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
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

/** Another server, reached over a connection. */
public final class RemoteServer implements RpcTarget, AutoCloseable {
    /** Beyond what a write or a read may take by itself. */
    private static final long GRACE_MILLIS = 10_000;

    private static final long WRITE_MILLIS = 30_000;

    /** How long a write may wait for room in the connection's queue. */
    private static final long ROOM_MILLIS = 1_000;

    private static final int STATUS_MILLIS = 1_000;

    /** Smaller requests are bounded by the number of connections that a client may open. */
    private static final int MAX_UNCOUNTED_BYTES = 1 << 10;

    private static final AtomicLong IDS = new AtomicLong();

    private final String address;
    private final PeerDialer peer;
    private final boolean forwards;

    /** Pending reads, and writes with a request ID: they may be sent to another server. */
    private final Set<CompletableFuture<byte[]>> repeatable = ConcurrentHashMap.newKeySet();

    /**
     * @param address for messages
     * @param peer keeps the connection; closed with this object
     * @param forwards true between servers: what is sent must be answered there
     */
    public RemoteServer(String address, PeerDialer peer, boolean forwards) {
        this.address = address;
        this.peer = peer;
        this.forwards = forwards;
    }

    public String address() {
        return address;
    }

    public boolean isConnected() {
        return peer.connection() != null;
    }

    /** Connects at once, if it is not connected. */
    public void dialNow() {
        peer.wake();
    }

    @Override
    public void close() {
        peer.close();
    }

    /** Whether it has to answer a read, or a write with a request ID. */
    public boolean isAsked() {
        return !repeatable.isEmpty();
    }

    private PeerConnection connected() {
        PeerConnection open = peer.connection();
        if (open == null) {
            throw silent();
        }
        return open;
    }

    /** Only a leader is sent what must be answered there. */
    private ApiException silent() {
        return forwards
                ? new ApiException(
                        ApiException.Kind.NO_LEADER, "the leader " + address + " does not answer")
                : ApiException.noLeader();
    }

    /** Abandons this server: pending reads fail with NO_LEADER, writes with an ID with UNKNOWN. */
    public void abandon() {
        for (CompletableFuture<byte[]> answer : repeatable) {
            answer.completeExceptionally(new IOException("no answer in time"));
        }
    }

    @Override
    public ApiResponse ask(ServerRequest wanted, RetryState attempts) throws InterruptedException {
        PeerConnection open = connected();
        long id = IDS.incrementAndGet();
        int patience = attempts.patienceMillis(System.nanoTime());
        byte[] body =
                new RpcCodec.RpcRequest(forwards, patience, id, attempts.id(), wanted).bytes();
        boolean isCounted = body.length > MAX_UNCOUNTED_BYTES && !wanted.client().isEmpty();
        try (var _ =
                isCounted
                        ? ClientQuota.FORWARDED_REQUESTS.take(wanted.client(), body.length)
                        : null) {
            return send(open, id, body, wanted, attempts, patience);
        }
    }

    private ApiResponse send(
            PeerConnection open,
            long id,
            byte[] body,
            ServerRequest wanted,
            RetryState attempts,
            int patience)
            throws InterruptedException {
        boolean isWrite = wanted.isWrite();
        long hold = wanted.minIndex() == 0 ? 0 : Math.max(0, wanted.maxWait().toMillis());
        long limit = (isWrite ? WRITE_MILLIS : hold + hold / 16) + patience + GRACE_MILLIS;
        CompletableFuture<byte[]> answer =
                open.call(RpcCodec.ASK, body, limit, isWrite ? ROOM_MILLIS : 0);
        if (!isWrite || attempts.id() != null) {
            repeatable.add(answer);
        }
        boolean isPending = !isWrite;
        try {
            byte[] bytes = answer.get();
            isPending = false;
            return RpcCodec.answer(bytes, out -> fetch(open, id, out));
        } catch (ExecutionException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            isPending &= !(cause instanceof PeerConnection.RequestRejectedException);
            throw failure(cause, isWrite);
        } catch (RpcCodec.MalformedFrameException e) {
            throw failure(e, isWrite);
        } catch (InterruptedException e) {
            if (isWrite) {
                Thread.currentThread().interrupt();
                throw unknown(e);
            }
            throw e;
        } finally {
            repeatable.remove(answer);
            if (isPending) {
                drop(open, id);
            }
        }
    }

    private ApiException failure(Throwable cause, boolean isWrite) {
        return switch (cause) {
            case PeerConnection.RequestRejectedException refused -> refusal(refused);
            case Throwable _ when isWrite -> unknown(cause);
            case TimeoutException late ->
                    new ApiException(
                            ApiException.Kind.TIMEOUT,
                            "rpc error making call: " + late.getMessage(),
                            late);
            case RpcCodec.MalformedFrameException _ ->
                    new ApiException(
                            ApiException.Kind.INTERNAL,
                            "server " + address + " sent an answer that can't be read",
                            cause);
            default -> silent();
        };
    }

    private ApiException unknown(Throwable cause) {
        return new ApiException(
                ApiException.Kind.UNKNOWN,
                "rpc error making call: it is not known whether the write was applied: server "
                        + address
                        + ": "
                        + cause.getMessage(),
                cause);
    }

    /** Both ends refuse before anything is done, but for an answer that is too large. */
    private ApiException refusal(PeerConnection.RequestRejectedException refused) {
        String text = String.valueOf(refused.getMessage());
        return text.equals("busy") || text.startsWith("no room")
                ? new ApiException(
                        ApiException.Kind.OVERLOADED,
                        "server " + address + " is busy, try again later")
                : new ApiException(
                        ApiException.Kind.INTERNAL, "rpc error making call: " + text, refused);
    }

    /** The server need not answer a read any more, or not to its end. */
    private static void drop(PeerConnection open, long id) {
        if (open.isOpen()) {
            open.call(RpcCodec.DROP, ByteArrays.of(id), GRACE_MILLIS, 0);
        }
    }

    /** Fetches the pieces of a large answer, each when the last one was taken. */
    private static void fetch(PeerConnection open, long id, OutputStream out) throws IOException {
        boolean complete = false;
        try {
            while (!complete) {
                ChunkWriter.Piece piece =
                        RpcCodec.piece(
                                open.call(
                                                RpcCodec.PIECE,
                                                ByteArrays.of(id),
                                                GRACE_MILLIS,
                                                ROOM_MILLIS)
                                        .get());
                out.write(piece.bytes());
                complete = piece.last();
            }
        } catch (ExecutionException e) {
            throw new IOException("the server no longer sends its answer", e);
        } catch (RpcCodec.MalformedFrameException e) {
            throw new IOException("the server sent a malformed chunk of its response", e);
        } catch (InterruptedException e) {
            throw new InterruptedIOException();
        } finally {
            if (!complete) {
                drop(open, id);
            }
        }
    }

    /**
     * The leader and the voters as this server knows them.
     *
     * @param status receives the answer, and how many nanoseconds it took
     * @param silent called when no answer came in time
     */
    public void status(BiConsumer<Status, Long> status, Runnable silent) {
        PeerConnection open = peer.connection();
        if (open == null) {
            return;
        }
        long begin = System.nanoTime();
        open.call(RpcCodec.STATUS, ByteArrays.NONE, STATUS_MILLIS, 0)
                .whenComplete((bytes, error) -> {
                    if (error instanceof TimeoutException) {
                        silent.run();
                    } else if (error == null) {
                        try {
                            status.accept(RpcCodec.status(bytes), System.nanoTime() - begin);
                        } catch (RpcCodec.MalformedFrameException | ApiException e) {
                            // A server that is broken repeats the error in its next answer.
                        }
                    }
                });
    }

    /**
     * What a server says of its datacenter.
     *
     * @param leader its RPC address, empty while there is none
     * @param peers those of the voters
     * @param freshness the freshness of that server's state
     * @param datacenters the others that can be asked through this server, the nearest first
     * @param self that server, for those of other datacenters
     */
    public record Status(
            String leader,
            List<String> peers,
            Freshness freshness,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> datacenters,
            @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Member self) {
        public static final Status NONE =
                new Status("", List.of(), Freshness.LAGGING, List.of(), null);
    }
}
