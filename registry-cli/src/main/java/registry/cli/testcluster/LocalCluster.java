package registry.cli.testcluster;

import static registry.cli.testcluster.Deadline.require;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.agent.TestCommandReader.Command;
import registry.api.CatalogNode;
import registry.api.Session;
import registry.api.json.Json;
import registry.cli.testcluster.TestAgent.State;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;

/**
 * The agents of a test cluster and the commands of the control API. Each command blocks until it has taken effect;
 * {@code test-cluster.yaml} has the exact conditions. The caller must not run two commands that change the cluster
 * concurrently.
 */
final class LocalCluster {
    private final List<TestAgent> agents = new ArrayList<>();
    private final ClusterObserver observer;
    private final String token;
    private final boolean hasDefinitions;

    /**
     * Starts the agents without waiting for them.
     *
     * @param token a management token, or "" if ACLs are disabled
     * @param hasDefinitions whether the user's files define services or checks
     */
    LocalCluster(ClusterLayout layout, String token, boolean hasDefinitions) throws IOException {
        this.token = token;
        this.hasDefinitions = hasDefinitions;
        for (int i = 0; i < layout.servers() + layout.clients(); i++) {
            agents.add(new TestAgent(layout, i, token));
            agents.getLast().spawn();
        }
        observer = new ClusterObserver(agents);
    }

    /** Waits until the new cluster is ready, and returns its leader. */
    TestAgent awaitFirstStart(Deadline deadline) throws IOException, InterruptedException {
        return awaitHealthy(false, deadline);
    }

    private TestAgent awaitHealthy(boolean hadFaults, Deadline deadline) throws IOException, InterruptedException {
        // The leader is missing only if a server has exited at the last moment.
        TestAgent leader = observer.awaitRecovery(agents, hadFaults, deadline).orElse(null);
        return leader == null ? awaitLeader(deadline) : leader;
    }

    TestAgent agent(String name) {
        return agents.stream()
                .filter(agent -> agent.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new ControlException(
                        ControlException.NOT_FOUND,
                        "unknown agent \"%s\": expected one of %s".formatted(name, agents)));
    }

    /** Returns the state of the agents and the current leader. */
    Map<String, Object> description() throws InterruptedException {
        return description(observer.leader().map(TestAgent::name).orElse(""));
    }

    Map<String, Object> description(String leader) {
        var each = new LinkedHashMap<String, Object>();
        agents.forEach(agent -> each.put(agent.name(), agent.description()));
        return Map.of("agents", each, "leader", leader, "token", token);
    }

    TestAgent awaitLeader(Deadline deadline) throws InterruptedException {
        return deadline.retry(observer::requireLeader);
    }

    // Processes

    void kill(List<TestAgent> victims, Deadline deadline) throws InterruptedException {
        victims.forEach(agent -> agent.process().current().destroyForcibly());
        awaitExit(victims, deadline);
    }

    void stop(List<TestAgent> victims, Deadline deadline) throws IOException, InterruptedException {
        signal(inState(victims, State.FROZEN), "CONT");
        victims.forEach(agent -> agent.process().current().destroy());
        awaitExit(victims, deadline);
    }

    private static void awaitExit(List<TestAgent> victims, Deadline deadline) throws InterruptedException {
        for (TestAgent agent : victims) {
            deadline.await(() -> require(!agent.process().isAlive(), "%s has not exited", agent));
        }
    }

    void start(List<TestAgent> stopped, Deadline deadline) throws IOException, InterruptedException {
        rejectState(stopped, State.FROZEN, "thaw it instead");
        for (TestAgent agent : stopped) {
            agent.spawn();
        }
        observer.awaitRecovery(stopped, true, deadline);
    }

    void freeze(List<TestAgent> victims) throws IOException, InterruptedException {
        rejectState(victims, State.STOPPED, "start it first");
        signal(victims, "STOP");
    }

