package registry.server.autopilot;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import registry.api.AutopilotConfig;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;
import registry.server.raft.MemberChange;
import registry.server.raft.MemberChange.AddLearner;
import registry.server.raft.MemberChange.AddVoter;
import registry.server.raft.MemberChange.RemoveLearner;
import registry.server.raft.MemberChange.RemoveVoter;

class VoterChangePlannerTest {
    private static final Set<String> ABC = Set.of("a1", "b1", "c1");
    private static final Duration STABLE = AutopilotConfig.DEFAULT.serverStabilizationTime();
    private static final Duration LONG = Duration.ofHours(72);

    private static VoterChangePlanner.Candidate member(String raftId, State state) {
        return new VoterChangePlanner.Candidate(raftId, raftId.substring(0, 1), state);
    }

    private static List<MemberChange> next(VoterChangePlanner voters, VoterChangePlanner.Candidate... members) {
        return voters.next(Arrays.asList(members), (raftId, name) -> raftId.startsWith(name));
    }

    /** A builder for the planner's input, as seen by the leader "a1". */
    private static final class Group {
        private final Set<String> voters;
        private final Set<String> responsive;
        private final Map<String, Duration> sinceLastContact = new HashMap<>();
        private final Set<String> learners = new HashSet<>();
        private final Map<String, Duration> ready = new HashMap<>();
        private final Set<String> leavers = new HashSet<>();
        private AutopilotConfig autopilot = AutopilotConfig.DEFAULT;
        private FailureTimeouts timeouts = FailureTimeouts.DEFAULT;

        Group(Set<String> voters) {
            this.voters = voters;
            this.responsive = new HashSet<>(voters);
        }

        /** Marks a voter as not having responded to the leader for the given time. */
        Group unresponsive(String voter, Duration time) {
            responsive.remove(voter);
            sinceLastContact.put(voter, time);
            return this;
        }

        Group leaves(String voter) {
            leavers.add(voter);
            return this;
        }

        Group learner(String raftId) {
            learners.add(raftId);
            return this;
        }

        Group ready(String learner, Duration time) {
            ready.put(learner, time);
            return learner(learner);
        }

        Group autopilot(boolean cleanup, long minQuorum, Duration stabilization) {
            autopilot = AutopilotConfigs.of(cleanup, minQuorum, stabilization);
            return this;
        }

        VoterChangePlanner planner() {
            return new VoterChangePlanner(
                    "a1", voters, responsive, leavers, sinceLastContact, learners, ready, autopilot, timeouts);
        }

        /**
         * Returns the planned changes. Gossip reports the learners, the responsive voters and the voters listed in
         * {@code returned} as alive. It reports all other voters as failed.
         */
        List<MemberChange> next(String... returned) {
            List<VoterChangePlanner.Candidate> members = new ArrayList<>();
            for (String voter : voters) {
                boolean alive = responsive.contains(voter) || List.of(returned).contains(voter);
                members.add(member(voter, alive ? State.ALIVE : State.FAILED));
            }
            learners.forEach(learner -> members.add(member(learner, State.ALIVE)));
            return VoterChangePlannerTest.next(planner(), members.toArray(VoterChangePlanner.Candidate[]::new));
        }
    }

    private static Group group(String... voters) {
        return new Group(Set.of(voters));
    }

    private static final Duration SHORT = STABLE.minusMillis(1);

    @Test
    void addsNewServerAsLearnerAndPromotesItWhenStable() {
        var newServer = member("d1", State.ALIVE);
        assertThat(next(new Group(ABC).planner(), newServer)).containsExactly(new AddLearner("d1"));
        assertThat(new Group(ABC).learner("d1").next()).isEmpty();
        assertThat(new Group(ABC).ready("d1", SHORT).next()).isEmpty();
        assertThat(new Group(ABC).ready("d1", STABLE).next()).containsExactly(new AddVoter("d1"));
    }

