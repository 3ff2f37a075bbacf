package registry.agent.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.encryption.Keyring;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.rpc.ServerStatusPoller;
import registry.rpc.transport.Transport;

class ClusterBindingTest {
    private static final String CLUSTER_ID = "production";
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private final FakeGossip gossip = new FakeGossip();

    @AutoClose
    private final Transport server = new Transport(() -> CLUSTER_ID, null);

    @TempDir
    private Path directory;

    @Test
    void storesClusterIdBeforeUsingIt() throws IOException {
        Path file = directory.resolve(ClusterBinding.FILE);
        try (ClusterBinding binding = bind(file)) {
            var contentAtChange = new CompletableFuture<String>();
            binding.onChange(() -> {
                if (binding.clusterId().isPresent()) {
                    contentAtChange.complete(Files.exists(file) ? contentOf(file.toFile()) : "");
                }
            });
            startServer();

            assertThat(contentAtChange).succeedsWithin(TIMEOUT).asString().contains(CLUSTER_ID);
        }
    }

    @Test
    void usesClusterWhoseIdCannotBeStored() throws IOException {
        Path notDirectory = Files.createFile(directory.resolve("data"));
        try (ClusterBinding binding = bind(notDirectory.resolve(ClusterBinding.FILE))) {
            startServer();

            await().until(() -> binding.clusterId().equals(Optional.of(CLUSTER_ID)));
        }
    }

    private ClusterBinding bind(Path file) {
        return new ClusterBinding(file, gossip, "dc1", "c1", null, Keyring.off());
    }

    private void startServer() throws IOException {
        int port = server.listen(new InetSocketAddress("127.0.0.1", 0)).getPort();
        var status = new ServerStatus(
                "dc1",
                new ClusterNotes.Server("s1", "s1", "s1", "127.0.0.1:" + port),
                ServerStatus.Phase.ACTIVE,
                CLUSTER_ID,
                0,
                BootstrapVote.NONE,
                false,
                ServerStatus.Raft.NOT_RUNNING,
                new ClusterNotes(0, List.of(), List.of(), List.of(), List.of()),
                new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, ServerStatus.ACL_DISABLED),
                List.of(),
                "");
        server.serve(ServerStatusPoller.service("s1", () -> status, _ -> {}));
        gossip.put("s1", port, MembershipView.State.ALIVE);
    }
}
