package registry.common.acl;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The supported resource types of Consul's ACL rule language. */
public enum Resource {
    AGENT(true),
    EVENT(true),
    KEY(true),
    NODE(true),
    QUERY(true),
    SERVICE(true),
    SESSION(true),
    ACL(false),
    KEYRING(false),
    OPERATOR(false);

    private final boolean named;

    Resource(boolean named) {
        this.named = named;
    }

    /**
     * Returns whether rules for this resource type specify a name or a prefix, as {@code key} rules do. A rule for any
     * other type, such as {@code operator}, applies to the resource as a whole.
     */
    public boolean isNamed() {
        return named;
    }

    /**
     * Returns whether names that differ only in case refer to the same object. The names of {@code agent} and
     * {@code session} rules are node names.
     */
    boolean ignoresCase() {
        return switch (this) {
            case AGENT, NODE, QUERY, SERVICE, SESSION -> true;
            case EVENT, KEY, ACL, KEYRING, OPERATOR -> false;
        };
    }

    public static Optional<Resource> of(String name) {
        return Arrays.stream(values())
                .filter(resource -> resource.toString().equals(name))
                .findFirst();
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
