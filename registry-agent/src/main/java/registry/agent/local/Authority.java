package registry.agent.local;

import registry.common.acl.Authorizer;
import registry.common.acl.Permission;

/**
 * The party on whose behalf the local state is changed. Every method of {@link LocalTables} that adds, replaces or
 * removes a service or check takes one, and consults it while it holds the lock. The permissions are therefore checked
 * against the objects that are actually changed.
 */
sealed interface Authority {
    boolean allows(Permission permission);

    /** Requires a permission, like {@link Authorizer#require(Permission, String)}. */
    void require(Permission permission, String requestedAs);

    /** A client of the HTTP API. */
    record Caller(Authorizer token) implements Authority {
        @Override
        public boolean allows(Permission permission) {
            return token.allows(permission);
        }

        @Override
        public void require(Permission permission, String requestedAs) {
            token.require(permission, requestedAs);
        }
    }

    /**
     * The agent itself, which may change everything. It acts only when it loads definitions and when it deregisters a
     * critical service.
     */
    enum Agent implements Authority {
        INSTANCE;

        @Override
        public boolean allows(Permission permission) {
            return true;
        }

        @Override
        public void require(Permission permission, String requestedAs) {}
    }
}
