package registry.server.autopilot;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import registry.server.autopilot.Bootstrap.Step;
import registry.server.autopilot.ServerMetadata.BootstrapVote;

class BootstrapTest {
    private static final BootstrapVote ABC = new BootstrapVote("c1", List.of("a", "b", "c"));
    private static final BootstrapVote BCD = new BootstrapVote("c2", List.of("b", "c", "d"));

    private static ServerMetadata fresh(String id, int expect) {
        return new ServerMetadata(id, "", expect, BootstrapVote.NONE);
    }

    private static ServerMetadata voted(String id, BootstrapVote bootstrapVote) {
        return new ServerMetadata(id, "", 3, bootstrapVote);
    }

    private static ServerMetadata running(String id, BootstrapVote bootstrapVote) {
        return new ServerMetadata(id, bootstrapVote.clusterId(), 3, bootstrapVote);
    }

    private static Step next(ServerMetadata self, ServerMetadata... others) {
        return Bootstrap.next(self, List.of(others), true, () -> "new");
    }

    @Test
    void lowestRaftIdProposesOnceExpectedServersArePresent() {
        assertThat(next(fresh("a", 3), fresh("b", 3))).isInstanceOf(Step.Wait.class);
        assertThat(next(fresh("a", 3), fresh("c", 3), fresh("b", 3)))
                .isEqualTo(new Step.Vote(new BootstrapVote("new", List.of("a", "b", "c"))));
        assertThat(next(fresh("b", 3), fresh("c", 3), fresh("a", 3))).isInstanceOf(Step.Wait.class);
    }

    @Test
    void adoptsProposalOnlyIfListedAsInitialVoter() {
        assertThat(next(fresh("b", 3), voted("a", ABC), fresh("c", 3)))
                .isEqualTo(new Step.Vote(ABC));
        assertThat(next(fresh("d", 3), voted("a", ABC), fresh("c", 3)))
                .isInstanceOf(Step.Wait.class);
    }

    @Test
    void startsRaftWhenVoteIsUnanimousOrClusterIsRunning() {
        assertThat(next(voted("a", ABC), voted("b", ABC), fresh("c", 3)))
                .isInstanceOf(Step.Wait.class);
        assertThat(next(voted("a", ABC), voted("b", ABC), voted("c", ABC)))
                .isInstanceOf(Step.StartRaft.class);
        assertThat(next(voted("a", ABC), running("c", ABC))).isInstanceOf(Step.StartRaft.class);
    }

    @Test
    void singleServerPrefersJoiningExistingCluster() {
        assertThat(next(fresh("x", 1), running("a", ABC))).isEqualTo(new Step.Join("c1"));
        assertThat(next(fresh("x", 1)))
                .isEqualTo(new Step.Vote(new BootstrapVote("new", List.of("x"))));
        assertThat(Bootstrap.next(fresh("x", 1), List.of(), false, () -> "new"))
                .isInstanceOf(Step.Wait.class);
    }

    @Test
    void reportsConflictingVotesUntilClusterExists() {
        assertThat(next(voted("a", ABC), voted("b", BCD))).isInstanceOf(Step.Conflict.class);
        assertThat(next(fresh("c", 3), voted("a", ABC), voted("b", BCD)))
                .isInstanceOf(Step.Conflict.class);
        assertThat(next(voted("a", ABC), running("b", BCD), running("c", BCD)))
                .isEqualTo(new Step.Join("c2"));
    }

    @Test
    void reportsConflictForMismatchedExpectOrMultipleClusters() {
        assertThat(next(fresh("a", 3), fresh("b", 5), fresh("c", 3)))
                .isInstanceOf(Step.Conflict.class);
        assertThat(next(fresh("x", 3), running("a", ABC), running("d", BCD)))
                .isInstanceOf(Step.Conflict.class);
        assertThat(next(fresh("x", 0))).isInstanceOf(Step.Wait.class);
    }

    /** Runs the protocol in random order, with each server seeing a random subset of the others. */
    @Test
    void neverBootstrapsTwoClustersWithPartialViews() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        int bootstrapped = 0;
        for (int run = 0; run < 3_000; run++) {
            List<ServerMetadata> servers = new ArrayList<>();
            for (int i = 0; i < 3 + random.nextInt(4); i++) {
                servers.add(fresh("s" + i, 3));
            }
            for (int step = 0; step < 80; step++) {
                int index = random.nextInt(servers.size());
                List<ServerMetadata> seen = seenBy(index, servers, random);
                ServerMetadata self = servers.get(index);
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

    private static List<ServerMetadata> seenBy(
            int index, List<ServerMetadata> servers, Random random) {
        List<ServerMetadata> seen = new ArrayList<>(servers);
        seen.remove(index);
        Collections.shuffle(seen, random);
        return seen.subList(0, seen.size() - random.nextInt(Math.min(3, seen.size())));
    }

    private static ServerMetadata after(ServerMetadata self, List<ServerMetadata> seen, String id) {
        return switch (Bootstrap.next(self, seen, true, () -> id)) {
            case Step.Vote next -> voted(self.raftId(), next.vote());
            case Step.StartRaft start -> running(self.raftId(), self.vote());
            case Step.Join join ->
                    new ServerMetadata(self.raftId(), join.clusterId(), 3, BootstrapVote.NONE);
            case Step.Wait wait -> self;
            case Step.Conflict conflict -> self;
        };
    }
}
