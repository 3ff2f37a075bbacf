package registry.server.raft;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.InstanceOfAssertFactories.type;
import static org.awaitility.Awaitility.await;
import static registry.server.raft.ReplicatedLog.ANY_TERM;
import static registry.testsupport.Waits.awaitWakeUp;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.error.RaftError;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;
import registry.api.ApiException;
import registry.api.ApiException.Kind;
import registry.common.identity.ClusterNotes;
import registry.server.storage.NodeStore;
import registry.server.storage.RowBackups;
import registry.server.storage.TornStore;

class JraftNodeTest {
    @TempDir
    Path tmp;

    @Test
    void acknowledgedCommandsSurviveRestart() throws IOException {
        List<Object> indexes = new ArrayList<>();
        long term;
        try (TestServer server = TestServer.open(tmp)) {
            term = server.stateMachine.leadingTerm();
            for (int i = 0; i < 100; i++) {
                indexes.add(server.consensus
                        .propose(RecordingStateMachine.command(i, 10), ANY_TERM)
                        .join());
            }
            assertThat(server.stateMachine.events()).containsExactly("leading 1 after 0");
            assertThat(server.consensus.members().leaderId())
                    .hasValue(server.consensus.stats().get("raft_id"));
        }
        assertThat(indexes.stream().mapToLong(index -> (long) index).toArray())
                .isSorted()
                .doesNotHaveDuplicates();
        try (TestServer server = TestServer.open(tmp)) {
            assertThat(server.stateMachine.numbers())
                    .isEqualTo(LongStream.range(0, 100).toArray());
            assertThat(server.stateMachine.lastIndex()).isEqualTo(indexes.getLast());
            assertThat(server.stateMachine.events())
                    .containsExactly("leading " + (term + 1) + " after " + indexes.getLast());
            assertThat((long) server.consensus
                            .propose(RecordingStateMachine.command(100, 10), ANY_TERM)
                            .join())
                    .isGreaterThan((long) indexes.getLast());
        }
    }

    @Test
    void persistsTermAndVoteOfElection() throws IOException {
        long term;
        String raftId;
        try (TestServer server = TestServer.open(tmp)) {
            term = server.stateMachine.leadingTerm();
            raftId = server.consensus.stats().get("raft_id");
        }
        try (NodeStore store = NodeStore.open(tmp)) {
            HardState hardState = new HardState(store);
            assertThat(hardState.getTerm()).isEqualTo(term);
            assertThat(hardState.getVotedFor().getIp()).isEqualTo(raftId);
        }
    }

    @Test
    void commandForAnotherTermDoesNotEnterTheLog() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            long term = server.consensus.term();
            server.consensus.propose(RecordingStateMachine.command(1, 0), term).join();
            String lastIndex = server.consensus.stats().get("last_log_index");

            assertThat(kind(server.consensus.propose(RecordingStateMachine.command(2, 0), term + 1)))
                    .isEqualTo(ApiException.Kind.NO_LEADER);

