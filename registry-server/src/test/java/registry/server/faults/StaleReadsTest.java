package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.faults.FaultCluster.Node;
import registry.server.kv.KvEndpoint;

/** Verifies that a stale read never understates the age of its data. */
@Execution(ExecutionMode.CONCURRENT)
class StaleReadsTest {
    private static final ServerRequest READ = ServerRequest.of(
                    KvEndpoint.GET, Credential.NONE, "key", Map.of("raw", List.of("")))
            .with(Consistency.STALE);

    @TempDir
    Path tmp;

    private FaultCluster cluster;

    @BeforeEach
    void start() {
        cluster = new FaultCluster(tmp, 3).start();
        cluster.put("key", "old");
        await().ignoreExceptions()
                .until(() -> cluster.nodes.stream().allMatch(node -> value(node).equals("old")));
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    private static ApiResponse read(Node node) {
        try {
            return node.incarnation().call(READ);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private static String value(Node node) {
        return new String(read(node).body(), UTF_8);
    }

    @Test
    void serverRestartedWithoutQuorumRejectsStaleReadsUntilItHasCaughtUp() {
        Node restarted = cluster.nodes.getFirst();
        cluster.put("large enough for a snapshot", "x".repeat(50_000));
        await().until(() -> !restarted
                .incarnation()
                .consensus
                .stats()
                .get("last_snapshot_index")
                .equals("0"));
        cluster.put("key", "new");
        cluster.nodes.forEach(node -> node.kill(false));

        restarted.start();

        assertThat(restarted.incarnation().state.current().index())
                .as("snapshot loaded")
                .isPositive();
        assertThatThrownBy(() -> read(restarted)).hasMessage("No cluster leader");
        cluster.nodes.forEach(Node::start);
        String firstValue = await().ignoreExceptions().until(() -> value(restarted), _ -> true);
        assertThat(firstValue).isEqualTo("new");
    }

    @Test
    void followerThatReceivesHeartbeatsButCannotApplyReportsItsTrueAge() {
        Node follower;
        CompletableFuture<Void> disk;
        while (true) {
            follower = cluster.followers().getFirst();
            disk = follower.incarnation().store.hang();
            if (!follower.incarnation().isReadyLeader()) {
                break;
            }
            // The server has just won an election, so a write would wait for its disk.
            disk.complete(null);
        }
        assertReportsTrueAge(follower, disk);
    }

    private void assertReportsTrueAge(Node follower, CompletableFuture<Void> disk) {
        try {
            cluster.put("key", "new");
            long changed = System.nanoTime();
            await().until(() -> {
                long ageMillis = NANOSECONDS.toMillis(System.nanoTime() - changed);
                ApiResponse stale = read(follower);
                assertThat(stale.body()).asString().isEqualTo("old");
                assertThat(stale.lastContactMillis()).isGreaterThanOrEqualTo(ageMillis);
                return ageMillis > 1_000;
            });
        } finally {
            disk.complete(null);
        }
        await().until(() -> read(follower).lastContactMillis() < 1_000);
        assertThat(value(follower)).isEqualTo("new");
    }
}
