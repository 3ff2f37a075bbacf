package registry.agent.rpc;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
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
import registry.common.net.IpAddresses;
import registry.rpc.Freshness;
import registry.rpc.RemoteServer;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcTarget;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.ServerMonitor;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * The servers as a client agent uses them. Gossip has their addresses, and a connection to each
 * shows whether it answers. Gossip's suspicions have no effect: a connection that works is used.
 *
 * <p>While a call runs, each server is asked for the leader every half second; else only one, in
 * turn, and those with blocked reads, the less often the more agents there are. Calls go to the
 * leader first, which saves a hop. A server that does not answer is avoided, and its reads are sent
 * to others.
 */
public class RpcClient extends RetryingServerClient {
    private static final Logger log = LoggerFactory.getLogger(RpcClient.class);
    static final long PROBE_MILLIS = 500;

    /** While no call runs, all agents together ask a server so many times a second... */
    private static final int RATE = 5;

    /** ... but each at least so often. */
    private static final long MAX_QUIET_MILLIS = 30_000;

    private static final long MAX_PAUSE_MILLIS = 1_000;

    /** The most after which a server that does not answer is asked again. */
    private static final long MAX_SILENCE_MILLIS = 8_000;

    /** A server that finds no leader for this long may be cut off; another may have one. */
    private static final int PATIENCE_MILLIS = 2_000;

    private final Supplier<Map<String, MembershipView.State>> members;
    private final BooleanSupplier joining;
    private final IntSupplier agents;
    private final Transport transport;
    private final Protocol protocol;
    private final String to;
    private final Map<String, Candidate> known = new ConcurrentSkipListMap<>();

    /** The server for stale reads, and for other requests while the leader is unavailable. */
    private volatile String current = "";

    /** Null if the cluster never changes. */
    private volatile @Nullable ClusterBinding binding;

    /** Which server is asked next while no call runs. */
    private int turn;

    /** A server that may be asked, and its last status. */
    static final class Candidate {
        final String address;
        private final RemoteServer remote;
        private MembershipView.@Nullable State state;
        private volatile boolean silent;

        /** Since when it is asked less and less often, and after which pause next. */
        private volatile long silentSince;

        private volatile long pause;
        volatile RemoteServer.Status status = RemoteServer.Status.NONE;
        volatile long roundTripNanos;

        Candidate(RemoteServer remote) {
            this.address = remote.address();
            this.remote = remote;
        }

        boolean answers() {
            return !silent && remote.isConnected();
        }

        boolean isCurrent() {
            return status.freshness() == Freshness.CURRENT;
        }

        boolean isFresherThan(Candidate other) {
            return status.freshness().compareTo(other.status.freshness()) < 0;
        }

        /** A busy machine only adds to a round trip, so a longer one counts little by little. */
        void measured(long nanos) {
            long before = roundTripNanos;
            roundTripNanos = before == 0 ? nanos : Math.min(nanos, before + before / 4);
        }
    }

    /**
     * Creates a client whose cluster never changes.
     *
     * @param transport dials the servers; its owner closes it
     */
    public RpcClient(MembershipView members, Transport transport, String nodeId) {
        this(members, transport, nodeId, null);
    }

    /** Creates a client that uses the servers of the cluster that the binding selects. */
    public RpcClient(MembershipView members, ClusterBinding binding, String nodeId) {
        this(members, binding.transport(), nodeId, binding);
        binding.onChange(() -> known.values().forEach(server -> server.remote.dialNow()));
    }

    private RpcClient(
            MembershipView members,
            Transport transport,
            String nodeId,
            @Nullable ClusterBinding binding) {
        this(
                binding == null
                        ? () -> ServerMonitor.proposedAddresses(members)
                        : binding::serverAddresses,
                members::isJoining,
                () -> members.all().size(),
                transport,
                moved -> RpcProtocols.lanClient(nodeId, moved),
                "");
        this.binding = binding;
        members.onChange(this::follow);
        start();
    }

    /**
     * For subclasses, which call {@link #start} themselves.
     *
     * @param members the servers by their RPC addresses
     * @param joining whether members may be missing
     * @param agents how many ask these servers
     * @param protocol made with what it tells when a connection begins or ends
     * @param to the ID that the servers must have in the handshake; empty for any
     */
    RpcClient(
            Supplier<Map<String, MembershipView.State>> members,
            BooleanSupplier joining,
            IntSupplier agents,
            Transport transport,
            Function<Consumer<PeerConnection>, Protocol> protocol,
            String to) {
        this.members = members;
        this.joining = joining;
        this.agents = agents;
        this.transport = transport;
        this.protocol = protocol.apply(this::moved);
        this.to = to;
    }

    /** All servers that are not known to have left. */
    final Collection<Candidate> servers() {
        return known.values();
    }

    /** A connection has begun, so its server may answer again, or has ended. */
    private void moved(PeerConnection connection) {
        known.values().forEach(server -> server.pause = 0);
        checkSoon();
    }

    @Override
    protected long checkServers(boolean quiet) {
        ClusterBinding selected = binding;
        if (selected != null) {
            selected.setVoters(heard(RemoteServer.Status::peers));
        }
        follow();
        boolean all = !quiet && pendingCalls() > 0 || leader().isEmpty();
        int next = turn++ % Math.max(1, known.size());
        for (Candidate server : known.values()) {
            boolean isNext = next-- == 0 || (!quiet && server.address.equals(current));
            if (isNext || all || !server.answers() || server.remote.isAsked()) {
                probe(server);
            }
        }
        return quiet
                ? Math.clamp(
                        1_000L * agents.getAsInt() / RATE, QUIET_CHECK_MILLIS, MAX_QUIET_MILLIS)
                : PROBE_MILLIS;
    }

