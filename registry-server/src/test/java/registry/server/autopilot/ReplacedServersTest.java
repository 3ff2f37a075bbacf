package registry.server.autopilot;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;
import registry.server.raft.MemberChange;

/**
 * Replaces the servers of a three-server cluster in different orders, using simulated time. Verifies that a quorum
 * remains whenever a server is stopped.
 */
class ReplacedServersTest {
    private static final int FAILURE_DETECTION_SECONDS = 4;
    private static final int STARTUP_SECONDS = 2;
    private static final int PROMOTION_TIMEOUT_SECONDS = 60;

    private final Map<String, Integer> started = new TreeMap<>();
    private final Map<String, Integer> stopped = new TreeMap<>();
    private final Set<String> voters = new TreeSet<>(List.of("a", "b", "c"));
    private final Map<String, Integer> readySince = new TreeMap<>();
    private final Set<String> learners = new TreeSet<>();
    private String leader = "a";
    private int leaderSince;
    private int now;

    /** The server stabilization time, in seconds. */
    private int stabilization;

    private void start(String server) {
        started.put(server, now);
    }

    private void stop(String server) {
        stopped.put(server, now);
        assertThat(voters.stream().filter(voter -> !stopped.containsKey(voter)).count())
                .as("quorum after stopping %s at %s s: voters %s, stopped %s", server, now, voters, stopped)
                .isGreaterThan(voters.size() / 2);
    }

    private boolean isRunning(String server) {
        return !stopped.containsKey(server);
    }

    /**
     * Advances time by one second. If the leader has stopped, a new leader is elected. Otherwise, the leader applies up
     * to {@code maxChanges} planned membership changes.
     */
    private void tick(int maxChanges) {
        now++;
        if (!isRunning(leader)) {
            leader = voters.stream().filter(this::isRunning).findFirst().orElseThrow();
            leaderSince = now;
            readySince.clear();
            return;
        }
        learners.forEach(learner -> readySince.putIfAbsent(learner, now));
        changes().stream().limit(maxChanges).forEach(this::apply);
    }

    private List<MemberChange> changes() {
        Set<String> responsive = new HashSet<>();
        Map<String, Duration> sinceLastContact = new HashMap<>();
        for (String voter : voters) {
            if (isRunning(voter)) {
                responsive.add(voter);
            } else {
                int since = Math.max(leaderSince, stopped.get(voter));
                sinceLastContact.put(voter, Duration.ofSeconds(now - since));
            }
        }
        Map<String, Duration> ready = new HashMap<>();
        readySince.forEach((learner, since) -> ready.put(learner, Duration.ofSeconds(now - since)));
        ready.keySet().retainAll(learners);
        List<VoterChangePlanner.Candidate> members = new ArrayList<>();
        Set<String> all = new TreeSet<>(started.keySet());
        all.addAll(List.of("a", "b", "c"));
        for (String server : all) {
            if (now >= started.getOrDefault(server, -STARTUP_SECONDS) + STARTUP_SECONDS) {
                boolean failed = !isRunning(server) && now >= stopped.get(server) + FAILURE_DETECTION_SECONDS;
                members.add(new VoterChangePlanner.Candidate(server, server, failed ? State.FAILED : State.ALIVE));
            }
        }
        var config = AutopilotConfigs.withStabilization(Duration.ofSeconds(stabilization));
        return new VoterChangePlanner(
                        leader,
                        voters,
                        responsive,
                        Set.of(),
                        sinceLastContact,
                        learners,
                        ready,
                        config,
                        FailureTimeouts.DEFAULT)
                .next(members, String::equals);
    }

    private void apply(MemberChange change) {
        String server = change.raftId();
        switch (change) {
            case MemberChange.AddLearner add -> learners.add(server);
            case MemberChange.RemoveLearner remove -> learners.remove(server);
            case MemberChange.AddVoter add -> {
                learners.remove(server);
                voters.add(server);
            }
            case MemberChange.RemoveVoter remove -> {
                voters.remove(server);
                assertThat(voters).hasSizeGreaterThanOrEqualTo(3);
            }
        }
    }

    private void advance(int seconds) {
        for (int second = 0; second < seconds; second++) {
            tick(9);
        }
    }

    private void awaitPromotion(String... servers) {
        int deadline = now + PROMOTION_TIMEOUT_SECONDS;
        while (!voters.containsAll(List.of(servers))) {
            assertThat(now)
                    .as("voters %s should include %s", voters, List.of(servers))
                    .isLessThan(deadline);
            tick(9);
        }
    }

    private void awaitOnlyNewVoters() {
        int deadline = now + 15 + Math.max(10, stabilization);
        while (!voters.equals(Set.of("d", "e", "f"))) {
            assertThat(now).as("voters %s, stopped %s", voters, stopped).isLessThan(deadline);
            tick(9);
        }
    }

    /** Stops each old server as soon as its replacement is a voter, starting with the leader. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 5, 9, 10, 11, 30})
    void keepsQuorumWhenReplacingServersOneByOne(int stabilizationTime) {
        stabilization = stabilizationTime;
        for (String[] step : new String[][] {{"d", "a"}, {"e", "b"}, {"f", "c"}}) {
            start(step[0]);
            awaitPromotion(step[0]);
            stop(step[1]);
        }
        awaitOnlyNewVoters();
    }

    /**
     * In this test, the leader applies only the first change of each plan. The cluster must keep its quorum even though
     * the remaining changes are discarded.
     */
    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void keepsQuorumWhenOldServerStopsFirst(int stabilizationTime) {
        stabilization = stabilizationTime;
        for (String[] step : new String[][] {{"d", "a"}, {"e", "b"}, {"f", "c"}}) {
            stop(step[1]);
            start(step[0]);
            while (!voters.contains(step[0])) {
                tick(1);
            }
            while (voters.contains(step[1])) {
                tick(1);
            }
        }
        awaitOnlyNewVoters();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void keepsQuorumWhenReplacingTwoServersTogether(int stabilizationTime) {
        stabilization = stabilizationTime;
        start("d");
        start("e");
        awaitPromotion("d", "e");
        stop("a");
        stop("b");
        start("f");
        awaitPromotion("f");
        stop("c");
        advance(30);
        assertThat(voters).containsExactly("d", "e", "f");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void rebootedServerBecomesVoterAgain(int stabilizationTime) {
        stabilization = stabilizationTime;
        start("d");
        start("e");
        awaitPromotion("d", "e");
        for (String server : List.of("c", "b", "a")) {
            stop(server);
            advance(30);
            assertThat(voters).hasSize(4);
            stopped.remove(server);
            awaitPromotion(server);
            assertThat(voters).containsExactly("a", "b", "c", "d", "e");
        }
    }
}
