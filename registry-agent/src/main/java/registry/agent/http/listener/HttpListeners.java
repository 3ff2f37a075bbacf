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
import java.util.concurrent.TimeUnit;
import jdk.net.ExtendedSocketOptions;
import org.eclipse.jetty.alpn.server.ALPNServerConnectionFactory;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.io.ManagedSelector;
import org.eclipse.jetty.io.SocketChannelEndPoint;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.HostHeaderCustomizer;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.server.internal.HttpConnection;
import org.eclipse.jetty.util.VirtualThreads;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.os.ListenException;
import registry.common.tls.TlsFiles;

/** The HTTP, HTTPS and Unix socket listeners of the HTTP API. */
public final class HttpListeners implements AutoCloseable {
    private static final String UNIX = "unix://";
    private static final int SELECTORS = 2;
    private static final int BACKLOG = 4096;

    /** The idle timeout while a request or response is being transferred. It does not apply between requests. */
    private static final long IDLE_TIMEOUT_MILLIS = 30_000;

    private static final int INPUT_BUFFER_BYTES = 8 << 10;

    private static final int MAX_HTTP2_HEADER_BYTES = 32 << 10;

    /**
     * The idle time before the first TCP keepalive probe. The three keepalive values are Go's defaults, which Consul
     * uses. Lower ones would end a blocking query during a short packet loss. Its client would not notice, because the
     * reset is lost too.
     */
    private static final int KEEPALIVE_IDLE_SECONDS = 15;

    private static final int KEEPALIVE_INTERVAL_SECONDS = 15;
    private static final int KEEPALIVE_PROBES = 9;

    private final Server server;
    private final AgentConfig config;
    private final ConnectionMemory connections;
    private final List<ServerConnector> plain = new ArrayList<>();
    private final List<ServerConnector> secure = new ArrayList<>();
    private @Nullable HttpsCertificates certificates;

    /**
     * Creates the listeners without binding them.
     *
     * @param server the Jetty server that handles the requests
     */
    public HttpListeners(Server server, AgentConfig config, ConnectionMemory connections) {
        this.server = server;
        this.config = config;
        this.connections = connections;
    }

