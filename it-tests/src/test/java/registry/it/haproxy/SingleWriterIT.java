package registry.it.haproxy;

import static java.util.concurrent.TimeUnit.SECONDS;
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
import registry.it.AgentProcess;
import registry.it.Ports;
import registry.it.haproxy.EchoClient.Protocol;

/**
 * Verifies that two HAProxy instances with {@code single_writer} route to the same service
 * instance, and to only one at a time.
 */
final class SingleWriterIT {
    @AutoClose private final AgentProcess agent = AgentProcess.agent().start();
    @AutoClose private final EchoBackend a = new EchoBackend("a", Ports.free(1)[0]);
    @AutoClose private final EchoBackend b = new EchoBackend("b", Ports.free(1)[0]);
    @AutoClose private final EchoBackend c = new EchoBackend("c", Ports.free(1)[0]);

    SingleWriterIT() throws IOException {}

    @Test
    void allProxiesUseOneWriterThroughFailovers(
            @TempDir Path firstFolder, @TempDir Path secondFolder) throws Exception {
        try (Site first = start(firstFolder)) {
            // The writer is selected by order of registration, not by name.
            List.of(c, b, a).forEach(backend -> register(first, backend));
            awaitHandover(first, List.of(), c);

            List<EchoClient> pool = connectInOldAndCurrentWorker(first, c);
            first.put(agent, "/v1/agent/check/fail/service:c", "");
            awaitHandover(first, pool, b);

            // Neither a recovered instance nor new check output changes the writer.
            first.put(agent, "/v1/agent/check/pass/service:c", "");
            first.put(agent, "/v1/agent/check/pass/service:b?note=changed", "");
            try (Site second = start(secondFolder)) {
                awaitHandover(second, List.of(), b);

                // The first registry-haproxy is down during the entire maintenance, so it sees
                // neither its start nor its end.
                pool = connectInOldAndCurrentWorker(first, b);
                first.killCompanion();
                first.put(agent, "/v1/agent/service/maintenance/b?enable=true", "");
                first.put(agent, "/v1/agent/service/maintenance/b?enable=false", "");
                first.startCompanion();
                awaitHandover(first, pool, a);
                awaitHandover(second, List.of(), a);

                // The registry still reports the writer as passing.
                a.close();
                Site.await(() -> first.report().replace(" ", "").contains("\"down\":1"));
                assertThatIOException().isThrownBy(() -> ping(first));

                first.put(agent, "/v1/agent/service/deregister/a", "");
                awaitHandover(first, List.of(), c);
                awaitHandover(second, List.of(), c);
            }
        }
    }

    private Site start(Path folder) {
        return Site.start(
                folder,
                agent,
                site ->
                        site.input(
                                Site.serviceEntry(
                                        "db", site.front(), "mode: tcp\nsingle_writer: true")));
    }

    private void register(Site site, EchoBackend backend) {
        site.put(
                agent,
                "/v1/agent/service/register",
                """
                {"ID": "%s", "Name": "db", "Address": "127.0.0.1", "Port": %d, "Check": {"TTL": "1h", "Status": "passing"}}
                """
                        .formatted(backend.name(), backend.port()));
    }

    private static String ping(Site site) throws IOException {
        try (var client = new EchoClient(Protocol.TCP, site.front(), "")) {
            return client.ping();
        }
    }

    private static List<EchoClient> connectInOldAndCurrentWorker(Site site, EchoBackend writer)
            throws IOException {
        List<EchoClient> pool = new ArrayList<>();
        for (int count = 0; count < 20; count++) {
            if (count == 10) {
                Site.await(() -> site.configText().contains(":" + writer.port() + " "));
                site.reloadHaproxy();
            }
            pool.add(new EchoClient(Protocol.TCP, site.front(), ""));
            assertThat(pool.getLast().ping()).isEqualTo(writer.name());
        }
        return pool;
    }

    /**
     * Waits for the first connection to the new writer, then asserts that all pooled connections to
     * the old writer are already closed.
     */
    private static void awaitHandover(Site site, List<EchoClient> pool, EchoBackend writer)
            throws IOException {
        await().atMost(90, SECONDS)
                .pollInterval(Duration.ofMillis(2))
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
