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
 * Which tokens, policies and roles are copies of the primary datacenter's. All others belong to
 * this datacenter, also copies that were changed here while it had no primary: they are changed
 * here, and no copy takes their place.
 */
@Deterministic
public final class ReplicatedAclTable {
    /**
     * A copied object.
     *
     * @param key the name of its table, a slash, and its ID
     * @param source its hash in the primary datacenter
     * @param cluster as {@link AclReplicationPayload#cluster}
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

    /** Whether there is an object that belongs to this datacenter. */
    static boolean isOwn(StateView state, TableDef<?> table, String id) {
        String hash = hash(state.get(table, id));
        Copied copy = state.get(COPIES, key(table, id));
        return hash != null && (copy == null || !copy.stored().equals(hash));
    }

    /** Whether there are copies, and all of them are of other clusters. */
    static boolean isStranger(StateView state, String cluster) {
        var copies = state.table(COPIES).rows().values();
        return !copies.isEmpty()
                && copies.stream().noneMatch(copy -> copy.cluster().equals(cluster));
    }

    /** The object is a copy now. */
    static void note(Tx tx, TableDef<?> table, String id, String source, String cluster) {
        String stored = Objects.requireNonNull(hash(tx.get(table, id)));
        tx.put(COPIES, new Copied(key(table, id), source, stored, cluster));
    }

    /** Removes a copy, unless it belongs to this datacenter by now. */
    static void remove(Tx tx, String key) {
        for (TableDef<?> table : List.of(AclTables.TOKENS, AclTables.ROLES, AclTables.POLICIES)) {
            String id = key.substring(key.indexOf('/') + 1);
            if (key.equals(key(table, id)) && !isOwn(tx, table, id)) {
                tx.delete(table, id);
            }
        }
        tx.delete(COPIES, key);
    }

    /** What is missing here of what the primary datacenter has, and what is too much. */
    static final class Difference {
        /** In one command, which is far smaller than the log allows. */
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
         * Whether an object has to be copied. One with a link to what can't be copied is not copied
         * either: a policy that is missing may be one that denies.
         *
         * @param name or digest of the secret, by which the table is grouped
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
                                    ? ": a policy or role of it is not copied"
                                    : ": this datacenter has another one"));
            return false;
        }

        /** The anonymous token is there from the start. */
        private boolean isUnused(String id) {
            return id.equals(Authorizer.ANONYMOUS)
                    && AclTables.anonymous(here).grants().equals(AclGrants.NONE)
                    && AclTables.anonymous(here).roles().isEmpty();
        }

        List<String> conflicts() {
            return conflicts;
        }

        /** A command that makes up for the difference or a part of it; null when there is none. */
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
