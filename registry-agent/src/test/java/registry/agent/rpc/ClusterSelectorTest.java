package registry.agent.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import registry.agent.rpc.ClusterSelector.Selection;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.Predecessor;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller.Response;

/** Tests the selector with scripted server responses and a clock that advances in whole seconds. */
class ClusterSelectorTest {
    private final ServerIdentity own = server("s1", "old");
    private final ServerIdentity ownPeer = server("s2", "old");
    private final ServerIdentity other = server("x1", "other");
    private final ServerIdentity successor =
            server("recovered", "new", new Predecessor("old", "s1"));

    private ClusterSelector selector = new ClusterSelector(new Selection("old", List.of()), 0);
    private Set<String> joinTargets = Set.of();
    private long seconds;

    private static ServerIdentity server(String name, String cluster, Predecessor... predecessors) {
        var facts = new TreeMap<>(Map.of("raft_id", name, MembershipView.CLUSTER_ID, cluster));
        return new ServerIdentity(
                "dc1",
                name,
                name,
                "10.0.0.1:8300",
                facts,
                List.of(predecessors),
                true,
                List.of("s1", "s2"));
    }

    private static MembershipView.Peer member(ServerIdentity server) {
        return new MembershipView.Peer(
                server.nodeId(),
                server.name(),
                "10.0.0.1",
                true,
                8300,
                MembershipView.State.ALIVE,
                new TreeMap<>(),
                server.facts());
    }

    /**
     * Simulates {@code duration} seconds in which only the given servers respond, and returns the
     * selected cluster.
     */
    private String run(int duration, ServerIdentity... responding) {
        for (int i = 0; i < duration; i++) {
            long now = TimeUnit.SECONDS.toNanos(++seconds);
            selector.update(
                    Arrays.stream(responding).map(ClusterSelectorTest::member).toList(),
                    joinTargets,
                    Arrays.stream(responding).map(server -> new Response(server, now)).toList(),
                    now);
        }
        return selector.selection().clusterId();
    }

    private void restart() {
        selector = new ClusterSelector(selector.selection(), TimeUnit.SECONDS.toNanos(seconds));
    }

    @Test
    void newAgentUsesTheClusterAtItsJoinAddress() {
        selector = new ClusterSelector(Selection.NONE, 0);
        assertThat(run(60, own, ownPeer, other)).as("no join address leads to either").isEmpty();
        joinTargets = Set.of("x1");
        assertThat(run(1, own, ownPeer, other)).isEqualTo("other");
    }

    @Test
    void newAgentPrefersTheLargerClusterIfJoinAddressesLeadToBoth() {
        selector = new ClusterSelector(Selection.NONE, 0);
        joinTargets = Set.of("x1", "s1");
        assertThat(run(1, other, own, ownPeer)).isEqualTo("old");
    }

    @Test
    void newAgentDoesNotUseClusterThatIsKnownOnlyFromGossip() {
        selector = new ClusterSelector(Selection.NONE, 0);
        selector.update(List.of(member(other)), Set.of("x1"), List.of(), 0);
        assertThat(selector.selection().clusterId()).isEmpty();
    }

    @Test
    void adoptsClusterAtJoinAddressAfterFifteenSecondsOfSilence() {
        joinTargets = Set.of("x1");
        run(100, own);
        assertThat(run(14, other)).isEqualTo("old");
        assertThat(run(1, other)).isEqualTo("other");
    }

    @Test
    void doesNotAdoptClusterThatIsAtNoJoinAddress() {
        assertThat(run(600, other)).isEqualTo("old");
    }

    @Test
    void neverAdoptsClusterThatRespondedTogetherWithItsOwn() {
        joinTargets = Set.of("x1");
        run(2, own, other);
        restart();
        assertThat(run(600, other)).isEqualTo("old");
    }

    @Test
    void followsSuccessorAndDoesNotGoBack() {
        joinTargets = Set.of("s2");
        assertThat(run(60, ownPeer, successor)).as("an old server still responds").isEqualTo("old");
        assertThat(run(5, successor)).isEqualTo("new");
        restart();
        assertThat(run(600, ownPeer)).isEqualTo("new");
    }

    @Test
    void doesNotFollowRecoveryDrill() {
        joinTargets = Set.of("recovered");
        run(2, own, successor);
        assertThat(run(600, successor)).isEqualTo("old");
    }
}
