package registry.server.raft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.InvokeTimeoutException;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.Connection;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.RaftRpcServerFactory;
import com.alipay.sofa.jraft.rpc.RaftServerService;
import com.alipay.sofa.jraft.rpc.RpcContext;
import com.alipay.sofa.jraft.rpc.RpcProcessor;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.rpc.impl.ConnectionClosedEventListener;
import com.alipay.sofa.jraft.rpc.impl.core.NodeRequestProcessor;
import com.alipay.sofa.jraft.util.ThreadId;
import com.alipay.sofa.jraft.util.Utils;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.common.encryption.Admission.Role;
import registry.common.util.ByteArrays;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * The transport for the Raft messages of one server. There are two connections per peer: an outgoing one for this
 * server's requests, and an incoming one for the peer's requests.
 *
 * <p>JRaft sends requests while holding its node lock, so sending never blocks. A request fails immediately if the
 * connection is not open. This class is thread-safe.
 */
final class RaftConnections implements AutoCloseable {
    /** The ID of the Raft protocol in the connection handshake. */
    static final byte PROTOCOL_ID = 1;

    /**
     * The size of the largest command that can be replicated. It is lower than the frame size limit, because the
     * message header must fit into the same frame.
     */
    static final int MAX_COMMAND_BYTES = 7 << 20;

    /**
     * The message type with which a server announces that it is leaving. The types in {@link RaftMessages} have lower
     * numbers.
     */
    private static final byte LEAVING = 100;

    private static final int LEAVE_NOTICE_TIMEOUT_MILLIS = 1_000;
    private static final int MAX_FRAME_BYTES = 8 << 20;
    private static final int MAX_QUEUE_BYTES = 16 << 20;
    private static final long MAX_RECONNECT_DELAY_MILLIS = 100;

    private final String self;
    private final int featureLevel;
    private final Function<String, @Nullable InetSocketAddress> addresses;
    private final Map<String, PeerDialer> peers = new ConcurrentHashMap<>();

    /** The Raft IDs of the peers that have announced that they are leaving. */
    private final Set<String> leaving = ConcurrentHashMap.newKeySet();

    private final List<ReplicatorGroup> groups = new CopyOnWriteArrayList<>();
    private final Server server = new Server();
    private final Protocol outgoing;
    private final Transport transport;

    /**
     * A future that must complete before replies from peers are delivered to JRaft. It is incomplete only during
     * {@link #runWithRepliesDeferred}.
     */
    private volatile CompletableFuture<Void> replyGate = CompletableFuture.completedFuture(null);

    private volatile boolean raftRunning;

    /** A future that completes when JRaft has started. Requests that arrive earlier are deferred until then. */
    private final CompletableFuture<Void> started = new CompletableFuture<>();

    private final Predicate<Message> filter;
    private final BooleanSupplier isRaftBlocked;
    private final Runnable onLeaderMessage;

    /**
     * The threads that run response callbacks and handle requests other than AppendEntries. They are platform threads
     * because handlers block on fsync.
     */
    private final ExecutorService workers = Executors.newCachedThreadPool(
            Thread.ofPlatform().daemon().name("raft-rpc-", 0).factory());

    /** The executor for AppendEntries requests. It has a single thread so that the requests are handled in order. */
    private final ThreadPoolExecutor entryWorker = new ThreadPoolExecutor(
            1,
            1,
            0,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            Thread.ofPlatform().daemon().name("raft-append").factory());

    /**
     * Registers the Raft protocol on the transport. Incoming requests reach the callbacks only while
     * {@linkplain #setRaftRunning JRaft is running}.
     *
     * @param filter the test that requests must pass to be sent or handled. It may run while JRaft holds its node lock.
     *     For outgoing entries and snapshots, it runs under a replicator's lock instead. It must not take the node lock
     *     then, because JRaft takes the two in the opposite order.
     * @param isRaftBlocked whether to reject incoming requests, which prevents a buildup of waiting threads
     * @param onLeaderMessage called for each incoming AppendEntries request; must not block
     */
    RaftConnections(
            String raftId,
            int featureLevel,
            Transport transport,
            Function<String, @Nullable InetSocketAddress> addresses,
            Predicate<Message> filter,
            BooleanSupplier isRaftBlocked,
            Runnable onLeaderMessage) {
        this.self = raftId;
        this.featureLevel = featureLevel;
        this.transport = transport;
        this.addresses = addresses;
        this.filter = filter;
        this.isRaftBlocked = isRaftBlocked;
        this.onLeaderMessage = onLeaderMessage;
        this.outgoing = protocol(new OutgoingHandler());
        RaftRpcServerFactory.addRaftRequestProcessors(server, workers, workers);
        server.registerProcessor(new EntriesProcessor(entryWorker));
        transport.serve(protocol(server));
    }

