package registry.agent.rpc;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.common.net.IpAddresses;
import registry.rpc.Freshness;
import registry.rpc.RemoteServer;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcTarget;
import registry.rpc.ServerStatusPoller;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * The RPC client that a client agent uses to reach the servers.
 *
 * <p>Server addresses come from gossip, and the client keeps a connection to each server. A server whose connection
 * works is used even if gossip suspects that it has failed. Requests other than stale reads go to the leader if
 * possible, which saves a forwarding hop.
 *
 * <p>To detect unresponsive servers and leader changes, the client probes the servers with status requests. A round of
 * probes runs every 500 ms while the client is active. While the client is idle, the interval grows with the cluster
 * size. Each round probes the following servers:
 *
 * <ul>
 *   <li>One server, which is chosen in round-robin order.
 *   <li>Unresponsive servers, with exponential backoff.
 *   <li>All servers with pending requests that are safe to retry, such as blocking queries.
 *   <li>The server that is used for stale reads, if the client is active.
 *   <li>All servers, if no leader is known or if the client is active and has pending calls.
 * </ul>
 *
 * <p>If a server does not respond to a probe, the client prefers other servers for new requests. It also moves that
 * server's pending requests to another server if they are safe to retry.
 *
 * <p>This class is thread-safe.
 */
public class RpcClient extends RetryingServerClient {
    private static final Logger log = LoggerFactory.getLogger(RpcClient.class);
    static final long PROBE_INTERVAL_MILLIS = 500;

    /**
     * The target number of probes per second from all idle agents together. Each agent derives its idle probe interval
     * from this rate and the cluster size.
     */
    private static final int IDLE_PROBES_PER_SECOND = 5;

    /** The upper limit for the idle probe interval in large clusters. */
    private static final long MAX_IDLE_PROBE_INTERVAL_MILLIS = 30_000;

    private static final long MAX_RECONNECT_DELAY_MILLIS = 1_000;

    private static final long MAX_PROBE_BACKOFF_MILLIS = 8_000;

    /**
     * How long one server may wait for a leader before the request is sent to another server. The wait is limited
     * because the first server may be partitioned from the rest of the cluster.
     */
    private static final int SERVER_LEADER_WAIT_MILLIS = 2_000;

    private final Supplier<Map<String, MembershipView.State>> members;
    private final BooleanSupplier joining;
    private final IntSupplier agentCount;
    private final Transport transport;
    private final Protocol protocol;
    private final String expectedPeerId;
    private final Map<String, Candidate> candidates = new ConcurrentSkipListMap<>();

    /**
     * The address of the server that receives stale reads. This server also receives all other requests while the
     * leader is unavailable.
     */
    private volatile String current = "";

    /** The binding that selects which cluster to use, or null if the cluster never changes. */
    private volatile @Nullable ClusterBinding binding;

    /** The round-robin counter that selects the next server to probe. */
    private int probeCounter;

    /** A known server and its last reported status. */
    static final class Candidate {
        final String address;
        private final RemoteServer remote;
        private MembershipView.@Nullable State state;
        private volatile boolean unresponsive;

        /** The time of the last failed probe. The next probe waits at least {@link #backoffMillis} from then. */
        private volatile long lastFailedProbeNanos;

        private volatile long backoffMillis;
        volatile RemoteServer.Status status = RemoteServer.Status.NONE;
        volatile long roundTripNanos;

        Candidate(RemoteServer remote) {
            this.address = remote.address();
            this.remote = remote;
        }

        boolean isResponsive() {
            return !unresponsive && remote.isConnected();
        }

        boolean isCurrent() {
            return status.freshness() == Freshness.CURRENT;
        }

        boolean isFresherThan(Candidate other) {
            return status.freshness().compareTo(other.status.freshness()) < 0;
        }

        /**
         * Records a round-trip time. Load on either host can only inflate a measurement, so a lower sample replaces the
         * estimate, and a higher one raises it by at most 25%.
         */
        void recordRoundTrip(long nanos) {
            long before = roundTripNanos;
            roundTripNanos = before == 0 ? nanos : Math.min(nanos, before + before / 4);
        }
    }

    /**
     * Creates a client that finds its servers through gossip, without a {@link ClusterBinding}.
     *
     * @param transport the transport for connections to the servers; the caller must close it
     */
    public RpcClient(MembershipView members, Transport transport, String nodeId) {
        this(members, transport, nodeId, null);
    }

    /** Creates a client for the servers of the cluster that {@code binding} selects. */
    public RpcClient(MembershipView members, ClusterBinding binding, String nodeId) {
        this(members, binding.transport(), nodeId, binding);
        binding.onChange(() -> candidates.values().forEach(server -> server.remote.dialNow()));
    }

    private RpcClient(MembershipView members, Transport transport, String nodeId, @Nullable ClusterBinding binding) {
        this(
                binding == null ? () -> ServerStatusPoller.proposedAddresses(members) : binding::serverAddresses,
                members::isJoining,
                () -> members.all().size(),
                transport,
                connectionListener -> RpcProtocols.lanClient(nodeId, connectionListener),
                "");
        this.binding = binding;
        members.onChange(this::refreshServers);
        startHealthChecks();
    }

