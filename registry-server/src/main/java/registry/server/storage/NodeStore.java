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
import org.rocksdb.Checkpoint;
import org.rocksdb.ChecksumType;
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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.AsyncLogStream;
import registry.common.os.DiskIo;
import registry.common.os.PrivateFiles;
import registry.common.os.SystemError;
import registry.common.util.ByteArrays;

/**
 * The node's RocksDB database, with one column family per kind of data. A batch is atomic across column families. A
 * failed write halts the process, because no later write could safely be acknowledged. This class is thread-safe.
 *
 * <p>All column families share one write-ahead log (WAL), so a synced write also makes all earlier unsynced writes
 * durable. {@link WalSyncMarker} distinguishes an incomplete WAL tail, which RocksDB discards, from the loss of
 * acknowledged writes.
 */
public class NodeStore implements AutoCloseable {
    /**
     * The column family for agent state: the node ID, local service and check definitions, and the latest check and
     * watch results.
     */
    public static final String LOCAL = "local";

    /** The column family for a server's Raft log, keyed by index. */
    public static final String LOG = "log";

    /** The column family for a server's Raft metadata, such as its term, vote, Raft ID and cluster ID. */
    public static final String META = "meta";

    private static final Logger log = LoggerFactory.getLogger(NodeStore.class);

    private static final List<String> FAMILIES = List.of("default", LOCAL, LOG, META);

    /** The key of an empty row that is written to force an fsync of all earlier writes. */
    private static final byte[] SYNC_ROW = utf8("sync");

