package registry.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.limit.MemoryPool;
import registry.rpc.ApiResponse;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RetryState;
import registry.rpc.RpcProtocols;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Transport;
import registry.server.ServerRoutes;
import registry.server.TestServer;
import registry.server.kv.KvEndpoint;

@Isolated("The memory pools are shared by the whole process.")
class RpcServerTest {
    private static final String LEADER = "127.0.0.1:8300";
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final ConditionFactory QUICKLY =
            await().pollInSameThread().pollInterval(Duration.ofMillis(1));

    /** A leader whose requests ignore interrupts and run until the test ends them. */
    private static final class SlowLeader implements ServerClient {
        final CompletableFuture<ApiResponse> response = new CompletableFuture<>();
        volatile boolean isCalled;

        @Override
        public ApiResponse call(ServerRequest request) {
            isCalled = true;
            return response.join();
        }

        @Override
        public String leader() {
            return LEADER;
        }

        @Override
        public List<String> peers() {
            return List.of(LEADER);
        }
    }

    private final SlowLeader leader = new SlowLeader();
    @AutoClose private final Transport transport = new Transport(() -> "", null);

    @AutoClose
    private final LeaderForwarder forwarder =
            new LeaderForwarder(
                    leader, transport, "n1", LEADER, Datacenters.NONE, ServerRoutes::find);

    @Test
    void chargesCanceledReadUntilItEnds() throws IOException {
        assertChargedUntilEnd(MemoryPool.RPC_READS, ServerRequest.of(KvEndpoint.GET, "a"));
    }

    @Test
    void chargesWriteOfClosedConnectionUntilItEnds() throws IOException {
        var write = new KvWrite(KvWrite.Verb.SET, "a", new byte[100_000], 0, 0, null);
        assertChargedUntilEnd(MemoryPool.RPC_REQUESTS, TestServer.request(write));
    }

    @Test
    void limitsTotalSizeOfSmallWritesFromClosedConnections() throws Exception {
        transport.serve(forwarder.service());
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        var write = new KvWrite(KvWrite.Verb.SET, "a", new byte[15_000], 0, 0, null);
        try {
            for (int sent = 0; !isRejected(address, TestServer.request(write)); sent++) {
                assertThat(sent * write.value().length).as("pending bytes").isLessThan(5 << 20);
            }
        } finally {
            leader.response.complete(ApiResponse.json(Json.write(true)));
        }
        await().until(() -> !isRejected(address, TestServer.request(write)));
    }

    /** Sends a request, and closes the connection as soon as the leader has the request. */
    private boolean isRejected(InetSocketAddress address, ServerRequest request) throws Exception {
        leader.isCalled = false;
        try (var client = new Transport(() -> "", null)) {
            var pending = send(client, address, request);
            QUICKLY.until(() -> leader.isCalled || pending.isDone());
            return !leader.isCalled;
        }
    }

    private static TestServer.Pending send(
            Transport client, InetSocketAddress address, ServerRequest request) {
        PeerDialer peer =
                client.dial("", RpcProtocols.lanClient("c1", _ -> {}), () -> address, 100);
        QUICKLY.until(() -> peer.connection() != null);
        var retry = new RetryState(null, 7000, 7000, Duration.ZERO, System.nanoTime());
        return new TestServer.Pending(
                () -> new RemoteServer("n1", peer, false).send(request, retry));
    }

    private void assertChargedUntilEnd(MemoryPool pool, ServerRequest request) throws IOException {
        await().until(() -> isUnused(pool));
        transport.serve(forwarder.service());
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        try {
            try (var client = new Transport(() -> "", null)) {
                send(client, address, request);
                await().until(() -> leader.isCalled);
            }
            await().during(Duration.ofMillis(500)).until(() -> !isUnused(pool));
        } finally {
            leader.response.complete(ApiResponse.json(Json.write(true)));
        }
        await().until(() -> isUnused(pool));
    }

    private static boolean isUnused(MemoryPool pool) {
        try (var wholeShare = pool.tryReserve(LOOPBACK, pool.clientShare())) {
            return wholeShare != null;
        }
    }
}
