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
import registry.common.net.IpAddresses;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcTarget;
import registry.rpc.membership.MembershipView;
import registry.rpc.transport.Transport;

/**
 * The servers of another datacenter, as a server of this one uses them: like a client agent, but by
 * the addresses of the configuration. While none answers, requests wait for one; after seven
 * seconds they fail at once, until one answers again.
 */
final class RemoteDatacenterClient extends RpcClient {
    private static final Logger LOG = LoggerFactory.getLogger(RemoteDatacenterClient.class);
    private static final long HOLD_NANOS = TimeUnit.MILLISECONDS.toNanos(HOLD_MILLIS);

    /** Between two status requests while nothing is asked, to keep the line free. */
    private static final long REST_MILLIS = 30_000;

    private final String datacenter;
    private final long began = System.nanoTime();
    private final Transport transport;

    // Used by checkServers only.
    private boolean isCompared;
    private boolean wasAway;

    private volatile boolean answering;

    /** When a server was last seen to answer, or found not to answer any more. */
    private volatile long answered = System.nanoTime();

    /**
     * @param own the datacenter of this server
     * @param transport is closed with this object
     * @param addresses those that are listed and belong to the datacenter
     */
    RemoteDatacenterClient(
            String own,
            String datacenter,
            Transport transport,
            Supplier<Map<String, MembershipView.State>> addresses) {
        super(
                addresses,
                () -> true,
                () -> 1,
                transport,
                moved -> RpcProtocols.wanClient(own, moved),
                datacenter);
        this.datacenter = datacenter;
        this.transport = transport;
        start();
    }

    boolean answers(String address) {
        return servers().stream()
                .anyMatch(server -> server.address.equals(address) && server.answers());
    }

    @Override
    protected long checkServers(boolean quiet) {
        long pause = super.checkServers(quiet);
        boolean isAnswering = checkAnswers();
        if (wasAway != isAway()) {
            wasAway = !wasAway;
            LOG.warn("datacenter {} {}", datacenter, wasAway ? "can't be reached" : "is back");
        }
        if (isAnswering && !isCompared && System.nanoTime() - began > WanDirectory.FOUND_NANOS) {
            isCompared = true;
            // Files for Consul often list one server, which finds the others by gossip.
            if (servers().size() < peers().size()) {
                LOG.warn(
                        "retry_join_wan lists {} of {} servers of datacenter {}, which can't be asked while these are down",
                        servers().size(),
                        peers().size(),
                        datacenter);
            }
        }
        return quiet && isAnswering && pendingCalls() == 0 ? REST_MILLIS : pause;
    }

    private boolean checkAnswers() {
        boolean now = servers().stream().anyMatch(Candidate::answers);
        if (now || answering) {
            answered = System.nanoTime();
        }
        answering = now;
        return now;
    }

    /** Not a server that is connected and silent: the line may be cut. */
    @Override
    protected @Nullable RpcTarget pick(boolean stale, @Nullable RpcTarget failed) {
        return checkAnswers() ? super.pick(stale, failed) : null;
    }

    @Override
    protected ApiException noServer() {
        return new ApiException(
                isAway() ? ApiException.Kind.UNREACHABLE : ApiException.Kind.NO_LEADER,
                "Remote DC has no server currently reachable: " + datacenter + ": " + silence());
    }

    private boolean isAway() {
        return System.nanoTime() - answered > HOLD_NANOS;
    }

    long roundTripNanos() {
        return servers().stream()
                .filter(Candidate::answers)
                .mapToLong(server -> server.roundTripNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    /**
     * The servers as gossip members, by the addresses at which this one reaches them. They are
     * asked for their state again, which is up to 30 s old; the next answer has it.
     */
    List<Member> members() {
        checkSoon();
        var members = new ArrayList<Member>();
        for (Candidate server : servers()) {
            Member self = server.status.self();
            if (self != null) {
                String host =
                        IpAddresses.socketAddress(server.address).getAddress().getHostAddress();
                int state = server.answers() ? Member.ALIVE : Member.FAILED;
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
