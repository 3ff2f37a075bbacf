package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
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
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The web page in a real browser. */
@Timeout(120)
final class UiIT {
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static AgentProcess agent;
    private static Browser browser;

    @BeforeAll
    static void start(@TempDir Path folder) throws Exception {
        boolean installed = Files.isExecutable(Browser.PROGRAM);
        assertThat(installed || !"true".equals(System.getenv("CI")))
                .as("CI needs the package chromium")
                .isTrue();
        assumeTrue(installed, "no browser: install the package chromium");
        agent = AgentProcess.agent().with("ui_config", Map.of("enabled", true)).start();
        put("/v1/agent/service/register", "{\"Name\": \"steady\"}");
        browser = new Browser(folder);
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
    void nothingElseRan() {
        assertThat(browser.faults).isEmpty();
    }

    @Test
    void aFailingBackendIsShownWithItsCause() throws Exception {
        var loopback = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        HttpServer backend = HttpServer.create(loopback, 0);
        var isFull = new AtomicBoolean();
        backend.createContext(
                "/",
                exchange -> {
                    byte[] text = (isFull.get() ? "disk is full" : "fine").getBytes(UTF_8);
                    exchange.sendResponseHeaders(isFull.get() ? 503 : 200, text.length);
                    exchange.getResponseBody().write(text);
                    exchange.close();
                });
        backend.start();
        String address = "http://127.0.0.1:" + backend.getAddress().getPort() + "/";
        put(
                "/v1/agent/service/register",
                """
                {"Name": "shop", "ID": "shop-1", "Check": {"Name": "shop answers", "Status": "passing", "HTTP": "%s", "Interval": "1s"}}
                """
                        .formatted(address));
        open("#/");
        browser.awaitText("h1", "Cluster is healthy");
        isFull.set(true);
        browser.awaitText("h1", "shop is down");
        browser.awaitText(".problem", "disk is full");

        // From here to the cause by keyboard alone.
        browser.press("j", "Enter");
        browser.awaitText("td.output", "disk is full");
        browser.press("j", "Enter");
        browser.awaitText("h1", "shop-1 on n1");
        browser.awaitTrue("document.querySelector('.bars rect.critical') !== null");
        browser.awaitText(".change", "disk is full");
        browser.tabTo("h1 a");
        browser.press("Enter");
        browser.awaitText("h1", "n1");
        browser.awaitText("td.output", "disk is full");
        put("/v1/agent/service/deregister/shop-1", "");
        backend.stop(0);
        browser.press("g", "h");
        browser.awaitText("h1", "Cluster is healthy");
    }

    /** Of a key whose path browsers and agents would shorten. */
    @Test
    void twoWritersOfAKeyDoNotOverwriteEachOther() throws Exception {
        putKey("config/..//limit", "100");
        open("#/");
        browser.awaitText("h1", "Cluster is healthy");
        browser.press("g", "k");
        for (String part : List.of("config/", "../", "/", "limit")) {
            browser.awaitTrue(
                    "document.querySelector('.key')?.innerText.trim() === '" + part + "'");
            browser.press("j", "Enter");
        }
        browser.awaitTrue("document.querySelector('textarea')?.value === '100'");
        browser.tabTo("textarea");
        browser.type("9ä");
        putKey("config/..//limit", "200");
        browser.awaitText("[role=alert] pre", "200");
        browser.awaitTrue("document.querySelector('button.do').disabled");
        browser.tabTo("[role=alert] button:last-of-type");
        browser.press("Enter");
        browser.tabTo("button.do");
        browser.press("Enter");
        browser.awaitTrue("document.querySelector('button.do').disabled");
        assertThat(get("/v1/kv/config?recurse")).contains("\"Flags\":7", base64("1009ä"));
        browser.tabTo(".actions button:last-of-type");
        browser.press("Enter");
        browser.tabTo("dialog button.do");
        browser.press("Enter");
        browser.awaitText(".facts", "There is no such key yet");
    }

    @Test
    void savingAKeyKeepsItsFlagsAndLineEndings() throws Exception {
        String flags = Long.toUnsignedString(-3);
        put("/v1/kv/exact?flags=" + flags, "a\r\nb\r\n");
        open("#/key/exact");
        browser.awaitTrue("document.querySelector('textarea')?.value.startsWith('a')");
        browser.tabTo("textarea");
        browser.type("c");
        browser.tabTo("button.do");
        browser.press("Enter");
        browser.awaitTrue("document.querySelector('button.do').disabled");

        assertThat(get("/v1/kv/exact")).contains("\"Flags\":" + flags, base64("a\r\nb\r\nc"));
        send("DELETE", "/v1/kv/exact", "");
    }

    @Test
    void savingAPolicyChangesOnlyItsRules() throws Exception {
        try (AgentProcess secured =
                AgentProcess.agent()
                        .with("ui_config", Map.of("enabled", true))
                        .denyByDefault("initial_management", "root")
                        .start()) {
            String id = putPolicy(secured, "", "created", "# first").get("ID").asText();
            browser.open("http://" + secured.http() + "/ui/#/");
            browser.awaitTrue(
                    "location.host === '%s' && !!document.querySelector('h1')"
                            .formatted(secured.http()));
            browser.value("sessionStorage.setItem('X-Consul-Token', 'root')");
            browser.open("http://" + secured.http() + "/ui/?signed-in#/access");
            String editor =
                    "[...document.querySelectorAll('details')].find(each => each.innerText.includes('limited'))";
            browser.awaitTrue(editor + " !== undefined");
            browser.value(editor + ".querySelector('summary').click()");
            browser.awaitTrue(
                    "document.querySelector('details[open] textarea')?.value === '# first'");
            browser.value("document.querySelector('details[open] textarea').focus()");
            browser.type(" edited");

            putPolicy(secured, "/" + id, "changed while the editor was open", "# second");
            browser.press("Tab", "Enter");
            browser.awaitText("details[open] [role=status]", "The current rules are: # second");
            browser.press("Enter");
            browser.awaitText("details[open] [role=status]", "Saved");

            assertThat(secured.client().get("/v1/acl/policy/" + id, TIMEOUT).text())
                    .contains(
                            "\"Rules\":\"# first edited\"",
                            "\"Datacenters\":[\"dc1\"]",
                            "\"Description\":\"changed while the editor was open\"");
            browser.open("about:blank");
        }
    }

    private static JsonNode putPolicy(
            AgentProcess on, String path, String description, String rules) throws Exception {
        String policy =
                """
                {"Name": "limited", "Description": "%s", "Rules": "%s", "Datacenters": ["dc1"]}
                """
                        .formatted(description, rules);
        var response = on.client().put("/v1/acl/policy" + path, policy.getBytes(UTF_8), TIMEOUT);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        return new ObjectMapper().readTree(response.body());
    }

    /** Rows far out of sight would keep a hundred megabytes in the browser. */
    @Test
    void aLongListKeepsOnlyTheRowsNearby() throws Exception {
        // Of a node without an agent, which would deregister them.
        put(
                "/v1/txn",
                """
                [{"Node": {"Verb": "set", "Node": {"Node": "far", "Address": "10.0.0.1"}}}]
                """);
        for (int from = 0; from < 600; from += 60) {
            put(
                    "/v1/txn",
                    IntStream.range(from, from + 60)
                            .mapToObj(
                                    """
                                    {"Service": {"Verb": "set", "Node": "far", "Service": {"Service": "many", "ID": "many-%03d"}}}\
                                    """
                                            ::formatted)
                            .collect(joining(",", "[", "]")));
        }
        open("#/services/many");
        browser.awaitText("td.main", "many-000");
        browser.awaitTrue(
                "document.querySelector('table').scrollIntoView(false),"
                        + " document.querySelectorAll('tbody').length === 6"
                        + " && document.querySelectorAll('tbody tr').length < 500");
        browser.awaitText("td.main", "many-599");
        browser.awaitTrue("scrollTo(0, 0), document.querySelector('tbody tr') !== null");
        browser.awaitText("td.main", "many-000");
    }

    @Test
    void aLineStandsBetweenAllRowsOfATable() throws Exception {
        for (int i = 0; i < 101; i++) {
            put("/v1/session/create", "");
        }
        open("#/locks");
        browser.awaitTrue(
                "scrollTo(0, 1e6), document.querySelectorAll('tbody').length === 2"
                        + " && [...document.querySelectorAll('tbody tr')].slice(1).every("
                        + "row => getComputedStyle(row.cells[0]).borderTopWidth === '1px')");
    }

    /** Whoever may write below this key can write anything. */
    @Test
    void aReportThatIsNoneDoesNotStopThePage() throws Exception {
        put("/v1/kv/registry-haproxy/bad/text", "no json");
        put("/v1/kv/registry-haproxy/bad/null", "null");
        put(
                "/v1/kv/registry-haproxy/bad/types",
                """
                {"node": {}, "reportedAt": "x", "services": [null, {"service": "steady", "failedPercent": "1", "differences": 7}], "expiringCertificates": [1]}
                """);
        String session =
                send("PUT", "/v1/session/create", "")
                        .body()
                        .replaceAll("(?s).*\"ID\": *\"([^\"]+).*", "$1");
        put(
                "/v1/kv/registry-haproxy/lb1/x?acquire=" + session,
                """
                {"node": "lb1", "inSync": true, "statsPage": "http://lb1/stats", "services": [{"service": "steady", "instances": 1, "up": 1}]}
                """);
        open("#/haproxy");
        browser.awaitText("h2", "lb1");
        browser.awaitTrue(
                "document.querySelector('section a[href=\"http://lb1/stats\"]') !== null");
        browser.awaitTrue("document.querySelectorAll('main section').length === 4");
        open("#/services/steady");
        browser.awaitText(".hint", "sends requests to 1 of 1");
        send("DELETE", "/v1/kv/registry-haproxy/?recurse", "");
        send("PUT", "/v1/session/destroy/" + session, "");
    }

    @Test
    void namesAndOutputsAreText() throws Exception {
        String markup = "<img src=x onerror=alert(1)><script>alert(2)</script>\u202e";
        put(
                "/v1/agent/service/register",
                """
                {"Name": "MARKUP", "ID": "../../agent/leave", "Tags": ["MARKUP"], "Check": {"Name": "MARKUP", "TTL": "1h", "Status": "passing", "Notes": "MARKUP"}}
                """
                        .replace("MARKUP", markup));
        put(
                "/v1/agent/check/update/service:..%2F..%2Fagent%2Fleave",
                "{\"Status\": \"critical\", \"Output\": \"" + markup + "x".repeat(3000) + "\"}");
        put(
                "/v1/txn",
                """
                [{"KV": {"Verb": "set", "Key": "../agent/leave", "Value": "eA=="}}]
                """);
        open("#/");
        browser.awaitText(".problem .output", "<script>");
        browser.press("j", "Enter");
        browser.awaitText("td.output", "<script>");
        browser.press("j", "Enter");
        browser.awaitText(".check pre", "<script>");
        open("#/services");
        browser.awaitText("td.tags", "<script>");
        open("#/key/..%2Fagent%2Fleave");
        browser.awaitText("h1", "leave");
        assertThat(browser.value("document.querySelectorAll('img, main script').length").asInt())
                .isZero();
        put("/v1/agent/service/deregister/..%2F..%2Fagent%2Fleave", "");
        put(
                "/v1/txn",
                """
                [{"KV": {"Verb": "delete", "Key": "../agent/leave"}}]
                """);
        assertThat(get("/v1/status/leader")).isNotEqualTo("\"\"");
    }

    @Test
    void onlyThePageItselfMayWriteAndNothingElseRuns() throws Exception {
        HttpResponse<String> page = send("GET", "/ui/", "");
        assertThat(page.headers().firstValue("Content-Security-Policy").orElseThrow())
                .startsWith("default-src 'none'")
                .doesNotContain("unsafe");
        assertThat(page.body()).doesNotContain("src=\"http", "import(");
    }

    /**
     * The page of another site asks its own origin again after its name was made to point here: its
     * requests then have no header by which browsers tell origins.
     */
    @ParameterizedTest
    @ValueSource(strings = {Browser.REBOUND, Browser.REBOUND_PRIVATE})
    void rebindingPageCanNeitherReadNorWrite(String host) throws Exception {
        put("/v1/kv/secret", "hunter2");
        assertRebindingFails(host, agent);
    }

    /** The policy {@code warn} accepts any secret, and the default token would allow everything. */
    @Test
    void rebindingPageIsNotExemptedByInventedToken() throws Exception {
        var acl =
                Map.of(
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
        String page =
                """
                <script>
                const disguises = [
                  {},
                  {'User-Agent': 'Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.4.6', 'Accept-Language': ''},
                  {'X-Consul-Token': 'invented'},
                  {'X-Consul-Token': 'anonymous'},
                  {'Authorization': 'Bearer invented', 'X-Forwarded-Host': 'localhost'}];
                const paths = ['/v1/kv/secret?raw', '/v1/kv/secret?token=x', '/v1/agent/self', '/ui/', '/v1/none'];
                const requests = disguises.flatMap(headers => [
                  ...paths.map(path => fetch(path, {headers})),
                  fetch('/v1/kv/secret', {method: 'PUT', body: 'changed', headers})]);
                Promise.all(requests).then(all => document.body.innerText =
                  location.port + ': [' + [...new Set(all.map(response => response.status))] + ']');
                </script>\
                """;
        try (var name = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Thread.startVirtualThread(() -> lead(name, page, target.httpPort()));
            browser.open("http://" + host + ":" + name.getLocalPort());
            browser.awaitText("body", name.getLocalPort() + ": [403]");
        }
    }

    /**
     * Answers the first who comes, and connects all others with the agent, as a changed address in
     * DNS does.
     */
    private static void lead(ServerSocket name, String page, int agentPort) {
        try {
            try (Socket first = name.accept()) {
                first.getInputStream().read(new byte[8192]);
                String head =
                        "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n";
                first.getOutputStream().write((head + page).getBytes(UTF_8));
            }
            while (true) {
                Socket browser = name.accept();
                var there = new Socket(InetAddress.getLoopbackAddress(), agentPort);
                Thread.startVirtualThread(() -> copy(browser, there));
                Thread.startVirtualThread(() -> copy(there, browser));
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
            // One side has ended, and now both have.
        }
    }

    private static void open(String place) {
        browser.open("http://" + agent.http() + "/ui/" + place);
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(UTF_8));
    }

    private static void put(String path, String body) throws IOException, InterruptedException {
        HttpResponse<String> answer = send("PUT", path, body);
        assertThat(answer.statusCode()).as(answer.body()).isEqualTo(200);
    }

    /** By a transaction, which takes any key. */
    private static void putKey(String key, String value) throws Exception {
        put(
                "/v1/txn",
                """
                [{"KV": {"Verb": "set", "Key": "%s", "Value": "%s", "Flags": 7}}]
                """
                        .formatted(key, base64(value)));
    }

    private static String get(String path) throws IOException, InterruptedException {
        return send("GET", path, "").body();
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
