package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.Ports;
import registry.it.haproxy.Site.Instance;

/**
 * Verifies that changes under load and a registry outage cause no failed requests. {@code make
 * bench-haproxy} covers more changes and also injects faults.
 */
@ResourceLock("load")
final class HaproxyChangeIT {
    private static final int RATE = 200;
    private static final double SOON = 30_000;
    private static final Duration SHORT = Duration.ofSeconds(25);

    @TempDir private static Path folder;
    @AutoClose private static Site site;

    @BeforeAll
    static void start() {
        site = Site.start(folder, 1);
    }

    @Test
    void theRegistryIsAway() {
        Changes.Away away = new Changes(site).registryAway(RATE, Duration.ofSeconds(3));
        System.out.println("HAProxy: " + away);
        assertThat(away.outcome()).as(site.logs()).isEqualTo(new Changes.Outcome(0, "{}", 0));
        assertThat(away.served())
                .as("backends still served during the outage")
                .isEqualTo(Site.BACKENDS);
        assertThat(away.followsMillis()).isLessThan(SOON);
    }

    @Test
    void allInstancesVanish() {
        Changes.Vanish vanish = new Changes(site).vanish(RATE, Duration.ofSeconds(1));
        System.out.println("HAProxy: " + vanish);
        assertThat(vanish.keepFailed())
                .as("failed requests with on_empty: keep\n%s", site.logs())
                .isZero();
        assertThat(vanish.afterMillis())
                .as("time until requests fail with on_empty: after")
                .isBetween(1_000.0, 1_000 + SOON);
        assertThat(vanish.dropMillis())
                .as("time until requests fail with on_empty: drop")
                .isLessThan(SOON);
        assertThat(vanish.recoveredMillis())
                .as("time until requests succeed again")
                .isLessThan(SOON);
    }

    /**
     * Verifies that an instance stops receiving traffic when its port is reused by another service,
     * or when it loses the {@code primary} tag.
     */
    @Test
    void whatTheRegistryNoLongerGivesIsNotServed() {
        int[] ports = Ports.free(3);
        site.change(
                site.webService("")
                        + Site.serviceEntry("invoices", ports[0], "check: {path: /}")
                        + Site.serviceEntry("shop", ports[1], "check: {path: /}")
                        + Site.serviceEntry("primary", ports[2], "service: db\ntags: [primary]"));
        Instance instance = site.startBackend();
        try {
            register(instance, "invoices", "");
            register(instance, "db", "primary");
            Site.await(() -> answers(ports[0]) && answers(ports[2]));
            site.put(site.agent(), "/v1/agent/service/deregister/invoices", "");
            register(instance, "shop", "");
            register(instance, "db", "replica");
            Site.await(() -> answers(ports[1]) && !answers(ports[0]) && !answers(ports[2]));
        } finally {
            for (String service : List.of("shop", "db")) {
                site.put(site.agent(), "/v1/agent/service/deregister/" + service, "");
            }
            instance.process().destroyForcibly();
            site.change(site.webService(""));
        }
    }

    /**
     * Verifies that {@code registry-haproxy} replaces an outdated report after its agent restarts,
     * because the cluster's health summary uses the stored report until then. It must keep its
     * session; with a new session, the report would briefly be missing.
     */
    @Test
    void anEarlierReportDoesNotStay() throws Exception {
        RegistryClient registry = site.agent().client();
        String reports = "/v1/kv/registry-haproxy/?recurse";
        JsonNode report = Json.tree(registry.get(reports, SHORT).body()).path(0);
        String key = "/v1/kv/" + report.path("Key").asText();
        String session = report.path("Session").asText();
        Site.await(() -> registry.get(key + "?raw", SHORT).text().contains("\"inSync\":true"));
        site.agent().kill();
        site.agent().restart();
        Site.await(() ->
                registry.put(key + "?acquire=" + session, "earlier".getBytes(UTF_8), SHORT).isOk());
        Awaitility.await()
                .atMost(SHORT)
                .until(() -> registry.get(key + "?raw", SHORT).text().contains("inSync"));
        assertThat(registry.get(key, SHORT).text()).contains(session);
    }

    private static void register(Instance instance, String service, String tag) {
        String body =
                "{\"ID\": \"%1$s\", \"Name\": \"%1$s\", \"Address\": \"127.0.0.1\", \"Port\": %2$d, \"Tags\": [\"%3$s\"]}";
        site.put(
                site.agent(),
                "/v1/agent/service/register",
                body.formatted(service, instance.port(), tag));
    }

    private static boolean answers(int port) {
        return OpenLoop.send(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0)
                .isGood();
    }

    @Test
    void burstsOfChanges() {
        Reloads.Bursts bursts = new Reloads(site, Figures.random("bursts")).bursts(3, RATE);
        System.out.println("HAProxy: " + bursts);
        assertThat(bursts.wrong()).as(site.logs()).isEmpty();
        assertThat(bursts.failed()).as(bursts.failures()).isZero();
    }
}
