package registry.it.ui;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;

/** Tests the web UI in Chromium against an agent without ACLs. */
final class UiIT {
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static AgentProcess agent;
    private static int dnsPort;
    private static Browser browser;

    @BeforeAll
    static void start(@TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        AgentPorts ports = AgentPorts.free();
        dnsPort = ports.dns();
        agent = AgentProcess.agent()
                .ports(ports)
                .with("ui_config", Map.of("enabled", true))
                .start();
        agent.put("/v1/agent/service/register", "{\"Name\": \"steady\"}");
        browser = new Browser(profile);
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
        assertThat(browser.takeConsoleErrors())
                .filteredOn(error -> !error.contains("//rebound."))
                .isEmpty();
    }

    /** The agent reports missing keys with status 404, and disabled ACLs with 401. Browsers log both as errors. */
    @ParameterizedTest
    @CsvSource({
        "haproxy,      .empty, registry-haproxy",
        "kv/absent/,   .empty, There are no keys with this prefix",
        "nodes/absent, .empty, This node is not registered.",
        "acls,         .empty, ACLs are disabled",
        "sign-in,      main p, ACLs are disabled"
    })
    void showsWhatIsAbsentWithoutConsoleErrors(String page, String selector, String text) {
        open("#/" + page);
        browser.awaitText(selector, text);
    }

    @ParameterizedTest
    @CsvSource({
        "dc1,                                                  Overview",
        "dc1/,                                                 Overview",
        "dc1/overview/server-status,                           Overview",
        "'#/dc1/services',                                     Services",
        "dc1/services,                                         Services",
        "dc1/services/steady/instances,                        steady",
        "dc1/services/steady/instances/n1/other/health-checks, other on n1",
        "dc1/nodes/n1/health-checks,                           n1",
        "dc1/kv/folder/,                                       folder/",
        "dc1/kv/folder/name/edit,                              folder/name",
        "dc1/acls/policies,                                    ACL policies",
        "dc1/kv/folder/create,                                 folder/",
        "services/web,                                         web",
        "unknown,                                              Page not found",
        "dc1/intentions,                                       Page not found",
        "'#/sessions/unknown',                                 Page not found"
    })
    void opensPageOfPathOrSaysThatItIsNotFound(String path, String title) {
        browser.open("about:blank");
        open(path);
        browser.awaitTrue("document.title.replace(/^\\(\\d+\\) /, '').startsWith('" + title + " · ')");
        assertThat(browser.texts("h1").contains("Page not found")).isEqualTo(title.equals("Page not found"));
    }

    @Test
    void leadsFromFailingServiceToItsCauseByKeyboard() throws Exception {
        var loopback = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        HttpServer backend = HttpServer.create(loopback, 0);
        var isFull = new AtomicBoolean();
        backend.createContext("/", exchange -> {
            boolean fails = isFull.get();
            byte[] text = (fails ? "disk is full" : "fine").getBytes(UTF_8);
            exchange.sendResponseHeaders(fails ? 503 : 200, text.length);
            exchange.getResponseBody().write(text);
            exchange.close();
        });
        backend.start();
        String address = "http://127.0.0.1:" + backend.getAddress().getPort() + "/";
        agent.put("/v1/agent/service/register", """
                {"Name": "shop", "ID": "shop-1", "Check": {"Name": "HTTP", "Status": "passing", "HTTP": "%s", "Interval": "1s"}}
                """.formatted(address));
        open("#/");
        browser.awaitText("h1", "Cluster is healthy");
        isFull.set(true);
        browser.awaitText("h1", "shop is down");
        browser.awaitText(".problem", "disk is full");

        // Follow the links to the service, the instance and the node.
        browser.press("j", "Enter");
        browser.awaitText("td.output", "disk is full");
        browser.press("j", "Enter");
        browser.awaitText("h1", "shop-1");
        browser.awaitTrue("document.querySelector('.bars rect.critical') !== null");
        browser.awaitText(".change", "disk is full");
        browser.tabTo(".subtitle a");
        browser.press("Enter");
        browser.awaitText("h1", "n1");
        browser.awaitText("td.output", "disk is full");
        agent.put("/v1/agent/service/deregister/shop-1", "");
        backend.stop(0);
        browser.press("g", "o");
        browser.awaitText("h1", "Cluster is healthy");
    }

