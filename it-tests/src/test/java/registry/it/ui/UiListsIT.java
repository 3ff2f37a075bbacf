package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;

/** Tests that the lists of the web UI stay readable on a tablet, and claim nothing while they load. */
final class UiListsIT {
    private static final String NODE = "ip-10-123-145-167.eu-central-1.compute.production.example.internal";

    /**
     * A script that returns the text of each cell that overflows, and each word that is split across lines. A line may
     * end after a hyphen, after a dot in a link, and anywhere in a word that is longer than an IPv4 address with its
     * port or has a build's hash.
     */
    private static final String FIND_UNREADABLE = """
            [...document.querySelectorAll('tr, th, td')].flatMap(cell => {
                const found = cell.scrollWidth > cell.clientWidth ? ['overflow: ' + cell.innerText] : [];
                const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
                while (cell.tagName !== 'TR' && texts.nextNode()) {
                    const words = texts.currentNode.parentElement.closest('a') ? /[^\\s.-]+/g : /[^\\s-]+/g;
                    for (const {0: word, index} of texts.currentNode.data.matchAll(words)) {
                        const range = new Range();
                        range.setStart(texts.currentNode, index);
                        range.setEnd(texts.currentNode, index + word.length);
                        if (word.length <= 21 && !word.includes('+') && range.getClientRects().length > 1
                                && !texts.currentNode.parentElement.closest('.visually-hidden')) {
                            found.push('split: ' + word);
                        }
                    }
                }
                return found;
            })
            """;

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
                .denyByDefault("initial_management", "root")
                .start();
        agent.put("/v1/catalog/register", """
                {"Node": "%s", "Address": "192.168.100.200", "NodeMeta": {"zone": "eu-central-1a"},
                 "Service": {"Service": "notifications", "ID": "notifications-green-1", "Port": 65535, "Tags": ["production", "green"]},
                 "Checks": [{"Name": "Disk", "Status": "warning", "Output": "The disk of this node is almost full"},
                            {"Name": "HTTP", "ServiceID": "notifications-green-1", "Status": "critical", "Output": "connection refused"}]}
                """.formatted(NODE));
        String session = agent.putJson("/v1/session/create", """
                        {"Name": "postgres", "Node": "%s", "NodeChecks": [], "TTL": "86400s"}
                        """.formatted(NODE))
                .path("ID")
                .asString();
        agent.put("/v1/kv/service/pg-main/leader?acquire=" + session, "");
        agent.put("/v1/kv/registry-haproxy/lb1/main?acquire=" + session, """
                {"node": "lb1", "inSync": true, "services": [{"key": "notifications", "service": "notifications", "instances": 1}]}
                """);
        agent.put("/v1/acl/role", "{\"Name\": \"operators\", \"Policies\": [{\"Name\": \"global-management\"}]}");
        agent.sendAs("", "GET", "/v1/kv/service/pg-main/leader", "");
        proxy = new FaultyProxy(agent.http());
        browser = new Browser(profile);
        browser.open(proxy.uiUrl() + "#/sign-in");
        browser.fill("[name=token]", "root");
        browser.press("Enter");
        browser.awaitText(".identity", "Initial Management Token");
    }

    @AfterEach
    void repairProxyAndAssertNoBrowserErrors() {
        proxy.repair();
        browser.assertNoErrors();
    }

    @ParameterizedTest
    @CsvSource({
        "services, Services",
        "services/notifications, Instances",
        "nodes, Nodes",
        "nodes/" + NODE + ", Instances",
        "sessions, Sessions",
        "haproxy, Backends",
        "cluster, Servers",
        "cluster, Agents",
        "acls/tokens, Tokens",
        "acls/policies, Policies",
        "acls/roles, Roles",
        "acls/denials, Denials"
    })
    void tableHasNoSplitWordsOrOverlappingCellsFromTabletWidth(String page, String table) {
        show("unknown", "Page not found");
        browser.value("location.hash = '#/%s'".formatted(page));
        browser.awaitText("table[aria-label=%s] td".formatted(table), "");

        for (int width : List.of(768, 1024, 1101, 1280)) {
            assertThat(browser.valueAtWidth(width, FIND_UNREADABLE))
                    .as("at %d px", width)
                    .isEmpty();
        }
    }

    @Test
    void sessionsAreLoadingUntilTheirLocksArrive() {
        show("unknown", "Page not found");
        proxy.hold("/v1/kv/");
        show("sessions?q=pg-main", "Sessions");
        proxy.awaitHeldRequest();

        assertOnlyLoading();
        proxy.release();
        browser.awaitText(".locked-keys", "service/pg-main/leader");
    }

    @Test
    void emptyListIsLoadingUntilPermissionIsKnown() {
        show("unknown", "Page not found");
        proxy.hold("/v1/internal/acl/authorize");
        browser.value("performance.clearResourceTimings()");
        show("kv/absent/", "absent/");
        browser.awaitTrue("performance.getEntriesByType('resource').some(each => each.name.includes('absent'))");

        assertOnlyLoading();
        proxy.release();
        browser.awaitText(".empty", "There are no keys with this prefix");
    }

    private static void show(String page, String heading) {
        browser.value("location.hash = '#/%s'".formatted(page));
        browser.awaitText("h1", heading);
    }

    private static void assertOnlyLoading() {
        // The search field renders the page immediately, with all responses that have arrived.
        browser.value("document.getElementById('search').dispatchEvent(new Event('input'))");
        assertThat(browser.texts("main .loading")).hasSize(1);
        assertThat(browser.texts("main .empty, main table")).isEmpty();
    }
}
