package registry.it.lifecycle;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import registry.common.client.RegistryClient;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.AgentApi;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.it.haproxy.HaproxyEnvironment;
import registry.testsupport.RequiresPrograms;

/**
 * Tests that the temporary and read-only commands in {@code harmless-commands.txt} leave a real site unchanged. The
 * site has a stopped server with its backups, a running server, a stopped Consul server, and an HAProxy whose
 * controller has stopped before the last registration.
 */
@RequiresPrograms("haproxy")
final class HarmlessCommandsIT {
    private static final Path TABLE = Path.of("src/test/resources/harmless-commands.txt");
    private static final String TEMPORARY = "temporary: ";
    private static final String TOKEN = "11111111-2222-4333-8444-555555555555";
    private static final Pattern COMMAND = Pattern.compile("(?m)^\\[([a-z][a-z -]*)](?! <subcommand>)");

    /** The queries that show the data of the running server, whose files change by themselves. */
    private static final List<String> QUERIES = List.of(
            "kv/?recurse",
            "catalog/nodes",
            "catalog/service/web",
            "agent/services",
            "session/list",
            "acl/tokens",
            "acl/policies",
            "acl/roles",
            "acl/auth-methods",
            "acl/binding-rules",
            "operator/keyring",
            "operator/autopilot/configuration");

    @TempDir
    private static Path site;

    @TempDir
    private static Path scratch;

    @AutoClose
    private static AgentProcess running;

    @AutoClose
    private static HaproxyEnvironment haproxy;

    @BeforeAll
    static void createSite() throws Exception {
        createStoppedServer();
        startRunningServer();
        haproxy = HaproxyEnvironment.start(
                Files.createDirectory(site.resolve("haproxy")),
                running,
                created -> created.writeConfig(
                        "", "services:\n  web: {bind: \"127.0.0.1:%d\"}\n".formatted(created.frontendPort())));
        haproxy.stopRegistryHaproxy();
        running.put("/v1/agent/service/register", "{\"Name\": \"web\", \"Port\": %d}".formatted(running.httpPort()));
        await().until(() -> !running.getJson("/v1/catalog/service/web").isEmpty());
        run("registry setup -server -acl=false -bind=127.0.0.1 -config-dir=$SITE/setup -data-dir=$SITE/setup-data");
        run("tar -xzf '%s' -C $SITE && mv $SITE/plain $SITE/consul"
                .formatted(Path.of("../registry-server/src/test/resources/consul/plain-data-dir.tar.gz")
                        .toAbsolutePath()));
    }

    private static void createStoppedServer() throws Exception {
        Path config = Files.writeString(site.resolve("server.hcl"), """
                server = true
                bind_addr = "127.0.0.1"
                data_dir = "%1$s/data"
                encrypt = "%2$s"
                acl { enable_token_persistence = true }
                snapshot_agent {
                  snapshot { interval = "1s", retain = 1 }
                  local_storage { path = "%1$s/backups" }
                  command = "cp $SNAPSHOT_FILE %1$s/uploaded"
                }
                """.formatted(site, Cluster.GOSSIP_KEY));
        try (AgentProcess server =
                AgentProcess.agent().arguments("-config-file=" + config).start()) {
            server.put("/v1/kv/price", "42");
            server.put("/v1/agent/service/register", "{\"Name\": \"web\"}");
            await().until(() -> Files.exists(site.resolve("uploaded")));
            server.signal("TERM");
            server.awaitExit(WAIT_TIMEOUT);
        }
        // A stop can interrupt the deletion of the previous snapshot.
        run("ls $SITE/backups/*.snap | head -n -1 | xargs rm -f");
        // A real server would consume both files.
        Files.writeString(site.resolve("data/restore-1.snap"), "interrupted upload");
        Files.writeString(
                Files.createDirectories(site.resolve("data/raft")).resolve("peers.json"), "[\"127.0.0.1:8300\"]");
    }

    private static void startRunningServer() throws Exception {
        AgentPorts ports = AgentPorts.free();
        running = AgentProcess.agent()
                .ports(ports)
                .with("node_name", "real")
                .with("encrypt", Cluster.GOSSIP_KEY)
                .with("pid_file", site + "/agent.pid")
                .with(
                        "acl",
                        Map.of(
                                "enabled",
                                true,
                                "default_policy",
                                "allow",
                                "tokens",
                                Map.of("initial_management", TOKEN)))
                .token(TOKEN)
                .start();
        running.put("/v1/kv/price", "42");
        running.put("/v1/session/create", "");
        running.put("/v1/acl/role", "{\"Name\": \"reader\"}");
        running.put("/v1/acl/auth-method", """
                {"Name": "login", "Type": "jwt", "Config": {"JWKSURL": "https://127.0.0.1:1/keys"}}
                """);
        running.put("/v1/acl/binding-rule", """
                {"AuthMethod": "login", "BindType": "role", "BindName": "reader"}
                """);
        Files.writeString(site.resolve("files.hcl"), """
                pid_file = "%1$s/agent.pid"
                log_file = "%1$s/agent.log"
                """.formatted(site));
        Files.writeString(site.resolve("join.hcl"), """
                retry_join = ["127.0.0.1:%1$d"]
                start_join = ["127.0.0.1:%1$d"]
                retry_join_wan = ["127.0.0.1:%2$d"]
                start_join_wan = ["127.0.0.1:%2$d"]
                """.formatted(ports.gossip(), ports.rpc()));
    }

    private static Stream<String> table() throws IOException {
        return Files.readAllLines(TABLE).stream().filter(line -> !line.isEmpty() && !line.startsWith("#"));
    }

