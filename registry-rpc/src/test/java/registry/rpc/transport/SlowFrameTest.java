package registry.rpc.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.rpc.RpcProtocols;

/** Tests which partial frames restart the read timeout. The tests replace the timer. */
class SlowFrameTest {
    private static final long READ_TIMEOUT_NANOS = SECONDS.toNanos(5);
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;
    private static final int SOCKET_BUFFER_BYTES = 64 << 10;

    /** Half of a body. It exceeds the socket buffers, so writing it waits for the reader. */
    private static final byte[] HALF = new byte[1 << 20];

    private Socket peer;
    private PeerConnection connection;

    private void connect(Protocol protocol) throws IOException {
        try (var listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            var socket = new Socket();
            socket.setReceiveBufferSize(SOCKET_BUFFER_BYTES);
            socket.connect(listener.getLocalSocketAddress());
            peer = listener.accept();
            peer.setSendBufferSize(SOCKET_BUFFER_BYTES);
            var stream = new PeerStream(socket, null, null, socket.getInputStream(), socket.getOutputStream());
            var handshake = new PeerHandshake(protocol.id(), "", "peer", "", 0);
            connection = new PeerConnection(handshake, protocol, stream, false, () -> {}, _ -> {}, 0);
            connection.start();
        }
    }

    @AfterEach
    void close() throws IOException {
        peer.close();
    }

    private CompletableFuture<byte[]> call(long timeoutMillis) {
        return connection.call((byte) 1, new byte[0], timeoutMillis, 0);
    }

    /** Sends half of a frame with ID 1, and lets a read timeout that started before it expire. */
    private void sendHalfSlowly(byte kind) throws IOException {
        var header =
                ByteBuffer.allocate(14).putInt(10 + 2 * HALF.length).put(kind).putLong(1);
        peer.getOutputStream().write(header.array());
        long beforeBody = System.nanoTime();
        peer.getOutputStream().write(HALF);
        tick(beforeBody + READ_TIMEOUT_NANOS);
    }

    private void tick(long now) {
        connection.tick(now, READ_TIMEOUT_NANOS);
    }

    @Test
    void waitsForWanReplyThatIsStillArriving() throws Exception {
        connect(RpcProtocols.wanClient("dc1", _ -> {}));
        var reply = call(WAIT_MILLIS);
        sendHalfSlowly(REPLY);
        assertThat(connection.isOpen()).isTrue();

        peer.getOutputStream().write(HALF);
        assertThat(reply.get(WAIT_SECONDS, SECONDS)).hasSize(2 * HALF.length);
    }

    @Test
    void keepsWanCallThatIsQueuedBehindReplyToExpiredCall() throws Exception {
        connect(RpcProtocols.wanClient("dc1", _ -> {}));
        var expired = call(0);
        var queued = call(WAIT_MILLIS);
        connection.tick(System.nanoTime(), Long.MAX_VALUE);
        assertThat(expired).isCompletedExceptionally();

        sendHalfSlowly(REPLY);
        assertThat(queued).isNotDone();
    }

    @Test
    void enforcesDeadlineOfWanCallWhileReplyIsArriving() throws Exception {
        connect(RpcProtocols.wanClient("dc1", _ -> {}));
        var reply = call(5_000);
        sendHalfSlowly(REPLY);
        assertThatThrownBy(() -> reply.getNow(null)).hasCauseInstanceOf(TimeoutException.class);
    }

    @Test
    void closesWanConnectionWhenReplyStalls() throws Exception {
        connect(RpcProtocols.wanClient("dc1", _ -> {}));
        var _ = call(WAIT_MILLIS);
        sendHalfSlowly(REPLY);
        tick(System.nanoTime() + MILLISECONDS.toNanos(WAIT_MILLIS / 2));
        assertThat(connection.isOpen()).isFalse();
    }

    @Test
    void closesLanConnectionDuringSlowReply() throws Exception {
        connect(RpcProtocols.lanClient("n1", _ -> {}));
        var _ = call(WAIT_MILLIS);
        sendHalfSlowly(REPLY);
        assertThat(connection.isOpen()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(bytes = {REQUEST, REPLY})
    void wanServerDisconnectsSlowSender(byte kind) throws Exception {
        connect(RpcProtocols.wanServer("dc1", _ -> {}));
        tick(System.nanoTime()); // Sends a ping, which starts the read timeout.
        sendHalfSlowly(kind);
        assertThat(connection.isOpen()).isFalse();
    }
}
