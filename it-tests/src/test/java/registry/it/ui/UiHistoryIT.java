package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Browser;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.haproxy.HaproxyEnvironment;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/** Tests that the web UI shows only the past that was recorded, and one problem for each cause. */
@RequiresPrograms("haproxy")
final class UiHistoryIT {
    private static final String CONFIG = """
            frontends:
              public: {bind: "127.0.0.1:%d", default: api}
            services:
              api: {backup: web-green}
              web-blue: {service: web, tags: [blue], drain: 1s}
              web-green: {service: web, tags: [green], route: {frontend: public, hosts: [green.example.org]}}
            """;

    /** With this many services, the return of their host fills the Overview's limit of 200 changes. */
    private static final int SERVICES_ON_HOST = 70;

    private static final List<HttpServer> applications = new ArrayList<>();
    private static int hostPort;
    private static Cluster cluster;
    private static Node server;
    private static Node host;
    private static HaproxyEnvironment site;
    private static Browser browser;
    private static int pageLoads;

    @BeforeAll
    static void start(@TempDir Path directory, @TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        hostPort = startApplication();
        cluster = Cluster.of(1)
                .clients(1)
                .onLoopback()
                .with("ui_config", Map.of("enabled", true))
                .start();
        server = cluster.servers().getFirst();
        host = cluster.clients().getFirst();
        registerWeb("web-1", "blue");
        registerWeb("web-2", "blue");
        registerWeb("web-3", "green");
        registerOnHost("api");
        site = HaproxyEnvironment.start(
                directory,
                server.agent(),
                created -> created.writeConfig("", CONFIG.formatted(created.frontendPort())));
        browser = new Browser(profile);
    }

