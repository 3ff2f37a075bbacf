package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.javalin.Javalin;
import io.javalin.compression.CompressionStrategy;
import io.javalin.config.JavalinConfig;
import io.javalin.http.Context;
import io.javalin.http.HandlerType;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Supplier;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.http.HttpFields;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpURI;
import org.eclipse.jetty.io.EofException;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.util.Callback;
import org.eclipse.jetty.util.component.ContainerLifeCycle;
import org.jspecify.annotations.Nullable;
import registry.agent.http.route.Route;
import registry.agent.http.route.RouteTable;
import registry.common.os.DiskIo;
import registry.rpc.ApiResponse;
import registry.rpc.Header;

/**
 * The Javalin application that calls the handlers of {@linkplain Route#isOrdinary ordinary} routes and writes their
 * responses. A route is ordinary unless it reads the replicated state, supports blocking queries or is called very
 * frequently.
 *
 * <p>Javalin and the servlet layer are started lazily, on the first request for an ordinary route. This shortens
 * startup, and many agents never need them.
 */
final class JavalinRoutes extends ContainerLifeCycle {
    private static final String CALL_ATTRIBUTE = "registry.call";
    private static final HttpFields ACCEPTS_GZIP =
            HttpFields.build().add(HttpHeader.ACCEPT_ENCODING, "gzip").asImmutable();

    /**
     * The objects that {@code serve} passes to the Javalin handler in the request attribute {@link #CALL_ATTRIBUTE}:
     * the route, the request's thread, the route's handler and the underlying Jetty response.
     */
    private record Call(Route route, RequestThread thread, Supplier<ApiResponse> handler, AbortableResponse response) {}

    /**
     * A response wrapper that fails all writes after the response has been aborted. Without it, Javalin would end the
     * response normally, and the client could not detect that the body is truncated.
     */
    private static final class AbortableResponse extends Response.Wrapper {
        private volatile @Nullable Throwable abortCause;

        AbortableResponse(Request request, Response response) {
            super(request, response);
        }

        @Override
        public void write(boolean last, ByteBuffer content, Callback callback) {
            if (abortCause == null) {
                super.write(last, content, callback);
            } else {
                callback.failed(new EofException(abortCause));
            }
        }
    }

    private final Server server;
    private final RouteTable routes;

    @GuardedBy("this")
    private @Nullable ServletContextHandler context;

    JavalinRoutes(Server server, RouteTable routes) {
        this.server = server;
        this.routes = routes;
        server.addManaged(this);
    }

    /**
     * Handles a request and blocks until the response is written.
     *
     * @param call the function that invokes the route's handler
     */
    void serve(
            Request request,
            Response response,
            Callback callback,
            Route route,
            RequestThread thread,
            Supplier<ApiResponse> call)
            throws Exception {
        var abortable = new AbortableResponse(request, response);
        request.setAttribute(CALL_ATTRIBUTE, new Call(route, thread, call, abortable));
        // Give Javalin the path of the matched route instead of the request path. The request was
        // matched with Go's routing rules, which Javalin does not implement.
        HttpURI path = HttpURI.from(route.path());
        context().handle(Request.serveAs(withoutClientHeaders(request), path), abortable, callback);
    }

    /**
     * Returns a view of the request whose only header says whether to compress the response. Javalin would route by
     * {@code X-HTTP-Method-Override}, and does not understand weights in {@code Accept-Encoding}. The route's handler
     * reads the original headers.
     */
    private static Request withoutClientHeaders(Request request) {
        HttpFields headers = Gzip.isAccepted(request) ? ACCEPTS_GZIP : HttpFields.EMPTY;
        return new Request.Wrapper(request) {
            @Override
            public HttpFields getHeaders() {
                return headers;
            }
        };
    }

    private synchronized ServletContextHandler context() {
        if (context == null) {
            // Start on another thread, because a disconnect interrupts this one.
            context = DiskIo.call(this::startContext);
        }
        return context;
    }

    private ServletContextHandler startContext() {
        var starting = new ServletContextHandler();
        starting.setServer(server);
        starting.addServlet(new ServletHolder(Javalin.create(this::configure).javalinServlet()), "/*");
        addManaged(starting);
        return starting;
    }

    private void configure(JavalinConfig config) {
        config.startup.showJavalinBanner = false;
        config.startup.showOldJavalinVersionWarning = false;
        config.startup.startupWatcherEnabled = false;
        config.router.ignoreTrailingSlashes = false;
        var gzip = new CompressionStrategy(null, new io.javalin.compression.Gzip(Gzip.LEVEL));
        gzip.setDefaultMinSizeForCompression(Gzip.MIN_BYTES);
        gzip.setExcludedMimeTypes(List.of("application/x-gzip"));
        config.http.compressionStrategy = gzip;
        for (Route route : routes.all()) {
            if (route.isOrdinary()) {
                config.routes.addHttpHandler(
                        HandlerType.findOrCreate(route.method()), route.path(), JavalinRoutes::handle);
            }
        }
    }

    private static void handle(Context context) {
        try {
            write(context, call(context).handler().get());
        } catch (IOException | RuntimeException | Error e) {
            // Javalin's exception handlers do not receive an Error.
            fail(e, context);
        }
    }

    private static Call call(Context context) {
        return (Call) context.req().getAttribute(CALL_ATTRIBUTE);
    }

    private static void write(Context context, ApiResponse result) throws IOException {
        HttpServletResponse response = context.res();
        response.setStatus(result.status());
        response.setContentType(result.contentType());
        if (result.contentType() != null) {
            // Set the header directly to match Consul exactly. The servlet layer would remove the
            // space before "charset".
            call(context).response().getHeaders().put(HttpHeader.CONTENT_TYPE, result.contentType());
        }
        for (Header header : result.headers()) {
            response.addHeader(header.name(), header.value());
        }
        if (result.content() == null) {
            context.result(result.body());
        } else {
            result.content().writeTo(context.minSizeForCompression(0).outputStream());
        }
    }

    /**
     * Handles a failure while writing a response. If the headers have already been sent, aborts the response. Otherwise
     * sends an error response.
     */
    private static void fail(Throwable cause, Context context) {
        call(context).thread().logIfBug(cause);
        try {
            if (context.res().isCommitted()) {
                call(context).response().abortCause = cause;
            } else {
                write(context, Exchange.errorResponse(call(context).route(), cause));
            }
        } catch (IOException e) {
            // The error response cannot be sent, because the client has disconnected.
        }
    }
}
