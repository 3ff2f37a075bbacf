package registry.server.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.server.feature.ApplicationData;
import registry.server.feature.HeapAdmission;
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
 * A proposer that rejects commands that would exhaust the heap of a server. It runs on the leader. Each table declares
 * its policy as a {@link MemoryAccounting}. There are two thresholds, and each has an allowance, which is a budget in
 * bytes for further growth:
 *
 * <ol>
 *   <li>Once any heap in the cluster is five eighths full, application data (keys, sessions and prepared queries) may
 *       grow only by the first allowance. This reserves the next eighth of the heap for the catalog.
 *   <li>Once any heap is three quarters full, new rows are rejected in the tables whose policy requires it. Updates to
 *       rows that are not application data may add only as many bytes as the second allowance permits.
 * </ol>
 *
 * <p>Check results, deregistrations and deletes therefore keep working when the heap is full. Above the first
 * threshold, the leader does a dry run of each command to measure how much the command would add.
 *
 * <p>The usage of another server comes from that server's {@linkplain ServerStatus.Heap report}, because the leader's
 * own heap may be much larger and hold any amount of garbage.
 */
public final class MemoryAdmissionControl implements Proposer, HeapAdmission {

    /**
     * The maximum number of bytes that a command may add and still count as small. When memory is low, small commands
     * such as lock acquisitions may use the whole growth allowance (see the class comment). Larger commands may use
     * only half of the allowance.
     */
    private static final int SMALL_BYTES = 2 * MemoryAccounting.ROW_OVERHEAD_BYTES;

    private enum Level {
        NORMAL,
        /** More than five eighths of the heap are in use. */
        LOW,
        /** More than three quarters of the heap are in use. */
        FULL;

        static Level of(Usage heap) {
            if (heap.usedBytes() > FULL.thresholdBytes(heap.maxBytes())) {
                return FULL;
            }
            return heap.usedBytes() > LOW.thresholdBytes(heap.maxBytes()) ? LOW : NORMAL;
        }

        /** Returns the usage above which a heap has this level. */
        long thresholdBytes(long maxBytes) {
            return switch (this) {
                case NORMAL -> 0;
                case LOW -> (long) (maxBytes * HeapMonitor.LOW_FRACTION);
                case FULL -> (long) (maxBytes * HeapMonitor.FULL_FRACTION);
            };
        }
    }

    /** The size of the application data from which this leader measures the first allowance during one term. */
    private record Baseline(long term, long bytes) {}

    /** Orders heaps by how much they restrict writes, the most restrictive first. */
    private static final Comparator<Usage> MOST_RESTRICTIVE =
            Comparator.comparing(Level::of).reversed().thenComparingLong(Usage::maxBytes);

    private final Proposer next;
    private final StateStore store;
    private final Consensus consensus;

    private final Map<TableDef<?>, MemoryAccounting<?>> accounting = new HashMap<>();
    private final HeapMonitor localHeap;
    private final String localId;
    private final LongSupplier stateBytes;
    private final LongSupplier applicationBytes;
    private final ApplicationData applicationData;

    /** The Raft peers at the time when {@code heaps} last changed. */
    @GuardedBy("this")
    private List<Consensus.Peer> peers = List.of();

    @GuardedBy("this")
    private Map<String, ServerStatus.Heap> heaps = new HashMap<>();

    /** The start of the first allowance, or null while no heap is five eighths full. */
    @GuardedBy("this")
    private @Nullable Baseline baseline;

    /** The spent part of the first allowance, as of the last admitted command. */
    @GuardedBy("this")
    private long lastSpentBytes;

    /** The number of bytes that the admitted commands in progress add to the application data. */
    private final AtomicLong pendingBytes = new AtomicLong();

    /**
     * The number of bytes that updates have added to existing rows while the heap was at least three quarters full.
     * Only tables with the {@link MemoryAccounting#untilFull} policy are counted. The count is reset when the heap is
     * no longer more than five eighths full.
     */
    @GuardedBy("this")
    private long updatedBytes;

    /** The growth of the last command that the first allowance rejected, or 0. */
    @GuardedBy("this")
    private long rejectedGrowthBytes;

