package registry.agent.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.zip.CRC32;
import java.util.zip.CheckedOutputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.encryption.Admission.Role;
import registry.common.identity.MembershipView;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.Freshness;
import registry.rpc.RemoteServer;
import registry.rpc.RequestId;
import registry.rpc.RpcCodec;
import registry.rpc.RpcProtocols;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.StreamingBody;
import registry.rpc.WriteContext;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;
import registry.server.ServerRoutes;
import registry.server.catalog.CatalogEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.rpc.LeaderForwarder;

@Execution(ExecutionMode.CONCURRENT)
class RpcClientTest {
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final FakeGossip gossip = new FakeGossip();

    /** A fake server that keeps blocking queries pending until the test completes them. */
    private final class FakeServer implements ServerClient, AutoCloseable {
        final String name;
        final Transport serverTransport = new Transport(() -> "", null);
        final LeaderForwarder rpc;
        final String address;
        final int port;
        final HeldReads held = new HeldReads();
        volatile String leader = "";
        final List<RequestId> ids = new CopyOnWriteArrayList<>();

        /**
         * If not null, this server dies on the next write. The successor then becomes the leader and is added to the
         * membership view.
         */
        volatile FakeServer successor;

        volatile Freshness freshness;
        volatile StreamingBody content;

        FakeServer(String name) throws IOException {
            this(name, Freshness.CURRENT);
        }

        FakeServer(String name, Freshness freshness) throws IOException {
            this.freshness = freshness;
            this.name = name;
            InetSocketAddress at = serverTransport.listen(new InetSocketAddress("127.0.0.1", 0));
            this.port = at.getPort();
            this.address = "127.0.0.1:" + port;
            this.rpc = new LeaderForwarder(this, serverTransport, name, address, Datacenters.NONE, ServerRoutes::find);
            serverTransport.serve(rpc.service(() -> false));
            opened.add(this);
            gossip.put(name, port, MembershipView.State.ALIVE);
        }

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            if (request.isWrite()) {
                ids.add(WriteContext.id());
                if (successor != null) {
                    successor.leader = successor.address;
                    close();
                    gossip.put(successor.name, successor.port, MembershipView.State.ALIVE);
                    throw new ApiException(ApiException.Kind.INTERNAL, "gone");
                }
                return ApiResponse.json("true".getBytes(UTF_8));
            }
            return request.minIndex() == 0 ? reply(5) : held.awaitResponse();
        }

        ApiResponse reply(long index) {
            if (content != null) {
                return ApiResponse.json(new byte[0]).withContent(content).withIndex(index);
            }
            return ApiResponse.json(name.getBytes(UTF_8)).withIndex(index);
        }

        @Override
        public Optional<String> leaderAddress() {
            return Optional.of(leader).filter(address -> !address.isEmpty());
        }

        @Override
        public List<String> peers() {
            return List.of(address, "127.0.0.1:1");
        }

        @Override
        public Freshness freshness() {
            return freshness;
        }

