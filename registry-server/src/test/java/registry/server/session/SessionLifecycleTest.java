package registry.server.session;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.CatalogRegistration;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.server.TestServer;
import registry.server.catalog.CatalogOp;
import registry.server.fsm.Fsm;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Tests when a session is created, when it ends, and when it must not end. */
class SessionLifecycleTest {
    private static final String NODE_ID = "11111111-2222-3333-4444-555555555555";

    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void registerNodes() {
        register("{'ID':'%s','Node':'x','Address':'a','Service':{'Service':'web'}}".formatted(NODE_ID));
        register("{'Node':'y','Address':'b'}");
        setCheck("x", "disk", "passing");
        setCheck("x", "other", "passing");
        setCheck("y", "disk", "passing");
    }

    /** A stored log can contain a renewal, followed by an expiry that was proposed without knowledge of it. */
    @Test
    void expiryEndsOnlySessionsThatAreStillDue() {
        String renewed = create("'TTL':'10s'");
        String abandoned = create("'TTL':'10s'");
        String withoutTtl = create("'TTL':''");
        var expire = new SessionOp.Expire(List.of(renewed, abandoned, withoutTtl, "unknown"));
        State state = test.state();
        long deadline = state.get(SessionTable.SESSIONS, abandoned).deadline();

        state = Fsm.after(state, state.index() + 1, deadline - 1, expire);
        assertThat(ids(state)).containsExactlyInAnyOrder(renewed, abandoned, withoutTtl);

        state = Fsm.after(state, state.index() + 1, deadline, new SessionOp.Renew(renewed));
        state = Fsm.after(state, state.index() + 1, deadline, expire);
        assertThat(ids(state)).containsExactlyInAnyOrder(renewed, withoutTtl);

        state = Fsm.after(state, state.index() + 1, deadline + 19_999, expire);
        assertThat(ids(state)).containsExactlyInAnyOrder(renewed, withoutTtl);
        state = Fsm.after(state, state.index() + 1, deadline + 20_000, expire);
        assertThat(ids(state)).containsExactly(withoutTtl);
    }

