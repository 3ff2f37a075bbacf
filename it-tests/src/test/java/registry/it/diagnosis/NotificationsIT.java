package registry.it.diagnosis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.Prerequisites;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Runs the examples of the notifications guide on two servers with ACLs. Only their URLs and tokens are replaced. The
 * receivers are a real ntfy server and a stand-in for a Slack webhook.
 */
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("curl")
final class NotificationsIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String ROOT = "root";
    private static final String SLACK_URL = "https://hooks.slack.com/services/T000/B000/SECRET";
    private static final Pattern BLOCK =
            Pattern.compile("^ *```(?:hcl|sh example)\n(.*?)^ *```$", Pattern.DOTALL | Pattern.MULTILINE);

    /** The messages that the webhook has accepted, each prefixed with the path of its request. */
    private final List<String> webhookMessages = new CopyOnWriteArrayList<>();

    private final List<Process> processes = new ArrayList<>();

    @TempDir
    private Path directory;

    private HttpServer webhook;
    private String ntfyUrl;

    @BeforeEach
    void startReceivers() throws IOException {
        webhook = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        webhook.createContext("/", this::receive);
        webhook.start();
        Launcher.Result ntfy = Launcher.run(List.of("sh", "../dev/install/ntfy.sh"), Map.of(), "");
        Prerequisites.require(ntfy.exit() == 0, "ntfy binary is not available: " + ntfy.err());
        String address = "127.0.0.1:" + Ports.free();
        ntfyUrl = "http://" + address;
        start(
                "ntfy",
                ntfy.out().strip(),
                "serve",
                "--listen-http=" + address,
                "--visitor-request-limit-exempt-hosts=127.0.0.1");
    }

    @AfterEach
    void stop() throws InterruptedException {
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
        webhook.stop(0);
    }

    @Test
    void examplesReportOutageRecoveryAndLostQuorum() throws Exception {
        AgentPorts ports = AgentPorts.free();
        Path configDir = Files.createDirectory(directory.resolve("config"));
        try (AgentProcess first = server("server1").ports(ports).prepare();
                AgentProcess second = server("server2")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .with("retry_interval", "1s")
                        .arguments("-config-dir", configDir.toString())
                        .prepare()) {
            first.spawn();
            second.restart();
            first.awaitReady();
            second.put(
                    "/v1/agent/service/register",
                    "{\"Name\": \"web\", \"Check\": {\"TTL\": \"1h\", \"Status\": \"passing\"}}");
            await().until(() -> second.cli("why", "web", "-token=" + ROOT).exit() == 0);
            assertHealthIsUnknownWithoutToken(second, "status");
            assertHealthIsUnknownWithoutToken(second, "why", "web");
            String token = createToken(second);
            for (String receiver : List.of("hooks.slack.com", "ntfy.sh")) {
                Files.writeString(
                        configDir.resolve(receiver + ".hcl"),
                        example(receiver)
                                .replace(SLACK_URL, webhookUrl("/slack"))
                                .replace("https://ntfy.sh", ntfyUrl)
                                .replace("SECRET_ID", token));
            }
            second.put("/v1/agent/reload", "");
            start(
                    "watch",
                    Launcher.registry().toString(),
                    "watch",
                    "-type=health",
                    "-http-addr=" + second.http(),
                    "-token=" + token,
                    "curl -fsS -H Content-Type:application/json -d @- " + webhookUrl("/cli"));
            awaitMessage("Cluster is healthy");

            second.put("/v1/agent/check/fail/service:web", "");
            awaitMessage("[DOWN] web is down (dc1)");
            second.put("/v1/agent/check/pass/service:web", "");
            awaitMessage("[RESOLVED] web is down");
            runStandbyScript(second, token);
            assertThat(messagesAt("/standby")).isEmpty();

            first.kill();
            awaitMessage("no leader");
            await().until(() ->
                    second.cli("members", "-status=failed", "-token=" + token).exit() == 0);
            runStandbyScript(second, token);
            assertThat(messagesAt("/standby")).containsExactly("test");
            assertThat(messagesAt("/slack")).doesNotHaveDuplicates();
        }
    }

    private static AgentProcess.Builder server(String name) {
        return AgentProcess.agent()
                .with("node_name", name)
                .with("bootstrap_expect", 2)
                .admitOtherHosts()
                .with(
                        "acl",
                        Map.of(
                                "enabled",
                                true,
                                "default_policy",
                                "deny",
                                "tokens",
                                Map.of("initial_management", ROOT, "agent", ROOT)))
                .token(ROOT);
    }

    /** Returns the first code block of the guide that contains the given text. */
    private static String example(String text) throws IOException {
        return BLOCK.matcher(Files.readString(Path.of("../docs/guides/notifications.md")))
                .results()
                .map(block -> block.group(1))
                .filter(block -> block.contains(text))
                .findFirst()
                .orElseThrow();
    }

    private static String createToken(AgentProcess agent) throws Exception {
        String command = example("acl token create").strip().replaceFirst("^registry ", "");
        Launcher.Result result = agent.cli((command + " -token=" + ROOT).split(" "));
        assertThat(result.exit()).as(result.err()).isZero();
        return result.out().strip();
    }

    private void runStandbyScript(AgentProcess agent, String token) throws IOException {
        String script = example("registry members")
                .replace(SLACK_URL, webhookUrl("/standby"))
                .replace("SECRET_ID", token);
        Launcher.Result result = Launcher.run(
                List.of("sh", "-c", script),
                Map.of(
                        "PATH",
                        Launcher.registry().getParent() + ":" + System.getenv("PATH"),
                        "CONSUL_HTTP_ADDR",
                        agent.http()),
                "{\"text\": \"test\"}");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    private void start(String name, String... command) throws IOException {
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve(name + ".log").toFile());
        Launcher.removeConsulVariables(builder);
        processes.add(builder.start());
    }

    /** Accepts a message under the same conditions as Slack: JSON with a nonempty text field. */
    private void receive(HttpExchange exchange) throws IOException {
        try (exchange) {
            String text = JSON.readTree(exchange.getRequestBody()).path("text").asString();
            boolean isValid = exchange.getRequestMethod().equals("POST")
                    && "application/json".equals(exchange.getRequestHeaders().getFirst("Content-Type"))
                    && !text.isEmpty();
            if (isValid) {
                webhookMessages.add(exchange.getRequestURI() + text);
            }
            exchange.sendResponseHeaders(isValid ? 200 : 400, -1);
        }
    }

    private String webhookUrl(String path) {
        return "http://127.0.0.1:" + webhook.getAddress().getPort() + path;
    }

    private List<String> messagesAt(String path) {
        return webhookMessages.stream()
                .filter(message -> message.startsWith(path))
                .map(message -> message.substring(path.length()))
                .toList();
    }

    private List<String> ntfyMessages() throws Exception {
        try (var ntfy = new RegistryClient(URI.create(ntfyUrl), null)) {
            String lines = ntfy.get("/SECRET-TOPIC/json?poll=1", WAIT_TIMEOUT).text();
            return JSON.readerFor(JsonNode.class).<JsonNode>readValues(lines).readAll().stream()
                    .map(event -> event.path("message").asString())
                    .toList();
        }
    }

    private void awaitMessage(String text) {
        await().untilAsserted(() -> {
            assertThat(messagesAt("/slack")).anyMatch(each -> each.contains(text));
            assertThat(messagesAt("/cli")).anyMatch(each -> each.contains(text));
            // The template must extract the text, instead of publishing the whole JSON.
            assertThat(ntfyMessages()).anyMatch(each -> each.contains(text)).noneMatch(each -> each.startsWith("{"));
        });
    }

    private static void assertHealthIsUnknownWithoutToken(AgentProcess agent, String... command) {
        Launcher.Result result = agent.cli(command);
        assertThat(result.exit()).isEqualTo(3);
        assertThat(result.out()).contains("is unknown");
        assertThat(result.err()).contains("No token was sent");
    }
}
