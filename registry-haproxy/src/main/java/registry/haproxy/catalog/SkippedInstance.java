package registry.haproxy.catalog;

/**
 * An instance that is not served because its registration is invalid or a duplicate.
 *
 * @param name the instance's name, as in {@link DesiredServer#name}
 */
public record SkippedInstance(String name, String reason) {}