    /**
     * Creates a client without starting it. The subclass must start the health checks.
     *
     * @param members supplies the gossip state of each server, by RPC address
     * @param joining whether the agent is still joining, so that the server list may be incomplete
     * @param agentCount supplies the number of agents that probe these servers
     * @param protocol creates the protocol, given a listener for opened and closed connections
     * @param expectedPeerId the ID that the servers must present in the handshake, or empty to accept any
     */
    RpcClient(
            Supplier<Map<String, MembershipView.State>> members,
            BooleanSupplier joining,
            IntSupplier agentCount,
            Transport transport,
            Function<Consumer<PeerConnection>, Protocol> protocol,
            String expectedPeerId) {
        this.members = members;
        this.joining = joining;
        this.agentCount = agentCount;
        this.transport = transport;
        this.protocol = protocol.apply(this::onConnectionChange);
        this.expectedPeerId = expectedPeerId;
    }

    /** Returns all servers that are not known to have left. */
    final Collection<Candidate> servers() {
        return candidates.values();
    }

    /**
     * Handles a connection that has opened or closed. Resets the probe backoff of every server, and requests a health
     * check.
     */
    private void onConnectionChange(PeerConnection connection) {
        candidates.values().forEach(server -> server.backoffMillis = 0);
        requestHealthCheck();
    }

    /** Returns whether the next round probes every server. */
    boolean probesAll(boolean idle) {
        return (!idle && pendingCalls() > 0) || leaderAddress().isEmpty();
    }

    @Override
    protected long checkServers(boolean idle) {
        ClusterBinding selected = binding;
        if (selected != null) {
            selected.setVoters(reportedByServers(RemoteServer.Status::peers));
        }
        refreshServers();
        boolean probeAll = probesAll(idle);
        int next = probeCounter++ % Math.max(1, candidates.size());
        for (Candidate server : candidates.values()) {
            boolean isNext = next-- == 0 || (!idle && server.address.equals(current));
            if (isNext || probeAll || !server.isResponsive() || server.remote.hasRetriableRequests()) {
                probe(server);
            }
        }
        return idle
                ? Math.clamp(
                        1_000L * agentCount.getAsInt() / IDLE_PROBES_PER_SECOND,
                        IDLE_CHECK_INTERVAL_MILLIS,
                        MAX_IDLE_PROBE_INTERVAL_MILLIS)
                : PROBE_INTERVAL_MILLIS;
    }

    /**
     * Updates the list of servers. Connects to each new address, and disconnects from each address that is no longer
     * listed. A server that gossip reports as failed stays in the list, because it may recover at any time.
     */
    final synchronized void refreshServers() {
        Map<String, MembershipView.State> servers = members.get();
        candidates.values().removeIf(server -> {
            boolean gone = !servers.containsKey(server.address);
            if (gone) {
                server.remote.close();
            }
            return gone;
        });
        servers.forEach((address, state) -> {
            Candidate server = candidates.computeIfAbsent(address, this::dial);
            if (state != server.state) {
                if (state == MembershipView.State.ALIVE) {
                    server.remote.dialNow();
                }
                server.state = state;
                requestHealthCheck();
            }
        });
    }

    private Candidate dial(String address) {
        InetSocketAddress socketAddress = IpAddresses.socketAddress(address);
        PeerDialer peer = transport.dial(
                expectedPeerId, protocol, () -> hasCluster() ? socketAddress : null, MAX_RECONNECT_DELAY_MILLIS);
        return new Candidate(new RemoteServer(address, peer, false));
    }

    private boolean hasCluster() {
        ClusterBinding selected = binding;
        return selected == null || selected.clusterId().isPresent();
    }

    /** Requests the status of a server, with exponential backoff while it does not respond. */
    private void probe(Candidate server) {
        if (System.nanoTime() - server.lastFailedProbeNanos < TimeUnit.MILLISECONDS.toNanos(server.backoffMillis)) {
            return;
        }
        server.remote.requestStatus(
                (status, nanos) -> {
                    server.recordRoundTrip(nanos);
                    server.unresponsive = false;
                    server.backoffMillis = 0;
                    boolean hasChanged = !status.leader().equals(server.status.leader())
                            || !status.peers().equals(server.status.peers());
                    server.status = status;
                    abandonIfLagging(server);
                    if (hasChanged) {
                        requestHealthCheck();
                    }
                },
                () -> {
                    server.backoffMillis =
                            Math.min(2 * server.backoffMillis + PROBE_INTERVAL_MILLIS, MAX_PROBE_BACKOFF_MILLIS);
                    server.lastFailedProbeNanos = System.nanoTime();
                    if (!server.unresponsive) {
                        server.unresponsive = true;
                        log.warn("server is not responding, preferring other servers: server={}", server.address);
                    }
                    // Abort this server's pending requests that are safe to retry, so that they move to another server.
                    // Skip this if no server is responsive, because the retries would only add load.
                    if (candidates.values().stream().anyMatch(Candidate::isResponsive)) {
                        server.remote.abandon();
                    }
                });
    }

