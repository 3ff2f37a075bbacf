package registry.it.storage;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.os.DurableFiles;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/**
 * Tests saving and restoring snapshots. A restore must be atomic, and must also work in a cluster other than the one
 * that saved the snapshot.
 */
final class SnapshotIT {
    private static final int KEYS = 40;
    private static final int VALUE_BYTES = 60_000;

    @TempDir
    private Path dir;

    private static byte[] save(AgentProcess agent) throws IOException {
        var out = new ByteArrayOutputStream();
        assertThat(agent.client().download("/v1/snapshot", out).status()).isEqualTo(200);
        return out.toByteArray();
    }

    /** Writes incompressible data generated from {@code seed}, so that a restore needs many chunks. */
    private static void fill(AgentProcess agent, long seed) throws Exception {
        var random = new Random(seed);
        var value = new byte[VALUE_BYTES];
        for (int i = 0; i < KEYS; i++) {
            random.nextBytes(value);
            agent.put("/v1/kv/many/" + i, value);
        }
        agent.put("/v1/kv/which", Long.toString(seed));
    }

    /** Asserts that all keys were written by the same call to {@link #fill}, and returns the seed of that call. */
    private static long verifiedSeed(AgentProcess agent) throws Exception {
        long seed = Long.parseLong(agent.get("/v1/kv/which?raw").text());
        var random = new Random(seed);
        var value = new byte[VALUE_BYTES];
        for (int i = 0; i < KEYS; i++) {
            random.nextBytes(value);
            assertThat(agent.get("/v1/kv/many/" + i + "?raw").body())
                    .as("key %d of data set %d", i, seed)
                    .isEqualTo(value);
        }
        return seed;
    }

    @Test
    void commandsReadSnapshotFromPipeAndDeleteTheirCopy() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            fill(agent, 1);
            byte[] snapshot = save(agent);
            agent.put("/v1/kv/which", "2");
            for (String command : List.of("inspect", "decode", "restore")) {
                Process process = pipe(agent, command, snapshot);
                process.getOutputStream().close();
                assertThat(process.getErrorStream()).as(command).hasContent("");
                assertThat(process.waitFor()).isZero();
            }
            assertThat(verifiedSeed(agent)).isOne();

            byte[] half = Arrays.copyOf(snapshot, snapshot.length / 2);
            Process truncated = pipe(agent, "restore", half);
            truncated.getOutputStream().close();
            assertThat(truncated.waitFor()).isOne();

