package registry.server.acl;

import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclObject;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.server.acl.AclObjects.Kind;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * A command that changes tokens, policies, roles or node token bindings. Commands that return an object return it as
 * JSON.
 */
public sealed interface AclOp<T> extends Op<T> {
    /**
     * A command that creates the global-management policy, the anonymous token and the configured management token, if
     * they are missing.
     *
     * @param created the creation time of the anonymous token
     * @param management the initial management token, or null if none is configured
     */
    record Initialize(String created, @Nullable AclToken management) implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            if (tx.get(AclTables.POLICIES, AclTables.MANAGEMENT) == null) {
                AclTables.put(
                        tx,
                        AclTables.POLICIES,
                        AclPolicy.of(
                                AclTables.MANAGEMENT,
                                "global-management",
                                "Builtin Policy that grants unlimited access",
                                AclTables.formatRules(CompiledPolicy.EVERYTHING)));
            }
            if (tx.get(AclTables.TOKENS, Authorizer.ANONYMOUS) == null) {
                AclTables.put(tx, AclTables.newAnonymous(created), 0);
            }
            if (management != null && !AclTables.isSecretInUse(tx, management.secretId())) {
                AclTables.put(tx, management, 0);
            }
            return true;
        }
    }

    /**
     * A command that creates the first management token and returns it.
     *
     * @param reset the index in the bootstrap reset file, or 0 if there is no such file. A nonzero value must equal the
     *     {@linkplain AclTables#BOOTSTRAP reset index}.
     */
    record Bootstrap(AclToken token, long reset) implements AclOp<String> {
        /** Throws an {@link ApiException} if the state does not allow this bootstrap. */
        void requireAllowed(StateView state) {
            long last = state.index(AclTables.BOOTSTRAP);
            if (reset != 0 && reset != last) {
                throw ApiException.rejected(
                        "Invalid bootstrap reset index (specified %d, reset index: %d)", reset, last);
            }
            if (last != 0 && reset == 0) {
                throw new ApiException(
                        ApiException.Kind.FORBIDDEN,
                        "Permission denied: ACL bootstrap no longer allowed (%s: %d)"
                                .formatted(ErrorTexts.ACL_RESET_INDEX, last));
            }
        }

        @Override
        public String apply(Tx tx) {
            requireAllowed(tx);
            // A new leader may not have created the built-in objects yet.
            new Initialize(token.createTime(), null).apply(tx);
            String created = new CreateToken(token, 0).apply(tx);
            tx.bumpIndex(AclTables.BOOTSTRAP);
            return created;
        }
    }

    /**
     * A command that creates a token and returns it.
     *
     * @param lifetimeMillis the time until the token expires, or 0 if it never expires
     */
    record CreateToken(AclToken token, long lifetimeMillis) implements AclOp<String> {
        @Override
        public String apply(Tx tx) {
            if (tx.get(AclTables.TOKENS, AclTables.key(token)) != null) {
                throw ApiException.rejected("Invalid Token: AccessorID is already in use");
            }
            if (AclTables.isSecretInUse(tx, token.secretId())) {
                throw ApiException.rejected("Invalid Token: SecretID is already in use");
            }
            return toJson(tx, AclTables.put(tx, AclObjects.resolveLinks(tx, token), deadline(tx)));
        }

        private long deadline(Tx tx) {
            return lifetimeMillis == 0 ? 0 : tx.time() + lifetimeMillis;
        }
    }

    /** A command that updates the description, roles and other grants of a token. It returns the updated token. */
    record UpdateToken(AclToken token) implements AclOp<String> {
        @Override
        public String apply(Tx tx) {
            StoredToken before = tx.get(AclTables.TOKENS, AclTables.key(token));
            if (before == null || before.isExpired(tx.time())) {
                throw ApiException.rejected("Cannot find token \"" + token.accessorId() + '"');
            }
            AclToken old = before.token();
            if (!token.secretId().isEmpty() && !token.secretId().equals(old.secretId())) {
                throw ApiException.rejected("Changing a tokens SecretID is not permitted");
            }
            if (token.local() != old.local()) {
                throw ApiException.rejected("cannot toggle local mode of " + old.accessorId());
            }
            if (!token.expirationTime().isEmpty() && !token.expirationTime().equals(old.expirationTime())) {
                throw ApiException.rejected("Cannot change expiration time of " + old.accessorId());
            }
            AclToken changed = token.with(t -> {
                t.secretId = old.secretId();
                t.expirationTime = old.expirationTime();
                t.createTime = old.createTime();
                t.authMethod = old.authMethod();
            });
            return toJson(tx, AclTables.put(tx, AclObjects.resolveLinks(tx, changed), before.deadline()));
        }
    }

    /** A command that deletes tokens. Unknown IDs are ignored. */
    record DeleteTokens(List<String> accessorIds) implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            accessorIds.forEach(id -> delete(tx, AclTables.TOKENS, id));
            return true;
        }
    }

    /**
     * A command that records which node token may act for a node; see {@code NodeTokenBinder}. It does nothing if the
     * node is already bound to a token.
     */
    record BindNode(NodeToken token) implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            if (AclTables.boundTo(tx, token.node()) == null) {
                tx.put(AclTables.NODES, token);
            }
            return true;
        }
    }

    /**
     * A command that creates a policy or replaces the policy with the same ID. Its result is the stored policy as JSON.
     */
    record PutPolicy(AclPolicy policy, boolean create) implements AclOp<String> {
        @Override
        public String apply(Tx tx) {
            AclPolicy before = tx.get(AclTables.POLICIES, policy.id());
            boolean management = policy.id().equals(AclTables.MANAGEMENT);
            if (management && before != null && !policy.rules().equals(before.rules())) {
                throw ApiException.rejected(
                        "Changing the Rules for the builtin global-management policy is not permitted");
            }
            if (management && !policy.datacenters().isEmpty()) {
                throw ApiException.rejected(
                        "Changing the Datacenters of the builtin global-management policy is not permitted");
            }
            return put(tx, AclObjects.POLICY, policy, create);
        }
    }

    /** A command that deletes a policy. Links to it no longer appear in tokens and roles. */
    record DeletePolicy(String id) implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            return delete(tx, AclTables.POLICIES, id, AclTables.TOKENS, AclTables.ROLES);
        }
    }

    /**
     * A command that stores a role and returns the stored role as JSON. It replaces any role with the same ID. If
     * {@code create} is false, the role must already exist.
     */
    record PutRole(AclRole role, boolean create) implements AclOp<String> {
        @Override
        public String apply(Tx tx) {
            AclGrants linked = AclObjects.resolveLinks(tx, role.grants());
            return put(tx, AclObjects.ROLE, role.with(role.id(), linked), create);
        }
    }

    /** A command that deletes a role. Links to it no longer appear in tokens. */
    record DeleteRole(String id) implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            return delete(tx, AclTables.ROLES, id, AclTables.TOKENS);
        }
    }

    /**
     * A command that stores replicas of the primary datacenter's objects and deletes obsolete replicas. It does not
     * check whether the policies and roles that the objects link to exist.
     *
     * @param cluster the identity of the source cluster; see {@link AclReplicationPayload#cluster}
     * @param gone the {@link ReplicatedAclTable#REPLICAS} keys of the replicas to delete. A replica that has been
     *     modified in this datacenter counts as local and is kept.
     */
    record Copy(
            String cluster, List<AclPolicy> policies, List<AclRole> roles, List<CreateToken> tokens, List<String> gone)
            implements AclOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            ReplicatedAclTable.adoptImported(tx, cluster);
            gone.forEach(key -> ReplicatedAclTable.remove(tx, key));
            for (AclPolicy each : policies) {
                AclTables.put(tx, AclTables.POLICIES, each);
                ReplicatedAclTable.recordReplica(tx, AclTables.POLICIES, each.id(), each.hash(), cluster);
            }
            for (AclRole each : roles) {
                AclTables.put(tx, AclTables.ROLES, each);
                ReplicatedAclTable.recordReplica(tx, AclTables.ROLES, each.id(), each.hash(), cluster);
            }
            for (CreateToken each : tokens) {
                AclToken token = each.token();
                AclTables.put(tx, token, each.deadline(tx));
                ReplicatedAclTable.recordReplica(tx, AclTables.TOKENS, AclTables.key(token), token.hash(), cluster);
            }
            AclTables.bumpIndexes(tx, AclTables.TOKENS, AclTables.POLICIES, AclTables.ROLES);
            return true;
        }
    }

    private static <R extends AclObject<R>> String put(Tx tx, Kind<R> kind, R object, boolean create) {
        String id = kind.table().key().apply(object);
        String name = kind.name().apply(object);
        R before = tx.get(kind.table(), id);
        if (!create && before == null) {
            throw ApiException.rejected("cannot find %s %s", kind.lowercaseTitle(), id);
        }
        R sameName = kind.named(tx, name);
        if (sameName != null && !kind.table().key().apply(sameName).equals(id)) {
            throw ApiException.rejected("Invalid %1$s: A %1$s with Name \"%2$s\" already exists", kind.title(), name);
        }
        R stored = AclTables.put(tx, kind.table(), object);
        if (before != null && !kind.name().apply(before).equals(name)) {
            // Token and role responses include the names of linked objects, so a rename must wake
            // the blocking queries on both tables.
            AclTables.bumpIndexes(tx, AclTables.TOKENS, AclTables.ROLES);
        }
        return toJson(tx, stored);
    }

    /**
     * Deletes an object if it exists.
     *
     * @param linkingTables the tables whose rows may link to the object. Their Raft indexes are advanced along with
     *     that of the object's table.
     */
    private static boolean delete(Tx tx, TableDef<?> def, String id, TableDef<?>... linkingTables) {
        if (tx.get(def, id) != null) {
            tx.delete(def, id);
            AclTables.bumpIndexes(tx, def);
            AclTables.bumpIndexes(tx, linkingTables);
        }
        return true;
    }

    private static String toJson(Tx tx, Object object) {
        byte[] json = Json.write(AclObjects.withLinkNames(tx, object));
        return new String(json, StandardCharsets.UTF_8);
    }
}
