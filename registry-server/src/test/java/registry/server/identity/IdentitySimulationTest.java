package registry.server.identity;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.server.autopilot.FakeConsensus;
import registry.server.identity.IdentitySimulation.Bug;
import registry.server.members.ClusterMembers;

/**
 * Runs random sequences of operator actions in {@link IdentitySimulation}, and checks that the hosts converge once the
 * network has healed. {@code -Dregistry.seed} sets the first seed, and {@code -Dregistry.sequences} the number of
 * sequences.
 */
class IdentitySimulationTest {
    /** The time in which a live server that an operator has removed becomes a voter again. */
    private static final Duration READMISSION_TIMEOUT = Duration.ofSeconds(90);

    @Test
    void sampleOfRandomSequencesKeepsOneHistoryAndConverges() {
        run(100, Bug.NONE);
    }

    @Test
    @Tag("verify")
    void randomSequencesKeepOneHistoryAndConverge() {
        run(Integer.getInteger("registry.sequences", 400), Bug.NONE);
    }

    @Tag("soak")
    @Test
    void manyRandomSequencesKeepOneHistoryAndConverge() {
        run(100_000, Bug.NONE);
    }

    @ParameterizedTest
    @CsvSource({
        "IGNORES_CHANGED_NODE_ID, two nodes run under one Raft ID",
        "OBEYS_CLAIM_DESPITE_LEADER, a server with a leader is suspended",
        "VOTES_IMMEDIATELY, a server voted in a cluster that was replaced",
        "BOOTSTRAPS_DURING_LOOKUP, a server bootstrapped beside a reachable cluster",
        "IGNORES_CHANGED_JOIN_ADDRESSES, a client does not use the cluster at its join addresses"
    })
    @Tag("verify")
    void detectsIntroducedBug(Bug bug, String violation) {
        assertThatThrownBy(() -> run(1_000, bug)).hasMessageStartingWith(violation);
    }

    /** Another cluster finds the new server first, because it still has that join address. */
    @Test
    void newServerJoinsClusterFromItsLookupInsteadOfFirstVisibleOne() {
        for (long seed = 1; seed <= 50; seed++) {
            var world = new IdentitySimulation(seed, Bug.NONE);
            var operator = new SimulatedOperator(world);
            SimulatedHost intended = operator.add(true, List.of(), 1);
            SimulatedHost added = operator.add(true, List.of(intended.address), 0);
            world.start(intended);
            world.start(operator.add(true, List.of(added.address), 1));
            world.run(30);

            world.hasAutoJoin = true;
            world.start(added);
            world.run(60);

            world.check(
                    added.runsRaft() && added.clusterId().equals(intended.clusterId()),
                    "a server did not join the cluster from its lookup");
        }
    }

    private static void run(int sequences, Bug bug) {
        long first = Long.getLong("registry.seed", 1);
        for (long seed = first; seed < first + sequences; seed++) {
            var world = new IdentitySimulation(seed, bug);
            world.hasAutoJoin = seed % 3 == 0;
            var operator = new SimulatedOperator(world);
            operator.runSequence();
            // An agent with a leader repeats its lookup only after five minutes.
            world.run(world.hasAutoJoin ? 360 : 60);
            running(world, host -> !host.isServer).forEach(host -> checkClient(world, host));
            running(world, host -> host.isServer).forEach(host -> checkServer(world, host));
            running(world, SimulatedHost::isLeader).forEach(host -> checkStatus(world, host));
            if (!world.removedNanos.isEmpty()) {
                world.run(30);
                running(world, host -> host.isServer).forEach(host -> checkServer(world, host));
            }
            SimulatedHost restored = operator.restoreImage();
            if (restored != null) {
                world.run(world.hasAutoJoin ? 50 : 30);
                checkFork(world, restored);
            }
        }
    }

    private static List<SimulatedHost> running(IdentitySimulation world, Predicate<SimulatedHost> filter) {
        return world.hosts.stream()
                .filter(host -> host.process != null)
                .filter(filter)
                .toList();
    }

    /** Returns the statuses of the servers in a host's gossip pool, including its own. */
    private static List<ServerStatus> pool(IdentitySimulation world, SimulatedHost host) {
        var members = requireNonNull(host.process).members;
        return running(
                        world,
                        other -> members.containsKey(other.name)
                                && members.get(other.name).state() == MembershipView.State.ALIVE)
                .stream()
                .map(SimulatedHost::status)
                .filter(Objects::nonNull)
                .toList();
    }

    private static void checkClient(IdentitySimulation world, SimulatedHost client) {
        List<ServerStatus> serving =
                pool(world, client).stream().filter(ServerStatus::isServing).toList();
        List<ServerStatus> configured = serving.stream()
                .filter(each ->
                        world.joinAddresses(client).contains(each.server().address()))
                .toList();
        Set<String> clusters = configured.stream().map(ServerStatus::clusterId).collect(Collectors.toSet());
        String used = client.clusterId();
        boolean isServed = serving.stream().anyMatch(each -> each.clusterId().equals(used));
        if (clusters.size() == 1) {
            boolean isReplaced =
                    world.recoveries.stream().anyMatch(recovery -> clusters.contains(recovery.oldClusterId()));
            world.check(
                    clusters.contains(used) || (isServed && !client.isRepointed) || isReplaced,
                    "a client does not use the cluster at its join addresses");
        }
        world.check(
                isServed
                        || serving.stream()
                                .flatMap(each -> each.notes().recoveryFrom(used).stream())
                                .allMatch(world.excused::contains),
                "a client does not follow a recovery");
    }