    /**
     * The UI must show a conflict if another client changes the key that is being edited. The test key contains
     * {@code ..} and an empty segment, because a browser would normalize such a key if the UI sent it as part of a URL
     * path.
     */
    @Test
    void showsConflictWhenAnotherClientChangesEditedKey() throws Exception {
        putKey("config/..//limit", "100");
        // Another test may have left the focus in the Overview's search field.
        browser.open("about:blank");
        open("#/");
        browser.awaitText("h1", "Cluster is healthy");
        browser.press("g", "k");
        for (String part : List.of("config/", "../", "/", "limit")) {
            browser.awaitTrue("document.querySelector('.key')?.innerText.trim() === '" + part + "'");
            browser.press("j", "Enter");
        }
        browser.awaitTrue("document.querySelector('textarea')?.value === '100'");
        browser.tabTo("textarea");
        browser.type("9ä");
        putKey("config/..//limit", "200");
        browser.awaitText("[role=alert] pre", "200");
        browser.awaitTrue("document.querySelector('button.primary').disabled");
        browser.tabTo("[role=alert] button:last-of-type");
        browser.press("Enter");
        browser.tabTo("button.primary");
        browser.press("Enter");
        awaitSaved();
        assertThat(agent.get("/v1/kv/config?recurse").text()).contains("\"Flags\":7", base64("1009ä"));
        browser.awaitText(".field-hint", "6 bytes");
        browser.click("button", "Delete key");
        browser.click("dialog button", "Delete key");
        browser.awaitText(".empty", "There are no keys with this prefix");
    }

    @Test
    void commandKeepsFlagsOfKey() throws Exception {
        putKey("flagged", "value");
        open("#/key/flagged");
        browser.awaitText(".copyable", "-flags=7 flagged value");
    }

    @Test
    void keepsFlagsAndLineEndingsWhenSavingKey() throws Exception {
        String flags = Long.toUnsignedString(-3);
        agent.put("/v1/kv/exact?flags=" + flags, "a\r\nb\r\n");
        open("#/key/exact");
        browser.awaitTrue("document.querySelector('textarea')?.value.startsWith('a')");
        browser.awaitText(".field-hint", "flags " + flags);
        browser.awaitText(".copyable", "-flags=" + flags);
        browser.tabTo("textarea");
        browser.type("c");
        browser.tabTo("button.primary");
        browser.press("Enter");
        awaitSaved();

        assertThat(agent.get("/v1/kv/exact").text()).contains("\"Flags\":" + flags, base64("a\r\nb\r\nc"));
        send("DELETE", "/v1/kv/exact", "");
    }

    /**
     * A long table must render only the rows near the viewport. Rendering every row would use about 100 MB in the
     * browser.
     */
    @Test
    void rendersOnlyRowsNearViewport() throws Exception {
        registerExternal(
                "many-host",
                IntStream.range(0, 600)
                        .mapToObj("{\"Service\": \"many\", \"ID\": \"many-%03d\"}"::formatted)
                        .toList());
        open("#/services/many");
        browser.awaitText(".name-cell", "many-000");
        browser.awaitTrue(
                "document.querySelector('table').scrollIntoView(false), document.querySelectorAll('tbody').length === 6"
                        + " && document.querySelectorAll('tbody tr').length < 500");
        browser.awaitText(".name-cell", "many-599");
        browser.awaitTrue("scrollTo(0, 0), document.querySelector('tbody tr') !== null");
        browser.awaitText(".name-cell", "many-000");
        deregister("many-host");
    }

    @Test
    void showsTotalsAndCollapsesRegistrationsWhenHealthy() throws Exception {
        registerExternal("batch-host", services("batch-1", "batch-2", "batch-3"));
        open("#/?q=batch-");

        browser.awaitText("h1", "Cluster is healthy");
        browser.awaitTexts(".total-value", "4", "4", "2", "1", "0", "–", "0");
        browser.awaitText(".total:has(.passing)", "All available");
        browser.awaitTexts(".routine summary .subject", "3 instances registered");
        browser.click(".routine summary", "");
        browser.awaitTexts(".routine li .subject a", "batch-3", "batch-2", "batch-1");
        deregister("batch-host");
    }

