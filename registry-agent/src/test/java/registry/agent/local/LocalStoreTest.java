package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.api.CheckStatus.WARNING;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.ServiceDefinition;
import registry.api.CheckStatus;
import registry.api.json.Json;
import registry.server.storage.HungStore;
import registry.server.storage.NodeStore;
import registry.server.storage.RowBackups;

class LocalStoreTest {
    @TempDir
    Path dir;

    private NodeStore nodeStore;
    private LocalStore store;

    @BeforeEach
    void open() throws Exception {
        nodeStore = NodeStore.open(dir);
        store = new LocalStore(nodeStore);
    }

    @AfterEach
    void close() {
        nodeStore.close();
    }

    @Test
    void persistsNodeId() throws Exception {
        String first = store.nodeId("");
        assertThat(first).hasSize(36);
        close();
        open();

        assertThat(store.nodeId("")).isEqualTo(first);
        assertThat(store.nodeId("configured")).isEqualTo("configured");
        assertThat(store.nodeId("")).isEqualTo("configured");
    }

    @Test
    void skipsWriteOfUnchangedDefinition() {
        long first = write(check("alive", "web", 60));

        assertThat(write(check("alive", "web", 60))).isEqualTo(first);
        assertThat(write(check("alive", "web", 61))).isGreaterThan(first);
    }

    private long write(CheckDefinition check) {
        LocalStore.Changes changes = store.changes();
        changes.putCheck(check);
        return changes.submit().toCompletableFuture().join();
    }

    @Test
    void storesWatchStateWithoutWaitingForHungDisk(@TempDir Path other) throws Exception {
        try (HungStore hung = HungStore.open(other)) {
            var local = new LocalStore(hung);
            try {
                Thread watch = Thread.startVirtualThread(() -> local.saveSeen("w", "state"));
                await().until(() -> !watch.isAlive());
                assertThat(local.seen("w")).isNull();
            } finally {
                hung.resume();
            }
            local.flush();
            assertThat(local.seen("w")).isEqualTo("state");
        }
    }

    @Test
    void roundTripsCheckResults() {
        LocalStore.Changes changes = store.changes();
        changes.putResult("Web", new LocalStore.Result(WARNING, "é\n", 12, 34));
        changes.submit();

        assertThat(store.load().results())
                .containsOnlyKeys("web")
                .containsValue(new LocalStore.Result(WARNING, "é\n", 12, 34));
    }

    @ParameterizedTest
    @CsvSource({"PASSING, 0", "WARNING, 1", "CRITICAL, 2"})
    void statusKeepsItsStoredCode(CheckStatus status, byte code) {
        var result = new LocalStore.Result(status, "", 12, 34);

        assertThat(result.toRow()).startsWith(code);
        assertThat(LocalStore.Result.ofRow(result.toRow())).isEqualTo(result);
    }

    @Test
    void rebuildsDatabaseFromRowBackups(@TempDir Path other) throws Exception {
        String id = store.nodeId("");
        store.importDefinitions(List.of(service("web"), service("gone")), List.of(check("alive", "web", 60)));
        LocalStore.Changes changes = store.changes();
        changes.deleteService("gone");
        store.sync(changes.submit());
        List<RowBackups.Row> backups = new RowBackups(dir).read();
        assertThat(LocalStore.nodeId(backups)).hasValue(id);
        try (NodeStore fresh = NodeStore.open(other)) {
            backups.forEach(row -> fresh.put(row.family(), row.key(), row.value(), false));
            var recovered = new LocalStore(fresh);
            assertThat(recovered.load()).isEqualTo(store.load());
            assertThat(recovered.nodeId("")).isEqualTo(id);
        }
    }

    private static ServiceDefinition service(String id) {
        return Json.of(ServiceDefinition.class, json -> json.put("ID", id).put("Name", id));
    }

    private static CheckDefinition check(String id, String service, int ttlSeconds) {
        return Checks.onService(Checks.ttl(id, Duration.ofSeconds(ttlSeconds)), service);
    }
}
