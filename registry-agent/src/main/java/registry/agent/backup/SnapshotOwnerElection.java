package registry.agent.backup;

import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.function.BooleanSupplier;
import registry.common.identity.MembershipView;
import registry.server.raft.Consensus;

/**
 * The rule that decides whether this server is the snapshot owner, meaning the server that saves the scheduled
 * snapshots. The candidates are this server and the live Raft voters that are configured to save snapshots, and the
 * candidate whose name sorts first is the owner. Candidates with a command take precedence, so that a server without
 * one does not stop the uploads. The owner therefore does not change with the Raft leader. During a network partition,
 * there may be more than one owner.
 */
public record SnapshotOwnerElection(MembershipView members, Consensus consensus, String self)
        implements BooleanSupplier {
    /** The gossip tag that marks a server as a candidate. */
    private static final String TAG = "snapshot_agent";

    /** The value of {@link #TAG} on a server with {@code snapshot_agent.command}. */
    private static final String WITH_COMMAND = "command";

    /** Adds the candidate tag to this server's gossip tags. */
    public static void addCandidateTag(SortedMap<String, String> tags, boolean hasCommand) {
        tags.put(TAG, hasCommand ? WITH_COMMAND : "1");
    }

    @Override
    public boolean getAsBoolean() {
        // Gossip also lists the servers of other clusters, and can be forged.
        List<String> voters = consensus.peers().stream()
                .filter(Consensus.Peer::voter)
                .map(Consensus.Peer::node)
                .toList();
        return isOwner(
                members.all().stream()
                        .filter(peer -> peer.name().equals(self) || voters.contains(peer.name()))
                        .toList(),
                self);
    }

    static boolean isOwner(List<MembershipView.Peer> members, String self) {
        return members.stream()
                .filter(peer -> peer.state() == MembershipView.State.ALIVE)
                .filter(peer -> peer.server() && peer.tags().containsKey(TAG))
                .min(Comparator.comparing((MembershipView.Peer peer) ->
                                !WITH_COMMAND.equals(peer.tags().get(TAG)))
                        .thenComparing(MembershipView.Peer::name))
                .map(MembershipView.Peer::name)
                .filter(self::equals)
                .isPresent();
    }
}