    @Test
    void promotesImmediatelyWithZeroStabilizationTime() {
        Group group = new Group(ABC).autopilot(true, 0, Duration.ZERO);
        assertThat(group.ready("d1", Duration.ZERO).next()).containsExactly(new AddVoter("d1"));
    }

    @Test
    void promotedLearnerReplacesDeadVoter() {
        assertThat(new Group(ABC).unresponsive("c1", STABLE).ready("d1", STABLE).next())
                .containsExactly(new AddVoter("d1"), new RemoveVoter("c1"));
        assertThat(group("a1", "b1", "c1", "d1", "e1")
                        .unresponsive("e1", STABLE)
                        .ready("f1", STABLE)
                        .autopilot(true, 5, STABLE)
                        .next())
                .containsExactly(new AddVoter("f1"), new RemoveVoter("e1"));
    }

    @Test
    void replacementWaitsUntilVoterCanNoLongerBePaused() {
        Group group = new Group(ABC).ready("d1", STABLE);
        group.timeouts = new FailureTimeouts(Duration.ofSeconds(35));

        group.unresponsive("c1", Duration.ofMillis(39_999));
        assertThat(group.next("c1")).isEmpty();
        assertThat(group.next()).isEmpty();

        group.unresponsive("c1", Duration.ofSeconds(40));
        assertThat(group.next()).containsExactly(new AddVoter("d1"), new RemoveVoter("c1"));
    }

    /**
     * A voter that has only just stopped responding may be rebooting. The promotion of a learner must wait until it is
     * clear whether the learner should replace that voter.
     */
    @Test
    void delaysPromotionWhileVoterIsRecentlyUnresponsive() {
        Group rebooting = new Group(ABC).unresponsive("c1", SHORT).ready("d1", STABLE);
        assertThat(rebooting.next()).isEmpty();
        assertThat(rebooting.next("c1")).isEmpty();
        assertThat(new Group(ABC).ready("d1", STABLE).next()).containsExactly(new AddVoter("d1"));
        Group blocked = new Group(ABC).unresponsive("c1", STABLE).ready("d1", STABLE);
        assertThat(blocked.next("c1")).containsExactly(new AddVoter("d1"));
        Group noStabilization = new Group(ABC).autopilot(true, 0, Duration.ZERO);
        assertThat(noStabilization
                        .unresponsive("c1", Duration.ofSeconds(9))
                        .ready("d1", STABLE)
                        .next())
                .isEmpty();
    }

    /**
     * A voter counts as dead only if both gossip and Raft report it as unreachable. One report alone can be wrong, for
     * example if a single port is blocked.
     */
    @Test
    void keepsVoterThatIsAliveInGossipOrRaft() {
        Group four = group("a1", "b1", "c1", "d1").unresponsive("d1", LONG);
        assertThat(four.next("d1")).isEmpty();
        assertThat(next(group("a1", "b1", "c1", "d1").planner(), member("d1", State.FAILED)))
                .isEmpty();
    }

    @Test
    void removesDeadVoterIfThreeVotersRemain() {
        assertThat(group("a1", "b1", "c1", "d1").unresponsive("d1", STABLE).next())
                .containsExactly(new RemoveVoter("d1"));
        assertThat(group("a1", "b1", "c1", "d1").unresponsive("d1", SHORT).next())
                .isEmpty();
        assertThat(new Group(ABC).unresponsive("c1", STABLE).next()).isEmpty();
        assertThat(group("a1", "b1", "c1", "d1", "e1")
                        .unresponsive("e1", STABLE)
                        .next())
                .containsExactly(new RemoveVoter("e1"));
    }

    @Test
    void removesLongestDeadVoterFirst() {
        Group five = group("a1", "b1", "c1", "d1", "e1").unresponsive("d1", STABLE);
        assertThat(five.unresponsive("e1", LONG).next()).containsExactly(new RemoveVoter("e1"));
    }

    @Test
    void keepsDeadVoterWhenOnlyThreeVotersExist() {
        assertThat(new Group(ABC).unresponsive("c1", LONG).next()).isEmpty();
    }

