package registry.haproxy.runtime;

import java.io.IOException;
import java.net.SocketTimeoutException;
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
 * HAProxy's master process, spoken to on its own socket. Source: haproxy 2.6 management guide, 9.4
 *
 * @param socket sends each command over a connection of its own
 */
public record MasterCli(Session socket) {
    private static final Pattern ROW =
            Pattern.compile("(\\d+)\\s+(master|worker)\\s+\\S+(?: \\[failed: (\\d+)\\])?.*");

    // It answers at once, unless it loads a configuration.
    private static final Duration PATIENCE = Duration.ofSeconds(1);

    /**
     * The output of {@code show proc}.
     *
     * @param pid the master's
     * @param failed loads that failed since the last good one
     * @param workers PIDs of the current workers
     * @param old PIDs of those that a reload has left to finish their connections
     */
    public record Processes(long pid, int failed, Set<Long> workers, Set<Long> old) {
        /**
         * Returns whether a reload is replacing the given worker. The master of HAProxy 3.1 and
         * later responds during a reload and already lists the new worker; older ones do not
         * respond.
         */
        public boolean isReplacing(long worker) {
            return workers.stream().anyMatch(pid -> pid != worker);
        }

        /**
         * Returns the old workers other than the given one. HAProxy 3.1 and later list the serving
         * worker as old during a reload, and after a reload has failed.
         */
        public List<Long> oldExcept(long worker) {
            return old.stream().filter(pid -> pid != worker).toList();
        }
    }

    /** The master behind a socket; null for none. */
    public static @Nullable MasterCli of(@Nullable Path socket) {
        return socket == null ? null : new MasterCli(new UnixRuntimeApi(socket, PATIENCE)::ask);
    }

    public Processes look() throws IOException {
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
            if (row.group(2).equals("master")) {
                pid = Long.parseLong(row.group(1));
                failed = row.group(3) == null ? 0 : Integer.parseInt(row.group(3));
            } else {
                listed.add(Long.parseLong(row.group(1)));
            }
        }
        if (pid == 0) {
            throw new IOException("show proc answers " + LogSanitizer.quoted(reply));
        }
        return new Processes(pid, failed, Set.copyOf(workers), Set.copyOf(old));
    }

    /** A worker, also an old one. */
    public Session worker(long pid) {
        return command -> socket.send("@!" + pid + " " + command);
    }

    /** The first fault of the last load. HAProxy before 2.7 tells it to its own log alone. */
    public String whyNotLoaded() throws IOException {
        return socket.send("show startup-logs")
                .lines()
                .filter(line -> line.startsWith("[ALERT]"))
                .map(line -> line.replaceFirst("^[^:]*: ", ""))
                .findFirst()
                .orElse("its own log says why");
    }

    /**
     * Requests a reload. HAProxy 2.6 closes the connection instead of answering, later versions
     * answer at the end, and a request may get lost; only the new worker shows whether it happened.
     *
     * @throws IOException when the master can't be reached, which is normal while it executes
     *     itself again
     */
    public void reload() throws IOException {
        try {
            socket.send("reload");
        } catch (IOException e) {
            if (!(e.getCause() instanceof SocketTimeoutException)) {
                throw e;
            }
        }
    }
}
