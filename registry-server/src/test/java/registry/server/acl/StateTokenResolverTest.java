package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclToken;
import registry.api.ErrorTexts;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.task.VirtualClock;
import registry.server.state.State;
import registry.server.state.Tx;

final class StateTokenResolverTest {
    private final VirtualClock clock = new VirtualClock();

    @Test
    void untrustedAgentResolvesToAnonymousToken() {
        var tokens = new StateTokenResolver(
                "dc1", DefaultPolicy.DENY, _ -> List.of(new StateTokenResolver.Claim("n1", "", false)), clock);

        assertThat(tokens.resolve(State.empty(), "announced").accessor()).isEqualTo(Authorizer.ANONYMOUS);
    }

    @Test
    void anonymousSecretIsValidBeforeLeaderHasStoredItsToken() {
        var tokens = new StateTokenResolver("dc1", DefaultPolicy.ALLOW, _ -> List.of(), clock);

        assertThat(tokens.resolve(State.empty(), "anonymous").accessor()).isEqualTo(Authorizer.ANONYMOUS);
    }

    /**
     * The default policy determines whether an agent without a configured token may register services. This matches
     * Consul, where such an agent has the permissions of the anonymous token.
     */
    @Test
    void agentMayRegisterServicesOnlyUnderDefaultAllow() {
        Permission register = Permission.write(Resource.SERVICE, "web");

        assertThat(agent(DefaultPolicy.ALLOW).allows(register)).isTrue();
        assertThat(agent(DefaultPolicy.DENY).allows(register)).isFalse();
    }

    /** After an outage or a restore, the token has not yet expired in cluster time. */
    @Test
    void rejectsTokenThatHasExpiredOnlyOnTheWallClock() {
        var tokens = new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), clock);
        State expired = withToken(clock.now().minusSeconds(1));

        assertThatThrownBy(() -> tokens.resolve(expired, "secret")).hasMessage(ErrorTexts.ACL_NOT_FOUND);
        assertThatThrownBy(() -> tokens.grant(expired, "secret")).hasMessage(ErrorTexts.ACL_NOT_FOUND);
        assertThat(tokens.resolve(withToken(clock.now().plusSeconds(3600)), "secret")
                        .accessor())
                .isEqualTo("accessor");
    }

    @Test
    void cachedTokenExpiresWithoutAChangeOfTheState() {
        var tokens = new StateTokenResolver("dc1", DefaultPolicy.WARN, _ -> List.of(), clock);
        State state = withToken(clock.now().plusMillis(300));
        assertThat(tokens.resolve(state, "secret").accessor()).isEqualTo("accessor");

        clock.advance(Duration.ofMillis(301));

        assertThat(tokens.resolve(state, "secret").accessor()).isEqualTo(Authorizer.UNKNOWN_ACCESSOR);
    }

    @Test
    void unrelatedChangeDoesNotCompileRulesAgain() {
        var tokens = new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), clock);
        var identity = new AclGrants.NodeIdentity("unaffected", "dc1");
        var grants = new AclGrants(List.of(), List.of(), List.of(identity), List.of());
        var tx = new Tx(State.empty(), 1, 1);
        AclTables.put(tx, AclTables.newToken("a", "secret", "", grants, ""), 0);
        State state = tx.after();
        var rules = new WeakReference<>(tokens.resolve(state, "secret").rules());

        tx = new Tx(state, 2, 2);
        AclTables.put(tx, AclTables.newToken("b", "other", "", AclGrants.NONE, ""), 0);
        state = tx.after();
        assertThat(tokens.resolve(state, "other").accessor()).isEqualTo("b");
        System.gc();

        assertThat(tokens.resolve(state, "secret").rules()).isSameAs(rules.get());
    }

    private static State withToken(Instant expiresAt) {
        AclToken token = AclToken.of(t -> {
            t.accessorId = "accessor";
            t.secretId = "secret";
            t.expirationTime = expiresAt.toString();
        });
        var tx = new Tx(State.empty(), 1, 1);
        var _ = new AclOp.CreateToken(token, Duration.ofDays(1).toMillis()).apply(tx);
        return tx.after();
    }

    private Authorizer agent(DefaultPolicy defaultPolicy) {
        return new StateTokenResolver(
                        "dc1", defaultPolicy, _ -> List.of(new StateTokenResolver.Claim("n1", "", true)), clock)
                .resolve(State.empty(), "announced");
    }

    /** An upgrade, a restore or an import can leave Consul's rules in the stored policy. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void readOnlyPolicyNeitherGrantsNorDeniesKeyring(boolean hasKeyringPolicy) {
        String keyring = "keyring = \"read\"";
        var tx = new Tx(State.empty(), 1, 1);
        AclTables.put(tx, AclTables.POLICIES, AclPolicy.of(AclTables.READ_ONLY.id(), "old", "", keyring));
        AclTables.put(tx, AclTables.POLICIES, AclPolicy.of("other", "other", "", hasKeyringPolicy ? keyring : ""));
        var links = List.of(new AclGrants.Link(AclTables.READ_ONLY.id(), ""), new AclGrants.Link("other", ""));
        var grants = new AclGrants(links, List.of(), List.of(), List.of());
        AclTables.put(tx, AclTables.newToken("accessor", "secret", "", grants, ""), 0);

        Authorizer caller =
                new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), clock).resolve(tx.after(), "secret");

        assertThat(caller.allows(Permission.read(Resource.KEYRING, ""))).isEqualTo(hasKeyringPolicy);
        assertThat(caller.allows(Permission.read(Resource.OPERATOR, ""))).isTrue();
    }
}
