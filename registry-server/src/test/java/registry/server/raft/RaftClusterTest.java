package registry.server.raft;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.server.raft.ReplicatedLog.ANY_TERM;
import static registry.testsupport.Waits.WAIT_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.option.SnapshotCopierOptions;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.nio.file.Files;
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
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.rocksdb.RocksDBException;
import registry.api.ApiException;
import registry.common.os.DurableFiles;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.storage.TornStore;
import registry.testsupport.FileSyncs;

/** Tests a cluster of three servers in one process, with real connections and databases. */
@Execution(ExecutionMode.CONCURRENT)
class RaftClusterTest {
    private static final int MAX_ATTEMPTS = 10;

    @TempDir
    Path tmp;

    private final Map<String, InetSocketAddress> addresses = new ConcurrentHashMap<>();
    private final Map<String, Member> members = new LinkedHashMap<>();
    private int electionTimeoutMillis = 500;

    /** The Raft ID of the server to and from which no new connection is opened. */
    private volatile String isolated = "";

    @BeforeEach
    void bootstrap() throws IOException {
        bootstrap(List.of("n1", "n2", "n3"));
    }

    private void bootstrap(List<String> names) throws IOException {
        for (String name : names) {
            members.put(name, new Member(name));
        }
        List<String> raftIds =
                members.values().stream().map(member -> member.raftId).toList();
        for (Member member : members.values()) {
            member.start(raftIds);
        }
    }

    @AfterEach
    void stopAll() {
        members.values().forEach(Member::stop);
    }

    @Test
    void allServersApplySameCommandsInOrder() {
        Member leader = leader();
        write(leader, 0, 2000);
        // If leadership changed during the writes, the former leader may still be catching up.
        await().until(() -> leader.stateMachine.numbers().length == 2000);
        for (Member member : members.values()) {
            await().until(() -> member.stateMachine.numbers().length == 2000);
            assertThat(member.stateMachine.numbers()).isEqualTo(leader.stateMachine.numbers());
        }
        await().untilAsserted(() -> {
            List<Member> leaders = members.values().stream()
                    .filter(member -> member.consensus.isReadyLeader())
                    .toList();
            assertThat(leaders).hasSize(1);
            assertThat(members.values())
                    .allMatch(member ->
                            member.consensus.members().leaderId().equals(Optional.of(leaders.getFirst().raftId)));
        });
    }

    @Test
    @SuppressWarnings("SynchronizeOnNonFinalField") // The field changes only on a restart.
    void newLeaderRejectsProposalsUntilItHasAppliedTheEarlierTerms() throws Exception {
        Member oldLeader = leader();
        List<Member> followers =
                members.values().stream().filter(member -> member != oldLeader).toList();
        write(oldLeader, 0, 1);
        stopAll();

        // Holding the monitor of a state machine blocks its apply method. The followers restart
        // with empty state machines, so whichever wins an election cannot have applied the write.
        synchronized (followers.getFirst().stateMachine) {
            synchronized (followers.getLast().stateMachine) {
                for (Member follower : followers) {
                    follower.open();
                    follower.start(List.of());
                }
                Member newLeader = await().until(
                                () -> followers.stream()
                                        .filter(member -> member.consensus.isLeader())
                                        .findAny(),
                                Optional::isPresent)
                        .orElseThrow();

                assertThat(newLeader.consensus.propose(RecordingStateMachine.command(1, 0), ANY_TERM))
                        .failsWithin(Duration.ZERO)
                        .withThrowableThat()
                        .withMessageContaining("No cluster leader");
            }
        }
    }

