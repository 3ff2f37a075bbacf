package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import tools.jackson.databind.JsonNode;

/**
 * Tests the web UI in Chromium against an agent with default-deny ACLs. The tests cover signing in, lists that are
 * filtered by ACLs, the forms for tokens, policies and roles, and accessibility.
 */
final class UiAclIT {
    private static final String MANAGEMENT_TOKEN = "root";

    /**
     * The JSON fields that grant permissions and are valid in both a token and a role: policies, service identities,
     * node identities and templated policies.
     */
    private static final String ALL_GRANTS = """
            "Policies": [{"Name": "reader"}, {"Name": "builtin/global-read-only"}],
            "ServiceIdentities": [{"ServiceName": "web", "Datacenters": ["dc2", "dc1"]}],
            "NodeIdentities": [{"NodeName": "web1", "Datacenter": "dc2"}],
            "TemplatedPolicies": [{"TemplateName": "builtin/service", "TemplateVariables": {"Name": "api"}, "Datacenters": ["dc1"]}]
            """;

    private static AgentProcess agent;
    private static Browser browser;
    private static int pageLoads;

    @BeforeAll
    static void start(@TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        agent = AgentProcess.agent()
                .with("ui_config", Map.of("enabled", true, "docs_url", "https://example.org/docs"))
                .denyByDefault("initial_management", MANAGEMENT_TOKEN)
                .start();
        agent.putJson("/v1/agent/service/register", "{\"Name\": \"payment\", \"Check\": {\"TTL\": \"1h\"}}");
        agent.putJson("/v1/session/create", "{}");
        agent.putJson("/v1/kv/config/limit", "100");
        agent.putJson("/v1/acl/policy", """
                {"Name": "reader", "Rules": "node_prefix \\"\\" { policy = \\"read\\" } service \\"consul\\" { policy = \\"read\\" }"}
                """);
        agent.putJson("/v1/acl/role", "{\"Name\": \"ops\", \"Policies\": [{\"Name\": \"global-management\"}]}");
        browser = new Browser(profile);
        browser.open("http://" + agent.http() + "/ui/");
        browser.awaitText("h1", "Sign in");
    }