    /**
     * Binds all configured TCP addresses. Port 0 selects a free port. The path of a Unix socket is only checked here;
     * the socket is bound when the Jetty server starts.
     *
     * @throws IOException if an address is in use or cannot be bound
     */
    public void open() throws IOException {
        try {
            if (config.ports().http() >= 0) {
                for (String address : config.http().addresses()) {
                    if (address.startsWith(UNIX)) {
                        openSocket(Path.of(address.substring(UNIX.length())));
                        continue;
                    }
                    plain.add(open("http", address, config.ports().http(), new Http1Connections(http(), connections)));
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
        var loaded = new HttpsCertificates(https);
        certificates = loaded;
        var http = new Http1Connections(http(), connections);
        var http2 = http2();
        // When the factory is given no protocol list, ALPN offers all of the connector's protocols
        // under their standard names.
        var alpn = new ALPNServerConnectionFactory();
        alpn.setDefaultProtocol(http.getProtocol());
        for (String address : https.addresses()) {
            var tls = new TlsConnections(loaded.factory(), alpn.getProtocol(), connections);
            // Do not add Jetty's SecureRequestCustomizer. It would reject requests whose Host does
            // not match the certificate.
            tls.setEnsureSecureRequestCustomizer(false);
            var handshakes = new TlsHandshakeMonitor(https.handshakeTimeout());
            tls.addBean(handshakes);
            var detector = new PlainHttpRejector(tls);
            detector.addBean(handshakes);
            secure.add(open("https", address, config.ports().https(), detector, tls, alpn, http2, http));
        }
    }

    private Http2Connections http2() {
        HttpConfiguration configuration = http();
        // Use a lower header size limit than for HTTP/1.1, because a few compressed bytes can
        // expand to this size on each stream.
        configuration.setRequestHeaderSize(Math.min(configuration.getRequestHeaderSize(), MAX_HTTP2_HEADER_BYTES));
        configuration.addCustomizer(new HostHeaderCustomizer());
        return new Http2Connections(configuration, connections);
    }

    private ServerConnector open(String protocol, String address, int port, ConnectionFactory... factories)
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
        var connector = new UnixSocketConnector(
                server,
                new Http1Connections(http(), connections),
                path,
                config.http().unixSockets());
        connector.prepare();
        connector.addBean(connections);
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
        http.setInputBufferSize(INPUT_BUFFER_BYTES);
        // Keep the buffers on the heap, where the memory budgets apply.
        http.setUseInputDirectByteBuffers(false);
        http.setUseOutputDirectByteBuffers(false);
        http.setIdleTimeout(IDLE_TIMEOUT_MILLIS);
        // KV keys can contain any character, so leave path validation to the routing middleware.
        http.setUriCompliance(UriCompliance.UNSAFE);
        http.setHttpCompliance(Http1Connections.COMPLIANCE);
        return http;
    }

    /**
     * Keeps an empty task ahead of every new idle timer until the server stops. A blocking query restarts its timer,
     * which would otherwise wake the scheduler's thread whenever all other connections are waiting too.
     */
    public void scheduleLeadingTask() {
        server.getScheduler().schedule(this::scheduleLeadingTask, IDLE_TIMEOUT_MILLIS / 2, TimeUnit.MILLISECONDS);
    }

    /** Returns the port of the first TCP listener for plain HTTP, or -1 if there is none. */
    public int port() {
        return plain.isEmpty() ? -1 : plain.getFirst().getLocalPort();
    }

    /** Returns the port of the first HTTPS listener, which must exist. */
    public int securePort() {
        return secure.getFirst().getLocalPort();
    }

    /** Returns the HTTPS certificates in use, or null if HTTPS is disabled. */
    public TlsFiles.@Nullable Loaded certificates() {
        return certificates == null ? null : certificates.inUse();
    }

    /** Reloads the HTTPS settings and certificates. Existing connections are not affected. */
    public void reload(AgentConfig next) throws IOException {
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
     * A connector that schedules its connections fairly and uses TCP keepalive to detect dead peers.
     *
     * <p>After a response has been written, the connection normally resumes reading on the same thread. If a pipelined
     * request is already buffered, the connection is queued instead, so that other clients are served first.
     */
    private static final class TcpConnector extends ServerConnector {
        private final @Nullable Executor inlineExecutor;
        private final Map<ManagedSelector, RoundRobinQueue> queues = new ConcurrentHashMap<>();

        TcpConnector(Server server, ConnectionFactory... factories) {
            super(server, 1, SELECTORS, factories);
            Executor pool = super.getExecutor();
            inlineExecutor = task -> execute(task, pool);
        }

        private static void execute(Runnable task, Executor pool) {
            if (!(task instanceof HttpConnection connection)) {
                pool.execute(task);
            } else if (connection.isRequestBufferEmpty()) {
                connection.run();
            } else {
                // A pipelined request is already buffered. Queue it, so that one client cannot
                // delay the others by pipelining many requests.
                FairEndPoint.of(connection.getEndPoint()).runOnSelector(connection);
            }
        }

        /**
         * Returns {@code inlineExecutor}, or the server's default executor if that field is not set yet. The superclass
         * constructor calls this method before the field is initialized.
         */
        @Override
        public Executor getExecutor() {
            return inlineExecutor == null ? super.getExecutor() : inlineExecutor;
        }

        @Override
        protected SocketChannelEndPoint newEndPoint(SocketChannel channel, ManagedSelector selector, SelectionKey key)
                throws IOException {
            channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, KEEPALIVE_IDLE_SECONDS);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, KEEPALIVE_INTERVAL_SECONDS);
            channel.setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, KEEPALIVE_PROBES);
            var endPoint = new FairEndPoint(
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
