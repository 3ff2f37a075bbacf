package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.it.fixture.Cluster;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.StringNode;

/** Tests that all tabs of the web UI show what the current token may see, in the selected datacenter. */
final class UiIdentityIT {
    private static final String ROOT = "root";
    private static final String READ_CATALOG = """
            node_prefix "" { policy = "read" }
            service_prefix "" { policy = "read" }
            """;
    private static final AgentPorts DC1_PORTS = AgentPorts.free();
    private static final AgentPorts DC2_PORTS = AgentPorts.free();

    @AutoClose
    private static AgentProcess agent;

    @AutoClose
    private static FaultyProxy proxy;

    @AutoClose
    private static Browser browser;

    @TempDir
    private static Path profile;

    private static int pageLoads;

    @BeforeAll
    static void start() throws Exception {
        Browser.assumeInstalled();
        agent = server("dc1", ROOT, DC1_PORTS, DC2_PORTS);
        agent.put("/v1/agent/service/register", "{\"Name\": \"web\"}");
        agent.put("/v1/agent/service/register", "{\"Name\": \"billing\", \"Check\": {\"TTL\": \"1h\"}}");
        agent.put("/v1/kv/secret", "hunter2");
        proxy = new FaultyProxy(agent.http());
        browser = new Browser(profile);
    }

    private static AgentProcess server(String datacenter, String managementToken, AgentPorts ports, AgentPorts other) {
        return AgentProcess.agent()
                .ports(ports)
                .with("retry_join_wan", List.of("127.0.0.1:" + other.rpc()))
                .with("retry_interval_wan", "1s")
                .with("datacenter", datacenter)
                .with("encrypt", Cluster.GOSSIP_KEY)
                .with("ui_config", Map.of("enabled", true))
                .denyByDefault("initial_management", managementToken)
                .start();
    }

    @BeforeEach
    void signInAsAdministrator() {
        String query = "?load=" + ++pageLoads;
        browser.open(proxy.uiUrl() + query + "#/sign-in");
        browser.awaitTrue("location.search === '%s'".formatted(query));
        signIn(browser, ROOT);
    }

    @AfterEach
    void repairProxyAndAssertNoBrowserErrors() {
        proxy.repair();
        browser.assertNoErrors();
    }

    @Test
    void openPageFollowsPolicyAndNeverShowsHiddenFailureAsPassing() throws Exception {
        JsonNode token = createToken("narrowed", READ_CATALOG);
        switchTo(browser, token);
        browser.click("header a", "Services");
        browser.awaitText("tr:has(.critical)", "billing");

        proxy.hold("/v1/internal/ui/services");
        setRules(token, "node_prefix \"\" { policy = \"read\" } service \"web\" { policy = \"read\" }");
        browser.awaitText("tr:has(.unknown)", "billing");
        proxy.repair();
        browser.awaitTexts(".name-cell", "web");
        browser.awaitText(".notice", "ACLs may hide some services");

        setRules(token, READ_CATALOG);
        browser.awaitText("tr:has(.critical)", "billing");
        browser.awaitTexts(".notice");
    }

    @Test
    void allTabsSwitchToAnotherToken() throws Exception {
        try (Browser second = newTab("#/key/secret");
                Browser unloaded = newTab("#/key/secret")) {
            awaitValue(second, "hunter2");
            awaitValue(unloaded, "hunter2");
            unloaded.open(proxy.uiUrl() + "../v1/status/leader");
            unloaded.awaitTrue("document.querySelector('header') === null");

            switchTo(browser, createToken("viewer", READ_CATALOG));

            unloaded.open(proxy.uiUrl() + "#/key/secret");
            for (Browser tab : List.of(second, unloaded)) {
                tab.awaitText(".identity", "viewer");
                tab.awaitText(".notice", "Permission denied");
                assertThat(tab.texts("textarea")).isEmpty();
            }
        }
    }

    @Test
    void signedInTabSendsNoAnonymousRequest() throws Exception {
        try (Browser tab = browser.newTab()) {
            // Without long timers, the tab waits for the token however busy the host is.
            tab.runBeforeEachPage("""
                    const [realFetch, realSetTimeout] = [fetch, setTimeout];
                    window.setTimeout = (task, delay) => delay > 1000 ? 0 : realSetTimeout(task, delay);
                    window.anonymous = [];
                    window.fetch = (url, init) => {
                        init.headers['X-Consul-Token'] || anonymous.push(url.pathname);
                        return realFetch(url, init);
                    };
                    """);
            tab.open(proxy.uiUrl() + "#/acls");
            tab.awaitText("tr", "Initial Management Token");
            switchTo(browser, createToken("auditor", "acl = \"read\""));
            tab.awaitText("tr:has(.tag)", "auditor Your token");

            assertThat(tab.value("anonymous")).isEmpty();
        }
    }

