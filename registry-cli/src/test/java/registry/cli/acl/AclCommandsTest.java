package registry.cli.acl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.cli.CommandLine;
import tools.jackson.databind.JsonNode;

class AclCommandsTest {
    private static final String ID = "166423ba-beff-2100-7671-580838a3ad2e";
    private static final String TOKEN = """
            {"AccessorID":"166423ba-beff-2100-7671-580838a3ad2e","SecretID":"a65054d4","Description":"t",
            "Policies":[{"ID":"5c2ae66b","Name":"kvp"}],"ServiceIdentities":[{"ServiceName":"web"}],
            "NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}],"Local":false,
            "CreateTime":"2026-11-22T12:01:26.83868816Z","Hash":"AP8=","CreateIndex":16,"ModifyIndex":17}
            """;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    @Test
    void updateOfRolePreservesExistingFieldsUnlessMergingIsOff() {
        String role = """
                {"ID":"%s","Name":"r","Description":"kept-text","Policies":[{"ID":"kept-policy"}],
                "TemplatedPolicies":[{"TemplateName":"builtin/dns"}]}
                """.formatted(ID);
        line.on("GET /v1/acl/role/" + ID, 200, role).on("PUT /v1/acl/role/" + ID, 200, role);
        String[] preserved = {"kept-text", "kept-policy", "builtin/dns"};

        line.run("acl", "role", "update", "-id=" + ID, "-name=s");
        assertThat(line.requests().getLast()).startsWith("PUT").contains(preserved);

        line.run("acl", "role", "update", "-id=" + ID, "-name=s", "-no-merge");
        assertThat(line.requests().getLast()).startsWith("PUT").doesNotContain(preserved);
    }

    @Test
    void printsExpirationTimeInUtc() {
        line.on("GET /v1/acl/token/self", 200, "{\"ExpirationTime\":\"2026-11-23T01:00:00+02:00\"}");

        assertThat(line.run("acl", "token", "read", "-self").out()).contains("2026-11-22 23:00:00 +0000 UTC");
    }

    @Test
    void createsTokenFromFlagsAndPrintsConsulFormat() {
        line.on("PUT /v1/acl/token", 200, TOKEN);

        var result = line.run(
                "acl",
                "token",
                "create",
                "-description=t",
                "-policy-name=kvp",
                "-service-identity=web:dc1,dc2",
                "-node-identity=n1:dc1",
                "-expires-ttl=1h");

        assertThat(result.out()).isEqualTo("""
                        AccessorID:       166423ba-beff-2100-7671-580838a3ad2e
                        SecretID:         a65054d4
                        Description:      t
                        Local:            false
                        Create Time:      2026-11-22 12:01:26 +0000 UTC
                        Policies:
                           5c2ae66b - kvp
                        Service Identities:
                           web (Datacenters: all)
                        Node Identities:
                           n1 (Datacenter: dc1)
                        """);
        assertThat(line.requests())
                .containsExactly("PUT /v1/acl/token {\"Description\":\"t\",\"Policies\":[{\"Name\":\"kvp\"}],"
                        + "\"ServiceIdentities\":[{\"ServiceName\":\"web\",\"Datacenters\":[\"dc1\",\"dc2\"]}],"
                        + "\"NodeIdentities\":[{\"NodeName\":\"n1\",\"Datacenter\":\"dc1\"}],"
                        + "\"AccessorID\":\"\",\"SecretID\":\"\",\"Local\":false,\"ExpirationTTL\":\"1h\"}");
    }

    @Test
    void rejectsTokenWithoutGrants() {
        assertThat(line.run("acl", "token", "create", "-description=t").err())
                .startsWith("Cannot create a token without specifying -policy-name");
        assertThat(line.requests()).isEmpty();
    }

    @Test
    void resolvesUniqueIdPrefix() {
        line.on("GET /v1/acl/tokens", 200, "[" + TOKEN + ",{\"AccessorID\":\"16ff\"}]")
                .on("DELETE /v1/acl/token/" + ID, 200, "true");

        assertThat(line.run("acl", "token", "delete", "-id=166").out())
                .isEqualTo("Token \"" + ID + "\" deleted successfully\n");
        assertThat(line.run("acl", "token", "delete", "-id=16").err())
                .isEqualTo("Error deleting token: more than one token \"16\"\n");
        assertThat(line.run("acl", "token", "delete", "-id=3").err())
                .isEqualTo("Error deleting token: no token \"3\"\n");
    }

