package registry.cli.testcluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static registry.cli.testcluster.Deadline.require;

import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import registry.agent.TestCommandReader.Command;
import registry.api.json.Json;
import registry.cli.testcluster.ClusterLayout.Listener;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.harness.AgentDirectory;
import registry.common.harness.DropList;
import registry.common.harness.LoggedProcess;
import registry.common.net.IpAddresses;
import registry.common.os.DurableFiles;
import registry.common.os.HostEnvironment;
import tools.jackson.databind.JsonNode;

/** An agent process of a test cluster. Any thread may query the agent, but only one at a time may change it. */
final class TestAgent {
    /** The environment variable that marks the agents and their check processes for cleanup. */
    static final String CLUSTER_VARIABLE = "REGISTRY_TEST_CLUSTER";

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    enum State {
        RUNNING,
        FROZEN,
        STOPPED;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private final ClusterLayout layout;
    private final int index;
    private final String name;
    private final Path directory;
    private final RegistryClient client;
    private final LoggedProcess process;
    private int commandCount;

    /** The side of the partition that the agent is on. Agents reach only their own group. */
    private volatile int group;

    /**
     * Creates an agent without starting it.
     *
     * @param token a management token, or "" if ACLs are disabled
     */
    TestAgent(ClusterLayout layout, int index, String token) throws IOException {
        this.layout = layout;
        this.index = index;
        name = isServer() ? "s" + (index + 1) : "c" + (index + 1 - layout.servers());
        directory = Files.createDirectory(layout.directory().resolve(name));
        client = new RegistryClient(URI.create("http://" + address(Listener.HTTP)), token);
        process = new LoggedProcess(directory.resolve("agent.log"));
    }

    String name() {
        return name;
    }

    boolean isServer() {
        return index < layout.servers();
    }

    private int port(Listener listener) {
        return layout.port(index, listener);
    }

    String address(Listener listener) {
        return switch (listener) {
            case HTTP, DNS -> layout.clientAddress(port(listener));
            case GOSSIP, RPC -> ClusterLayout.PEER_HOST + ":" + port(listener);
        };
    }

    LoggedProcess process() {
        return process;
    }

    State state() {
        if (!process.isAlive()) {
            return State.STOPPED;
        }
        return process.isFrozen() ? State.FROZEN : State.RUNNING;
    }

    boolean isRunning() {
        return state() == State.RUNNING;
    }

    /** Returns the agent's entry in the responses of the control API. */
    Map<String, Object> description() {
        var description = new LinkedHashMap<String, Object>();
        description.put("state", state().toString());
        description.put("group", group);
        description.put("http", client.agent().toString());
        description.put("dns", address(Listener.DNS));
        description.put("gossip", address(Listener.GOSSIP));
        if (isServer()) {
            description.put("server", address(Listener.RPC));
        }
        return description;
    }

    /** Starts the process if it is not running, and does not wait for the agent. */
    void spawn() throws IOException {
        if (process.isAlive()) {
            return;
        }
        Path home = Path.of(System.getProperty("java.library.path"), "../..").normalize();
        var args = new ArrayList<>(List.of(home.resolve("bin/registry").toString(), "agent"));
        layout.configFiles().forEach(file -> args.add("-config-file=" + file));
        args.add("-node=" + name);
        args.add("-data-dir=" + directory.resolve("data"));
        args.add("-server=" + isServer());
        args.add("-bind=" + ClusterLayout.PEER_HOST);
        args.add("-advertise=" + ClusterLayout.PEER_HOST);
        args.add("-client=" + IpAddresses.shortest(layout.listen()));
        args.add("-http-port=" + port(Listener.HTTP));
        args.add("-dns-port=" + port(Listener.DNS));
        args.add("-serf-lan-port=" + port(Listener.GOSSIP));
        args.add("-server-port=" + port(Listener.RPC));
        for (int server = 0; server < layout.servers(); server++) {
            args.add("-retry-join=" + ClusterLayout.PEER_HOST + ":" + layout.port(server, Listener.GOSSIP));
        }
        if (isServer()) {
            args.add("-bootstrap-expect=" + layout.servers());
        }
        ProcessBuilder command = HostEnvironment.restore(new ProcessBuilder(args));
        command.environment().put(CLUSTER_VARIABLE, layout.directory().toString());
        command.environment().put(AgentDirectory.VARIABLE, AgentDirectory.valueForChild(directory));
        command.environment().put("REGISTRY_JAVA", System.getProperty("java.home"));
        // The agents of a test rarely run long enough for the optimizing compiler to pay off.
        command.environment().merge("REGISTRY_JAVA_OPTS", "-XX:TieredStopAtLevel=1", (given, own) -> own + " " + given);
        process.start(command);
    }

    /**
     * Deletes the data of the stopped agent, except for its node token. With ACLs, that token lets the new installation
     * replace its node without an operator.
     */
    void deleteData() throws IOException {
        try (var files = Files.list(directory.resolve("data"))) {
            for (Path file :
                    files.filter(each -> !each.endsWith("acl-node-secret")).toList()) {
                DurableFiles.deleteTree(file);
            }
        }
    }

    int group() {
        return group;
    }

    /** Moves this agent to another group. The change needs {@link #updateDropList} on all agents. */
    void setGroup(int newGroup) {
        group = newGroup;
    }

    void updateDropList(List<TestAgent> peers) throws IOException {
        var list = new DropList(directory);
        for (TestAgent peer : peers) {
            list.set(peer.port(Listener.GOSSIP), peer.group != group);
            list.set(peer.port(Listener.RPC), peer.group != group);
        }
    }

    /**
     * Sends a command to the agent's standard input and waits for the response.
     *
     * @throws IOException if the agent reports an error
     * @throws ControlException if the agent exits
     */
    void execute(Command command, String argument, Deadline deadline) throws IOException, InterruptedException {
        String id = "response-" + commandCount++;
        deadline.await(() -> {
            requireAlive();
            OutputStream input = process.current().getOutputStream();
            input.write((id + " " + command + " " + argument + "\n").getBytes(UTF_8));
            input.flush();
        });
        Path response = directory.resolve(id);
        deadline.await(() -> {
            requireAlive();
            require(Files.exists(response), "%s is starting or does not respond", name);
        });
        String error = Files.readString(response);
        Files.delete(response);
        require(error.isEmpty(), "%s: %s", name, error);
    }

    /** Fails the current control command if the agent has exited. */
    void requireAlive() {
        if (!process.isAlive()) {
            throw new ControlException(
                    ControlException.FAILED,
                    "%s exited with code %d\n%s"
                            .formatted(name, process.current().exitValue(), process.logTail()));
        }
    }

    JsonNode get(String path) throws IOException, InterruptedException {
        return call("GET", path);
    }

    /** Returns the elements of the array that a GET request returns. */
    <T> List<T> list(String path, Class<T[]> type) throws IOException, InterruptedException {
        return List.of(Json.read(get(path), type));
    }

    /**
     * Sends a request to the agent's HTTP API and returns the JSON response.
     *
     * @param body an optional object to send as JSON
     * @throws IOException if the request fails or is rejected
     */
    JsonNode call(String method, String path, Object... body) throws IOException, InterruptedException {
        byte[] json = body.length == 0 ? new byte[0] : Json.write(body[0]);
        Response response = client.send(method, path, json, REQUEST_TIMEOUT);
        if (!response.isOk()) {
            throw new IOException("%s: %s %s: %s".formatted(name, method, path, response.text()));
        }
        return Json.tree(response.body());
    }

    @Override
    public String toString() {
        return name;
    }
}
