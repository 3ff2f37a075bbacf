package registry.server.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.limit.MemoryBudget;
import registry.common.net.IpAddresses;
import registry.common.tls.TlsFile;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RequestId;
import registry.rpc.RetryState;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcRoute;
import registry.rpc.RpcTarget;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;
import registry.server.ServerRoutes;
import registry.server.TestRoutes;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import registry.server.kv.KvEndpoint;

/** Tests forwarding over real connections between a client, a stub follower and a leader. */
class LeaderForwarderTest {
    private static final Path CERTIFICATES = Path.of("../registry-rpc/src/test/resources/registry/rpc/transport/tls");

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final TestServer leader = closeAfterTest(new TestServer());
    private final Transport leaderTransport = closeAfterTest(new Transport(() -> "", null));
    private final Follower follower = new Follower();
    private LeaderForwarder forwarder;
    private InetSocketAddress followerAddress;

    /** A stub follower that serves stale reads and rejects all other requests. */
    private static final class Follower implements ServerClient {
        volatile String leader = "";
        volatile List<String> peers = List.of("127.0.0.1:1", "127.0.0.1:2");

        @Override
        public ApiResponse call(ServerRequest request) {
            if (request.consistency() == Consistency.STALE) {
                return ApiResponse.json("[1]".getBytes(UTF_8)).with(new ApiResponse.QueryMeta(true, 7, true, 42));
            }
            throw ApiException.noLeader();
        }

        @Override
        public Optional<String> leaderAddress() {
            return Optional.of(leader).filter(address -> !address.isEmpty());
        }

        @Override
        public List<String> peers() {
            return peers;
        }
    }

    private <T extends AutoCloseable> T closeAfterTest(T resource) {
        opened.add(resource);
        return resource;
    }

    @BeforeEach
    void start() throws IOException {
        startFollower(serve(leader.server, leaderTransport, "n1"));
    }

    private void startFollower(String leaderAddress) throws IOException {
        follower.leader = leaderAddress;
        Transport followerTransport = closeAfterTest(new Transport(() -> "", null));
        forwarder = closeAfterTest(new LeaderForwarder(
                follower, followerTransport, "n2", "127.0.0.1:1", Datacenters.NONE, ServerRoutes::find));
        followerTransport.serve(forwarder.service(() -> false));
        followerAddress = followerTransport.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    /**
     * Replaces the forwarder with one that has never known the original leader. The old forwarder may still be
     * connected to that leader, and would relay requests through it.
     */
    private void restartFollower(String leaderAddress) throws IOException {
        forwarder.close();
        startFollower(leaderAddress);
    }

    private String serve(ServerClient local, Transport transport, String id) throws IOException {
        // The address passed to LeaderForwarder is only a placeholder. This method returns the
        // address that the transport actually listens on.
        transport.serve(closeAfterTest(new LeaderForwarder(
                        local, transport, id, "127.0.0.1:8300", Datacenters.NONE, ServerRoutes::find))
                .service(() -> false));
        InetSocketAddress boundAddress = transport.listen(new InetSocketAddress("127.0.0.1", 0));
        return "127.0.0.1:" + boundAddress.getPort();
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened.reversed()) {
            resource.close();
        }
    }

    private static KvWrite set(String key, String value) {
        return new KvWrite(KvWrite.Verb.SET, key, value.getBytes(UTF_8), 0, 0, null);
    }

    private static boolean write(RpcTarget server, KvWrite write, int millis) throws InterruptedException {
        return isTrue(server.send(TestServer.request(write), within(millis)));
    }

    private static boolean isTrue(ApiResponse reply) {
        return new String(reply.body(), UTF_8).equals("true");
    }

    private static boolean write(ServerClient servers, KvWrite write) {
        return TestServer.write(servers, TestServer.request(write)).equals("true");
    }

    private static ServerRequest get(String key, long index, Consistency consistency) {
        return ServerRequest.of(KvEndpoint.GET, Credential.NONE, key)
                .with(consistency)
                .waiting(index, Duration.ofMinutes(5));
    }

    private static RetryState within(int millis) {
        return new RetryState(null, millis, millis, Duration.ZERO, System.nanoTime());
    }

