package registry.server.storage;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.Cache;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.LRUCache;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Status;
import org.rocksdb.WALRecoveryMode;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import registry.common.os.AsyncLogStream;
import registry.common.os.DiskIo;
import registry.common.util.ByteArrays;

/**
 * The one RocksDB of a node, with a column family per owner. A batch over several families is
 * atomic. Safe for any thread. A failed write stops the process, because nothing may be
 * acknowledged after it.
 *
 * <p>All families share one write-ahead log. A synced write also makes all earlier unsynced writes
 * durable. {@link WalSyncMarker} distinguishes an incomplete tail of the log, which RocksDB cuts
 * off, from damage to acknowledged data.
 */
public class NodeStore implements AutoCloseable {
    /** Family of the agent: node id, own definitions, last results. */
    public static final String LOCAL = "local";

    /** Families of a server: the log by index, and term, vote, raft id, cluster id. */
    public static final String LOG = "log";

    public static final String META = "meta";
    private static final List<String> FAMILIES = List.of("default", LOCAL, LOG, META);

    /** An empty row: writing it syncs everything written before. */
    private static final byte[] SYNC_ROW = utf8("sync");

    /** The duration of a single write after which the disk is considered stalled. */
    private static final long STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);

    private static final long CACHE_BYTES = 4 << 20;
    private static final long LOG_MEMTABLE_BYTES = 4 << 20;
    private static final long SMALL_MEMTABLE_BYTES = 1 << 20;

    /** All of it is read again at the next start, so it is kept small. */
    private static final long MAX_WAL_BYTES = 16 << 20;

    private final DataDirectory directory;
    private final Cache cache = new LRUCache(CACHE_BYTES);
    private final ColumnFamilyOptions logOptions = familyOptions(LOG_MEMTABLE_BYTES);
    private final ColumnFamilyOptions smallOptions = familyOptions(SMALL_MEMTABLE_BYTES);
    private final DBOptions options = databaseOptions();
    private final WriteOptions synced = new WriteOptions().setSync(true);
    private final WriteOptions unsynced = new WriteOptions();
    private final Map<String, ColumnFamilyHandle> families = new TreeMap<>();
    private final RocksDB db;
    private final WalSyncMarker syncedSequence;
    private final RowBackups copies;

    /** Held during writes: a late write while the agent stops must not use the closed database. */
    private final ReentrantReadWriteLock life = new ReentrantReadWriteLock();

    /** Held by the one that syncs for all who wait in {@link #syncTo}. */
    private final ReentrantLock syncing = new ReentrantLock();

    /** The {@link System#nanoTime} at which each running write started. */
    private final Map<Thread, Long> runningWrites = new ConcurrentHashMap<>();

    // Guarded by the read-write lock above, which @GuardedBy cannot express.
    private boolean closed;

    /** Extended only by tests, which replace the disk below {@link #commit}. */
    NodeStore(DataDirectory directory) throws IOException {
        this.directory = directory;
        Path database = directory.database();
        List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
        for (String name : FAMILIES) {
            ColumnFamilyOptions how = name.equals(LOG) ? logOptions : smallOptions;
            descriptors.add(new ColumnFamilyDescriptor(utf8(name), how));
        }
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        @Nullable RocksDB opened = null;
        try {
            // The power may have gone while the families were made, before anything was written.
            if (isWritten(database)) {
                requireFamilies(database);
            }
            opened = RocksDB.open(options, database.toString(), descriptors, handles);
            opened.verifyChecksum();
            syncedSequence = new WalSyncMarker(database);
            long missing = syncedSequence.last() - opened.getLatestSequenceNumber();
            if (missing > 0) {
                throw new DamagedDatabaseException(
                        "\"%s\" lacks the last %d writes that were acknowledged"
                                .formatted(database, missing));
            }
        } catch (RocksDBException | IOException e) {
            if (opened != null) {
                handles.forEach(ColumnFamilyHandle::close);
                opened.close();
            }
            closeOptions();
            throw e instanceof RocksDBException why ? reason(database, why) : (IOException) e;
        }
        db = opened;
        for (int i = 0; i < handles.size(); i++) {
            families.put(FAMILIES.get(i), handles.get(i));
        }
        copies = new RowBackups(directory.path());
    }

    /**
     * Whether there is a database with any row. Syncs its log: after a mere crash the last bytes
     * may be in the page cache only, and a later synced write goes to another file.
     */
    private static boolean isWritten(Path database) throws IOException {
        Path current = database.resolve("CURRENT");
        boolean written = false;
        try (var files = Files.newDirectoryStream(database, "*.{log,sst}")) {
            for (Path file : files) {
                if (!Files.exists(current)) {
                    throw new DamagedDatabaseException("\"" + current + "\" is missing");
                }
                written |= Files.size(file) > 0;
                if (file.toString().endsWith(".log")) {
                    try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                        channel.force(true);
                    }
                }
            }
        }
        return written;
    }

    /** RocksDB would create families again that a damaged manifest no longer lists. */
    private static void requireFamilies(Path database)
            throws RocksDBException, DamagedDatabaseException {
        try (var options = new Options()) {
            List<String> found =
                    RocksDB.listColumnFamilies(options, database.toString()).stream()
                            .map(name -> new String(name, StandardCharsets.UTF_8))
                            .toList();
            for (String name : FAMILIES) {
                if (!found.contains(name)) {
                    throw new DamagedDatabaseException(
                            "the database in \"%s\" lacks its family \"%s\""
                                    .formatted(database, name));
                }
            }
        }
    }

    /** Distinguishes damage from temporary errors, such as a full disk or a missing permission. */
    private static IOException reason(Path database, RocksDBException e) {
        String why =
                "the database in \"%s\" can't be opened: %s".formatted(database, e.getMessage());
        Status status = e.getStatus();
        boolean damaged =
                status != null && status.getCode() == Status.Code.Corruption
                        || String.valueOf(e.getMessage()).contains("No such file");
        return damaged ? new DamagedDatabaseException(why, e) : new IOException(why, e);
    }

    /**
     * Opens or creates the database below {@code dataDir}, durably: its files and directories
     * survive a power cut from now on.
     *
     * @throws DamagedDatabaseException when it lacks acknowledged writes, or can't be read
     * @throws IOException with the reason: another process holds the directory, a newer program
     *     wrote it
     */
    public static NodeStore open(Path dataDir) throws IOException {
        RocksDB.loadLibrary();
        DataDirectory directory = DataDirectory.open(dataDir);
        try {
            NodeStore store = new NodeStore(directory);
            directory.sync();
            return store;
        } catch (IOException | RuntimeException e) {
            directory.close();
            throw e;
        }
    }

    private ColumnFamilyOptions familyOptions(long memtableBytes) {
        return new ColumnFamilyOptions()
                .setWriteBufferSize(memtableBytes)
                // What is here is short-lived: the log goes with the next snapshots. Besides,
                // files of one compression that do not overlap move down without being rewritten.
                .setCompressionType(CompressionType.NO_COMPRESSION)
                .setTableFormatConfig(new BlockBasedTableConfig().setBlockCache(cache));
    }

    private static DBOptions databaseOptions() {
        var verified = new Properties();
        // Finds a manifest that was cut. There is no setter for it.
        verified.setProperty("track_and_verify_wals_in_manifest", "true");
        return DBOptions.getDBOptionsFromProps(verified)
                .setCreateIfMissing(true)
                .setCreateMissingColumnFamilies(true)
                .setMaxTotalWalSize(MAX_WAL_BYTES)
                // A recycled log file would hold old records behind its end.
                .setRecycleLogFileNum(0)
                .setWalRecoveryMode(WALRecoveryMode.PointInTimeRecovery)
                // Otherwise each start would write every family's memtable into a new file.
                .setAvoidFlushDuringRecovery(true)
                .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
                .setMaxLogFileSize(1 << 20)
                .setKeepLogFileNum(2)
                .setStatsDumpPeriodSec(0)
                .setStatsPersistPeriodSec(0)
                .setMaxOpenFiles(256)
                .setMaxBackgroundJobs(2);
    }

    public RocksDB db() {
        return db;
    }

    /**
     * Copies of important rows that survive damage to the database. The writer of such a row also
     * writes its copy.
     */
    public RowBackups copies() {
        return copies;
    }

    /** The handle of one of the families named here; owned by this store. */
    public ColumnFamilyHandle family(String name) {
        ColumnFamilyHandle handle = families.get(name);
        if (handle == null) {
            throw new IllegalArgumentException("no column family \"" + name + "\"");
        }
        return handle;
    }

    /**
     * Writes the batch; with {@code sync} it is on disk when this returns. A failure halts the
     * process.
     */
    public void write(WriteBatch batch, boolean sync) {
        runningWrites.put(Thread.currentThread(), System.nanoTime());
        try {
            commit(batch, sync);
        } catch (RocksDBException e) {
            throw halt("written", e);
        } finally {
            runningWrites.remove(Thread.currentThread());
        }
    }

    /** Returns whether a write has been waiting for the disk for several seconds. Never blocks. */
    public boolean isStalled() {
        long now = System.nanoTime();
        return runningWrites.values().stream().anyMatch(start -> now - start > STALL_TIMEOUT_NANOS);
    }

    /** Where every write goes to disk. */
    void commit(WriteBatch batch, boolean sync) throws RocksDBException {
        enter();
        try {
            long before = db.getLatestSequenceNumber();
            WriteOptions how = sync ? synced : unsynced;
            DiskIo.run(() -> db.write(how, batch));
            if (sync) {
                DiskIo.run(() -> syncedSequence.reached(before + batch.count()));
            }
        } catch (IOException e) {
            throw new RocksDBException(e.toString());
        } finally {
            life.readLock().unlock();
        }
    }

    private void enter() {
        life.readLock().lock();
        if (closed) {
            life.readLock().unlock();
            throw new IllegalStateException("the database is closed");
        }
    }

    /** A mark behind all writes that have returned: {@link #syncTo} makes them durable. */
    public long mark() {
        return db.getLatestSequenceNumber();
    }

    /**
     * Returns when everything written before the mark is on disk. Free when a synced write of
     * anybody came after it; else callers that wait together share one. A failure halts the
     * process.
     */
    public void syncTo(long mark) {
        if (syncedSequence.last() >= mark) {
            return;
        }
        syncing.lock();
        try {
            if (syncedSequence.last() < mark) {
                put(META, SYNC_ROW, ByteArrays.NONE, true);
            }
        } finally {
            syncing.unlock();
        }
    }

    public void put(String family, byte[] key, byte[] value, boolean sync) {
        write(batch -> batch.put(family(family), key, value), sync);
    }

    public interface Change {
        void addTo(WriteBatch batch) throws RocksDBException;
    }

    /** Does all of the change or nothing; see {@link #write(WriteBatch, boolean)}. */
    public void write(Change change, boolean sync) {
        enter();
        try (var batch = new WriteBatch()) {
            change.addTo(batch);
            write(batch, sync);
        } catch (RocksDBException e) {
            throw halt("written", e);
        } finally {
            life.readLock().unlock();
        }
    }

    public byte @Nullable [] get(String family, byte[] key) {
        enter();
        try {
            return DiskIo.<byte @Nullable [], RocksDBException>call(
                    () -> db.get(family(family), key));
        } catch (RocksDBException e) {
            throw halt("read", e);
        } finally {
            life.readLock().unlock();
        }
    }

    /** Hands out key and value of each row whose key begins with the prefix, in their order. */
    public void scan(String family, byte[] prefix, BiConsumer<byte[], byte[]> row) {
        enter();
        try (RocksIterator rows = db.newIterator(family(family))) {
            for (rows.seek(prefix); rows.isValid() && startsWith(rows.key(), prefix); rows.next()) {
                row.accept(rows.key(), rows.value());
            }
            // What can't be read must not count as absent.
            rows.status();
        } catch (RocksDBException e) {
            throw halt("read", e);
        } finally {
            life.readLock().unlock();
        }
    }

    /**
     * After a failed write nothing may be acknowledged: the only safe state is the one that a
     * restart finds on disk.
     *
     * @param what what can't be done with the database, as in "written"
     */
    public RuntimeException halt(String what, RocksDBException e) {
        System.err.println(
                "==> the database in \"%s\" can't be %s: %s; stopping at once, nothing unwritten was acknowledged"
                        .formatted(directory.database(), what, e.getMessage()));
        stop(3);
        return new IllegalStateException(e);
    }

    /** Ends the process at once: what is on disk is all that may be built on. */
    public void stop(int exitCode) {
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(exitCode);
    }

    private static boolean startsWith(byte[] key, byte[] prefix) {
        int length = Math.min(key.length, prefix.length);
        return Arrays.equals(key, 0, length, prefix, 0, prefix.length);
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public void close() {
        life.writeLock().lock();
        try {
            if (closed) {
                return;
            }
            closed = true;
        } finally {
            life.writeLock().unlock();
        }
        families.values().forEach(ColumnFamilyHandle::close);
        db.close();
        closeOptions();
        copies.close();
        directory.close();
    }

    private void closeOptions() {
        options.close();
        logOptions.close();
        smallOptions.close();
        cache.close();
        synced.close();
        unsynced.close();
    }
}