    @Test
    void serverStopsAndStaysStoppedWhenTheLeaderLacksAnAppliedWrite() throws Exception {
        Member witness = leader();
        List<Member> rolledBack = others(witness);
        write(witness, 0, 5);
        for (Member member : rolledBack) {
            member.store.copyTo(tmp.resolve("backup-" + member.raftId));
        }
        write(leader(), 5, 10);
        await().until(() -> witness.stateMachine.numbers().length == 10);

        isolated = witness.raftId;
        for (Member member : rolledBack) {
            member.stop();
            DurableFiles.deleteTree(member.dir);
            Files.move(tmp.resolve("backup-" + member.raftId), member.dir);
        }
        // Restart the rolled-back servers until one leads in a term that the witness has not seen.
        Member newLeader;
        do {
            rolledBack.forEach(Member::stop);
            for (Member member : rolledBack) {
                member.open();
                member.start(List.of());
            }
            await().until(() -> !witness.consensus.isLeader());
            newLeader = leader();
        } while (term(newLeader) <= term(witness));
        write(newLeader, 100, 120);
        witness.mayVote = false;
        isolated = "";

        await().until(() -> witness.fatalError.contains("conflict with the leader's log"));
        assertThat(witness.stateMachine.numbers())
                .containsExactlyInAnyOrder(LongStream.range(0, 10).toArray());
        witness.stop();
        try (var store = TornStore.open(witness.dir)) {
            assertThatThrownBy(() -> new RaftStorage(store, witness.dir, TestServer.NODE_ID))
                    .hasMessageContaining("raft/diverged");
        }
    }

    private static long term(Member member) {
        return member.consensus.term();
    }

    @Test
    void serverThatMayNotVoteStoresEntriesButElectsNoLeader() {
        Member leader = leader();
        List<Member> followers = others(leader);
        members.values().forEach(member -> member.mayVote = member != followers.getFirst());
        write(leader, 0, 5);
        await().until(() -> followers.getFirst().stateMachine.numbers().length == 5);

        leader.stop();
        await().until(() -> followers.stream()
                .allMatch(member -> member.consensus.members().leaderId().isEmpty()));
        await().during(2, SECONDS)
                .atMost(20, SECONDS)
                .until(() -> followers.stream().noneMatch(member -> member.consensus.isLeader()));

        followers.getFirst().mayVote = true;
        assertThat(leader()).isIn(followers);
    }

    @Test
    void leaderReportsLastContactOfFollowerOutsideTheQuorum() {
        leader().stop();

        await().until(() -> leader().maxContactMillis.get() > 4L * electionTimeoutMillis);

        assertThat(leader().maxContactMillis.get())
                .isLessThan(ManagementFactory.getRuntimeMXBean().getUptime());
    }

    @Test
    void reportsElectionsOnlyWhileThereIsNoLeader() throws IOException {
        Member survivor = leader();
        List<Member> stopped = others(survivor);
        Member nonVoter = new Member("n4");
        members.put("n4", nonVoter);
        nonVoter.start(List.of());

        stopped.forEach(Member::stop);
        int before = survivor.elections.get();
        await().until(() -> survivor.elections.get() >= before + 3);

        for (Member member : stopped) {
            member.open();
            member.start(List.of());
        }
        var previous = new AtomicInteger();
        await().during(Duration.ofMillis(4L * electionTimeoutMillis)).until(() -> {
            int total = members.values().stream()
                    .mapToInt(member -> member.elections.get())
                    .sum();
            return previous.getAndSet(total) == total;
        });
        assertThat(nonVoter.elections).hasValue(0);
    }

    /** The first election must start without waiting for the election timeout, which this test sets to one minute. */
    @Test
    void newClusterElectsLeaderWithoutElectionTimeout() throws IOException {
        stopAll();
        members.clear();
        electionTimeoutMillis = 60_000;
        bootstrap(List.of("m1", "m2", "m3"));

        awaitWakeUp().until(() -> members.values().stream().anyMatch(member -> member.consensus.isReadyLeader()));
    }

    @Test
    void followerSeesAcknowledgedWritesAfterReadIndex() {
        Member leader = leader();
        Member follower = others(leader).getFirst();
        for (int i = 0; i < 50; i++) {
            write(leader, i, i + 1);
            read(follower);
            assertThat(follower.stateMachine.numbers()).hasSizeGreaterThanOrEqualTo(i + 1);
        }
        await().until(() -> members.values().stream()
                .filter(member -> !member.consensus.isLeader())
                .map(member -> member.consensus.propose(RecordingStateMachine.command(1, 1), ANY_TERM))
                .allMatch(CompletableFuture::isCompletedExceptionally));
    }

