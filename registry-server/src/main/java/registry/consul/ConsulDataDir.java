package registry.consul;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.commons.io.function.IOBiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data directory of a stopped Consul server: its newest valid snapshot and the log entries after it. This class
 * never modifies the directory.
 */
record ConsulDataDir(Path logFile, @Nullable Snapshot snapshot, SnapshotMeta meta) implements ConsulState {
    private static final Logger log = LoggerFactory.getLogger(ConsulDataDir.class);

    private record Snapshot(Path directory, SnapshotMeta meta) {}

    /** Returns whether the directory contains the Raft state of a Consul server. */
    static boolean isServerDataDir(Path directory) {
        Path raft = directory.resolve("raft");
        return Stream.of("raft.db", "snapshots", "wal").anyMatch(name -> Files.exists(raft.resolve(name)));
    }

    /**
     * Opens the data directory. In the result, {@code meta} has the index and term of the last log entry. If the log
     * has no entry after the snapshot, {@code meta} has the index and term of the snapshot.
     *
     * @throws IOException if the log is missing, unreadable or in an unsupported format
     */
    static ConsulDataDir read(Path directory) throws IOException {
        Path raft = directory.resolve("raft");
        Path logFile = raft.resolve("raft.db");
        if (!Files.exists(logFile)) {
            Path wal = raft.resolve("wal");
            throw new IOException(
                    Files.exists(wal)
                            ? ("cannot import %s: Consul's WAL log format is not supported; start "
                                            + "Consul, run \"consul snapshot save\", and import that snapshot instead")
                                    .formatted(wal)
                            : "missing Raft log " + logFile);
        }
        Snapshot snapshot = newestValidSnapshot(raft.resolve("snapshots"));
        SnapshotMeta meta = snapshot == null ? SnapshotMeta.NONE : snapshot.meta;
        RaftEntry last = lastEntry(logFile);
        if (last != null && last.index() > meta.index()) {
            meta = new SnapshotMeta(
                    SnapshotMeta.VERSION, meta.id(), last.index(), last.term(), meta.servers(), meta.json());
        }
        return new ConsulDataDir(logFile, snapshot, meta);
    }

    private static @Nullable RaftEntry lastEntry(Path logFile) throws IOException {
        try (var db = BoltFile.open(logFile)) {
            var last = new ByteArrayOutputStream();
            db.forEach("logs", (key, value) -> {
                last.reset();
                last.writeBytes(value);
            });
            return last.size() == 0 ? null : RaftEntry.of(last.toByteArray());
        }
    }

    private static @Nullable Snapshot newestValidSnapshot(Path directory) throws IOException {
        List<Snapshot> all = new ArrayList<>();
        if (Files.isDirectory(directory)) {
            try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
                for (Path entry : entries) {
                    Path meta = entry.resolve(ConsulArchive.META);
                    if (!entry.toString().endsWith(".tmp") && Files.exists(meta)) {
                        all.add(new Snapshot(entry, SnapshotMeta.of(Files.readAllBytes(meta))));
                    }
                }
            }
        }
        all.sort(Comparator.comparingLong((Snapshot each) -> each.meta.index()).reversed());
        for (Snapshot each : all) {
            if (isValid(each)) {
                return each;
            }
            log.error("skipping corrupt Consul snapshot: path={}", each.directory);
        }
        return null;
    }

    private static boolean isValid(Snapshot snapshot) throws IOException {
        String expected = snapshot.meta.json().path("CRC").asString("");
        Path state = snapshot.directory.resolve(ConsulArchive.STATE);
        if (!Files.exists(state)) {
            return false;
        }
        try (InputStream in = Files.newInputStream(state)) {
            byte[] sum = ByteBuffer.allocate(Long.BYTES).putLong(Crc64.of(in)).array();
            return expected.isEmpty() || expected.equals(Base64.getEncoder().encodeToString(sum));
        }
    }

    @Override
    public long bytes() {
        return snapshot == null ? 0 : snapshot.meta.json().path("Size").longValue(0);
    }

    @Override
    public void rows(StateFile.Visitor visitor) throws IOException {
        if (snapshot != null) {
            Path state = snapshot.directory.resolve(ConsulArchive.STATE);
            try (InputStream in = new BufferedInputStream(Files.newInputStream(state), 1 << 16)) {
                StateFile.read(in, visitor);
            }
        }
    }

    @Override
    public void log(IOBiConsumer<Long, byte[]> commands) throws IOException {
        var next = new long[] {snapshot == null ? 1 : snapshot.meta.index() + 1};
        Map<Long, ByteArrayOutputStream> partialCommands = new HashMap<>();
        try (var db = BoltFile.open(logFile)) {
            db.forEach("logs", (key, value) -> {
                if (key.length != Long.BYTES) {
                    throw new IOException("Consul's Raft log is corrupt: an entry has an invalid index");
                }
                long index = ByteBuffer.wrap(key).getLong();
                if (index < next[0]) {
                    return;
                }
                if (index > next[0]) {
                    throw new IOException(
                            "entries %d to %d of Consul's Raft log are missing".formatted(next[0], index - 1));
                }
                next[0]++;
                RaftEntry entry = RaftEntry.of(value);
                if (entry.type() == RaftEntry.COMMAND && entry.data().length > 0) {
                    command(entry, partialCommands, commands);
                }
            });
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /**
     * Passes the command in {@code entry} to {@code commands}. If the command is split across several log entries, its
     * chunks are buffered in {@code partialCommands} until the last one has been read.
     *
     * @throws IOException if the entry completes a command whose first chunk precedes the snapshot
     */
    static void command(
            RaftEntry entry, Map<Long, ByteArrayOutputStream> partialCommands, IOBiConsumer<Long, byte[]> commands)
            throws IOException {
        RaftEntry.Chunk chunk = entry.chunk();
        if (chunk == null) {
            commands.accept(entry.index(), entry.data());
            return;
        }
        if (chunk.part() == 0) {
            partialCommands.put(chunk.command(), new ByteArrayOutputStream());
        }
        ByteArrayOutputStream parts = partialCommands.get(chunk.command());
        boolean isLastChunk = chunk.part() == chunk.parts() - 1;
        if (parts == null) {
            if (isLastChunk) {
                throw new IOException("cannot replay Consul's Raft log, because its newest snapshot was taken during "
                        + "a large write; start Consul, run \"consul snapshot save\", and import that file instead");
            }
            return;
        }
        parts.writeBytes(entry.data());
        if (isLastChunk) {
            partialCommands.remove(chunk.command());
            commands.accept(entry.index(), parts.toByteArray());
        }
    }
}
