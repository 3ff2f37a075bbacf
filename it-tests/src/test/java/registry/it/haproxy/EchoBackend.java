package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Base64;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A service instance that replies with its own name. It responds to HTTP requests, to WebSocket messages, and to the
 * line {@code ping} on a plain TCP connection. A request for the path {@code /delay/N} gets its response after N
 * milliseconds.
 */
final class EchoBackend implements AutoCloseable {
    private static final String WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

    private final String name;
    private final ServerSocket listener = new ServerSocket();
    private final Set<Socket> connections = ConcurrentHashMap.newKeySet();
    private final Thread acceptor;

    EchoBackend(String name, int port) throws IOException {
        this.name = name;
        listener.setReuseAddress(true);
        listener.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 1024);
        acceptor = Thread.startVirtualThread(this::accept);
    }

    String name() {
        return name;
    }

    int port() {
        return listener.getLocalPort();
    }

    private void accept() {
        try {
            while (true) {
                Socket socket = listener.accept();
                connections.add(socket);
                Thread.startVirtualThread(() -> serve(socket));
            }
        } catch (IOException e) {
            // The listener was closed.
        }
    }

    private void serve(Socket socket) {
        try (socket) {
            var in = new BufferedInputStream(socket.getInputStream());
            OutputStream out = socket.getOutputStream();
            while (!listener.isClosed()) {
                String line = readLine(in);
                if (line.equals("ping")) {
                    out.write((name + "\n").getBytes(US_ASCII));
                } else {
                    serveHttp(line.split(" ")[1], in, out);
                }
            }
        } catch (IOException | InterruptedException | NoSuchAlgorithmException e) {
            // The peer closed the connection, or this instance was killed.
        } finally {
            connections.remove(socket);
        }
    }

    private void serveHttp(String path, InputStream in, OutputStream out)
            throws IOException, InterruptedException, NoSuchAlgorithmException {
        String key = readHeaders(in).get("sec-websocket-key");
        if (key == null) {
            if (path.startsWith("/delay/")) {
                Thread.sleep(Long.parseLong(path.substring("/delay/".length())));
            }
            out.write("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s"
                    .formatted(name.length(), name)
                    .getBytes(US_ASCII));
            return;
        }
        byte[] hash = MessageDigest.getInstance("SHA-1").digest((key + WEBSOCKET_GUID).getBytes(US_ASCII));
        out.write(
                "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n"
                        .formatted(Base64.getEncoder().encodeToString(hash))
                        .getBytes(US_ASCII));
        byte[] reply = ("  " + name).getBytes(US_ASCII);
        reply[0] = (byte) 0x81;
        reply[1] = (byte) name.length();
        while (true) {
            in.skipNBytes(EchoClient.EMPTY_WEBSOCKET_FRAME.length);
            out.write(reply);
        }
    }

    /** Reads a line and returns it without surrounding whitespace. */
    static String readLine(InputStream in) throws IOException {
        var line = new StringBuilder();
        for (int next = in.read(); next != '\n'; next = in.read()) {
            if (next < 0) {
                throw new EOFException("connection closed");
            }
            line.append((char) next);
        }
        return line.toString().strip();
    }

    /** Reads HTTP headers up to the empty line. The names are returned in lower case. */
    static Map<String, String> readHeaders(InputStream in) throws IOException {
        Map<String, String> headers = new HashMap<>();
        for (String line = readLine(in); !line.isEmpty(); line = readLine(in)) {
            int colon = line.indexOf(':');
            headers.put(
                    line.substring(0, colon).toLowerCase(Locale.ROOT),
                    line.substring(colon + 1).strip());
        }
        return headers;
    }

    /** Closes the listener and all connections, as the kernel does for a killed process. */
    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket socket : connections) {
            socket.close();
        }
        try {
            // The port stays bound until the thread that is blocked in accept() has woken up.
            acceptor.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
