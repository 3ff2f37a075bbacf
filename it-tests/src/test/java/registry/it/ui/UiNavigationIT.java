package registry.it.ui;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import tools.jackson.databind.JsonNode;

/** Tests how a user finds a row in the web UI: with the search, or by going back to it. */
final class UiNavigationIT {
    private static final int ROWS = 320;

    @AutoClose
    private static AgentProcess agent;

    @AutoClose
    private static FaultyProxy proxy;

    @AutoClose
    private static Browser browser;

    @TempDir
    private static Path profile;

    @BeforeAll
    static void start() throws Exception {
        Browser.assumeInstalled();
        agent = AgentProcess.agent()
                .with("ui_config", Map.of("enabled", true))
                .with("acl_enable_key_list_policy", true)
                .denyByDefault("initial_management", "root")
                .start();
        agent.put("/v1/catalog/register", """
                {"Node": "host", "Address": "10.0.0.1", "Service": {"Service": "queue", "ID": "Pay.Queue(1)-host7", "Port": 5672}}
                """);
        // The tags make the rows taller than a table estimates.
        transact(number -> """
                {"Service": {"Verb": "set", "Node": "host", "Service": {"Service": "app-%03d", "Tags": ["%s"]}}}
                """.formatted(number, "a-long-tag ".repeat(9)));
        transact("{\"KV\": {\"Verb\": \"set\", \"Key\": \"d/web/k%03d\"}}"::formatted);
        agent.put("/v1/kv/other/my%20key", "");
        agent.put("/v1/kv/top", "");
        for (int number = 0; number < 40; number++) {
            agent.put("/v1/acl/policy", "{\"Name\": \"policy-%d\"}".formatted(number));
        }
        proxy = new FaultyProxy(agent.http());
        browser = new Browser(profile);
        browser.setWidth(1280);
        signIn("root", "Initial Management Token");
    }

    @AfterEach
    void repairProxyAndAssertNoBrowserErrors() {
        proxy.repair();
        browser.assertNoErrors();
    }

    @ParameterizedTest
    @CsvSource({
        "kv/d/web/,     k250",
        "kv?q=web,      d/web/k250",
        "services,      app-290",
        "nodes/host,    app-190",
        "cluster?q=app, app-250",
        "acls/policies, policy-30"
    })
    void backReturnsToTheOpenedRow(String page, String row) {
        show(page);
        int top = scrollToAndOpen(row);

        browser.value("history.back()");

        awaitPlace(row, top);
    }

    @Test
    void backKeepsThePlaceAfterRowsWereAddedButLinkStartsAtTheTop() throws Exception {
        show("services");
        browser.click("header a", "Services");
        int top = scrollToAndOpen("app-150");
        agent.put("/v1/catalog/register", """
                {"Node": "host", "Address": "10.0.0.1", "Service": {"Service": "added"}}
                """);

        browser.press("Escape");
        awaitPlace("app-150", top);
        browser.press("j");
        browser.awaitTrue("document.activeElement.innerText === 'app-151'");

        browser.value("history.forward()");
        browser.awaitText("h1", "app-150");
        browser.click("header a", "Services");
        browser.awaitText(".name-cell", "added");
        assertThat(browser.value("scrollY").asInt()).isZero();
    }

    @Test
    void backExpandsTheGroupOfTheOpenedChange() {
        show("?q=app-");
        browser.click(".routine summary", "instances registered");
        int top = scrollToAndOpen("app-100");

        browser.value("history.back()");

        awaitPlace("app-100", top);
    }

    @Test
    void slowPageDoesNotScrollAfterTheUserHasMovedOn() {
        show("kv/d/web/");
        scrollToAndOpen("k150");
        proxy.hold("/v1/kv/d/web/");
        browser.value("history.back()");
        proxy.awaitHeldRequest();

        browser.press("/");
        proxy.release();

        browser.awaitText(".key", "k150");
        browser.awaitTrue("scrollY === 0 && document.activeElement.id === 'search'");
    }

