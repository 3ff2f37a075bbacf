package registry.server.raft;

import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RetryAgainException;
import com.alipay.sofa.jraft.option.SnapshotCopierOptions;
import com.alipay.sofa.jraft.storage.FileService;
import com.alipay.sofa.jraft.storage.SnapshotStorage;
import com.alipay.sofa.jraft.storage.SnapshotThrottle;
import com.alipay.sofa.jraft.storage.io.LocalDirReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotCopier;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.alipay.sofa.jraft.util.ByteBufferCollector;
import com.google.protobuf.Message;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.server.storage.DamagedDatabaseException;

/**
 * Storage for the two newest snapshots, in files named {@code INDEX-TERM.snapshot}. The log entries after the older
 * snapshot are retained, so the state can be rebuilt if the newer snapshot is damaged.
 */
final class RaftSnapshotStore implements SnapshotStorage, NoOpLifecycle {
    private static final Logger log = LoggerFactory.getLogger(RaftSnapshotStore.class);
    private static final String SUFFIX = ".snapshot";
    private static final String PARTIAL_DOWNLOAD = "fetching";

    /** The snapshot directory, relative to the data directory. */
    static final String DIRECTORY = "snapshots";

    record StoredSnapshot(Path file, SnapshotMeta meta, long bytes) {
        long index() {
            return meta.getLastIncludedIndex();
        }
    }

    private final Path dir;
    private final RaftLog raftLog;
    private final Supplier<String> raftId;
    private volatile @Nullable StoredSnapshot newest;

    private RaftSnapshotStore(Path dir, RaftLog raftLog, Supplier<String> raftId) {
        this.dir = dir;
        this.raftLog = raftLog;
        this.raftId = raftId;
    }

    /**
     * Opens the snapshot directory and finds the newest valid snapshot.
     *
     * @param isNew whether this server's Raft ID has just been generated
     * @throws IOException if a snapshot cannot be opened, if entries are missing between that snapshot and the log, or
     *     if a new server already has snapshots
     */
    static RaftSnapshotStore open(Path dir, RaftLog raftLog, Supplier<String> raftId, boolean isNew)
            throws IOException {
        PrivateFiles.createDirectory(dir);
        RaftSnapshotStore snapshots = new RaftSnapshotStore(dir, raftLog, raftId);
        List<Path> damaged = new ArrayList<>();
        for (Path file : files(dir)) {
            StoredSnapshot saved = snapshots.read(file, damaged);
            if (saved == null) {
                continue;
            }
            if (snapshots.newest == null) {
                snapshots.newest = saved;
            }
            raftLog.keepFrom(saved.index() + 1);
        }
        snapshots.verifyNoGapBeforeLog(damaged, isNew);
        Files.deleteIfExists(dir.resolve(PARTIAL_DOWNLOAD));
        return snapshots;
    }

    private @Nullable StoredSnapshot read(Path file, List<Path> damaged) throws IOException {
        try {
            SnapshotMeta meta = SnapshotFile.verify(file);
            return new StoredSnapshot(file, meta, Files.size(file));
        } catch (FileSystemException e) {
            // The file could not be opened, so it may be intact.
            throw new IOException("failed to open snapshot \"%s\": %s".formatted(file, DurableFiles.reason(e)), e);
        } catch (IOException e) {
            log.error("skipping damaged snapshot: file={} error=\"{}\"", file, DurableFiles.reason(e));
            damaged.add(file);
            return null;
        }
    }

    private void verifyNoGapBeforeLog(List<Path> damaged, boolean isNew) throws IOException {
        StoredSnapshot saved = newest;
        if (isNew && (saved != null || !damaged.isEmpty())) {
            throw new DamagedDatabaseException("found snapshots in \"%s\", but the Raft log is missing".formatted(dir));
        }
        long snapshotIndex = saved == null ? 0 : saved.index();
        if (raftLog.getFirstLogIndex() > snapshotIndex + 1) {
            String detail =
                    damaged.isEmpty() ? "; snapshot directory: \"" + dir + "\"" : "; damaged snapshots: " + damaged;
            throw new DamagedDatabaseException(
                    "the Raft log starts at entry %d, but no valid snapshot covers the earlier entries%s"
                            .formatted(raftLog.getFirstLogIndex(), detail));
        }
    }

    /** Returns the snapshot files in a directory, newest first. */
    static List<Path> files(Path dir) throws IOException {
        List<Path> files = new ArrayList<>();
        try (var listed = Files.newDirectoryStream(dir, "*" + SUFFIX)) {
            listed.forEach(files::add);
        }
        files.sort(Comparator.comparing(Path::getFileName).reversed());
        return files;
    }

    /** Moves all snapshots into another data directory. JRaft must not be running. */
    void moveTo(Path dataDir) throws IOException {
        Files.move(dir, dataDir.resolve(DIRECTORY), StandardCopyOption.ATOMIC_MOVE);
        PrivateFiles.createDirectory(dir);
        DurableFiles.syncDirectory(dataDir);
        DurableFiles.syncDirectory(Objects.requireNonNull(dir.getParent()));
        newest = null;
    }

