package registry.server.fsm;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.Session;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.session.SessionOp;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.TableDef;
import registry.server.state.Tx;

class FsmTest {
    private final VirtualClock clock = new VirtualClock();
    private final List<String> halted = new ArrayList<>();
    private final List<Semaphore> woken = new ArrayList<>();
    private final StateStore store = new StateStore(new StateWatches(woken::addAll));
    private final Fsm fsm = fsm(0);

    private static Op<?> set(String key) {
        return new KvOp.Write(new KvWrite(KvWrite.Verb.SET, key, new byte[] {1}, 0, 0, null));
    }

    @Test
    void unknownCommandVersionStopsServer() {
        byte[] command = CommandCodec.encode(set("a"), 0, 0);
        command[0] = 2;
        assertThatThrownBy(() -> fsm.apply(7, command)).isInstanceOf(IllegalStateException.class);
        assertThat(halted).containsExactly("command 7 cannot be read: unsupported format version 2, expected 1");
    }

    @Test
    void applyFailsWhenHeapIsNearlyFull() {
        Fsm full = fsm(155);
        byte[] command = CommandCodec.encode(set("a"), 0, 0);
        assertThatThrownBy(() -> full.apply(1, command)).isInstanceOf(OutOfMemoryError.class);
    }

    @Test
    void discardsOldStateBeforeLoadingWhenHeapCannotHoldBoth() throws IOException {
        fsm.apply(1, CommandCodec.encode(set("a"), 0, 0));
        var saved = new ByteArrayOutputStream();
        fsm.snapshot().writeTo(saved);
        var indexes = new ArrayList<Long>();
        for (int used : List.of(64, 80)) {
            Fsm full = fsm(used);
            full.load(new ByteArrayInputStream(saved.toByteArray()) {
                @Override
                public synchronized int read(byte[] into, int from, int length) {
                    indexes.add(store.current().index());
                    return super.read(into, from, length);
                }
            });
            assertThat(store.current().index()).isEqualTo(1);
        }
        assertThat(indexes).startsWith(1L).endsWith(0L);
    }

    /** Creates a state machine whose heap has 160 bytes, of which {@code used} are in use. */
    private Fsm fsm(int used) {
        var heap = new HeapMonitor(160, () -> used, () -> new HeapMonitor.OldGenUsage(used, used), () -> {}, clock);
        return new Fsm(store, clock, () -> {}, () -> {}, halted::add, heap);
    }

    @Test
    void unknownCommandTypeStopsServer() {
        byte[] command = CommandCodec.encode(set("a"), 0, 0);
        command[1] = 99;
        assertThatThrownBy(() -> fsm.apply(7, command)).isInstanceOf(IllegalStateException.class);
        assertThat(halted).containsExactly("command 7 cannot be read: unknown command type 99");
    }

    @Test
    void rejectedCommandReturnsErrorAndAdvancesIndex() {
        var bare = new CatalogRegistration(
                "",
                "",
                "n",
                "a",
                null,
                new TreeMap<>(),
                null,
                null,
                List.of(registry.api.HealthCheck.of(check -> {
                    check.checkId = "c";
                    check.name = "c";
                    check.serviceId = "nope";
                })),
                false);
        Object result = fsm.apply(3, CommandCodec.encode(new CatalogOp.Register(bare), 5, 0));
        assertThat(result).isInstanceOf(ApiException.class);
        assertThat(store.current().index()).isEqualTo(3);
        assertThat(store.current().time()).isEqualTo(5);
        assertThat(store.current().indexes()).isEmpty();
    }

