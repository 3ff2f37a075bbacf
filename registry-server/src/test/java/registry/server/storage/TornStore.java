package registry.server.storage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * A RocksDB-backed store that can produce a copy of its files as a power failure would leave them. It tracks how much
 * of the write-ahead log has been synced, so that the copy contains all synced bytes but only some of the unsynced
 * ones. It can also simulate a disk that is slow, is full or ignores fsync.
 *
 * <p>RocksDB syncs its other files (SST files and the manifest) before relying on them, so they are copied unchanged.
 */
public final class TornStore extends NodeStore {
    /** The simulated behavior of the disk during a write. */
    public interface DiskBehavior {
        DiskBehavior HEALTHY = (family, sync) -> sync;

        /**
         * Runs before each write, and may block.
         *
         * @param key the row's key if a single row is written, and otherwise null
         * @return whether the write is actually synced
         * @throws RocksDBException to simulate a write failure
         */
        boolean write(@Nullable String key, boolean sync) throws RocksDBException;
    }

    private final Path dataDir;
    private final Path database;
    private final ReentrantLock lock = new ReentrantLock();
    private final Map<String, Long> synced = new HashMap<>();
    private final AtomicInteger stopped = new AtomicInteger();
    private @Nullable String row;
    private volatile DiskBehavior diskBehavior = DiskBehavior.HEALTHY;

    private TornStore(Path dataDir, DataDirectory directory) throws IOException {
        super(directory);
        this.dataDir = dataDir;
        this.database = directory.database();
        rememberSynced();
    }

    /** Opens a store in the same way as {@link NodeStore#open}. */
    public static TornStore open(Path dataDir) throws IOException {
        RocksDB.loadLibrary();
        DataDirectory directory = DataDirectory.open(dataDir);
        try {
            TornStore store = new TornStore(dataDir, directory);
            directory.sync();
            return store;
        } catch (IOException | RuntimeException e) {
            directory.close();
            throw e;
        }
    }

    public void setDiskBehavior(DiskBehavior next) {
        diskBehavior = next;
    }

    /** Blocks all writes until the returned future is completed. */
    public CompletableFuture<Void> hang() {
        var recovered = new CompletableFuture<Void>();
        setDiskBehavior((_, sync) -> {
            recovered.join();
            return sync;
        });
        return recovered;
    }

    /** Returns the exit code with which the store would have halted the process, or 0 if it has not tried to halt. */
    public int exitCode() {
        return stopped.get();
    }

    @Override
    public void stop(int exitCode) {
        stopped.compareAndSet(0, exitCode);
    }

    @Override
    public void put(String family, byte[] key, byte[] value, boolean sync) {
        lock.lock();
        try {
            row = new String(key, java.nio.charset.StandardCharsets.UTF_8);
            super.put(family, key, value, sync);
        } finally {
            row = null;
            lock.unlock();
        }
    }

    @Override
    void commit(WriteBatch batch, boolean sync) throws RocksDBException {
        lock.lock();
        try {
            boolean reallySync = diskBehavior.write(row, sync);
            super.commit(batch, reallySync);
            if (reallySync) {
                rememberSynced();
            }
        } catch (IOException e) {
            throw new RocksDBException(e.toString());
        } finally {
            lock.unlock();
        }
    }

    /**
     * Records that each WAL file is durable up to its current size. This holds after a synced write, which also makes
     * all earlier writes durable.
     */
    private void rememberSynced() throws IOException {
        try (var files = Files.newDirectoryStream(database, "[0-9]*.log")) {
            for (Path file : files) {
                try {
                    synced.put(file.getFileName().toString(), Files.size(file));
                } catch (NoSuchFileException obsolete) {
                    synced.remove(file.getFileName().toString());
                }
            }
        }
    }

    /**
     * Copies the data directory in the state that a crash would leave. This store remains usable.
     *
     * @param onlySynced true to simulate a power failure, or false to simulate a process crash
     */
    public void copyCrashImage(Path target, boolean onlySynced) throws IOException {
        Files.createDirectories(target.resolve("db"));
        lock.lock();
        try {
            db().pauseBackgroundWork();
            try {
                copyDatabase(target.resolve("db"), onlySynced);
            } finally {
                db().continueBackgroundWork();
            }
        } catch (RocksDBException e) {
            throw new IOException(e);
        } finally {
            lock.unlock();
        }
        Files.copy(dataDir.resolve("format"), target.resolve("format"));
        copySnapshots(dataDir.resolve("snapshots"), target.resolve("snapshots"));
    }

    private void copyDatabase(Path target, boolean onlySynced) throws IOException {
        try (var files = Files.list(database)) {
            for (Path file : files.toList()) {
                String name = file.getFileName().toString();
                Path copy = target.resolve(name);
                if (name.endsWith(".sst")) {
                    Files.createLink(copy, file);
                } else if (!name.equals("LOCK") && !name.startsWith("LOG")) {
                    Files.copy(file, copy);
                    if (onlySynced && name.endsWith(".log")) {
                        tear(copy, synced.getOrDefault(name, 0L));
                    }
                }
            }
        }
    }

    /** Zeroes the first half of the unsynced bytes, to simulate a disk that wrote them out of order. */
    private static void tear(Path file, long synced) throws IOException {
        byte[] bytes = Files.readAllBytes(file);
        int from = Math.toIntExact(synced);
        Arrays.fill(bytes, from, from + (bytes.length - from) / 2, (byte) 0);
        Files.write(file, bytes);
    }

    /**
     * Copies the completed snapshot files. They would survive a power failure, because each is synced before it gets
     * its final name. Starts over if the server deletes a snapshot during the copy.
     */
    private static void copySnapshots(Path from, Path to) throws IOException {
        Files.createDirectories(to);
        if (!Files.isDirectory(from)) {
            return;
        }
        for (boolean complete = false; !complete; ) {
            complete = true;
            for (Path file : list(from)) {
                try {
                    Files.copy(file, to.resolve(file.getFileName()), StandardCopyOption.REPLACE_EXISTING);
                } catch (NoSuchFileException pruned) {
                    complete = false;
                }
            }
        }
    }

    private static List<Path> list(Path dir) throws IOException {
        try (var files = Files.list(dir)) {
            return files.filter(file -> file.toString().endsWith(".snapshot")).toList();
        }
    }
}
