package registry.it.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.faults.SessionWorkload;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/**
 * Tests that the current version works together with the previous release, during a rolling upgrade and across
 * federated datacenters. The rolling upgrade restarts three servers and a client agent one at a time, and must not lose
 * any acknowledged write. {@code dev/install/earlier.sh} installs the previous release.
 */
final class RollingUpgradeIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(15);

    /** The delay between writes, which leaves CPU time for starting agents. */
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(50);

    private static final Path PREVIOUS_RELEASE = Launcher.home().resolveSibling("earlier/bin/registry");

    /** A background client that writes consecutively numbered keys until it is stopped. */
    private static final class Writer implements AutoCloseable {
        private final RegistryClient client;
        private final AtomicBoolean stopped = new AtomicBoolean();
        private final List<Integer> acknowledged = new ArrayList<>();
        private final AtomicInteger count = new AtomicInteger();
        private final Thread thread;

        Writer(RegistryClient client) {
            this.client = client;
            thread = Thread.ofPlatform().start(this::run);
        }

        private void run() {
            for (int number = 1; !stopped.get(); number++) {
                try {
                    byte[] value = Integer.toString(number).getBytes(UTF_8);
                    if (client.put("/v1/kv/upgrade/" + number, value, REQUEST_TIMEOUT)
                            .text()
                            .equals("true")) {
                        acknowledged.add(number);
                        count.incrementAndGet();
                    }
                    Thread.sleep(WRITE_INTERVAL);
                } catch (IOException ignored) {
                    // The outcome is unknown, so the write does not count as acknowledged.
                } catch (InterruptedException e) {
                    return;
                }
            }
        }

        /** Waits until the given number of additional writes have been acknowledged. */
        void awaitMore(int writes) {
            int target = count.get() + writes;
            await().until(() -> count.get() >= target);
        }

        List<Integer> stop() throws InterruptedException {
            stopped.set(true);
            thread.join();
            return acknowledged;
        }

        @Override
        public void close() {
            stopped.set(true);
            thread.interrupt();
        }
    }

    private static AgentProcess previousReleaseAgent(String name, boolean server, List<String> join) {
        AgentProcess.Builder setup = AgentProcess.agent()
                .command(PREVIOUS_RELEASE)
                .with("node_name", name)
                .with("server", server)
                .with("retry_join", join);
        return (server ? setup.with("bootstrap_expect", 3) : setup.without("bootstrap_expect")).prepare();
    }

    private static void awaitMembers(AgentProcess agent, int alive) {
        await().until(() -> {
            String members =
                    agent.client().get("/v1/agent/members", REQUEST_TIMEOUT).text();
            return members.split("\"Status\":1", -1).length - 1 == alive;
        });
    }

    private static JsonNode localEntries(AgentProcess server) throws Exception {
        return server.getJson("/v1/kv/upgrade/?recurse&stale");
    }

    /** Transfers leadership to the server with the given name, and waits until it is the leader. */
    private static void transferLeadership(AgentProcess server, String name) {
        await().until(() -> {
            byte[] peers = server.client()
                    .get("/v1/operator/raft/configuration", REQUEST_TIMEOUT)
                    .body();
            for (JsonNode peer : Json.tree(peers).path("Servers")) {
                if (peer.path("Node").asString().equals(name)) {
                    String id = "-id=" + peer.path("ID").asString();
                    return peer.path("Leader").asBoolean()
                            || server.cli("operator", "raft", "transfer-leader", id)
                                            .exit()
                                    < 0;
                }
            }
            return false;
        });
    }

    @Test
    void keepsAcknowledgedWritesDuringRollingUpgrade() throws Exception {
        assumeTrue(Files.exists(PREVIOUS_RELEASE), "the previous release has not been built");
        AgentPorts ports = AgentPorts.free();
        List<String> join = List.of("127.0.0.1:" + ports.gossip());
        var first = AgentProcess.agent()
                .command(PREVIOUS_RELEASE)
                .ports(ports)
                .with("node_name", "s1")
                .with("bootstrap_expect", 3)
                .with("retry_join", join)
                .prepare();
        try (first;
                AgentProcess second = previousReleaseAgent("s2", true, join);
                AgentProcess third = previousReleaseAgent("s3", true, join);
                AgentProcess client = previousReleaseAgent("c1", false, join)) {
            List<AgentProcess> all = List.of(first, second, third, client);
            all.forEach(AgentProcess::spawn);
            all.forEach(AgentProcess::awaitReady);
            byte[] service = "{\"Name\":\"web\",\"Port\":80}".getBytes(UTF_8);
            assertThat(client.client()
                            .put("/v1/agent/service/register", service, REQUEST_TIMEOUT)
                            .isOk())
                    .isTrue();
            List<Integer> written;
            try (var writer = new Writer(client.client())) {
                for (AgentProcess server : List.of(first, second, third)) {
                    writer.awaitMore(20);
                    server.kill();
                    server.command(Launcher.registry());
                    server.restart();
                    awaitMembers(server, 4);
                }
                writer.awaitMore(20);
                written = writer.stop();
            }
            // The servers applied the writes while they ran different versions, and must agree on every index.
            for (AgentProcess server : List.of(first, second)) {
                await().untilAsserted(() -> assertThat(localEntries(server)).isEqualTo(localEntries(third)));
            }
            client.kill();
            client.command(Launcher.registry());
            client.restart();
            awaitMembers(client, 4);
            String keys =
                    client.client().get("/v1/kv/upgrade/?keys", REQUEST_TIMEOUT).text();
            assertThat(written).allMatch(number -> keys.contains("\"upgrade/" + number + "\""));
            // After a slow restart, the leader may briefly mark the client as failed.
            String passing = "/v1/health/service/web?passing";
            await().pollDelay(Duration.ZERO)
                    .untilAsserted(() -> assertThat(client.client()
                                    .get(passing, REQUEST_TIMEOUT)
                                    .text())
                            .contains("\"Node\":\"c1\""));
        }
    }

    /**
     * Each server is upgraded and later downgraded, and then leads for longer than a session lasts. Leadership thus
     * passes in both directions between the versions.
     */
    @Test
    void sessionsLastAsLongAsTheyAreRenewedDuringUpgradeAndDowngrade() throws Exception {
        assumeTrue(Files.exists(PREVIOUS_RELEASE), "the previous release has not been built");
        try (Cluster cluster =
                Cluster.of(3).onLoopback().with("session_ttl_min", "1s").prepare()) {
            cluster.servers().forEach(server -> server.agent().command(PREVIOUS_RELEASE));
            cluster.restart(cluster.servers());
            List<URI> agents = cluster.servers().stream()
                    .map(server -> server.client().agent())
                    .toList();
            try (var sessions = new SessionWorkload(agents, Duration.ofSeconds(2))) {
                sessions.start();
                for (Path version : List.of(Launcher.registry(), PREVIOUS_RELEASE)) {
                    for (Node server : cluster.servers()) {
                        server.kill();
                        server.agent().command(version);
                        server.restart();
                        sessions.abandonSession(server);
                        transferLeadership(server.agent(), server.name());
                        sessions.awaitExpiry(server);
                    }
                }
                sessions.stop();
                assertThat(sessions.violations()).isEmpty();
            }
        }
    }

    private static AgentProcess federatedServer(
            Path command, String datacenter, AgentPorts ports, AgentPorts remotePorts) {
        return AgentProcess.agent()
                .command(command)
                .ports(ports)
                .with("datacenter", datacenter)
                .with("retry_join_wan", List.of("127.0.0.1:" + remotePorts.rpc()))
                .prepare();
    }

    /**
     * Verifies WAN federation between this version in dc1 and the previous release in dc2. Every agent must eventually
     * read a key from each datacenter. A read may fail in the meantime, but it must never return data from the wrong
     * datacenter.
     */
    @Test
    void federatesWithDatacenterOnPreviousRelease() throws Exception {
        assumeTrue(Files.exists(PREVIOUS_RELEASE), "the previous release has not been built");
        AgentPorts ports = AgentPorts.free();
        AgentPorts remotePorts = AgentPorts.free();
        AgentProcess.Builder client = AgentProcess.agent()
                .with("datacenter", "dc2")
                .with("node_name", "c1")
                .with("server", false)
                .with("retry_join", List.of("127.0.0.1:" + remotePorts.gossip()))
                .without("bootstrap_expect");
        try (AgentProcess dc1Server = federatedServer(Launcher.registry(), "dc1", ports, remotePorts);
                AgentProcess dc2Server = federatedServer(PREVIOUS_RELEASE, "dc2", remotePorts, ports);
                AgentProcess dc2Client = client.prepare()) {
            List<AgentProcess> all = List.of(dc1Server, dc2Server, dc2Client);
            all.forEach(AgentProcess::spawn);
            all.forEach(AgentProcess::awaitReady);
            dc1Server.client().put("/v1/kv/site", "dc1".getBytes(UTF_8), REQUEST_TIMEOUT);
            dc2Server.client().put("/v1/kv/site", "dc2".getBytes(UTF_8), REQUEST_TIMEOUT);
            for (AgentProcess agent : all) {
                for (String datacenter : List.of("dc1", "dc2")) {
                    String path = "/v1/kv/site?raw&dc=" + datacenter;
                    await().until(() -> {
                        RegistryClient.Response response = agent.client().get(path, REQUEST_TIMEOUT);
                        assertThat(response.isOk() ? response.text() : datacenter)
                                .isEqualTo(datacenter);
                        return response.isOk();
                    });
                }
            }
        }
    }
}
