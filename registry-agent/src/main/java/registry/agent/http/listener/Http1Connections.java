package registry.agent.http.listener;

import java.net.InetSocketAddress;
import java.net.SocketAddress;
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
 * Connections of HTTP/1.1 that do as those of Go's server, on which clients of Consul rely: between
 * two requests they stay open for any time, and they take each {@code Host} that Jetty answers 400:
 * {@code :8500}, which all Go clients send for an address without a host, {@code [127.0.0.1]:8500},
 * and an empty one. {@link RequestHeaderParser} limits large heads.
 */
final class Http1Connections extends HttpConnectionFactory {
    /** Jetty is not to judge what is judged here. */
    static final HttpCompliance COMPLIANCE =
            HttpCompliance.RFC7230.with("ANY_HOST", HttpCompliance.Violation.UNSAFE_HOST_HEADER);

    /** Beside letters and digits. Source: RFC 3986, host */
    private static final String IN_HOSTS = "!$%&'()*+,-.:;=[]_~";

    /** A parsed header field takes up to 25 times as much memory as its text. */
    private static final int MAX_HEADER_FIELDS = 256;

    Http1Connections(HttpConfiguration configuration) {
        super(configuration);
    }

    @Override
    public Connection newConnection(Connector connector, EndPoint endPoint) {
        endPoint.setIdleTimeout(getHttpConfiguration().getIdleTimeout());
        return configure(new Http1Connection(connector, endPoint), connector, endPoint);
    }

    private final class Http1Connection extends HttpConnection {
        /** Set by the superclass's constructor. */
        private @Nullable RequestHandler handler;

        Http1Connection(Connector connector, EndPoint endPoint) {
            super(Http1Connections.this.getHttpConfiguration(), connector, endPoint);
        }

        @Override
        protected RequestHandler newRequestHandler() {
            handler =
                    new RequestHandler() {
                        private int fields;

                        @Override
                        public void startRequest(String method, String uri, HttpVersion version) {
                            fields = 0;
                            super.startRequest(method, uri, version);
                        }

                        @Override
                        public void parsedHeader(HttpField field) {
                            if (++fields > MAX_HEADER_FIELDS) {
                                throw new HttpException.RuntimeException(
                                        HttpStatus.REQUEST_HEADER_FIELDS_TOO_LARGE_431);
                            }
                            super.parsedHeader(
                                    field.getHeader() == HttpHeader.HOST ? host(field) : field);
                        }
                    };
            return handler;
        }

        @Override
        protected HttpParser newHttpParser(HttpCompliance compliance) {
            SocketAddress peer = getEndPoint().getRemoteSocketAddress();
            return new RequestHeaderParser(
                    Objects.requireNonNull(handler),
                    getHttpConfiguration().getRequestHeaderSize(),
                    compliance,
                    peer instanceof InetSocketAddress tcp ? tcp.getAddress() : "");
        }

        @Override
        public void onClose(Throwable cause) {
            super.onClose(cause);
            ((RequestHeaderParser) getParser()).release();
        }

        @Override
        public boolean onIdleExpired(TimeoutException timeout) {
            return super.onIdleExpired(timeout) && !isBetweenRequests(this);
        }
    }

    /**
     * Between requests a connection stays open, as Go's server keeps it. One that has sent a part
     * of a head is closed, and so is one with a shorter timeout of its own.
     */
    private boolean isBetweenRequests(HttpConnection connection) {
        return connection.getParser().isIdle()
                && connection.getEndPoint().getIdleTimeout()
                        == getHttpConfiguration().getIdleTimeout();
    }

    private static HttpField host(HttpField field) {
        String value = field.getValue() == null ? "" : field.getValue();
        for (int at = 0; at < value.length(); at++) {
            char c = value.charAt(at);
            if (!isAlphanumeric(c) && IN_HOSTS.indexOf(c) < 0) {
                throw new HttpException.RuntimeException(
                        HttpStatus.BAD_REQUEST_400, "malformed Host header");
            }
        }
        return field instanceof HostPortHttpField known
                        && known.getHost() != null
                        && !known.getHost().isBlank()
                ? new Host(known.getHostPort())
                : new Host(new HostPort("localhost" + value));
    }

    /** Has one value. Jetty would parse it as a list with each request. */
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
        return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9';
    }
}
