package registry.server.authmethod;

import static registry.server.authmethod.AuthMethodTables.METHODS;
import static registry.server.authmethod.AuthMethodTables.RULES;

import registry.api.AclToken;
import registry.api.ApiException;
import registry.server.acl.AclOp;
import registry.server.acl.AclTables;
import registry.server.state.Keys;
import registry.server.state.Op;
import registry.server.state.StateView;
import registry.server.state.Tx;

/** A command that changes auth methods or binding rules, or creates a login token. */
public sealed interface AuthMethodOp<R> extends Op<R> {
    /** A command that creates or replaces an auth method. It returns the stored auth method. */
    record PutMethod(AuthMethod method) implements AuthMethodOp<AuthMethod> {
        @Override
        public AuthMethod apply(Tx tx) {
            AuthMethod existing = AuthMethodTables.method(tx, method.name());
            long created = existing == null ? tx.index() : existing.createIndex();
            AuthMethod stored = method.withIndexes(created, tx.index());
            tx.put(METHODS, stored);
            tx.bumpIndex(METHODS.name());
            return stored;
        }
    }

    /**
     * A command that deletes an auth method, its binding rules, and the tokens that were created by logging in with it.
     */
    record DeleteMethod(String name) implements AuthMethodOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            for (BindingRule rule : AuthMethodTables.rulesOf(tx, name)) {
                new DeleteRule(rule.id()).apply(tx);
            }
            new AclOp.DeleteTokens(AclTables.loginTokenIds(tx, name)).apply(tx);
            tx.delete(METHODS, Keys.fold(name));
            tx.bumpIndex(METHODS.name());
            return true;
        }
    }

    /** A command that creates or replaces a binding rule. It returns the stored rule. */
    record PutRule(BindingRule rule, boolean create) implements AuthMethodOp<BindingRule> {
        @Override
        public BindingRule apply(Tx tx) {
            if (AuthMethodTables.method(tx, rule.authMethod()) == null) {
                throw unknownMethod(rule.authMethod());
            }
            BindingRule existing = AuthMethodTables.rule(tx, rule.id());
            if (existing == null && !create) {
                throw unknownRule(rule.id());
            }
            long created = existing == null ? tx.index() : existing.createIndex();
            BindingRule stored = rule.withIndexes(created, tx.index());
            tx.put(RULES, stored);
            tx.bumpIndex(RULES.name());
            return stored;
        }

        static ApiException unknownMethod(String name) {
            return ApiException.rejected("cannot find auth method with name \"%s\"", name);
        }

        static ApiException unknownRule(String id) {
            return ApiException.rejected("cannot find binding rule %s", id);
        }
    }

    record DeleteRule(String id) implements AuthMethodOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            tx.delete(RULES, Keys.fold(id));
            tx.bumpIndex(RULES.name());
            return true;
        }
    }

    /**
     * A command that creates the token for a verified login. It returns the token as JSON.
     *
     * <p>The accessor IDs of all tokens created with the same JWT share their first {@link #JWT_PREFIX_LENGTH}
     * characters. The tokens of one JWT can therefore be counted without an additional table. The number of tokens per
     * JWT is limited, so that a replayed JWT cannot exhaust the token limit of the whole auth method.
     *
     * @param lifetimeMillis the time until the token expires, or 0 if it never expires
     * @param methodIndex the modify index of the auth method that verified the JWT
     */
    record Login(AclToken token, long lifetimeMillis, long methodIndex) implements AuthMethodOp<String> {
        static final int MAX_TOKENS_PER_METHOD = 20_000;
        static final int MAX_TOKENS_PER_JWT = 256;

        /**
         * The number of leading characters of an accessor ID that are derived from the JWT. These characters are the
         * first two groups of the UUID.
         */
        static final int JWT_PREFIX_LENGTH = 13;

        @Override
        public String apply(Tx tx) {
            requireAllowed(tx);
            return new AclOp.CreateToken(token, lifetimeMillis).apply(tx);
        }

        /**
         * Throws an {@link ApiException} if the auth method has been changed or deleted since it verified the JWT, or
         * if the auth method or the JWT has reached its token limit.
         */
        void requireAllowed(StateView state) {
            String name = token.authMethod();
            AuthMethod method = AuthMethodTables.method(state, name);
            if (method == null || method.modifyIndex() > methodIndex) {
                throw ApiException.rejected("auth method \"%s\" changed during the login; log in again", name);
            }
            if (AclTables.loginTokenCount(state, name) >= MAX_TOKENS_PER_METHOD) {
                throw limitReached("auth method \"" + name + '"', MAX_TOKENS_PER_METHOD);
            }
            String id = AclTables.key(token);
            String prefix = id.substring(0, Math.min(id.length(), JWT_PREFIX_LENGTH));
            if (state.table(AclTables.TOKENS).viewBelow(prefix).size() >= MAX_TOKENS_PER_JWT) {
                throw limitReached("this JWT", MAX_TOKENS_PER_JWT);
            }
        }

        private static ApiException limitReached(String owner, int limit) {
            return ApiException.rejected(
                    "%s has reached the limit of %d ACL tokens; log out or delete unused tokens. To "
                            + "make new tokens expire, set MaxTokenTTL on the auth method",
                    owner, limit);
        }
    }
}
