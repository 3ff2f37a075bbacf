package registry.haproxy.runtime;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import registry.common.client.UnixSocket;
import registry.haproxy.config.LogSanitizer;

/**
 * The runtime API over its UNIX socket, in prompt mode: only there has every reply a clear end. A
 * frozen HAProxy is an error and not a wait. Source: haproxy 2.6 management guide, 9.3
 *
 * @param timeout the longest silence
 */
public record UnixRuntimeApi(Path socket, Duration timeout) implements RuntimeApi {
    private static final int MAX_REPLY = 64 << 20;

    public UnixRuntimeApi(Path socket) {
        this(socket, Duration.ofSeconds(2));
    }

    @Override
    public Session connect() throws IOException {
        var session = new PromptSession(open());
        try {
            session.send("prompt");
            return session;
        } catch (IOException e) {
            session.close();
            throw e;
        }
    }

    /**
     * Sends one command over a connection of its own; the reply is all that comes until HAProxy
     * hangs up.
     */
    public String ask(String command) throws IOException {
        try (UnixSocket connection = open()) {
            write(connection, command);
            // The master hangs up only after its client.
            connection.shutdownOutput();
            return read(connection, false).text(0);
        }
    }

    private UnixSocket open() throws IOException {
        var connection = new UnixSocket(socket);
        connection.setSoTimeout((int) timeout.toMillis());
        return connection;
    }

    private static void write(UnixSocket connection, String command) throws IOException {
        // A line end or a semicolon begins another command: nothing that holds one is a command of
        // ours.
        if (command.chars().anyMatch(c -> c < ' ' || c > 126 || c == ';')) {
            throw new IllegalArgumentException(
                    "not a single command: " + LogSanitizer.quoted(command));
        }
        connection.getOutputStream().write((command + "\n").getBytes(StandardCharsets.US_ASCII));
    }

    /** Reads until HAProxy hangs up, or until its prompt. */
    private static Reply read(UnixSocket connection, boolean untilPrompt) throws IOException {
        var reply = new Reply();
        var chunk = new byte[16 << 10];
        try {
            InputStream in = connection.getInputStream();
            int count = in.read(chunk);
            while (count >= 0) {
                reply.write(chunk, 0, count);
                if (reply.size() > MAX_REPLY) {
                    throw new IOException("HAProxy's reply is too long");
                }
                count = untilPrompt && reply.isPrompted() ? -1 : in.read(chunk);
            }
            return reply;
        } catch (SocketTimeoutException e) {
            throw new IOException("HAProxy does not answer on its socket", e);
        }
    }

    private static final class Reply extends ByteArrayOutputStream {
        /** The prompt begins a line of its own. */
        boolean isPrompted() {
            return count >= 3
                    && buf[count - 3] == '\n'
                    && buf[count - 2] == '>'
                    && buf[count - 1] == ' ';
        }

        /** Without the last characters, and the space around it. A reply may be megabytes long. */
        String text(int last) {
            int end = count - last;
            while (end > 0 && buf[end - 1] <= ' ') {
                end--;
            }
            return new String(buf, 0, end, StandardCharsets.UTF_8).strip();
        }
    }

    private record PromptSession(UnixSocket connection) implements Session {
        @Override
        public String send(String command) throws IOException {
            write(connection, command);
            Reply reply = read(connection, true);
            if (!reply.isPrompted()) {
                throw new IOException(
                        "HAProxy closed the connection during " + LogSanitizer.quoted(command));
            }
            return reply.text("> ".length());
        }

        @Override
        public void close() {
            try {
                connection.close();
            } catch (IOException e) {
                // Nothing to be done about a socket that will not close.
            }
        }
    }
}
