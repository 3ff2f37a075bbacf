package registry.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.PrintStream;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of real agent processes. The servers are named s1, s2 and so on, and the client agents c1, c2 and so on.
 * This class needs no test framework; for JUnit, use {@link TestClusterExtension}.
 *
 * <pre>{@code
 * try (TestCluster cluster = TestCluster.of(3).start()) {
 *     cluster.putKey("config/color", "blue");
 *     cluster.awaitLeader().isolate();
 * }
 * }</pre>
 *
 * <p>The cluster is removed when it is closed or this JVM exits for any reason.
 *
 * <p>Each command blocks until it has taken effect, for at most three minutes. It throws
 * {@link IllegalArgumentException} for an unknown agent or session, and {@link IllegalStateException} if it times out
 * or the cluster's state does not allow it. This class is thread-safe.
 */
public sealed class TestCluster implements AutoCloseable permits TestClusterExtension {
    private static final int LOG_TAIL_LINES = 100;

    private record Running(ClusterProcess process, List<Agent> agents) {}

    private final ClusterProcess.Call<List<String>> commandLine;
    private volatile @Nullable Running running;

    TestCluster(ClusterProcess.Call<List<String>> commandLine) {
        this.commandLine = commandLine;
    }

    /**
     * Describes a cluster with one client agent, without starting it.
     *
     * @param servers the number of servers
     * @param options more flags for {@code registry test-cluster}, such as {@code -clients=2} or {@code -config=FILE}
     * @return a cluster that runs the copy of registry in this library, which needs Linux
     */
    public static TestCluster of(int servers, String... options) {
        return new TestCluster(bundledCommand(servers, List.of(options)));
    }

    /**
     * Describes a cluster that another program runs, without starting it.
     *
     * @param command a command line that runs {@code registry test-cluster} with its standard input and output
     *     attached, such as {@code docker run -i ...}
     * @return the cluster
     */
    public static TestCluster ofCommand(String... command) {
        List<String> words = List.of(command);
        return new TestCluster(() -> words);
    }

    static ClusterProcess.Call<List<String>> bundledCommand(int servers, List<String> options) {
        return () -> {
            var command = new ArrayList<>(List.of(RegistryBinary.path(), "test-cluster"));
            command.add("-servers=" + servers);
            command.addAll(options);
            return command;
        };
    }

    /**
     * Starts the agents and waits until all are healthy. Does nothing if the cluster is running.
     *
     * @return this cluster
     */
    public synchronized TestCluster start() {
        if (running == null) {
            ClusterProcess process =
                    ClusterProcess.unchecked("start the cluster", () -> new ClusterProcess(commandLine.run()));
            List<Agent> agents = process.startupLine().get("agents").fields().keySet().stream()
                    .map(name -> new Agent(process, name))
                    .toList();
            running = new Running(process, agents);
        }
        return this;
    }

    /** Kills the agents and deletes their data. Does nothing if the cluster is not running. */
    @Override
    public synchronized void close() {
        Running current = running;
        running = null;
        if (current != null) {
            current.process().close();
        }
    }

    boolean isRunning() {
        return running != null;
    }

    private Running running() {
        Running current = running;
        if (current == null) {
            throw new IllegalStateException(
                    "the cluster is not running: call start(), or declare the JUnit extension in a static field");
        }
        return current;
    }

    private Json command(String name, Map<String, ?> fields) {
        return running().process().command(name, fields);
    }

    // Agents and addresses

    /** {@return all servers and client agents, including stopped ones} */
    public List<Agent> agents() {
        return running().agents();
    }

    /** {@return all servers, including stopped ones} */
    public List<Agent> servers() {
        return agents().stream().filter(Agent::isServer).toList();
    }

    /**
     * Looks up an agent.
     *
     * @param name a name such as {@code s1} or {@code c1}
     * @return the agent
     */
    public Agent agent(String name) {
        return agents().stream()
                .filter(agent -> agent.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException(
                        "unknown agent \"%s\": expected one of %s".formatted(name, agents())));
    }