    @Test
    void asksToSignInIfNoOtherTabHasTheToken() {
        browser.value("window.name = ''; location.reload()");

        browser.awaitText("h1", "Sign in");
    }

    @Test
    void destroyDialogSaysThatKeysMayBeHidden() throws Exception {
        String session = agent.putJson("/v1/session/create", "{\"Behavior\": \"delete\"}")
                .path("ID")
                .asString();
        agent.put("/v1/kv/pg/leader?acquire=" + session, "");
        agent.put("/v1/kv/pg/members/pg1?acquire=" + session, "");
        switchTo(browser, createToken("member", """
                session_prefix "" { policy = "write" }
                key_prefix "pg/members/" { policy = "read" }
                """));
        browser.click("header a", "Sessions");

        browser.click("button", "Destroy");

        browser.awaitText("dialog", "holds pg/members/pg1. It may hold keys that your token cannot read");
    }

    @Test
    void draftOutlastsTokenButReturnsOnlyWithPermissionToReadIt() throws Exception {
        JsonNode writer = createToken("writer", "key_prefix \"\" { policy = \"write\" }");
        switchTo(browser, writer);
        browser.value("location.hash = '#/key/not-yet-saved'");
        browser.fill("textarea", "my draft");

        agent.send("DELETE", "/v1/acl/token/" + writer.path("AccessorID").asString(), "");
        browser.awaitText(".sign-in", "Your token has expired or was deleted");
        signIn(browser, createToken("outsider", READ_CATALOG).path("SecretID").asString());
        browser.awaitText(".notice", "Permission denied");
        assertThat(browser.texts("textarea")).isEmpty();

        browser.click(".notice a", "Use another token");
        signIn(browser, ROOT);
        awaitValue(browser, "my draft");
        browser.click("button", "Save");
        browser.awaitTexts("form .actions", "Save");
    }

    @Test
    void tabWithInvalidTokenOnlyRetriesItEvery30Seconds() throws Exception {
        JsonNode token = createToken("revoked", "key \"revoked\" { policy = \"write\" }");
        switchTo(browser, token);
        try (Browser tab = browser.newTab()) {
            // The page's clock stands still, and its poll loops run a hundred times faster while the test counts.
            tab.runBeforeEachPage("""
                    const [realFetch, realSetTimeout] = [fetch, setTimeout];
                    Object.assign(window, {now: Date.now(), sent: [], isFast: false, polls: 0});
                    Date.now = () => now;
                    window.fetch = (url, init) => (sent.push(url.pathname), realFetch(url, init));
                    window.setTimeout = (task, delay) => delay <= 5000 && isFast
                        ? realSetTimeout(() => (polls += delay === 5000, task()), delay / 100)
                        : realSetTimeout(task, delay);
                    """);
            tab.open(proxy.uiUrl() + "#/key/revoked");
            tab.fill("textarea", "my draft");
            // A tab whose token only lacks a permission stays up to date.
            browser.click("header a", "ACLs");
            browser.awaitText(".notice", "Permission denied");
            agent.put("/v1/acl/token/" + token.path("AccessorID").asString(), """
                    {"Description": "renamed", "Policies": [{"Name": "revoked"}]}
                    """);
            browser.awaitText(".identity", "renamed");

            agent.send("DELETE", "/v1/acl/token/" + token.path("AccessorID").asString(), "");
            tab.awaitText(".sign-in", "Your token has expired or was deleted");
            tab.value("isFast = true; sent = []; now += 29_000");
            tab.value("document.dispatchEvent(new Event('visibilitychange'))");
            tab.awaitTrue("polls > 20");
            assertThat(tab.value("sent")).isEmpty();
            tab.value("polls = 0; now += 1_000");
            tab.awaitTrue("polls > 20");
            assertThat(tab.value("sent")).map(JsonNode::asString).containsExactly("/v1/acl/token/self");

            agent.putJson("/v1/acl/token", """
                    {"SecretID": %s, "Policies": [{"Name": "revoked"}]}
                    """.formatted(token.path("SecretID")));
            tab.awaitTrue("(now += 30_000, document.querySelector('textarea')?.value === 'my draft')");
            tab.assertNoErrors();
        }
    }