    @Test
    void failsOverAndRestartedLeaderCatchesUp() throws IOException {
        Member first = leader();
        write(first, 0, 500);
        first.stop();
        Member second = leader();
        write(second, 500, 1000);
        first.open();
        first.start(List.of());
        await().until(() -> first.stateMachine.numbers().length == 1000);
        await().until(() -> second.stateMachine.numbers().length == 1000);
        assertThat(first.stateMachine.numbers()).isEqualTo(second.stateMachine.numbers());
        assertThat(Arrays.stream(second.stateMachine.numbers()).sorted().toArray())
                .isEqualTo(LongStream.range(0, 1000).toArray());
    }

    @Test
    void laggingFollowerSyncsAndInstallsSnapshot() throws Exception {
        Member leader = leader();
        Member behind = others(leader).getFirst();
        write(leader, 0, 100);
        behind.stop();
        writeWithSnapshots(leader, 100, 3100);
        await().until(() -> Long.parseLong(leader.consensus.stats().get("first_log_index")) > 200);
        behind.open();
        List<String> operations = FileSyncs.during(behind.dir.resolve("snapshots"), () -> {
            behind.start(List.of());
            await().until(() -> behind.stateMachine.numbers().length == 3100);
        });

        assertThat(operations).containsSubsequence("write fetching", "sync fetching", "sync .");
        await().until(() -> leader.stateMachine.numbers().length == 3100);
        assertThat(behind.stateMachine.numbers()).isEqualTo(leader.stateMachine.numbers());
        assertThat(behind.stateMachine.events()).anyMatch(event -> event.startsWith("load "));
        write(leader, 3100, 3200);
        behind.stop();
        behind.open();
        behind.start(List.of());
        await().until(() -> behind.stateMachine.numbers().length == 3200);
    }

    /**
     * After an outage, operators recover from the server with the highest {@code last_log_term}. A server that has only
     * voted in later terms must not appear to have a newer log.
     */
    @Test
    void statsReportTermOfLastEntryWhenCurrentTermIsHigher() throws IOException {
        Member survivor = leader();
        write(survivor, 0, 10);
        members.values().forEach(Member::stop);
        survivor.open();
        var log = new RaftLog(survivor.store);
        long entryTerm = log.getEntry(log.getLastLogIndex()).getId().getTerm();
        new HardState(survivor.store).setTerm(entryTerm + 100);

        survivor.start(List.of());

        assertThat(survivor.consensus.stats())
                .containsEntry("term", String.valueOf(entryTerm + 100))
                .containsEntry("last_log_term", String.valueOf(entryTerm))
                .containsEntry("last_snapshot_term", "0");
    }

    @Test
    @SuppressWarnings("SynchronizeOnNonFinalField") // The field changes only on a restart.
    void consistentReadOnLeaderDoesNotWaitForUnacknowledgedCommand() throws Exception {
        Member leader = leader();
        synchronized (leader.stateMachine) {
            var write = leader.consensus.propose(RecordingStateMachine.command(0, 0), ANY_TERM);
            await().until(() -> others(leader).getFirst().stateMachine.numbers().length == 1);

            leader.consensus.readIndex().get(WAIT_SECONDS, SECONDS);

            assertThat(write).isNotDone();
        }
    }

    @Test
    @SuppressWarnings("SynchronizeOnNonFinalField") // The field changes only on a restart.
    void consistentReadOnFollowerFailsWithoutAcknowledgedCommand() throws Exception {
        Member leader = leader();
        Member follower = others(leader).getFirst();
        await().ignoreExceptions()
                .untilAsserted(() -> follower.consensus.readIndex().get());
        synchronized (follower.stateMachine) {
            leader.consensus
                    .propose(RecordingStateMachine.command(0, 0), ANY_TERM)
                    .get(WAIT_SECONDS, SECONDS);

            CompletableFuture<Void> read = follower.consensus.readIndex();

            await().until(read::isCompletedExceptionally);
        }
    }

