package registry.haproxy.catalog;

/** An instance that was left out, and why; {@code name} as in {@link DesiredServer}. */
public record SkippedInstance(String name, String why) {}
