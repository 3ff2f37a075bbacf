package registry.server.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.Txn;
import registry.api.TxnResult;
import registry.api.json.Json;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.txn.TxnEndpoint;

/**
 * Sends random KV writes and transactions while sessions come and go. After each step, the response and all keys must
 * match a model of Consul's rules for check-and-set, locks and lock-delays.
 */
class KvModelTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final Duration LOCK_DELAY = Duration.ofSeconds(15);
    private static final List<String> KEYS = List.of("a", "a/b", "ab", "b");
    private static final List<String> WRITES =
            List.of("set", "cas", "lock", "lock", "unlock", "delete", "delete-cas", "delete-tree");
    private static final List<String> READS =
            List.of("get", "get-or-empty", "get-tree", "check-index", "check-session", "check-not-exists");

    /** Stands for the index of the current command, until the server has assigned it. */
    private static final long PENDING = -1;

    private record Entry(String value, long flags, String session, long lockIndex, long created, long modified) {
        static final Entry ABSENT = new Entry("", 0, "", 0, 0, 0);

        Entry committedAt(long index) {
            return new Entry(
                    value,
                    flags,
                    session,
                    lockIndex,
                    created == PENDING ? index : created,
                    modified == PENDING ? index : modified);
        }
    }

    private record Holder(String id, boolean deletesKeys, boolean hasLockDelay) {}

    @AutoClose
    private final TestServer test = new TestServer();

    private final Random random = new Random(SEED);
    private final List<Holder> sessions = new ArrayList<>();
    private final Set<String> delayedKeys = new HashSet<>();
    private Map<String, Entry> model = new TreeMap<>();
    private boolean hasChanged;

    @Test
    void matchesModel() throws Exception {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
        sessions.addAll(List.of(createSession(), createSession()));
        long index = test.index("GET /v1/kv/", "", "recurse");
        for (int step = 0; step < 3_000; step++) {
            hasChanged = false;
            String description = "seed %d, step %d".formatted(SEED, step);
            switch (random.nextInt(20)) {
                case 0, 1 -> replaceSession();
                case 2 -> {
                    test.nanos.addAndGet(LOCK_DELAY.toNanos());
                    delayedKeys.clear();
                }
                case 3, 4, 5, 6, 7, 8, 9 -> transact(description);
                default -> write(description);
            }

            var response = test.server.call(TestServer.query("GET /v1/kv/", "", 0, Duration.ZERO, "recurse"));
            assertThat(Long.compare(response.index(), index))
                    .as("index, %s", description)
                    .isEqualTo(hasChanged ? 1 : 0);
            index = response.index();
            model.replaceAll((_, entry) -> entry.committedAt(response.index()));
            assertThat(response.found() ? entries(response.body()) : Map.of())
                    .as(description)
                    .isEqualTo(model);
        }
    }

    private static Map<String, Entry> entries(byte[] json) {
        var entries = new TreeMap<String, Entry>();
        for (KvPair pair : Json.read(json, KvPair[].class)) {
            String session = pair.session() == null ? "" : pair.session();
            entries.put(
                    pair.key(),
                    new Entry(
                            text(pair.value()),
                            pair.flags(),
                            session,
                            pair.lockIndex(),
                            pair.createIndex(),
                            pair.modifyIndex()));
        }
        return entries;
    }

    private Holder createSession() {
        boolean deletesKeys = random.nextBoolean();
        boolean hasLockDelay = random.nextBoolean();
        var session = new Session(
                "",
                "",
                "n",
                hasLockDelay ? LOCK_DELAY.toNanos() : 0,
                deletesKeys ? "delete" : "release",
                "",
                List.of(),
                null,
                0,
                0);
        return new Holder(test.createSession(session), deletesKeys, hasLockDelay);
    }

    private void replaceSession() {
        Holder old = sessions.set(random.nextInt(sessions.size()), createSession());
        test.session("destroy", old.id());
        for (String key : KEYS) {
            Entry entry = entry(key);
            if (entry.session().equals(old.id())) {
                put(key, entry.value(), entry.flags(), "", entry.lockIndex());
                if (old.deletesKeys()) {
                    model.remove(key);
                }
                if (old.hasLockDelay()) {
                    delayedKeys.add(key);
                }
            }
        }
    }

    private void write(String description) {
        Txn.Kv op = randomOp(WRITES);
        var verb = KvWrite.Verb.valueOf(op.verb().toUpperCase(Locale.ROOT).replace('-', '_'));
        var write = new KvWrite(verb, op.key(), op.value(), verb.isDelete() ? 0 : op.flags(), op.index(), op.session());
        assertThat(test.kv(write)).as("%s: %s", description, op).isEqualTo(apply(op));
    }

    private void transact(String description) throws InterruptedException {
        List<Txn.Kv> ops = Stream.generate(() -> randomOp(random.nextBoolean() ? WRITES : READS))
                .limit(random.nextInt(1, 4))
                .toList();
        var before = new TreeMap<>(model);
        var failures = new ArrayList<Integer>();
        var rows = new ArrayList<String>();
        for (int i = 0; i < ops.size(); i++) {
            if (!apply(ops.get(i))) {
                failures.add(i);
            }
            rows.addAll(rows(ops.get(i)));
        }

        TxnResult result = send(
                new Txn(ops.stream().map(op -> new Txn.Op(op, null, null, null)).toList()));

        if (failures.isEmpty()) {
            assertThat(result.results())
                    .as("%s: %s", description, ops)
                    .map(row -> row.kv().key() + "=" + text(row.kv().value()))
                    .isEqualTo(rows);
        } else {
            assertThat(result.errors())
                    .as("%s: %s", description, ops)
                    .map(TxnResult.Failure::opIndex)
                    .isEqualTo(failures);
            model = before;
            hasChanged = false;
        }
    }

    private TxnResult send(Txn txn) throws InterruptedException {
        ServerRequest request = ServerRequest.of(txn.writes() ? TxnEndpoint.APPLY : TxnEndpoint.READ, Credential.NONE);
        return Json.read(test.server.call(request.withBody(Json.write(txn))).body(), TxnResult.class);
    }

    private Txn.Kv randomOp(List<String> verbs) {
        String key = pick(KEYS);
        long current = entry(key).modified();
        long index = pick(List.of(0L, current, current, Math.max(0, current - 1), current + 1_000_000));
        byte[] value = pick(List.of("", "x", "y")).getBytes(UTF_8);
        return new Txn.Kv(
                pick(verbs),
                key,
                value,
                random.nextInt(2),
                index,
                pick(sessions).id());
    }

    /** Applies an operation to the model, and returns whether it succeeded. */
    private boolean apply(Txn.Kv op) {
        String key = op.key();
        Entry old = entry(key);
        boolean exists = model.containsKey(key);
        boolean isCurrent = old.modified() == op.index();
        boolean isHolder = old.session().equals(op.session());
        boolean isFree = old.session().isEmpty() && !delayedKeys.contains(key);
        return switch (op.verb()) {
            case "set" -> put(op, old.session(), old.lockIndex());
            case "cas" -> isCurrent && put(op, old.session(), old.lockIndex());
            case "lock" -> (isHolder || isFree) && put(op, op.session(), old.lockIndex() + (isFree ? 1 : 0));
            case "unlock" -> isHolder && put(op, "", old.lockIndex());
            case "delete" -> delete(List.of(key));
            case "delete-cas" -> (!exists || isCurrent) && delete(List.of(key));
            case "delete-tree" -> delete(keysBelow(key));
            case "get" -> exists;
            case "get-or-empty", "get-tree" -> true;
            case "check-index" -> exists && isCurrent;
            case "check-session" -> isHolder;
            case "check-not-exists" -> !exists;
            default -> throw new IllegalArgumentException(op.verb());
        };
    }

    /** Returns the results of an operation that has just succeeded. Only reads include the value. */
    private List<String> rows(Txn.Kv op) {
        return switch (op.verb()) {
            case "delete", "delete-cas", "delete-tree", "check-not-exists" -> List.of();
            case "get", "get-or-empty" ->
                List.of(op.key() + "=" + entry(op.key()).value());
            case "get-tree" ->
                keysBelow(op.key()).stream()
                        .map(key -> key + "=" + entry(key).value())
                        .toList();
            default -> List.of(op.key() + "=");
        };
    }

    private boolean put(Txn.Kv op, String session, long lockIndex) {
        put(op.key(), text(op.value()), op.flags(), session, lockIndex);
        return true;
    }

    /** Stores an entry. A write that changes nothing keeps the modify index. */
    private void put(String key, String value, long flags, String session, long lockIndex) {
        Entry old = entry(key);
        long created = model.containsKey(key) ? old.created() : PENDING;
        if (!old.equals(new Entry(value, flags, session, lockIndex, created, old.modified()))) {
            model.put(key, new Entry(value, flags, session, lockIndex, created, PENDING));
            hasChanged = true;
        }
    }

    private boolean delete(List<String> keys) {
        hasChanged |= model.keySet().removeAll(keys);
        return true;
    }

    private List<String> keysBelow(String prefix) {
        return model.keySet().stream().filter(key -> key.startsWith(prefix)).toList();
    }

    private Entry entry(String key) {
        return model.getOrDefault(key, Entry.ABSENT);
    }

    private <T> T pick(List<T> values) {
        return values.get(random.nextInt(values.size()));
    }

    private static String text(byte[] value) {
        return value == null ? "" : new String(value, UTF_8);
    }
}