    @Test
    void groupsProblemsUnderFailedNodeAndShowsFailureInServiceHistory() throws Exception {
        registerExternal("doomed", services("cart", "mailer"));
        setNodeStatus("doomed", "passing");
        open("#/services/cart");
        browser.awaitTrue("document.querySelector('.bars .passing') !== null");
        assertThat(browser.texts(".bars .critical")).isEmpty();

        setNodeStatus("doomed", "critical");
        browser.awaitText(".change", "Node failed");
        browser.awaitTrue("document.querySelector('.bars .critical') !== null");
        browser.click("[aria-label='Time range'] button", "7 d");
        browser.awaitTrue("document.querySelector('.timeline').ariaLabel.includes('last 7 d')");

        open("#/");
        browser.awaitTexts(".problem h3", "Node doomed is unreachable");
        assertThat(browser.texts(".effects li")).containsExactly("Critical cart", "Critical mailer");
        assertThat(browser.texts(".problem .copyable code"))
                .containsExactly("journalctl -u registry -u consul", "registry force-leave doomed");
        deregister("doomed");
    }

    @Test
    void namesCriticalCheckOfInstanceInMaintenance() throws Exception {
        agent.put("/v1/agent/service/register", """
                {"Name": "blog", "Check": {"CheckID": "ready", "Name": "Ready", "TTL": "1h", "Status": "passing"}}
                """);
        agent.put("/v1/agent/service/maintenance/blog?enable=true&reason=deployment", "");
        open("#/services/blog");
        browser.awaitText(".advice", "maint -disable");

        agent.put("/v1/agent/check/fail/ready?note=crashed", "");

        browser.awaitTexts(".cause .output", "Check Ready is critical: crashed", "In maintenance: deployment");
        browser.awaitText("td.output", "crashed");
        assertThat(browser.texts(".advice")).isEmpty();
        agent.put("/v1/agent/service/deregister/blog", "");
    }

    @Test
    void combinesStatusFilterWithTypedWords() throws Exception {
        registerExternal("app-host", services("passport", "passage"));
        registerExternal("sick-host", services("passkey", "other"));
        setNodeStatus("sick-host", "critical");
        open("#/services?q=pass");
        browser.awaitTexts(".status-filter a", "All 3", "Critical 1", "Passing 2");

        browser.click(".status-filter a", "Critical");
        browser.awaitTexts("[aria-label=Services] .name-cell", "passkey");
        browser.awaitText(".status-filter [aria-current]", "Critical");

        browser.click("footer button", "Pause updates");
        browser.fill("#search", "app-host");
        browser.awaitText(".empty", "No services match");
        browser.awaitTexts("[aria-label=Nodes] .name-cell", "app-host");
        browser.awaitTexts(".connection", "Paused");
        browser.click("header a", "Nodes");
        browser.awaitTexts(".connection", "Live");
        deregister("app-host");
        deregister("sick-host");
    }

    @Test
    void saysThatHistoryIsCutAndSearchesFurtherBack() throws Exception {
        registerExternal("busy-host", services("needle"));
        registerExternal(
                "busy-host",
                IntStream.range(0, 200)
                        .mapToObj("{\"Service\": \"hay\", \"ID\": \"hay-%d\"}"::formatted)
                        .toList());
        open("#/");
        browser.awaitText(".footnote", "Only the last 200 changes");
        browser.awaitText(".routine .subject", "At least");

        browser.fill("#search", "needle");
        browser.awaitText(".change", "needle");
        browser.fill("#search", "thread");
        browser.awaitText(".empty", "Your search has no match in the last");
        deregister("busy-host");
    }

