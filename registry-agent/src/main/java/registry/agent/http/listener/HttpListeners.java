package registry.agent.http.listener;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import jdk.net.ExtendedSocketOptions;
import org.eclipse.jetty.alpn.server.ALPNServerConnectionFactory;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.http2.server.HTTP2ServerConnectionFactory;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.ManagedSelector;
import org.eclipse.jetty.io.SocketChannelEndPoint;
import org.eclipse.jetty.io.WindowRateControl;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.HostHeaderCustomizer;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.server.internal.HttpConnection;
import org.eclipse.jetty.util.VirtualThreads;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.os.ListenException;
import registry.common.tls.TlsFiles;

/** The addresses that the HTTP API listens on, with TLS and without. */
public final class HttpListeners implements AutoCloseable {
    private static final String UNIX = "unix://";
    private static final int SELECTORS = 2;
    private static final int BACKLOG = 4096;

    /**
     * Limits pauses while a request or its answer is transferred. Between requests a connection
     * stays open.
     */
    private static final long IDLE_MILLIS = 30_000;

    private static final int INPUT_BUFFER = 8 << 10;

    private static final int MAX_HTTP2_HEAD = 32 << 10;

    /** Requests under way on one connection of HTTP/2. */
    private static final int MAX_STREAMS = 1_000;

    /**
     * TCP keepalive: idle time before the first probe, interval, and number of unanswered probes.
     */
    private static final int KEEPALIVE_IDLE_SECONDS = 2;

    private static final int KEEPALIVE_INTERVAL_SECONDS = 1;
    private static final int KEEPALIVE_PROBES = 3;

    private final Server server;
    private final AgentConfig config;
    private final Connection.Listener connections;
    private final List<ServerConnector> plain = new ArrayList<>();
    private final List<ServerConnector> secure = new ArrayList<>();
    private @Nullable HttpsCertificates certificates;

    /**
     * @param server whose handlers answer
     */
    public HttpListeners(Server server, AgentConfig config, Connection.Listener connections) {
        this.server = server;
        this.config = config;
        this.connections = connections;
    }

