package registry.haproxy.runtime;

import static registry.haproxy.runtime.Statistics.BACKENDS;
import static registry.haproxy.runtime.Statistics.SERVERS;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Requests of the last seconds that got an error or no answer, whatever the checks say. For one
 * thread. Source: haproxy 2.6 management guide, 9.1
 */
public final class ErrorRateTracker {
    private static final long WINDOW_NANOS = Duration.ofSeconds(10).toNanos();

    /** Fewer are an accident. */
    private static final int FEW = 3;

    private static final String BACKEND = "BACKEND";

    /** What HAProxy has counted since its start. */
    private record Count(long at, long asked, long answered, long errors) {}

    /** The oldest first, by backend and server. */
    private final Map<String, Map<String, List<Count>>> counts = new HashMap<>();

    /** The sum of all backend counters, and when it last changed. */
    private long total = -1;

    private long totalChangedAt;

    /** Takes new counts, about once a second. */
    public void look(RuntimeApi.Session session, long now) throws IOException {
        if (hasRecentTraffic(session, now)) {
            readCounts(session, now);
            return;
        }
        // The rows of the servers are expensive to read, and their counters have not changed.
        for (Map<String, List<Count>> backend : counts.values()) {
            for (List<Count> seen : backend.values()) {
                Count last = seen.getLast();
                seen.clear();
                seen.add(new Count(now, last.asked(), last.answered(), last.errors()));
            }
        }
    }

    private boolean hasRecentTraffic(RuntimeApi.Session session, long now) throws IOException {
        long sum = 0;
        for (Map<String, String> row : Statistics.rows(session, -1, BACKENDS)) {
            sum += Statistics.count(row, "stot") + Statistics.errors(row);
        }
        if (sum != total) {
            total = sum;
            totalChangedAt = now;
        }
        return now - totalChangedAt <= WINDOW_NANOS;
    }

    private void readCounts(RuntimeApi.Session session, long now) throws IOException {
        for (Map<String, String> row : Statistics.rows(session, -1, BACKENDS | SERVERS)) {
            String name = row.getOrDefault("svname", "");
            // Most prepared servers are not in use.
            if (row.getOrDefault("status", "").startsWith("MAINT")) {
                continue;
            }
            long asked = Statistics.count(row, "stot");
            boolean http = !row.getOrDefault("req_tot", "").isEmpty();
            // A server's errors may end in a retry; a backend's answers are what clients get.
            long errors =
                    http && name.equals(BACKEND)
                            ? Statistics.count(row, "hrsp_5xx")
                            : Statistics.errors(row);
            long answered = http ? Statistics.count(row, "req_tot") : asked;
            List<Count> seen =
                    counts.computeIfAbsent(row.getOrDefault("pxname", ""), _ -> new HashMap<>())
                            .computeIfAbsent(name, _ -> new ArrayList<>());
            // After a reload HAProxy counts from 0.
            seen.removeIf(count -> now - count.at() > WINDOW_NANOS || count.asked() > asked);
            seen.add(new Count(now, asked, answered, errors));
        }
        counts.values().forEach(rows -> rows.values().removeIf(seen -> seen.getLast().at() != now));
    }

    /** Percent of a backend's requests that failed, rounded down to tens. */
    public int percent(String backend) {
        long asked = 1;
        long failed = 0;
        for (var row : counts.getOrDefault(backend, Map.of()).entrySet()) {
            List<Count> seen = row.getValue();
            long more = seen.getLast().asked() - seen.getFirst().asked();
            if (row.getKey().equals(BACKEND)) {
                asked = Math.max(1, more);
                failed += errors(seen);
            } else if (isStuck(seen)) {
                failed += more;
            }
        }
        return failed < FEW ? 0 : (int) Math.min(10, 10 * failed / asked) * 10;
    }

    /** Whether a server gave errors or no answers. */
    public boolean isFailing(String backend, String server) {
        List<Count> seen = counts.getOrDefault(backend, Map.of()).getOrDefault(server, List.of());
        return !seen.isEmpty() && (errors(seen) >= FEW || isStuck(seen));
    }

    private static long errors(List<Count> seen) {
        return seen.getLast().errors() - seen.getFirst().errors();
    }

    /** Requests came more than half of the time ago, and none has been answered since. */
    private static boolean isStuck(List<Count> seen) {
        Count first = seen.getFirst();
        Count last = seen.getLast();
        return last.answered() == first.answered()
                && seen.stream()
                        .filter(count -> last.at() - count.at() > WINDOW_NANOS / 2)
                        .anyMatch(count -> count.asked() - first.asked() >= FEW);
    }
}
