package registry.server.acl;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.Resource;
import registry.common.acl.Rule;
import registry.common.util.Sha256;
import registry.server.rpc.TokenResolver;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The tables of tokens, policies, roles and node token bindings. For blocking queries, the token, policy and role
 * tables each store a Raft index under the table's name.
 */
@Deterministic
public final class AclTables {
    /** The ID of the built-in global-management policy, which grants every permission. */
    public static final String MANAGEMENT = "00000000-0000-0000-0000-000000000001";

    /**
     * The built-in policy that grants read access to everything except the keyring, because the gossip key can be
     * enough to join as a server. It has no deny rule for the keyring, which would override the token's other policies.
     *
     * <p>These rules apply even if the stored policy has others, as it does after an import from Consul until the
     * leader has updated it.
     */
    public static final AclPolicy READ_ONLY = AclPolicy.of(
            "00000000-0000-0000-0000-000000000002",
            "builtin/global-read-only",
            "Builtin Policy that grants read-only access to everything except the keyring",
            formatRules(Rule.everywhere(AccessLevel.READ).stream()
                    .filter(rule -> rule.resource() != Resource.KEYRING)
                    .toList()));

    /**
     * The key of the reset index, which is 0 until {@link #markBootstrapped}. The key contains no slash, so it survives
     * the restore of a snapshot that lacks it.
     */
    static final String BOOTSTRAP = "acl-bootstrap";

    private static final TableDef.SecondaryIndex<StoredToken> BY_SECRET =
            new TableDef.SecondaryIndex<>(row -> digest(row.token().secretId()));

    private static final TableDef.SecondaryIndex<StoredToken> BY_AUTH_METHOD = new TableDef.SecondaryIndex<>(row ->
            row.token().authMethod().isEmpty() ? null : Keys.fold(row.token().authMethod()));

    public static final TableDef<StoredToken> TOKENS = TableDef.of(
                    "acl-tokens", StoredToken.class, row -> key(row.token()), List.of(BY_SECRET, BY_AUTH_METHOD))
            .restoredBy(
                    (row, current, offset) -> new StoredToken(
                            withRestoreIndex(row.token(), offset),
                            row.deadline() == 0 ? 0 : row.deadline() + offset.timeShift()),
                    "acl-tokens",
                    TokenResolver.SCOPE);

    public static final TableDef<AclPolicy> POLICIES = TableDef.of(
                    "acl-policies",
                    AclPolicy.class,
                    AclPolicy::id,
                    List.of(new TableDef.SecondaryIndex<>(AclPolicy::name)))
            .restoredBy((row, current, offset) -> withRestoreIndex(row, offset), "acl-policies");

    public static final TableDef<AclRole> ROLES = TableDef.of(
                    "acl-roles", AclRole.class, AclRole::id, List.of(new TableDef.SecondaryIndex<>(AclRole::name)))
            .restoredBy((row, current, offset) -> withRestoreIndex(row, offset), "acl-roles");

    /** The node tokens of agents, keyed by lowercase node name. */
    public static final TableDef<NodeToken> NODES =
            TableDef.of("acl-nodes", NodeToken.class, row -> Keys.fold(row.node()), List.of());

    private AclTables() {}

    /**
     * Returns a token's key in {@link #TOKENS}. The key is the AccessorID in lowercase, because AccessorIDs are
     * case-insensitive, unlike secrets.
     */
    public static String key(AclToken token) {
        return Keys.fold(token.accessorId());
    }

    private static <R extends AclObject<R>> R withRestoreIndex(R row, TableDef.RestoreOffset offset) {
        return row.withHashAndIndexes(row.hash(), row.createIndex(), offset.index());
    }

    /** Returns a stored policy with the rules that apply; see {@link #READ_ONLY}. */
    static AclPolicy effective(AclPolicy stored) {
        return stored.id().equals(READ_ONLY.id()) && !stored.rules().equals(READ_ONLY.rules())
                ? AclPolicy.of(stored.id(), stored.name(), stored.description(), READ_ONLY.rules())
                : stored;
    }

