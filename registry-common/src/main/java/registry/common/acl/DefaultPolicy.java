package registry.common.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The decision for requests that no ACL rule covers. */
public enum DefaultPolicy {
    ALLOW,
    DENY,
    /**
     * Allows every request, even one that a rule denies. The exception is ACL management, which still requires an
     * explicit rule. Requests that {@link #DENY} would deny are recorded in {@link AclDenials}.
     */
    WARN;

    public static Optional<DefaultPolicy> of(String name) {
        return Arrays.stream(values())
                .filter(policy -> policy.toString().equals(name))
                .findFirst();
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
