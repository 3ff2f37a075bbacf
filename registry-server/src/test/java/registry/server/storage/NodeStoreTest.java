package registry.server.storage;

import static java.nio.ByteOrder.LITTLE_ENDIAN;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.FlushOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import registry.testsupport.FileSyncs;

class NodeStoreTest {
    @TempDir
    Path tmp;

    /** RocksDB creates column families one at a time, so a power failure can leave some of them missing. */
    @Test
    void opensEmptyDatabaseWithMissingColumnFamilies() throws Exception {
        DataDirectory.open(tmp).close();
        try (var options = new Options().setCreateIfMissing(true)) {
            RocksDB.open(options, tmp.resolve("db").toString()).close();
        }
        try (NodeStore store = NodeStore.open(tmp)) {
            put(store, NodeStore.META, "k", "v", true);
        }
    }

    /**
     * A missing column family must be detected even without the {@code synced} marker file. The marker is written
     * without an fsync, so a power failure can lose it.
     */
    @Test
    void rejectsNonEmptyDatabaseWithMissingColumnFamilies() throws Exception {
        DataDirectory.open(tmp).close();
        try (var options = new Options().setCreateIfMissing(true);
                RocksDB db = RocksDB.open(options, tmp.resolve("db").toString())) {
            db.put(new byte[] {1}, new byte[] {2});
        }
        assertThatThrownBy(() -> NodeStore.open(tmp))
                .isInstanceOf(DamagedDatabaseException.class)
                .hasMessageEndingWith("is missing column family \"local\"");
    }

    /** A link to itself stands in for a missing permission, which root would ignore. */
    @ParameterizedTest
    @ValueSource(strings = {"MANIFEST-", "CURRENT", ".sst", ".log"})
    void unreadableFileIsNotReportedAsDamage(String name) throws Exception {
        Path dir = tmp.resolve("data");
        try (NodeStore store = NodeStore.open(dir);
                var flush = new FlushOptions().setWaitForFlush(true)) {
            put(store, NodeStore.META, "k", "v", true);
            store.db().flush(flush, store.family(NodeStore.META));
        }
        Path file;
        try (var files = Files.list(dir.resolve("db"))) {
            file = files.filter(each -> each.getFileName().toString().contains(name))
                    .findFirst()
                    .orElseThrow();
        }
        Path intact = Files.move(file, tmp.resolve("intact"));
        Files.createSymbolicLink(file, file);

        assertThatThrownBy(() -> NodeStore.open(dir))
                .isNotInstanceOf(DamagedDatabaseException.class)
                .hasMessageContaining("Too many levels of symbolic links");

        Files.delete(file);
        Files.move(intact, file);
        try (NodeStore store = NodeStore.open(dir)) {
            assertThat(get(store, NodeStore.META, "k")).isEqualTo("v");
        }
    }

    @Test
    void copyIsAccessibleOnlyToItsOwner() throws IOException {
        try (NodeStore store = NodeStore.open(tmp.resolve("data"))) {
            store.copyTo(tmp.resolve("copy"));
        }
        assertThat(Files.getPosixFilePermissions(tmp.resolve("copy")))
                .isEqualTo(PosixFilePermissions.fromString("rwx------"));
    }

    /** After a rollback, the previous release must be able to read the table files. */
    @ParameterizedTest
    @ValueSource(strings = {NodeStore.LOCAL, NodeStore.LOG, NodeStore.META})
    void tableFormatIsStable(String family) throws Exception {
        try (NodeStore store = NodeStore.open(tmp);
                var flush = new FlushOptions().setWaitForFlush(true)) {
            put(store, family, "k", "v", true);
            store.db().flush(flush, store.family(family));
            var table = store.db().getLiveFilesMetaData().getFirst();
            byte[] file = Files.readAllBytes(Path.of(table.path(), table.fileName()));

            // The layout of the footer is described in RocksDB's table/format.cc.
            var footer = ByteBuffer.wrap(file).slice(file.length - 53, 53).order(LITTLE_ENDIAN);
            assertThat(footer.get(0)).as("checksum type").isEqualTo((byte) 4);
            assertThat(footer.getInt(41)).as("format version").isEqualTo(7);
        }
    }

