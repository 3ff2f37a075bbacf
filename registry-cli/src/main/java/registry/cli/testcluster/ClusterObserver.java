package registry.cli.testcluster;

import static registry.cli.testcluster.Deadline.require;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import registry.agent.TestCommandReader.Command;
import registry.api.HealthCheck;
import registry.api.Member;
import registry.api.Node;
import registry.api.RaftConfiguration;
import registry.api.RaftConfiguration.RaftServer;
import registry.api.json.Json;
import registry.cli.testcluster.ClusterLayout.Listener;
import tools.jackson.databind.JsonNode;

/** Finds the leader of a test cluster, and waits until the agents have reacted to a change. */
record ClusterObserver(List<TestAgent> agents) {
    /** Returns the running agents on the same side of the partition as the given agent. */
    List<TestAgent> reachableFrom(TestAgent agent) {
        return agents.stream()
                .filter(other -> other.group() == agent.group() && other.isRunning())
                .toList();
    }

    List<TestAgent> servers() {
        return agents.stream().filter(TestAgent::isServer).toList();
    }

    /**
     * Returns the server that reports itself as the leader, if it reaches a majority of the voters and they agree. The
     * result is never a server that was just killed, frozen or cut off.
     */
    Optional<TestAgent> leader() throws InterruptedException {
        for (TestAgent server : servers()) {
            try {
                if (server.isRunning() && follows(server, server) && hasMajority(server)) {
                    return Optional.of(server);
                }
            } catch (IOException startingOrStopping) {
                // This server is not the leader, but another one may be.
            }
        }
        return Optional.empty();
    }

    private boolean hasMajority(TestAgent leader) throws IOException, InterruptedException {
        List<String> voters = leader.list("/v1/status/peers", String[].class);
        int missingVotes = voters.size() / 2;
        for (TestAgent agent : reachableFrom(leader)) {
            boolean isOtherVoter = agent != leader && voters.contains(agent.address(Listener.RPC));
            if (missingVotes > 0 && isOtherVoter && follows(agent, leader)) {
                missingVotes--;
            }
        }
        return missingVotes == 0;
    }

    private static boolean follows(TestAgent agent, TestAgent leader) throws InterruptedException {
        try {
            return agent.get("/v1/status/leader").asString("").equals(leader.address(Listener.RPC));
        } catch (IOException startingOrStopping) {
            return false;
        }
    }

    TestAgent requireLeader() throws IOException, InterruptedException {
        return leader().orElseThrow(() -> new IOException("the cluster has no leader"));
    }

    /**
     * Waits until the cluster has recovered as far as the remaining faults allow:
     *
     * <ol>
     *   <li>Every running agent has finished starting, and lists the agents it can reach as alive.
     *   <li>There is a leader. If a server is still stopped, frozen or cut off, a quorum may be impossible. Without a
     *       leader, the wait then ends here.
     *   <li>The agents on its side of the partition use it, and their {@code serfHealth} checks pass.
     *   <li>Their catalog nodes and Raft peers belong to their current data directories.
     * </ol>
     *
     * @param expected the agents that must be running; the wait fails if one of them exits
     * @param checksIdentities whether to run the last step, which is needed only after a fault
     * @return the leader, if there is one
     */
    Optional<TestAgent> awaitRecovery(List<TestAgent> expected, boolean checksIdentities, Deadline deadline)
            throws IOException, InterruptedException {
        for (TestAgent agent : expected) {
            agent.execute(Command.PING, "", deadline);
        }
        for (TestAgent agent : agents.stream().filter(TestAgent::isRunning).toList()) {
            deadline.await(() -> {
                expected.forEach(TestAgent::requireAlive);
                requireAliveMembers(agent);
            });
        }
        return deadline.retry(() -> {
            expected.forEach(TestAgent::requireAlive);
            Optional<TestAgent> leader = leader();
            if (leader.isEmpty()) {
                boolean areAllConnected = reachableFrom(agents.getFirst()).containsAll(servers());
                require(!areAllConnected, "the cluster has no leader");
                return leader;
            }
            requirePassingNodes(leader.get());
            if (checksIdentities) {
                requireCurrentIdentities(leader.get());
            }
            return leader;
        });
    }

    private void requireAliveMembers(TestAgent agent) throws IOException, InterruptedException {
        List<Member> members = members(agent);
        for (TestAgent other : reachableFrom(agent)) {
            require(isAlive(members, other), "%s does not list %s as alive", agent, other);
        }
    }

    private void requirePassingNodes(TestAgent leader) throws IOException, InterruptedException {
        List<TestAgent> group = reachableFrom(leader);
        for (TestAgent agent : group) {
            if (agent.isServer() && agent != leader) {
                require(follows(agent, leader), "%s does not follow the leader %s", agent, leader);
                continue;
            }
            List<String> passing = passingNodes(agent);
            for (TestAgent other : group) {
                require(passing.contains(other.name()), "serfHealth of %s is not passing", other);
            }
        }
    }

    private void requireCurrentIdentities(TestAgent leader) throws IOException, InterruptedException {
        List<Node> nodes = leader.list("/v1/catalog/nodes", Node[].class);
        JsonNode configuration = leader.get("/v1/operator/raft/configuration");
        List<RaftServer> peers =
                Json.read(configuration, RaftConfiguration.class).servers();
        for (TestAgent agent : reachableFrom(leader)) {
            String id = nodeId(agent);
            require(nodes.stream().anyMatch(node -> node.id().equals(id)), "%s has not registered its node", agent);
            require(
                    !agent.isServer()
                            || peers.stream().anyMatch(peer -> peer.id().equals(id) && peer.voter()),
                    "%s is not a voter",
                    agent);
        }
        require(peers.size() <= servers().size(), "a wiped server is still a Raft peer");
    }

    /** Checks that the leader's agents and the catalog no longer consider an agent alive. */
    void requireFailed(TestAgent failed, TestAgent leader) throws IOException, InterruptedException {
        for (TestAgent agent : reachableFrom(leader)) {
            List<Member> members = members(agent);
            require(!isAlive(members, failed), "%s still lists %s as alive", agent, failed);
        }
        require(!passingNodes(leader).contains(failed.name()), "serfHealth of %s is still passing", failed);
    }

    private static List<String> passingNodes(TestAgent agent) throws IOException, InterruptedException {
        return agent.list("/v1/health/state/passing", HealthCheck[].class).stream()
                .filter(check -> check.checkId().equals(HealthCheck.SERF_HEALTH))
                .map(HealthCheck::node)
                .toList();
    }

    private static List<Member> members(TestAgent agent) throws IOException, InterruptedException {
        return agent.list("/v1/agent/members", Member[].class);
    }

    private static Optional<Member> find(List<Member> members, TestAgent agent) {
        return members.stream()
                .filter(member -> member.name().equals(agent.name()))
                .findFirst();
    }

    private static boolean isAlive(List<Member> members, TestAgent agent) {
        return find(members, agent)
                .filter(member -> member.status() == Member.ALIVE)
                .isPresent();
    }

    /** Returns the node ID of a running agent. */
    static String nodeId(TestAgent agent) throws IOException, InterruptedException {
        return find(members(agent), agent)
                .map(member -> member.tags().get("id"))
                .orElseThrow(() -> new IOException(agent + " does not list itself as a member"));
    }
}