    /**
     * Creates the proposer.
     *
     * @param localId the node ID of this server
     * @param stateBytes supplies the estimated size of the current state
     * @param applicationBytes supplies the estimated size of its {@link ApplicationData}
     */
    public MemoryAdmissionControl(
            Proposer next,
            StateStore store,
            Consensus consensus,
            String localId,
            HeapMonitor localHeap,
            LongSupplier stateBytes,
            LongSupplier applicationBytes,
            List<TableSpec<?>> tables) {
        tables.forEach(spec -> accounting.put(spec.table(), spec.memory()));
        this.next = next;
        this.store = store;
        this.consensus = consensus;
        this.localId = localId;
        this.localHeap = localHeap;
        this.stateBytes = stateBytes;
        this.applicationBytes = applicationBytes;
        this.applicationData = new ApplicationData(tables);
    }

    @Override
    public <R> R propose(Op<R> op) {
        if (!consensus.isReadyLeader()) {
            return next.propose(op);
        }
        if (op instanceof RestoreOp.Commit restore) {
            checkRestore(RestoreTable.heapBytes(store.current(), restore.restore()));
            R result = next.propose(op);
            renewAllowances();
            return result;
        }
        long growth = admit(op, measureLocalHeap());
        try {
            return next.propose(op);
        } finally {
            pendingBytes.addAndGet(-growth);
        }
    }

    private synchronized void renewAllowances() {
        baseline = null;
        lastSpentBytes = 0;
        updatedBytes = 0;
        rejectedGrowthBytes = 0;
    }

    /** Returns a lower bound of the local live data that is exact enough for {@link Level#of}. */
    private long measureLocalHeap() {
        long low = Level.LOW.thresholdBytes(localHeap.max());
        long full = Level.FULL.thresholdBytes(localHeap.max());
        if (!localHeap.checkExceeds(low)) {
            return 0;
        }
        return (localHeap.checkExceeds(full) ? full : low) + 1;
    }

    @Override
    public void checkRestore(long restoreBytes) {
        long extraBytes = restoreBytes + RestoreTable.paddingBytes(store.current());
        List<Usage> servers = usages(0);
        long smallest = servers.stream().mapToLong(Usage::maxBytes).min().orElse(localHeap.max());
        // A server whose heap is less than half full reports only an estimate. Running out of
        // memory would cost the quorum, so the leader's live data counts as a lower bound.
        long measured = fitsRestore(localHeap.used() + extraBytes, smallest)
                ? 0
                : localHeap.collect().live();
        for (Usage heap : servers.stream()
                .sorted(Comparator.comparingLong(Usage::maxBytes))
                .toList()) {
            long neededBytes = Math.max(heap.usedBytes(), measured) + extraBytes;
            if (!fitsRestore(neededBytes, heap.maxBytes())) {
                throw ApiException.rejected(
                        "not enough heap memory on server \"%s\" to hold the current state, the "
                                + "snapshot and the restored state: delete data, or set %s on that "
                                + "server and restart it",
                        heap.node(), HeapMonitor.settingWithCapacity(neededBytes / 7 * 8));
            }
        }
    }

    private static boolean fitsRestore(long neededBytes, long maxBytes) {
        return neededBytes <= maxBytes / 16 * 15;
    }

    @Override
    public synchronized Pressure pressure() {
        List<Usage> servers = usages(0).stream()
                .filter(heap -> heap.usedBytes() > heap.maxBytes() / 2)
                .sorted(MOST_RESTRICTIVE)
                .toList();
        if (servers.isEmpty()) {
            return new Pressure(servers, false);
        }
        Usage heap = servers.getFirst();
        return new Pressure(
                servers,
                switch (Level.of(heap)) {
                    case NORMAL -> false;
                    case LOW -> exceedsAllowance(spentBytes(), Math.max(rejectedGrowthBytes, SMALL_BYTES + 1), heap);
                    case FULL -> true;
                });
    }

