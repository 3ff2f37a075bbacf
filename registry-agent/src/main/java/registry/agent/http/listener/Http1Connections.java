package registry.agent.http.listener;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeoutException;
import org.eclipse.jetty.http.HostPortHttpField;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpParser;
import org.eclipse.jetty.http.HttpStatus;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.internal.HttpConnection;
import org.eclipse.jetty.util.HostPort;
import org.jspecify.annotations.Nullable;

/**
 * A factory for HTTP/1.1 connections that behave like those of Go's HTTP server. Consul clients rely on that behavior.
 *
 * <p>Idle connections stay open indefinitely between requests. Some {@code Host} values are accepted even though Jetty
 * would reject them: {@code :8500}, {@code [127.0.0.1]:8500} and the empty value. Go clients send {@code :8500} if the
 * configured address has no host. {@link RequestHeaderParser} accounts for the memory of the headers.
 */
final class Http1Connections extends HttpConnectionFactory {
    /** The compliance mode that disables Jetty's {@code Host} validation. This class validates the header itself. */
    static final HttpCompliance COMPLIANCE =
            HttpCompliance.RFC7230.with("ANY_HOST", HttpCompliance.Violation.UNSAFE_HOST_HEADER);

    /** The characters allowed in a host in addition to letters and digits (RFC 3986, section 3.2.2). */
    private static final String HOST_PUNCTUATION = "!$%&'()*+,-.:;=[]_~";

    /**
     * The maximum number of header fields in a request. The number is limited because a parsed field takes up to 25
     * times as much memory as its text.
     */
    private static final int MAX_HEADER_FIELDS = 256;

    private final ConnectionMemory memory;

    Http1Connections(HttpConfiguration configuration, ConnectionMemory memory) {
        super(configuration);
        this.memory = memory;
    }

    @Override
    public Connection newConnection(Connector connector, EndPoint endPoint) {
        endPoint.setIdleTimeout(getHttpConfiguration().getIdleTimeout());
        return configure(new Http1Connection(connector, endPoint), connector, endPoint);
    }

    private final class Http1Connection extends HttpConnection {
        /** The request handler, which is set while the superclass constructor runs. */
        private @Nullable RequestHandler handler;

        Http1Connection(Connector connector, EndPoint endPoint) {
            super(Http1Connections.this.getHttpConfiguration(), connector, endPoint);
        }

        @Override
        protected RequestHandler newRequestHandler() {
            handler = new RequestHandler() {
                private int fields;

                @Override
                public void startRequest(String method, String uri, HttpVersion version) {
                    fields = 0;
                    // A request has no fragment. Jetty would drop "#" and the rest, and so select another key.
                    super.startRequest(method, uri.replace("#", "%23"), version);
                }

                @Override
                public void parsedHeader(HttpField field) {
                    if (++fields > MAX_HEADER_FIELDS) {
                        throw new HttpException.RuntimeException(HttpStatus.REQUEST_HEADER_FIELDS_TOO_LARGE_431);
                    }
                    ((RequestHeaderParser) getParser()).countField();
                    if (field.getHeader() == HttpHeader.UPGRADE) {
                        // No upgrade is offered, and Jetty would reject this field without "Connection: Upgrade".
                        return;
                    }
                    super.parsedHeader(field.getHeader() == HttpHeader.HOST ? parseHost(field) : field);
                }

                // No route uses trailers, so discard them.
                @Override
                public void parsedTrailer(HttpField field) {}
            };
            return handler;
        }

        @Override
        protected HttpParser newHttpParser(HttpCompliance compliance) {
            return new RequestHeaderParser(
                    Objects.requireNonNull(handler),
                    getHttpConfiguration().getRequestHeaderSize(),
                    compliance,
                    bytes -> memory.charge(this, bytes));
        }

        @Override
        public boolean onIdleExpired(TimeoutException timeout) {
            return super.onIdleExpired(timeout) && !isBetweenRequests(this);
        }
    }

    /**
     * Returns whether the connection is waiting for its next request and should stay open when the idle timeout
     * expires. Returns false if part of a request has already arrived. Also returns false if the connection's timeout
     * has been changed, as the connection limiter does for excess connections.
     */
    private boolean isBetweenRequests(HttpConnection connection) {
        return connection.getParser().isIdle()
                && connection.getEndPoint().getIdleTimeout()
                        == getHttpConfiguration().getIdleTimeout();
    }

    private static HttpField parseHost(HttpField field) {
        String value = field.getValue() == null ? "" : field.getValue();
        for (int i = 0; i < value.length(); i++) {
            char c = value.charAt(i);
            if (!isAlphanumeric(c) && HOST_PUNCTUATION.indexOf(c) < 0) {
                throw new HttpException.RuntimeException(HttpStatus.BAD_REQUEST_400, "malformed Host header");
            }
        }
        return field instanceof HostPortHttpField parsed
                        && parsed.getHost() != null
                        && !parsed.getHost().isBlank()
                ? new Host(parsed.getHostPort())
                : new Host(new HostPort("localhost" + value));
    }

    /**
     * A {@code Host} header field that reports its value as a single item. By default, Jetty would parse the value as a
     * comma-separated list on every request.
     */
    private static final class Host extends HostPortHttpField {
        Host(HostPort address) {
            super(address);
        }

        @Override
        public List<String> getValueList(boolean keepQuotes) {
            return List.of(getValue());
        }
    }

    private static boolean isAlphanumeric(int c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    }
}
