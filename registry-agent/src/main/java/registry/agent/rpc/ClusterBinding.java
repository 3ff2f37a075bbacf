package registry.agent.rpc;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.rpc.ClusterSelector.Selection;
import registry.api.json.Json;
import registry.common.os.BackgroundWriter;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.rpc.encryption.Keyring;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;

/**
 * Keeps a client agent attached to a single cluster, even if gossip also shows servers of other
 * clusters. The transport sends the selected cluster ID in every handshake, so requests reach only
 * servers of that cluster.
 *
 * <p>This class is idle while gossip shows live servers of the agent's cluster and of no other
 * cluster. Otherwise a background thread polls each server for its identity and passes the results
 * to {@link ClusterSelector}.
 */
public final class ClusterBinding implements AutoCloseable {
    /** The file with the cluster ID, relative to the data directory. */
    public static final String FILE = "serf/cluster.json";

    private static final long POLL_INTERVAL_MILLIS = 500;
    private static final Logger log = LoggerFactory.getLogger(ClusterBinding.class);

    private final @Nullable Path file;
    private final MembershipView members;
    private final ClusterSelector selector;
    private final Transport transport;
    private final ServerIdentityPoller monitor;
    private final Semaphore changed = new Semaphore(0);
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final Thread thread = Thread.ofVirtual().name("cluster-binding").unstarted(this::run);
    private final BackgroundWriter fileWriter =
            new BackgroundWriter("cluster-file", Clock.SYSTEM, this::write);

    private volatile Selection selection;

    /** The RPC addresses of the voters, as the cluster's servers last reported them. */
    private volatile List<String> voters;

    /** The state that is stored in the cluster file ({@code serf/cluster.json}). */
    private record Stored(Selection selection, List<String> voters) {
        static final Stored NONE = new Stored(Selection.NONE, List.of());
    }

    /** The state that the file contains or is about to contain. */
    private volatile Stored stored;

    /**
     * Reads the stored cluster ID and starts watching gossip.
     *
     * @param file where the cluster ID is stored; null to keep it in memory
     * @param tls the TLS settings, or null to disable TLS
     */
    public ClusterBinding(
            @Nullable Path file,
            MembershipView members,
            String datacenter,
            String nodeId,
            @Nullable TransportTls tls,
            Keyring keys) {
        this.file = file;
        this.members = members;
        stored = read(file);
        selection = stored.selection();
        voters = stored.voters();
        selector = new ClusterSelector(selection, System.nanoTime());
        transport = new Transport(this::clusterId, tls, keys);
        monitor = new ServerIdentityPoller(transport, datacenter, nodeId, changed::release);
        members.onChange(changed::release);
        thread.start();
    }

    private static Stored read(@Nullable Path file) {
        if (file == null || !Files.exists(file)) {
            return Stored.NONE;
        }
        try {
            return Json.read(Files.readAllBytes(file), Stored.class);
        } catch (IOException | UncheckedIOException e) {
            log.warn(
                    "failed to read the stored cluster ID, will select a cluster again "
                            + "using the join addresses: file={} error=\"{}\"",
                    file,
                    DurableFiles.reason(e));
            return Stored.NONE;
        }
    }

    /** Returns the ID of the agent's cluster, or an empty string until one has been selected. */
    public String clusterId() {
        return selection.clusterId();
    }

    /**
     * Returns the transport, which connects only to the selected cluster. Closing this binding also
     * closes the transport.
     */
    Transport transport() {
        return transport;
    }

    /**
     * Returns the RPC addresses at which the cluster's servers may be running. These are the
     * addresses that servers advertise in gossip and the addresses of the known Raft voters. The
     * voters are included so that an attacker cannot hide a server by forging gossip messages.
     *
     * <p>The voters are omitted while this agent knows no other gossip member. This keeps the agent
     * from registering in the catalog at a time when no other member could detect its failure.
     */
    Map<String, MembershipView.State> serverAddresses() {
        Map<String, MembershipView.State> addresses =
                ServerIdentityPoller.proposedAddresses(members);
        if (members.all().size() > 1) {
            voters.forEach(address -> addresses.putIfAbsent(address, MembershipView.State.FAILED));
        }
        return addresses;
    }

