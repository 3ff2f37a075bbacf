package registry.haproxy.catalog;

/**
 * An instance that is not served because its registration is invalid, its host name has not been resolved, or another
 * instance has the same address and port.
 *
 * @param name the instance's name, as in {@link DesiredServer#name}
 */
public record SkippedInstance(String name, String reason) {}