    /** The disk is considered stalled if a single write has been running for longer than this. */
    private static final long STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);

    private static final int DATABASE_FAILURE_EXIT_CODE = 3;

    private static final long CACHE_BYTES = 4 << 20;
    private static final long LOG_MEMTABLE_BYTES = 4 << 20;
    private static final long SMALL_MEMTABLE_BYTES = 1 << 20;

    /** The WAL size limit, which is small because the entire WAL is replayed at startup. */
    private static final long MAX_WAL_BYTES = 16 << 20;

    private final DataDirectory directory;
    private final boolean ownsDirectory;
    private final Cache cache = new LRUCache(CACHE_BYTES);
    private final ColumnFamilyOptions logOptions = familyOptions(LOG_MEMTABLE_BYTES);
    private final ColumnFamilyOptions smallOptions = familyOptions(SMALL_MEMTABLE_BYTES);
    private final DBOptions options = databaseOptions();
    private final WriteOptions synced = new WriteOptions().setSync(true);
    private final WriteOptions unsynced = new WriteOptions();
    private final Map<String, ColumnFamilyHandle> families = new TreeMap<>();
    private final RocksDB db;
    private final WalSyncMarker syncedSequence;
    private final ManifestMarker syncedManifest;
    private final RowBackups backups;

    /**
     * The lock that prevents use of the database after it is closed. Operations hold the read lock, and {@link #close}
     * takes the write lock.
     */
    private final ReentrantReadWriteLock closeLock = new ReentrantReadWriteLock();

    /** The lock that lets concurrent callers of {@link #syncTo} share one fsync. */
    private final ReentrantLock syncLock = new ReentrantLock();

    /** The {@link System#nanoTime} at which each running write started. */
    private final Map<Thread, Long> runningWrites = new ConcurrentHashMap<>();

    // Guarded by closeLock. @GuardedBy cannot express a read-write lock.
    private boolean closed;

    /** Opens the database. Package-private so that tests can override {@link #commit} to simulate disk failures. */
    NodeStore(DataDirectory directory) throws IOException {
        this(directory, /* ownsDirectory= */ true);
    }

    private NodeStore(DataDirectory directory, boolean ownsDirectory) throws IOException {
        this.directory = directory;
        this.ownsDirectory = ownsDirectory;
        Path database = directory.database();
        syncedManifest = new ManifestMarker(database);
        List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
        for (String name : FAMILIES) {
            ColumnFamilyOptions familyOptions = name.equals(LOG) ? logOptions : smallOptions;
            descriptors.add(new ColumnFamilyDescriptor(utf8(name), familyOptions));
        }
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        @Nullable RocksDB opened = null;
        try {
            // A database that contains data must have all column families. An empty database may
            // lack some of them if power was lost while it was being created.
            if (syncWalAndCheckForData(database)) {
                requireFamilies(database);
            }
            syncedManifest.verify();
            opened = RocksDB.open(options, database.toString(), descriptors, handles);
            opened.verifyChecksum();
            syncedSequence = new WalSyncMarker(database);
            long missing = syncedSequence.last() - opened.getLatestSequenceNumber();
            if (missing > 0) {
                throw new DamagedDatabaseException(
                        "the database in \"%s\" has lost acknowledged writes: the last %d row changes are missing"
                                .formatted(database, missing));
            }
        } catch (RocksDBException | IOException e) {
            if (opened != null) {
                handles.forEach(ColumnFamilyHandle::close);
                opened.close();
            }
            closeOptions();
            throw e instanceof RocksDBException cause ? toOpenException(database, cause) : (IOException) e;
        }
        db = opened;
        for (int i = 0; i < handles.size(); i++) {
            families.put(FAMILIES.get(i), handles.get(i));
        }
        backups = new RowBackups(directory.path());
        recordManifest();
    }

    /**
     * Syncs the WAL files and returns whether the database contains any data. After a process crash, the end of the old
     * WAL file may exist only in the page cache. Later synced writes would not make it durable, because they go to a
     * new file.
     */
    private static boolean syncWalAndCheckForData(Path database) throws IOException {
        Path current = database.resolve("CURRENT");
        boolean written = false;
        try (var files = Files.newDirectoryStream(database, "*.{log,sst}")) {
            for (Path file : files) {
                if (Files.notExists(current)) {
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

    /**
     * Verifies that all column families exist. RocksDB would silently recreate any that are missing from a damaged
     * manifest.
     */
    private static void requireFamilies(Path database) throws RocksDBException, DamagedDatabaseException {
        try (var options = new Options()) {
            List<String> found = RocksDB.listColumnFamilies(options, database.toString()).stream()
                    .map(name -> new String(name, StandardCharsets.UTF_8))
                    .toList();
            if (found.isEmpty()) {
                // The Java API discards the error of the listing. A read-only open reports it, and changes nothing.
                RocksDB.openReadOnly(options, database.toString()).close();
            }
            for (String name : FAMILIES) {
                if (!found.contains(name)) {
                    throw new DamagedDatabaseException(
                            "the database in \"%s\" is missing column family \"%s\"".formatted(database, name));
                }
            }
        }
    }

    /**
     * Converts a failure to open the database into an exception. Corruption and missing files result in a
     * {@code DamagedDatabaseException}. Other errors, such as a full disk or a missing permission, result in a plain
     * {@code IOException}.
     */
    private static IOException toOpenException(Path database, RocksDBException e) {
        String message = "failed to open the database in \"%s\": %s".formatted(database, e.getMessage());
        Status status = e.getStatus();
        boolean damaged =
                (status != null && status.getCode() == Status.Code.Corruption) || SystemError.NO_SUCH_FILE.matches(e);
        return damaged ? new DamagedDatabaseException(message, e) : new IOException(message, e);
    }

    /**
     * Opens or creates the database in {@code dataDir}, and syncs its directories so that it survives a power failure.
     *
     * @throws DamagedDatabaseException if the database is corrupt or has lost acknowledged writes
     * @throws IOException if another process holds the directory lock, the format is not supported, or another I/O
     *     error occurs
     */
    public static NodeStore open(Path dataDir) throws IOException {
        DataDirectory directory = DataDirectory.open(dataDir);
        try {
            return open(directory, /* ownsDirectory= */ true);
        } catch (IOException | RuntimeException e) {
            directory.close();
            throw e;
        }
    }

    /** Opens the database like {@link #open(Path)}, but leaves closing the directory to the caller. */
    public static NodeStore open(DataDirectory directory) throws IOException {
        return open(directory, /* ownsDirectory= */ false);
    }

    private static NodeStore open(DataDirectory directory, boolean ownsDirectory) throws IOException {
        RocksDB.loadLibrary();
        var store = new NodeStore(directory, ownsDirectory);
        directory.sync();
        return store;
    }

    private ColumnFamilyOptions familyOptions(long memtableBytes) {
        // RocksDB's defaults change between versions. After a rollback, the previous release would
        // report a table file in a newer format as corrupt.
        var tableFormat = new BlockBasedTableConfig().setFormatVersion(7).setChecksumType(ChecksumType.kXXH3);
        return new ColumnFamilyOptions()
                .setWriteBufferSize(memtableBytes)
                // Compression is not worthwhile, because log entries are deleted once snapshots cover them. Using the
                // same setting on all levels also lets RocksDB move non-overlapping files down without rewriting them.
                .setCompressionType(CompressionType.NO_COMPRESSION)
                .setTableFormatConfig(tableFormat.setBlockCache(cache));
    }

    private static DBOptions databaseOptions() {
        var properties = new Properties();
        // This option detects the loss of a WAL file that the manifest still needs. The Java API has no setter for it.
        properties.setProperty("track_and_verify_wals_in_manifest", "true");
        return DBOptions.getDBOptionsFromProps(properties)
                .setCreateIfMissing(true)
                .setCreateMissingColumnFamilies(true)
                .setMaxTotalWalSize(MAX_WAL_BYTES)
                // Do not recycle WAL files, because a recycled file would contain stale records
                // after its last valid record.
                .setRecycleLogFileNum(0)
                .setWalRecoveryMode(WALRecoveryMode.PointInTimeRecovery)
                // Without this option, every startup would flush each memtable to a new file.
                .setAvoidFlushDuringRecovery(true)
                .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
                .setMaxLogFileSize(1 << 20)
                .setKeepLogFileNum(2)
                .setStatsDumpPeriodSec(0)
                .setStatsPersistPeriodSec(0)
                .setMaxOpenFiles(256)
                .setMaxBackgroundJobs(2);
    }

    /** Returns the database. A call into it after {@link #close} crashes the JVM, so use it only during startup. */
    public RocksDB db() {
        return db;
    }

    /**
     * Returns the backups of the rows that cannot be restored from another node, such as the node ID and the local
     * service definitions. The backups survive damage to the database. Code that writes such a row must also write its
     * backup.
     */
    public RowBackups backups() {
        return backups;
    }

    /** Returns the handle of a column family. The caller must not close it. */
    public ColumnFamilyHandle family(String name) {
        ColumnFamilyHandle handle = families.get(name);
        if (handle == null) {
            throw new IllegalArgumentException("unknown column family \"" + name + "\"");
        }
        return handle;
    }

    /**
     * Writes a batch atomically. If {@code sync} is true, blocks until the batch is on disk. A failure halts the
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

    /**
     * Creates a data directory that contains a consistent copy of this database. The copy shares immutable files with
     * the original through hard links.
     */
    public void copyTo(Path dataDir) throws IOException {
        // RocksDB creates the checkpoint's directory with the default permissions.
        PrivateFiles.createDirectory(dataDir);
        DataDirectory.open(dataDir).close();
        Path target = dataDir.resolve(directory.database().getFileName());
        Files.delete(target);
        lockIfOpen();
        try (var checkpoint = Checkpoint.create(db)) {
            DiskIo.run(() -> checkpoint.createCheckpoint(target.toString()));
        } catch (RocksDBException e) {
            throw new IOException("failed to copy the database to " + target, e);
        } finally {
            closeLock.readLock().unlock();
        }
    }

    /** Returns whether a write has been waiting for the disk for several seconds. Never blocks. */
    public boolean isStalled() {
        long now = System.nanoTime();
        return runningWrites.values().stream().anyMatch(start -> now - start > STALL_TIMEOUT_NANOS);
    }

    /** Writes a batch to RocksDB. Every write batch goes through this method. */
    void commit(WriteBatch batch, boolean sync) throws RocksDBException {
        lockIfOpen();
        try {
            long before = db.getLatestSequenceNumber();
            WriteOptions writeOptions = sync ? synced : unsynced;
            DiskIo.run(() -> {
                db.write(writeOptions, batch);
                recordManifest();
            });
            if (sync) {
                DiskIo.run(() -> syncedSequence.advanceTo(before + batch.count()));
            }
        } catch (IOException e) {
            throw new RocksDBException(e.toString());
        } finally {
            closeLock.readLock().unlock();
        }
    }

    private void recordManifest() {
        if (syncedManifest.isCurrent()) {
            return;
        }
        try {
            // Unlike the file's length, this size does not include a record that is still being synced.
            RocksDB.LiveFiles live = db.getLiveFiles(/* flushMemtable= */ false);
            syncedManifest.record(live.files, live.manifestFileSize);
        } catch (IOException | RocksDBException e) {
            log.warn("failed to record the length of the database's manifest", e);
        }
    }

    private void lockIfOpen() {
        closeLock.readLock().lock();
        if (closed) {
            closeLock.readLock().unlock();
            throw new IllegalStateException("the database is closed");
        }
    }

    /** Returns a sequence number that covers all completed writes, for use with {@link #syncTo}. */
    public long mark() {
        lockIfOpen();
        try {
            return db.getLatestSequenceNumber();
        } finally {
            closeLock.readLock().unlock();
        }
    }

    /**
     * Blocks until all writes up to a {@link #mark} are on disk. Returns immediately if a later write has already been
     * synced. Concurrent callers share one fsync. A failure halts the process.
     */
    public void syncTo(long mark) {
        if (syncedSequence.last() >= mark) {
            return;
        }
        syncLock.lock();
        try {
            if (syncedSequence.last() < mark) {
                put(META, SYNC_ROW, ByteArrays.NONE, true);
            }
        } finally {
            syncLock.unlock();
        }
    }

    public void put(String family, byte[] key, byte[] value, boolean sync) {
        write(batch -> batch.put(family(family), key, value), sync);
    }

    public interface Change {
        void addTo(WriteBatch batch) throws RocksDBException;
    }

    /** Writes a change atomically, like {@link #write(WriteBatch, boolean)}. */
    public void write(Change change, boolean sync) {
        lockIfOpen();
        try (var batch = new WriteBatch()) {
            change.addTo(batch);
            write(batch, sync);
        } catch (RocksDBException e) {
            throw halt("written", e);
        } finally {
            closeLock.readLock().unlock();
        }
    }

    public byte @Nullable [] get(String family, byte[] key) {
        lockIfOpen();
        try {
            return DiskIo.<byte @Nullable [], RocksDBException>call(() -> db.get(family(family), key));
        } catch (RocksDBException e) {
            throw halt("read", e);
        } finally {
            closeLock.readLock().unlock();
        }
    }

    /** Passes the key and value of each row whose key starts with the prefix to the consumer, in key order. */
    public void scan(String family, byte[] prefix, BiConsumer<byte[], byte[]> row) {
        lockIfOpen();
        try (RocksIterator rows = db.newIterator(family(family))) {
            for (rows.seek(prefix); rows.isValid() && startsWith(rows.key(), prefix); rows.next()) {
                row.accept(rows.key(), rows.value());
            }
            // Check for errors, so that unreadable rows are not mistaken for absent rows.
            rows.status();
        } catch (RocksDBException e) {
            throw halt("read", e);
        } finally {
            closeLock.readLock().unlock();
        }
    }

    /** Deletes the table files whose keys are all at least {@code from} and less than {@code to}. */
    public void deleteFiles(String family, byte[] from, byte[] to) {
        lockIfOpen();
        try {
            DiskIo.run(() -> db.deleteFilesInRanges(family(family), List.of(from, to), false));
        } catch (RocksDBException e) {
            throw halt("written", e);
        } finally {
            closeLock.readLock().unlock();
        }
    }

    /**
     * Reports a database failure and halts the process. After a failure, only the state that a restart recovers from
     * disk can be trusted.
     *
     * @param operation the failed operation as a past participle: {@code "read"} or {@code "written"}
     */
    private RuntimeException halt(String operation, RocksDBException e) {
        System.err.println(("==> the database in \"%s\" cannot be %s: %s; stopping immediately. "
                        + "Check the disk and its free space, then restart the agent")
                .formatted(directory.database(), operation, e.getMessage()));
        stop(DATABASE_FAILURE_EXIT_CODE);
        return new IllegalStateException(e);
    }

    /** Flushes the log output and halts the process without running shutdown hooks. */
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
        closeLock.writeLock().lock();
        try {
            if (closed) {
                return;
            }
            closed = true;
        } finally {
            closeLock.writeLock().unlock();
        }
        db.cancelAllBackgroundWork(/* wait= */ true);
        recordManifest();
        families.values().forEach(ColumnFamilyHandle::close);
        db.close();
        closeOptions();
        backups.close();
        if (ownsDirectory) {
            directory.close();
        }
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
