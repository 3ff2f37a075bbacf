package registry.agent.outbound;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import registry.common.client.Http1RequestEncoder;
import registry.common.client.Http1Response;
import registry.common.net.GoUrl;
import registry.common.net.IpAddresses;
import registry.common.net.ProxyEnvironment;
import registry.common.os.OutputTail;
import registry.common.util.ByteArrays;

/**
 * An HTTP/1.1 request (RFC 9112) that is sent on a new connection, with an overall deadline.
 *
 * <p>The JDK's HTTP clients are unsuitable for two reasons. They do not allow setting the {@code Host} and
 * {@code Connection} headers. They also open their own sockets, which would bypass {@link TcpDialer#runRestricted}.
 */
public record OutboundRequest(
        GoUrl url,
        String method,
        Map<String, List<String>> header,
        String body,
        OutboundTls.Options tls,
        long deadline,
        int maxBytes) {
    /**
     * The number of bytes after which the client stops reading a response body. The rest can be skipped because only
     * the HTTP status code determines the result.
     */
    private static final long MAX_BODY_BYTES = 1 << 20;

    /**
     * An HTTP response.
     *
     * @param status the status code and reason phrase as the server sent them
     * @param location the target of a redirect, or an empty string
     */
    public record Response(int code, String status, String location, String body) {
        public boolean isRedirect() {
            return !location.isEmpty();
        }

        /** Returns whether this is a redirect that keeps the method and body (RFC 9110, section 15.4). */
        public boolean preservesRequest() {
            return isRedirect() && (code == 307 || code == 308);
        }
    }

    /**
     * Sends the request and blocks until the response has been read or the deadline has passed.
     *
     * @throws IOException if the request fails, with the wording of Go's HTTP client where possible
     */
    public Response run() throws IOException, InterruptedException {
        return run(ProxyEnvironment.SYSTEM);
    }

    /** Sends the request as {@link #run()} does, with the given proxy settings. */
    public Response run(ProxyEnvironment proxies) throws IOException, InterruptedException {
        boolean secure = url.scheme().equals("https");
        if (!secure && !url.scheme().equals("http")) {
            throw new IOException("unsupported protocol scheme \"" + url.scheme() + "\"");
        }
        if (url.authority().isEmpty()) {
            throw new IOException("http: no Host in request URL");
        }
        String host = url.host().isEmpty() ? "localhost" : url.host();
        if (url.port() > 65535) {
            throw new IOException("dial tcp: address " + url.port() + ": invalid port");
        }
        GoUrl proxy = proxies.proxyFor(url);
        byte[] request = request(proxy == null || secure || isSocks(proxy) ? null : proxy);
        try (Socket plain = proxy == null
                        ? TcpDialer.connect(host, url.port(), remainingTime())
                        : connect(proxy, host, secure);
                Socket socket = secure ? OutboundTls.wrap(plain, host, tls, "http/1.1") : plain) {
            // Write on another thread, because the server may respond without reading the request.
            Thread.startVirtualThread(() -> send(socket, request));
            var in = new BufferedInputStream(socket.getInputStream(), 2048);
            return readResponse(in);
        } catch (SocketTimeoutException e) {
            throw new IOException("context deadline exceeded (Client.Timeout exceeded while awaiting headers)", e);
        } catch (SSLException e) {
            throw new IOException("tls: " + e.getMessage(), e);
        } catch (EOFException e) {
            throw new IOException("EOF", e);
        } catch (SocketException e) {
            throw new IOException(TcpDialer.reason(e), e);
        }
    }

    private static boolean isSocks(GoUrl proxy) {
        return proxy.scheme().equals("socks5") || proxy.scheme().equals("socks5h");
    }

    /** Connects to a proxy. Also opens a tunnel to the server if the proxy uses SOCKS5 or the request uses HTTPS. */
    private Socket connect(GoUrl proxy, String host, boolean secure) throws IOException, InterruptedException {
        boolean socks = isSocks(proxy);
        if (!socks && !proxy.scheme().equals("http")) {
            throw new IOException("proxyconnect tcp: unsupported scheme " + proxy.scheme());
        }
        TcpDialer.checkAllowed(host, remainingTime());
        Socket socket = TcpDialer.connect(proxy.host(), proxy.port(), remainingTime());
        try {
            if (socks) {
                Socks5.connect(socket.getInputStream(), socket.getOutputStream(), proxy.userInfo(), host, url.port());
            } else if (secure) {
                openTunnel(socket, proxy, IpAddresses.withPort(host, url.port()));
            }
            return socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    private void openTunnel(Socket socket, GoUrl proxy, String server) throws IOException {
        var request = new Http1RequestEncoder("CONNECT", server).add("Host", server);
        request.add("Proxy-Authorization", proxy.authorization());
        socket.getOutputStream().write(request.toBytes());
        var response = Http1Response.readBrief(socket.getInputStream());
        if (response.code() != 200) {
            throw new IOException("proxy: " + response.status());
        }
    }

    /** Returns whether to request gzip and decode it transparently, following the rules of Go's HTTP client. */
    private boolean requestsGzip() {
        return !header.containsKey("Accept-Encoding") && !header.containsKey("Range") && !method.equals("HEAD");
    }

    private static void send(Socket socket, byte[] request) {
        try {
            socket.getOutputStream().write(request);
        } catch (IOException e) {
            // The write error can be ignored. Either the read fails as well, or the server has
            // responded without reading the whole request.
        }
    }

    private Duration remainingTime() throws SocketTimeoutException {
        long remainingNanos = deadline - System.nanoTime();
        if (remainingNanos <= 0) {
            throw new SocketTimeoutException();
        }
        return Duration.ofNanos(remainingNanos);
    }

    private byte[] request(@Nullable GoUrl proxy) throws IOException {
        String server = proxy == null ? "" : "http://" + url.hostHeader();
        var encoder = new Http1RequestEncoder(method, server + url.target());
        if (proxy != null) {
            encoder.add("Proxy-Authorization", proxy.authorization());
        }
        if (!header.containsKey("Host")) {
            encoder.add("Host", url.hostHeader());
        }
        if (!header.containsKey("Authorization")) {
            encoder.add("Authorization", url.authorization());
        }
        if (requestsGzip()) {
            encoder.add("Accept-Encoding", "gzip");
        }
        encoder.addAll(header).add("Connection", "close");
        byte[] content = body.getBytes(StandardCharsets.UTF_8);
        if (content.length > 0 || method.equals("POST") || method.equals("PUT")) {
            encoder.add("Content-Length", String.valueOf(content.length));
        }
        return ByteArrays.of(encoder.toBytes(), content);
    }

    private Response readResponse(InputStream in) throws IOException {
        var response = Http1Response.readBrief(in);
        int code = response.code();
        var output = new OutputTail(maxBytes);
        if (!method.equals("HEAD") && code != 204 && code != 304) {
            boolean gzip = requestsGzip() && response.header("Content-Encoding").equalsIgnoreCase("gzip");
            try (InputStream content = gzip ? new GzipBody(response.body()) : response.body()) {
                byte[] buffer = new byte[2048];
                for (int n = content.read(buffer);
                        n >= 0;
                        n = output.total() < MAX_BODY_BYTES ? content.read(buffer) : -1) {
                    output.write(buffer, n);
                }
            } catch (IOException e) {
                // Ignore errors while reading the body, such as a timeout on a slow stream,
                // because only the HTTP status code determines the result.
            }
        }
        return new Response(code, response.status(), response.redirectTarget(), output.text());
    }

    /**
     * A gzip decoder whose {@code read} returns 0 between two gzip members. The JDK's decoder calls itself there, so a
     * series of empty members would overflow the stack.
     */
    private static final class GzipBody extends GZIPInputStream {
        private boolean isReading;

        GzipBody(InputStream in) throws IOException {
            super(in);
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            if (isReading) {
                return 0;
            }
            isReading = true;
            try {
                return super.read(bytes, offset, length);
            } finally {
                isReading = false;
            }
        }
    }
}
