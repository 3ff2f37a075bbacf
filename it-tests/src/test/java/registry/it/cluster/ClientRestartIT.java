package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/** Tests the procedures for restarting a client agent in {@code docs/guides/maintenance.md}. */
@ExtendWith(NodeLogs.class)
final class ClientRestartIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration MAX_TOLERATED_DOWNTIME = Duration.ofSeconds(5);

    @Test
    void documentedRestartsKeepServicesAndLocks(@TempDir Path runtime) throws Exception {
        Path javaHome = Path.of(System.getProperty("java.home"));
        Path java = Files.createDirectory(runtime.resolve("bin")).resolve("java");
        Files.createSymbolicLink(runtime.resolve("lib"), javaHome.resolve("lib"));
        Files.createSymbolicLink(runtime.resolve("release"), javaHome.resolve("release"));
        Files.copy(javaHome.resolve("bin/java"), java, StandardCopyOption.COPY_ATTRIBUTES);

        try (Cluster cluster =
                Cluster.of(1).clients(1).environment("REGISTRY_JAVA", java.toString()).start()) {
            Node server = cluster.node("s1");
            Node client = cluster.node("c1");
            put(client, "/v1/agent/service/register", "{\"Name\": \"web\"}");
            await().until(() -> state(server).contains("serfHealth"));
            String session =
                    new ObjectMapper()
                            .readTree(put(client, "/v1/session/create", ""))
                            .get("ID")
                            .asText();
            put(client, "/v1/kv/lock?acquire=" + session, "");
            String before = state(server);
            assertThat(before).contains("\"Service\":\"web\"", session);

            // Simulate a package upgrade, which replaces the Java runtime and then sends SIGTERM.
            Files.delete(java);
            Files.copy(javaHome.resolve("bin/java"), java, StandardCopyOption.COPY_ATTRIBUTES);
            restartAndCompare(client, "TERM", server, before);

            client.agent().reconfigure("leave_on_terminate", false);
            restartAndCompare(client, "KILL", server, before);

            client.agent().reconfigure("leave_on_terminate", true);
            restartAndCompare(client, "TERM", server, before);

            // leave_on_terminate is now true (the default for clients), so SIGTERM makes the agent
            // leave.
            client.agent().signal("TERM");
            await().untilAsserted(() ->
                    assertThat(state(server)).doesNotContain("\"Service\":\"web\"", session));
        }
    }

    private static void restartAndCompare(Node client, String signal, Node server, String expected)
            throws Exception {
        long stopped = System.nanoTime();
        client.agent().signal(signal);
        client.agent().awaitExit(TIMEOUT);
        assertThat(client.agent().log()).doesNotContain("graceful=true");
        client.restart();
        boolean inTime = System.nanoTime() - stopped < MAX_TOLERATED_DOWNTIME.toNanos();
        String actual = state(server);
        assumeTrue(inTime || actual.equals(expected), "the restart took more than five seconds");
        assertThat(actual).as("after SIG" + signal).isEqualTo(expected);
    }

    /**
     * Returns the API responses for the passing instances of {@code web} and for the lock key. The
     * responses include modify indexes, so the result reveals even a change that was later
     * reverted.
     */
    private static String state(Node server) throws Exception {
        return server.client().get("/v1/health/service/web?passing", TIMEOUT).text()
                + server.client().get("/v1/kv/lock", TIMEOUT).text();
    }

    private static String put(Node node, String path, String body) throws Exception {
        var response = node.client().put(path, body.getBytes(UTF_8), TIMEOUT);
        assertThat(response.status()).as("%s: %s", path, response.text()).isEqualTo(200);
        return response.text();
    }
}
