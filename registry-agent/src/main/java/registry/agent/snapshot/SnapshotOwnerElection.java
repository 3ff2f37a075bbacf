package registry.agent.snapshot;

import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.function.BooleanSupplier;
import registry.rpc.membership.MembershipView;

/**
 * Whose turn it is to save snapshots: of the servers that are configured to and alive, the first by
 * name. So they stay in one place, whoever leads. In a divided network there may be two.
 */
public record SnapshotOwnerElection(MembershipView members, String self)
        implements BooleanSupplier {
    /** By which members recognise such servers. */
    private static final String TAG = "snapshot_agent";

    /** Tells the others that this server takes part. */
    public static void announce(SortedMap<String, String> tags) {
        tags.put(TAG, "1");
    }

    @Override
    public boolean getAsBoolean() {
        return isFirst(members.all(), self);
    }

    static boolean isFirst(List<MembershipView.Peer> members, String self) {
        return members.stream()
                .filter(peer -> peer.state() == MembershipView.State.ALIVE)
                .filter(peer -> peer.server() && peer.tags().containsKey(TAG))
                .map(MembershipView.Peer::name)
                .min(Comparator.naturalOrder())
                .filter(self::equals)
                .isPresent();
    }
}