    /** Removes servers that have left or moved. One that has only failed may return at any time. */
    final synchronized void follow() {
        Map<String, MembershipView.State> servers = members.get();
        known.values()
                .removeIf(server -> {
                    boolean gone = !servers.containsKey(server.address);
                    if (gone) {
                        server.remote.close();
                    }
                    return gone;
                });
        servers.forEach((address, state) -> {
            Candidate server = known.computeIfAbsent(address, this::dial);
            if (state != server.state) {
                if (state == MembershipView.State.ALIVE) {
                    server.remote.dialNow();
                }
                server.state = state;
                checkSoon();
            }
        });
    }

    private Candidate dial(String address) {
        InetSocketAddress at = IpAddresses.socketAddress(address);
        PeerDialer peer =
                transport.dial(to, protocol, () -> hasCluster() ? at : null, MAX_PAUSE_MILLIS);
        return new Candidate(new RemoteServer(address, peer, false));
    }

    private boolean hasCluster() {
        ClusterBinding selected = binding;
        return selected == null || !selected.clusterId().isEmpty();
    }

    /** A server that is too busy to answer is asked less and less often. */
    private void probe(Candidate server) {
        if (System.nanoTime() - server.silentSince < TimeUnit.MILLISECONDS.toNanos(server.pause)) {
            return;
        }
        server.remote.status(
                (status, nanos) -> {
                    server.measured(nanos);
                    server.silent = false;
                    server.pause = 0;
                    boolean isNews = !status.leader().equals(server.status.leader());
                    server.status = status;
                    abandonIfLagging(server);
                    if (isNews) {
                        checkSoon();
                    }
                },
                () -> {
                    server.pause = Math.min(2 * server.pause + PROBE_MILLIS, MAX_SILENCE_MILLIS);
                    server.silentSince = System.nanoTime();
                    if (!server.silent) {
                        server.silent = true;
                        log.warn("a server is silent, others are asked: server={}", server.address);
                    }
                    // When none answers, asking another only adds to their work.
                    if (known.values().stream().anyMatch(Candidate::answers)) {
                        server.remote.abandon();
                    }
                });
    }

    /** The view of the majority of those that answer. */
    @Override
    public String leader() {
        Map<String, Integer> votes = new HashMap<>();
        String leader = "";
        for (Candidate server : known.values()) {
            String seen = server.status.leader();
            if (server.answers()
                    && !seen.isEmpty()
                    && votes.merge(seen, 1, Integer::sum) > votes.getOrDefault(leader, 0)) {
                leader = seen;
            }
        }
        return leader;
    }

    @Override
    public List<String> peers() {
        List<String> peers = heard(RemoteServer.Status::peers);
        return peers.isEmpty() ? List.copyOf(known.keySet()) : peers;
    }

    @Override
    public List<String> datacenters() {
        return heard(RemoteServer.Status::datacenters);
    }

    /** What the leader says, else another server that says something. */
    private List<String> heard(Function<RemoteServer.Status, List<String>> part) {
        Candidate leading = known.get(leader());
        return Stream.concat(Stream.ofNullable(leading), known.values().stream())
                .filter(Candidate::answers)
                .map(server -> part.apply(server.status))
                .filter(texts -> !texts.isEmpty())
                .findFirst()
                .orElse(List.of());
    }

    @Override
    public void close() {
        super.close();
        known.values().forEach(server -> server.remote.close());
    }

    @Override
    protected @Nullable RpcTarget pick(boolean stale, @Nullable RpcTarget failed) {
        Candidate leading = stale ? null : known.get(leader());
        if (leading != null && isGood(leading, failed)) {
            return leading.remote;
        }
        // Keep the current server unless another is fresher, so that indexes do not go back.
        Candidate stays = known.get(current);
        Candidate best = stays != null && isGood(stays, failed) ? stays : null;
        Candidate last = null;
        for (Candidate server : known.values()) {
            if (isGood(server, failed) && (best == null || server.isFresherThan(best))) {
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

    /** Moves the pending requests of a lagging server, including blocking queries, to another. */
    private void abandonIfLagging(Candidate server) {
        boolean hasCurrentServer =
                known.values().stream().anyMatch(other -> other.answers() && other.isCurrent());
        if (!server.isCurrent() && hasCurrentServer) {
            server.remote.abandon();
        }
    }

    private static boolean isGood(Candidate server, @Nullable RpcTarget failed) {
        return server.remote != failed && server.answers();
    }

    @Override
    protected ApiException noServer() {
        if (known.isEmpty()) {
            return new ApiException(ApiException.Kind.NO_LEADER, "No known Consul servers");
        }
        ApiException noLeader = ApiException.noLeader();
        return new ApiException(noLeader.kind(), noLeader.text() + ": " + silence());
    }

    @Override
    public Optional<String> clusterProblem() {
        return Optional.ofNullable(binding).flatMap(ClusterBinding::problem);
    }

    /** Why no server answers. */
    protected String silence() {
        return clusterProblem()
                .or(() -> transport.refusal(known.keySet()))
                .orElseGet(() -> "no answer from " + String.join(", ", known.keySet()));
    }

    @Override
    protected boolean knowsServers() {
        return !known.isEmpty() || joining.getAsBoolean();
    }

    @Override
    protected int patienceMillis() {
        return PATIENCE_MILLIS;
    }
}