    @Test
    void showsEarlierOutputOfCheckAndNoResultWhileItsAgentIsDown() throws Exception {
        setNodeStatus("replica-host", "passing");
        for (String status : List.of("critical", "warning", "passing")) {
            agent.put("/v1/catalog/register", """
                    {"Node": "replica-host", "Address": "10.0.0.1", "Service": {"Service": "replica"},
                     "Check": {"Name": "Lag", "ServiceID": "replica", "Status": "%1$s", "Output": "lag is %1$s"}}
                    """.formatted(status));
        }
        open("#/services/replica/replica-host/replica");
        browser.click(".change button", "3 changes");
        browser.awaitText(".change .output", "lag is warning");

        setNodeStatus("replica-host", "critical");
        browser.awaitText(".check:has(.unknown)", "Lag");
        browser.awaitTrue("document.querySelector('.bars .unknown') !== null");
        open("#/services/steady/replica-host/replica");
        browser.awaitText(".empty", "This instance is not registered");
        deregister("replica-host");
    }

    @Test
    void removesNodeOnlyIfItsAgentIsStillDown() throws Exception {
        setNodeStatus("revived", "critical");
        open("#/nodes/revived");
        browser.click("button", "Remove node");
        setNodeStatus("revived", "passing");

        browser.click("dialog button", "Remove node");

        browser.awaitText("dialog [role=alert]", "its agent is running");
        browser.click("dialog button", "Close");
        deregister("revived");
    }

    @Test
    void dialogForRemovingNodeNamesItsCurrentServices() throws Exception {
        registerExternal("retired", services("archive"));
        open("#/nodes/retired");
        browser.click("button", "Remove node");
        browser.awaitText("dialog", "instances of archive.");

        registerExternal("retired", services("ledger"));

        browser.awaitText("dialog", "instances of archive, ledger.");
        browser.click("dialog button", "Cancel");
        deregister("retired");
    }

    @Test
    void sortsTableByClickedColumn() throws Exception {
        registerExternal("sort-host", services("sort-10", "sort-9", "sort-11"));
        open("#/services?q=sort-");
        browser.awaitText("h1", "Services");

        browser.click("th button", "Service");
        browser.awaitTexts("[aria-label=Services] .name-cell", "sort-9", "sort-10", "sort-11");
        browser.click("th button", "Service");
        browser.awaitTexts("[aria-label=Services] .name-cell", "sort-11", "sort-10", "sort-9");
        browser.click(".name-cell a", "sort-9");
        browser.awaitText("h1", "sort-9");
        browser.value("history.back()");
        browser.awaitTexts("[aria-label=Services] .name-cell", "sort-11", "sort-10", "sort-9");
        deregister("sort-host");
    }

    @Test
    void loadsClusterPageWithoutWaitingForPollInterval() {
        open("?frozen-timers#/nodes");
        browser.awaitText(".name-cell", "n1");
        browser.value("""
                const realSetTimeout = setTimeout;
                window.setTimeout = (task, delay) => delay > 1000 ? 0 : realSetTimeout(task, delay);
                """);

        browser.click("header a", "Cluster");

        browser.awaitText("[aria-label=Servers]", "Leader");
        browser.awaitText("[aria-label=Agents]", "Alive");
    }

    @Test
    void asksBeforeDiscardingUnsavedValue() {
        open("#/kv");
        browser.fill(".new-key input", "draft");
        browser.press("Enter");
        browser.fill("textarea", "unsaved");
        browser.awaitText(".actions", "Unsaved changes");

        browser.press("Escape", "Escape");
        browser.click("dialog button", "Keep editing");
        browser.awaitTrue("location.hash === '#/key/draft' && !document.querySelector('dialog')");
        assertThat(browser.value("document.querySelector('textarea').value").asString())
                .isEqualTo("unsaved");

        browser.click("header a", "Nodes");
        browser.click("dialog button", "Discard changes");
        browser.awaitText("h1", "Nodes");
    }

