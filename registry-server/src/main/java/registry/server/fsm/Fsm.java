package registry.server.fsm;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.json.UnknownFieldException;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.common.task.Clock;
import registry.server.dedup.DedupOp;
import registry.server.feature.TableSpec;
import registry.server.health.HistoryRetention;
import registry.server.kv.KvOp;
import registry.server.kv.KvTable;
import registry.server.raft.StateMachine;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.FeatureLevelException;
import registry.server.state.FeatureLevels;
import registry.server.state.Op;
import registry.server.state.Schema;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.StateStore;
import registry.server.state.TableDef;
import registry.server.state.Tx;
import registry.server.state.UndeclaredFeatureLevelException;

/**
 * The Raft state machine. It applies commands in log order and uses neither a clock nor random numbers to do so. Every
 * server therefore reaches the same state. If a command has an unknown type or field, the state machine stops the
 * server instead of skipping the unknown data.
 *
 * <p>On the leader, this class also provides the timestamp for new commands. The timestamp is the cluster time at the
 * start of the term, plus the time that has elapsed since then on the monotonic clock.
 */
public final class Fsm implements StateMachine {
    private static final Logger log = LoggerFactory.getLogger(Fsm.class);

    /** The tables of all features. */
    public static final List<TableDef<?>> TABLES =
            Features.tables().stream().<TableDef<?>>map(TableSpec::table).toList();

    private static final Schema SCHEMA = new Schema(TABLES, Features.SUPPORTED_LEVEL);

    private record Leadership(long term, long stateMillis, long sinceNanos) {
        long timeAt(long nanos) {
            return stateMillis + (nanos - sinceNanos) / 1_000_000;
        }
    }

    private record Applied(long index, long time) {}

    private final StateStore store;
    private final StateCodec codec = new StateCodec(TABLES);
    private final HeapMonitor heap;
    private final HeapReporter heapReporter;
    private final Clock clock;
    private final Runnable roleChanged;
    private final Runnable stateReplaced;
    private final Consumer<String> halt;

    private volatile @Nullable Leadership leadership;

    /** The current or most recent leadership, which resumes after a failed transfer. */
    private volatile @Nullable Leadership lastLeadership;

    /**
     * The index of the last applied command, together with the cluster time at which its changes became visible to
     * readers. The value is valid only while this server is the leader.
     */
    private volatile @Nullable Applied lastApplied;

    /**
     * Creates a state machine.
     *
     * @param roleChanged called when this server gains or loses leadership; must not block
     * @param stateReplaced called before a snapshot replaces the state
     * @param halt stops the process immediately with a message
     */
    public Fsm(
            StateStore store,
            Clock clock,
            Runnable roleChanged,
            Runnable stateReplaced,
            Consumer<String> halt,
            HeapMonitor heap) {
        this.heap = heap;
        this.heapReporter = new HeapReporter(heap);
        this.store = store;
        this.clock = clock;
        this.roleChanged = roleChanged;
        this.stateReplaced = stateReplaced;
        this.halt = halt;
    }

    @Override
    public Object apply(long index, byte[] command) {
        Optional<String> unreadable = CommandCodec.unreadable(command);
        if (unreadable.isPresent()) {
            throw haltAtUnreadable(index, unreadable.get());
        }
        checkHeapLimit();
        State before = store.current();
        var tx = new Tx(
                before,
                before.base() + index,
                CommandCodec.time(command),
                CommandCodec.wallClock(command),
                SCHEMA,
                CascadingDeletes::apply);
        Object result;
        try {
            result = applyCommand(tx, command);
        } catch (UnknownFieldException e) {
            throw haltAtUnreadable(index, String.valueOf(e.getMessage()));
        } catch (UndeclaredFeatureLevelException e) {
            throw halt("command " + index + " cannot be applied because of a bug: " + e.getMessage());
        }
        if (tx.featureLevel() > Features.SUPPORTED_LEVEL) {
            throw haltAsTooOld(tx.featureLevel());
        }

        store.commit(tx);
        heapReporter.onCommit(tx);
        if (log.isDebugEnabled()) {
            logSessionTransitions(before, tx, command);
        }
        Leadership last = lastLeadership;
        if (last != null) {
            lastApplied = new Applied(tx.index(), last.timeAt(clock.nanos()));
        }
        return result;
    }

    @Override
    public void onBatchApplied() {
        store.wake();
    }

    /**
     * Applies an imported command outside the Raft log.
     *
     * @param time the {@link State#time} of the command in milliseconds
     * @return the new state, or {@code before} if the command is rejected
     */
    public static State after(State before, long index, long time, Op<?> op) {
        // Allow every supported feature level here. The level that the imported state requires is
        // computed from its rows at the end of the import.
        var tx = new Tx(
                before.withFeatureLevel(Features.SUPPORTED_LEVEL), index, time, null, SCHEMA, CascadingDeletes::apply);
        try {
            op.apply(tx);
            tx.applyCascades();
            return tx.after();
        } catch (ApiException rejected) {
            return before;
        }
    }