    @Test
    void respectsMinQuorumAndDisabledCleanup() {
        Group four = group("a1", "b1", "c1", "d1").unresponsive("d1", LONG);
        assertThat(four.autopilot(true, 4, STABLE).next()).isEmpty();
        assertThat(four.autopilot(false, 0, STABLE).next()).isEmpty();
        assertThat(four.ready("e1", STABLE).next()).containsExactly(new AddVoter("e1"));
        assertThat(four.autopilot(true, 4, STABLE).next()).containsExactly(new AddVoter("e1"), new RemoveVoter("d1"));
    }

    @Test
    void wipedServerReplacesItsPreviousRaftId() {
        Group group = new Group(ABC).unresponsive("c1", Duration.ZERO).ready("c2", Duration.ZERO);
        assertThat(group.next()).containsExactly(new RemoveVoter("c1"), new AddVoter("c2"));
        Group noQuorum = group.unresponsive("b1", Duration.ZERO);
        assertThat(next(noQuorum.planner(), member("c2", State.ALIVE))).isEmpty();
    }

    /**
     * A new leader initially considers all voters responsive. This includes the previous Raft ID of a server whose disk
     * was wiped. The server must not be promoted under its new Raft ID until its previous Raft ID can be removed from
     * the voters.
     */
    @Test
    void doesNotPromoteWipedServerWhilePreviousRaftIdIsVoter() {
        var wiped = member("c2", State.ALIVE);
        assertThat(next(new Group(ABC).ready("c2", STABLE).planner(), wiped)).isEmpty();
        Group both = group("a1", "b1", "c1", "c2").unresponsive("c1", Duration.ZERO);
        assertThat(next(both.planner(), wiped)).containsExactly(new RemoveVoter("c1"));
        assertThat(next(group("a1", "b1", "c2").planner(), wiped)).isEmpty();
    }

    @Test
    void removesLeavingVoterButKeepsCrashedVoter() {
        assertThat(next(new Group(ABC).leaves("c1").planner(), member("c1", State.LEAVING)))
                .containsExactly(new RemoveVoter("c1"));
        assertThat(new Group(ABC).unresponsive("c1", SHORT).next()).isEmpty();
        assertThat(next(new Group(ABC).leaves("a1").planner(), member("a1", State.LEAVING)))
                .isEmpty();
    }

    /**
     * Gossip alone must not cause the removal of a voter that still responds, because any gossip member can falsely
     * report that another member has left.
     */
    @Test
    void keepsResponsiveVoterThatGossipReportsAsLeft() {
        for (State state : List.of(State.LEAVING, State.LEFT)) {
            var gone = member("c1", state);
            assertThat(next(new Group(ABC).planner(), gone)).isEmpty();
            assertThat(next(new Group(ABC).unresponsive("c1", Duration.ZERO).planner(), gone))
                    .containsExactly(new RemoveVoter("c1"));
        }
    }

    @Test
    void keepsVoterThatIsNeededForQuorum() {
        Group group = new Group(ABC).unresponsive("b1", LONG);
        assertThat(VoterChangePlanner.hasQuorumWithout("b1", ABC, group.responsive))
                .isTrue();
        assertThat(VoterChangePlanner.hasQuorumWithout("c1", ABC, group.responsive))
                .isFalse();
        assertThat(VoterChangePlanner.hasQuorumWithout("a1", Set.of("a1"), Set.of("a1")))
                .isFalse();
        assertThat(next(group.planner(), member("c1", State.LEFT), member("b1", State.ALIVE)))
                .isEmpty();
    }

    @Test
    void removesFailedOrUnknownLearner() {
        VoterChangePlanner group = group("a1").learner("d1").planner();
        assertThat(next(group, member("d1", State.FAILED))).containsExactly(new RemoveLearner("d1"));
        assertThat(next(group)).containsExactly(new RemoveLearner("d1"));
    }
}
