package registry.it.faults;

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
 * Compares service discovery responses with the instances that are really alive. This class performs no I/O;
 * {@link DiscoveryWorkload} supplies the responses. An instance is identified by its IP address. The checker enforces
 * four rules:
 *
 * <ol>
 *   <li><b>Convergence.</b> Each call to {@link #expect} starts a deadline. After the deadline, every agent that can
 *       reach a quorum must list exactly the live instances. A failed query is ignored if the latest response to the
 *       same query was correct.
 *   <li><b>One cluster.</b> A response must never come from another cluster. It must list only instances that were
 *       passed to {@link #addInstance}. After {@link #requireMarker}, it must also list the marker, which is an
 *       instance that is registered only in the cluster under test.
 *   <li><b>Accurate staleness.</b> A response must not claim to be fresher than it is. An index becomes outdated when
 *       any agent returns a higher index. A response with an outdated index must report its age in
 *       {@code X-Consul-LastContact}. The age must be at least the time since the index became outdated, minus a
 *       tolerance.
 *   <li><b>No revival.</b> After {@link #setDead}, no response may list such an instance.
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
     * The instances that agents are expected to list in the current phase of the test.
     *
     * @param fault a description of the phase, for violation messages
     * @param agents the names of the agents that can reach a quorum
     * @param passing the instances that these agents must list
     * @param unspecified the instances that these agents may either list or omit
     */
    record Expectation(String fault, Set<String> agents, Set<String> passing, Set<String> unspecified) {}

    private final Duration deadline;
    private final Duration ageTolerance;
    private final Set<String> knownInstances = new TreeSet<>();

    /**
     * The time at which each index was first seen in a response. An index is recorded only if it is higher than all
     * earlier ones.
     */
    private final NavigableMap<Long, Long> indexSeenAt = new TreeMap<>();

    /** For each source that has not converged, a description of what is wrong with its latest response. */
    private final Map<Source, String> pending = new HashMap<>();

    /**
     * The message of the first violation for each combination of rule and source. Later violations of the same
     * combination are not recorded.
     */
    private final Map<List<Object>, String> violations = new LinkedHashMap<>();

    private @Nullable Expectation expectation;
    private long expectedSince;
    private @Nullable String marker;
    private long markerRequiredSince;
    private List<String> deadInstances = List.of();
    private long deadSince;

    /**
     * Creates a checker with no instances and no expectation.
     *
     * @param deadline how long responses may be wrong after a fault starts or ends
     * @param ageTolerance how much a response may understate its age. The tolerance allows for the heartbeat interval
     *     and for scheduling delays.
     */
    DiscoveryChecker(Duration deadline, Duration ageTolerance) {
        this.deadline = deadline;
        this.ageTolerance = ageTolerance;
    }

    /** Declares that an instance belongs to the agents' own cluster. */
    synchronized void addInstance(String instance) {
        knownInstances.add(instance);
    }

    /**
     * Sets the marker, an instance that is registered only in the cluster under test. The response to every query that
     * is sent at or after {@code now} must list the marker.
     */
    synchronized void requireMarker(String instance, long now) {
        marker = instance;
        markerRequiredSince = now;
    }

    /** Sets the instances that are dead and that all agents have already stopped listing. */
    synchronized void setDead(List<String> instances, long now) {
        deadInstances = instances;
        deadSince = now;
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

    /**
     * Returns whether every agent in the current expectation has returned the correct instances in its latest response
     * to each kind of query.
     */
    synchronized boolean hasConverged() {
        return pending.isEmpty();
    }

    /**
     * Records a violation for each source that has not converged. This also covers sources whose query hangs and
     * therefore never produces a response to check.
     */
    synchronized void reportPending(long now) {
        pending.keySet().forEach(source -> reportDivergence(source, now));
    }

    /** Checks a successful response against the four rules in the class comment, and records any violation. */
    synchronized void onResponse(Source source, long sent, long received, Response response) {
        if (checkCluster(source, sent, response) && source.query() != Query.DNS) {
            checkAge(source, sent, response);
            if (indexSeenAt.ceilingKey(response.index()) == null) {
                indexSeenAt.put(response.index(), received);
            }
        }
        if (sent - deadSince >= 0 && deadInstances.stream().anyMatch(response.passing()::contains)) {
            violations.putIfAbsent(
                    List.of("revival", source), "%s lists the dead instance %s again".formatted(source, deadInstances));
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
            diverged(source, sent, "dead but passing: %s, alive but missing: %s".formatted(dead, missing));
        }
    }

    /**
     * Records a failed query as a divergence if the source is expected to converge and has not done so yet. Otherwise,
     * ignores the failure.
     */
    synchronized void onError(Source source, long sent, String error) {
        if (isExpected(source, sent) && pending.containsKey(source)) {
            diverged(source, sent, "query failed: " + error);
        }
    }

    synchronized List<String> violations() {
        return List.copyOf(violations.values());
    }

    /**
     * Returns whether the response comes from the cluster under test. Records a violation if the response lists an
     * unknown instance. For a query sent at or after {@code markerRequiredSince}, the response must also list the
     * marker instance that identifies this cluster.
     */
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
                    "did not list the marker %s of its own cluster: %s".formatted(marker, response.passing()));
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
                            .formatted(response.age().toMillis(), response.index(), outdatedFor.toMillis()));
        }
    }

    private boolean isExpected(Source source, long sent) {
        return expectation != null && expectation.agents().contains(source.agent()) && sent - expectedSince >= 0;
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
                "was wrong %d s after %s: %s".formatted(seconds, expectation.fault(), pending.get(source)));
    }

    private void report(String rule, Source source, String problem) {
        violations.putIfAbsent(List.of(rule, source), "%s %s (at %s)".formatted(source, problem, Instant.now()));
    }

    private static Set<String> difference(Set<String> all, Set<String> excluded) {
        var rest = new TreeSet<>(all);
        rest.removeAll(excluded);
        return rest;
    }
}
