package registry.server.txn;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.TxnResult;
import registry.api.TxnResult.Failure;
import registry.api.json.Json;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestServer;

class TxnEndpointTest {
    private static final String UNKNOWN = "11111111-2222-3333-4444-555555555555";

    @AutoClose
    private final TestServer test = new TestServer();

    private static String json(String... ops) {
        return "{\"Ops\":[" + String.join(",", ops).replace('\'', '"') + "]}";
    }

    private TxnResult apply(String... ops) {
        var request = ServerRequest.of(TxnEndpoint.APPLY, Credential.NONE)
                .withBody(json(ops).getBytes(UTF_8));
        return Json.read(TestServer.write(test.server, request).getBytes(UTF_8), TxnResult.class);
    }

    private TxnResult read(String... ops) {
        return Json.read(test.get(TxnEndpoint.READ.name(), json(ops)).body(), TxnResult.class);
    }

    private static List<String> reasons(TxnResult result) {
        assertThat(result.errors()).isNotNull();
        assertThat(result.results()).isNull();
        return result.errors().stream().map(Failure::what).toList();
    }

    private static String kv(String verb, String key, String... fields) {
        String more = List.of(fields).stream().map(m -> "," + m).collect(Collectors.joining());
        return "{'KV':{'Verb':'%s','Key':'%s'%s}}".formatted(verb, key, more);
    }

    private String session(String behavior, Duration lockDelay) {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
        return test.createSession(new Session("", "", "n", lockDelay.toNanos(), behavior, "", List.of(), null, 0, 0));
    }

    @Test
    void ignoresCaseOfSessionId() {
        String session = "'Session':'%s'".formatted(session("", Duration.ZERO).toUpperCase(Locale.ROOT));

        TxnResult result =
                apply(kv("lock", "a", session), kv("check-session", "a", session), kv("unlock", "a", session));

        assertThat(result.errors()).isNull();
    }

    @Test
    void operationsSeeEarlierChangesAndShareOneIndex() {
        TxnResult result = apply(
                kv("set", "a", "'Value':'YQ=='", "'Flags':7"),
                kv("get", "a"),
                kv("set", "b"),
                kv("get-tree", ""),
                kv("delete", "b"),
                kv("check-not-exists", "b"));
        assertThat(reasons(result)).containsExactly("Must provide key");
        result = apply(
                kv("set", "t/a", "'Value':'YQ=='", "'Flags':7"),
                kv("get", "t/a"),
                kv("set", "t/b"),
                kv("get-tree", "t/"),
                kv("delete", "t/b"),
                kv("check-not-exists", "t/b"));
        assertThat(result.errors()).isNull();
        assertThat(result.results())
                .extracting(row -> row.kv().key() + "=" + text(row.kv().value()))
                .containsExactly("t/a=", "t/a=a", "t/b=", "t/a=a", "t/b=");
        assertThat(result.results())
                .extracting(row -> row.kv().modifyIndex())
                .containsOnly(test.index("GET /v1/kv/", "t/a"));
    }

    private static String text(byte[] value) {
        return value == null ? "" : new String(value, UTF_8);
    }

    @Test
    void rollsBackWithoutWakingWatchersWhenOperationFails() {
        test.put("k", "old");
        long index = test.index("GET /v1/kv/", "k");
        var watcher = test.startBlockingQuery("GET /v1/kv/", "k", index);
        var nodes = test.startBlockingQuery("GET /v1/catalog/nodes", "", test.index("GET /v1/catalog/nodes", ""));
        TxnResult result = apply(
                kv("set", "k", "'Value':'YQ=='"),
                "{'Node':{'Verb':'set','Node':{'Node':'x','Address':'a'}}}",
                kv("check-index", "k", "'Index':1"),
                kv("delete-tree", "k"),
                kv("get", "k"));
        assertThat(result.errors())
                .extracting(failure -> failure.opIndex() + " " + failure.what())
                .containsExactly(
                        "2 failed index check for key \"k\", current modify index " + (index + 1) + " != 1",
                        "4 key \"k\" doesn't exist");
        assertThat(watcher).isNotDone();
        assertThat(nodes).isNotDone();
        assertThat(test.text("GET /v1/kv/", "k", "raw")).isEqualTo("old");
        assertThat(test.index("GET /v1/kv/", "k")).isEqualTo(index);
        assertThat(test.text("GET /v1/catalog/nodes", "")).doesNotContain("\"x\"");
    }

