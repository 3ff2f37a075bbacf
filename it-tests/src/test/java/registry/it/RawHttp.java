package registry.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.zip.GZIPInputStream;

/** An HTTP client that sends raw bytes on a new connection and reads until the server closes it. */
final class RawHttp {
    private final int port;
    private final int timeoutMillis;

    /**
     * A response. The status is {@link #NONE} if the connection was closed without an HTTP response, and {@link #HANG}
     * after a timeout.
     */
    record Response(int status, String head, String body) {
        static final int NONE = 0;
        static final int HANG = -1;

        String header(String name) {
            for (String line : head.split("\r\n")) {
                if (line.regionMatches(true, 0, name + ":", 0, name.length() + 1)) {
                    return line.substring(name.length() + 1).strip();
                }
            }
            return "";
        }
    }

    RawHttp(int port, int timeoutMillis) {
        this.port = port;
        this.timeoutMillis = timeoutMillis;
    }

    /**
     * Sends a request and blocks until the connection is closed or the timeout expires.
     *
     * @param endOfInput whether to half-close the connection after sending, like a client that aborts its request
     */
    Response send(byte[] request, boolean endOfInput) {
        long deadline = System.nanoTime() + timeoutMillis * 1_000_000L;
        var received = new ByteArrayOutputStream();
        try (var socket = new Socket()) {
            socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), timeoutMillis);
            socket.setTcpNoDelay(true);
            try {
                socket.getOutputStream().write(request);
                if (endOfInput) {
                    socket.shutdownOutput();
                }
            } catch (IOException ignored) {
                // The server may reject an oversized request and disconnect while the request is
                // still being sent. Read the response anyway.
            }
            var buffer = new byte[65_536];
            while (true) {
                long remainingMillis = (deadline - System.nanoTime()) / 1_000_000;
                if (remainingMillis <= 0) {
                    return new Response(Response.HANG, "", received.toString(UTF_8));
                }
                socket.setSoTimeout((int) remainingMillis);
                int n = socket.getInputStream().read(buffer);
                if (n < 0) {
                    return parse(received.toByteArray());
                }
                received.write(buffer, 0, n);
            }
        } catch (SocketTimeoutException hang) {
            return new Response(Response.HANG, "", received.toString(UTF_8));
        } catch (IOException reset) {
            return parse(received.toByteArray());
        }
    }

    private static Response parse(byte[] bytes) {
        String text = new String(bytes, ISO_8859_1);
        if (text.startsWith("HTTP/1.1 100 ")) {
            int next = text.indexOf("HTTP/1.1 ", 9);
            text = next < 0 ? "" : text.substring(next);
        }
        int end = text.indexOf("\r\n\r\n");
        if (end < 0 || !text.startsWith("HTTP/1.1 ")) {
            return new Response(Response.NONE, text, "");
        }
        var response = new Response(Integer.parseInt(text.substring(9, 12)), text.substring(0, end), "");
        byte[] body = text.substring(end + 4).getBytes(ISO_8859_1);
        if (response.header("Transfer-Encoding").equals("chunked")) {
            body = unchunk(body);
        }
        if (response.header("Content-Encoding").equals("gzip")) {
            body = gunzip(body);
        }
        return new Response(response.status(), response.head(), new String(body, UTF_8));
    }

    private static byte[] unchunk(byte[] chunked) {
        var body = new ByteArrayOutputStream();
        String text = new String(chunked, ISO_8859_1);
        int offset = 0;
        while (true) {
            int line = text.indexOf("\r\n", offset);
            int length =
                    line < 0 ? 0 : Integer.parseInt(text.substring(offset, line).strip(), 16);
            if (length == 0 || line + 2 + length > chunked.length) {
                return body.toByteArray();
            }
            body.write(chunked, line + 2, length);
            offset = line + 2 + length + 2;
        }
    }

    private static byte[] gunzip(byte[] zipped) {
        try (var in = new GZIPInputStream(new java.io.ByteArrayInputStream(zipped))) {
            return in.readAllBytes();
        } catch (IOException truncated) {
            return zipped;
        }
    }
}
