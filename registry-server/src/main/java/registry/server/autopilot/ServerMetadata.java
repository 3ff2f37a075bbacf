package registry.server.autopilot;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import registry.rpc.membership.MembershipView;

/**
 * A server's data in gossip, besides its address.
 *
 * @param clusterId the cluster it takes part in; empty before
 * @param vote its bootstrap vote; {@link BootstrapVote#NONE} before
 */
public record ServerMetadata(String raftId, String clusterId, int expect, BootstrapVote vote) {
    private static final String RAFT_ID = MembershipView.RAFT_ID;
    private static final String CLUSTER_ID = MembershipView.CLUSTER_ID;
    private static final String EXPECT = "expect";
    private static final String VOTE = "founders";

    /** The Raft IDs that found a cluster together. A server casts one vote in its disk's life. */
    record BootstrapVote(String clusterId, List<String> founders) {
        static final BootstrapVote NONE = new BootstrapVote("", List.of());

        boolean isCast() {
            return !founders.isEmpty();
        }
    }

    SortedMap<String, String> toMap() {
        var founders = String.join(",", vote.founders());
        var facts = new TreeMap<String, String>();
        facts.put(RAFT_ID, raftId);
        facts.put(CLUSTER_ID, clusterId);
        facts.put(EXPECT, String.valueOf(expect));
        facts.put(VOTE, vote.isCast() ? vote.clusterId() + "/" + founders : "");
        return facts;
    }

    /** The facts of a member; empty for a client agent and before its first message. */
    static Optional<ServerMetadata> of(MembershipView.Peer member) {
        return Optional.of(of(member.facts()))
                .filter(facts -> member.server() && !facts.raftId().isEmpty());
    }

    /** Returns only the cluster that an unverified server names, or empty if it names none. */
    static Optional<ServerMetadata> unverified(MembershipView.Peer member) {
        return Optional.of(new ServerMetadata("", member.clusterId(), 0, BootstrapVote.NONE))
                .filter(facts -> !facts.clusterId().isEmpty());
    }

    static ServerMetadata of(Map<String, String> facts) {
        return new ServerMetadata(
                facts.getOrDefault(RAFT_ID, ""),
                facts.getOrDefault(CLUSTER_ID, ""),
                number(facts.getOrDefault(EXPECT, "0")),
                vote(facts.getOrDefault(VOTE, "")));
    }

    private static int number(String text) {
        try {
            return Integer.parseInt(text);
        } catch (NumberFormatException e) {
            return 0;
        }
    }

    private static BootstrapVote vote(String text) {
        int slash = text.indexOf('/');
        return slash < 0
                ? BootstrapVote.NONE
                : new BootstrapVote(
                        text.substring(0, slash),
                        Arrays.asList(text.substring(slash + 1).split(",")));
    }
}
