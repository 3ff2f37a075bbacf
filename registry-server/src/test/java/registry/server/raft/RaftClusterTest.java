package registry.server.raft;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.rocksdb.RocksDBException;
import registry.api.ApiException;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.storage.TornStore;

/** Tests a cluster of three servers in one process, with real connections and databases. */
@Execution(ExecutionMode.CONCURRENT)
class RaftClusterTest {
    private static final int TRIES = 10;

    @TempDir Path tmp;

    private final Map<String, InetSocketAddress> addresses = new ConcurrentHashMap<>();
    private final Map<String, Member> members = new LinkedHashMap<>();
    private int raftMultiplier = 5;

    @BeforeEach
    void found() throws IOException {
        found(List.of("n1", "n2", "n3"));
    }

    private void found(List<String> names) throws IOException {
        for (String name : names) {
            members.put(name, new Member(name));
        }
        List<String> raftIds = members.values().stream().map(member -> member.raftId).toList();
        for (Member member : members.values()) {
            member.start(raftIds);
        }
    }

    @AfterEach
    void close() {
        members.values().forEach(Member::stop);
    }

    @Test
    void allApplyTheSameInTheSameOrder() {
        Member leader = leader();
        write(leader, 0, 2000);
        for (Member member : members.values()) {
            await().atMost(20, SECONDS).until(() -> member.ledger.numbers().length == 2000);
            assertThat(member.ledger.numbers()).isEqualTo(leader.ledger.numbers());
        }
        await().atMost(20, SECONDS)
                .untilAsserted(() -> {
                    List<Member> leaders =
                            members.values().stream()
                                    .filter(member -> member.consensus.isReadyLeader())
                                    .toList();
                    assertThat(leaders).hasSize(1);
                    assertThat(members.values())
                            .allMatch(member ->
                                    member.consensus
                                            .members()
                                            .leaderId()
                                            .equals(leaders.getFirst().raftId));
                });
    }

    @Test
    void newLeaderRejectsProposalsUntilItHasAppliedTheEarlierTerms() throws Exception {
        Member oldLeader = leader();
        List<Member> followers =
                members.values().stream().filter(member -> member != oldLeader).toList();

        // Holding the monitor of a state machine blocks its apply method.
        synchronized (followers.getFirst().ledger) {
            synchronized (followers.getLast().ledger) {
                write(oldLeader, 0, 1);
                oldLeader.stop();
                Member newLeader =
                        await().atMost(60, SECONDS)
                                .until(
                                        () ->
                                                followers.stream()
                                                        .filter(member ->
                                                                member.consensus.isLeader())
                                                        .findAny(),
                                        Optional::isPresent)
                                .orElseThrow();

                assertThat(newLeader.consensus.propose(RecordingStateMachine.command(1, 0)))
                        .failsWithin(Duration.ZERO)
                        .withThrowableThat()
                        .withMessageContaining("No cluster leader");
            }
        }
    }

    @Test
    void theLeaderReportsWhenItsQuorumAnswered() {
        await().atMost(20, SECONDS)
                .until(() ->
                        members.values().stream().anyMatch(leader -> leader.quorumMillis >= 0));
        assertThat(members.values()).allMatch(member -> member.quorumMillis < 20_000);
    }

    /** The election timeout is one minute here, so the first election must not wait for it. */
    @Test
    void aNewClusterElectsItsFirstLeaderAtOnce() throws IOException {
        close();
        members.clear();
        raftMultiplier = 600;
        found(List.of("m1", "m2", "m3"));

        await().atMost(30, SECONDS)
                .until(() ->
                        members.values().stream()
                                .anyMatch(member -> member.consensus.isReadyLeader()));
    }

    @Test
    void aFollowerReadsWhatWasAcknowledgedBefore() {
        Member leader = leader();
        Member follower = others(leader).getFirst();
        for (int i = 0; i < 50; i++) {
            write(leader, i, i + 1);
            read(follower);
            assertThat(follower.ledger.numbers()).hasSizeGreaterThanOrEqualTo(i + 1);
        }
        await().atMost(20, SECONDS)
                .until(() ->
                        members.values().stream()
                                .filter(member -> !member.consensus.isLeader())
                                .map(member ->
                                        member.consensus.propose(
                                                RecordingStateMachine.command(1, 1)))
                                .allMatch(CompletableFuture::isCompletedExceptionally));
    }

