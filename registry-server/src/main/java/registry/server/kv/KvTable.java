package registry.server.kv;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import registry.api.KvPair;
import registry.server.rpc.ResponseCache;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.StateView;
import registry.server.state.TableDef;

/** The tables of KV pairs, tombstones and lock-delays, and their lookups. */
@Deterministic
public final class KvTable {
    static final TableDef.SecondaryIndex<KvPair> BY_SESSION = new TableDef.SecondaryIndex<>(KvPair::session);

    public static final TableDef<KvPair> PAIRS = TableDef.of("kvs", KvPair.class, KvPair::key, List.of(BY_SESSION))
            .orderedBy(Keys.BYTES)
            .restoredBy(KvTable::restorePair, "kvs");

    public static final TableDef<Tombstone> TOMBSTONES = TableDef.of(
                    "tombstones", Tombstone.class, Tombstone::key, List.of())
            .restoredBy(
                    (tombstone, current, offset) -> new Tombstone(
                            tombstone.key(),
                            offset.renumber().applyAsLong(tombstone.index()),
                            tombstone.time() + offset.timeShift()),
                    "tombstones",
                    ResponseCache.FORGOTTEN);

    private static final String PENDING = "pending";

    private static final TableDef.SecondaryIndex<LockDelay> BY_PHASE =
            new TableDef.SecondaryIndex<>(delay -> delay.isPending() ? PENDING : null);

    public static final TableDef<LockDelay> DELAYS = TableDef.of(
                    "lock-delays", LockDelay.class, LockDelay::key, List.of(BY_PHASE))
            .restoredBy(KvTable::restoreDelay);

    private KvTable() {}

    /**
     * Returns the indexes of all keys and tombstones. A restore keeps their order, because clients compare them to find
     * the key or prefix that changed last.
     */
    public static LongStream modifyIndexes(StateView state) {
        return LongStream.concat(
                state.table(PAIRS).rows().values().stream().mapToLong(KvPair::modifyIndex),
                state.table(TOMBSTONES).rows().values().stream().mapToLong(Tombstone::index));
    }

    /** Merges a restored lock-delay with the existing one, so that neither is shortened. */
    private static LockDelay restoreDelay(
            LockDelay restored, @Nullable LockDelay existing, TableDef.RestoreOffset offset) {
        LockDelay other = existing == null ? restored : existing;
        return new LockDelay(
                restored.key(),
                Math.max(restored.until() + offset.timeShift(), existing == null ? 0 : existing.until()),
                Math.max(restored.durationMillis(), other.durationMillis()),
                restored.isPending() || other.isPending() ? offset.index() : 0);
    }

    /**
     * Adjusts a restored pair so that its lock index never decreases. If the restored pair is locked, the restore
     * counts as a new acquisition, so the lock index must increase. No increase is needed if the current pair already
     * has the same session and lock index.
     */
    private static KvPair restorePair(KvPair pair, @Nullable KvPair current, TableDef.RestoreOffset offset) {
        long lockIndex = pair.lockIndex();
        if (current != null && current.lockIndex() >= lockIndex) {
            boolean reacquired = pair.session() != null
                    && !(pair.session().equals(current.session()) && current.lockIndex() == lockIndex);
            lockIndex = current.lockIndex() + (reacquired ? 1 : 0);
        }
        return new KvPair(
                lockIndex,
                pair.key(),
                pair.flags(),
                pair.value(),
                pair.session(),
                pair.createIndex(),
                offset.renumber().applyAsLong(pair.modifyIndex()));
    }

    static String watchKey(String key) {
        return watchTree(key) + Keys.END;
    }

    public static String watchTree(String prefix) {
        return "kv/" + prefix;
    }

    public static @Nullable KvPair get(StateView state, String key) {
        return state.get(PAIRS, key);
    }

    public static Collection<KvPair> list(StateView state, String prefix) {
        return state.table(PAIRS).viewBelow(prefix);
    }

    /** Returns the locked pairs with the prefix, sorted by key. */
    static List<KvPair> locked(StateView state, String prefix) {
        return state.table(PAIRS).groups(BY_SESSION).values().stream()
                .flatMap(held -> held.values().stream())
                .filter(pair -> pair.key().startsWith(prefix))
                .sorted(Comparator.comparing(KvPair::key, Keys.BYTES))
                .toList();
    }

    /** Returns the key's ModifyIndex, or the index of the whole store if the key does not exist. */
    static long keyIndex(StateView state, String key) {
        KvPair pair = get(state, key);
        return pair == null ? storeIndex(state) : pair.modifyIndex();
    }

    /**
     * Returns the index that a query for the prefix reports. This is the index of the last write or deletion under the
     * prefix, so it can decrease when a tombstone expires. If the prefix matches no key, the tombstones above it count
     * too, because a deleted tree leaves only one. If the prefix is empty or has neither keys nor tombstones, returns
     * the index of the whole store.
     */
    static long treeIndex(StateView state, String prefix) {
        long last = prefix.isEmpty() ? 0 : lastChange(state, prefix);
        return last == 0 ? storeIndex(state) : last;
    }

    /** Returns whether a prefix has neither keys nor tombstones. */
    static boolean isMissing(StateView state, String prefix) {
        // Unlike isEmpty, the iterator stops at the first key that the caller may read.
        return !list(state, prefix).iterator().hasNext() && lastChange(state, prefix) == 0;
    }

    private static long lastChange(StateView state, String prefix) {
        long last = state.table(PAIRS).largest(prefix, KvPair::modifyIndex);
        if (last == 0) {
            for (Tombstone tombstone : state.table(TOMBSTONES).above(prefix)) {
                last = Math.max(last, tombstone.index());
            }
        }
        for (Tombstone tombstone : state.table(TOMBSTONES).below(prefix)) {
            last = Math.max(last, tombstone.index());
        }
        return last;
    }

    /** Returns the index of the last change to any key. */
    public static long storeIndex(StateView state) {
        return Math.max(state.index(PAIRS.name()), state.index(TOMBSTONES.name()));
    }

    /**
     * Returns whether any tombstone or lock-delay has expired by {@code time}. A tombstone expires when it is
     * {@code ttlMillis} old. A lock-delay counts as expired once its {@link LockDelay#until} time is reached, even if
     * the delay has not been started yet.
     */
    public static boolean hasExpired(StateView state, long time, long ttlMillis) {
        return state.table(TOMBSTONES).rows().values().stream()
                        .anyMatch(tombstone -> tombstone.time() + ttlMillis <= time)
                || state.table(DELAYS).rows().values().stream().anyMatch(delay -> delay.until() <= time);
    }

    /** Returns whether any lock-delay has yet to be started by {@link KvOp.StartLockDelays}. */
    public static boolean hasPendingDelays(StateView state) {
        return !pendingDelays(state).isEmpty();
    }

    static Collection<LockDelay> pendingDelays(StateView state) {
        return state.table(DELAYS).group(BY_PHASE, PENDING).values();
    }

    public static boolean isDelayed(StateView state, String key) {
        LockDelay delay = state.get(DELAYS, key);
        KvPair pair = get(state, key);
        return delay != null && !delay.isOver(state.time()) && (pair == null || pair.session() == null);
    }
}