    @Test
    void supportsLockOperations() {
        String one = session("release", Duration.ofSeconds(5));
        String other = session("release", Duration.ZERO);
        String lock = "'Session':'" + one + "'";
        String otherLock = "'Session':'" + other + "'";
        assertThat(apply(kv("lock", "k", lock)).results())
                .extracting(row -> row.kv().session())
                .containsExactly(one);
        assertThat(reasons(apply(kv("lock", "k", otherLock))))
                .containsExactly("failed to lock key \"k\", lock is already held");
        assertThat(reasons(apply(kv("unlock", "k", otherLock))))
                .containsExactly("failed to unlock key \"k\", lock isn't held, or is held by another session");
        assertThat(read(kv("check-session", "k", lock)).errors()).isNull();
        test.session("destroy", one);
        assertThat(reasons(apply(kv("lock", "k", otherLock))))
                .containsExactly("failed to lock key \"k\" due to lock delay");
        test.nanos.addAndGet(Duration.ofSeconds(5).toNanos());
        assertThat(apply(kv("lock", "k", otherLock), kv("unlock", "k", otherLock))
                        .errors())
                .isNull();
        assertThat(reasons(apply(kv("lock", "k", "'Session':'" + UNKNOWN + "'"))))
                .containsExactly("invalid session \"" + UNKNOWN + "\"");
        assertThat(reasons(apply(kv("lock", "k")))).containsExactly("missing session");
        assertThat(reasons(apply(kv("unlock", "k")))).containsExactly("missing session");
    }

    @Test
    void cascadingDeletesAreVisibleToNextOperation() {
        String holder = session("delete", Duration.ofSeconds(5));
        assertThat(test.kv(new KvWrite(KvWrite.Verb.LOCK, "k", new byte[] {1}, 0, 0, holder)))
                .isTrue();
        TxnResult result =
                apply("{'Node':{'Verb':'delete','Node':{'Node':'n'}}}", kv("check-not-exists", "k"), kv("set", "k"));
        assertThat(result.errors()).isNull();
        assertThat(test.text("GET /v1/session/list", "")).isEqualTo("[]");
        assertThat(test.index("GET /v1/kv/", "k"))
                .isEqualTo(test.index("GET /v1/session/list", ""))
                .isEqualTo(test.index("GET /v1/catalog/nodes", ""));
    }

    @Test
    void readOnlyTransactionReturnsRowsAndRejectsWrites() {
        assertThat(read().results()).isEmpty();
        assertThat(read("{}").results()).isEmpty();
        assertThat(read(kv("get-or-empty", "no")).results())
                .extracting(row -> row.kv().key())
                .containsExactly("no");
        test.put("k", "v");
        long index = test.index("GET /v1/kv/", "k");
        TxnResult result = read(kv("get", "k"), kv("check-index", "k", "'Index':" + index));
        assertThat(result.results()).extracting(row -> text(row.kv().value())).containsExactly("v", "");
        var rejected =
                test.callAsync(TestServer.query(TxnEndpoint.READ.name(), json(kv("set", "k")), 0, Duration.ZERO));
        assertThat(rejected).isCompletedExceptionally();
        assertThat(test.index("GET /v1/kv/", "k")).isEqualTo(index);
    }

    /** A request of a few hundred bytes must not make every server buffer gigabytes of results. */
    @Test
    void limitsResultSizeOfWriteTransaction() {
        String[] ops = new String[128];
        Arrays.fill(ops, kv("get-tree", "t/"));
        for (int n = 0; n < 10; n++) {
            test.put("t/" + n, "v".repeat(1_000));
        }
        assertThat(read(ops).results()).hasSize(1_280);
        ops[0] = kv("set", "k");
        assertThatThrownBy(() -> apply(ops)).hasMessageContaining("at most 1 MiB");
        assertThat(apply(ops[0], ops[1]).results()).hasSize(11);
    }

    @Test
    void rejectsCheckWithElectionId() {
        test.register("{\"Node\":\"n1\",\"Address\":\"a\"}");
        String set = "{'Check':{'Verb':'set','Check':{'Node':'n1','CheckID':'_leader_election'}}}";

        assertThat(reasons(apply(set))).singleElement().asString().contains("is reserved");
    }
}