    /** Records the voters that a server of the cluster has reported. Does not block. */
    void setVoters(List<String> addresses) {
        List<String> sorted = addresses.stream().sorted().toList();
        if (!sorted.isEmpty() && !sorted.equals(voters)) {
            voters = sorted;
            changed.release();
        }
    }

    /**
     * Calls the listener now, and again whenever the cluster ID changes. The listener must not
     * block.
     */
    public void onChange(Runnable listener) {
        listeners.add(listener);
        listener.run();
    }

    /**
     * Returns a description of the problem if servers respond but none of them belongs to this
     * agent's cluster.
     */
    Optional<String> problem() {
        List<ServerIdentity> responding =
                monitor.responses().stream().map(ServerIdentityPoller.Response::server).toList();
        String localClusterId = clusterId();
        if (responding.isEmpty()
                || !localClusterId.isEmpty()
                        && responding.stream()
                                .anyMatch(server -> server.clusterId().equals(localClusterId))) {
            return Optional.empty();
        }
        String others =
                responding.stream()
                        .filter(server -> !server.clusterId().isEmpty())
                        .map(server ->
                                "%s (%s) belongs to cluster %s"
                                        .formatted(
                                                server.name(),
                                                server.address(),
                                                server.clusterId()))
                        .sorted()
                        .collect(Collectors.joining(", "));
        if (others.isEmpty()) {
            return Optional.of("the reachable servers have not formed a cluster yet");
        }
        return Optional.of(
                localClusterId.isEmpty()
                        ? ("this agent cannot determine which cluster to use: %s. Set retry_join to the "
                                        + "servers of a single cluster")
                                .formatted(others)
                        : ("this agent belongs to cluster %s, but no server of that cluster "
                                        + "responds. These servers do respond: %s. "
                                        + "To move this agent to another cluster, run "
                                        + "\"registry leave\", "
                                        + "set retry_join to the new cluster's servers, and "
                                        + "start the agent again")
                                .formatted(localClusterId, others));
    }

    private void run() {
        try {
            boolean wasSettled = false;
            while (true) {
                if (wasSettled) {
                    // The servers were not polled while this thread was idle. Restart the
                    // timeouts, so that the idle period does not count as time without a response.
                    selector.markLocalServersAlive(System.nanoTime());
                }
                wasSettled = updateOrLog();
                if (wasSettled) {
                    changed.acquire();
                } else {
                    changed.tryAcquire(POLL_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
                }
                changed.drainPermits();
            }
        } catch (InterruptedException closed) {
            monitor.close();
        }
    }

    private boolean updateOrLog() {
        try {
            return update();
        } catch (RuntimeException e) {
            log.error("failed to select a cluster", e);
            return false;
        }
    }

    /**
     * Updates this agent's cluster selection. Returns true if the servers need not be polled again
     * until the gossip membership changes.
     */
    private boolean update() {
        List<MembershipView.Peer> all = members.all();
        selector.update(all, members.joinTargets(), monitor.responses(), System.nanoTime());
        String before = clusterId();
        selection = selector.selection();
        if (!clusterId().equals(before)) {
            voters = List.of();
            listeners.forEach(Runnable::run);
        }
        var next = new Stored(selection, voters);
        if (!next.equals(stored)) {
            stored = next;
            fileWriter.request();
        }
        boolean isSettled = selector.isSettled(all);
        monitor.poll(isSettled ? Set.of() : serverAddresses().keySet());
        return isSettled;
    }

    private void write() throws IOException {
        if (file != null) {
            DurableFiles.replace(file, Json.write(stored));
        }
    }

    /**
     * Stops the background thread and clears the stored cluster ID, so that the agent selects a
     * cluster again when it next starts. Waits for the write to the cluster file.
     */
    public void forget() {
        thread.interrupt();
        try {
            thread.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }

        stored = Stored.NONE;
        fileWriter.request();
        fileWriter.close();
    }

    @Override
    public void close() {
        thread.interrupt();
        fileWriter.close();
        transport.close();
    }
}
