package registry.haproxy.runtime;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Impact;
import registry.api.HaproxyReport.Server;
import registry.api.HaproxyReport.ServerState;

/**
 * The recent requests of a backend or server, and what their failures mean for clients. The window covers 20 seconds or
 * 400 requests, whichever is more, but never more than five minutes. Not thread-safe.
 *
 * <ol>
 *   <li>An outage starts when the last five requests have failed over several seconds, or a fifth of the requests in 20
 *       seconds. It lasts until less than 10% fail.
 *   <li>A risk starts when clearly more than 2.5% of the requests fail. It lasts until less than 1.5% fail.
 *   <li>Both also end once the failures have stopped, and either too many requests have succeeded to be explained by
 *       chance, or the servers have been replaced.
 *   <li>If no server accepted the last failed connection, a server that has come back up counts as replaced. A
 *       connection pool reconnects only once, so its successes would be too few.
 * </ol>
 */
public final class FailureWindow {
    private static final long WINDOW_NANOS = Duration.ofSeconds(20).toNanos();
    private static final int WINDOW_REQUESTS = 400;
    private static final long MAX_AGE_NANOS = Duration.ofMinutes(5).toNanos();

    private static final int MIN_REPORTED_FAILURES = 3;
    private static final int MIN_OUTAGE_FAILURES = 5;
    private static final int MIN_OUTAGE_REQUESTS = 18;
    private static final long MIN_STREAK_NANOS = Duration.ofSeconds(8).toNanos();
    private static final double OUTAGE_START_RATE = 0.2;
    private static final double OUTAGE_END_RATE = 0.1;
    private static final int OUTAGE_END_REQUESTS = 100;

    private static final double RISK_START_RATE = 0.025;
    private static final double RISK_END_RATE = 0.015;

    /** The failures beyond {@link #RISK_START_RATE} that start a risk, as in a CUSUM test. */
    private static final int MIN_EXCESS_FAILURES = 4;

    private static final long RECOVERY_DELAY_NANOS = Duration.ofSeconds(15).toNanos();
    private static final double FALSE_RECOVERY_PROBABILITY = 0.001;

    /** The reason for which requests failed, with its text in the status report. */
    enum Cause {
        SERVER_ERROR("HTTP 5xx"),
        BAD_RESPONSE("timeout or invalid response"),
        QUEUE_TIMEOUT("overloaded, timed out in the queue"),
        CONNECTION_FAILED("connection failed"),
        NO_SERVER("no instance accepted the request");

        private final String text;

        Cause(String text) {
            this.text = text;
        }
    }

    /** The requests that ended between two samples. */
    private record Bucket(long nanos, long requests, long failures) {}

    /** The buckets that have requests, newest first. */
    private final List<Bucket> buckets = new ArrayList<>();

    private @Nullable String service;
    private Set<String> servers = Set.of();

    /** The servers that were up at the last failure, and that do not count as replaced. */
    private Set<String> suspects = new HashSet<>();

    private Impact impact = Impact.NONE;
    private int percent;
    private Cause cause = Cause.SERVER_ERROR;
    private @Nullable Instant since;
    private boolean isSucceeding;

    /**
     * Adds the requests since the last call. Negative successes revoke earlier ones, because a TCP connection counts as
     * successful until it fails.
     */
    void add(long successes, long failures, Cause failureCause, long now, Instant wallTime) {
        revokeSuccesses(-successes);
        if (successes > 0 || failures > 0) {
            buckets.addFirst(new Bucket(now, Math.max(0, successes) + failures, failures));
            isSucceeding = successes > failures;
        }
        buckets.removeIf(bucket -> now - bucket.nanos() >= MAX_AGE_NANOS);
        if (failures > 0) {
            cause = failureCause;
            suspects = new HashSet<>(servers);
        }
        if (impact != Impact.NONE && hasRecovered(now)) {
            buckets.removeIf(bucket -> bucket.failures() > 0);
            isSucceeding = true;
        }
        truncate(fromFirstFailure(latest(WINDOW_REQUESTS, now)), now);

        Impact previous = impact;
        List<Bucket> evidence = updateImpact(now);
        boolean isWorse = impact.compareTo(previous) > 0;
        if (isWorse) {
            truncate(evidence, now);
        }
        isSucceeding &= impact == Impact.NONE;
        List<Bucket> failing = fromFirstFailure(evidence);
        percent = impact == Impact.NONE && failures(evidence) < MIN_REPORTED_FAILURES
                ? 0
                : roundedPercent(impact == Impact.OUTAGE ? failing : evidence);
        if (percent == 0) {
            since = null;
        } else if (since == null || (isWorse && impact == Impact.OUTAGE)) {
            since = wallTime.minusNanos(now - failing.getLast().nanos());
        }
    }

