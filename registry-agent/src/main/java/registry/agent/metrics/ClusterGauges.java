package registry.agent.metrics;

import java.util.SortedMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Membership;
import registry.api.Member;

/**
 * Gauges for the number of alive clients and servers in the cluster. On a server, they also report the Raft indexes and
 * whether this server is the leader.
 *
 * @param stats supplies the sections of the {@code registry info} output
 */
public record ClusterGauges(
        Membership membership, Supplier<SortedMap<String, SortedMap<String, String>>> stats, String datacenter)
        implements Metrics.Gauges {
    @Override
    public void read(Sink sink) {
        var members = membership.members();
        sink.put("members.clients", countAlive(members, "node"), "datacenter", datacenter);
        sink.put("members.servers", countAlive(members, "consul"), "datacenter", datacenter);
        var sections = stats.get();
        SortedMap<String, String> raft = sections.get("raft");
        if (raft != null) {
            putIndex(sink, "raft.applied_index", raft.get("applied_index"));
            putIndex(sink, "raft.last_index", raft.get("last_log_index"));
        }
        SortedMap<String, String> consul = sections.get("consul");
        if (consul != null && "true".equals(consul.get("server"))) {
            sink.put("server.isLeader", "true".equals(consul.get("leader")) ? 1 : 0);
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