    @Test
    void signOutRemovesSecretsAndDraftsFromAllTabs() throws Exception {
        try (Browser creator = newTab("#/acls/tokens/create");
                Browser editor = newTab("#/acls/policies/create")) {
            // With this, the sign-in page does not replace the tab's page after the sign-out.
            creator.awaitText(".identity", "Initial Management Token");
            creator.value("sessionStorage.setItem('continue-anonymously', 'true')");
            creator.click("button", "Create token");
            creator.awaitText("h1", "Token created");
            editor.fill("textarea", "# draft");

            switchTo(browser, createToken("bystander", READ_CATALOG));
            editor.awaitText(".notice", "Permission denied");
            browser.click(".identity a", "");
            signIn(browser, ROOT);
            awaitValue(editor, "# draft");
            creator.click("button", "Create token");
            creator.awaitText("h1", "Token created");

            browser.click("button", "Sign out");
            browser.click("dialog button", "Sign out");
            creator.awaitText(".notice", "Permission denied");
            assertThat(creator.texts(".secret")).isEmpty();
            editor.awaitText("h1", "Sign in");
            signIn(browser, ROOT);
            awaitValue(editor, "");
        }
    }

    @Test
    void warnsBeforeRemovingOwnPermissions() {
        browser.click("header a", "ACLs");
        browser.click("tr a", "Initial Management Token");
        browser.click(".option", "global-management");
        browser.awaitText(".notice", "can lock you out");
        browser.click(".option", "global-management");
        browser.awaitTexts(".notice");
    }

    @Test
    void explainsWhySignInFailed() {
        browser.click(".identity a", "");
        browser.fill("[name=token]", "“root”");
        browser.press("Enter");
        browser.awaitText("[role=alert]", "typographic or invisible character");

        proxy.cut("/v1/acl/token/self");
        browser.fill("[name=token]", ROOT);
        browser.press("Enter");
        browser.awaitText(".sign-in [role=alert]", "The connection to the agent failed");
    }

    @Test
    void otherDatacenterAsksForItsOwnTokenAndIsUnknownWhileUnreachable() throws Exception {
        try (AgentProcess dc2 = server("dc2", "root2", DC2_PORTS, DC1_PORTS)) {
            await().until(() -> agent.getJson("/v1/catalog/datacenters").size() == 2);
            browser.open("http://" + agent.http() + "/ui/");
            signIn(browser, ROOT);

            browser.open("http://" + agent.http() + "/ui/dc2");
            browser.awaitText(".sign-in", "You signed in to dc1, and that token is not valid in dc2");
            signIn(browser, "root2");
            browser.awaitText(".notice", "dc2 is read-only");
            browser.assertNothingIsClipped();
            browser.value("location.hash = '#/acls/denials'");
            browser.awaitText(".empty", "Only the agents of dc2");

            browser.click("header a", "Overview");
            browser.awaitText(".total:last-child", "No spare server");
            dc2.kill();
            browser.awaitText(".total:last-child:has(.unknown)", "Health unknown");
            for (String page : List.of("Overview", "Services", "Nodes", "Cluster")) {
                browser.click("header a", page);
                browser.awaitText("header [aria-current]", page);
                assertThat(browser.texts("main .status.critical, header .counter"))
                        .isEmpty();
                assertThat(browser.texts("main").getFirst()).doesNotContain("No leader");
            }

            browser.open("http://" + agent.http() + "/ui/?dc=dc2&reloaded#/cluster");
            browser.awaitText(".empty", "The state of the servers is unknown");
            assertThat(browser.texts("main").getFirst()).doesNotContain("last known state");
        }
    }

    /** Creates a token and a policy for it, both with the given name. */
    private static JsonNode createToken(String name, String rules) throws Exception {
        agent.putJson("/v1/acl/policy", "{\"Name\": \"%s\", \"Rules\": %s}".formatted(name, new StringNode(rules)));
        return agent.putJson(
                "/v1/acl/token", "{\"Description\": \"%1$s\", \"Policies\": [{\"Name\": \"%1$s\"}]}".formatted(name));
    }

    private static void setRules(JsonNode token, String rules) throws Exception {
        JsonNode policy = token.at("/Policies/0");
        agent.putJson(
                "/v1/acl/policy/" + policy.path("ID").asString(),
                "{\"Name\": %s, \"Rules\": %s}".formatted(policy.path("Name"), new StringNode(rules)));
    }

    private static Browser newTab(String fragment) throws Exception {
        Browser tab = browser.newTab();
        tab.open(proxy.uiUrl() + fragment);
        return tab;
    }

    private static void switchTo(Browser tab, JsonNode token) {
        tab.click(".identity a", "");
        signIn(tab, token.path("SecretID").asString());
    }

    private static void signIn(Browser tab, String secret) {
        tab.fill("[name=token]", secret);
        tab.click(".sign-in button", "Sign in");
        tab.awaitTrue("!document.querySelector('.sign-in') && document.querySelector('.identity a') !== null");
    }

    private static void awaitValue(Browser tab, String value) {
        tab.awaitTrue("document.querySelector('textarea')?.value === " + new StringNode(value));
    }
}