    private Protocol protocol(PeerConnection.Handler handler) {
        return new Protocol(
                PROTOCOL_ID,
                self,
                handler,
                MAX_FRAME_BYTES,
                MAX_QUEUE_BYTES,
                Thread.ofPlatform().daemon().name("raft-link-", 0).factory(),
                Role.SERVER,
                /* isClusterScoped= */ true,
                featureLevel);
    }

    /**
     * Sets whether the JRaft node is running. JRaft receives requests and connection events only while it is running.
     */
    void setRaftRunning(boolean running) {
        raftRunning = running;
        started.complete(null);
    }

    /**
     * Keeps outgoing connections to exactly these peers and closes the others. Incoming connections are not affected.
     */
    void connectOnly(Set<String> raftIds) {
        for (String raftId : raftIds) {
            if (!raftId.equals(self)) {
                ensureDialer(raftId);
            }
        }
        peers.forEach((raftId, peer) -> {
            if (!raftIds.contains(raftId) && peers.remove(raftId, peer)) {
                peer.close();
            }
        });
    }

    /**
     * Returns the number of milliseconds since a peer last responded to this leader. If the peer
     * {@linkplain #hasResponded has not responded}, the result is the reading of JRaft's monotonic clock, which callers
     * treat as a long silence.
     */
    long millisSinceLastContact(String raftId) {
        return Math.max(0, Utils.monotonicMs() - lastResponseMillis(raftId));
    }

    /** Returns whether a peer has responded to this leader. */
    boolean hasResponded(String raftId) {
        return lastResponseMillis(raftId) != 0;
    }

    private long lastResponseMillis(String raftId) {
        PeerId peer = new PeerId(raftId, JraftNode.NO_PORT);
        long lastContactMillis = 0;
        for (ReplicatorGroup group : groups) {
            lastContactMillis = Math.max(lastContactMillis, group.getLastRpcSendTimestamp(peer));
        }
        return lastContactMillis;
    }

    /**
     * Returns the index of the last entry that a peer is known to have, or 0 if it is unknown. Meaningful only on the
     * leader.
     */
    long lastIndexOf(String raftId) {
        PeerId peer = new PeerId(raftId, JraftNode.NO_PORT);
        for (ReplicatorGroup group : groups) {
            ThreadId replicator = group.getReplicator(peer);
            if (replicator != null) {
                return Math.max(0, Replicator.getNextIndex(replicator) - 1);
            }
        }
        return 0;
    }

    /**
     * Returns whether the outgoing connection to a peer is open. Starts to dial the peer if this server does not do so
     * yet.
     */
    boolean isConnected(String raftId) {
        return ensureDialer(raftId).connection() != null;
    }

    /**
     * Returns the feature level of this server or of a peer, or empty if the peer is not connected. A peer's level
     * comes from the handshake of the connection that carries its log entries. If a peer restarts with a different
     * level, this server therefore learns the new level before the peer can acknowledge an entry.
     */
    OptionalInt featureLevel(String raftId) {
        if (raftId.equals(self)) {
            return OptionalInt.of(featureLevel);
        }
        PeerDialer peer = peers.get(raftId);
        PeerConnection connection = peer == null ? null : peer.connection();
        return connection == null ? OptionalInt.empty() : OptionalInt.of(connection.featureLevel());
    }

    /** Returns whether the peer has an open connection to this server's RPC port. */
    boolean hasIncomingConnection(String raftId) {
        return transport.hasIncomingConnection(raftId);
    }

    void register(ReplicatorGroup group) {
        groups.add(group);
    }

    /** Returns the node's replicators, which JRaft registers while it starts. */
    ReplicatorGroup replicators() {
        return groups.getFirst();
    }

    /** Notifies all connected peers that this server is leaving. Does not wait for responses. */
    void announceLeave() {
        for (PeerDialer peer : peers.values()) {
            PeerConnection connection = peer.connection();
            if (connection != null) {
                var _ = connection.call(LEAVING, ByteArrays.NONE, LEAVE_NOTICE_TIMEOUT_MILLIS, 0);
            }
        }
    }