    private static ApiResponse reply(TestServer.Pending response) {
        return response.orTimeout(WAIT_SECONDS, TimeUnit.SECONDS).join();
    }

    private TestServer.Pending sendAsync(ServerRequest request, int timeoutMillis) {
        RpcTarget server = connectToFollower();
        return new TestServer.Pending(() -> server.send(request, within(timeoutMillis)));
    }

    private RpcTarget connectToFollower() {
        return new RemoteServer("follower", dial(followerAddress), false);
    }

    private PeerDialer dial(InetSocketAddress to) {
        return dial(to, null);
    }

    private PeerDialer dial(InetSocketAddress to, @Nullable TransportTls tls) {
        Transport clientTransport = closeAfterTest(new Transport(() -> "", tls));
        PeerDialer peer = clientTransport.dial("", RpcProtocols.lanClient("c1", connection -> {}), () -> to, 100);
        await().until(() -> peer.connection() != null);
        return peer;
    }

    private static TransportTls tls(String certificate, String key) throws Exception {
        var files = new ArrayList<Path>();
        for (String name : List.of("ca.pem", certificate, key)) {

            files.add(name.isEmpty() ? null : CERTIFICATES.resolve(name));
        }
        return new TransportTls(new TransportTls.Config(
                TlsFile.of("ca_file", files.get(0)),
                files.get(1),
                files.get(2),
                !key.isEmpty(),
                true,
                true,
                "",
                false,
                List.of()));
    }

    /**
     * With {@code auto_encrypt.allow_tls}, client agents can connect without a certificate. Such a peer must not be
     * able to forward requests as if it were a server.
     */
    @Test
    void rejectsForwardedRequestFromPeerWithoutCertificate() throws Exception {
        Transport transport = closeAfterTest(new Transport(() -> "", tls("server.pem", "server.key")));
        InetSocketAddress boundAddress = IpAddresses.socketAddress(serve(leader.server, transport, "n3"));
        PeerDialer peer = dial(boundAddress, tls("", ""));
        ServerRequest read = get("a", 0, Consistency.STALE);
        var asAgent = new RemoteServer("n3", peer, false);
        assertThat(asAgent.send(read, within(5_000)).found()).isFalse();
        var asServer = new RemoteServer("n3", peer, true);
        assertThatThrownBy(() -> asServer.send(read, within(5_000)))
                .hasMessageContaining("only servers may forward requests");
        assertThatThrownBy(() -> write(asServer, set("a", "1"), 5_000))
                .hasMessageContaining("only servers may forward requests");
        PeerDialer known = dial(boundAddress, tls("server.pem", "server.key"));
        assertThat(new RemoteServer("n3", known, true).send(read, within(5_000)).found())
                .isFalse();
    }

    @Test
    void forwardsWritesAndNonStaleReadsToLeader() throws InterruptedException {
        assertThat(write(forwarder, set("a", "1"))).isTrue();
        assertThat(forwarder.call(get("a", 0, Consistency.DEFAULT)))
                .usingRecursiveComparison()
                .isEqualTo(reply(leader.callAsync(get("a", 0, Consistency.DEFAULT))));
        assertThat(forwarder.call(get("a", 0, Consistency.CONSISTENT)).found()).isTrue();
    }

    @Test
    void servesStaleReadLocallyWithLastContact() throws InterruptedException {
        ApiResponse stale = forwarder.call(get("a", 0, Consistency.STALE));
        assertThat(stale.lastContactMillis()).isEqualTo(42);
        assertThat(stale.queryMeta().filtered()).isTrue();
        assertThat(stale.index()).isEqualTo(7);
    }

    @Test
    void wakesForwardedBlockingQuery() {
        leader.put("a", "1");
        long index = reply(leader.callAsync(get("a", 0, Consistency.DEFAULT))).index();
        TestServer.Pending blockedQuery = sendAsync(get("a", index, Consistency.DEFAULT), 7000);
        await().until(() -> forwardedCount() == 1);
        assertThat(blockedQuery).isNotDone();
        leader.put("a", "2");
        assertThat(blockedQuery.orTimeout(WAIT_SECONDS, TimeUnit.SECONDS).join().index())
                .isGreaterThan(index);
    }

