package registry.agent;

import java.util.List;
import java.util.Locale;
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
        sections.put("build", section("prerelease", "", "revision", "", "version", ConsulVersion.TEXT));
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

    /** Builds a section from alternating keys and values. */
    private static SortedMap<String, String> section(Object... keysAndValues) {
        SortedMap<String, String> section = new TreeMap<>();
        for (int i = 0; i < keysAndValues.length; i += 2) {
            section.put((String) keysAndValues[i], String.valueOf(keysAndValues[i + 1]));
        }
        return section;
    }

    private static SortedMap<String, String> agent(LocalState local) {
        var checks = local.checks().values();
        long scripts =
                checks.stream().filter(check -> check.type().equals("script")).count();
        long ttls = checks.stream().filter(check -> check.type().equals("ttl")).count();
        SortedMap<String, String> agent = section("check_monitors", scripts, "check_ttls", ttls);
        agent.putAll(
                section("checks", checks.size(), "services", local.services().size()));
        return agent;
    }

    private static SortedMap<String, String> client(Membership membership) {
        long servers = membership.all().stream()
                .filter(peer -> peer.server() && peer.state() == MembershipView.State.ALIVE)
                .count();
        return section("known_servers", servers, "server", false);
    }

    private static SortedMap<String, String> consul(AgentConfig config, Server server, int datacenters) {
        return section(
                "bootstrap",
                config.server().bootstrapExpect() == 1,
                "known_datacenters",
                datacenters,
                "leader",
                server.consensus().isReadyLeader(),
                "leader_addr",
                server.leaderAddress().orElse(""),
                "server",
                config.node().server());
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
                "latest_configuration_index", 0,
                "protocol_version", 3,
                "protocol_version_max", 3,
                "protocol_version_min", 0,
                "snapshot_version_max", 1,
                "snapshot_version_min", 0));
        return raft;
    }

    private static SortedMap<String, String> runtime() {
        int processors = Runtime.getRuntime().availableProcessors();
        return section(
                "arch",
                System.getProperty("os.arch", ""),
                "cpu_count",
                processors,
                "max_procs",
                processors,
                "heap_used_percent",
                HeapMonitor.ofProcess().percent(),
                "goroutines",
                Thread.activeCount(),
                "os",
                System.getProperty("os.name", "").toLowerCase(Locale.ROOT),
                "version",
                "java" + System.getProperty("java.version", ""));
    }

    private static SortedMap<String, String> serf(Membership membership, boolean encrypted) {
        List<Member> members = membership.members();
        return section(
                "encrypted", encrypted,
                "failed",
                        members.stream()
                                .filter(m -> m.status() == Member.FAILED)
                                .count(),
                "left", members.stream().filter(m -> m.status() == Member.LEFT).count(),
                "members", members.size());
    }
}
