package registry.it;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import registry.testsupport.Prerequisites;

/**
 * A test cluster with network fault injection. Each server and client agent is launched from the packaged distribution
 * as a separate process in its own network namespace.
 *
 * <p>If network namespaces are unavailable, each node gets its own loopback address instead. A warning is then printed
 * to standard error, and network faults cannot be injected.
 *
 * <p>This class is not thread-safe, but the nodes' HTTP clients are.
 */
public final class Cluster implements AutoCloseable {
    /** A valid value for {@code encrypt}. A cluster does not encrypt gossip by default. */
    public static final String GOSSIP_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

    private static final Duration READY_TIMEOUT = Duration.ofSeconds(180);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
    private static final int HTTP_PORT = 8500;
    private static final int DNS_PORT = 8600;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final @Nullable Network network;
    private final List<Node> nodes = new ArrayList<>();
    private final List<Node> later = new ArrayList<>();
    private final List<Node> guests = new ArrayList<>();
    private int addedHosts;
    private int preparedGuests;

    /** A builder for a cluster. See {@link Cluster#of}. */
    public static final class Builder {
        private final int servers;
        private final Map<String, Object> config = new LinkedHashMap<>();
        private final Map<String, String> environment = new LinkedHashMap<>();
        private int later;
        private int clients;
        private int diskMebibytes;
        private boolean onLoopback;
        private boolean clocks;
        private String token = "";

        private Builder(int servers) {
            this.servers = servers;
        }

        /** Sets the number of client agents. */
        public Builder clients(int count) {
            clients = count;
            return this;
        }

        /**
         * Sets the number of additional servers that are prepared but not started. They have no
         * {@code bootstrap_expect} and are numbered after the initial servers.
         */
        public Builder later(int servers) {
            later = servers;
            return this;
        }

        /** Sets a key of every node's configuration. */
        public Builder with(String key, Object value) {
            config.put(key, value);
            return this;
        }

        /** Sets the secret ID of the ACL token that {@link Node#client} sends. */
        public Builder token(String secret) {
            token = secret;
            return this;
        }

        /** Sets an environment variable of every node's process. */
        public Builder environment(String variable, String value) {
            environment.put(variable, value);
            return this;
        }

        /**
         * Gives each node its own {@link CrashableDisk} of the given size, for disk-full and power-loss tests. Requires
         * root.
         */
        public Builder disks(int mebibytes) {
            diskMebibytes = mebibytes;
            return this;
        }

        /**
         * Requests a separate, adjustable wall clock for each node, for clock skew tests. The cluster fails to start if
         * the host has no C compiler.
         */
        public Builder clocks() {
            clocks = true;
            return this;
        }

        /** Runs the nodes on loopback addresses even if network namespaces are available. */
        public Builder onLoopback() {
            onLoopback = true;
            return this;
        }

        /** Starts the initial servers and the client agents concurrently, and blocks until all are ready. */
        public Cluster start() {
            Cluster cluster = prepare();
            try {
                cluster.restart(cluster.nodes.stream()
                        .filter(node -> !cluster.later.contains(node))
                        .toList());
                return cluster;
            } catch (RuntimeException | Error e) {
                cluster.close();
                throw e;
            }
        }

        /**
         * Creates the network and the configuration of every node, and returns the cluster without starting any agent.
         */
        public Cluster prepare() {
            int size = servers + later + clients;
            var cluster = new Cluster(onLoopback ? null : openNetwork(size));
            NodeLogs.opened(cluster);
            try {
                cluster.addNodes(this);
                return cluster;
            } catch (IOException e) {
                cluster.close();
                throw new UncheckedIOException(e);
            } catch (RuntimeException | Error e) {
                cluster.close();
                throw e;
            }
        }
    }

    private Cluster(@Nullable Network network) {
        this.network = network;
    }

    /**
     * Returns a builder for a cluster with the given number of servers. Servers are named s1, s2 and so on, and client
     * agents c1, c2 and so on.
     */
    public static Builder of(int servers) {
        return new Builder(servers);
    }

    private static @Nullable Network openNetwork(int size) {
        try {
            return new Network(size);
        } catch (IOException e) {
            System.err.println("using loopback addresses, so network faults cannot be injected: " + e.getMessage());
            return null;
        }
    }

