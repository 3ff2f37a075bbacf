package registry.cli.testcluster;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Writer;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.server.config.AclConfig;

/**
 * The {@code registry test-cluster} command, which runs servers (s1, s2, ...) and client agents
 * (c1, c2, ...) for a test. The test may kill or suspend their processes. The cluster is removed
 * when standard input is closed or the parent process exits.
 */
public final class TestClusterCommand {
    /**
     * The environment variable that holds the cluster's directory. The supervisor script uses this
     * variable to find the agents and their check processes.
     */
    static final String DIRECTORY_VARIABLE = "REGISTRY_TEST_CLUSTER";

    /**
     * The shell script that supervises the cluster. It runs in three phases:
     *
     * <ol>
     *   <li>It creates the cluster's directory and prints the path.
     *   <li>It reads process IDs from its standard input and sends SIGCONT to those processes. This
     *       resumes any agents that a test has frozen.
     *   <li>When its standard input is closed, it kills the agents and their check processes and
     *       deletes the directory. This happens at the latest when this JVM exits.
     * </ol>
     *
     * <p>If the script misses an agent that is still starting, that agent exits because its
     * configuration file has been deleted.
     */
    private static final String SUPERVISOR_SCRIPT =
            """
            trap '' INT TERM HUP
            dir=$(mktemp -d -t registry-test-XXXXXXXXXX) && echo "$dir" || exit
            exec 2>/dev/null
            while read -r pids; do kill -CONT $pids; done
            while pids=$(grep -Fls "$0=$dir" /proc/[0-9]*/environ | cut -d / -f 3) && [ "$pids" ]; do
                kill -9 $pids
                sleep 0.02
            done
            rm -rf "$dir"
            """;

    /**
     * The configuration shared by all agents. It enables gossip encryption, which lets agents
     * register their own nodes without an ACL token.
     */
    private static final String SETTINGS =
            """
            {"data_dir": "%s", "encrypt": "%s", "retry_join": [%s],
             "autopilot": {"server_stabilization_time": "0s"},
             "acl": {"enabled": false, "tokens": {"initial_management": "%s"}}}
            """;

    /** The IDs of the built-in service and check, which a reset preserves. */
    private static final Set<String> BUILT_IN_IDS = Set.of("consul", "serfHealth");

    private final Writer supervisor;
    private final Map<String, TestAgent> agents = new LinkedHashMap<>();
    private final String token;

    /** Starts all agents on consecutive ports, beginning with {@code port}. */
    private TestClusterCommand(
            Process supervisor, int port, int servers, int clients, List<String> config)
            throws IOException {
        this.supervisor = supervisor.outputWriter();
        String createdPath = supervisor.inputReader().readLine();
        if (createdPath == null) {
            throw new CommandException("Failed to create a temporary directory for the cluster");
        }
        Path directory = Path.of(createdPath);
        Path settings = directory.resolve("settings.json");
        String seeds =
                IntStream.range(0, servers)
                        .mapToObj(i -> "\"127.0.0.1:%d\"".formatted(port + i * TestAgent.PORTS + 2))
                        .collect(Collectors.joining(", "));
        byte[] key = UUID.randomUUID().toString().replace("-", "").getBytes(StandardCharsets.UTF_8);
        String encrypt = Base64.getEncoder().encodeToString(key);
        Files.writeString(
                settings, SETTINGS.formatted(directory, encrypt, seeds, UUID.randomUUID()));
        var files = new ArrayList<>(List.of(settings.toString()));
        files.addAll(config);
        token = config.isEmpty() ? "" : token(files);
        for (int i = 0; i < servers + clients; i++) {
            String name = i < servers ? "s" + (i + 1) : "c" + (i + 1 - servers);
            int first = port + i * TestAgent.PORTS;
            int expect = i < servers ? servers : 0;
            agents.put(name, new TestAgent(name, first, expect, directory, files, token));
        }
    }

    /** Returns the initial management token, or "" if ACLs are disabled. */
    private static String token(List<String> files) {
        AclConfig acl = ConfigLoader.load(ConfigSources.files(files, "")).config().acl().server();
        return acl.enabled() ? acl.initialManagement() : "";
    }

    public static void run(Flags flags, Terminal terminal, AgentConnection unused)
            throws IOException, InterruptedException {
        int servers = flags.number("servers", 1, 3);
        int clients = flags.number("clients", 0, 1);
        var parent = ProcessHandle.current().parent();
        Process supervisor =
                new ProcessBuilder("setsid", "sh", "-c", SUPERVISOR_SCRIPT, DIRECTORY_VARIABLE)
                        .redirectError(Redirect.INHERIT)
                        .start();
        var commands = new LinkedBlockingQueue<String>();
        Thread.ofPlatform().daemon().start(() -> read(terminal, commands, supervisor));
        try (ServerSocket claim = claimPorts((servers + clients) * TestAgent.PORTS)) {
            int port = claim.getLocalPort() + 1;
            var cluster =
                    new TestClusterCommand(supervisor, port, servers, clients, flags.all("config"));
            for (TestAgent agent : cluster.agents.values()) {
                agent.await(() -> agent.hasHealthyMembers(servers + clients));
            }
            printJsonLine(terminal, cluster.description());
            // Also watch the parent process, because another process may keep standard input open
            // after the parent exits.
            while (ProcessHandle.current().parent().equals(parent)) {
                String command = commands.poll(200, TimeUnit.MILLISECONDS);
                if (command != null) {
                    printJsonLine(terminal, cluster.execute(command));
                }
            }
        }
    }

