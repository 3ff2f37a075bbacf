package registry.haproxy.runtime;

import static registry.haproxy.runtime.Statistics.BACKENDS;
import static registry.haproxy.runtime.Statistics.SERVERS;
import static registry.haproxy.runtime.Statistics.count;

import java.io.IOException;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import registry.haproxy.runtime.FailureWindow.Cause;

/**
 * Feeds HAProxy's traffic counters into a {@link FailureWindow} for each backend and server. The counters are described
 * in section 9.1 of the HAProxy 2.6 management guide. Not thread-safe.
 */
public final class ErrorRateTracker {
    private static final String BACKEND = "BACKEND";

    private record Key(String backend, String server) {}

    private record Counters(
            long sessions, long successes, long failures, long connectErrors, long responseErrors, boolean hasQueue) {
        static final Counters ZERO = new Counters(0, 0, 0, 0, 0, false);

        static Counters of(Map<String, String> row) {
            boolean isHttp = !row.getOrDefault("req_tot", "").isEmpty();
            long sessions = count(row, "stot");
            // For an HTTP backend, count only the 5xx responses that clients received. A failed
            // attempt on a server may have been retried successfully.
            long failures =
                    isHttp && BACKEND.equals(row.get("svname")) ? count(row, "hrsp_5xx") : Statistics.errors(row);
            long successes = isHttp
                    ? count(row, "hrsp_1xx") + count(row, "hrsp_2xx") + count(row, "hrsp_3xx") + count(row, "hrsp_4xx")
                    : sessions - failures;
            return new Counters(
                    sessions, successes, failures, count(row, "econ"), count(row, "eresp"), count(row, "qcur") > 0);
        }

        Cause causeSince(Counters previous, Cause connectCause) {
            if (connectErrors > previous.connectErrors) {
                return connectCause;
            }
            return responseErrors > previous.responseErrors ? Cause.BAD_RESPONSE : Cause.SERVER_ERROR;
        }
    }

    /**
     * Finds out why requests did not reach a server. HAProxy's {@code econ} counts not only failed connections, but
     * also requests that timed out in a queue or found no server.
     */
    private static final class ConnectCauses {
        private final Set<String> failedConnections = new HashSet<>();
        private final Set<String> queues = new HashSet<>();

        /** Adds a row. HAProxy lists the servers of a backend before the backend itself. */
        void add(Key key, Counters previous, Counters current) {
            if (previous.hasQueue() || current.hasQueue()) {
                queues.add(key.backend());
            } else if (!key.server().equals(BACKEND) && current.connectErrors() > previous.connectErrors()) {
                failedConnections.add(key.backend());
            }
        }

        Cause of(String backend) {
            if (failedConnections.contains(backend)) {
                return Cause.CONNECTION_FAILED;
            }
            return queues.contains(backend) ? Cause.QUEUE_TIMEOUT : Cause.NO_SERVER;
        }
    }

    private final Map<Key, FailureWindow> windows = new HashMap<>();
    private Map<Key, Counters> counters = Map.of();

    /**
     * Samples HAProxy's counters. Call this about once a second.
     *
     * @param now the monotonic time in nanoseconds
     * @param wallTime the wall-clock time that corresponds to {@code now}
     */
    public void sample(RuntimeApi.Session session, long now, Instant wallTime) throws IOException {
        Map<Key, Counters> sampled = new HashMap<>();
        var causes = new ConnectCauses();
        // Skip servers in maintenance, which include the many unused slots.
        for (Map<String, String> row : Statistics.rows(session, Statistics.ALL_IDS, BACKENDS | SERVERS, " no-maint")) {
            var key = new Key(row.getOrDefault("pxname", ""), row.getOrDefault("svname", ""));
            Counters current = Counters.of(row);
            sampled.put(key, current);
            Counters previous = counters.getOrDefault(key, current);
            if (current.sessions() < previous.sessions() || current.failures() < previous.failures()) {
                // A reload has reset the counters.
                previous = Counters.ZERO;
            }
            causes.add(key, previous, current);
            windows.computeIfAbsent(key, _ -> new FailureWindow())
                    .add(
                            current.successes() - previous.successes(),
                            current.failures() - previous.failures(),
                            current.causeSince(previous, causes.of(key.backend())),
                            now,
                            wallTime);
        }
        // The reply can be empty while HAProxy reloads.
        if (!sampled.isEmpty()) {
            counters = sampled;
            windows.keySet().retainAll(sampled.keySet());
        }
    }

    /** Returns the window of a backend, which is empty if the backend has not been sampled. */
    public FailureWindow of(String backend) {
        return windows.computeIfAbsent(new Key(backend, BACKEND), _ -> new FailureWindow());
    }

    /** Returns whether a server contributes to the failure rate of its backend. */
    public boolean isFailing(String backend, String server) {
        FailureWindow window = windows.get(new Key(backend, server));
        return window != null && window.isFailing() && of(backend).isFailing();
    }
}
