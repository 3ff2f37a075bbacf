package registry.haproxy.runtime;

import static registry.haproxy.runtime.Statistics.BACKENDS;
import static registry.haproxy.runtime.Statistics.SERVERS;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Tracks, for each backend and server, how many requests failed or got no response in the last 10
 * seconds. The counts come from HAProxy's traffic counters, not from health checks. The counters
 * are described in section 9.1 of the HAProxy 2.6 management guide. Not thread-safe.
 */
public final class ErrorRateTracker {
    private static final long WINDOW_NANOS = Duration.ofSeconds(10).toNanos();

    /**
     * The number of failures that must occur within the 10-second window before any are reported.
     * Fewer failures are ignored as noise.
     */
    private static final int MIN_FAILURES = 3;

    /** The failure rate at which the health summary reports a service as down. */
    private static final int OUTAGE_PERCENT = 90;

    private static final String BACKEND = "BACKEND";

    /** HAProxy's cumulative counters for one backend or server at one point in time. */
    private record Sample(
            long timeNanos, long requests, long responses, long errors, long successes) {}

    /**
     * The samples of the last 10 seconds, keyed by backend and then by server. Each list starts
     * with the oldest sample.
     */
    private final Map<String, Map<String, List<Sample>>> samples = new HashMap<>();

    /** A period in which a backend's requests fail. */
    private record Episode(Instant start, boolean isOutage) {}

    private final Map<String, Episode> episodes = new HashMap<>();

    /**
     * Samples HAProxy's counters. Call this about once a second.
     *
     * @param now the monotonic time in nanoseconds
     * @param wallTime the wall-clock time that corresponds to {@code now}
     */
    public void sample(RuntimeApi.Session session, long now, Instant wallTime) throws IOException {
        // Skip servers in maintenance, which include the many unused slots.
        String arguments = "-1 " + (BACKENDS | SERVERS) + " -1 no-maint";
        for (Map<String, String> row : Statistics.rows(session, arguments)) {
            String name = row.getOrDefault("svname", "");
            long requests = Statistics.count(row, "stot");
            boolean http = !row.getOrDefault("req_tot", "").isEmpty();
            // For an HTTP backend, count only the 5xx responses that clients received. A failed
            // attempt on a server may have been retried successfully.
            long errors =
                    http && name.equals(BACKEND)
                            ? Statistics.count(row, "hrsp_5xx")
                            : Statistics.errors(row);
            long responses = http ? Statistics.count(row, "req_tot") : requests;
            long successes =
                    Statistics.count(row, "hrsp_2xx")
                            + Statistics.count(row, "hrsp_3xx")
                            + Statistics.count(row, "hrsp_4xx");
            List<Sample> window =
                    samples.computeIfAbsent(row.getOrDefault("pxname", ""), _ -> new HashMap<>())
                            .computeIfAbsent(name, _ -> new ArrayList<>());
            // Drop the samples that have left the window. Also drop those from before a reload,
            // because a reload resets the counters.
            window.removeIf(sample ->
                    now - sample.timeNanos() > WINDOW_NANOS || sample.requests() > requests);
            window.add(new Sample(now, requests, responses, errors, successes));
        }
        samples.values()
                .forEach(rows ->
                        rows.values().removeIf(window -> window.getLast().timeNanos() != now));
        episodes.keySet().removeIf(backend -> failedPercent(backend) == 0);
        samples.keySet().forEach(backend -> updateEpisode(backend, now, wallTime));
    }

    private void updateEpisode(String backend, long now, Instant wallTime) {
        int percent = failedPercent(backend);
        Episode current = episodes.get(backend);
        boolean isOutage = percent >= OUTAGE_PERCENT;
        if (percent > 0 && (current == null || isOutage && !current.isOutage())) {
            // The rate lags behind the failures, so look back for the first one in the window.
            List<Sample> window =
                    samples.getOrDefault(backend, Map.of()).getOrDefault(BACKEND, List.of());
            long start =
                    window.stream()
                            .filter(sample -> sample.errors() > window.getFirst().errors())
                            .mapToLong(Sample::timeNanos)
                            .findFirst()
                            .orElse(now - WINDOW_NANOS);
            episodes.put(backend, new Episode(wallTime.minusNanos(now - start), isOutage));
        } else if (current != null) {
            episodes.put(backend, new Episode(current.start(), isOutage));
        }
    }

    /**
     * Returns when a backend's requests started to fail, or null if they are not failing. If a
     * partial failure has become an outage, returns the start of the outage.
     */
    public @Nullable Instant failingSince(String backend) {
        Episode episode = episodes.get(backend);
        return episode == null ? null : episode.start();
    }

    /**
     * Returns the percentage of a backend's requests that failed. It is rounded down to 0, 1, 5 or
     * a multiple of 10, because each change causes a write to the KV store. Returns 0 for fewer
     * than three failures.
     */
    public int failedPercent(String backend) {
        long requests = 1;
        long failed = 0;
        for (var row : samples.getOrDefault(backend, Map.of()).entrySet()) {
            List<Sample> window = row.getValue();
            long newRequests = window.getLast().requests() - window.getFirst().requests();
            if (row.getKey().equals(BACKEND)) {
                // Requests from before the window can time out within it, so more requests can
                // end than start.
                long successes = window.getLast().successes() - window.getFirst().successes();
                requests = Math.max(1, Math.max(newRequests, successes + errors(window)));
                failed += errors(window);
            } else if (isStuck(window)) {
                failed += newRequests;
            }
        }
        int percent = failed < MIN_FAILURES ? 0 : (int) Math.min(100, 100 * failed / requests);
        if (percent >= 10) {
            return percent / 10 * 10;
        }
        return percent >= 5 ? 5 : Math.min(percent, 1);
    }

    /**
     * Returns whether a server had at least three errors in the last 10 seconds or has stopped
     * responding.
     */
    public boolean isFailing(String backend, String server) {
        List<Sample> window =
                samples.getOrDefault(backend, Map.of()).getOrDefault(server, List.of());
        return !window.isEmpty() && (errors(window) >= MIN_FAILURES || isStuck(window));
    }

    private static long errors(List<Sample> window) {
        return window.getLast().errors() - window.getFirst().errors();
    }

    /**
     * Returns whether the server has stopped responding. Two conditions must hold: the server sent
     * no response during the window, and at least three of the window's requests reached it more
     * than five seconds ago.
     */
    private static boolean isStuck(List<Sample> window) {
        Sample first = window.getFirst();
        Sample last = window.getLast();
        return last.responses() == first.responses()
                && window.stream()
                        .filter(sample -> last.timeNanos() - sample.timeNanos() > WINDOW_NANOS / 2)
                        .anyMatch(sample -> sample.requests() - first.requests() >= MIN_FAILURES);
    }
}
