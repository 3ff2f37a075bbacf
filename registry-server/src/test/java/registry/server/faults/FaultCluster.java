package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.api.KvWrite;
import registry.common.identity.MembershipView.State;
import registry.server.autopilot.AutopilotConfigs;
import registry.server.config.ServerConfig;
import registry.server.faults.FaultyNetwork.LinkCondition;

/** An in-process cluster whose servers can be crashed and restarted. */
final class FaultCluster implements AutoCloseable {
    private static final int ELECTION_TIMEOUT_MILLIS = 300;

    private static final AutopilotConfig IMMEDIATE_PROMOTION = AutopilotConfigs.withStabilization(Duration.ZERO);

    private static final long SNAPSHOT_BYTES = 24 << 10;

    final RaftInvariantChecker invariants = new RaftInvariantChecker();
    final AppliedWrites applied = new AppliedWrites();
    final FaultyNetwork network = new FaultyNetwork(invariants);
    final FakeGossip gossip = new FakeGossip();
    final List<Node> nodes = new ArrayList<>();
    private final AtomicInteger installedSnapshots = new AtomicInteger();
    private final Path base;

    FaultCluster(Path base, int servers) {
        this.base = base;
        for (int i = 1; i <= servers; i++) {
            nodes.add(new Node("n" + i));
        }
    }

    /** Starts all servers for the first time, and waits until there is a leader and all servers are voters. */
    FaultCluster start() {
        nodes.forEach(Node::start);
        awaitHealthy(Duration.ofSeconds(30));
        return this;
    }

    /** A server in the cluster. This object persists across the server's crashes and restarts. */
    final class Node {
        final String name;
        private int crashCount;
        private Path dir;
        private volatile @Nullable ServerIncarnation incarnation;
        private CompletableFuture<Void> cleanup = CompletableFuture.completedFuture(null);

        Node(String name) {
            this.name = name;
            this.dir = base.resolve(name + "-0");
        }

        /** Returns the currently running instance of this server, or null if the server is down. */
        @Nullable
        ServerIncarnation incarnation() {
            return incarnation;
        }

        synchronized void start() {
            if (incarnation != null) {
                return;
            }
            // JRaft allows only one node per Raft ID in a process, so wait until this server's
            // previous incarnation has closed.
            cleanup.join();
            try {
                if (Files.exists(dir)) {
                    ServerIncarnation.readBallot(dir, (term, vote) -> invariants.onRestart(name, term, vote));
                }
                gossip.setState(name, State.ALIVE);
                incarnation = new ServerIncarnation(
                        dir,
                        config(),
                        gossip.viewOf(name, network::advertisedPort),
                        applied,
                        (raftId, port) -> network.up(name, port, raftId));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        private ServerConfig config() {
            return ServerConfig.of(dir, builder -> {
                builder.nodeName = name;
                builder.nodeId = "id-" + name;
                builder.rpcPort = network.advertisedPort(name);
                builder.options = ServerConfig.Options.of(options -> {
                    options.bootstrapExpect = nodes.size();
                    options.electionTimeoutMillis = ELECTION_TIMEOUT_MILLIS;
                    options.raftSnapshotBytes = SNAPSHOT_BYTES;
                    options.autopilot = IMMEDIATE_PROMOTION;
                });
            });
        }

        /**
         * Crashes the server, if it is running. Its disk keeps only the data that would survive a process crash, or a
         * power failure if {@code powerCut} is true.
         */
        synchronized void kill(boolean powerCut) {
            ServerIncarnation dying = incarnation;
            if (dying == null) {
                return;
            }
            // Disconnect the server before copying its disk. Any message sent afterward could
            // depend on writes that the copy lacks.
            dying.markCrashed();
            installedSnapshots.addAndGet(dying.installedSnapshots());
            network.down(name);
            incarnation = null;
            Path crashImage = base.resolve(name + "-" + ++crashCount);
            try {
                dying.store.copyCrashImage(crashImage, powerCut);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            dir = crashImage;
            gossip.setState(name, State.FAILED);
            cleanup = CompletableFuture.runAsync(
                    () -> {
                        dying.close();
                        delete(dying.dir);
                    },
                    task -> Thread.ofPlatform().name("cleanup " + name).start(task));
        }

        /** Crashes the server and deletes its disk, so that it restarts with a new Raft ID. */
        synchronized void wipe() {
            kill(false);
            delete(dir);
            invariants.onWipe(name);
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private static void delete(Path dir) {
        try (var files = Files.walk(dir)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the current instance of each server that is running. */
    List<ServerIncarnation> alive() {
        List<ServerIncarnation> alive = new ArrayList<>();
        for (Node node : nodes) {
            ServerIncarnation incarnation = node.incarnation();
            if (incarnation != null) {
                alive.add(incarnation);
            }
        }
        return alive;
    }

    /** Returns the number of snapshots that servers have installed from a leader. */
    int installedSnapshots() {
        return installedSnapshots.get()
                + alive().stream()
                        .mapToInt(ServerIncarnation::installedSnapshots)
                        .sum();
    }

    @Nullable
    Node leader() {
        for (Node node : nodes) {
            ServerIncarnation incarnation = node.incarnation();
            if (incarnation != null && incarnation.isReadyLeader()) {
                return node;
            }
        }
        return null;
    }

    /** Waits for a leader and returns the other servers. */
    List<Node> followers() {
        Node leader = awaitLeader();
        return nodes.stream().filter(node -> node != leader).toList();
    }

    Node awaitLeader() {
        return await().until(this::leader, Objects::nonNull);
    }

    /**
     * Sets a key on the leader. Retries for up to 60 seconds if the write fails with an API error, for example because
     * the leader has changed.
     */
    void put(String key, String value) {
        var write = new KvWrite(KvWrite.Verb.SET, key, value.getBytes(UTF_8), 0, 0, null);
        await().ignoreException(ApiException.class)
                .until(() -> awaitLeader().incarnation().write(write));
    }

    void setAllLinks(LinkCondition condition) {
        for (Node from : nodes) {
            for (Node to : nodes) {
                network.setLink(from.name, to.name, condition);
            }
        }
    }

    /**
     * Returns whether there is a leader, every server is a running voter, and the Raft configuration has no other
     * peers. First waits for a pending membership change, because a server is listed as a voter before its promotion is
     * committed. Until then, a cluster of three cannot lose either of the other two.
     */
    boolean isHealthy() {
        Node leader = leader();
        ServerIncarnation leaderIncarnation = leader == null ? null : leader.incarnation();
        if (leaderIncarnation == null) {
            return false;
        }
        var isHealthy = new AtomicBoolean();
        leaderIncarnation.consensus.withoutNewMembers(() -> isHealthy.set(leaderIncarnation.isReadyLeader()
                && leaderIncarnation.consensus.peers().size() == nodes.size()
                && alive().size() == nodes.size()
                && alive().stream().allMatch(ServerIncarnation::isVoter)));
        return isHealthy.get();
    }

    void awaitHealthy(Duration timeout) {
        await().pollInterval(Duration.ofMillis(20)).atMost(timeout).until(this::isHealthy);
    }

    @Override
    public void close() {
        for (Node node : nodes) {
            ServerIncarnation incarnation = node.incarnation();
            if (incarnation != null) {
                incarnation.close();
            }
            node.cleanup.join();
        }
        network.close();
    }
}