    @Test
    void propagatesCancellationOfForwardedQuery() {
        leader.put("a", "1");
        long index = reply(leader.callAsync(get("a", 0, Consistency.DEFAULT))).index();
        TestServer.Pending blockedQuery = sendAsync(get("a", index, Consistency.DEFAULT), 7000);
        await().until(() -> forwardedCount() == 1);
        blockedQuery.abort();
        await().until(() -> forwardedCount() == 0);
    }

    @Test
    void cancelsQueriesWhenConnectionCloses() throws Exception {
        leader.put("a", "1");
        long index = reply(leader.callAsync(get("a", 0, Consistency.DEFAULT))).index();
        try (Transport clientTransport = new Transport(() -> "", null)) {
            PeerDialer peer = clientTransport.dial(
                    "", RpcProtocols.lanClient("c1", connection -> {}), () -> followerAddress, 100);
            await().until(() -> peer.connection() != null);
            var server = new RemoteServer("follower", peer, false);
            new TestServer.Pending(() -> server.send(get("a", index, Consistency.DEFAULT), within(7000)));
            await().until(() -> forwardedCount() == 1);
        }
        await().until(() -> forwardedCount() == 0);
    }

    /** The number of blocked reads per address must be limited, so that one client cannot exhaust a server's heap. */
    @Test
    void limitsBlockedReadsPerAddress() {
        List<RpcTarget> connections = Stream.generate(() -> dial(IpAddresses.socketAddress(follower.leader)))
                .limit(2)
                .<RpcTarget>map(peer -> new RemoteServer("n1", peer, false))
                .toList();
        // Long keys fill the address's share with few queries.
        String key = "k".repeat(10_000);
        long fitting = MemoryBudget.BLOCKING_QUERIES.bytes() / (2L * key.length());
        ServerRequest never = get(key, Long.MAX_VALUE, Consistency.STALE);
        var rejections = new ConcurrentLinkedQueue<Throwable>();
        for (int n = 0; n < fitting && rejections.isEmpty(); n++) {
            RpcTarget server = connections.get(n % 2);
            var _ = new TestServer.Pending(() -> server.send(never, within(1000))).exceptionally(e -> {
                rejections.add(e);
                return null;
            });
        }
        await().until(() -> !rejections.isEmpty());
        assertThat(rejections)
                .allSatisfy(e -> assertThat(e).hasMessageContaining("Not enough memory for more blocking queries"));
    }

    private int forwardedCount() {
        return forwarder.pendingCalls();
    }

    @Test
    void forwardedErrorsKeepKindAndText() {
        assertThatThrownBy(() -> write(connectToFollower(), set("", "1"), 7000))
                .isInstanceOfSatisfying(ApiException.class, over -> {
                    var direct = (ApiException) catchThrowable(() -> write(leader.server, set("", "1")));
                    assertThat(over.kind()).isEqualTo(direct.kind());
                    assertThat(over.text()).isEqualTo(direct.text());
                });
        assertThatThrownBy(() -> connectToFollower()
                        .send(
                                ServerRequest.of(new RpcRoute.Unknown("No.Such", RpcRoute.Kind.WRITE), Credential.NONE)
                                        .withBody(new byte[0]),
                                within(0)))
                .hasMessage("rpc: can't find method No.Such");
    }

    @Test
    void enforcesCallerTokenOnForwardedRequests(@TempDir Path dir) throws IOException, InterruptedException {
        var strict = closeAfterTest(new TestServer(
                dir,
                AclConfig.enabledWith(DefaultPolicy.DENY)
                        .withInitialManagement("root")
                        .withTrustedMembers(true)));
        var transport = closeAfterTest(new Transport(() -> "", null));
        restartFollower(serve(strict.server, transport, "n3"));
        RpcTarget server = connectToFollower();
        ServerRequest put = TestServer.request(set("a", "1")).withToken("root");
        await().ignoreExceptions().until(() -> isTrue(server.send(put, within(1000))));
        String accessorId = Json.tree(
                        strict.get("GET /v1/acl/token/self", "", "token=root").body())
                .path("AccessorID")
                .asString();
        var delete = ServerRequest.of(TestRoutes.named("DELETE /v1/acl/token/"), Credential.NONE, accessorId);
        assertThatThrownBy(() -> server.send(delete.withToken("root"), within(1000)))
                .hasMessage("Deletion of the request's authorization token is not permitted");
        assertThatThrownBy(() -> write(server, set("a", "2"), 1000))
                .hasMessageStartingWith("Permission denied: anonymous token");
        ServerRequest read = get("a", 0, Consistency.DEFAULT);
        assertThat(server.send(read.withToken("root"), within(1000)).found()).isTrue();
        assertThatThrownBy(() -> server.send(read, within(1000)))
                .hasMessageContaining("Permission denied: anonymous token");
    }

