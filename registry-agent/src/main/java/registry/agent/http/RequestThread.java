package registry.agent.http;

import java.net.InetAddress;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.EofException;
import org.eclipse.jetty.io.IdleTimeout;
import org.eclipse.jetty.server.HttpStream;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.Callback;
import org.jspecify.annotations.Nullable;
import registry.agent.http.route.RequestContext;
import registry.agent.http.route.Route;
import registry.common.limit.FairScheduler;
import registry.common.limit.RequestFailureLog;
import registry.common.task.Cancellation;

/**
 * The virtual thread of one request. It enforces the rule that a request owns nothing after its connection is gone.
 *
 * <p>A request is <em>abandoned</em> when its connection closes or its HTTP/2 stream is reset. No budget covers the
 * connection's buffers from then on, and the request still references them. Its thread is therefore interrupted
 * wherever it waits, or does not start at all. Work that must outlive the connection runs on another thread and must
 * not reference Jetty's objects.
 */
final class RequestThread {
    /** A part of a request, which must complete the request's callback or throw. */
    @FunctionalInterface
    interface Task {
        void run() throws Exception;
    }

    private final PerClientConnectionLimiter connections;
    private final Executor virtualThreads;
    private final RequestFailureLog failures;
    private final Request request;
    private final Response response;
    private final Callback callback;
    private final Connection connection;
    private final Cancellation abandoned = new Cancellation();
    private final Runnable onClose = this::abandon;

    /** The task that has not started yet. The scheduler's queue references only this holder. */
    private final AtomicReference<@Nullable Runnable> queued = new AtomicReference<>();

    private boolean isScheduled;
    private @Nullable Route route;

    RequestThread(
            PerClientConnectionLimiter connections,
            Executor virtualThreads,
            RequestFailureLog failures,
            Request request,
            Response response,
            Callback callback) {
        this.connections = connections;
        this.virtualThreads = virtualThreads;
        this.failures = failures;
        this.request = request;
        this.response = response;
        this.callback = callback;
        connection = request.getConnectionMetaData().getConnection();
    }

    /**
     * Runs a task on the request's thread, with fair scheduling between clients. The first call starts the thread. Only
     * that thread may call this method again.
     */
    void execute(Task task) {
        if (isScheduled) {
            runOrFail(task);
            return;
        }
        isScheduled = true;
        queued.set(() -> run(task));
        // Ignore the idle timeout while the handler runs. The timeout still applies to pending
        // reads and writes, so a stalled client is detected.
        request.addIdleTimeoutListener(_ -> false);
        if (DisconnectWatch.isHttp2(request)) {
            request.addFailureListener(_ -> abandon());
        }
        connections.addCloseListener(connection, onClose);
        executeDetached(runOnce(queued));
    }

    /** Runs a task for the same client on another thread, which continues after a disconnect. */
    void executeDetached(Runnable task) {
        InetAddress client = PerClientConnectionLimiter.addressOf(
                request.getConnectionMetaData().getRemoteSocketAddress());
        FairScheduler.REQUESTS.execute(client == null ? "" : client, virtualThreads, task);
    }

    private static Runnable runOnce(AtomicReference<@Nullable Runnable> holder) {
        return () -> {
            Runnable task = holder.getAndSet(null);
            if (task != null) {
                task.run();
            }
        };
    }

    private void run(Task task) {
        abandoned.begin();
        try {
            RequestContext.run(abandoned, () -> runOrFail(task));
        } finally {
            abandoned.end();
            connections.removeCloseListener(connection, onClose);
        }
    }

    /**
     * Runs the wait of a blocking query with the idle timer of its connection or HTTP/2 stream suspended. Ignoring each
     * expiry instead would cost CPU time for as long as the query waits. The wait must not read the request or write
     * the response, because nothing would detect a stalled client.
     */
    <T> T withoutIdleTimeout(Supplier<T> wait) {
        HttpStream stream = httpStream();
        long timeoutMillis = stream.getIdleTimeout();
        stream.setIdleTimeout(0);
        try {
            return wait.get();
        } finally {
            // A new timer would keep a closed HTTP/2 connection in memory.
            if (!abandoned.isCanceled()) {
                resetIdleTime(connection.getEndPoint());
                stream.setIdleTimeout(timeoutMillis);
            }
        }
    }

    /** Returns the request's stream, which Jetty reveals only to a function that may wrap it. */
    private HttpStream httpStream() {
        var found = new AtomicReference<HttpStream>();
        request.addHttpStreamWrapper(stream -> {
            found.set(stream);
            return stream;
        });
        return Objects.requireNonNull(found.get());
    }

    /** Keeps a socket's timer from counting the wait and expiring immediately. An HTTP/2 stream does this itself. */
    private static void resetIdleTime(EndPoint endPoint) {
        EndPoint socket = endPoint instanceof EndPoint.Wrapper tls ? tls.unwrap() : endPoint;
        ((IdleTimeout) socket).notIdle();
    }

    void setRoute(Route route) {
        this.route = route;
    }

    /** Logs a failure outside the route's handler, unless the client has caused it. */
    void logIfBug(Throwable failure) {
        // Jetty also throws unchecked exceptions for a malformed request and after a disconnect.
        if (!(failure instanceof HttpException)
                && !abandoned.isCanceled()
                && connection.getEndPoint().isOpen()) {
            failures.logIfBug(route == null ? "" : route.label(), failure);
        }
    }

    /** Runs a task on the current thread, and fails the request if the task throws. */
    void runOrFail(Task task) {
        try {
            task.run();
        } catch (Throwable e) {
            logIfBug(e);
            if (abandoned.isCanceled()) {
                callback.failed(new EofException(e));
            } else {
                // Jetty's error handler writes the response body.
                Response.writeError(request, response, callback, e);
            }
        }
    }

    /** Ends a nested cancelable section without losing the interrupt of an abandoned request. */
    void end(Cancellation section) {
        section.end();
        if (abandoned.isCanceled()) {
            Thread.currentThread().interrupt();
        }
    }

    private void abandon() {
        abandoned.cancel();
        if (queued.getAndSet(null) != null) {
            connections.removeCloseListener(connection, onClose);
            callback.failed(new EofException());
        }
    }
}
