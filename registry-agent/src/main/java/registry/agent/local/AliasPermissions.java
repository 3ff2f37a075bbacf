package registry.agent.local;

import registry.common.acl.Permission;

/** The ACL lookup that decides whether an alias check may copy the output of another local check. */
public interface AliasPermissions {
    /**
     * Returns whether a token has a permission. Does not block. If the token has not been resolved yet, returns false
     * and resolves it in the background. {@code onResolved} then runs on another thread if the resolution succeeds.
     */
    boolean allows(String secret, Permission permission, Runnable onResolved);
}
