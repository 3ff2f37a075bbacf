package registry.server.acl;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.common.util.Sha256;
import registry.server.state.State;

/**
 * The ACL objects that a primary datacenter sends to its secondaries: roles, global tokens, and policies other than the
 * built-in ones.
 *
 * @param cluster the identity of the source's ACL system, which is the creation time of its anonymous token. That token
 *     is created once and cannot be deleted, so the identity survives a restore, a recovery and a bootstrap reset, but
 *     not a rebuild.
 * @param digest the digest of all objects. An index cannot show whether a secondary is up to date, because indexes can
 *     go backward in a recovery or a restore.
 * @param now the source's wall-clock time, from which the remaining token lifetimes are computed
 * @param complete false if the secondary is already up to date, in which case the lists are empty
 */
record AclReplicationPayload(
        String cluster,
        String digest,
        Instant now,
        boolean complete,
        List<AclPolicy> policies,
        List<AclRole> roles,
        List<AclToken> tokens) {
    private static final Set<String> BUILT_IN = Set.of(AclTables.MANAGEMENT, AclTables.READ_ONLY.id());

    /** Creates the payload for a secondary whose last payload had {@code knownDigest}. */
    static AclReplicationPayload of(State state, String knownDigest, Instant now) {
        List<AclPolicy> policies = state.table(AclTables.POLICIES).rows().values().stream()
                .filter(policy -> !BUILT_IN.contains(policy.id()))
                .toList();
        List<AclRole> roles = List.copyOf(state.table(AclTables.ROLES).rows().values());
        List<AclToken> tokens =
                AclTables.tokens(state).stream().filter(token -> !token.local()).toList();
        MessageDigest hashes = Sha256.newDigest();
        Stream.of(policies, roles, tokens)
                .flatMap(List::stream)
                .forEach(object -> hashes.update(object.hash().getBytes(UTF_8)));
        String digest = HexFormat.of().formatHex(hashes.digest());
        String cluster = AclTables.anonymous(state).createTime();
        return digest.equals(knownDigest)
                ? new AclReplicationPayload(cluster, digest, now, false, List.of(), List.of(), List.of())
                : new AclReplicationPayload(cluster, digest, now, true, policies, roles, tokens);
    }
}
