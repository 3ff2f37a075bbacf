package registry.common.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The access that an ACL rule grants. Each level includes the levels before it. */
public enum AccessLevel {
    DENY,
    READ,
    /**
     * Permission to run prefix queries on keys. Such queries require it only if {@code acl.enable_key_list_policy} is
     * set. Valid only in key rules.
     */
    LIST,
    WRITE;

    public static Optional<AccessLevel> of(String name) {
        return Arrays.stream(values())
                .filter(level -> level.toString().equals(name))
                .findFirst();
    }

    boolean includes(AccessLevel other) {
        return compareTo(other) >= 0;
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
