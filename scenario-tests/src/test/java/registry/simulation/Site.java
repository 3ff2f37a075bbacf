package registry.simulation;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import registry.common.task.VirtualClock;
import registry.server.health.summary.SimulatedLeader;

/** Three servers, three application hosts, two load balancers, and their clients. */
final class Site {
    /** The leader does not record brief states, so a service that passed for less may stay new. */
    private static final int MIN_SERVING_SECONDS = 4;

    final VirtualClock clock = new VirtualClock();
    final SimulatedLeader leader = new SimulatedLeader(clock);
    final Oracle oracle = new Oracle();
    final List<Host> hosts = new ArrayList<>();
    final List<Host> servers = addHosts("server", 3);
    final List<Host> workers = addHosts("worker", 3);
    final List<Balancer> balancers;

    /** The services in a crash loop, each with the second from which the risk delay counts. */
    final Map<String, Integer> crashLoops = new HashMap<>();

    int electionEndsAt;
    boolean isWatchRestarting;

    private final Map<String, Integer> servingSeconds = new HashMap<>();
    private final Map<String, Boolean> wasUsable = new HashMap<>();
    private int nextPort = 1;

    Site(Random random) {
        balancers = addHosts("lb", 2).stream()
                .map(host -> new Balancer(host, this, random))
                .toList();
        workers.forEach(host -> add("web", host));
        add("shop", workers.get(1));
        add("shop", workers.get(2));
        add("db", workers.get(0)).tag = "primary";
        add("db", workers.get(0)).tag = "replica";
        add("db", workers.get(1)).tag = "replica";
        add("cache", workers.get(0));
        add("cart", workers.get(0)).tag = "production";
        add("cart", workers.get(0)).tag = "staging";
        add("orders", workers.get(0)).tag = "primary";
        workers.forEach(host -> host.apps.forEach(app -> app.isRunning = true));
        hosts.forEach(Host::tick);
        tick();
    }

    private List<Host> addHosts(String prefix, int count) {
        List<Host> added = IntStream.rangeClosed(1, count)
                .mapToObj(i -> new Host(prefix + i, leader, clock))
                .toList();
        hosts.addAll(added);
        return added;
    }

    /** Returns the seconds since the start. */
    int now() {
        return (int) (clock.nanos() / 1_000_000_000);
    }

    /** Registers an instance that is not running yet. */
    App add(String service, Host host) {
        var app = new App(service, host, nextPort++);
        host.apps.add(app);
        return app;
    }

    void remove(App app) {
        app.host.apps.remove(app);
        app.isRunning = false;
    }

    List<App> apps(String service) {
        return workers.stream()
                .flatMap(host -> host.apps.stream())
                .filter(app -> app.service.equals(service))
                .toList();
    }

    private void tick() {
        boolean hasQuorum = servers.stream().filter(host -> host.isOn).count() >= 2;
        leader.hasLeader = hasQuorum && now() >= electionEndsAt;
        oracle.startSecond(now(), leader.hasLeader);
        if (!hasQuorum) {
            oracle.outage(Oracle.CLUSTER);
        }
        hosts.forEach(Host::tick);
        balancers.forEach(Balancer::tick);
        observeHosts();
        observeServices();
        observeCatalog();
        oracle.endSecond();
        clock.after(Duration.ofSeconds(1), this::tick);
    }

    private void observeHosts() {
        for (Host host : hosts) {
            if (host.isOn || host.hasLeft) {
                continue;
            }
            if (host.isServer() || (!host.isInMaintenance && !host.isMaintenanceRegistered)) {
                oracle.risk(host.name, host);
            } else if (host.isInMaintenance != host.isMaintenanceRegistered) {
                // The maintenance started or ended without a quorum, so the servers cannot know that.
                oracle.possibleRisk(host.name, host);
            }
        }
        for (Balancer balancer : balancers) {
            if (!balancer.isControllerRunning) {
                oracle.risk(balancer.host.name, balancer.host);
            }
        }
    }

    /** Reports the services for which discovery returns no instance, although some are listed. */
    private void observeCatalog() {
        Map<String, Boolean> isPassing = new HashMap<>();
        for (Host host : workers) {
            for (Host.Entry entry : host.catalog.values()) {
                isPassing.merge(
                        entry.app().service, entry.isPassing() && host.isPassingInCatalog(), Boolean::logicalOr);
            }
        }
        isPassing.values().removeIf(Boolean::booleanValue);
        oracle.undiscoverable = isPassing.keySet();
    }

    private void observeServices() {
        crashLoops.forEach((service, start) -> {
            oracle.possibleRisk(service, service);
            if (now() > start) {
                oracle.risk(service, service);
            }
        });
        Map<String, Boolean> isUsable = new HashMap<>();
        for (Host host : workers) {
            for (App app : host.apps) {
                Host.Entry entry = host.catalog.get(app);
                if (host.hasLeft && apps(app.service).size() == 1) {
                    oracle.possibleOutage(app.service);
                    oracle.possibleRisk(app.service, app);
                }
                if (entry != null && entry.isPassing()) {
                    servingSeconds.merge(app.service, 1, Integer::sum);
                }
                isUsable.merge(app.service, app.isUsable(), Boolean::logicalOr);
                if (!app.isReachable() && !app.isDrained() && host.isOn) {
                    oracle.risk(app.service, app);
                } else if (!app.isReachable() && !app.isDrained() && !host.hasLeft) {
                    oracle.possibleRisk(app.service, app);
                }
            }
        }
        servingSeconds.keySet().retainAll(isUsable.keySet());
        isUsable.forEach((service, usable) -> {
            if (Boolean.TRUE.equals(wasUsable.put(service, usable)) && !usable) {
                oracle.allowRepetition(service);
            }
            if (!usable && servingSeconds.getOrDefault(service, 0) >= MIN_SERVING_SECONDS) {
                oracle.outage(service);
            } else if (!usable && servingSeconds.containsKey(service)) {
                oracle.possibleOutage(service);
            }
        });
    }
}