    /** Updates the impact, and returns the latest buckets that justify it. */
    private List<Bucket> updateImpact(long now) {
        List<Bucket> recent = latest(0, now);
        if (failures(buckets) == 0) {
            impact = Impact.NONE;
            return recent;
        }
        List<Bucket> streak = buckets.stream()
                .takeWhile(each -> each.failures() == each.requests())
                .toList();
        if (failures(streak) >= MIN_OUTAGE_FAILURES
                && streak.getFirst().nanos() - streak.getLast().nanos() >= MIN_STREAK_NANOS) {
            impact = Impact.OUTAGE;
            return streak;
        }
        if (failures(recent) >= MIN_OUTAGE_FAILURES
                && requests(recent) >= MIN_OUTAGE_REQUESTS
                && rate(recent) >= OUTAGE_START_RATE) {
            impact = Impact.OUTAGE;
            return recent;
        }
        if (impact == Impact.OUTAGE && rate(latest(OUTAGE_END_REQUESTS, now)) >= OUTAGE_END_RATE) {
            return latest(OUTAGE_END_REQUESTS, now);
        }
        if (impact != Impact.NONE && rate(buckets) >= RISK_END_RATE) {
            impact = Impact.RISK;
            return buckets;
        }
        double excess = 0;
        for (int count = 1; count <= buckets.size(); count++) {
            Bucket bucket = buckets.get(count - 1);
            excess += bucket.failures() - RISK_START_RATE * bucket.requests();
            if (count >= recent.size() && excess >= MIN_EXCESS_FAILURES) {
                impact = Impact.RISK;
                return List.copyOf(buckets.subList(0, count));
            }
        }
        impact = Impact.NONE;
        return recent;
    }

    private boolean hasRecovered(long now) {
        List<Bucket> all = fromFirstFailure(buckets);
        List<Bucket> failing =
                all.stream().dropWhile(each -> each.failures() == 0).toList();
        if (failing.isEmpty() || now - failing.getFirst().nanos() < RECOVERY_DELAY_NANOS) {
            return false;
        }
        boolean areServersReplaced = !servers.isEmpty() && Collections.disjoint(suspects, servers);
        // Assume two more successes, because a few failures do not prove that all requests fail.
        double successRate = 1 - failures(failing) / (requests(failing) + 2.0);
        double successes = requests(all) - requests(failing);
        return areServersReplaced || Math.pow(successRate, successes) < FALSE_RECOVERY_PROBABILITY;
    }

    private void revokeSuccesses(long count) {
        for (int i = 0; i < buckets.size() && count > 0; i++) {
            Bucket old = buckets.get(i);
            long revoked = Math.min(count, old.requests() - old.failures());
            buckets.set(i, new Bucket(old.nanos(), old.requests() - revoked, old.failures()));
            count -= revoked;
        }
        buckets.removeIf(bucket -> bucket.requests() == 0);
    }

    /** Drops the buckets that are older than both the given ones and 20 seconds. */
    private void truncate(List<Bucket> kept, long now) {
        buckets.subList(Math.max(kept.size(), latest(0, now).size()), buckets.size())
                .clear();
    }

    /** Returns the buckets of the last 20 seconds, and older ones until there are enough requests. */
    private List<Bucket> latest(int minRequests, long now) {
        int count = 0;
        long requests = 0;
        while (count < buckets.size()
                && (requests < minRequests || now - buckets.get(count).nanos() < WINDOW_NANOS)) {
            requests += buckets.get(count++).requests();
        }
        return new ArrayList<>(buckets.subList(0, count));
    }

    private static List<Bucket> fromFirstFailure(List<Bucket> buckets) {
        int count = buckets.size();
        while (count > 0 && buckets.get(count - 1).failures() == 0) {
            count--;
        }
        return buckets.subList(0, count);
    }

    private static long requests(List<Bucket> buckets) {
        long sum = 0;
        for (Bucket bucket : buckets) {
            sum += bucket.requests();
        }
        return sum;
    }

    private static long failures(List<Bucket> buckets) {
        long sum = 0;
        for (Bucket bucket : buckets) {
            sum += bucket.failures();
        }
        return sum;
    }

    private static double rate(List<Bucket> buckets) {
        return (double) failures(buckets) / Math.max(1, requests(buckets));
    }

    /** Rounds down to 0, 1, 5 or a multiple of 10, because each change is written to the KV store. */
    private static int roundedPercent(List<Bucket> buckets) {
        int percent = (int) (100 * failures(buckets) / requests(buckets));
        return percent >= 10 ? percent / 10 * 10 : percent >= 5 ? 5 : Math.min(percent, 1);
    }

    boolean isFailing() {
        return percent > 0;
    }

    /** Returns the rounded percentage of recent requests that failed. */
    public int percent() {
        return percent;
    }

    public Impact impact() {
        return impact;
    }

    /** Returns the cause of the latest failure, or empty if {@link #percent} is 0. */
    public Optional<String> cause() {
        return isFailing() ? Optional.of(cause.text) : Optional.empty();
    }

    public @Nullable Instant since() {
        return since;
    }

    /** Returns the value of {@link Backend#succeeding}. */
    public boolean isSucceeding() {
        return isSucceeding;
    }

    /**
     * Forgets the requests if the backend has been pointed at another service.
     *
     * @param hasOldServers whether HAProxy still uses servers that the backend no longer selects. Their failures are
     *     forgotten by the next call.
     */
    public void setService(String name, boolean hasOldServers) {
        if (service != null && !service.equals(name)) {
            buckets.clear();
            impact = Impact.NONE;
            percent = 0;
            since = null;
        }
        service = service != null && hasOldServers ? service : name;
    }

    /** Attributes later requests to the servers that are up. */
    public void setServers(List<Server> all) {
        servers = all.stream()
                .filter(server -> server.state() == ServerState.UP)
                .map(server -> server.instance() + " " + server.address())
                .collect(Collectors.toSet());
        // A passing check shows that a server accepts connections, but not that it serves requests.
        if (cause == Cause.NO_SERVER || cause == Cause.CONNECTION_FAILED) {
            suspects.retainAll(servers);
        }
    }
}
