package registry.server.autopilot;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import registry.rpc.membership.MembershipView;

/**
 * The cluster membership metadata that a server publishes in gossip and on the RPC port.
 *
 * @param clusterId the server's cluster, or an empty string until it has started Raft
 * @param expect the server's {@code bootstrap_expect} setting, or 0 if it is not set
 * @param vote the server's bootstrap vote, or {@link BootstrapVote#NONE} if it has not voted
 */
public record ServerMetadata(String raftId, String clusterId, int expect, BootstrapVote vote) {
    private static final String RAFT_ID = MembershipView.RAFT_ID;
    private static final String CLUSTER_ID = MembershipView.CLUSTER_ID;
    private static final String EXPECT = "expect";
    private static final String VOTE = "founders";

    /**
     * A vote to bootstrap a cluster with the given ID and initial voters. A server votes at most
     * once for as long as it keeps its Raft ID.
     */
    record BootstrapVote(String clusterId, List<String> initialVoters) {
        static final BootstrapVote NONE = new BootstrapVote("", List.of());

        boolean isCast() {
            return !initialVoters.isEmpty();
        }
    }

    SortedMap<String, String> toMap() {
        var voterIds = String.join(",", vote.initialVoters());
        var facts = new TreeMap<String, String>();
        facts.put(RAFT_ID, raftId);
        facts.put(CLUSTER_ID, clusterId);
        facts.put(EXPECT, String.valueOf(expect));
        facts.put(VOTE, vote.isCast() ? vote.clusterId() + "/" + voterIds : "");
        return facts;
    }

    /**
     * Returns a member's server metadata, or empty if the member is a client agent or has not
     * published its Raft ID yet.
     */
    static Optional<ServerMetadata> of(MembershipView.Peer member) {
        return Optional.of(of(member.facts()))
                .filter(facts -> member.server() && !facts.raftId().isEmpty());
    }

    /**
     * Returns the metadata to use for a server that has not responded on the RPC port. The result
     * contains only the cluster ID, which is taken from gossip. Returns empty if the server
     * advertises no cluster ID.
     */
    static Optional<ServerMetadata> unverified(MembershipView.Peer member) {
        return Optional.of(new ServerMetadata("", member.clusterId(), 0, BootstrapVote.NONE))
                .filter(facts -> !facts.clusterId().isEmpty());
    }

    static ServerMetadata of(Map<String, String> facts) {
        return new ServerMetadata(
                facts.getOrDefault(RAFT_ID, ""),
                facts.getOrDefault(CLUSTER_ID, ""),
                parseIntOrZero(facts.getOrDefault(EXPECT, "0")),
                parseVote(facts.getOrDefault(VOTE, "")));
    }

    private static int parseIntOrZero(String text) {
        try {
            return Integer.parseInt(text);
        } catch (NumberFormatException e) {
            return 0;
        }
    }

    private static BootstrapVote parseVote(String text) {
        int slash = text.indexOf('/');
        return slash < 0
                ? BootstrapVote.NONE
                : new BootstrapVote(
                        text.substring(0, slash),
                        Arrays.asList(text.substring(slash + 1).split(",")));
    }
}
