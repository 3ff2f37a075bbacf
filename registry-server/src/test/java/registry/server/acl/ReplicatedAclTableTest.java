package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.common.task.Clock;
import registry.server.fsm.Fsm;
import registry.server.state.Op;
import registry.server.state.State;

/** Replicates random ACL changes to a datacenter that has policies and roles of its own. */
final class ReplicatedAclTableTest {
    private static final String LOCAL = "local";
    private static final List<String> NAMES = List.of("a", "b", "c", "d", "e");
    private static final List<String> POLICIES = List.of("p1", "p2", "p3");
    private static final List<String> ROLES = List.of("r1", "r2");
    private static final List<String> TOKENS = List.of("t1", "t2", "t3");
    private static final List<String> RULES =
            List.of("acl = \"write\"", "acl = \"read\"", "acl = \"deny\"", "", "unreadable {");

    private final Random random = new Random(1);
    private State primary = State.empty();
    private State secondary = State.empty();

    @Test
    void tokenHasItsPermissionsOfThePrimaryOrIsRejectedAndReported() {
        for (int step = 0; step < 1_000; step++) {
            if (random.nextInt(5) == 0) {
                secondary = after(secondary, localChange());
            } else {
                primary = after(primary, primaryChange());
            }
            List<String> conflicts = replicate();
            for (String token : TOKENS) {
                boolean isReported = conflicts.stream().anyMatch(each -> each.startsWith("token " + token));
                assertThat(permissions(secondary, token))
                        .as("token %s in step %d with conflicts %s", token, step, conflicts)
                        .isEqualTo(isReported ? "ACL not found" : permissions(primary, token));
            }
        }
    }

    /** The policies, the roles and the tokens each exceed the 7 MiB limit of a Raft command. */
    @Test
    void splitsLargeDifferenceWithoutStoringTokenBeforeItsLinks() {
        String description = "x".repeat(1_000_000);
        List<String> ids = List.of("a", "b", "c", "d", "e", "f", "g", "h");
        for (String id : ids) {
            var links = List.of(new AclGrants.Link(id, ""));
            var grants = new AclGrants(links, List.of(), List.of(), List.of());
            var policy = AclPolicy.of(id, id, description, RULES.getFirst());
            var role = new AclRole(id, id, description, grants, "", 0, 0);
            var token = new AclToken(id, id, description, links, AclGrants.NONE, false, "", "", "", "", 0, 0);
            primary = after(primary, new AclOp.PutPolicy(policy, true));
            primary = after(primary, new AclOp.PutRole(role, true));
            primary = after(primary, new AclOp.CreateToken(token, 0));
        }

        var payload = AclReplicationPayload.of(primary, "", Instant.now());
        AclOp.Copy copy;
        while ((copy = new ReplicatedAclTable.Difference(secondary, payload).nextCommand()) != null) {
            assertThat(Json.write(copy).length).isBetween(description.length(), 7 << 20);
            secondary = after(secondary, copy);
            for (String id : ids) {
                assertThat(permissions(secondary, id)).isIn("ACL not found", permissions(primary, id));
            }
        }
        assertThat(AclReplicationPayload.of(secondary, "", Instant.now()).digest())
                .isEqualTo(payload.digest());
    }

    @Test
    void anonymousTokenIsReplicatedUnlessTheSecondaryHasGivenItPermissions() {
        primary = after(primary, new AclOp.Initialize("first", null));
        secondary = after(secondary, new AclOp.Initialize("second", null));
        State unmodified = secondary;
        assertThat(replicate()).isEmpty();

        var identity = new AclGrants.NodeIdentity("n1", "dc2");
        var grants = new AclGrants(List.of(), List.of(), List.of(identity), List.of());
        AclToken modified = AclTables.newToken(Authorizer.ANONYMOUS, "", "", grants, "");
        secondary = after(unmodified, new AclOp.UpdateToken(modified));

        assertThat(replicate()).singleElement().asString().contains(Authorizer.ANONYMOUS);
        assertThat(AclTables.anonymous(secondary).grants()).isEqualTo(grants);
    }

