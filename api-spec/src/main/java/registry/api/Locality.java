package registry.api;

/** The cloud region and zone in which a node or instance runs. Either may be empty. */
public record Locality(String region, String zone) {}
