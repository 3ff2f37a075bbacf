package registry.server.rpc;

import java.net.InetAddress;
import java.nio.BufferUnderflowException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.limit.ClientQuota;
import registry.common.limit.FairScheduler;
import registry.common.limit.MemoryPool;
import registry.rpc.ApiResponse;
import registry.rpc.ChunkWriter;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcCodec;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.rpc.WriteContext;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.Protocol;

/**
 * The handler of RPC requests from agents and other servers. Each blocking read runs on a virtual
 * thread, which is interrupted when the caller cancels the read or the connection closes.
 */
public final class RpcServer implements PeerConnection.Handler {

    private static final Logger log = LoggerFactory.getLogger(RpcServer.class);

    /**
     * The limit for pending writes. A small write is charged to its connection, but can outlive it.
     * Each write therefore also counts here, up to the size from which it has its own reservation.
     */
    private static final int MAX_PENDING_WRITE_KIB = 4096;

    private static final Executor WRITE_THREADS =
            task -> Thread.ofVirtual().name("rpc-call").start(task);
    private static final Executor READ_THREADS =
            task -> Thread.ofVirtual().name("rpc-read").start(task);

    /** The memory of a pending read without its request: its thread, its plan and its watches. */
    private static final int READ_BYTES = 6 << 10;

    /** The copies of a request's strings that a read keeps, for example in its watches. */
    private static final int COPIES_PER_READ = 3;

    private final ServerClient local;
    private final RetryingServerClient router;
    private final Supplier<@Nullable Member> self;
    private final Datacenters datacenters;
    private final RpcRoute.Lookup routes;
    private final Semaphore writePermits = new Semaphore(MAX_PENDING_WRITE_KIB);

    /** The reads in progress, by connection and by the caller's attempt ID. */
    private final Map<PeerConnection, Map<Long, RemoteRead>> reads = new ConcurrentHashMap<>();

    /**
     * Creates a handler.
     *
     * @param local handles requests that another server has already forwarded
     * @param router handles all other requests
     * @param self supplies this server's WAN member entry, or supplies null if the handler serves
     *     the LAN
     * @param datacenters the datacenters to which requests may be forwarded
     */
    RpcServer(
            ServerClient local,
            RetryingServerClient router,
            Supplier<@Nullable Member> self,
            Datacenters datacenters,
            RpcRoute.Lookup routes) {
        this.self = self;
        this.datacenters = datacenters;
        this.routes = routes;
        this.local = local;
        this.router = router;
    }

    Protocol service(String nodeId) {
        return RpcProtocols.lanServer(nodeId, this);
    }

    /** Returns the RPC service for the servers of other datacenters. */
    Protocol wanService(String datacenter) {
        return RpcProtocols.wanServer(datacenter, this);
    }

    @Override
    public int maxRequestBytes() {
        return RpcCodec.MAX_REQUEST_BYTES;
    }

    @Override
    public void opened(PeerConnection peerConnection) {
        reads.put(peerConnection, new ConcurrentHashMap<>());
    }

    @Override
    public void closed(PeerConnection peerConnection) {
        Map<Long, RemoteRead> running = reads.remove(peerConnection);
        if (running != null) {
            running.values().forEach(RemoteRead::cancel);
        }
    }

    @Override
    public void request(PeerConnection.Request request) {
        try {
            switch (request.type()) {
                case RpcCodec.FETCH_CHUNK -> fetchChunk(request);
                case RpcCodec.CANCEL -> {
                    RemoteRead read = running(request, RpcCodec.decodeAttemptId(request.body()));
                    if (read != null) {
                        read.cancel();
                    }
                    request.reply(new byte[0]);
                }
                case RpcCodec.STATUS ->
                        request.reply(
                                RpcCodec.status(
                                        new RemoteServer.Status(
                                                local.leader(),
                                                local.peers(),
                                                local.freshness(),
                                                datacenters.names(),
                                                self.get())));
                case RpcCodec.REQUEST ->
                        dispatch(request, RpcCodec.RpcRequest.of(request.body(), routes));
                default -> throw ApiException.badRequest("rpc: unknown request type");
            }
        } catch (RpcCodec.MalformedFrameException | BufferUnderflowException e) {
            request.reply(RpcCodec.error(ApiException.badRequest("rpc: malformed request")));
        } catch (ApiException e) {
            request.reply(RpcCodec.error(e));
        }
    }

