package registry.server.acl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AclGrants;
import registry.api.AclGrants.Link;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Permission;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

final class AclEndpointTest {
    private static final String ROOT = "root";
    private static final String READ_APP = "key_prefix \"app/\" { policy = \"read\" }";

    @TempDir
    private Path dataDir;

    @AutoClose
    private TestServer test;

    @BeforeEach
    void start() {
        test = new TestServer(
                dataDir,
                AclConfig.enabledWith(DefaultPolicy.DENY)
                        .withInitialManagement(ROOT)
                        .withTrustedMembers(true));
        await().ignoreExceptions()
                .until(() ->
                        test.text("GET /v1/acl/token/self", "", "token=root").contains("root"));
    }

    private static AclGrants policies(String... names) {
        List<Link> links =
                List.of(names).stream().map(name -> new Link("", name)).toList();
        return new AclGrants(links, List.of(), List.of(), List.of());
    }

    private static AclToken token(String description, AclGrants grants) {
        return new AclToken("", "", description, List.of(), grants, false, "", "", "", "", 0, 0);
    }

    private JsonNode write(String route, String id, Object body) {
        return test.as(ROOT).write(route, id, body);
    }

    private JsonNode create(AclToken token) {
        return write("PUT /v1/acl/token", "", token);
    }

    private JsonNode createWithTtl(String lifetime) {
        return write("PUT /v1/acl/token", "", Map.of("ExpirationTTL", lifetime));
    }

    private JsonNode update(JsonNode before, AclToken token) {
        return write("PUT /v1/acl/token/", accessor(before), token);
    }

    private void delete(String kind, String id) {
        assertThat(write("DELETE /v1/acl/" + kind + "/", id, "").asBoolean()).isTrue();
    }

    private JsonNode policy(String name, String rules) {
        return write("PUT /v1/acl/policy", "", AclPolicy.of("", name, "", rules));
    }

    private JsonNode policy(String id, String name, String rules) {
        return write("PUT /v1/acl/policy/", id, AclPolicy.of("", name, "", rules));
    }

    private JsonNode role(String name, AclGrants grants) {
        return write("PUT /v1/acl/role", "", new AclRole("", name, "", grants, "", 0, 0));
    }

    private JsonNode bootstrap(String caller, String secret) {
        return test.as(caller).write("PUT /v1/acl/bootstrap", "", Map.of("BootstrapSecret", secret));
    }

    private static JsonNode json(String text) {
        return Json.tree(text.getBytes(UTF_8));
    }

    private CompiledPolicy rules(JsonNode token) {
        String text = test.text(AclEndpoint.GRANT.name(), "", "token=" + secret(token));
        return Json.read(text.getBytes(UTF_8), ResolvedToken.class).rules();
    }

    private static String secret(JsonNode token) {
        return token.path("SecretID").asString();
    }

    private static String accessor(JsonNode token) {
        return token.path("AccessorID").asString();
    }

