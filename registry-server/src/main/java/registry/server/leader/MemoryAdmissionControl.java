package registry.server.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.TableSpec;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.RestoreTable;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * A proposer that rejects commands that would exhaust the heap of a server. It runs on the leader.
 * Each table declares its policy as a {@link MemoryAccounting}. There are two thresholds, and each
 * has an allowance, which is a budget in bytes for further growth:
 *
 * <ol>
 *   <li>Once the smallest heap in the cluster is five eighths full, application data (keys,
 *       sessions and prepared queries) may grow only by the first allowance. This reserves the next
 *       eighth of the heap for the catalog.
 *   <li>Once any heap is three quarters full, new rows are rejected in the tables whose policy
 *       requires it. Updates to rows that are not application data may add only as many bytes as
 *       the second allowance permits.
 * </ol>
 *
 * <p>Check results, session renewals, deregistrations and deletes therefore keep working when the
 * heap is full. Above the first threshold, the leader does a dry run of each command to measure how
 * much the command would add.
 */
public final class MemoryAdmissionControl implements Proposer {

    /**
     * The maximum number of bytes that a command may add and still count as small. When memory is
     * low, small commands such as lock acquisitions may use the whole growth allowance (see the
     * class comment). Larger commands may use only half of the allowance.
     */
    private static final int SMALL_BYTES = 2 * MemoryAccounting.ROW_OVERHEAD_BYTES;

    private record Heap(String node, long max, boolean full) {}

    private final Proposer next;
    private final StateStore store;
    private final Consensus consensus;

    private final Map<TableDef<?>, MemoryAccounting<?>> accounting = new HashMap<>();
    private final HeapMonitor localHeap;

    @GuardedBy("this")
    private Heap smallest;

    @GuardedBy("this")
    private Map<String, ServerStatus.Heap> heaps = new HashMap<>();

    /** The net growth of application data, in bytes, since the heap became five eighths full. */
    @GuardedBy("this")
    private long applicationGrowthBytes;

    /**
     * The number of bytes that updates have added to existing rows while the heap was at least
     * three quarters full. Only tables with the {@link MemoryAccounting#untilFull} policy are
     * counted. The count is reset when the heap is no longer more than five eighths full.
     */
    @GuardedBy("this")
    private long updatedBytes;

    public MemoryAdmissionControl(
            Proposer next,
            StateStore store,
            Consensus consensus,
            HeapMonitor localHeap,
            List<TableSpec<?>> tables) {
        tables.forEach(spec -> accounting.put(spec.table(), spec.memory()));
        this.next = next;
        this.store = store;
        this.consensus = consensus;

        this.localHeap = localHeap;
        this.smallest = new Heap("", localHeap.max(), false);
    }

    /** Returns the state of the local heap, which a server reports to the leader. */
    public static ServerStatus.Heap report(HeapMonitor heap) {
        return new ServerStatus.Heap(heap.max(), heap.checkExceeds(heap.max() / 4 * 3));
    }

    @Override
    public <R> R propose(Op<R> op) {
        if (consensus.isReadyLeader()) {
            // Inspecting an archive takes seconds, so it must not hold the lock.
            long restoredBytes =
                    op instanceof RestoreOp.Commit restore
                            ? RestoreTable.heapBytes(store.current(), restore.restore())
                            : 0;
            checkAdmission(op, restoredBytes);
        }
        return next.propose(op);
    }

    @SuppressWarnings("ReferenceEquality")
    private synchronized void checkAdmission(Op<?> op, long restoredBytes) {
        if (heaps != consensus.heaps()) {
            heaps = consensus.heaps();
            smallest = smallest();
        }
        if (exceedsLimit(op, restoredBytes, smallest)) {
            throw ApiException.rejected(
                    "not enough heap memory on server \"%s\": delete data, or set %s on that "
                            + "server and restart it",
                    smallest.node, HeapMonitor.setting(2 * smallest.max));
        }
    }