    /** The leader does not know yet that it is alone, and another one may have been elected. */
    @Test
    void leaderWithoutFollowersConfirmsNoReadAndAcknowledgesNoWrite() {
        Member leader = leader();
        write(leader, 0, 1);
        others(leader).forEach(Member::stop);

        CompletableFuture<Void> read = leader.consensus.readIndex();
        CompletableFuture<Object> write = leader.consensus.propose(RecordingStateMachine.command(1, 0), ANY_TERM);

        await().until(() -> read.isDone() && write.isDone());
        assertThat(read).isCompletedExceptionally();
        assertThat(write).isCompletedExceptionally();
        assertThat(leader.stateMachine.numbers()).doesNotContain(1);
    }

    @Test
    void isolatedLeaderStepsDown() {
        Member first = leader();
        write(first, 0, 100);
        first.transport.close();
        awaitWakeUp().until(() -> !first.consensus.isReadyLeader());
        await().until(() -> !first.consensus.isLeader());
        List<Member> others = others(first);
        await().until(() -> others.stream().anyMatch(member -> member.consensus.isReadyLeader()));
        CompletableFuture<Void> read = first.consensus.readIndex();
        await().until(read::isCompletedExceptionally);
    }

    /**
     * A new server must catch up as a learner before it is promoted. If the server were added directly as a voter,
     * JRaft would abort the change unless the server caught up quickly. A lagging voter could also delay commits.
     */
    @Test
    void learnerIsReadyForPromotionAfterCatchingUp() throws Exception {
        Member leader = leader();
        writeWithSnapshots(leader, 0, 3000);
        await().until(() -> Long.parseLong(leader.consensus.stats().get("first_log_index")) > 500);
        Member joiner = new Member("n4");
        members.put("n4", joiner);
        CountDownLatch gate = new CountDownLatch(1);
        joiner.stateMachine.beforeLoad(() -> awaitGate(gate));
        joiner.start(List.of());
        change(joiner.raftId, false);
        await().until(() -> leader().consensus.members().progress(peer -> peer).stream()
                .anyMatch(followerProgress ->
                        followerProgress.raftId().equals(joiner.raftId) && followerProgress.responsive()));
        try {
            assertThat(leader().consensus.members().readyLearners()).isEmpty();
        } finally {
            gate.countDown();
        }
        await().until(() -> leader().consensus.members().readyLearners().contains(joiner.raftId));
        change(joiner.raftId, true);
        await().until(() -> leader().consensus.members().aliveVoters().contains(joiner.raftId));
        await().until(() -> joiner.stateMachine.numbers().length == 3000);
    }

    @Test
    void serverRestartedAsLearnerCampaignsAfterPromotion() throws IOException {
        Member sole = bootstrapSoleVoter();
        List<Member> joiners = List.of(addLearner("second"), addLearner("third"));
        write(sole, 0, 1);
        for (Member joiner : joiners) {
            await().until(() -> joiner.stateMachine.numbers().length == 1);
            joiner.restart();
            await().until(() -> sole.consensus.members().readyLearners().contains(joiner.raftId));
            change(joiner.raftId, true);
        }
        write(sole, 1, 2);
        await().until(() -> joiners.stream().allMatch(joiner -> joiner.stateMachine.numbers().length == 2));

        sole.crash();

        assertThat(leader()).isIn(joiners);
    }

    @Test
    void serversThatReturnAfterFailedTransferCatchUp() throws IOException {
        Member learner = addLearner("learner");
        Member voter = members.get("n3");
        write(leader(), 0, 1);
        await().until(() -> members.values().stream().allMatch(member -> member.stateMachine.numbers().length == 1));
        // Both servers are down during the election, so the new leader has no replicator for them.
        stopAll();
        members.get("n1").restart();
        members.get("n2").restart();
        Member leader = leader();
        Member target = members.get(leader == members.get("n1") ? "n2" : "n1");
        target.mayVote = false;
        assertThat(leader.consensus.transferLeadership(target.raftId)).isTrue();
        await().until(leader.consensus::isLeader);
        target.mayVote = true;

        for (Member returning : List.of(voter, learner)) {
            returning.mayVote = false;
            returning.restart();
        }

        await().until(() -> voter.stateMachine.numbers().length == 1 && learner.stateMachine.numbers().length == 1);
    }

