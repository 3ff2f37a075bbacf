package registry.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.BooleanSupplier;

/**
 * A server or client agent of a {@link TestCluster}, whose class comment describes blocking and errors. An agent keeps
 * its addresses when it is restarted or wiped.
 */
public final class Agent {
    private static final Duration CATALOG_TIMEOUT = Duration.ofMinutes(1);
    private static final int POLL_INTERVAL_MILLIS = 10;

    /** The state of an agent's process. */
    public enum State {
        /** The process is running, although it may be partitioned. */
        RUNNING,
        /** The process is suspended. */
        FROZEN,
        /** The process has exited. */
        STOPPED
    }

    private final ClusterProcess cluster;
    private final String name;
    private final Json addresses;
    private volatile int logLengthAtReset;

    Agent(ClusterProcess cluster, String name) {
        this.cluster = cluster;
        this.name = name;
        addresses = cluster.startupLine().get("agents").get(name);
    }

    /** {@return the node name, such as <code>s1</code> or <code>c1</code>} */
    public String name() {
        return name;
    }

    /** {@return whether this agent is a server} */
    public boolean isServer() {
        return addresses.fields().containsKey("server");
    }

    /** {@return the address of the HTTP API} */
    public URI http() {
        return URI.create(addresses.get("http").text());
    }

    /** {@return the address of the DNS server, for both UDP and TCP} */
    public InetSocketAddress dns() {
        URI address = URI.create("dns://" + addresses.get("dns").text());
        return new InetSocketAddress(address.getHost(), address.getPort());
    }

    /** {@return the current state of the process} */
    public State state() {
        String state =
                cluster.query("cluster").get("agents").get(name).get("state").text();
        return State.valueOf(state.toUpperCase(Locale.ROOT));
    }

    /** {@return the output of all runs of this agent} */
    public String log() {
        return cluster.query("logs/" + name).get("log").text();
    }

    void recordReset() {
        // The agent may still be writing the last line.
        logLengthAtReset = log().lastIndexOf('\n') + 1;
    }

    String logSinceReset() {
        int start = logLengthAtReset;
        return log().substring(start);
    }

    /** Simulates a crash with SIGKILL. */
    public void kill() {
        command("kill");
    }

    /** Shuts the agent down with SIGTERM. By default, a client agent leaves and a server does not. */
    public void stop() {
        command("stop");
    }

    /** Starts a stopped agent with its existing data, and waits until it has rejoined. */
    public void start() {
        command("start");
    }

    /** Suspends the process with SIGSTOP. It keeps its connections open but does not respond. */
    public void freeze() {
        command("freeze");
    }

    /** Resumes a frozen process, and waits until it has rejoined. */
    public void thaw() {
        command("thaw");
    }

    /**
     * Cuts this agent off from all other agents until {@link TestCluster#heal}. It still responds to its own HTTP and
     * DNS clients.
     */
    public void isolate() {
        command("isolate");
    }

    /** Kills the agent and starts it with an empty data directory, like a reinstalled host. */
    public void wipe() {
        command("wipe");
    }

    /**
     * Marks this node as failed without waiting for failure detection. Its {@code serfHealth} check becomes critical,
     * which invalidates its sessions. The agent must be stopped, frozen, or cut off from the leader.
     */
    public void markFailed() {
        command("fail");
    }

    private void command(String command) {
        cluster.command(command, Map.of("agents", List.of(name)));
    }

    /**
     * Registers a service without checks on this agent, and waits until it is in the catalog.
     *
     * @param service the name of the service, which is also the ID of this instance
     * @param port the port of this instance
     * @param tags the tags of this instance
     */
    public void registerService(String service, int port, String... tags) {
        String definition = Json.write(Map.of("Name", service, "Port", port, "Tags", List.of(tags)));
        cluster.callAgent("PUT", http().resolve("/v1/agent/service/register"), definition.getBytes(UTF_8));
        var instance = new ServiceInstance(cluster, this, service);
        awaitCatalog("service " + service, () -> instance.isInCatalog(service, port, List.of(tags)));
    }

    /**
     * Registers a service instance with a passing check on this agent, and waits until both are in the catalog. The
     * check keeps its status until the test changes it. {@link ServiceInstance} describes the timeout and errors.
     *
     * @param service the name of the service
     * @param id the ID of the instance, which replaces any instance with that ID on this agent
     * @param port the port of the instance, on which nothing has to listen
     * @param tags the tags of the instance
     * @return the instance, which the test can fail, recover and deregister
     */
    public ServiceInstance registerInstance(String service, String id, int port, String... tags) {
        var instance = new ServiceInstance(cluster, this, id);
        instance.register(service, port, List.of(tags));
        return instance;
    }

    void awaitCatalog(String change, BooleanSupplier isInCatalog) {
        long deadlineNanos = System.nanoTime() + CATALOG_TIMEOUT.toNanos();
        while (!isInCatalog.getAsBoolean()) {
            if (System.nanoTime() - deadlineNanos > 0) {
                throw new IllegalStateException(
                        "timed out waiting for %s of %s to reach the catalog; check that the agent can reach a leader"
                                .formatted(change, name));
            }
            ClusterProcess.unchecked("wait for " + change, () -> {
                Thread.sleep(POLL_INTERVAL_MILLIS);
                return true;
            });
        }
    }

    /** Reads this node from the {@code catalog} or {@code health} endpoint. */
    Json readNode(String endpoint) {
        return Json.parse(cluster.callAgent("GET", apiUri(endpoint + "/node/" + name), new byte[0]));
    }

    /** Returns the URI of an unescaped path below {@code /v1/}. */
    URI apiUri(String path) {
        String escaped = URLEncoder.encode(path, UTF_8).replace("+", "%20").replace("%2F", "/");
        return URI.create(http() + "/v1/" + escaped);
    }

    @Override
    public String toString() {
        return name;
    }
}