    /** A JRaft thread may try to store a vote after the server has stopped. */
    @Test
    void rejectsUseAfterClose() throws Exception {
        NodeStore store = NodeStore.open(tmp);
        store.close();
        assertThatThrownBy(() -> store.put(NodeStore.META, new byte[] {1}, new byte[] {2}, true))
                .isInstanceOf(IllegalStateException.class)
                .hasMessage("the database is closed");
        assertThatThrownBy(store::mark).hasMessage("the database is closed");
        assertThatThrownBy(() -> store.deleteFiles(NodeStore.LOG, new byte[] {1}, new byte[] {2}))
                .hasMessage("the database is closed");
        store.close();
    }

    /**
     * A stalled write must not occupy a carrier thread. RocksDB blocks in native code, which would pin the carrier if
     * the write ran on a virtual thread.
     */
    @Test
    void stalledWritesDoNotBlockOtherVirtualThreads() throws Exception {
        try (NodeStore store = NodeStore.open(tmp);
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            store.db().pauseBackgroundWork();
            try {
                for (int n = 0; n < 2 * Runtime.getRuntime().availableProcessors(); n++) {
                    var _ = threads.submit(() -> {
                        for (byte row = 0; row < 30; row++) {
                            store.put(NodeStore.LOCAL, new byte[] {row}, new byte[100_000], false);
                        }
                    });
                }
                await().until(() -> store.db()
                        .getProperty(store.family(NodeStore.LOCAL), "rocksdb.is-write-stopped")
                        .equals("1"));
                assertThat(threads.submit(() -> "runs").get(WAIT_SECONDS, SECONDS))
                        .isEqualTo("runs");
            } finally {
                store.db().continueBackgroundWork();
            }
        }
    }

    @Test
    void rowsOfAllColumnFamiliesSurviveRestart() throws IOException {
        Path dir = tmp.resolve("a/b/data");
        try (NodeStore store = NodeStore.open(dir)) {
            put(store, NodeStore.LOCAL, "k", "local", false);
            put(store, NodeStore.LOG, "k", "log", true);
            put(store, NodeStore.META, "k", "meta", true);
            store.write(batch -> batch.delete(store.family(NodeStore.META), "k".getBytes(UTF_8)), true);
        }
        try (NodeStore store = NodeStore.open(dir)) {
            assertThat(get(store, NodeStore.LOCAL, "k")).isEqualTo("local");
            assertThat(get(store, NodeStore.LOG, "k")).isEqualTo("log");
            assertThat(store.get(NodeStore.META, "k".getBytes(UTF_8))).isNull();
        }
    }

    @Test
    void rejectsLockedDirectoryAndReportsProcessId() throws IOException {
        NodeStore store = NodeStore.open(tmp);
        assertThatThrownBy(() -> NodeStore.open(tmp))
                .isInstanceOf(IOException.class)
                .hasMessage(("the data directory \"%s\" is in use by process %d; each node needs its"
                                + " own data directory")
                        .formatted(tmp, ProcessHandle.current().pid()));
        put(store, NodeStore.LOCAL, "still", "works", true);
        store.close();
        NodeStore.open(tmp).close();
    }

