package registry.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.limit.ClientQuota;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RetryState;
import registry.rpc.RpcCodec;
import registry.rpc.RpcProtocols;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Transport;
import registry.server.ServerRoutes;
import registry.server.TestServer;
import registry.server.kv.KvEndpoint;
import registry.server.session.SessionEndpoint;

class RpcServerTest {
    private static final String LEADER = "127.0.0.1:8300";
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final ConditionFactory QUICKLY = await().pollInSameThread().pollInterval(Duration.ofMillis(1));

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
        public Optional<String> leaderAddress() {
            return Optional.of(LEADER);
        }

        @Override
        public List<String> peers() {
            return List.of(LEADER);
        }
    }

    private final SlowLeader leader = new SlowLeader();

    @AutoClose
    private final Transport transport = new Transport(() -> "", null);

    @AutoClose
    private final LeaderForwarder forwarder =
            new LeaderForwarder(leader, transport, "n1", LEADER, Datacenters.NONE, ServerRoutes::find);

    private volatile boolean isImporting;

    private final RpcServer server =
            new RpcServer(leader, forwarder, () -> null, Datacenters.NONE, ServerRoutes::find, () -> isImporting);

    @Test
    void servesOnlyStatusDuringImport() throws Exception {
        isImporting = true;
        leader.response.complete(ApiResponse.json(Json.write(true)));
        transport.serve(server.service("n1"));
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        var read = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a");
        var requests = List.of(write(1), read, read.with(Consistency.STALE), read.waiting(1, Duration.ofMinutes(1)));
        try (var client = new Transport(() -> "", null)) {
            PeerDialer peer = client.dial("", RpcProtocols.lanClient("c1", _ -> {}), () -> address, 100);
            QUICKLY.until(() -> peer.connection() != null);
            var remote = new RemoteServer("n1", peer, false);
            var retry = new RetryState(null, 7000, 7000, Duration.ZERO, System.nanoTime());
            for (ServerRequest request : requests) {
                assertThatExceptionOfType(ApiException.class)
                        .isThrownBy(() -> remote.send(request, retry))
                        .matches(e -> e.kind() == ApiException.Kind.NO_LEADER);
            }
            assertThat(leader.isCalled).isFalse();
            var reportedLeader = new CompletableFuture<String>();
            await().until(() -> {
                remote.requestStatus((status, _) -> reportedLeader.complete(status.leader()), () -> {});
                return reportedLeader.isDone();
            });
            assertThat(reportedLeader).isCompletedWithValue(LEADER);

            isImporting = false;

            for (ServerRequest request : requests) {
                assertThat(remote.send(request, retry).status()).isEqualTo(200);
            }
        }
    }

    @Test
    void chargesCanceledReadUntilItEnds() throws IOException {
        assertChargedUntilEnd(server.reads, ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a"));
    }

    @Test
    void chargesWriteOfClosedConnectionUntilItEnds() throws IOException {
        assertChargedUntilEnd(server.writes.forWrite(Long.MAX_VALUE, false), write(100_000));
    }

    @Test
    void chargesSmallWriteOfClosedConnectionUntilItEnds() throws IOException {
        assertChargedUntilEnd(server.writes.forWrite(0, false), write(15_000));
    }

    @Test
    void chargesRenewalToItsOwnQuota() throws IOException {
        assertChargedUntilEnd(
                server.writes.forWrite(0, true), ServerRequest.of(SessionEndpoint.RENEW, Credential.NONE, "id"));
    }

    @Test
    void queuesLargeWritesWithoutDelayingSmallOnesAndDropsThoseOfClosedConnections() throws Exception {
        leader.response.complete(ApiResponse.json(Json.write(true)));
        transport.serve(server.service("n1"));
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        ClientQuota large = server.writes.forWrite(Long.MAX_VALUE, false);
        try (var client = new Transport(() -> "", null)) {
            TestServer.Pending queued;
            try (var _ = large.acquire(LOOPBACK, Long.MAX_VALUE)) {
                try (var leaving = new Transport(() -> "", null)) {
                    var _ = send(leaving, address, write(100_000));
                    QUICKLY.until(() -> large.queueLength() == 1);
                }
                QUICKLY.until(() -> large.queueLength() == 0);
                queued = send(client, address, write(100_000));
                QUICKLY.until(() -> large.queueLength() == 1);
                assertThat(leader.isCalled).isFalse();
                assertThat(TestServer.get(send(client, address, write(10))).status())
                        .isEqualTo(200);
            }
            assertThat(TestServer.get(queued).status()).isEqualTo(200);
        }
    }

    @Test
    @Tag("verify")
    void statusMayBeLateWhileThousandsOfRequestsArePending() throws Exception {
        var received = new AtomicInteger();
        var status = new CompletableFuture<PeerConnection.Request>();
        transport.serve(RpcProtocols.lanServer("n1", request -> {
            if (request.type() == RpcCodec.STATUS) {
                status.complete(request);
            } else {
                received.incrementAndGet();
            }
        }));
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        try (var client = new Transport(() -> "", null)) {
            PeerDialer peer = client.dial("", RpcProtocols.lanClient("c1", _ -> {}), () -> address, 100);
            QUICKLY.until(() -> peer.connection() != null);
            var remote = new RemoteServer("n1", peer, false);
            var retry = new RetryState(null, 7000, 7000, Duration.ZERO, System.nanoTime());
            for (int n = 0; n < 5_000; n++) {
                Thread.startVirtualThread(new FutureTask<>(
                        () -> remote.send(ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a"), retry)));
            }
            await().until(() -> received.get() == 5_000);
            var isResponsive = new CompletableFuture<Boolean>();
            remote.requestStatus((_, _) -> isResponsive.complete(true), () -> isResponsive.complete(false));
            await().during(Duration.ofMillis(1_500)).until(() -> !isResponsive.isDone());
            status.get().reply(RpcCodec.encodeStatus(RemoteServer.Status.NONE));
            assertThat(isResponsive.get()).isTrue();
        }
    }

    private static ServerRequest write(int bytes) {
        return TestServer.request(new KvWrite(KvWrite.Verb.SET, "a", new byte[bytes], 0, 0, null));
    }

    private static TestServer.Pending send(Transport client, InetSocketAddress address, ServerRequest request) {
        PeerDialer peer = client.dial("", RpcProtocols.lanClient("c1", _ -> {}), () -> address, 100);
        QUICKLY.until(() -> peer.connection() != null);
        var retry = new RetryState(null, 7000, 7000, Duration.ZERO, System.nanoTime());
        return new TestServer.Pending(() -> new RemoteServer("n1", peer, false).send(request, retry));
    }

    private void assertChargedUntilEnd(ClientQuota quota, ServerRequest request) throws IOException {
        await().until(() -> quota.used() == 0);
        transport.serve(server.service("n1"));
        InetSocketAddress address = transport.listen(new InetSocketAddress(LOOPBACK, 0));
        try {
            try (var client = new Transport(() -> "", null)) {
                var _ = send(client, address, request);
                await().until(() -> leader.isCalled);
            }
            await().during(Duration.ofMillis(500)).until(() -> quota.used() > 0);
        } finally {
            leader.response.complete(ApiResponse.json(Json.write(true)));
        }
        await().until(() -> quota.used() == 0);
    }
}
