package registry.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.InetSocketAddress;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.encryption.Admission.Role;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.common.net.IpAddresses;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * A poller that requests the {@link ServerStatus} of the servers at a set of addresses. The protocol works across
 * clusters, so an agent can find out which cluster a server belongs to before sending it any other request. This class
 * is thread-safe.
 */
public final class ServerStatusPoller implements AutoCloseable {
    /** The maximum number of server addresses that are taken from gossip. */
    private static final int MAX_ADDRESSES = 64;

    private static final int MAX_ADDRESS_BYTES = 64;
    private static final byte PROTOCOL_ID = 4;
    private static final byte STATUS = 1;
    private static final int MAX_FRAME_BYTES = 64 << 10;
    private static final long REQUEST_TIMEOUT_MILLIS = 5_000;
    private static final long MAX_RECONNECT_DELAY_MILLIS = 500;

    private static final Logger log = LoggerFactory.getLogger(ServerStatusPoller.class);

    private final Transport transport;
    private final String datacenter;
    private final String nodeId;
    private final byte[] requestBody;
    private final Runnable onChange;
    private final Map<String, Target> targets = new ConcurrentHashMap<>();

    /**
     * Creates a poller with no addresses.
     *
     * @param datacenter the local datacenter; servers in other datacenters are ignored
     * @param address the RPC address of the polling server, or an empty string on a client agent
     * @param onChange called when a server connects, or reports a change other than
     *     {@linkplain ServerStatus#withoutProgress progress}; must not block
     */
    public ServerStatusPoller(
            Transport transport, String datacenter, String nodeId, String address, Runnable onChange) {
        this.requestBody = address.getBytes(UTF_8);
        this.transport = transport;
        this.datacenter = datacenter;
        this.nodeId = nodeId;
        this.onChange = onChange;
    }

    /**
     * Returns the server side of the status protocol.
     *
     * @param onCaller receives the unverified RPC address of each server that sends a request
     */
    public static Protocol service(String nodeId, Supplier<ServerStatus> status, Consumer<String> onCaller) {
        return protocol(nodeId, request -> {
            byte[] address = request.body();
            if (address.length > 0 && address.length <= MAX_ADDRESS_BYTES) {
                onCaller.accept(new String(address, UTF_8));
            }
            request.reply(Json.write(status.get()));
        });
    }

    private static Protocol protocol(String nodeId, PeerConnection.Handler handler) {
        return new Protocol(
                PROTOCOL_ID,
                nodeId,
                handler,
                MAX_FRAME_BYTES,
                /* maxQueueBytes= */ 2 * MAX_FRAME_BYTES,
                Thread.ofVirtual().name("status-connection-", 0).factory(),
                Role.CLIENT,
                /* isClusterScoped= */ false,
                /* featureLevel= */ 0);
    }

    /**
     * Returns the RPC addresses that servers advertise in gossip, each with the server's gossip state. The addresses
     * have not been verified. Servers that have left are omitted.
     *
     * <p>At most 64 addresses are returned. Servers at this agent's join addresses have the highest priority, followed
     * by live servers.
     */
    public static Map<String, MembershipView.State> proposedAddresses(MembershipView members) {
        return proposedAddresses(members.all(), members.joinTargets());
    }

    /** Returns {@link #proposedAddresses(MembershipView)} for a snapshot of the members. */
    public static Map<String, MembershipView.State> proposedAddresses(
            List<MembershipView.Peer> members, Set<String> joinTargets) {
        Map<String, MembershipView.State> addresses = new HashMap<>();
        members.stream()
                .filter(member ->
                        member.server() && member.rpcPort() > 0 && member.state() != MembershipView.State.LEFT)
                .sorted(Comparator.comparing((MembershipView.Peer member) -> !joinTargets.contains(member.id()))
                        .thenComparing(MembershipView.Peer::state))
                .limit(MAX_ADDRESSES)
                .forEach(member -> addresses.putIfAbsent(
                        IpAddresses.withPort(member.address(), member.rpcPort()), member.state()));
        return addresses;
    }

    /**
     * Requests the status of the server at each address. Opens connections to new addresses, and closes connections to
     * addresses that are no longer in the set. Does not block.
     *
     * @param addresses RPC addresses as {@code ip:port}
     */
    public synchronized void poll(Set<String> addresses) {
        targets.forEach((address, target) -> {
            if (!addresses.contains(address) && targets.remove(address, target)) {
                target.dialer.close();
            }
        });
        for (String address : addresses) {
            Target target = targets.computeIfAbsent(address, Target::new);
            PeerConnection connection = target.dialer.connection();
            if (connection != null) {
                target.requestStatus(connection);
            }
        }
    }

    /**
     * Returns the latest status of each server, ordered by address. A status is omitted once its connection has closed.
     * The transport closes a connection that is silent for five seconds.
     */
    public List<ServerStatus> responses() {
        return targets.values().stream()
                .map(target -> target.latest)
                .filter(latest -> latest != null && latest.connection().isOpen())
                .map(latest -> Objects.requireNonNull(latest).status())
                .sorted(Comparator.comparing(status -> status.server().address()))
                .toList();
    }

    @Override
    public void close() {
        poll(Set.of());
    }

    private record Received(PeerConnection connection, ServerStatus status) {}

    private final class Target implements PeerConnection.Handler {
        private final AtomicReference<@Nullable PeerConnection> awaited = new AtomicReference<>();
        private final PeerDialer dialer;
        private volatile @Nullable Received latest;

        Target(String address) {
            InetSocketAddress socketAddress = IpAddresses.socketAddress(address);
            dialer = transport.dial("", protocol(nodeId, this), () -> socketAddress, MAX_RECONNECT_DELAY_MILLIS);
        }

        @Override
        public void request(PeerConnection.Request request) {
            request.reject("unexpected request: only the node that opened this connection may send requests");
        }

        @Override
        public void opened(PeerConnection connection) {
            requestStatus(connection);
        }

        /** Requests the server's status, unless an earlier request on this connection is still pending. */
        void requestStatus(PeerConnection connection) {
            if (awaited.getAndSet(connection) == connection) {
                return;
            }

            var _ = connection
                    .call(STATUS, requestBody, REQUEST_TIMEOUT_MILLIS, 0)
                    .thenAccept(body -> receive(connection, Json.read(body, ServerStatus.class)))
                    .whenComplete((_, error) -> {
                        awaited.compareAndSet(connection, null);
                        if (error != null) {
                            log.debug(
                                    "failed to request server status: address={} error=\"{}\"",
                                    connection.host(),
                                    error.toString());
                        }
                    });
        }

        private void receive(PeerConnection connection, ServerStatus status) {
            if (!status.datacenter().equals(datacenter)) {
                return;
            }
            Received previous = latest;
            latest = new Received(connection, status);
            if (previous == null
                    || previous.connection() != connection
                    || !previous.status().withoutProgress().equals(status.withoutProgress())) {
                onChange.run();
            }
        }
    }
}
