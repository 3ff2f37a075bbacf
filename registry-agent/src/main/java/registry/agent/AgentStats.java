package registry.agent;

import static java.util.Map.entry;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.local.LocalState;
import registry.api.Member;
import registry.api.compat.ConsulVersion;
import registry.common.identity.MembershipView;
import registry.common.os.HeapMonitor;
import registry.server.Server;

/** The statistics that {@code registry info} prints, grouped into Consul's sections. */
final class AgentStats {
    private AgentStats() {}

    static SortedMap<String, SortedMap<String, String>> of(
            AgentConfig config,
            @Nullable Server server,
            int datacenters,
            LocalState local,
            Membership membership,
            boolean encrypted) {
        SortedMap<String, SortedMap<String, String>> sections = new TreeMap<>();
        sections.put("agent", agent(local));
        sections.put(
                "build", section(entry("prerelease", ""), entry("revision", ""), entry("version", ConsulVersion.TEXT)));
        var consul = server == null ? client(membership) : consul(config, server, datacenters);
        consul.put("acl", config.acl().server().enabled() ? "enabled" : "disabled");
        sections.put("consul", consul);
        if (server != null) {
            sections.put("raft", raft(server));
        }
        sections.put("runtime", runtime());
        sections.put("serf_lan", serf(membership, encrypted));
        return sections;
    }

    @SafeVarargs
    private static SortedMap<String, String> section(Map.Entry<String, ?>... entries) {
        SortedMap<String, String> section = new TreeMap<>();
        for (Map.Entry<String, ?> entry : entries) {
            section.put(entry.getKey(), String.valueOf(entry.getValue()));
        }
        return section;
    }

    private static SortedMap<String, String> agent(LocalState local) {
        var checks = local.checks().values();
        long scripts =
                checks.stream().filter(check -> check.type().equals("script")).count();
        long ttls = checks.stream().filter(check -> check.type().equals("ttl")).count();
        return section(
                entry("check_monitors", scripts),
                entry("check_ttls", ttls),
                entry("checks", checks.size()),
                entry("services", local.services().size()));
    }

    private static SortedMap<String, String> client(Membership membership) {
        long servers = membership.all().stream()
                .filter(peer -> peer.server() && peer.state() == MembershipView.State.ALIVE)
                .count();
        return section(entry("known_servers", servers), entry("server", false));
    }

    private static SortedMap<String, String> consul(AgentConfig config, Server server, int datacenters) {
        return section(
                entry("bootstrap", config.server().bootstrapExpect() == 1),
                entry("known_datacenters", datacenters),
                entry("leader", server.consensus().isReadyLeader()),
                entry("leader_addr", server.leaderAddress().orElse("")),
                entry("server", config.node().server()));
    }

    private static SortedMap<String, String> raft(Server server) {
        SortedMap<String, String> raft = server.consensus().stats();
        raft.replace("last_contact", "0ms", "0");
        // A server that has not started Raft yet reports no terms.
        raft.putIfAbsent("last_log_term", "0");
        raft.putIfAbsent("last_snapshot_term", "0");
        raft.put(
                "latest_configuration",
                server.consensus().peers().stream()
                        .map(peer -> "{Suffrage:%s ID:%s Address:%s}"
                                .formatted(peer.voter() ? "Voter" : "Nonvoter", peer.id(), peer.address()))
                        .collect(Collectors.joining(" ", "[", "]")));
        raft.putAll(section(
                entry("latest_configuration_index", 0),
                entry("protocol_version", 3),
                entry("protocol_version_max", 3),
                entry("protocol_version_min", 0),
                entry("snapshot_version_max", 1),
                entry("snapshot_version_min", 0)));
        return raft;
    }

    private static SortedMap<String, String> runtime() {
        int processors = Runtime.getRuntime().availableProcessors();
        return section(
                entry("arch", System.getProperty("os.arch", "")),
                entry("cpu_count", processors),
                entry("max_procs", processors),
                entry("heap_used_percent", HeapMonitor.ofProcess().percent()),
                entry("goroutines", Thread.activeCount()),
                entry("os", System.getProperty("os.name", "").toLowerCase(Locale.ROOT)),
                entry("version", "java" + System.getProperty("java.version", "")));
    }

    private static SortedMap<String, String> serf(Membership membership, boolean encrypted) {
        List<Member> members = membership.members();
        long failed = members.stream().filter(m -> m.status() == Member.FAILED).count();
        long left = members.stream().filter(m -> m.status() == Member.LEFT).count();
        return section(
                entry("encrypted", encrypted),
                entry("failed", failed),
                entry("left", left),
                entry("members", members.size()));
    }
}
