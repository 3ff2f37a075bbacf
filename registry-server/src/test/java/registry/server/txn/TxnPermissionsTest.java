package registry.server.txn;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.Txn;
import registry.api.TxnResult;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Rule;
import registry.server.TestServer;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * Tests the permissions of operations that depend on each other, and of reads, which must not reveal hidden objects.
 */
class TxnPermissionsTest {
    private static final String NODE_ID = "11111111-2222-3333-4444-555555555555";

    private static State state;

    @BeforeAll
    static void fill() {
        try (var test = new TestServer()) {
            test.register("""
                    {"ID": "%s", "Node": "n", "Address": "a", "Service": {"ID": "web1", "Service": "web"},
                     "Checks": [{"Name": "disk"}, {"Name": "http", "ServiceID": "web1"}]}
                    """.formatted(NODE_ID));
            test.put("app/public", "1");
            test.put("app/secret", "2");
            state = test.state();
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    node:n:read                  | {'Node':{'Verb':'get','Node':{'Node':'n'}}}
                    node:n:read                  | {'Node':{'Verb':'get','Node':{'ID':'%s','Node':'other'}}}
                    node:n:read service:web:read | {'Service':{'Verb':'get','Node':'n','Service':{'ID':'web1','Service':'other'}}}
                    node:n:read                  | {'Check':{'Verb':'get','Check':{'Node':'n','CheckID':'disk'}}}
                    node:n:read service:web:read | {'Check':{'Verb':'get','Check':{'Node':'n','CheckID':'http'}}}
                    key:app/secret:read          | {'KV':{'Verb':'check-session','Key':'app/secret'}}
                    key:absent:write             | {'KV':{'Verb':'check-not-exists','Key':'absent'}}
                    """)
    void requiresExactlyItsPermissions(String needs, String template) {
        String op = template.formatted(NODE_ID);
        List<String> permissions = List.of(needs.split(" "));
        assertThat(run(op, permissions, false).errors()).isNull();

        for (String missing : permissions) {
            String weaker = missing.replace("read", "deny").replace("write", "read");
            assertThat(run(op, List.of(weaker), true).errors())
                    .as(weaker)
                    .singleElement()
                    .matches(failure -> failure.what().startsWith("Permission denied"));
        }
    }

    @Test
    void omitsHiddenKeysWhetherOrNotTheyExist() {
        var ops = new ArrayList<String>();
        for (String verb : List.of("get", "get-or-empty", "get-tree")) {
            for (String key : List.of("app/public", "app/secret", "app/absent")) {
                ops.add("{'KV':{'Verb':'%s','Key':'%s'}}".formatted(verb, key));
            }
        }
        ops.add("{'KV':{'Verb':'get-tree','Key':'app/'}}");

        TxnResult result = run(String.join(",", ops), List.of("key:app/public:read"), false);

        assertThat(result.results()).map(row -> row.kv().key()).hasSize(4).containsOnly("app/public");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    # The operation on the service | The check                                       | The denial
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'up','ServiceID':'api'        |
                    'Verb':'cas','Node':'N'    | 'Node':'n','Name':'up','ServiceID':'API'        |
                    'Verb':'get','Node':'n'    | 'Node':'n','Name':'up','ServiceID':'api'        | node:write
                    'Verb':'delete','Node':'n' | 'Node':'n','Name':'up','ServiceID':'api'        | node:write
                    'Verb':'set','Node':'m'    | 'Node':'n','Name':'up','ServiceID':'api'        | node:write
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'up','ServiceName':'api'      | node:write
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'up','ServiceID':'web1'       | service:write
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'disk','ServiceID':'api'      | node:write
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'http','ServiceID':'api'      | service:write
                    'Verb':'set','Node':'n'    | 'Node':'n','Name':'serfHealth','ServiceID':'api' | node:write
                    """)
    void serviceWriteCoversOnlyTheChecksOfTheInstanceThatItSets(String service, String check, String denial) {
        String ops = """
                {'Service':{%s,'Service':{'ID':'api','Service':'api'}}}, {'Check':{'Verb':'set','Check':{%s}}}
                """.formatted(service, check);

        List<TxnResult.Failure> errors =
                run(ops, List.of("service:api:write", "node:n:read"), false).errors();

        if (denial == null) {
            assertThat(errors).isNull();
        } else {
            assertThat(errors)
                    .anyMatch(error -> error.opIndex() == 1 && error.what().contains("lacks permission '" + denial));
        }
    }

    /** Runs operations with rules of the form {@code resource:name:access}. */
    private static TxnResult run(String ops, List<String> permissions, boolean allowByDefault) {
        String rules = permissions.stream()
                .map(each -> "%s \"%s\" { policy = \"%s\" }".formatted((Object[]) each.split(":")))
                .collect(Collectors.joining("\n"));
        var caller = new Authorizer("accessor", CompiledPolicy.of(Rule.parse(rules), allowByDefault));
        byte[] json = ("{'Ops':[" + ops + "]}").replace('\'', '"').getBytes(UTF_8);
        return new TxnPermissions(false)
                .run(
                        state,
                        caller,
                        Json.read(json, Txn.class),
                        txn -> TxnExecutor.run(new Tx(state, state.index(), state.time()), txn));
    }
}
