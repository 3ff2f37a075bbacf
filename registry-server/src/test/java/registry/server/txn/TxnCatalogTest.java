package registry.server.txn;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import tools.jackson.databind.JsonNode;

/** Tests the transaction verbs for nodes, services and checks. */
class TxnCatalogTest {
    /** An operation whose placeholders are the verb, the modify index and a value to store. */
    enum Kind {
        NODE("{'Node':{'Verb':'%s','Node':{'Node':'x','ModifyIndex':%d,'Address':'%s'}}}"),
        SERVICE(
                "{'Service':{'Verb':'%s','Node':'n','Service':{'ID':'x','Service':'x','ModifyIndex':%d,'Address':'%s'}}}"),
        CHECK("{'Check':{'Verb':'%s','Check':{'Node':'n','CheckID':'x','Name':'x','ModifyIndex':%d,'Notes':'%s'}}}");

        private final String template;

        Kind(String template) {
            this.template = template;
        }

        String op(String verb, long index, String value) {
            return template.formatted(verb, index, value);
        }
    }

    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void registerNode() {
        test.register("{\"Node\":\"n\",\"Address\":\"10.0.0.1\"}");
    }

    @ParameterizedTest
    @EnumSource
    void casWritesOnlyAtTheCurrentIndex(Kind kind) throws Exception {
        assertFails(kind.op("cas", 1, "wrong"), "index is stale");
        long index = modifyIndex(send(200, kind.op("cas", 0, "first")));

        for (long stale : new long[] {0, index - 1, index + 1}) {
            assertFails(kind.op("cas", stale, "wrong"), "index is stale");
        }
        assertThat(send(200, kind.op("get", 0, "")).toString()).contains("first");

        assertThat(modifyIndex(send(200, kind.op("cas", index, "second")))).isGreaterThan(index);
        assertThat(send(200, kind.op("get", 0, "")).toString()).contains("second");
    }

