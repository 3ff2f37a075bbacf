package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.awaitility.core.ConditionFactory;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Verifies that every agent belongs to exactly one cluster, and switches clusters only as documented. Each cluster
 * stores its name in the key {@code cluster}, so a read shows which cluster an agent uses.
 */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class ClusterIdentityIT {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    /**
     * How long a client agent's servers must be unreachable before the agent may switch to an unrelated cluster. The
     * value matches {@code ClusterSelector.SILENCE_TIMEOUT}.
     */
    private static final Duration ADOPTION_DELAY = Duration.ofSeconds(15);

    /** The period during which a test verifies that a condition remains true. */
    private static final Duration OBSERVATION_PERIOD = ADOPTION_DELAY.multipliedBy(2);

    private static final int STATUS_CRITICAL = 2;
    private static final String NO_CLUSTER = "no cluster";
    private static final ObjectMapper JSON = new ObjectMapper();

    /** The ways in which a client learns the address of a new server after all of its old servers are lost. */
    enum Rebuild {
        SAME_ADDRESS,
        OTHER_CONFIGURED_ADDRESS,
        ADDRESS_GIVEN_TO_JOIN
    }

    @Test
    void rejectsAgentOfAnotherDatacenter() throws Exception {
        try (Cluster cluster = Cluster.of(1).prepare()) {
            Node server = cluster.node("s1");
            Node foreignAgent =
                    startClient(cluster, "stranger", cluster.addHost(), Map.of("datacenter", "test"), server);
            server.restart();
            eventually().until(foreignAgent::isResponding);

            Launcher.Result inbound = foreignAgent.cli("join", server.address());
            Launcher.Result outbound = server.cli("join", foreignAgent.address());

            assertThat(List.of(inbound, outbound)).noneMatch(join -> join.exit() == 0);
            assertThat(inbound.all() + foreignAgent.agent().log()).containsPattern("datacenter.*dc1");
            assertThat(aliveMembers(server)).containsExactly("s1");
            assertThat(aliveMembers(foreignAgent)).containsExactly("stranger");
            assertThat(webInstances(server)).isEmpty();
        }
    }

    @Test
    void clientKeepsItsClusterUntilItsJoinAddressesChange() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node client = cluster.node("c1");
            Node stray = startServer(cluster, "stray", cluster.addHost());
            join(stray, server);
            eventually().untilAsserted(() -> assertReportsTwoClusters(client));
            eventually().untilAsserted(() -> assertReportsTwoClusters(server));

            assertThat(server.cli("status").all()).contains("voters: s1 at", "voters: stray at", "last index");
            client.kill();
            client.spawn();
            awaitCluster(client, "production", "stray");

            client.kill();
            client.agent().reconfigure("retry_join", List.of(stray.address()));
            client.spawn();
            awaitCluster(client, "stray", "production");
        }
    }

    @Test
    void oldServersStopServingWhenTheyMeetTheirSuccessor() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3).clients(1))) {
            Node client = cluster.node("c1");
            List<Node> oldServers = cluster.servers().subList(1, 3);
            recover(cluster, "recovered");
            awaitCluster(client, "recovered", "production");
            assertThat(tryLock(client)).isTrue();

            oldServers.forEach(Node::spawn);

            for (Node server : oldServers) {
                awaitSuperseded(server);
            }
            assertThat(clusterOf(client)).isEqualTo("recovered");
            assertThat(tryLock(client)).isFalse();

            // One command on one server overrides the claim, and the old cluster has all its data.
            Files.delete(oldServers.getFirst().agent().dataDir().resolve("raft/suspended"));
            eventually().untilAsserted(() -> assertAllUse(oldServers, "production"));
            assertThat(clusterOf(client)).isEqualTo("recovered");
        }
    }

    @Tag("soak")
    @Test
    void clusterWithALeaderRejectsARecoveryAndAdmitsACloneAsANewServer() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3))) {
            Node stale = cluster.node("s3");
            stale.kill();
            setClusterName(cluster.node("s1"), "newer");
            Node clone = cluster.prepareGuest(
                    "clone",
                    cluster.addHost(),
                    Map.of(
                            "server",
                            true,
                            "node_id",
                            "44444444-4444-4444-4444-444444444444",
                            "retry_join",
                            List.of(cluster.node("s1").address())));
            clone.copyDataFrom(stale);

            stale.writePeersJson();
            stale.spawn();
            clone.spawn();

            eventually().untilAsserted(() -> assertAllUse(cluster.servers(), "newer"));
            assertThat(stale.agent().dataDir().resolve("raft/peers.json.rejected"))
                    .exists();
            eventually()
                    .until(() ->
                            JSON.readTree(stale.get("/v1/status/peers").body()).size() == 4);
            assertAllUse(List.of(clone), "newer");
            assertThat(clone.agent().dataDir()).isDirectoryContaining("glob:**/set-aside-*");
        }
    }

    /** The first server has no join address, so it bootstraps before it hears from the others. */
    @Test
    void reinstalledFirstServerJoinsItsFormerCluster() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3))) {
            Node first = cluster.node("s1");
            first.kill();
            first.wipe();
            first.agent().reconfigure("bootstrap_expect", 1);
            first.agent().reconfigure("retry_join", List.of());

            first.spawn();

            eventually().untilAsserted(() -> assertAllUse(cluster.servers(), "production"));
        }
    }

    @Tag("soak")
    @Test
    void clientMovesToAJoinedClusterOnlyAfterItsOwnHasStopped() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node client = cluster.node("c1");
            Node stray = startServer(cluster, "stray", cluster.addHost());
            join(client, stray);
            eventually().untilAsserted(() -> assertReportsTwoClusters(client));

            consistently(() -> assertThat(clusterOf(client)).isEqualTo("production"));

            server.kill();

            awaitCluster(client, "stray", "production");
        }
    }

    @Tag("soak")
    @Test
    void statusRecoversWhenTheStrayServerIsStopped() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node stray = startServer(cluster, "stray", cluster.addHost());
            join(stray, cluster.node("s1"));
            eventually().untilAsserted(() -> assertReportsTwoClusters(cluster.node("c1")));

            stray.kill();

            for (Node node : cluster.nodes()) {
                eventually().until(() -> node.cli("status").exit() < STATUS_CRITICAL);
            }
        }
    }

    /**
     * Verifies that two clusters do not merge when a cloud provider reassigns the address of a dead production host to
     * a host in a test cluster.
     */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(strings = {"dc1", "test"})
    void hostOnAReusedAddressStaysInItsOwnCluster(String datacenter) throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node deadHost = cluster.node("c1");
            Map<String, Object> config = Map.of("datacenter", datacenter);
            Node testServer = startServer(cluster, "test", cluster.addHost(), config);
            deadHost.kill();
            eventually().until(() -> !aliveMembers(server).contains("c1"));

            // The new host has the same name as the dead host, as happens when names are derived
            // from addresses. Its node ID is different.
            Node newHost = startClient(cluster, "c1", deadHost.address(), config, testServer);
            awaitCluster(newHost, "test", "production");
            eventually().until(() -> !webInstances(testServer).isEmpty());

            ThrowingRunnable clustersAreSeparate = () -> {
                assertThat(aliveMembers(server)).containsExactly("s1");
                assertThat(aliveMembers(testServer)).containsExactlyInAnyOrder("test", "c1");
                assertThat(webInstances(server)).isEmpty();
                assertThat(clusterOf(newHost)).isEqualTo("test");
            };
            consistently(clustersAreSeparate);

            // A restarted server contacts the addresses in its serf/members.json, which include
            // the reused address. The clusters must stay separate even then.
            server.kill();
            server.restart();
            consistently(clustersAreSeparate);
        }
    }

    @Tag("soak")
    @ParameterizedTest
    @EnumSource
    void runningClientAdoptsRebuiltServers(Rebuild rebuild) throws Exception {
        try (Cluster cluster = Cluster.of(1).prepare()) {
            Node oldServer = cluster.node("s1");
            String address = rebuild == Rebuild.SAME_ADDRESS ? oldServer.address() : cluster.addHost();
            Node newServer = prepareServer(cluster, "s1", address, Map.of());
            Node[] joinAddresses = rebuild == Rebuild.OTHER_CONFIGURED_ADDRESS
                    ? new Node[] {oldServer, newServer}
                    : new Node[] {oldServer};
            Node client = startClient(cluster, "c1", cluster.addHost(), Map.of(), joinAddresses);
            oldServer.restart();
            setClusterName(oldServer, "production");
            eventually().until(() -> !webInstances(oldServer).isEmpty());

            long lastResponse = System.nanoTime();
            assertThat(clusterOf(client)).isEqualTo("production");
            oldServer.kill();
            newServer.restart();
            setClusterName(newServer, "rebuilt");
            if (rebuild == Rebuild.ADDRESS_GIVEN_TO_JOIN) {
                join(client, newServer);
            }

            await().atMost(Duration.ofMinutes(1))
                    .until(() -> clusterOf(client).equals("rebuilt")
                            && !webInstances(newServer).isEmpty());
            // A new join address moves the client without waiting for the silence timeout.
            boolean isJoined = rebuild == Rebuild.ADDRESS_GIVEN_TO_JOIN;
            assertThat(Duration.ofNanos(System.nanoTime() - lastResponse))
                    .isGreaterThan(isJoined ? Duration.ZERO : ADOPTION_DELAY);
            eventually()
                    .untilAsserted(() ->
                            assertThat(client.agent().log()).containsPattern("WARN.*switching to another cluster"));
        }
    }

    @Tag("soak")
    @Test
    void clientDoesNotAdoptAClusterThatIsNotAtAJoinAddress() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node client = cluster.node("c1");
            cluster.node("s1").kill();
            Node other = startServer(cluster, "other", cluster.addHost());
            join(other, client);

            consistently(() -> assertThat(clusterOf(client)).isEqualTo(NO_CLUSTER));

            join(client, other);
            awaitCluster(client, "other", "production");
        }
    }

    @Tag("soak")
    @Test
    void snapshotRestoreDoesNotChangeTheClusterId() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node staging = startServer(cluster, "staging", cluster.addHost());
            Node stagingClient = startClient(cluster, "staging-client", cluster.addHost(), Map.of(), staging);
            awaitCluster(stagingClient, "staging", "production");
            String snapshot = server.agent().directory().resolve("backup.snap").toString();
            run(server, "snapshot", "save", snapshot);

            run(staging, "snapshot", "restore", snapshot);
            staging.kill();
            staging.restart();

            setClusterName(stagingClient, "staging");
            assertThat(stagingClient.agent().log()).doesNotContainPattern("WARN.*switching to another cluster");
            join(staging, server);
            eventually().untilAsserted(() -> assertReportsTwoClusters(server, "staging"));
            staging.kill();
            consistently(() -> assertThat(clusterOf(stagingClient)).isEqualTo(NO_CLUSTER));
            assertThat(clusterOf(cluster.node("c1"))).isEqualTo("production");
        }
    }

    @Tag("soak")
    @Test
    void clientThatMissedTwoRecoveriesFollowsTheSuccessorAndDoesNotGoBack() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3).clients(1))) {
            Node client = cluster.node("c1");
            client.kill();
            recover(cluster, "first recovery");
            recover(cluster, "second recovery");
            client.spawn();
            awaitCluster(client, "second recovery", "production");

            // Stop the recovered cluster before starting the old servers, so that the old servers
            // never learn that they were replaced. The client must not rejoin the old cluster, even
            // though its join addresses include the old servers.
            cluster.kill(List.of(client, cluster.node("s1")));
            cluster.servers().subList(1, 3).forEach(Node::spawn);
            awaitCluster(cluster.node("s2"), "production", "second recovery");
            client.spawn();
            eventually().until(() -> aliveMembers(client).contains("s2"));

            consistently(() -> assertThat(clusterOf(client)).isEqualTo(NO_CLUSTER));
            assertThat(clusterOf(cluster.node("s2")))
                    .as("a client cannot stop servers")
                    .isEqualTo("production");
        }
    }

    @Tag("soak")
    @Test
    void mistakenRecoveryCanBeReversed() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3).clients(1))) {
            Node recovered = cluster.node("s1");
            Node client = cluster.node("c1");
            List<Node> oldServers = cluster.servers().subList(1, 3);
            recover(cluster, "mistake");
            awaitCluster(client, "mistake", "production");
            oldServers.forEach(Node::spawn);
            oldServers.forEach(ClusterIdentityIT::awaitSuperseded);

            cluster.kill(cluster.servers());
            recovered.wipe();
            for (Node server : oldServers) {
                Files.delete(server.agent().dataDir().resolve("raft/suspended"));
            }
            cluster.servers().forEach(Node::spawn);

            eventually().untilAsserted(() -> assertAllUse(cluster.nodes(), "production"));
        }
    }

    /**
     * Verifies that practicing a {@code peers.json} recovery on a copy of a production server's disk does not affect
     * the production cluster. The server that runs on the copy has the same node ID, join addresses and member list as
     * the original server.
     */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void recoveryDrillOnADiskCopyLeavesProductionUntouched(boolean isolatedAtFirst) throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3).clients(1))) {
            assumeTrue(cluster.hasNetwork());
            Node original = cluster.node("s1");
            List<String> seeds = cluster.servers().stream().map(Node::address).toList();
            Node drill = prepareServer(cluster, "s1", cluster.addHost(), Map.of("retry_join", seeds));
            original.pause();
            drill.copyDataFrom(original);
            original.resume();
            drill.writePeersJson();

            if (isolatedAtFirst) {
                cluster.isolate(drill);
                drill.spawn();
                setClusterName(drill, "drill");
                cluster.heal();
            } else {
                drill.spawn();
                eventually().until(() -> drill.isResponding() || !drill.agent().isAlive());
            }

            consistently(() -> assertAllUse(cluster.nodes(), "production"));
            cluster.removeGuest(drill);
            original.kill();
            original.restart();
            setClusterName(cluster.node("c1"), "after the drill");
            eventually().untilAsserted(() -> assertAllUse(cluster.nodes(), "after the drill"));
        }
    }

    @Tag("soak")
    @Test
    void recoveredServerWithoutTheGossipKeyCannotStopProduction() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(3).clients(1).with("encrypt", Cluster.GOSSIP_KEY))) {
            Node intruder = cluster.node("s1");
            List<Node> production = cluster.nodes().subList(1, 4);
            intruder.kill();
            Files.deleteIfExists(intruder.agent().dataDir().resolve("serf/local.keyring"));
            intruder.agent().reconfigure("encrypt", "A".repeat(43) + "=");
            intruder.writePeersJson();
            intruder.spawn();
            setClusterName(intruder, "intruder");

            eventually().untilAsserted(() -> assertAllUse(production, "production"));
            consistently(() -> assertAllUse(production, "production"));
        }
    }

    /** Starts without a network raise the restored server's term above the cluster's. */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void majoritySurvivesFirstServerThatIsRestoredFromAnImage(boolean wasRemoved) throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1))) {
            assumeTrue(cluster.hasNetwork());
            Node first = cluster.node("s1");
            Node image = cluster.prepareGuest("image", cluster.addHost(), Map.of());
            first.pause();
            image.copyDataFrom(first);
            first.resume();
            var config = Map.of("server", true, "retry_join", List.of(first.address()));
            Node second = cluster.prepareGuest("s2", cluster.addHost(), config);
            List<Node> majority = List.of(second, cluster.prepareGuest("s3", cluster.addHost(), config));
            majority.forEach(Node::spawn);
            eventually()
                    .until(() ->
                            JSON.readTree(first.get("/v1/status/peers").body()).size() == 3);
            assertThat(tryLock(first)).isTrue();
            first.kill();
            setClusterName(second, "majority");
            if (wasRemoved) {
                String address = "-address=" + first.address() + ":8300";
                eventually()
                        .until(() -> second.cli("operator", "raft", "remove-peer", address)
                                        .exit()
                                == 0);
            }
            first.copyDataFrom(image);
            cluster.isolate(first);
            for (int start = 0; start < 3; start++) {
                first.restart();
                first.kill();
            }
            first.restart();
            setClusterName(first, "fork");

            cluster.heal();

            if (wasRemoved) {
                for (Node side : List.of(first, second)) {
                    eventually()
                            .untilAsserted(() -> assertThat(side.cli("status").all())
                                    .contains("two histories", "voters: s1 at", "voters: s2 at"));
                    assertThat(side.cli("status").exit()).isEqualTo(STATUS_CRITICAL);
                }
                assertAllUse(List.of(first), "fork");
            } else {
                eventually().until(() -> !first.agent().isAlive());
                assertThat(first.agent().log()).contains("two histories", "only copy");
            }
            eventually().untilAsserted(() -> assertAllUse(majority, "majority"));
            assertThat(tryLock(second)).isFalse();
        }
    }

    @Tag("soak")
    @Test
    void restoreIntoNewClusterKeepsOnlyTheSessionsOfClientsThatFollow() throws Exception {
        try (Cluster cluster = startProduction(Cluster.of(1))) {
            Node lost = cluster.node("s1");
            Node rebuilt = prepareServer(cluster, "rebuilt", cluster.addHost(), Map.of());
            Node configured = startClient(cluster, "configured", cluster.addHost(), Map.of(), lost, rebuilt);
            Node joined = startClient(cluster, "joined", cluster.addHost(), Map.of(), lost);
            Node stranded = startClient(cluster, "stranded", cluster.addHost(), Map.of(), lost);
            eventually().until(() -> webInstances(lost).size() == 3);
            for (Node client : List.of(configured, joined, stranded)) {
                String session = JSON.readTree(
                                client.send("PUT", "/v1/session/create", "").body())
                        .get("ID")
                        .asString();
                client.send("PUT", "/v1/kv/" + client.name() + "?acquire=" + session, "");
            }
            String snapshot = lost.agent().directory().resolve("backup.snap").toString();
            run(lost, "snapshot", "save", snapshot);
            lost.kill();
            rebuilt.restart();

            run(rebuilt, "snapshot", "restore", snapshot);
            awaitCluster(configured, "production", "");
            join(joined, rebuilt);

            eventually().until(() -> !rebuilt.get("/v1/kv/stranded").text().contains("Session"));
            assertThat(rebuilt.get("/v1/health/service/web?passing").text())
                    .contains("configured", "joined")
                    .doesNotContain("stranded");
            for (Node client : List.of(configured, joined)) {
                assertThat(client.get("/v1/kv/" + client.name()).text()).contains("Session");
            }
        }
    }

    private static Cluster startProduction(Cluster.Builder plan) {
        Cluster cluster = plan.start();
        try {
            setClusterName(cluster.node("s1"), "production");
            eventually().untilAsserted(() -> assertAllUse(cluster.nodes(), "production"));
            return cluster;
        } catch (RuntimeException | Error e) {
            cluster.close();
            throw e;
        }
    }

    /**
     * Kills all servers, recovers s1 as a single-server cluster with {@code peers.json}, and sets the cluster's name to
     * {@code newName}.
     */
    private static void recover(Cluster cluster, String newName) {
        Node survivor = cluster.node("s1");
        cluster.kill(cluster.servers());
        survivor.writePeersJson();
        survivor.spawn();
        setClusterName(survivor, newName);
    }

    /** Starts a single-server cluster. Both the server and the cluster are named {@code name}. */
    private static Node startServer(Cluster cluster, String name, String address) {
        return startServer(cluster, name, address, Map.of());
    }

    private static Node startServer(Cluster cluster, String name, String address, Map<String, Object> settings) {
        Node server = prepareServer(cluster, name, address, settings);
        server.restart();
        setClusterName(server, name);
        return server;
    }

    private static Node prepareServer(Cluster cluster, String name, String address, Map<String, Object> settings) {
        var config = new HashMap<>(settings);
        config.put("server", true);
        config.put("bootstrap_expect", 1);
        return cluster.prepareGuest(name, address, config);
    }

    /**
     * Starts a client agent that registers the service {@code web} and joins {@code seeds}. Returns without waiting for
     * the agent to become ready.
     */
    private static Node startClient(
            Cluster cluster, String name, String address, Map<String, Object> settings, Node... seeds) {
        var config = new HashMap<>(settings);
        config.put("retry_join", List.of(seeds).stream().map(Node::address).toList());
        config.put("service", Map.of("name", "web"));
        Node client = cluster.prepareGuest(name, address, config);
        client.spawn();
        return client;
    }

    private static void setClusterName(Node agent, String clusterName) {
        eventually()
                .until(() -> agent.send("PUT", "/v1/kv/cluster", clusterName).isOk());
    }

    /**
     * Returns the name of the cluster that serves a stale read on this agent, or {@code NO_CLUSTER} if the read fails.
     * DNS queries also use stale reads.
     */
    private static String clusterOf(Node agent) throws InterruptedException {
        return clusterOf(agent, "stale");
    }

    private static String clusterOf(Node agent, String consistency) throws InterruptedException {
        try {
            Response response = agent.get("/v1/kv/cluster?raw&" + consistency);
            return response.status() >= 500 ? NO_CLUSTER : response.text();
        } catch (IOException notRunning) {
            return NO_CLUSTER;
        }
    }

    /** Waits until the agent uses the expected cluster, and fails if it uses the forbidden one. */
    private static void awaitCluster(Node agent, String expected, String forbidden) {
        var seen = new ArrayList<String>();
        eventually().until(() -> {
            seen.add(clusterOf(agent, "consistent"));
            return seen.contains(expected) || seen.contains(forbidden);
        });
        assertThat(seen).as("clusters that %s used", agent).doesNotContain(forbidden);
    }

    private static void awaitSuperseded(Node server) {
        eventually().untilAsserted(() -> {
            assertThat(server.cli("status").all())
                    .containsSubsequence(
                            "replaced by a recovery with peers.json", "stop all of its servers", "raft/suspended");
            assertThat(clusterOf(server)).isNotEqualTo("production");
        });
        assertThat(server.agent().dataDir().resolve("db")).isNotEmptyDirectory();
    }

    private static void assertAllUse(List<Node> agents, String clusterName) throws InterruptedException {
        for (Node agent : agents) {
            assertThat(clusterOf(agent, "consistent"))
                    .as("consistent read on %s", agent)
                    .isEqualTo(clusterName);
            assertThat(clusterOf(agent)).as("stale read on %s", agent).isEqualTo(clusterName);
        }
    }

    private static void assertReportsTwoClusters(Node agent) {
        assertReportsTwoClusters(agent, "stray");
    }

    private static void assertReportsTwoClusters(Node agent, String otherServer) {
        Launcher.Result status = agent.cli("status");
        assertThat(status.all()).contains(otherServer, "registry leave");
        assertThat(status.exit()).as(status.all()).isEqualTo(STATUS_CRITICAL);
    }

    /** Creates a session, tries to acquire the key {@code lock} with it, and returns whether the lock was acquired. */
    private static boolean tryLock(Node agent) throws Exception {
        Response created = agent.send("PUT", "/v1/session/create", "{\"NodeChecks\": []}");
        assertThat(created.status()).as(created.text()).isEqualTo(200);
        String session = JSON.readTree(created.body()).get("ID").asString();
        return JSON.readTree(
                        agent.send("PUT", "/v1/kv/lock?acquire=" + session, "").body())
                .asBoolean();
    }

    private static List<String> aliveMembers(Node agent) throws Exception {
        return JSON.readTree(agent.get("/v1/agent/members").body())
                .valueStream()
                .filter(member -> member.get("Status").asInt() == 1)
                .map(member -> member.get("Name").asString())
                .toList();
    }

    private static List<JsonNode> webInstances(Node agent) throws Exception {
        return JSON.readTree(agent.get("/v1/catalog/service/web").body())
                .valueStream()
                .toList();
    }

    private static void join(Node agent, Node target) {
        run(agent, "join", target.address());
    }

    private static void run(Node agent, String... command) {
        Launcher.Result result = agent.cli(command);
        assertThat(result.exit()).as(result.all()).isZero();
    }

    private static ConditionFactory eventually() {
        return await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(200))
                .ignoreExceptionsInstanceOf(IOException.class);
    }

    /** Repeats the assertions for {@link #OBSERVATION_PERIOD} and fails at the first violation. */
    private static void consistently(ThrowingRunnable assertions) {
        await().during(OBSERVATION_PERIOD)
                .atMost(TIMEOUT)
                .pollInterval(Duration.ofMillis(500))
                .until(() -> {
                    try {
                        assertions.run();
                    } catch (Throwable violation) {
                        throw new IllegalStateException(violation);
                    }
                    return true;
                });
    }
}
