package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reload.OldWorkers;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

/**
 * Switches a {@code single_writer} service from one instance to another, without letting HAProxy be connected to both
 * at the same time. The one instance that receives the service's traffic is called the <em>writer</em>.
 *
 * <ol>
 *   <li>{@link SlotPlan} puts the old writer into maintenance and closes its connections in the current worker.
 *   <li>The configuration file is rewritten. It now contains neither instance, because {@link Plan} lists a writer only
 *       while it is in service. A reload therefore cannot restore the old writer or enable the new one.
 *   <li>The connections in the old workers are closed. This requires the master socket; without it, they stay open.
 *   <li>When a later pass finds no connection in any worker, it puts the new writer into service.
 * </ol>
 *
 * <p>Each step is derived from HAProxy's state, so a handover continues after a restart.
 */
final class WriterHandover {
    private WriterHandover() {}

    /** Returns whether the plan has a new writer to put into service. */
    static boolean isPending(SlotPlan plan) {
        return plan.service().balancing().singleWriter() && !plan.additions().isEmpty();
    }

    /** Returns the plans without the changes that put a new writer into service. */
    static List<SlotPlan> withoutNewWriters(List<SlotPlan> plans) {
        return plans.stream()
                .map(plan -> isPending(plan) ? plan.withoutAdditions() : plan)
                .toList();
    }

    /**
     * Advances the pending handovers. Closes the old workers' connections to each affected backend. If a backend has no
     * connections left to close, the result includes the changes that enable its new writer. Call this method after the
     * configuration file has been written.
     *
     * @param plans the plans that are {@linkplain #isPending pending}
     * @param current a session with the worker for which the plans were computed
     * @param master the master CLI, or null if there is no master socket. If null, connections in old workers stay
     *     open.
     * @throws IOException if a worker does not respond, and may therefore still have connections
     */
    static List<SlotChange> advance(List<SlotPlan> plans, Session current, @Nullable MasterCli master)
            throws IOException {
        List<SlotChange> changes = new ArrayList<>();
        for (SlotPlan plan : plans) {
            boolean oldWorkersAreDone = master == null || closeInOldWorkers(plan.service(), current, master);
            if (oldWorkersAreDone && plan.removals().isEmpty()) {
                changes.addAll(plan.additions());
            }
        }
        return changes;
    }

    /**
     * Closes the backend's connections in all old workers. Returns true if there were none to close and no reload is in
     * progress.
     */
    private static boolean closeInOldWorkers(ServiceConfig service, Session current, MasterCli master)
            throws IOException {
        MasterCli.Processes processes = master.processes();
        long currentPid = current.info("Pid");
        List<Boolean> closed = new ArrayList<>();
        master.forEachWorker(processes.oldExcept(currentPid), (_, worker) -> closed.add(closeStreams(worker, service)));
        return !closed.contains(true) && !processes.isReplacing(currentPid);
    }

    /** Closes the service's streams that have one of its servers or none yet, and returns whether there were any. */
    private static boolean closeStreams(Session worker, ServiceConfig service) throws IOException {
        String backend = service.key();
        // Send "show servers state" first, because Slot.parse throws an exception if the reply is
        // an error. An error reply to "show sess" would be mistaken for an empty list of streams.
        Set<String> servers = Slot.parse(worker.send("show servers state")).getOrDefault(backend, List.of()).stream()
                .map(Slot::name)
                .collect(Collectors.toSet());
        return OldWorkers.closeSessions(worker, row -> {
            String server = row.group("server");
            boolean isOfService = row.group("backend").equals(backend)
                    || row.group("frontend").equals(service.frontendName());
            return isOfService && (servers.contains(server) || server.equals("<none>"));
        });
    }
}
