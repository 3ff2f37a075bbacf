package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import io.swagger.v3.parser.OpenAPIV3Parser;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.harness.AgentDirectory;
import registry.common.harness.DropList;
import registry.common.os.TextFiles;
import registry.common.tls.ClientTls;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.dataformat.yaml.YAMLMapper;

/**
 * Tests the protocol, the security and the cleanup of {@code registry test-cluster}. The tests of the module
 * {@code test-kit} cover the effects of its commands.
 */
final class ClusterCommandIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Path SPEC = Path.of("../api-spec/src/main/resources/openapi/test-cluster.yaml");

    /** An address of this host that a listener on 127.0.0.1 does not serve. */
    private static final String OTHER_ADDRESS = "127.0.0.2";

    @TempDir
    private static Path directory;

    /** A single server that is started as in a container with published ports. */
    @AutoClose
    private static Cluster shared;

    private static int sharedPort;

    /**
     * A running {@code registry test-cluster} process.
     *
     * @param temp the directory in which the process creates its files
     */
    private record Cluster(Process process, JsonNode startupLine, Path temp) implements AutoCloseable {
        /** Runs a shell script in which {@code "$@"} starts a single server. */
        static Cluster start(String script) throws IOException {
            Path temp = Files.createTempDirectory(directory, "it's \"odd\" ");
            var builder = new ProcessBuilder("sh", "-c", script, "sh");
            builder.command().add(Launcher.registry().toString());
            builder.command().addAll(List.of("test-cluster", "-servers=1", "-clients=0"));
            Launcher.removeConsulVariables(builder);
            builder.environment().put("TMPDIR", temp.toString());

            Process process = builder.redirectError(Redirect.INHERIT).start();
            return new Cluster(process, JSON.readTree(process.inputReader().readLine()), temp);
        }

        URI uri(String pointer) {
            return URI.create(startupLine.at(pointer).asString());
        }

        Response send(String route, String body) throws Exception {
            return send(route, body, "Bearer " + startupLine.path("secret").asString());
        }

        Response send(String route, String body, String authorization) throws Exception {
            Map<String, String> headers = authorization.isEmpty() ? Map.of() : Map.of("Authorization", authorization);
            String[] words = route.split(" ");
            return RegistryClient.shortLived(uri("/control"), headers, ClientTls.DEFAULT)
                    .send(words[0], words[1], body.getBytes(UTF_8), WAIT_TIMEOUT);
        }

        ProcessHandle agent() {
            return process.descendants()
                    .filter(child -> child.info().commandLine().orElse("").contains("-node=s1"))
                    .findFirst()
                    .orElseThrow();
        }

        /**
         * Waits until the agent has exited and the files are deleted. The ports are not checked, because a concurrent
         * test may take them as soon as the cluster releases them.
         */
        void awaitCleanup(ProcessHandle agent) {
            await().untilAsserted(() -> {
                assertThat(temp).isEmptyDirectory();
                assertThat(agent.isAlive()).isFalse();
            });
        }

        @Override
        public void close() throws Exception {
            process.getOutputStream().close();
            assertThat(process.waitFor(WAIT_TIMEOUT)).isTrue();
            assertThat(temp).isEmptyDirectory();
        }
    }

    @BeforeAll
    static void start() throws IOException {
        // The allocator returns consecutive ports unless a block ends or a port is in use.
        List<Integer> ports;
        do {
            ports = Ports.free(5);
        } while (ports.getLast() != ports.getFirst() + 4);
        sharedPort = ports.getFirst();
        shared = Cluster.start("exec \"$@\" -listen=0.0.0.0 -port=" + sharedPort);
    }

    @Test
    void listensOnRequestedAddressAndPorts() throws IOException {
        assertThat(shared.uri("/control")).hasHost("127.0.0.1").hasPort(sharedPort);
        assertThat(shared.uri("/agents/s1/http")).hasHost("127.0.0.1").hasPort(sharedPort + 1);
        for (int offset = 0; offset < 3; offset++) {
            new Socket(OTHER_ADDRESS, sharedPort + offset).close();
        }
        assertThatThrownBy(() -> new Socket(OTHER_ADDRESS, sharedPort + 3), "gossip")
                .isInstanceOf(ConnectException.class);
    }

    @Test
    void everyDocumentedRouteExistsAndRequiresSecret() throws Exception {
        String text = Files.readString(SPEC);
        assertThat(new OpenAPIV3Parser().readContents(text).getMessages()).isEmpty();
        JsonNode spec = new YAMLMapper().readTree(text);
        var commands = new ArrayList<String>();
        for (var path : spec.path("paths").properties()) {
            boolean isCommand = path.getValue().has("post");
            String route = (isCommand ? "POST " : "GET ") + path.getKey().replace("{agent}", "s1");
            for (String wrong : List.of("", "Bearer ", "Bearer wrong")) {
                assertThat(shared.send(route, "", wrong).status()).as(route).isEqualTo(401);
            }
            if (isCommand) {
                commands.add(path.getKey().substring("/v1/".length()));
                String body =
                        path.getValue().at("/post/requestBody/$ref").asString().substring(1);
                JsonNode fields = spec.at(body + "/content/application~1json/schema/properties");
                assertThat(error(shared.send(route, "{\"x\": 1}"), 400))
                        .endsWith("expected "
                                + String.join(
                                        " or ",
                                        fields.propertyStream()
                                                .map(Map.Entry::getKey)
                                                .toList()));
            }
        }
        String unknownRoute = error(shared.send("POST /v1/x", ""), 404);
        assertThat(unknownRoute.replaceFirst(".* the commands ", "").split(", "))
                .containsExactlyInAnyOrderElementsOf(commands);
        assertMatches(spec, "StartupLine", shared.startupLine);
        assertMatches(
                spec,
                "Cluster",
                JSON.readTree(shared.send("GET /v1/cluster", "").body()));
        assertMatches(
                spec, "Cluster", JSON.readTree(shared.send("POST /v1/reset", "").body()));
    }

    private static void assertMatches(JsonNode spec, String schema, JsonNode value) {
        ObjectNode root = JSON.createObjectNode().put("$ref", "#/components/schemas/" + schema);
        root.set("components", spec.get("components"));
        var schemas = SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12);
        assertThat(schemas.getSchema(root.toString()).validate(value.toString(), InputFormat.JSON))
                .isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    kill            | {                            | 400 | not valid JSON
                    kill            | []                           | 400 | expected a JSON object
                    kill            | {}                           | 400 | agents is missing
                    kill            | {"agents": "s1"}             | 400 | agents is "s1": expected a list
                    kill            | {"agents": ["s1", "s9"]}     | 404 | "s9": expected one of [s1]
                    partition       | {"groups": ["s1"]}           | 400 | a group is "s1"
                    partition       | {"groups": [["s1"], ["s1"]]} | 400 | s1 is listed twice
                    heal            | {"timeout": "soon"}          | 400 | timeout is "soon"
                    expire-session  | {"id": "x"}                  | 404 | session "x" does not exist
                    fail            | {"agents": ["s1"]}           | 409 | s1 is running
                    transfer-leader | {}                           | 409 | no other server
                    """)
    void rejectsInvalidCommandWithoutEffect(String command, String body, int status, String error) throws Exception {
        assertThat(error(shared.send("POST /v1/" + command, body), status)).contains(error);
        assertThat(JSON.readTree(shared.send("GET /v1/cluster", "").body()).get("agents"))
                .isEqualTo(shared.startupLine.get("agents"));
    }

    private static String error(Response response, int status) throws IOException {
        assertThat(response.status()).as(response.text()).isEqualTo(status);
        return JSON.readTree(response.body()).path("error").asString();
    }

    /** Gives an ordinary agent everything that an agent of a test cluster gets, except its parent. */
    @Test
    void ordinaryAgentIgnoresDropListAndTestCommands(@TempDir Path agentDirectory) throws Exception {
        String variable = shared.process.pid() + ":" + agentDirectory;
        try (var peer = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                AgentProcess agent = AgentProcess.agent()
                        .environment(AgentDirectory.VARIABLE, variable)
                        .with("retry_join", List.of("127.0.0.1:" + peer.getLocalPort()))
                        .with("server", false)
                        .without("bootstrap_expect")
                        .prepare()) {
            new DropList(agentDirectory).set(peer.getLocalPort(), true);
            try (var commands = agent.spawn().outputWriter()) {
                commands.write("response PING \n");
            }
            peer.setSoTimeout(WAIT_MILLIS);
            peer.accept().close();
            peer.close();
            await().ignoreExceptions().until(() -> agent.log().contains("Consul agent running!"));

            assertThat(threadNames(shared.agent().pid())).contains("test-commands");
            assertThat(threadNames(agent.pid())).doesNotContain("test-commands");
            assertThat(agentDirectory.resolve("response")).doesNotExist();
        }
    }

    private static List<String> threadNames(long pid) throws IOException {
        try (Stream<Path> threads = Files.list(Path.of("/proc/" + pid + "/task"))) {
            return threads.flatMap(thread -> TextFiles.lines(thread.resolve("comm")).stream())
                    .toList();
        }
    }

    /**
     * Verifies that {@code registry test-cluster} cleans up after SIGKILL in two cases. In the first case, the parent
     * process is killed while the command's standard input stays open. In the second case, the {@code test-cluster}
     * process itself is killed.
     */
    @Test
    void listensOnLoopbackAndCleansUpAfterSigkill() throws Exception {
        Cluster orphan = Cluster.start("sleep 300 | \"$@\"; true");
        List<ProcessHandle> children = orphan.process.children().toList();
        try (Cluster killed = Cluster.start("exec \"$@\"")) {
            for (Cluster cluster : List.of(orphan, killed)) {
                for (String listener : List.of("/control", "/agents/s1/http")) {
                    assertThatThrownBy(() -> new Socket(
                                    OTHER_ADDRESS, cluster.uri(listener).getPort()))
                            .isInstanceOf(ConnectException.class);
                }
                ProcessHandle agent = cluster.agent();
                assertThat(cluster.send("POST /v1/freeze", "{\"agents\": [\"s1\"]}")
                                .isOk())
                        .isTrue();
                cluster.process.toHandle().destroyForcibly();
                cluster.awaitCleanup(agent);
            }
        } finally {
            children.forEach(ProcessHandle::destroy);
        }
    }

    @Test
    @RequiresPrograms("python3")
    void documentedPythonExamplePasses() throws Exception {
        Matcher example = Pattern.compile("(?ms)^```python\n(.*?)^```$")
                .matcher(Files.readString(Path.of("../docs/guides/testing.md")));
        assertThat(example.find()).isTrue();
        String invalidRequest = """
                        with self.assertRaisesRegex(AssertionError, "unknown-agent"):
                            self.control("isolate", agents=["unknown-agent"])
                """;
        Files.writeString(directory.resolve("test_example.py"), example.group(1) + invalidRequest);
        Launcher.Result result = Launcher.run(
                List.of("sh", "-c", "cd " + directory + " && python3 -m unittest test_example"),
                Map.of("PATH", Launcher.home() + "/bin:" + System.getenv("PATH")),
                "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
