package registry.server.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.api.Session;
import registry.common.identity.MembershipView;
import registry.server.TestServer;

class KvEndpointTest {
    @AutoClose
    private final TestServer test = new TestServer();

    private boolean locked(Verb verb, String key, String session) {
        return test.kv(new KvWrite(verb, key, "v".getBytes(UTF_8), 0, 0, session));
    }

    @Test
    void sortsKeysInUtf8ByteOrder() {
        for (String key : new String[] {"\ud83d\ude00", "\uffee", "B", "a"}) {
            test.put(key, "1");
        }
        assertThat(test.list("GET /v1/kv/", "", "Key", "recurse")).containsExactly("B", "a", "\uffee", "\ud83d\ude00");
    }

    @Test
    void listsKeysUpToTheFirstSeparatorAfterThePrefix() {
        List.of("/x", "a/1", "a/b/1", "a/b/2", "c").forEach(key -> test.put(key, ""));

        assertThat(test.text("GET /v1/kv/", "a/b", "keys")).isEqualTo("[\"a/b/1\",\"a/b/2\"]");
        assertThat(test.text("GET /v1/kv/", "", "keys", "separator=/")).isEqualTo("[\"/\",\"a/\",\"c\"]");
        assertThat(test.text("GET /v1/kv/", "a/", "keys", "seperator=/")).isEqualTo("[\"a/1\",\"a/b/\"]");
        assertThat(test.get("GET /v1/kv/", "z", "keys").found()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"1, false", "49000, false", "49150, true", "49160, true", "200000, true"})
    void streamsSingleKeyOnlyIfResponseExceeds64KiB(int valueBytes, boolean isStreamed) throws Exception {
        test.put("k", "v".repeat(valueBytes));
        var request = TestServer.query("GET /v1/kv/", "k", 0, Duration.ZERO);
        var response = test.server.call(request.streamed(true));

        assertThat(response.content() != null).isEqualTo(isStreamed);
        assertThat(response.buffered(1 << 20).body())
                .isEqualTo(test.server.call(request).body())
                .isEqualTo(test.get("GET /v1/kv/", "k", "recurse").body());
    }

    /** Ignoring one of the two parameters would turn a conditional write into another one. */
    @ParameterizedTest
    @CsvSource({"PUT, cas, acquire", "PUT, cas, release", "PUT, acquire, release", "DELETE, cas, recurse"})
    void rejectsConflictingParameters(String method, String one, String other) {
        var request = TestServer.query(method + " /v1/kv/", "k", 0, Duration.ZERO, one + "=1", other + "=1");

        assertThatThrownBy(() -> test.server.call(request))
                .hasMessageContainingAll("Conflicting flags", one + "=1", other + "=1");
    }

    @Test
    void ignoresCaseOfSessionId() {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
        String session = test.createSession(new Session("", "", "n", 0, "", "", List.of(), null, 0, 0));

        assertThat(locked(Verb.LOCK, "a", session.toUpperCase(Locale.ROOT))).isTrue();
        assertThat(test.list("GET /v1/kv/", "a", "Session")).containsExactly(session);
        assertThat(locked(Verb.UNLOCK, "a", session.toUpperCase(Locale.ROOT))).isTrue();
    }

    @Test
    void lockedParameterReturnsOnlyLockedKeys() {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
        String session = test.createSession(new Session("", "", "n", 0, "", "", List.of(), null, 0, 0));
        test.put("lock/free", "1");
        assertThat(locked(Verb.LOCK, "lock/a", session)).isTrue();
        assertThat(locked(Verb.LOCK, "other", session)).isTrue();

        assertThat(test.list("GET /v1/kv/", "", "Key", "recurse", "locked")).containsExactly("lock/a", "other");
        assertThat(test.list("GET /v1/kv/", "lock/", "Key", "recurse", "locked"))
                .containsExactly("lock/a");
    }

    @Test
    void sortsLockedKeysOfSeveralSessionsByKey() {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
        for (String suffix : List.of("1", "2")) {
            String session = test.createSession(new Session("", "", "n", 0, "", "", List.of(), null, 0, 0));
            locked(Verb.LOCK, "a/" + suffix, session);
            locked(Verb.LOCK, "b/" + suffix, session);
        }

        assertThat(test.list("GET /v1/kv/", "", "Key", "recurse", "locked"))
                .containsExactly("a/1", "a/2", "b/1", "b/2");
        assertThat(test.text("GET /v1/kv/", "", "keys", "locked", "separator=/"))
                .isEqualTo("[\"a/\",\"b/\"]");
    }

    @Test
    void deletedKeyStaysAbsentWhenPrefixReturnsToIndexOfCachedResponse() {
        test.put("a/1", "1");
        test.put("a/2", "1");
        assertThat(test.index("GET /v1/kv/", "a/", "recurse")).isEqualTo(2);
        test.kv(Verb.DELETE, "a/1", "", 0, 0);
        test.put("b", "1");
        test.nanos.addAndGet(Duration.ofMinutes(14).toNanos());
        test.members.put("x", "", 0, MembershipView.State.LEAVING);
        test.nanos.addAndGet(Duration.ofMinutes(2).toNanos());
        test.members.put("x", "", 0, MembershipView.State.LEAVING);
        org.awaitility.Awaitility.await().until(() -> test.consensus.index() == 5);
        assertThat(test.index("GET /v1/kv/", "a/", "recurse")).isEqualTo(2);
        assertThat(test.list("GET /v1/kv/", "a/", "Key", "recurse")).containsExactly("a/2");
        assertThat(test.index("GET /v1/kv/", "", "recurse")).isEqualTo(4);
    }
}
