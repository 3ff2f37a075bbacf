package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchIOException;

import java.io.FileInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.nio.file.Path;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Causes each error for real, so that a changed message is noticed. */
class SystemErrorTest {
    private static final InetAddress LOOPBACK = InetAddress.ofLiteral("127.0.0.1");

    @TempDir
    private Path directory;

    @ParameterizedTest
    @EnumSource
    void realFailureMatchesOnlyItsOwnError(SystemError error) {
        IOException failure = catchIOException(causeOf(error));
        assertThat(failure).isNotNull();
        assertThat(SystemError.values())
                .filteredOn(candidate -> candidate.matches(failure))
                .as("%s", failure)
                .containsExactly(error);
    }

    private ThrowingCallable causeOf(SystemError error) {
        return switch (error) {
            case ADDRESS_IN_USE -> SystemErrorTest::bindTwice;
            // This address is reserved for documentation (RFC 5737).
            case ADDRESS_NOT_AVAILABLE -> () -> new ServerSocket(0, 1, InetAddress.ofLiteral("203.0.113.77")).close();
            case BROKEN_PIPE -> SystemErrorTest::writeWithoutReader;
            case CONNECTION_REFUSED -> SystemErrorTest::connectWithoutListener;
            case CONNECTION_RESET -> SystemErrorTest::readFromAbortedConnection;
            case CONNECT_TIMEOUT -> SystemErrorTest::overflowListenBacklog;
            // Linux rejects a TCP connection to a multicast address without sending a packet.
            case NETWORK_UNREACHABLE -> () -> new Socket("224.0.0.1", 9).close();
            case NO_SUCH_FILE ->
                () -> new FileInputStream(directory.resolve("missing").toFile()).close();
            case PERMISSION_DENIED -> SystemErrorTest::broadcastWithoutPermission;
        };
    }

    private static void bindTwice() throws IOException {
        try (var first = new ServerSocket(0, 1, LOOPBACK)) {
            new ServerSocket(first.getLocalPort(), 1, LOOPBACK).close();
        }
    }

    private static void writeWithoutReader() throws IOException {
        Pipe pipe = Pipe.open();
        pipe.source().close();
        try (var sink = pipe.sink()) {
            sink.write(ByteBuffer.allocate(1));
        }
    }

    private static void connectWithoutListener() throws IOException {
        try (var reservation = new Socket()) {
            reservation.bind(new InetSocketAddress(LOOPBACK, 0));
            new Socket(LOOPBACK, reservation.getLocalPort()).close();
        }
    }

    private static void readFromAbortedConnection() throws IOException {
        try (var listener = new ServerSocket(0, 1, LOOPBACK);
                var client = new Socket(LOOPBACK, listener.getLocalPort())) {
            try (Socket accepted = listener.accept()) {
                accepted.setSoLinger(true, 0);
            }
            client.getInputStream().readAllBytes();
        }
    }

    private static void overflowListenBacklog() throws IOException {
        try (var listener = new ServerSocket(0, 1, LOOPBACK)) {
            for (int i = 0; i < 100; i++) {
                try (var client = new Socket()) {
                    client.connect(listener.getLocalSocketAddress(), 50);
                }
            }
        }
    }

    /** Unlike binding a privileged port, this also fails for root. */
    private static void broadcastWithoutPermission() throws IOException {
        try (var socket = new DatagramSocket(0, LOOPBACK)) {
            socket.setBroadcast(false);
            socket.send(new DatagramPacket(new byte[1], 1, InetAddress.ofLiteral("127.255.255.255"), 9));
        }
    }
}
