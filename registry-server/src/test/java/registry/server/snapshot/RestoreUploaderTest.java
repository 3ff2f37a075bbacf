package registry.server.snapshot;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.common.identity.MembershipView;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.RandomWrites;
import registry.server.TestServer;
import registry.server.fsm.Fsm;
import registry.server.kv.KvEndpoint;
import registry.server.kv.KvTable;
import registry.server.state.TableDef;

/** Tests that a restore is atomic, reproduces the saved state, and never decreases an index. */
@Tag("verify")
class RestoreUploaderTest {
    @TempDir
    private Path dir;

    /** Returns the response to each test query, with indexes removed. */
    private static Map<ServerRequest, String> responses(TestServer test) {
        var responses = new LinkedHashMap<ServerRequest, String>();
        for (ServerRequest request : RandomWrites.queries()) {
            ApiResponse reply = TestServer.get(test.callAsync(request));
            responses.put(
                    request,
                    reply.found()
                            + new String(reply.body(), UTF_8).replaceAll("\"(Create|Modify|Lock)Index\":\\d+", ""));
        }
        return responses;
    }

    private static Map<ServerRequest, Long> indexes(TestServer test) {
        var indexes = new LinkedHashMap<ServerRequest, Long>();
        RandomWrites.queries()
                .forEach(q -> indexes.put(q, TestServer.get(test.callAsync(q)).index()));
        return indexes;
    }

    private static byte[] save(TestServer test) {
        var out = new ByteArrayOutputStream();
        try {
            var save = ServerRequest.of(SnapshotEndpoint.SAVE, Credential.NONE).with(Consistency.CONSISTENT);
            test.server.call(save.streamed(true)).writeTo(out);
        } catch (IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
        return out.toByteArray();
    }

    private static List<byte[]> split(byte[] archive, int chunkBytes) {
        var chunks = new ArrayList<byte[]>();
        for (int from = 0; from < archive.length; from += chunkBytes) {
            chunks.add(Arrays.copyOfRange(archive, from, Math.min(archive.length, from + chunkBytes)));
        }
        return chunks;
    }

    private static void stage(TestServer test, String restore, int part, byte[] bytes) {
        test.server.write(SnapshotEndpoint.STAGE, Credential.NONE, new RestoreOp.Stage(restore, part, bytes));
    }

    private static void commit(TestServer test, String restore, int parts) {
        test.server.write(SnapshotEndpoint.COMMIT, Credential.NONE, new RestoreOp.Commit(restore, parts));
    }

    private static void restore(TestServer test, byte[] archive) {
        stage(test, "whole", 0, archive);
        commit(test, "whole", 1);
    }

    /** Reloads the state from a Raft snapshot, as after a restart or a snapshot installation. */
    private static void restart(TestServer test) throws IOException {
        var out = new ByteArrayOutputStream();
        test.consensus.applier().snapshot().writeTo(out);
        test.consensus.applier().load(new ByteArrayInputStream(out.toByteArray()));
    }

    private record Saved(byte[] archive, Map<ServerRequest, String> responses) {}

    @Test
    void savedArchiveRecordsTheCurrentTerm() throws IOException {
        try (var test = new TestServer()) {
            test.consensus.depose();
            test.consensus.elect();

            var archive = new ByteArrayInputStream(save(test));

            assertThat(SnapshotArchive.inspect(archive).info().term()).isEqualTo(2);
        }
    }

    @Test
    void restoreIsAtomicUnderRandomInterruptions() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        int rounds = Integer.getInteger("registry.property.restores", 40);
        int committed = 0;
        try (var local = new TestServer(dir.resolve("here"));
                var other = new TestServer(dir.resolve("there"))) {
            for (int i = 0; i < 300; i++) {
                RandomWrites.writeOne(other, random);
            }
            var saved = new ArrayList<Saved>();
            for (int round = 0; round < rounds; round++) {
                for (int i = random.nextInt(20); i > 0; i--) {
                    RandomWrites.writeOne(local, random);
                }
                if (saved.isEmpty() || random.nextInt(3) == 0) {
                    saved.add(new Saved(save(local), responses(local)));
                    RandomWrites.writeOne(other, random);
                    saved.add(new Saved(save(other), responses(other)));
                }
                if (restoreWithInterruption(local, saved.get(random.nextInt(saved.size())), random)) {
                    committed++;
                }
            }
        } catch (Throwable e) {
            throw new AssertionError("-Dregistry.seed=" + seed, e);
        }
        assertThat(committed).as("seed %d", seed).isPositive();
    }