    @Test
    void rejectsNewerFormatWithoutModifyingData() throws IOException {
        NodeStore.open(tmp).close();
        Files.writeString(tmp.resolve("format"), "2\n");
        List<String> before = listing(tmp);
        assertThatThrownBy(() -> NodeStore.open(tmp))
                .hasMessageContaining("contains \"2\", but this version supports only format 1; no data was modified");
        assertThat(listing(tmp)).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(strings = {"one byte changed", "cut short", "zeroed", "only the header left"})
    void discardsTornWalTail(String damageType) throws IOException {
        Path image = tmp.resolve("image");
        try (NodeStore store = NodeStore.open(tmp.resolve("data"))) {
            put(store, NodeStore.META, "acknowledged", "yes", true);
            put(store, NodeStore.LOCAL, "unsynced", "x".repeat(300), false);
            copy(tmp.resolve("data"), image);
        }
        Path log = newestLog(image);
        byte[] bytes = Files.readAllBytes(log);
        int at = bytes.length - 150;
        switch (damageType) {
            case "one byte changed" -> bytes[at] ^= 1;
            case "cut short" -> bytes = Arrays.copyOf(bytes, at);
            case "zeroed" -> Arrays.fill(bytes, at, bytes.length, (byte) 0);
            default -> bytes = Arrays.copyOf(bytes, bytes.length - 310);
        }
        Files.write(log, bytes);
        for (int start = 0; start < 2; start++) {
            try (NodeStore store = NodeStore.open(image)) {
                assertThat(get(store, NodeStore.META, "acknowledged")).isEqualTo("yes");
                assertThat(store.get(NodeStore.LOCAL, "unsynced".getBytes(UTF_8)))
                        .isNull();
                put(store, NodeStore.META, "more", "yes", true);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"one byte changed", "zeroed to the end of the block", "records zeroed", "length changed"})
    void rejectsWalDamageBeforeTail(String damageType) throws IOException {
        Path image = imageOfThousandWrites();
        Path log = newestLog(image);
        byte[] bytes = Files.readAllBytes(log);
        damage(bytes, damageType);
        Files.write(log, bytes);
        for (int start = 0; start < 2; start++) {
            assertThatThrownBy(() -> NodeStore.open(image))
                    .isInstanceOf(DamagedDatabaseException.class)
                    .hasMessageMatching(
                            "the database in \"%s/db\" has lost acknowledged writes: the last \\d+ row changes are missing"
                                    .formatted(image));
            assertThat(log).hasBinaryContent(bytes);
        }
    }

    /** The database must either contain all acknowledged writes or fail to open. */
    @ParameterizedTest
    @ValueSource(strings = {"MANIFEST", "log", "sst", "CURRENT"})
    @Tag("verify")
    void truncatedFileNeverLosesDataSilently(String kind) throws Exception {
        Path image = imageWithTables();
        Path file = newest(image, kind);
        byte[] original = Files.readAllBytes(file);
        Files.delete(file);
        assertDamaged(image, kind + " gone");
        int rejected = 0;
        // Cut the manifest in every record. A record's header has seven bytes.
        int parts = kind.equals("MANIFEST") ? original.length / 7 : 12;
        for (int part = 0; part < parts; part++) {
            Path cut = tmp.resolve("cut-" + part);
            copy(image, cut);
            Files.write(
                    cut.resolve("db").resolve(file.getFileName()),
                    Arrays.copyOf(original, original.length * part / parts));
            try (NodeStore store = NodeStore.open(cut)) {
                assertThat(get(store, NodeStore.LOCAL, "first")).isEqualTo("yes");
                assertThat(get(store, NodeStore.LOG, "key 999")).hasSize(100);
                assertThat(get(store, NodeStore.META, "last")).isEqualTo("yes");
            } catch (DamagedDatabaseException e) {
                rejected++;
                assertDamaged(cut, "second start");
            }
        }
        assertThat(rejected).isPositive();
    }

    /** RocksDB does not track the last WAL file of an earlier process, and deletes it after the flush. */
    @Test
    void rejectsManifestWithoutLastFlushBeforeDeletingItsTable() throws Exception {
        try (NodeStore store = NodeStore.open(tmp)) {
            put(store, NodeStore.LOG, "flushed", "yes", true);
        }
        int length;
        try (NodeStore store = NodeStore.open(tmp);
                var options = new FlushOptions()) {
            put(store, NodeStore.LOCAL, "only in the WAL", "yes", true);
            length = (int) Files.size(newest(tmp, "MANIFEST"));
            store.db().flush(options, store.family(NodeStore.LOG));
        }
        Path manifest = newest(tmp, "MANIFEST");
        byte[] whole = Files.readAllBytes(manifest);

        Files.write(manifest, Arrays.copyOf(whole, length));
        assertDamaged(tmp, "cut before the flush");

        Files.write(manifest, whole);
        try (NodeStore store = NodeStore.open(tmp)) {
            assertThat(get(store, NodeStore.LOG, "flushed")).isEqualTo("yes");
        }
    }

    @Test
    void ignoresDamagedManifestMarker() throws IOException {
        try (NodeStore store = NodeStore.open(tmp)) {
            put(store, NodeStore.META, "k", "v", true);
        }
        Path marker = tmp.resolve("db/synced-manifest");
        for (int at = 0; at < Files.size(marker); at++) {
            byte[] bytes = Files.readAllBytes(marker);
            bytes[at] ^= 0x40;
            Files.write(marker, bytes);
            try (NodeStore store = NodeStore.open(tmp)) {
                assertThat(get(store, NodeStore.META, "k")).isEqualTo("v");
            }
        }
    }

    /** Each round continues on a copy of the open database, as after a crash, or on a checkpoint. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3})
    @Tag("verify")
    void intactDatabaseOpensAfterRandomFlushesAndCrashes(int seed) throws Exception {
        var random = new Random(seed);
        List<String> families = List.of(NodeStore.LOCAL, NodeStore.LOG, NodeStore.META);
        Map<String, String> familyOfKey = new HashMap<>();
        for (int round = 0; round < 60; round++) {
            Path data = tmp.resolve("round-" + round);
            try (NodeStore store = NodeStore.open(data);
                    var options = new FlushOptions()) {
                familyOfKey.forEach(
                        (key, family) -> assertThat(get(store, family, key)).isEqualTo(key));
                for (int step = random.nextInt(8); step > 0; step--) {
                    String family = families.get(random.nextInt(families.size()));
                    if (random.nextInt(3) == 0) {
                        store.db().flush(options, store.family(family));
                    } else {
                        String key = round + "/" + step;
                        put(store, family, key, key, random.nextBoolean());
                        familyOfKey.put(key, family);
                    }
                }
                Path next = tmp.resolve("round-" + (round + 1));
                if (random.nextInt(5) == 0) {
                    store.copyTo(next);
                } else {
                    store.db().pauseBackgroundWork();
                    copy(data, next);
                    store.db().continueBackgroundWork();
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"sst", "log", "MANIFEST"})
    void detectsCorruptedByte(String kind) throws Exception {
        Path image = imageWithTables();
        Path file = newest(image, kind);
        byte[] bytes = Files.readAllBytes(file);
        bytes[bytes.length / 3] ^= 1;
        Files.write(file, bytes);
        assertDamaged(image, kind);
    }

    @Test
    void completesDatabaseReplacementEvenAfterCrash() throws Exception {
        Path data = tmp.resolve("data");
        for (boolean crash : new boolean[] {false, true}) {
            try (NodeStore store = NodeStore.open(data)) {
                put(store, NodeStore.META, "k", "old", true);
            }
            Path fresh = data.resolve("recovering");
            try (NodeStore store = NodeStore.open(fresh)) {
                put(store, NodeStore.META, "k", "new", true);
            }
            if (crash) {
                Files.move(fresh, data.resolve("replacement"));
                Files.move(data.resolve("db"), tmp.resolve("aside"));
            } else {
                try (DataDirectory directory = DataDirectory.open(data)) {
                    assertThat(directory.replaceDatabase(fresh).resolve("db/CURRENT"))
                            .exists();
                }
            }
            try (NodeStore store = NodeStore.open(data)) {
                assertThat(get(store, NodeStore.META, "k")).isEqualTo("new");
            }
            assertThat(data.resolve("replacement")).doesNotExist();
        }
    }

    /** {@link TornStore} trusts the {@code sync} argument, so this test asks RocksDB. */
    @Test
    void syncsWalExactlyWhenRequested() throws Exception {
        try (NodeStore store = NodeStore.open(tmp)) {
            long before = walSyncs(store);

            put(store, NodeStore.META, "k", "synced", true);
            assertThat(walSyncs(store)).isEqualTo(before + 1);
            put(store, NodeStore.LOCAL, "k", "unsynced", false);
            assertThat(walSyncs(store)).isEqualTo(before + 1);

            long mark = store.mark();
            store.syncTo(mark);
            assertThat(walSyncs(store)).isEqualTo(before + 2);
            store.syncTo(mark);
            assertThat(walSyncs(store)).isEqualTo(before + 2);
        }
    }

    private static long walSyncs(NodeStore store) throws RocksDBException {
        return Long.parseLong(store.db().getMapProperty("rocksdb.dbstats").get("db.wal_syncs"));
    }

    @Test
    void openingSyncsNewDirectoriesAndTheWalOfThePreviousProcess() throws Exception {
        Path data = tmp.resolve("data");
        assertThat(FileSyncs.during(tmp, () -> NodeStore.open(data).close()))
                .containsSubsequence("sync .", "sync data/format.new", "sync data")
                .endsWith("sync data/db", "sync data");
        try (NodeStore store = NodeStore.open(data)) {
            put(store, NodeStore.LOCAL, "k", "unsynced", false);
        }

        assertThat(FileSyncs.during(data, () -> NodeStore.open(data).close()))
                .anyMatch(operation -> operation.matches("sync db/\\d+\\.log"));
    }

    @Test
    void replacingDatabaseSyncsTheDirectoriesAfterEachMove() throws Exception {
        Path fresh = tmp.resolve("recovering");
        DataDirectory.open(fresh).close();
        try (DataDirectory directory = DataDirectory.open(tmp)) {
            assertThat(FileSyncs.during(tmp, () -> directory.replaceDatabase(fresh)))
                    .map(operation -> operation.replaceFirst("-.*", ""))
                    .endsWith("sync damaged", "sync .", "sync .");
        }
    }

    private static void assertDamaged(Path image, String damageType) {
        assertThatThrownBy(() -> NodeStore.open(image).close())
                .as(damageType)
                .isInstanceOf(DamagedDatabaseException.class);
    }

    /**
     * Creates a database with rows in SST files, rows only in the WAL, and an earlier WAL file that was deleted after a
     * flush.
     */
    private Path imageWithTables() throws Exception {
        Path image = tmp.resolve("image");
        try (NodeStore store = NodeStore.open(tmp.resolve("data"));
                var options = new FlushOptions()) {
            put(store, NodeStore.LOCAL, "first", "yes", true);
            for (int i = 0; i < 1000; i++) {
                put(store, NodeStore.LOG, "key " + i, "v".repeat(100), i % 10 == 9);
                if (i % 300 == 200) {
                    put(store, NodeStore.META, "k", "v" + i, true);
                    store.db()
                            .flush(
                                    options,
                                    List.of(
                                            store.family(NodeStore.LOG),
                                            store.family(NodeStore.LOCAL),
                                            store.family(NodeStore.META)));
                }
            }
            put(store, NodeStore.META, "last", "yes", true);
            // Wait for the flush thread, which may still be deleting obsolete WAL files.
            store.db().pauseBackgroundWork();
            store.db().continueBackgroundWork();
            copy(tmp.resolve("data"), image);
        }
        return image;
    }

    @Test
    @Tag("verify")
    void boundsWalSize() throws IOException {
        try (NodeStore store = NodeStore.open(tmp)) {
            byte[] value = new byte[64 << 10];
            for (int i = 0; i < 2500; i++) {
                store.put(NodeStore.LOG, ("key " + i % 10).getBytes(UTF_8), value, false);
                if (i % 100 == 0) {
                    put(store, NodeStore.META, "k", "v" + i, true);
                }
            }
            assertThat(bytesBelow(tmp)).isLessThan(80L << 20);
        }
    }

    private Path imageOfThousandWrites() throws IOException {
        Path image = tmp.resolve("image");
        try (NodeStore store = NodeStore.open(tmp.resolve("data"))) {
            for (int i = 0; i < 1000; i++) {
                put(store, NodeStore.LOG, "key " + i, "v".repeat(100), i % 10 == 9);
            }
            copy(tmp.resolve("data"), image);
        }
        return image;
    }

    /**
     * Damages a WAL file. Depending on {@code damageType}, this corrupts either the second block or the length of a
     * record in the last block. RocksDB mistakes either kind of damage for an incomplete write at the end of the file.
     */
    private static void damage(byte[] bytes, String damageType) {
        int block = 32 * 1024;
        switch (damageType) {
            case "one byte changed" -> bytes[block + 5000] ^= 1;
            case "zeroed to the end of the block" -> Arrays.fill(bytes, block + 8192, 2 * block, (byte) 0);
            case "records zeroed" -> {
                // Zero the bytes from a record boundary to the end of the block. RocksDB treats
                // such zeros as preallocated space.
                int at = block;
                while (at < block + 8192) {
                    at += 7 + (bytes[at + 4] & 0xff) + ((bytes[at + 5] & 0xff) << 8);
                }
                Arrays.fill(bytes, at, 2 * block, (byte) 0);
            }
            default -> {
                int at = bytes.length / block * block + 100;
                while (bytes[at] != 'k' || bytes[at + 1] != 'e') {
                    at++;
                }
                // Overwrite the high byte of the record length. The key is preceded by the CRC (4 bytes), record length
                // (2, little-endian), type (1), batch header (12), tag (1), column family (1) and key length (1). The
                // high byte is at offset 5 and the key is at offset 22, so they are 17 bytes apart.
                bytes[at - 17] = (byte) 0x7f;
            }
        }
    }

    private static void put(NodeStore store, String family, String key, String value, boolean sync) {
        store.put(family, key.getBytes(UTF_8), value.getBytes(UTF_8), sync);
    }

    private static String get(NodeStore store, String family, String key) {
        return new String(store.get(family, key.getBytes(UTF_8)), UTF_8);
    }

    private static Path newestLog(Path dataDir) throws IOException {
        return newest(dataDir, "log");
    }

    private static Path newest(Path dataDir, String kind) throws IOException {
        try (var files = Files.list(dataDir.resolve("db"))) {
            return files.filter(file -> file.getFileName().toString().startsWith(kind)
                            || file.toString().endsWith("." + kind))
                    .max(Path::compareTo)
                    .orElseThrow();
        }
    }

    private static List<String> listing(Path dir) throws IOException {
        try (var files = Files.list(dir)) {
            return files.map(file -> file + " " + file.toFile().length())
                    .sorted()
                    .toList();
        }
    }

    /**
     * Returns the total size of the files in a directory tree. Files that RocksDB deletes concurrently count as empty.
     */
    private static long bytesBelow(Path dir) {
        File[] files = dir.toFile().listFiles();
        return files == null
                ? dir.toFile().length()
                : Arrays.stream(files)
                        .mapToLong(file -> bytesBelow(file.toPath()))
                        .sum();
    }

    private static void copy(Path from, Path to) throws IOException {
        Files.walkFileTree(from, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult preVisitDirectory(Path dir, BasicFileAttributes attributes) throws IOException {
                Files.createDirectories(to.resolve(from.relativize(dir)));
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                Files.copy(file, to.resolve(from.relativize(file)));
                return FileVisitResult.CONTINUE;
            }
        });
    }
}
