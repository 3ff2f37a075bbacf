package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the Runtime API client against a fake Unix socket server that imitates HAProxy's replies and failure modes. */
class UnixRuntimeApiTest {
    @TempDir
    private Path directory;

    @AutoClose
    private ServerSocketChannel server;

    private Path socket;

    @BeforeEach
    void setUp() throws IOException {
        socket = directory.resolve("s");
        server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(socket), 1);
    }

    private UnixRuntimeApi api() {
        return new UnixRuntimeApi(socket, Duration.ofSeconds(20));
    }

    private UnixRuntimeApi apiWithShortTimeout() {
        return new UnixRuntimeApi(socket, Duration.ofMillis(300));
    }

    /**
     * Accepts one client in the background and responds to each of its commands with the next reply, regardless of the
     * command. Closes the connection after the last reply.
     */
    private void serveReplies(String... replies) {
        Thread.ofVirtual().start(() -> {
            try (SocketChannel client = server.accept()) {
                for (String reply : replies) {
                    client.read(ByteBuffer.allocate(1000));
                    client.write(ByteBuffer.wrap(reply.getBytes(StandardCharsets.US_ASCII)));
                }
            } catch (IOException e) {
                // The test has finished and closed the socket.
            }
        });
    }

    @Test
    void readsReplyUpToPrompt() throws IOException {
        serveReplies("\n> ", "a > b\n> c\n\n> ", "\n> ");
        try (RuntimeApi.Session session = api().connect()) {
            assertThat(session.send("one")).isEqualTo("a > b\n> c");
            assertThat(session.send("two")).isEmpty();
        }
    }

    @Test
    void failsWhenConnectionIsClosed() throws IOException {
        serveReplies("\n> ", "half");
        try (RuntimeApi.Session session = api().connect()) {
            assertThatThrownBy(() -> session.send("one"))
                    .hasMessageContaining("closed the connection while running the command \"one\"");
        }
    }

    @Test
    void failsWhenReadTimesOut() {
        assertThatThrownBy(() -> apiWithShortTimeout().connect()).hasMessageContaining("is not responding");
    }

    /**
     * Connecting must fail instead of blocking forever when the accept backlog is full. The backlog fills up when
     * HAProxy is stopped with SIGSTOP.
     */
    @Test
    void failsWhenAcceptBacklogIsFull() throws IOException {
        List<SocketChannel> waiting = new ArrayList<>();
        try {
            for (int client = 0; client < 8; client++) {
                SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
                channel.configureBlocking(false);
                waiting.add(channel);
                try {
                    channel.connect(UnixDomainSocketAddress.of(socket));
                } catch (IOException e) {
                    break;
                }
            }
            assertThatThrownBy(() -> apiWithShortTimeout().connect()).isInstanceOf(IOException.class);
        } finally {
            for (SocketChannel channel : waiting) {
                channel.close();
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"a;b", "a\nb", "a\rb", "a\u0000", "é"})
    void rejectsCommandWithUnsafeCharacters(String command) throws IOException {
        serveReplies("\n> ");
        try (RuntimeApi.Session session = api().connect()) {
            assertThatThrownBy(() -> session.send(command)).isInstanceOf(IllegalArgumentException.class);
        }
    }
}
