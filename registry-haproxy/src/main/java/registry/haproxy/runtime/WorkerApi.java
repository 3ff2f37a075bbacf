package registry.haproxy.runtime;

import java.io.IOException;
import java.net.ConnectException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.Session;

/**
 * A runtime API client that connects to the worker's socket and falls back to the master socket. The fallback is needed
 * while HAProxy is not yet running the generated configuration. It is also needed after the socket file has been
 * deleted, because a reload does not recreate the file. This class is thread-safe.
 */
public final class WorkerApi implements RuntimeApi {
    private static final Logger log = LoggerFactory.getLogger(WorkerApi.class);
    // This prefix makes the master relay a command to the current worker.
    private static final String WORKER_PREFIX = "@1 ";

    private final RuntimeApi worker;
    private final Session master;
    private volatile boolean usesMasterSocket;

    private WorkerApi(RuntimeApi worker, Session master) {
        this.worker = worker;
        this.master = master;
    }

    /**
     * Returns a client for the current HAProxy worker.
     *
     * @param masterSocket the master socket to use if the worker's socket is unavailable, or null to use only the
     *     worker's socket
     */
    public static RuntimeApi of(Path socket, @Nullable Path masterSocket) {
        RuntimeApi worker = () -> connectDirectly(socket);
        return masterSocket == null ? worker : new WorkerApi(worker, new UnixRuntimeApi(masterSocket)::sendOnce);
    }

    /**
     * Connects to the worker without going through the master. Tries the {@linkplain AdminSocket#alternative
     * admin-level socket} first, if it exists, and then the configured socket.
     */
    private static Session connectDirectly(Path socket) throws IOException {
        Path alternative = AdminSocket.alternative(socket);
        if (Files.exists(alternative)) {
            try {
                return new UnixRuntimeApi(alternative).connect();
            } catch (ConnectException e) {
                log.debug("ignoring stale socket: path={}", alternative);
            }
        }
        return new UnixRuntimeApi(socket).connect();
    }

    @Override
    public Session connect() throws IOException {
        try {
            Session session = worker.connect();
            usesMasterSocket = false;
            return session;
        } catch (IOException e) {
            if (UnixRuntimeApi.isReadTimeout(e)) {
                throw e;
            }
            try {
                if (!master.send(WORKER_PREFIX + "show info").contains("Pid: ")) {
                    throw e;
                }
            } catch (IOException masterError) {
                throw e;
            }
            if (!usesMasterSocket) {
                log.warn(
                        "failed to connect to worker socket, falling back to master socket: error=\"{}\"",
                        e.getMessage());
                usesMasterSocket = true;
            }
            return command -> master.send(WORKER_PREFIX + command);
        }
    }
}