    static Stream<String> scripts() throws IOException {
        return table().filter(line -> !line.startsWith("changes: "));
    }

    @ParameterizedTest
    @CsvSource({"registry, registry-cli, cli", "registry-haproxy, registry-haproxy, haproxy"})
    void tableListsEveryCommand(String program, String module, String directory) throws IOException {
        Path commands = Path.of("..", module, "src/main/resources/registry", directory, "commands.txt");
        List<String> lines = table().toList();
        assertThat(COMMAND.matcher(Files.readString(commands)).results().map(name -> program + " " + name.group(1)))
                .isNotEmpty()
                .allSatisfy(name -> assertThat(lines).anyMatch(line -> line.matches("(.* )?" + name + "([ ,;].*)?")));
    }

    @ParameterizedTest
    @MethodSource("scripts")
    void leavesSiteUnchanged(String script) throws Exception {
        SortedMap<String, String> before = state();
        if (script.startsWith(TEMPORARY)) {
            runTemporaryAgent(script.substring(TEMPORARY.length()));
        } else {
            run(script);
        }
        assertThat(state()).containsExactlyInAnyOrderEntriesOf(before);
    }

    private static SortedMap<String, String> state() throws Exception {
        var state = new TreeMap<String, String>();
        try (Stream<Path> files = Files.walk(site)) {
            // HAProxy is running, and writes its own log.
            for (Path file : files.filter(each -> !each.endsWith("haproxy.log")).toList()) {
                int hash = Files.isRegularFile(file) ? Arrays.hashCode(Files.readAllBytes(file)) : 0;
                // The ctime also changes with the permissions, and if a directory has held a file for a moment.
                state.put(file.toString(), hash + " " + Files.getAttribute(file, "unix:ctime", NOFOLLOW_LINKS));
            }
        }
        for (String query : QUERIES) {
            state.put(query, running.getJson("/v1/" + query).toString());
        }
        state.put(
                "members",
                running.getJson("/v1/agent/members").findValuesAsString("Name").toString());
        state.put("HAProxy", haproxy.servingPorts("web").toString());
        return state;
    }

    private static Map<String, String> environment() {
        return Map.of(
                "PATH",
                Launcher.home().resolve("bin") + ":" + System.getenv("PATH"),
                "SITE",
                site.toString(),
                "CONSUL_HTTP_ADDR",
                running == null ? "" : running.http(),
                "CONSUL_HTTP_TOKEN",
                TOKEN);
    }

    private static void run(String script) throws IOException {
        String directory = Files.createTempDirectory(scratch, "").toString();
        Launcher.Result result =
                Launcher.run(List.of("sh", "-c", "cd \"$0\" || exit\n" + script, directory), environment(), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    /** Starts an agent, asserts that it is empty, changes its data, and stops it. */
    private static void runTemporaryAgent(String command) throws Exception {
        // A test cluster with one server needs consecutive ports: the control API's, and then the server's.
        List<Integer> ports;
        do {
            ports = Ports.free(5);
        } while (ports.getLast() != ports.getFirst() + 4);
        Path portsFile = Files.writeString(
                scratch.resolve("ports.hcl"),
                "ports { http = %d, dns = %d, serf_lan = %d, server = %d }"
                        .formatted(ports.subList(1, 5).toArray()));
        Path log = Files.createTempFile(scratch, "agent", ".log");
        var builder = new ProcessBuilder("sh", "-c", "exec " + command)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        Launcher.removeConsulVariables(builder);
        Launcher.addJavaOptions(builder);
        builder.environment().putAll(environment());
        builder.environment().put("PORTS", portsFile.toString());
        builder.environment().put("CONTROL_PORT", ports.getFirst().toString());
        Process process = builder.start();
        CleanupReaper.killOnExit(process);
        try (var client = new RegistryClient(URI.create("http://127.0.0.1:" + ports.get(1)), "")) {
            AgentApi agent = () -> client;
            await().ignoreExceptionsInstanceOf(IOException.class)
                    .until(() ->
                            !process.isAlive() || agent.get("/v1/agent/ready").isOk());
            assertThat(process.isAlive()).as(Files.readString(log)).isTrue();
            assertEmptyAndChange(agent);
        } finally {
            process.destroy();
            Launcher.awaitExit(process, WAIT_TIMEOUT);
        }
    }

    private static void assertEmptyAndChange(AgentApi agent) throws Exception {
        assertThat(agent.get("/v1/kv/?recurse").status()).isEqualTo(404);
        assertThat(agent.getJson("/v1/agent/services")).isEmpty();
        assertThat(agent.getJson("/v1/agent/members?wan=1").findValuesAsString("Name"))
                .noneMatch(name -> name.startsWith("real"));
        agent.put("/v1/agent/reload", "");
        agent.put("/v1/kv/price", "0");
        agent.put("/v1/agent/service/register", "{\"Name\": \"db\"}");
        String key = "{\"Key\": \"%s=\"}".formatted("A".repeat(43));
        assertThat(agent.send("POST", "/v1/operator/keyring", key).isOk()).isTrue();
        agent.put("/v1/snapshot", agent.get("/v1/snapshot").body());
        String address = "-http-addr=" + agent.client().agent();
        run("registry snapshot restore %s $SITE/backups/*.snap".formatted(address));
        run("registry import %s $SITE/consul".formatted(address));
        // Give snapshot_agent the time of two intervals.
        agent.get("/v1/kv/price?index=999999999&wait=2s");
        assertThat(agent.send("DELETE", "/v1/kv/?recurse", "").isOk()).isTrue();
    }
}
