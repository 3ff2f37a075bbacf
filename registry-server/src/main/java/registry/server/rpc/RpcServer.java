package registry.server.rpc;

import java.net.InetAddress;
import java.nio.BufferUnderflowException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.Member;
import registry.common.limit.ClientQuota;
import registry.common.limit.FairScheduler;
import registry.common.limit.MemoryBudget;
import registry.common.limit.RequestFailureLog;
import registry.common.limit.WriteQuotas;
import registry.common.task.Cancellation;
import registry.rpc.ApiResponse;
import registry.rpc.ChunkWriter;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RetryingServerClient;
import registry.rpc.RouteFlag;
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
 * The handler of RPC requests from agents and other servers. A request is charged to its connection until it has
 * reserved memory, and then runs on a virtual thread. A queued request and a running read are interrupted when the
 * caller cancels them or the connection closes.
 */
public final class RpcServer implements PeerConnection.Handler {

    private static final Logger log = LoggerFactory.getLogger(RpcServer.class);
    private static final RequestFailureLog FAILURES = new RequestFailureLog(log);

    private static final Executor THREADS =
            task -> Thread.ofVirtual().name("rpc-call").start(task);

    /** The memory of a call without its request: its thread, its plan and its watches. */
    private static final int CALL_BYTES = 6 << 10;

    /** The part of {@link #CALL_BYTES} that a call uses while it waits for its quota. */
    private static final int QUEUED_CALL_BYTES = CALL_BYTES / 2;

    /**
     * The size of a connection's queue at which further reads and large writes are rejected. A flood of the sending
     * agent thus costs it neither the connection nor its check results.
     */
    private static final long MAX_QUEUED_BYTES = Math.min(40 << 20, MemoryBudget.CONNECTIONS.bytes() / 2);

    /** The copies of a request's strings that a read keeps, for example in its watches. */
    private static final int COPIES_PER_READ = 3;

    private final ServerClient local;
    private final RetryingServerClient router;
    private final Supplier<@Nullable Member> self;
    private final Datacenters datacenters;
    private final RpcRoute.Lookup routes;
    private final BooleanSupplier isImporting;

    // Visible for testing.
    final WriteQuotas writes = new WriteQuotas();
    final ClientQuota reads = MemoryBudget.READS.newQuota();

    private final ClientQuota streams = MemoryBudget.READS.newQuota();

    private final ClientQuota blockingQueries = MemoryBudget.BLOCKING_QUERIES.newQuota();

    /** The calls in progress, by connection and by {@link RemoteCall#key}. */
    private final Map<PeerConnection, Map<Object, RemoteCall>> calls = new ConcurrentHashMap<>();

    /**
     * Creates a handler.
     *
     * @param local handles requests that another server has already forwarded
     * @param router handles all other requests
     * @param self supplies this server's WAN member entry, or supplies null if the handler serves the LAN
     * @param datacenters the datacenters to which requests may be forwarded
     * @param isImporting whether the server has yet to import Consul's data. Until it has, its state is not the site's,
     *     and anyone could bootstrap its ACLs. Every request other than a status probe therefore fails with
     *     {@code NO_LEADER}, which callers retry.
     */
    RpcServer(
            ServerClient local,
            RetryingServerClient router,
            Supplier<@Nullable Member> self,
            Datacenters datacenters,
            RpcRoute.Lookup routes,
            BooleanSupplier isImporting) {
        this.isImporting = isImporting;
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
        calls.put(peerConnection, new ConcurrentHashMap<>());
    }

    @Override
    public void closed(PeerConnection peerConnection) {
        Map<Object, RemoteCall> running = calls.remove(peerConnection);
        if (running != null) {
            running.values().forEach(RemoteCall::cancel);
        }
    }

    @Override
    public void request(PeerConnection.Request request) {
        try {
            switch (request.type()) {
                case RpcCodec.FETCH_CHUNK -> fetchChunk(request);
                case RpcCodec.CANCEL -> {
                    RemoteCall read = running(request, RpcCodec.decodeAttemptId(request.body()));
                    if (read != null) {
                        read.cancel();
                    }
                    request.reply(new byte[0]);
                }
                case RpcCodec.STATUS ->
                    request.reply(RpcCodec.encodeStatus(new RemoteServer.Status(
                            local.leaderAddress().orElse(""),
                            local.peers(),
                            local.freshness(),
                            datacenters.names(),
                            self.get())));
                case RpcCodec.REQUEST -> dispatch(request, RpcCodec.RpcRequest.of(request.body(), routes));
                default -> throw ApiException.badRequest("rpc: unknown request type");
            }
        } catch (RpcCodec.MalformedFrameException | BufferUnderflowException e) {
            request.reply(RpcCodec.error(ApiException.badRequest("rpc: malformed request")));
        } catch (ApiException e) {
            request.reply(RpcCodec.error(e));
        } catch (RuntimeException e) {
            FAILURES.logIfBug("RPC", e);
            throw e;
        }
    }

