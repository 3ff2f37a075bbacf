package registry.haproxy.runtime;

import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.Session;

/**
 * The worker by its own socket, or through the master where that is not there: its file was
 * removed, which no reload brings back, or the configuration that runs is not ours yet.
 * Thread-safe.
 */
public final class WorkerApi implements RuntimeApi {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerApi.class);
    // The current worker, in the syntax of the master's socket.
    private static final String WORKER = "@1 ";

    private final RuntimeApi worker;
    private final Session master;
    private volatile boolean isThroughMaster;

    private WorkerApi(RuntimeApi worker, Session master) {
        this.worker = worker;
        this.master = master;
    }

    /**
     * @param masterSocket null when HAProxy has no master
     */
    public static RuntimeApi of(Path socket, @Nullable Path masterSocket) {
        RuntimeApi worker = () -> connectDirectly(socket);
        return masterSocket == null
                ? worker
                : new WorkerApi(worker, new UnixRuntimeApi(masterSocket)::ask);
    }

    /** Prefers the second socket, which exists only if the configured one has too low a level. */
    private static Session connectDirectly(Path socket) throws IOException {
        Path alternative = AdminSocket.alternative(socket);
        if (Files.exists(alternative)) {
            try {
                return new UnixRuntimeApi(alternative).connect();
            } catch (ConnectException e) {
                LOG.debug("ignoring stale socket: path={}", alternative);
            }
        }
        return new UnixRuntimeApi(socket).connect();
    }

    @Override
    public Session connect() throws IOException {
        try {
            Session session = worker.connect();
            isThroughMaster = false;
            return session;
        } catch (IOException e) {
            if (e.getCause() instanceof SocketTimeoutException) {
                throw e;
            }
            try {
                if (!master.send(WORKER + "show info").contains("Pid: ")) {
                    throw e;
                }
            } catch (IOException noMaster) {
                throw e;
            }
            if (!isThroughMaster) {
                LOG.warn(
                        "HAProxy's own socket does not answer, its master's is used: {}",
                        e.getMessage());
                isThroughMaster = true;
            }
            return command -> master.send(WORKER + command);
        }
    }
}
