package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.server.fsm.Fsm;
import registry.server.state.Op;
import registry.server.state.State;

/** Replicates ACLs to a datacenter whose own ACLs were imported from Consul. */
final class ImportedReplicasTest {
    private static final Op<?> IMPORT = tx -> {
        tx.bumpIndex(ReplicatedAclTable.IMPORTED);
        return true;
    };

    private State primary;
    private State secondary;

    @BeforeEach
    void changePrimaryAfterLastReplicationByConsul() {
        secondary = after(
                State.empty(),
                new AclOp.Initialize("2020-01-01T00:00:00Z", null),
                putPolicy("write"),
                new AclOp.PutRole(new AclRole("r", "r", "", AclGrants.NONE, "", 0, 0), true),
                createToken("kept", false),
                createToken("revoked", false));
        primary = after(
                secondary, putPolicy("read"), new AclOp.DeleteRole("r"), new AclOp.DeleteTokens(List.of("revoked")));
    }

    @Test
    void appliesChangesThatConsulMissedAndKeepsOwnTokens() {
        secondary = after(secondary, createToken("local", true), IMPORT, createToken("own", false));

        assertThat(replicate()).isEmpty();

        assertThat(AclTables.tokens(secondary))
                .extracting(AclToken::secretId)
                .containsExactlyInAnyOrder("anonymous", "kept", "local", "own");
        assertThat(secondary.table(AclTables.ROLES).rows()).isEmpty();
        assertThat(secondary.table(AclTables.POLICIES).rows()).containsOnlyKeys(AclTables.MANAGEMENT, "p");
        assertThat(secondary.get(AclTables.POLICIES, "p").rules()).contains("read");
    }

    @Test
    void keepsImportedTokensIfPrimaryIsUnrelated() {
        secondary = after(secondary, IMPORT);
        primary = after(State.empty(), new AclOp.Initialize("2021-01-01T00:00:00Z", null));

        replicate();

        assertThat(AclTables.bySecret(secondary, "revoked")).isNotNull();
    }

    @Test
    void keepsTokensThatWereNotImported() {
        replicate();

        assertThat(AclTables.bySecret(secondary, "revoked")).isNotNull();
    }

    /** Returns the remaining conflicts. */
    private List<String> replicate() {
        var payload = AclReplicationPayload.of(primary, "", Instant.now());
        for (int commands = 0; ; commands++) {
            assertThat(commands).isLessThan(3);
            var difference = new ReplicatedAclTable.Difference(secondary, payload);
            AclOp.Copy copy = difference.nextCommand();
            if (copy == null) {
                return difference.conflicts();
            }
            secondary = after(secondary, copy);
        }
    }

    private static State after(State before, Op<?>... ops) {
        State state = before;
        for (Op<?> op : ops) {
            state = Fsm.after(state, state.index() + 1, 0, op);
        }
        return state;
    }

    private static Op<?> putPolicy(String access) {
        return new AclOp.PutPolicy(AclPolicy.of("p", "p", "", "acl = \"" + access + '"'), true);
    }

    private static Op<?> createToken(String id, boolean isLocal) {
        return new AclOp.CreateToken(
                new AclToken(id, id, "", List.of(), AclGrants.NONE, isLocal, "", "", "", "", 0, 0), 0);
    }
}