    Set<String> leaving() {
        return Set.copyOf(leaving);
    }

    private PeerDialer ensureDialer(String raftId) {
        return peers.computeIfAbsent(
                raftId, id -> transport.dial(id, outgoing, () -> addresses.apply(id), MAX_RECONNECT_DELAY_MILLIS));
    }

    /**
     * Sends a request without blocking. The callback runs on its own executor if it has one, and otherwise on a worker
     * thread.
     *
     * @throws RemotingException if there is no connection to the peer, the filter rejects the request, or the request
     *     contains a compacted entry
     */
    void call(String raftId, Message request, InvokeCallback callback, long timeoutMillis) throws RemotingException {
        PeerConnection peerConnection = ensureDialer(raftId).connection();
        if (peerConnection == null) {
            throw new RemotingException("no connection to " + raftId);
        }
        if (!filter.test(request)) {
            throw new RemotingException("this server does not take part in elections now");
        }
        if (request instanceof AppendEntriesRequest append && RaftLog.hasPlaceholder(append)) {
            // JRaft retries, notices the compaction, and sends a snapshot instead.
            throw new RemotingException("the entries were compacted while they were being read");
        }
        byte type = RaftMessages.typeNumber(request);
        var _ = peerConnection
                .call(type, request.toByteArray(), timeoutMillis, 0)
                .whenComplete((reply, error) -> {
                    var _ = replyGate.thenRun(() -> dispatch(callback, reply, error));
                });
    }

    /**
     * Runs an action. Replies from peers are not delivered to JRaft until the action returns.
     *
     * <p>JRaft sends the first request to a new voter before it starts waiting for that voter to catch up. JRaft would
     * miss a reply that arrived between these two steps, and in an idle cluster no further reply would follow.
     */
    void runWithRepliesDeferred(Runnable action) {
        var gate = new CompletableFuture<Void>();
        replyGate = gate;
        try {
            action.run();
        } finally {
            gate.complete(null);
        }
    }

    private void dispatch(InvokeCallback callback, byte @Nullable [] reply, @Nullable Throwable error) {
        Executor executor = callback.executor() == null ? workers : callback.executor();
        Runnable completion = () -> completeCallback(callback, reply, error);
        try {
            executor.execute(completion);
        } catch (RejectedExecutionException | OutOfMemoryError noThread) {
            runOnWorkers(completion);
        }
    }

    /** Runs a task on a worker thread, or on the calling thread if no worker can be started. */
    private void runOnWorkers(Runnable completion) {
        try {
            workers.execute(completion);
        } catch (RejectedExecutionException | OutOfMemoryError noThread) {
            completion.run();
        }
    }

    private static void completeCallback(InvokeCallback callback, byte @Nullable [] reply, @Nullable Throwable error) {
        Message message = null;
        Throwable failure = null;
        if (reply == null) {
            failure = error instanceof TimeoutException
                    ? new InvokeTimeoutException(error)
                    : new RemotingException(error);
        } else {
            try {
                message = RaftMessages.decodeReply(reply);
            } catch (InvalidProtocolBufferException e) {
                failure = new RemotingException(e);
            }
        }
        callback.complete(message, failure);
    }

    /** The handler for outgoing connections, on which peers must not send requests. */
    private final class OutgoingHandler implements PeerConnection.Handler {
        @Override
        public void request(PeerConnection.Request request) {
            request.reject("unexpected request: only the node that opened this connection may send requests");
        }

        @Override
        public void opened(PeerConnection peerConnection) {
            if (!raftRunning) {
                return;
            }
            PeerId peer = new PeerId(peerConnection.peer(), JraftNode.NO_PORT);
            runOnWorkers(() -> groups.forEach(group -> group.checkReplicator(peer, true)));
        }
    }

    /** The handler for incoming connections, which acts as JRaft's RPC server. */
    private final class Server implements RpcServer, NoOpLifecycle, PeerConnection.Handler {
        private final Map<String, RpcProcessor<?>> processors = new ConcurrentHashMap<>();

        /**
         * Reconnects to the peer immediately, skipping any remaining backoff. The incoming connection shows that the
         * peer is running.
         */
        @Override
        public void opened(PeerConnection peerConnection) {
            leaving.remove(peerConnection.peer());
            PeerDialer peer = peers.get(peerConnection.peer());
            if (peer != null) {
                peer.wake();
            }
        }