    /**
     * Rejects a command that exceeds a limit. Otherwise returns the amount that it has added to {@link #pendingBytes}.
     */
    private synchronized long admit(Op<?> op, long localBytes) {
        Usage heap = usages(localBytes).stream().min(MOST_RESTRICTIVE).orElse(null);
        if (heap == null || Level.of(heap) == Level.NORMAL) {
            renewAllowances();
            return 0;
        }
        if (baseline == null || baseline.term() != consensus.term()) {
            baseline = new Baseline(consensus.term(), applicationBytes.getAsLong() - spentBytes());
        }
        boolean full = Level.of(heap) == Level.FULL;
        State before = store.current();
        var tx = new Tx(before, before.index() + 1, before.time());
        try {
            op.apply(tx);
        } catch (ApiException rejected) {
            return 0;
        }
        long growth = Math.max(0, applicationData.growthBytes(tx));
        long spent = spentBytes();
        if (exceedsAllowance(spent, growth, heap)) {
            rejectedGrowthBytes = growth;
            throw notEnoughMemory(heap);
        }
        long updated = full ? growthOfOtherRows(before, tx) : 0;
        if ((full && addsLimitedRows(before, tx.after())) || exceedsAllowance(updatedBytes, updated, heap)) {
            throw notEnoughMemory(heap);
        }
        updatedBytes += updated;
        lastSpentBytes = spent + growth;
        pendingBytes.addAndGet(growth);
        return growth;
    }

    private static ApiException notEnoughMemory(Usage heap) {
        return ApiException.rejected(
                "not enough heap memory on server \"%s\": delete data, %s", heap.node(), HeapMonitor.ADVICE);
    }

    /**
     * Returns how much of the first allowance is spent. This is measured in the committed state, because a dry run
     * misses cascading deletes, and expirations bypass this proposer. Growth under other leaders does not count,
     * because the heaps may have had room at that time.
     */
    @GuardedBy("this")
    private long spentBytes() {
        if (baseline == null) {
            return 0;
        }
        long grown = pendingBytes.get() + applicationBytes.getAsLong() - baseline.bytes();
        return baseline.term() == consensus.term() ? grown : Math.min(grown, lastSpentBytes);
    }

    /** An allowance is a sixteenth of the heap, of which large commands may use only half. */
    private static boolean exceedsAllowance(long spentBytes, long growthBytes, Usage heap) {
        return growthBytes > 0 && spentBytes + growthBytes > heap.maxBytes() / (growthBytes > SMALL_BYTES ? 32 : 16);
    }

    /**
     * Returns the number of bytes that a command adds to the tables whose policy is {@link MemoryAccounting#untilFull}.
     */
    private long growthOfOtherRows(State before, Tx tx) {
        return tx.placed().stream()
                .filter(change -> accountingOf(change.table()).rejectsNewRowsWhenFull()
                        && accountingOf(change.table()).rowBytes() == null)
                .mapToLong(change -> Json.write(change.row()).length - Json.write(replaced(before, change)).length)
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
                        accountingOf(table).rejectsNewRowsWhenFull() && size(after, table) > size(before, table));
    }

    // The cast is safe because a TableSpec pairs each table with a policy for the same row type.
    @SuppressWarnings("unchecked")
    private <R> MemoryAccounting<R> accountingOf(TableDef<R> table) {
        return (MemoryAccounting<R>) Objects.requireNonNull(accounting.get(table), table.name());
    }

    /**
     * Returns the heaps of the Raft peers. A peer that has never reported its heap is omitted.
     *
     * @param localBytes a lower bound of this server's live data
     */
    @SuppressWarnings("ReferenceEquality")
    private synchronized List<Usage> usages(long localBytes) {
        if (heaps != consensus.heaps() || peers.isEmpty()) {
            heaps = consensus.heaps();
            peers = consensus.peers();
        }
        long state = stateBytes.getAsLong();
        List<Usage> usages = new ArrayList<>();
        for (Consensus.Peer peer : peers) {
            ServerStatus.Heap heap = heaps.get(peer.id());
            if (peer.id().equals(localId)) {
                long reported = heap == null ? 0 : heap.usedBytes(state);
                usages.add(new Usage(peer.node(), localHeap.max(), Math.max(reported, localBytes)));
            } else if (heap != null) {
                usages.add(new Usage(peer.node(), heap.maxBytes(), heap.usedBytes(state)));
            }
        }
        return usages;
    }
}
