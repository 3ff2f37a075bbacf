package registry.server.health.summary;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.Map;
import java.util.function.Supplier;
import registry.api.HealthSummary;
import registry.common.acl.Authorizer;
import registry.common.task.Clock;
import registry.common.util.LruMap;

/** Recent summaries, cached because many web UI clients poll concurrently. Thread-safe. */
final class SummaryCache {
    /** The time for which a summary is reused while the state is unchanged. */
    private static final Duration TTL = Duration.ofMillis(500);

    private record Key(String fingerprint, String service) {}

    private record Entry(long index, long createdAtNanos, HealthSummary summary) {}

    @GuardedBy("itself")
    private final Map<Key, Entry> entries = new LruMap<>(16);

    private final Clock clock;

    SummaryCache(Clock clock) {
        this.clock = clock;
    }

    HealthSummary get(long index, Authorizer caller, String service, Supplier<HealthSummary> compute) {
        var key = new Key(caller.rules().fingerprint(), service);
        Entry entry;
        synchronized (entries) {
            entry = entries.get(key);
        }
        long now = clock.nanos();
        if (entry == null || entry.index() < index || now - entry.createdAtNanos() > TTL.toNanos()) {
            // Compute the summary outside the lock, so that one client cannot block the others.
            entry = new Entry(index, now, compute.get());
            synchronized (entries) {
                // Drop expired summaries, which are large if there are many problems.
                entries.values().removeIf(each -> now - each.createdAtNanos() > TTL.toNanos());
                entries.put(key, entry);
            }
        }
        return entry.summary();
    }
}