    static String formatRules(List<Rule> rules) {
        return rules.stream().map(Rule::toString).collect(Collectors.joining("\n"));
    }

    /** Returns the unexpired token with the given SecretID, or null if there is none. */
    public static @Nullable AclToken bySecret(StateView state, String secret) {
        return state.table(TOKENS).group(BY_SECRET, digest(secret)).values().stream()
                .filter(row -> !row.isExpired(state.time()))
                .map(StoredToken::token)
                .findFirst()
                .orElse(null);
    }

    /**
     * Returns the digest of the node token that a node is bound to, or null if the node is not bound. Once a node is
     * bound, no other node token may act for it; see {@code NodeTokenBinder}.
     */
    public static @Nullable String boundTo(StateView state, String node) {
        NodeToken bound = state.get(NODES, Keys.fold(node));
        return bound == null ? null : bound.digest();
    }

    /** Returns the anonymous token, which applies to requests without a token. */
    static AclToken anonymous(StateView state) {
        StoredToken row = state.get(TOKENS, Authorizer.ANONYMOUS);
        return row == null ? newAnonymous("") : row.token();
    }

    static AclToken newAnonymous(String created) {
        return newToken(Authorizer.ANONYMOUS, Authorizer.ANONYMOUS_SECRET, "Anonymous Token", AclGrants.NONE, created);
    }

    static AclToken newToken(String accessorId, String secretId, String description, AclGrants grants, String created) {
        return AclToken.of(t -> {
            t.accessorId = accessorId;
            t.secretId = secretId;
            t.description = description;
            t.grants = grants;
            t.createTime = created;
        });
    }

    /**
     * Returns the token with the given AccessorID, or null if the token does not exist or has expired. The AccessorID
     * must be in lowercase.
     */
    static @Nullable AclToken token(StateView state, String accessorId) {
        StoredToken row = state.get(TOKENS, accessorId);
        return row == null || row.isExpired(state.time()) ? null : row.token();
    }

    public static List<AclToken> tokens(StateView state) {
        return state.table(TOKENS).rows().values().stream()
                .filter(row -> !row.isExpired(state.time()))
                .map(StoredToken::token)
                .toList();
    }

    /**
     * Returns the lowercase AccessorIDs of the tokens that expire at or before {@code time}, which is in cluster time
     * ({@link registry.server.state.State#time}).
     */
    public static List<String> expiredTokenIds(StateView state, long time) {
        return state.table(TOKENS).rows().values().stream()
                .filter(row -> row.isExpired(time))
                .map(row -> key(row.token()))
                .toList();
    }

    /** Returns the number of tokens that were created by logging in with the given auth method. */
    public static int loginTokenCount(StateView state, String authMethod) {
        return state.table(TOKENS).group(BY_AUTH_METHOD, Keys.fold(authMethod)).size();
    }

    /**
     * Returns the lowercase AccessorIDs of the tokens that were created by logging in with the given auth method.
     * Replicated tokens are omitted, because they belong to an auth method of the primary datacenter.
     */
    public static List<String> loginTokenIds(StateView state, String authMethod) {
        return state.table(TOKENS).group(BY_AUTH_METHOD, Keys.fold(authMethod)).values().stream()
                .filter(row -> !isReplicated(state, row.token()))
                .map(row -> key(row.token()))
                .toList();
    }

    /**
     * Returns whether a stored token was replicated from the primary datacenter and has not been modified in this
     * datacenter since then.
     */
    public static boolean isReplicated(StateView state, AclToken token) {
        return !ReplicatedAclTable.isLocal(state, TOKENS, key(token));
    }

    public static OptionalLong nextDeadline(StateView state) {
        return state.table(TOKENS).rows().values().stream()
                .mapToLong(StoredToken::deadline)
                .filter(deadline -> deadline > 0)
                .min();
    }

