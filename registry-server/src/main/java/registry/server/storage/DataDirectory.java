package registry.server.storage;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;

/**
 * A node's data directory, locked for exclusive use by this process. Opening it verifies the format version. If a
 * directory has to be created, its parent is synced so that the new directory survives a power failure.
 */
public final class DataDirectory implements AutoCloseable {
    /** The version of the on-disk layout, which covers files, column families and keys. */
    private static final String FORMAT = "1";

    /** The subdirectory in which a replacement for a damaged database is staged before it is moved into place. */
    private static final String REPLACEMENT = "replacement";

    private final Path path;
    private final FileChannel lockFile;

    private DataDirectory(Path path, FileChannel lockFile) {
        this.path = path;
        this.lockFile = lockFile;
    }

    /**
     * Creates the directory if necessary and locks it.
     *
     * @throws IOException if another process holds the lock or the format version is not supported
     */
    public static DataDirectory open(Path path) throws IOException {
        Path dataDir = path.toAbsolutePath().normalize();
        DurableFiles.createDurably(dataDir);
        FileChannel lockFile = lock(dataDir);
        try {
            checkFormat(dataDir);
            finishReplacement(dataDir);
            PrivateFiles.createDirectory(dataDir.resolve("db"));
            return new DataDirectory(dataDir, lockFile);
        } catch (IOException | RuntimeException e) {
            lockFile.close();
            throw e;
        }
    }

    Path path() {
        return path;
    }

    Path database() {
        return path.resolve("db");
    }

    /**
     * Replaces the database with the database of another data directory, and then deletes that directory. The old
     * database and snapshots are kept in a {@code damaged-*} subdirectory. If the process crashes after the old
     * database has been moved there, the next call to {@link #open} completes the replacement.
     *
     * @param source the data directory that contains the new database
     * @return the directory that contains the old files
     */
    public Path replaceDatabase(Path source) throws IOException {
        Files.move(source, path.resolve(REPLACEMENT), StandardCopyOption.ATOMIC_MOVE);
        String time = DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss").format(LocalDateTime.now(ZoneOffset.UTC));
        Path archiveDir = path.resolve("damaged-" + time);
        PrivateFiles.createDirectory(archiveDir);
        for (String name : List.of("snapshots", "db")) {
            if (Files.exists(path.resolve(name))) {
                Files.move(path.resolve(name), archiveDir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
            }
        }
        DurableFiles.syncDirectory(archiveDir);
        DurableFiles.syncDirectory(path);
        finishReplacement(path);
        return archiveDir;
    }

    private static void finishReplacement(Path dataDir) throws IOException {
        Path replacement = dataDir.resolve(REPLACEMENT);
        if (!Files.exists(replacement)) {
            return;
        }
        Path database = dataDir.resolve("db");
        if (!Files.exists(database)) {
            Files.move(replacement.resolve("db"), database, StandardCopyOption.ATOMIC_MOVE);
            DurableFiles.syncDirectory(dataDir);
        }
        DurableFiles.deleteTree(replacement);
    }

    void sync() throws IOException {
        DurableFiles.syncDirectory(database());
        DurableFiles.syncDirectory(path);
    }

    @Override
    public void close() {
        // Errors can be ignored, because the lock is released when the process exits.
        IOUtils.closeQuietly(lockFile);
    }

    private static FileChannel lock(Path dataDir) throws IOException {
        Path file = dataDir.resolve("lock");
        FileChannel channel =
                FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
        if (tryLock(channel) == null) {
            String holder = Files.readString(file).strip();
            channel.close();
            String user = holder.isEmpty() ? "another process" : "process " + holder;
            throw new IOException("the data directory \"%s\" is in use by %s; each node needs its own data directory"
                    .formatted(dataDir, user));
        }
        channel.truncate(0);
        String pid = ProcessHandle.current().pid() + "\n";
        channel.write(ByteBuffer.wrap(pid.getBytes(StandardCharsets.UTF_8)), 0);
        return channel;
    }

    private static @Nullable FileLock tryLock(FileChannel channel) throws IOException {
        try {
            return channel.tryLock();
        } catch (OverlappingFileLockException heldByThisProcess) {
            return null;
        }
    }

    private static void checkFormat(Path dataDir) throws IOException {
        Path format = dataDir.resolve("format");
        if (!Files.exists(format)) {
            DurableFiles.replace(format, (FORMAT + "\n").getBytes(StandardCharsets.UTF_8));
            return;
        }
        String found = Files.readString(format).strip();
        if (!found.equals(FORMAT)) {
            throw new IOException(("unsupported data directory format: \"%s\" contains \"%s\", but this "
                            + "version supports only format %s; no data was modified")
                    .formatted(format, found, FORMAT));
        }
    }
}
