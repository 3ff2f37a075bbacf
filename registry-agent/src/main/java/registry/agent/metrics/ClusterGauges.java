package registry.agent.metrics;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Membership;
import registry.api.Member;
import registry.server.Server;
import registry.server.raft.Consensus;

/**
 * Gauges for the number of alive clients and servers in the cluster. On a server, they also report the Raft indexes and
 * whether this server is the leader.
 *
 * @param server the local server, or null on a client agent
 */
public record ClusterGauges(Membership membership, @Nullable Server server, String datacenter)
        implements Metrics.Gauges {
    @Override
    public void read(Sink sink) {
        List<Member> members = membership.members();
        sink.put("members.clients", countAlive(members, "node"), "datacenter", datacenter);
        sink.put("members.servers", countAlive(members, "consul"), "datacenter", datacenter);
        if (server != null) {
            readRaft(server.consensus(), sink);
        }
    }

    private static void readRaft(Consensus consensus, Sink sink) {
        Map<String, String> stats = consensus.stats();
        String applied = stats.get("applied_index");
        String last = stats.get("last_log_index");
        // Both indexes are missing until Raft has started.
        if (applied != null && last != null) {
            sink.put("raft.applied_index", Double.parseDouble(applied));
            sink.put("raft.last_index", Double.parseDouble(last));
        }
        sink.put("server.isLeader", consensus.isReadyLeader() ? 1 : 0);
    }

    private static double countAlive(List<Member> members, String role) {
        return (double) members.stream()
                .filter(member -> member.status() == Member.ALIVE
                        && role.equals(member.tags().get("role")))
                .count();
    }
}