    /**
     * Runs a restore with random retries and restarts, and abandons the upload partway in about half of the calls.
     * Asserts that the restore takes effect either completely or not at all, and returns whether it was committed.
     */
    private static boolean restoreWithInterruption(TestServer test, Saved saved, SplittableRandom random)
            throws IOException {
        Map<ServerRequest, String> before = responses(test);
        Map<ServerRequest, Long> indexes = indexes(test);
        Map<ServerRequest, TestServer.Pending> parked = new LinkedHashMap<>();
        indexes.forEach((q, index) -> parked.put(q, test.callAsync(q.waiting(index, q.maxWait()))));
        String id = "r" + random.nextInt(1_000_000);
        List<byte[]> chunks = split(saved.archive, 100 + random.nextInt(400));
        int cut = random.nextInt(chunks.size() * 2);
        for (int part = 0; part < Math.min(cut, chunks.size()); part++) {
            stage(test, id, part, chunks.get(part));
            if (random.nextInt(4) == 0) {
                // Simulate a retry after a lost response.
                stage(test, id, part, chunks.get(part));
            }
            assertThat(responses(test)).isEqualTo(before);
        }
        boolean restarted = random.nextBoolean();
        if (restarted) {
            restart(test);
            assertThat(responses(test)).as("after a restart").isEqualTo(before);
        }
        if (cut < chunks.size()) {
            assertThatThrownBy(() -> commit(test, id, chunks.size())).isInstanceOf(ApiException.class);
            assertThat(responses(test)).isEqualTo(before);
            test.server.write(SnapshotEndpoint.DROP, Credential.NONE, new RestoreOp.Drop(id));
            return false;
        }
        commit(test, id, chunks.size());
        assertThat(responses(test)).isEqualTo(saved.responses);
        if (random.nextBoolean()) {
            restart(test);
            assertThat(responses(test)).as("after a restart").isEqualTo(saved.responses);
        }
        long highest = Collections.max(indexes.values());
        long raised = KvTable.storeIndex(test.state());
        indexes(test).forEach((query, index) -> {
            assertThat(index).as("%s", query).isBetween(highest + 1, raised);
            if (!query.route().equals(KvEndpoint.GET)) {
                assertThat(index).as("%s", query).isEqualTo(raised);
            }
        });
        parked.values().forEach(held -> assertThat(TestServer.get(held).index()).isPositive());
        return true;
    }

    @Test
    void casWithIndexFromBeforeRestoreFails() {
        try (var test = new TestServer(dir)) {
            test.put("a", "1");
            long index = test.index("GET /v1/kv/", "a");
            byte[] archive = save(test);
            restore(test, archive);
            assertThat(test.kv(KvWrite.Verb.CAS, "a", "2", 0, index)).isFalse();
            assertThat(test.kv(KvWrite.Verb.CAS, "a", "2", 0, test.index("GET /v1/kv/", "a")))
                    .isTrue();
        }
    }

