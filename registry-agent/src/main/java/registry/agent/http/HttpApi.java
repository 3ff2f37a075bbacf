package registry.agent.http;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpStatus;
import org.eclipse.jetty.io.ArrayByteBufferPool;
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
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryBudget;
import registry.common.limit.RequestFailureLog;
import registry.common.limit.WriteQuotas;
import registry.common.os.FileDescriptorLimit;
import registry.common.task.Cancellation;
import registry.common.tls.TlsFiles;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;

/**
 * The agent's HTTP API server, built on Jetty and Javalin. A request passes through this middleware chain:
 *
 * <ol>
 *   <li>{@link PerClientConnectionLimiter} enforces the connection limits.
 *   <li>{@link RequestRouter} applies the access rules and finds the route.
 *   <li>{@link Exchange} reserves memory and moves blocking work to a {@link RequestThread}.
 *   <li>{@link BodyReader} reads the body.
 *   <li>{@link Dispatcher} checks ACL permissions and calls the route's handler.
 *   <li>{@link ResponseWriter} or {@link JavalinRoutes} compresses and writes the response.
 * </ol>
 */
public final class HttpApi implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HttpApi.class);

    /** How long {@link #close} waits for streaming responses to end after it has canceled them. */
    private static final Duration STREAM_CLOSE_TIMEOUT = Duration.ofSeconds(1);

    private static final int MIN_THREADS = 4;
    private static final int MAX_THREADS = 32;

    /** The memory of the I/O buffers that are kept for reuse. */
    private static final int MAX_POOLED_BYTES = 2 << 20;

    // Visible for testing.
    final ClientQuota blockingQueries = MemoryBudget.BLOCKING_QUERIES.newQuota();
    final WriteQuotas writes = new WriteQuotas();
    final Server jetty;

    private final RouteTable routes;
    private final ExecutorService virtualThreads = Executors.newVirtualThreadPerTaskExecutor();
    private final Set<Cancellation> openStreams = ConcurrentHashMap.newKeySet();
    private final AclCache tokens;
    private final HttpListeners listeners;
    private final PerClientConnectionLimiter connections;
    private final AtomicReference<AgentConfig> current;

    public HttpApi(
            AgentConfig config,
            ServerClient serverClient,
            AclCache tokens,
            LocalState local,
            Membership membership,
            AgentControl control,
            Metrics metrics) {
        this.tokens = tokens;
        current = new AtomicReference<>(config);
        var table = RouteTable.builder();
        ClusterRoutes.addTo(table, serverClient, config, membership, control.dataDir());
        LocalRoutes.addTo(table, current::get, serverClient, local, membership, control, metrics);
        routes = table.build();
        var router = new RequestRouter(routes, config, tokens, this::certificates);
        var failures = new RequestFailureLog(log);
        var dispatcher = new Dispatcher(routes, config, metrics, tokens, failures);
        connections = new PerClientConnectionLimiter(
                config.http().limits().httpMaxConnsPerClient(), FileDescriptorLimit.share(9));
        var writer = new ResponseWriter(config);
        jetty = createJetty();
        var services = new Exchange.Services(
                virtualThreads,
                new BodyReader(config.http().limits(), dispatcher),
                dispatcher,
                new JavalinRoutes(jetty, routes),
                writer,
                blockingQueries,
                writes,
                openStreams);
        jetty.setHandler(new RootHandler(router, connections, services, failures));
        listeners = new HttpListeners(jetty, config, connections);
    }

    private Server createJetty() {
        var threads = new QueuedThreadPool(MAX_THREADS, MIN_THREADS);
        threads.setName("http");
        threads.setReservedThreads(0);
        threads.setVirtualThreadsExecutor(virtualThreads);
        // After a burst of requests, stop all threads that have been idle for a minute. By default,
        // Jetty stops only one idle thread per minute.
        threads.setMaxEvictCount(Integer.MAX_VALUE);
        var buffers = new ArrayByteBufferPool(0, -1, -1, Integer.MAX_VALUE, MAX_POOLED_BYTES, MAX_POOLED_BYTES);
        var jetty = new Server(threads, null, buffers);
        jetty.setErrorHandler(this::writeError);
        // At this limit, new connections are not accepted until others close.
        jetty.addBean(new NetworkConnectionLimit(FileDescriptorLimit.share(10), jetty));
        return jetty;
    }

    /** Returns all routes. Tests compare them with the OpenAPI specification. */
    RouteTable routes() {
        return routes;
    }

    /**
     * Starts listening on all configured addresses. Port 0 selects a free port. Also starts the {@link AclCache}, which
     * the caller must close.
     *
     * @throws IOException if an address is in use or cannot be bound
     */
    public void start() throws IOException {
        listeners.open();
        try {
            jetty.start();
        } catch (Exception e) {
            throw new IOException("http: " + e.getMessage(), e);
        }
        listeners.scheduleLeadingTask();
        tokens.start();
    }

    /** Returns the number of open streaming responses. */
    int openStreamCount() {
        return openStreams.size();
    }

    /** Returns the port of the first TCP listener for plain HTTP, or -1 if there is none. */
    public int port() {
        return listeners.port();
    }

    /** Returns the port of the first HTTPS listener. */
    int securePort() {
        return listeners.securePort();
    }

    /** Returns the HTTPS certificates in use, or null if HTTPS is disabled. */
    public TlsFiles.@Nullable Loaded certificates() {
        return listeners.certificates();
    }

    /** Applies the reloadable settings, except for those of TLS. */
    public void reload(AgentConfig next) {
        current.set(next);
        connections.setLimit(next.http().limits().httpMaxConnsPerClient());
    }

    /**
     * Applies the TLS settings and certificates to new HTTPS connections.
     *
     * @throws IOException if a file is invalid, in which case the previous settings stay in effect
     */
    public void reloadTls(AgentConfig next) throws IOException {
        listeners.reload(next);
    }

    /** Ends streaming responses and stops listening. Requests in progress are aborted. */
    @Override
    public void close() {
        openStreams.forEach(Cancellation::cancel);
        long deadlineNanos = System.nanoTime() + STREAM_CLOSE_TIMEOUT.toNanos();
        while (!openStreams.isEmpty() && System.nanoTime() < deadlineNanos) {
            LockSupport.parkNanos(1_000_000);
        }
        try {
            jetty.stop();
        } catch (Exception e) {
            log.warn("failed to stop HTTP server: error={}", e.toString());
        }
        listeners.close();
        virtualThreads.shutdownNow();
    }

    /** Writes the response for an error that Jetty handles, such as a malformed request or oversized headers. */
    private boolean writeError(Request request, Response response, Callback callback) {
        if (DisconnectWatch.isHttp2(request)) {
            // The request may not have reached the RootHandler, and flow control can delay this
            // response on every stream of the connection.
            RequestMemory.chargeRequest(connections, request);
        }
        int status = response.getStatus();
        if (status == HttpStatus.HTTP_VERSION_NOT_SUPPORTED_505 || status == HttpStatus.NOT_IMPLEMENTED_501) {
            // The request uses an HTTP version or feature that Jetty does not support. Report this
            // as a client error instead of a server error.
            status = HttpStatus.BAD_REQUEST_400;
            response.setStatus(status);
        }
        response.getHeaders().put(HttpHeader.CONTENT_TYPE, ApiResponse.TEXT);
        response.getHeaders().put("X-Content-Type-Options", "nosniff");
        // Jetty closes the connection after most of these errors, so tell the client not to reuse it.
        response.getHeaders().put(HttpHeader.CONNECTION, "close");

        Content.Sink.write(response, true, HttpStatus.getMessage(status), callback);
        return true;
    }
}