    @ParameterizedTest
    @CsvSource({"app, Role \"1\"", "Ops, Role \"2\"", "ops, Role \"3\"", "OPS, more than one role"})
    void prefersExactNameAndOtherwiseIgnoresCase(String name, String expected) {
        line.on("GET /v1/acl/roles", 200, """
                [{"ID":"1","Name":"App"},{"ID":"2","Name":"Ops"},{"ID":"3","Name":"ops"}]
                """);
        for (int id = 1; id <= 3; id++) {
            line.on("DELETE /v1/acl/role/" + id, 200, "true");
        }

        var result = line.run("acl", "role", "delete", "-name=" + name);

        assertThat(result.out() + result.err()).contains(expected);
    }

    @Test
    void resolvesIdsOfPoliciesAndRolesToAttach() {
        line.on("GET /v1/acl/policies", 200, "[{\"ID\":\"" + ID + "\"},{\"ID\":\"16ff\"}]")
                .on("GET /v1/acl/roles", 200, "[{\"ID\":\"77aa\"}]")
                .on("PUT /v1/acl/token", 200, TOKEN);

        line.run("acl token create -policy-id=166 -policy-id=global-management -role-id=7".split(" "));

        assertThat(line.requests().getLast())
                .contains(
                        "\"Policies\":[{\"ID\":\"" + ID + "\"},",
                        "{\"ID\":\"00000000-0000-0000-0000-000000000001\"}]",
                        "\"Roles\":[{\"ID\":\"77aa\"}]");
    }

    /** The anonymous token has the same ID as the read-only policy. */
    @ParameterizedTest
    @CsvSource({
        "-policy-id=16, more than one policy",
        "-policy-id=anonymous, no policy",
        "-role-id=global-management, no role",
        "-role-id=, -role-id is empty"
    })
    void attachesNothingUnlessIdSelectsOneObject(String flag, String error) {
        line.on("GET /v1/acl/policies", 200, "[{\"ID\":\"" + ID + "\"},{\"ID\":\"16ff\"}]")
                .on("GET /v1/acl/roles", 200, "[{\"ID\":\"77aa\"}]");

        assertThat(line.run("acl", "token", "create", flag).err()).contains(error);
        assertThat(line.requests()).noneMatch(request -> request.startsWith("PUT"));
    }

    @Test
    void tokenUpdateReplacesOnlySpecifiedFields() {
        String path = "/v1/acl/token/" + ID;
        String merged =
                "PUT %s {\"Policies\":[{\"Name\":\"b\"},{\"ID\":\"5c2ae66b\",\"Name\":\"kvp\"}],\"ServiceIdentities\":[{\"ServiceName\":\"web\"}],\"NodeIdentities\":[{\"NodeName\":\"n1\",\"Datacenter\":\"dc1\"}],\"Description\":\"t\",\"Local\":false}"
                        .formatted(path);
        line.on("GET " + path, 200, TOKEN).on("PUT " + path, 200, TOKEN);

        line.run("acl", "token", "update", "-id=" + ID, "-policy-name=b");
        line.run("acl", "token", "update", "-id=" + ID, "-policy-name=b", "-merge-policies");
        line.run("acl", "token", "update", "-accessor-id=" + ID, "-append-policy-name=b");
        line.run("acl", "token", "update", "-id=" + ID, "-description=d");

        assertThat(line.requests())
                .filteredOn(request -> request.startsWith("PUT"))
                .containsExactly(
                        "PUT %s {\"Policies\":[{\"Name\":\"b\"}],\"ServiceIdentities\":[{\"ServiceName\":\"web\"}],\"NodeIdentities\":[{\"NodeName\":\"n1\",\"Datacenter\":\"dc1\"}],\"Description\":\"t\",\"Local\":false}"
                                .formatted(path),
                        merged,
                        merged,
                        "PUT %s {\"Description\":\"d\",\"Policies\":[{\"ID\":\"5c2ae66b\",\"Name\":\"kvp\"}],\"ServiceIdentities\":[{\"ServiceName\":\"web\"}],\"NodeIdentities\":[{\"NodeName\":\"n1\",\"Datacenter\":\"dc1\"}],\"Local\":false}"
                                .formatted(path));
    }