    @Test
    void oldestRestoredKeyEndsItsWatchAndRejectsEveryEarlierCas() {
        try (var test = new TestServer(dir)) {
            List.of("c", "a", "b").forEach(key -> test.put(key, "saved"));
            byte[] archive = save(test);
            test.put("c", "later");
            long index = test.index("GET /v1/kv/", "c");
            var key = test.startBlockingQuery("GET /v1/kv/", "c", index);
            var tree = test.startBlockingQuery("GET /v1/kv/", "c", index, "recurse");

            restore(test, archive);

            long restored = TestServer.get(key).index();
            assertThat(restored).isStrictlyBetween(index, test.index("GET /v1/kv/", "a"));
            assertThat(TestServer.get(tree).index()).isEqualTo(restored);
            for (long earlier = 0; earlier <= index; earlier++) {
                assertThat(test.kv(KvWrite.Verb.CAS, "c", "new", 0, earlier)).isFalse();
            }
            var next = test.startBlockingQuery("GET /v1/kv/", "c", restored);
            assertThat(test.kv(KvWrite.Verb.CAS, "c", "new", 0, restored)).isTrue();
            assertThat(TestServer.get(next).index()).isGreaterThan(test.index("GET /v1/kv/", "b"));
        }
    }

    /** A cached response with the tombstone's lower index would make a watch spin. */
    @Test
    void emptyPrefixHasStoreIndexAfterItsRestoredTombstoneExpires() {
        try (var test = new TestServer(dir)) {
            test.put("a", "1");
            test.kv(KvWrite.Verb.DELETE, "a", "", 0, 0);
            test.put("b", "1");
            restore(test, save(test));
            long storeIndex = KvTable.storeIndex(test.state());
            assertThat(test.index("GET /v1/kv/", "a", "recurse")).isLessThan(storeIndex);

            test.nanos.addAndGet(Duration.ofMinutes(16).toNanos());
            test.members.put("nobody", "", 0, MembershipView.State.LEAVING);
            await().until(() -> test.state().table(KvTable.TOMBSTONES).rows().isEmpty());

            assertThat(test.index("GET /v1/kv/", "a", "recurse")).isEqualTo(storeIndex);
        }
    }

    @Test
    void restoreOfHigherIndexRaisesBasePermanently() throws Exception {
        try (var old = new TestServer(dir.resolve("old"));
                var fresh = new TestServer(dir.resolve("fresh"))) {
            for (int i = 0; i < 500; i++) {
                old.put("k" + i % 7, "v" + i);
            }
            long index = old.index("GET /v1/kv/", "", "recurse");
            restore(fresh, save(old));
            long raised = fresh.index("GET /v1/kv/", "", "recurse");
            assertThat(raised).isGreaterThan(index);
            fresh.put("more", "1");
            assertThat(fresh.index("GET /v1/kv/", "more")).isEqualTo(raised + 1);
            restart(fresh);
            fresh.put("more", "2");
            assertThat(fresh.index("GET /v1/kv/", "more")).isEqualTo(raised + 2);
        }
    }

    @Test
    void restoredTombstoneKeepsItsAge() {
        try (var test = new TestServer(dir.resolve("old"));
                var fresh = new TestServer(dir.resolve("fresh"))) {
            test.put("a", "1");
            test.put("b", "1");
            test.kv(KvWrite.Verb.DELETE, "a", "", 0, 0);
            test.nanos.addAndGet(Duration.ofMinutes(14).toNanos());
            test.put("b", "2");
            restore(fresh, save(test));
            long before = fresh.consensus.index();
            fresh.nanos.addAndGet(Duration.ofSeconds(61).toNanos());
            fresh.members.put("nobody", "", 0, MembershipView.State.LEAVING);
            await().untilAsserted(() -> assertThat(fresh.consensus.index()).isGreaterThan(before));
        }
    }

