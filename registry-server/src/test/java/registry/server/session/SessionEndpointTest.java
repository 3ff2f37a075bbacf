package registry.server.session;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.identity.MembershipView;
import registry.server.TestServer;
import tools.jackson.databind.node.ObjectNode;

class SessionEndpointTest {
    private static final long SECOND = 1_000_000_000;

    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void register() {
        test.register(
                "{\"Node\":\"x\",\"Address\":\"10.0.0.1\",\"Checks\":[{\"CheckID\":\"c\",\"Name\":\"c\",\"Status\":\"passing\"}]}");
    }

    private String create(String behavior, String ttl, long lockDelay, String... checks) {
        return test.createSession(new Session("", "", "x", lockDelay, behavior, ttl, List.of(checks), null, 0, 0));
    }

    private boolean kv(Verb verb, String key, String session) {
        return test.kv(new KvWrite(verb, key, "v".getBytes(UTF_8), 0, 0, session));
    }

    private boolean exists(String session) {
        return !test.text("GET /v1/session/info/", session).equals("[]");
    }

    private void advanceClock(Duration time) {
        test.nanos.addAndGet(time.toNanos());
    }

    /** An empty column omits the field, and {@code ''} stands for an empty list. */
    @ParameterizedTest
    @CsvSource({
        // The columns are Checks, NodeChecks and the expected node checks of the created session.
        ",,serfHealth",
        ",c,c",
        "c,d,c d",
        "c,serfHealth,c serfHealth",
        "c,,c serfHealth",
        "serfHealth c,,serfHealth c",
        "serfHealth,d,d",
        "'',d,''",
        "c,'',''",
    })
    void combinesChecksAndNodeChecksLikeConsul(String checks, String nodeChecks, String expected) {
        test.register("""
                {"Node": "x", "Address": "10.0.0.1", "Checks": [
                  {"Name": "serfHealth", "Status": "passing"}, {"Name": "d", "Status": "passing"}]}
                """);
        ObjectNode body = Json.mapper().createObjectNode().put("Node", "x");
        if (checks != null) {
            body.putPOJO("Checks", words(checks));
        }
        if (nodeChecks != null) {
            body.putPOJO("NodeChecks", words(nodeChecks));
        }

        String id = test.write("PUT /v1/session/create", "", body).path("ID").asString();

        Session[] created = Json.read(test.get("GET /v1/session/info/", id).body(), Session[].class);
        assertThat(created[0].nodeChecks()).isEqualTo(words(expected));
    }

    /** The name in a session determines which tokens may read it. */
    @Test
    void sessionHasNodeNameAsCapitalizedInCatalog() {
        String id = test.createSession(new Session("", "", "X", 0, "", "", List.of("c"), null, 0, 0));
        assertThat(test.text("GET /v1/session/info/", id)).contains("\"Node\":\"x\"");

        test.register("{\"Node\":\"X\",\"Address\":\"10.0.0.1\"}");

        assertThat(test.text("GET /v1/session/info/", id)).contains("\"Node\":\"X\"");
    }

    @Test
    void destroysSessionByUppercaseId() {
        String id = create("", "", 0);
        test.session("destroy", id.toUpperCase(Locale.ROOT));
        assertThat(exists(id)).isFalse();
    }

    private static List<String> words(String text) {
        return text.isEmpty() ? List.of() : List.of(text.split(" "));
    }

    @Test
    void lockHasOneHolderUntilReleased() {
        String a = create("", "", 0);
        String b = create("", "", 0);
        assertThat(kv(Verb.LOCK, "k", a)).isTrue();
        assertThat(kv(Verb.LOCK, "k", b)).isFalse();
        assertThat(kv(Verb.UNLOCK, "k", b)).isFalse();
        assertThat(kv(Verb.LOCK, "k", a)).as("again").isTrue();
        assertThat(test.text("GET /v1/kv/", "k")).contains("\"LockIndex\":1", "\"Session\":\"" + a);
        assertThat(kv(Verb.UNLOCK, "k", a)).isTrue();
        assertThat(kv(Verb.LOCK, "k", b)).as("no delay after a release").isTrue();
        test.put("k", "plain");
        assertThat(test.text("GET /v1/kv/", "k")).contains("\"LockIndex\":2", "\"Session\":\"" + b);
    }

    @Test
    void lockDelayBlocksAcquisitionAfterSessionIsDestroyed() {
        String a = create("", "", 5 * SECOND);
        String b = create("", "", 0);
        kv(Verb.LOCK, "k", a);
        test.session("destroy", a);
        assertThat(test.text("GET /v1/kv/", "k")).doesNotContain("Session");
        assertThat(kv(Verb.LOCK, "k", b)).isFalse();
        advanceClock(Duration.ofMillis(4_999));
        assertThat(kv(Verb.LOCK, "k", b)).isFalse();
        advanceClock(Duration.ofMillis(1));
        assertThat(kv(Verb.LOCK, "k", b)).isTrue();
    }

