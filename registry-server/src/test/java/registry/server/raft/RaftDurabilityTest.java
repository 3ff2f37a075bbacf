package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.storage.NodeStore;
import registry.server.storage.TornStore;
import registry.testsupport.FileSyncs;

/**
 * Verifies that each change to a server's Raft state is on disk when its method returns. A later sync would also make
 * the change durable, so the power fails after every single step.
 */
class RaftDurabilityTest {
    private static final PeerId A = new PeerId("a", JraftNode.NO_PORT);
    private static final PeerId B = new PeerId("b", JraftNode.NO_PORT);

    @TempDir
    Path tmp;

    private Path data;

    @AutoClose
    private TornStore store;

    private RaftStorage storage;
    private int powerFailures;

    @BeforeEach
    void open() throws IOException {
        data = tmp.resolve("data");
        store = TornStore.open(data);
        storage = new RaftStorage(store, data, TestServer.NODE_ID);
    }

    @Test
    void termAndVoteSurvivePowerFailure() throws IOException {
        HardState state = storage.hardState();

        state.setTermAndVotedFor(2, A);
        assertBallot(2, A);
        state.setTermAndVotedFor(3, PeerId.emptyPeer());
        assertBallot(3, PeerId.emptyPeer());
        state.setVotedFor(B);
        assertBallot(3, B);
        state.setTerm(4);
        assertBallot(4, B);
    }

    private void assertBallot(long term, PeerId vote) throws IOException {
        assertDurable(
                each -> List.of(each.hardState().getTerm(), each.hardState().getVotedFor()), List.of(term, vote));
    }

    @Test
    void appendedAndTruncatedEntriesSurvivePowerFailure() throws IOException {
        RaftLog log = storage.log();

        log.appendEntries(List.of(entry(1, 1), entry(2, 1), entry(3, 2), entry(4, 2)));
        assertLog(1, 1, 1, 2, 2);
        log.truncateSuffix(2);
        assertLog(1, 1, 1);
        log.appendEntry(entry(3, 3));
        assertLog(1, 1, 1, 3);
        log.appendSoleVoterConfiguration("a", 4, Map.of());
        assertLog(1, 1, 1, 3, 4);
        log.clear(Map.of());
        assertLog(1);
    }

    @Test
    void compactionSurvivesPowerFailureAndKeepsTheEntriesAfterTheOlderSnapshot() throws Exception {
        RaftLog log = storage.log();
        log.appendEntries(List.of(entry(1, 1), entry(2, 2), entry(3, 3), entry(4, 4)));

        saveSnapshot(1);
        log.truncatePrefix(2);
        assertLog(1, 1, 2, 3, 4);
        saveSnapshot(3);
        log.truncatePrefix(4);
        assertLog(2, 2, 3, 4);

        // JRaft resets the log after it has installed a snapshot from the leader.
        saveSnapshot(9);
        log.reset(10);
        assertLog(10);
        log.appendEntry(entry(10, 9));
        assertLog(10, 9);
    }

    private static LogEntry entry(long index, long term) {
        var entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
        entry.setId(new LogId(index, term));
        entry.setData(ByteBuffer.allocate(1));
        return entry;
    }

    /** Asserts the log's first index and the term of each entry. */
    private void assertLog(long firstIndex, long... terms) throws IOException {
        long lastTerm = terms.length == 0 ? 0 : terms[terms.length - 1];
        assertDurable(
                each -> List.of(
                        each.log().getFirstLogIndex(),
                        terms(each.log()),
                        each.log().lastTerm()),
                List.of(firstIndex, LongStream.of(terms).boxed().toList(), lastTerm));
    }

    private static List<Long> terms(RaftLog log) {
        return LongStream.rangeClosed(log.getFirstLogIndex(), log.getLastLogIndex())
                .mapToObj(index -> log.getEntry(index).getId().getTerm())
                .toList();
    }

    @Test
    void identityAndClusterSurvivePowerFailure() throws IOException {
        String raftId = storage.raftId();
        assertDurable(RaftStorage::raftId, raftId);

        storage.bind("cluster", List.of(raftId));
        assertDurable(
                each -> List.of(each.clusterId(), each.initialVoters(), each.isProvisional()),
                List.of("cluster", List.of(raftId), true));
        storage.confirm();
        assertDurable(RaftStorage::isProvisional, false);

        storage.log().appendEntry(entry(1, 1));
        storage.saveNotes(storage.notes(), true);
        assertDurable(RaftStorage::hasPeers, true);

        storage.recoverAsSoleVoter("recovered", storage.notes());
        assertThat(storage.raftId()).isNotEqualTo(raftId);
        assertDurable(
                each -> List.of(each.raftId(), each.clusterId(), each.hasPeers(), each.lastIndex()),
                List.of(storage.raftId(), "recovered", false, 2L));
    }

    @Test
    void savingNotesSyncsTheirBackups() throws Exception {
        assertThat(FileSyncs.during(data, () -> storage.saveNotes(storage.notes(), true)))
                .endsWith("write rows/local-rows", "sync rows/local-rows", "sync rows", "sync .");
    }

    @Test
    void savingSnapshotSyncsItsLastByteAndThenTheDirectory() throws Exception {
        assertThat(FileSyncs.during(data.resolve("snapshots"), () -> saveSnapshot(1)))
                .containsExactly("write writing", "sync writing", "sync .");
    }

    @Test
    void movingSnapshotsAsideSyncsBothDirectories() throws Exception {
        Path archive = Files.createDirectory(data.resolve("archive"));

        assertThat(FileSyncs.during(data, () -> storage.snapshots().moveTo(archive)))
                .contains("sync archive", "sync .");
    }

    @Test
    void markerOfDivergedLogIsSynced() throws Exception {
        assertThat(FileSyncs.during(data, () -> storage.markDiverged("conflict")))
                .endsWith("sync raft/diverged.new", "sync raft");
    }

    private void saveSnapshot(long index) throws Exception {
        // JRaft calls this package-private method before it hands the writer to the state machine.
        Method setMeta = SnapshotWriter.class.getDeclaredMethod("setCurrentMeta", SnapshotMeta.class);
        setMeta.setAccessible(true);
        try (RaftSnapshotStore.Writer writer = storage.snapshots().create()) {
            setMeta.invoke(
                    writer,
                    SnapshotMeta.newBuilder()
                            .setLastIncludedIndex(index)
                            .setLastIncludedTerm(index)
                            .build());
            writer.write(out -> out.write(1));
        }
    }

    /** Asserts a property of the running storage, and of a copy that has lost all unsynced writes. */
    private void assertDurable(Function<RaftStorage, Object> property, Object expected) throws IOException {
        assertThat(property.apply(storage)).isEqualTo(expected);
        Path image = tmp.resolve("image-" + ++powerFailures);
        store.copyCrashImage(image, true);
        try (NodeStore recovered = NodeStore.open(image)) {
            assertThat(property.apply(new RaftStorage(recovered, image, TestServer.NODE_ID)))
                    .as("after power failure %d", powerFailures)
                    .isEqualTo(expected);
        }
    }
}