    @Nullable
    StoredSnapshot newest() {
        return newest;
    }

    @Override
    public boolean setFilterBeforeCopyRemote() {
        return false;
    }

    @Override
    public void setSnapshotThrottle(SnapshotThrottle throttle) {}

    @Override
    public Writer create() {
        return new Writer();
    }

    @Override
    public @Nullable Reader open() {
        StoredSnapshot saved = newest;
        return saved == null ? null : new Reader(saved);
    }

    @Override
    public @Nullable SnapshotReader copyFrom(String uri, SnapshotCopierOptions options) {
        throw new UnsupportedOperationException("synchronous copy is not supported; use startToCopyFrom");
    }

    @Override
    public SnapshotCopier startToCopyFrom(String uri, SnapshotCopierOptions options) {
        SnapshotDownloader downloader =
                new SnapshotDownloader(uri, options, dir.resolve(PARTIAL_DOWNLOAD), this::installDownloaded);
        downloader.start();
        return downloader;
    }

    private Reader installDownloaded(Path fetched) throws IOException {
        SnapshotMeta meta = SnapshotFile.verify(fetched);
        return new Reader(install(fetched, meta, Files.size(fetched)));
    }

    private StoredSnapshot install(Path written, SnapshotMeta meta, long bytes) throws IOException {
        long index = meta.getLastIncludedIndex();
        long term = meta.getLastIncludedTerm();
        Path file = dir.resolve("%020d-%020d%s".formatted(index, term, SUFFIX));
        Files.move(written, file, StandardCopyOption.ATOMIC_MOVE);
        DurableFiles.syncDirectory(dir);
        StoredSnapshot older = newest;
        StoredSnapshot saved = new StoredSnapshot(file, meta, bytes);
        newest = saved;
        raftLog.keepFrom((older == null ? 0 : older.index()) + 1);
        prune(saved, older);
        return saved;
    }

    /**
     * Deletes all snapshot files except the two given ones. This process has verified or written both of them, so a
     * damaged file is never kept in place of a valid one.
     */
    private void prune(StoredSnapshot newer, @Nullable StoredSnapshot older) throws IOException {
        for (Path file : files(dir)) {
            if (!file.equals(newer.file()) && (older == null || !file.equals(older.file()))) {
                Files.deleteIfExists(file);
            }
        }
    }

    final class Writer extends SnapshotWriter implements NoOpLifecycle {
        private final Path file = dir.resolve("writing");
        private long bytes;

        /**
         * Writes the state to a temporary file, syncs the file, and returns its size in bytes. The snapshot takes
         * effect in {@link #close()}.
         */
        long write(StateMachine.Snapshot state) throws IOException {
            bytes = SnapshotFile.write(file, getCurrentMeta(), state);
            return bytes;
        }

        @Override
        public boolean saveMeta(SnapshotMeta meta) {
            return meta.equals(getCurrentMeta());
        }

        @Override
        public boolean addFile(String name, @Nullable Message meta) {
            return true;
        }

        @Override
        public boolean removeFile(String name) {
            return true;
        }

        @Override
        public void close() throws IOException {
            close(false);
        }

        @Override
        public void close(boolean keepDataOnError) throws IOException {
            if (isOk() && bytes > 0) {
                install(file, getCurrentMeta(), bytes);
            } else {
                Files.deleteIfExists(file);
            }
        }

        @Override
        public String getPath() {
            return file.toString();
        }

        @Override
        public Set<String> listFiles() {
            return Set.of();
        }

        @Override
        public @Nullable Message getFileMeta(String name) {
            return null;
        }
    }

    final class Reader extends SnapshotReader implements NoOpLifecycle {
        private final StoredSnapshot saved;

        /** The ID under which JRaft's file service offers this snapshot to peers. */
        private long readerId;

        private Reader(StoredSnapshot saved) {
            this.saved = saved;
        }

        InputStream state() throws IOException {
            return SnapshotFile.openState(saved.file());
        }

        long bytes() {
            return saved.bytes();
        }

        @Override
        public SnapshotMeta load() {
            return saved.meta();
        }

        @Override
        public String generateURIForCopy() {
            var file = new LocalDirReader(dir.toString()) {
                @Override
                public int readFile(ByteBufferCollector into, String name, long offset, long maxBytes)
                        throws IOException, RetryAgainException {
                    String fileName = saved.file().getFileName().toString();
                    // JRaft would enlarge the buffer in steps of 1 KiB, and copy it each time.
                    into.setBuffer(ByteBuffer.allocate((int) Math.min(maxBytes, 1 << 20)));
                    return readFileWithMeta(into, fileName, null, offset, maxBytes);
                }
            };
            readerId = FileService.getInstance().addReader(file);
            return SnapshotDownloader.uri(raftId.get(), readerId);
        }

        @Override
        public void close() {
            FileService.getInstance().removeReader(readerId);
        }

        @Override
        public String getPath() {
            return saved.file().toString();
        }

        @Override
        public Set<String> listFiles() {
            return Set.of();
        }

        @Override
        public @Nullable Message getFileMeta(String name) {
            return null;
        }
    }
}
