package registry.server.snapshot;

/**
 * The metadata in the header of a snapshot archive.
 *
 * @param clusterId the ID of the cluster that saved the archive. It is empty if the archive was converted from another
 *     format.
 */
public record ArchiveInfo(
        String id, long index, long term, int version, String datacenter, String node, String clusterId) {}
