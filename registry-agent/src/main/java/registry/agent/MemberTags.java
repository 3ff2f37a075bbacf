package registry.agent;

import java.util.SortedMap;
import java.util.TreeMap;
import registry.agent.backup.SnapshotOwnerElection;
import registry.agent.config.AgentConfig;
import registry.api.Member;
import registry.api.compat.ConsulVersion;

/**
 * The gossip tags of a node, which clients use to identify servers. The tags follow Consul 1.9.8, with an additional
 * tag on servers that save scheduled snapshots.
 */
final class MemberTags {
    private MemberTags() {}

    static SortedMap<String, String> of(AgentConfig config, String nodeId) {
        SortedMap<String, String> tags = new TreeMap<>();
        tags.put("acls", config.acl().server().enabled() ? "1" : "0");
        // Consul puts its Git revision after the colon. This agent puts the registry version there.
        tags.put("build", ConsulVersion.TEXT + ":" + Version.REGISTRY);
        tags.put("dc", config.node().datacenter());
        tags.put("id", nodeId);
        tags.put("segment", "");
        tags.put("vsn", "2");
        tags.put("vsn_max", "3");
        tags.put("vsn_min", "2");
        if (config.node().server()) {
            tags.put("role", "consul");
            int expect = config.server().bootstrapExpect();
            if (expect > 0) {
                tags.put(expect == 1 ? "bootstrap" : "expect", String.valueOf(expect));
            }
            tags.put("port", String.valueOf(config.ports().server()));
            tags.put("raft_vsn", "3");
            tags.put("ft_fs", "1");
            tags.put("ft_si", "1");
            if (config.ports().serfWan() > 0) {
                tags.put(Member.WAN_PORT_TAG, String.valueOf(config.ports().serfWan()));
            }
            if (config.snapshotAgent() != null) {
                SnapshotOwnerElection.addCandidateTag(
                        tags, !config.snapshotAgent().command().isEmpty());
            }
        } else {
            tags.put("role", "node");
        }
        return tags;
    }
}