    private void dispatch(PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        // A request that is marked as forwarded is not routed to the leader again, so only servers
        // may set this flag.
        if (frame.forwarded() && !request.connection().isFromServer()) {
            throw ApiException.badRequest("rpc: only servers may forward requests");
        }
        if (!frame.request().datacenter().isEmpty()) {
            // Validate the datacenter early. The lookup throws if the request cannot be forwarded
            // there.
            datacenters.in(frame.request().datacenter());
        }
        if (frame.request().isWrite()) {
            write(request, frame);
        } else {
            read(request, frame);
        }
    }

    /** Runs a task and returns its encoded response, or its encoded error. */
    private static byte[] encodeResult(String method, Callable<byte[]> task) {
        try {
            return task.call();
        } catch (ApiException e) {
            return RpcCodec.error(e);
        } catch (ExecutionException e) {
            return RpcCodec.error(ApiException.of(e));
        } catch (InterruptedException e) {
            return RpcCodec.error(ClientQuota.exhausted());
        } catch (Exception e) {
            log.warn("failed to handle RPC request: method={} error=\"{}\"", method, e.toString());
            return RpcCodec.error(new ApiException(ApiException.Kind.INTERNAL, e.toString(), e));
        }
    }

    private void write(PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        int kib =
                Math.ceilDiv(
                        Math.min(request.body().length, PeerConnection.MAX_UNRESERVED_BYTES), 1024);
        if (!writePermits.tryAcquire(kib)) {
            throw new ApiException(
                    ApiException.Kind.OVERLOADED, "too many pending RPC writes, try again later");
        }
        ServerRequest serverRequest = withAgent(request, frame);
        request.retain();
        FairScheduler.REQUESTS.execute(
                serverRequest.client(),
                WRITE_THREADS,
                () -> {
                    try {
                        // Skip the write if the caller has disconnected in the meantime, for
                        // example during a long pause of this process.
                        if (request.connection().isOpen()) {
                            request.reply(
                                    encodeResult(
                                            serverRequest.route().name(),
                                            () -> apply(frame, serverRequest)));
                        }
                    } finally {
                        request.release();
                        writePermits.release(kib);
                    }
                });
    }

    /**
     * Returns the request with the sending agent's host prepended to {@link ServerRequest#client},
     * so that {@link ReadThrottle} can limit reads per agent. A forwarded request is returned
     * unchanged, because the forwarding server has already added the prefix.
     */
    private static ServerRequest withAgent(
            PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        ServerRequest sent = frame.request();
        return frame.forwarded()
                ? sent
                : sent.withClient(
                        request.connection().host() + ReadThrottle.AGENT_SEPARATOR + sent.client());
    }

    private byte[] apply(RpcCodec.RpcRequest frame, ServerRequest serverRequest)
            throws InterruptedException {
        return RpcCodec.encodeResponse(
                WriteContext.as(frame.write(), () -> reply(frame, serverRequest)));
    }

    /**
     * Returns the response to a request. If another server has forwarded the request, this server
     * handles it locally. Otherwise the router chooses the server.
     */
    private ApiResponse reply(RpcCodec.RpcRequest frame, ServerRequest serverRequest)
            throws InterruptedException {
        return frame.forwarded()
                ? local.call(serverRequest)
                : router.call(serverRequest, frame.leaderWaitMillis());
    }

    /**
     * Serves a read. If a blocking query cannot reserve the memory to wait, it is served like any
     * other read, and is rejected only if its result has not changed.
     */
    private void read(PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        InetAddress agent = request.connection().address();
        long bytes = READ_BYTES + COPIES_PER_READ * frame.request().heapBytes();
        long minIndex = frame.request().minIndex();
        ClientQuota.Permit permit =
                minIndex == 0 ? null : MemoryPool.RPC_BLOCKING.tryReserve(agent, bytes);
        if (permit != null) {
            start(request, frame, permit, 0);
            return;
        }
        RpcCodec.RpcRequest nonBlocking =
                minIndex == 0
                        ? frame
                        : new RpcCodec.RpcRequest(
                                frame.forwarded(),
                                frame.leaderWaitMillis(),
                                frame.id(),
                                frame.write(),
                                frame.request().waiting(0, Duration.ZERO));
        ApiResponse immediate =
                (frame.forwarded() ? local : router).tryQuery(nonBlocking.request());
        if (immediate != null && requireChanged(immediate, minIndex).content() == null) {
            request.reply(RpcCodec.encodeResponse(immediate));
            return;
        }
        permit = MemoryPool.RPC_READS.tryReserve(agent, bytes);
        if (permit == null) {
            throw MemoryPool.RPC_READS.exhausted();
        }
        start(request, nonBlocking, permit, minIndex);
    }

