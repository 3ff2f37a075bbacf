package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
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
    /** A row of {@code show sess}. */
    private static final Pattern STREAM = Pattern.compile(
            "(?m)^(?<id>0x[0-9a-f]+): .* fe=(?<frontend>\\S+) be=(?<backend>\\S+) srv=(?<server>\\S+) ");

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
     * @param current a session with the worker for which the plans were computed
     * @param master the master CLI, or null if there is no master socket. If null, connections in old workers stay
     *     open.
     * @throws IOException if a worker does not respond, and may therefore still have connections
     */
    static List<SlotChange> advance(List<SlotPlan> plans, Session current, @Nullable MasterCli master)
            throws IOException {
        List<SlotChange> changes = new ArrayList<>();
        for (SlotPlan plan : plans) {
            if (isPending(plan)) {
                boolean oldWorkersAreDone = master == null || closeInOldWorkers(plan.service(), current, master);
                if (oldWorkersAreDone && plan.removals().isEmpty()) {
                    changes.addAll(plan.additions());
                }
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
        List<String> closed = new ArrayList<>();
        master.forEachWorker(processes.oldExcept(currentPid), (_, worker) -> {
            for (String stream : streams(worker, service)) {
                worker.send("shutdown session " + stream);
                closed.add(stream);
            }
        });
        return closed.isEmpty() && !processes.isReplacing(currentPid);
    }

    /**
     * Returns the IDs of the service's streams that are assigned to one of the backend's servers or have no server yet.
     */
    private static List<String> streams(Session worker, ServiceConfig service) throws IOException {
        String backend = service.key();
        // Send "show servers state" first, because Slot.parse throws an exception if the reply is
        // an error. An error reply to "show sess" would be mistaken for an empty list of streams.
        Set<String> servers = Slot.parse(worker.send("show servers state")).getOrDefault(backend, List.of()).stream()
                .map(Slot::name)
                .collect(Collectors.toSet());
        List<String> streams = new ArrayList<>();
        for (MatchResult row :
                STREAM.matcher(worker.send("show sess")).results().toList()) {
            boolean isOfService = row.group("backend").equals(backend)
                    || row.group("frontend").equals(service.frontendName());
            if (isOfService
                    && (servers.contains(row.group("server"))
                            || row.group("server").equals("<none>"))) {
                streams.add(row.group("id"));
            }
        }
        return streams;
    }
}
