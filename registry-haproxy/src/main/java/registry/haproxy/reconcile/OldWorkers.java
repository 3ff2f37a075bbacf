package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;

/**
 * Closes connections in old workers, which are the HAProxy workers that earlier reloads have
 * replaced. An old worker runs no health checks and rejects server commands. This class therefore
 * closes an old worker's connections one by one, at the time when the current worker would close
 * them.
 *
 * <p>HAProxy 2.6 may drop a worker's connections if that worker is queried while it exits. Old
 * workers are therefore queried in only two cases: once at startup, to learn which instances they
 * use, and when connections to an instance must be closed. Not thread-safe.
 */
final class OldWorkers {
    private static final Logger LOG = LoggerFactory.getLogger(OldWorkers.class);

    /**
     * Matches a row of {@code show sess} whose session has been assigned a server. The groups are
     * the session ID, the backend name and the server name.
     */
    private static final Pattern SESSION =
            Pattern.compile("(?m)^(0x[0-9a-f]+): .* be=(\\S+) srv=([^<\\s]\\S*) ");

    private record Server(String backend, Endpoint endpoint) {}

    /** An instance to which an old worker may have connections. */
    private static final class Tracked {
        /** The most recent configuration of the service to which the instance belongs. */
        ServiceConfig service;

        /**
         * The {@link System#nanoTime} at which the instance was taken out of service in the current
         * worker; null while it is in service.
         */
        @Nullable Long leftAt;

        /**
         * The PID of the current worker at the time when the old workers' connections to the
         * tracked instance were last closed. It is 0 until the connections are closed.
         */
        long closedWorkerPid;

        Tracked(ServiceConfig service) {
            this.service = service;
        }
    }

    private final DesiredState desired;
    private final Map<Server, Tracked> tracked = new HashMap<>();
    private boolean hasReadOldWorkers;

    OldWorkers(DesiredState desired) {
        this.desired = desired;
    }

    /**
     * Closes the remaining connections from old workers to instances that have finished draining or
     * have failed.
     *
     * @param worker the PID of the current worker
     * @param current all servers of the current worker, by backend
     * @param isLoaded whether the current worker runs the configuration of {@code renderer}
     * @param now the current {@link System#nanoTime} value
     */
    void closeDueConnections(
            MasterCli master,
            long worker,
            ConfigRenderer renderer,
            Map<String, List<Slot>> current,
            boolean isLoaded,
            long now)
            throws IOException {
        Map<Server, Slot> slots = track(renderer, current);
        if (!hasReadOldWorkers) {
            for (long pid : master.processes().oldExcept(worker)) {
                track(renderer, servers(master.worker(pid)));
            }
            hasReadOldWorkers = true;
        }
        Set<Server> due = new HashSet<>();
        tracked.forEach((server, entry) -> {
            Slot slot = slots.get(server);
            boolean isRemoved = entry.service.removed() && isLoaded;
            if (slot != null && slot.isInService() && !isRemoved) {
                entry.leftAt = null;
            } else if (entry.leftAt == null) {
                entry.leftAt = now;
            }
            if (!isDue(renderer, server.endpoint(), entry, slot, now)) {
                entry.closedWorkerPid = 0;
            } else if (entry.closedWorkerPid == 0
                    || entry.leftAt != null && entry.closedWorkerPid != worker) {
                // The connections to a removed instance are closed again after each reload. The
                // reload turns the previous worker into an old worker, which may still have
                // connections to that instance.
                due.add(server);
            }
        });
        if (!due.isEmpty()) {
            closeInAll(master, worker, due);
        }
        tracked.forEach((server, entry) -> {
            if (due.contains(server)) {
                entry.closedWorkerPid = worker;
            }
        });
        tracked.entrySet()
                .removeIf(mapping ->
                        mapping.getValue().closedWorkerPid != 0
                                && !slots.containsKey(mapping.getKey()));
    }

    /**
     * Returns whether old workers may still have connections to an instance that is out of service.
     */
    boolean isDraining() {
        return tracked.values().stream()
                .anyMatch(entry -> entry.leftAt != null && entry.closedWorkerPid == 0);
    }

    private boolean isDue(
            ConfigRenderer renderer,
            Endpoint endpoint,
            Tracked entry,
            @Nullable Slot slot,
            long now) {
        ServiceConfig service = entry.service;
        if (entry.leftAt != null && now - entry.leftAt >= service.drain().toNanos()) {
            return true;
        }
        if (slot != null && slot.isInService() && slot.isUp()) {
            return false;
        }
        return renderer.closesConnectionsWhenDown(service)
                || desired.expired(service).contains(endpoint)
                || slot != null
                        && UnresponsiveServers.isUnresponsive(renderer, desired, service, slot);
    }

    /**
     * Starts tracking the servers that belong to configured services. Returns the used slots of all
     * given backends, keyed by backend and address.
     */
    private Map<Server, Slot> track(ConfigRenderer renderer, Map<String, List<Slot>> backends) {
        Map<Server, Slot> found = new HashMap<>();
        backends.forEach((backend, slots) -> {
            ServiceConfig service = renderer.service(backend);
            for (Slot slot : slots) {
                if (slot.isUnused()) {
                    continue;
                }
                var server = new Server(backend, slot.endpoint());
                found.merge(server, slot, (first, second) -> first.isInService() ? first : second);
                if (service != null) {
                    tracked.computeIfAbsent(server, _ -> new Tracked(service)).service = service;
                }
            }
        });
        return found;
    }

    /**
     * Returns the servers of a worker by backend, or an empty map if the worker has already exited.
     */
    private static Map<String, List<Slot>> servers(Session worker) throws IOException {
        String reply = worker.send("show servers state");
        return reply.startsWith("Can't find the target PID") ? Map.of() : Slot.parse(reply);
    }

    /**
     * Closes the connections to the servers in {@code due} in every old worker. If a worker fails
     * to respond, the remaining workers are still processed before the exception is thrown.
     */
    private static void closeInAll(MasterCli master, long worker, Set<Server> due)
            throws IOException {
        IOException failure = null;
        for (long pid : master.processes().oldExcept(worker)) {
            try {
                close(master.worker(pid), pid, due);
            } catch (IOException e) {
                failure = e;
            }
        }
        if (failure != null) {
            throw failure;
        }
    }

    private static void close(Session worker, long pid, Set<Server> due) throws IOException {
        Set<String> names = new HashSet<>();
        servers(worker)
                .forEach((backend, slots) ->
                        slots.stream()
                                .filter(slot -> due.contains(new Server(backend, slot.endpoint())))
                                .forEach(slot -> names.add(backend + "/" + slot.name())));
        if (names.isEmpty()) {
            return;
        }
        LOG.info("closing connections in old worker: pid={} servers={}", pid, names);
        for (MatchResult session : SESSION.matcher(worker.send("show sess")).results().toList()) {
            if (names.contains(session.group(2) + "/" + session.group(3))) {
                worker.send("shutdown session " + session.group(1));
            }
        }
    }
}
