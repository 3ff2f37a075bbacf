package registry.server.raft;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.encryption.Admission.Role;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.storage.NodeStore;
import registry.server.storage.TornStore;

/**
 * Tests how {@link RaftConnections} handles missing connections, failed requests and peers that leave. Each test starts
 * with a peer that accepts all requests and never responds.
 */
class RaftConnectionsTest {
    private static final InetSocketAddress LOOPBACK = new InetSocketAddress("127.0.0.1", 0);

    private static final TimeoutNowRequest REQUEST = TimeoutNowRequest.newBuilder()
            .setGroupId("registry")
            .setServerId("me:1")
            .setPeerId("peer:1")
            .setTerm(1)
            .build();

    private final Transport peer = new Transport(() -> "c1", null);
    private final Transport local = new Transport(() -> "c1", null);
    private RaftConnections connections;
    private InetSocketAddress address;
    private InetSocketAddress localAddress;

    @BeforeEach
    void connect() throws IOException {
        peer.serve(unresponsiveProtocol("peer"));
        address = peer.listen(new InetSocketAddress("127.0.0.1", 0));
        connections = connectionsOf("me", local);
        localAddress = local.listen(LOOPBACK);
        connections.connectOnly(Set.of("peer"));
        await().until(() -> connections.isConnected("peer"));
    }

    private RaftConnections connectionsOf(String raftId, Transport transport) {
        return new RaftConnections(raftId, 1, transport, this::address, _ -> true, () -> false, () -> {});
    }

    private @Nullable InetSocketAddress address(String id) {
        return id.equals("peer") ? address : id.equals("me") ? localAddress : null;
    }

    @AfterEach
    void close() {
        connections.close();
        local.close();
        peer.close();
    }

    private static Protocol unresponsiveProtocol(String self) {
        return new Protocol(
                RaftConnections.PROTOCOL_ID,
                self,
                (PeerConnection.Request request) -> {},
                1 << 20,
                1 << 20,
                Thread.ofVirtual().factory(),
                Role.SERVER,
                true,
                0);
    }

    /** JRaft sends requests while holding its node lock, so waiting for a connection would stall the server. */
    @Test
    void callFailsImmediatelyWithoutConnection() {
        long startNanos = System.nanoTime();
        assertThat(connections.isConnected("elsewhere")).isFalse();
        assertThatThrownBy(() -> call("elsewhere")).isInstanceOf(RemotingException.class);
        assertThat(System.nanoTime() - startNanos).isLessThan(SECONDS.toNanos(30));
    }

    /**
     * JRaft can read an entry that a concurrent compaction has deleted. A null result would stop the leader, and the
     * placeholder would damage the peer's log.
     */
    @Test
    void compactedEntryIsReadAsPlaceholderThatIsNeverSent(@TempDir Path dir) throws Exception {
        try (TornStore store = TornStore.open(dir)) {
            var log = new RaftLog(store);
            for (int index = 1; index <= 2; index++) {
                var entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
                entry.setId(new LogId(index, 7));
                log.appendEntry(entry);
            }
            log.truncatePrefix(2);

            assertThat(log.getEntry(1).getId().getTerm()).isZero();
            assertThatThrownBy(() -> append(log.getEntry(1), log.getEntry(2))).isInstanceOf(RemotingException.class);
            append(log.getEntry(2));
            assertThat(log.getEntry(3)).isNull();
        }
    }

    private void append(LogEntry... entries) throws RemotingException {
        var request = AppendEntriesRequest.newBuilder();
        request.setGroupId("registry").setServerId("me:1").setPeerId("peer:1").setTerm(7);
        request.setPrevLogIndex(0).setPrevLogTerm(0).setCommittedIndex(0);
        for (LogEntry entry : entries) {
            request.addEntries(
                    EntryMeta.newBuilder().setTerm(entry.getId().getTerm()).setType(entry.getType()));
        }
        connections.call("peer", request.build(), (_, _) -> {}, 60_000);
    }

    @Test
    void pendingCallFailsWhenPeerIsRemoved() throws Exception {
        CompletableFuture<Object> reply = call("peer");
        assertThat(reply).isNotDone();
        connections.connectOnly(Set.of());
        awaitWakeUp().until(reply::isCompletedExceptionally);
    }

