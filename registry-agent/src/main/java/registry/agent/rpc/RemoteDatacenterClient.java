package registry.agent.rpc;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.identity.MembershipView;
import registry.common.net.IpAddresses;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcTarget;
import registry.rpc.transport.Transport;

/**
 * The RPC client that a server uses to reach the servers of a remote datacenter. Unlike a client agent's
 * {@link RpcClient}, it takes the addresses from the {@link WanDirectory} instead of gossip.
 *
 * <p>While no server responds, requests wait and retry. After seven seconds the datacenter is considered unreachable,
 * and requests fail fast until a server responds again.
 */
final class RemoteDatacenterClient extends RpcClient {
    private static final Logger log = LoggerFactory.getLogger(RemoteDatacenterClient.class);
    private static final long UNREACHABLE_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(LEADER_WAIT_TIMEOUT_MILLIS);

    /** The interval between status requests while idle. It is long in order to minimize WAN traffic. */
    private static final long IDLE_PROBE_INTERVAL_MILLIS = 30_000;

    private static final int MAX_VOTERS = 16;

    private final String datacenter;
    private final long startNanos = System.nanoTime();
    private final Transport transport;

    // These two fields are confined to the thread that calls checkServers().
    private boolean serverListChecked;
    private boolean wasUnreachable;

    private volatile boolean responsive;
    private volatile List<String> voters = List.of();

    /**
     * The time from which the datacenter's downtime is measured. While the datacenter is responsive, this is the time
     * of the latest health check. During an outage, it is the time of the first check that found no responsive server.
     */
    private volatile long lastResponsiveNanos = System.nanoTime();

    /**
     * Creates and starts the client.
     *
     * @param localDatacenter the datacenter of this server
     * @param transport the transport, which is closed with this client
     * @param addresses supplies the addresses that belong to the remote datacenter
     */
    RemoteDatacenterClient(
            String localDatacenter,
            String datacenter,
            Transport transport,
            Supplier<Map<String, MembershipView.State>> addresses) {
        super(
                addresses,
                () -> true,
                () -> 1,
                transport,
                connectionListener -> RpcProtocols.wanClient(localDatacenter, connectionListener),
                datacenter);
        this.datacenter = datacenter;
        this.transport = transport;
        startHealthChecks();
    }

    boolean isResponsive(String address) {
        return servers().stream().anyMatch(server -> server.address.equals(address) && server.isResponsive());
    }

    /**
     * Returns the addresses of the voters that the responsive servers report, or the previous result if there is no
     * such report. Two kinds of servers are ignored: one without a leader, whose list may be outdated, and one that
     * does not list the address at which it was reached, as happens behind NAT.
     */
    List<String> learnVoters() {
        List<String> reported = servers().stream()
                .filter(server ->
                        server.isResponsive() && !server.status.leader().isEmpty())
                .filter(server -> server.status.peers().contains(server.address))
                .flatMap(server -> server.status.peers().stream())
                .filter(IpAddresses::isIpWithPort)
                .distinct()
                .limit(MAX_VOTERS)
                .toList();
        if (!reported.isEmpty()) {
            voters = reported;
        }
        return voters;
    }

    @Override
    protected long checkServers(boolean idle) {
        long delayMillis = super.checkServers(idle);
        boolean anyResponsive = updateResponsiveness();
        if (wasUnreachable != isUnreachable()) {
            wasUnreachable = !wasUnreachable;
            if (wasUnreachable) {
                log.warn("remote datacenter is unreachable: datacenter={}", datacenter);
            } else {
                log.info("remote datacenter is reachable again: datacenter={}", datacenter);
            }
        }
        if (anyResponsive
                && !serverListChecked
                && System.nanoTime() - startNanos > WanDirectory.DISCOVERY_TIMEOUT_NANOS) {
            serverListChecked = true;
            // Addresses are not learned behind NAT or over unauthenticated connections.
            if (servers().size() < peers().size()) {
                log.warn(
                        "some servers of a remote datacenter have not been "
                                + "discovered; list all servers of that datacenter in "
                                + "retry_join_wan so that requests can fail over: discovered={} total={} datacenter={}",
                        servers().size(),
                        peers().size(),
                        datacenter);
            }
        }
        return idle && anyResponsive && pendingCalls() == 0 ? IDLE_PROBE_INTERVAL_MILLIS : delayMillis;
    }

    @Override
    boolean probesAll(boolean idle) {
        // A probe starts the read timeout, so a dead link closes all connections together. Probing
        // one server per idle interval could also miss the replacement of the voters.
        return true;
    }

    private boolean updateResponsiveness() {
        boolean anyResponsive = servers().stream().anyMatch(Candidate::isResponsive);
        if (anyResponsive || responsive) {
            lastResponsiveNanos = System.nanoTime();
        }
        responsive = anyResponsive;
        return anyResponsive;
    }

    /** Selects a server, or returns null if no server is responsive. */
    @Override
    protected @Nullable RpcTarget selectServer(boolean stale, @Nullable RpcTarget failed) {
        return updateResponsiveness() ? super.selectServer(stale, failed) : null;
    }

    @Override
    protected ApiException noServerError() {
        return new ApiException(
                isUnreachable() ? ApiException.Kind.UNREACHABLE : ApiException.Kind.NO_LEADER,
                "Remote DC has no server currently reachable: " + datacenter + ": " + unreachableReason());
    }

    private boolean isUnreachable() {
        return System.nanoTime() - lastResponsiveNanos > UNREACHABLE_TIMEOUT_NANOS;
    }

    long roundTripNanos() {
        return servers().stream()
                .filter(Candidate::isResponsive)
                .mapToLong(server -> server.roundTripNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    /**
     * Returns the remote servers as WAN members, with the addresses at which this server reaches them. The reported
     * state may be out of date, because the servers are probed only every 30 seconds while no requests are sent to
     * them. This method also triggers a health check, so that the next call returns fresher data.
     */
    List<Member> members() {
        requestHealthCheck();
        var members = new ArrayList<Member>();
        for (Candidate server : servers()) {
            Member self = server.status.self();
            if (self != null) {
                String host = IpAddresses.shortest(
                        IpAddresses.socketAddress(server.address).getAddress());
                int state = server.isResponsive() ? Member.ALIVE : Member.FAILED;
                members.add(Member.of(self.name(), host, self.port(), self.tags(), state));
            }
        }
        return members;
    }

    @Override
    public void close() {
        super.close();
        transport.close();
    }
}
