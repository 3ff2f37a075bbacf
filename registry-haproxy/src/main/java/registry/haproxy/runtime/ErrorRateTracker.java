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
 * The rate of requests that failed or got no response in the last 10 seconds, independent of health
 * check results. The counters are described in section 9.1 of the HAProxy 2.6 management guide. Not
 * thread-safe.
 */
public final class ErrorRateTracker {
    private static final long WINDOW_NANOS = Duration.ofSeconds(10).toNanos();

    /** The number of failures below which they are ignored as noise. */
    private static final int FEW = 3;

    private static final String BACKEND = "BACKEND";

    /** HAProxy's cumulative counters for one backend or server at one point in time. */
    private record Count(long at, long asked, long answered, long errors) {}

    /** The samples in the window, oldest first, by backend and server. */
    private final Map<String, Map<String, List<Count>>> counts = new HashMap<>();

    /** The sum of all backend counters, and when it last changed. */
    private long total = -1;

    private long totalChangedAt;

    /**
     * Samples HAProxy's counters. Call this about once a second.
     *
     * @param now the current {@link System#nanoTime} value
     */
    public void look(RuntimeApi.Session session, long now) throws IOException {
        if (hasRecentTraffic(session, now)) {
            readCounts(session, now);
            return;
        }
        // Server rows are expensive to read, and without traffic their counters have not changed.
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
            // Skip servers in maintenance, which include the many unused slots.
            if (row.getOrDefault("status", "").startsWith("MAINT")) {
                continue;
            }
            long asked = Statistics.count(row, "stot");
            boolean http = !row.getOrDefault("req_tot", "").isEmpty();
            // A server error may be hidden by a retry. The backend's responses are what clients
            // see.
            long errors =
                    http && name.equals(BACKEND)
                            ? Statistics.count(row, "hrsp_5xx")
                            : Statistics.errors(row);
            long answered = http ? Statistics.count(row, "req_tot") : asked;
            List<Count> seen =
                    counts.computeIfAbsent(row.getOrDefault("pxname", ""), _ -> new HashMap<>())
                            .computeIfAbsent(name, _ -> new ArrayList<>());
            // Also drop the samples from before a reload, which resets the counters.
            seen.removeIf(count -> now - count.at() > WINDOW_NANOS || count.asked() > asked);
            seen.add(new Count(now, asked, answered, errors));
        }
        counts.values().forEach(rows -> rows.values().removeIf(seen -> seen.getLast().at() != now));
    }

    /**
     * Returns the percentage of a backend's requests that failed, rounded down to a multiple of 10.
     * Returns 0 for fewer than three failures.
     */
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

    /**
     * Returns whether a server had at least three errors in the window or has stopped responding.
     */
    public boolean isFailing(String backend, String server) {
        List<Count> seen = counts.getOrDefault(backend, Map.of()).getOrDefault(server, List.of());
        return !seen.isEmpty() && (errors(seen) >= FEW || isStuck(seen));
    }

    private static long errors(List<Count> seen) {
        return seen.getLast().errors() - seen.getFirst().errors();
    }

    /**
     * Returns whether several requests arrived more than half a window ago and there has been no
     * response in the whole window.
     */
    private static boolean isStuck(List<Count> seen) {
        Count first = seen.getFirst();
        Count last = seen.getLast();
        return last.answered() == first.answered()
                && seen.stream()
                        .filter(count -> last.at() - count.at() > WINDOW_NANOS / 2)
                        .anyMatch(count -> count.asked() - first.asked() >= FEW);
    }
}
