package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ServerStatus;
import registry.server.identity.Bootstrap.Participant;

class BootstrapTest {
    private static final BootstrapVote ABC = new BootstrapVote("c1", List.of("a", "b", "c"));
    private static final BootstrapVote BCD = new BootstrapVote("c2", List.of("b", "c", "d"));

    private static Participant fresh(String id, int expect) {
        return new Participant(id, "", expect, BootstrapVote.NONE);
    }

    private static Participant voted(String id, BootstrapVote bootstrapVote) {
        return new Participant(id, "", 3, bootstrapVote);
    }

    private static Participant running(String id, BootstrapVote bootstrapVote) {
        return new Participant(id, bootstrapVote.clusterId(), 3, bootstrapVote);
    }

    private static Action next(Participant self, Participant... others) {
        return Bootstrap.next(self, List.of(others), true, () -> "new");
    }

    @Test
    void lowestRaftIdProposesOnceExpectedServersArePresent() {
        assertThat(next(fresh("a", 3), fresh("b", 3))).matches(action -> waits(action, false));
        assertThat(next(fresh("a", 3), fresh("c", 3), fresh("b", 3)))
                .isEqualTo(new Action.Vote(new BootstrapVote("new", List.of("a", "b", "c"))));
        assertThat(next(fresh("b", 3), fresh("c", 3), fresh("a", 3)))
                .matches(action -> waits(action, false));
    }

    @Test
    void namesMissingSettingOnlyIfAnotherServerLacksIt() {
        String advice = ServerStatus.CONNECTION_ADVICE;
        assertThat(next(fresh("a", 3), fresh("b", 0), fresh("c", 0)))
                .isEqualTo(
                        new Action.Wait(
                                "found 1 of 3 expected servers, not counting 2 without "
                                        + "bootstrap_expect. If this is a new cluster, restart "
                                        + "each such server with bootstrap_expect = 3. "
                                        + advice,
                                false));
        assertThat(next(fresh("a", 3), fresh("b", 3)))
                .isEqualTo(new Action.Wait("found 2 of 3 expected servers. " + advice, false));
    }

    @Test
    void bootstrapsWithoutServerThatLacksSetting() {
        assertThat(next(fresh("b", 3), fresh("a", 0), fresh("c", 3), fresh("d", 3)))
                .isEqualTo(new Action.Vote(new BootstrapVote("new", List.of("b", "c", "d"))));
    }

    @Test
    void adoptsProposalOnlyIfListedAsInitialVoter() {
        assertThat(next(fresh("b", 3), voted("a", ABC), fresh("c", 3)))
                .isEqualTo(new Action.Vote(ABC));
        assertThat(next(fresh("d", 3), voted("a", ABC), fresh("c", 3)))
                .matches(action -> waits(action, false));
    }

    @Test
    void startsRaftWhenVoteIsUnanimousOrClusterIsRunning() {
        assertThat(next(voted("a", ABC), voted("b", ABC), fresh("c", 3)))
                .matches(action -> waits(action, false));
        assertThat(next(voted("a", ABC), voted("b", ABC), voted("c", ABC)))
                .isInstanceOf(Action.StartRaft.class);
        assertThat(next(voted("a", ABC), running("c", ABC))).isInstanceOf(Action.StartRaft.class);
    }

    @Test
    void singleServerPrefersJoiningExistingCluster() {
        assertThat(next(fresh("x", 1), running("a", ABC))).isEqualTo(new Action.Join("c1"));
        assertThat(next(fresh("x", 1)))
                .isEqualTo(new Action.Vote(new BootstrapVote("new", List.of("x"))));
        assertThat(Bootstrap.next(fresh("x", 1), List.of(), false, () -> "new"))
                .matches(action -> waits(action, false));
    }

    @Test
    void reportsConflictingVotesUntilClusterExists() {
        assertThat(next(voted("a", ABC), voted("b", BCD))).matches(action -> waits(action, true));
        assertThat(next(fresh("c", 3), voted("a", ABC), voted("b", BCD)))
                .matches(action -> waits(action, true));
        assertThat(next(voted("a", ABC), running("b", BCD), running("c", BCD)))
                .isEqualTo(new Action.Join("c2"));
    }

    @Test
    void reportsConflictForMismatchedExpectOrMultipleClusters() {
        assertThat(next(fresh("a", 3), fresh("b", 5), fresh("c", 3)))
                .matches(action -> waits(action, true));
        assertThat(next(fresh("x", 3), running("a", ABC), running("d", BCD)))
                .matches(action -> waits(action, true));
        assertThat(next(fresh("x", 0))).matches(action -> waits(action, false));
    }

    /** Runs the protocol in random order, with each server seeing a random subset of the others. */
    @Test
    void neverBootstrapsTwoClustersWithPartialViews() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        int bootstrapped = 0;
        for (int run = 0; run < 3_000; run++) {
            List<Participant> servers = new ArrayList<>();
            for (int i = 0; i < 3 + random.nextInt(4); i++) {
                servers.add(fresh("s" + i, 3));
            }
            for (int step = 0; step < 80; step++) {
                int index = random.nextInt(servers.size());
                List<Participant> seen = seenBy(index, servers, random);
                Participant self = servers.get(index);
                if (self.clusterId().isEmpty()) {
                    servers.set(index, after(self, seen, "c" + run + "-" + step));
                }
            }
            Set<String> clusters = new HashSet<>();
            servers.forEach(server -> clusters.add(server.clusterId()));
            clusters.remove("");
            assertThat(clusters).as("seed %d, run %d", seed, run).hasSizeLessThanOrEqualTo(1);
            bootstrapped += clusters.size();
        }
        assertThat(bootstrapped).as("seed %d", seed).isGreaterThan(300);
    }

    private static List<Participant> seenBy(int index, List<Participant> servers, Random random) {
        List<Participant> seen = new ArrayList<>(servers);
        seen.remove(index);
        Collections.shuffle(seen, random);
        return seen.subList(0, seen.size() - random.nextInt(Math.min(3, seen.size())));
    }

    private static Participant after(Participant self, List<Participant> seen, String id) {
        return switch (Bootstrap.next(self, seen, true, () -> id)) {
            case Action.Vote next -> voted(self.raftId(), next.vote());
            case Action.StartRaft start -> running(self.raftId(), self.vote());
            case Action.Join join ->
                    new Participant(self.raftId(), join.clusterId(), 3, BootstrapVote.NONE);
            default -> self;
        };
    }

    private static boolean waits(Action action, boolean forOperator) {
        return action instanceof Action.Wait wait && wait.needsOperator() == forOperator;
    }
}