    private Object applyCommand(Tx tx, byte[] command) {
        try {
            Object result = CommandCodec.op(command).apply(tx);
            tx.applyCascades();
            HistoryRetention.apply(tx);
            return result;
        } catch (ApiException rejection) {
            tx.undo();
            return rejection;
        } catch (UnknownFieldException | UndeclaredFeatureLevelException e) {
            // A server that runs another version may apply this command successfully. Rejecting it
            // here would make the states diverge, so rethrow the exception to stop this server.
            throw e;
        } catch (RuntimeException e) {
            tx.undo();
            // An unexpected exception indicates a bug. Every server throws the same exception and
            // rolls back the command, so the replicas stay consistent.
            log.error("failed to apply command: index={}", tx.index(), e);
            return new ApiException(ApiException.Kind.INTERNAL, e.toString(), e);
        }
    }

    /**
     * Stops the server at a command that it cannot read. Skipping the command would make this server's state diverge
     * from that of the other servers.
     */
    private IllegalStateException haltAtUnreadable(long index, String reason) {
        return halt("command " + index + " cannot be read: " + reason);
    }

    private IllegalStateException haltAsTooOld(int requiredLevel) {
        return halt(FeatureLevels.tooOldMessage(requiredLevel, Features.SUPPORTED_LEVEL));
    }

    /** Logs the session changes of a committed command. Does not affect the state. */
    private static void logSessionTransitions(State before, Tx tx, byte[] command) {
        for (Tx.Change<?> change : tx.placed()) {
            if (change.row() instanceof SessionRow row
                    && before.get(SessionTable.SESSIONS, row.session().id()) == null) {
                logSessionTransition("created", row, tx, command);
            }
        }
        for (Tx.Change<?> change : tx.deletions()) {
            if (change.row() instanceof SessionRow row) {
                logSessionTransition("invalidated", row, tx, command);
            }
        }
    }

    private static void logSessionTransition(String transition, SessionRow row, Tx tx, byte[] command) {
        Op<?> logged = CommandCodec.op(command);
        Op<?> op = logged instanceof GuardedOp guarded ? guarded.op() : logged;
        Op<?> cause = op instanceof DedupOp<?> dedup ? dedup.op() : op;
        log.debug(
                "session {}: session={} node={} command={} index={}",
                transition,
                row.session().id(),
                row.session().node(),
                cause.getClass().getSimpleName(),
                tx.index());
    }

    private IllegalStateException halt(String message) {
        halt.accept(message);
        return new IllegalStateException(message);
    }

    @Override
    public int supportedFeatureLevel() {
        return Features.SUPPORTED_LEVEL;
    }

    @Override
    public int requiredFeatureLevel() {
        return store.current().featureLevel();
    }

    @Override
    public ServerStatus.Heap reportHeap() {
        return heapReporter.report();
    }

    /** Returns the estimated size of the state; see {@link ServerStatus.Heap#usedBytes}. */
    public long stateBytes() {
        return heapReporter.stateBytes();
    }

    /** Returns the estimated size of the keys, sessions and prepared queries. */
    public long applicationBytes() {
        return heapReporter.applicationBytes();
    }

    @Override
    public Snapshot snapshot() {
        State state = store.current();
        return out -> codec.write(state, out);
    }

    /**
     * Throws {@code OutOfMemoryError} if the heap is more than 15/16 full. Failing before the JVM actually runs out of
     * memory ensures that the operator gets advice on the heap size.
     */
    private void checkHeapLimit() {
        if (heap.checkExceeds(heap.max() / 16 * 15)) {
            throw new OutOfMemoryError("the replicated state does not fit in the heap");
        }
    }

    @Override
    public void load(InputStream in) throws IOException {
        // The state may belong to another cluster, whose terms are unrelated.
        lastLeadership = null;
        heapReporter.onLoadStarted();
        if (heap.checkExceeds(heap.max() / 16 * 7)) {
            // The heap may not have room for both the old and the new state, so discard the old one
            // first. No queries are served while the state is empty.
            stateReplaced.run();
            store.discard();
        }
        var watched = new BufferedInputStream(in, 1 << 16) {
            @Override
            public synchronized int read(byte[] buffer, int from, int length) throws IOException {
                checkHeapLimit();
                return super.read(buffer, from, length);
            }
        };
        State state;
        try {
            state = codec.read(watched, Features.SUPPORTED_LEVEL);
        } catch (FeatureLevelException e) {
            throw haltAsTooOld(e.requiredLevel());
        }
        stateReplaced.run();
        store.replace(state);
        heapReporter.onReplaced(state);
    }

    @Override
    public void onLeadershipAcquired(long term) {
        Leadership last = lastLeadership;
        if (last == null || last.term != term) {
            State state = store.current();
            lastLeadership = new Leadership(term, state.time(), clock.nanos());
            lastApplied = new Applied(state.index(), state.time());
        }
        leadership = lastLeadership;
        roleChanged.run();
    }

    @Override
    public void onLeadershipLost() {
        leadership = null;
        roleChanged.run();
    }

    /**
     * Returns the command that starts the pending lock-delays, or empty if there are none or this server is not the
     * leader.
     */
    Optional<Op<?>> startLockDelays() {
        Applied applied = leadership == null ? null : lastApplied;
        return applied != null && KvTable.hasPendingDelays(store.current())
                ? Optional.of(new KvOp.StartLockDelays(applied.index(), applied.time()))
                : Optional.empty();
    }

    /** Returns the term in which this server is the leader, or 0 if it is not the leader. */
    public long leadingTerm() {
        Leadership current = leadership;
        return current == null ? 0 : current.term;
    }

    /** Returns the {@linkplain State#time cluster time} to assign to a new command, in milliseconds. */
    public long time() {
        Leadership current = leadership;
        return current == null ? store.current().time() : current.timeAt(clock.nanos());
    }
}
