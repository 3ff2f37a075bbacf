package registry.it.storage;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.api.HealthCheck;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;
import tools.jackson.databind.ObjectMapper;

/**
 * Tests that a node with a damaged database recovers all of its state from the rest of the cluster. Also tests the
 * manual recovery of a single server.
 */
@ExtendWith(NodeLogs.class)
final class DamagedDatabaseIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String SERVICE = """
            {"Name": "kept", "Check": {"Args": ["true"], "Interval": "1h", "Status": "passing"}}\
            """;
    private static final String FAILING_SERVICE = """
            {"Name": "failed", "Check": {"CheckID": "beat", "TTL": "24h", "Status": "passing"}}\
            """;

    private enum Damage {
        LOG_CUT,
        CURRENT_GONE,
        LOG_BITS,
        MANIFEST_CUT,
        TABLE_GONE;

        void applyTo(Path dataDir) throws IOException {
            Path database = dataDir.resolve("db");
            switch (this) {
                case LOG_CUT -> truncate(newest(database, ".*\\.log"), 2, 3);
                case LOG_BITS -> {
                    Path log = newest(database, ".*\\.log");
                    byte[] bytes = Files.readAllBytes(log);
                    bytes[bytes.length / 2] ^= 16;
                    Files.write(log, bytes);
                }
                case MANIFEST_CUT -> truncate(newest(database, "MANIFEST-.*"), 1, 2);
                case CURRENT_GONE -> Files.delete(database.resolve("CURRENT"));
                case TABLE_GONE -> Files.delete(newest(database, ".*\\.sst"));
            }
        }

        private static void truncate(Path file, int numerator, int denominator) throws IOException {
            try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                channel.truncate(channel.size() * numerator / denominator);
            }
        }
    }

    private static Path newest(Path directory, String name) throws IOException {
        try (var files = Files.list(directory)) {
            return files.filter(file -> file.getFileName().toString().matches(name))
                    .filter(file -> file.toFile().length() > 0)
                    .max(Path::compareTo)
                    .orElseThrow();
        }
    }

    @Test
    void recoversServerAndClientStateFromCluster() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).with("enable_script_checks", true).start()) {
            damageAndAssertRecovery(cluster, cluster.awaitLeader(), Damage.LOG_CUT);
            damageAndAssertRecovery(cluster, cluster.clients().getFirst(), Damage.CURRENT_GONE);
            assertNoDataLossWhenAllServersAreDamaged(cluster);
        }
    }

    /**
     * Damages the databases of all servers, and verifies that the servers wait for a leader instead of replacing their
     * databases. Then undoes the damage on two servers, and verifies that all servers have the data again.
     */
    private static void assertNoDataLossWhenAllServersAreDamaged(Cluster cluster) throws Exception {
        List<Node> servers = cluster.servers();
        put(servers.getFirst(), "/v1/kv/before", "all were damaged");
        cluster.kill(servers);
        for (Node server : servers) {
            Files.move(currentFile(server), currentFile(server).resolveSibling("away"));
            int before = server.agent().log().length();
            server.spawn();
            await().until(() -> server.agent()
                    .log()
                    .substring(before)
                    .contains("waiting for a leader before replacing the damaged database"));
        }
        cluster.kill(servers);
        for (Node server : servers.subList(0, 2)) {
            Files.move(currentFile(server).resolveSibling("away"), currentFile(server));
        }
        for (Node server : servers) {
            server.spawn();
        }
        for (Node server : servers) {
            await().until(server.agent()::isReady);
            assertThat(text(server, "/v1/kv/before?raw")).isEqualTo("all were damaged");
        }
    }

    private static Path currentFile(Node server) {
        return server.agent().dataDir().resolve("db/CURRENT");
    }

    @Tag("soak")
    @Test
    void losesNoDataForAnyKindOfDamage() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).with("enable_script_checks", true).start()) {
            IntPredicate more = Soak.rounds();
            for (int round = 0; more.test(round); round++) {
                Damage damage = Damage.values()[round % Damage.values().length];
                damageAndAssertRecovery(cluster, cluster.servers().get(round % 3), damage);
            }
        }
    }

    private static void damageAndAssertRecovery(Cluster cluster, Node victim, Damage damage) throws Exception {
        Node witness = cluster.servers().stream()
                .filter(node -> node != victim)
                .findFirst()
                .orElseThrow();
        put(victim, "/v1/agent/service/register", SERVICE);
        put(victim, "/v1/agent/service/register", FAILING_SERVICE);
        put(victim, "/v1/agent/check/fail/beat", "");
        if (damage == Damage.TABLE_GONE) {
            for (int i = 0; i < 20; i++) {
                put(victim, "/v1/kv/large", "x".repeat(400_000));
            }
        }
        try (var load = new RegistrationLoad(victim.agent());
                var background = new BackgroundClient(witness)) {
            load.start();
            load.awaitMore(300);
            victim.kill();
            load.stop();
            damage.applyTo(victim.agent().dataDir());
            long startNanos = System.nanoTime();
            victim.spawn();
            await().until(victim.agent()::isReady);
            long readyMillis = (System.nanoTime() - startNanos) / 1_000_000;
            if (victim.isServer()) {
                await().until(() -> text(victim, "/v1/status/peers").split(",").length == 3);
            }
            System.out.printf(
                    "damaged database: %s on %s: ready after %d ms, %d writes through another server%n",
                    damage, victim, readyMillis, background.acknowledged.get());
            await().untilAsserted(() ->
                    assertThat(load.missing()).as("%s on %s", damage, victim).isEmpty());
            background.assertUnaffected();
            assertThat(JSON.readTree(text(victim, "/v1/agent/checks"))
                            .at("/beat/Status")
                            .asString())
                    .isEqualTo("critical");
            if (damage != Damage.MANIFEST_CUT) {
                // A truncated manifest may still be usable, so the agent does not always repair the
                // database in that case.
                await().untilAsserted(() -> assertThat(victim.agent().log()).contains("replaced damaged database"));
                assertThat(text(victim, "/v1/agent/checks")).contains("database was repaired");
            }
        }
    }

    /**
     * A client that continuously writes keys through an undamaged server. After each write, it also verifies that this
     * server still reports the damaged node's check as passing. If the recovery is so slow that the node fails, the
     * result is briefly reported as outdated instead.
     */
    private static final class BackgroundClient implements AutoCloseable {
        private final Node node;
        private final AtomicInteger acknowledged = new AtomicInteger();
        private final List<String> unexpectedResponses = new ArrayList<>();
        private final Thread thread;
        private volatile boolean closed;

        BackgroundClient(Node node) {
            this.node = node;
            this.thread = Thread.ofPlatform().name("others").start(this::run);
        }

        private void run() {
            while (!closed) {
                try {
                    int next = acknowledged.get() + 1;
                    byte[] value = Integer.toString(next).getBytes(UTF_8);
                    if (node.client()
                            .put("/v1/kv/others/" + next, value, REQUEST_TIMEOUT)
                            .isOk()) {
                        acknowledged.set(next);
                    }
                    var checks = node.client().get("/v1/health/checks/kept", REQUEST_TIMEOUT);
                    if (checks.isOk()
                            && !checks.text().contains("\"Status\":\"passing\"")
                            && !checks.text().contains(HealthCheck.OUTDATED_OUTPUT)) {
                        unexpectedResponses.add(checks.text());
                    }
                } catch (IOException noLeader) {
                    // Retry in the next iteration, because the cluster may be electing a leader.
                } catch (InterruptedException e) {
                    return;
                }
                LockSupport.parkNanos(10_000_000);
            }
        }

        void assertUnaffected() throws Exception {
            close();
            assertThat(unexpectedResponses)
                    .as("responses without the service's passing check")
                    .isEmpty();
            assertThat(JSON.readTree(text(node, "/v1/kv/others/?keys")))
                    .hasSizeGreaterThanOrEqualTo(acknowledged.get());
        }

        @Override
        public void close() throws InterruptedException {
            closed = true;
            thread.join();
        }
    }

    /**
     * Verifies that a single server with a damaged database logs recovery commands, and that following these commands
     * restores its data.
     */
    @Test
    void singleServerLogsWorkingRecoveryCommands(@TempDir Path dir) throws Exception {
        try (AgentProcess agent =
                AgentProcess.agent().dataDir(dir.resolve("data")).start()) {
            for (int i = 0; i < 10; i++) {
                agent.client().put("/v1/kv/key" + i, new byte[50_000], REQUEST_TIMEOUT);
            }
            agent.signal("TERM");
            agent.awaitExit(WAIT_TIMEOUT);
            Damage.CURRENT_GONE.applyTo(agent.dataDir());
            for (int start = 0; start < 2; start++) {
                agent.spawn();
                assertThat(agent.awaitExit(WAIT_TIMEOUT)).isEqualTo(1);
            }
            assertThat(agent.log()).contains("CURRENT\" is missing", "nothing was changed");
            Matcher commands = Pattern.compile("run \"(mv|registry) ([^\"]*)\"").matcher(agent.log());
            assertThat(commands.find()).as(agent.logTail()).isTrue();
            String[] move = commands.group(2).split(" ");
            Files.move(Path.of(move[0]), Path.of(move[1]));
            assertThat(commands.find()).as(agent.logTail()).isTrue();
            agent.restart();
            Launcher.Result restored = agent.cli(commands.group(2).split(" "));
            assertThat(restored.exit()).as(restored.all()).isZero();
            assertThat(agent.client().get("/v1/kv/key9?raw", REQUEST_TIMEOUT).body())
                    .hasSize(50_000);
        }
    }

    private static void put(Node node, String path, String body) throws Exception {
        await().ignoreExceptions()
                .until(() -> node.client()
                        .put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT)
                        .isOk());
    }

    private static String text(Node node, String path) throws IOException, InterruptedException {
        return node.client().get(path, REQUEST_TIMEOUT).text();
    }
}
