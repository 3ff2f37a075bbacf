package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Rule;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ServerStatus;
import registry.testsupport.PermissionProbes;

class ClusterFindingsTest {
    @Test
    void namesServerOnlyToTokenThatCanReadIt() {
        List<ServerStatus> statuses = List.of(status("first", "deny", ""), status("second", "allow", "no disk"));
        List<String> needs = List.of("node:second:read");

        assertThat(findings(statuses, PermissionProbes.sufficient(needs).getFirst()))
                .contains("allow on second", "Server second is waiting");
        for (String rules : PermissionProbes.insufficient(needs).values()) {
            assertThat(findings(statuses, rules)).contains("deny on first").doesNotContain("second");
        }
    }

    private static String findings(List<ServerStatus> statuses, String rules) {
        var caller = new Authorizer("accessor", CompiledPolicy.of(Rule.parse(rules), false));
        return ClusterFindings.of(List.of(), statuses, caller, Instant.EPOCH).toString();
    }

    private static ServerStatus status(String name, String defaultPolicy, String problem) {
        return new ServerStatus(
                "dc1",
                new ClusterNotes.Server(name, name, name, "10.0.0.1:8300"),
                ServerStatus.Phase.ACTIVE,
                "cluster",
                0,
                BootstrapVote.NONE,
                false,
                ServerStatus.Raft.NOT_RUNNING,
                new ClusterNotes(0, List.of(), List.of(), List.of(), List.of()),
                new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, defaultPolicy),
                List.of(),
                problem);
    }
}