    @Test
    void onlyCreationAndInvalidationAdvanceTheIndex() {
        long before = test.index("GET /v1/session/list", "");
        String id = create("'TTL':'10s'");
        long created = test.index("GET /v1/session/list", "");
        assertThat(created)
                .isGreaterThan(before)
                .isEqualTo(info(id).path("CreateIndex").asLong());

        test.session("renew", id);
        assertThat(test.index("GET /v1/session/list", "")).isEqualTo(created);

        assertThat(test.session("destroy", id)).isEqualTo("true");
        assertThat(test.index("GET /v1/session/list", "")).isGreaterThan(created);
        assertThat(test.session("destroy", id)).isEqualTo("true");
        assertThatThrownBy(() -> lock(id)).hasMessageContaining("invalid session");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    'NodeChecks':['disk']             | x | disk       | critical | false
                    'NodeChecks':['DISK']             | x | disk       | critical | false
                    'NodeChecks':['other','disk']     | x | disk       | critical | false
                    'ServiceChecks':[{'ID':'disk'}]   | x | disk       | critical | false
                    'NodeChecks':['disk']             | x | disk       | warning  | true
                    'NodeChecks':['disk']             | x | other      | critical | true
                    'NodeChecks':['disk']             | y | disk       | critical | true
                    'NodeChecks':[]                   | x | disk       | critical | true
                    """)
    void endsOnlyWhenItsOwnCheckBecomesCritical(
            String fields, String node, String check, String status, boolean survives) {
        String id = create(fields);

        setCheck(node, check, status);

        assertThat(ids(test.state()).contains(id)).isEqualTo(survives);
    }

    @Test
    void endsWithItsServiceButNotWithAnotherNode() {
        register("{'Node':'x','SkipNodeUpdate':true,'Check':{'Name':'http','ServiceID':'web','Status':'passing'}}");
        String id = create("'ServiceChecks':[{'ID':'http'}]");

        test.deregister("{\"Node\":\"y\"}");
        assertThat(ids(test.state())).containsExactly(id);
        test.deregister("{\"Node\":\"x\",\"ServiceID\":\"web\"}");
        assertThat(ids(test.state())).isEmpty();
    }

    @Test
    void listsOnlyTheSessionsOfTheRequestedNode() {
        String id = create("'Name':'s'");

        assertThat(test.list("GET /v1/session/node/", "X", "ID")).containsExactly(id);
        assertThat(test.list("GET /v1/session/node/", "y", "ID")).isEmpty();
        assertThat(test.list("GET /v1/session/list", "", "ID")).containsExactly(id);
    }

    @Test
    void survivesOnlyARenameByTheNodesAgent() {
        String id = create("'Name':'s'");
        State before = registerNode(test.state(), "x", true);

        State renamed = registerNode(before, "z", true);

        assertThat(renamed.get(SessionTable.SESSIONS, id).session().node()).isEqualTo("z");
        assertThat(renamed.index("sessions")).isEqualTo(renamed.index());
        assertThat(ids(registerNode(before, "z", false))).isEmpty();
    }

    private static State registerNode(State state, String name, boolean byAgent) {
        JsonNode body = json("{'ID':'%s','Node':'%s','Address':'a'}".formatted(NODE_ID, name));
        var register = new CatalogOp.Register(Json.read(Json.write(body), CatalogRegistration.class), byAgent);
        return Fsm.after(state, state.index() + 1, state.time(), register);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    {'Node':''}                                       | Must provide Node
                    {'Node':'unknown'}                                | Missing node registration
                    {'Node':'x','NodeChecks':['unknown']}             | Missing check 'unknown'
                    {'Node':'x','NodeChecks':['disk','other']}        | Check 'other' is in critical state
                    {'Node':'x','Checks':[],'ServiceChecks':[{'ID':'other'}]} | Check 'other' is in critical state
                    {'Node':'x','Behavior':'keep'}                    | Invalid Behavior
                    {'Node':'x','TTL':'9999ms'}                       | Invalid Session TTL
                    {'Node':'x','TTL':'24h1ms'}                       | Invalid Session TTL
                    {'Node':'x','TTL':'soon'}                         | invalid duration
                    """)
    void rejectsInvalidSession(String body, String error) {
        setCheck("x", "other", "critical");

        assertThatThrownBy(() -> test.write("PUT /v1/session/create", "", json(body)))
                .hasMessageContaining(error);
        assertThat(ids(test.state())).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"0s, 0", "10s, 20000", "24h, 172800000"})
    void acceptsTtlAtItsLimits(String ttl, long graceMillis) {
        String id = create("'TTL':'%s'".formatted(ttl));

        assertThat(test.state().get(SessionTable.SESSIONS, id).graceMillis()).isEqualTo(graceMillis);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    'Name':'default'   | 15000
                    'LockDelay':null   | 15000
                    'LockDelay':5      | 5000
                    'LockDelay':1000   | 1
                    'LockDelay':'10m'  | 60000
                    """)
    void lockDelayHasADefaultALimitAndTwoUnits(String fields, long millis) {
        String holder = create(fields);
        String rival = create("'Name':'rival'");
        assertThat(lock(holder)).isTrue();
        test.session("destroy", holder);

        test.nanos.addAndGet(Duration.ofMillis(millis - 1).toNanos());
        assertThat(lock(rival)).isFalse();
        test.nanos.addAndGet(Duration.ofMillis(1).toNanos());
        assertThat(lock(rival)).isTrue();
    }

    private boolean lock(String session) {
        return test.kv(new KvWrite(KvWrite.Verb.LOCK, "k", null, 0, 0, session));
    }

    /** Creates a session on node {@code x}. Unless the fields say otherwise, it has no checks. */
    private String create(String fields) {
        var body = (ObjectNode) json("{'Node':'x','NodeChecks':[]}");
        body.setAll((ObjectNode) json("{" + fields + "}"));
        return test.write("PUT /v1/session/create", "", body).path("ID").asString();
    }

    private JsonNode info(String id) {
        return Json.tree(test.get("GET /v1/session/info/", id).body()).path(0);
    }

    private static List<String> ids(State state) {
        return List.copyOf(state.table(SessionTable.SESSIONS).rows().keySet());
    }

    private void setCheck(String node, String id, String status) {
        register("{'Node':'%s','SkipNodeUpdate':true,'Check':{'Name':'%s','Status':'%s'}}".formatted(node, id, status));
    }

    private void register(String body) {
        test.register(json(body).toString());
    }

    private static JsonNode json(String singleQuoted) {
        return Json.tree(singleQuoted.replace('\'', '"').getBytes(UTF_8));
    }
}