    @Test
    void failsWithNoLeaderWhenLeaderIsUnknown() throws IOException {
        restartFollower("");
        assertThatThrownBy(() -> write(connectToFollower(), set("a", "1"), 100)).hasMessage("No cluster leader");
        assertThatThrownBy(() -> connectToFollower().send(get("a", 0, Consistency.DEFAULT), within(100)))
                .hasMessageContaining("No cluster leader");
    }

    @Test
    void relaysThroughAnotherServerWhenLeaderIsUnknown() throws IOException, InterruptedException {
        var cutOff = new Follower();
        cutOff.peers = List.of("127.0.0.1:3", "127.0.0.1:" + followerAddress.getPort());
        Transport transport = closeAfterTest(new Transport(() -> "", null));
        var server = closeAfterTest(
                new LeaderForwarder(cutOff, transport, "n3", "127.0.0.1:3", Datacenters.NONE, ServerRoutes::find));
        assertThat(write(server, set("a", "1"))).isTrue();
        assertThat(server.call(get("a", 0, Consistency.DEFAULT)).found()).isTrue();
    }

    @Test
    void relaysThroughAnotherServerWhenLeaderIsKnownButUnreachable() throws InterruptedException {
        var blocked = new Follower();
        blocked.leader = "127.0.0.1:2";
        blocked.peers = List.of("127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:" + followerAddress.getPort());
        Transport transport = closeAfterTest(new Transport(() -> "", null));
        var server = closeAfterTest(
                new LeaderForwarder(blocked, transport, "n3", "127.0.0.1:3", Datacenters.NONE, ServerRoutes::find));

        assertThat(write(server, set("a", "1"))).isTrue();
        assertThat(server.call(get("a", 0, Consistency.DEFAULT)).found()).isTrue();
    }

    @Test
    void laggingServerMovesStaleReadsToCurrentServer() throws InterruptedException {
        TestServer lagging = closeAfterTest(new TestServer());
        lagging.put("a", "old");
        lagging.consensus.depose();
        leader.put("a", "old");
        leader.put("a", "new");
        var local = new ServerClient.Forwarding() {
            @Override
            public ServerClient serverClient() {
                return lagging.server;
            }

            @Override
            public List<String> peers() {
                return List.of("127.0.0.1:3", follower.leader);
            }
        };
        Transport transport = closeAfterTest(new Transport(() -> "", null));
        var server = closeAfterTest(
                new LeaderForwarder(local, transport, "n3", "127.0.0.1:3", Datacenters.NONE, ServerRoutes::find));
        ServerRequest stale = get("a", 0, Consistency.STALE);
        long oldIndex = server.call(stale).index();
        var blocked = new TestServer.Pending(() -> server.call(get("a", oldIndex, Consistency.STALE)));
        assertThat(blocked).isNotDone();

        lagging.consensus.setLastContactMillis(60_000);

        assertThat(reply(blocked).index()).isEqualTo(modified("a"));
        // If a status probe times out, stale reads are served locally until the next one succeeds.
        await().untilAsserted(() -> {
            assertThat(server.tryQuery(stale)).isNull();
            assertThat(server.call(stale).index()).isEqualTo(modified("a"));
        });

        lagging.consensus.setLastContactMillis(0);
        await().until(() -> server.call(stale).index() == oldIndex);
    }

