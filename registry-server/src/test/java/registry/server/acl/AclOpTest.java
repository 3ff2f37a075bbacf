package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.server.fsm.Fsm;
import registry.server.state.State;
import registry.server.state.Tx;

final class AclOpTest {
    /**
     * The hashes and stored rows of ACL objects must not change between versions, because servers of different versions
     * apply the same commands.
     */
    @Test
    void hashesAndRowsAreStable() {
        var tx = new Tx(State.empty(), 7, 1_000);
        var policy = new AclPolicy("p1", "app", "<d>", "acl = \"read\"", List.of(), "", 0, 0);
        var identities = new AclGrants(
                List.of(new Link("", "app")),
                List.of(new AclGrants.ServiceIdentity("web", List.of("dc1"))),
                List.of(),
                List.of(new AclGrants.TemplatedPolicy("builtin/dns", null, List.of())));
        var role = new AclRole("r1", "ops", "", identities, "", 0, 0);
        var given = new AclGrants(List.of(new Link("p1", "")), List.of(), List.of(), List.of());
        var token = new AclToken("a1", "s1", "t", List.of(new Link("", "ops")), given, false, "", "", "now", "", 0, 0);

        assertThat(new AclOp.PutPolicy(policy, true).apply(tx))
                .contains("\"Hash\":\"X3FvLADOeEL495BdAUG2lZk2SLgbvXcJ5ENZLhVPHMI=\"");
        assertThat(new AclOp.PutRole(role, true).apply(tx))
                .contains("\"Policies\":[{\"ID\":\"p1\",\"Name\":\"app\"}]")
                .contains("\"Hash\":\"k6L3te/yBnHPIAo6HHFFa89LCBEiLPFuXUri0HBY590=\"");
        assertThat(new AclOp.CreateToken(token, 5).apply(tx))
                .isEqualTo(
                        "{\"AccessorID\":\"a1\",\"SecretID\":\"s1\",\"Description\":\"t\",\"Roles\":[{\"ID\":\"r1\",\"Name\":\"ops\"}],"
                                + "\"Policies\":[{\"ID\":\"p1\",\"Name\":\"app\"}],\"Local\":false,\"CreateTime\":\"now\","
                                + "\"Hash\":\"aMrZSozVDA+dMygkF00M8yKi+efNmBdljmTZjpxnV7M=\",\"CreateIndex\":7,\"ModifyIndex\":7}");
        StoredToken row = tx.get(AclTables.TOKENS, "a1");
        assertThat(row.token().roles()).containsExactly(new Link("r1", ""));
        assertThat(row.deadline()).isEqualTo(1_005);
        assertThat(tx.indexes())
                .isEqualTo(
                        Map.of("acl", 7L, "acl-bootstrap", 7L, "acl-policies", 7L, "acl-roles", 7L, "acl-tokens", 7L));
    }

    /**
     * Verifies that the remaining lifetime of a replicated token is computed from the primary datacenter's clock,
     * because the wall clocks of two datacenters may be hours apart.
     */
    @Test
    void replicaLifetimeUsesPrimaryClock() {
        Instant primaryNow = Instant.now().plus(Duration.ofHours(5));
        String end = primaryNow.plusSeconds(90).toString();
        var token = new AclToken("a1", "s1", "t", List.of(), AclGrants.NONE, false, "", end, "", "h", 1, 1);
        var source = new AclReplicationPayload("c", "", primaryNow, true, List.of(), List.of(), List.of(token));
        assertThat(new ReplicatedAclTable.Difference(State.empty(), source)
                        .nextCommand()
                        .tokens())
                .extracting(AclOp.CreateToken::lifetimeMillis)
                .containsExactly(90_000L);
    }

    /** Concurrent requests both pass the leader's check, so only the command can reject one. */
    @Test
    void bootstrapAndEachResetIndexWorkOnlyOnce() {
        State bootstrapped = bootstrap(State.empty(), "first", 0);
        assertThat(bootstrap(bootstrapped, "second", 0)).isSameAs(bootstrapped);

        State reset = bootstrap(bootstrapped, "second", bootstrapped.index());
        assertThat(AclTables.bySecret(reset, "second")).isNotNull();
        assertThat(bootstrap(reset, "third", bootstrapped.index())).isSameAs(reset);
    }

    @Test
    void nodeKeepsItsFirstToken() {
        State state = State.empty();
        for (String digest : List.of("first", "second")) {
            state = after(state, new AclOp.BindNode(new NodeToken("n1", digest)));
        }

        assertThat(AclTables.boundTo(state, "n1")).isEqualTo("first");
    }

    private static State bootstrap(State state, String secret, long resetIndex) {
        AclToken token = AclTables.newToken(secret, secret, "", AclGrants.NONE, "now");
        return after(state, new AclOp.Bootstrap(token, resetIndex));
    }

    /** Returns the state after a command, or the same state if the command is rejected. */
    private static State after(State state, AclOp<?> op) {
        return Fsm.after(state, state.index() + 1, 0, op);
    }
}