    private void dispatch(PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        if (isImporting.getAsBoolean()) {
            throw new ApiException(
                    ApiException.Kind.NO_LEADER,
                    ErrorTexts.NO_LEADER + ": the server is still importing Consul's data");
        }
        // A request that is marked as forwarded is not routed to the leader again, so only servers may set this flag.
        if (frame.forwarded() && !request.connection().isFromServer()) {
            throw ApiException.badRequest("rpc: only servers may forward requests");
        }
        if (!frame.request().datacenter().isEmpty()) {
            // Validate the datacenter early. The lookup throws if the request cannot be forwarded there.
            datacenters.in(frame.request().datacenter());
        }
        ServerRequest call = frame.request();
        long bytes = CALL_BYTES
                + COPIES_PER_READ * call.heapBytes()
                + (long) (WriteQuotas.COPIES_PER_BODY - COPIES_PER_READ) * call.body().length;
        if (call.isWrite()) {
            new RemoteCall(request, frame, 0)
                    .admit(writes.forWrite(bytes, call.route().has(RouteFlag.RENEWAL)), bytes);
        } else {
            read(request, frame, bytes);
        }
    }

    /** Runs a task and returns its encoded response, or its encoded error. */
    private static byte[] encodeResult(String method, Callable<byte[]> task) {
        try {
            return task.call();
        } catch (ApiException e) {
            FAILURES.logIfBug(method, e);
            return RpcCodec.error(e);
        } catch (InterruptedException e) {
            return RpcCodec.error(ClientQuota.exhausted());
        } catch (Exception | Error e) {
            FAILURES.log(method, e);
            return RpcCodec.error(new ApiException(ApiException.Kind.INTERNAL, e.toString(), e));
        }
    }

    /**
     * Returns the request with the sending agent's host prepended to {@link ServerRequest#client}, so that
     * {@link ReadThrottle} can limit reads per agent. A forwarded request is returned unchanged, because the forwarding
     * server has already added the prefix.
     */
    private static ServerRequest withAgent(PeerConnection.Request request, RpcCodec.RpcRequest frame) {
        ServerRequest sent = frame.request();
        return frame.forwarded()
                ? sent
                : sent.withClient(request.connection().host() + ReadThrottle.AGENT_SEPARATOR + sent.client());
    }

    /**
     * Returns the response to a request. If another server has forwarded the request, this server handles it locally.
     * Otherwise the router chooses the server.
     */
    private ApiResponse reply(RpcCodec.RpcRequest frame, ServerRequest serverRequest) throws InterruptedException {
        return frame.forwarded() ? local.call(serverRequest) : router.call(serverRequest, frame.leaderWaitMillis());
    }

    /**
     * Serves a read. If a blocking query cannot reserve the memory to wait, it is served like any other read, and is
     * rejected only if its result has not changed.
     */
    private void read(PeerConnection.Request request, RpcCodec.RpcRequest frame, long bytes) {
        InetAddress agent = request.connection().address();
        long minIndex = frame.request().minIndex();
        ClientQuota.Permit permit = minIndex == 0 ? null : blockingQueries.tryAcquire(agent, bytes);
        if (permit != null) {
            new RemoteCall(request, frame, 0).start(permit);
            return;
        }
        RpcCodec.RpcRequest nonBlocking = minIndex == 0
                ? frame
                : new RpcCodec.RpcRequest(
                        frame.forwarded(),
                        frame.leaderWaitMillis(),
                        frame.id(),
                        frame.write(),
                        frame.request().waiting(0, Duration.ZERO));
        ApiResponse immediate = (frame.forwarded() ? local : router).tryQuery(nonBlocking.request());
        if (immediate != null && requireChanged(immediate, minIndex).content() == null) {
            request.reply(RpcCodec.encodeResponse(immediate));
            return;
        }
        var call = new RemoteCall(request, nonBlocking, minIndex);
        call.fastPathResponse = immediate;
        call.admit(reads, bytes);
    }

    private static ApiResponse requireChanged(ApiResponse response, long knownIndex) {
        if (knownIndex != 0 && Long.compareUnsigned(response.index(), knownIndex) <= 0) {
            throw MemoryBudget.tooManyBlockingQueries();
        }
        return response;
    }

    private @Nullable RemoteCall running(PeerConnection.Request request, long id) {
        Map<Object, RemoteCall> running = calls.get(request.connection());
        return running == null ? null : running.get(id);
    }

