package registry.simulation;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import registry.haproxy.status.SimulatedController;

/** One backend of one HAProxy, and the clients that send requests to it. */
final class Backend {
    private static final int MAX_FAILURE_AGE_SECONDS = 300;

    final String key;
    final String service;
    private final String tag;
    private final Random random;
    double requestsPerSecond;

    /** The connections of a pool, whose clients connect only after they have lost one. */
    int poolSize;

    /** Whether the backend is part of HAProxy's configuration. */
    boolean exists = true;

    /** The servers in HAProxy, and whether each is draining. */
    private Map<App, Boolean> servers = Map.of();

    private boolean isStale;
    private long successCounter;
    private long failureCounter;
    private long connectErrorCounter;
    private long refusalCounter;
    private int openConnections;
    private double dueRequests;
    private double dueFailures;
    private int requestsUntilIsolatedError = 100;

    // The experience of the clients. Isolated errors count as successes here.
    private final int[] recentRequests = new int[20];
    private final int[] recentFailures = new int[20];
    private final Deque<Failures> consecutiveFailures = new ArrayDeque<>();
    private int lastFailure = -1000;
    private List<App> serversAtLastFailure = List.of();
    private long successesSinceFailure = 1000;
    private final Deque<Failures> failuresOfFault = new ArrayDeque<>();
    private boolean hadNoServer;

    private record Failures(int second, int count) {}

    Backend(String key, String service, String tag, Random random) {
        this.key = key;
        this.service = service;
        this.tag = tag;
        this.random = random;
        // The distribution is logarithmic, from one request a minute to 500 a second.
        this.requestsPerSecond = Math.pow(60 * 500, random.nextDouble()) / 60;
    }

    /** Updates the servers from the catalog, as registry-haproxy does with {@code on_empty: keep}. */
    void reconcile(List<Host> hosts) {
        Map<App, Boolean> next = new LinkedHashMap<>();
        List<App> failing = new ArrayList<>();
        for (Host host : hosts) {
            for (Host.Entry entry : host.catalog.values()) {
                if (!entry.app().service.equals(service) || !entry.tag().equals(tag)) {
                    continue;
                }
                if (host.isDrainedInCatalog(entry) || (entry.isPassing() && host.isPassingInCatalog())) {
                    next.put(entry.app(), host.isDrainedInCatalog(entry));
                } else if (Boolean.FALSE.equals(servers.get(entry.app()))) {
                    failing.add(entry.app());
                }
            }
        }
        isStale = !next.containsValue(false) && !failing.isEmpty();
        if (isStale) {
            failing.forEach(app -> next.put(app, false));
        }
        servers = next;
    }

