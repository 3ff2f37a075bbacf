package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.common.acl.DefaultPolicy;
import registry.rpc.Credential;
import registry.rpc.RequestId;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.config.AclConfig;

/**
 * Tests writes that are authorized while an earlier command, which changes the required permissions, is still waiting
 * to be committed.
 */
class OutdatedAuthorizationTest {
    private static final RequestId WRITE_ID = new RequestId("client", 1, 1);
    private static final String REGISTER = "PUT /v1/catalog/register";

    @TempDir
    Path dataDir;

    @AutoClose
    private TestServer test;

    private String token;
    private String query = "";

    @BeforeEach
    void start() {
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root");
        test = new TestServer(dataDir, acl);
        await().ignoreExceptions()
                .until(() -> test.text("GET /v1/acl/policies", "", "token=root").contains("read-only"));
        String rules = """
                service_prefix "app" { policy = "write" }
                node "n" { policy = "read" }
                node "NEW" { policy = "write" }
                session "NEW" { policy = "write" }
                query "app" { policy = "write" }
                """;
        manage("PUT /v1/acl/policy", Map.of("Name", "app", "Rules", rules), "ID");
        var policies = Map.of("Policies", List.of(Map.of("Name", "app")));
        token = manage("PUT /v1/acl/token", policies, "SecretID");
        query = manage("POST /v1/query", Map.of("Name", "app", "Service", Map.of("Service", "app")), "ID");
        call(
                "root",
                REGISTER,
                "{'Node':'n','Address':'a','Service':{'Service':'app'},'Check':{'CheckID':'c','ServiceID':'app'}}");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'Service':'web'}}            | PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'ID':'web','Service':'app'}}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'Service':'APP2'}}           | PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'ID':'x','Service':'app2'}}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Check':{'CheckID':'d'}}                | Catalog.Register           | {'Node':'n','Address':'a','Checks':[{'CheckID':'d','ServiceID':'app'}]}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'b'}                                        | PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'Service':'app'}}
                    PUT /v1/catalog/deregister | {'Node':'n'}                                                      | PUT /v1/catalog/register   | {'Node':'n','SkipNodeUpdate':true,'Service':{'Service':'app'}}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','ID':'{id}'}                            | PUT /v1/catalog/register   | {'Node':'NEW','Address':'a','ID':'{id}'}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'ID':'app','Service':'web'}} | PUT /v1/catalog/deregister | {'Node':'n','ServiceID':'app'}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Check':{'CheckID':'c'}}                | PUT /v1/catalog/deregister | {'Node':'n','CheckID':'c'}
                    PUT /v1/catalog/register   | {'Node':'new','Address':'a'}                                      | PUT /v1/catalog/deregister | {'Node':'NEW'}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'Service':'web'}}            | Txn.Apply                  | {'Ops':[{'Service':{'Verb':'set','Node':'n','Service':{'ID':'web','Service':'app'}}}]}
                    PUT /v1/catalog/register   | {'Node':'n','Address':'a','Service':{'Service':'web'}}            | Txn.Apply                  | {'Ops':[{'Service':{'Verb':'set','Node':'n','Service':{'Service':'app'}}},{'Service':{'Verb':'get','Node':'n','Service':{'ID':'web','Service':'app'}}}]}
                    PUT /v1/catalog/register   | {'Node':'new','Address':'a'}                                      | PUT /v1/session/create     | {'Node':'NEW','Checks':[]}
                    PUT /v1/query/             | {'Name':'web','Service':{'Service':'web'}}                        | PUT /v1/query/             | {'Name':'app','Service':{'Service':'app'}}
                    PUT /v1/query/             | {'Name':'web','Service':{'Service':'web'}}                        | DELETE /v1/query/          | {}
                    """)
    void deniesWriteThatNeedsAnotherPermissionWhenItIsApplied(
            String earlierRoute, String earlierBody, String route, String body) {
        assertThat(race(earlierRoute, earlierBody, route, body)).contains("Permission denied");
    }

    @Test
    void appliesWriteIfTheCallerAlsoHasTheNewPermission() {
        String instance = "{'Node':'n','Address':'a','Service':{'ID':'x','Service':'%s'}}";

        assertThat(race(REGISTER, instance.formatted("app1"), REGISTER, instance.formatted("app2")))
                .isEqualTo("true");
        assertThat(test.text("GET /v1/catalog/services", "", "token=root"))
                .contains("app2")
                .doesNotContain("app1");

        // A retry of the same write gets the stored result and is not applied again.
        call("root", "PUT /v1/catalog/deregister", "{'Node':'n','ServiceID':'x'}");
        assertThat(callAs(WRITE_ID.asRetry(), REGISTER, instance.formatted("app2")))
                .isEqualTo("true");
        assertThat(test.text("GET /v1/catalog/services", "", "token=root")).doesNotContain("app2");
    }

    /** Returns the response to a write that was proposed behind an uncommitted one. */
    private String race(String earlierRoute, String earlierBody, String route, String body) {
        test.consensus.stall();
        var earlier = new FutureTask<>(() -> call("root", earlierRoute, earlierBody));
        Thread.startVirtualThread(earlier);
        await().until(() -> test.consensus.uncommitted() == 1);
        var later = new FutureTask<>(() -> callAs(WRITE_ID, route, body));
        Thread.startVirtualThread(later);
        await().until(() -> test.consensus.uncommitted() == 2);
        test.consensus.resume();
        await().until(() -> earlier.isDone() && later.isDone());
        assertThat(earlier.resultNow()).isIn("true", "");
        return later.resultNow();
    }

    private String callAs(RequestId id, String route, String body) {
        try {
            return WriteContext.as(id, () -> call(token, route, body));
        } catch (ApiException e) {
            return e.text();
        }
    }

    private String call(String secret, String route, String body) {
        String json = body.replace('\'', '"').replace("{id}", "11111111-2222-3333-4444-555555555555");
        return TestServer.write(
                test.server,
                ServerRequest.of(
                                TestRoutes.named(route), new Credential.Token(secret), route.endsWith("/") ? query : "")
                        .withBody(json.getBytes(UTF_8)));
    }

    private String manage(String route, Object body, String field) {
        return test.as("root").write(route, "", body).path(field).asString();
    }
}