    /** A new restore must not wait for an unfinished restore whose agent has exited. */
    @Test
    void newRestoreCancelsUnfinishedRestore() {
        try (var test = new TestServer(dir)) {
            test.put("a", "1");
            byte[] archive = save(test);
            stage(test, "first", 0, Arrays.copyOf(archive, 10));
            stage(test, "second", 0, Arrays.copyOf(archive, 10));
            assertThatThrownBy(() -> stage(test, "first", 1, archive))
                    .hasMessage("another restore is in progress, try again later");
            assertThatThrownBy(() -> commit(test, "first", 1)).hasMessageContaining("0 of 1 parts");
            stage(test, "third", 0, archive);
            commit(test, "third", 1);
            assertThat(test.get("GET /v1/kv/", "a").found()).isTrue();
            assertThatThrownBy(() -> stage(test, "second", 1, archive)).hasMessageContaining("part 0 is missing");
        }
    }

    @Test
    void detectsCorruptedAndTruncatedArchives() throws Exception {
        var random = new SplittableRandom(7);
        try (var test = new TestServer(dir)) {
            for (int i = 0; i < 100; i++) {
                RandomWrites.writeOne(test, random);
            }
            byte[] archive = save(test);
            var whole = SnapshotArchive.inspect(new ByteArrayInputStream(archive));
            assertThat(whole.tables()).extracting("table").doesNotContain("restore-parts");
            for (int position = 0; position < archive.length; position++) {
                byte[] damaged = archive.clone();
                damaged[position] ^= (byte) (1 << random.nextInt(8));
                try {
                    // Some bits of the gzip header and of the last compressed byte are unused, so
                    // changing them does not affect the content.
                    assertThat(SnapshotArchive.inspect(new ByteArrayInputStream(damaged)))
                            .isEqualTo(whole);
                } catch (IOException e) {
                    assertThat(e).hasMessageStartingWith("failed to ");
                }
                byte[] cut = Arrays.copyOf(archive, position);
                assertThatThrownBy(() -> SnapshotArchive.inspect(new ByteArrayInputStream(cut)))
                        .isInstanceOf(IOException.class);
            }
        }
    }

    @Test
    void invalidArchiveLeavesStateUnchanged() {
        try (var test = new TestServer(dir)) {
            test.put("a", "1");
            Map<ServerRequest, Long> indexes = indexes(test);
            stage(test, "r", 0, "garbage".getBytes(UTF_8));
            assertThatThrownBy(() -> commit(test, "r", 1))
                    .isInstanceOf(ApiException.class)
                    .hasMessage("failed to decompress snapshot: unexpected EOF");
            assertThat(indexes(test)).isEqualTo(indexes);
        }
    }

    /** A bad checksum is detected only after all rows have been read into the transaction. */
    @Test
    void checksumMismatchLeavesStateUnchanged() throws Exception {
        try (var old = new TestServer(dir.resolve("old"));
                var test = new TestServer(dir.resolve("here"))) {
            for (int i = 0; i < 200; i++) {
                old.put("k", "v" + i);
            }
            byte[] plain = new GZIPInputStream(new ByteArrayInputStream(save(old))).readAllBytes();
            plain[plain.length - 1] ^= 1;
            var damaged = new ByteArrayOutputStream();
            try (var zip = new GZIPOutputStream(damaged)) {
                zip.write(plain);
            }
            test.put("a", "1");
            long index = test.index("GET /v1/kv/", "a");
            stage(test, "r", 0, damaged.toByteArray());
            assertThatThrownBy(() -> commit(test, "r", 1)).hasMessage("failed to read snapshot: checksum mismatch");
            assertThat(test.get("GET /v1/kv/", "k").found()).isFalse();
            test.put("a", "2");
            assertThat(test.index("GET /v1/kv/", "a")).isBetween(index + 1, index + 5);
        }
    }

    @Test
    void archivesOmitOnlyClusterLocalTables() {
        var restorable = new TreeMap<String, Boolean>();
        for (TableDef<?> table : Fsm.TABLES) {
            restorable.put(table.name(), table.isRestorable());
        }
        restorable.values().removeIf(is -> is);
        assertThat(restorable.keySet())
                .containsExactly("acl-nodes", "health-history", "once-clients", "restore-parts", "server-levels");
    }
}
