package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import registry.testsupport.RequiresPrograms;

/** Tests the traffic view of the web UI with an agent, registry-haproxy, HAProxy and Chromium. */
@RequiresPrograms("haproxy")
final class UiTrafficIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final String CONFIG = """
            frontends:
              public: {bind: "127.0.0.1:%d", default: web}
            services:
              web:
                route: {frontend: public, hosts: [shop.example.org], paths: [/cart]}
                split: [{tags: [canary], percent: 20}]
                on_empty: drop
            """;

    @TempDir
    private Path directory;

    @TempDir
    private Path profile;

    private final AtomicInteger canaryStatus = new AtomicInteger(200);

    @Test
    void showsRoutesSharesErrorsAndOutage() throws Exception {
        Browser.assumeInstalled();
        HttpServer stable = backend(new AtomicInteger(200));
        HttpServer canary = backend(canaryStatus);
        try (AgentProcess agent = AgentProcess.agent()
                        .with("ui_config", Map.of("enabled", true))
                        .start();
                HaproxyEnvironment site = HaproxyEnvironment.start(directory, agent, created -> {
                    register(created, "stable", stable);
                    register(created, "canary", canary);
                    created.writeConfig("", CONFIG.formatted(created.frontendPort()));
                });
                var browser = new Browser(profile)) {
            browser.open("http://" + agent.http() + "/ui/#/services/web");
            browser.awaitTexts(".routes b", "shop.example.org/cart", "Default route");
            browser.awaitTexts(".target b", "n1/stable", "n1/canary");
            browser.awaitTexts(".share", "80% of the traffic", "20% of the traffic");
            browser.awaitText(".backend.passing", "2 of 2 instances up");

            browser.click("header a", "Overview");
            browser.awaitText(".total[href='#/haproxy']:has(.passing)", "n1");
            setCheck(site, "canary", "fail");
            browser.click("header a", "HAProxy");
            browser.awaitText("tr:has(.warning)", "1 of 2 instances passing");
            browser.awaitText("tr:has(.warning)", "1 instance up");
            assertThat(browser.texts("tr")).noneMatch(row -> row.contains("1 of 1"));
            browser.awaitText("h2 .status", "Passing");
            browser.click("header a", "Overview");
            browser.awaitText(".total[href='#/haproxy']:has(.passing)", "n1");
            browser.click("header a", "HAProxy");
            browser.click("tr:has(.warning) a", "web");
            browser.awaitText(".backend.warning", "1 instance up");
            browser.awaitText(".error-rate", "Error rate < 1%");
            assertThat(isErrorRateColored(browser)).isFalse();
            browser.awaitText(".traffic h3 .status", "Passing");

            setCheck(site, "canary", "pass");
            browser.click("header a", "HAProxy");
            browser.click("tr:has(.passing) a", "web");
            browser.awaitText(".backend.passing", "2 of 2 instances up");

            try (var _ = new LoadGenerator(site.frontendPort(), 100)) {
                assertReportIsNotRewritten(agent);
                canaryStatus.set(500);
                setCheck(site, "stable", "fail");
                browser.awaitText(".target", "Up, but requests fail");
                browser.awaitText(".target", "Excluded: critical");
                browser.awaitTrue("/Error rate (≥ \\d+|100)%/.test(document.querySelector('.backend').innerText)");
                assertThat(isErrorRateColored(browser)).isTrue();
                browser.awaitTrue("document.querySelector('.main + .bars .critical') !== null");
            }

            setCheck(site, "canary", "fail");
            browser.awaitText(".backend.critical", "No instance available");
            browser.awaitText(".traffic h3 .status", "Critical");
            browser.assertAccessible();
            browser.click(".traffic h3 a", "HAProxy on n1");
            browser.awaitText("h2 .status", "Critical");
            browser.assertAccessible();
            browser.assertNoErrors();
        } finally {
            stable.stop(0);
            canary.stop(0);
        }
    }

    private static boolean isErrorRateColored(Browser browser) {
        return browser.value("""
                        getComputedStyle(document.querySelector('.error-rate b')).color
                            !== getComputedStyle(document.querySelector('.error-rate')).color
                        """).asBoolean();
    }

    /**
     * Asserts that {@code registry-haproxy} does not keep rewriting its status report in the KV store merely because
     * HAProxy serves traffic. The assertion passes once the report's modify index has stayed the same for three
     * seconds.
     */
    private static void assertReportIsNotRewritten(AgentProcess agent) {
        var lastIndex = new AtomicInteger();
        await().atMost(TIMEOUT).during(Duration.ofSeconds(3)).until(() -> {
            byte[] reports = agent.get("/v1/kv/registry-haproxy/?recurse").body();
            int index = Json.tree(reports).at("/0/ModifyIndex").asInt();
            return lastIndex.getAndSet(index) == index;
        });
    }

    private static HttpServer backend(AtomicInteger status) throws IOException {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(status.get(), -1);
            exchange.close();
        });
        server.start();
        return server;
    }

    /** Registers an instance of {@code web} whose ID is also its tag. */
    private static void register(HaproxyEnvironment site, String id, HttpServer backend) {
        site.put(site.agent(), "/v1/agent/service/register", """
                {"Name": "web", "ID": "%1$s", "Tags": ["%1$s"], "Address": "127.0.0.1", "Port": %2$d,
                 "Check": {"TTL": "1h", "Status": "passing"}}
                """.formatted(
                        id, backend.getAddress().getPort()));
    }

    private static void setCheck(HaproxyEnvironment site, String id, String result) {
        site.put(site.agent(), "/v1/agent/check/" + result + "/service:" + id, "");
    }
}