    void thaw(List<TestAgent> frozen, Deadline deadline) throws IOException, InterruptedException {
        rejectState(frozen, State.STOPPED, "start it instead");
        signal(frozen, "CONT");
        observer.awaitRecovery(frozen, true, deadline);
    }

    private static void signal(List<TestAgent> targets, String signal) throws IOException, InterruptedException {
        for (TestAgent agent : targets) {
            agent.process().signal(signal);
        }
    }

    private static List<TestAgent> inState(List<TestAgent> candidates, State state) {
        return candidates.stream().filter(agent -> agent.state() == state).toList();
    }

    private static void rejectState(List<TestAgent> targets, State state, String remedy) {
        List<TestAgent> rejected = inState(targets, state);
        if (!rejected.isEmpty()) {
            throw conflict("%s is %s; %s".formatted(rejected.getFirst(), state, remedy));
        }
    }

    private static ControlException conflict(String message) {
        return new ControlException(ControlException.CONFLICT, message);
    }

    // Network

    void isolate(List<TestAgent> victims) throws IOException {
        for (TestAgent agent : victims) {
            int highest = agents.stream().mapToInt(TestAgent::group).max().orElseThrow();
            agent.setGroup(highest + 1);
        }
        updateDropLists();
    }

    /** Replaces the current partition. The agents that are in no group stay together. */
    void partition(List<List<TestAgent>> groups) throws IOException {
        var targets = new LinkedHashMap<TestAgent, Integer>();
        for (int i = 0; i < groups.size(); i++) {
            for (TestAgent agent : groups.get(i)) {
                if (targets.put(agent, i + 1) != null) {
                    throw new ControlException(ControlException.INVALID, "groups: " + agent + " is listed twice");
                }
            }
        }
        agents.forEach(agent -> agent.setGroup(targets.getOrDefault(agent, 0)));
        updateDropLists();
    }

    private void updateDropLists() throws IOException {
        for (TestAgent agent : agents) {
            agent.updateDropList(agents);
        }
    }

    void heal(Deadline deadline) throws IOException, InterruptedException {
        partition(List.of());
        observer.awaitRecovery(inState(agents, State.RUNNING), true, deadline);
    }

    // Data

    void wipeServers(Deadline deadline) throws IOException, InterruptedException {
        wipe(observer.servers(), deadline);
    }

    void wipe(List<TestAgent> victims, Deadline deadline) throws IOException, InterruptedException {
        long servers = victims.stream().filter(TestAgent::isServer).count();
        int total = observer.servers().size();
        if (servers < total && total - servers <= total / 2) {
            throw conflict(("wiping %d of %d servers would leave the others without a quorum permanently; "
                            + "wipe fewer servers or all of them")
                    .formatted(servers, total));
        }
        kill(victims, deadline);
        for (TestAgent agent : victims) {
            agent.deleteData();
        }
        start(victims, deadline);
        deadline.await(() -> {
            TestAgent leader = observer.leader().orElse(null);
            for (TestAgent agent : victims) {
                if (leader != null && leader.group() == agent.group()) {
                    requireNoFormerServices(agent, leader);
                }
            }
        });
    }

    private static void requireNoFormerServices(TestAgent agent, TestAgent leader)
            throws IOException, InterruptedException {
        JsonNode local = agent.get("/v1/agent/services");
        JsonNode node = leader.get("/v1/catalog/node/" + agent.name());
        if (node.isNull()) {
            return;
        }
        for (String id : Json.read(node, CatalogNode.class).services().keySet()) {
            require(id.equals("consul") || local.has(id), "the catalog still lists service %s on %s", id, agent);
        }
    }

    void reset(Deadline deadline) throws IOException, InterruptedException {
        boolean hasFaults = !observer.reachableFrom(agents.getFirst()).equals(agents);
        partition(List.of());
        signal(inState(agents, State.FROZEN), "CONT");
        for (TestAgent agent : agents) {
            agent.spawn();
        }
        awaitHealthy(hasFaults, deadline);
        deadline.await(() -> {
            TestAgent leader = observer.requireLeader();
            new DataReset(agents, leader).run();
            leader.execute(Command.CLEAR_LOCK_DELAYS, "", deadline);
        });
        if (hasDefinitions) {
            restoreConfiguredServices(deadline);
        }
    }

