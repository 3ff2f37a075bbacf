package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.consul.ConsulServer.ROOT;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.acl.DefaultPolicy;
import registry.server.kv.KvTable;

/** Imports the snapshots of a real Consul server that has a key in Latin-1. */
@Tag("verify")
class InvalidKeysTest {
    private static final String PATH = "/v1/kv/menu/caf%E9%20noir";

    @Test
    void importFailsUntilTheKeyIsRenamed(@TempDir Path directory) throws Exception {
        try (var consul = new ConsulServer(directory, DefaultPolicy.ALLOW)) {
            consul.awaitReady();
            consul.call("PUT", PATH, ROOT, 1);
            Path before = consul.saveSnapshot(directory.resolve("before.snap"));
            consul.call("PUT", "/v1/kv/menu/caf%C3%A9", ROOT, 1);
            consul.call("DELETE", PATH, ROOT, 1);
            Path after = consul.saveSnapshot(directory.resolve("after.snap"));

            assertThatThrownBy(() -> ConsulFiles.convert(before)).hasMessageContaining(PATH);
            assertThat(InvalidKeys.findError(before).orElseThrow()).contains(PATH);
            assertThat(InvalidKeys.findError(after)).isEmpty();
            ConsulState.Imported imported = ConsulFiles.convert(after);
            assertThat(imported.state().table(KvTable.PAIRS).rows()).containsOnlyKeys("menu/café");
            assertThat(imported.state().table(KvTable.TOMBSTONES).rows()).isEmpty();
        }
    }
}
