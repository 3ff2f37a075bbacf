package registry.agent.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.SingleServer;
import registry.agent.http.FakeMembers;
import registry.api.Member;
import registry.server.Server;
import registry.server.config.AclConfig;

class ClusterGaugesTest {
    private final FakeMembers members = new FakeMembers();

    @Test
    void clientReportsOnlyTheAliveMembersOfEachRole() {
        addMember("web1", "node", Member.ALIVE);
        addMember("web2", "node", Member.ALIVE);
        addMember("web3", "node", Member.LEFT);
        addMember("n2", "consul", Member.FAILED);

        assertThat(read(null))
                .isEqualTo(Map.of("members.clients[datacenter, dc1]", 2.0, "members.servers[datacenter, dc1]", 1.0));
    }

    @Test
    void serverReportsRaftIndexesAndLeadership(@TempDir Path dir) throws IOException {
        try (var single = new SingleServer(dir, UUID.randomUUID().toString(), AclConfig.OFF)) {
            await().untilAsserted(() -> assertThat(read(single.server)).containsEntry("server.isLeader[]", 1.0));

            Map<String, Double> gauges = read(single.server);
            assertThat(gauges.get("raft.applied_index[]"))
                    .isPositive()
                    .isLessThanOrEqualTo(gauges.get("raft.last_index[]"));
        }
    }

    private void addMember(String name, String role, int status) {
        members.others.add(Member.of(name, "10.0.0.2", 8301, new TreeMap<>(Map.of("role", role)), status));
    }

    private Map<String, Double> read(@Nullable Server server) {
        Map<String, Double> gauges = new HashMap<>();
        new ClusterGauges(members, server, "dc1")
                .read((name, value, labels) -> gauges.put(name + List.of(labels), value));
        return gauges;
    }
}
