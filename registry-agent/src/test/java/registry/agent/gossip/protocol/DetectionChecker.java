package registry.agent.gossip.protocol;

import java.util.List;
import registry.agent.gossip.protocol.Simulation.Machine;
import registry.agent.gossip.protocol.Simulation.Process;

/** The invariant that limits when a simulated node may mark a running member as failed. */
record DetectionChecker(Simulation simulation) {
    private static final long ISOLATION_THRESHOLD_MILLIS = 1_000;

    /**
     * How long contact with a node counts as recent. A node must not mark a sender as failed within this time of
     * receiving its message over a working link.
     */
    private static final long RECENT_CONTACT_MILLIS = 1_900;

    /** The time that a refutation normally needs to reach all nodes. */
    private static final long REFUTATION_DELAY_MILLIS = 1_000;

    /**
     * The number of probes after which the simulation tolerates a false failure during packet loss. A node may mark a
     * running member as failed if it has sent that member at least this many probes in the last two seconds.
     */
    private static final int MIN_UNANSWERED_PROBES = 5;

    /**
     * Checks an observer's decision to mark a running process, the subject, as failed. Records a violation if the
     * observer heard from the subject recently over a working link, or if most other nodes can reach the subject. The
     * method body explains the exceptions.
     */
    void check(Process observer, Process subject) {
        long now = simulation.now;
        Long last = observer.lastHeardAt.get(subject.id);
        if (last == null) {
            // The observer has never heard from the subject, so it relied on another member's
            // failure report. The subject will refute that report.
            return;
        }
        if (simulation.loss > 0
                && !observer.machine.isServer
                && countProbes(observer, subject, FailureDetector.REPORTED_FAILURE_TIMEOUT_MILLIS) == 1) {
            // A client agent checks a report about a non-neighbor with one ping; see Suspicions.
            // That ping can be lost while TCP retransmissions delay the refutation.
            return;
        }
        if (now - Math.max(subject.resumed, simulation.healedAt) < REFUTATION_DELAY_MILLIS) {
            // The node that was marked as failed has just resumed, or the network has just healed.
            // That node's refutation may therefore still be in transit.
            return;
        }
        long silent = now - last;
        String description = "%s marked live node %s as failed, %d ms after its last message"
                .formatted(observer.machine, subject.machine, silent);
        // A recent message alone does not prove that the subject is reachable, because the message may have been queued
        // while the observer was frozen. Therefore also check that the link works in both directions.
        if (silent < RECENT_CONTACT_MILLIS
                && simulation.canSend(subject.machine, observer.machine)
                && simulation.canSend(observer.machine, subject.machine)) {
            simulation.violation(description);
            return;
        }
        if (now - observer.lastHeardAny > ISOLATION_THRESHOLD_MILLIS && isDeaf(observer.machine)) {
            return;
        }
        // Count the other nodes that can reach both the subject and the observer. Skip nodes that
        // have just started, because the observer does not know them yet. Also skip nodes that have
        // just resumed, because they have not responded yet.
        int reachingCount = 0;
        int all = 0;
        for (Machine machine : simulation.machines.values()) {
            Process other = machine.process;
            if (other != null
                    && other != subject
                    && !other.frozen
                    && other != observer
                    && now - other.joined > RECENT_CONTACT_MILLIS
                    && now - other.resumed > RECENT_CONTACT_MILLIS) {
                all++;
                boolean reaches = now - other.lastHeardAt.getOrDefault(subject.id, 0L) < RECENT_CONTACT_MILLIS
                        && simulation.canSend(subject.machine, machine)
                        && simulation.canSend(machine, subject.machine)
                        && simulation.canSend(machine, observer.machine)
                        && simulation.canSend(observer.machine, machine);
                reachingCount += reaches ? 1 : 0;
            }
        }
        boolean badLuck = simulation.loss > 0 && countProbes(observer, subject, 2_000) >= MIN_UNANSWERED_PROBES;
        // Indirect probes are not possible without UDP.
        boolean cutOff = simulation.udpBlocked
                && !(simulation.canSend(subject.machine, observer.machine)
                        && simulation.canSend(observer.machine, subject.machine));
        if (2 * reachingCount > all && !badLuck && !cutOff) {
            simulation.violation("%s; %d of %d other nodes can reach it".formatted(description, reachingCount, all));
        }
    }

    private long countProbes(Process observer, Process subject, long windowMillis) {
        return observer.probeTimes.getOrDefault(subject.id, List.of()).stream()
                .filter(when -> simulation.now - when < windowMillis)
                .count();
    }

    private boolean isDeaf(Machine observer) {
        return simulation.machines.values().stream()
                .noneMatch(other -> other != observer && other.isResponsive() && simulation.canSend(other, observer));
    }
}
