package registry.server.acl;

import java.time.Instant;
import java.util.List;
import java.util.Set;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.server.rpc.TokenResolver;
import registry.server.state.State;

/**
 * What a datacenter gives to those whose primary it is: all but what each datacenter has by itself.
 *
 * @param cluster another text after the cluster was founded anew, restored from a snapshot, or
 *     bootstrapped again
 * @param now the wall clock there, by which its tokens expire
 * @param complete false when the reader has the rest already; it is left out then
 */
record AclReplicationPayload(
        String cluster,
        Instant now,
        boolean complete,
        List<AclPolicy> policies,
        List<AclRole> roles,
        List<AclToken> tokens) {
    private static final Set<String> BUILT_IN =
            Set.of(AclTables.MANAGEMENT, AclTables.READ_ONLY.id());

    /**
     * @param known index of what the reader has
     */
    static AclReplicationPayload of(State state, String clusterId, long known) {
        String cluster = clusterId + "/" + state.index(AclTables.BOOTSTRAP);
        if (state.index(TokenResolver.SCOPE) == known) {
            return new AclReplicationPayload(
                    cluster, Instant.now(), false, List.of(), List.of(), List.of());
        }
        return new AclReplicationPayload(
                cluster,
                Instant.now(),
                true,
                state.table(AclTables.POLICIES).rows().values().stream()
                        .filter(policy -> !BUILT_IN.contains(policy.id()))
                        .toList(),
                List.copyOf(state.table(AclTables.ROLES).rows().values()),
                AclTables.tokens(state).stream().filter(token -> !token.local()).toList());
    }
}