    @AfterAll
    static void stop() throws Exception {
        if (browser != null) {
            browser.close();
        }
        if (agent != null) {
            agent.close();
        }
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    @Test
    void signsInAndOutDuringOutage() {
        open("", "#/");
        browser.awaitText("h1", "Sign in");
        assertThat(browser.value("document.querySelector('form a').href").asString())
                .isEqualTo("https://example.org/docs/guides/acl-tokens.html");

        browser.fill("[name=token]", "wrong");
        browser.press("Enter");
        browser.awaitText("[role=alert]", "This token does not exist");
        browser.fill("[name=token]", MANAGEMENT_TOKEN);
        browser.press("Enter");
        browser.awaitText("h1", "payment is down");
        browser.awaitText(".identity", "Initial Management Token");

        browser.click("button", "Sign out");
        browser.click("dialog button", "Sign out");
        browser.awaitText("h1", "Sign in");
        reload();
        browser.awaitText("h1", "Sign in");
        browser.click("button", "Continue without signing in");
        browser.awaitText("h1", "Cluster health is unknown");
        browser.awaitText(".notice", "You are not signed in");
    }

    @Test
    void showsErrorWhenCreatingEmptyKeyIsDenied() throws Exception {
        String secret = "3b1c9d52-7a40-4e8f-9c16-5d2e8f70a4b3";
        agent.putJson("/v1/acl/token", """
                {"SecretID": "%s", "Policies": [{"Name": "builtin/global-read-only"}]}
                """.formatted(secret));
        open(secret, "#/key/folder/");

        browser.click("button", "Save");

        browser.awaitText("[role=alert]", "Permission denied");
    }

    @Test
    void keepsSignInAcrossReloadWithoutStoringTokenInPlainText() {
        open("", "#/");
        browser.fill("[name=token]", MANAGEMENT_TOKEN);
        browser.press("Enter");
        browser.awaitText(".identity", "Initial Management Token");
        String stored = "JSON.stringify([sessionStorage, localStorage, document.cookie, name])";
        assertThat(browser.value(stored).asString()).isNotEmpty().doesNotContain(MANAGEMENT_TOKEN);

        reload();
        browser.awaitText(".identity", "Initial Management Token");

        // A tab that the browser restores from disk has its session storage, but not the pad.
        browser.value("window.name = ''");
        reload();
        browser.awaitText("h1", "Sign in");
    }

    @Test
    void sharesSignInAndSignOutBetweenTabs() throws Exception {
        String ui = "http://" + agent.http() + "/ui/";
        open(MANAGEMENT_TOKEN, "#/");
        browser.awaitText(".identity", "Initial Management Token");
        try (Browser second = browser.newTab();
                Browser unloaded = browser.newTab()) {
            for (Browser tab : List.of(second, unloaded)) {
                tab.open(ui + "#/services");
                tab.awaitText(".name-cell", "payment");
            }
            assertThat(second.value("JSON.stringify(localStorage) + document.cookie")
                            .asString())
                    .isEqualTo("{}");
            // This tab keeps its session storage, but runs no script during the sign-out.
            unloaded.open("http://" + agent.http() + "/v1/status/leader");
            unloaded.awaitTrue("document.querySelector('header') === null");

            second.click("button", "Sign out");
            second.click("dialog button", "Sign out");
            browser.awaitText("h1", "Sign in");
            unloaded.open(ui + "#/services");
            unloaded.awaitText("h1", "Sign in");

            second.fill("[name=token]", MANAGEMENT_TOKEN);
            second.value("document.querySelector('form').requestSubmit()");
            browser.awaitText("h1", "payment is down");
            second.assertNoErrors();
        }
    }

    @Test
    void doesNotPresentFilteredListsAsCompleteOrEmpty() throws Exception {
        JsonNode token = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"reader\"}]}");
        open(token.path("SecretID").asString(), "#/");
        browser.awaitText("h1", "Cluster health is unknown");
        assertThat(browser.texts(".total-value")).startsWith("0", "0", "1");

        browser.click("header a", "Services");
        browser.awaitText(".notice", "ACLs may hide some services");
        assertThat(browser.texts(".name-cell a")).containsExactly("consul");
        browser.click("header a", "Sessions");
        browser.awaitTexts(".empty", "No sessions are visible with your permissions.");
        browser.click("header a", "HAProxy");
        browser.awaitText(".notice", "ACLs may hide some HAProxy reports");
        browser.awaitTexts(".empty", "No HAProxy reports are visible with your permissions.");

        open(MANAGEMENT_TOKEN, "#/haproxy");
        browser.awaitText(".empty", "No HAProxy has reported its status");
    }

    @Test
    void asksToSignInAgainWhenTokenNoLongerExists() {
        open("deleted", "#/services");
        browser.awaitText(".sign-in", "Your token has expired or was deleted");
        browser.fill("[name=token]", MANAGEMENT_TOKEN);
        browser.press("Enter");
        browser.awaitText(".name-cell", "payment");
    }

    @Test
    void listsPermissionsThatTokenInheritsFromRole() throws Exception {
        agent.putJson("/v1/acl/token", """
                {"Description": "Ann", "Roles": [{"Name": "ops"}], "ServiceIdentities": [{"ServiceName": "web"}], "ExpirationTTL": "8h30m"}
                """);
        open(MANAGEMENT_TOKEN, "#/acls/tokens?q=Ann+management");

        browser.awaitTexts(
                "[aria-label=Tokens] .wide-cell", "Management Role ops (global-management) Service identity web");
        assertThat(browser.texts("[data-label=Expires]").getFirst()).endsWith("In 8 h");
    }

    @Test
    void deletionNamesTheUsersAndTheEndOfDenyRules() throws Exception {
        String policy = create("policy", """
                {"Name": "no-secrets", "Rules": "key_prefix \\"secret/\\" { policy = \\"deny\\" }"}
                """);
        open(MANAGEMENT_TOKEN, "#/acls/policies/" + policy);
        browser.click("button", "Delete policy");
        browser.awaitText("dialog", "No token or role uses it.");

        String role = create("role", "{\"Name\": \"interns\", \"Policies\": [{\"Name\": \"no-secrets\"}]}");
        create("token", "{\"Description\": \"Bob\", \"Policies\": [{\"Name\": \"no-secrets\"}]}");
        browser.awaitText("dialog", "It is used by 1 token (Bob) and 1 role (interns).");
        create("token", "{\"Description\": \"Eve\", \"Roles\": [{\"Name\": \"interns\"}]}");
        browser.awaitTrue("/2 tokens \\((Bob, Eve|Eve, Bob)\\)/.test(document.querySelector('dialog').innerText)");
        browser.awaitText("dialog", "Any deny rules in it end too, which can give them more access.");

        open(MANAGEMENT_TOKEN, "#/acls/roles/" + role);
        browser.click("button", "Delete role");
        browser.awaitText("dialog", "It is used by 1 token (Eve).");
        browser.awaitText("dialog", "Any deny rules in its policies end for them too");
    }