    private static void read(Terminal terminal, Queue<String> commands, Process supervisor) {
        try {
            var in = new InputStreamReader(terminal.in(), StandardCharsets.UTF_8);
            new BufferedReader(in).lines().forEach(commands::add);
            supervisor.getOutputStream().close();
            supervisor.waitFor();
        } catch (IOException | InterruptedException e) {
            // The supervisor script cleans up after this process exits.
        }
        System.exit(0);
    }

    private static void printJsonLine(Terminal terminal, Map<String, ?> response) {
        terminal.println(new String(Json.write(response), StandardCharsets.UTF_8));
    }

    /**
     * Reserves {@code count} consecutive free ports below the ephemeral range. Ports are allocated
     * in blocks of 100. The returned listener occupies the first port of the block to keep other
     * test clusters from using the block. The reserved ports directly follow the listener's port.
     */
    private static ServerSocket claimPorts(int count) throws IOException {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        for (int first = 20_000; first < 32_000; first += 100) {
            var claim = new ServerSocket();
            try {
                claim.bind(new InetSocketAddress(loopback, first));
                for (int port = first + 1; port <= first + count; port++) {
                    new ServerSocket(port, 1, loopback).close();
                }
                return claim;
            } catch (IOException taken) {
                claim.close();
            }
        }
        throw new CommandException(
                "Failed to find %d consecutive free ports between 20000 and 32000"
                        .formatted(count));
    }

    /**
     * Returns the cluster description that is printed for the test. It contains the management
     * token and the process ID and addresses of each agent.
     */
    private Map<String, Object> description() {
        var each = new TreeMap<String, Object>();
        agents.forEach((name, agent) -> each.put(name, agent.description()));
        return Map.of("agents", each, "token", token);
    }

    private Map<String, ?> execute(String command) throws IOException, InterruptedException {
        TestAgent killed = agents.get(command.replaceFirst("^start +", ""));
        try {
            if (command.equals("reset")) {
                reset();
            } else if (killed != null) {
                killed.restart();
            } else {
                throw new CommandException(
                        "expected \"reset\" or \"start NAME\", where NAME is one of "
                                + agents.keySet());
            }
            return description();
        } catch (CommandException e) {
            return Map.of("error", command + ": " + e.text());
        }
    }

    /**
     * Resumes or restarts all agents. Then deletes the keys, prepared queries, sessions, services,
     * checks and external nodes that tests have created. ACL objects are kept.
     */
    private void reset() throws IOException, InterruptedException {
        for (TestAgent agent : agents.values()) {
            supervisor.write(agent.description().get("pid") + " ");
        }
        supervisor.write("\n");
        supervisor.flush();
        TestAgent anyAgent = agents.values().iterator().next();
        // Retry, because the test may have just killed the leader.
        anyAgent.await(() -> {
            agents.values().forEach(TestAgent::restartIfExited);
            return anyAgent.hasHealthyMembers(agents.size()) && deleteAllData(anyAgent);
        });
    }

    private boolean deleteAllData(TestAgent anyAgent) {
        anyAgent.call("DELETE", "/v1/kv/?recurse");
        for (String id : anyAgent.call("GET", "/v1/query").findValuesAsText("ID")) {
            anyAgent.call("DELETE", "/v1/query/" + id);
        }
        // Destroy sessions after deleting keys, because destroying a session that holds a lock
        // starts a lock-delay.
        for (String id : anyAgent.call("GET", "/v1/session/list").findValuesAsText("ID")) {
            anyAgent.call("PUT", "/v1/session/destroy/" + id);
        }
        for (TestAgent agent : agents.values()) {
            agent.deregisterEach("service");
            agent.deregisterEach("check");
        }
        // The remaining entries were registered directly in the catalog.
        for (JsonNode node : anyAgent.call("GET", "/v1/internal/ui/nodes")) {
            String name = node.path("Node").asText();
            if (agents.containsKey(name)) {
                deregister(
                        anyAgent, name, "ServiceID", node.path("Services").findValuesAsText("ID"));
                deregister(
                        anyAgent, name, "CheckID", node.path("Checks").findValuesAsText("CheckID"));
            } else {
                anyAgent.call("PUT", "/v1/catalog/deregister", Map.of("Node", name));
            }
        }
        return true;
    }

    private static void deregister(TestAgent anyAgent, String node, String key, List<String> ids) {
        ids.removeAll(BUILT_IN_IDS);
        ids.forEach(id ->
                anyAgent.call("PUT", "/v1/catalog/deregister", Map.of("Node", node, key, id)));
    }
}
