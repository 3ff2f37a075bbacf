package registry.server.kv;

import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.Session;
import registry.server.rpc.ResponseCache;
import registry.server.session.SessionTable;
import registry.server.state.Deterministic;
import registry.server.state.Tx;

/**
 * The executor of KV writes: set, check-and-set, delete, and lock acquisition and release. It also maintains
 * tombstones, lock-delays and indexes.
 */
@Deterministic
public record KvWriteExecutor(Tx tx) {
    private static final long MAX_LOCK_DELAY_MILLIS = 60_000;
    private static final long NANOS_PER_MILLI = 1_000_000;

    public boolean write(KvWrite write) {
        KvPair before = KvTable.get(tx, write.key());
        return switch (write.verb()) {
            case SET -> set(write, before);
            // Index 0 means that the key must be absent.
            case CAS -> write.index() == (before == null ? 0 : before.modifyIndex()) && set(write, before);
            case LOCK -> lock(write, before);
            case UNLOCK ->
                before != null
                        && before.session() != null
                        && before.session().equals(write.session())
                        && put(write, before, before.lockIndex(), null);
            case DELETE -> before == null || delete(before);
            case DELETE_CAS -> before == null || (before.modifyIndex() == write.index() && delete(before));
            case DELETE_TREE -> deleteTree(write.key());
        };
    }

    /**
     * Writes a value without changing the lock holder or the lock index. The lock index must not decrease while the key
     * exists.
     */
    private boolean set(KvWrite write, @Nullable KvPair before) {
        return before == null ? put(write, null, 0, null) : put(write, before, before.lockIndex(), before.session());
    }

    private boolean lock(KvWrite write, @Nullable KvPair before) {
        String session = write.session();
        if (session == null || !SessionTable.exists(tx, session)) {
            throw ApiException.rejected("invalid session \"" + session + "\"");
        }
        if (before != null && before.session() != null) {
            return before.session().equals(session) && put(write, before, before.lockIndex(), session);
        }
        if (KvTable.isDelayed(tx, write.key())) {
            return false;
        }
        tx.delete(KvTable.DELAYS, write.key());
        return put(write, before, before == null ? 1 : before.lockIndex() + 1, session);
    }

    private boolean put(KvWrite write, @Nullable KvPair before, long lockIndex, @Nullable String session) {
        byte[] value = write.value() == null || write.value().length == 0 ? null : write.value();
        if (before != null
                && before.flags() == write.flags()
                && before.lockIndex() == lockIndex
                && Objects.equals(before.session(), session)
                && Arrays.equals(before.value(), value)) {
            return true;
        }
        put(new KvPair(
                lockIndex,
                write.key(),
                write.flags(),
                value,
                session,
                before == null ? tx.index() : before.createIndex(),
                tx.index()));
        return true;
    }

    private void put(KvPair pair) {
        tx.put(KvTable.PAIRS, pair);
        tx.bumpIndex(KvTable.PAIRS.name());
        tx.wake(KvTable.watchKey(pair.key()));
    }

    private boolean delete(KvPair pair) {
        remove(pair);
        addTombstone(pair.key());
        return true;
    }

    /** Deletes all keys with the prefix. If there were any, leaves one tombstone for the prefix. */
    private boolean deleteTree(String prefix) {
        Collection<KvPair> pairs = KvTable.list(tx, prefix);
        pairs.forEach(this::remove);
        if (!pairs.isEmpty()) {
            addTombstone(prefix);
        }
        return true;
    }

    private void remove(KvPair pair) {
        tx.delete(KvTable.PAIRS, pair.key());
        tx.wake(KvTable.watchKey(pair.key()));
    }

    private void addTombstone(String key) {
        tx.put(KvTable.TOMBSTONES, new Tombstone(key, tx.index(), tx.time()));
        tx.bumpIndex(KvTable.TOMBSTONES.name());
    }

    /**
     * Releases or deletes the keys that an invalidated session held, depending on the session's {@code Behavior}. The
     * keys can be acquired again after the session's lock-delay, which is capped at 60 seconds.
     */
    public void releaseLocks(Session session) {
        long delay = Math.clamp(Math.ceilDiv(session.lockDelay(), NANOS_PER_MILLI), 0, MAX_LOCK_DELAY_MILLIS);
        var held = tx.table(KvTable.PAIRS).group(KvTable.BY_SESSION, session.id());
        for (KvPair pair : List.copyOf(held.values())) {
            if (delay > 0) {
                tx.put(KvTable.DELAYS, new LockDelay(pair.key(), tx.time() + delay, delay, tx.index()));
            }
            if (session.behavior().equals(Session.DELETE)) {
                delete(pair);
            } else {
                put(pair.released(tx.index()));
            }
        }
    }

    /**
     * Starts the pending lock-delays of all locks that were released at or before {@code index}. Each delay starts at
     * {@code time}, which is in cluster time. Returns the number of delays started.
     */
    int startLockDelays(long index, long time) {
        List<LockDelay> visible = KvTable.pendingDelays(tx).stream()
                .filter(delay -> delay.pendingIndex() <= index)
                .toList();
        visible.forEach(delay -> tx.put(KvTable.DELAYS, delay.startedAt(time)));
        return visible.size();
    }

    int reap(long ttlMillis) {
        List<Tombstone> expired = tx.table(KvTable.TOMBSTONES).rows().values().stream()
                .filter(tombstone -> tombstone.time() + ttlMillis <= tx.time())
                .toList();
        for (Tombstone tombstone : expired) {
            tx.delete(KvTable.TOMBSTONES, tombstone.key());
            long forgotten = Math.max(tx.index(ResponseCache.FORGOTTEN), tombstone.index());
            tx.setIndex(ResponseCache.FORGOTTEN, forgotten);
        }
        List.copyOf(tx.table(KvTable.DELAYS).rows().values()).stream()
                .filter(delay -> delay.isOver(tx.time()))
                .forEach(delay -> tx.delete(KvTable.DELAYS, delay.key()));
        return expired.size();
    }
}