    private static void assertRejected(String text, ThrowingCallable call) {
        assertThatThrownBy(call).isInstanceOf(ApiException.class).hasMessageStartingWith(text);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ROOT, "unknown"})
    void rejectedBootstrapDoesNotAppendToLog(String token) {
        await().until(() -> test.text("GET /v1/acl/policies", "", "token=root").contains("read-only"));
        long before = test.consensus.index();
        assertRejected("Permission denied: ACL bootstrap no longer allowed", () -> bootstrap(token, ""));
        assertThat(test.consensus.index()).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "unknown"})
    void resetFileAllowsOneMoreBootstrap(String caller) throws IOException {
        Path file = dataDir.resolve("acl-bootstrap-reset");
        Files.writeString(file, "4711\n");
        String error = "";
        try {
            bootstrap("", "");
        } catch (ApiException e) {
            error = e.text();
        }
        assertThat(error).startsWith("Invalid bootstrap reset index (specified 4711, reset index: ");
        Files.writeString(file, error.replaceAll(".*: |\\)", ""));
        String chosen = UUID.randomUUID().toString();

        JsonNode token = bootstrap(caller, chosen);

        assertThat(secret(token)).isEqualTo(chosen);
        assertThat(rules(token)).isEqualTo(CompiledPolicy.ALL);
        assertThat(file).doesNotExist();
        assertRejected("Permission denied: ", () -> bootstrap("", ""));
    }

    @Test
    void createsTokenIfPathEndsWithSlash() {
        JsonNode created = write("PUT /v1/acl/token/", "", Map.of("Description", "new"));

        assertThat(AclTables.token(test.state(), accessor(created)).description())
                .isEqualTo("new");
    }

    @Test
    void combinesRulesOfPoliciesRolesAndIdentities() {
        policy("app", READ_APP);
        var localIdentity = new AclGrants.NodeIdentity("n1", "dc1");
        var remoteIdentity = new AclGrants.NodeIdentity("n2", "dc2");
        var web = new AclGrants.ServiceIdentity("web", List.of());
        role("ops", new AclGrants(List.of(), List.of(web), List.of(localIdentity, remoteIdentity), List.of()));

        JsonNode token = create(
                new AclToken("", "", "", List.of(new Link("", "ops")), policies("app"), false, "", "", "", "", 0, 0));

        assertThat(token.at("/Policies/0/Name").asString()).isEqualTo("app");
        assertThat(token.at("/Roles/0/Name").asString()).isEqualTo("ops");
        CompiledPolicy rules = rules(token);
        assertThat(rules.allows(Permission.read(Resource.KEY, "app/x"))).isTrue();
        assertThat(rules.allows(Permission.write(Resource.KEY, "app/x"))).isFalse();
        assertThat(rules.allows(Permission.write(Resource.SERVICE, "web"))).isTrue();
        assertThat(rules.allows(Permission.write(Resource.NODE, "n1"))).isTrue();
        assertThat(rules.allows(Permission.write(Resource.NODE, "n2"))).isFalse();
    }

    @Test
    void expandedTokenIncludesSyntheticPolicies() {
        var web = new AclGrants.ServiceIdentity("web", List.of());
        JsonNode token = create(token("", new AclGrants(List.of(), List.of(web), List.of(), List.of())));

        JsonNode expanded = json(test.text("GET /v1/acl/token/self", "", "token=" + secret(token), "expanded"));

        assertThat(expanded.path("AgentACLDefaultPolicy").asString()).isEqualTo("deny");
        assertThat(expanded.at("/ExpandedPolicies/0/Name").asString()).isEqualTo("service identity web");
        assertThat(expanded.at("/ExpandedPolicies/0/Rules").asString())
                .startsWith("service \"web\" { policy = \"write\" }\n");
    }

    @Test
    void queryForExpandedTokenReturnsAfterItsPolicyHasChanged() {
        String id = policy("app", READ_APP).path("ID").asString();
        String accessor = accessor(create(token("", policies("app"))));
        String route = "GET /v1/acl/token/";
        long index = test.index(route, accessor, "token=root", "expanded");

        policy(id, "app", "");

        var query = test.startBlockingQuery(route, accessor, index, "token=root", "expanded");
        assertThat(TestServer.get(query).body()).asString(UTF_8).doesNotContain("app/");
    }

    @Test
    void tokenLinksReflectPolicyRenameAndDeletion() {
        String id = policy("app", READ_APP).path("ID").asString();
        JsonNode token = create(token("", policies("app")));
        var name = "/Policies/0/Name";

        policy(id, "renamed", READ_APP);
        assertThat(read(token).at(name).asString()).isEqualTo("renamed");

        delete("policy", id);
        assertThat(read(token).has("Policies")).isFalse();
        assertThat(rules(token)).isEqualTo(CompiledPolicy.of(List.of(), false));
    }

    private JsonNode read(JsonNode token) {
        return json(test.text("GET /v1/acl/token/", accessor(token), "token=root"));
    }

    @Test
    void updateReplacesGrantsAndKeepsSecret() {
        policy("app", READ_APP);
        JsonNode before = create(token("one", policies("app")));
        var changed = token("two", AclGrants.NONE);

        JsonNode after = update(before, changed);

        assertThat(secret(after)).isEqualTo(secret(before));
        assertThat(after.path("Description").asString()).isEqualTo("two");
        assertThat(after.has("Policies")).isFalse();
        assertThat(after.path("Hash")).isNotEqualTo(before.path("Hash"));
        assertThat(after.path("CreateIndex")).isEqualTo(before.path("CreateIndex"));
    }

    @Test
    void cloneKeepsGrantsAndGetsNewSecret() {
        policy("app", READ_APP);
        JsonNode deleted = policy("deleted", READ_APP);
        JsonNode source = create(token("one", policies("app", "deleted")));
        delete("policy", deleted.path("ID").asString());

        JsonNode clone = write("PUT /v1/acl/token/*/clone", accessor(source), Map.of());

        assertThat(clone.path("Policies").findValuesAsString("Name")).containsExactly("app");
        assertThat(clone.path("Description").asString()).isEqualTo("one");
        assertThat(secret(clone)).isNotEqualTo(secret(source));
    }

    @Test
    void expiredTokenIsUnknownAndThenRemoved() {
        JsonNode token = createWithTtl("1m");
        assertThat(token.path("ExpirationTime").asString()).isNotEmpty();
        assertThat(rules(token)).isNotNull();

        test.nanos.addAndGet(Duration.ofMinutes(1).toNanos());
        test.members.put("n1", "127.0.0.1", 8300, MembershipView.State.ALIVE);

        await().until(() -> !test.text("GET /v1/acl/tokens", "", "token=root").contains(accessor(token)));
        assertRejected("ACL not found", () -> grant(secret(token)));
        await().until(() -> test.state().get(AclTables.TOKENS, accessor(token)) == null);
    }

    @Test
    void keepsRequestedExpirationTimeAndIgnoresRequestedCreateIndex() {
        String time =
                Instant.now().plusSeconds(3600).truncatedTo(ChronoUnit.SECONDS).toString();
        var requested = new AclToken("", "", "", List.of(), AclGrants.NONE, false, "", time, "", "", 90_000, 0);

        JsonNode token = create(requested);
        JsonNode updated = update(token, requested);

        assertThat(token.path("ExpirationTime").asString()).isEqualTo(time);
        assertThat(updated.path("ExpirationTime").asString()).isEqualTo(time);
        assertThat(token.path("CreateIndex").asLong()).isLessThan(90_000);
        assertThat(updated.path("CreateIndex")).isEqualTo(token.path("CreateIndex"));
    }

    @ParameterizedTest
    @CsvSource({"policy, Policies", "role, Roles"})
    void prefersExactNameAndOtherwiseIgnoresCase(String kind, String links) {
        Function<String, String> linked =
                name -> write("PUT /v1/acl/token", "", Map.of(links, List.of(Map.of("Name", name))))
                        .at("/" + links + "/0/Name")
                        .asString();
        Function<String, String> read = name -> test.text("GET /v1/acl/" + kind + "/name/", name, "token=root");
        write("PUT /v1/acl/" + kind, "", Map.of("Name", "Ops"));

        assertThat(linked.apply("ops")).isEqualTo("Ops");
        assertThat(read.apply("OPS")).contains("\"Ops\"");

        write("PUT /v1/acl/" + kind, "", Map.of("Name", "ops"));

        for (String name : List.of("Ops", "ops")) {
            assertThat(linked.apply(name)).isEqualTo(name);
            assertThat(read.apply(name)).contains('"' + name + '"');
        }
        assertRejected("No such ACL " + kind, () -> linked.apply("OPS"));
    }

    @Test
    void linksReadsAndUpdatesIgnoreCase() {
        String id = policy("App", READ_APP).path("ID").asString().toUpperCase(Locale.ROOT);

        assertThat(role("r", policies("app")).at("/Policies/0/Name").asString()).isEqualTo("App");
        JsonNode token =
                create(token("linked", new AclGrants(List.of(new Link(id, "")), List.of(), List.of(), List.of())));
        assertThat(descriptions("policy=" + id)).containsExactly("linked");
        assertThat(test.text("GET /v1/acl/policy/", id, "token=root")).contains("App");
        assertThat(update(token, token("", policies("APP")))
                        .at("/Policies/0/Name")
                        .asString())
                .isEqualTo("App");
    }

    @Test
    void deletesTokenByCaseInsensitiveId() {
        JsonNode token = create(token("", AclGrants.NONE));

        delete("token", accessor(token).toUpperCase(Locale.ROOT));

        assertRejected("ACL not found", () -> grant(secret(token)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"policy", "role", "token", "no policy", "no role", "no token"})
    void agentIsNotifiedOnlyOfChangesThatAffectItsToken(String change) {
        String policy = policy("app", READ_APP).path("ID").asString();
        String role = role("app", policies("app")).path("ID").asString();
        JsonNode token = write("PUT /v1/acl/token", "", Map.of("Roles", List.of(Map.of("ID", role))));
        String route = AclEndpoint.GRANT.name();
        String caller = "token=" + secret(token);
        long index = test.index(route, "", caller);
        TestServer.Pending pending = test.startBlockingQuery(route, "", index, caller);

        policy("unrelated", READ_APP);
        delete("token", accessor(create(token("", policies("app")))));
        switch (change) {
            case "policy" -> policy(policy, "app", "");
            case "role" -> write("PUT /v1/acl/role/", role, Map.of("Name", "app"));
            case "token" -> update(token, token("", AclGrants.NONE));
            case "no policy" -> delete("policy", policy);
            case "no role" -> delete("role", role);
            default -> delete("token", accessor(token));
        }

        // The second query stands for an agent that was between two queries during the change.
        for (var query : List.of(pending, test.startBlockingQuery(route, "", index, caller))) {
            if (change.equals("no token")) {
                assertThatThrownBy(() -> TestServer.get(query)).hasMessageContaining("ACL not found");
            } else {
                assertThat(TestServer.get(query).body()).asString(UTF_8).doesNotContain("app/");
            }
        }
    }

    private String grant(String secret) {
        try {
            return test.text(AclEndpoint.GRANT.name(), "", "token=" + secret);
        } catch (CompletionException e) {
            throw (ApiException) e.getCause();
        }
    }

    @Test
    void hidesSecretsAndDeniesWritesWithoutAclWrite() {
        policy("auditor", "acl = \"read\"");
        String auditor = secret(create(token("", policies("auditor"))));

        String seen = test.text(
                "GET /v1/acl/token/",
                accessor(json(test.text("GET /v1/acl/token/self", "", "token=root"))),
                "token=" + auditor);

        assertThat(seen).contains("hidden").doesNotContain("root");
        assertThat(test.text("GET /v1/acl/tokens", "", "token=" + auditor))
                .contains("hidden")
                .doesNotContain("root", auditor);
        assertThat(test.text("GET /v1/acl/tokens", "", "token=root")).contains(auditor);
        assertThatThrownBy(() -> test.get(AclEndpoint.REPLICATION_SOURCE.name(), "", "known=0", "token=" + auditor))
                .hasMessageContaining("lacks permission 'acl:write'");
        String create = "PUT /v1/acl/token";
        assertRejected(
                "Permission denied: token with AccessorID '",
                () -> test.as(auditor).write(create, "", Map.of()));
        assertRejected(
                "Permission denied: anonymous token lacks permission 'acl:write'",
                () -> test.write(create, "", Map.of()));
    }

    @Test
    void filtersTokenListBySingleCriterion() {
        JsonNode policy = policy("p", "");
        JsonNode role = role("r", AclGrants.NONE);
        create(token("with policy", policies("p")));
        var service = List.of(new AclGrants.ServiceIdentity("web", List.of()));
        create(token("with service", new AclGrants(List.of(), service, List.of(), List.of())));
        var link = List.of(new Link(role.path("ID").asString(), ""));
        create(new AclToken("", "", "with role", link, AclGrants.NONE, false, "", "", "", "", 0, 0));

        assertThat(descriptions("policy=" + policy.path("ID").asString())).containsExactly("with policy");
        assertThat(descriptions("role=" + link.getFirst().id())).containsExactly("with role");
        assertThat(descriptions("servicename=web")).containsExactly("with service");
        assertThat(descriptions("servicename=w")).isEmpty();
        assertThat(descriptions("authmethod=kubernetes")).isEmpty();
        assertThatThrownBy(() -> descriptions("servicename=web", "authmethod=a"))
                .hasMessageContaining("can only filter by one of");
    }

    @Test
    void serviceFilterIncludesTemplatedPolicies() {
        for (String template : List.of("builtin/service", "builtin/node")) {
            var policy = new AclGrants.TemplatedPolicy(template, new AclGrants.Variables("web"), List.of());
            create(token(template, new AclGrants(List.of(), List.of(), List.of(), List.of(policy))));
        }
        assertThat(descriptions("servicename=web")).containsExactly("builtin/service");
    }

    @ParameterizedTest
    @CsvSource({"token, AccessorID, name", "token, AccessorID, Name", "role, ID, name", "role, ID, Name"})
    void templateVariableIsLowercaseOnlyInResponses(String kind, String idField, String requested) {
        var templated = List.of(Map.of("TemplateName", "builtin/node", "TemplateVariables", Map.of(requested, "n")));
        var body = Map.of(kind.equals("role") ? "Name" : "Description", "x", "TemplatedPolicies", templated);
        String path = "/v1/acl/" + kind;

        JsonNode created = write("PUT " + path, "", body);

        String id = created.path(idField).asString();
        assertThat(List.of(
                        created.toString(),
                        write("PUT " + path + "/", id, body).toString(),
                        test.text("GET " + path + "/", id, "token=root"),
                        test.text("GET " + path + "s", "", "token=root")))
                .allSatisfy(response -> assertThat(response).contains("\"TemplateVariables\":{\"name\":\"n\"}"));
        assertThat(test.text(AclEndpoint.REPLICATION_SOURCE.name(), "", "known=0", "token=root"))
                .contains("\"TemplateVariables\":{\"Name\":\"n\"}");
    }

    @Test
    void previewsTemplatedPolicy() {
        String route = "POST /v1/acl/templated-policy/preview/";
        assertThat(write(route, "builtin/node", Map.of("Name", "n7"))
                        .path("Rules")
                        .asString())
                .contains("node \"n7\"");
        assertThatThrownBy(() -> write(route, "builtin/node", Map.of("Name", "a\" {")))
                .hasMessageContaining("invalid name");
        assertThatThrownBy(() -> write(route, "builtin/x", Map.of())).hasMessageContaining("no such template");
    }

    @Test
    void haproxyTemplateGrantsSessionsOnlyOnTheNamedNode() {
        List<String> parts =
                List.of("lb", "LB1", ".", ":", " ", "\"", "\\", "${", "$", "{", "}", "\n", "#", "é", "*", "%s");
        var random = new Random(1);
        for (int i = 0; i < 60; i++) {
            String node = random.ints(1 + random.nextInt(6), 0, parts.size())
                    .mapToObj(parts::get)
                    .collect(Collectors.joining());

            CompiledPolicy rules = haproxyRules(node);

            assertThat(Stream.of(node, node + "x", "db1", ""))
                    .filteredOn(name -> rules.allows(Permission.write(Resource.SESSION, name)))
                    .containsExactly(node);
        }
    }

    @Test
    void haproxyTemplateWithoutNameGrantsRoutingButNoSession() {
        CompiledPolicy rules = haproxyRules("");

        assertThat(rules.allows(Permission.read(Resource.SERVICE, "web"))).isTrue();
        assertThat(rules.allows(Permission.read(Resource.NODE, "db1"))).isTrue();
        assertThat(rules.allows(Permission.write(Resource.KEY, "registry-haproxy/lb1/x")))
                .isTrue();
        assertThat(rules.grantsAnyWithPrefix(Permission.write(Resource.SESSION, "")))
                .isFalse();
    }

    private CompiledPolicy haproxyRules(String node) {
        var policy =
                new AclGrants.TemplatedPolicy("builtin/registry-haproxy", new AclGrants.Variables(node), List.of());
        return rules(create(token("", new AclGrants(List.of(), List.of(), List.of(), List.of(policy)))));
    }

    private List<String> descriptions(String... parameters) {
        String[] all =
                Stream.concat(Stream.of("token=root"), Stream.of(parameters)).toArray(String[]::new);
        return json(test.text("GET /v1/acl/tokens", "", all)).findValuesAsString("Description");
    }

    @Test
    void builtinReadOnlyPolicyReadsEverythingExceptKeyringAndIsImmutable() {
        String name = "builtin/global-read-only";
        String id = "00000000-0000-0000-0000-000000000002";
        await().until(() -> test.text("GET /v1/acl/policy/", id, "token=root").contains(name));
        JsonNode reader = create(token("", policies(name)));

        for (Resource resource : Resource.values()) {
            assertThat(rules(reader).allows(Permission.read(resource, "a")))
                    .as("%s", resource)
                    .isEqualTo(resource != Resource.KEYRING);
            assertThat(rules(reader).allows(Permission.write(resource, "a"))).isFalse();
        }
        assertRejected("Delete operation not permitted", () -> delete("policy", id));
        assertRejected("Changing the Rules", () -> policy(id, name, "acl = \"write\""));
    }

    @Test
    void rejectsInvalidTokenRequests() {
        AclToken reserved = AclTables.newToken("00000000-0000-0000-0000-000000000009", "", "", AclGrants.NONE, "");
        String self = accessor(json(test.text("GET /v1/acl/token/self", "", "token=root")));
        var nameless =
                new AclGrants(List.of(), List.of(new AclGrants.ServiceIdentity("", List.of())), List.of(), List.of());

        assertRejected("Invalid Token: AccessorID: UUIDs with the prefix", () -> create(reserved));
        assertRejected(
                "Service identity is missing the service name field on this token", () -> create(token("", nameless)));
        assertRejected("Deletion of the request's authorization token is not permitted", () -> delete("token", self));
    }

    @Test
    void authorizeEndpointRequiresLeader() {
        var checks = List.of(Map.of("Resource", "key", "Access", "read", "Segment", "a"));
        String route = "POST /v1/internal/acl/authorize";
        assertThat(write(route, "", checks).findValuesAsString("Allow")).containsExactly("true");
        test.consensus.depose();
        assertRejected("No cluster leader", () -> write(route, "", checks));
    }

    @Test
    void readerDoesNotSeeHashThatCoversSecret() {
        policy("audit", "acl = \"read\"");
        String reader = "token=" + secret(create(token("", policies("audit"))));
        JsonNode target = create(token("target", AclGrants.NONE));

        for (String response : List.of(
                test.text("GET /v1/acl/token/", accessor(target), reader),
                test.text("GET /v1/acl/tokens", "", reader))) {
            assertThat(response)
                    .contains("target")
                    .doesNotContain(secret(target), target.path("Hash").asString());
        }
    }
}
