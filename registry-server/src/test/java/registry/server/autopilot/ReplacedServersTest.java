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
import registry.api.AutopilotConfig;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.State;
import registry.server.autopilot.ServerMetadata.BootstrapVote;
import registry.server.raft.MemberChange;

/**
 * Replaces all three servers of a cluster in simulated time, and verifies that a quorum exists
 * after every step in each order.
 */
class ReplacedServersTest {
    private static final int GOSSIP_NOTICES = 4;
    private static final int START = 2;
    private static final int PATIENCE = 60;

    private final Map<String, Integer> started = new TreeMap<>();
    private final Map<String, Integer> ended = new TreeMap<>();
    private final Set<String> voters = new TreeSet<>(List.of("a", "b", "c"));
    private final Map<String, Integer> readySince = new TreeMap<>();
    private final Set<String> learners = new TreeSet<>();
    private String leader = "a";
    private int leadsSince;
    private int now;

    /** The server stabilization time, in seconds. */
    private int stabilization;

    private void start(String server) {
        started.put(server, now);
    }

    private void end(String server) {
        ended.put(server, now);
        assertThat(voters.stream().filter(voter -> !ended.containsKey(voter)).count())
                .as(
                        "quorum after stopping %s at %s s: voters %s, stopped %s",
                        server, now, voters, ended)
                .isGreaterThan(voters.size() / 2);
    }

    private boolean lives(String server) {
        return !ended.containsKey(server);
    }

    /**
     * Advances time by one second, in which the leader applies up to {@code maxChanges} planned
     * changes.
     */
    private void tick(int most) {
        now++;
        if (!lives(leader)) {
            leader = voters.stream().filter(this::lives).findFirst().orElseThrow();
            leadsSince = now;
            readySince.clear();
            return;
        }
        learners.forEach(learner -> readySince.putIfAbsent(learner, now));
        changes().stream().limit(most).forEach(this::make);
    }

    private List<MemberChange> changes() {
        Set<String> answering = new HashSet<>();
        Map<String, Duration> silent = new HashMap<>();
        for (String voter : voters) {
            if (lives(voter)) {
                answering.add(voter);
            } else {
                int since = Math.max(leadsSince, ended.get(voter));
                silent.put(voter, Duration.ofSeconds(now - since));
            }
        }
        Map<String, Duration> ready = new HashMap<>();
        readySince.forEach((learner, since) -> ready.put(learner, Duration.ofSeconds(now - since)));
        ready.keySet().retainAll(learners);
        List<VoterChangePlanner.Candidate> members = new ArrayList<>();
        Set<String> all = new TreeSet<>(started.keySet());
        all.addAll(List.of("a", "b", "c"));
        for (String server : all) {
            if (now >= started.getOrDefault(server, -START) + START) {
                boolean failed = !lives(server) && now >= ended.get(server) + GOSSIP_NOTICES;
                members.add(member(server, failed ? State.FAILED : State.ALIVE));
            }
        }
        var config =
                AutopilotConfig.DEFAULT.withServerStabilizationTime(
                        Duration.ofSeconds(stabilization));
        return new VoterChangePlanner(
                        leader,
                        voters,
                        answering,
                        Set.of(),
                        silent,
                        learners,
                        ready,
                        config,
                        Duration.ofHours(72))
                .next(members, "one", String::equals);
    }

    private static VoterChangePlanner.Candidate member(String name, State state) {
        return new VoterChangePlanner.Candidate(
                new MembershipView.Peer(
                        name,
                        name,
                        "127.0.0.1",
                        true,
                        8300,
                        state,
                        new TreeMap<>(),
                        new TreeMap<>()),
                new ServerMetadata(name, "one", 3, BootstrapVote.NONE));
    }

    private void make(MemberChange change) {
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

    private void pass(int seconds) {
        for (int second = 0; second < seconds; second++) {
            tick(9);
        }
    }

    private void awaitVote(String... servers) {
        int end = now + PATIENCE;
        while (!voters.containsAll(List.of(servers))) {
            assertThat(now)
                    .as("voters %s should include %s", voters, List.of(servers))
                    .isLessThan(end);
            tick(9);
        }
    }

    private void awaitNewOnesAlone() {
        int end = now + 15 + Math.max(10, stabilization);
        while (!voters.equals(Set.of("d", "e", "f"))) {
            assertThat(now).as("voters %s, stopped %s", voters, ended).isLessThan(end);
            tick(9);
        }
    }

    /** Stops each old server as soon as its replacement is a voter, starting with the leader. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 5, 9, 10, 11, 30})
    void oneAfterTheOther(int stabilizationTime) {
        stabilization = stabilizationTime;
        for (String[] step : new String[][] {{"d", "a"}, {"e", "b"}, {"f", "c"}}) {
            start(step[0]);
            awaitVote(step[0]);
            end(step[1]);
        }
        awaitNewOnesAlone();
    }

    /** The leader applies only one change per second, so it may discard the rest of a plan. */
    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void theOldOneEndsBeforeTheNewOneVotes(int stabilizationTime) {
        stabilization = stabilizationTime;
        for (String[] step : new String[][] {{"d", "a"}, {"e", "b"}, {"f", "c"}}) {
            end(step[1]);
            start(step[0]);
            while (!voters.contains(step[0])) {
                tick(1);
            }
            while (voters.contains(step[1])) {
                tick(1);
            }
        }
        awaitNewOnesAlone();
    }

    /**
     * With five voters, dead ones are not removed without a replacement, because they may return
     * and be needed for a quorum.
     */
    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void twoAtOnce(int stabilizationTime) {
        stabilization = stabilizationTime;
        start("d");
        start("e");
        awaitVote("d", "e");
        end("a");
        end("b");
        start("f");
        awaitVote("f");
        end("c");
        pass(30);
        assertThat(voters).hasSize(5).contains("c", "d", "e", "f");
    }

    /** A server that is briefly down is not removed, even though newer voters exist. */
    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void aRebootCostsNoVote(int stabilizationTime) {
        stabilization = stabilizationTime;
        start("d");
        start("e");
        awaitVote("d", "e");
        for (String server : List.of("c", "b", "a")) {
            end(server);
            pass(30);
            ended.remove(server);
            tick(9);
            assertThat(voters).containsExactly("a", "b", "c", "d", "e");
        }
    }
}
