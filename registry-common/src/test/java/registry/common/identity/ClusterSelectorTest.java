package registry.common.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import registry.common.identity.ClusterSelector.Selection;
import registry.common.identity.ServerStatus.Phase;

/** Tests the selector with scripted server responses and a clock that advances in whole seconds. */
class ClusterSelectorTest {
    private static final List<Recovery> NONE = List.of();
    private static final List<Recovery> RECOVERY = List.of(new Recovery("old", "s1", "new"));

    private final ServerStatus own = server("s1", "old", Phase.ACTIVE, NONE, NONE);
    private final ServerStatus ownPeer = server("s2", "old", Phase.ACTIVE, NONE, NONE);
    private final ServerStatus suspended = server("s2", "old", Phase.SUSPENDED, NONE, NONE);
    private final ServerStatus dismissing = server("s2", "old", Phase.ACTIVE, NONE, RECOVERY);
    private final ServerStatus other = server("x1", "other", Phase.ACTIVE, NONE, NONE);
    private final ServerStatus successor = server("recovered", "new", Phase.ACTIVE, RECOVERY, NONE);

    private List<String> joinAddresses = List.of("servers.test");
    private ClusterSelector selector =
            new ClusterSelector(new Selection("old", joinAddresses, NONE, NONE), joinAddresses, 0);
    private Set<String> joinTargets = Set.of();
    private long seconds;

    private static ServerStatus server(
            String name, String cluster, Phase phase, List<Recovery> ancestry, List<Recovery> dismissed) {
        return new ServerStatus(
                "dc1",
                new ClusterNotes.Server(name, name, name, "10.0.0.1:8300"),
                phase,
                cluster,
                0,
                BootstrapVote.NONE,
                false,
                ServerStatus.Raft.NOT_RUNNING,
                new ClusterNotes(0, List.of(), ancestry, NONE, dismissed),
                new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, ServerStatus.ACL_DISABLED),
                List.of(),
                "");
    }

    private static MembershipView.Peer member(ServerStatus status) {
        return member(status, MembershipView.State.ALIVE);
    }

    private static MembershipView.Peer member(ServerStatus status, MembershipView.State state) {
        return new MembershipView.Peer(
                status.server().nodeId(),
                status.server().name(),
                "10.0.0.1",
                true,
                8300,
                state,
                new TreeMap<>(),
                new TreeMap<>(Map.of(MembershipView.CLUSTER_ID, status.clusterId())));
    }

    /** Simulates {@code duration} seconds in which only the given servers respond, and returns the selected cluster. */
    private String run(int duration, ServerStatus... responding) {
        var members = Arrays.stream(responding).map(ClusterSelectorTest::member).toList();
        for (int i = 0; i < duration; i++) {
            selector.update(
                    new ClusterSelector.View(members, joinAddresses, joinTargets, List.of(responding)),
                    TimeUnit.SECONDS.toNanos(++seconds));
        }
        return selector.clusterId().orElse("");
    }

    private void restart() {
        selector = new ClusterSelector(selector.selection(), joinAddresses, TimeUnit.SECONDS.toNanos(seconds));
    }

    @Test
    void newAgentUsesTheClusterAtItsJoinAddress() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        assertThat(run(60, own, ownPeer, other))
                .as("no join address leads to either")
                .isEmpty();
        joinTargets = Set.of("x1");
        assertThat(run(1, own, ownPeer, other)).isEqualTo("other");
    }

    @Test
    void newAgentPrefersTheLargerClusterIfJoinAddressesLeadToBoth() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        joinTargets = Set.of("x1", "s1");
        assertThat(run(1, other, own, ownPeer)).isEqualTo("old");
    }

    @Test
    void newAgentDoesNotUseClusterThatIsKnownOnlyFromGossip() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        selector.update(new ClusterSelector.View(List.of(member(other)), joinAddresses, Set.of("x1"), List.of()), 0);
        assertThat(selector.selection().clusterId()).isEmpty();
    }

    /** The agent also polls the addresses of failed members, at which an unrelated server may now run. */
    @Test
    void newAgentDoesNotUseClusterOutsideItsGossipPool() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        for (ServerStatus failed : List.of(own, other)) {
            var members = List.of(member(failed, MembershipView.State.FAILED));
            selector.update(new ClusterSelector.View(members, joinAddresses, Set.of(), List.of(other)), 0);
            assertThat(selector.clusterId()).isEmpty();
        }
        assertThat(run(1, other)).isEqualTo("other");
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
    void staysWhileItsServersRespondAlthoughItsHostNameLeadsElsewhere() {
        joinTargets = Set.of("x1");
        assertThat(run(600, own, other)).isEqualTo("old");
        restart();
        assertThat(run(600, own, other)).isEqualTo("old");
        assertThat(run(15, other)).isEqualTo("other");
    }

    @Test
    void usesNoClusterUntilChangedJoinAddressesHaveResponded() {
        joinAddresses = List.of("10.0.0.9");
        joinTargets = Set.of("x1");
        restart();
        assertThat(run(4, own, other)).isEmpty();
        assertThat(run(1, own, other)).isEqualTo("other");
    }

    @Test
    void keepsItsClusterIfThatIsAmongTheChangedJoinAddresses() {
        joinAddresses = List.of("10.0.0.1", "10.0.0.9");
        joinTargets = Set.of("x1", "s1");
        restart();
        assertThat(run(1, own, other)).isEqualTo("old");
        joinTargets = Set.of("x1");
        assertThat(run(600, own, other)).isEqualTo("old");
    }

    @Test
    void followsSuccessorAndGoesBackOnlyIfTheRecoveryIsDismissed() {
        joinTargets = Set.of("s2");
        assertThat(run(60, ownPeer, successor))
                .as("an old server still responds")
                .isEqualTo("old");
        assertThat(run(1, suspended, successor)).isEqualTo("new");
        restart();
        assertThat(run(600, ownPeer)).isEqualTo("new");
        assertThat(run(1, dismissing)).isEqualTo("old");
    }

    @Test
    void doesNotFollowDismissedRecovery() {
        run(2, dismissing, successor);
        restart();
        assertThat(run(600, successor)).isEqualTo("old");
    }

    @Test
    void changedJoinAddressesMoveAgentOnlyFiveSecondsAfterItsFirstLookup() {
        joinAddresses = List.of("other.test", "exec=list");
        joinTargets = Set.of("x1");
        restart();
        run(4, own, other);
        selector.postponeDiscovery(TimeUnit.SECONDS.toNanos(seconds));
        assertThat(run(4, own, other)).isEmpty();
        assertThat(run(1, own, other)).isEqualTo("other");
    }

    @Test
    void newAgentSelectsOnlyVisibleClusterFiveSecondsAfterItsFirstLookup() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        selector.postponeDiscovery(0);
        assertThat(run(4, other)).isEmpty();
        assertThat(run(1, other)).isEqualTo("other");
    }

    @Test
    void newAgentSelectsClusterAtJoinAddressDuringItsFirstLookup() {
        selector = new ClusterSelector(Selection.NONE, joinAddresses, 0);
        selector.postponeDiscovery(0);
        joinTargets = Set.of("x1");
        assertThat(run(1, other)).isEqualTo("other");
    }

    @Test
    void leavesSilentServersOnlyFiveSecondsAfterItsFirstLookup() {
        joinTargets = Set.of("x1");
        run(14, other);
        selector.postponeDiscovery(TimeUnit.SECONDS.toNanos(seconds));
        assertThat(run(4, other)).isEqualTo("old");
        assertThat(run(1, other)).isEqualTo("other");
    }
}