    @Test
    void printsPoliciesInConsulFormat() {
        String policy =
                "{\"ID\":\"5c2ae66b\",\"Name\":\"kvp\",\"Description\":\"d\",\"Rules\":\"acl = \\\"read\\\"\",\"Hash\":\"AP8=\",\"CreateIndex\":1,\"ModifyIndex\":2}";
        line.on("PUT /v1/acl/policy", 200, policy)
                .on(
                        "GET /v1/acl/policies",
                        200,
                        "[{\"ID\":\"5c2ae66b\",\"Name\":\"kvp\",\"Description\":\"d\",\"Datacenters\":null}]");

        assertThat(line.run("acl", "policy", "create", "-name=kvp", "-rules=acl = \"read\"", "-meta")
                        .out())
                .isEqualTo("""
                        ID:           5c2ae66b
                        Name:         kvp
                        Description:  d
                        Datacenters: \s
                        Hash:         00ff
                        Create Index: 1
                        Modify Index: 2
                        Rules:
                        acl = "read"
                        """);
        assertThat(line.run("acl", "policy", "list").out())
                .isEqualTo("kvp:\n   ID:           5c2ae66b\n   Description:  d\n   Datacenters:  \n");
    }

    @Test
    void bootstrapWaitsForLeader() throws InterruptedException {
        line.on("PUT /v1/acl/bootstrap", 500, "No cluster leader");
        line.on(
                "GET /v1/health/summary",
                200,
                "{\"Problems\": [{\"Title\": \"No leader\", \"Detail\": \"found 2 of 3\"}]}");
        var result = new CommandLine.Result[1];
        Thread command = Thread.ofVirtual().start(() -> result[0] = line.run("acl", "bootstrap"));
        await().until(() -> line.requests().size() >= 4);
        line.on("PUT /v1/acl/bootstrap", 200, TOKEN);
        command.join();

        assertThat(result[0].out()).contains("SecretID:         a65054d4");
        assertThat(result[0].err())
                .containsOnlyOnce("No leader: found 2 of 3")
                .contains("Waiting for the servers", "registry acl token create");
    }

    @Test
    void checkPrintsDecidingRule() {
        line.on("GET /v1/acl/token/self?expanded=", 200, """
                {"AccessorID":"a","AgentACLDefaultPolicy":"deny","ExpandedPolicies":[
                {"Name":"one","Rules":"service_prefix \\"\\" { policy = \\"read\\" }"},
                {"Name":"two","Rules":"service \\"web\\" { policy = \\"write\\" }"}]}
                """);

        var allowed = line.run("acl", "check", "service:write", "web");
        assertThat(allowed.out())
                .isEqualTo(
                        "'service:write' on \"web\": yes, by policy \"two\": service \"web\" { policy = \"write\" }\n");
        var denied = line.run("acl", "check", "key:read", "x");
        assertThat(denied.code()).isEqualTo(2);
        assertThat(denied.err()).isEqualTo("'key:read' on \"x\": no, by the default policy\n");
    }

    @Test
    void checkIgnoresUnknownNamesAndDeniesTokenWithUnreadablePolicy() {
        String token = """
                {"AccessorID":"a","AgentACLDefaultPolicy":"allow","ExpandedPolicies":[
                {"Name":"one","Rules":"kv = 1 acl = \\"read\\""},{"Name":"two","Rules":"%s"}]}
                """;
        line.on("GET /v1/acl/token/self?expanded=", 200, token.formatted(""));
        line.on("GET /v1/acl/token/" + ID + "?expanded=", 200, token.formatted("key {"));

        assertThat(line.run("acl", "check", "acl:read").out()).contains("yes, by policy \"one\"");
        var denied = line.run("acl", "check", "-id=" + ID, "acl:read");
        assertThat(denied.code()).isEqualTo(2);
        assertThat(denied.err()).contains("no, because policy \"two\" is unreadable: ");
    }

