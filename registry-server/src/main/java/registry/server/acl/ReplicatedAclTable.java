package registry.server.acl;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.rpc.acl.Authorizer;
import registry.server.state.Deterministic;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The table that records which tokens, policies and roles are replicas from the primary datacenter.
 * All other objects are <em>local</em>, including replicas that were modified while this datacenter
 * had no primary. Local objects are updated in this datacenter, and replication does not overwrite
 * them with different content.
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

    public static final TableDef<Copied> COPIES =
            TableDef.of("acl-copies", Copied.class, Copied::key, List.of())
                    .carriedBy((row, here, into) -> row);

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

    /** Returns whether the object exists and is local. */
    static boolean isOwn(StateView state, TableDef<?> table, String id) {
        String hash = hash(state.get(table, id));
        Copied copy = state.get(COPIES, key(table, id));
        return hash != null && (copy == null || !copy.stored().equals(hash));
    }

    /** Returns whether replicas exist and none of them came from {@code cluster}. */
    static boolean isStranger(StateView state, String cluster) {
        var copies = state.table(COPIES).rows().values();
        return !copies.isEmpty()
                && copies.stream().noneMatch(copy -> copy.cluster().equals(cluster));
    }

    /** Records that an object that was just stored is a replica. */
    static void note(Tx tx, TableDef<?> table, String id, String source, String cluster) {
        String stored = Objects.requireNonNull(hash(tx.get(table, id)));
        tx.put(COPIES, new Copied(key(table, id), source, stored, cluster));
    }

    /** Deletes the record of a replica, and the object itself unless it has become local. */
    static void remove(Tx tx, String key) {
        for (TableDef<?> table : List.of(AclTables.TOKENS, AclTables.ROLES, AclTables.POLICIES)) {
            String id = key.substring(key.indexOf('/') + 1);
            if (key.equals(key(table, id)) && !isOwn(tx, table, id)) {
                tx.delete(table, id);
            }
        }
        tx.delete(COPIES, key);
    }

    /** The changes that bring the replicas in line with the primary datacenter. */
    static final class Difference {
        /** The limit per command, which keeps a command far below the maximum Raft entry size. */
        private static final int MOST_TOKENS = 5_000;

        private final StateView here;
        private final AclReplicationPayload there;
        private final Set<String> present = new HashSet<>();
        private final Set<String> absent = new HashSet<>();
        private final List<AclPolicy> policies = new ArrayList<>();
        private final List<AclRole> roles = new ArrayList<>();
        private final List<AclOp.CreateToken> tokens = new ArrayList<>();
        private final List<String> conflicts = new ArrayList<>();

        Difference(StateView here, AclReplicationPayload there) {
            this.here = here;
            this.there = there;
            for (AclPolicy each : there.policies()) {
                String title = "policy \"%s\"".formatted(each.name());
                if (isMissing(AclTables.POLICIES, each, each.name(), title, List.of())) {
                    policies.add(AclObjects.withoutIndex(each));
                }
            }
            for (AclRole each : there.roles()) {
                String title = "role \"%s\"".formatted(each.name());
                var links = each.grants().policies();
                if (isMissing(AclTables.ROLES, each, each.name(), title, links)) {
                    roles.add(AclObjects.withoutIndex(each));
                }
            }
            for (AclToken each : there.tokens()) {
                String end = each.expirationTime();
                long left = end.isEmpty() ? 0 : there.now().until(Instant.parse(end)).toMillis();
                String title = "token %s \"%s\"".formatted(each.accessorId(), each.description());
                var links = new ArrayList<>(each.grants().policies());
                links.addAll(each.roles());
                String digest = AclTables.digest(each.secretId());
                var row = new StoredToken(each, 0);
                if ((end.isEmpty() || left > 0)
                        && isMissing(AclTables.TOKENS, row, digest, title, links)) {
                    tokens.add(new AclOp.CreateToken(AclObjects.withoutIndex(each), left));
                }
            }
        }

        /**
         * Returns whether an object must be replicated, and records a conflict if it cannot be. An
         * object that links to a conflicting object is skipped too, because the missing policy may
         * contain deny rules.
         *
         * @param name the value in the table's first secondary index: the name, or the digest of a
         *     token's secret
         */
        private <R> boolean isMissing(
                TableDef<R> table, R row, String name, String title, List<AclGrants.Link> links) {
            String id = table.key().apply(row);
            String hash = Objects.requireNonNull(hash(row));
            String key = key(table, id);
            present.add(key);
            String stored = hash(here.get(table, id));
            if (stored != null
                    && new Copied(key, hash, stored, there.cluster())
                            .equals(here.get(COPIES, key))) {
                return false;
            }
            boolean isTaken =
                    here.table(table).group(table.groupings().getFirst(), name).values().stream()
                            .map(table.key())
                            .anyMatch(other -> !other.equals(id) && isOwn(here, table, other));
            boolean isOther = isOwn(here, table, id) && !hash.equals(stored) && !isUnused(id);
            boolean isIncomplete = links.stream().anyMatch(link -> absent.contains(link.id()));
            if (!isTaken && !isOther && !isIncomplete) {
                return true;
            }
            absent.add(id);
            conflicts.add(
                    title
                            + (isIncomplete
                                    ? ": one of its policies or roles was not replicated"
                                    : ": conflicts with a local object"));
            return false;
        }

        /**
         * Returns whether the ID is that of the anonymous token and that token has no grants. Every
         * datacenter creates it, so it conflicts only after it has been modified.
         */
        private boolean isUnused(String id) {
            return id.equals(Authorizer.ANONYMOUS)
                    && AclTables.anonymous(here).grants().equals(AclGrants.NONE)
                    && AclTables.anonymous(here).roles().isEmpty();
        }

        List<String> conflicts() {
            return conflicts;
        }

        /**
         * Returns a command that applies all or part of the difference, or null if there is no
         * difference.
         */
        AclOp.@Nullable Copy op() {
            List<String> gone =
                    here.table(COPIES).rows().keySet().stream()
                            .filter(key -> !present.contains(key))
                            .toList();
            var some = List.copyOf(tokens.subList(0, Math.min(tokens.size(), MOST_TOKENS)));
            return gone.isEmpty() && policies.isEmpty() && roles.isEmpty() && some.isEmpty()
                    ? null
                    : new AclOp.Copy(there.cluster(), policies, roles, some, gone);
        }
    }
}