    @Test
    void deletesPrefixOnlyAfterItsNameIsTyped() throws Exception {
        for (String key : List.of("old/a", "older")) {
            putKey(key, "value");
        }
        open("#/kv/old");
        browser.click("button", "Delete prefix");
        browser.awaitText("dialog", "contains 1 key");
        putKey("old/b/c", "value");
        browser.awaitText("dialog", "contains 2 keys");
        browser.fill("dialog input", "old");
        browser.awaitTrue("document.querySelector('dialog .primary').disabled");

        browser.type("/");
        browser.click("dialog button", "Delete prefix");

        browser.awaitText("h1", "Key/Value");
        assertThat(agent.get("/v1/kv/old?keys").text()).isEqualToIgnoringWhitespace("[\"older\"]");
    }

    @Test
    void linksToDocumentationOnlyIfTheBuildHasItsUrl() {
        open("#/sessions");
        browser.awaitText("h1", "Sessions");

        var labels = browser.texts("a, button");
        assertThat(labels).isNotEmpty();
        assertThat(labels.stream().noneMatch(label -> label.contains("Doc")))
                .isEqualTo(System.getProperty("docs.url", "").isEmpty());
    }

    @Test
    void dnsCommandQueriesTheLocalAgent() {
        open("#/services/steady");
        browser.awaitText(".commands code", "dig @127.0.0.1 -p " + dnsPort + " steady.service.consul SRV");
    }

    /** A load balancer could send these requests to another agent than the one of the page. */
    @ParameterizedTest
    @CsvSource({
        "#/nodes/n1, enable maintenance, registry maint -enable",
        "#/services/steady/n1/steady, enable maintenance, registry maint -enable -service="
    })
    void onlyShowsCommandsForTheAgentThatServesThePage(String page, String action, String command) {
        assertShowsCommand(page, action, command);
    }

    private static void assertShowsCommand(String page, String action, String command) {
        open(page);
        browser.click("main button", "Show command to " + action);
        browser.awaitText("dialog", "Run this command on n1");
        browser.awaitText("dialog code", command);
        browser.awaitTexts("dialog .actions button", "Close");
        browser.click("dialog button", "Close");
    }

    @Test
    void onlyShowsCommandToRunCheck() throws Exception {
        agent.put("/v1/agent/check/register", "{\"Name\": \"port\", \"TCP\": \"127.0.0.1:1\", \"Interval\": \"1h\"}");
        try {
            assertShowsCommand("#/nodes/n1", "run check", "/v1/agent/check/run/port");
        } finally {
            agent.put("/v1/agent/check/deregister/port", "");
        }
    }

    @Test
    void offersMaintenanceOnlyForNodeWithAgent() throws Exception {
        registerExternal("other", List.of());
        open("#/nodes/other");
        browser.awaitTexts(".page-header button", "Remove node…");

        setNodeStatus("other", "passing");
        browser.click("button", "Show command to enable maintenance…");
        browser.awaitTexts("dialog code", "registry maint -enable");
        browser.click("dialog button", "Close");
        deregister("other");
    }

    /** The UI must tolerate malformed reports, because any client with write access to the KV prefix can store one. */
    @Test
    void toleratesMalformedHaproxyReports() throws Exception {
        String session = agent.putJson("/v1/session/create", "{}").path("ID").asString();
        agent.put("/v1/kv/registry-haproxy/copied/x", "{}");
        agent.put("/v1/kv/registry-haproxy/bad/text?acquire=" + session, "no json");
        agent.put("/v1/kv/registry-haproxy/bad/null?acquire=" + session, "null");
        agent.put("/v1/kv/registry-haproxy/bad/types?acquire=" + session, """
                {"node": {}, "reportedAt": "x", "services": [null, {"service": "steady", "failedPercent": "1", "differences": 7}], "expiringCertificates": [1]}
                """);
        agent.put("/v1/kv/registry-haproxy/lb1/x?acquire=" + session, """
                {"node": "lb1", "inSync": true, "statsPage": "http://lb1/stats", "services": [{"service": "steady", "instances": 1, "up": 1}]}
                """);
        open("#/haproxy");
        browser.awaitText("h2", "lb1");
        browser.awaitTrue("document.querySelector('section a[href=\"http://lb1/stats\"]') !== null");
        browser.awaitTrue("document.querySelectorAll('main section').length === 4");
        open("#/services/Steady");
        browser.awaitText(".backend", "1 of 1 instance up");
        send("DELETE", "/v1/kv/registry-haproxy/?recurse", "");
        send("PUT", "/v1/session/destroy/" + session, "");
    }

