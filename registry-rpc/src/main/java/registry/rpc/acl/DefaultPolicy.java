package registry.rpc.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** What happens to requests that no rule is about. */
public enum DefaultPolicy {
    ALLOW,
    DENY,
    /** Everything is allowed, and {@link AclDenials} notes what DENY would refuse. */
    WARN;

    public static Optional<DefaultPolicy> of(String word) {
        return Arrays.stream(values()).filter(each -> each.toString().equals(word)).findFirst();
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