    @Test
    void voterThatMissedMembershipChangeElectsTheNewVoter() throws IOException {
        Member outdated = members.get("n3");
        outdated.stop();
        Member added = addLearner("added");
        change(added.raftId, true);
        Member removed = members.get("n2");
        await().ignoreExceptions().untilAsserted(() -> {
            RaftMembers leader = leader().consensus.members();
            if (leader.voters().contains(removed.raftId)) {
                leader.change(new MemberChange.RemoveVoter(removed.raftId));
            }
        });
        removed.stop();
        write(leader(), 0, 1);
        await().until(() -> added.stateMachine.numbers().length == 1);
        members.get("n1").crash();
        added.crash();

        outdated.restart();
        added.restart();

        assertThat(leader()).isSameAs(added);
        await().until(() -> outdated.stateMachine.numbers().length == 1);
    }

    @Test
    void removedVoterStartsNoElectionWhenItReturns() throws IOException {
        Member removed = members.get("n3");
        write(leader(), 0, 1);
        await().until(() -> removed.stateMachine.numbers().length == 1);
        removed.stop();
        await().ignoreExceptions().untilAsserted(() -> {
            RaftMembers leader = leader().consensus.members();
            if (leader.voters().contains(removed.raftId)) {
                leader.change(new MemberChange.RemoveVoter(removed.raftId));
            }
        });
        members.values().forEach(Member::crash);
        Member survivor = members.get("n1");
        survivor.restart();
        long term = term(survivor);
        int elections = removed.elections.get();

        removed.restart();

        await().until(() -> removed.elections.get() >= elections + 4);
        assertThat(term(survivor)).isEqualTo(term);
    }

    @Test
    void failedSnapshotDownloadIsDeleted() throws Exception {
        Member leader = leader();
        Member behind = others(leader).getFirst();
        behind.stop();
        NodeImpl node = leader.consensus.members().node();
        Path partial = Files.writeString(tmp.resolve("partial"), "partial");
        var options = new SnapshotCopierOptions(
                JraftOptions.GROUP,
                node.getRpcService(),
                node.getTimerManager(),
                node.getRaftOptions(),
                node.getOptions());
        var downloader = new SnapshotDownloader(SnapshotDownloader.uri(behind.raftId, 1), options, partial, _ -> {
            throw new AssertionError("nothing was downloaded");
        });

        downloader.start();
        downloader.join();

        assertThat(downloader.isOk()).isFalse();
        assertThat(partial).doesNotExist();
    }

    @Test
    void voteForAnotherServerIsNotReportedAsElection() throws IOException {
        stopAll();
        members.clear();
        electionTimeoutMillis = 60_000;
        bootstrap(List.of("m1", "m2"));

        Member leader = leader();

        assertThat(leader.elections).hasValue(1);
        assertThat(others(leader).getFirst().elections).hasValue(0);
    }

    /** Replaces the cluster with a single voter. */
    private Member bootstrapSoleVoter() throws IOException {
        stopAll();
        members.clear();
        // A sole voter fails to start if its first election takes longer than the timeout.
        electionTimeoutMillis = 60_000;
        bootstrap(List.of("sole"));
        electionTimeoutMillis = 500;
        return leader();
    }

    private Member addLearner(String name) throws IOException {
        var learner = new Member(name);
        members.put(name, learner);
        learner.start(List.of());
        await().until(() ->
                leader().consensus.members().services().connections().isConnected(learner.raftId));
        change(learner.raftId, false);
        return learner;
    }

