package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.task.VirtualClock;
import registry.server.storage.NodeStore;

/** Verifies that an agent syncs its database before it acknowledges a change. */
class LocalDurabilityTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void syncsRegistrationAndDeregistration(boolean isServer) throws Exception {
        var config = LocalFixture.config(LocalFixture.flags().put("server", isServer));
        try (var local =
                new LocalFixture(dir, new FakeServers(), new VirtualClock(), config, LocalFixture.NO_DEFINITIONS)) {
            assertSyncs(
                    local.nodeStore,
                    () -> local.state.addService(ALLOW_ALL, LocalFixture.service("web", "web"), false));
            assertSyncs(local.nodeStore, () -> local.state.removeService(ALLOW_ALL, "web"));
        }
    }

    @Test
    void syncsNodeIdImportedDefinitionsAndLossOfResults() throws IOException {
        try (NodeStore database = NodeStore.open(dir)) {
            var store = new LocalStore(database);
            assertSyncs(database, () -> store.nodeId(""));
            assertSyncs(
                    database, () -> store.importDefinitions(List.of(LocalFixture.service("web", "web")), List.of()));
            assertSyncs(database, store::markResultsLost);
        }
    }

    private void assertSyncs(NodeStore database, Runnable change) throws IOException {
        long writtenBefore = database.mark();
        change.run();
        // This file holds the sequence number of the last synced write.
        byte[] synced = Files.readAllBytes(dir.resolve("db/synced"));
        assertThat(synced).isNotEmpty();
        assertThat(ByteBuffer.wrap(synced).getLong()).isGreaterThan(writtenBefore);
    }
}