    @Test
    void pendingCallFailsOnClose() throws Exception {
        CompletableFuture<Object> reply = call("peer");
        assertThat(reply).isNotDone();
        connections.close();
        awaitWakeUp().until(reply::isCompletedExceptionally);
    }

    @Test
    void tracksLeavingPeerUntilItReconnects() {
        try (var other = new Transport(() -> "c1", null);
                var restarted = new Transport(() -> "c1", null)) {
            var otherConnections = connectionsOf("other", other);
            otherConnections.connectOnly(Set.of("me"));
            await().until(() -> otherConnections.isConnected("me"));
            otherConnections.announceLeave();
            await().until(() -> connections.leaving().equals(Set.of("other")));
            otherConnections.close();
            var next = connectionsOf("other", restarted);
            next.connectOnly(Set.of("me"));
            await().until(() -> connections.leaving().isEmpty());
            next.close();
        }
    }

    /** A failed request or a lost connection must not hold back the responses to later requests. */
    @Test
    void followerKeepsRespondingAfterFailedRequest(@TempDir Path dir) throws Exception {
        try (var transport = new Transport(() -> "c1", null);
                NodeStore store = NodeStore.open(dir)) {
            // Use an election timeout of one minute, because the test sends no periodic heartbeats
            // and the follower must not forget its leader.
            ServerConfig config = TestServer.config(dir, TestServer.SNAPSHOT_BYTES, 60_000);
            RaftStorage storage = new RaftStorage(store, config.dataDir(), config.nodeId());
            storage.bind("c1", List.of(storage.raftId(), "peer"));
            InetSocketAddress at = transport.listen(LOOPBACK);
            AppendEntriesRequest probe = AppendEntriesRequest.newBuilder()
                    .setGroupId("registry")
                    .setServerId("peer:1")
                    .setPeerId(storage.raftId() + ":1")
                    .setTerm(1_000)
                    .setPrevLogTerm(0)
                    .setPrevLogIndex(0)
                    .setCommittedIndex(0)
                    .setData(ByteString.EMPTY)
                    .build();
            AppendEntriesRequest broken = probe.toBuilder()
                    .addEntries(EntryMeta.newBuilder()
                            .setTerm(1_000)
                            .setType(EntryType.ENTRY_TYPE_DATA)
                            .setDataLen(10))
                    .build();
            try (JraftNode follower = new JraftNode(
                    storage,
                    config,
                    new RecordingStateMachine(),
                    storage::halt,
                    transport,
                    this::address,
                    () -> true,
                    new RaftListener() {})) {
                PeerDialer leader = peer.dial(storage.raftId(), unresponsiveProtocol("peer"), () -> at, 100);
                assertThat(send(leader, probe)).isInstanceOf(AppendEntriesResponse.class);
                assertThat(send(leader, broken)).isInstanceOf(ErrorResponse.class);
                assertThat(send(leader, probe)).isInstanceOf(AppendEntriesResponse.class);
                PeerConnection first = Objects.requireNonNull(leader.connection());
                first.close(new IOException("cut"));
                awaitWakeUp().until(() -> leader.connection() != first);
                assertThat(send(leader, probe)).isInstanceOf(AppendEntriesResponse.class);
                assertThat(follower.members().leaderId()).hasValue("peer");
            }
        }
    }

    private static Message send(PeerDialer to, AppendEntriesRequest request) throws Exception {
        await().until(() -> to.connection() != null);
        byte type = RaftMessages.typeNumber(request);
        return RaftMessages.decodeReply(Objects.requireNonNull(to.connection())
                .call(type, request.toByteArray(), 60_000, 0)
                .get(WAKEUP_SECONDS, SECONDS));
    }

    private CompletableFuture<Object> call(String raftId) throws RemotingException {
        CompletableFuture<Object> reply = new CompletableFuture<>();
        connections.call(
                raftId,
                REQUEST,
                new InvokeCallback() {
                    @Override
                    public void complete(@Nullable Object result, @Nullable Throwable error) {
                        if (error == null) {
                            reply.complete(result);
                        } else {
                            reply.completeExceptionally(error);
                        }
                    }

                    @Override
                    public @Nullable Executor executor() {
                        return null;
                    }
                },
                60_000);
        return reply;
    }
}
