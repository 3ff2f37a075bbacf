package registry.rpc.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** What a rule grants; each one includes those before it. */
public enum AccessLevel {
    DENY,
    READ,
    /** Reading all keys below a prefix; only of keys. */
    LIST,
    WRITE;

    public static Optional<AccessLevel> of(String word) {
        return Arrays.stream(values()).filter(each -> each.toString().equals(word)).findFirst();
    }

    boolean includes(AccessLevel other) {
        return compareTo(other) >= 0;
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