        @Override
        public void close() {
            rpc.close();
            serverTransport.close();
        }
    }

    /**
     * Warms up the JSON codecs. Their first use can take a second on a busy machine, which would make a server appear
     * unresponsive.
     */
    @BeforeAll
    static void loadCodecs() {
        Json.read(Json.write(RemoteServer.Status.NONE), RemoteServer.Status.class);
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened.reversed()) {
            resource.close();
        }
    }

    private RpcClient client() {
        return client("c1");
    }

    private RpcClient client(String node) {
        Transport transport = new Transport(() -> "", null);
        var client = new RpcClient(gossip, transport, node);
        opened.add(transport);
        opened.add(client);
        return client;
    }

    private static ServerRequest query(long index) {
        return ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a").waiting(index, Duration.ofMinutes(1));
    }

    private static String respondingServer(Future<ApiResponse> response) throws Exception {
        return new String(response.get(WAKEUP_SECONDS, TimeUnit.SECONDS).body(), UTF_8);
    }

    /**
     * Completes every attempt of a blocking query that reaches {@code server}, until the client has a response.
     * Completing one attempt is not enough, because the client abandons that attempt and sends another if a status
     * probe times out on a slow host.
     */
    private static void completeQuery(FakeServer server, Future<ApiResponse> response) {
        await().until(() -> {
            server.held.completeAll(server.reply(6));
            return response.isDone();
        });
    }

    @Test
    void failsWhenNoServerIsKnown() {
        assertThatThrownBy(() -> client().write(CatalogEndpoint.DEREGISTER, Credential.NONE, ""))
                .hasMessage("No known Consul servers");
    }

    @Test
    void waitsForServerWhileJoining() throws Exception {
        gossip.joining = true;
        RpcClient client = client();
        Future<ApiResponse> response = HeldReads.startRead(client, query(0));
        assertThat(response.isDone()).isFalse();
        var s1 = new FakeServer("s1");
        s1.leader = s1.address;
        assertThat(respondingServer(response)).isEqualTo("s1");
    }

    @Test
    void prefersLeader() throws Exception {
        var s1 = new FakeServer("s1");
        var s2 = new FakeServer("s2");
        s1.leader = s2.address;
        s2.leader = s2.address;
        RpcClient client = client();
        // The client may learn the leader's address from the follower (s1) before it has heard
        // from the leader (s2). Each fake server omits the other from its peer list, so a peer
        // list that contains s2 proves that s2 has responded.
        await().until(() -> client.leaderAddress().equals(Optional.of(s2.address))
                && client.peers().contains(s2.address));
        Future<ApiResponse> response = HeldReads.startRead(client, query(0));
        assertThat(respondingServer(response)).isEqualTo("s2");
        assertThat(client.write(CatalogEndpoint.DEREGISTER, Credential.NONE, "").found())
                .isTrue();
    }

    @Test
    void retriesBlockingQueryWhenServerDies() throws Exception {
        retryAfterServerDies();
    }

    /** The client must notice the closed connection before its read timeout expires. */
    @Tag("soak")
    @Test
    void retriesBlockingQueryWithinFiveSeconds() throws Exception {
        assertThat(retryAfterServerDies()).isLessThan(Duration.ofSeconds(5));
    }

    /** Returns the time until the query reached the second server. */
    private Duration retryAfterServerDies() throws Exception {
        var s1 = new FakeServer("s1");
        var s2 = new FakeServer("s2");
        s1.leader = s1.address;
        s2.leader = s1.address;
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s1.address)));
        Future<ApiResponse> response = HeldReads.startRead(client, query(5));
        await().until(() -> s1.held.size() == 1);
        s2.leader = s2.address;
        long killed = System.nanoTime();
        s1.close();
        awaitWakeUp().pollInterval(Duration.ofMillis(5)).until(() -> s2.held.size() == 1);
        Duration elapsed = Duration.ofNanos(System.nanoTime() - killed);
        completeQuery(s2, response);
        assertThat(respondingServer(response)).isEqualTo("s2");
        return elapsed;
    }

    @Test
    void spreadsStaleReadsOfAgentsOverEquallyFreshServers() throws Exception {
        new FakeServer("s1");
        new FakeServer("s2");
        List<RpcClient> clients =
                IntStream.range(0, 24).mapToObj(i -> client("c" + i)).toList();
        await().until(() -> clients.stream()
                        .flatMap(client -> client.servers().stream())
                        .filter(server -> server.isResponsive() && server.isCurrent())
                        .count()
                == 2L * clients.size());

        var used = new ArrayList<String>();
        for (RpcClient client : clients) {
            used.add(respondingServer(HeldReads.startRead(client, query(0).with(Consistency.STALE))));
        }

        assertThat(used).contains("s1", "s2");
    }

    @Test
    void movesStaleReadsFromLaggingServerToCurrentServer() throws Exception {
        var s1 = new FakeServer("s1");
        s1.leader = s1.address;
        RpcClient client = client();
        await().until(() -> client.peers().contains(s1.address));
        Future<ApiResponse> blocked = HeldReads.startRead(client, query(5).with(Consistency.STALE));
        await().until(() -> s1.held.size() == 1);
        var s2 = new FakeServer("s2");
        s2.leader = s2.address;

        s1.freshness = Freshness.LAGGING;

        awaitWakeUp().until(() -> s2.held.size() == 1);
        completeQuery(s2, blocked);
        assertThat(respondingServer(blocked)).isEqualTo("s2");
        // If a status probe of s2 times out, the client uses s1 until the next probe succeeds.
        ServerRequest staleRead = query(0).with(Consistency.STALE);
        await().until(() ->
                respondingServer(HeldReads.startRead(client, staleRead)).equals("s2"));
    }

    @Test
    void keepsStaleReadsOnLaggingServerWhenNoServerIsCurrent() throws Exception {
        var s1 = new FakeServer("s1", Freshness.LAGGING);
        RpcClient client = client();
        await().until(() -> client.peers().contains(s1.address));
        Future<ApiResponse> blocked = HeldReads.startRead(client, query(5).with(Consistency.STALE));
        await().until(() -> s1.held.size() == 1);
        var s2 = new FakeServer("s2", Freshness.LAGGING);
        s2.leader = s2.address;
        await().until(() -> client.leaderAddress().equals(Optional.of(s2.address)));

        s1.held.completeAll(s1.reply(6));

        assertThat(respondingServer(blocked)).isEqualTo("s1");
    }

    /** A response that exceeds the maximum frame size of 32 MB must be split into chunks. */
    @Test
    void streamsLargeResponsesInChunks() throws Exception {
        var s1 = new FakeServer("s1");
        s1.leader = s1.address;
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s1.address)));
        byte[] block = new byte[1 << 20];
        new Random(1).nextBytes(block);
        s1.content = out -> {
            for (int n = 0; n < 40; n++) {
                out.write(block);
            }
        };
        var received = new CRC32();
        streamed(client).writeTo(new CheckedOutputStream(OutputStream.nullOutputStream(), received));
        var sent = new CRC32();
        s1.content.writeTo(new CheckedOutputStream(OutputStream.nullOutputStream(), sent));
        assertThat(received.getValue()).isEqualTo(sent.getValue());

        s1.content = out -> {
            out.write(block);
            throw new IOException("its state is too old");
        };
        StreamingBody failing = streamed(client);
        assertThatThrownBy(() -> failing.writeTo(OutputStream.nullOutputStream()))
                .hasMessageContaining("its state is too old");
    }

    private static StreamingBody streamed(RpcClient client) throws InterruptedException {
        return client.call(query(0).streamed(true)).content();
    }

    @Test
    void propagatesCancellationToServer() throws Exception {
        var s1 = new FakeServer("s1");
        s1.leader = s1.address;
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s1.address)));
        Future<ApiResponse> response = HeldReads.startRead(client, query(5));
        await().until(() -> s1.held.size() == 1);
        response.cancel(true);
        awaitWakeUp().until(() -> s1.held.interruptedCount() == 1);
    }

    @Test
    void keepsUsingServerThatGossipReportsFailed() throws Exception {
        var s1 = new FakeServer("s1");
        s1.leader = s1.address;
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s1.address)));
        Future<ApiResponse> response = HeldReads.startRead(client, query(5));
        await().until(() -> s1.held.size() == 1);
        gossip.put("s1", s1.port, MembershipView.State.FAILED);
        assertThat(client.write(CatalogEndpoint.DEREGISTER, Credential.NONE, "").found())
                .isTrue();
        s1.held.completeAll(s1.reply(6));
        assertThat(respondingServer(response)).isEqualTo("s1");
    }

    /** The write may have been applied before the server died, so the retry must be identifiable as a duplicate. */
    @Test
    void retriesWriteWithSameIdWhenServerDies() throws Exception {
        var s1 = new FakeServer("s1");
        var s2 = new FakeServer("s2");
        s1.leader = s1.address;
        s2.leader = s1.address;
        s1.successor = s2;
        // Hide s2 until s1 has died. While the client has two responsive servers, a status probe
        // that times out would cause an additional attempt.
        gossip.peers.removeIf(peer -> peer.name().equals("s2"));
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s1.address))
                && client.peers().contains(s1.address));
        assertThat(client.write(CatalogEndpoint.DEREGISTER, Credential.NONE, "").found())
                .isTrue();
        assertThat(s1.ids).hasSize(1).doesNotContainNull();
        assertThat(s2.ids).containsExactly(s1.ids.getFirst().asRetry());
        client.write(CatalogEndpoint.DEREGISTER, Credential.NONE, "");
        assertThat(s2.ids.get(1).number()).isGreaterThan(s1.ids.getFirst().number());
        assertThat(s2.ids.get(1).oldest()).isEqualTo(s2.ids.get(1).number());
    }

    /** Starts a server that accepts connections and requests but never responds, like a frozen process. */
    private String frozen(String name) throws IOException {
        return frozen(name, request -> {});
    }

    private String frozen(String name, PeerConnection.Handler requests) throws IOException {
        var transport = new Transport(() -> "", null);
        opened.add(transport);
        transport.serve(new Protocol(
                RpcProtocols.LAN,
                name,
                requests,
                1 << 20,
                1 << 20,
                Thread.ofVirtual().factory(),
                Role.CLIENT,
                true,
                0));
        int port = transport.listen(new InetSocketAddress("127.0.0.1", 0)).getPort();
        gossip.put(name, port, MembershipView.State.ALIVE);
        return "127.0.0.1:" + port;
    }

    @Test
    void movesPendingRequestsFromUnresponsiveServer() throws Exception {
        assertPendingRequestsMoveWithin(WAKEUP_TIMEOUT);
    }

    @Tag("soak")
    @Test
    void movesPendingRequestsWithinEightSeconds() throws Exception {
        assertPendingRequestsMoveWithin(Duration.ofSeconds(8));
    }

    private void assertPendingRequestsMoveWithin(Duration deadline) throws Exception {
        var s2 = new FakeServer("s2");
        s2.leader = frozen("s1");
        RpcClient client = client();
        await().until(() -> client.leaderAddress().equals(Optional.of(s2.leader)));
        Future<ApiResponse> response = HeldReads.startRead(client, query(5));
        long startNanos = System.nanoTime();
        s2.leader = s2.address;
        assertThat(client.write(CatalogEndpoint.DEREGISTER, Credential.NONE, "").found())
                .isTrue();
        assertThat(Duration.ofNanos(System.nanoTime() - startNanos)).isLessThan(deadline);
        await().atMost(deadline).until(() -> s2.held.size() == 1);
        completeQuery(s2, response);
        assertThat(respondingServer(response)).isEqualTo("s2");
    }

    /** Retries would only add load to servers that are already too busy to respond. */
    @Test
    void doesNotResendRequestsWhenNoServerResponds() throws Exception {
        var arrived = new ConcurrentLinkedQueue<Byte>();
        for (String name : List.of("s1", "s2")) {
            frozen(name, request -> arrived.add(request.type()));
        }
        RpcClient client = client();
        await().until(() -> Collections.frequency(arrived, RpcCodec.STATUS) >= 2);
        var _ = HeldReads.startRead(client, query(5));
        await().until(() -> arrived.contains(RpcCodec.REQUEST));
        await().until(() -> Collections.frequency(arrived, RpcCodec.STATUS) >= 8);
        assertThat(Collections.frequency(arrived, RpcCodec.REQUEST))
                .as("query is sent at most once per server")
                .isLessThanOrEqualTo(2);
    }
}