    @Test
    void onlyAnonymousTokenSaysThatItAppliesToEveryRequest() {
        open(MANAGEMENT_TOKEN, "#/acls/tokens");
        browser.click("tr a", "Initial Management Token");
        browser.awaitText(".properties", "Management");
        browser.awaitTexts(".notice");

        open(MANAGEMENT_TOKEN, "#/acls/tokens/00000000-0000-0000-0000-000000000002");
        browser.awaitText(".notice", "applies to every request without a token");
        browser.click(".option", "global-management");
        browser.awaitText("form .notice", "changes the permissions of every request without a token");
        browser.click(".option", "global-management");
        browser.awaitTexts("form .notice");
    }

    @ParameterizedTest
    @CsvSource({"token, policy, true", "token, role, true", "token, role, false", "role, policy, false"})
    void savesNothingWhileSelectedLinkIsDeleted(String kind, String linkKind, boolean isNew) throws Exception {
        String link = create(linkKind, "{\"Name\": \"vanishing\"}");
        String id = isNew ? "create" : create(kind, kind.equals("role") ? "{\"Name\": \"edited\"}" : "{}");
        String list = "/v1/acl/" + kind + "s";
        JsonNode before = agent.getJson(list);
        open(MANAGEMENT_TOKEN, "#/acls/" + kind + "s/" + id);
        browser.click(".option", "vanishing");

        agent.send("DELETE", "/v1/acl/" + linkKind + "/" + link, "");
        browser.awaitText(".option:has(:checked)", "Deleted.");
        browser.click(".option", "reader");
        browser.click("form .primary", "");
        browser.awaitText("[role=alert]", "another client has deleted the " + linkKind + " vanishing");
        assertThat(agent.getJson(list)).isEqualTo(before);

        browser.click(".option", "vanishing");
        browser.click("form .primary", "");
        browser.awaitText(".properties", "Policy reader");
        if (isNew) {
            assertThat(browser.texts("dt, .field-label"))
                    .filteredOn("Accessor ID"::equalsIgnoreCase)
                    .hasSize(1);
            browser.click("button", "Done");
            browser.awaitText("h1", "Access control");
        } else {
            browser.awaitTexts("form [role=status]", "Saved");
        }
    }

    @Test
    void emptyListsOfServicesMentionNodeRead() throws Exception {
        create("policy", "{\"Name\": \"services\", \"Rules\": \"service_prefix \\\"\\\" { policy = \\\"read\\\" }\"}");
        String secret = agent.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"services\"}]}")
                .path("SecretID")
                .asString();
        for (String page : List.of("", "/payment", "/unknown", "/payment/n1/payment")) {
            open(secret, "#/services" + page);
            browser.awaitText(".empty", "requires service:read, and node:read on the nodes of its instances");
        }

