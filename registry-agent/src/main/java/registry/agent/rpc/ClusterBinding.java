package registry.agent.rpc;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.encryption.Keyring;
import registry.common.identity.ClusterSelector;
import registry.common.identity.ClusterSelector.Selection;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.common.os.BackgroundWriter;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.rpc.ServerStatusPoller;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;

/**
 * Keeps a client agent attached to a single cluster, even if gossip also shows servers of other clusters. The transport
 * sends the selected cluster ID in every handshake, so requests reach only servers of that cluster.
 *
 * <p>This class is idle while gossip shows live servers of the agent's cluster and of no other cluster. Otherwise it
 * polls each server for its status and passes the results to {@link ClusterSelector}.
 */
public final class ClusterBinding implements AutoCloseable {
    /** The file with the cluster ID, relative to the data directory. */
    public static final String FILE = "serf/cluster.json";

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
    private static final Logger log = LoggerFactory.getLogger(ClusterBinding.class);

    private final @Nullable Path file;
    private final MembershipView members;
    private final ClusterSelector selector;
    private final Transport transport;
    private final ServerStatusPoller monitor;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final Loop loop = new Loop("cluster-binding", Clock.SYSTEM, this::step);
    private final BackgroundWriter fileWriter = new BackgroundWriter("cluster-file", Clock.SYSTEM, this::write);

    private volatile Optional<String> clusterId;
    private volatile boolean hasNewJoinAddresses;

    /** Whether the last step stopped polling the servers. */
    private boolean isSettled;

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
        voters = stored.voters();
        selector = new ClusterSelector(stored.selection(), members.joinAddresses(), Clock.SYSTEM.nanos());
        clusterId = selector.clusterId();
        transport = new Transport(() -> clusterId().orElse(""), tls, keys);
        monitor = new ServerStatusPoller(transport, datacenter, nodeId, "", loop::wake);
        members.onChange(loop::wake);
        loop.start();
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

    /** Returns the ID of the agent's cluster, or empty until one has been selected. */
    public Optional<String> clusterId() {
        return clusterId;
    }

    /** Returns {@link ClusterSelector#hasNewJoinAddresses}. */
    public boolean hasNewJoinAddresses() {
        return hasNewJoinAddresses;
    }

    /**
     * Returns the transport, which connects only to the selected cluster. Closing this binding also closes the
     * transport.
     */
    Transport transport() {
        return transport;
    }

    /**
     * Returns the RPC addresses at which the cluster's servers may be running. These are the addresses that servers
     * advertise in gossip and the addresses of the known Raft voters. The voters are included so that an attacker
     * cannot hide a server by forging gossip messages.
     *
     * <p>The voters are omitted while this agent knows no other gossip member. This keeps the agent from registering in
     * the catalog at a time when no other member could detect its failure.
     */
    Map<String, MembershipView.State> serverAddresses() {
        Map<String, MembershipView.State> addresses = ServerStatusPoller.proposedAddresses(members);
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
            loop.wake();
        }
    }

    /** Calls the listener now, and again whenever the cluster ID changes. The listener must not block. */
    public void onChange(Runnable listener) {
        listeners.add(listener);
        listener.run();
    }

    /** Returns a description of the problem if servers respond but this agent cannot use them. */
    Optional<String> problem() {
        List<ServerStatus> responding = monitor.responses();
        Optional<String> selected = clusterId;
        List<ServerStatus> own = responding.stream()
                .filter(server -> selected.equals(Optional.of(server.clusterId())))
                .toList();
        if (responding.isEmpty() || own.stream().anyMatch(ServerStatus::isServing)) {
            return Optional.empty();
        }
        if (!own.isEmpty()) {
            return firstProblem(own);
        }
        String others = responding.stream()
                .filter(server -> !server.clusterId().isEmpty())
                .map(status -> "%s (%s) belongs to cluster %s"
                        .formatted(status.server().name(), status.server().address(), status.clusterId()))
                .sorted()
                .collect(Collectors.joining(", "));
        if (others.isEmpty()) {
            return firstProblem(responding)
                    .or(() -> Optional.of("the reachable servers have not formed a cluster yet"));
        }
        return Optional.of(
                selected.isEmpty()
                        ? ("this agent cannot determine which cluster to use: %s. Set retry_join to the "
                                        + "servers of a single cluster, and check that they are running")
                                .formatted(others)
                        : ("this agent belongs to cluster %s, but no server of that cluster "
                                        + "responds. These servers do respond: %s. "
                                        + "To move this agent to another cluster, "
                                        + "set retry_join to that cluster's servers, and restart the agent")
                                .formatted(selected.get(), others));
    }

    private static Optional<String> firstProblem(List<ServerStatus> servers) {
        return servers.stream()
                .map(ServerStatus::problem)
                .filter(text -> !text.isEmpty())
                .sorted()
                .findFirst();
    }

    private Duration step(long now) {
        if (isSettled) {
            selector.markServersAlive(now);
        }
        if (members.isFirstLookupPending()) {
            selector.postponeDiscovery(now);
        }
        List<MembershipView.Peer> all = members.all();
        selector.update(
                new ClusterSelector.View(all, members.joinAddresses(), members.joinTargets(), monitor.responses()),
                now);
        hasNewJoinAddresses = selector.hasNewJoinAddresses();
        Selection selection = selector.selection();
        if (!selection.clusterId().equals(stored.selection().clusterId())) {
            voters = List.of();
        }
        var next = new Stored(selection, voters);
        if (!next.equals(stored)) {
            stored = next;
            fileWriter.request();
        }
        if (!selector.clusterId().equals(clusterId)) {
            // Store the ID first, so that a crash does not return the agent to a replaced cluster.
            fileWriter.flush();
            clusterId = selector.clusterId();
            listeners.forEach(Runnable::run);
        }
        isSettled = selector.isSettled(all);
        monitor.poll(isSettled ? Set.of() : serverAddresses().keySet());
        return isSettled ? Loop.UNTIL_WOKEN : POLL_INTERVAL;
    }

    private void write() throws IOException {
        if (file != null) {
            DurableFiles.replace(file, Json.write(stored));
        }
    }

    /**
     * Stops polling and clears the stored cluster ID, so that the agent selects a cluster again when it next starts.
     * Waits for the write to the cluster file.
     */
    public void forget() {
        loop.close();
        monitor.close();
        stored = Stored.NONE;
        fileWriter.request();
        fileWriter.close();
    }

    @Override
    public void close() {
        loop.close();
        monitor.close();
        fileWriter.close();
        transport.close();
    }
}
