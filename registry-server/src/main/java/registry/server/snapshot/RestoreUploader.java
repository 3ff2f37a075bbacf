package registry.server.snapshot;

import java.io.IOException;
import java.io.InputStream;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.rpc.Credential;
import registry.rpc.ServerClient;

/** The client side of a restore, which uploads an archive to the servers in chunks and then commits it. */
public final class RestoreUploader {
    private static final Logger log = LoggerFactory.getLogger(RestoreUploader.class);

    /**
     * The size of an uploaded chunk. Base64 encoding makes a chunk one third larger, and the resulting Raft log entry
     * is still below 1 MB. Four chunks fit in a heap region of 2 MiB.
     */
    private static final int CHUNK_BYTES = 500 << 10;

    private final ServerClient servers;
    private final Credential credential;
    private final String id = UUID.randomUUID().toString();

    public RestoreUploader(ServerClient servers, Credential credential) {
        this.servers = servers;
        this.credential = credential;
    }

    /**
     * Checks that every server has enough heap for a restore. The leader repeats the check before it commits, but by
     * then the upload has taken memory from other writes.
     *
     * @param archiveBytes the size of the archive's file
     * @throws ApiException if a heap is too small, or the servers cannot be reached
     */
    public void checkHeaps(SnapshotArchive.Contents archive, long archiveBytes) {
        servers.write(
                SnapshotEndpoint.CHECK_HEAPS,
                credential,
                new SnapshotEndpoint.HeapRequest(archiveBytes + RestoreTable.heapBytes(archive)));
    }

    /**
     * Uploads an archive and blocks until it has replaced the state. The state is replaced completely or not at all.
     *
     * @param archive an archive that the caller has verified
     * @throws ApiException if the servers reject the archive or cannot be reached
     */
    public void run(InputStream archive) throws IOException {
        boolean done = false;
        try {
            int parts = 0;
            while (true) {
                byte[] chunk = archive.readNBytes(CHUNK_BYTES);
                if (chunk.length == 0) {
                    break;
                }
                servers.write(SnapshotEndpoint.STAGE, credential, new RestoreOp.Stage(id, parts++, chunk));
            }
            servers.write(SnapshotEndpoint.COMMIT, credential, new RestoreOp.Commit(id, parts));
            done = true;
        } finally {
            if (!done) {
                abort();
            }
        }
        log.info("state restored from a snapshot: restore={}", id);
    }

    /**
     * Deletes the staged chunks.
     *
     * @throws ApiException if the caller may not restore snapshots, or the servers cannot be reached
     */
    public void drop() {
        servers.write(SnapshotEndpoint.DROP, credential, new RestoreOp.Drop(id));
    }

    /** Tries to delete the staged chunks. If that fails, the leader deletes them after a timeout. */
    private void abort() {
        try {
            drop();
        } catch (ApiException e) {
            log.debug("failed to discard staged snapshot chunks: restore={} error=\"{}\"", id, e.text());
        }
    }
}
