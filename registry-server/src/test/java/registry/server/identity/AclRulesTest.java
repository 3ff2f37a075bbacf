package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import registry.api.AutopilotConfig;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;

class AclRulesTest {
    private static final String CLUSTER = "cluster";
    private static final String OFF = ServerStatus.ACL_DISABLED;
    static final List<Action> JOINS = List.of(new Action.Join(CLUSTER), new Action.Rejoin(CLUSTER, "reason"));
    static final List<Action> BOOTSTRAP_STEPS =
            List.of(new Action.Vote(new BootstrapVote(CLUSTER, List.of("new", "s1"))), new Action.StartRaft());

    private static ClusterNotes.Server server(String name) {
        return new ClusterNotes.Server(name, name, name, "127.0.0.1:8300");
    }

    private static ServerStatus.Resources resources(String acl) {
        return new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, acl);
    }

    /** Returns the status of a server whose cluster, if it has one, is led by s1. */
    private static ServerStatus status(String name, String clusterId, String acl) {
        return new ServerStatus(
                "dc1",
                server(name),
                clusterId.isEmpty() ? Phase.EMPTY : Phase.ACTIVE,
                clusterId,
                2,
                BootstrapVote.NONE,
                false,
                clusterId.isEmpty()
                        ? ServerStatus.Raft.NOT_RUNNING
                        : new ServerStatus.Raft("s1", List.of("s1", "s2"), List.of(), 1),
                ClusterNotes.NONE,
                resources(acl),
                List.of(),
                "");
    }

    private static ClusterView view(boolean isAclOmitted, boolean hasHistory, ServerStatus... responses) {
        return new ClusterView(
                1,
                new ClusterView.Local(
                        "dc1",
                        server("new"),
                        "/data",
                        2,
                        isAclOmitted,
                        AutopilotConfig.DEFAULT,
                        FailureTimeouts.DEFAULT,
                        1,
                        resources(OFF),
                        List.of()),
                new ClusterView.Disk("new", hasHistory ? CLUSTER : "", List.of(), hasHistory, false, false, false),
                ClusterNotes.NONE,
                new ClusterView.Discovery(true, false, Set.of(), Duration.ZERO, true),
                null,
                List.of(),
                List.of(responses));
    }

    private static Action withOmittedAcls(Action action, ServerStatus... responses) {
        return AclRules.restrict(view(/* isAclOmitted= */ true, /* hasHistory= */ false, responses), action);
    }

    @ParameterizedTest
    @FieldSource("JOINS")
    void onlyTheLeaderDecidesWhetherServerJoins(Action join) {
        assertThat(withOmittedAcls(join, status("s1", CLUSTER, "warn"), status("s2", CLUSTER, OFF)))
                .isInstanceOf(Action.Stop.class);
        assertThat(withOmittedAcls(join, status("s1", CLUSTER, OFF), status("s2", CLUSTER, "deny")))
                .isEqualTo(join);
        assertThat(withOmittedAcls(join, status("s1", "other", "deny"), status("s2", CLUSTER, OFF)))
                .isInstanceOf(Action.Wait.class);
    }

    @ParameterizedTest
    @FieldSource("BOOTSTRAP_STEPS")
    void serverDoesNotBootstrapWithOneThatHasAcls(Action step) {
        assertThat(withOmittedAcls(step, status("s1", "", "deny"))).isInstanceOf(Action.Stop.class);
        assertThat(withOmittedAcls(step, status("s1", "", OFF), status("s2", "other", "deny")))
                .isEqualTo(step);
    }

    @Test
    void explicitSettingAndExistingMemberAreExempt() {
        ServerStatus leader = status("s1", CLUSTER, "deny");
        var join = new Action.Join(CLUSTER);
        assertThat(AclRules.restrict(view(/* isAclOmitted= */ false, /* hasHistory= */ false, leader), join))
                .isEqualTo(join);
        var start = new Action.StartRaft();
        assertThat(AclRules.restrict(view(/* isAclOmitted= */ true, /* hasHistory= */ true, leader), start))
                .isEqualTo(start);
    }
}