        @Override
        public void request(PeerConnection.Request request) {
            if (request.type() == LEAVING) {
                leaving.add(request.connection().peer());
                request.reply(ByteArrays.NONE);
                return;
            }
            Message message;
            try {
                message = RaftMessages.parse(request.type(), request.body());
            } catch (InvalidProtocolBufferException e) {
                request.connection().close(e);
                return;
            }
            if (raftRunning && message instanceof AppendEntriesRequest) {
                onLeaderMessage.run();
            }
            RpcProcessor<?> processor = processors.get(message.getClass().getName());
            if (processor == null) {
                request.reject(
                        "no handler for message type " + message.getClass().getSimpleName());
            } else {
                var _ = started.thenRun(() -> handle(processor, request, message));
            }
        }

        @SuppressWarnings("unchecked")
        private void handle(RpcProcessor<?> processor, PeerConnection.Request request, Message message) {
            if (!raftRunning) {
                request.reject("Raft is stopping");
                return;
            }
            if (isRaftBlocked.getAsBoolean()) {
                request.reject("cannot process the Raft request because the receiving server's disk is stalled");
                return;
            }
            if (!filter.test(message)) {
                request.reject("the receiving server does not accept this request now");
                return;
            }
            Executor executor = processor.executor() == null ? workers : processor.executor();
            Runnable handling = () -> ((RpcProcessor<Message>) processor).handleRequest(new Context(request), message);
            if (isHeartbeat(message) && entryWorker.getQueue().isEmpty() && entryWorker.getActiveCount() == 0) {
                // The heartbeat can be handled on this thread. It writes no log entries, and no
                // earlier request is queued or running, so the order of requests is preserved.
                handling.run();
                return;
            }
            try {
                executor.execute(handling);
            } catch (RejectedExecutionException closed) {
                request.reject("stopping");
            } catch (OutOfMemoryError noThread) {
                request.reject("the receiving server failed to start a thread");
            }
        }

        private static boolean isHeartbeat(Message message) {
            return message instanceof AppendEntriesRequest request && request.getEntriesCount() == 0;
        }

        @Override
        public void registerProcessor(RpcProcessor<?> processor) {
            processors.put(processor.interest(), processor);
        }

        /**
         * Ignores the listener. Only JRaft's default AppendEntries processor registers one, and
         * {@link EntriesProcessor} replaces that processor.
         */
        @Override
        public void registerConnectionClosedEventListener(ConnectionClosedEventListener listener) {}

        @Override
        public int boundPort() {
            return JraftNode.NO_PORT;
        }

        @Override
        public boolean isStarted() {
            return true;
        }
    }

    /**
     * An AppendEntries processor that sends each response as soon as it is ready. JRaft's default processor sends
     * responses in request order instead. With that processor, a request that fails without a response holds back all
     * later responses until several requests have timed out on the leader.
     */
    private static final class EntriesProcessor extends NodeRequestProcessor<AppendEntriesRequest> {
        EntriesProcessor(Executor executor) {
            super(executor, AppendEntriesResponse.getDefaultInstance());
        }

        @Override
        protected Message processRequest0(
                RaftServerService node, AppendEntriesRequest request, RpcRequestClosure done) {
            return node.handleAppendEntriesRequest(request, done);
        }

        @Override
        protected String getPeerId(AppendEntriesRequest request) {
            return request.getPeerId();
        }

        @Override
        protected String getGroupId(AppendEntriesRequest request) {
            return request.getGroupId();
        }

        @Override
        public String interest() {
            return AppendEntriesRequest.class.getName();
        }
    }

    private record Context(PeerConnection.Request request) implements RpcContext {
        @Override
        public void sendResponse(Object response) {
            request.reply(RaftMessages.encodeReply((Message) response));
        }

        @Override
        public Connection getConnection() {
            throw new UnsupportedOperationException("connections are not exposed to JRaft");
        }

        @Override
        public String getRemoteAddress() {
            return request.connection().peer();
        }
    }

    /** Closes the outgoing connections and stops the worker threads. Does not close the transport. */
    @Override
    public void close() {
        peers.values().forEach(PeerDialer::close);
        entryWorker.shutdown();
        workers.shutdown();
    }
}
