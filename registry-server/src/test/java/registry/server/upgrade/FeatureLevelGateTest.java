package registry.server.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.json.SinceLevel;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.raft.Consensus;
import registry.server.raft.LocalConsensus;
import registry.server.rpc.Proposer;
import registry.server.snapshot.Archives;
import registry.server.snapshot.RestoreOp;
import registry.server.state.Op;
import registry.server.state.Schema;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/** Tests {@code FeatureLevelGate} on a leader that supports feature level 2. */
class FeatureLevelGateTest {
    private static final Schema SCHEMA = new Schema(
            Stream.concat(Fsm.TABLES.stream(), Stream.of(TrialFeature.NOTES)).toList(), 2);
    private static final Op<Boolean> NEW_COMMAND = new TrialFeature.PutNote(new TrialFeature.Note("key", "text"));
    private static final Op<Boolean> OLD_COMMAND = new Paint(0, List.of(Color.RED));

    private enum Color {
        RED,
        @SinceLevel(2)
        BLUE
    }

    private record Paint(@SinceLevel(2) long coats, List<Color> colors) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            return true;
        }
    }

    private final StateStore store = new StateStore(new StateWatches(_ -> {}));
    private final List<String> halted = new ArrayList<>();

    /** The unmodified state machine of this build. It acts as the older server in these tests. */
    private final Fsm oldServer = new Fsm(
            new StateStore(new StateWatches(_ -> {})),
            new VirtualClock(),
            () -> {},
            () -> {},
            halted::add,
            HeapMonitor.ofProcess());

    private final LocalConsensus consensus = new LocalConsensus(oldServer);
    private final List<Op<?>> logged = new ArrayList<>();
    private final Proposer log = new Proposer() {
        @Override
        public <R> R propose(Op<R> op) {
            logged.add(op);
            var tx = new Tx(store.current(), store.current().index() + 1, 0, null, SCHEMA, _ -> {});
            R result = op.apply(tx);
            store.commit(tx);
            return result;
        }
    };
    private final Proposer gate = new FeatureLevelGate(
            log, log::propose, store, consensus, op -> op instanceof TrialFeature.PutNote ? 2 : 1, 2);

    private static Consensus.PeerLevel server(String name, boolean voter, OptionalInt level) {
        return new Consensus.PeerLevel("raft-" + name, new Consensus.Peer("id-" + name, name, "", false, voter), level);
    }

    private static Consensus.PeerLevel voter(String name, int level) {
        return server(name, true, OptionalInt.of(level));
    }

    private static Consensus.PeerLevel unreachable(String name) {
        return server(name, true, OptionalInt.empty());
    }

    private void recordLevels(Consensus.PeerLevel... servers) {
        consensus.setFeatureLevels(servers);
        UpgradeFeature.recordLevels(store.current(), consensus, log);
    }

    private void assertRejected(Op<?> op, String message) {
        logged.clear();
        assertThatThrownBy(() -> gate.propose(op))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining(message);
        assertThat(logged).isEmpty();
        assertThat(store.current().featureLevel()).isEqualTo(1);
    }

    @Test
    void rejectionNamesOlderVotersAndLearnersAndHowToRemoveThem() {
        consensus.setFeatureLevels(voter("a", 2), server("b", false, OptionalInt.of(1)), unreachable("c"));
        assertRejected(
                NEW_COMMAND,
                "the request needs feature level 2, which these servers do not support: b (level 1), c (level 1, unreachable). Upgrade them, or remove them from the cluster: run \"registry leave\" on b; run \"registry operator raft remove-peer -id=id-c\" for c");
    }

    @Test
    void existingCommandIsGatedOnlyIfItUsesANewFieldOrConstant() {
        consensus.setFeatureLevels(voter("a", 2), voter("b", 1), unreachable("c"));
        assertThat(gate.propose(OLD_COMMAND)).isTrue();
        assertRejected(new Paint(3, List.of()), "b (level 1)");
        assertRejected(new Paint(0, List.of(Color.RED, Color.BLUE)), "b (level 1)");
    }

    @Test
    void onlyTheFirstUseRaisesTheLevel() {
        recordLevels(voter("a", 2), voter("b", 2));
        gate.propose(OLD_COMMAND);
        assertThat(store.current().featureLevel()).isEqualTo(1);

        logged.clear();
        gate.propose(NEW_COMMAND);
        consensus.setFeatureLevels(voter("a", 2), voter("b", 1));
        gate.propose(NEW_COMMAND);
        assertThat(logged).containsExactly(new FeatureLevelOp.Raise(2), NEW_COMMAND, NEW_COMMAND);
        assertThat(store.current().featureLevel()).isEqualTo(2);
    }

    @Test
    void unreachableServerCountsWithItsRecordedLevel() {
        recordLevels(voter("a", 2), voter("b", 2));
        recordLevels(voter("a", 2), unreachable("b"));
        assertThat(gate.propose(NEW_COMMAND)).isTrue();
    }

    @Test
    void rollbackCountsBeforeItIsRecordedAndAfterTheServerIsDown() {
        recordLevels(voter("a", 2), voter("b", 2));
        consensus.setFeatureLevels(voter("a", 2), voter("b", 1));
        assertRejected(NEW_COMMAND, "b (level 1)");

        recordLevels(voter("a", 2), voter("b", 1));
        recordLevels(voter("a", 2), unreachable("b"));
        assertRejected(NEW_COMMAND, "b (level 1, unreachable)");
    }

    @Test
    void olderServerThatIsAddedAfterTheFirstCheckPreventsTheRaise() {
        consensus.setFeatureLevels(voter("a", 2));
        consensus.setRunningMembershipChange(() -> consensus.setFeatureLevels(voter("a", 2), voter("b", 1)));
        assertRejected(NEW_COMMAND, "b (level 1)");
    }

    @Test
    void leaderWithoutQuorumDoesNotAppendTheRaise() {
        consensus.setFeatureLevels(voter("a", 2));
        consensus.loseQuorum();
        assertRejected(NEW_COMMAND, ApiException.noLeader().getMessage());
    }

    @Test
    void clusterAtTheBaseLevelRecordsNothing() {
        recordLevels(voter("a", 1), unreachable("b"));
        assertThat(logged).isEmpty();
    }

    @Test
    void restoreNeedsTheLevelOfItsArchiveAndNeverLowersTheLevel() throws IOException {
        Op<Boolean> commit = stage(archive(2));
        consensus.setFeatureLevels(voter("a", 2), voter("b", 1));
        assertRejected(commit, "b (level 1)");
        assertThatThrownBy(() -> log.propose(commit))
                .as("without the gate")
                .hasMessageContaining("the snapshot requires feature level 2");

        consensus.setFeatureLevels(voter("a", 2), voter("b", 2));
        gate.propose(commit);
        gate.propose(stage(archive(1)));
        assertThat(store.current().featureLevel()).isEqualTo(2);
    }

    @Test
    void archiveOfANewerBuildIsRejected() throws IOException {
        assertRejected(stage(archive(3)), "the leader supports only level 2");
    }

    @Test
    void truncatedArchiveDoesNotRaiseTheLevel() throws IOException {
        byte[] archive = archive(2);
        Op<Boolean> commit = stage(Arrays.copyOf(archive, archive.length - 20));
        assertThatThrownBy(() -> gate.propose(commit)).hasMessageContaining("unexpected EOF");
        assertThat(store.current().featureLevel()).isEqualTo(1);
    }

    @Test
    void commandThatBypassesTheGateCannotWriteANewTable() {
        assertThatThrownBy(() -> log.propose(NEW_COMMAND)).hasMessageContaining("needs feature level 2");
    }

    @Test
    void olderServerStopsAtTheRaiseAndSaysWhy() {
        int level = Features.SUPPORTED_LEVEL + 1;
        var oldLog = new LogProposer(consensus, oldServer, new VirtualClock());
        assertThatThrownBy(() -> oldLog.propose(new FeatureLevelOp.Raise(level)))
                .isInstanceOf(IllegalStateException.class);
        assertThat(halted).singleElement().asString().startsWith("the cluster requires feature level " + level);
    }

    private static byte[] archive(int level) throws IOException {
        return Archives.of(State.empty().withFeatureLevel(level), SCHEMA.tables());
    }

    private Op<Boolean> stage(byte[] archive) {
        gate.propose(new RestoreOp.Stage("restore", 0, archive));
        return new RestoreOp.Commit("restore", 1);
    }

    @Test
    void restoreAtTheBaseLevelLeavesNoTraceOfNewTables() throws IOException {
        gate.propose(stage(archive(1)));
        assertThat(store.current().indexes()).doesNotContainKey(TrialFeature.NOTES.name());
    }
}