    private static void checkServer(IdentitySimulation world, SimulatedHost host) {
        ServerStatus status = requireNonNull(host.status());
        List<ServerStatus> pool = pool(world, host);
        List<ServerStatus> leaders =
                pool.stream().filter(ServerStatus::isLeader).toList();
        ServerStatus leader = leaders.stream()
                .filter(each -> each.clusterId().equals(status.clusterId()))
                .findAny()
                .orElse(null);
        switch (status.phase()) {
            case STARTING, RECOVERING -> world.check(false, "a server never finishes starting");
            case NODE_ID_CHANGED -> world.check(leader == null, "a clone does not join its cluster");
            case SUSPENDED -> world.check(leader == null, "a server stays suspended despite a leader");
            case EMPTY -> {
                // The servers of a former cluster poll this one, even if they do not gossip with it.
                Set<String> callers = requireNonNull(host.process).callers;
                Stream<ServerStatus> polling = running(world, other -> callers.contains(other.address)).stream()
                        .map(SimulatedHost::status);
                long clusters = Stream.concat(pool.stream(), polling)
                        .filter(ServerStatus::isServing)
                        .map(ServerStatus::clusterId)
                        .distinct()
                        .count();
                world.check(
                        leaders.size() != 1 || status.vote().isCast() || clusters > 1,
                        "an empty server does not join the only cluster");
            }
            case ACTIVE -> {
                Long removed = world.removedNanos.get(status.raftId());
                world.check(
                        leader == null
                                || leader.raft().voters().contains(status.raftId())
                                || (removed != null && world.now - removed < READMISSION_TIMEOUT.toNanos()),
                        "a server does not become a voter");
                checkQuorum(world, host, pool);
                world.check(
                        !status.provisional()
                                || leaders.stream()
                                        .filter(each -> !each.provisional())
                                        .flatMap(each -> each.notes().servers().stream())
                                        .noneMatch(former -> former.name().equals(host.name)
                                                && former.address().equals(host.address)),
                        "a reinstalled server does not join its former cluster");
            }
        }
    }

    /** Checks that a leader's health summary reports the other clusters in its pool. */
    private static void checkStatus(IdentitySimulation world, SimulatedHost leader) {
        var consensus = new FakeConsensus();
        consensus.clusterId = leader.disk.clusterId;
        consensus.ancestry = leader.disk.notes.ancestry();
        var members = List.copyOf(requireNonNull(leader.process).members.values());
        Set<String> reported = new ClusterMembers(consensus)
                .foreign(members).stream()
                        .filter(MembershipView.Peer::server)
                        .map(MembershipView.Peer::clusterId)
                        .collect(Collectors.toSet());
        List<ServerStatus> others = pool(world, leader).stream()
                .filter(each -> !each.clusterId().equals(leader.disk.clusterId))
                .toList();
        world.check(
                others.stream()
                        .filter(each -> each.phase().isMember() && each.raft().lastIndex() > 0)
                        .allMatch(each -> reported.contains(each.clusterId())),
                "status does not report two histories in contact");
        // A server of another cluster needs an operator even if it has no entries or runs no Raft.
        world.check(
                others.stream().map(ServerStatus::clusterId).toList().containsAll(reported),
                "status reports a second cluster that has no running server");
    }

    private static void checkQuorum(IdentitySimulation world, SimulatedHost host, List<ServerStatus> pool) {
        SimulatedRaft.Entry committed = world.raft.committed.get(host.disk.clusterId);
        if (committed == null || committed != host.disk.last) {
            return;
        }
        List<String> voters = committed.voters();
        long active = pool.stream()
                .filter(each -> each.isServing() && voters.contains(each.raftId()))
                .count();
        // The leader can be outside the gossip pool, if it has left and returned at a new address.
        boolean hasLeader = requireNonNull(host.process).leader != null;
        world.check(hasLeader || active <= voters.size() / 2, "a quorum does not elect a leader");
        world.check(
                !host.isLeader()
                        || voters.size() <= 3
                        || world.responsive(host, voters).size() == voters.size(),
                "a dead voter is not removed");
    }

    /** Checks that the majority has a leader, and that both sides report a fork while both run. */
    private static void checkFork(IdentitySimulation world, SimulatedHost restored) {
        List<SimulatedHost> leaders =
                running(world, host -> host.isLeader() && host.disk.clusterId.equals(restored.disk.clusterId));
        world.check(leaders.stream().anyMatch(host -> host != restored), "the majority has no leader");
        for (SimulatedHost leader : leaders) {
            long inContact = pool(world, leader).stream()
                    .filter(each -> each.isLeader() && each.isMemberOf(leader.disk.clusterId))
                    .count();
            world.check(reportsFork(leader) || inContact < 2, "status does not report a fork");
        }
    }

    private static boolean reportsFork(SimulatedHost host) {
        return !host.status().otherHistory(host.process.view.responses()).isEmpty();
    }
}
