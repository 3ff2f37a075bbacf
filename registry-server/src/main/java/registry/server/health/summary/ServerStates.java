package registry.server.health.summary;

import java.time.DateTimeException;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.HealthSummary.ServerState;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.server.raft.Consensus;

/** The states of the individual servers in the health summary. */
final class ServerStates {
    private ServerStates() {}

    static List<ServerState> of(
            List<Consensus.Peer> peers, Servers voters, List<MembershipView.Peer> members, Authorizer caller) {
        return peers.stream()
                .filter(peer -> !peer.node().isEmpty())
                .filter(peer -> caller.allows(Permission.read(Resource.NODE, peer.node())))
                .sorted(Comparator.comparing(Consensus.Peer::node))
                .map(peer -> of(peer, voters, members))
                .toList();
    }

    private static ServerState of(Consensus.Peer peer, Servers voters, List<MembershipView.Peer> members) {
        Map<String, String> metadata = members.stream()
                .filter(member -> member.id().equals(peer.id()) && member.name().equals(peer.node()))
                .findFirst()
                .<Map<String, String>>map(MembershipView.Peer::metadata)
                .orElse(Map.of());
        Servers.Absent absent = voters.unavailable().get(peer.node());
        return new ServerState(
                peer.node(),
                peer.leader() && voters.hasLeader(),
                absent == null
                        ? ""
                        : "Server %s is %s".formatted(peer.node(), ServerProblems.condition(absent.reason())),
                lastSnapshot(metadata),
                metadata.containsKey(MembershipView.SNAPSHOTS_FAILING));
    }

    private static @Nullable Instant lastSnapshot(Map<String, String> metadata) {
        String time = metadata.get(MembershipView.LAST_SNAPSHOT);
        try {
            return time == null ? null : Instant.parse(time);
        } catch (DateTimeException forged) {
            return null;
        }
    }
}
