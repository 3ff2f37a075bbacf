package registry.haproxy.reload;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.StoredJson;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

/**
 * Closes connections in old workers, which are the HAProxy workers that earlier reloads have replaced. An old worker
 * runs no health checks and rejects server commands. This class therefore closes an old worker's connections one by
 * one, at the time when the current worker would close them. The connections of a removed service are closed after its
 * {@code drain} time.
 *
 * <p>HAProxy 2.6 may drop a worker's connections if that worker is queried while it exits. Old workers are therefore
 * queried in only two cases: once at startup, to learn which instances they use, and when connections to an instance
 * must be closed. Only {@link #save} is thread-safe.
 */
public final class OldWorkers {
    private static final Logger log = LoggerFactory.getLogger(OldWorkers.class);

    /** A row of {@code show sess}. */
    private static final Pattern SESSION = Pattern.compile(
            "(?m)^(?<id>0x[0-9a-f]+): .* fe=(?<frontend>\\S+) be=(?<backend>\\S+) srv=(?<server>\\S+) ");

    private record Server(String backend, Endpoint endpoint) {}

    /** An instance to which an old worker may have connections. */
    private static final class Tracked {
        /** The most recent drain time of the service to which the instance belongs. */
        Duration drain = Duration.ZERO;

        /**
         * The time at which the instance was taken out of service in the current worker; null while it is in service.
         */
        @Nullable
        Long leftAt;

        /**
         * The PID of the current worker at the time when the old workers' connections to the tracked instance were last
         * closed. It is 0 until the connections are closed.
         */
        long closedWorkerPid;

        /** Whether the instance may no longer have connections. */
        boolean losesConnections;

        /**
         * Updates the instance from its slot in the current worker.
         *
         * @param skipsDrain whether the instance loses its connections without draining if it is not up
         */
        void update(@Nullable Slot slot, boolean skipsDrain, long now) {
            if (slot != null && slot.isInService()) {
                leftAt = null;
            } else if (leftAt == null) {
                leftAt = now;
            }
            boolean isUp = slot != null && slot.isInService() && slot.isUp();
            boolean hasDrained = leftAt != null && now - leftAt >= drain.toNanos();
            losesConnections = hasDrained || (skipsDrain && !isUp);
            if (!losesConnections) {
                closedWorkerPid = 0;
            }
        }

        boolean isDue(long workerPid) {
            // Each reload adds an old worker, which may still have connections to a removed instance.
            boolean mayHaveConnections = closedWorkerPid == 0 || (leftAt != null && closedWorkerPid != workerPid);
            return losesConnections && mayHaveConnections;
        }
    }

    /** The drain time of each backend that an old worker may have, for the next process. */
    private record DrainTimes(Map<String, Duration> backends) {}

    private final Path file;
    private final Map<Server, Tracked> tracked = new HashMap<>();
    private volatile DrainTimes drainTimes;
    private boolean hasReadOldWorkers;

    public OldWorkers(Path dataDir) {
        this.file = dataDir.resolve("drain-times.json");
        this.drainTimes = Objects.requireNonNullElse(StoredJson.read(file, DrainTimes.class), new DrainTimes(Map.of()));
    }

    public void save() throws IOException {
        StoredJson.write(file, drainTimes);
    }