    /** Returns whether all objects that {@link AclOp.Initialize} creates already exist. */
    public static boolean isInitialized(StateView state, String managementSecret) {
        return state.get(POLICIES, MANAGEMENT) != null
                && state.get(TOKENS, Authorizer.ANONYMOUS) != null
                && (managementSecret.isEmpty() || bySecret(state, managementSecret) != null);
    }

    /**
     * Returns whether the state has a token or policy besides the built-in ones. Policies count because a secondary
     * datacenter of Consul may store no tokens.
     */
    public static boolean isUsed(StateView state) {
        return state.table(TOKENS).rows().values().stream().anyMatch(row -> !isUnprivilegedAnonymous(row.token()))
                || !List.of(MANAGEMENT, READ_ONLY.id())
                        .containsAll(state.table(POLICIES).rows().keySet());
    }

    static boolean isSecretInUse(StateView state, String secret) {
        return !state.table(TOKENS).group(BY_SECRET, digest(secret)).isEmpty();
    }

    public static <R extends AclObject<R>> R put(Tx tx, TableDef<R> def, R object) {
        R stored =
                AclObjects.prepareForStorage(tx, object, tx.get(def, def.key().apply(object)));
        tx.put(def, stored);
        bumpIndexes(tx, def);
        return stored;
    }

    /**
     * Stores a token, replacing any token with the same AccessorID, and returns it as stored. This may
     * {@linkplain #markBootstrapped mark ACLs as bootstrapped}.
     *
     * @param deadline the expiration time; see {@link StoredToken#deadline}
     */
    public static AclToken put(Tx tx, AclToken token, long deadline) {
        StoredToken before = tx.get(TOKENS, key(token));
        AclToken stored = AclObjects.prepareForStorage(tx, token, before == null ? null : before.token());
        tx.put(TOKENS, new StoredToken(stored, deadline));
        bumpIndexes(tx, TOKENS);
        if (!isUnprivilegedAnonymous(token)) {
            markBootstrapped(tx);
        }
        return stored;
    }

    /** Returns whether a token is the anonymous token and has neither grants nor roles. */
    static boolean isUnprivilegedAnonymous(AclToken token) {
        return token.accessorId().equals(Authorizer.ANONYMOUS)
                && token.grants().equals(AclGrants.NONE)
                && token.roles().isEmpty();
    }

    /**
     * Advances the Raft indexes of the given tables. Also advances the overall ACL index, which invalidates cached
     * token resolutions.
     */
    static void bumpIndexes(Tx tx, TableDef<?>... tables) {
        for (TableDef<?> table : tables) {
            tx.bumpIndex(table.name());
        }
        tx.bumpIndex(TokenResolver.SCOPE);
    }

    /**
     * Marks the ACL system as bootstrapped, unless it already is. After that, a bootstrap request succeeds only if an
     * operator has created the bootstrap reset file. Nothing removes the mark.
     *
     * <p>The mark is set when the state receives one of the following:
     *
     * <ul>
     *   <li>Any token except the unprivileged anonymous token, which every leader creates. Its permissions do not
     *       matter, because a change to a policy or role can make it a management token later.
     *   <li>Any replicated or imported token, policy or role.
     * </ul>
     */
    public static void markBootstrapped(Tx tx) {
        if (tx.index(BOOTSTRAP) == 0) {
            tx.bumpIndex(BOOTSTRAP);
        }
    }

    /** Removes the token binding of a deregistered node, so that another agent can use its name. */
    public static void unbindNode(Tx tx, String node) {
        tx.delete(NODES, Keys.fold(node));
    }

    /** Returns the digest of a secret. The digest is the key for looking up a token by its secret. */
    static String digest(String secret) {
        return Sha256.hex(secret.getBytes(StandardCharsets.UTF_8), 32);
    }
}