    /** A replicator that waits for the node lock deadlocks with the promotion of its learner. */
    @Test
    void soleVoterSendsEntriesWithoutNodeLock() throws Exception {
        RaftMembers sole = bootstrapSoleVoter().consensus.members();
        var learner = new Member("learner");
        members.put("learner", learner);
        learner.start(List.of());
        RaftConnections connections = sole.services().connections();
        await().until(() -> connections.isConnected(learner.raftId));
        var request = AppendEntriesRequest.newBuilder();
        request.setGroupId(JraftOptions.GROUP).setTerm(1);
        request.setServerId(sole.self().toString()).setPeerId(learner.raftId + ":1");
        request.setPrevLogIndex(0).setPrevLogTerm(0).setCommittedIndex(0);
        Field field = NodeImpl.class.getDeclaredField("writeLock");
        field.setAccessible(true);
        var nodeLock = (Lock) field.get(sole.node());

        var hasWaitedForLock = new FutureTask<>(() -> {
            connections.call(learner.raftId, request.build(), (_, _) -> {}, 60_000);
            return sole.node().isStalled();
        });
        nodeLock.lock();
        try {
            Thread.ofPlatform().start(hasWaitedForLock);
            assertThat(hasWaitedForLock.get()).isFalse();
        } finally {
            nodeLock.unlock();
        }
    }

    /** Adds a learner or voter through the current leader, and starts over if leadership changes. */
    private void change(String raftId, boolean voter) {
        await().until(() -> {
            JraftNode leaderNode = leader().consensus;
            try {
                if (!voter) {
                    leaderNode.members().change(new MemberChange.AddLearner(raftId));
                    return true;
                }
                if (hasPeer(leaderNode, raftId, false)) {
                    leaderNode.members().change(new MemberChange.RemoveLearner(raftId));
                }
                leaderNode.members().change(new MemberChange.AddVoter(raftId));
                return true;
            } catch (ApiException maybeDone) {
                return hasPeer(leaderNode, raftId, voter);
            }
        });
    }

    private static boolean hasPeer(JraftNode group, String raftId, boolean voter) {
        return group.members().peers().stream().anyMatch(peer -> peer.id().equals(raftId) && peer.voter() == voter);
    }

