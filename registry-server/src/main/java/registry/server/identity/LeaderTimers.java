package registry.server.identity;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.common.task.Clock;

/**
 * The measurements of time that a {@link ClusterView} needs on the leader. All timestamps are {@link Clock#nanos}
 * values. This class is thread-safe.
 */
final class LeaderTimers {
    /** The time without contact after which a learner's stabilization time starts over. */
    private static final Duration LEARNER_SILENCE_TIMEOUT = Duration.ofSeconds(3);

    /** The time after which a leader that no voter can connect to counts as unreachable. */
    private static final Duration UNREACHABLE_TIMEOUT = Duration.ofSeconds(10);

    /** The minimum interval between transfers of an unreachable leader, which may not help. */
    private static final Duration TRANSFER_COOLDOWN = Duration.ofMinutes(5);

    /** The time in which an operator can stop a live server after removing it. */
    private static final Duration READMISSION_DELAY = Duration.ofMinutes(1);

    private final Map<String, Long> readySince = new HashMap<>();
    private final Map<String, Long> removedAt = new HashMap<>();
    private long unreachableAt;

    LeaderTimers(long now) {
        unreachableAt = now + UNREACHABLE_TIMEOUT.toNanos();
    }

    /** Restarts the measurements. Call this while the server is not the leader. */
    synchronized void reset(long now) {
        readySince.clear();
        postponeUnreachable(now, UNREACHABLE_TIMEOUT);
    }

    /**
     * Returns how long each of the ready learners has been caught up.
     *
     * @param learners all learners
     * @param ready the learners that are responsive and caught up now
     */
    synchronized Map<String, Duration> measureReadiness(
            Set<String> learners, Set<String> ready, Map<String, Duration> sinceLastContact, long now) {
        readySince
                .keySet()
                .removeIf(id -> !learners.contains(id)
                        || sinceLastContact.getOrDefault(id, Duration.ZERO).compareTo(LEARNER_SILENCE_TIMEOUT) > 0);
        Map<String, Duration> readyFor = new HashMap<>();
        for (String learner : ready) {
            readyFor.put(learner, Duration.ofNanos(now - readySince.computeIfAbsent(learner, _ -> now)));
        }
        return readyFor;
    }

    /** Records whether a voter is connected, and returns whether the leader is unreachable. */
    synchronized boolean measureUnreachable(boolean hasIncomingConnection, long now) {
        if (hasIncomingConnection) {
            postponeUnreachable(now, UNREACHABLE_TIMEOUT);
        }
        return now - unreachableAt > 0;
    }

    synchronized void onTransfer(long now) {
        if (now - unreachableAt > 0) {
            postponeUnreachable(now, TRANSFER_COOLDOWN);
        }
    }

    private void postponeUnreachable(long now, Duration delay) {
        unreachableAt += Math.max(0, now + delay.toNanos() - unreachableAt);
    }

    /** Records that an operator has removed a live server. */
    synchronized void onRemoved(String raftId, long now) {
        removedAt.put(raftId, now);
    }

    /** Returns the Raft IDs that must not be added again yet. */
    synchronized List<String> removed(long now) {
        return removedAt.entrySet().stream()
                .filter(entry -> now - entry.getValue() < READMISSION_DELAY.toNanos())
                .map(Map.Entry::getKey)
                .sorted()
                .toList();
    }
}
