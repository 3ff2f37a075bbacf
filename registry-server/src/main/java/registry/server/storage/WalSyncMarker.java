package registry.server.storage;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;

/**
 * RocksDB's sequence number of the last synced write, in a file beside the write-ahead log: a log
 * that was cut ends before it. The file itself is not synced, since an older number is right too.
 * Safe for any thread.
 */
final class WalSyncMarker {
    /** Open until the process ends. */
    private final RandomAccessFile file;

    private volatile long last;

    /** Begins with the number that the last process has left there; 0 when there is none. */
    WalSyncMarker(Path database) throws IOException {
        file = new RandomAccessFile(database.resolve("synced").toFile(), "rw");
        last = file.length() == Long.BYTES ? file.readLong() : 0;
    }

    /** All writes up to this number are known to be on disk. */
    long last() {
        return last;
    }

    synchronized void reached(long sequence) throws IOException {
        if (last < sequence) {
            file.seek(0);
            file.writeLong(sequence);
            last = sequence;
        }
    }
}
