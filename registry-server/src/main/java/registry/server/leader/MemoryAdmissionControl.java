package registry.server.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.common.os.HeapMonitor;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryTable;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.session.SessionRow;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.RestoreTable;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * Refuses, on the leader, what makes the state grow while three quarters of the heap of a voter are
 * in use. All else passes: results of checks, renewals, deregistrations, deletes. Keys may not grow
 * from five eighths on: the eighth between is for registrations.
 */
public final class MemoryAdmissionControl implements Proposer {
    /**
     * What a server reports to the others: the largest size of its heap in MB; {@link #FULL}
     * follows while it has no room for more data.
     */
    public static final String FACT = "heap";

    private static final String FULL = " full";

    private static final int ROW_BYTES = 500;

    /** An application that takes over from another writes less. */
    private static final int SMALL_BYTES = 2 * ROW_BYTES;

    /** These get no new rows. */
    private static final List<TableDef<?>> ROWS =
            List.of(
                    CatalogTable.NODES,
                    CatalogTable.INSTANCES,
                    CatalogTable.CHECKS,
                    KvTable.PAIRS,
                    QueryTable.QUERIES,
                    AclTables.TOKENS,
                    AclTables.POLICIES,
                    AclTables.ROLES,
                    RestoreTable.PARTS);

    private record Heap(String node, long max, boolean full) {}

    private final Proposer log;
    private final StateStore store;
    private final Consensus consensus;

    private final HeapMonitor own;

    @GuardedBy("this")
    private Heap smallest;

    @GuardedBy("this")
    private Map<String, Map<String, String>> reportedFacts = new HashMap<>();

    /**
     * Bytes by which keys and sessions have grown since there is no room for them. Applications
     * take over from each other with these, so that they may grow a little.
     */
    @GuardedBy("this")
    private long grown;

    /** Bytes by which existing rows of other tables have grown while the heap was full. */
    @GuardedBy("this")
    private long updatedBytes;

    public MemoryAdmissionControl(
            Proposer log, StateStore store, Consensus consensus, HeapMonitor own) {
        this.log = log;
        this.store = store;
        this.consensus = consensus;

        this.own = own;
        this.smallest = new Heap("", own.max(), false);
    }

    public static String fact(HeapMonitor heap) {
        boolean isFull = heap.percent() >= 25 && heap.checkExceeds(heap.max() / 4 * 3);
        return (heap.max() >> 20) + (isFull ? FULL : "");
    }

    @Override
    public Object propose(Op op) {
        if (consensus.isReadyLeader()) {
            refuseWithoutRoom(op);
        }
        return log.propose(op);
    }

    private synchronized void refuseWithoutRoom(Op op) {
        if (reportedFacts != consensus.reportedFacts()) {
            reportedFacts = consensus.reportedFacts();
            smallest = smallest();
        }
        if (isTooMuch(op, smallest)) {
            throw ApiException.refused(
                    "no room for more data in the heap of server \"%s\": delete some, or set %s there",
                    smallest.node, HeapMonitor.setting(2 * smallest.max));
        }
    }

    @GuardedBy("this")
    private boolean isTooMuch(Op op, Heap heap) {
        if (op instanceof RestoreOp.Commit restore) {
            // The old state and the archive stay until it is done.
            long needed = RestoreTable.heapBytes(store.current(), restore.restore());
            return own.checkExceeds(heap.max / 16 * 15 - needed);
        }
        if (!heap.full && !own.checkExceeds(heap.max / 8 * 5)) {
            grown = 0;
            updatedBytes = 0;
            return false;
        }
        boolean full = heap.full || own.checkExceeds(heap.max / 4 * 3);
        State before = store.current();
        var tx = new Tx(before, before.index() + 1, before.time());
        try {
            op.apply(tx);
        } catch (ApiException refused) {
            return false;
        }
        State after = tx.after();
        long more =
                tx.placed().stream().mapToLong(change -> longer(before, change)).sum()
                        - tx.deletions().stream().mapToLong(change -> length(change.row())).sum();
        if (more > 0 && grown + more > heap.max / (more > SMALL_BYTES ? 32 : 16)
                || full && ROWS.stream().anyMatch(def -> size(after, def) > size(before, def))) {
            return true;
        }
        long updated = full ? growthOfOtherRows(before, tx) : 0;
        // Large updates leave half of the allowance to check results.
        if (updated > 0 && updatedBytes + updated > heap.max / (updated > SMALL_BYTES ? 32 : 16)) {
            return true;
        }
        updatedBytes += updated;
        grown += more;
        return false;
    }

    /** Returns by how many bytes a command enlarges catalog, query and ACL rows. */
    private static long growthOfOtherRows(State before, Tx tx) {
        return tx.placed().stream()
                .filter(change -> change.table() != KvTable.PAIRS && ROWS.contains(change.table()))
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

    private static <R> long longer(State before, Tx.Change<R> change) {
        return length(change.row()) - length(replaced(before, change));
    }

    /** Roughly, in bytes; 0 for what is neither a key nor a session. */
    private static long length(@Nullable Object row) {
        return switch (row) {
            case KvPair pair ->
                    ROW_BYTES
                            + pair.key().length()
                            + (pair.value() == null ? 0 : pair.value().length);
            case SessionRow live -> Math.max(ROW_BYTES, Json.write(live).length);
            case null, default -> 0;
        };
    }

    /** The smallest heap of a server, or a full one. */
    @GuardedBy("this")
    @SuppressWarnings("GuardedBy") // The lambdas run before the lock is released.
    private Heap smallest() {
        return consensus.peers().stream()
                .map(this::heap)
                .min(Comparator.comparing((Heap heap) -> !heap.full).thenComparing(Heap::max))
                .orElseThrow(ApiException::noLeader);
    }

    /** A server that has not reported its heap yet is assumed to have the same as this one. */
    @GuardedBy("this")
    private Heap heap(Consensus.Peer server) {
        String fact = reportedFacts.getOrDefault(server.id(), Map.of()).getOrDefault(FACT, "");
        String megabytes = fact.replace(FULL, "");
        return new Heap(
                server.node(),
                megabytes.matches("\\d{1,9}") ? Long.parseLong(megabytes) << 20 : own.max(),
                fact.endsWith(FULL));
    }
}
