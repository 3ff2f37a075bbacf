package registry.it.cli;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CyclicBarrier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;

/**
 * Tests {@code registry maint} with {@code -wait} and {@code -min-passing}. Each test starts with a passing instance
 * with the ID {@code web} on both nodes. The commands have only {@code service:write} and {@code node:read}.
 */
@ExtendWith(NodeLogs.class)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class MaintIT {
    private static final String MANAGEMENT_TOKEN = "5d0c1f0e-7b53-4a61-9a3e-2f6c8d41b7aa";
    private static final String WRITE_SERVICE = "service \"web\" { policy = \"write\" }\n";
    private static final String READ_NODES = "node_prefix \"\" { policy = \"read\" }\n";
    private static final String ENABLE = "-enable -service=web -reason=deploy";
    private static final String DISABLE = "-disable -service=web -reason=deploy";

    /** The flag for a command that must not time out. */
    private static final String WAIT = " -wait=1h";

    /** The flag for a command that cannot succeed. */
    private static final String WAIT_BRIEFLY = " -wait=1ms";

    private final List<Command> commands = new ArrayList<>();
    private Cluster cluster;
    private Node server;
    private Node client;
    private String token;

    @TempDir
    private Path directory;

    /** A running command. */
    private record Command(Process process, AgentRelay relay, Path output, List<String> requests) {
        private int awaitExit() throws Exception {
            int exit = Launcher.awaitExit(process, WAIT_TIMEOUT);
            relay.close();
            assertThat(requests)
                    .filteredOn(request -> !request.matches(".* /v1/(agent/.*|health/summary)"))
                    .allMatch(request -> request.contains("consistent"));
            return exit;
        }

        private void succeeds() throws Exception {
            assertThat(awaitExit()).as(Files.readString(output)).isZero();
        }

        private void fails(String... texts) throws Exception {
            assertThat(awaitExit()).as(Files.readString(output)).isOne();
            assertThat(output).content().contains(texts).contains(", run: registry ");
        }

        private void failsWithoutWrite(String... texts) throws Exception {
            fails(texts);
            assertThat(requests).noneMatch(request -> request.startsWith("PUT"));
        }

        private void signal(String name) {
            Launcher.run(List.of("sh", "-c", "kill -s " + name + " " + process.pid()), Map.of(), "");
        }
    }

    @BeforeAll
    void startCluster() throws Exception {
        var tokens = Map.of("initial_management", MANAGEMENT_TOKEN, "agent", MANAGEMENT_TOKEN);
        cluster = Cluster.of(1)
                .clients(1)
                .onLoopback()
                .with("acl", Map.of("enabled", true, "default_policy", "deny", "tokens", tokens))
                .token(MANAGEMENT_TOKEN)
                .start();
        server = cluster.node("s1");
        client = cluster.node("c1");
        token = createToken(WRITE_SERVICE + READ_NODES).path("SecretID").asString();
    }

    @AfterAll
    void stopCluster() {
        cluster.close();
    }

    @BeforeEach
    void registerInstances() throws Exception {
        register(server, "web", token);
        register(client, "web", token);
        await().until(() -> !server.get("/v1/health/summary").text().contains("registration_failed"));
    }

    @AfterEach
    void cleanUp() throws Exception {
        for (Command command : commands) {
            command.process().destroyForcibly().waitFor();
            command.relay().close();
        }
        commands.clear();
        for (Node node : cluster.nodes()) {
            setAgentToken(node, "");
            node.put("/v1/agent/maintenance?enable=false", "");
            for (JsonNode service : node.getJson("/v1/agent/services")) {
                node.put("/v1/agent/service/deregister/" + service.path("ID").asString(), "");
            }
        }
        await().until(() -> server.getJson("/v1/catalog/service/web").isEmpty());
    }

    @Test
    void drainsAndReturnsInstanceWithoutChecksAndRepeatsBothSteps() throws Exception {
        // No check names the node of these instances, and c1 comes first in the catalog.
        client.put("/v1/agent/check/deregister/service:web", "");
        server.put("/v1/agent/check/deregister/service:web", "");
        for (int i = 0; i < 2; i++) {
            maint(server, ENABLE + " -min-passing=1").succeeds();
            assertThat(passing()).containsExactly("c1/web");
        }
        maint(client, ENABLE + " -min-passing=1").failsWithoutWrite("found 0, but -min-passing is 1");
        maint(client, ENABLE + WAIT).succeeds();
        for (int i = 0; i < 2; i++) {
            maint(server, DISABLE + WAIT).succeeds();
            assertThat(passing()).containsExactly("s1/web");
        }
    }

    @Test
    void disableDoesNotMistakeAnotherNodesInstanceForOneWithoutChecks() throws Exception {
        String otherNodeOnly = createToken(WRITE_SERVICE + "node \"s1\" { policy = \"read\" }")
                .path("SecretID")
                .asString();
        client.put("/v1/agent/check/deregister/service:web", "");
        setMaintenance(client, "web", "deploy");

        maint(client, DISABLE + WAIT_BRIEFLY, otherNodeOnly, _ -> {}).fails("node:read on c1", "enabled again");
    }

    @Test
    void disableWaitsForPassingAndRestoresMaintenanceAfterTimeout() throws Exception {
        setMaintenance(client, "web", "deploy");
        client.put("/v1/agent/check/warn/service:web", "");
        maint(client, DISABLE + WAIT_BRIEFLY)
                .fails("check service:web is warning", "Timed out after 1ms", "enabled again", "registry why web");
        assertThat(reason(client, "web")).isEqualTo("deploy");

        Command waiting = maint(client, DISABLE + WAIT);
        await().until(() -> waiting.requests().size() > 4);
        client.put("/v1/agent/check/pass/service:web", "");
        waiting.succeeds();
        assertThat(passing()).contains("c1/web");
    }

    @Test
    void failedDisableStartsNoMaintenanceIfThereWasNone() throws Exception {
        client.put("/v1/agent/check/fail/service:web", "");
        maint(client, DISABLE + WAIT_BRIEFLY).fails("check service:web is critical");
        assertThat(reason(client, "web")).isEmpty();
    }

    @Test
    void countsOnlyOtherPassingInstances() throws Exception {
        register(client, "same-node", token);
        register(server, "warning", token);
        server.put("/v1/agent/check/warn/service:warning", "");
        register(server, "drained", token);
        setMaintenance(server, "drained", "deploy");

        maint(client, ENABLE + " -min-passing=3").failsWithoutWrite("found 2, but -min-passing is 3");
        server.put("/v1/agent/maintenance?enable=true", "");
        maint(client, ENABLE + " -min-passing=2").failsWithoutWrite("found 1,");
        server.put("/v1/agent/maintenance?enable=false", "");
        maint(client, ENABLE + " -min-passing=2").succeeds();
    }

    @Test
    void doesNotCountRejectedInstanceButCountsItsNeighbor() throws Exception {
        register(server, "web-2", token);
        revokeServiceToken(server, "");
        server.put("/v1/agent/check/register", """
                {"Name": "added", "ServiceID": "web", "TTL": "1h", "Status": "passing"}
                """);
        await().until(() -> server.get("/v1/health/summary").text().contains("registration_failed"));
        assertThat(passing()).contains("s1/web");

        maint(client, ENABLE + " -min-passing=2").failsWithoutWrite("found 1,");
        maint(client, ENABLE + " -min-passing=1").succeeds();
    }

    @Test
    void leavesOtherMaintenanceAlone() throws Exception {
        setMaintenance(client, "web", "disk");
        // Even the same reason does not make the maintenance of a node an earlier attempt.
        server.put("/v1/agent/maintenance?enable=true&reason=deploy", "");
        for (String direction : List.of(ENABLE, DISABLE)) {
            maint(client, direction + WAIT)
                    .failsWithoutWrite("instance is already in maintenance: disk", "maint -disable -service=web\n");
            maint(server, direction + WAIT).failsWithoutWrite("node is already in maintenance", "maint -disable\n");
        }
    }

    @Test
    void doesNotUndoMaintenanceThatAnotherClientStartedFirst() throws Exception {
        AgentRelay.Hook overtake = request -> {
            if (request.contains("enable=true")) {
                setMaintenance(client, "web", "disk");
            }
        };
        maint(client, ENABLE + WAIT_BRIEFLY, token, overtake).fails("no change to undo");
        assertThat(reason(client, "web")).isEqualTo("disk");
    }

    @Test
    void earlierAttemptIsNeitherRefusedNorUndone() throws Exception {
        server.put("/v1/agent/check/fail/service:web", "");
        setMaintenance(client, "web", "deploy");
        maint(client, ENABLE + " -min-passing=1").succeeds();

        rejectChanges(server);
        setMaintenance(server, "web", "deploy");
        maint(server, ENABLE + WAIT_BRIEFLY).fails("missing in the catalog", "already enabled");
        assertThat(reason(server, "web")).isEqualTo("deploy");
    }

    @Test
    void drainOfSameIdOnAnotherNodeOrForEarlierReasonConfirmsNothing() throws Exception {
        setMaintenance(client, "web", "deploy");
        rejectChanges(server, "disk");
        server.put("/v1/agent/service/maintenance/web?enable=false", "");

        maint(server, ENABLE + WAIT_BRIEFLY).fails("missing in the catalog", "disabled again");
        assertThat(reason(server, "web")).isEmpty();
        assertThat(server.get("/v1/health/checks/web").text()).contains("disk", "deploy");
    }

    @Test
    void disableNeedsBothAgentAndCatalogToShowPassing() throws Exception {
        rejectChanges(client);
        setMaintenance(client, "web", "deploy");
        client.put("/v1/agent/check/fail/service:web", "");
        rejectChanges(server, "deploy");
        assertThat(passing()).containsExactly("c1/web");

        maint(client, DISABLE + WAIT_BRIEFLY).fails("service:web is critical on the agent");
        maint(server, DISABLE + WAIT_BRIEFLY).fails("_service_maintenance:web is critical in the catalog");
        assertThat(List.of(reason(client, "web"), reason(server, "web"))).containsOnly("deploy");
    }

    @Test
    void namesMissingPermissionOrInstance() throws Exception {
        String reader = createToken(WRITE_SERVICE.replace("write", "read") + READ_NODES)
                .path("SecretID")
                .asString();
        String withoutNodes = createToken(WRITE_SERVICE).path("SecretID").asString();

        maint(client, ENABLE + WAIT, "", _ -> {}).failsWithoutWrite("403");
        maint(client, ENABLE + WAIT, reader, _ -> {}).fails("service:write", "no change to undo");
        maint(client, ENABLE + WAIT_BRIEFLY, withoutNodes, _ -> {}).fails("node:read on c1", "disabled again");
        maint(client, ENABLE + WAIT + " -service=api").failsWithoutWrite("no service with ID \"api\"");
        assertThat(passing()).hasSize(2);
    }

    /** Both commands have passed their first check before either drains. Random delays vary the order of the rest. */
    @ParameterizedTest
    @ValueSource(ints = {2, 2, 2, 2, 3})
    void concurrentDrainsLeaveEnoughInstances(int instances) throws Exception {
        if (instances == 3) {
            register(server, "spare", token);
        }
        var bothChecked = new CyclicBarrier(2);
        var random = new Random();
        AgentRelay.Hook race = request -> {
            if (request.contains("enable=true")) {
                bothChecked.await(WAIT_TIMEOUT.toMillis(), MILLISECONDS);
            }
            Thread.sleep(random.nextBoolean() ? 0 : random.nextInt(200));
        };
        Map<Node, Command> racers = Map.of(
                server, maint(server, ENABLE + WAIT + " -min-passing=1", token, race),
                client, maint(client, ENABLE + WAIT + " -min-passing=1", token, race));

        int drained = 0;
        for (Node node : cluster.nodes()) {
            Command racer = racers.get(node);
            if (racer.awaitExit() == 0) {
                drained++;
            } else {
                racer.fails("found 0,", "disabled again");
            }
        }
        assertThat(drained).isBetween(instances == 3 ? 2 : 0, instances - 1);
        assertThat(passing()).hasSize(instances - drained);
    }

    /** The other instance is drained together with this one, or only while HAProxy drains this one. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void countsOthersBeforeAndAfterWaitingForHaproxy(boolean isSimultaneous) throws Exception {
        String session = server.putJson("/v1/session/create", "{\"Behavior\": \"delete\", \"LockDelay\": \"0s\"}")
                .path("ID")
                .asString();
        String key = "/v1/kv/registry-haproxy/s1?acquire=" + session;
        String report = """
                {"node": "s1", "pid": 1, "processesGone": %s, "services": [{"key": "web", "service": "web"}]}
                """;
        server.put(key, report.formatted(false));
        AgentRelay.Hook drainOther = request -> {
            if (isSimultaneous && request.contains("enable=true")) {
                setMaintenance(server, "web", "deploy");
            } else if (request.contains("/health/haproxy/")
                    && !reason(client, "web").isEmpty()) {
                setMaintenance(server, "web", "deploy");
                server.put(key, report.formatted(!isSimultaneous));
            }
        };
        try {
            maint(client, ENABLE + WAIT + " -min-passing=1 -haproxy", token, drainOther)
                    .fails("found 0,", "disabled again");
        } finally {
            server.put("/v1/session/destroy/" + session, "");
        }
    }

    /** The signal arrives while the agent is slow to apply the change. After SIGHUP, the JVM chooses the status. */
    @ParameterizedTest
    @CsvSource({"INT,true,1", "TERM,true,1", "HUP,true,129", "INT,false,1", "TERM,false,1"})
    void signalUndoesChange(String signal, boolean enable, int exit) throws Exception {
        if (enable) {
            rejectChanges(client);
        } else {
            setMaintenance(client, "web", "deploy");
            client.put("/v1/agent/check/fail/service:web", "");
        }
        var started = new CompletableFuture<Command>();
        Command command = maint(client, (enable ? ENABLE : DISABLE) + WAIT, token, request -> {
            if (request.contains("enable=" + enable)) {
                started.get().signal(signal);
                Thread.sleep(300);
            }
        });
        started.complete(command);

        assertThat(command.awaitExit()).isEqualTo(exit);
        assertThat(reason(client, "web")).isEqualTo(enable ? "" : "deploy");
        if (exit == 1) {
            command.fails("interrupted", enable ? "disabled again" : "enabled again");
        }
    }

    @Test
    void failedUndoNamesCommandThatCompletesIt() throws Exception {
        rejectChanges(client);
        AgentRelay.Hook dropUndo = request -> {
            if (request.contains("enable=false")) {
                throw new IOException("dropped");
            }
        };
        maint(client, ENABLE + WAIT_BRIEFLY, token, dropUndo)
                .fails("To undo it, run: registry maint -disable -service=web\n");
        assertThat(reason(client, "web")).isEqualTo("deploy");
    }

    @Test
    void timesOutAndUndoesChangeWithoutQuorum() throws Exception {
        register(client, "returning", token);
        setMaintenance(client, "returning", "deploy");
        register(client, "guarded", token);
        server.kill();
        try {
            Command enable = maint(client, ENABLE + WAIT_BRIEFLY);
            Command disable = maint(client, DISABLE + WAIT_BRIEFLY + " -service=returning");
            maint(client, ENABLE + " -min-passing=1 -service=guarded").failsWithoutWrite("Error enabling");
            enable.fails("Timed out", "disabled again");
            disable.fails("Timed out", "enabled again");
            assertThat(reason(client, "web")).isEmpty();
            assertThat(reason(client, "returning")).isEqualTo("deploy");
        } finally {
            server.restart();
        }
        await().untilAsserted(() -> assertThat(passing()).containsExactly("c1/guarded", "c1/web", "s1/web"));
    }

    private Command maint(Node node, String flags) throws IOException {
        return maint(node, flags, token, _ -> {});
    }

    private Command maint(Node node, String flags, String secret, AgentRelay.Hook hook) throws IOException {
        Path socket = directory.resolve("socket" + commands.size());
        Path output = directory.resolve("output" + commands.size());
        List<String> requests = new CopyOnWriteArrayList<>();
        var relay = new AgentRelay(socket, node, secret, request -> {
            requests.add(request);
            hook.before(request);
        });
        // A build in the background or under nohup ignores these signals, and the command would inherit that.
        var line = new ArrayList<>(List.of("env", "--default-signal=HUP,INT"));
        line.addAll(List.of(Launcher.registry().toString(), "maint", "-http-addr=unix://" + socket));
        line.addAll(List.of(flags.split(" ")));
        var builder = new ProcessBuilder(line).redirectErrorStream(true).redirectOutput(output.toFile());
        Launcher.removeConsulVariables(builder);
        commands.add(new Command(builder.start(), relay, output, requests));
        return commands.getLast();
    }

    private JsonNode createToken(String rules) throws Exception {
        String name = UUID.randomUUID().toString();
        server.put("/v1/acl/policy", Json.write(Map.of("Name", name, "Rules", rules)));
        return server.putJson("/v1/acl/token", "{\"Policies\": [{\"Name\": \"" + name + "\"}]}");
    }

    private void register(Node node, String id, String secret) throws Exception {
        String definition = """
                {"ID": "%s", "Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}
                """.formatted(id);
        assertThat(node.sendAs(secret, "PUT", "/v1/agent/service/register", definition)
                        .status())
                .isEqualTo(200);
        await().until(() -> server.getJson("/v1/catalog/node/" + node.name())
                .path("Services")
                .has(id));
    }

    /** Freezes the catalog entry of {@code web} on a node, by invalidating the tokens of the service and the agent. */
    private void rejectChanges(Node node) throws Exception {
        rejectChanges(node, "");
    }

    /** Like {@link #rejectChanges(Node)}, but the entry first enters maintenance unless the reason is empty. */
    private void rejectChanges(Node node, String reason) throws Exception {
        revokeServiceToken(node, reason);
        setAgentToken(node, "unknown");
    }

    private void revokeServiceToken(Node node, String reason) throws Exception {
        JsonNode revoked = createToken(WRITE_SERVICE);
        register(node, "web", revoked.path("SecretID").asString());
        if (!reason.isEmpty()) {
            setMaintenance(node, "web", reason);
        }
        server.send("DELETE", "/v1/acl/token/" + revoked.path("AccessorID").asString(), "");
    }

    /** Overrides the agent's token. An empty secret restores the configured one. */
    private static void setAgentToken(Node node, String secret) throws Exception {
        node.put("/v1/agent/token/agent", Json.write(Map.of("Token", secret)));
    }

    private static void setMaintenance(Node node, String id, String reason) throws Exception {
        node.put("/v1/agent/service/maintenance/%s?enable=true&reason=%s".formatted(id, reason), "");
    }

    /** Returns the reason of an instance's maintenance on its agent, or an empty string if there is none. */
    private static String reason(Node node, String id) throws Exception {
        return node.getJson("/v1/agent/checks")
                .at("/_service_maintenance:" + id + "/Notes")
                .asString();
    }

    /** Returns the passing instances in the catalog, as {@code NODE/ID}. */
    private List<String> passing() throws Exception {
        return server.getJson("/v1/health/service/web?passing&consistent")
                .valueStream()
                .map(entry -> entry.at("/Node/Node").asString() + "/"
                        + entry.at("/Service/ID").asString())
                .toList();
    }
}