    @ParameterizedTest
    @EnumSource
    void deleteCasDeletesOnlyAtTheCurrentIndex(Kind kind) throws Exception {
        assertFails(kind.op("delete-cas", 0, ""), "failed to delete");
        long index = modifyIndex(send(200, kind.op("set", 0, "first")));

        for (long stale : new long[] {0, index - 1, index + 1}) {
            assertFails(kind.op("delete-cas", stale, ""), "index is stale");
        }
        send(200, kind.op("delete-cas", index, ""));

        assertFails(kind.op("get", 0, ""), "doesn't exist");
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).contains("n");
    }

    @ParameterizedTest
    @EnumSource
    void failedOperationRollsBackWriteAndDeletion(Kind kind) throws Exception {
        String failing = "{'KV':{'Verb':'check-index','Key':'absent'}}";
        send(200, kind.op("set", 0, "first"));

        assertFails(kind.op("set", 0, "wrong") + "," + failing, "doesn't exist");
        assertFails(kind.op("delete", 0, "") + "," + failing, "doesn't exist");
        assertFails(kind.op("delete", 0, "") + "," + kind.op("purge", 0, ""), "unknown");

        assertThat(send(200, kind.op("get", 0, "")).toString()).contains("first");
        send(200, kind.op("delete", 0, ""));
        assertFails(kind.op("get", 0, ""), "doesn't exist");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{'Node':{'Verb':'set','Node':{'Node':'n','Address':'10.0.0.2'}}}",
                "{'Service':{'Verb':'set','Node':'n','Service':{'ID':'x','Service':'x','Port':81}}}"
            })
    void newAddressDoesNotMakeCheckStaleInTheSameTransaction(String move) throws Exception {
        String check =
                "{'Check':{'Verb':'%s','Check':{'Node':'n','CheckID':'x','Name':'x','ServiceID':'x','Status':'passing','ModifyIndex':%d,'Notes':'%s'}}}";
        send(200, Kind.SERVICE.op("set", 0, ""));
        long index = modifyIndex(send(200, check.formatted("set", 0, "first")));
        String update = check.formatted("cas", index, "second");

        assertFails(move + "," + check.formatted("cas", index - 1, "wrong"), "index is stale");
        assertFails(move + "," + update + "," + update, "index is stale");
        send(200, move + "," + update);
    }

    /** The node {@code n} has no ID, {@code a} has the ID 1, and {@code b} has the ID 2. */
    @ParameterizedTest
    @CsvSource(textBlock = """
            # Name, ID, the node whose index is sent, expected status
            n,   3,  , 409
            a,   3,  , 409
            new, 1,  , 409
            b,   1, a, 409
            n,   1, a, 409
            new, 3,  , 200
            n,   3, n, 200
            a,   1, a, 200
            A,   3, a, 200
            b,   1, b, 200
            new, 1, a, 200
            """)
    void casComparesTheIndexOfTheNodeThatItOverwrites(String name, int id, String indexOf, int status)
            throws Exception {
        String op = "{'Node':{'Verb':'%s','Node':{'Node':'%s','ID':'%s','ModifyIndex':%d,'Address':'%s'}}}";
        send(200, op.formatted("set", "a", new UUID(0, 1), 0, "old"));
        send(200, op.formatted("set", "b", new UUID(0, 2), 0, "old"));
        long index = indexOf == null ? 0 : modifyIndex(send(200, op.formatted("get", indexOf, "", 0, "")));

        send(status, op.formatted("cas", name, new UUID(0, id), index, "written"));

        assertThat(test.list("GET /v1/catalog/nodes", "", "Address").contains("written"))
                .isEqualTo(status == 200);
    }

    @Test
    void deletionWithoutIdKeepsTheNode() throws Exception {
        send(200, "{'Service':{'Verb':'delete','Node':'n','Service':{}}}");
        send(200, "{'Check':{'Verb':'delete','Check':{'Node':'n'}}}");

        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).contains("n");
    }

    @Test
    void deletesNodeByIdRatherThanByName() throws Exception {
        String id = "11111111-2222-3333-4444-555555555555";
        send(200, "{'Node':{'Verb':'set','Node':{'ID':'%s','Node':'x','Address':'a'}}}".formatted(id));

        send(200, "{'Node':{'Verb':'delete','Node':{'ID':'%s','Node':'n'}}}".formatted(id));

        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).contains("n").doesNotContain("x");
    }

    @ParameterizedTest
    @ValueSource(strings = {"delete", "delete-cas"})
    void deletionDefaultsTheIdToTheName(String verb) throws Exception {
        String ops = """
                {'Check':{'Verb':'%1$s','Check':{'Node':'n','Name':'disk','ModifyIndex':%2$d}}},
                {'Service':{'Verb':'%1$s','Node':'n','Service':{'Service':'pg','ModifyIndex':%2$d}}}
                """;
        long index = modifyIndex(send(200, ops.formatted("set", 0)));

        send(200, "{'Service':{'Verb':'delete','Node':'n','Service':{'ID':'other','Service':'pg'}}}");
        send(200, "{'Check':{'Verb':'delete','Check':{'Node':'n','CheckID':'other','Name':'disk'}}}");
        assertThat(test.list("GET /v1/catalog/service/", "pg", "Node")).containsExactly("n");
        assertThat(test.list("GET /v1/health/node/", "n", "CheckID")).containsExactly("disk");

        send(200, ops.formatted(verb, index));
        assertThat(test.list("GET /v1/catalog/service/", "pg", "Node")).isEmpty();
        assertThat(test.list("GET /v1/health/node/", "n", "CheckID")).isEmpty();
    }

    @Test
    void deletionOfNodeNeedsNameOrValidId() throws Exception {
        String op = "{'Node':{'Verb':'delete','Node':{'ID':'%s','Node':'%s'}}}";

        assertFails(op.formatted("", ""), "Must provide node");
        assertFails(op.formatted("1111", "n"), "Bad node ID");
        send(200, op.formatted(new UUID(0, 1), "n"));
        send(200, op.formatted(new UUID(0, 1), ""));

        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).contains("n");
    }

    private void assertFails(String ops, String error) throws InterruptedException {
        assertThat(send(409, ops).path("Errors").findValuesAsString("What"))
                .singleElement()
                .asString()
                .contains(error);
    }

    private static long modifyIndex(JsonNode result) {
        return result.findValue("ModifyIndex").asLong();
    }

    private JsonNode send(int expectedStatus, String ops) throws InterruptedException {
        byte[] body = ("{'Ops':[" + ops + "]}").replace('\'', '"').getBytes(UTF_8);
        var route = ops.contains("'get'") ? TxnEndpoint.READ : TxnEndpoint.APPLY;
        var response = test.server.call(ServerRequest.of(route, Credential.NONE).withBody(body));
        JsonNode result = Json.tree(response.body());
        assertThat(response.status()).as("%s: %s", ops, result).isEqualTo(expectedStatus);
        return result;
    }
}
