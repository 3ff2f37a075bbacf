package registry.server.storage;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;

/**
 * The RocksDB sequence number of the last synced write, stored in a file next to the write-ahead log (WAL). If the
 * recovered WAL ends before this number, acknowledged writes have been lost. The marker file is not synced, because an
 * older number is still a valid lower bound. This class is thread-safe.
 */
final class WalSyncMarker {
    /** The marker file, which stays open until the process exits. */
    private final RandomAccessFile file;

    private volatile long last;

    /** Opens the marker file and reads the stored sequence number, which is 0 if the file is new or incomplete. */
    WalSyncMarker(Path database) throws IOException {
        file = new RandomAccessFile(database.resolve("synced").toFile(), "rw");
        last = file.length() == Long.BYTES ? file.readLong() : 0;
    }

    /** Returns the sequence number up to which all writes are known to be on disk. */
    long last() {
        return last;
    }

    synchronized void advanceTo(long sequence) throws IOException {
        if (last < sequence) {
            file.seek(0);
            file.writeLong(sequence);
            last = sequence;
        }
    }
}
