package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.server.acl.AclOp;
import registry.server.acl.AclTables;
import registry.server.acl.NodeToken;
import registry.server.acl.ReplicatedAclTable;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * Checks {@link AclTables#markBootstrapped the bootstrap rule} after each step of random sequences. The test is in this
 * module because the steps include imports from Consul.
 */
class AclBootstrapRuleTest {
    private static final String CREATED = "2026-01-01T00:00:00Z";
    private static final AclPolicy POLICY = AclPolicy.of("p", "p", "", "acl = \"write\"");
    private static final AclRole ROLE = new AclRole("r", "r", "", grants(AclTables.MANAGEMENT), "", 0, 0);

    private enum Step {
        ELECT_LEADER,
        ELECT_LEADER_WITH_INITIAL_MANAGEMENT,
        BOOTSTRAP,
        CREATE_MANAGEMENT_TOKEN,
        PROMOTE_ANONYMOUS_TOKEN,
        REPLICATE_POLICY,
        REPLICATE_ROLE,
        REPLICATE_TOKEN,
        REPLICATE_DELETIONS,
        DELETE_OBJECTS,
        REBUILD_CLUSTER,
        RESTORE,
        IMPORT_FROM_CONSUL
    }

    private record Snapshot(State state, boolean needsReset) {}

    private final long seed = Long.getLong("registry.seed", 1);
    private final Random random = new Random(seed);
    private final List<Snapshot> snapshots = new ArrayList<>();

    @TempDir
    private Path dir;

    private State state = State.empty();
    private boolean needsReset;
    private int tokens;

    @Test
    void bootstrapNeedsResetOnceTokensOrReplicasHaveArrived() throws IOException {
        checkSequences(200);
    }

    @Tag("soak")
    @Test
    void ruleHoldsInManySequences() throws IOException {
        checkSequences(20_000);
    }

    /** Without token replication, a secondary datacenter of Consul has only policies and roles. */
    @Test
    void bootstrapNeedsResetAfterImportWithoutTokens() throws IOException {
        apply(new AclOp.PutPolicy(POLICY, true));
        importFromConsul();
        assertThat(resetIndex()).isPositive();
    }

    private void checkSequences(int count) throws IOException {
        for (int i = 0; i < count; i++) {
            perform(Step.REBUILD_CLUSTER);
            snapshots.clear();
            var steps = new ArrayList<Step>();
            while (steps.size() < 10) {
                snapshots.add(new Snapshot(state, needsReset));
                steps.add(pick(List.of(Step.values())));
                perform(steps.getLast());

                long resetIndex = resetIndex();
                assertThat(resetIndex != 0).as("seed %d: %s", seed, steps).isEqualTo(needsReset);
                assertThat(after(new AclOp.Bootstrap(managementToken(), resetIndex)))
                        .as("the operator's bootstrap with seed %d: %s", seed, steps)
                        .isNotSameAs(state);
            }
        }
    }

    private void perform(Step step) throws IOException {
        switch (step) {
            case ELECT_LEADER -> {
                apply(new AclOp.Initialize(CREATED, null));
                apply(new AclOp.PutPolicy(AclTables.READ_ONLY, true));
                apply(new AclOp.BindNode(new NodeToken("n1", "digest")));
            }
            case ELECT_LEADER_WITH_INITIAL_MANAGEMENT -> receive(new AclOp.Initialize(CREATED, managementToken()));
            case BOOTSTRAP -> receive(new AclOp.Bootstrap(managementToken(), resetIndex()));
            case CREATE_MANAGEMENT_TOKEN -> receive(new AclOp.CreateToken(promote(newToken()), 0));
            case PROMOTE_ANONYMOUS_TOKEN -> receive(new AclOp.UpdateToken(promote(anonymousToken())));
            case REPLICATE_POLICY -> replicate(List.of(POLICY), List.of(), List.of());
            case REPLICATE_ROLE -> replicate(List.of(), List.of(ROLE), List.of());
            case REPLICATE_TOKEN -> {
                AclToken token = pick(List.of(anonymousToken(), newToken(), managementToken()));
                replicate(List.of(), List.of(), List.of(new AclOp.CreateToken(token, 0)));
            }
            case REPLICATE_DELETIONS -> {
                var gone = List.copyOf(
                        state.table(ReplicatedAclTable.REPLICAS).rows().keySet());
                if (!gone.isEmpty()) {
                    apply(new AclOp.Copy("primary", List.of(), List.of(), List.of(), gone));
                }
            }
            case DELETE_OBJECTS -> {
                var ids = List.copyOf(state.table(AclTables.TOKENS).rows().keySet());
                apply(new AclOp.DeleteTokens(ids));
                apply(new AclOp.DeleteRole(ROLE.id()));
                apply(new AclOp.DeletePolicy(POLICY.id()));
            }
            case REBUILD_CLUSTER -> {
                state = State.empty();
                needsReset = false;
            }
            case RESTORE -> {
                Snapshot snapshot = pick(snapshots);
                apply(new RestoreOp.Stage("id", 0, archive(snapshot.state())));
                apply(new RestoreOp.Commit("id", 1));
                needsReset |= snapshot.needsReset();
            }
            case IMPORT_FROM_CONSUL -> {
                needsReset = Stream.of(AclTables.TOKENS, AclTables.POLICIES, AclTables.ROLES)
                        .anyMatch(table -> !state.table(table).rows().isEmpty());
                importFromConsul();
            }
        }
    }

    /** Starts a new cluster from a Consul snapshot that has the objects of the current state. */
    private void importFromConsul() throws IOException {
        Path file = dir.resolve("consul.snap");
        ConsulExport.write(new ByteArrayInputStream(archive(state)), file);
        state = ConsulFiles.convert(file).state();
        Files.delete(file);
    }

    private static byte[] archive(State saved) throws IOException {
        var info = new ArchiveInfo("", saved.index(), 1, SnapshotArchive.VERSION, "dc1", "", "");
        var out = new ByteArrayOutputStream();
        SnapshotArchive.write(info, saved, Fsm.TABLES, out);
        return out.toByteArray();
    }

    /** Returns the index in the rejection of a bootstrap, or 0 if the bootstrap would succeed. */
    private long resetIndex() {
        var bootstrap = new AclOp.Bootstrap(managementToken(), 0);
        var tx = new Tx(state, state.index() + 1, 0);
        try {
            bootstrap.apply(tx);
            return 0;
        } catch (ApiException e) {
            return Long.parseLong(e.text().replaceAll(".*reset index: |\\)", ""));
        }
    }

    private void replicate(List<AclPolicy> policies, List<AclRole> roles, List<AclOp.CreateToken> replicas) {
        receive(new AclOp.Copy("primary", policies, roles, replicas, List.of()));
    }

    /** Applies a command that brings a management token or a replica. */
    private void receive(Op<?> op) {
        apply(op);
        needsReset = true;
    }

    private void apply(Op<?> op) {
        State next = after(op);
        assertThat(next).as("state after %s", op).isNotSameAs(state);
        state = next;
    }

    private State after(Op<?> op) {
        return Fsm.after(state, state.index() + 1, 0, op);
    }

    /** Links a token to a policy or role that can manage ACLs, after creating these objects. */
    private AclToken promote(AclToken token) {
        apply(new AclOp.Initialize(CREATED, null));
        apply(new AclOp.PutPolicy(POLICY, true));
        apply(new AclOp.PutRole(ROLE, true));
        return pick(List.of(
                token.with(t -> t.grants = grants(AclTables.MANAGEMENT)),
                token.with(t -> t.grants = grants(POLICY.id())),
                token.with(t -> t.roles = List.of(new Link(ROLE.id(), "")))));
    }

    private AclToken managementToken() {
        return newToken().with(t -> t.grants = grants(AclTables.MANAGEMENT));
    }

    private AclToken newToken() {
        tokens++;
        return token("accessor" + tokens, "secret" + tokens);
    }

    private static AclToken anonymousToken() {
        return token(Authorizer.ANONYMOUS, "anonymous");
    }

    private static AclToken token(String accessorId, String secretId) {
        return AclToken.of(t -> {
            t.accessorId = accessorId;
            t.secretId = secretId;
            t.createTime = CREATED;
        });
    }

    private static AclGrants grants(String policyId) {
        return new AclGrants(List.of(new Link(policyId, "")), List.of(), List.of(), List.of());
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