    private static void awaitGate(CountDownLatch gate) {
        try {
            gate.await();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * JRaft reports some invalid changes with an exception and others through the callback. In both cases, the call
     * must fail without waiting for the timeout.
     */
    @Test
    void rejectsInvalidMembershipChangeImmediately() throws IOException {
        Member leader = leader();
        Member follower = others(leader).getFirst();
        for (MemberChange change : List.of(
                new MemberChange.AddVoter(follower.raftId),
                new MemberChange.AddLearner(follower.raftId),
                new MemberChange.RemoveVoter("nobody"))) {
            assertThatThrownBy(() -> leader.consensus.members().change(change))
                    .isInstanceOf(ApiException.class)
                    .hasMessageStartingWith(change.toString())
                    .hasMessageNotContaining("timed out");
        }
        write(leader, 0, 10);

        // Restart the follower without a quorum, so that it cannot become the leader.
        stopAll();
        follower.open();
        follower.start(List.of());
        assertThatThrownBy(() -> follower.consensus.members().change(new MemberChange.RemoveVoter(leader.raftId)))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("Not leader");
    }

    /** A vote that is not on disk could be cast a second time after a restart. */
    @Test
    void haltsWithoutVotingWhenVoteCannotBePersisted() throws IOException {
        Member leader = leader();
        write(leader, 0, 10);
        Member full = others(leader).getFirst();
        Member good = others(leader).getLast();
        // Restart only these two servers. Neither is then the leader, even if leadership has
        // changed, and an election needs both votes.
        stopAll();
        full.open();
        good.open();
        full.store.setDiskBehavior((row, sync) -> {
            if ("ballot".equals(row)) {
                throw new RocksDBException("no space left");
            }
            return sync;
        });
        full.start(List.of());
        good.start(List.of());
        await().until(() -> full.store.exitCode() == 3);
        await().during(2, SECONDS)
                .failFast("a leader was elected", () -> good.consensus.isLeader() || full.consensus.isLeader())
                .until(() -> true);
    }

    @Test
    void clusterContinuesWhenFollowerHaltsOnFullDisk() throws IOException {
        Member leader = leader();
        Member full = others(leader).getFirst();
        // Fill the disk while the server is stopped. The server restarts as a follower and cannot
        // become the leader, because it cannot persist a vote.
        full.stop();
        full.open();
        full.store.setDiskBehavior((row, sync) -> {
            throw new RocksDBException("no space left");
        });
        full.start(List.of());
        write(leader, 0, 100);
        await().until(() -> full.store.exitCode() == 3);
        write(leader, 100, 200);
        assertThat(full.stateMachine.numbers()).isEmpty();
    }

    /**
     * Heartbeats must not wait for disk writes. In this test, one write on each follower takes more than three election
     * timeouts. If a follower handled the requests on a connection sequentially, its heartbeat responses would be
     * delayed and the leader would step down.
     */
    @Test
    @Tag("verify")
    void slowFollowerDisksDoNotCauseElection() throws IOException {
        electionTimeoutMillis = 1_500;
        for (Member member : members.values()) {
            member.stop();
            member.open();
            member.start(List.of());
        }
        Member leader = leader();
        write(leader, 0, 1);
        long term = leader.stateMachine.leadingTerm();
        for (Member other : others(leader)) {
            await().until(() -> other.stateMachine.numbers().length == 1);
            var once = new AtomicBoolean();
            other.store.setDiskBehavior((row, sync) -> {
                if (once.compareAndSet(false, true)) {
                    LockSupport.parkNanos(SECONDS.toNanos(5));
                }
                return sync;
            });
        }
        List<CompletableFuture<Object>> proposals = new ArrayList<>();
        for (int i = 1; i < 30; i++) {
            proposals.add(leader.consensus.propose(RecordingStateMachine.command(i, 400_000), ANY_TERM));
        }
        proposals.forEach(proposal -> proposal.orTimeout(WAIT_SECONDS, SECONDS).join());
        assertThat(leader.stateMachine.leadingTerm()).isEqualTo(term);
    }

    /**
     * Large commands must not overflow the connection's send queue. That queue is limited in bytes, whereas JRaft
     * limits only the number of in-flight messages.
     */
    @Test
    @Tag("verify")
    void replicatesLargeCommandsUpToSizeLimit() {
        Member leader = leader();
        write(leader, 0, 16, (2 << 20) - 1024);
        for (Member member : members.values()) {
            await().until(() -> member.stateMachine.numbers().length == 16);
        }
        write(leader, 16, 17, RaftConnections.MAX_COMMAND_BYTES - Long.BYTES);
        assertThat(leader.consensus.propose(
                        RecordingStateMachine.command(17, RaftConnections.MAX_COMMAND_BYTES), ANY_TERM))
                .isCompletedExceptionally();
        for (Member member : members.values()) {
            await().until(() -> member.stateMachine.numbers().length == 17);
        }
    }

    private Member leader() {
        return await().until(
                        () -> members.values().stream()
                                .filter(member -> member.running && member.consensus.isReadyLeader())
                                .findFirst()
                                .orElse(null),
                        found -> found != null);
    }

    private List<Member> others(Member member) {
        return members.values().stream().filter(other -> other != member).toList();
    }

    /**
     * Writes numbers in batches of 500 and waits for a snapshot after each batch. The log is truncated only up to the
     * second newest snapshot, so one late snapshot would not be enough.
     */
    private void writeWithSnapshots(Member leader, int from, int to) {
        for (int next = from; next < to; next += 500) {
            write(leader, next, next + 500);
            int written = next;
            await().until(() -> Long.parseLong(leader.consensus.stats().get("last_snapshot_index")) > written);
        }
    }

    private void write(Member leader, int from, int to) {
        write(leader, from, to, 100);
    }

    /**
     * Writes each number from {@code from} (inclusive) to {@code to} (exclusive) exactly once. Retries on the new
     * leader if leadership changes, which can happen on an overloaded host.
     */
    private void write(Member leader, int from, int to, int paddingBytes) {
        Member target = leader;
        List<Integer> missing = IntStream.range(from, to).boxed().toList();
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            Member current = target;
            List<CompletableFuture<Object>> proposals = missing.stream()
                    .map(number ->
                            current.consensus.propose(RecordingStateMachine.command(number, paddingBytes), ANY_TERM))
                    .toList();
            if (proposals.stream().allMatch(RaftClusterTest::isAcknowledged)) {
                return;
            }
            // Retry only the numbers that the current leader has not applied. This cannot create
            // duplicates: a ready leader has applied all committed entries of earlier terms, and
            // the other entries of those terms can no longer be committed.
            target = leader();
            long[] written = target.stateMachine.numbers();
            missing = missing.stream()
                    .filter(number -> LongStream.of(written).noneMatch(n -> n == number))
                    .toList();
        }
        throw new AssertionError("leadership kept changing: " + missing + " were not written");
    }

    private static boolean isAcknowledged(CompletableFuture<Object> proposal) {
        try {
            proposal.orTimeout(WAIT_SECONDS, SECONDS).join();
            return true;
        } catch (CompletionException e) {
            if (e.getCause() instanceof ApiException error
                    && (error.kind() == ApiException.Kind.NO_LEADER || error.kind() == ApiException.Kind.UNKNOWN)) {
                return false;
            }
            throw e;
        }
    }

    private static void read(Member member) {
        await().until(() -> member.consensus
                .readIndex()
                .handle((done, error) -> error == null)
                .get(WAIT_SECONDS, SECONDS));
    }

    private final class Member {
        private final Path dir;
        private final String raftId;
        private TornStore store;
        private Transport transport;
        private JraftNode consensus;
        private RecordingStateMachine stateMachine = new RecordingStateMachine();
        private volatile boolean running;
        private volatile boolean mayVote = true;
        private volatile String fatalError = "";
        private final AtomicLong maxContactMillis = new AtomicLong();
        private final AtomicInteger elections = new AtomicInteger();

        Member(String name) throws IOException {
            dir = tmp.resolve(name);
            open();
            RaftStorage storage = new RaftStorage(store, dir, TestServer.NODE_ID);
            storage.bind("c1", List.of());
            raftId = storage.raftId();
        }

        void open() throws IOException {
            store = TornStore.open(dir);
        }

        void start(List<String> initialVoters) throws IOException {
            ServerConfig config = TestServer.config(dir, 40_000, electionTimeoutMillis);
            RaftStorage storage = new RaftStorage(store, config.dataDir(), config.nodeId());
            if (!initialVoters.isEmpty()) {
                storage.bind("c1", initialVoters);
            }
            transport = new Transport(() -> "c1", null);
            consensus = new JraftNode(
                    storage,
                    config,
                    stateMachine,
                    (reason, cause) -> {
                        fatalError = reason + ": " + cause.getMessage();
                        throw new AssertionError(reason, cause);
                    },
                    transport,
                    peer -> isolated.equals(raftId) || isolated.equals(peer) ? null : addresses.get(peer),
                    () -> mayVote,
                    new RaftListener() {
                        @Override
                        public void followerChecked(long millis) {
                            maxContactMillis.accumulateAndGet(millis, Math::max);
                        }

                        @Override
                        public void electionStarted() {
                            elections.incrementAndGet();
                        }
                    });
            addresses.put(raftId, transport.listen(new InetSocketAddress("127.0.0.1", 0)));
            running = true;
        }

        void restart() throws IOException {
            stop();
            open();
            start(List.of());
        }

        /** Stops the server without the leadership transfer that a leader starts when it shuts down. */
        void crash() {
            mayVote = false;
            stop();
            mayVote = true;
        }

        void stop() {
            if (running) {
                running = false;
                stateMachine = new RecordingStateMachine();
                consensus.close();
                transport.close();
                store.close();
            }
        }
    }
}