    @Test
    void rendersNamesAndOutputsAsText() throws Exception {
        String markup = "<img src=x onerror=alert(1)><script>alert(2)</script>\u202e";
        agent.put("/v1/agent/service/register", """
                {"Name": "MARKUP", "ID": "../../agent/leave", "Tags": ["MARKUP"], "Check": {"Name": "MARKUP", "TTL": "1h", "Status": "passing", "Notes": "MARKUP"}}
                """.replace("MARKUP", markup));
        agent.put(
                "/v1/agent/check/update/service:..%2F..%2Fagent%2Fleave",
                "{\"Status\": \"critical\", \"Output\": \"" + markup + "x".repeat(3000) + "\"}");
        agent.put("/v1/txn", """
                [{"KV": {"Verb": "set", "Key": "../agent/leave", "Value": "eA=="}}]
                """);
        open("#/");
        browser.awaitText(".problem .output", "<script>");
        browser.press("j", "Enter");
        browser.awaitText("td.output", "<script>");
        browser.press("j", "Enter");
        browser.awaitText(".check pre", "<script>");
        open("#/services");
        browser.awaitText("td .tag", "<script>");
        open("#/key/..%2Fagent%2Fleave");
        browser.awaitText("h1", "leave");
        assertThat(browser.value("document.querySelectorAll('main img, main script').length")
                        .asInt())
                .isZero();
        agent.put("/v1/agent/service/deregister/..%2F..%2Fagent%2Fleave", "");
        agent.put("/v1/txn", """
                [{"KV": {"Verb": "delete", "Key": "../agent/leave"}}]
                """);
        assertThat(agent.get("/v1/status/leader").text()).isNotEqualTo("\"\"");
    }

    @Test
    void loadsNoExternalResources() throws Exception {
        HttpResponse<String> page = send("GET", "/ui/", "");
        assertThat(page.headers().firstValue("Content-Security-Policy").orElseThrow())
                .startsWith("default-src 'none'")
                .doesNotContain("unsafe");
        assertThat(page.body()).doesNotContain("src=\"http", "import(");
    }

    /**
     * A page that uses DNS rebinding must not be able to read or write any data. In this attack, the attacker points
     * the page's host name at the agent, and the page then sends requests to its own origin. The browser treats these
     * requests as same-origin, so they have no cross-origin headers.
     */
    @ParameterizedTest
    @ValueSource(strings = {Browser.REBOUND, Browser.REBOUND_PRIVATE})
    void rebindingPageCanNeitherReadNorWrite(String host) throws Exception {
        agent.put("/v1/kv/secret", "hunter2");
        assertRebindingFails(host, agent);
    }

    /**
     * Verifies that a made-up token does not bypass the DNS rebinding protection. Only a valid token may exempt a
     * request from that protection. The test uses the default policy {@code warn}, under which the agent otherwise
     * accepts any secret ID. The agent's default token is a management token, so a successful bypass would grant full
     * access.
     */
    @Test
    void rebindingPageIsNotExemptedByInventedToken() throws Exception {
        var acl = Map.of(
                "enabled",
                true,
                "default_policy",
                "warn",
                "tokens",
                Map.of("initial_management", "root", "default", "root"));
        try (AgentProcess withAcls = AgentProcess.agent().with("acl", acl).start()) {
            assertRebindingFails(Browser.REBOUND, withAcls);
        }
    }

