package registry.agent.gossip.seed;

import static java.util.stream.Collectors.toSet;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.agent.gossip.protocol.Seed;
import registry.agent.gossip.transport.GossipConfig;
import registry.agent.gossip.transport.GossipEventLoop;
import registry.api.ApiException;
import registry.common.net.IpAddresses;

/**
 * Starts the join attempts of an agent, both periodically and on request, and records which node
 * has responded at each join address. {@code MembershipProtocol} sends the join requests. This
 * class is thread-safe.
 */
public final class JoinCoordinator {
    /**
     * The initial backoff between join attempts, which doubles up to {@code retry_interval}. The
     * value is short because agents often start together. The first attempt then fails if the other
     * agent is not listening yet.
     */
    private static final long INITIAL_JOIN_BACKOFF_MILLIS = 1_000;

    /**
     * The maximum backoff between join attempts while this agent is isolated. An agent is isolated
     * if it knows no other live member. A client agent is also isolated if it knows no live server.
     */
    private static final long MAX_ISOLATED_BACKOFF_MILLIS = 8_000;

    private static final long JOIN_TIMEOUT_NANOS = 5_000_000_000L;

    private final GossipConfig config;
    private final MemberRecord self;
    private final MemberTable table;
    private final RetryJoin seeds;
    private final JoinDialer dialer;
    private final GossipEventLoop protocol;
    private final ObjLongConsumer<Runnable> scheduler;

    /**
     * A map from each current join address to the node that last responded at that address. The
     * value is empty if no node has responded yet.
     */
    private final Map<String, Optional<MemberRecord>> joinResponses = new ConcurrentHashMap<>();

    /** The time when the last join attempt started, as returned by {@link GossipEventLoop#now}. */
    private volatile long lastJoinAttempt;

    /**
     * Creates a coordinator that has not started joining.
     *
     * @param self any version of this node's record
     * @param scheduler runs a task after a delay in milliseconds
     */
    public JoinCoordinator(
            GossipConfig config,
            MemberRecord self,
            MemberTable table,
            RetryJoin seeds,
            JoinDialer dialer,
            GossipEventLoop protocol,
            ObjLongConsumer<Runnable> scheduler) {
        this.config = config;
        this.self = self;
        this.table = table;
        this.seeds = seeds;
        this.dialer = dialer;
        this.protocol = protocol;
        this.scheduler = scheduler;
    }

    /** Starts the periodic join attempts, which continue until the scheduler stops. */
    public void start() {
        retryJoin(INITIAL_JOIN_BACKOFF_MILLIS);
    }

    /**
     * Contacts the seeds if a join attempt is due, and schedules the next call. The backoff between
     * attempts doubles up to {@code retry_interval}. While this node is isolated, the backoff is
     * limited to eight seconds, so that the node finds replacement servers quickly. A node is
     * isolated if it knows no other live member, or if it is a client that knows no live server.
     */
    private void retryJoin(long backoffMillis) {
        List<MemberRecord> others = table.liveExcept(self.process());
        long limit = Math.max(1, config.options().retryInterval().toMillis());
        boolean lacksServers =
                others.isEmpty()
                        || !config.server() && others.stream().noneMatch(MemberRecord::server);
        if (backoffMillis <= MAX_ISOLATED_BACKOFF_MILLIS
                || lacksServers
                || GossipEventLoop.now() - lastJoinAttempt >= backoffMillis) {
            contactSeeds();
        }
        long delayMillis = Math.min(Math.min(backoffMillis, limit), MAX_ISOLATED_BACKOFF_MILLIS);
        scheduler.accept(() -> retryJoin(Math.min(2 * backoffMillis, limit)), delayMillis);
    }

    /** Starts a join attempt in the background. */
    public void contactSeeds() {
        lastJoinAttempt = GossipEventLoop.now();
        Thread.startVirtualThread(() -> {
            List<Seed> all = seeds.seeds();
            Set<String> joinAddresses =
                    all.stream()
                            .filter(Seed::isJoinAddress)
                            .map(Seed::addressText)
                            .collect(toSet());
            joinResponses.keySet().retainAll(joinAddresses);
            joinAddresses.forEach(address -> joinResponses.putIfAbsent(address, Optional.empty()));
            protocol.accept(new ProtocolEvent.Seeds(all));
        });
    }

    /**
     * Returns the live member at a join address, or else the node that responded to a join request
     * at that address. Returns null if there is neither.
     */
    private @Nullable MemberRecord nodeAt(String joinAddress) {
        return table.findAt(IpAddresses.socketAddress(joinAddress))
                .filter(MemberRecord::isLive)
                .or(() -> joinResponses.getOrDefault(joinAddress, Optional.empty()))
                .orElse(null);
    }

    /** Records the node that has responded at an address, if that address is a join address. */
    public void onResponse(String joinAddress, MemberRecord responder) {
        joinResponses.replace(joinAddress, Optional.of(responder));
    }

    /** Returns the IDs of the nodes at the join addresses. */
    public Set<String> joinTargets() {
        return joinResponses.keySet().stream()
                .map(this::nodeAt)
                .filter(Objects::nonNull)
                .map(MemberRecord::id)
                .collect(toSet());
    }

    /** Implements {@code Membership.join}. */
    public int join(List<String> addresses) {
        List<Seed> reachable = dialer.dialAll(addresses);
        reachable.forEach(seed -> joinResponses.put(seed.addressText(), Optional.empty()));
        protocol.accept(new ProtocolEvent.Seeds(reachable));
        // Like Consul, wait until the joined nodes are in the member list. Stop waiting after five
        // seconds.
        long deadline = System.nanoTime() + JOIN_TIMEOUT_NANOS;
        while (System.nanoTime() < deadline && !reachable.stream().allMatch(this::isJoinFinished)) {
            LockSupport.parkNanos(20_000_000);
        }
        return requireSameDatacenter(reachable);
    }

    private boolean isJoinFinished(Seed seed) {
        MemberRecord responder = nodeAt(seed.addressText());
        return responder != null
                && (isInOtherDatacenter(responder)
                        || table.findByProcess(responder.process()).isPresent());
    }

    /**
     * Counts the joined addresses. An address does not count if a node of another datacenter
     * responded there.
     *
     * @return the number of successful joins, which is at least one
     * @throws ApiException with Consul's message if all addresses belong to other datacenters
     */
    public int requireSameDatacenter(List<Seed> joined) {
        List<String> errors = new ArrayList<>();
        for (Seed seed : joined) {
            MemberRecord responder = nodeAt(seed.addressText());
            if (responder != null && isInOtherDatacenter(responder)) {
                errors.add(
                        "Failed to join %s: Member '%s' part of wrong datacenter '%s'"
                                .formatted(
                                        IpAddresses.shortest(seed.address().getAddress()),
                                        responder.name(),
                                        responder.datacenter()));
            }
        }
        if (errors.size() == joined.size()) {
            throw JoinDialer.failure(errors);
        }
        return joined.size() - errors.size();
    }

    private boolean isInOtherDatacenter(MemberRecord member) {
        return !member.datacenter().equals(self.datacenter());
    }
}
