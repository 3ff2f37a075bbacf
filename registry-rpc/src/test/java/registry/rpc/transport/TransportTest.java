package registry.rpc.transport;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.ApiException;
import registry.common.encryption.Admission.Role;
import registry.common.limit.MemoryBudget;

@Execution(ExecutionMode.CONCURRENT)
class TransportTest {
    private static final byte ECHO = 7;
    private static final int MAX_FRAME = 1 << 20;
    private static final int MAX_REQUEST = 1_000_000;

    private final ConcurrentLinkedQueue<PeerConnection.Request> held = new ConcurrentLinkedQueue<>();
    private final List<AutoCloseable> opened = new ArrayList<>();
    private Transport server;
    private InetSocketAddress address;

    @BeforeEach
    void listen() throws IOException {
        server = newTransport("c1", protocol("server", this::respond));
        address = server.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    /** Echoes requests of type 1, rejects type 2, and holds all others without a response. */
    private void respond(PeerConnection.Request request) {
        switch (request.type()) {
            case 1 -> request.reply(request.body());
            case 2 -> request.reject("no");
            default -> held.add(request);
        }
    }

    @Test
    void echoesRequestsUpToMaxFrameSize() throws Exception {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        for (int size : new int[] {0, 1, 200, 70_000, MAX_FRAME - 10}) {
            byte[] body = new byte[size];
            new Random(size).nextBytes(body);
            assertThat(peerConnection.call((byte) 1, body, WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                    .isEqualTo(body);
        }
        assertThatThrownBy(() -> peerConnection
                        .call((byte) 2, new byte[1], WAIT_MILLIS, 0)
                        .get(WAIT_SECONDS, SECONDS))
                .hasCauseInstanceOf(PeerConnection.RequestRejectedException.class)
                .hasMessageContaining("no");
        assertThatThrownBy(() -> peerConnection
                        .call((byte) 1, new byte[MAX_FRAME], WAIT_MILLIS, 0)
                        .get(WAIT_SECONDS, SECONDS))
                .hasCauseInstanceOf(PeerConnection.RequestRejectedException.class);
        assertThat(peerConnection.isOpen()).isTrue();
    }

    @Test
    void reportsOverloadOnlyWhenPeerIsBusy() {
        PeerConnection connection = awaitConnection(dial("server"));
        assertThat(rejectionOf(connection, 2, 1).isOverloaded()).isFalse();

        // The server's 2 MiB limit for active requests fits two of these requests, but not a third.
        var _ = connection.call((byte) 3, new byte[900_000], 60_000, 0);
        var _ = connection.call((byte) 3, new byte[900_000], 60_000, 0);
        await().until(() -> held.size() == 2);

        assertThat(rejectionOf(connection, 3, 900_000).isOverloaded()).isTrue();
    }

    private static PeerConnection.RequestRejectedException rejectionOf(PeerConnection connection, int type, int bytes) {
        var reply = connection.call((byte) type, new byte[bytes], 20_000, 0);
        return (PeerConnection.RequestRejectedException)
                catchThrowable(reply::join).getCause();
    }

    @Test
    void multiplexesConcurrentCalls() throws Exception {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        try (var callers = Executors.newVirtualThreadPerTaskExecutor()) {
            List<CompletableFuture<Void>> done = new ArrayList<>();
            for (int i = 0; i < 64; i++) {
                byte[] body = ("caller " + i).getBytes(UTF_8);
                done.add(CompletableFuture.runAsync(
                        () -> {
                            for (int n = 0; n < 100; n++) {
                                assertThat(peerConnection
                                                .call((byte) 1, body, WAIT_MILLIS, WAIT_MILLIS)
                                                .join())
                                        .isEqualTo(body);
                            }
                        },
                        callers));
            }
            for (CompletableFuture<Void> each : done) {
                each.get(WAIT_SECONDS, SECONDS);
            }
        }
    }

    @Test
    void callTimesOutWithoutResponse() {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        assertThatThrownBy(
                        () -> peerConnection.call((byte) 3, new byte[1], 100, 0).get(WAIT_SECONDS, SECONDS))
                .isInstanceOf(ExecutionException.class)
                .hasCauseInstanceOf(TimeoutException.class);
    }

    /**
     * Short timeouts must be enforced promptly, because Raft depends on them. Each call starts when the timer has just
     * expired the previous call, so it waits for a whole timer interval. A long interval therefore delays every call,
     * whereas a pause of the host delays only some.
     */
    @Test
    void enforcesShortTimeoutPromptly() {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        // Repeat the measurement if a busy host delays most of the calls.
        await().until(() -> medianTimeToExpire(peerConnection), median -> median.toMillis() < 200);
    }

    private static Duration medianTimeToExpire(PeerConnection peerConnection) {
        List<Duration> durations = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            long startNanos = System.nanoTime();
            CompletableFuture<byte[]> call = peerConnection.call((byte) 3, new byte[1], 50, 0);
            assertThatThrownBy(() -> call.get(WAIT_SECONDS, SECONDS)).hasCauseInstanceOf(TimeoutException.class);
            durations.add(Duration.ofNanos(System.nanoTime() - startNanos));
        }
        return durations.stream().sorted().toList().get(durations.size() / 2);
    }

    @Test
    @Tag("verify")
    void keepsIdleConnectionOpen() {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        await().during(6, SECONDS).atMost(30, SECONDS).until(peerConnection::isOpen);
    }

    @Test
    void failsPendingCallsWhenPeerCloses() throws Exception {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        List<CompletableFuture<byte[]>> calls = new ArrayList<>();
        for (int i = 0; i < 1000; i++) {
            calls.add(peerConnection.call((byte) 3, new byte[10], 60_000, 0));
        }
        await().until(() -> held.size() == 1000);
        server.close();
        await().until(() -> calls.stream().allMatch(CompletableFuture::isCompletedExceptionally));
    }

    /**
     * Starts a server on a loopback address that no other test uses. A concurrent test that listens on 127.0.0.1 then
     * cannot take the port while this server is closed.
     */
    private void listenOnDedicatedAddress(String host) throws IOException {
        server = newTransport("c1", protocol("server", this::respond));
        address = server.listen(new InetSocketAddress(host, 0));
    }

    @Test
    void reconnectsAfterConnectionLoss() throws Exception {
        listenOnDedicatedAddress("127.0.83.1");
        PeerDialer peer = dial("server");
        PeerConnection first = awaitConnection(peer);
        server.close();
        await().until(() -> peer.connection() == null);
        server = newTransport("c1", protocol("server", this::respond));
        server.listen(address);
        PeerConnection second = awaitConnection(peer);
        assertThat(second).isNotSameAs(first);
        assertThat(second.call((byte) 1, new byte[1], WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                .hasSize(1);
    }

    @Test
    void rejectsHandshakeForOtherClusterOrNode() throws Exception {
        Transport stranger = newTransport("c2", protocol("x", request -> {}));
        PeerDialer foreign = stranger.dial("server", protocol("x", request -> {}), () -> address, 50);
        opened.add(foreign);
        PeerDialer mistaken = dial("another");
        PeerDialer withoutCluster = newTransport("", protocol("y", request -> {}))
                .dial("", protocol("y", request -> {}), () -> address, 50);
        opened.add(withoutCluster);
        awaitConnection(dial("server"));
        assertThat(withoutCluster.connection()).as("a peer without a cluster").isNull();
        assertThat(foreign.connection()).isNull();
        assertThat(mistaken.connection()).isNull();
    }

    @Test
    void newIncomingConnectionReplacesPreviousOne() throws Exception {
        AtomicInteger ended = new AtomicInteger();
        Protocol one = new Protocol(
                ECHO,
                "one",
                new PeerConnection.Handler() {
                    @Override
                    public void request(PeerConnection.Request request) {
                        request.reply(new byte[0]);
                    }

                    @Override
                    public void closed(PeerConnection peerConnection) {
                        ended.incrementAndGet();
                    }
                },
                MAX_FRAME,
                MAX_FRAME * 2,
                Thread.ofVirtual().factory(),
                Role.SERVER,
                true,
                0);
        Transport transport = newTransport("c1", one);
        InetSocketAddress at = transport.listen(new InetSocketAddress("127.0.0.1", 0));
        Protocol client = protocol("client", request -> {});
        Transport first = newTransport("c1", client);
        PeerDialer before = first.dial("one", client, () -> at, 60_000);
        PeerConnection old = awaitConnection(before);
        before.wake();
        PeerDialer after = newTransport("c1", client).dial("one", client, () -> at, 60_000);
        opened.add(after);
        awaitConnection(after);
        await().until(() -> !old.isOpen());
        awaitWithoutDelay().untilAsserted(() -> assertThat(ended.get()).isGreaterThanOrEqualTo(1));
        before.close();
    }

    @Test
    @Tag("verify")
    void callsDoNotBlockWhenPeerStopsReading() throws Exception {
        try (ServerSocket frozen = new ServerSocket(0, 0, InetAddress.ofLiteral("127.0.0.1"))) {
            Protocol client = protocol("client", request -> {});
            PeerDialer peer = newTransport("c1", client)
                    .dial("frozen", client, () -> new InetSocketAddress("127.0.0.1", frozen.getLocalPort()), 50);
            opened.add(peer);
            Socket socket = frozen.accept();
            PeerHandshake.read(new DataInputStream(socket.getInputStream()));
            socket.getOutputStream().write(new PeerHandshake(ECHO, "c1", "frozen", "client", 0).bytes());
            PeerConnection peerConnection = awaitConnection(peer);
            byte[] body = new byte[64 << 10];
            List<CompletableFuture<byte[]>> calls = new ArrayList<>();
            for (int i = 0; i < 512; i++) {
                calls.add(peerConnection.call((byte) 1, body, 60_000, 0));
            }
            long rejected = calls.stream()
                    .filter(CompletableFuture::isCompletedExceptionally)
                    .count();
            assertThat(rejected).isGreaterThan(300);
            await().until(() -> !peerConnection.isOpen());
            awaitWithoutDelay().until(() -> calls.stream().allMatch(CompletableFuture::isCompletedExceptionally));
        }
    }

    @Test
    void closesConnectionOnMalformedInput() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        PeerConnection good = awaitConnection(dial("server"));
        for (int i = 0; i < 50; i++) {
            try (Socket socket = new Socket(address.getAddress(), address.getPort())) {
                byte[] bytes = new byte[random.nextInt(1, 4000)];
                random.nextBytes(bytes);
                socket.getOutputStream().write(bytes);
                socket.setSoTimeout(5000);
                assertThat(isClosedByPeer(socket)).isTrue();
            }
        }
        try (Socket socket = new Socket(address.getAddress(), address.getPort())) {
            socket.getOutputStream().write(new PeerHandshake(ECHO, "c1", "liar", "server", 0).bytes());
            PeerHandshake.read(new DataInputStream(socket.getInputStream()));
            new DataOutputStream(socket.getOutputStream()).writeInt(Integer.MAX_VALUE);
            socket.setSoTimeout(5000);
            assertThat(isClosedByPeer(socket)).isTrue();
        }
        assertThat(good.call((byte) 1, new byte[3], WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                .hasSize(3);
        await().until(() -> server.connections().count() == 1);
    }

    /** A handler whose request size limit is slightly below the maximum frame size. */
    private final class SizeLimitedHandler implements PeerConnection.Handler {
        @Override
        public void request(PeerConnection.Request request) {
            try {
                respond(request);
            } catch (ApiException e) {
                request.reject(e.text());
            }
        }

        @Override
        public int maxRequestBytes() {
            return MAX_REQUEST;
        }
    }

    private void listenWithSizeLimit() throws IOException {
        server = newTransport("c1", protocol("server", new SizeLimitedHandler()));
        address = server.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    @Test
    void skipsAndRejectsOversizedRequest() throws Exception {
        listenWithSizeLimit();
        PeerConnection connection = awaitConnection(dial("server"));
        var tooLong = connection.call((byte) 1, new byte[MAX_REQUEST + 1], WAIT_MILLIS, 0);
        assertThatThrownBy(() -> tooLong.get(WAIT_SECONDS, SECONDS)).hasMessageContaining("too large");
        byte[] longest = new byte[MAX_REQUEST];
        assertThat(connection.call((byte) 1, longest, WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                .isEqualTo(longest);
        assertThat(connection.isOpen()).isTrue();
    }

    private Socket sendPartialRequest(String from, int length, int sent) throws IOException {
        Socket socket = new Socket();
        socket.bind(new InetSocketAddress(from, 0));
        socket.connect(address);
        String self = from + ":" + socket.getLocalPort();
        socket.getOutputStream().write(new PeerHandshake(ECHO, "c1", self, "server", 0).bytes());
        PeerHandshake.read(new DataInputStream(socket.getInputStream()));
        var frame = ByteBuffer.allocate(14 + sent).putInt(10 + length).put((byte) 2);
        socket.getOutputStream().write(frame.array());
        return socket;
    }

    /**
     * Partial requests must count toward the memory quota. Otherwise a few large frames that never complete could
     * exhaust the server's heap.
     */
    @Test
    void evictsConnectionsThatHoldMemoryWithPartialRequests() throws Exception {
        listenWithSizeLimit();
        int enough = (int) (MemoryBudget.CONNECTIONS.bytes() / MAX_REQUEST) + 1;
        List<Socket> attackers = new ArrayList<>();
        try {
            for (int n = 0; n < enough; n++) {
                attackers.add(sendPartialRequest("127.0.0." + (2 + n / 200), MAX_REQUEST, MAX_REQUEST - 1));
            }
            PeerConnection good = awaitConnection(dial("server"));
            byte[] large = new byte[MAX_REQUEST];
            assertThat(good.call((byte) 1, large, WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                    .isEqualTo(large);
            await().until(() -> server.connections().count() <= attackers.size());
        } finally {
            for (Socket stranger : attackers) {
                stranger.close();
            }
        }
    }

    /** Without backpressure, the server would read and answer all requests. */
    @Test
    void stopsReadingWhileRepliesAreUnreadAndResumesAfterward() throws Exception {
        int requests = 200;
        var answered = new AtomicInteger();
        var reply = new byte[500_000];
        PeerConnection.Handler handler = request -> {
            request.reply(reply);
            answered.incrementAndGet();
        };
        server = newTransport(
                "c1",
                new Protocol(
                        ECHO,
                        "server",
                        handler,
                        MAX_FRAME,
                        Integer.MAX_VALUE,
                        Thread.ofVirtual().factory(),
                        Role.CLIENT,
                        true,
                        0));
        address = server.listen(new InetSocketAddress("127.0.0.1", 0));
        try (Socket socket = sendPartialRequest("127.0.0.1", 0, 0)) {
            var frames = ByteBuffer.allocate(14 * requests);
            for (long id = 1; id < requests; id++) {
                frames.putInt(10).put((byte) 2).putLong(id).put((byte) 1);
            }
            socket.getOutputStream().write(frames.array(), 0, frames.position());
            await().until(() -> answered.get() > 1);

            // After each reply that is read, the server may be ahead only by the socket buffers.
            var in = new DataInputStream(socket.getInputStream());
            for (int read = 0; read < requests; ) {
                assertThat(answered.get()).isLessThan(read + requests / 2);
                int length = in.readInt();
                in.skipNBytes(length);
                read += length > reply.length ? 1 : 0;
            }
        }
    }

    @Test
    void closesConnectionWhenFrameIsNeverCompleted() throws Exception {
        server = newTransport("c1", clientProtocol("server"));
        address = server.listen(new InetSocketAddress("127.0.0.1", 0));
        try (Socket slow = sendPartialRequest("127.0.0.1", 100, 99)) {
            await().until(() -> server.connections().count() == 1);
            long later = System.nanoTime() + SECONDS.toNanos(50);
            server.connections().tick(later, later);
            slow.getInputStream().skipNBytes(14); // Skip the ping frame.
            later += SECONDS.toNanos(10);
            server.connections().tick(later, later);
            assertThat(server.connections().count()).isZero();
            assertThat(isClosedByPeer(slow)).isTrue();
        }
    }

    /** One client must not be able to lock out other clients by using up all connections. */
    @Test
    void limitsConnectionsPerClient() throws Exception {
        List<Socket> many = new ArrayList<>();
        try {
            for (int n = 0; n < 257; n++) {
                many.add(new Socket(address.getAddress(), address.getPort()));
            }
            many.getLast().setSoTimeout(5000);
            assertThat(isClosedByPeer(many.getLast())).isTrue();
            assertLimitIsReported("127.0.0.1");
            try (Socket other = sendPartialRequest("127.0.0.2", 1, 1)) {
                assertThat(other.getInputStream().read()).isNotNegative();
            }
        } finally {
            for (Socket socket : many) {
                socket.close();
            }
        }
    }

    @Test
    void reportsRejectionOfAgentBeyondTheLimitPerClient() throws Exception {
        server = newTransport("c1", clientProtocol("server"));
        address = server.listen(new InetSocketAddress("127.0.0.1", 0));
        // Repeat, because the server closes silent connections after a few seconds.
        await().until(() -> {
            for (int n = 0; n < 257; n++) {
                try {
                    opened.add(sendPartialRequest("127.0.0.2", 1, 1));
                } catch (IOException rejected) {
                    return true;
                }
            }
            return false;
        });

        assertLimitIsReported("127.0.0.2");
    }

    private void assertLimitIsReported(String client) {
        assertThat(server.rejectionReason(List.of(client + ":1")))
                .hasValue("too many connections: the limit is 256 for each IPv4 address or IPv6 /64 network");
    }

    @Test
    void closesSocketAfterHandshakeTimeout() throws Exception {
        List<Socket> silent = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            silent.add(new Socket(address.getAddress(), address.getPort()));
        }
        // The server accepts sockets in order, so a successful later connection shows that it has
        // accepted the silent sockets.
        awaitConnection(dial("server"));
        long later = System.nanoTime() + SECONDS.toNanos(13);
        server.connections().tick(later, later);
        for (Socket socket : silent) {
            socket.setSoTimeout(6000);
            assertThat(isClosedByPeer(socket)).isTrue();
            socket.close();
        }
    }

    @Test
    void keepsConnectionsAfterLocalProcessPause() throws Exception {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        await().until(() ->
                server.connections().count() == 1); // The server may not have registered the connection yet.
        long now = System.nanoTime();
        server.connections().tick(now, now + SECONDS.toNanos(60));
        assertThat(server.connections().count()).isOne();
        assertThat(peerConnection.call((byte) 1, new byte[3], WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                .hasSize(3);
    }

    @Test
    void closesConnectionAfterReadTimeout() throws Exception {
        PeerConnection peerConnection = awaitConnection(dial("server"));
        await().until(() ->
                server.connections().count() == 1); // The server may not have registered the connection yet.
        long now = System.nanoTime();
        server.connections().tick(now + SECONDS.toNanos(60), now + SECONDS.toNanos(60) + 1);
        await().until(() -> !peerConnection.isOpen());
    }

    /**
     * An idle client connection is pinged only rarely, to save bandwidth between datacenters. Long silences are
     * therefore normal, and the connection must time out only while it is waiting for a response.
     */
    @Test
    void idleClientConnectionTimesOutOnlyAfterRequest() {
        Protocol protocol = clientProtocol("client");
        Transport client = newTransport("c1", protocol);
        PeerDialer dialer = client.dial("server", protocol, () -> address, 50);
        opened.add(dialer);
        PeerConnection connection = awaitConnection(dialer);
        long later = System.nanoTime() + SECONDS.toNanos(30);
        client.connections().tick(later, later + 1);
        assertThat(connection.isOpen()).isTrue();

        var _ = connection.call((byte) 3, new byte[1], 60_000, 0);
        client.connections().tick(later, later + 1);
        assertThat(connection.isOpen()).isFalse();
    }

    /**
     * Closing the transport must wait for the accept thread, because the port stays bound while a thread is blocked in
     * {@code accept}.
     */
    @Test
    void portIsReusableImmediatelyAfterClose() throws Exception {
        listenOnDedicatedAddress("127.0.83.2");
        for (int i = 0; i < 10; i++) {
            Set<Thread> ended = acceptThreads();
            server.close();
            ended.removeAll(acceptThreads());
            assertThat(ended).as("accept threads that have exited").isNotEmpty();
            server = newTransport("c1", protocol("server", this::respond));
            assertThat(server.listen(address)).isEqualTo(address);
            try (Socket socket = new Socket(address.getAddress(), address.getPort())) {
                socket.getOutputStream().write(new PeerHandshake(ECHO, "c1", "client", "server", 0).bytes());
                socket.setSoTimeout(WAIT_MILLIS);
                assertThat(PeerHandshake.read(new DataInputStream(socket.getInputStream()))
                                .from())
                        .isEqualTo("server");
            }
        }
    }

    private static Set<Thread> acceptThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().equals("transport-accept"))
                .collect(Collectors.toSet());
    }

    private static boolean isClosedByPeer(Socket socket) {
        try {
            return socket.getInputStream().read() < 0;
        } catch (java.net.SocketTimeoutException stillOpen) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    private Transport newTransport(String cluster, Protocol... protocols) {
        Transport transport = new Transport(() -> cluster, null);
        Arrays.asList(protocols).forEach(transport::serve);
        opened.add(transport);
        return transport;
    }

    private PeerDialer dial(String to) {
        Protocol client = protocol("client", request -> {});
        PeerDialer peer = newTransport("c1", client).dial(to, client, () -> address, 50);
        opened.add(peer);
        return peer;
    }

    private static Protocol protocol(String self, PeerConnection.Handler handler) {
        return new Protocol(
                ECHO,
                self,
                handler,
                MAX_FRAME,
                2 * MAX_FRAME,
                Thread.ofVirtual().factory(),
                Role.SERVER,
                true,
                0);
    }

    private static Protocol clientProtocol(String self) {
        return new Protocol(
                ECHO,
                self,
                request -> {},
                MAX_FRAME,
                MAX_FRAME,
                Thread.ofVirtual().factory(),
                Role.CLIENT,
                true,
                0);
    }

    /** Starts a wait that checks its condition immediately instead of after one poll interval. */
    private static ConditionFactory awaitWithoutDelay() {
        return await().pollDelay(Duration.ZERO);
    }

    private static PeerConnection awaitConnection(PeerDialer peer) {
        return await().until(peer::connection, peerConnection -> peerConnection != null);
    }

    /**
     * A peer with a copy of a connected server's disk must be rejected. Otherwise the same Raft ID could vote twice in
     * one term.
     */
    @Test
    void rejectsClonedPeerWhileOriginalIsActive() throws Exception {
        Protocol one = new Protocol(
                (byte) 8,
                "server",
                this::respond,
                MAX_FRAME,
                MAX_FRAME * 4,
                Thread.ofPlatform().daemon().factory(),
                Role.SERVER,
                true,
                0);
        server.serve(one);
        try (Socket first = sendHandshake("127.0.0.1")) {
            assertThat(isAccepted(first)).isTrue();
            // The server responds to the handshake before it registers the connection.
            awaitWithoutDelay().until(() -> server.hasIncomingConnection("peer"));
        }
        awaitWithoutDelay().until(() -> !server.hasIncomingConnection("peer"));
        try (Socket again = sendHandshake("127.0.0.1")) {
            assertThat(isAccepted(again)).isTrue();
            awaitWithoutDelay().until(() -> server.hasIncomingConnection("peer"));
            try (Socket elsewhere = sendHandshake("127.0.0.2")) {
                assertThat(isAccepted(elsewhere)).isFalse();
            }
        }
        await().until(() -> {
            try (Socket moved = sendHandshake("127.0.0.2")) {
                return isAccepted(moved);
            }
        });
    }

    private Socket sendHandshake(String from) throws IOException {
        Socket socket = new Socket();
        socket.bind(new InetSocketAddress(from, 0));
        socket.connect(address, 20_000);
        socket.setSoTimeout(20_000);
        socket.getOutputStream().write(new PeerHandshake((byte) 8, "c1", "peer", "server", 0).bytes());
        return socket;
    }

    /** Returns whether the server responds to the handshake and keeps the connection open. */
    private static boolean isAccepted(Socket socket) throws IOException {
        try {
            DataInputStream in = new DataInputStream(socket.getInputStream());
            PeerHandshake.read(in);
            socket.setSoTimeout(200);
            return in.read() >= 0;
        } catch (java.net.SocketTimeoutException quiet) {
            return true;
        } catch (java.io.EOFException | java.net.SocketException closed) {
            return false;
        }
    }
}
