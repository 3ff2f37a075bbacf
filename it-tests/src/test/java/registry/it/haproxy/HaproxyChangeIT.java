package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.Ports;
import registry.it.haproxy.HaproxyEnvironment.Instance;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/**
 * Tests how {@code registry-haproxy} handles registry outages, instance changes and configuration changes, using a real
 * HAProxy. {@code make bench-haproxy} covers more changes and also injects faults.
 */
@ResourceLock("load")
@RequiresPrograms("haproxy")
final class HaproxyChangeIT {
    private static final int RATE = 200;
    private static final double MAX_DELAY_MILLIS = 30_000;
    private static final Duration TIMEOUT = Duration.ofSeconds(25);

    @TempDir
    private static Path tempDir;

    @AutoClose
    private static HaproxyEnvironment site;

    @BeforeAll
    static void start() {
        site = HaproxyEnvironment.start(tempDir, 1);
    }

    @Test
    void keepsServingDuringRegistryOutage() {
        String oldSession = awaitReport(_ -> true).path("Session").asString();
        ChangeScenarios.OutageResult outage = new ChangeScenarios(site).registryOutage(RATE, Duration.ofSeconds(3));
        System.out.println("HAProxy: " + outage);
        assertThat(outage.outcome()).as(site.logs()).isEqualTo(new ChangeScenarios.Outcome(0, "{}", 0));
        assertThat(outage.served())
                .as("backends still served during the outage")
                .isEqualTo(HaproxyEnvironment.BACKENDS);
        assertThat(outage.catchUpMillis()).isLessThan(MAX_DELAY_MILLIS);
        // After its restart, registry-haproxy must lock the report's key with a new session.
        awaitReport(session -> !session.equals(oldSession));
    }

    @Test
    void appliesOnEmptyPolicyWhenAllInstancesAreCritical() {
        ChangeScenarios.EmptyServiceResult result =
                new ChangeScenarios(site).failAllInstances(RATE, Duration.ofSeconds(1));
        System.out.println("HAProxy: " + result);
        assertThat(result.keepFailed())
                .as("failed requests with on_empty: keep\n%s", site.logs())
                .isZero();
        assertThat(result.afterMillis())
                .as("time until requests fail with on_empty: after")
                .isBetween(1_000.0, 1_000 + MAX_DELAY_MILLIS);
        assertThat(result.dropMillis())
                .as("time until requests fail with on_empty: drop")
                .isLessThan(MAX_DELAY_MILLIS);
        assertThat(result.recoveredMillis())
                .as("time until requests succeed again")
                .isLessThan(MAX_DELAY_MILLIS);
    }

    /**
     * Verifies that HAProxy stops sending a service's requests to an instance that no longer belongs to that service.
     * In one case, another service reuses the instance's port. In the other case, the instance loses the required
     * {@code primary} tag.
     */
    @Test
    void stopsRoutingToInstanceThatNoLongerMatches() {
        int invoicesPort = Ports.free();
        int shopPort = Ports.free();
        int primaryPort = Ports.free();
        site.applyServices(site.webService("")
                + HaproxyEnvironment.serviceEntry("invoices", invoicesPort, "check: {path: /}")
                + HaproxyEnvironment.serviceEntry("shop", shopPort, "check: {path: /}")
                + HaproxyEnvironment.serviceEntry("primary", primaryPort, "service: db\ntags: [primary]"));
        Instance instance = site.startBackend();
        try {
            register(instance, "invoices", "");
            register(instance, "db", "primary");
            HaproxyEnvironment.await(() -> responds(invoicesPort) && responds(primaryPort));
            site.put(site.agent(), "/v1/agent/service/deregister/invoices", "");
            register(instance, "shop", "");
            register(instance, "db", "replica");
            HaproxyEnvironment.await(() -> responds(shopPort) && !responds(invoicesPort) && !responds(primaryPort));
        } finally {
            for (String service : List.of("shop", "db")) {
                site.put(site.agent(), "/v1/agent/service/deregister/" + service, "");
            }
            instance.process().destroyForcibly();
            site.applyServices(site.webService(""));
        }
    }

    /**
     * Verifies that {@code registry-haproxy} rewrites its status report in the KV store when it finds an outdated
     * report there after an agent restart. The cluster's health summary depends on this report.
     * {@code registry-haproxy} must keep using the same session, because the report would briefly disappear if the
     * session were replaced.
     */
    @Test
    void replacesOutdatedReportAfterAgentRestart() throws Exception {
        RegistryClient registry = site.agent().client();
        JsonNode report = awaitReport(_ -> true);
        String key = "/v1/kv/" + report.path("Key").asString();
        String session = report.path("Session").asString();
        HaproxyEnvironment.await(
                () -> registry.get(key + "?raw", TIMEOUT).text().contains("\"inSync\":true"));
        site.agent().kill();
        site.agent().restart();
        HaproxyEnvironment.await(() -> registry.put(key + "?acquire=" + session, "earlier".getBytes(UTF_8), TIMEOUT)
                .isOk());
        awaitWakeUp().until(() -> registry.get(key + "?raw", TIMEOUT).text().contains("inSync"));
        assertThat(registry.get(key, TIMEOUT).text()).contains(session);
    }

    /**
     * Returns the KV entry that contains the status report of {@code registry-haproxy}. Waits until the entry is locked
     * by a session whose ID matches the predicate.
     */
    private static JsonNode awaitReport(Predicate<String> session) {
        String reports = "/v1/kv/registry-haproxy/?recurse";
        return awaitWakeUp()
                .until(
                        () -> Json.tree(site.agent()
                                        .client()
                                        .get(reports, TIMEOUT)
                                        .body())
                                .path(0),
                        entry -> entry.has("Session")
                                && session.test(entry.get("Session").asString()));
    }

    private static void register(Instance instance, String service, String tag) {
        String body =
                "{\"ID\": \"%1$s\", \"Name\": \"%1$s\", \"Address\": \"127.0.0.1\", \"Port\": %2$d, \"Tags\": [\"%3$s\"]}";
        site.put(site.agent(), "/v1/agent/service/register", body.formatted(service, instance.port(), tag));
    }

    private static boolean responds(int port) {
        return LoadGenerator.send(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0)
                .isSuccess();
    }

    @Test
    void convergesAfterBurstsOfConfigurationChanges() {
        ReloadScenarios.BurstResult bursts =
                new ReloadScenarios(site, Measurements.random("bursts")).runBursts(3, RATE);
        System.out.println("HAProxy: " + bursts);
        assertThat(bursts.errors()).as(site.logs()).isEmpty();
        assertThat(bursts.failed()).as(bursts.failures()).isZero();
    }
}
