package registry.server.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.api.CatalogRegistration;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.api.Session;
import registry.api.json.Json;
import registry.server.catalog.CatalogOp;
import registry.server.fsm.Fsm;
import registry.server.session.SessionOp;
import registry.server.session.SessionTable;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateCodec;

/** Tests how the cluster time and a snapshot restore affect tombstones, locks and lock-delays. */
class KvOpTest {
    private static final long DELAY_MILLIS = 15_000;
    private static final long GRACE_MILLIS = 20_000;
    private static final long TOMBSTONE_TTL_MILLIS = 1_000;

    private State state = State.empty();
    private long now = 100_000;

    @BeforeEach
    void createSessions() {
        byte[] node = "{\"Node\":\"n\",\"Address\":\"a\"}".getBytes(UTF_8);
        apply(new CatalogOp.Register(Json.read(node, CatalogRegistration.class)));
        long lockDelay = Duration.ofMillis(DELAY_MILLIS).toNanos();
        for (String id : List.of("first", "second")) {
            var session = new Session(id, "", "n", lockDelay, "release", "10s", List.of(), null, 0, 0);
            apply(new SessionOp.Create(session, GRACE_MILLIS));
        }
    }

    @Test
    void reapsOnlyExpiredTombstonesAndLowersOnlyTheirPrefixIndexes() {
        List.of("a/kept", "a/old", "b/kept", "new").forEach(key -> write(Verb.SET, key, null));
        write(Verb.DELETE, "a/old", null);
        assertThat(KvTable.treeIndex(state, "a/")).isEqualTo(state.index());
        now++;
        write(Verb.DELETE, "new", null);

        now += TOMBSTONE_TTL_MILLIS - 1;
        assertThat(KvTable.hasExpired(state, now - 1, TOMBSTONE_TTL_MILLIS)).isFalse();
        assertThat(KvTable.hasExpired(state, now, TOMBSTONE_TTL_MILLIS)).isTrue();
        apply(new KvOp.Reap(TOMBSTONE_TTL_MILLIS));

        assertThat(state.table(KvTable.TOMBSTONES).rows()).containsOnlyKeys("new");
        assertThat(KvTable.treeIndex(state, "a/")).isEqualTo(KvTable.keyIndex(state, "a/kept"));
        assertThat(KvTable.treeIndex(state, "b/")).isEqualTo(KvTable.keyIndex(state, "b/kept"));
    }

    @Test
    void prefixWithoutKeysReportsItsNewestTombstoneOrTheStoreIndex() {
        var random = new Random(1);
        List<String> names = List.of("a", "a/", "a/a", "a/b", "a/b/", "a/b/c", "a/c", "ab", "b", "b/a");
        for (int step = 0; step < 1_000; step++) {
            now += random.nextInt(100);
            apply(new KvOp.Reap(TOMBSTONE_TTL_MILLIS));
            State before = state;
            Verb verb = List.of(Verb.SET, Verb.DELETE, Verb.DELETE_TREE).get(random.nextInt(3));
            boolean deletesAll = verb == Verb.DELETE_TREE && random.nextInt(20) == 0;
            write(verb, deletesAll ? "" : names.get(random.nextInt(names.size())), null);

            for (String prefix : names) {
                long index = KvTable.treeIndex(state, prefix);
                int keys = KvTable.list(state, prefix).size();
                int increase = keys == KvTable.list(before, prefix).size() ? 0 : 1;
                assertThat(index).isGreaterThanOrEqualTo(KvTable.treeIndex(before, prefix) + increase);
                if (keys == 0) {
                    long expected = state.table(KvTable.TOMBSTONES).rows().values().stream()
                            .filter(t -> t.key().startsWith(prefix) || prefix.startsWith(t.key()))
                            .mapToLong(Tombstone::index)
                            .max()
                            .orElse(KvTable.storeIndex(state));
                    assertThat(index).as("step %d: %s", step, prefix).isEqualTo(expected);
                }
            }
        }
    }

    @Test
    void reapsLockDelayOnlyAfterItHasStartedAndRunOut() {
        long released = lockAndDestroy("first", "k");
        assertThat(KvTable.hasExpired(state, now + DELAY_MILLIS - 1, 0)).isFalse();
        now += DELAY_MILLIS;
        assertThat(KvTable.hasExpired(state, now, 0)).isTrue();
        apply(new KvOp.Reap(0));
        assertThat(KvTable.isDelayed(state, "k")).as("pending").isTrue();

        apply(new KvOp.StartLockDelays(released, now));
        now += DELAY_MILLIS - 1;
        apply(new KvOp.Reap(0));
        assertThat(KvTable.isDelayed(state, "k")).as("running").isTrue();

        now++;
        apply(new KvOp.Reap(0));
        assertThat(state.table(KvTable.DELAYS).rows()).isEmpty();
    }

    @Test
    void startsOnlyTheLockDelaysThatTheLeaderHasSeen() {
        long seen = lockAndDestroy("first", "seen");
        lockAndDestroy("second", "unseen");

        apply(new KvOp.StartLockDelays(seen, now));

        assertThat(KvTable.pendingDelays(state)).map(LockDelay::key).containsExactly("unseen");
        apply(new KvOp.ClearLockDelays());
        assertThat(state.table(KvTable.DELAYS).rows()).isEmpty();
    }

    /** Clients use the lock index as a fencing token. */
    @Test
    void restoreRaisesTheLockIndexOnlyIfTheHolderChanges() throws IOException {
        write(Verb.SET, "k", null);
        State unlocked = state;
        write(Verb.LOCK, "k", "first");
        State heldByFirst = state;

        restore(heldByFirst);
        assertLock("first", 1);

        write(Verb.UNLOCK, "k", "first");
        write(Verb.LOCK, "k", "second");
        restore(heldByFirst);
        assertLock("first", 3);

        restore(unlocked);
        assertLock(null, 3);
    }

    @Test
    void restoreKeepsTheRemainingTimeOfSessionsAndLockDelays() throws IOException {
        apply(new KvOp.StartLockDelays(lockAndDestroy("first", "k"), now));
        State saved = state;
        now += 3_600_000;
        apply(new KvOp.Reap(0));

        restore(saved);

        assertThat(state.get(SessionTable.SESSIONS, "second").deadline()).isEqualTo(now + GRACE_MILLIS);
        assertThat(state.get(KvTable.DELAYS, "k").until()).isEqualTo(now + DELAY_MILLIS);
    }

    private void assertLock(String session, long lockIndex) {
        assertThat(KvTable.get(state, "k").session()).isEqualTo(session);
        assertThat(KvTable.get(state, "k").lockIndex()).isEqualTo(lockIndex);
        assertThat(KvTable.get(state, "k").modifyIndex()).isEqualTo(state.index());
    }

    /** Returns the index at which the lock was released. */
    private long lockAndDestroy(String session, String key) {
        write(Verb.LOCK, key, session);
        apply(new SessionOp.Destroy(session));
        return state.index();
    }

    private void restore(State saved) throws IOException {
        var snapshot = new ByteArrayOutputStream();
        new StateCodec(Fsm.TABLES).write(saved, snapshot);
        apply(tx -> {
            try {
                tx.restore(new ByteArrayInputStream(snapshot.toByteArray()), KvTable::modifyIndexes);
                return true;
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    private void write(Verb verb, String key, String session) {
        apply(new KvOp.Write(new KvWrite(verb, key, null, 0, 0, session)));
    }

    private <R> void apply(Op<R> op) {
        long index = state.index() + 1;
        state = Fsm.after(state, index, now, op);
        assertThat(state.index()).as("%s was rejected", op).isEqualTo(index);
    }
}