    /** {@return the HTTP API for the application: that of c1, or of s1 if there are no clients} */
    public URI http() {
        return agent(servers().size() < agents().size() ? "c1" : "s1").http();
    }

    /** {@return the secret ID of a management token, or an empty string if ACLs are disabled} */
    public String token() {
        return running().process().startupLine().get("token").text();
    }

    // Leadership

    /**
     * {@return the leader, or empty if there is none now} A server counts as the leader only if it is running and
     * reaches a majority of the servers.
     */
    public Optional<Agent> leader() {
        String name = running().process().query("cluster").get("leader").text();
        return name.isEmpty() ? Optional.empty() : Optional.of(agent(name));
    }

    /**
     * Waits until the cluster has a {@link #leader}.
     *
     * @return the leader, which is never a server that was just killed, frozen or isolated
     */
    public Agent awaitLeader() {
        return agent(command("await-leader", Map.of()).get("leader").text());
    }

    /**
     * Waits until the cluster has a {@link #leader}, or the timeout expires.
     *
     * @param timeout how long to wait
     * @return the leader
     */
    public Agent awaitLeader(Duration timeout) {
        Json cluster = command("await-leader", Map.of("timeout", timeout.toMillis() + "ms"));
        return agent(cluster.get("leader").text());
    }

    /** Transfers the leadership to any other server. */
    public void transferLeader() {
        command("transfer-leader", Map.of());
    }

    /**
     * Transfers the leadership to a server.
     *
     * @param server a running server that the leader can reach
     */
    public void transferLeader(Agent server) {
        command("transfer-leader", Map.of("to", server.name()));
    }

    // Faults

    /**
     * Splits the network, replacing any earlier partition. Agents reach only the agents of their own group, and still
     * respond to their HTTP and DNS clients.
     *
     * @param groups the groups; the agents that are not listed form one more group
     */
    @SafeVarargs
    public final void partition(Collection<Agent>... groups) {
        var names = new ArrayList<List<String>>();
        for (Collection<Agent> group : groups) {
            names.add(group.stream().map(Agent::name).toList());
        }
        command("partition", Map.of("groups", names));
    }

    /** Removes all partitions, and waits until the running agents have rejoined. */
    public void heal() {
        command("heal", Map.of());
    }

    /**
     * Restarts all servers with empty data directories, and waits until the client agents use the new cluster. All keys
     * and sessions are lost, and Raft indexes start again from the beginning.
     */
    public void wipeServers() {
        command("wipe-servers", Map.of());
    }

    /**
     * Invalidates a session as if its TTL had expired. Its lock-delay applies.
     *
     * @param id the session's ID
     */
    public void expireSession(String id) {
        command("expire-session", Map.of("id", id));
    }

    /**
     * Undoes the previous test. Heals the network, and starts or thaws all agents. Then deletes all keys, sessions,
     * lock-delays, prepared queries, services, checks and external nodes. The services and checks that {@code -config}
     * defines are registered again. ACL objects are kept, and Raft indexes keep increasing.
     */
    public void reset() {
        command("reset", Map.of());
        agents().forEach(Agent::recordReset);
    }

    // Test data

    /**
     * Writes a key through the leader, waiting for an election if necessary.
     *
     * @param key the key, without a leading slash
     * @param value the value, which is stored as UTF-8
     */
    public void putKey(String key, String value) {
        putKey(key, value.getBytes(UTF_8));
    }

    /**
     * Writes a key through the leader, waiting for an election if necessary.
     *
     * @param key the key, without a leading slash
     * @param value the value
     */
    public void putKey(String key, byte[] value) {
        running().process().callAgent("PUT", awaitLeader().apiUri("kv/" + key), value);
    }

    /**
     * Prints each agent's {@linkplain Agent#log log} since the last {@link #reset}, limited to its last 100 lines.
     *
     * @param out the destination, such as {@code System.err}
     */
    public void printLogs(PrintStream out) {
        for (Agent agent : agents()) {
            List<String> lines = agent.logSinceReset().lines().toList();
            out.println("--- log of " + agent + ":");
            lines.stream().skip(Math.max(0, lines.size() - LOG_TAIL_LINES)).forEach(out::println);
        }
    }
}
