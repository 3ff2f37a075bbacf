package registry.rpc.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The access that an ACL rule grants. Each level includes the levels before it. */
public enum AccessLevel {
    DENY,
    READ,
    /** Permission to read all keys under a prefix. Valid only in key rules. */
    LIST,
    WRITE;

    public static Optional<AccessLevel> of(String name) {
        return Arrays.stream(values()).filter(level -> level.toString().equals(name)).findFirst();
    }

    boolean includes(AccessLevel other) {
        return compareTo(other) >= 0;
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