    private void addNodes(Builder plan) throws IOException {
        List<String> addresses =
                network == null ? loopback(plan.servers + plan.later + plan.clients) : network.addresses();
        List<String> seeds = addresses.subList(0, plan.servers);
        int servers = plan.servers + plan.later;
        for (int i = 0; i < addresses.size(); i++) {
            boolean server = i < servers;
            String name = server ? "s" + (i + 1) : "c" + (i + 1 - servers);
            Node node = node(plan, name, addresses.get(i), server, seeds, i < plan.servers);
            nodes.add(node);
            if (server && i >= plan.servers) {
                later.add(node);
            }
        }
    }

    /**
     * Returns addresses from a loopback subnet. The subnet is derived from the PID and a reserved port, to avoid
     * collisions with concurrent test JVMs.
     */
    private static List<String> loopback(int size) {
        String block = "127.%d.%d.".formatted(64 + ProcessHandle.current().pid() % 128, Ports.free(1)[0] % 256);
        return IntStream.rangeClosed(1, size).mapToObj(number -> block + number).toList();
    }

    private Node node(
            Builder plan, String name, String address, boolean server, List<String> seeds, boolean initialVoter)
            throws IOException {
        AgentProcess.Builder setup = setup(name, address, server).token(plan.token);
        if (initialVoter) {
            setup.with("bootstrap_expect", plan.servers);
        }
        if (plan.servers + plan.later + plan.clients > 1) {
            setup.with("retry_join", seeds);
        }
        plan.config.forEach(setup::with);
        plan.environment.forEach(setup::environment);
        FakeWallClock clock = plan.clocks ? FakeWallClock.open() : null;
        if (clock != null) {
            clock.environment().forEach(setup::environment);
        }
        CrashableDisk disk = plan.diskMebibytes > 0 ? CrashableDisk.ofMebibytes(plan.diskMebibytes) : null;
        if (disk != null) {
            setup.dataDir(disk.directory().resolve("data"));
        }
        return createNode(setup, name, address, server, 0, disk, clock);
    }

    private static AgentProcess.Builder setup(String name, String address, boolean server) {
        AgentProcess.Builder setup = AgentProcess.agent()
                .with("node_name", name)
                .with("bind_addr", address)
                .with("server", server)
                .without("bootstrap_expect");
        return server ? setup.with("autopilot", Map.of("server_stabilization_time", "0s")) : setup;
    }

    /**
     * Creates a node at the given address without starting it. The node's HTTP and DNS ports are the default ports plus
     * {@code portOffset}.
     */
    private Node createNode(
            AgentProcess.Builder setup,
            String name,
            String address,
            boolean server,
            int portOffset,
            @Nullable CrashableDisk disk,
            @Nullable FakeWallClock clock)
            throws IOException {
        int http = HTTP_PORT + portOffset;
        int dns = DNS_PORT + portOffset;
        setup.ports(http, dns, 8301, 8300, 8302);
        if (network == null) {
            setup.with("client_addr", address).reachedAt(address, http);
            return new Node(name, address, server, dns, setup.prepare(), List.of(), null, disk, clock);
        }
        var sockets = new NamespaceSockets(network.namespaceFile(address), http);
        List<String> commandPrefix = network.commandPrefix(address);
        setup.commandPrefix(commandPrefix).reachedAt("127.0.0.1", sockets.proxyPort());
        return new Node(name, address, server, dns, setup.prepare(), commandPrefix, sockets, disk, clock);
    }

