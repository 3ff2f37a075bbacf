package registry.haproxy.status;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.common.client.RegistryClient;

/** The written report has the index 10. */
class IndexChangesTest {
    private final IndexChanges changes = new IndexChanges(WAIT_TIMEOUT);
    private final AtomicInteger queries = new AtomicInteger();
    private volatile String entries = "[]";
    private HttpServer server;
    private RegistryClient agent;

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/v1/health/service/web", exchange -> {
            queries.incrementAndGet();
            exchange.sendResponseHeaders(200, entries.length());
            exchange.getResponseBody().write(entries.getBytes(UTF_8));
            exchange.close();
        });
        server.start();
        agent = new RegistryClient(
                URI.create("http://127.0.0.1:" + server.getAddress().getPort()), null);
        changes.onWritten(report(10));
    }

    @AfterEach
    void stop() {
        agent.close();
        server.stop(0);
    }

    @ParameterizedTest
    @CsvSource({
        "service:web, 20, 10, false",
        "service:web, 5, 20, true",
        "_service_maintenance:web, 20, 0, true",
        "_service_maintenance:web, 10, 0, false",
        "_service_maintenance:web, 21, 0, false"
    })
    void awaitsOnlyNewMaintenanceOrRecovery(String check, int createIndex, int passingIndex, boolean isAwaited)
            throws InterruptedException {
        entries = """
                [{"Checks": [{"CheckID": "%s", "CreateIndex": %d, "ModifyIndex": 20}], "PassingIndex": %d}]
                """.formatted(check, createIndex, passingIndex);

        assertThat(changes.isAwaited(report(20), agent)).isEqualTo(isAwaited);
    }

    @Test
    void queriesOnceForEachNewIndex() throws InterruptedException {
        for (int index : List.of(10, 10, 20, 20)) {
            assertThat(changes.isAwaited(report(index), agent)).isFalse();
        }
        assertThat(queries).hasValue(1);
    }

    @Test
    void writesLowerIndexAndIndexThatCannotBeEvaluated() throws InterruptedException {
        assertThat(changes.isAwaited(report(9), agent)).isTrue();
        entries = "not JSON";
        assertThat(changes.isAwaited(report(20), agent)).isTrue();
    }

    private static HaproxyReport report(long index) {
        return HaproxyReport.of(r -> r.services = List.of(Backend.of(b -> {
            b.service = "web";
            b.applied = new Applied(index, List.of(), List.of());
        })));
    }
}