    private static ApiResponse requireChanged(ApiResponse response, long knownIndex) {
        if (knownIndex != 0 && Long.compareUnsigned(response.index(), knownIndex) <= 0) {
            throw MemoryPool.RPC_BLOCKING.exhausted();
        }
        return response;
    }

    private void start(
            PeerConnection.Request request,
            RpcCodec.RpcRequest frame,
            ClientQuota.Permit permit,
            long knownIndex) {
        Map<Long, RemoteRead> running = reads.get(request.connection());
        if (running == null) {
            permit.close();
            return;
        }
        // Decoding a body makes more copies than the permit covers.
        if (frame.request().body().length == 0) {
            request.release();
        }
        var read = new RemoteRead(request, frame, running, permit, knownIndex);
        RemoteRead replaced = running.put(frame.id(), read);
        if (replaced != null) {
            // Otherwise a caller that reuses an ID would leave a read that outlives the connection.
            replaced.cancel();
        }
        FairScheduler.REQUESTS.execute(read.serverRequest.client(), READ_THREADS, read);
        if (!request.connection().isOpen()) {
            read.cancel();
        }
    }

    private @Nullable RemoteRead running(PeerConnection.Request request, long id) {
        Map<Long, RemoteRead> running = reads.get(request.connection());
        return running == null ? null : running.get(id);
    }

    private void fetchChunk(PeerConnection.Request request)
            throws RpcCodec.MalformedFrameException {
        RemoteRead read = running(request, RpcCodec.decodeAttemptId(request.body()));
        if (read == null) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL,
                    "rpc: cannot fetch the next chunk: no streamed response with this ID is in progress");
        }
        Thread.ofVirtual().name("rpc-chunk").start(() -> request.reply(read.nextChunk()));
    }

    /**
     * A read request from a remote caller. It is tracked until its response has been sent
     * completely or it is canceled.
     */
    private final class RemoteRead implements Runnable {
        private final PeerConnection.Request request;
        private final long id;
        private final ServerRequest serverRequest;
        private final Map<Long, RemoteRead> running;
        private final ClientQuota.Permit permit;

        private final ChunkWriter chunks = new ChunkWriter();

        // Reading and writing each run in a FutureTask, so that canceling a step cannot interrupt
        // the thread after that step has finished.
        private final FutureTask<ApiResponse> reading;
        private final FutureTask<Boolean> writing = new FutureTask<>(this::write, true);

        /**
         * The body to send in chunks, or null if the response fits in one frame. Confined to the
         * read's thread.
         */
        private @Nullable StreamingBody content;

        /**
         * Creates a read.
         *
         * @param running the reads in progress on the connection, by attempt ID. This read removes
         *     itself from the map when it ends.
         * @param permit the read's memory, which is released when {@link #run} returns. A canceled
         *     read still holds its request while it is queued or running.
         * @param knownIndex the index that the response must exceed, or 0 to accept any response
         */
        RemoteRead(
                PeerConnection.Request request,
                RpcCodec.RpcRequest frame,
                Map<Long, RemoteRead> running,
                ClientQuota.Permit permit,
                long knownIndex) {
            this.request = request;
            this.permit = permit;
            this.id = frame.id();
            this.running = running;
            serverRequest = withAgent(request, frame);
            reading =
                    new FutureTask<>(() -> requireChanged(reply(frame, serverRequest), knownIndex));
        }

        @Override
        public void run() {
            try {
                respond();
            } finally {
                running.remove(id, this);
                permit.close();
            }
        }

        private void respond() {
            reading.run();
            // Clear the interrupt status, so that it cannot disrupt the following write to a
            // connection that other requests share.
            Thread.interrupted();
            if (!reading.isCancelled()) {
                request.reply(encodeResult(serverRequest.route().name(), this::firstFrame));
            }
            writing.run();
        }

        /** Returns the encoded response, or only its header if the body is fetched in chunks. */
        private byte[] firstFrame() throws ExecutionException, InterruptedException {
            ApiResponse reply = reading.get();
            content = reply.content();
            return RpcCodec.encodeResponse(reply);
        }

        private void write() {

            if (content != null) {
                chunks.write(request.connection().address(), content);
            }
        }

        byte[] nextChunk() {
            return encodeResult(serverRequest.route().name(), () -> RpcCodec.chunk(chunks.read()));
        }

        void cancel() {
            reading.cancel(true);
            writing.cancel(true);
            running.remove(id, this);
            request.reject("dropped");
        }
    }
}
