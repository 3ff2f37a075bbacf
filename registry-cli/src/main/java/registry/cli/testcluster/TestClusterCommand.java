package registry.cli.testcluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.TreeMap;
import java.util.UUID;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.cli.testcluster.ClusterLayout.Listener;
import registry.common.cli.Flags;
import registry.common.harness.CleanupReaper;
import registry.common.os.TemporaryDirectories;
import registry.server.config.AclConfig;
import tools.jackson.databind.node.ObjectNode;

/**
 * The {@code registry test-cluster} command, which runs a {@link LocalCluster} and its {@link ControlApi}. The cluster
 * is removed when standard input is closed or the parent process exits.
 */
public final class TestClusterCommand {
    /**
     * The configuration shared by all agents. It enables gossip encryption, which lets agents register their own nodes
     * without an ACL token. The default policy has its legacy key, so that a user's file can override it with either
     * key.
     */
    private static final String SETTINGS = """
            {"data_dir": %s, "encrypt": "%s",
             "autopilot": {"server_stabilization_time": "0s"},
             "acl_default_policy": "allow",
             "acl": {"enabled": false, "tokens": {"initial_management": "%s"}}}
            """;

    private static final int FIRST_AUTOMATIC_PORT = 20_000;
    private static final int LAST_AUTOMATIC_PORT = 31_999;
    private static final int PORT_BLOCK_SIZE = 100;
    private static final int MAX_PORT = 65_535;
    private static final int PARENT_POLL_INTERVAL_MILLIS = 200;

    private TestClusterCommand() {}

    public static void run(Flags flags, Terminal terminal, AgentConnection unused)
            throws IOException, InterruptedException {
        int servers = flags.number("servers", 1, 3);
        int clients = flags.number("clients", 0, 1);
        int fixedPort = flags.number("port", 0, 0);
        InetAddress listen = listenAddress(flags.get("listen", ClusterLayout.PEER_HOST));
        if (fixedPort + (long) Listener.values().length * (servers + clients) > MAX_PORT) {
            throw new CommandException("Invalid -port, -servers or -clients: the ports of %d agents must not exceed %d"
                    .formatted(servers + clients, MAX_PORT));
        }
        var parent = ProcessHandle.current().parent();
        int portCount = ClusterLayout.portCount(servers + clients);
        try (ServerSocket claim = fixedPort == 0 ? claimPorts(portCount) : null) {
            int port = claim == null ? fixedPort : claim.getLocalPort() + 1;
            Path directory = createDirectory(terminal);
            Thread.ofPlatform().daemon().start(() -> exitAtEndOfInput(terminal.in()));
            start(new ClusterLayout(servers, clients, listen, port, directory, flags.all("config")), terminal);
            // Also watch the parent process, because another process may keep standard input open
            // after the parent exits.
            while (ProcessHandle.current().parent().equals(parent)) {
                Thread.sleep(PARENT_POLL_INTERVAL_MILLIS);
            }
        } catch (ControlException e) {
            throw new CommandException("Failed to start the cluster: " + e.text());
        } finally {
            CleanupReaper.runNow();
        }
    }

    private static InetAddress listenAddress(String text) {
        try {
            return InetAddress.ofLiteral(text);
        } catch (IllegalArgumentException e) {
            throw new CommandException(
                    "Invalid -listen \"%s\": must be an IP address, such as 0.0.0.0".formatted(text));
        }
    }

    /**
     * Creates the cluster's private directory, and arranges the cleanup. If the cleanup misses an agent that is just
     * starting, that agent exits because its configuration file is gone.
     */
    private static Path createDirectory(Terminal terminal) throws IOException {
        Path directory = TemporaryDirectories.create(terminal.variable("TMPDIR"), "registry-test-");
        CleanupReaper.deleteOnExit(directory);
        CleanupReaper.killAllOnExit(TestAgent.CLUSTER_VARIABLE, directory.toString());
        return directory;
    }

    private static void exitAtEndOfInput(InputStream in) {
        try {
            in.transferTo(OutputStream.nullOutputStream());
            CleanupReaper.runNowAndExit();
        } catch (IOException | InterruptedException e) {
            // The reaper cleans up after this process has exited.
            System.exit(0);
        }
    }

    /** Starts the agents and the control API, and prints the startup line when they are ready. */
    private static void start(ClusterLayout layout, Terminal terminal) throws IOException, InterruptedException {
        writeSettings(layout);
        var cluster = startAgents(layout);
        String secret = UUID.randomUUID().toString();
        new ControlApi(cluster, secret).listen(new InetSocketAddress(layout.listen(), layout.controlPort()));
        TestAgent leader = cluster.awaitFirstStart(new Deadline(Deadline.DEFAULT_TIMEOUT));
        // The test kit recognizes this line by its first field, "agents".
        var line = new TreeMap<>(cluster.description(leader.name()));
        line.put("control", "http://" + layout.clientAddress(layout.controlPort()));
        line.put("secret", secret);
        terminal.println(new String(Json.write(line), UTF_8));
    }

    private static void writeSettings(ClusterLayout layout) throws IOException {
        byte[] key = UUID.randomUUID().toString().replace("-", "").getBytes(UTF_8);
        Files.writeString(
                layout.settingsFile(),
                SETTINGS.formatted(
                        Json.mapper().writeValueAsString(layout.directory().toString()),
                        Base64.getEncoder().encodeToString(key),
                        UUID.randomUUID()));
    }

    private static LocalCluster startAgents(ClusterLayout layout) throws IOException {
        if (layout.extraConfigFiles().isEmpty()) {
            return new LocalCluster(layout, /* token= */ "", /* hasDefinitions= */ false);
        }
        // Use the agents' address. The default requires a host with exactly one private address.
        ObjectNode addresses = Json.mapper()
                .createObjectNode()
                .put("bind_addr", ClusterLayout.PEER_HOST)
                .put("advertise_addr", ClusterLayout.PEER_HOST);
        var sources = new ConfigSources(/* devMode= */ false, layout.configFiles(), "", List.of(), addresses);
        AgentConfig config = ConfigLoader.load(sources).config();
        AclConfig acl = config.acl().server();
        boolean hasDefinitions = !config.definitions().services().isEmpty()
                || !config.definitions().checks().isEmpty();
        return new LocalCluster(layout, acl.enabled() ? acl.initialManagement() : "", hasDefinitions);
    }

    /**
     * Reserves {@code count} consecutive free ports below the ephemeral range. Ports are allocated in blocks. The
     * returned listener occupies the first port of the block to keep other test clusters from using the block. The
     * reserved ports directly follow the listener's port.
     */
    private static ServerSocket claimPorts(int count) throws IOException {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        for (int first = FIRST_AUTOMATIC_PORT; first + count <= LAST_AUTOMATIC_PORT; first += PORT_BLOCK_SIZE) {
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
        throw new CommandException("Failed to find %d consecutive free ports between %d and %d"
                .formatted(count, FIRST_AUTOMATIC_PORT, LAST_AUTOMATIC_PORT));
    }
}
