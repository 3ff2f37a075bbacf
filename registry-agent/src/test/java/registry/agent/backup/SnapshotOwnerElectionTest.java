package registry.agent.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.State;

/** Tests the selection of the one server that saves snapshots. */
class SnapshotOwnerElectionTest {
    private static MembershipView.Peer peer(String name, State state, boolean saves) {
        return peer(name, state, saves, /* hasCommand= */ false);
    }

    private static MembershipView.Peer peer(String name, State state, boolean saves, boolean hasCommand) {
        SortedMap<String, String> tags = new TreeMap<>();
        if (saves) {
            SnapshotOwnerElection.addCandidateTag(tags, hasCommand);
        }
        return new MembershipView.Peer("", name, "10.0.0.1", true, 8300, state, tags, new TreeMap<>());
    }

    @Test
    void selectsFirstLiveCandidateByName() {
        var all = List.of(
                peer("a", State.ALIVE, false),
                peer("b", State.FAILED, true),
                peer("d", State.ALIVE, true),
                peer("c", State.ALIVE, true));
        assertThat(all)
                .filteredOn(peer -> SnapshotOwnerElection.isOwner(all, peer.name()))
                .extracting(MembershipView.Peer::name)
                .containsExactly("c");
        assertThat(SnapshotOwnerElection.isOwner(List.of(), "c")).isFalse();
    }

    @Test
    void prefersCandidateWithCommandWhileOneIsAlive() {
        var all = List.of(
                peer("a", State.ALIVE, true),
                peer("b", State.FAILED, true, /* hasCommand= */ true),
                peer("d", State.ALIVE, true, /* hasCommand= */ true),
                peer("c", State.ALIVE, true, /* hasCommand= */ true));
        assertThat(all)
                .filteredOn(peer -> SnapshotOwnerElection.isOwner(all, peer.name()))
                .extracting(MembershipView.Peer::name)
                .containsExactly("c");
        assertThat(SnapshotOwnerElection.isOwner(all.subList(0, 2), "a")).isTrue();
    }
}
