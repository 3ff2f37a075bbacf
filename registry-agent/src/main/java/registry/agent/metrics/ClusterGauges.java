package registry.agent.metrics;

import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Membership;
import registry.api.Member;
import registry.server.Server;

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
        var members = membership.members();
        sink.put("members.clients", countAlive(members, "node"), "datacenter", datacenter);
        sink.put("members.servers", countAlive(members, "consul"), "datacenter", datacenter);
        if (server != null) {
            SortedMap<String, String> raft = server.consensus().stats();
            putIndex(sink, "raft.applied_index", raft.get("applied_index"));
            putIndex(sink, "raft.last_index", raft.get("last_log_index"));
            sink.put("server.isLeader", server.consensus().isReadyLeader() ? 1 : 0);
        }
    }

    private static void putIndex(Sink sink, String name, @Nullable String index) {
        if (index != null) {
            sink.put(name, Double.parseDouble(index));
        }
    }

    private static long countAlive(Iterable<Member> members, String role) {
        long count = 0;
        for (Member member : members) {
            if (member.status() == Member.ALIVE && role.equals(member.tags().get("role"))) {
                count++;
            }
        }
        return count;
    }
}
