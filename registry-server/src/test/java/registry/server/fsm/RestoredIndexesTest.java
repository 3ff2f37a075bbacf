package registry.server.fsm;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.assertj.core.api.Assertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.kv.Tombstone;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/** Tests the indexes that a restore assigns, on state machines that share only their log. */
class RestoredIndexesTest {
    private static final class Replica {
        final StateStore store = new StateStore(new StateWatches(_ -> {}));
        final List<byte[]> log = new ArrayList<>();
        final Fsm fsm;

        Replica() {
            var clock = new VirtualClock();
            var heap =
                    new HeapMonitor(Long.MAX_VALUE, () -> 0, () -> new HeapMonitor.OldGenUsage(0, 0), () -> {}, clock);
            fsm = new Fsm(store, clock, () -> {}, () -> {}, Assertions::fail, heap);
        }

        void apply(Op<Boolean> op) {
            log.add(CommandCodec.encode(op, 0, 0));
            assertThat(fsm.apply(log.size(), log.getLast())).isEqualTo(true);
        }

        void restore(State saved) throws IOException {
            var archive = new ByteArrayOutputStream();
            var info = new ArchiveInfo("", saved.index(), 1, SnapshotArchive.VERSION, "", "", "");
            SnapshotArchive.write(info, saved, Fsm.TABLES, archive);
            apply(new RestoreOp.Stage("r", 0, archive.toByteArray()));
            apply(new RestoreOp.Commit("r", 1));
        }

        byte[] snapshot() throws IOException {
            var out = new ByteArrayOutputStream();
            fsm.snapshot().writeTo(out);
            return out.toByteArray();
        }
    }

    private final Random random = new Random(Long.getLong("registry.seed", 1));
    private final Replica leader = new Replica();

    @Test
    void keysAndTombstonesKeepTheirOrderAboveBothStates() throws IOException {
        for (int rows = 0; rows < 40; rows++) {
            // The archive's index is sometimes above the cluster's, and sometimes below.
            long index = 1 + random.nextLong(10 + leader.store.current().index() * 3 / 2);
            assertRestoredByRank(randomState(rows, index));
            assertRestoredByRank(leader.store.current());
        }
    }

    @Tag("soak")
    @Test
    void largeStoreKeepsItsOrder() throws IOException {
        assertRestoredByRank(randomState(500_000, 1_000_000_000));
    }

    @Test
    void replayFromAnyRaftSnapshotReachesTheSameState() throws IOException {
        var snapshots = new TreeMap<Integer, byte[]>();
        for (int round = 0; round < 5; round++) {
            snapshots.put(leader.log.size(), leader.snapshot());
            leader.restore(randomState(10, 1 + random.nextInt(100)));
            snapshots.put(leader.log.size(), leader.snapshot());
            State restored = leader.store.current();
            long index = KvTable.get(restored, "k0").modifyIndex();
            leader.apply(new KvOp.Write(new KvWrite(KvWrite.Verb.CAS, "k0", null, 1, index, null)));
            assertThat(leader.store.current().index()).isEqualTo(restored.index() + 1);
        }

        for (var snapshot : snapshots.entrySet()) {
            var follower = new Replica();
            follower.fsm.load(new ByteArrayInputStream(snapshot.getValue()));
            for (int position = snapshot.getKey(); position < leader.log.size(); position++) {
                follower.fsm.apply(position + 1L, leader.log.get(position));
            }
            assertThat(follower.snapshot()).isEqualTo(leader.snapshot());
        }
    }

    /** Returns a state in which every fifth row is a tombstone, and some indexes are equal. */
    private State randomState(int rows, long lastIndex) {
        var tx = new Tx(State.empty(), lastIndex, 0);
        long index = 1;
        for (int row = 0; row < rows; row++) {
            index = random.nextInt(4) == 0 ? index : 1 + random.nextLong(lastIndex);
            if (row % 5 == 4) {
                tx.put(KvTable.TOMBSTONES, new Tombstone("k" + row, index, 0));
            } else {
                tx.put(KvTable.PAIRS, new KvPair(0, "k" + row, 0, null, null, 1, index));
            }
        }
        return tx.after();
    }

    private void assertRestoredByRank(State saved) throws IOException {
        long stageIndex = leader.store.current().index() + 1;
        long first = Math.max(stageIndex, saved.index()) + 1;
        var expected = new HashMap<Long, Long>();
        indexes(saved).sorted().forEach(old -> expected.putIfAbsent(old, first + expected.size()));

        leader.restore(saved);

        State restored = leader.store.current();
        assertThat(indexes(restored).toList())
                .isEqualTo(indexes(saved).map(expected::get).toList());
        assertThat(restored.index()).isEqualTo(indexes(restored).reduce(first, Math::max));
        assertThat(restored.indexes().values()).containsOnly(restored.index());
        assertThat(KvTable.list(restored, "")).allMatch(pair -> pair.createIndex() == 1);
    }

    private static Stream<Long> indexes(State state) {
        return Stream.concat(
                KvTable.list(state, "").stream().map(KvPair::modifyIndex),
                state.table(KvTable.TOMBSTONES).rows().values().stream().map(Tombstone::index));
    }
}