    /**
     * Closes the remaining connections from old workers to instances that have finished draining or have failed. If an
     * old worker does not respond, the next call tries again.
     *
     * @param running the structure that {@code worker} is running
     */
    public void closeDueConnections(
            MasterCli master, Processes processes, Worker worker, Structure running, List<View> services, long now) {
        Map<String, Duration> drains = new HashMap<>(drainTimes.backends());
        running.backends()
                .forEach((key, backend) ->
                        drains.put(key, backend.service().retention().drain()));
        Map<Server, Slot> slots = track(worker.servers(), drains);
        List<Long> oldPids = processes.oldExcept(worker.pid());
        try {
            if (!hasReadOldWorkers) {
                for (long pid : oldPids) {
                    track(servers(master.worker(pid)), drains);
                }
                hasReadOldWorkers = true;
            }
            update(slots, running, services, now);
            Map<Server, Tracked> due = tracked.entrySet().stream()
                    .filter(entry -> entry.getValue().isDue(worker.pid()))
                    .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue));
            if (!due.isEmpty()) {
                master.forEachWorker(oldPids, (pid, old) -> close(old, pid, due.keySet()));
            }
            due.values().forEach(entry -> entry.closedWorkerPid = worker.pid());
        } catch (IOException e) {
            log.debug("failed to close connections in old workers: error=\"{}\"", e.toString());
            return;
        }
        tracked.entrySet()
                .removeIf(entry -> entry.getValue().closedWorkerPid != 0 && !slots.containsKey(entry.getKey()));
        Map<String, Duration> remaining = new TreeMap<>();
        tracked.forEach((server, entry) -> remaining.put(server.backend(), entry.drain));
        drainTimes = new DrainTimes(remaining);
    }

    /**
     * Returns the addresses that old workers may still use, by backend, without querying them. Call this method after
     * {@link #closeDueConnections}.
     */
    public Map<String, Set<Endpoint>> addressesInUse(Processes processes, Worker worker) {
        Map<String, Set<Endpoint>> inUse = new HashMap<>();
        if (!processes.oldExcept(worker.pid()).isEmpty()) {
            tracked.forEach((server, entry) -> {
                if (entry.leftAt == null || entry.closedWorkerPid != worker.pid()) {
                    inUse.computeIfAbsent(server.backend(), _ -> new HashSet<>())
                            .add(server.endpoint());
                }
            });
        }
        return inUse;
    }

    /** Returns whether the instances of the old workers from before the start of this process are known. */
    public boolean hasReadOldWorkers() {
        return hasReadOldWorkers;
    }

    /**
     * Updates the tracked instances.
     *
     * @param slots their slots in the current worker
     */
    private void update(Map<Server, Slot> slots, Structure running, List<View> services, long now) {
        Set<Server> expired = new HashSet<>();
        services.forEach(view -> view.expired()
                .forEach(endpoint -> expired.add(new Server(view.service().key(), endpoint))));
        tracked.forEach((server, entry) -> {
            Backend backend = running.backends().get(server.backend());
            boolean skipsDrain = (backend != null && backend.closesWhenDown()) || expired.contains(server);
            entry.update(slots.get(server), skipsDrain, now);
        });
    }

    /** Tracks the used slots of the backends that have a drain time, and returns those slots. */
    private Map<Server, Slot> track(Map<String, List<Slot>> backends, Map<String, Duration> drains) {
        Map<Server, Slot> found = new HashMap<>();
        backends.forEach((backend, slots) -> {
            Duration drain = drains.get(backend);
            for (Slot slot : slots) {
                if (drain != null && !slot.isUnused()) {
                    var server = new Server(backend, slot.endpoint());
                    found.merge(server, slot, (first, second) -> first.isInService() ? first : second);
                    tracked.computeIfAbsent(server, _ -> new Tracked()).drain = drain;
                }
            }
        });
        return found;
    }

    /** Returns the servers of a worker by backend, or an empty map if the worker has already exited. */
    private static Map<String, List<Slot>> servers(Session worker) throws IOException {
        String reply = worker.send("show servers state");
        return reply.startsWith("Can't find the target PID") ? Map.of() : Slot.parse(reply);
    }

    private static void close(Session worker, long pid, Set<Server> due) throws IOException {
        Set<String> names = new HashSet<>();
        servers(worker)
                .forEach((backend, slots) -> slots.stream()
                        .filter(slot -> due.contains(new Server(backend, slot.endpoint())))
                        .forEach(slot -> names.add(backend + "/" + slot.name())));
        if (names.isEmpty()) {
            return;
        }
        log.info("closing connections in old worker: pid={} servers={}", pid, names);
        closeSessions(worker, row -> names.contains(row.group("backend") + "/" + row.group("server")));
    }

    /** Closes the sessions whose {@link #SESSION} rows meet a condition, and returns whether there were any. */
    public static boolean closeSessions(Session worker, Predicate<MatchResult> condition) throws IOException {
        String sessions = worker.send("show sess");
        var rows = SESSION.matcher(sessions).results().filter(condition).toList();
        for (MatchResult row : rows) {
            worker.send("shutdown session " + row.group("id"));
        }
        return !rows.isEmpty();
    }
}