    @AfterAll
    static void stop() throws Exception {
        for (AutoCloseable each : new AutoCloseable[] {browser, site, cluster}) {
            if (each != null) {
                each.close();
            }
        }
        applications.forEach(application -> application.stop(0));
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    @Test
    void newChecksLeaveThePastAsItWas() throws Exception {
        registerExternal("cache-host", "cache", "First", "passing", "");
        // Without an output, a check's first status is not recorded.
        registerExternal("cache-host", "cache", "Second", "critical", "");
        registerExternal("cache-host", "cache", "Second", "passing", "");
        registerExternal("cache-host", "", "Disk", "critical", "");
        registerExternal("cache-host", "", "Disk", "passing", "");

        open("#/services/cache/cache-host/cache");
        browser.awaitTexts(".lane-label", "Disk", "First", "Second");
        assertThat(bars()).hasSize(3).allMatch(bar -> bar.endsWith("passing"));
        for (String page : List.of("#/services/cache", "#/nodes/cache-host")) {
            open(page);
            browser.awaitText(".lane-label", "cache");
            assertThat(bars()).noneMatch(bar -> bar.contains("critical"));
        }
        deregister("cache-host");
    }

    @Test
    void timelinesAreGrayWhileCheckHasNoResult() throws Exception {
        server.put("/v1/agent/service/register", """
                {"Name": "audit", "Check": {"TTL": "1h", "Status": "passing"}}
                """);
        await().until(() -> server.getJson("/v1/health/checks/audit").size() == 1);
        server.put("/v1/agent/check/register", "{\"Name\": \"Added\", \"ServiceID\": \"audit\", \"TTL\": \"1h\"}");
        JsonNode silent = await().until(
                        () -> server.getJson("/v1/health/checks/audit?filter=Name==Added"), all -> !all.isEmpty());
        String since = timeOfDay(silent.at("/0/Since"));

        // The service page has a lane for the service, and one for its only instance.
        Map.of("#/services/audit", 2, "#/services/audit/s1/audit", 1, "#/nodes/s1", 1)
                .forEach((page, lanes) -> {
                    open(page);
                    browser.awaitText(".footnote", "There is no result yet from the check Added.");
                    assertThat(browser.texts(".bars .unknown")).hasSize(lanes);
                    assertThat(bars())
                            .filteredOn(bar -> bar.endsWith("No result yet from the check Added"))
                            .hasSize(lanes)
                            .allMatch(bar -> bar.contains(since + " to "));
                });
        open("#/services/audit");
        browser.awaitText(".footnote", "no result yet");
        assertThat(bars()).filteredOn(bar -> bar.contains(since + ": passing")).hasSize(2);

        server.put("/v1/agent/check/pass/Added", "");
        browser.awaitTexts(".bars .unknown");
        server.put("/v1/agent/service/deregister/audit", "");
    }

    @Test
    void rowShowsTheOutputOfItsLatestChange() throws Exception {
        registerExternal("mail-host", "mail", "Queue", "passing", "");
        registerExternal("mail-host", "mail", "Queue", "critical", "refused");
        registerExternal("mail-host", "mail", "Queue", "passing", "empty");
        open("#/nodes/mail-host");
        browser.awaitTexts(".change:has(.passing) .output", "empty");
        assertThat(browser.texts(".change .detail small"))
                .singleElement()
                .asString()
                .matches("Earlier, at .+: refused");

        registerExternal("mail-host", "mail", "Queue", "warning", "slow");

        for (String page : List.of("#/?q=mail", "#/services/mail", "#/nodes/mail-host")) {
            open(page);
            browser.awaitTexts(".change:has(.warning) .output", "slow");
            assertThat(browser.texts(".change:has(.warning)")).noneMatch(row -> row.contains("refused"));
        }
        deregister("mail-host");
    }

    @Test
    void onlyTheEmptyBackendSaysThatItsServiceIsDown() throws Exception {
        open("#/haproxy");
        server.put("/v1/agent/check/fail/service:web-2", "");
        server.put("/v1/agent/check/fail/service:web-3", "");

        browser.awaitText("tr:has(.critical)", "web is down");
        browser.awaitTexts("tr:has(.critical) .name-cell", "web backend web-green");
        browser.awaitText("tr:has(.warning)", "This backend is degraded: web has 1 of 3 instances passing");
        assertThat(browser.texts("tr"))
                .filteredOn(row -> row.contains("web is down"))
                .hasSize(1);

        server.put("/v1/agent/check/pass/service:web-2", "");
        server.put("/v1/agent/check/pass/service:web-3", "");
        browser.awaitTexts("tr:has(.critical, .warning, .unknown)");
    }

    @Test
    void timelineStartsWithItsNode() throws Exception {
        registerExternal("young", "", "Ping", "critical", "no route");
        open("#/nodes/young");
        browser.click("[aria-label='Time range'] button", "30 d");
        browser.awaitTrue("document.querySelector('.timeline').ariaLabel.includes('last 30 d')");

        assertThat(bars()).singleElement().asString().endsWith("no route").doesNotStartWith("Before");
        deregister("young");
    }

    @Test
    void timelineOfInstanceKeepsEndedMaintenance() throws Exception {
        server.put("/v1/agent/service/register", "{\"Name\": \"blog\"}");
        server.put("/v1/agent/service/maintenance/blog?enable=true&reason=upgrade", "");
        open("#/services/blog/s1/blog");
        browser.awaitText(".change", "Maintenance enabled");

        server.put("/v1/agent/service/maintenance/blog?enable=false", "");

        browser.awaitText(".change", "Ended after");
        browser.awaitTexts(".check b", "Serf Health Status");
        assertThat(browser.texts(".bars .maintenance")).hasSize(1);
        server.put("/v1/agent/service/deregister/blog", "");
    }

    @Test
    void timelineEndsWhenUpdatesArePaused() {
        open("#/services/web");
        browser.awaitText(".lane-label", "web-1");
        browser.click("footer button", "Pause updates");
        browser.awaitText(".ticks", "Paused");
        browser.awaitText("[role=alert]", "Showing the state from");
        List<String> paused = bars();

        browser.value("(now => Date.now = () => now() + 60_000)(Date.now)");
        browser.click("[aria-label='Time range'] button", "1 h");
        browser.awaitTrue("document.querySelector('.timeline').ariaLabel.includes('last 1 h')");
        assertThat(bars()).isEqualTo(paused);

        browser.click("footer button", "Resume updates");
        browser.awaitText(".ticks", "Now");
        assertThat(bars()).isNotEqualTo(paused);
    }

    @Test
    void searchKeepsTheOutcomeOfEachIncident() throws Exception {
        registerExternal("queue-host", "queue", "Port", "passing", "");
        open("#/?q=queue");
        for (int incidents = 1; incidents <= 2; incidents++) {
            registerExternal("queue-host", "queue", "Port", "critical", "refused");
            browser.awaitText(".change:has(.critical)", "Down");
            registerExternal("queue-host", "queue", "Port", "passing", "");
            browser.awaitTexts(".change:has(.critical)");
        }
        String incidents = ".change:has(b):has(button)";
        List<String> rows = browser.texts(incidents);
        assertThat(rows).hasSize(2).allMatch(row -> row.contains("Recovered after"));

        for (String search : List.of("is:passing queue", "is:critical queue")) {
            open("#/?q=" + search);
            browser.awaitTexts(incidents, rows.toArray(String[]::new));
        }
        open("#/?q=refused queue");
        browser.awaitText(".change:has(.passing)", "refused");
        assertThat(browser.texts(".change:has(.critical)")).isEmpty();
        deregister("queue-host");
    }

    @Test
    void departureOfNodeStartsWithItsRemoval() throws Exception {
        registerExternal("db-host", "db", "Port", "passing", "");
        registerExternal("db-host", "db", "Port", "critical", "refused");
        open("#/?q=node:db-host");
        browser.awaitText(".problem h3", "db is down");
        Instant failure = problemStart();
        open("#/services/db");
        browser.awaitText(".change", "Down");

        server.put("/v1/catalog/deregister", "{\"Node\": \"db-host\"}");

        browser.awaitTexts(".problem h3", "Node db-host has left the cluster");
        assertThat(problemStart()).isAfter(failure);
        server.put("/v1/health/dismiss/node:db-host", "");
    }

    @Test
    void backendListsOnlyTheInstancesThatItSelects() throws Exception {
        open("#/services/web");
        server.put("/v1/agent/check/fail/service:web-2?note=503", "");

        browser.awaitText(".target", "Excluded: critical");
        browser.awaitTexts(".target b", "s1/web-1", "s1/web-2", "s1/web-3");
        browser.awaitText(".backend.warning", "web-blue");
        browser.awaitText(".backend.passing", "web-green");
        assertValuesAreNotSplitOnTablet();
        browser.click("header a", "HAProxy");
        browser.awaitTexts("tr:has(.warning) .name-cell", "web backend web-blue");
        assertThat(browser.texts("tr:has(.passing)")).hasSize(2).noneMatch(row -> row.contains("degraded"));
        assertValuesAreNotSplitOnTablet();
        server.put("/v1/agent/check/pass/service:web-2", "");
    }

    @Test
    void backendKeepsDrainedInstanceWhoseNameItsReportTruncates() throws Exception {
        String id = "web-" + "0123456789".repeat(8);
        registerWeb(id, "blue");
        open("#/services/web");
        browser.awaitText(".target a", "web-0123456789");

        server.put("/v1/agent/service/maintenance/" + id + "?enable=true", "");

        browser.awaitText(".target", "Excluded: maintenance");
        browser.awaitText(".backend:not(.passing)", "web-blue");
        browser.awaitText(".backend.passing", "web-green");
        server.put("/v1/agent/service/deregister/" + id, "");
        browser.awaitTexts(".target b", "s1/web-1", "s1/web-2", "s1/web-3");
    }

    @Test
    void causeSaysHowOldItsOutputCanBe() throws Exception {
        server.put("/v1/agent/service/register", """
                {"Name": "shop", "Check": {"TTL": "1h", "Status": "passing"}}
                """);
        server.put("/v1/agent/check/fail/service:shop?note=warming", "");
        open("#/");
        browser.awaitText(".cause", "warming (output up to");

        browser.click(".problem h3 a", "shop");
        browser.awaitText("td.output", "warming (output up to");
        server.put("/v1/agent/service/deregister/shop", "");
    }

    @Test
    void deadHostIsOneProblemAndItsReturnBuriesNothing() throws Exception {
        for (int i = 1; i < SERVICES_ON_HOST; i++) {
            registerOnHost("job-" + i);
        }
        open("#/nodes/" + host.name());
        browser.awaitTrue("document.querySelectorAll('tbody .passing').length === " + SERVICES_ON_HOST);

        host.kill();
        open("#/?q=api");
        browser.awaitText(".problem", "api is served by web");
        browser.awaitTexts(".problem h3", "Node %s is unreachable".formatted(host.name()));
        browser.awaitText(".change", "Degraded");
        open("#/nodes/" + host.name());
        browser.awaitText(".check", "detected at");
        open("#/?q=job");
        browser.awaitText(".routine summary", "69 services down");
        browser.awaitText(".routine .tag", "so far");
        String outage = timeOfDay(server.getJson("/v1/health/history?states&check=_service_state&limit=200")
                .valueStream()
                .filter(change -> change.path("ServiceName").asString().startsWith("job-"))
                .map(change -> change.path("Time"))
                .min(Comparator.comparing(time -> Instant.parse(time.asString())))
                .orElseThrow());

        open("#/nodes/" + host.name());
        host.restart();
        browser.awaitTrue("document.querySelectorAll('tbody .passing').length === " + SERVICES_ON_HOST);
        for (String page : List.of("#/", "#/nodes/" + host.name(), "#/services/api/%s/api".formatted(host.name()))) {
            open(page);
            browser.awaitText(".routine .subject", "checks on %s restarted".formatted(host.name()));
            await().untilAsserted(
                            () -> assertThat(browser.texts(".change").stream().limit(20))
                                    .filteredOn(row -> row.contains("Node failed") || row.contains("Node recovered"))
                                    .hasSize(2));
        }
        // The start of the outage is no longer among the Overview's last 200 changes.
        open("#/");
        browser.awaitText(".routine .subject", "services recovered");
        browser.awaitText(".routine .tag", "own from %s for ".formatted(outage));
        assertThat(browser.texts(".routine summary")).noneMatch(row -> row.contains("Since"));
    }

    /** Asserts that no tag or address in a table takes more than one line. */
    private static void assertValuesAreNotSplitOnTablet() {
        assertThat(browser.valueAtWidth(768, """
                        [...document.querySelectorAll('td .tag bdi, td.code, td.name-cell a')].filter(element => {
                            const range = document.createRange();
                            range.selectNodeContents(element);
                            return new Set([...range.getClientRects()].map(rect => rect.top)).size > 1;
                        }).map(element => element.innerText)
                        """)).isEmpty();
        browser.assertNothingIsClipped();
    }

    /** Returns the description of each bar of the timeline. */
    private static List<String> bars() {
        String titles = "[...document.querySelectorAll('.bars title')].map(title => title.textContent).join('\\n')";
        return browser.value(titles).asString().lines().toList();
    }

    private static String timeOfDay(JsonNode timestamp) {
        return DateTimeFormatter.ofPattern("HH:mm:ss")
                .format(Instant.parse(timestamp.asString()).atZone(ZoneId.systemDefault()));
    }

    private static Instant problemStart() {
        return Instant.parse(browser.value("document.querySelector('.problem time').dateTime")
                .asString());
    }

    /** Loads a page, and waits until the previous one is gone. */
    private static void open(String fragment) {
        String query = "?load=" + ++pageLoads;
        browser.open(server.client().agent() + "/ui/" + query + fragment);
        browser.awaitTrue("location.search === '%s'".formatted(query));
    }

    /** Starts a server that accepts connections, and returns its port. */
    private static int startApplication() throws IOException {
        var application = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        application.start();
        applications.add(application);
        return application.getAddress().getPort();
    }

    private static void registerWeb(String id, String tag) throws Exception {
        server.put("/v1/agent/service/register", """
                {"Name": "web", "ID": "%s", "Tags": ["%s", "production"], "Address": "127.0.0.1", "Port": %d,
                 "Check": {"TTL": "1h", "Status": "passing"}}
                """.formatted(id, tag, startApplication()));
    }

    private static void registerOnHost(String service) throws Exception {
        host.put("/v1/agent/service/register", """
                {"Name": "%s", "Address": "127.0.0.1", "Port": %2$d,
                 "Check": {"TCP": "127.0.0.1:%2$d", "Interval": "2s", "Status": "passing"}}
                """.formatted(service, hostPort));
    }

    /** Sets a check of an external node, or of its service unless that is empty. */
    private static void registerExternal(String node, String service, String check, String status, String output)
            throws Exception {
        String instance = service.isEmpty() ? "null" : "{\"Service\": \"%s\"}".formatted(service);
        server.put("/v1/catalog/register", """
                {"Node": "%s", "Address": "127.0.0.1", "Service": %s,
                 "Check": {"Name": "%s", "ServiceID": "%s", "Status": "%s", "Output": "%s"}}
                """.formatted(node, instance, check, service, status, output));
    }

    /** Removes an external node without leaving a problem. */
    private static void deregister(String node) throws Exception {
        String service = node.replace("-host", "");
        server.put("/v1/catalog/deregister", "{\"Node\": \"%s\", \"ServiceID\": \"%s\"}".formatted(node, service));
        server.put("/v1/catalog/deregister", "{\"Node\": \"%s\"}".formatted(node));
    }
}