    @ParameterizedTest
    @CsvSource({
        "kv/d/web/, d/web/k005,         k005",
        "kv/d/web/, /d/web/k005,        k005",
        "kv/d/,     D/web/k31 -k310 k319, web/k319",
        "kv,        d/web/k005,         d/web/k005",
        "kv/d/web/, other/my key,       other/my key",
        "kv/d/web/, top,                top",
        "nodes,     /top,               top",
        "nodes,     d/web/k005,         d/web/k005"
    })
    void searchFindsKeyByItsFullPath(String page, String search, String row) {
        show(page);

        browser.fill("#search", search);

        browser.awaitTexts(".key", row);
    }

    @Test
    void searchForKeyCausesNoDenial() throws Exception {
        agent.put("/v1/acl/policy", """
                {"Name": "keys", "Rules": "key_prefix \\"d/\\" {policy = \\"list\\"} key \\"top\\" {policy = \\"read\\"}"}
                """);
        JsonNode token =
                agent.putJson("/v1/acl/token", "{\"Description\": \"Ann\", \"Policies\": [{\"Name\": \"keys\"}]}");
        signIn(token.path("SecretID").asString(), "Ann");
        try {
            show("kv/d/?q=web/k005");
            browser.awaitTexts(".key", "web/k005");
            browser.fill("#search", "top");
            browser.awaitTexts(".key", "top");

            assertThat(agent.getJson("/v1/acl/denials").findValuesAsString("Name"))
                    .doesNotContain("web/k005", "top");
        } finally {
            signIn("root", "Initial Management Token");
        }
    }

    @Test
    void partOfThePrefixMatchesNoKey() {
        show("kv/d/web/?q=web");

        browser.awaitText(".empty", "No keys");
    }

    @ParameterizedTest
    @CsvSource({
        "services, 5672",
        "services, pay.queue(1)-HOST7",
        "services, Pay.Q -\"\\",
        "services, 5672 is:passing",
        "kv,       5672"
    })
    void searchFindsServiceByIdOrPortOfInstance(String page, String search) {
        show(page);

        browser.fill("#search", search);

        browser.awaitTexts("[aria-label=Services] .name-cell", "queue");
        browser.awaitTexts(".connection", "Live");
    }

    @ParameterizedTest
    @CsvSource({"567", "host7", "pay.queue.", "queue -5672"})
    void searchSkipsServiceWhoseInstancesDoNotMatch(String search) {
        show("services");

        browser.fill("#search", search);

        browser.awaitText(".empty", "No services match");
    }

    private static void signIn(String secret, String description) {
        browser.open(proxy.uiUrl() + "#/sign-in");
        browser.fill("[name=token]", secret);
        browser.press("Enter");
        browser.awaitText(".identity", description);
    }

    private static void transact(IntFunction<String> operation) throws Exception {
        for (List<String> batch : IntStream.range(0, ROWS)
                .mapToObj(operation)
                .gather(Gatherers.windowFixed(60))
                .toList()) {
            agent.put("/v1/txn", batch.stream().collect(joining(",", "[", "]")));
        }
    }

    private static void show(String page) {
        browser.value("location.hash = '#/unknown'");
        browser.awaitText("h1", "Page not found");
        browser.value("location.hash = '#/%s'".formatted(page));
        browser.awaitTrue("document.querySelector('h1').innerText !== 'Page not found'");
    }

    private static String link(String text) {
        return "[...document.querySelectorAll('main a')].find(link => link.textContent === '%s')".formatted(text);
    }

    /** Scrolls down until a link appears, follows it, and returns its last offset in the viewport. */
    private static int scrollToAndOpen(String text) {
        browser.awaitTrue("""
                %s !== undefined || void document.querySelector('.show-more')?.scrollIntoView({block: 'end'})
                """.formatted(link(text)));
        int top = browser.value("""
                        (async link => {
                            link.scrollIntoView({block: 'center'});
                            link.focus();
                            await new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve)));
                            return Math.round(link.getBoundingClientRect().top);
                        })(%s)
                        """.formatted(link(text))).asInt();
        assertThat(browser.value("scrollY").asInt()).isPositive();
        browser.press("Enter");
        browser.awaitText("h1", text.replaceAll(".*/", ""));
        return top;
    }

    private static void awaitPlace(String text, int top) {
        browser.awaitTrue("""
                (link => link === document.activeElement && Math.abs(link.getBoundingClientRect().top - %d) < 2)(%s)
                """.formatted(top, link(text)));
    }
}
