package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.identity.BootstrapVote;
import registry.server.identity.Bootstrap.Participant;

/**
 * Visits every state that {@link Bootstrap#next} can reach, for every order of the cluster IDs.
 *
 * <p>In each step, one server acts or restarts. It sees each other server either not at all, or in any status that this
 * server has ever published. A restart keeps the vote, but forgets that Raft has started, as happens before the first
 * log entry. Two properties must hold in every state:
 *
 * <ul>
 *   <li><b>Safety.</b> Every voter of a cluster that has ever started still holds the vote for it. Two votes that share
 *       a voter therefore never both succeed.
 *   <li><b>Progress.</b> Until all servers are in one cluster, some server can act on a complete and current view, even
 *       if {@code bootstrap_expect} is raised to the number of servers. No server casts a vote twice, so these actions
 *       end.
 * </ul>
 */
class BootstrapExplorationTest {
    /** The canonical instance of each status, which lets {@link View} avoid hashing records. */
    private static final Map<Participant, Participant> STATUSES = new ConcurrentHashMap<>();

    @ParameterizedTest
    @CsvSource({"3, 2", "3, 3", "4, 3", "5, 5"})
    void exactlyOneClusterForms(int servers, int expect) {
        assertThat(explore(servers, expect)).isEqualTo(1);
    }

    @Tag("verify")
    @ParameterizedTest
    @CsvSource({"5, 3", "5, 4"})
    void exactlyOneClusterFormsAmongFiveServers(int servers, int expect) {
        assertThat(explore(servers, expect)).isEqualTo(1);
    }

    @Tag("verify")
    @Test
    void disjointVotersCanFormTwoClustersIfExpectIsNoMajority() {
        assertThat(explore(4, 2)).isEqualTo(2);
    }

    /**
     * A server in one state of the exploration.
     *
     * @param proposalId the cluster ID that the server uses if it proposes
     * @param history the distinct statuses that it has published, oldest first
     */
    private record Host(String proposalId, Participant status, List<Participant> history) {
        boolean hasCluster() {
            return !status.clusterId().isEmpty();
        }

        Host with(String clusterId, BootstrapVote vote) {
            var created = new Participant(status.raftId(), clusterId, status.expect(), vote);
            Participant next = STATUSES.computeIfAbsent(created, _ -> created);
            return new Host(proposalId, next, history.contains(next) ? history : plus(history, next));
        }
    }

    /** A view of one server. Views form a tree that caches the actions, which many states share. */
    private static final class View {
        private final Host observer;
        private final List<Participant> visible;
        private final Action action;
        private final IdentityHashMap<Participant, View> extensions = new IdentityHashMap<>(2);

        View(Host observer, List<Participant> visible) {
            this.observer = observer;
            this.visible = visible;
            Action next = Bootstrap.next(observer.status(), visible, true, observer::proposalId);
            this.action = next instanceof Action.Wait ? Action.NONE : next;
        }

        /** Collects the actions for this view and its extensions by any of the given servers. */
        void collectActions(List<Host> others, Set<Action> actions) {
            if (!(action instanceof Action.None)) {
                actions.add(action);
            }
            for (int i = 0; i < others.size(); i++) {
                List<Host> rest = others.subList(i + 1, others.size());
                for (Participant status : others.get(i).history()) {
                    extensions
                            .computeIfAbsent(status, added -> new View(observer, plus(visible, added)))
                            .collectActions(rest, actions);
                }
            }
        }
    }

    /** Checks all reachable states, and returns the highest number of clusters in any of them. */
    private static int explore(int servers, int expect) {
        // A proposer has the lowest ID of its voters, so the last expect - 1 servers never propose.
        return permutations(servers - expect + 1).stream()
                .mapToInt(order -> explore(servers, expect, order))
                .max()
                .orElseThrow();
    }

    private static int explore(int servers, int expect, List<Integer> order) {
        Set<List<Host>> seen = new HashSet<>();
        seen.add(IntStream.range(0, servers)
                .mapToObj(i -> newHost(i, expect, order))
                .toList());
        Queue<List<Host>> pending = new ArrayDeque<>(seen);
        Map<Participant, View> emptyViews = new HashMap<>();
        int maxClusters = 0;
        while (!pending.isEmpty()) {
            List<Host> state = pending.remove();
            checkSafety(state);
            if (expect > servers / 2) {
                checkProgress(state, expect);
                checkProgress(state, servers);
            }
            maxClusters = Math.max(maxClusters, countClusters(state));
            for (Host host : state) {
                for (Host successor : successors(host, state, emptyViews)) {
                    List<Host> next = new ArrayList<>(state);
                    Collections.replaceAll(next, host, successor);
                    if (seen.add(next)) {
                        pending.add(next);
                    }
                }
            }
        }
        return maxClusters;
    }

