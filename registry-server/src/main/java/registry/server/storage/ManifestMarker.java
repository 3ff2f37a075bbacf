package registry.server.storage;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/**
 * The number and synced length of RocksDB's manifest, stored in a file next to it. RocksDB opens a manifest that was
 * cut between two flushes, and deletes the tables of the later flush. The marker file is not synced, because an older
 * length is still a valid lower bound. This class is thread-safe.
 */
final class ManifestMarker {
    private static final String PREFIX = "MANIFEST-";
    private static final int MARKER_BYTES = 3 * Long.BYTES;

    private final Path database;
    private final Path marker;

    @GuardedBy("this")
    private File manifest;

    @GuardedBy("this")
    private long length = -1;

    ManifestMarker(Path database) {
        this.database = database;
        marker = database.resolve("synced-manifest");
        manifest = manifest(0);
    }

    /** Fails if the manifest is shorter than it once was. Ignores a damaged marker, and that of a replaced manifest. */
    void verify() throws IOException {
        if (marker.toFile().length() != MARKER_BYTES) {
            return;
        }
        var stored = ByteBuffer.wrap(Files.readAllBytes(marker));
        long number = stored.getLong();
        long synced = stored.getLong();
        File file = manifest(number);
        long missing = synced - file.length();
        if (stored.getLong() == parity(number, synced) && missing > 0 && file.exists()) {
            throw new DamagedDatabaseException(
                    "\"%s\" is truncated: the last %d bytes are missing".formatted(file, missing));
        }
    }

    /** Returns whether the manifest is unchanged since the last {@link #record}. Costs one {@code stat} call. */
    synchronized boolean isCurrent() {
        return manifest.length() == length;
    }

    /** Records the synced length of the manifest among RocksDB's live files, whose names start with a slash. */
    synchronized void record(List<String> liveFiles, long syncedLength) throws IOException {
        long number = liveFiles.stream()
                .filter(name -> name.startsWith("/" + PREFIX))
                .mapToLong(name -> Long.parseLong(name.substring(1 + PREFIX.length())))
                .findFirst()
                .orElseThrow();
        manifest = manifest(number);
        length = syncedLength;
        var content = ByteBuffer.allocate(MARKER_BYTES)
                .putLong(number)
                .putLong(length)
                .putLong(parity(number, length));
        Files.write(marker, content.array(), CREATE, WRITE);
    }

    private static long parity(long number, long length) {
        return number ^ length;
    }

    private File manifest(long number) {
        return database.resolve(PREFIX + String.format(Locale.ROOT, "%06d", number))
                .toFile();
    }
}
