package registry.it.cluster;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Compares discovery responses with the instances that are really alive. It performs no I/O; {@link
 * DiscoveryWorkload} supplies the responses. An instance is identified by its IP address. The
 * checker enforces three rules:
 *
 * <ol>
 *   <li><b>Convergence.</b> Each call to {@link #expect} starts a deadline. After the deadline,
 *       every agent that can reach a quorum must list exactly the live instances. A failed query is
 *       a violation only if the agent's earlier responses to that query had not converged.
 *   <li><b>One cluster.</b> Every response must list only known instances. It must also include the
 *       marker, an instance that exists only in the agents' own cluster.
 *   <li><b>Accurate staleness.</b> Once any agent has returned an index, all lower indexes are
 *       outdated. If a later response has an outdated index, its reported age must be at least the
 *       time since that index became outdated, minus a tolerance.
 * </ol>
 *
 * <p>Times are values of {@link System#nanoTime}. This class is thread-safe.
 */
final class DiscoveryChecker {
    /** The ways to look up the passing instances of a service. */
    enum Query {
        HEALTH,
        STALE_HEALTH,
        DNS
    }

    /** One kind of query to one agent. */
    record Source(String agent, Query query) {
        @Override
        public String toString() {
            return query + " on " + agent;
        }
    }

    /**
     * A successful response.
     *
     * @param index the value of {@code X-Consul-Index}, or 0 for DNS
     * @param age the value of {@code X-Consul-LastContact}, or zero for DNS
     */
    record Response(Set<String> passing, long index, Duration age) {}

    /**
     * The correct response during the current fault.
     *
     * @param agents the names of the agents that can reach a quorum
     * @param passing the instances that these agents must list
     * @param unspecified the instances that they may list or omit
     */
    record Expectation(
            String fault, Set<String> agents, Set<String> passing, Set<String> unspecified) {}

    private final Duration deadline;
    private final Duration ageTolerance;
    private final Set<String> knownInstances = new TreeSet<>();

    /** The time at which each index was first received. A higher index has a later time. */
    private final NavigableMap<Long, Long> indexSeenAt = new TreeMap<>();

    /**
     * For each source that has not converged, a description of what is wrong with its latest
     * response.
     */
    private final Map<Source, String> pending = new HashMap<>();

    /**
     * The message of the first violation for each combination of rule and source. Later violations
     * of the same combination are not recorded.
     */
    private final Map<List<Object>, String> violations = new LinkedHashMap<>();

    private @Nullable Expectation expectation;
    private long expectedSince;
    private @Nullable String marker;
    private long markerRequiredSince;

    /**
     * Creates a checker with no instances and no expectation.
     *
     * @param deadline how long responses may be wrong after a fault starts or ends
     * @param ageTolerance how much a response may understate its age. The tolerance allows for the
     *     heartbeat interval and for scheduling delays.
     */
    DiscoveryChecker(Duration deadline, Duration ageTolerance) {
        this.deadline = deadline;
        this.ageTolerance = ageTolerance;
    }

    /** Declares that an instance belongs to the agents' own cluster. */
    synchronized void addInstance(String instance) {
        knownInstances.add(instance);
    }

    /** Requires this instance in the response to every query that is sent from now on. */
    synchronized void requireMarker(String instance, long now) {
        marker = instance;
        markerRequiredSince = now;
    }

    /** Sets the responses that are expected from now on, and restarts the convergence deadline. */
    synchronized void expect(Expectation next, long now) {
        expectation = next;
        expectedSince = now;
        pending.clear();
        for (String agent : next.agents()) {
            for (Query query : Query.values()) {
                pending.put(new Source(agent, query), "no response");
            }
        }
    }

    /** Suspends the convergence rule while a fault is being injected or removed. */
    synchronized void expectNothing() {
        expectation = null;
        pending.clear();
    }

    /** Returns whether the latest response of every expected source is correct. */
    synchronized boolean hasConverged() {
        return pending.isEmpty();
    }

    /** Records a violation for each source that has not converged, even if its query is hanging. */
    synchronized void reportPending(long now) {
        pending.keySet().forEach(source -> reportDivergence(source, now));
    }

    /** Checks a successful response against the three rules, and records any violation. */
    synchronized void onResponse(Source source, long sent, long received, Response response) {
        if (checkCluster(source, sent, response) && source.query() != Query.DNS) {
            checkAge(source, sent, response);
            if (indexSeenAt.ceilingKey(response.index()) == null) {
                indexSeenAt.put(response.index(), received);
            }
        }
        if (!isExpected(source, sent)) {
            return;
        }
        Set<String> dead = difference(response.passing(), expectation.passing());
        dead.removeAll(expectation.unspecified());
        Set<String> missing = difference(expectation.passing(), response.passing());
        if (dead.isEmpty() && missing.isEmpty()) {
            pending.remove(source);
        } else {
            diverged(
                    source,
                    sent,
                    "dead but passing: %s, alive but missing: %s".formatted(dead, missing));
        }
    }

    /** Checks a query that returned an error or timed out. */
    synchronized void onError(Source source, long sent, String error) {
        if (isExpected(source, sent) && pending.containsKey(source)) {
            diverged(source, sent, "query failed: " + error);
        }
    }

    synchronized List<String> violations() {
        return List.copyOf(violations.values());
    }

    /** Returns whether the response comes from the agent's own cluster. */
    private boolean checkCluster(Source source, long sent, Response response) {
        Set<String> foreign = difference(response.passing(), knownInstances);
        if (!foreign.isEmpty()) {
            report("cluster", source, "listed instances of another cluster: " + foreign);
            return false;
        }
        if (marker != null
                && sent - markerRequiredSince >= 0
                && !response.passing().contains(marker)) {
            report(
                    "cluster",
                    source,
                    "did not list the marker %s of its own cluster: %s"
                            .formatted(marker, response.passing()));
            return false;
        }
        return true;
    }

    private void checkAge(Source source, long sent, Response response) {
        Map.Entry<Long, Long> newer = indexSeenAt.higherEntry(response.index());
        if (newer == null) {
            return;
        }
        Duration outdatedFor = Duration.ofNanos(sent - newer.getValue());
        if (outdatedFor.compareTo(response.age().plus(ageTolerance)) > 0) {
            report(
                    "age",
                    source,
                    "understated its age: reported %d ms, but index %d had been outdated for %d ms"
                            .formatted(
                                    response.age().toMillis(),
                                    response.index(),
                                    outdatedFor.toMillis()));
        }
    }

    private boolean isExpected(Source source, long sent) {
        return expectation != null
                && expectation.agents().contains(source.agent())
                && sent - expectedSince >= 0;
    }

    private void diverged(Source source, long sent, String problem) {
        pending.put(source, problem);
        if (sent - expectedSince > deadline.toNanos()) {
            reportDivergence(source, sent);
        }
    }

    private void reportDivergence(Source source, long time) {
        long seconds = Duration.ofNanos(time - expectedSince).toSeconds();
        report(
                "convergence",
                source,
                "was wrong %d s after %s: %s"
                        .formatted(seconds, expectation.fault(), pending.get(source)));
    }

    private void report(String rule, Source source, String problem) {
        violations.putIfAbsent(
                List.of(rule, source), "%s %s (at %s)".formatted(source, problem, Instant.now()));
    }

    private static Set<String> difference(Set<String> all, Set<String> excluded) {
        var rest = new TreeSet<>(all);
        rest.removeAll(excluded);
        return rest;
    }
}