    /** Registers the services and checks of the user's files again. */
    private void restoreConfiguredServices(Deadline deadline) throws InterruptedException {
        for (TestAgent agent : agents) {
            deadline.await(() -> agent.execute(Command.RELOAD_DEFINITIONS, "", deadline));
        }
        // With ACLs, a definition whose token is denied would never arrive.
        if (token.isEmpty()) {
            for (TestAgent agent : agents) {
                deadline.await(() -> requireSynced(agent, observer.requireLeader()));
            }
        }
    }

    private static void requireSynced(TestAgent agent, TestAgent leader) throws IOException, InterruptedException {
        JsonNode services = leader.get("/v1/catalog/node/" + agent.name()).path("Services");
        for (var service : agent.get("/v1/agent/services").properties()) {
            require(services.has(service.getKey()), "the catalog lacks service %s on %s", service.getKey(), agent);
        }
        List<String> checks = leader.get("/v1/health/node/" + agent.name())
                .valueStream()
                .map(check -> check.path("CheckID").asString())
                .toList();
        for (var check : agent.get("/v1/agent/checks").properties()) {
            require(checks.contains(check.getKey()), "the catalog lacks check %s on %s", check.getKey(), agent);
        }
    }

    // Events that otherwise need a timeout or an election

    /** Moves the leadership to a server, or to any other server if {@code target} is null. */
    void transferLeader(@Nullable TestAgent target, Deadline deadline) throws InterruptedException {
        TestAgent previous = awaitLeader(deadline);
        List<TestAgent> candidates = observer.reachableFrom(previous).stream()
                .filter(TestAgent::isServer)
                .toList();
        if (target != null && !candidates.contains(target)) {
            throw conflict("%s is not a running server that the leader can reach".formatted(target));
        }
        TestAgent next = target != null
                ? target
                : candidates.stream()
                        .filter(server -> server != previous)
                        .findFirst()
                        .orElseThrow(() -> conflict("the leader can reach no other server"));
        deadline.await(() -> {
            TestAgent leader = observer.requireLeader();
            if (leader != next) {
                String id = ClusterObserver.nodeId(next);
                leader.call("POST", "/v1/operator/raft/transfer-leader?id=" + id);
                throw new IOException(leader + " is still the leader");
            }
        });
    }

    /** Invalidates a session. Destroying a session has the same effects as its expiration. */
    void expireSession(String id, Deadline deadline) throws InterruptedException {
        List<Session> sessions =
                deadline.retry(() -> observer.requireLeader().list("/v1/session/list", Session[].class));
        if (sessions.stream().noneMatch(session -> session.id().equals(id))) {
            throw new ControlException(ControlException.NOT_FOUND, "session \"" + id + "\" does not exist");
        }
        String path = UrlQuery.path("/v1/session/destroy/", id);
        deadline.await(() -> observer.requireLeader().call("PUT", path));
    }

    void fail(List<TestAgent> victims, Deadline deadline) throws InterruptedException {
        deadline.await(() -> {
            TestAgent leader = observer.requireLeader();
            List<TestAgent> witnesses = observer.reachableFrom(leader);
            for (TestAgent victim : victims) {
                if (witnesses.contains(victim)) {
                    throw conflict(("%s is running and the leader can reach it, so it would refute the "
                                    + "failure; kill, stop, freeze or isolate it first")
                            .formatted(victim));
                }
            }
            for (TestAgent victim : victims) {
                for (TestAgent witness : witnesses) {
                    witness.execute(Command.FAIL, victim.name(), deadline);
                }
            }
            for (TestAgent victim : victims) {
                observer.requireFailed(victim, leader);
            }
        });
    }
}