    /** Without a known leader, the query is relayed. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void probesOnlyServerWithParkedQuery(boolean isLeaderKnown) throws IOException {
        var busyProbes = new AtomicInteger();
        var idleProbes = new AtomicInteger();
        String busy = serveCountingProbes(busyProbes);
        String idle = serveCountingProbes(idleProbes);
        follower.peers = isLeaderKnown ? List.of(busy, idle) : List.of(busy);
        restartFollower(isLeaderKnown ? busy : "");
        leader.put("a", "1");
        long index = modified("a");

        var parked = new TestServer.Pending(() -> forwarder.call(get("a", index, Consistency.DEFAULT)));

        await().until(() -> busyProbes.get() >= 2);
        assertThat(idleProbes).hasValue(0);
        leader.put("a", "2");
        assertThat(reply(parked).index()).isGreaterThan(index);
    }

    /** Serves the leader on another address, and returns that address. */
    private String serveCountingProbes(AtomicInteger probes) throws IOException {
        var counting = new ServerClient.Forwarding() {
            @Override
            public ServerClient serverClient() {
                return leader.server;
            }

            @Override
            public List<String> peers() {
                probes.incrementAndGet();
                return List.of();
            }
        };
        Transport transport = closeAfterTest(new Transport(() -> "", null));
        var router = closeAfterTest(new LeaderForwarder(
                leader.server, transport, "n3", "127.0.0.1:8300", Datacenters.NONE, ServerRoutes::find));
        transport.serve(new RpcServer(counting, router, () -> null, Datacenters.NONE, ServerRoutes::find, () -> false)
                .service("n3"));
        return "127.0.0.1:"
                + transport.listen(new InetSocketAddress("127.0.0.1", 0)).getPort();
    }

