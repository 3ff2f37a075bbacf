package example;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.ecwid.consul.v1.ConsistencyMode;
import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.agent.model.Member;
import com.ecwid.consul.v1.catalog.CatalogNodesRequest;
import com.ecwid.consul.v1.health.HealthServicesRequest;
import com.ecwid.consul.v1.health.model.Check;
import com.ecwid.consul.v1.kv.model.PutParams;
import com.ecwid.consul.v1.session.model.NewSession;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.HttpTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import registry.test.Agent;
import registry.test.Agent.State;
import registry.test.ServiceInstance;
import registry.test.TestCluster;
import registry.test.TestClusterExtension;

/**
 * Tests every public method of the library. A command must have taken effect when it returns, so the assertions after a
 * command do not wait.
 */
class TestClusterIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final QueryParams STALE = new QueryParams(ConsistencyMode.STALE);
    private static final Set<String> ALL = Set.of("s1", "s2", "s3", "c1");
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    @RegisterExtension
    static final TestClusterExtension cluster = TestClusterExtension.of(3);

    private ExtensionContext context;

    @RegisterExtension
    final BeforeEachCallback contextRecorder = current -> context = current;

    private Agent c1;

    @BeforeEach
    void resetCluster() {
        cluster.reset();
        c1 = cluster.agent("c1");
    }

    @Test
    void reportsAgentsAndAddresses(URI registry) throws IOException {
        assertEquals("[s1, s2, s3]", cluster.servers().toString());
        assertEquals(ALL, cluster.agents().stream().map(Agent::name).collect(Collectors.toSet()));
        assertEquals(c1.http(), registry);
        assertEquals(c1.http(), cluster.http());
        assertEquals("", cluster.token());
        for (Agent agent : cluster.agents()) {
            var self = client(agent).getAgentSelf().getValue().getConfig();
            assertEquals(agent.name(), self.getNodeName());
            assertEquals(agent.isServer(), self.isServer());
            assertTrue(agent.log().contains("agent: Consul agent running!"));
            new Socket(agent.dns().getAddress(), agent.dns().getPort()).close();
        }
        assertFails(IllegalArgumentException.class, "\"c2\"", () -> cluster.agent("c2"));
    }

    @Test
    void writesKeysAndRegistersServices() throws Exception {
        cluster.putKey("a b/ü?%+", "grün");
        cluster.putKey("binary", new byte[] {0, -1});
        c1.registerService("web", 8080, "v\"1");

        assertEquals("grün", send(c1, "GET", "kv/a%20b/%C3%BC%3F%25%2B?raw", "").body());
        String binary = client(c1).getKVValue("binary").getValue().getValue();
        assertArrayEquals(new byte[] {0, -1}, Base64.getDecoder().decode(binary));
        var node = client(cluster.agent("s1"))
                .getCatalogNode("c1", QueryParams.DEFAULT)
                .getValue();
        assertEquals(List.of("v\"1"), node.getServices().get("web").getTags());
    }

    @Test
    void catalogShowsEachRandomChangeOfInstances() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        var instances = new HashMap<String, ServiceInstance>();
        var expected = new HashMap<String, String>();
        for (int step = 0; step < 80; step++) {
            Agent agent = random.nextBoolean() ? c1 : cluster.agent("s2");
            String id = random.nextBoolean() ? "web" : "a b/ü?%+";
            String key = agent + "/" + id;
            switch (expected.containsKey(key) ? random.nextInt(4) : 0) {
                case 0 -> {
                    int port = 80 + random.nextInt(2);
                    instances.put(key, agent.registerInstance("web", id, port, "v" + step));
                    assertEquals(id, instances.get(key).id());
                    expected.put(key, port + " [v" + step + "] [PASSING]");
                }
                case 1 -> {
                    instances.get(key).fail();
                    expected.put(key, expected.get(key).replace("PASSING", "CRITICAL"));
                }
                case 2 -> {
                    instances.get(key).recover();
                    expected.put(key, expected.get(key).replace("CRITICAL", "PASSING"));
                }
                default -> {
                    instances.get(key).deregister();
                    expected.remove(key);
                }
            }
            assertEquals(expected, webInstances(), "seed " + seed + ", step " + step);
        }
    }

    @Test
    void removedInstanceRejectsChanges() {
        ServiceInstance web = c1.registerInstance("web", "web-1", 80);
        cluster.reset();

        assertFails(IllegalStateException.class, "web-1", web::fail);
        assertFails(IllegalStateException.class, "web-1", web::recover);
        assertFails(IllegalStateException.class, "web-1", web::deregister);
        assertEquals(Map.of(), webInstances());
    }

    @Test
    void instanceKeepsStatusAcrossRestartAndChangesDuringElection() {
        ServiceInstance web = c1.registerInstance("web", "web-1", 80);
        web.fail();
        c1.kill();
        assertThrows(UncheckedIOException.class, web::recover);
        c1.start();
        assertEquals(Map.of("c1/web-1", "80 [] [CRITICAL]"), webInstances());

        cluster.awaitLeader().isolate();
        web.recover();
        assertEquals(Map.of("c1/web-1", "80 [] [PASSING]"), webInstances());
    }

    @Tag("soak")
    @Test
    void changeOfInstanceTimesOutOnIsolatedAgent() {
        ServiceInstance web = c1.registerInstance("web", "web-1", 80);
        c1.isolate();

        assertFails(
                IllegalStateException.class,
                "timed out waiting for the critical check of instance web-1 of c1",
                web::fail);
    }

    @Test
    void transfersLeadership() {
        Agent first = cluster.awaitLeader();
        cluster.transferLeader();
        assertNotEquals(first, cluster.leader().orElseThrow());
        cluster.transferLeader(first);
        assertEquals(Optional.of(first), cluster.leader());
        assertFails(IllegalStateException.class, "c1 is not", () -> cluster.transferLeader(c1));
    }

    @Test
    void killedLeaderIsReplacedAndStartsWithItsData() throws Exception {
        cluster.putKey("color", "blue");
        Agent leader = cluster.awaitLeader();

        leader.kill();
        assertEquals(State.STOPPED, leader.state());
        assertThrows(ConnectException.class, () -> send(leader, "GET", "agent/self", ""));
        assertFails(IllegalStateException.class, "is stopped", leader::freeze);
        assertNotEquals(leader, cluster.awaitLeader(TIMEOUT));

        leader.markFailed();
        assertFalse(passingNodes(c1).contains(leader.name()));

        leader.start();
        assertEquals(State.RUNNING, leader.state());
        assertHealthy();
        assertEquals("blue", send(leader, "GET", "kv/color?raw", "").body());
    }

    @Test
    void frozenAgentRespondsOnlyAfterThaw() {
        c1.freeze();
        assertEquals(State.FROZEN, c1.state());
        var request = HttpRequest.newBuilder(c1.http())
                .timeout(Duration.ofMillis(200))
                .build();
        assertThrows(HttpTimeoutException.class, () -> HTTP.send(request, BodyHandlers.discarding()));
        c1.thaw();
        assertHealthy();
    }

    /** Waits for the real failure detector, which proves that no gossip crosses the partition. */
    @Tag("soak")
    @Test
    void isolatedLeaderServesStaleReadsAndIsDetectedAsFailed() throws Exception {
        cluster.putKey("color", "blue");
        Agent old = cluster.awaitLeader();
        assertFails(IllegalStateException.class, "isolate it first", old::markFailed);

        old.isolate();
        assertNotEquals(old, cluster.awaitLeader());
        cluster.putKey("color", "green");
        await().atMost(TIMEOUT).until(() -> !passingNodes(c1).contains(old.name()));
        await().atMost(TIMEOUT).until(() -> aliveMembers(old).equals(Set.of(old.name())));
        assertEquals("blue", client(old).getKVValue("color", STALE).getValue().getDecodedValue());

        cluster.heal();
        assertHealthy();
        assertEquals("green", send(old, "GET", "kv/color?raw", "").body());
    }

    @Test
    void partitionWithoutMajorityHasNoLeader() {
        cluster.partition(List.of(cluster.agent("s1")), List.of(cluster.agent("s2"), c1));
        assertEquals(Optional.empty(), cluster.leader());
        assertFails(IllegalStateException.class, "no leader", () -> cluster.awaitLeader(Duration.ZERO));
    }

    @Test
    void randomMinorityFailsOnRequestAndRecoversAfterHeal() {
        failRandomMinorities(1);
    }

    @Tag("soak")
    @Test
    void severalRandomMinoritiesFailOnRequestAndRecoverAfterHeal() {
        failRandomMinorities(4);
    }

    private void failRandomMinorities(int rounds) {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int round = 0; round < rounds; round++) {
            var servers = new ArrayList<>(cluster.servers());
            Collections.shuffle(servers, random);
            List<Agent> minority = random.nextBoolean() ? List.of(servers.get(0), c1) : servers.subList(0, 1);
            Agent victim = minority.get(random.nextInt(minority.size()));
            boolean freezes = random.nextBoolean();
            String key = "round-" + round;
            String scenario = "seed " + seed + ", " + key;

            if (freezes) {
                victim.freeze();
            }
            cluster.partition(minority);
            victim.markFailed();
            cluster.putKey(key, "");
            if (freezes) {
                victim.thaw();
            }
            for (Agent server : servers.subList(1, 3)) {
                assertFalse(aliveMembers(server).contains(victim.name()), scenario);
                assertFalse(passingNodes(server).contains(victim.name()), scenario);
            }
            assertNull(client(servers.get(0)).getKVValue(key, STALE).getValue(), scenario);

            cluster.heal();
            assertHealthy();
        }
    }

    @Test
    void expiredSessionStartsLockDelayThatResetClears() {
        String session = createSession();
        assertTrue(acquire(session));

        cluster.expireSession(session);
        assertNull(client(c1).getKVValue("lock").getValue().getSession());
        assertFalse(acquire(createSession()), "lock-delay");
        assertFails(IllegalArgumentException.class, session, () -> cluster.expireSession(session));

        cluster.reset();
        assertTrue(acquire(createSession()));
    }

    @Test
    void resetUndoesFaultsAndDeletesData() throws Exception {
        String nodes = catalog();
        put("agent/service/register", "{\"Name\": \"a/b\", \"Check\": {\"TTL\": \"1m\"}}");
        put("agent/check/register", "{\"Name\": \"own\", \"TTL\": \"1m\"}");
        put("agent/maintenance?enable=true", "");
        put("catalog/register", "{\"Node\": \"x\", \"Address\": \"10.0.0.1\"}");
        put(
                "catalog/register",
                "{\"Node\": \"s3\", \"Address\": \"127.0.0.1\", \"SkipNodeUpdate\": true, \"Check\": {\"Name\": \"x\"}}");
        String query = "{\"Name\": \"q\", \"Service\": {\"Service\": \"db\"}}";
        assertEquals(200, send(c1, "POST", "query", query).statusCode());
        assertTrue(acquire(createSession()));
        long index = client(c1).getKVValue("lock").getConsulIndex();
        Agent leader = cluster.awaitLeader();
        c1.stop();
        assertEquals(State.STOPPED, c1.state());
        assertTrue(c1.log().contains("graceful=true"));
        cluster.servers().stream().filter(server -> server != leader).forEach(Agent::isolate);
        leader.freeze();

        cluster.reset();

        assertHealthy();
        assertEquals(nodes, catalog());
        assertEquals("{}", send(c1, "GET", "agent/checks", "").body());
        assertEquals("[]", send(c1, "GET", "query", "").body());
        assertEquals("[]", send(c1, "GET", "session/list", "").body());
        assertEquals("[]", send(c1, "GET", "kv/?keys", "").body());
        assertTrue(client(c1).getKVValue("lock").getConsulIndex() > index);
    }

    @Test
    void wipedServerRejoinsAsVoterWithoutItsServices() throws Exception {
        Agent server = cluster.agent("s2");
        cluster.putKey("color", "blue");
        server.registerService("web", 80);

        server.wipe();

        assertHealthy();
        assertEquals("[]", send(c1, "GET", "catalog/service/web", "").body());
        cluster.agent("s1").isolate();
        cluster.awaitLeader();
        assertEquals("blue", send(server, "GET", "kv/color?raw", "").body());
    }

    @Tag("soak")
    @Test
    void printsLogsSinceLastResetWhenTestFails() {
        c1.stop();
        cluster.reset();
        c1.kill();
        c1.start();

        PrintStream original = System.err;
        var printed = new ByteArrayOutputStream();
        System.setErr(new PrintStream(printed, true, UTF_8));
        try {
            cluster.testFailed(context, new AssertionError());
        } finally {
            System.setErr(original);
        }
        for (Agent agent : cluster.agents()) {
            assertTrue(printed.toString(UTF_8).contains("--- log of " + agent + ":\n"));
        }
        assertTrue(printed.toString(UTF_8).contains("agent started: node=c1"));
        assertFalse(printed.toString(UTF_8).contains("graceful=true"));
        assertTrue(c1.log().contains("graceful=true"));
    }

    @Tag("soak")
    @Test
    void extensionClosesClusterOnlyIfItStartedIt() {
        try (var extension = TestClusterExtension.of(1, "-clients=0")) {
            extension.beforeAll(context);
            extension.afterAll(context);
            assertFails(IllegalStateException.class, "not running", extension::agents);

            Agent server = extension.start().agent("s1");
            for (int testClass = 0; testClass < 2; testClass++) {
                extension.beforeAll(context);
                extension.afterAll(context);
                assertEquals(server, extension.awaitLeader());
            }
        }
    }

    @Tag("soak")
    @Test
    void wipedClientRejoinsWithAcls(@TempDir Path directory) throws Exception {
        Path config = directory.resolve("acl.hcl");
        Files.writeString(config, "acl { enabled = true default_policy = \"deny\" }");
        try (TestCluster secured = TestCluster.of(1, "-config=" + config)) {
            Agent client = secured.start().agent("c1");
            client.wipe();
            client.registerService("web", 80);
        }
    }

    @Test
    void worksWithoutExtensionAndWithAcls(@TempDir Path directory) throws Exception {
        Path config = directory.resolve("acl.hcl");
        // The addresses of a real agent's file have no effect.
        Files.writeString(config, """
                acl { enabled = true default_policy = "deny" }
                bind_addr = "{{ GetInterfaceIP `missing0` }}"
                advertise_addr = "{{ GetInterfaceIP `missing0` }}"
                """);
        TestCluster plain = TestCluster.of(1, "-clients=0", "-config=" + config);
        assertFails(IllegalStateException.class, "call start()", plain::http);
        try (plain) {
            Agent server = plain.start().awaitLeader();
            assertEquals(server.http(), plain.http());
            plain.putKey("color", "blue");
            server.registerService("web", 80);
            ServiceInstance db = server.registerInstance("db", "db-1", 5432);
            db.fail();
            db.deregister();
            String read = "kv/color?token=" + plain.token();
            assertEquals(200, send(server, "GET", read, "").statusCode());
            assertEquals(403, send(server, "PUT", "kv/color", "").statusCode());

            plain.wipeServers();
            assertEquals(404, send(server, "GET", read, "").statusCode());

            var logs = new ByteArrayOutputStream();
            plain.printLogs(new PrintStream(logs, true, UTF_8));
            assertTrue(logs.toString(UTF_8).contains("agent started: node=s1"));

            plain.putKey("color", "blue");
            plain.reset();
            assertEquals(404, send(server, "GET", read, "").statusCode());

            plain.close();
            assertFails(IllegalStateException.class, "not running", plain::agents);
        }
    }

    @Test
    void resetRestoresConfiguredServices(@TempDir Path directory) throws Exception {
        Path config = Files.writeString(directory.resolve("web.hcl"), """
                service { name = "web" check { ttl = "1h" status = "passing" } }
                """);
        try (TestCluster plain = TestCluster.of(1, "-clients=0", "-config=" + config)) {
            Agent server = plain.start().awaitLeader();
            server.registerService("db", 5432);
            assertEquals(
                    200, send(server, "PUT", "agent/check/fail/service:web", "").statusCode());

            plain.reset();

            assertEquals(
                    "[]", send(server, "GET", "catalog/service/db", "").body().strip());
            assertTrue(
                    send(server, "GET", "health/service/web?passing", "").body().contains("service:web"));
        }
    }

    @Test
    void resetKeepsAgentTokens(@TempDir Path directory) throws Exception {
        Path config = Files.writeString(directory.resolve("web.hcl"), """
                acl { enabled = true default_policy = "deny" }
                service { name = "web" }
                """);
        try (TestCluster plain = TestCluster.of(1, "-clients=0", "-config=" + config)) {
            Agent server = plain.start().awaitLeader();
            String body = "{\"Token\": \"" + plain.token() + "\"}";
            assertEquals(
                    200,
                    send(server, "PUT", "agent/token/default?token=" + plain.token(), body)
                            .statusCode());

            plain.reset();

            assertEquals(200, send(server, "PUT", "kv/color", "blue").statusCode());
            assertTrue(send(server, "GET", "agent/services", "").body().contains("web"));
        }
    }

    @Test
    void reportsOutputOfCommandThatFailsToStart() {
        String[] command = {"sh", "-c", "printf 'no %s\\n' engine >&2"};
        assertFails(IllegalStateException.class, "no engine", TestCluster.ofCommand(command)::start);
        assertFails(IllegalStateException.class, "no engine", TestClusterExtension.ofCommand(command)::start);
    }

    @Nested
    class InNestedClass {
        @Test
        void sharesCluster(URI registry) {
            assertEquals(c1.http(), registry);
        }
    }

    private static void assertHealthy() {
        for (Agent agent : cluster.agents()) {
            assertEquals(ALL, aliveMembers(agent), "members of " + agent);
            assertEquals(ALL, passingNodes(agent), "catalog of " + agent);
        }
    }

    private static void assertFails(Class<? extends Exception> type, String text, Executable call) {
        String message = assertThrows(type, call).getMessage();
        assertTrue(message.contains(text), message);
    }

    private static ConsulClient client(Agent agent) {
        return new ConsulClient(agent.http().getHost(), agent.http().getPort());
    }

    private static Set<String> aliveMembers(Agent agent) {
        return client(agent).getAgentMembers().getValue().stream()
                .filter(member -> member.getStatus() == 1)
                .map(Member::getName)
                .collect(Collectors.toSet());
    }

    private static Set<String> passingNodes(Agent agent) {
        var passing = client(agent).getHealthChecksState(Check.CheckStatus.PASSING, QueryParams.DEFAULT);
        return passing.getValue().stream()
                .filter(check -> check.getCheckId().equals("serfHealth"))
                .map(Check::getNode)
                .collect(Collectors.toSet());
    }

    /** Returns the port, tags and check statuses of each instance of {@code web}. */
    private static Map<String, String> webInstances() {
        var instances = new HashMap<String, String>();
        var request = HealthServicesRequest.newBuilder().build();
        for (var entry :
                client(cluster.awaitLeader()).getHealthServices("web", request).getValue()) {
            var service = entry.getService();
            var statuses = entry.getChecks().stream()
                    .filter(check -> check.getServiceId().equals(service.getId()))
                    .map(Check::getStatus)
                    .toList();
            instances.put(
                    entry.getNode().getNode() + "/" + service.getId(),
                    service.getPort() + " " + service.getTags() + " " + statuses);
        }
        return instances;
    }

    /** Returns the names of all nodes, services and checks. */
    private String catalog() throws Exception {
        var names = new ArrayList<String>();
        var client = client(c1);
        client.getCatalogNodes(CatalogNodesRequest.newBuilder().build())
                .getValue()
                .forEach(node -> names.add(node.getNode()));
        client.getHealthChecksState(QueryParams.DEFAULT).getValue().forEach(check -> names.add(check.getCheckId()));
        return names + send(c1, "GET", "catalog/services", "").body();
    }

    private String createSession() {
        var session = new NewSession();
        session.setLockDelay(60);
        return client(c1).sessionCreate(session, QueryParams.DEFAULT).getValue();
    }

    private boolean acquire(String session) {
        var lock = new PutParams();
        lock.setAcquireSession(session);
        return client(c1).setKVValue("lock", "", lock).getValue();
    }

    private void put(String path, String body) throws Exception {
        HttpResponse<String> response = send(c1, "PUT", path, body);
        assertEquals(200, response.statusCode(), response.body());
    }

    private static HttpResponse<String> send(Agent agent, String method, String path, String body)
            throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(agent.http().resolve("/v1/" + path))
                .timeout(TIMEOUT)
                .method(method, BodyPublishers.ofString(body));
        return HTTP.send(request.build(), BodyHandlers.ofString(UTF_8));
    }
}
