package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Ports;
import tools.jackson.databind.JsonNode;

/**
 * Tests the HAProxy configuration in {@code docs/guides/haproxy-databases.md}. Patroni fails over between two
 * PostgreSQL servers while clients write through HAProxy. The test then uses HAProxy's log to verify that connections
 * were opened only to a server that was up, and that they were closed promptly when that server went down. The cluster
 * must be reported as healthy while it has a primary and a replica, and as down while it has no primary.
 */
@Tag("soak")
final class PatroniIT {
    private static final int POOL_SIZE = 8;

    /**
     * The number of clients that open a new connection for each write. They test where HAProxy routes new connections.
     */
    private static final int RECONNECTING_CLIENTS = 2;

    private static final long CLOSE_DEADLINE_MILLIS = 1_000;

    /**
     * The tolerance for comparing the start time of a connection with the time of a server state change. HAProxy may
     * take the two timestamps in different threads, and each thread has its own clock.
     */
    private static final long CLOCK_MARGIN_MILLIS = 50;

    private static final String LOGGING = """
            global: [log stdout format iso local0]
            defaults: [log global, 'log-format "connection %s %Ts%ms %Tw %Tc %Tt"']
            """;
    private static final Pattern CONNECTION = Pattern.compile("connection (srv\\d+) (\\d+) (\\d+) (\\d+) \\+?(\\d+)");
    private static final Pattern STATE_CHANGE = Pattern.compile(
            "(?m)^(\\d{4}-\\S+) Server postgres/(srv\\d+) is (UP, reason: Layer7 check passed|DOWN|going DOWN)");

    @AutoClose
    private final AgentProcess agent = AgentProcess.agent().start();

    @TempDir
    Path tempDir;

    private final int postgresPort = Ports.free();
    private final int restPort = Ports.free();

    /** The address of the Patroni member that accepted each client's last write, keyed by client number. */
    private final Map<Integer, String> lastWrite = new ConcurrentHashMap<>();

    private final Queue<String> replicaConnections = new ConcurrentLinkedQueue<>();
    private volatile boolean stopped;