    /**
     * Binds all addresses; a port of 0 takes any that is free.
     *
     * @throws IOException with the address that is taken or can't be had
     */
    public void open() throws IOException {
        try {
            if (config.ports().http() >= 0) {
                for (String address : config.http().addresses()) {
                    if (address.startsWith(UNIX)) {
                        openSocket(Path.of(address.substring(UNIX.length())));
                        continue;
                    }
                    plain.add(
                            open(
                                    "http",
                                    address,
                                    config.ports().http(),
                                    new Http1Connections(http())));
                }
            }
            if (!config.https().addresses().isEmpty()) {
                openSecure(config.https());
            }
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    private void openSecure(AgentConfig.Https https) throws IOException {
        var own = new HttpsCertificates(https);
        certificates = own;
        var http = new Http1Connections(http());
        var http2 = http2();
        // Without names it offers the protocols of the connector as clients spell them.
        var alpn = new ALPNServerConnectionFactory();
        alpn.setDefaultProtocol(http.getProtocol());
        for (String address : https.addresses()) {
            var tls = new SslConnectionFactory(own.factory(), alpn.getProtocol());
            // It would refuse a request whose Host is not a name of the certificate.
            tls.setEnsureSecureRequestCustomizer(false);
            var handshakes = new TlsHandshakeMonitor(https.handshakeTimeout());
            tls.addBean(handshakes);
            var first = new PlainHttpRejector(tls);
            first.addBean(handshakes);
            secure.add(
                    open("https", address, config.ports().https(), first, tls, alpn, http2, http));
        }
    }

    private HTTP2ServerConnectionFactory http2() {
        HttpConfiguration configuration = http();
        // Its parser does not count large ones.
        configuration.setRequestHeaderSize(
                Math.min(configuration.getRequestHeaderSize(), MAX_HTTP2_HEAD));
        configuration.addCustomizer(new HostHeaderCustomizer());
        var http2 = new HTTP2ServerConnectionFactory(configuration);
        http2.setMaxConcurrentStreams(MAX_STREAMS);
        // Each query that a client cancels is an event. A client that cancels all its queries must
        // not lose its connection; one that goes on like that does.
        http2.setRateControlFactory(new WindowRateControl.Factory(4 * MAX_STREAMS));
        http2.setStreamIdleTimeout(IDLE_MILLIS);
        return http2;
    }

    private ServerConnector open(
            String protocol, String address, int port, ConnectionFactory... factories)
            throws IOException {
        var connector = new TcpConnector(server, factories);
        connector.setHost(address);
        connector.setPort(port);
        connector.setAcceptQueueSize(BACKLOG);
        connector.setIdleTimeout(0);
        connector.addBean(connections);
        try {
            connector.open();
        } catch (IOException e) {
            Throwable cause = e.getCause() == null ? e : e.getCause();
            throw new ListenException("ports." + protocol, "tcp", address, port, cause);
        }
        server.addConnector(connector);
        return connector;
    }

    private void openSocket(Path path) throws IOException {
        var connector =
                new UnixSocketConnector(
                        server, new Http1Connections(http()), path, config.http().unixSockets());
        connector.prepare();
        connector.setIdleTimeout(0);
        connector.setAcceptQueueSize(BACKLOG);
        server.addConnector(connector);
    }

    private HttpConfiguration http() {
        var http = new HttpConfiguration();
        http.setSendServerVersion(false);
        http.setSendXPoweredBy(false);
        http.setSendDateHeader(true);
        http.setRequestHeaderSize(config.http().maxHeaderBytes());
        http.setInputBufferSize(INPUT_BUFFER);
        http.setIdleTimeout(IDLE_MILLIS);
        // Keys may hold any character: what a path means is the dispatcher's business.
        http.setUriCompliance(UriCompliance.UNSAFE);
        http.setHttpCompliance(Http1Connections.COMPLIANCE);
        return http;
    }

    /** The port of the first listener without TLS, -1 when there is none. */
    public int port() {
        return plain.isEmpty() ? -1 : plain.getFirst().getLocalPort();
    }

    /** The port of the first listener with TLS. */
    public int securePort() {
        return secure.getFirst().getLocalPort();
    }

    /** The certificates of HTTPS; null when it is off. */
    public TlsFiles.@Nullable Loaded certificates() {
        return certificates == null ? null : certificates.inUse();
    }

    /** Takes the certificates of HTTPS as they are now; connections go on. */
    public void reload(AgentConfig next) {
        if (certificates != null) {
            certificates.reload(next.https());
        }
    }

    @Override
    public void close() {
        plain.forEach(ServerConnector::close);
        secure.forEach(ServerConnector::close);
    }

    /**
     * A connector whose connections notice a vanished peer. They continue with their next request
     * on the thread that wrote the last answer, unless there is more to do than wait for it.
     */
    private static final class TcpConnector extends ServerConnector {
        private final @Nullable Executor onTheSpot;
        private final Map<ManagedSelector, RoundRobinQueue> queues = new ConcurrentHashMap<>();

        TcpConnector(Server server, ConnectionFactory... factories) {
            super(server, 1, SELECTORS, factories);
            Executor pool = super.getExecutor();
            onTheSpot = task -> execute(task, pool);
        }

        private static void execute(Runnable task, Executor pool) {
            if (!(task instanceof HttpConnection connection)) {
                pool.execute(task);
            } else if (connection.isRequestBufferEmpty()) {
                connection.run();
            } else {
                // Each pipelined request waits for its client's turn.
                FairEndPoint.of(connection.getEndPoint()).runOnSelector(connection);
            }
        }

        /** Asked by the constructor, too, before there is anything of this class. */
        @Override
        public Executor getExecutor() {
            return onTheSpot == null ? super.getExecutor() : onTheSpot;
        }

        @Override
        protected SocketChannelEndPoint newEndPoint(
                SocketChannel channel, ManagedSelector selector, SelectionKey key)
                throws IOException {
            channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, KEEPALIVE_IDLE_SECONDS);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, KEEPALIVE_INTERVAL_SECONDS);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, KEEPALIVE_PROBES);
            var endPoint =
                    new FairEndPoint(
                            channel,
                            selector,
                            key,
                            getScheduler(),
                            queues.computeIfAbsent(selector, TcpConnector::newQueue),
                            VirtualThreads.getVirtualThreadsExecutor(getServer().getThreadPool()));
            endPoint.setIdleTimeout(getIdleTimeout());
            return endPoint;
        }

        private static RoundRobinQueue newQueue(ManagedSelector selector) {
            return new RoundRobinQueue(task -> selector.submit(_ -> task.run()));
        }
    }
}
