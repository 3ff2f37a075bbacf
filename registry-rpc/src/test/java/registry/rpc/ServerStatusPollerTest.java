package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Raft;
import registry.rpc.transport.Transport;

class ServerStatusPollerTest {
    @AutoClose
    private final Transport server = new Transport(() -> "cluster", null);

    @AutoClose
    private final Transport client = new Transport(() -> "cluster", null);

    @AutoClose
    private final ServerStatusPoller poller = new ServerStatusPoller(client, "dc1", "s2", "", this::recordChange);

    private final List<Raft> changes = new CopyOnWriteArrayList<>();

    @Test
    void reportsEveryChangeExceptProgressUnderLeader() throws IOException {
        var empty = new Raft("", List.of("s1"), List.of(), 0);
        var leaderless = new Raft("", List.of("s1"), List.of(), 1);
        var leading = new Raft("s1", List.of("s1"), List.of(), 1);
        var written = new Raft("s1", List.of("s1"), List.of(), 2);
        var grown = new Raft("s1", List.of("s1", "s2"), List.of(), 3);
        var current = new AtomicReference<>(empty);
        server.serve(ServerStatusPoller.service("s1", () -> status(current.get()), _ -> {}));
        int port = server.listen(new InetSocketAddress("127.0.0.1", 0)).getPort();

        for (Raft raft : List.of(empty, leaderless, leading, written, grown)) {
            current.set(raft);
            await().until(() -> {
                poller.poll(Set.of("127.0.0.1:" + port));
                return poller.responses().equals(List.of(status(raft)));
            });
        }

        await().until(() -> changes.contains(grown));
        assertThat(changes).containsExactly(empty, leaderless, leading, grown);
    }

    private void recordChange() {
        changes.add(poller.responses().getFirst().raft());
    }

    private static ServerStatus status(Raft raft) {
        return new ServerStatus(
                "dc1",
                new ClusterNotes.Server("s1", "s1", "s1", "127.0.0.1:8300"),
                ServerStatus.Phase.ACTIVE,
                "cluster",
                0,
                BootstrapVote.NONE,
                false,
                raft,
                new ClusterNotes(0, List.of(), List.of(), List.of(), List.of()),
                new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, ServerStatus.ACL_DISABLED),
                List.of(),
                "");
    }
}
