package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Ports;
import registry.it.haproxy.EchoClient.Protocol;
import registry.testsupport.RequiresPrograms;

/**
 * Verifies that with {@code single_writer}, two HAProxy deployments choose the same service instance, and that each is
 * connected to only one instance at a time.
 */
@RequiresPrograms("haproxy")
final class SingleWriterIT {
    @AutoClose
    private final AgentProcess agent = AgentProcess.agent().start();

    @AutoClose
    private final EchoBackend a = new EchoBackend("a", Ports.free());

    @AutoClose
    private final EchoBackend b = new EchoBackend("b", Ports.free());

    @AutoClose
    private final EchoBackend c = new EchoBackend("c", Ports.free());

    SingleWriterIT() throws IOException {}

    @Test
    void allProxiesUseOneWriterThroughFailovers(@TempDir Path firstDir, @TempDir Path secondDir) throws Exception {
        try (HaproxyEnvironment first = start(firstDir)) {
            // The writer is selected by order of registration, not by name.
            List.of(c, b, a).forEach(backend -> register(first, backend));
            awaitWriterChange(first, List.of(), c);

            List<EchoClient> pool = connectInOldAndCurrentWorker(first, c);
            first.put(agent, "/v1/agent/check/fail/service:c", "");
            awaitWriterChange(first, pool, b);

            // Instance b must remain the writer when c recovers and when the output of b's check changes.
            first.put(agent, "/v1/agent/check/pass/service:c", "");
            first.put(agent, "/v1/agent/check/pass/service:b?note=changed", "");
            try (HaproxyEnvironment second = start(secondDir)) {
                awaitWriterChange(second, List.of(), b);

                // Put b into maintenance and take it out again while the first registry-haproxy is
                // down. That process never sees the maintenance, but it must still switch to the
                // same new writer as the second registry-haproxy.
                pool = connectInOldAndCurrentWorker(first, b);
                first.killRegistryHaproxy();
                first.put(agent, "/v1/agent/service/maintenance/b?enable=true", "");
                first.put(agent, "/v1/agent/service/maintenance/b?enable=false", "");
                first.startRegistryHaproxy();
                awaitWriterChange(first, pool, a);
                awaitWriterChange(second, List.of(), a);

                // Stop the writer while the registry still reports it as passing. Connections must
                // fail instead of going to another instance.
                a.close();
                HaproxyEnvironment.await(() -> first.report().replace(" ", "").contains("\"down\":1"));
                assertThatIOException().isThrownBy(() -> ping(first));

                first.put(agent, "/v1/agent/service/deregister/a", "");
                awaitWriterChange(first, List.of(), c);
                awaitWriterChange(second, List.of(), c);
            }
        }
    }

    private HaproxyEnvironment start(Path directory) {
        return HaproxyEnvironment.start(
                directory,
                agent,
                site -> site.writeServices(
                        HaproxyEnvironment.serviceEntry("db", site.frontendPort(), "mode: tcp\nsingle_writer: true")));
    }

    private void register(HaproxyEnvironment site, EchoBackend backend) {
        site.put(agent, "/v1/agent/service/register", """
                {"ID": "%s", "Name": "db", "Address": "127.0.0.1", "Port": %d, "Check": {"TTL": "1h", "Status": "passing"}}
                """.formatted(backend.name(), backend.port()));
    }

    private static String ping(HaproxyEnvironment site) throws IOException {
        try (var client = new EchoClient(Protocol.TCP, site.frontendPort(), "")) {
            return client.ping();
        }
    }

    private static List<EchoClient> connectInOldAndCurrentWorker(HaproxyEnvironment site, EchoBackend writer)
            throws IOException {
        List<EchoClient> pool = new ArrayList<>();
        for (int count = 0; count < 20; count++) {
            if (count == 10) {
                HaproxyEnvironment.await(() -> site.haproxyConfig().contains(":" + writer.port() + " "));
                site.reloadHaproxy();
            }
            pool.add(new EchoClient(Protocol.TCP, site.frontendPort(), ""));
            assertThat(pool.getLast().ping()).isEqualTo(writer.name());
        }
        return pool;
    }

    /**
     * Waits for the first connection to the new writer, then asserts that all pooled connections to the old writer are
     * already closed.
     */
    private static void awaitWriterChange(HaproxyEnvironment site, List<EchoClient> pool, EchoBackend writer)
            throws IOException {
        await().pollInterval(Duration.ofMillis(2))
                .ignoreExceptions()
                .untilAsserted(() -> assertThat(ping(site)).isEqualTo(writer.name()));
        for (EchoClient client : pool) {
            assertThatIOException().isThrownBy(client::ping);
            client.close();
        }
        for (int count = 0; count < 10; count++) {
            assertThat(ping(site)).isEqualTo(writer.name());
        }
    }
}