    /** Sends the requests of one second, and reports their outcome to the oracle. */
    void serve(int now, boolean isMonitored, Oracle oracle) {
        List<App> available = servers.keySet().stream()
                .filter(app -> !servers.get(app) && app.isReachable())
                .toList();
        double errorRate =
                available.stream().mapToDouble(App::failureRate).average().orElse(1);
        dueRequests += requestsPerSecond * 2 * random.nextDouble();
        int requests = (int) dueRequests;
        dueRequests -= requests;
        if (poolSize > 0) {
            openConnections = errorRate > 0 ? 0 : openConnections;
            requests = Math.min(requests, poolSize - openConnections);
            openConnections += errorRate > 0 ? 0 : requests;
        }
        dueFailures += requests * errorRate;
        int failures = (int) dueFailures;
        dueFailures -= failures;
        count(requests, failures);
        boolean isRefused = available.stream().anyMatch(app -> app.isRefusing);
        connectErrorCounter += available.isEmpty() || isRefused ? failures : 0;
        refusalCounter += isRefused ? failures : 0;

        recentRequests[now % 20] = isMonitored ? requests : 0;
        recentFailures[now % 20] = isMonitored ? failures : 0;
        // The failures of an empty backend say nothing about the servers that it gets later.
        boolean isObserved = isMonitored && !available.isEmpty();
        extend(consecutiveFailures, isObserved && errorRate > 0 && failures == requests, now, failures);
        lastFailure = failures > 0 ? now : lastFailure;
        serversAtLastFailure = failures > 0 ? available : serversAtLastFailure;
        // If the failures stop and other servers take over, the risk may end. Later failures start a new one.
        boolean mayHaveRecovered = now - lastFailure >= 10 && Collections.disjoint(serversAtLastFailure, available);
        extend(failuresOfFault, isObserved && errorRate > 0.049 && !mayHaveRecovered, now, failures);
        successesSinceFailure = failures > 0 ? 0 : successesSinceFailure + requests;

        boolean hasNoServer = available.isEmpty() && !key.contains(":");
        if (available.isEmpty() && !hadNoServer) {
            names().forEach(oracle::allowRepetition);
        }
        hadNoServer = available.isEmpty();
        boolean hasOnlyDeadServers = available.isEmpty() && servers.containsValue(false);
        if (isMonitored && (hasNoServer || hasOnlyDeadServers || (errorRate > 0 && keepsFailing()))) {
            names().forEach(oracle::outage);
        } else if (hasNoServer
                || hasOnlyDeadServers
                || (now - lastFailure < 20
                        && IntStream.of(recentFailures).sum() * 10
                                > IntStream.of(recentRequests).sum())) {
            names().forEach(oracle::possibleOutage);
        } else if (available.isEmpty()) {
            // No client has noticed yet, but the outage of the whole service may include it.
            oracle.possibleOutage(key);
        }
        boolean hasFailedRecently = now - lastFailure < (successesSinceFailure < 400 ? MAX_FAILURE_AGE_SECONDS : 20);
        // A rate of 5% can be distinguished from isolated errors only after several failures.
        if (total(failuresOfFault) >= 10) {
            oracle.risk(service, this);
        } else if (hasFailedRecently) {
            oracle.possibleRisk(service, service);
        }
        if (errorRate > 0) {
            oracle.possibleRisk(service, service);
        }
    }

    /** Adds the failures of one second to a series, or ends the series. */
    private static void extend(Deque<Failures> series, boolean continues, int now, int count) {
        if (count > 0) {
            series.add(new Failures(now, count));
        }
        while (!series.isEmpty() && (!continues || now - series.getFirst().second() >= MAX_FAILURE_AGE_SECONDS)) {
            series.removeFirst();
        }
    }

    private static int total(Deque<Failures> series) {
        return series.stream().mapToInt(Failures::count).sum();
    }

    /** Returns the names that a message about the backend's outage must contain. */
    private List<String> names() {
        return List.of(service, key);
    }

    private boolean keepsFailing() {
        int requests = IntStream.of(recentRequests).sum();
        return (total(consecutiveFailures) >= 5
                        && lastFailure - consecutiveFailures.getFirst().second() >= 10)
                || (requests >= 20 && IntStream.of(recentFailures).sum() * 4 >= requests);
    }

    private void count(int requests, int failures) {
        int errors = failures;
        requestsUntilIsolatedError -= requests - failures;
        while (requestsUntilIsolatedError <= 0 && poolSize == 0) {
            errors++;
            requestsUntilIsolatedError += random.nextInt(101, 300);
        }
        failureCounter += errors;
        successCounter += requests - errors;
    }

    void resetCounters() {
        successCounter = 0;
        failureCounter = 0;
        connectErrorCounter = 0;
        refusalCounter = 0;
    }

    /**
     * Returns the rows of {@code show stat}. The entries with a tag use TCP mode, and one row stands for all of their
     * servers.
     */
    String counters() {
        long total = successCounter + failureCounter;
        if (tag.isEmpty() || key.contains(":")) {
            return String.join(
                    ",",
                    key + ",BACKEND," + total + "," + total,
                    successCounter + "," + failureCounter + "," + connectErrorCounter + ",0");
        }
        return String.join(
                "\n",
                key + ",servers," + total + ",,,," + refusalCounter + ",0",
                key
                        + ",BACKEND,"
                        + total
                        + ",,,,"
                        + connectErrorCounter
                        + ","
                        + (failureCounter - connectErrorCounter));
    }

    SimulatedController.Backend state() {
        return new SimulatedController.Backend(
                key,
                servers.keySet().stream()
                        .map(app -> new SimulatedController.Server(
                                app.host.name + "/" + app.id, app.port, app.isReachable(), servers.get(app)))
                        .toList(),
                isStale);
    }
}
