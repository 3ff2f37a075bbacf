package registry.haproxy.runtime;

import static registry.haproxy.runtime.Statistics.BACKENDS;
import static registry.haproxy.runtime.Statistics.SERVERS;

import java.io.IOException;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.haproxy.runtime.FailureWindow.Cause;
import registry.haproxy.runtime.Statistics.Column;
import registry.haproxy.runtime.Statistics.Row;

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

        static Counters of(Row row) {
            boolean isHttp = row.has(Column.REQ_TOT);
            long sessions = row.count(Column.STOT);
            long connectErrors = row.count(Column.ECON);
            long responseErrors = row.count(Column.ERESP);
            long serverErrors = row.count(Column.HRSP_5XX);
            // For an HTTP backend, count only the 5xx responses that clients received. A failed
            // attempt on a server may have been retried successfully.
            long failures = isHttp && BACKEND.equals(row.text(Column.SVNAME))
                    ? serverErrors
                    : connectErrors + responseErrors + serverErrors;
            long successes = isHttp
                    ? row.count(Column.HRSP_1XX)
                            + row.count(Column.HRSP_2XX)
                            + row.count(Column.HRSP_3XX)
                            + row.count(Column.HRSP_4XX)
                    : sessions - failures;
            return new Counters(
                    sessions, successes, failures, connectErrors, responseErrors, row.count(Column.QCUR) > 0);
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

    /** The window of a backend or server, with its counters at the last sample, if there was one. */
    private record Series(FailureWindow window, @Nullable Counters counters) {}

    private Map<Key, Series> series = new HashMap<>();

    /**
     * Samples HAProxy's counters. Call this about once a second.
     *
     * @param now the monotonic time in nanoseconds
     * @param wallTime the wall-clock time that corresponds to {@code now}
     */
    public void sample(RuntimeApi.Session session, long now, Instant wallTime) throws IOException {
        Map<Key, Series> sampled = HashMap.newHashMap(series.size());
        var causes = new ConnectCauses();
        // Skip servers in maintenance, which include the many unused slots.
        for (Row row : Statistics.rows(session, Statistics.ALL_IDS, BACKENDS | SERVERS, " no-maint")) {
            var key = new Key(row.text(Column.PXNAME), row.text(Column.SVNAME));
            Counters current = Counters.of(row);
            Series last = seriesOf(key);
            sampled.put(key, new Series(last.window(), current));
            Counters previous = Objects.requireNonNullElse(last.counters(), current);
            if (current.sessions() < previous.sessions() || current.failures() < previous.failures()) {
                // A reload has reset the counters.
                previous = Counters.ZERO;
            }
            causes.add(key, previous, current);
            last.window()
                    .add(
                            current.successes() - previous.successes(),
                            current.failures() - previous.failures(),
                            current.causeSince(previous, causes.of(key.backend())),
                            now,
                            wallTime);
        }
        // The reply can be empty while HAProxy reloads.
        if (!sampled.isEmpty()) {
            series = sampled;
        }
    }

    private Series seriesOf(Key key) {
        return series.computeIfAbsent(key, _ -> new Series(new FailureWindow(), null));
    }

    /** Returns the window of a backend, which is empty if the backend has not been sampled. */
    public FailureWindow of(String backend) {
        return seriesOf(new Key(backend, BACKEND)).window();
    }

    /** Returns whether a server contributes to the failure rate of its backend. */
    public boolean isFailing(String backend, String server) {
        return of(backend).isFailing()
                && seriesOf(new Key(backend, server)).window().isFailing();
    }
}