    /**
     * Returns the address of the current leader. If the responsive servers disagree, returns the address that is
     * reported most often. Returns empty if no responsive server knows a leader.
     */
    @Override
    public Optional<String> leaderAddress() {
        Map<String, Integer> votes = new HashMap<>();
        Optional<String> leader = Optional.empty();
        for (Candidate server : candidates.values()) {
            String seen = server.status.leader();
            if (server.isResponsive()
                    && !seen.isEmpty()
                    && votes.merge(seen, 1, Integer::sum)
                            > leader.map(votes::get).orElse(0)) {
                leader = Optional.of(seen);
            }
        }
        return leader;
    }

    @Override
    public List<String> peers() {
        List<String> peers = reportedByServers(RemoteServer.Status::peers);
        return peers.isEmpty() ? List.copyOf(candidates.keySet()) : peers;
    }

    @Override
    public List<String> datacenters() {
        return reportedByServers(RemoteServer.Status::datacenters);
    }

    /**
     * Returns a field of the status that the leader reported. If the leader is unavailable or its value is empty,
     * returns the first non-empty value from another responsive server.
     */
    private List<String> reportedByServers(Function<RemoteServer.Status, List<String>> field) {
        Candidate leaderCandidate = leaderAddress().map(candidates::get).orElse(null);
        return Stream.concat(Stream.ofNullable(leaderCandidate), candidates.values().stream())
                .filter(Candidate::isResponsive)
                .map(server -> field.apply(server.status))
                .filter(values -> !values.isEmpty())
                .findFirst()
                .orElse(List.of());
    }

    @Override
    public void close() {
        super.close();
        candidates.values().forEach(server -> server.remote.close());
    }

    @Override
    protected @Nullable RpcTarget selectServer(boolean stale, @Nullable RpcTarget failed) {
        Candidate leaderCandidate =
                stale ? null : leaderAddress().map(candidates::get).orElse(null);
        if (leaderCandidate != null && isUsable(leaderCandidate, failed)) {
            return leaderCandidate.remote;
        }
        // Keep using the current server unless another one is more up to date. Switching between
        // servers could make the indexes of stale reads go backward.
        Candidate currentServer = candidates.get(current);
        Candidate best = currentServer != null && isUsable(currentServer, failed) ? currentServer : null;
        Candidate last = null;
        // The random order spreads the agents over servers that are equally up to date.
        List<Candidate> shuffled = new ArrayList<>(candidates.values());
        Collections.shuffle(shuffled, ThreadLocalRandom.current());
        for (Candidate server : shuffled) {
            if (isUsable(server, failed) && (best == null || server.isFresherThan(best))) {
                best = server;
            }
            last = server.remote.isConnected() ? server : last;
        }
        if (best != null) {
            current = best.address;
            return best.remote;
        }
        return last == null ? null : last.remote;
    }

    /**
     * Aborts the given server's pending requests if that server is lagging and another server is up to date. The
     * aborted requests are then retried on another server. Only requests that are safe to retry, such as blocking
     * queries, are aborted.
     */
    private void abandonIfLagging(Candidate server) {
        boolean hasCurrentServer =
                candidates.values().stream().anyMatch(other -> other.isResponsive() && other.isCurrent());
        if (!server.isCurrent() && hasCurrentServer) {
            server.remote.abandon();
        }
    }

    private static boolean isUsable(Candidate server, @Nullable RpcTarget failed) {
        return server.remote != failed && server.isResponsive();
    }

    @Override
    protected ApiException noServerError() {
        if (candidates.isEmpty()) {
            return new ApiException(ApiException.Kind.NO_LEADER, "No known Consul servers");
        }
        ApiException noLeader = ApiException.noLeader();
        return new ApiException(noLeader.kind(), noLeader.text() + ": " + unreachableReason());
    }

    @Override
    public Optional<String> clusterProblem() {
        Optional<String> problem = bindingProblem();
        if (problem.isPresent() || binding == null || binding.clusterId().isPresent()) {
            return problem;
        }
        return Optional.of("this agent has not reached a server yet%s. %s"
                .formatted(
                        candidates.isEmpty() ? "" : " (" + unreachableReason() + ")", ServerStatus.CONNECTION_ADVICE));
    }

    private Optional<String> bindingProblem() {
        return Optional.ofNullable(binding).flatMap(ClusterBinding::problem);
    }

    /** Returns the most specific known reason why no server responds. */
    protected String unreachableReason() {
        return bindingProblem()
                .or(() -> transport.rejectionReason(candidates.keySet()))
                .orElseGet(() -> "no response from " + String.join(", ", candidates.keySet()));
    }

    @Override
    protected boolean expectsServers() {
        return !candidates.isEmpty() || joining.getAsBoolean();
    }

    @Override
    protected int maxServerLeaderWaitMillis() {
        return SERVER_LEADER_WAIT_MILLIS;
    }
}
