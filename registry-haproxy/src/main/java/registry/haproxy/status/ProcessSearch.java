package registry.haproxy.status;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import registry.common.os.SystemError;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.StoredJson;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * The proof that HAProxy's processes are gone, which needs all of these facts:
 *
 * <ol>
 *   <li>The same search has found the last worker that responded. Another PID namespace, {@code hidepid} or another
 *       spelling of the path would hide the processes. This fact is saved, so that it outlasts a restart or reboot.
 *   <li>No process has one of HAProxy's files as the value of {@code -f}. Unlike a list of PIDs, this covers old
 *       workers that have lost their master, and an HAProxy that has just started.
 *   <li>Nothing listens on the worker's socket.
 * </ol>
 *
 * @param proc the mount point of the proc file system
 * @param files the paths that HAProxy loads
 */
record ProcessSearch(Path proc, List<String> files, Path savedScope) {
    /** The conditions under which the search has found a worker. */
    private record Scope(String pidNamespace, List<String> files) {}

    static ProcessSearch of(ControllerConfig config) {
        List<String> files = config.haproxy().installation().files().stream()
                .map(Path::toString)
                .toList();
        return new ProcessSearch(Path.of("/proc"), files, config.dataDir().resolve("process-search.json"));
    }

    /** Records whether the search finds the worker that responds in a session. */
    void calibrate(long workerPid, Session session) throws IOException {
        if (finds(workerPid)) {
            StoredJson.write(savedScope, scope());
        } else if (Files.exists(savedScope) && session.info("Pid") == workerPid) {
            // The response shows that the worker is hidden, and has not just exited.
            Files.delete(savedScope);
        }
    }

    /** Returns false in case of doubt. */
    boolean provesGone(RuntimeApi haproxy) {
        try {
            return scope().equals(StoredJson.read(savedScope, Scope.class)) && !findsAny() && !mayListen(haproxy);
        } catch (IOException | DirectoryIteratorException e) {
            return false;
        }
    }

    private Scope scope() throws IOException {
        return new Scope(Files.readSymbolicLink(proc.resolve("self/ns/pid")).toString(), files);
    }

    private boolean finds(long pid) {
        try {
            return isHaproxy(proc.resolve(Long.toString(pid)));
        } catch (IOException e) {
            return false;
        }
    }

    private boolean findsAny() throws IOException {
        // PID 1 always exists, so this fails if hidepid has been set since the calibration.
        Files.readAllBytes(proc.resolve("1/cmdline"));
        try (DirectoryStream<Path> processes = Files.newDirectoryStream(proc, "[0-9]*")) {
            for (Path process : processes) {
                if (isHaproxy(process)) {
                    return true;
                }
            }
        }
        return false;
    }

    /** Returns false for a process that has exited. A zombie has an empty command line. */
    private boolean isHaproxy(Path process) throws IOException {
        try {
            String arguments = new String(Files.readAllBytes(process.resolve("cmdline")), UTF_8);
            return files.stream().anyMatch(file -> arguments.contains("\0-f\0" + file + "\0"));
        } catch (IOException e) {
            if (Files.notExists(process)) {
                return false;
            }
            throw e;
        }
    }

    /** A timeout, a full backlog or a missing permission leaves the question open. */
    private static boolean mayListen(RuntimeApi haproxy) {
        try (Session _ = haproxy.connect()) {
            return true;
        } catch (IOException e) {
            Throwable cause = e.getCause();
            return cause == null
                    || !(SystemError.CONNECTION_REFUSED.matches(cause) || SystemError.NO_SUCH_FILE.matches(cause));
        }
    }
}