    @Test
    void errorNamesUnresponsiveLeader() throws IOException {
        restartFollower("127.0.0.1:2");
        assertThatThrownBy(() -> write(connectToFollower(), set("a", "1"), 100))
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.NO_LEADER))
                .hasMessage("the server at 127.0.0.1:2 is not responding");
    }

    @Test
    void waitsForLeaderElectedBeforeTimeout() throws IOException {
        String leaderAddress = follower.leader;
        restartFollower("");
        TestServer.Pending pendingRead = sendAsync(get("a", 0, Consistency.DEFAULT), 7000);
        CompletableFuture<Boolean> written = CompletableFuture.supplyAsync(() -> write(forwarder, set("b", "1")));
        await().until(() -> forwardedCount() == 2);
        follower.leader = leaderAddress;
        assertThat(pendingRead.orTimeout(WAIT_SECONDS, TimeUnit.SECONDS).join().found())
                .isFalse();
        assertThat(written.orTimeout(WAIT_SECONDS, TimeUnit.SECONDS).join()).isTrue();
    }

    /** Two servers that each consider the other the leader must not forward a request in a loop. */
    @Test
    void doesNotForwardRequestTwice() throws IOException {
        restartFollower("");
        follower.leader = "127.0.0.1:" + followerAddress.getPort();
        RpcTarget server = connectToFollower();
        // Until the follower has connected to itself, the error is "not responding".
        await().untilAsserted(() -> assertThatThrownBy(() -> server.send(get("a", 0, Consistency.DEFAULT), within(200)))
                .hasMessageContaining("No cluster leader"));
    }

    /**
     * A server that applies every write but reports an unknown outcome for every second write, as if the response had
     * been lost.
     */
    private final class LossyServer implements ServerClient {
        final AtomicInteger calls = new AtomicInteger();

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            ApiResponse response = leader.server.call(request);
            if (request.isWrite() && calls.incrementAndGet() % 2 == 1) {
                throw new ApiException(ApiException.Kind.UNKNOWN, "the leader changed");
            }
            return response;
        }

        @Override
        public Optional<String> leaderAddress() {
            return Optional.of("127.0.0.1:8300");
        }

        @Override
        public List<String> peers() {
            return List.of("127.0.0.1:8300", "127.0.0.1:8301");
        }
    }

    /** A leader that responds only after it is released. */
    private static final class SlowServer implements ServerClient {
        final AtomicInteger calls = new AtomicInteger();
        final CountDownLatch release = new CountDownLatch(1);

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            calls.incrementAndGet();
            release.await();
            return ApiResponse.json(request, "former leader");
        }

        @Override
        public Optional<String> leaderAddress() {
            return Optional.of("127.0.0.1:8300");
        }

        @Override
        public List<String> peers() {
            return List.of("127.0.0.1:8300", "127.0.0.1:8301");
        }
    }

    private long modified(String key) {
        return leader.callAsync(get(key, 0, Consistency.DEFAULT)).join().index();
    }

    /** The test uses check-and-set writes, which would return false if they were applied twice. */
    @Test
    void appliesWriteOnceWhenResponseIsLost() throws Exception {
        var lossy = new LossyServer();
        Transport transport = closeAfterTest(new Transport(() -> "", null));
        restartFollower(serve(lossy, transport, "n3"));
        leader.put("counter", "0");
        for (int i = 0; i < 50; i++) {
            long index = modified("counter");
            var cas = new KvWrite(
                    KvWrite.Verb.CAS, "counter", Integer.toString(i + 1).getBytes(UTF_8), 0, index, null);
            assertThat(write(forwarder, cas)).isTrue();
        }
        assertThat(lossy.calls).hasValue(100);
    }

    /**
     * A request that changes the leader must not be repeated on the new leader, which would transfer the leadership
     * again or reject the request.
     */
    @ParameterizedTest
    @ValueSource(strings = {"POST /v1/operator/raft/transfer-leader", "DELETE /v1/operator/raft/peer"})
    void waitsForFormerLeaderToCompleteRaftOperation(String route) throws Exception {
        var former = new SlowServer();
        restartFollower(serve(former, closeAfterTest(new Transport(() -> "", null)), "n3"));
        String formerAddress = follower.leader;
        var operation = new TestServer.Pending(
                () -> forwarder.call(ServerRequest.of(ServerRoutes.find(route), Credential.NONE)));
        var write = new TestServer.Pending(() -> forwarder.call(TestServer.request(set("a", ""))));
        await().until(() -> former.calls.get() == 2);

        String next = serve(leader.server, closeAfterTest(new Transport(() -> "", null)), "n4");
        follower.peers = List.of("127.0.0.1:1", formerAddress, next);
        follower.leader = next;
        assertThat(isTrue(reply(write)))
                .as("an ordinary write moves to the new leader")
                .isTrue();
        former.release.countDown();

        assertThat(new String(reply(operation).body(), UTF_8)).isEqualTo("\"former leader\"");
    }

    /**
     * A retried write can reach a server that has already applied the write but does not know the leader. The retry
     * must fail until a leader is elected.
     */
    @Test
    void retryOfAppliedWriteFailsUntilLeaderIsElected() {
        var create = new KvWrite(KvWrite.Verb.CAS, "a", new byte[0], 0, 0, null);
        var id = new RequestId("c1", 1, 1);
        ScopedValue.CallableOp<Boolean, RuntimeException> sent = () -> write(forwarder, create);
        assertThat(WriteContext.as(id, sent)).isTrue();
        leader.consensus.depose();
        assertThatThrownBy(() -> WriteContext.as(id.asRetry(), () -> write(leader.server, create)))
                .hasMessage("No cluster leader");
        leader.consensus.elect();
        assertThat(WriteContext.as(id.asRetry(), sent)).isTrue();
    }

    @Test
    void randomFramesDoNotChangeState() {
        Transport clientTransport = closeAfterTest(new Transport(() -> "", null));
        PeerDialer peer =
                clientTransport.dial("", RpcProtocols.lanClient("c1", connection -> {}), () -> followerAddress, 20);
        long seed = Long.getLong("registry.seed", 1);
        Random random = new Random(seed);
        long before = leader.consensus.index();
        for (int round = 0; round < 500; round++) {
            byte[] body = new byte[random.nextInt(200)];
            random.nextBytes(body);
            if (peer.connection() == null) {
                await().until(() -> peer.connection() != null);
            }
            PeerConnection peerConnection = peer.connection();
            byte[] response = peerConnection == null
                    ? null
                    : peerConnection
                            .call((byte) random.nextInt(6), body, 5000, 100)
                            .exceptionally(error -> null)
                            .join();
            assertThat(response == null || response.length < 200 + body.length)
                    .as("seed %d", seed)
                    .isTrue();
        }
        assertThat(leader.consensus.index()).as("seed %d", seed).isEqualTo(before);
        assertThat(write(forwarder, set("a", "1"))).isTrue();
    }
}
