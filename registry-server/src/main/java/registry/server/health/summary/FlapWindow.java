package registry.server.health.summary;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Predicate;
import registry.api.HealthChange;
import registry.server.catalog.HealthHistoryTable;

/**
 * The last minute of the health history, in which status changes count toward flapping. An entry's timestamp comes from
 * the clock of its agent, so the leader instead samples the Raft index against its own monotonic clock. It uses
 * timestamps only for entries that it has not seen arrive. Thread-safe.
 */
final class FlapWindow {
    private static final Duration LENGTH = Duration.ofMinutes(1);

    private record Sample(long index, long nanos) {}

    @GuardedBy("this")
    private final Deque<Sample> samples = new ArrayDeque<>();

    /** The index of the first sample. */
    @GuardedBy("this")
    private long firstIndex = Long.MAX_VALUE;

    /** The highest index that is known to have been applied before the window. */
    @GuardedBy("this")
    private long expiredIndex;

    /** Records the applied index. The window is as precise as the interval between calls. */
    synchronized void advance(long index, long nowNanos) {
        firstIndex = Math.min(firstIndex, index);
        samples.addLast(new Sample(index, nowNanos));
        while (nowNanos - samples.getFirst().nanos() >= LENGTH.toNanos()) {
            expiredIndex = samples.removeFirst().index();
        }
    }

    /** Forgets the samples. A follower takes none, because it can apply old entries at any time. */
    synchronized void reset() {
        samples.clear();
        firstIndex = Long.MAX_VALUE;
        expiredIndex = 0;
    }

    /**
     * Returns a predicate that selects the entries in the window.
     *
     * @param restoreIndex the index of the last snapshot restore, which has brought in old entries
     */
    synchronized Predicate<HealthChange> entries(Instant now, long restoreIndex) {
        long lastUnseen = Math.max(firstIndex, restoreIndex);
        long lastExpired = expiredIndex;
        return change -> {
            long index = HealthHistoryTable.raftIndex(change);
            return index > lastExpired && (index > lastUnseen || HistoryIndex.isWithin(change, LENGTH, now));
        };
    }
}
