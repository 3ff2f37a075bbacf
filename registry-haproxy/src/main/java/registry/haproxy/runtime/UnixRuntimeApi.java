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
 * A runtime API client that uses HAProxy's UNIX socket. Sessions use prompt mode, the only mode in which the end of
 * every reply is unambiguous. See section 9.3 of the HAProxy 2.6 management guide.
 *
 * @param timeout the read timeout, which keeps a frozen HAProxy from blocking the caller
 */
public record UnixRuntimeApi(Path socket, Duration timeout) implements RuntimeApi {
    private static final int MAX_REPLY_BYTES = 64 << 20;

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
     * Sends one command on a new connection, and returns everything that HAProxy sends before it closes the connection.
     */
    public String sendOnce(String command) throws IOException {
        try (UnixSocket connection = open()) {
            write(connection, command);
            // The master closes the connection only after the client has closed its side.
            connection.shutdownOutput();
            return read(connection, false).text(0);
        }
    }

    /** Returns whether a command failed because HAProxy accepted it but did not reply in time. */
    public static boolean isReadTimeout(IOException error) {
        return error.getCause() instanceof SocketTimeoutException;
    }

    private UnixSocket open() throws IOException {
        var connection = new UnixSocket(socket);
        connection.setSoTimeout((int) timeout.toMillis());
        return connection;
    }

    private static void write(UnixSocket connection, String command) throws IOException {
        // A newline or semicolon would start a second command, so reject it to prevent command injection.
        if (command.chars().anyMatch(c -> c < ' ' || c > 126 || c == ';')) {
            throw new IllegalArgumentException(
                    "command contains a semicolon or a character that is not printable ASCII: "
                            + LogSanitizer.quoted(command));
        }
        connection.getOutputStream().write((command + "\n").getBytes(StandardCharsets.US_ASCII));
    }

    /**
     * Reads a reply until HAProxy closes the connection. If {@code untilPrompt} is true, also stops when the reply ends
     * with HAProxy's prompt.
     */
    private static Reply read(UnixSocket connection, boolean untilPrompt) throws IOException {
        var reply = new Reply();
        var chunk = new byte[16 << 10];
        try {
            InputStream in = connection.getInputStream();
            int count = in.read(chunk);
            while (count >= 0) {
                reply.write(chunk, 0, count);
                if (reply.size() > MAX_REPLY_BYTES) {
                    throw new IOException("HAProxy response exceeds 64 MiB");
                }
                count = untilPrompt && reply.endsWithPrompt() ? -1 : in.read(chunk);
            }
            return reply;
        } catch (SocketTimeoutException e) {
            throw new IOException("HAProxy is not responding: socket read timed out", e);
        }
    }

    private static final class Reply extends ByteArrayOutputStream {
        /** Returns whether the reply ends with the prompt, which is always at the start of a line. */
        boolean endsWithPrompt() {
            return count >= 3 && buf[count - 3] == '\n' && buf[count - 2] == '>' && buf[count - 1] == ' ';
        }

        /**
         * Returns the reply without its last {@code suffixLength} bytes and without surrounding whitespace. Trailing
         * whitespace is removed before decoding, which avoids an extra copy of a reply that may be several megabytes
         * long.
         */
        String text(int suffixLength) {
            int end = count - suffixLength;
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
            if (!reply.endsWithPrompt()) {
                throw new IOException(
                        "HAProxy closed the connection while running the command " + LogSanitizer.quoted(command));
            }
            return reply.text("> ".length());
        }

        @Override
        public void close() {
            try {
                connection.close();
            } catch (IOException e) {
                // The session is no longer needed, so a failure to close it is harmless.
            }
        }
    }
}
