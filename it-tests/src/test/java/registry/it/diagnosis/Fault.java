package registry.it.diagnosis;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/** The faults of {@link DiagnosisIT}. */
enum Fault {
    APPLICATION_KILLED,
    APPLICATION_HANGS,
    APPLICATION_DEREGISTERED,
    ALL_REQUESTS_FAIL,
    ONE_INSTANCE_FAILS,
    FEW_REQUESTS_FAIL,
    APP_HOST_SHUT_DOWN,
    APP_HOST_CRASHED,
    APP_HOST_PARTITIONED,
    BALANCER_HOST_SHUT_DOWN,
    BALANCER_HOST_CRASHED,
    BALANCER_HOST_PARTITIONED,
    SERVER_SHUT_DOWN,
    SERVER_CRASHED,
    SERVER_PARTITIONED,
    AGENT_KILLED,
    HAPROXY_STOPPED,
    CONTROLLER_STOPPED,
    HAPROXY_AND_CONTROLLER_STOPPED,
    HAPROXY_AND_CONTROLLER_KILLED,
    QUORUM_LOST;

    /** The faults that can be combined with any fault that leaves the node c1 running. */
    static final List<Fault> OF_APPLICATIONS = List.of(APPLICATION_KILLED, ALL_REQUESTS_FAIL, ONE_INSTANCE_FAILS);

    /**
     * The true cause of an outage, in the terms of the health summary.
     *
     * @param name the {@code Name} of the problem that explains the fault
     * @param kinds the acceptable values of its {@code Kind}
     */
    record Cause(String name, Set<String> kinds) {
        static Cause of(String name, String... kinds) {
            return new Cause(name, Set.of(kinds));
        }

        boolean isNamedBy(JsonNode problem) {
            return problem.path("Name").asString().equals(name)
                    && kinds.contains(problem.path("Kind").asString());
        }
    }

    boolean needsNetwork() {
        return name().endsWith("_PARTITIONED");
    }

    boolean canBeCombined() {
        return compareTo(BALANCER_HOST_SHUT_DOWN) >= 0;
    }

    Cause inject(Site site, Random random) throws IOException, InterruptedException {
        return switch (this) {
            case APPLICATION_KILLED -> {
                site.db.kill();
                yield Cause.of("db", "checks_failing");
            }
            case APPLICATION_HANGS -> {
                site.db.hang();
                yield Cause.of("db", "checks_failing");
            }
            case APPLICATION_DEREGISTERED -> {
                site.db.deregister();
                site.db.kill();
                yield Cause.of("db", "no_instances");
            }
            case ALL_REQUESTS_FAIL -> failRequests(site.db, 1);
            case ONE_INSTANCE_FAILS -> failRequests(site.web.getFirst(), 1);
            case FEW_REQUESTS_FAIL -> failRequests(site.db, 12);
            case APP_HOST_SHUT_DOWN, BALANCER_HOST_SHUT_DOWN, SERVER_SHUT_DOWN -> {
                Node node = host(site, random);
                site.shutDown(node);
                yield Cause.of(node.name(), node.isServer() ? "node_unreachable" : "node_left");
            }
            case APP_HOST_CRASHED, BALANCER_HOST_CRASHED, SERVER_CRASHED -> {
                Node node = host(site, random);
                site.crash(node);
                yield Cause.of(node.name(), "node_unreachable");
            }
            case APP_HOST_PARTITIONED, BALANCER_HOST_PARTITIONED, SERVER_PARTITIONED -> {
                Node node = host(site, random);
                site.isolate(node);
                yield Cause.of(node.name(), "node_unreachable");
            }
            case AGENT_KILLED -> {
                Node node = random.nextBoolean() ? site.appHost : site.balancerHost;
                node.kill();
                yield Cause.of(node.name(), "node_unreachable");
            }
            case HAPROXY_STOPPED -> {
                site.stopHaproxy(random.nextBoolean());
                yield Cause.of(site.balancerHost.name(), "haproxy_error");
            }
            case CONTROLLER_STOPPED -> {
                site.stopController(random.nextBoolean());
                yield Cause.of(site.balancerHost.name(), "haproxy_not_reporting");
            }
            case HAPROXY_AND_CONTROLLER_STOPPED, HAPROXY_AND_CONTROLLER_KILLED -> {
                site.stopController(this == HAPROXY_AND_CONTROLLER_KILLED);
                site.stopHaproxy(this == HAPROXY_AND_CONTROLLER_KILLED);
                yield Cause.of(site.balancerHost.name(), "haproxy_not_reporting");
            }
            case QUORUM_LOST -> {
                var servers = new ArrayList<>(site.cluster.servers());
                servers.remove(random.nextInt(servers.size()));
                for (Node server : servers) {
                    site.crash(server);
                }
                yield Cause.of("", "no_leader");
            }
        };
    }

    private static Cause failRequests(Application application, int interval) {
        application.failEvery(interval);
        return Cause.of(application.service, "requests_failing");
    }

    private Node host(Site site, Random random) {
        if (name().startsWith("SERVER")) {
            return site.cluster
                    .servers()
                    .get(random.nextInt(site.cluster.servers().size()));
        }
        return name().startsWith("APP_HOST") ? site.appHost : site.balancerHost;
    }
}
