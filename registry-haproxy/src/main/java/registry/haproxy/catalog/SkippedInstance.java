package registry.haproxy.catalog;

import java.util.Optional;

/**
 * An instance that is not served because its registration is invalid, its host name has not been resolved, or another
 * instance has the same address and port.
 *
 * @param name the instance's name, as in {@link DesiredServer#name}
 */
public record SkippedInstance(String name, String reason) {
    private static final String DUPLICATE = "same address and port as ";

    static SkippedInstance duplicate(DesiredServer skipped, DesiredServer served) {
        return new SkippedInstance(skipped.name(), DUPLICATE + served.name());
    }

    /** Returns the name of the instance that is served at this one's address, if that is the reason. */
    public Optional<String> servedAs() {
        return reason.startsWith(DUPLICATE) ? Optional.of(reason.substring(DUPLICATE.length())) : Optional.empty();
    }
}