    private static Host newHost(int index, int expect, List<Integer> order) {
        var status = new Participant("s" + index, "", expect, BootstrapVote.NONE);
        return new Host("c" + (index < order.size() ? order.get(index) : index), status, List.of(status));
    }

    private static List<Host> successors(Host host, List<Host> state, Map<Participant, View> emptyViews) {
        BootstrapVote vote = host.status().vote();
        if (host.hasCluster()) {
            // Only a restart is left, and it does not undo a join.
            return vote.isCast() ? List.of(host.with("", vote)) : List.of();
        }
        Set<Action> actions = new HashSet<>();
        emptyViews
                .computeIfAbsent(host.status(), _ -> new View(host, List.of()))
                .collectActions(others(host, state).toList(), actions);
        return actions.stream().map(action -> perform(host, action)).toList();
    }

    private static Host perform(Host host, Action action) {
        BootstrapVote held = host.status().vote();
        return switch (action) {
            case Action.Vote(var vote) -> {
                if (host.history().stream().anyMatch(status -> status.vote().equals(vote))) {
                    fail("%s casts %s again", host, vote);
                }
                yield host.with("", vote);
            }
            case Action.StartRaft _ -> host.with(held.clusterId(), held);
            case Action.Join(var clusterId) -> host.with(clusterId, BootstrapVote.NONE);
            default -> throw new AssertionError("unexpected action: " + action);
        };
    }

    private static void checkSafety(List<Host> state) {
        for (BootstrapVote vote :
                statusesWithCluster(state).map(Participant::vote).toList()) {
            for (Host host : state) {
                if (vote.initialVoters().contains(host.status().raftId())
                        && !host.status().vote().equals(vote)) {
                    fail("%s has succeeded without %s: %s", vote, host.status().raftId(), state);
                }
            }
        }
    }

    private static void checkProgress(List<Host> state, int expect) {
        List<Host> waiting = state.stream().filter(host -> !host.hasCluster()).toList();
        if (!waiting.isEmpty() && waiting.stream().noneMatch(host -> canAct(host, state, expect))) {
            fail("deadlock: %s", state.stream().map(Host::status).toList());
        }
    }

    private static boolean canAct(Host host, List<Host> state, int expect) {
        List<Participant> view =
                others(host, state).map(other -> statusOf(other, expect)).toList();
        Action action = Bootstrap.next(statusOf(host, expect), view, true, host::proposalId);
        if (action instanceof Action.Join(var clusterId)) {
            // ClusterRules delays a join until the cluster has a leader.
            long runningVoters = view.stream()
                    .filter(other ->
                            other.clusterId().equals(clusterId) && other.vote().isCast())
                    .count();
            return runningVoters > host.status().expect() / 2;
        }
        return !(action instanceof Action.Wait);
    }

    private static Participant statusOf(Host host, int expect) {
        Participant status = host.status();
        return new Participant(status.raftId(), status.clusterId(), expect, status.vote());
    }

    private static int countClusters(List<Host> state) {
        return (int) statusesWithCluster(state)
                .map(Participant::clusterId)
                .distinct()
                .count();
    }

    private static Stream<Participant> statusesWithCluster(List<Host> state) {
        return state.stream()
                .flatMap(host -> host.history().stream())
                .filter(status -> !status.clusterId().isEmpty());
    }

    private static Stream<Host> others(Host host, List<Host> state) {
        return state.stream().filter(other -> !other.equals(host));
    }

    private static List<List<Integer>> permutations(int size) {
        if (size == 0) {
            return List.of(List.of());
        }
        List<List<Integer>> result = new ArrayList<>();
        for (List<Integer> shorter : permutations(size - 1)) {
            for (int position = 0; position < size; position++) {
                List<Integer> longer = new ArrayList<>(shorter);
                longer.add(position, size - 1);
                result.add(longer);
            }
        }
        return result;
    }

    private static <T> List<T> plus(List<T> list, T element) {
        List<T> result = new ArrayList<>(list);
        result.add(element);
        return result;
    }
}