            assertThat(server.consensus.stats()).containsEntry("last_log_index", lastIndex);
        }
    }

    @Test
    void readIndexCompletesImmediatelyOnSoleVoter() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            server.consensus
                    .propose(RecordingStateMachine.command(1, 0), ANY_TERM)
                    .join();
            assertThat(server.consensus.readIndex()).isCompleted();
            assertThat(server.consensus.stats())
                    .containsEntry("state", "Leader")
                    .containsEntry("num_peers", "0")
                    .containsEntry("term", "1");
            assertThat(server.consensus.members().peers())
                    .containsExactly(new Consensus.Peer(server.consensus.stats().get("raft_id"), "", "", true, true));
        }
    }

    @Test
    void restoresStateFromSnapshotAndLog() throws IOException {
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            writeWithTwoSnapshots(server);
            write(server, 1000, 1010);
        }
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            assertThat(server.stateMachine.events().getFirst()).startsWith("load ");
            assertThat(server.stateMachine.numbers())
                    .isEqualTo(LongStream.range(0, 1010).toArray());
            write(server, 1010, 1020);
            assertThat(server.stateMachine.numbers())
                    .isEqualTo(LongStream.range(0, 1020).toArray());
        }
    }

    @Test
    void fallsBackToOlderSnapshotWhenNewestIsDamaged() throws IOException {
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            writeWithTwoSnapshots(server);
        }
        List<Path> snapshots = snapshots();
        flipByte(snapshots.getLast());
        for (int start = 0; start < 2; start++) {
            try (TestServer server = TestServer.open(tmp, 20_000)) {
                assertThat(server.stateMachine.numbers())
                        .isEqualTo(LongStream.range(0, 1000).toArray());
            }
        }
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            writeAndAwaitSnapshot(server, 1000, 1500);
            writeAndAwaitSnapshot(server, 1500, 2000);
            await().until(() -> !snapshots().contains(snapshots.getFirst()));
        }
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            assertThat(server.stateMachine.numbers())
                    .isEqualTo(LongStream.range(0, 2000).toArray());
        }
    }

    @Test
    void snapshotThatCannotBeOpenedIsNotReportedAsDamage() throws IOException {
        Path file = Files.createDirectory(tmp.resolve("snapshots")).resolve("1-1.snapshot");
        // A link to itself stands in for a missing permission, which root would ignore.
        Files.createSymbolicLink(file, file);

        assertThatThrownBy(() -> TestServer.open(tmp))
                .isExactlyInstanceOf(IOException.class)
                .hasMessageStartingWith("failed to open snapshot");
    }

    @Test
    void deletesPartialDownloadAtStartup() throws IOException {
        Path partial = Files.createDirectory(tmp.resolve("snapshots")).resolve("fetching");
        Files.writeString(partial, "partial");

        TestServer.open(tmp).close();

        assertThat(partial).doesNotExist();
    }

    @Test
    void failsToStartWhenAllSnapshotsAreDamaged() throws IOException {
        try (TestServer server = TestServer.open(tmp, 20_000)) {
            writeWithTwoSnapshots(server);
            await().until(() -> firstLogIndex(server) > 1);
        }
        for (Path snapshot : snapshots()) {
            flipByte(snapshot);
        }
        assertThatThrownBy(() -> TestServer.open(tmp))
                .isInstanceOf(IOException.class)
                .hasMessageMatching("the Raft log starts at entry \\d+, but no valid snapshot covers the "
                        + "earlier entries; damaged snapshots: \\[.*\\.snapshot, .*\\.snapshot]");
    }

    @Test
    void failsToStartWhenRaftIdIsMissing() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 0, 10);
        }
        try (NodeStore store = NodeStore.open(tmp)) {
            store.write(batch -> batch.delete(store.family(NodeStore.META), "raft_id".getBytes(UTF_8)), true);
        }
        assertThatThrownBy(() -> TestServer.open(tmp))
                .isInstanceOf(IOException.class)
                .hasMessageStartingWith("found a Raft log, but the server's Raft ID is missing");
    }

    /**
     * The Raft ID must be durable as soon as it is generated, because other servers may include it in their bootstrap
     * votes from then on.
     */
    @Test
    void persistsRaftIdOnFirstStart() throws IOException {
        String first;
        try (NodeStore store = NodeStore.open(tmp)) {
            first = new RaftStorage(store, tmp, "n1").raftId();
        }
        try (NodeStore store = NodeStore.open(tmp)) {
            assertThat(new RaftStorage(store, tmp, "n1").raftId()).isEqualTo(first);
        }
    }

    /**
     * The cluster ID and the existence of peers must be backed up, because they are needed to repair a damaged
     * database.
     */
    @Test
    void backsUpClusterIdAndWhetherThereArePeers() throws IOException {
        try (NodeStore store = NodeStore.open(tmp)) {
            RaftStorage storage = new RaftStorage(store, tmp, "n1");
            storage.bind("c1", List.of());
            storage.saveNotes(ClusterNotes.NONE, true);
        }
        List<RowBackups.Row> backups = new RowBackups(tmp).read();
        assertThat(RaftStorage.clusterId(backups)).hasValue("c1");
        assertThat(RaftStorage.hasPeers(backups)).contains(true);
    }

    @Test
    void failsToStartWhenLogEntryIsMissing() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 0, 10);
        }
        try (NodeStore store = NodeStore.open(tmp)) {
            store.write(
                    batch -> batch.delete(
                            store.family(NodeStore.LOG),
                            ByteBuffer.allocate(8).putLong(5).array()),
                    true);
        }
        assertThatThrownBy(() -> TestServer.open(tmp))
                .isInstanceOf(IOException.class)
                .hasMessageStartingWith(
                        "entry 5 of the Raft log is damaged: the entry is missing, and the next entry has index 6");
    }

    @Test
    void boundsDiskUsageUnderManySmallWrites() throws IOException {
        try (TestServer server = TestServer.open(tmp, 1 << 20)) {
            for (int from = 0; from < 40_000; from += 10_000) {
                writeAndAwaitSnapshot(server, from, from + 10_000);
            }
            await().until(() -> firstLogIndex(server) > 20_000);
            assertThat(bytesBelow(tmp)).isLessThan(64L << 20);
        }
        assertThat(snapshots()).hasSize(2);
    }

    /**
     * An idle server with a small state must take a snapshot before the log reaches the usual threshold. Otherwise, a
     * restart after a crash would replay a log that is many times larger than the state.
     */
    @Test
    void snapshotsSmallStateWhenIdle() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 0, 10_000);
            server.consensus.maintain();
            assertThat(snapshots()).isEmpty();
            server.consensus.maintain();
            awaitWakeUp().until(() -> snapshots().size() == 1);
            write(server, 10_000, 10_010);
            server.consensus.maintain();
        }
        assertThat(snapshots()).hasSize(1);
        try (TestServer server = TestServer.open(tmp)) {
            assertThat(server.stateMachine.events().getFirst()).startsWith("load 100");
            assertThat(server.stateMachine.numbers()).hasSize(10_010);
        }
    }

    @Test
    void snapshotsOnCloseOnlyAboveThreshold() throws IOException {
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 0, 10);
        }
        assertThat(snapshots()).isEmpty();
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 10, 5000);
        }
        assertThat(snapshots()).hasSize(1);
        try (TestServer server = TestServer.open(tmp)) {
            assertThat(server.stateMachine.events().getFirst()).isEqualTo("load " + server.stateMachine.lastIndex());
            assertThat(server.stateMachine.numbers()).hasSize(5000);
        }
    }

    @Test
    void rejectsProposalsUntilFullQueueDrains() throws Exception {
        CountDownLatch gate = new CountDownLatch(1);
        RecordingStateMachine stateMachine = new RecordingStateMachine();
        try (NodeStore store = NodeStore.open(tmp);
                JraftNode consensus = SoleVoter.start(
                        store,
                        TestServer.config(tmp, TestServer.SNAPSHOT_BYTES),
                        new GatedStateMachine(stateMachine, gate))) {
            await().until(consensus::isReadyLeader);
            List<CompletableFuture<Object>> proposals = new ArrayList<>();
            for (int i = 0; i < 6000; i++) {
                proposals.add(consensus.propose(RecordingStateMachine.command(i, 0), ANY_TERM));
            }
            List<CompletableFuture<Object>> rejected = proposals.stream()
                    .filter(CompletableFuture::isCompletedExceptionally)
                    .toList();
            assertThat(rejected).hasSizeBetween(1000, 6000 - 4000);
            assertThat(rejected).allSatisfy(future -> assertThat(kind(future)).isEqualTo(Kind.OVERLOADED));
            gate.countDown();
            proposals.stream().filter(future -> !rejected.contains(future)).forEach(CompletableFuture::join);
            assertThat(stateMachine.numbers()).hasSize(6000 - rejected.size());
            consensus.propose(RecordingStateMachine.command(6000, 0), ANY_TERM).join();
        }
    }

    @Test
    void byteLimitHoldsAfterCommandLimitWasExceeded() throws Exception {
        Semaphore permits = new Semaphore(0);
        StateMachine gated = new GatedStateMachine(new RecordingStateMachine(), new CountDownLatch(0)) {
            @Override
            public Object apply(long index, byte[] command) {
                permits.acquireUninterruptibly();
                return super.apply(index, command);
            }
        };
        try (NodeStore store = NodeStore.open(tmp);
                JraftNode consensus =
                        SoleVoter.start(store, TestServer.config(tmp, TestServer.SNAPSHOT_BYTES), gated)) {
            await().until(consensus::isReadyLeader);
            byte[] large = RecordingStateMachine.command(0, 200_000);
            List<CompletableFuture<Object>> accepted =
                    proposeAll(consensus, RecordingStateMachine.command(0, 0), JraftOptions.MAX_PENDING_COMMANDS);
            accepted.addAll(proposeAll(consensus, large, 400));
            permits.release(accepted.size());
            accepted.forEach(CompletableFuture::join);

            int acceptedAfterOverload = proposeAll(consensus, large, 400).size();
            permits.release(acceptedAfterOverload);

            assertThat(acceptedAfterOverload).isEqualTo((32 << 20) / large.length);
        }
    }

    /** Proposes a command repeatedly and returns the proposals that were not rejected. */
    private static List<CompletableFuture<Object>> proposeAll(JraftNode consensus, byte[] command, int count) {
        List<CompletableFuture<Object>> proposals = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            proposals.add(consensus.propose(command, ANY_TERM));
        }
        proposals.removeIf(CompletableFuture::isCompletedExceptionally);
        return proposals;
    }

    @Test
    void closeCompletesPendingProposals() throws IOException {
        List<CompletableFuture<Object>> proposals = new ArrayList<>();
        long applied;
        try (TestServer server = TestServer.open(tmp)) {
            for (int i = 0; i < 3000; i++) {
                proposals.add(server.consensus.propose(RecordingStateMachine.command(i, 0), ANY_TERM));
            }
            server.consensus.close();
            applied = server.stateMachine.numbers().length;
            assertThat(kind(server.consensus.propose(RecordingStateMachine.command(1, 0), ANY_TERM)))
                    .isEqualTo(Kind.NO_LEADER);
            assertThat(server.consensus.isReadyLeader()).isFalse();
            assertThat(server.consensus.stats()).containsEntry("state", "Shutdown");
        }
        await().until(() -> proposals.stream().allMatch(CompletableFuture::isDone));
        long acknowledged = proposals.stream()
                .filter(future -> !future.isCompletedExceptionally())
                .count();
        // A command that is applied during shutdown may still be reported with an unknown outcome.
        assertThat(acknowledged).isLessThanOrEqualTo(applied);
        assertThat(proposals.stream().filter(CompletableFuture::isCompletedExceptionally))
                .allSatisfy(future -> assertThat(kind(future)).isIn(Kind.UNKNOWN, Kind.NO_LEADER, Kind.OVERLOADED));
    }

    /**
     * A new leader must not serve reads until it has applied the entries of earlier terms. Until then, its state may
     * lack writes that the previous leader acknowledged.
     */
    @Test
    void leaderIsReadyOnlyAfterApplyingEarlierTerms() throws Exception {
        try (TestServer server = TestServer.open(tmp)) {
            write(server, 0, 100);
        }
        CountDownLatch gate = new CountDownLatch(1);
        RecordingStateMachine stateMachine = new RecordingStateMachine();
        try (NodeStore store = NodeStore.open(tmp);
                JraftNode consensus = SoleVoter.start(
                        store,
                        TestServer.config(tmp, TestServer.SNAPSHOT_BYTES),
                        new GatedStateMachine(stateMachine, gate))) {
            await().until(consensus::isLeader);
            CompletableFuture<Void> read = consensus.readIndex();
            try {
                assertThat(consensus.isReadyLeader()).isFalse();
                assertThat(read.isDone() && !read.isCompletedExceptionally()).isFalse();
            } finally {
                gate.countDown();
            }
            await().until(consensus::isReadyLeader);
            consensus.readIndex().join();
            assertThat(stateMachine.numbers()).hasSize(100);
        }
    }

    @Test
    void haltsWithoutAcknowledgingWhenDiskWriteFails() throws Exception {
        RecordingStateMachine stateMachine = new RecordingStateMachine();
        try (TornStore store = TornStore.open(tmp);
                JraftNode consensus = SoleVoter.start(
                        TestServer.soleVoterStorage(store, tmp),
                        TestServer.config(tmp, TestServer.SNAPSHOT_BYTES),
                        stateMachine,
                        (reason, cause) -> {},
                        new RaftListener() {})) {
            await().until(consensus::isReadyLeader);
            consensus.propose(RecordingStateMachine.command(1, 0), ANY_TERM).join();
            store.setDiskBehavior((row, sync) -> {
                throw new RocksDBException("no space left");
            });
            CompletableFuture<Object> lost = consensus.propose(RecordingStateMachine.command(2, 0), ANY_TERM);
            await().until(() -> store.exitCode() == 3);
            assertThat(lost.isDone() && !lost.isCompletedExceptionally()).isFalse();
            assertThat(stateMachine.numbers()).containsExactly(1);
        }
    }

    @Test
    void notifiesListenerOfElectionsAndCommits() throws IOException {
        List<String> events = new CopyOnWriteArrayList<>();
        AtomicLong commitNanos = new AtomicLong();
        RaftListener listener = new RaftListener() {
            @Override
            public void committed(long nanos) {
                events.add("committed");
                commitNanos.set(nanos);
            }

            @Override
            public void electionStarted() {
                events.add("started");
            }

            @Override
            public void electionWon() {
                events.add("won");
            }
        };
        try (NodeStore store = NodeStore.open(tmp);
                JraftNode consensus = SoleVoter.start(
                        TestServer.soleVoterStorage(store, tmp),
                        TestServer.config(tmp, TestServer.SNAPSHOT_BYTES),
                        new RecordingStateMachine(),
                        (reason, cause) -> {},
                        listener)) {
            await().until(consensus::isReadyLeader);
            long startNanos = System.nanoTime();
            consensus.propose(RecordingStateMachine.command(1, 0), ANY_TERM).join();
            assertThat(commitNanos.get()).isBetween(1L, System.nanoTime() - startNanos);
        }
        assertThat(events).containsExactly("started", "won", "committed");
    }

    @Test
    void haltsWhenStateMachineThrows() throws IOException {
        AtomicReference<String> stopped = new AtomicReference<>();
        StateMachine broken = new GatedStateMachine(new RecordingStateMachine(), new CountDownLatch(0)) {
            @Override
            public Object apply(long index, byte[] command) {
                if (ByteBuffer.wrap(command).getLong() == 2) {
                    throw new IllegalStateException("version 9");
                }
                return super.apply(index, command);
            }
        };
        try (NodeStore store = NodeStore.open(tmp);
                JraftNode consensus = SoleVoter.start(
                        TestServer.soleVoterStorage(store, tmp),
                        TestServer.config(tmp, TestServer.SNAPSHOT_BYTES),
                        broken,
                        (reason, cause) -> stopped.compareAndSet(null, reason + ": " + cause.getMessage()),
                        new RaftListener() {})) {
            await().until(consensus::isReadyLeader);
            Object index = consensus
                    .propose(RecordingStateMachine.command(1, 0), ANY_TERM)
                    .join();
            assertThat(kind(consensus.propose(RecordingStateMachine.command(2, 0), ANY_TERM)))
                    .isEqualTo(Kind.UNKNOWN);
            assertThat(stopped.get()).isEqualTo("failed to apply Raft log entry " + ((long) index + 1) + ": version 9");
        }
    }

    @Test
    void wipedServerGetsNewRaftId() throws IOException {
        String first;
        try (TestServer server = TestServer.open(tmp.resolve("a"))) {
            first = server.consensus.stats().get("raft_id");
        }
        try (TestServer server = TestServer.open(tmp.resolve("b"))) {
            assertThat(server.consensus.stats().get("raft_id"))
                    .isNotEqualTo(first)
                    .hasSize(32);
        }
        try (TestServer server = TestServer.open(tmp.resolve("a"))) {
            assertThat(server.consensus.stats()).containsEntry("raft_id", first);
        }
    }

    @Test
    void reportsUnknownOutcomeUnlessCommandNeverEnteredLog() {
        assertThat(Proposal.toApiException(new Status(RaftError.EPERM, "Is not leader."))
                        .kind())
                .isEqualTo(Kind.NO_LEADER);
        assertThat(Proposal.toApiException(new Status(RaftError.EPERM, "Leader stepped down"))
                        .kind())
                .isEqualTo(Kind.UNKNOWN);
        assertThat(Proposal.toApiException(new Status(RaftError.EBUSY, "Node x log manager is busy."))
                        .kind())
                .isEqualTo(Kind.OVERLOADED);
        assertThat(Proposal.toApiException(new Status(RaftError.EIO, "Corrupted LogStorage"))
                        .kind())
                .isEqualTo(Kind.UNKNOWN);
    }

    /** A state machine that blocks in {@code apply} until the gate opens. */
    private static class GatedStateMachine implements StateMachine {
        private final RecordingStateMachine stateMachine;
        private final CountDownLatch gate;

        GatedStateMachine(RecordingStateMachine stateMachine, CountDownLatch gate) {
            this.stateMachine = stateMachine;
            this.gate = gate;
        }

        @Override
        public Object apply(long index, byte[] command) {
            try {
                gate.await();
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
            return stateMachine.apply(index, command);
        }

        @Override
        public Snapshot snapshot() {
            return stateMachine.snapshot();
        }

        @Override
        public void load(java.io.InputStream in) throws IOException {
            stateMachine.load(in);
        }

        @Override
        public void onLeadershipAcquired(long term) {
            stateMachine.onLeadershipAcquired(term);
        }

        @Override
        public void onLeadershipLost() {
            stateMachine.onLeadershipLost();
        }
    }

    private static void write(TestServer server, int from, int to) {
        List<CompletableFuture<Object>> proposals = new ArrayList<>();
        for (int i = from; i < to; i++) {
            proposals.add(server.consensus.propose(RecordingStateMachine.command(i, 100), ANY_TERM));
            if (proposals.size() == 1000 || i == to - 1) {
                proposals.forEach(CompletableFuture::join);
                proposals.clear();
            }
        }
    }

    /**
     * Writes commands and waits for a snapshot with an index above {@code from}. Without the wait, a delayed snapshot
     * could also cover later writes, which would result in fewer snapshots.
     */
    private static void writeAndAwaitSnapshot(TestServer server, int from, int to) {
        write(server, from, to);
        await().until(() -> Long.parseLong(server.consensus.stats().get("last_snapshot_index")) > from);
    }

    private static Kind kind(CompletableFuture<?> future) {
        try {
            future.join();
            throw new AssertionError("acknowledged");
        } catch (CompletionException e) {
            return assertThat(e.getCause())
                    .asInstanceOf(type(ApiException.class))
                    .actual()
                    .kind();
        }
    }

    private void writeWithTwoSnapshots(TestServer server) {
        write(server, 0, 500);
        await().until(() -> !snapshots().isEmpty());
        write(server, 500, 1000);
        await().until(() -> snapshots().size() == 2);
    }

    /** Returns the snapshot files, oldest first. */
    private List<Path> snapshots() throws IOException {
        try (var files = Files.list(tmp.resolve("snapshots"))) {
            return files.filter(file -> file.toString().endsWith(".snapshot"))
                    .sorted()
                    .toList();
        }
    }

    private static long firstLogIndex(TestServer server) {
        return Long.parseLong(server.consensus.stats().get("first_log_index"));
    }

    private static void flipByte(Path file) throws IOException {
        try (var access = new RandomAccessFile(file.toFile(), "rw")) {
            access.seek(access.length() / 2);
            int old = access.read();
            access.seek(access.length() / 2);
            access.write(old ^ 1);
        }
    }

    /** Returns the total size of the files in a directory tree. Files that are deleted concurrently count as empty. */
    private static long bytesBelow(Path dir) {
        File[] files = dir.toFile().listFiles();
        return files == null
                ? dir.toFile().length()
                : Arrays.stream(files)
                        .mapToLong(file -> bytesBelow(file.toPath()))
                        .sum();
    }
}
