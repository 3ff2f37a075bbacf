package registry.server.acl;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.server.state.Deterministic;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The table that records which tokens, policies and roles are replicas from the primary datacenter.
 *
 * <p>All other objects are <em>local</em>. A replica becomes local if it is modified in this datacenter, which is
 * possible only while replication is not configured. Writes to a local object are applied in this datacenter instead of
 * being forwarded.
 *
 * <p>If a local object differs from the primary datacenter's version, replication does not overwrite it. The only
 * exception is the anonymous token, which is overwritten if it has no permissions.
 */
@Deterministic
public final class ReplicatedAclTable {
    /**
     * The record of one replicated object.
     *
     * @param key the name of the object's table, a slash, and the object's ID
     * @param source the object's hash in the primary datacenter
     * @param stored the object's hash when it was stored here, used to detect local modifications
     * @param cluster the identity of the source cluster; see {@link AclReplicationPayload#cluster}
     */
    record Copied(String key, String source, String stored, String cluster) {}

    public static final TableDef<Copied> REPLICAS =
            TableDef.of("acl-copies", Copied.class, Copied::key, List.of()).restoredBy((row, here, into) -> row);

    /**
     * The key of the index at which the ACLs were imported from Consul. It contains a slash, so that restoring another
     * snapshot removes it.
     */
    public static final String IMPORTED = "imported/acl";

    private ReplicatedAclTable() {}

    private static String key(TableDef<?> table, String id) {
        return table.name() + "/" + id;
    }

    private static @Nullable String hash(@Nullable Object row) {
        return switch (row) {
            case AclObject<?> object -> object.hash();
            case StoredToken token -> token.token().hash();
            case null, default -> null;
        };
    }

    /**
     * Returns whether the object exists and either was created in this datacenter or has been modified here since it
     * was replicated.
     */
    static boolean isLocal(StateView state, TableDef<?> table, String id) {
        String hash = hash(state.get(table, id));
        Copied copy = state.get(REPLICAS, key(table, id));
        return hash != null && (copy == null || !copy.stored().equals(hash));
    }

    /**
     * Returns whether all existing replicas came from a cluster other than {@code cluster}. Returns false if there are
     * no replicas.
     */
    static boolean isDifferentCluster(StateView state, String cluster) {
        var copies = state.table(REPLICAS).rows().values();
        return !copies.isEmpty()
                && copies.stream().noneMatch(copy -> copy.cluster().equals(cluster));
    }

    /**
     * Marks an object as a replica, and ACLs as bootstrapped. Call this after the object has been stored.
     *
     * @param source the object's hash in the primary datacenter
     */
    static void recordReplica(Tx tx, TableDef<?> table, String id, String source, String cluster) {
        String stored = Objects.requireNonNull(hash(tx.get(table, id)));
        tx.put(REPLICAS, new Copied(key(table, id), source, stored, cluster));
        AclTables.markBootstrapped(tx);
    }

    /**
     * Marks the objects that Consul had replicated from {@code cluster} as replicas, so that they follow its updates
     * and deletions. Consul does not record which objects it replicated, but all global objects of its secondary
     * datacenters come from the primary.
     */
    static void adoptImported(Tx tx, String cluster) {
        if (hasImportedReplicas(tx, cluster)) {
            adoptAll(tx, cluster);
        }
        // Decide only once, because replication can replace the anonymous token.
        tx.drop(IMPORTED);
    }

    private static void adoptAll(Tx tx, String cluster) {
        for (AclPolicy policy : tx.table(AclTables.POLICIES).rows().values()) {
            if (!policy.id().equals(AclTables.MANAGEMENT) && !policy.id().equals(AclTables.READ_ONLY.id())) {
                adopt(tx, AclTables.POLICIES, policy.id(), policy, cluster);
            }
        }
        for (AclRole role : tx.table(AclTables.ROLES).rows().values()) {
            adopt(tx, AclTables.ROLES, role.id(), role, cluster);
        }
        for (AclToken token : AclTables.tokens(tx)) {
            if (!token.local()) {
                adopt(tx, AclTables.TOKENS, AclTables.key(token), token, cluster);
            }
        }
    }

    private static void adopt(Tx tx, TableDef<?> table, String id, AclObject<?> object, String cluster) {
        if (object.modifyIndex() <= tx.index(IMPORTED)) {
            recordReplica(tx, table, id, object.hash(), cluster);
        }
    }

    /**
     * Returns whether the ACLs were imported from a Consul datacenter that replicated the tokens of {@code cluster}.
     * Such a datacenter has that cluster's anonymous token.
     */
    private static boolean hasImportedReplicas(StateView state, String cluster) {
        return state.index(IMPORTED) != 0
                && AclTables.anonymous(state).createTime().equals(cluster);
    }

    /**
     * Deletes a replicated token, role or policy, and its record in {@link #REPLICAS}. If the object has been modified
     * in this datacenter, the record is deleted but the object is kept.
     */
    static void remove(Tx tx, String key) {
        for (TableDef<?> table : List.of(AclTables.TOKENS, AclTables.ROLES, AclTables.POLICIES)) {
            String id = key.substring(key.indexOf('/') + 1);
            if (key.equals(key(table, id)) && !isLocal(tx, table, id)) {
                tx.delete(table, id);
            }
        }
        tx.delete(REPLICAS, key);
    }

    /** The changes that bring the replicas in line with the primary datacenter. */
    static final class Difference {
        /** The size at which a command is split, well below the maximum Raft entry size. */
        private static final int MAX_COMMAND_BYTES = 4 << 20;

        private final StateView local;
        private final AclReplicationPayload remote;
        private final Set<String> remoteKeys = new HashSet<>();
        private final Set<String> skippedIds = new HashSet<>();
        private final List<AclPolicy> policies = new ArrayList<>();
        private final List<AclRole> roles = new ArrayList<>();
        private final List<AclOp.CreateToken> tokens = new ArrayList<>();
        private final List<String> conflicts = new ArrayList<>();

