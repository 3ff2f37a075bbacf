package registry.server.fsm;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.common.os.HeapMonitor;
import registry.common.os.HeapMonitor.Measurement;
import registry.server.feature.ApplicationData;
import registry.server.feature.TableSpec;
import registry.server.snapshot.RestoreChunk;
import registry.server.snapshot.RestoreTable;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * Produces the {@link ServerStatus.Heap} that this server reports to the leader. A report pairs a measurement of the
 * live data with the estimated size of the state at that time. The leader adds the growth of the state since then, so a
 * report stays usable while it is late or its server is down.
 *
 * <ol>
 *   <li>While the estimate is below half of the heap, nothing is measured.
 *   <li>Above that, the heap is measured again whenever the state has changed by 1/32 of the heap, and occasionally in
 *       between, because requests hold memory too.
 *   <li>While the state is being replaced, the heap holds rows that are not part of the state, so the last report is
 *       kept.
 * </ol>
 *
 * <p>Only the state machine thread may call the methods whose names start with {@code on}.
 */
final class HeapReporter {
    /** The live data of a server that has an empty state. */
    private static final long BASELINE_BYTES = 16 << 20;

    private static final long KEY_OVERHEAD_BYTES = 200;
    private static final long ROW_OVERHEAD_BYTES = 800;

    /** The time between measurements that are not urgent, as a multiple of the last pause. */
    private static final int RELAXED_PAUSE_FACTOR = 10 * HeapMonitor.PAUSE_FACTOR;

    /** The tables whose rows are small or bounded, and therefore not worth encoding. */
    private static final Set<TableDef<?>> EXEMPT_TABLES = Features.tables().stream()
            .filter(spec -> !spec.memory().rejectsNewRowsWhenFull())
            .filter(spec -> spec.memory().rowBytes() == null)
            .<TableDef<?>>map(TableSpec::table)
            .collect(Collectors.toUnmodifiableSet());

    private static final ApplicationData APPLICATION_DATA = new ApplicationData(Features.tables());

    private final HeapMonitor heap;
    private final ServerStatus.Heap unmeasured;

    private volatile long stateBytes;
    private volatile long applicationBytes;
    private volatile boolean isReplacing;

    @GuardedBy("this")
    private ServerStatus.Heap report;

    @GuardedBy("this")
    private @Nullable Measurement reported;

    @GuardedBy("this")
    private @Nullable Measurement lastSeen;

    @GuardedBy("this")
    private long previousStateBytes;

    HeapReporter(HeapMonitor heap) {
        this.heap = heap;
        this.unmeasured = new ServerStatus.Heap(heap.max(), Math.min(BASELINE_BYTES, heap.max() / 4), 0);
        this.report = unmeasured;
    }

    /** Returns the estimated size of the state, which is the same on all servers. */
    long stateBytes() {
        return stateBytes;
    }

    /** Returns the estimated size of the keys, sessions and prepared queries. */
    long applicationBytes() {
        return applicationBytes;
    }

    /** Returns the current report. May run a full garbage collection. */
    synchronized ServerStatus.Heap report() {
        if (isReplacing) {
            return report;
        }
        long max = heap.max();
        long state = stateBytes;
        Measurement earlier = heap.lastMeasurement();
        // Detects the memory that the estimate misses.
        heap.checkExceeds((long) (max * HeapMonitor.FULL_FRACTION));
        Measurement latest = heap.lastMeasurement();
        // Another thread may have measured at any time since the last call. The size of the state
        // at that time is known only if it has hardly changed.
        boolean isStateKnown = !Objects.equals(latest, earlier) || Math.abs(state - previousStateBytes) <= max / 64;
        if (latest != null && !latest.equals(lastSeen) && isStateKnown) {
            use(latest, state);
        }
        lastSeen = latest;
        previousStateBytes = state;

        long used = report.usedBytes(state);
        boolean hasChanged = Math.abs(state - report.stateBytes()) > max / 32;
        if (hasChanged && Math.max(used, unmeasured.usedBytes(state)) <= max / 2) {
            discardMeasurement();
        } else if (hasChanged || used > max / 2) {
            boolean isUrgent = hasChanged || used > max * HeapMonitor.LOW_FRACTION;
            int factor = isUrgent ? HeapMonitor.PAUSE_FACTOR : RELAXED_PAUSE_FACTOR;
            if (heap.isOutdated(reported, factor)) {
                use(heap.collect(), state);
            }
        }
        return report;
    }

    @GuardedBy("this")
    private void use(Measurement measurement, long state) {
        reported = measurement;
        lastSeen = measurement;
        report = new ServerStatus.Heap(heap.max(), measurement.live(), state);
    }

    @GuardedBy("this")
    private void discardMeasurement() {
        heap.discardMeasurement();
        reported = null;
        report = unmeasured;
    }

    // Only the state machine thread writes the sizes.
    @SuppressWarnings("NonAtomicVolatileUpdate")
    void onCommit(Tx tx) {
        if (tx.isReplaced()) {
            onReplaced(tx);
        } else {
            stateBytes += bytes(tx.placed()) - bytes(tx.overwritten()) - bytes(tx.deletions());
            applicationBytes += APPLICATION_DATA.growthBytes(tx);
            if (hasStagedArchive(tx)) {
                isReplacing = true;
            } else if (isReplacing) {
                onReplaced(tx); // The restore was abandoned, and its archive is garbage now.
            }
        }
    }

    void onLoadStarted() {
        isReplacing = true;
    }

    void onReplaced(StateView state) {
        long total = 0;
        for (TableDef<?> table : Fsm.TABLES) {
            for (Object row : state.table(table).rows().values()) {
                total += bytes(table, row);
            }
        }
        applicationBytes = APPLICATION_DATA.totalBytes(state);
        synchronized (this) {
            discardMeasurement();
            stateBytes = total;
            previousStateBytes = total;
            isReplacing = hasStagedArchive(state);
        }
    }

    private static boolean hasStagedArchive(StateView state) {
        return !state.table(RestoreTable.PARTS).rows().isEmpty();
    }

    private static long bytes(List<Tx.Change<?>> changes) {
        long total = 0;
        for (Tx.Change<?> change : changes) {
            total += bytes(change.table(), change.row());
        }
        return total;
    }

    private static long bytes(TableDef<?> table, Object row) {
        return switch (row) {
            case KvPair pair -> {
                byte[] value = pair.value();
                yield KEY_OVERHEAD_BYTES + pair.key().length() + (value == null ? 0 : value.length);
            }
            case RestoreChunk chunk -> chunk.bytes().length;
            default -> EXEMPT_TABLES.contains(table) ? KEY_OVERHEAD_BYTES : ROW_OVERHEAD_BYTES + Json.write(row).length;
        };
    }
}
