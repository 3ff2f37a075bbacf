package registry.server.snapshot;

import java.io.IOException;
import java.io.InputStream;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.rpc.ServerClient;

/** Takes an archive to the servers, piece by piece, and has it replace their state. */
public final class RestoreUploader {
    private static final Logger log = LoggerFactory.getLogger(RestoreUploader.class);

    /** Bytes in a piece: as JSON in the log, with a third more, it is still below 1 MB. */
    private static final int PIECE_BYTES = 512 << 10;

    private final ServerClient servers;
    private final String id = UUID.randomUUID().toString();

    public RestoreUploader(ServerClient servers) {
        this.servers = servers;
    }

    /**
     * Returns when all of the state is replaced; nothing is when it throws.
     *
     * @param archive verified
     * @throws ApiException when the servers refuse it or can't be reached
     */
    public void run(InputStream archive) throws IOException {
        boolean done = false;
        try {
            int parts = 0;
            while (true) {
                byte[] piece = archive.readNBytes(PIECE_BYTES);
                if (piece.length == 0) {
                    break;
                }
                servers.write(SnapshotEndpoint.STAGE, new RestoreOp.Stage(id, parts++, piece));
            }
            servers.write(SnapshotEndpoint.COMMIT, new RestoreOp.Commit(id, parts));
            done = true;
        } finally {
            if (!done) {
                giveUp();
            }
        }
        log.info("state restored from a snapshot: restore={}", id);
    }

    /**
     * Deletes the pieces that have come.
     *
     * @throws ApiException when the servers take none from this caller, or can't be reached
     */
    public void drop() {
        servers.write(SnapshotEndpoint.DROP, new RestoreOp.Drop(id));
    }

    /** The leader would do it itself after a while. */
    private void giveUp() {
        try {
            drop();
        } catch (ApiException e) {
            log.debug("restore not given up: restore={} error={}", id, e.text());
        }
    }
}