    @Test
    void theOthersGoOnWhenTheLeaderStopsAndItCatchesUp() throws IOException {
        Member first = leader();
        write(first, 0, 500);
        first.stop();
        Member second = leader();
        write(second, 500, 1000);
        first.open();
        first.start(List.of());
        await().atMost(20, SECONDS).until(() -> first.ledger.numbers().length == 1000);
        assertThat(first.ledger.numbers()).isEqualTo(second.ledger.numbers());
        assertThat(Arrays.stream(second.ledger.numbers()).sorted().toArray())
                .isEqualTo(LongStream.range(0, 1000).toArray());
    }

    @Test
    void whoIsTooFarBehindGetsASnapshot() throws IOException {
        Member leader = leader();
        Member behind = others(leader).getFirst();
        write(leader, 0, 100);
        behind.stop();
        for (int from = 100; from < 3100; from += 500) {
            write(leader, from, from + 500);
            int written = from;
            await().atMost(20, SECONDS)
                    .until(() ->
                            Long.parseLong(leader.consensus.stats().get("last_snapshot_index"))
                                    > written);
        }
        await().atMost(20, SECONDS)
                .until(() -> Long.parseLong(leader.consensus.stats().get("first_log_index")) > 200);
        behind.open();
        behind.start(List.of());
        await().atMost(20, SECONDS).until(() -> behind.ledger.numbers().length == 3100);
        assertThat(behind.ledger.numbers()).isEqualTo(leader.ledger.numbers());
        assertThat(behind.ledger.events()).anyMatch(event -> event.startsWith("load "));
        write(leader, 3100, 3200);
        behind.stop();
        behind.open();
        behind.start(List.of());
        await().atMost(20, SECONDS).until(() -> behind.ledger.numbers().length == 3200);
    }

    @Test
    void aLeaderThatHearsNobodyIsNoneAnyMore() {
        Member first = leader();
        write(first, 0, 100);
        first.transport.close();
        await().atMost(5, SECONDS).until(() -> !first.consensus.isReadyLeader());
        await().atMost(20, SECONDS).until(() -> !first.consensus.isLeader());
        List<Member> others = others(first);
        await().atMost(20, SECONDS)
                .until(() -> others.stream().anyMatch(member -> member.consensus.isReadyLeader()));
        CompletableFuture<Void> read = first.consensus.readIndex();
        await().atMost(20, SECONDS).until(read::isCompletedExceptionally);
    }

    /**
     * A new server joins as a learner, because JRaft aborts the addition of a voter that cannot
     * catch up quickly, and commits would wait for that voter.
     */
    @Test
    void aNewcomerIsReadyForItsVoteWhenItHasCaughtUp() throws Exception {
        Member leader = leader();
        for (int from = 0; from < 3000; from += 500) {
            write(leader, from, from + 500);
        }
        await().atMost(20, SECONDS)
                .until(() -> Long.parseLong(leader.consensus.stats().get("first_log_index")) > 500);
        Member newcomer = new Member("n4");
        members.put("n4", newcomer);
        CountDownLatch gate = new CountDownLatch(1);
        newcomer.ledger.beforeLoad(() -> pass(gate));
        newcomer.start(List.of());
        change(newcomer.raftId, false);
        await().atMost(20, SECONDS)
                .until(() ->
                        leader().consensus.members().progress(peer -> peer).stream()
                                .anyMatch(followerProgress ->
                                        followerProgress.raftId().equals(newcomer.raftId)
                                                && followerProgress.responsive()));
        try {
            assertThat(leader().consensus.members().readyLearners()).isEmpty();
        } finally {
            gate.countDown();
        }
        await().atMost(20, SECONDS)
                .until(() ->
                        leader().consensus.members().readyLearners().contains(newcomer.raftId));
        change(newcomer.raftId, true);
        await().atMost(20, SECONDS)
                .until(() -> leader().consensus.members().aliveVoters().contains(newcomer.raftId));
        await().atMost(20, SECONDS).until(() -> newcomer.ledger.numbers().length == 3000);
    }

