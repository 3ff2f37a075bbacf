package registry.agent.http;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpStatus;
import org.eclipse.jetty.io.Content;
import org.eclipse.jetty.server.NetworkConnectionLimit;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.util.Callback;
import org.eclipse.jetty.util.thread.QueuedThreadPool;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.forward.ClusterRoutes;
import registry.agent.http.listener.HttpListeners;
import registry.agent.http.local.AgentControl;
import registry.agent.http.local.LocalRoutes;
import registry.agent.http.route.AclCache;
import registry.agent.http.route.RouteTable;
import registry.agent.local.LocalState;
import registry.agent.metrics.Metrics;
import registry.common.os.FileDescriptorLimit;
import registry.common.tls.TlsFiles;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;

/** The HTTP API of an agent: all routes, served by Jetty and Javalin. */
public final class HttpApi implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HttpApi.class);

    /** How long a live answer may take to end. */
    private static final Duration PATIENCE = Duration.ofSeconds(1);

    private static final int MIN_THREADS = 4;
    private static final int MAX_THREADS = 32;

    static {
        // Jetty would start the JVM's MBean server to find this out: 8 % of the CPU of a start.
        System.setProperty("org.eclipse.jetty.util.referencesPerCacheLine", "16");
    }

    private final RouteTable routes;
    private final ExecutorService virtualThreads = Executors.newVirtualThreadPerTaskExecutor();
    private final Set<RequestCancellation> live = ConcurrentHashMap.newKeySet();
    private final AclCache tokens;
    private final HttpListeners listeners;
    private final Server jetty;

    public HttpApi(
            AgentConfig config,
            ServerClient serverClient,
            LocalState local,
            Membership membership,
            AgentControl control,
            Metrics metrics) {
        tokens = new AclCache(serverClient, control.tokens(), config, virtualThreads);
        local.restrictAliases(tokens::allows);
        var table = RouteTable.builder();
        ClusterRoutes.addTo(table, serverClient, config, membership);
        LocalRoutes.addTo(table, config, serverClient, local, membership, control, metrics);
        routes = table.build();
        var router = new RequestRouter(routes, config, tokens);
        var dispatcher = new Dispatcher(routes, config, metrics, tokens);
        var connections =
                new PerClientConnectionLimiter(
                        config.http().limits().httpMaxConnsPerClient(),
                        FileDescriptorLimit.share(9));
        var writer = new ResponseWriter(config);
        jetty = jetty();
        var services =
                new Exchange.Services(
                        virtualThreads,
                        new BodyReader(config.http().limits(), dispatcher),
                        dispatcher,
                        new JavalinRoutes(jetty, routes),
                        writer,
                        live);
        jetty.setHandler(new RootHandler(router, connections, services));
        listeners = new HttpListeners(jetty, config, connections);
    }

    private Server jetty() {
        var threads = new QueuedThreadPool(MAX_THREADS, MIN_THREADS);
        threads.setName("http");
        threads.setReservedThreads(0);
        threads.setVirtualThreadsExecutor(virtualThreads);
        // All that a burst needed end a minute after it, not one each minute.
        threads.setMaxEvictCount(Integer.MAX_VALUE);
        var jetty = new Server(threads);
        jetty.setErrorHandler(HttpApi::writeError);
        // Those above it wait until others end.
        jetty.addBean(new NetworkConnectionLimit(FileDescriptorLimit.share(10), jetty));
        return jetty;
    }

    /** All routes that are served, for the test that compares them with the OpenAPI text. */
    RouteTable routes() {
        return routes;
    }

    /**
     * Listens on all configured addresses; port 0 takes any free port.
     *
     * @throws IOException with the address that is in use or can't be bound
     */
    public void start() throws IOException {
        listeners.open();
        try {
            jetty.start();
        } catch (Exception e) {
            throw new IOException("http: " + e.getMessage(), e);
        }
        tokens.start();
    }

    /** The number of open event streams. */
    int live() {
        return live.size();
    }

    /** The port of the first listener without TLS, -1 when there is none. */
    public int port() {
        return listeners.port();
    }

    /** The port of the first listener with TLS. */
    int securePort() {
        return listeners.securePort();
    }

    /** The certificates of HTTPS; null when it is off. */
    public TlsFiles.@Nullable Loaded certificates() {
        return listeners.certificates();
    }

    /** Applies what a reload can change: the certificates of HTTPS. */
    public void reload(AgentConfig next) {
        listeners.reload(next);
    }

    /** Ends live answers and stops listening; requests under way are cut. */
    @Override
    public void close() {
        live.forEach(RequestCancellation::interrupt);
        long end = System.nanoTime() + PATIENCE.toNanos();
        while (!live.isEmpty() && System.nanoTime() < end) {
            LockSupport.parkNanos(1_000_000);
        }
        try {
            jetty.stop();
        } catch (Exception e) {
            LOG.warn("http: stop failed: error={}", e.toString());
        }
        listeners.close();
        virtualThreads.shutdownNow();
    }

    /** The texts for requests that reach no route: not HTTP, or a head that is too large. */
    private static boolean writeError(Request request, Response response, Callback callback) {
        int status = response.getStatus();
        if (status == HttpStatus.HTTP_VERSION_NOT_SUPPORTED_505
                || status == HttpStatus.NOT_IMPLEMENTED_501) {
            // The caller's mistake, not ours.
            status = HttpStatus.BAD_REQUEST_400;
            response.setStatus(status);
        }
        response.getHeaders().put(HttpHeader.CONTENT_TYPE, ApiResponse.TEXT);
        response.getHeaders().put("X-Content-Type-Options", "nosniff");
        // Jetty closes the connection after most of these errors, so the client must be informed.
        response.getHeaders().put(HttpHeader.CONNECTION, "close");
        Content.Sink.write(response, true, HttpStatus.getMessage(status), callback);
        return true;
    }
}
