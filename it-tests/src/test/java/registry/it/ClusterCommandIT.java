package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;

/**
 * Tests that {@code registry test-cluster} reports its agents' addresses, restarts killed agents,
 * resets the cluster's state, and cleans up on exit.
 */
final class ClusterCommandIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final ObjectMapper JSON = new ObjectMapper();

    @TempDir private Path directory;

    /**
     * A running {@code registry test-cluster} process and the description that it printed at
     * startup.
     */
    private record Cluster(Process process, JsonNode description) implements AutoCloseable {
        static Cluster start(List<String> command) throws IOException {
            var builder = new ProcessBuilder(command).redirectError(Redirect.INHERIT);
            Launcher.removeConsulVariables(builder);
            builder.environment()
                    .put("REGISTRY_JAVA_OPTS", System.getProperty("registry.javaOptions", ""));
            Process process = builder.start();
            return new Cluster(process, readResponse(process));
        }

        static Cluster of(String... options) throws IOException {
            var command = new ArrayList<>(List.of(Launcher.registry().toString(), "test-cluster"));
            command.addAll(List.of(options));
            return start(command);
        }

        private static JsonNode readResponse(Process process) throws IOException {
            return JSON.readTree(process.inputReader().readLine());
        }

        JsonNode send(String command) throws IOException {
            process.getOutputStream().write((command + "\n").getBytes(UTF_8));
            process.getOutputStream().flush();
            return readResponse(process);
        }

        RegistryClient client(String agent) {
            return new RegistryClient(
                    URI.create(description.at("/agents/" + agent + "/http").asText()),
                    description.path("token").asText());
        }

        long pid(String agent) {
            return description.at("/agents/" + agent + "/pid").asLong();
        }

        /** Returns the cluster's data directory, which is read from an agent's environment. */
        Path directory() throws IOException {
            String environment = Files.readString(Path.of("/proc/" + pid("s1") + "/environ"));
            Matcher directory =
                    Pattern.compile("REGISTRY_TEST_CLUSTER=([^\0]+)").matcher(environment);
            assertThat(directory.find()).isTrue();
            return Path.of(directory.group(1));
        }

        /**
         * Waits until the agents have exited and the directory is deleted. The ports are not
         * checked, because a concurrent test may take them as soon as the cluster releases them.
         */
        void awaitCleanup(Path directory) {
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> {
                        assertThat(directory).doesNotExist();
                        for (JsonNode agent : description.path("agents")) {
                            assertThat(ProcessHandle.of(agent.path("pid").asLong())).isEmpty();
                        }
                    });
        }

        @Override
        public void close() throws IOException {
            process.getOutputStream().close();
        }
    }

    private static void signal(String signal, long pid) {
        Launcher.run(List.of("kill", "-" + signal, Long.toString(pid)), Map.of(), "");
    }

    private static String put(RegistryClient client, String path, String body) throws Exception {
        var response = client.put("/v1/" + path, body.getBytes(UTF_8), TIMEOUT);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        return response.text();
    }

    @Test
    void resetRestoresInitialState() throws Exception {
        try (Cluster cluster = Cluster.of()) {
            RegistryClient client = cluster.client("c1");
            assertThat(client.get("/v1/agent/members", TIMEOUT).text())
                    .contains("\"s1\"", "\"s2\"", "\"s3\"", "\"c1\"");
            String nodes = nodes(client);
            assertThat(nodes).contains("\"s1\"", "\"s2\"", "\"s3\"", "\"c1\"");
            long index = client.get("/v1/kv/?keys", TIMEOUT).index().orElseThrow();

            put(
                    client,
                    "agent/service/register",
                    "{\"Name\": \"a/b\", \"Check\": {\"TTL\": \"1m\"}}");
            put(client, "agent/check/register", "{\"Name\": \"own\", \"TTL\": \"1m\"}");
            put(client, "agent/maintenance?enable=true", "");
            put(
                    cluster.client("s2"),
                    "catalog/register",
                    "{\"Node\": \"other\", \"Address\": \"10.0.0.1\", \"Service\": {\"Service\": \"db\"}}");
            put(
                    client,
                    "catalog/register",
                    "{\"Node\": \"s3\", \"Address\": \"127.0.0.1\", \"SkipNodeUpdate\": true, \"Check\": {\"Name\": \"x\"}}");
            client.send(
                    "POST",
                    "/v1/query",
                    "{\"Name\": \"q\", \"Service\": {\"Service\": \"db\"}}".getBytes(UTF_8),
                    TIMEOUT);
            assertThat(lock(client)).isEqualTo("true");
            signal("STOP", cluster.pid("s1"));
            signal("KILL", cluster.pid("s2"));

            JsonNode description = cluster.send("reset");

            assertThat(description.at("/agents/s2/pid").asLong()).isNotEqualTo(cluster.pid("s2"));
            assertThat(description.at("/agents/s2/http"))
                    .isEqualTo(cluster.description.at("/agents/s2/http"));
            assertThat(nodes(client)).isEqualTo(nodes);
            assertThat(client.get("/v1/agent/checks", TIMEOUT).text()).isEqualTo("{}");
            assertThat(client.get("/v1/query", TIMEOUT).text()).isEqualTo("[]");
            assertThat(client.get("/v1/session/list", TIMEOUT).text()).isEqualTo("[]");
            var keys = client.get("/v1/kv/?keys", TIMEOUT);
            assertThat(keys.text()).isEqualTo("[]");
            assertThat(keys.index().orElseThrow()).isGreaterThan(index);
            assertThat(lock(client)).as("no lock-delay").isEqualTo("true");

            assertThat(cluster.send("start c1").path("error").asText()).contains("still running");
            assertThat(cluster.send("stop c1").path("error").asText())
                    .contains("expected \"reset\"");
            signal("KILL", cluster.pid("c1"));
            // The start command waits only one second for a killed agent to exit.
            await().atMost(TIMEOUT).until(() -> ProcessHandle.of(cluster.pid("c1")).isEmpty());
            assertThat(cluster.send("start c1").has("error")).isFalse();
            assertThat(client.get("/v1/kv/lock", TIMEOUT).status()).isEqualTo(200);

            Path data = cluster.directory();
            assertThat(Files.readString(data.resolve("s1.log")))
                    .as("log line that Testcontainers waits for")
                    .contains("agent: Consul agent running!");
            cluster.close();
            assertThat(cluster.process.waitFor(20, SECONDS)).isTrue();
            assertThat(data).doesNotExist();
        }
    }

    private static String lock(RegistryClient client) throws Exception {
        String session = JSON.readTree(put(client, "session/create", "{}")).path("ID").asText();
        return put(client, "kv/lock?acquire=" + session, "").strip();
    }

    /** Returns the node names and the service and check IDs in the catalog. */
    private static String nodes(RegistryClient client) throws Exception {
        var names = new ArrayList<String>();
        for (JsonNode node : JSON.readTree(client.get("/v1/internal/ui/nodes", TIMEOUT).body())) {
            names.add(node.path("Node") + "" + node.findValues("ID") + node.findValues("CheckID"));
        }
        return String.join(" ", names);
    }

    /**
     * Verifies that {@code registry test-cluster} cleans up after SIGKILL in two cases. In the
     * first case, the parent process is killed while the command's standard input stays open. In
     * the second case, the {@code test-cluster} process itself is killed.
     */
    @Test
    void cleansUpAfterSigkill() throws Exception {
        String command = Launcher.registry() + " test-cluster -servers=1 -clients=0";
        Cluster orphan = Cluster.start(List.of("sh", "-c", "sleep 60 | " + command + "; true"));
        try (Cluster killed = Cluster.of("-servers=1", "-clients=0")) {
            Path first = orphan.directory();
            Path second = killed.directory();
            List<ProcessHandle> children = orphan.process.children().toList();
            signal("STOP", orphan.pid("s1"));
            signal("STOP", killed.pid("s1"));
            orphan.process.destroyForcibly();
            killed.process.destroyForcibly();
            orphan.awaitCleanup(first);
            killed.awaitCleanup(second);
            children.forEach(ProcessHandle::destroy);
        }
    }

    @Test
    void providesTokenWhenAclsAreEnabled() throws Exception {
        Path config = directory.resolve("acl.hcl");
        Files.writeString(config, "acl { enabled = true default_policy = \"deny\" }");
        try (Cluster cluster = Cluster.of("-servers=1", "-config=" + config)) {
            RegistryClient client = cluster.client("c1");
            put(client, "kv/a", "");
            put(client, "agent/service/register", "{\"Name\": \"web\"}");
            assertThat(cluster.send("reset").has("error")).isFalse();
            assertThat(client.get("/v1/kv/a", TIMEOUT).status()).isEqualTo(404);
            var anonymous = new RegistryClient(client.agent(), null);
            assertThat(anonymous.put("/v1/kv/a", new byte[0], TIMEOUT).status()).isEqualTo(403);
        }
    }

    @Test
    void documentedPythonExamplePasses() throws Exception {
        Matcher example =
                Pattern.compile("(?ms)^```python\n(.*?)^```$")
                        .matcher(Files.readString(Path.of("../docs/guides/testing.md")));
        assertThat(example.find()).isTrue();
        Files.writeString(directory.resolve("test_orders.py"), example.group(1));
        Launcher.Result result =
                Launcher.run(
                        List.of(
                                "sh",
                                "-c",
                                "cd " + directory + " && python3 -m unittest test_orders"),
                        Map.of("PATH", Launcher.home() + "/bin:" + System.getenv("PATH")),
                        "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