    private static void assertRebindingFails(String host, AgentProcess target) throws Exception {
        String page = """
                <script>
                const headerSets = [
                  {},
                  {'User-Agent': 'Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.4.6', 'Accept-Language': ''},
                  {'X-Consul-Token': 'invented'},
                  {'X-Consul-Token': 'anonymous'},
                  {'Authorization': 'Bearer invented', 'X-Forwarded-Host': 'localhost'}];
                const paths = ['/v1/kv/secret?raw', '/v1/kv/secret?token=x', '/v1/agent/self', '/ui/', '/v1/none'];
                const requests = headerSets.flatMap(headers => [
                  ...paths.map(path => fetch(path, {headers})),
                  fetch('/v1/kv/secret', {method: 'PUT', body: 'changed', headers})]);
                Promise.all(requests).then(all => document.body.innerText =
                  location.port + ': [' + [...new Set(all.map(response => response.status))] + ']');
                </script>\
                """;
        try (var server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Thread.startVirtualThread(() -> serveThenForward(server, page, target.httpPort()));
            browser.open("http://" + host + ":" + server.getLocalPort());
            browser.awaitText("body", server.getLocalPort() + ": [403]");
            assertThat(browser.takeConsoleErrors()).anyMatch(error -> error.contains("status of 403"));
        }
    }

    /**
     * Simulates DNS rebinding. Serves the attacker's page on the first connection, and forwards all later connections
     * to the agent. To the browser, this looks as if the page's host name had been pointed at the agent.
     */
    private static void serveThenForward(ServerSocket server, String page, int agentPort) {
        try {
            try (Socket first = server.accept()) {
                first.getInputStream().read(new byte[8192]);
                String headers = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n";
                first.getOutputStream().write((headers + page).getBytes(UTF_8));
            }
            while (true) {
                Socket browser = server.accept();
                var upstream = new Socket(InetAddress.getLoopbackAddress(), agentPort);
                Thread.startVirtualThread(() -> copy(browser, upstream));
                Thread.startVirtualThread(() -> copy(upstream, browser));
            }
        } catch (IOException closed) {
            // The test has ended.
        }
    }

    private static void copy(Socket from, Socket to) {
        try (from;
                to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException closed) {
            // One side has closed the connection, which closes the other side too.
        }
    }

    private static List<String> services(String... names) {
        return Stream.of(names).map("{\"Service\": \"%s\"}"::formatted).toList();
    }

    /** Registers services on a node that has no agent, so that anti-entropy does not remove them. */
    private static void registerExternal(String node, List<String> services) throws Exception {
        agent.put("/v1/catalog/register", "{\"Node\": \"%s\", \"Address\": \"10.0.0.1\"}".formatted(node));
        for (List<String> batch :
                services.stream().gather(Gatherers.windowFixed(60)).toList()) {
            agent.put(
                    "/v1/txn",
                    batch.stream()
                            .map(service -> "{\"Service\": {\"Verb\": \"set\", \"Node\": \"%s\", \"Service\": %s}}"
                                    .formatted(node, service))
                            .collect(joining(",", "[", "]")));
        }
    }

    private static void setNodeStatus(String node, String status) throws Exception {
        agent.put("/v1/catalog/register", """
                {"Node": "%s", "Address": "10.0.0.1", "Check": {"CheckID": "serfHealth", "Name": "Serf", "Status": "%s"}}
                """.formatted(node, status));
    }

    /** Removes a node, and dismisses the resulting problem if the node had services. */
    private static void deregister(String node) throws Exception {
        agent.put("/v1/catalog/deregister", "{\"Node\": \"%s\"}".formatted(node));
        assertThat(send("PUT", "/v1/health/dismiss/node:" + node, "").statusCode())
                .isIn(200, 404);
    }

    private static void open(String fragment) {
        browser.open("http://" + agent.http() + "/ui/" + fragment);
    }

    private static void awaitSaved() {
        browser.awaitTexts("form .actions", "Save");
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(UTF_8));
    }

    /**
     * Writes a key with its flags set to 7. The method uses a transaction, so that the key does not have to be valid in
     * a URL path.
     */
    private static void putKey(String key, String value) throws Exception {
        agent.put("/v1/txn", """
                [{"KV": {"Verb": "set", "Key": "%s", "Value": "%s", "Flags": 7}}]
                """.formatted(key, base64(value)));
    }

    private static HttpResponse<String> send(String method, String path, String body)
            throws IOException, InterruptedException {
        return HTTP.send(
                HttpRequest.newBuilder(URI.create("http://" + agent.http() + path))
                        .method(method, BodyPublishers.ofString(body))
                        .build(),
                BodyHandlers.ofString());
    }
}
