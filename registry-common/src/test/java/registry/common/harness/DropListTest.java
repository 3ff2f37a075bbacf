package registry.common.harness;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DropListTest {
    @AutoClose
    private ServerSocket listener;

    @AutoClose
    private Socket dialer;

    private DropList list;
    private int port;

    @BeforeEach
    void listen(@TempDir Path directory) throws IOException {
        listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        port = listener.getLocalPort();
        list = new DropList(directory);
        dialer = list.createSocket();
    }

    private static <T> Future<T> inBackground(Callable<T> call) {
        var task = new FutureTask<>(call);
        Thread.startVirtualThread(task);
        return task;
    }

    private static void assertBlocked(Future<?> call) {
        assertThatThrownBy(() -> call.get(30, TimeUnit.MILLISECONDS)).isInstanceOf(TimeoutException.class);
    }

    @Test
    void ordinaryProcessUsesPlainSockets() throws IOException {
        try (Socket socket = DropList.newSocket()) {
            assertThat(socket).isExactlyInstanceOf(Socket.class);
        }
    }

    @Test
    void connectTimesOutInsteadOfBeingRefused() throws IOException {
        list.set(port, true);
        listener.close();
        assertThatThrownBy(() -> dialer.connect(listener.getLocalSocketAddress(), 20))
                .isInstanceOf(SocketTimeoutException.class);
    }

    @Test
    void closeEndsBlockedWrite() throws Exception {
        dialer.connect(listener.getLocalSocketAddress());
        list.set(port, true);
        Future<?> write = inBackground(() -> write(new byte[1]));
        assertBlocked(write);
        dialer.close();
        assertThatThrownBy(write::get).hasCauseInstanceOf(SocketException.class);
    }

    @Test
    void partitionsDelayDataInBothDirectionsWithoutLosingAny() throws Exception {
        var random = new Random(1);
        dialer.connect(listener.getLocalSocketAddress());
        try (Socket peer = listener.accept()) {
            for (int round = 0; round < 20; round++) {
                var data = new byte[1 + random.nextInt(5_000)];
                random.nextBytes(data);
                Future<byte[]> incoming =
                        inBackground(() -> dialer.getInputStream().readNBytes(data.length));
                Future<byte[]> outgoing =
                        inBackground(() -> peer.getInputStream().readNBytes(data.length));
                boolean isPartitioned = random.nextBoolean();
                list.set(isPartitioned ? port : port + 1, true);
                peer.getOutputStream().write(data);
                Future<?> write = inBackground(() -> write(data));
                if (isPartitioned) {
                    assertBlocked(incoming);
                    assertBlocked(outgoing);
                    list.set(port, false);
                }
                write.get();
                assertThat(incoming.get()).isEqualTo(data);
                assertThat(outgoing.get()).isEqualTo(data);
            }
        }
    }

    private byte[] write(byte[] data) throws IOException {
        dialer.getOutputStream().write(data);
        return data;
    }
}