    @Test
    void listsDenialsWithMissingRule() {
        line.on("GET /v1/acl/denials", 200, """
                [{"AccessorID":"00000000-0000-0000-0000-000000000002","Permission":"key:write","Name":"x",
                "Rule":"key \\"x\\" { policy = \\"write\\" }","Count":214,"SecondsAgo":7}]
                """);
        assertThat(line.run("acl", "denials").out()).isEqualTo("""
                        Count  Last    AccessorID  Rule
                        214    7s ago  anonymous   key "x" { policy = "write" }
                        """);
    }

    @Test
    void printsOnlySecretAndReadsItFromStandardInput() {
        String token = "{\"AccessorID\":\"a\",\"SecretID\":\"s\"}";
        line.on("PUT /v1/acl/bootstrap", 200, token)
                .on("PUT /v1/acl/token", 200, token)
                .on("PUT /v1/agent/token/dns", 200, "");

        assertThat(line.run("acl", "bootstrap", "-secret-only").out()).isEqualTo("s\n");
        assertThat(line.run("acl", "token", "create", "-policy-name=p", "-secret-only")
                        .out())
                .isEqualTo("s\n");
        line.runWith("s\n", "acl", "set-agent-token", "dns", "-");
        assertThat(line.requests()).endsWith("PUT /v1/agent/token/dns {\"Token\":\"s\"}");
    }

    @Test
    void keepsAgentTokenWhenStandardInputIsEmpty() {
        assertThat(line.runWith("", "acl", "set-agent-token", "dns", "-").err()).contains("is empty");
        assertThat(line.requests()).isEmpty();
    }

    @Test
    void setsAgentToken() {
        line.on("PUT /v1/agent/token/agent", 200, "");
        assertThat(line.run("acl", "set-agent-token", "agent", "s").out())
                .isEqualTo("ACL token \"agent\" set successfully\n");
        assertThat(line.requests()).containsExactly("PUT /v1/agent/token/agent {\"Token\":\"s\"}");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    role  | -service-identity=web:dc2                           | web:dc2 db:
                    token | -service-identity=web:dc2 -merge-service-identities | web:dc2 db:
                    token | -append-service-identity=web:dc2                    | web:dc2 db:
                    token | -append-service-identity=db                         | db: web: web:dc1
                    token | -service-identity=web:dc2                           | web:dc2
                    role  | -service-identity=api                               | api: web: db: web:dc1
                    """)
    void updateReplacesServiceIdentityOfSameName(String kind, String flags, String expected) {
        JsonNode body = update(kind, flags, """
                {"ServiceIdentities": [{"ServiceName": "web"}, {"ServiceName": "db"},
                                       {"ServiceName": "web", "Datacenters": ["dc1"]}]}
                """);

        assertThat(body.path("ServiceIdentities"))
                .map(each -> each.path("ServiceName").asString() + ":"
                        + each.at("/Datacenters/0").asString())
                .containsExactly(expected.split(" "));
    }

    @ParameterizedTest
    @CsvSource({"n1:dc1, 1", "n1:dc2, 2"})
    void updateDoesNotRepeatNodeIdentity(String identity, int count) {
        assertThat(update("token", "-append-node-identity=" + identity, TOKEN).path("NodeIdentities"))
                .hasSize(count);
    }

    /** Runs an update of an existing object, and returns the body of its request. */
    private JsonNode update(String kind, String flags, String existing) {
        String path = "/v1/acl/%s/%s".formatted(kind, ID);
        line.on("GET " + path, 200, existing).on("PUT " + path, 200, existing);

        var result =
                line.run("acl %s update -id=%s %s".formatted(kind, ID, flags).split(" "));

        assertThat(result.code()).as(result.err()).isZero();
        return Json.tree(line.requests().getLast().split(" ", 3)[2].getBytes(UTF_8));
    }

    @ParameterizedTest
    @CsvSource({"-accept, PUT", "-accept=false, GET", "-accept -accept=0, GET"})
    void resumesReplicationOnlyIfAcceptIsOn(String flags, String method) {
        line.run(("acl replication " + flags).split(" "));

        assertThat(line.requests()).containsExactly(method + " /v1/acl/replication");
    }
}
