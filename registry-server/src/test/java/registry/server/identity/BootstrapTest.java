package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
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
        assertThat(next(fresh("b", 3), fresh("c", 3), fresh("a", 3))).matches(action -> waits(action, false));
    }

    @Test
    void namesMissingSettingOnlyIfAnotherServerLacksIt() {
        String advice = ServerStatus.CONNECTION_ADVICE;
        assertThat(next(fresh("a", 3), fresh("b", 0), fresh("c", 0)))
                .isEqualTo(new Action.Wait(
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
        assertThat(next(fresh("b", 3), voted("a", ABC), fresh("c", 3))).isEqualTo(new Action.Vote(ABC));
        assertThat(next(fresh("d", 3), voted("a", ABC), fresh("c", 3))).matches(action -> waits(action, false));
    }

    @Test
    void startsRaftWhenVoteIsUnanimousOrClusterIsRunning() {
        assertThat(next(voted("a", ABC), voted("b", ABC), fresh("c", 3))).matches(action -> waits(action, false));
        assertThat(next(voted("a", ABC), voted("b", ABC), voted("c", ABC))).isInstanceOf(Action.StartRaft.class);
        assertThat(next(voted("a", ABC), running("c", ABC))).isInstanceOf(Action.StartRaft.class);
    }

    @Test
    void singleServerPrefersJoiningExistingCluster() {
        assertThat(next(fresh("x", 1), running("a", ABC))).isEqualTo(new Action.Join("c1"));
        assertThat(next(fresh("x", 1))).isEqualTo(new Action.Vote(new BootstrapVote("new", List.of("x"))));
        assertThat(Bootstrap.next(fresh("x", 1), List.of(), false, () -> "new"))
                .matches(action -> waits(action, false));
    }

    @Test
    void castsLowestVisibleVoteThatNamesIt() {
        assertThat(next(fresh("c", 3), voted("b", BCD), voted("a", ABC))).isEqualTo(new Action.Vote(ABC));
        assertThat(next(fresh("d", 3), voted("b", BCD), voted("a", ABC))).isEqualTo(new Action.Vote(BCD));
    }

    @Test
    void abandonsVoteForLowerOneOnlyIfOneOfItsVotersHasCastALowerVote() {
        assertThat(next(voted("b", BCD), voted("c", ABC))).isEqualTo(new Action.Vote(ABC));
        assertThat(next(voted("b", BCD), voted("a", ABC))).matches(action -> waits(action, false));
        assertThat(next(voted("c", ABC), voted("b", BCD))).matches(action -> waits(action, false));
        assertThat(next(voted("d", BCD), voted("c", ABC))).matches(action -> waits(action, false));
    }

    @Test
    void abandonsVoteForExistingClusterOnlyIfVoteIsDead() {
        assertThat(next(voted("a", ABC), running("b", BCD))).isEqualTo(new Action.Join("c2"));
        assertThat(next(voted("a", ABC), voted("b", BCD), running("d", BCD))).matches(action -> waits(action, false));
    }

    @Test
    void castsNoLowerVoteWhileClustersExist() {
        Participant x = running("x", new BootstrapVote("c3", List.of("x")));
        Participant y = running("y", new BootstrapVote("c4", List.of("y")));

        assertThat(next(voted("b", BCD), voted("c", ABC), x)).isEqualTo(new Action.Join("c3"));
        assertThat(next(voted("b", BCD), voted("c", ABC), x, y)).matches(action -> waits(action, true));
    }

    @Test
    void reportsConflictForMismatchedExpectOrMultipleClusters() {
        assertThat(next(fresh("a", 3), fresh("b", 5), fresh("c", 3))).matches(action -> waits(action, true));
        assertThat(next(fresh("x", 3), running("a", ABC), running("d", BCD))).matches(action -> waits(action, true));
        assertThat(next(fresh("x", 0))).matches(action -> waits(action, false));
    }

    private static boolean waits(Action action, boolean forOperator) {
        return action instanceof Action.Wait wait && wait.needsOperator() == forOperator;
    }
}