    /**
     * Adds a learner or voter through the current leader, and starts over if leadership changes.
     */
    private void change(String raftId, boolean voter) {
        await().atMost(60, SECONDS)
                .until(() -> {
                    JraftNode by = leader().consensus;
                    try {
                        if (!voter) {
                            by.members().change(new MemberChange.AddLearner(raftId));
                            return true;
                        }
                        if (has(by, raftId, false)) {
                            by.members().change(new MemberChange.RemoveLearner(raftId));
                        }
                        by.members().change(new MemberChange.AddVoter(raftId));
                        return true;
                    } catch (ApiException maybeDone) {
                        return has(by, raftId, voter);
                    }
                });
    }

    private static boolean has(JraftNode group, String raftId, boolean voter) {
        return group.members().peers().stream()
                .anyMatch(peer -> peer.id().equals(raftId) && peer.voter() == voter);
    }

    private static void pass(CountDownLatch gate) {
        try {
            gate.await();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * JRaft throws for some of these changes and fails the callback for others. Neither case may
     * wait for the timeout.
     */
    @Test
    void aChangeOfMembersThatCannotBeIsRefusedAtOnce() {
        Member leader = leader();
        Member follower = others(leader).getFirst();
        long begin = System.nanoTime();
        for (MemberChange change :
                List.of(
                        new MemberChange.AddVoter(follower.raftId),
                        new MemberChange.AddLearner(follower.raftId),
                        new MemberChange.RemoveVoter("nobody"))) {
            assertThatThrownBy(() -> leader.consensus.members().change(change))
                    .isInstanceOf(ApiException.class)
                    .hasMessageStartingWith(change.toString());
        }
        assertThatThrownBy(() ->
                        follower.consensus
                                .members()
                                .change(new MemberChange.RemoveVoter(leader.raftId)))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("Not leader");
        assertThat(System.nanoTime() - begin).isLessThan(SECONDS.toNanos(5));
        write(leader, 0, 10);
    }

    /** A vote that is not on disk could be cast a second time after a restart. */
    @Test
    void whoCannotRememberItsVoteStopsAndGivesNone() {
        Member leader = leader();
        write(leader, 0, 10);
        Member full = others(leader).getFirst();
        Member good = others(leader).getLast();
        full.store.mood((row, sync) -> {
            if ("ballot".equals(row)) {
                throw new RocksDBException("no space left");
            }
            return sync;
        });
        leader.stop();
        await().atMost(20, SECONDS).until(() -> full.store.stopped() == 3);
        await().during(2, SECONDS)
                .atMost(5, SECONDS)
                .until(() -> !good.consensus.isLeader() && !full.consensus.isLeader());
    }

    @Test
    void aFollowerThatCannotWriteStopsAndTheOthersGoOn() {
        Member leader = leader();
        Member full = others(leader).getFirst();
        full.store.mood((row, sync) -> {
            throw new RocksDBException("no space left");
        });
        write(leader, 0, 100);
        await().atMost(20, SECONDS).until(() -> full.store.stopped() == 3);
        write(leader, 100, 200);
        assertThat(full.ledger.numbers()).isEmpty();
    }

    /**
     * Heartbeats must not wait for the disk. A follower write that takes three election timeouts
     * must not make the leader step down, as it would if the requests on a connection were handled
     * sequentially.
     */
    @Test
    void aSlowDiskIsNoDeadServer() throws IOException {
        raftMultiplier = 15;
        for (Member member : members.values()) {
            member.stop();
            member.open();
            member.start(List.of());
        }
        Member leader = leader();
        write(leader, 0, 1);
        long term = leader.ledger.leadingTerm();
        for (Member other : others(leader)) {
            await().atMost(10, SECONDS).until(() -> other.ledger.numbers().length == 1);
            var once = new AtomicBoolean();
            other.store.mood((row, sync) -> {
                if (once.compareAndSet(false, true)) {
                    LockSupport.parkNanos(SECONDS.toNanos(5));
                }
                return sync;
            });
        }
        List<CompletableFuture<Object>> proposals = new ArrayList<>();
        for (int i = 1; i < 30; i++) {
            proposals.add(leader.consensus.propose(RecordingStateMachine.command(i, 400_000)));
        }
        proposals.forEach(proposal -> proposal.orTimeout(30, SECONDS).join());
        assertThat(leader.ledger.leadingTerm()).isEqualTo(term);
    }

    /**
     * JRaft limits the in-flight data per peer by message count, while the connection's queue is
     * limited in bytes.
     */
    @Test
    void manyLargeCommandsGetThrough() {
        Member leader = leader();
        write(leader, 0, 16, (2 << 20) - 1024);
        for (Member member : members.values()) {
            await().atMost(20, SECONDS).until(() -> member.ledger.numbers().length == 16);
        }
        write(leader, 16, 17, RaftConnections.MAX_COMMAND_BYTES - Long.BYTES);
        assertThat(
                        leader.consensus.propose(
                                RecordingStateMachine.command(
                                        17, RaftConnections.MAX_COMMAND_BYTES)))
                .isCompletedExceptionally();
        for (Member member : members.values()) {
            await().atMost(20, SECONDS).until(() -> member.ledger.numbers().length == 17);
        }
    }

    private Member leader() {
        return await().atMost(20, SECONDS)
                .until(
                        () ->
                                members.values().stream()
                                        .filter(member ->
                                                member.running && member.consensus.isReadyLeader())
                                        .findFirst()
                                        .orElse(null),
                        found -> found != null);
    }

    private List<Member> others(Member member) {
        return members.values().stream().filter(other -> other != member).toList();
    }

    private void write(Member leader, int from, int to) {
        write(leader, from, to, 100);
    }

    /**
     * Writes each number exactly once, in order, and retries on the new leader if leadership
     * changes. That can happen on a host with little CPU.
     */
    private void write(Member leader, int from, int to, int ballast) {
        Member through = leader;
        List<Integer> missing = IntStream.range(from, to).boxed().toList();
        for (int tries = 0; tries < TRIES; tries++) {
            Member now = through;
            List<CompletableFuture<Object>> proposals =
                    missing.stream()
                            .map(number ->
                                    now.consensus.propose(
                                            RecordingStateMachine.command(number, ballast)))
                            .toList();
            if (proposals.stream().allMatch(RaftClusterTest::isAcknowledged)) {
                return;
            }
            // A ready leader has applied all entries of earlier terms, so the missing numbers will
            // never be applied.
            through = leader();
            long[] written = through.ledger.numbers();
            missing =
                    missing.stream()
                            .filter(number -> LongStream.of(written).noneMatch(n -> n == number))
                            .toList();
        }
        throw new AssertionError("leadership kept changing: " + missing + " were not written");
    }

    private static boolean isAcknowledged(CompletableFuture<Object> proposal) {
        try {
            proposal.orTimeout(30, SECONDS).join();
            return true;
        } catch (CompletionException e) {
            if (e.getCause() instanceof ApiException refused
                    && (refused.kind() == ApiException.Kind.NO_LEADER
                            || refused.kind() == ApiException.Kind.UNKNOWN)) {
                return false;
            }
            throw e;
        }
    }

    private static void read(Member of) {
        await().atMost(20, SECONDS)
                .until(() ->
                        of.consensus
                                .readIndex()
                                .handle((done, refused) -> refused == null)
                                .get(10, SECONDS));
    }

    private final class Member {
        private final Path dir;
        private final String raftId;
        private TornStore store;
        private Transport transport;
        private JraftNode consensus;
        private RecordingStateMachine ledger = new RecordingStateMachine();
        private volatile boolean running;
        private volatile long quorumMillis = -1;

        Member(String name) throws IOException {
            dir = tmp.resolve(name);
            open();
            RaftStorage disk = new RaftStorage(store, dir, name);
            disk.bind("c1", List.of());
            raftId = disk.raftId();
        }

        void open() throws IOException {
            store = TornStore.open(dir);
        }

        void start(List<String> founders) throws IOException {
            ServerConfig config = TestServer.config(dir, 40_000, raftMultiplier);
            RaftStorage disk = new RaftStorage(store, config.dataDir(), config.nodeName());
            if (!founders.isEmpty()) {
                disk.bind("c1", founders);
            }
            transport = new Transport(() -> "c1", null);
            consensus =
                    new JraftNode(
                            disk,
                            config,
                            ledger,
                            (why, cause) -> {
                                throw new AssertionError(why, cause);
                            },
                            transport,
                            addresses::get,
                            new RaftListener() {
                                @Override
                                public void quorumChecked(long millis) {
                                    quorumMillis = millis;
                                }
                            });
            addresses.put(raftId, transport.listen(new InetSocketAddress("127.0.0.1", 0)));
            running = true;
        }

        void stop() {
            if (running) {
                running = false;
                ledger = new RecordingStateMachine();
                consensus.close();
                transport.close();
                store.close();
            }
        }
    }
}
