package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;

/** Tests when an agent contacts the addresses from an old cloud auto-join lookup. */
@Execution(ExecutionMode.CONCURRENT)
final class OldLookupIT {
    /** Longer than any pause between two join requests if {@code retry_interval} is one second. */
    private static final Duration QUIET_PERIOD = Duration.ofSeconds(10);

    @TempDir
    private Path directory;

    /** Makes a node's only join entry print these addresses. Deleting the file makes it fail. */
    private Path setResult(Node node, String... addresses) throws IOException {
        Path file = Files.write(directory.resolve(node.name()), List.of(addresses));
        node.agent().reconfigure("retry_join", List.of("exec=cat " + file));
        return file;
    }

    /** An address at which no agent runs. */
    private record Decoy(Node node, ServerSocketChannel listener) implements AutoCloseable {
        Decoy(Node node) throws IOException {
            this(node, node.listen(0));
            listener.configureBlocking(false);
        }

        String address() {
            return node.address() + ":" + listener.socket().getLocalPort();
        }

        int closeConnections() throws IOException {
            int count = 0;
            for (SocketChannel next = listener.accept(); next != null; next = listener.accept()) {
                next.close();
                count++;
            }
            return count;
        }

        void awaitRequest() throws IOException {
            closeConnections();
            await("join request from " + node.name()).until(() -> closeConnections() > 0);
        }

        void awaitSilence() {
            await("no join request from " + node.name()).during(QUIET_PERIOD).until(() -> closeConnections() == 0);
        }

        @Override
        public void close() throws IOException {
            listener.close();
        }
    }

    @Test
    void contactsOldResultOnlyWhileLookingForCluster() throws Exception {
        try (Cluster cluster = Cluster.of(1)
                        .clients(2)
                        .onLoopback()
                        .with("retry_interval", "1s")
                        .prepare();
                var provisional = new Decoy(cluster.node("s1"));
                var repointed = new Decoy(cluster.node("c1"));
                var settled = new Decoy(cluster.node("c2"))) {
            Node server = provisional.node();
            setResult(server, provisional.address(), repointed.node().address());
            cluster.restart(List.of(server, repointed.node()));
            repointed.node().kill();
            setResult(repointed.node(), repointed.address());
            repointed.node().restart();
            Path result = setResult(settled.node(), settled.address(), server.address());
            settled.node().restart();

            // The other two results are older than this one.
            settled.awaitSilence();
            provisional.awaitRequest();
            repointed.awaitRequest();
            server.put("/v1/kv/key", "old");
            provisional.awaitSilence();

            // Only the old result leads to the new server, because every lookup fails.
            Files.delete(result);
            cluster.kill(List.of(server, repointed.node()));
            settled.awaitRequest();
            server.wipe();
            bootstrapAndAwaitClients(server, List.of(settled.node()));
        }
    }

    @Test
    void healsLongPartitionWithoutLookupsAndFollowsReplacedServers() throws Exception {
        try (Cluster cluster = Cluster.of(1)
                .later(1)
                .clients(2)
                .with("retry_interval", "8s")
                .with("reconnect_timeout", "30s")
                .prepare()) {
            assumeTrue(cluster.hasNetwork(), "a partition needs network namespaces");
            Node server = cluster.node("s1");
            server.agent().reconfigure("retry_join", List.of());
            server.restart();
            for (Node client : cluster.clients()) {
                setResult(client, server.address());
            }
            cluster.restart(cluster.clients());
            cluster.awaitMembers(3);

            for (Node client : cluster.clients()) {
                Files.delete(directory.resolve(client.name()));
            }
            cluster.isolate(server);
            await().until(() -> server.getJson("/v1/agent/members").size() == 1);
            for (Node client : cluster.clients()) {
                await().until(() -> client.getJson("/v1/agent/members").size() == 2);
            }
            cluster.heal();
            cluster.awaitMembers(3);

            server.kill();
            Node replacement = cluster.node("s2");
            for (Node client : cluster.clients()) {
                setResult(client, replacement.address());
            }
            bootstrapAndAwaitClients(replacement, cluster.clients());
        }
    }

    private static void bootstrapAndAwaitClients(Node server, List<Node> clients) throws Exception {
        server.agent().reconfigure("retry_join", List.of());
        server.agent().reconfigure("bootstrap_expect", 1);
        server.restart();
        server.put("/v1/kv/key", "new");
        for (Node client : clients) {
            await().untilAsserted(() ->
                    assertThat(client.get("/v1/kv/key?raw").text()).isEqualTo("new"));
        }
    }
}
