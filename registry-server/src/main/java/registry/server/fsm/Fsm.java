package registry.server.fsm;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.os.HeapMonitor;
import registry.server.acl.AclTables;
import registry.server.acl.ReplicatedAclTable;
import registry.server.autopilot.AutopilotTable;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HealthHistoryTable;
import registry.server.dedup.DedupTable;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryTable;
import registry.server.raft.StateMachine;
import registry.server.session.SessionTable;
import registry.server.snapshot.RestoreTable;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.StateStore;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * Applies commands one by one to the state. It uses neither a clock nor random numbers: the same
 * commands make the same state on every server.
 *
 * <p>On the leader it also sets the time of new commands: the time of the state it took over, plus
 * what its monotonic clock has counted since.
 */
public final class Fsm implements StateMachine {
    private static final Logger log = LoggerFactory.getLogger(Fsm.class);

    public static final List<TableDef<?>> TABLES =
            List.of(
                    CatalogTable.NODES,
                    CatalogTable.INSTANCES,
                    CatalogTable.CHECKS,
                    HealthHistoryTable.CHANGES,
                    KvTable.PAIRS,
                    KvTable.TOMBSTONES,
                    DedupTable.CLIENTS,
                    AutopilotTable.CONFIG,
                    QueryTable.QUERIES,
                    KvTable.DELAYS,
                    SessionTable.SESSIONS,
                    AclTables.TOKENS,
                    AclTables.POLICIES,
                    AclTables.ROLES,
                    AclTables.NODES,
                    ReplicatedAclTable.COPIES,
                    RestoreTable.PARTS);

    private record Leadership(long term, long stateMillis, long sinceNanos) {}

    private record Applied(long index, long time) {}

    private final StateStore store;
    private final StateCodec codec = new StateCodec(TABLES);
    private final HeapMonitor heap;
    private final LongSupplier nanoTime;
    private final Runnable roleChanged;
    private final Runnable stateReplaced;
    private final Consumer<String> halt;

    private volatile @Nullable Leadership leadership;

    /** The last applied index and the time at which it became visible; null unless leading. */
    private volatile @Nullable Applied lastApplied;

    /**
     * @param roleChanged called when this server becomes leader or stops being it; must not block
     * @param stateReplaced called before the state of another history becomes visible
     */
    public Fsm(
            StateStore store,
            LongSupplier nanoTime,
            Runnable roleChanged,
            Runnable stateReplaced,
            Consumer<String> halt,
            HeapMonitor heap) {
        this.heap = heap;
        this.store = store;
        this.nanoTime = nanoTime;
        this.roleChanged = roleChanged;
        this.stateReplaced = stateReplaced;
        this.halt = halt;
    }

    @Override
    public Object apply(long index, byte[] command) {
        String unreadable = CommandCodec.unreadable(command);
        if (!unreadable.isEmpty()) {
            // Skipping it would make another state than on the servers that understand it.
            String line = "command " + index + " cannot be read: " + unreadable;
            halt.accept(line);
            throw new IllegalStateException(line);
        }
        requireRoom();
        State before = store.current();
        var tx =
                new Tx(
                        before,
                        before.base() + index,
                        CommandCodec.time(command),
                        CommandCodec.wallClock(command),
                        TABLES,
                        CascadingDeletes::follow);
        Object result = result(tx, command);

        store.commit(tx);
        if (leadership != null) {
            lastApplied = new Applied(tx.index(), time());
        }
        return result;
    }

    @Override
    public void applied() {
        store.wake();
    }

    /**
     * The state after an op of another history than this log's; {@code before} when it is refused.
     *
     * @param time of the op, in milliseconds, see {@link State#time}
     */
    public static State after(State before, long index, long time, Op op) {
        var tx = new Tx(before, index, time, null, TABLES, CascadingDeletes::follow);
        try {
            op.apply(tx);
            tx.settle();
            return tx.after();
        } catch (ApiException refused) {
            return before;
        }
    }

    private Object result(Tx tx, byte[] command) {
        try {
            Object result = CommandCodec.op(command).apply(tx);
            tx.settle();
            return result;
        } catch (ApiException refusal) {
            tx.undo();
            return refusal;
        } catch (RuntimeException e) {
            tx.undo();
            // A bug, but the same one on every server: the state stays unchanged everywhere.
            log.error("command failed: index={}", tx.index(), e);
            return new ApiException(ApiException.Kind.INTERNAL, e.toString(), e);
        }
    }

    @Override
    public Snapshot snapshot() {
        State kept = store.current();
        return out -> codec.write(kept, out);
    }

    /** The JVM would end the process without a word of what to do. */
    private void requireRoom() {
        if (heap.checkExceeds(heap.max() / 16 * 15)) {
            throw new OutOfMemoryError("the data needs more than the heap");
        }
    }

    @Override
    public void load(InputStream in) throws IOException {
        if (heap.checkExceeds(heap.max() / 16 * 7)) {
            // There is no room for both. Nothing is answered from a state without an index.
            stateReplaced.run();
            store.forget();
        }
        var watched =
                new BufferedInputStream(in, 1 << 16) {
                    @Override
                    public int read(byte[] into, int from, int length) throws IOException {
                        requireRoom();
                        return super.read(into, from, length);
                    }
                };
        State state = codec.read(watched);
        stateReplaced.run();
        store.replace(state);
    }

    @Override
    public void leading(long term) {
        leadership = new Leadership(term, store.current().time(), nanoTime.getAsLong());
        lastApplied = new Applied(store.current().index(), time());
        roleChanged.run();
    }

    @Override
    public void following() {
        leadership = null;
        lastApplied = null;
        roleChanged.run();
    }

    /** Returns the op that starts the pending lock-delays, if this server leads and has any. */
    Optional<Op> startLockDelays() {
        Applied applied = lastApplied;
        return applied != null && KvTable.hasPendingDelays(store.current())
                ? Optional.of(new KvOp.StartLockDelays(applied.index(), applied.time()))
                : Optional.empty();
    }

    /** The term this server leads in; 0 while it does not lead. */
    public long leadingTerm() {
        Leadership now = leadership;
        return now == null ? 0 : now.term;
    }

    /** The time for a new command, in milliseconds, see {@link State#time}. */
    public long time() {
        Leadership now = leadership;
        return now == null
                ? store.current().time()
                : now.stateMillis + (nanoTime.getAsLong() - now.sinceNanos) / 1_000_000;
    }
}