    @Test
    void malformedJsonReturnsInternalErrorWithoutHalting() {
        byte[] command = CommandCodec.encode(set("a"), 0, 0);
        command[command.length - 1] = 'x'; // Overwrite the closing brace of the JSON.
        assertThat(fsm.apply(1, command))
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.INTERNAL));
        assertThat(halted).isEmpty();
    }

    /** A server that is catching up on thousands of commands must not wake blocking queries after each command. */
    @Test
    void wakesWaitersOncePerBatch() {
        var waiter = new Semaphore(0);
        store.watches().register(List.of("kv"), waiter);
        fsm.apply(1, CommandCodec.encode(set("a"), 0, 0));
        fsm.apply(2, CommandCodec.encode(set("b"), 0, 0));
        assertThat(woken).isEmpty();
        fsm.onBatchApplied();
        assertThat(woken).containsExactly(waiter);
        store.watches().register(List.of("kv"), waiter);
        fsm.onBatchApplied();
        assertThat(woken).hasSize(1);
    }

    @Test
    void clusterTimeNeverDecreases() {
        fsm.apply(1, CommandCodec.encode(set("a"), 1000, 0));
        fsm.apply(2, CommandCodec.encode(set("b"), 10, 0));
        assertThat(store.current().time()).isEqualTo(1000);
        fsm.apply(3, CommandCodec.encode(set("c"), 1001, 0));
        assertThat(store.current().time()).isEqualTo(1001);
    }

    @Test
    void leaderTimeContinuesFromStateTime() {
        fsm.apply(1, CommandCodec.encode(set("a"), 1000, 0));
        clock.advance(Duration.ofSeconds(5));
        fsm.onLeadershipAcquired(2);
        assertThat(fsm.leadingTerm()).isEqualTo(2);
        assertThat(fsm.time()).isEqualTo(1000);
        clock.advance(Duration.ofMillis(250));
        assertThat(fsm.time()).isEqualTo(1250);
        fsm.onLeadershipLost();
        assertThat(fsm.leadingTerm()).isZero();
        assertThat(fsm.time()).isEqualTo(1000);
    }

    @Test
    void leaderTimeKeepsRunningAcrossFailedTransferButNotIntoNewTerm() {
        fsm.onLeadershipAcquired(2);
        clock.advance(Duration.ofSeconds(60));
        fsm.onLeadershipLost();
        clock.advance(Duration.ofSeconds(1));

        fsm.onLeadershipAcquired(2);
        assertThat(fsm.time()).isEqualTo(61_000);

        fsm.onLeadershipLost();
        fsm.onLeadershipAcquired(3);
        assertThat(fsm.time()).isZero();
    }

    @Test
    void equalTermOfAnotherClusterDoesNotContinueLeaderTime() throws IOException {
        var empty = new ByteArrayOutputStream();
        fsm.snapshot().writeTo(empty);
        fsm.onLeadershipAcquired(2);
        clock.advance(Duration.ofSeconds(60));
        fsm.onLeadershipLost();

        fsm.load(new ByteArrayInputStream(empty.toByteArray()));
        fsm.onLeadershipAcquired(2);

        assertThat(fsm.time()).isZero();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void failedTransferDoesNotMoveStartOfLockDelay(boolean isAppliedDuringTransfer) {
        var tx = new Tx(State.empty(), 0, 0);
        long delay = Duration.ofSeconds(15).toNanos();
        var session = new Session("s", "", "n", delay, Session.RELEASE, "", List.of(), null, 1, 1);
        tx.put(SessionTable.SESSIONS, new SessionRow(session, 0, 0));
        tx.put(KvTable.PAIRS, new KvPair(1, "lock", 0, null, "s", 1, 1));
        store.commit(tx);
        fsm.onLeadershipAcquired(2);
        clock.advance(Duration.ofSeconds(5));
        if (isAppliedDuringTransfer) {
            fsm.onLeadershipLost();
        }
        fsm.apply(1, CommandCodec.encode(new SessionOp.Destroy("s"), 0, 0));
        clock.advance(Duration.ofSeconds(10));

        fsm.onLeadershipLost();
        assertThat(fsm.startLockDelays()).isEmpty();
        fsm.onLeadershipAcquired(2);

        assertThat(fsm.startLockDelays()).contains(new KvOp.StartLockDelays(1, 5_000));
    }

    @Test
    void snapshotExcludesLaterCommands() throws Exception {
        fsm.apply(1, CommandCodec.encode(set("a"), 1, 0));
        var snapshot = fsm.snapshot();
        fsm.apply(2, CommandCodec.encode(set("b"), 2, 0));
        var out = new java.io.ByteArrayOutputStream();
        snapshot.writeTo(out);
        fsm.load(new ByteArrayInputStream(out.toByteArray()));
        assertThat(store.current().index()).isEqualTo(1);
        assertThat(fsm.apply(2, CommandCodec.encode(set("b"), 2, 0))).isEqualTo(true);
    }

    @Test
    void invalidSnapshotLeavesStateUnchanged() throws Exception {
        fsm.apply(1, CommandCodec.encode(set("a"), 1, 0));
        var out = new java.io.ByteArrayOutputStream();
        fsm.snapshot().writeTo(out);
        byte[] good = out.toByteArray();
        byte[] newer = good.clone();
        newer[7] = 9;
        assertThatThrownBy(() -> fsm.load(new ByteArrayInputStream(newer))).isInstanceOf(IllegalStateException.class);
        assertThat(halted).containsExactly(FeatureLevels.tooOldMessage(9, Features.SUPPORTED_LEVEL));
        byte[] cut = java.util.Arrays.copyOf(good, good.length - 3);
        assertThatThrownBy(() -> fsm.load(new ByteArrayInputStream(cut))).isInstanceOf(IOException.class);
        assertThatThrownBy(() -> fsm.load(new ByteArrayInputStream(new byte[] {1, 2, 3, 4})))
                .isInstanceOf(IOException.class);
        assertThat(store.current().index()).isEqualTo(1);
    }

    @Test
    void unknownFieldStopsTheServerWithoutApplyingTheCommand() {
        byte[] command = withReplacement(CommandCodec.encode(set("a"), 0, 0), "\"Flags\"", "\"Later\"");
        assertThatThrownBy(() -> fsm.apply(7, command)).isInstanceOf(IllegalStateException.class);
        assertThat(halted).containsExactly("command 7 cannot be read: unknown field \"Later\"");
        assertThat(store.current().index()).isZero();
    }

    @Test
    void unknownEnumConstantStopsTheServer() {
        byte[] command = withReplacement(CommandCodec.encode(set("a"), 0, 0), "SET", "ADD");
        assertThatThrownBy(() -> fsm.apply(7, command)).isInstanceOf(IllegalStateException.class);
        assertThat(halted).containsExactly("command 7 cannot be read: unknown enum constant \"ADD\"");
    }

    private static byte[] withReplacement(byte[] command, String text, String replacement) {
        return new String(command, ISO_8859_1).replace(text, replacement).getBytes(ISO_8859_1);
    }

    @Test
    void writeToUndeclaredTableFails() {
        TableDef<String> table = TableDef.of("forgotten", String.class, row -> row, List.of());
        Op<Boolean> write = tx -> {
            tx.put(table, "row");
            return true;
        };
        assertThatThrownBy(() -> Fsm.after(State.empty(), 1, 0, write))
                .hasMessageContaining("table \"forgotten\" is not declared");
    }

    @Test
    void rowAboveFeatureLevelOfStateStopsTheServer() {
        // Set the state's feature level below the base level. Every row needs at least the base
        // level, so any write now needs a higher level than the state has.
        store.replace(State.empty().withFeatureLevel(FeatureLevels.BASE - 1));
        byte[] command = CommandCodec.encode(set("a"), 0, 0);

        assertThatThrownBy(() -> fsm.apply(7, command)).isInstanceOf(IllegalStateException.class);
        assertThat(halted).singleElement().asString().contains("command 7 cannot be applied", "needs feature level 1");
        assertThat(store.current().index()).isZero();
    }
}
