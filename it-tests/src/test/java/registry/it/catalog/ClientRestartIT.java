package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.ObjectMapper;

/** Tests the procedures for restarting a client agent in {@code docs/guides/maintenance.md}. */
@ExtendWith(NodeLogs.class)
final class ClientRestartIT {
    private static final Duration MAX_TOLERATED_DOWNTIME = Duration.ofSeconds(5);

    @Test
    void documentedRestartsKeepServicesAndLocks(@TempDir Path installation) throws Exception {
        Path javaHome = Path.of(System.getProperty("java.home"));
        Files.createSymbolicLink(installation.resolve("lib"), Launcher.home().resolve("lib"));
        Path runtime = installation.resolve("runtime");
        Path java = Files.createDirectories(runtime.resolve("bin")).resolve("java");
        Files.createSymbolicLink(runtime.resolve("lib"), javaHome.resolve("lib"));
        Files.createSymbolicLink(runtime.resolve("release"), javaHome.resolve("release"));
        install(java);
        try (Cluster cluster = Cluster.of(1)
                .clients(1)
                .with("leave_on_terminate", false)
                .environment("REGISTRY_JAVA", java.toString())
                .start()) {
            Node server = cluster.node("s1");
            Node client = cluster.node("c1");
            client.put("/v1/agent/service/register", "{\"Name\": \"web\"}");

            repeatUntilInTime(() -> survivesRestart(client, "TERM", server));
            client.agent().reconfigure("leave_on_terminate", true);
            repeatUntilInTime(() -> survivesRestart(client, "KILL", server));
            repeatUntilInTime(() -> {
                // A package upgrade replaces the Java runtime and then sends SIGTERM.
                install(java);
                return survivesRestart(client, "TERM", server);
            });

            String session = acquireLock(client, server);
            // leave_on_terminate is now true (the default for clients), so SIGTERM makes the agent leave.
            client.agent().signal("TERM");
            await().untilAsserted(() -> assertThat(state(server)).doesNotContain("\"Service\":\"web\"", session));
        }
    }

    /** Writes a new copy of the Java executable to {@code java}. */
    private static void install(Path java) throws IOException {
        Files.deleteIfExists(java);
        Path original = Path.of(System.getProperty("java.home"), "bin/java");
        Files.copy(original, java, StandardCopyOption.COPY_ATTRIBUTES);
    }

    /** Repeats an attempt, which must therefore include any setup that a restart undoes. */
    private static void repeatUntilInTime(Callable<Boolean> attempt) {
        await().pollInSameThread().until(attempt);
    }

    /** Returns false if the state changed because a busy host prolonged the restart. */
    private static boolean survivesRestart(Node client, String signal, Node server) throws Exception {
        acquireLock(client, server);
        String expected = state(server);
        long stopped = System.nanoTime();
        client.agent().signal(signal);
        client.agent().awaitExit(WAIT_TIMEOUT);
        assertThat(client.agent().log()).doesNotContain("graceful=true");
        client.restart();
        boolean inTime = System.nanoTime() - stopped < MAX_TOLERATED_DOWNTIME.toNanos();
        String actual = state(server);
        if (inTime) {
            assertThat(actual).as("after SIG" + signal).isEqualTo(expected);
        }
        return actual.equals(expected);
    }

    /** Waits until the service is passing, locks the key with a new session and returns its ID. */
    private static String acquireLock(Node client, Node server) throws Exception {
        await().until(() -> state(server).contains("serfHealth"));
        String created = client.put("/v1/session/create", "{\"LockDelay\": \"1ms\"}");
        String session = new ObjectMapper().readTree(created).get("ID").asString();
        client.send("DELETE", "/v1/kv/lock", "");
        await().until(() -> client.put("/v1/kv/lock?acquire=" + session, "").contains("true"));
        assertThat(state(server)).contains("\"Service\":\"web\"", session);
        return session;
    }

    /**
     * Returns the API responses for the passing instances of {@code web} and for the lock key. The responses include
     * modify indexes, so the result reveals even a change that was later reverted.
     */
    private static String state(Node server) throws Exception {
        return server.get("/v1/health/service/web?passing").text()
                + server.get("/v1/kv/lock").text();
    }
}