    /** Starts a write in the background and waits until it has been proposed. The caller must stall commits first. */
    private <T> CompletableFuture<T> propose(Supplier<T> write) {
        int before = test.consensus.uncommitted();
        CompletableFuture<T> result = CompletableFuture.supplyAsync(write, Thread::startVirtualThread);
        await().until(() -> test.consensus.uncommitted() > before);
        return result;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void lockDelayStartsWhenSlowReleaseBecomesVisible(boolean releasedByCheck) {
        String holder = create("", "", 15 * SECOND, "c");
        String rival = create("", "", 0);
        kv(Verb.LOCK, "k", holder);
        test.consensus.stall();
        var _ = propose(() -> releasedByCheck
                ? test.deregister("{\"Node\":\"x\",\"CheckID\":\"c\"}")
                : test.session("destroy", holder));
        advanceClock(Duration.ofSeconds(27));
        CompletableFuture<Boolean> acquiredDuringStall = propose(() -> kv(Verb.LOCK, "k", rival));

        test.consensus.resume();

        assertThat(acquiredDuringStall.join()).isFalse();
        advanceClock(Duration.ofMillis(14_999));
        assertThat(kv(Verb.LOCK, "k", rival)).isFalse();
        advanceClock(Duration.ofMillis(1));
        assertThat(kv(Verb.LOCK, "k", rival)).isTrue();
    }

    @Test
    void newLeaderStartsLockDelayThatPreviousLeaderLeftPending() {
        String holder = create("", "", 15 * SECOND);
        String rival = create("", "", 0);
        kv(Verb.LOCK, "k", holder);
        test.consensus.stall();
        var _ = propose(() -> test.session("destroy", holder));
        advanceClock(Duration.ofSeconds(27));
        var _ = propose(() -> test.put("advances the cluster time", ""));
        test.consensus.depose();
        test.consensus.resume();

        test.consensus.elect();

        advanceClock(Duration.ofMillis(14_999));
        assertThat(kv(Verb.LOCK, "k", rival)).isFalse();
        advanceClock(Duration.ofMillis(1));
        assertThat(kv(Verb.LOCK, "k", rival)).isTrue();
    }

    @Test
    void stalledDiskDelaysNoRenewalAndCreationCountsItsTtlFromTheResponse() {
        awaitLeaderTasks();
        String renewed = create("", "10s", 0);
        String abandoned = create("", "10s", 0);
        test.consensus.stall();
        CompletableFuture<String> creation = propose(() -> create("", "10s", 0));
        for (int i = 0; i < 3; i++) {
            advanceClock(Duration.ofSeconds(9));
            assertThat(test.session("renew", renewed)).contains(renewed);
        }
        await().alias("expiry proposed").until(() -> test.consensus.uncommitted() == 2);

        test.consensus.resume();

        String created = creation.join();
        assertThat(exists(abandoned)).isFalse();
        advanceClock(Duration.ofMillis(19_999));
        awaitLeaderTasks();
        assertThat(List.of(renewed, created)).allMatch(this::exists);
        advanceClock(Duration.ofMillis(1));
        await().until(() -> !exists(renewed) && !exists(created));
    }

    @Test
    void deleteBehaviorRemovesLockedKeys() {
        String a = create("delete", "", 0);
        kv(Verb.LOCK, "k", a);
        var watcher = test.startBlockingQuery("GET /v1/kv/", "k", test.index("GET /v1/kv/", "k"));
        test.session("destroy", a);
        assertThat(TestServer.get(watcher).found()).isFalse();
    }

    @Test
    void invalidatesSessionsAtomicallyWithCheckFailureOrNodeRemoval() {
        String bound = create("", "", 0, "c");
        String free = create("", "", 0);
        kv(Verb.LOCK, "k", bound);
        kv(Verb.LOCK, "l", free);
        test.register(
                "{\"Node\":\"x\",\"Address\":\"10.0.0.1\",\"Checks\":[{\"CheckID\":\"c\",\"Name\":\"c\",\"Status\":\"critical\"}]}");
        assertThat(exists(bound)).isFalse();
        assertThat(exists(free)).isTrue();
        long index = test.index("GET /v1/kv/", "k");
        assertThat(index)
                .isEqualTo(test.index("GET /v1/session/list", ""))
                .isEqualTo(test.index("GET /v1/health/node/", "x"));
        var watcher = test.startBlockingQuery("GET /v1/kv/", "l", test.index("GET /v1/kv/", "l"));
        test.deregister("{\"Node\":\"x\"}");
        assertThat(TestServer.get(watcher).index())
                .isEqualTo(test.index("GET /v1/session/list", ""))
                .isEqualTo(test.index("GET /v1/catalog/nodes", ""));
        assertThat(exists(free)).isFalse();
    }

    /** Waits until every leader task has run at least once. */
    private void awaitLeaderTasks() {
        for (int i = 0; i < 2; i++) {
            String member = "m" + UUID.randomUUID();
            test.members.put(member, "10.0.0.2", 0, MembershipView.State.ALIVE);
            awaitWakeUp().until(() -> !test.text("GET /v1/health/node/", member).equals("[]"));
        }
    }

    @Test
    void expiresSessionAfterExactlyTwiceItsTtl() {
        awaitLeaderTasks();
        String a = create("", "10s", 0);
        advanceClock(Duration.ofMillis(19_999));
        assertThat(test.session("renew", a)).contains(a);
        advanceClock(Duration.ofMillis(19_999));
        test.put("any", "command");
        assertThat(exists(a)).isTrue();
        advanceClock(Duration.ofMillis(1));
        awaitWakeUp().until(() -> !exists(a));
        assertThatThrownBy(() -> test.session("renew", a)).hasMessage("Session id '" + a + "' not found");
    }
}
