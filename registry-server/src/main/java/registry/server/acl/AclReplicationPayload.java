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
 * The ACL objects that a primary datacenter sends to its secondaries: roles, global tokens, and
 * policies other than the built-in ones.
 *
 * @param cluster the identity of the source cluster, which changes when the cluster is recreated or
 *     restored from a snapshot, or when its ACLs are bootstrapped again
 * @param now the source's wall-clock time, from which the remaining token lifetimes are computed
 * @param complete false if the secondary is already up to date, in which case the lists are empty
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

    /** Creates the payload for a secondary that has replicated up to {@code knownIndex}. */
    static AclReplicationPayload of(State state, String clusterId, long knownIndex) {
        String cluster = clusterId + "/" + state.index(AclTables.BOOTSTRAP);
        if (state.index(TokenResolver.SCOPE) == knownIndex) {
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
