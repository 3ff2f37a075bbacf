package registry.it;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.channels.DatagramChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.client.RegistryClient;

/** An agent of a {@link Cluster}, with methods to inject process, disk and clock faults. */
public final class Node implements AgentApi {
    private final String name;
    private final String address;
    private final boolean server;
    private final int dnsPort;
    private final AgentProcess agent;
    private final List<String> commandPrefix;
    private final @Nullable NamespaceSockets sockets;
    private final @Nullable CrashableDisk disk;
    private final @Nullable FakeWallClock clock;

    Node(
            String name,
            String address,
            boolean server,
            int dnsPort,
            AgentProcess agent,
            List<String> commandPrefix,
            @Nullable NamespaceSockets sockets,
            @Nullable CrashableDisk disk,
            @Nullable FakeWallClock clock) {
        this.name = name;
        this.address = address;
        this.server = server;
        this.dnsPort = dnsPort;
        this.agent = agent;
        this.commandPrefix = commandPrefix;
        this.sockets = sockets;
        this.disk = disk;
        this.clock = clock;
    }

    public String name() {
        return name;
    }

    /** Returns the node's address in the cluster's network. */
    public String address() {
        return address;
    }

    public boolean isServer() {
        return server;
    }

    /** Returns a client for the agent's HTTP API. Injected network faults do not affect this client. */
    @Override
    public RegistryClient client() {
        return agent.client();
    }

    /** Runs {@code registry ARGS} against this agent and waits for the command to exit. */
    public Launcher.Result cli(String... args) {
        return agent.cli(args);
    }

    public AgentProcess agent() {
        return agent;
    }

    /**
     * Returns whether the agent responds successfully to {@code GET /v1/agent/self}. This does not require the cluster
     * to have a leader.
     */
    public boolean isResponding() throws InterruptedException {
        try {
            return client().get("/v1/agent/self", Duration.ofSeconds(5)).isOk();
        } catch (IOException e) {
            return false;
        }
    }

    /** Sends SIGKILL and blocks until the process has exited. */
    public void kill() {
        agent.kill();
    }

    /** Pauses the process with SIGSTOP. Its connections stay open, but it does not respond. */
    public void pause() {
        agent.signal("STOP");
    }

    /** Resumes a paused process. */
    public void resume() {
        agent.signal("CONT");
    }

    /** Starts the stopped node on its existing data directory and blocks until it is ready. */
    public void restart() {
        agent.restart();
    }

    /** Starts the stopped node without waiting for it to become ready. */
    public void spawn() {
        agent.spawn();
    }

    /**
     * Deletes the node's data directory.
     *
     * @throws IllegalStateException if the node is running
     */
    public void wipe() {
        if (agent.isAlive()) {
            throw new IllegalStateException(name + " is still running; stop it before deleting its data");
        }
        Path data = agent.dataDir();
        if (!Files.exists(data)) {
            return;
        }
        try (Stream<Path> files = Files.walk(data)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Runs {@code registry leave} against this node, and blocks until the agent has exited. */
    public void leave() {
        cli("leave");
        agent.awaitExit(Duration.ofMinutes(3));
    }

    /**
     * Opens a TCP listener in the node's network namespace, so that health checks and other nodes can reach a service
     * that runs in this JVM.
     */
    public ServerSocketChannel listen(int port) {
        try {
            InetSocketAddress bindAddress = new InetSocketAddress(sockets == null ? address : "0.0.0.0", port);
            return sockets == null ? ServerSocketChannel.open().bind(bindAddress) : sockets.listen(bindAddress);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Opens an unconnected TCP socket in the node's network namespace. */
    public Socket openSocket() throws IOException {
        return (sockets == null ? SocketChannel.open() : sockets.openSocketChannel()).socket();
    }

    /** Opens a UDP socket that is connected to the agent's DNS port. The caller must close the socket. */
    public DatagramSocket openDnsSocket() throws IOException {
        DatagramChannel channel = sockets == null ? DatagramChannel.open() : sockets.openDatagramChannel();
        return channel.connect(new InetSocketAddress(sockets == null ? address : "127.0.0.1", dnsPort))
                .socket();
    }

    /**
     * Returns a prefix that runs a command in the node's network namespace. It is empty if the node runs on a loopback
     * address.
     */
    public List<String> commandPrefix() {
        return commandPrefix;
    }

    /** Fills the node's disk. Requires {@link Cluster.Builder#disks}. */
    public void fillDisk() {
        try (var file = Files.newOutputStream(filler())) {
            var block = new byte[65_536];
            while (true) {
                file.write(block);
            }
        } catch (IOException full) {
            // The disk is full, as intended.
        }
    }

    /** Undoes {@link #fillDisk}. */
    public void freeDisk() {
        try {
            Files.deleteIfExists(filler());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Blocks every write to the node's disk until {@link #resumeDisk} is called, the cluster is closed, or this JVM
     * exits. The cluster must have been built with {@link Cluster.Builder#disks}.
     *
     * <p>A process that is blocked in a write cannot exit, so resume the disk before {@link #kill}.
     */
    public void hangDisk() {
        try {
            disk().freeze();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Unblocks the writes that {@link #hangDisk} blocked. Does nothing if the disk is not hung. */
    public void resumeDisk() {
        try {
            if (disk != null) {
                disk.thaw();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Replaces this node's data directory with a copy of the data directory of {@code source}. This node must be
     * stopped, and {@code source} must not write during the copy.
     */
    public void copyDataFrom(Node source) {
        wipe();
        List<String> command = List.of(
                "cp", "-a", source.agent.dataDir().toString(), agent.dataDir().toString());
        Launcher.Result result = Launcher.run(command, Map.of(), "");
        if (result.exit() != 0) {
            throw new IllegalStateException(command + " failed: " + result.all());
        }
    }

    /**
     * Writes a {@code raft/peers.json} that makes this server the only voter at its next start. The server must be
     * stopped.
     */
    public void writePeersJson() {
        try {
            Files.writeString(
                    Files.createDirectories(agent.dataDir().resolve("raft")).resolve("peers.json"),
                    "[{\"address\": \"%s:8300\"}]".formatted(address));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Path filler() {
        return disk().directory().resolve("filler");
    }

    CrashableDisk disk() {
        if (disk == null) {
            throw new IllegalStateException("node has no dedicated disk: build the cluster with disks(mebibytes)");
        }
        return disk;
    }

    /**
     * Shifts this node's wall clock so that it differs from the real time by {@code offset}. A negative offset sets the
     * clock back. The change takes effect immediately. Requires {@link Cluster.Builder#clocks}.
     */
    public void setClock(Duration offset) {
        if (clock == null) {
            throw new IllegalStateException("node has no dedicated clock: build the cluster with clocks()");
        }
        clock.setOffset(offset);
    }

    void close() {
        resumeDisk();
        try {
            if (agent.isAlive()) {
                agent.kill();
            }
            agent.close();
            if (sockets != null) {
                sockets.close();
            }
            if (disk != null) {
                disk.close();
            }
            if (clock != null) {
                clock.close();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
