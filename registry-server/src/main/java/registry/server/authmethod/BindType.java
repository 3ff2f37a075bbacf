package registry.server.authmethod;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** The kind of permission that a binding rule grants. */
enum BindType {
    SERVICE,
    NODE,
    ROLE,
    POLICY,
    TEMPLATED_POLICY;

    static Optional<BindType> of(BindingRule rule) {
        return Stream.of(values())
                .filter(type -> type.toString().equals(rule.bindType()))
                .findFirst();
    }

    /** Returns the API's spelling, such as {@code templated-policy}. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