    @GuardedBy("this")
    private boolean exceedsLimit(Op<?> op, long restoredBytes, Heap heap) {
        if (op instanceof RestoreOp.Commit) {
            // The restored rows must fit in addition to the current heap usage, because the old
            // state and the archive stay in memory until the restore is complete.
            return localHeap.checkExceeds(heap.max / 16 * 15 - restoredBytes);
        }
        if (!heap.full && !localHeap.checkExceeds(heap.max / 8 * 5)) {
            applicationGrowthBytes = 0;
            updatedBytes = 0;
            return false;
        }
        boolean full = heap.full || localHeap.checkExceeds(heap.max / 4 * 3);
        State before = store.current();
        var tx = new Tx(before, before.index() + 1, before.time());
        try {
            op.apply(tx);
        } catch (ApiException rejected) {
            return false;
        }
        State after = tx.after();
        long growth =
                tx.placed().stream().mapToLong(change -> applicationGrowth(before, change)).sum()
                        - tx.deletions().stream().mapToLong(this::applicationBytes).sum();
        if ((growth > 0
                        && applicationGrowthBytes + growth
                                > heap.max / (growth > SMALL_BYTES ? 32 : 16))
                || (full && addsLimitedRows(before, after))) {
            return true;
        }
        long updated = full ? growthOfOtherRows(before, tx) : 0;
        // While the heap is full, updates may add a total of 1/16 of the heap size. Large updates
        // may use only half of that amount, to leave room for small updates such as check results.
        if (updated > 0 && updatedBytes + updated > heap.max / (updated > SMALL_BYTES ? 32 : 16)) {
            return true;
        }
        updatedBytes += updated;
        applicationGrowthBytes += growth;
        return false;
    }

    /**
     * Returns the number of bytes that a command adds to the tables whose policy is {@link
     * MemoryAccounting#untilFull}.
     */
    private long growthOfOtherRows(State before, Tx tx) {
        return tx.placed().stream()
                .filter(change ->
                        accountingOf(change.table()).rejectsNewRowsWhenFull()
                                && accountingOf(change.table()).rowBytes() == null)
                .mapToLong(change ->
                        Json.write(change.row()).length
                                - Json.write(replaced(before, change)).length)
                .sum();
    }

    private static <R> @Nullable R replaced(State before, Tx.Change<R> change) {
        return before.get(change.table(), change.table().key().apply(change.row()));
    }

    private static int size(State state, TableDef<?> def) {
        return state.table(def).rows().size();
    }

    private boolean addsLimitedRows(State before, State after) {
        return accounting.keySet().stream()
                .anyMatch(table ->
                        accountingOf(table).rejectsNewRowsWhenFull()
                                && size(after, table) > size(before, table));
    }

    /**
     * Returns the estimated number of bytes that a written row adds to the application data. The
     * result is negative if the row replaces a larger one.
     */
    private <R> long applicationGrowth(State before, Tx.Change<R> change) {
        R replaced = replaced(before, change);
        return applicationBytes(change)
                - (replaced == null
                        ? 0
                        : applicationBytes(new Tx.Change<>(change.table(), replaced)));
    }

    /**
     * Returns the estimated size of a row in bytes, or 0 if its table does not hold application
     * data.
     */
    private <R> long applicationBytes(Tx.Change<R> change) {
        ToLongFunction<R> rowBytes = accountingOf(change.table()).rowBytes();
        return rowBytes == null ? 0 : rowBytes.applyAsLong(change.row());
    }

    // The cast is safe because a TableSpec pairs each table with a policy for the same row type.
    @SuppressWarnings("unchecked")
    private <R> MemoryAccounting<R> accountingOf(TableDef<R> table) {
        return (MemoryAccounting<R>) Objects.requireNonNull(accounting.get(table), table.name());
    }

    /**
     * Returns the most constrained heap among the servers. This is the smallest of the full heaps,
     * or the smallest of all heaps if none is full.
     */
    @GuardedBy("this")
    // The suppression is safe because the stream is fully evaluated while the lock is held.
    @SuppressWarnings("GuardedBy")
    private Heap smallest() {
        return consensus.peers().stream()
                .map(this::heap)
                .min(Comparator.comparing((Heap heap) -> !heap.full).thenComparingLong(Heap::max))
                .orElseThrow(ApiException::noLeader);
    }

    /**
     * Returns a server's heap size and whether that heap is full, as reported by the server. If the
     * server has not reported yet, assumes that its heap is as large as the local heap and is not
     * full.
     */
    @GuardedBy("this")
    private Heap heap(Consensus.Peer server) {
        ServerStatus.Heap reported =
                heaps.getOrDefault(server.id(), new ServerStatus.Heap(localHeap.max(), false));
        return new Heap(server.node(), reported.maxBytes(), reported.full());
    }
}