        Difference(StateView local, AclReplicationPayload remote) {
            this.local = local;
            this.remote = remote;
            for (AclPolicy each : remote.policies()) {
                String title = "policy \"%s\"".formatted(each.name());
                if (selectForReplication(AclTables.POLICIES, each, each.name(), title, List.of())) {
                    policies.add(AclObjects.withoutIndex(each));
                }
            }
            for (AclRole each : remote.roles()) {
                String title = "role \"%s\"".formatted(each.name());
                var links = each.grants().policies();
                if (selectForReplication(AclTables.ROLES, each, each.name(), title, links)) {
                    roles.add(AclObjects.withoutIndex(each));
                }
            }
            for (AclToken each : remote.tokens()) {
                String expirationTime = each.expirationTime();
                long remainingMillis = expirationTime.isEmpty()
                        ? 0
                        : remote.now().until(Instant.parse(expirationTime)).toMillis();
                String title = "token %s \"%s\"".formatted(each.accessorId(), each.description());
                var links = new ArrayList<>(each.grants().policies());
                links.addAll(each.roles());
                String digest = AclTables.digest(each.secretId());
                var row = new StoredToken(each, 0);
                if ((expirationTime.isEmpty() || remainingMillis > 0)
                        && selectForReplication(AclTables.TOKENS, row, digest, title, links)) {
                    tokens.add(new AclOp.CreateToken(AclObjects.withoutIndex(each), remainingMillis));
                }
            }
        }

        /**
         * Notes that the primary has an object, and returns whether it is out of date here and can be replicated. An
         * object that conflicts with a local object is skipped: this method records the conflict and returns false. A
         * token or role that links to a skipped object is skipped too. Replicating it without that link could drop deny
         * rules and grant too much access. For the same reason, an earlier replica of a skipped token is deleted.
         * Earlier replicas of policies and roles stay, because local tokens may depend on their deny rules.
         *
         * @param name the object's value in the table's first secondary index. This is the name of a policy or role, or
         *     the digest of a token's secret.
         */
        private <R> boolean selectForReplication(
                TableDef<R> table, R row, String name, String title, List<AclGrants.Link> links) {
            String id = table.key().apply(row);
            String hash = Objects.requireNonNull(hash(row));
            String key = key(table, id);
            remoteKeys.add(key);
            String stored = hash(local.get(table, id));
            boolean hasSkippedLink = links.stream().anyMatch(link -> skippedIds.contains(link.id()));
            if (stored != null
                    && !hasSkippedLink
                    && new Copied(key, hash, stored, remote.cluster()).equals(local.get(REPLICAS, key))) {
                return false;
            }
            boolean nameConflicts =
                    local.table(table).group(table.secondaryIndexes().getFirst(), name).values().stream()
                            .map(table.key())
                            .anyMatch(other -> !other.equals(id) && isLocal(local, table, other));
            boolean idConflicts = isLocal(local, table, id) && !hash.equals(stored) && !isUnmodifiedAnonymousToken(id);
            if (!nameConflicts && !idConflicts && !hasSkippedLink) {
                return true;
            }
            // Nothing links to a token, and the anonymous token has the same ID as the built-in read-only policy.
            if (!(row instanceof StoredToken)) {
                skippedIds.add(id);
            } else if (!id.equals(Authorizer.ANONYMOUS)) {
                remoteKeys.remove(key);
            }
            conflicts.add(title
                    + (hasSkippedLink
                            ? ": one of its policies or roles was not replicated"
                            : ": its name, ID or secret conflicts with a local object"));
            return false;
        }

        /**
         * Returns whether {@code id} identifies the anonymous token and the local anonymous token has no grants or
         * roles. Every datacenter creates its own anonymous token, so the local one counts as a conflict only if it has
         * been given grants or roles.
         */
        private boolean isUnmodifiedAnonymousToken(String id) {
            return id.equals(Authorizer.ANONYMOUS) && AclTables.isUnprivilegedAnonymous(AclTables.anonymous(local));
        }

        List<String> conflicts() {
            return conflicts;
        }

        /**
         * Returns the next command to propose, or null if the replicas are up to date. A large difference needs several
         * commands. Deletions come first, followed by policies, roles and tokens, so that no object is stored before
         * the objects that it links to.
         */
        AclOp.@Nullable Copy nextCommand() {
            if (hasImportedReplicas(local, remote.cluster())) {
                // The objects can be compared only after a command has adopted them.
                return new AclOp.Copy(remote.cluster(), List.of(), List.of(), List.of(), List.of());
            }
            List<String> gone = local.table(REPLICAS).rows().keySet().stream()
                    .filter(key -> !remoteKeys.contains(key))
                    .toList();
            List<?> changed =
                    Stream.of(policies, roles, tokens).flatMap(List::stream).toList();
            if (gone.isEmpty() && changed.isEmpty()) {
                return null;
            }
            long bytes = Json.write(gone).length;
            int count = 0;
            for (Object each : changed) {
                bytes += Json.write(each).length;
                // An object that exceeds the limit by itself gets its own command.
                if (bytes > MAX_COMMAND_BYTES && (count > 0 || !gone.isEmpty())) {
                    break;
                }
                count++;
            }
            return new AclOp.Copy(
                    remote.cluster(),
                    first(policies, count),
                    first(roles, count - policies.size()),
                    first(tokens, count - policies.size() - roles.size()),
                    gone);
        }

        private static <T> List<T> first(List<T> objects, int count) {
            return List.copyOf(objects.subList(0, Math.clamp(count, 0, objects.size())));
        }
    }
}
