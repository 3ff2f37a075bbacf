package registry.server.acl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Collections.nCopies;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.task.Clock;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.StringNode;

/**
 * Tests where and for how long a token's permissions apply. The token has a role, whose policy allows reading keys. In
 * requests, {@code $token}, {@code $role} and {@code $policy} stand for their IDs, and {@code $ROLE} and
 * {@code $POLICY} for the IDs in uppercase.
 */
class AclLifecycleTest {
    private static final String ROOT = "root";
    private static final String AUTHORIZE = "POST /v1/internal/acl/authorize";

    @TempDir
    private Path dataDir;

    @AutoClose
    private TestServer test;

    private final StateTokenResolver resolver =
            new StateTokenResolver("dc1", DefaultPolicy.DENY, _ -> List.of(), Clock.SYSTEM);
    private final Map<String, String> ids = new HashMap<>();
    private String secret;

    @BeforeEach
    void createToken() {
        test = new TestServer(dataDir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT));
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> AclTables.bySecret(test.state(), ROOT) != null);
        ids.put("$management", AclTables.MANAGEMENT);
        ids.put("$readOnly", AclTables.READ_ONLY.id());
        ids.put("$unknown", "11111111-2222-3333-4444-555555555555");
        ids.put("$rules", "key_prefix \\\"\\\" { policy = \\\"read\\\" }");
        ids.put(
                "$policy",
                send("PUT policy", "{'Name':'p','Rules':'$rules'}").path("ID").asString());
        ids.put(
                "$role",
                send("PUT role", "{'Name':'r','Policies':[{'Name':'p'}]}")
                        .path("ID")
                        .asString());
        ids.put("$POLICY", ids.get("$policy").toUpperCase(Locale.ROOT));
        ids.put("$ROLE", ids.get("$role").toUpperCase(Locale.ROOT));
        JsonNode token = send("PUT token", "{'Roles':[{'Name':'r'}]}");
        ids.put("$token", token.path("AccessorID").asString());
        secret = token.path("SecretID").asString();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    PUT token/$token      | {}
                    PUT role/$role        | {'Name':'r'}
                    PUT policy/$policy    | {'Name':'p'}
                    PUT policy/$policy    | {'Name':'p','Rules':'$rules','Datacenters':['dc2']}
                    PUT role/$ROLE        | {'Name':'r'}
                    PUT policy/$POLICY    | {'Name':'p'}
                    DELETE role/$ROLE     | {}
                    DELETE policy/$POLICY | {}
                    DELETE role/$role     | {}
                    DELETE policy/$policy | {}
                    """)
    void revocationReplacesTheCachedPermissions(String request, String body) {
        assertThat(allows(Permission.read(Resource.KEY, "k"))).isTrue();

        send(request, body);

        assertThat(allows(Permission.read(Resource.KEY, "k"))).isFalse();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    SERVICE | {'ServiceIdentities':[{'ServiceName':'x','Datacenters':['%s']}]}
                    NODE    | {'NodeIdentities':[{'NodeName':'x','Datacenter':'%s'}]}
                    SERVICE | {'TemplatedPolicies':[{'TemplateName':'builtin/service','TemplateVariables':{'Name':'x'},'Datacenters':['%s']}]}
                    """)
    void identityAppliesOnlyInItsDatacenter(Resource resource, String body) {
        send("PUT token/$token", body.formatted("dc1"));
        assertThat(allows(Permission.write(resource, "x"))).isTrue();
        assertThat(allows(Permission.write(resource, "y"))).isFalse();

        send("PUT token/$token", body.formatted("dc2"));
        assertThat(allows(Permission.write(resource, "x"))).isFalse();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    PUT token                | {'ExpirationTTL':'59s'}                      | less than 1m0s
                    PUT token                | {'ExpirationTTL':'24h1s'}                    | more than 24h0m0s
                    PUT token                | {'AccessorID':'$token'}                      | AccessorID is already in use
                    PUT token                | {'SecretID':'$secret'}                       | SecretID is already in use
                    PUT token                | {'AccessorID':'$secret'}                     | AccessorID is already in use
                    PUT token                | {'SecretID':'$token'}                        | SecretID is already in use
                    PUT token                | {'ServiceIdentities':[{'ServiceName':'Web'}]} | Only lowercase
                    PUT token                | {'Policies':[{'Name':'none'}]}               | No such ACL policy with name "none"
                    PUT token                | {'Roles':[{'ID':'$unknown'}]}                | No such ACL role with ID "11111111-
                    PUT token                | {'AccessorID':'short'}                       | Failed acl token lookup
                    PUT token/$token         | {'AccessorID':'$unknown'}                    | do not match
                    PUT token/$token         | {'SecretID':'$unknown'}                      | SecretID is not permitted
                    PUT token/$token         | {'Local':true}                               | cannot toggle local mode
                    PUT token/$token         | {'AuthMethod':'m'}                           | Cannot change AuthMethod
                    PUT token/$token         | {'ExpirationTime':'2100-01-01T00:00:00Z'}    | Cannot change expiration time
                    PUT token/$token         | {'ExpirationTime':'soon'}                    | Time "soon" is not an RFC 3339
                    PUT token/$token         | {'ExpirationTTL':'5m'}                       | Cannot change expiration time
                    PUT token/$token         | {'ServiceIdentities':[{'ServiceName':'a b'}]} | invalid
                    PUT role/$role           | {'Name':'r','NodeIdentities':[{'NodeName':'a b','Datacenter':'dc1'}]} | invalid
                    PUT role/$role           | {'Name':'r','ID':'$unknown'}                 | do not match
                    PUT role/$unknown        | {'Name':'new'}                               | cannot find role
                    PUT role                 | {'Name':'r'}                                 | already exists
                    PUT role                 | {'Name':'a b'}                               | invalid Name
                    PUT policy/$policy       | {'Name':'p','ID':'$unknown'}                 | do not match
                    PUT policy/$unknown      | {'Name':'new'}                               | cannot find policy
                    PUT policy               | {'Name':'p'}                                 | already exists
                    PUT policy               | {'Name':'a b'}                               | invalid Name
                    PUT policy/$policy       | {'Name':'p','Rules':'key {'}                 | Failed to parse
                    PUT policy/$management   | {'Name':'m','Rules':'$rules'}                | Changing the Rules
                    PUT policy/$readOnly     | {'Name':'m','Rules':'$rules'}                | Changing the Rules or Datacenters
                    PUT bootstrap            | {}                                           | bootstrap no longer allowed
                    DELETE token/$secret     | {}                                           | specify its AccessorID
                    DELETE policy/p          | {}                                           | policy "p": expected its ID
                    DELETE role/r            | {}                                           | role "r": expected its ID
                    DELETE binding-rule/b    | {}                                           | rule "b": expected its ID
                    DELETE role/a-name-that-is-as-long-as-a-uuid-too | {}                   | expected its ID
                    DELETE policy/$management | {}                                          | not permitted
                    """)
    void rejectsInvalidChange(String request, String body, String error) {
        ids.put("$secret", secret);

        assertThatThrownBy(() -> send(request, body)).hasMessageContaining(error);
    }

    @ParameterizedTest
    @ValueSource(strings = {"policy", "role", "binding-rule"})
    void deletionWithoutIdIsBadRequest(String kind) {
        assertThatThrownBy(() -> test.as(ROOT).write("DELETE /v1/acl/" + kind + "/", "", ""))
                .hasMessageEndingWith("Missing %s ID", kind.replace('-', ' '));
    }

    /** A response includes the names of linked objects, so their changes must end its query. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
                    PUT policy/$policy    | {'Name':'p'}   | policies
                    PUT policy/$policy    | {'Name':'new'} | policies roles tokens
                    DELETE policy/$policy | {}             | policies roles tokens
                    PUT role/$role        | {'Name':'r'}   | roles
                    PUT role/$role        | {'Name':'new'} | roles tokens
                    DELETE role/$role     | {}             | roles tokens
                    DELETE token/$token   | {}             | tokens
                    """)
    void changeAdvancesTheIndexesOfTheAffectedLists(String request, String body, String lists) {
        long before = test.state().index();

        send(request, body);

        assertThat(List.of("policies", "roles", "tokens"))
                .filteredOn(list -> test.state().index("acl-" + list) > before)
                .containsExactly(lists.split(" "));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "token/$token",
                "role/$role",
                "policy/$policy",
                "token/$unknown",
                "role/$unknown",
                "policy/$unknown",
                "binding-rule/$unknown"
            })
    void deletionReturnsTrue(String path) {
        assertThat(send("DELETE " + path, "{}").booleanValue()).isTrue();
    }

    @Test
    void managementPolicyCanBeRenamedButNotLimitedToADatacenter() {
        String rules =
                test.state().get(AclTables.POLICIES, AclTables.MANAGEMENT).rules();
        String body = "{'Name':'admin','Rules':" + StringNode.valueOf(rules) + ",'Datacenters':[%s]}";

        assertThat(send("PUT policy/$management", body.formatted(""))
                        .path("Name")
                        .asString())
                .isEqualTo("admin");
        assertThatThrownBy(() -> send("PUT policy/$management", body.formatted("'dc2'")))
                .hasMessageContaining("Changing the Datacenters");
    }

    /** An agent relies on this index to notice an update between two of its queries. */
    @Test
    void onlyAnUpdateOfTheTokenAdvancesItsIndex() {
        long before = resolver.modifyIndex(test.state(), secret);

        send("PUT token", "{}");
        assertThat(resolver.modifyIndex(test.state(), secret)).isEqualTo(before);

        send("PUT token/$token", "{}");
        assertThat(resolver.modifyIndex(test.state(), secret)).isGreaterThan(before);
    }

    @ParameterizedTest
    @ValueSource(strings = {"%s.120Z", "%s.12Z", "%s.120000+00:00", "0001-01-01T00:00:00Z", ""})
    void updateAcceptsAnySpellingOfTheExpirationTime(String format) {
        String second = Instant.now().plusSeconds(3600).toString().substring(0, "2026-01-01T00:00:00".length());
        String body = "{'ExpirationTime':'%s'}";
        String stored = second + ".120Z";
        String update = "PUT token/"
                + send("PUT token", body.formatted(stored)).path("AccessorID").asString();

        JsonNode updated = send(update, body.formatted(format.replace("%s", second)));

        assertThat(updated.path("ExpirationTime").asString()).isEqualTo(stored);
        assertThatThrownBy(() -> send(update, body.formatted(second + ".121Z")))
                .hasMessageContaining("Cannot change expiration time");
    }

    @Test
    void zeroExpirationTimeIsNotSet() {
        String body = "{'ExpirationTime':'0001-01-01T00:00:00Z','ExpirationTTL':'%s'}";

        assertThat(send("PUT token", body.formatted("0s")).has("ExpirationTime"))
                .isFalse();
        assertThat(send("PUT token/$token", body.formatted("0s")).has("ExpirationTime"))
                .isFalse();
        assertThat(send("PUT token", body.formatted("1h")).has("ExpirationTime"))
                .isTrue();
    }

    @Test
    void acceptsTheLongestLifetime() {
        assertThat(send("PUT token", "{'ExpirationTTL':'24h'}").has("ExpirationTime"))
                .isTrue();
    }

    @Test
    void listsEveryTemplatedPolicyWithItsRequiredVariables() {
        JsonNode templates = send("GET templated-policies", "{}");

        assertThat(templates.has("builtin/dns")).isTrue();
        assertThat(templates.at("/builtin~1service/Schema").asString()).endsWith("[\"name\"]}");
        assertThat(templates.at("/builtin~1registry-haproxy/Schema").asString()).endsWith("[]}");
    }

    @ParameterizedTest
    @CsvSource({
        "key, read, true",
        "key, write, false",
        "key, deny, false",
        "key, unknown, false",
        "service, read, false",
        "unknown, read, false"
    })
    void reportsWhetherTheCallerHasAPermission(String resource, String access, boolean allowed) {
        var body = List.of(Map.of("Resource", resource, "Segment", "k", "Access", access));

        JsonNode results = test.as(secret).write(AUTHORIZE, "", body);

        assertThat(results.at("/0/Allow")).hasToString(String.valueOf(allowed));
    }

    @Test
    void authorizesAtMost64PermissionsAtOnce() {
        var permission = Map.of("Resource", "key", "Segment", "k", "Access", "read");

        assertThat(test.write(AUTHORIZE, "", nCopies(64, permission))).hasSize(64);
        assertThatThrownBy(() -> test.write(AUTHORIZE, "", nCopies(65, permission)))
                .hasMessageContaining("more than 64");
    }

    @Test
    void tokenExpiresExactlyAtItsDeadlineEvenAfterAnUpdate() {
        JsonNode token = send("PUT token", "{'ExpirationTTL':'1m'}");
        String id = token.path("AccessorID").asString();
        send("PUT token/" + id, "{'Description':'updated'}");
        State before = test.state();
        long deadline = before.time() + 60_000;

        assertThat(AclTables.nextDeadline(before)).hasValue(deadline);
        assertThat(AclTables.expiredTokenIds(before, deadline - 1)).isEmpty();
        assertThat(AclTables.expiredTokenIds(before, deadline)).containsExactly(id);

        State expired = Fsm.after(before, before.index() + 1, deadline, _ -> true);
        assertThat(AclTables.bySecret(expired, token.path("SecretID").asString()))
                .isNull();
        assertThat(AclTables.tokens(expired)).hasSize(AclTables.tokens(before).size() - 1);
    }

    @Test
    void needsInitializationOnlyForANewManagementSecret() {
        assertThat(AclTables.isInitialized(test.state(), ROOT)).isTrue();
        assertThat(AclTables.isInitialized(test.state(), "")).isTrue();
        assertThat(AclTables.isInitialized(test.state(), "rotated")).isFalse();
    }

    private boolean allows(Permission permission) {
        return resolver.resolve(test.state(), secret).allows(permission);
    }

    /** Sends a request such as {@code PUT role/$role} with the management token. */
    private JsonNode send(String request, String body) {
        String[] parts = substitute(request).split("[ /]");
        String route = parts[0] + " /v1/acl/" + parts[1] + (parts.length > 2 ? "/" : "");
        JsonNode json = Json.tree(substitute(body.replace('\'', '"')).getBytes(UTF_8));
        return test.as(ROOT).write(route, parts.length > 2 ? parts[2] : "", json);
    }

    private String substitute(String template) {
        String text = template;
        for (var id : ids.entrySet()) {
            text = text.replace(id.getKey(), id.getValue());
        }
        return text;
    }
}