            Process interrupted = pipe(agent, "restore", half);
            try (var files = Files.list(dir)) {
                assertThat(files)
                        .singleElement()
                        .satisfies(copy -> assertThat(Files.getPosixFilePermissions(copy))
                                .isEqualTo(PosixFilePermissions.fromString("rw-------")));
            }
            // SIGTERM has the same effect as SIGINT, which the processes of a background build ignore.
            interrupted.toHandle().destroy();
            assertThat(interrupted.waitFor()).isNotZero();
            assertThat(dir).isEmptyDirectory();
        }
    }

    /** Starts a snapshot command, and writes to its standard input without closing it. */
    private Process pipe(AgentProcess agent, String command, byte[] input) throws IOException {
        var builder = new ProcessBuilder(Launcher.registry().toString(), "snapshot", command, "/dev/stdin")
                .redirectOutput(ProcessBuilder.Redirect.DISCARD);
        Launcher.removeConsulVariables(builder);
        builder.environment().put("CONSUL_HTTP_ADDR", agent.http());
        builder.environment().put("REGISTRY_JAVA_OPTS", "-Djava.io.tmpdir=" + dir);
        Process process = builder.start();
        process.getOutputStream().write(input);
        return process;
    }

    @Test
    void restoreWakesBlockingQueriesWithHigherIndex() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            agent.put("/v1/kv/a", "saved");
            Path file = Files.write(dir.resolve("a.snap"), save(agent));
            agent.put("/v1/kv/a", "later");
            long index = agent.get("/v1/kv/a").index().orElseThrow();
            CompletableFuture<Response> waiting = getAsync(agent, "/v1/kv/a?wait=10m&index=" + index);
            CompletableFuture<Response> listing = getAsync(agent, "/v1/catalog/nodes?wait=10m&index=" + index);
            assertThat(agent.client().upload("/v1/snapshot", file).status()).isEqualTo(200);
            assertThat(waiting.get(WAKEUP_SECONDS, TimeUnit.SECONDS).index().orElseThrow())
                    .isGreaterThan(index);
            assertThat(listing.get(WAKEUP_SECONDS, TimeUnit.SECONDS).index().orElseThrow())
                    .isGreaterThan(index);
            assertThat(agent.get("/v1/kv/a?raw").text()).isEqualTo("saved");
        }
    }

    /**
     * Verifies that a client agent resyncs its local state after a restore has reverted its catalog entries. In the
     * snapshot, the service {@code web} is passing. Before the restore, the test restarts the agent with an empty data
     * directory. This discards the saved status of the service's TTL check, which resets the check to critical. The
     * test then registers a second service. Both changes must be in the catalog after the restore.
     */
    @Test
    void agentStateOverridesRestoredCatalog() throws Exception {
        AgentPorts ports = AgentPorts.free();
        Path data = dir.resolve("c");
        try (AgentProcess server = AgentProcess.agent().ports(ports).start();
                AgentProcess client = AgentProcess.agent()
                        .without("bootstrap_expect")
                        .with("server", false)
                        .with("node_name", "c")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .with("service", Map.of("name", "web", "check", Map.of("ttl", "1h")))
                        .dataDir(data)
                        .start()) {
            client.send("PUT", "/v1/agent/check/pass/service:web", "");
            Path saved = Files.write(dir.resolve("a.snap"), save(server));
            client.signal("INT");
            client.awaitExit(WAIT_TIMEOUT);
            DurableFiles.deleteTree(data);
            client.restart();
            byte[] another = "{\"Name\": \"new\"}".getBytes(UTF_8);
            client.client().put("/v1/agent/service/register", another, WAIT_TIMEOUT);
            assertThat(server.client().upload("/v1/snapshot", saved).status()).isEqualTo(200);
            awaitWakeUp().untilAsserted(() -> {
                assertThat(passingInstances(server, "web")).isEqualTo("[]");
                assertThat(passingInstances(server, "new")).contains("\"Node\":\"c\"");
            });
        }
    }

    private static String passingInstances(AgentProcess agent, String service) throws Exception {
        String path = "/v1/health/service/" + service + "?passing";
        return agent.get(path).text().strip();
    }

    /**
     * Verifies that other users of the host cannot read secrets from the data directory or from a saved snapshot. The
     * test makes the data directory world-readable, as a package installation might. It also creates symlinks at the
     * snapshot's output paths, as an attacker would to redirect the snapshot to another file.
     */
    @Test
    void otherUsersCannotReadSecrets() throws Exception {
        Path data = Files.createDirectories(dir.resolve("data"));
        for (Path open : List.of(data, Files.createDirectories(data.resolve("db")))) {
            Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxr-xr-x"));
        }
        Path file = dir.resolve("saved.snap");
        Path trap = Files.createFile(dir.resolve("trap"));
        for (String name : List.of("saved.snap", "saved.snap.unverified", "saved.snap.consul")) {
            Files.createSymbolicLink(dir.resolve(name), trap);
        }
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).start()) {
            agent.put("/v1/kv/password", "hunter2");
            for (String format : List.of("registry", "consul")) {
                assertThat(agent.cli("snapshot", "save", "-format=" + format, file.toString())
                                .exit())
                        .isZero();
                assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                        .isEqualTo("rw-------");
            }
            assertThat(trap).isEmptyFile();
            assertThat(worldReadableFiles(data))
                    .as("files readable by other users")
                    .allSatisfy(each ->
                            assertThat(Files.readString(each, ISO_8859_1)).doesNotContain("hunter2"));
            assertThat(worldReadableFiles(data.resolve("db"))).isEmpty();
        }
    }

    /** Returns the files below a directory that any user can reach and read. */
    private static List<Path> worldReadableFiles(Path directory) throws IOException {
        if (!Files.getPosixFilePermissions(directory).contains(OTHERS_EXECUTE)) {
            return List.of();
        }
        List<Path> open = new ArrayList<>();
        try (var entries = Files.newDirectoryStream(directory)) {
            for (Path entry : entries) {
                if (Files.isDirectory(entry)) {
                    open.addAll(worldReadableFiles(entry));
                } else if (Files.getPosixFilePermissions(entry).contains(OTHERS_READ)) {
                    open.add(entry);
                }
            }
        }
        return open;
    }

    private static CompletableFuture<Response> getAsync(AgentProcess agent, String path) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return agent.get(path);
            } catch (IOException e) {
                throw new java.io.UncheckedIOException(e);
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        });
    }

    @Test
    void restoresIntoDifferentClusterWithHigherIndexes() throws Exception {
        try (AgentProcess old = AgentProcess.agent().start();
                AgentProcess fresh =
                        AgentProcess.agent().with("node_name", "n2").start()) {
            fill(old, 1);
            long index = old.get("/v1/kv/which").index().orElseThrow();
            Path file = Files.write(dir.resolve("old.snap"), save(old));
            assertThat(fresh.client().upload("/v1/snapshot", file).status()).isEqualTo(200);
            assertThat(verifiedSeed(fresh)).isEqualTo(1);
            assertThat(fresh.get("/v1/kv/which").index().orElseThrow()).isGreaterThan(index);
            fresh.kill();
            fresh.restart();
            assertThat(verifiedSeed(fresh)).isEqualTo(1);
        }
    }

    @Test
    void restoreIsAtomicWhenServerIsKilled() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        int restored = 0;
        try (AgentProcess agent = AgentProcess.agent().start()) {
            fill(agent, 1);
            Path file = Files.write(dir.resolve("one.snap"), save(agent));
            for (int round = 2; round < 4; round++) {
                fill(agent, round);
                Thread restore = Thread.ofVirtual().start(() -> restoreUntilKilled(agent.client(), file));
                restore.join(Duration.ofMillis(random.nextInt(250)));
                agent.kill();
                restore.join();
                agent.restart();
                long storedSeed = verifiedSeed(agent);
                assertThat(storedSeed).as("seed %d", seed).isIn(1L, (long) round);
                restored += storedSeed == 1 ? 1 : 0;
            }
            // Leftovers of the interrupted restores must not prevent another restore.
            assertThat(agent.client().upload("/v1/snapshot", file).status()).isEqualTo(200);
            assertThat(agent.dataDir()).isDirectoryNotContaining("glob:**restore-*.snap");
            assertThat(verifiedSeed(agent)).isEqualTo(1);
        }
        System.out.printf("kill -9 during restore: 2 kills, %d restored, seed %d%n", restored, seed);
    }

    private static void restoreUntilKilled(RegistryClient client, Path file) {
        try {
            client.upload("/v1/snapshot", file);
        } catch (IOException e) {
            // The agent was killed.
        }
    }
}