    private void fetchChunk(PeerConnection.Request request) throws RpcCodec.MalformedFrameException {
        RemoteCall read = running(request, RpcCodec.decodeAttemptId(request.body()));
        if (read == null) {
            throw new ApiException(
                    ApiException.Kind.INTERNAL,
                    "rpc: cannot fetch the next chunk: no streamed response with this ID is in progress");
        }
        THREADS.execute(() -> request.reply(read.nextChunk()));
    }

    /** A request from a remote caller, which is tracked until its response has been sent. */
    private final class RemoteCall {
        private final PeerConnection.Request request;
        private final RpcCodec.RpcRequest frame;
        private final ServerRequest serverRequest;
        private final long knownIndex;
        private final Cancellation cancellation = new Cancellation();
        private final ChunkWriter chunks = new ChunkWriter();

        /** The attempt ID of a read. A write has its own key, because it cannot be canceled by ID. */
        private final Object key;

        /** A response that the fast path built but could not send in one frame, or null if the read has yet to run. */
        private @Nullable ApiResponse fastPathResponse;

        /** The body to send in chunks, or null if the response fits in one frame. */
        private @Nullable StreamingBody content;

        /**
         * Registers a call.
         *
         * @param knownIndex the index that the response must exceed, or 0 to accept any response
         */
        RemoteCall(PeerConnection.Request request, RpcCodec.RpcRequest frame, long knownIndex) {
            this.request = request;
            this.frame = frame;
            this.knownIndex = knownIndex;
            serverRequest = withAgent(request, frame);
            key = serverRequest.isWrite() ? this : frame.id();
            Map<Object, RemoteCall> running = calls.get(request.connection());
            RemoteCall replaced = running == null ? null : running.put(key, this);
            if (replaced != null) {
                // A caller that reuses an ID must not leave a read that outlives the connection.
                replaced.cancel();
            }
            if (!request.connection().isOpen()) {
                cancel();
            }
        }

        /** Starts the call, or queues it until the quota has room. Does not block. */
        void admit(ClientQuota quota, long bytes) {
            PeerConnection connection = request.connection();
            ClientQuota.Permit permit = quota.tryAcquire(connection.address(), bytes);
            boolean isSmallWrite = serverRequest.isWrite() && bytes <= WriteQuotas.MAX_SMALL_BYTES;
            if (permit != null) {
                start(permit);
            } else if (isSmallWrite || connection.activeBytes() <= MAX_QUEUED_BYTES) {
                fastPathResponse = null; // A queued call has no memory reserved for it.
                long queuedBytes = QUEUED_CALL_BYTES + serverRequest.heapBytes();
                request.release(queuedBytes);
                THREADS.execute(() -> awaitMemory(quota, bytes));
            } else {
                rejectAsOverloaded();
            }
        }

        private void awaitMemory(ClientQuota quota, long bytes) {
            cancellation.begin();
            try {
                ClientQuota.Permit permit = quota.acquire(request.connection().address(), bytes);
                cancellation.end();
                start(permit);
            } catch (ApiException | InterruptedException e) {
                rejectAsOverloaded();
            }
        }

        private void rejectAsOverloaded() {
            request.reply(RpcCodec.error(ClientQuota.exhausted()));
            unregister();
        }

        /** Runs the call in the background, and closes the permit when the call has ended. */
        void start(ClientQuota.Permit permit) {
            request.release(0);
            FairScheduler.REQUESTS.execute(serverRequest.client(), THREADS, () -> {
                try (permit) {
                    run();
                } finally {
                    unregister();
                }
            });
        }

        private void run() {
            // The caller may have disconnected, for example during a long pause of this process.
            if (cancellation.isCanceled()) {
                request.reject("dropped");
                return;
            }
            request.reply(
                    encodeResult(serverRequest.route().name(), serverRequest.isWrite() ? this::write : this::read));
            if (content != null) {
                cancellation.begin();
                chunks.write(streams, request.connection().address(), content);
            }
        }

        private byte[] write() throws InterruptedException {
            return RpcCodec.encodeResponse(WriteContext.as(frame.write(), () -> reply(frame, serverRequest)));
        }

        /** Returns the encoded response, or only its header if the body is fetched in chunks. */
        private byte[] read() throws InterruptedException {
            cancellation.begin();
            try {
                ApiResponse reply = fastPathResponse != null
                        ? fastPathResponse
                        : requireChanged(reply(frame, serverRequest), knownIndex);
                content = reply.content();
                return RpcCodec.encodeResponse(reply);
            } finally {
                cancellation.end();
            }
        }

        byte[] nextChunk() {
            return encodeResult(serverRequest.route().name(), chunks::read);
        }

        void cancel() {
            cancellation.cancel();
            unregister();
        }

        private void unregister() {
            Map<Object, RemoteCall> running = calls.get(request.connection());
            if (running != null) {
                running.remove(key, this);
            }
        }
    }
}
