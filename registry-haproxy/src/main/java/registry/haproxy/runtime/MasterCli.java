package registry.haproxy.runtime;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * A client for the CLI of HAProxy's master process. See section 9.4 of the HAProxy 2.6 management guide.
 *
 * @param socket a session that opens a new connection for each command
 */
public record MasterCli(Session socket) {
    private static final Pattern ROW =
            Pattern.compile("(?<pid>\\d+)\\s+(?<type>master|worker)\\s+\\S+(?: \\[failed: (?<failed>\\d+)\\])?.*");

    /**
     * The output of {@code show proc}.
     *
     * @param pid the PID of the master
     * @param failed the number of failed reloads since the last successful one
     * @param workers the PIDs of the current workers
     * @param old the PIDs of the workers that a reload has replaced and that are finishing their connections
     */
    public record Processes(long pid, int failed, Set<Long> workers, Set<Long> old) {
        /**
         * Returns whether a reload is in progress and a new worker is about to replace the given one. This can be
         * observed only with HAProxy 3.1 and later, whose master already lists the new worker during a reload. An older
         * master does not respond during a reload.
         */
        public boolean isReplacing(long worker) {
            return workers.stream().anyMatch(pid -> pid != worker);
        }

        /**
         * Returns the PIDs of the old workers, excluding {@code worker}. Pass the PID of the worker that is serving
         * traffic. HAProxy 3.1 and later list that worker as old during a reload and after a failed reload.
         */
        public List<Long> oldExcept(long worker) {
            return old.stream().filter(pid -> pid != worker).toList();
        }
    }

    /** Returns a client for the master socket, or null if {@code socket} is null. */
    public static @Nullable MasterCli of(@Nullable Path socket, Duration readTimeout) {
        return socket == null ? null : new MasterCli(new UnixRuntimeApi(socket, readTimeout)::sendOnce);
    }

    public Processes processes() throws IOException {
        String reply = socket.send("show proc");
        long pid = 0;
        int failed = 0;
        Set<Long> workers = new HashSet<>();
        Set<Long> old = new HashSet<>();
        Set<Long> listed = workers;
        for (String line : reply.split("\n")) {
            if (line.startsWith("# old workers")) {
                listed = old;
            }
            Matcher row = ROW.matcher(line);
            if (!row.matches()) {
                continue;
            }
            if (row.group("type").equals("master")) {
                pid = Long.parseLong(row.group("pid"));
                failed = row.group("failed") == null ? 0 : Integer.parseInt(row.group("failed"));
            } else {
                listed.add(Long.parseLong(row.group("pid")));
            }
        }
        if (pid == 0) {
            throw new IOException("unexpected response to \"show proc\": " + LogSanitizer.quoted(reply));
        }
        return new Processes(pid, failed, Set.copyOf(workers), Set.copyOf(old));
    }

    /** Returns a session that relays commands through the master to a current or old worker. */
    public Session worker(long pid) {
        return command -> socket.send("@!" + pid + " " + command);
    }

    /** An action on one worker. */
    public interface WorkerAction {
        void run(long pid, Session worker) throws IOException;
    }

    /**
     * Runs an action on each of the given workers, including the ones after a worker that fails.
     *
     * @throws IOException the last failure, after all workers have been tried
     */
    public void forEachWorker(List<Long> pids, WorkerAction action) throws IOException {
        IOException failure = null;
        for (long pid : pids) {
            try {
                action.run(pid, worker(pid));
            } catch (IOException e) {
                failure = e;
            }
        }
        if (failure != null) {
            throw failure;
        }
    }

    /**
     * Returns the first error from the last configuration load. HAProxy before 2.7 writes the error only to its log. If
     * no error is available, returns a message that refers the user to that log.
     */
    public String loadError() {
        String log;
        try {
            log = socket.send("show startup-logs");
        } catch (IOException e) {
            log = "";
        }
        return log.lines()
                .filter(line -> line.startsWith("[ALERT]"))
                .map(line -> line.replaceFirst("^[^:]*: ", ""))
                .findFirst()
                .orElse("see the HAProxy log for details");
    }

    /**
     * Requests a reload, but does not verify that it happens. HAProxy 2.6 closes the connection instead of responding,
     * and later versions respond only when the reload is complete, so a read timeout is ignored. The request can also
     * be lost. The caller must check for a new worker to confirm the reload.
     *
     * @throws IOException if the master is unreachable, which is normal while it re-executes itself
     */
    public void reload() throws IOException {
        try {
            socket.send("reload");
        } catch (IOException e) {
            if (!UnixRuntimeApi.isReadTimeout(e)) {
                throw e;
            }
        }
    }
}