    /** Adds a host without an agent to the network and returns its address. */
    public String addHost() {
        addedHosts++;
        if (network == null) {
            String first = nodes.getFirst().address();
            return first.substring(0, first.lastIndexOf('.') + 1) + (nodes.size() + addedHosts);
        }
        try {
            return network.addHost();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Prepares a guest without starting it. A guest is an agent on the cluster's network that is not one of the
     * cluster's {@link #nodes}, for example a server of a second cluster. A guest does not inherit the configuration
     * from the {@link Builder}.
     *
     * <p>A guest may take over the address of a stopped node. It uses different HTTP and DNS ports, so it does not
     * receive HTTP or DNS requests that were meant for that node.
     *
     * @param address an address from {@link #addHost}, or that of a stopped agent
     * @param config configuration keys; the guest is a client agent unless {@code server} is true
     */
    public Node prepareGuest(String name, String address, Map<String, ?> config) {
        boolean server = Boolean.TRUE.equals(config.get("server"));
        AgentProcess.Builder setup = setup(name, address, server);
        config.forEach(setup::with);
        int portOffset = 1 + preparedGuests++ % (DNS_PORT - HTTP_PORT - 1);
        try {
            Node guest = createNode(setup, name, address, server, portOffset, null, null);
            guests.add(guest);
            return guest;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Kills an agent that was created by {@link #prepareGuest} and deletes its files. */
    public void removeGuest(Node guest) {
        guests.remove(guest);
        guest.close();
    }

    private List<Node> nodesAndGuests() {
        return Stream.concat(nodes.stream(), guests.stream()).toList();
    }

    public List<Node> nodes() {
        return List.copyOf(nodes);
    }

    public List<Node> servers() {
        return nodes.stream().filter(Node::isServer).toList();
    }

    public List<Node> clients() {
        return nodes.stream().filter(node -> !node.isServer()).toList();
    }

    public Node node(String name) {
        return nodes.stream()
                .filter(node -> node.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("no node \"" + name + "\""));
    }

    /** Returns whether network faults can be injected. */
    public boolean hasNetwork() {
        return network != null;
    }

    /**
     * Returns the current leader if a majority of the servers agree on it, and otherwise an empty result. Servers from
     * {@link Builder#later} count toward the cluster size only while they are running.
     */
    public Optional<Node> leader() {
        var votes = new LinkedHashMap<String, Integer>();
        for (Node server : servers()) {
            if (server.agent().isAlive()) {
                leaderSeenBy(server).ifPresent(address -> votes.merge(address, 1, Integer::sum));
            }
        }
        return votes.entrySet().stream()
                .filter(vote -> vote.getValue() > expectedServerCount() / 2)
                .flatMap(vote ->
                        servers().stream().filter(server -> vote.getKey().equals(server.address())))
                .findFirst();
    }

    private long expectedServerCount() {
        return servers().stream()
                .filter(server -> !later.contains(server) || server.agent().isAlive())
                .count();
    }

    private static Optional<String> leaderSeenBy(Node node) {
        try {
            var response = node.client().get("/v1/status/leader", REQUEST_TIMEOUT);
            String text = response.isOk() ? JSON.readTree(response.body()).asText() : "";
            int colon = text.lastIndexOf(':');
            return colon < 0 ? Optional.empty() : Optional.of(text.substring(0, colon));
        } catch (IOException unreachable) {
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }

    /** Blocks until a majority of the servers agree on a leader, and returns that leader. See {@link #leader}. */
    public Node awaitLeader() {
        return Awaitility.await()
                .pollDelay(Duration.ZERO)
                .atMost(READY_TIMEOUT)
                .until(this::leader, Optional::isPresent)
                .orElseThrow();
    }

    /** Blocks until every running node reports exactly this number of alive members. */
    public void awaitMembers(int alive) {
        Awaitility.await().pollDelay(Duration.ZERO).atMost(READY_TIMEOUT).until(() -> allReportAliveMembers(alive));
    }

    /** Returns whether every running node reports as many alive members as the cluster has nodes. */
    public boolean allKnowAll() {
        return allReportAliveMembers(nodes.size());
    }

    private boolean allReportAliveMembers(int alive) {
        return nodes.stream().filter(node -> node.agent().isAlive()).allMatch(node -> membersSeenBy(node) == alive);
    }

    private static int membersSeenBy(Node node) {
        try {
            int alive = 0;
            for (JsonNode member : JSON.readTree(
                    node.client().get("/v1/agent/members", REQUEST_TIMEOUT).body())) {
                alive += member.path("Status").asInt() == 1 ? 1 : 0;
            }
            return alive;
        } catch (IOException unreachable) {
            return -1;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return -1;
        }
    }

    /** Drops all packets from one node to another. The opposite direction is not affected. */
    public void cut(Node from, Node to) {
        lose(from, to, 100);
    }

    /** Drops a percentage of the packets from one node to another. */
    public void lose(Node from, Node to, int percent) {
        Network net = network();
        net.lose(from.address(), to.address(), percent);
        net.apply();
    }

    /** Drops a percentage of the packets between all nodes, in both directions. */
    public void loseEverywhere(int percent) {
        Network net = network();
        for (Node from : nodes) {
            for (Node to : nodes) {
                if (from != to) {
                    net.lose(from.address(), to.address(), percent);
                }
            }
        }
        net.apply();
    }

    /**
     * Partitions these nodes from all other agents, in both directions. The other agents include those that were
     * created by {@link #prepareGuest}.
     */
    public void isolate(Node... side) {
        isolate(List.of(side));
    }

    /**
     * Partitions these nodes from all other agents, in both directions. The other agents include those that were
     * created by {@link #prepareGuest}.
     */
    public void isolate(Collection<Node> side) {
        Network net = network();
        for (Node one : side) {
            for (Node other : nodesAndGuests()) {
                if (!side.contains(other)) {
                    net.lose(one.address(), other.address(), 100);
                    net.lose(other.address(), one.address(), 100);
                }
            }
        }
        net.apply();
    }

    /** Drops all UDP traffic between nodes. TCP is not affected. */
    public void blockUdp() {
        Network net = network();
        nodes.forEach(node -> net.blockUdp(node.address()));
        net.apply();
    }

    /**
     * Drops packets from the {@code sources} to port 8300 of the {@code targets}, as a firewall would. Connections in
     * the opposite direction are not affected.
     */
    public void closePort(Collection<Node> targets, Collection<Node> sources) {
        Network net = network();
        for (Node one : targets) {
            sources.stream()
                    .filter(other -> other != one)
                    .forEach(other -> net.blockRpcPort(other.address(), one.address()));
        }
        net.apply();
    }

    /** Adds latency to every packet that the given node exchanges with other hosts. */
    public void delay(Node node, Duration latency) {
        network().delay(node.address(), latency);
    }

    /** Removes all network faults. */
    public void heal() {
        network().heal();
    }

    private Network network() {
        if (network == null) {
            throw Prerequisites.unmet("cannot inject network faults: the nodes run on loopback addresses");
        }
        return network;
    }

    /** Sends SIGKILL to all of these nodes, and then waits for them to exit. */
    public void kill(Collection<Node> victims) {
        victims.forEach(node -> node.agent().process().destroyForcibly());
        victims.forEach(Node::kill);
    }

    /** Starts these nodes concurrently and blocks until all are ready. */
    public void restart(Collection<Node> stopped) {
        stopped.forEach(Node::spawn);
        try {
            stopped.forEach(node -> node.agent().awaitReady());
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "\n" + logTails(), e);
        }
    }

    /**
     * Simulates a simultaneous power loss on these nodes. Their processes are killed and their disks lose all data that
     * was not fsynced. Requires {@link Builder#disks}.
     */
    public void cutPower(Collection<Node> victims) {
        victims.forEach(Node::pause);
        try {
            for (Node node : victims) {
                node.disk().captureImage();
            }
            kill(victims);
            for (Node node : victims) {
                node.disk().restoreImage();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the last lines of every agent's log, for use in a failure message. */
    public String logTails() {
        return String.join(
                "\n",
                nodesAndGuests().stream()
                        .map(node -> node + " " + node.agent().logTail())
                        .toList());
    }

    /** Returns the nodes whose process has exited without being killed or stopped by the test. */
    public List<Node> unexpectedlyExitedNodes() {
        return nodes.stream().filter(node -> node.agent().exitedUnexpectedly()).toList();
    }

    /** Kills all nodes and deletes their files, disks and network namespaces. */
    @Override
    public void close() {
        NodeLogs.closing(this);
        nodes.stream()
                .filter(node -> node.agent().isAlive())
                .forEach(node -> node.agent().process().destroyForcibly());
        nodesAndGuests().forEach(Node::close);
        if (network != null) {
            try {
                network.close();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