    @Test
    void clientsWriteOnlyToCheckedPrimary() throws Exception {
        String recipe = recipe();
        try (var first = new PatroniMember(tempDir, "127.0.0.11", postgresPort, restPort, agent);
                var second = new PatroniMember(tempDir, "127.0.0.12", postgresPort, restPort, agent);
                HaproxyEnvironment site = HaproxyEnvironment.start(
                        tempDir,
                        agent,
                        it -> it.writeConfig(LOGGING, recipe.replace(":5432", ":" + it.frontendPort())))) {
            try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
                try {
                    first.start();
                    await().ignoreExceptions().until(() -> createTable(site));
                    for (int number = 0; number < POOL_SIZE; number++) {
                        int client = number;
                        clients.execute(() -> write(client, site.frontendPort()));
                    }
                    failOver(site, first, second);
                } catch (RuntimeException | AssertionError e) {
                    throw new AssertionError(site.logs() + first.logTail() + second.logTail(), e);
                } finally {
                    stopped = true;
                }
            }
            HaproxyEnvironment.await(() -> site.haproxy().connections("postgres", postgresPort) == 0);
            assertThat(replicaConnections).isEmpty();
            verifyLog(Files.readString(tempDir.resolve("haproxy.log")));
        }
    }

    private String recipe() throws IOException {
        String document = Files.readString(Path.of("../docs/guides/haproxy-databases.md"))
                .split("## Set up PostgreSQL failover with Patroni", 2)[1];
        int start = document.indexOf("\nservices:") + 1;
        return document.substring(start, document.indexOf("```", start)).replace("port 8008", "port " + restPort);
    }

    private void failOver(HaproxyEnvironment site, PatroniMember first, PatroniMember second) throws Exception {
        awaitWritesOn(first);
        startAsReplica(site, second);

        // Trigger a failover by killing only Patroni, so that the former primary keeps running and accepts writes.
        // Reload HAProxy beforehand, so that an old HAProxy worker holds the pooled connections to that primary.
        site.reloadHaproxy();
        awaitWritesOn(first);
        first.killPatroni();
        awaitWritesOn(second);
        startAsReplica(site, first);

        // Perform a planned switchover after a restart of registry-haproxy.
        site.reloadHaproxy();
        site.killRegistryHaproxy();
        site.startRegistryHaproxy();
        HaproxyEnvironment.await(site::hasRegistryHaproxyStarted);
        String request = "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(second.address(), first.address());
        await().pollInterval(Duration.ofSeconds(1))
                .ignoreExceptions()
                .until(() -> callPatroni(first, "GET", "/primary", "")
                        || callPatroni(second, "POST", "/switchover", request));
        awaitWritesOn(first);
        awaitReplica(site, second);

        // While Patroni is paused, the replica is not promoted.
        assertThat(callPatroni(second, "PATCH", "/config", "{\"pause\": true}")).isTrue();
        first.kill();
        awaitHealth("down");
        assertThat(callPatroni(second, "PATCH", "/config", "{\"pause\": false}"))
                .isTrue();
        awaitWritesOn(second);
    }

    private void startAsReplica(HaproxyEnvironment site, PatroniMember member) throws IOException {
        member.start();
        awaitReplica(site, member);
    }

    /** Waits until the member is a replica, HAProxy has dropped it, and nothing is reported. */
    private void awaitReplica(HaproxyEnvironment site, PatroniMember member) {
        await().ignoreExceptions()
                .until(() -> callPatroni(member, "GET", "/replica?lag=1MB", "") && !isInHaproxy(site, member));
        awaitHealth("healthy");
    }

    private static boolean isInHaproxy(HaproxyEnvironment site, PatroniMember member) throws IOException {
        return Json.tree(site.report().getBytes(UTF_8))
                .at("/services/0/servers")
                .valueStream()
                .anyMatch(server -> server.path("address").asString().startsWith(member.address()));
    }

    private void awaitHealth(String state) {
        await().untilAsserted(() -> {
            JsonNode summary = Json.tree(agent.client()
                    .get("/v1/health/summary", Duration.ofMinutes(1))
                    .body());
            assertThat(summary.path("State").asString()).as("%s", summary).isEqualTo(state);
        });
    }

    private boolean callPatroni(PatroniMember member, String method, String path, String body)
            throws IOException, InterruptedException {
        try (var client = new RegistryClient(URI.create("http://" + member.address() + ":" + restPort), null)) {
            return client.send(method, path, body.getBytes(UTF_8), Duration.ofMinutes(1))
                    .isOk();
        }
    }

    private void awaitWritesOn(PatroniMember primary) {
        lastWrite.clear();
        await().untilAsserted(() ->
                assertThat(List.copyOf(lastWrite.values())).hasSize(POOL_SIZE).containsOnly(primary.address()));
    }

    private static boolean createTable(HaproxyEnvironment site) throws IOException {
        try (var connection = new PostgresConnection(site.frontendPort())) {
            connection.query("create table if not exists writes (client int)");
            return true;
        }
    }

    /**
     * Inserts rows through HAProxy until the test ends. Most clients keep their connection open and reconnect only
     * after an error, as a connection pool does. The last {@code RECONNECTING_CLIENTS} clients open a new connection
     * for each write.
     */
    private void write(int client, int port) {
        String insert = "insert into writes values (" + client + ") returning host(inet_server_addr())";
        while (!stopped) {
            try (var connection = new PostgresConnection(port)) {
                if (connection.query("select pg_is_in_recovery()").equals("t")) {
                    replicaConnections.add(
                            OffsetDateTime.now(ZoneOffset.UTC) + " " + connection.query("select inet_server_addr()"));
                }
                do {
                    lastWrite.put(client, connection.query(insert));
                    LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
                } while (!stopped && client < POOL_SIZE - RECONNECTING_CLIENTS);
            } catch (IOException e) {
                LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
            }
        }
    }

    private static void verifyLog(String log) {
        Map<String, TreeMap<Long, Boolean>> isUp = new HashMap<>();
        for (MatchResult stateChange : STATE_CHANGE.matcher(log).results().toList()) {
            long time = OffsetDateTime.parse(stateChange.group(1)).toInstant().toEpochMilli();
            isUp.computeIfAbsent(stateChange.group(2), _ -> new TreeMap<>())
                    .put(time, stateChange.group(3).startsWith("UP"));
        }
        List<Long> closeDelays = new ArrayList<>();
        List<MatchResult> connections = CONNECTION.matcher(log).results().toList();
        for (MatchResult connection : connections) {
            TreeMap<Long, Boolean> stateChanges = isUp.getOrDefault(connection.group(1), new TreeMap<>());
            long accepted = Long.parseLong(connection.group(2));
            long closed = accepted + Long.parseLong(connection.group(5));
            // In TCP mode, HAProxy adds a millisecond to %Tw, so %Tw + %Tc can exceed %Tt for a short connection.
            long opened = Math.min(
                    closed, accepted + Long.parseLong(connection.group(3)) + Long.parseLong(connection.group(4)));
            Long from = stateChanges.floorKey(opened - CLOCK_MARGIN_MILLIS);
            assertThat(stateChanges
                            .subMap(from == null ? 0 : from, opened + CLOCK_MARGIN_MILLIS)
                            .values())
                    .as(
                            "state of the member at the start of \"%s\", state changes %s",
                            connection.group(), stateChanges)
                    .contains(true);
            stateChanges.subMap(opened, true, closed, true).entrySet().stream()
                    .filter(stateChange -> !stateChange.getValue())
                    .findFirst()
                    .ifPresent(down -> closeDelays.add(closed - down.getKey()));
        }
        System.out.printf("connections=%d closed_after_mark_millis=%s%n", connections.size(), closeDelays);
        assertThat(closeDelays).isNotEmpty().allMatch(delay -> delay <= CLOSE_DEADLINE_MILLIS);
    }
}
