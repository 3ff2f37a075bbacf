package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.testsupport.RequiresPrograms;

/** Tests the health summary while HAProxy rejects an edit, or a file that it reads itself. */
@RequiresPrograms("haproxy")
final class RejectedConfigurationIT {
    @TempDir
    private Path directory;

    private final List<HttpServer> backends = new ArrayList<>();

    @BeforeEach
    void startBackends() throws IOException {
        while (backends.size() < 10) {
            backends.add(HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0));
            backends.getLast().start();
        }
    }

    @AfterEach
    void stopBackends() {
        backends.forEach(backend -> backend.stop(0));
    }

    @Test
    void reportsInstancesWithoutSlotWhileMissingFileBlocksReload() throws Exception {
        Path blocked = Files.writeString(directory.resolve("blocked.acl"), "192.0.2.1\n");
        String valid = ", backend: ['http-request deny if { src -f %s }']".formatted(blocked);
        try (AgentProcess agent = AgentProcess.agent().start();
                HaproxyEnvironment site = HaproxyEnvironment.start(directory, agent, created -> {
                    register(created, 1);
                    configure(created, valid);
                })) {
            HaproxyEnvironment.await(site::isInSync);
            configure(site, ", backend: [http-request nonsense]");
            site.reloadRegistryHaproxy();
            await().untilAsserted(() -> assertThat(summary(agent)).contains("haproxy_error"));
            assertThat(summary(agent)).doesNotContain("no traffic");

            Files.delete(blocked);
            for (int number = 2; number <= 10; number++) {
                register(site, number);
            }
            await().untilAsserted(() ->
                    assertThat(summary(agent)).contains("no traffic reaches at least 2 instances (n1/web"));
            // The instances lack their slots before HAProxy has rejected the file that adds them.
            await().untilAsserted(() -> assertThat(site.report())
                    .contains("a reload of the running configuration is blocked", "blocked.acl"));

            configure(site, "");
            site.reloadRegistryHaproxy();
            await().untilAsserted(() -> assertThat(summary(agent)).doesNotContain("haproxy_error"));
        }
    }

    private static void configure(HaproxyEnvironment site, String settings) {
        site.writeConfig(
                "",
                "services:\n  web: {bind: \"127.0.0.1:%d\", slots: 8%s}\n".formatted(site.frontendPort(), settings));
    }

    private void register(HaproxyEnvironment site, int number) {
        site.put(
                site.agent(),
                "/v1/agent/service/register",
                "{\"Name\": \"web\", \"ID\": \"web%1$d\", \"Port\": %2$d}"
                        .formatted(number, backends.get(number - 1).getAddress().getPort()));
    }

    private static String summary(AgentProcess agent) throws Exception {
        return agent.get("/v1/health/summary").text();
    }
}