        open(MANAGEMENT_TOKEN, "#/services/unknown");
        browser.awaitText(".empty", "This service has no registered instances.");
    }

    @Test
    void createsEditsAndDeletesPolicy() throws Exception {
        open(MANAGEMENT_TOKEN, "#/acls/policies");
        browser.click("a", "Create policy");
        browser.fill("[name=name]", "created");
        browser.fill("[name=rules]", "not a rule {");
        browser.fill("[name=datacenters]", "dc1, dc2");
        browser.click("button", "Create policy");
        browser.awaitText("[role=alert]", "");
        browser.fill("[name=rules]", "# first");
        browser.click("button", "Create policy");

        browser.click(".name-cell a", "created");
        browser.fill("[name=rules]", "# second");
        save("Saved");
        assertThat(agent.getJson("/v1/acl/policy/name/created").toString())
                .contains("\"Rules\":\"# second\"", "\"Datacenters\":[\"dc1\",\"dc2\"]");

        delete("policy");
        assertThat(agent.getJson("/v1/acl/policies").findValuesAsString("Name")).doesNotContain("created");
    }

    @Test
    void createsEditsAndDeletesRole() throws Exception {
        open(MANAGEMENT_TOKEN, "#/acls/roles/create");
        browser.fill("[name=name]", "deployer");
        browser.click(".option", "reader");
        browser.click("button", "Add node identity");
        browser.fill("[name=node]", "web1");
        browser.click("button", "Add templated policy");
        browser.click("button", "Create role");
        browser.awaitText("td", "Templated policy builtin/dns");

        browser.click(".name-cell a", "deployer");
        browser.click("button", "Remove");
        save("Saved");
        JsonNode role = agent.getJson("/v1/acl/role/name/deployer");
        assertThat(role.at("/Policies/0/Name").asString()).isEqualTo("reader");
        assertThat(role.at("/TemplatedPolicies/0/TemplateName").asString()).isEqualTo("builtin/dns");
        assertThat(role.path("NodeIdentities")).isEmpty();

        delete("role");
        assertThat(agent.getJson("/v1/acl/roles").findValuesAsString("Name")).doesNotContain("deployer");
    }

    @Test
    void createsEditsAndDeletesTokenAndCopiesItsSecret() throws Exception {
        open(MANAGEMENT_TOKEN, "#/acls/tokens/create");
        browser.fill("[name=description]", "temporary");
        browser.fill("[name=ttl]", "2h");
        browser.click(".option", "Local token");
        browser.click(".option", "ops");
        browser.click("button", "Add service identity");
        browser.fill("[name=service]", "web");
        browser.fill("[name=datacenters]", "dc1");
        browser.click("button", "Create token");
        // Disable the timer that removes "Copied" after two seconds, until the next page load.
        browser.value("""
                const realSetTimeout = setTimeout;
                window.setTimeout = (task, delay) => delay > 1000 ? 0 : realSetTimeout(task, delay);
                """);
        browser.click(".secret button", "Copy");
        browser.awaitText(".secret button", "Copied");
        String accessorId = browser.texts(".copyable code").getLast();
        JsonNode token = agent.getJson("/v1/acl/token/" + accessorId);

        assertThat(token.toString())
                .contains("\"Local\":true", "\"Name\":\"ops\"", "{\"ServiceName\":\"web\",\"Datacenters\":[\"dc1\"]}");
        assertThat(Duration.between(
                        Instant.parse(token.path("CreateTime").asString()),
                        Instant.parse(token.path("ExpirationTime").asString())))
                .hasHours(2);
        browser.click(".identity a", "");
        browser.click("dialog button", "Leave");
        browser.fill("[name=token]", "");
        browser.paste();
        browser.awaitTrue("document.activeElement.value === " + token.path("SecretID"));

        open(MANAGEMENT_TOKEN, "#/acls/tokens/" + accessorId);
        browser.click(".option", "ops");
        save("Saved");
        assertThat(agent.getJson("/v1/acl/token/" + accessorId).path("Roles")).isEmpty();

        delete("token");
        assertThat(agent.getJson("/v1/acl/tokens").findValuesAsString("AccessorID"))
                .doesNotContain(accessorId);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    policy | policies | ID         | "Name": "full", "Rules": "# a\\r\\n# b\\r\\n", "Datacenters": ["dc2", "dc1"]
                    role   | roles    | ID         | "Name": "full", GRANTS
                    token  | tokens   | AccessorID | "Local": true, "ExpirationTTL": "1h", "Roles": [{"Name": "ops"}], GRANTS
                    """)
    void savesOnlyEditedFields(String kind, String plural, String idField, String fields) throws Exception {
        String body = "{\"Description\": \"before\", %s}".formatted(fields.replace("GRANTS", ALL_GRANTS));
        String id = agent.putJson("/v1/acl/" + kind, body).path(idField).asString();
        String path = "/v1/acl/" + kind + "/" + id;
        JsonNode original = agent.getJson(path);
        open(MANAGEMENT_TOKEN, "#/acls/" + plural + "/" + id);

        save("No changes to save");
        assertThat(agent.getJson(path)).isEqualTo(original);

        browser.fill("[name=description]", "after");
        save("Saved");
        JsonNode saved = agent.getJson(path);
        assertThat(saved.propertyStream()
                        .filter(field -> !field.getValue().equals(original.get(field.getKey())))
                        .map(Map.Entry::getKey))
                .containsExactlyInAnyOrder("Description", "Hash", "ModifyIndex");
        assertThat(saved.size()).isEqualTo(original.size());
    }

    @Test
    void reportsConflictAndKeepsOtherFieldsWhenPolicyChangesDuringEdit() throws Exception {
        String policy = "{\"Name\": \"shared\", \"Description\": \"%s\", \"Rules\": \"%s\"}";
        String id = agent.putJson("/v1/acl/policy", policy.formatted("original", "# original"))
                .path("ID")
                .asString();
        open(MANAGEMENT_TOKEN, "#/acls/policies/" + id);
        browser.fill("[name=rules]", "# mine");

        agent.putJson("/v1/acl/policy/" + id, policy.formatted("theirs", "# theirs"));
        browser.value("document.querySelector('form').requestSubmit()");
        browser.awaitText("[role=alert]", "Rules: # theirs");
        assertThat(agent.getJson("/v1/acl/policy/" + id).path("Rules").asString())
                .isEqualTo("# theirs");
        browser.click("button", "Keep my changes");
        save("Saved");

        assertThat(agent.getJson("/v1/acl/policy/" + id).toString())
                .contains("\"Rules\":\"# mine\"", "\"Description\":\"theirs\"");
    }

    /**
     * Checks each listed page for accessibility violations. Views that need a running HAProxy are checked in
     * {@code UiTrafficIT}.
     */
    @Tag("soak")
    @ParameterizedTest
    @CsvSource({
        "#/, payment is down",
        "#/services, Services",
        "#/services/payment, payment",
        "#/services/payment/n1/payment, payment",
        "#/nodes, Nodes",
        "#/nodes/n1, n1",
        "#/kv, Key/Value",
        "#/kv/config/, config",
        "#/key/config/limit, limit",
        "#/sessions, Sessions",
        "#/haproxy, HAProxy",
        "#/cluster, Cluster",
        "#/acls/tokens, Access control",
        "#/acls/policies, Access control",
        "#/acls/roles, Access control",
        "#/acls/tokens/create, token",
        "#/acls/policies/create, policy",
        "#/acls/roles/create, role",
        "#/acls/tokens/00000000-0000-0000-0000-000000000002, Anonymous Token",
        "#/sign-in, Sign in",
        "#/unknown, Page not found",
    })
    void pageHasNoAccessibilityViolations(String fragment, String heading) {
        open(MANAGEMENT_TOKEN, fragment);
        browser.awaitText("h1", heading);
        browser.awaitTrue("document.querySelector('.loading') === null");

        browser.assertAccessible();
    }

    /**
     * Reloads the UI at the given URL fragment. The user is signed in with the token {@code secret}, or is signed out
     * if {@code secret} is empty.
     */
    private static void open(String secret, String fragment) {
        browser.value("""
                localStorage.clear();
                sessionStorage.clear();
                window.name = ''; // An empty pad leaves the stored token unencrypted.
                sessionStorage.setItem('token /', new TextEncoder().encode('secret:%s').join());
                """.formatted(secret));
        String query = "?load=" + ++pageLoads;
        browser.open("http://" + agent.http() + "/ui/" + query + fragment);
        browser.awaitTrue("location.search === '%s'".formatted(query));
    }

    /** Creates a token, policy or role, and returns the ID that its page has. */
    private static String create(String kind, String json) throws Exception {
        return agent.putJson("/v1/acl/" + kind, json)
                .path(kind.equals("token") ? "AccessorID" : "ID")
                .asString();
    }

    private static void reload() {
        browser.value("window.isOldPage = true; location.reload()");
        browser.awaitTrue("!window.isOldPage");
    }

    private static void save(String expectedOutcome) {
        browser.click("button", "Save");
        browser.awaitTexts("form [role=status]", expectedOutcome);
    }

    private static void delete(String kind) {
        browser.click("button", "Delete " + kind);
        browser.click("dialog button", "Delete " + kind);
        browser.awaitText("h1", "Access control");
    }
}