    /** The anonymous token and the built-in read-only policy have the same ID. */
    @Test
    void conflictOfAnonymousTokenDoesNotAffectTokensWithReadOnlyPolicy() {
        var readOnly = new AclOp.PutPolicy(AclTables.READ_ONLY, true);
        primary = after(after(primary, new AclOp.Initialize("first", null)), readOnly);
        secondary = after(after(secondary, new AclOp.Initialize("second", null)), readOnly);
        var grants = AclGrants.NONE.withPolicies(List.of(new AclGrants.Link(AclTables.READ_ONLY.id(), "")));
        primary = after(primary, new AclOp.CreateToken(AclTables.newToken("t1", "t1", "", grants, ""), 0));
        AclToken modified = AclTables.newToken(Authorizer.ANONYMOUS, "", "", grants, "");
        secondary = after(secondary, new AclOp.UpdateToken(modified));

        assertThat(replicate()).singleElement().asString().contains(Authorizer.ANONYMOUS);
        assertThat(permissions(secondary, "t1")).isEqualTo(permissions(primary, "t1"));
    }

    @Test
    void recognizesARebuiltPrimary() {
        primary = after(primary, new AclOp.Initialize("first", null));
        assertThat(ReplicatedAclTable.isDifferentCluster(secondary, "first")).isFalse();

        replicate();

        assertThat(ReplicatedAclTable.isDifferentCluster(secondary, "first")).isFalse();
        assertThat(ReplicatedAclTable.isDifferentCluster(secondary, "rebuilt")).isTrue();
    }

    private List<String> replicate() {
        var payload = AclReplicationPayload.of(primary, "", Instant.now());
        AclOp.Copy copy = new ReplicatedAclTable.Difference(secondary, payload).nextCommand();
        if (copy != null) {
            secondary = after(secondary, copy);
        }
        var remaining = new ReplicatedAclTable.Difference(secondary, payload);
        assertThat(remaining.nextCommand()).isNull();
        return remaining.conflicts();
    }

    private static State after(State state, Op<?> op) {
        return Fsm.after(state, state.index() + 1, 0, op);
    }

    /** Returns the compiled rules of a token, or the error with which it is rejected. */
    private static Object permissions(State state, String secret) {
        try {
            return new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), Clock.SYSTEM)
                    .resolve(state, secret)
                    .rules();
        } catch (ApiException e) {
            return e.text();
        }
    }

    private Op<?> localChange() {
        return switch (random.nextInt(4)) {
            case 0 -> putPolicy(LOCAL);
            case 1 -> putRole(LOCAL, AclGrants.NONE);
            case 2 -> new AclOp.DeletePolicy(LOCAL);
            default -> new AclOp.DeleteRole(LOCAL);
        };
    }

    private Op<?> primaryChange() {
        return switch (random.nextInt(12)) {
            case 0, 1, 2 -> putPolicy(pick(POLICIES));
            case 3, 4 -> putRole(pick(ROLES), grants());
            case 5, 6 -> new AclOp.CreateToken(token(), 0);
            case 7, 8 -> new AclOp.UpdateToken(token());
            case 9 -> new AclOp.DeletePolicy(pick(POLICIES));
            case 10 -> new AclOp.DeleteRole(pick(ROLES));
            default -> new AclOp.DeleteTokens(List.of(pick(TOKENS)));
        };
    }

    private Op<?> putPolicy(String id) {
        return new AclOp.PutPolicy(AclPolicy.of(id, pick(NAMES), "", pick(RULES)), true);
    }

    private Op<?> putRole(String id, AclGrants grants) {
        return new AclOp.PutRole(new AclRole(id, pick(NAMES), "", grants, "", 0, 0), true);
    }

    /** Returns a token whose secret equals its ID. */
    private AclToken token() {
        String id = pick(TOKENS);
        return new AclToken(id, id, "", links(ROLES), grants(), false, "", "", "", "", 0, 0);
    }

    private AclGrants grants() {
        return new AclGrants(links(POLICIES), List.of(), List.of(), List.of());
    }

    private List<AclGrants.Link> links(List<String> ids) {
        return Stream.generate(() -> new AclGrants.Link(pick(ids), ""))
                .limit(random.nextInt(3))
                .toList();
    }

    private String pick(List<String> values) {
        return values.get(random.nextInt(values.size()));
    }
}
