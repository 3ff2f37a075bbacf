package registry.server.snapshot;

/** The metadata in the header of a snapshot archive. */
public record ArchiveInfo(
        String id, long index, long term, int version, String datacenter, String node) {}
