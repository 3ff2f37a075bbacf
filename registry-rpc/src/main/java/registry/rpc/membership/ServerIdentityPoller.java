package registry.rpc.membership;

import java.net.InetSocketAddress;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.common.util.ByteArrays;
import registry.rpc.encryption.Admission.Role;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * A poller that requests the {@link ServerIdentity} of the servers at a set of addresses. The
 * protocol works across clusters, so an agent can find out which cluster a server belongs to before
 * sending it any other request. This class is thread-safe.
 */
public final class ServerIdentityPoller implements AutoCloseable {
    /** The maximum number of server addresses that are taken from gossip. */
    private static final int MAX_ADDRESSES = 64;

    private static final byte PROTOCOL_ID = 4;
    private static final byte IDENTIFY = 1;
    private static final int MAX_FRAME_BYTES = 64 << 10;
    private static final long REQUEST_TIMEOUT_MILLIS = 5_000;
    private static final long MAX_RECONNECT_DELAY_MILLIS = 500;

    private static final Logger log = LoggerFactory.getLogger(ServerIdentityPoller.class);

    private final Transport transport;
    private final String datacenter;
    private final String nodeId;
    private final Runnable onChange;
    private final Map<String, Target> targets = new ConcurrentHashMap<>();

    /**
     * A server's response to an identity request. The poller reports a response only while its
     * connection is open. The transport closes the connection if nothing is received for five
     * seconds after a request.
     *
     * @param requestedAt the {@code System.nanoTime()} at which the request was sent
     */
    public record Response(ServerIdentity server, long requestedAt) {}

    /**
     * Creates a poller with no addresses.
     *
     * @param datacenter the local datacenter; servers in other datacenters are ignored
     * @param onChange called when a server connects or reports a different identity; must not block
     */
    public ServerIdentityPoller(
            Transport transport, String datacenter, String nodeId, Runnable onChange) {
        this.transport = transport;
        this.datacenter = datacenter;
        this.nodeId = nodeId;
        this.onChange = onChange;
    }

    /** Returns the server side of the identity protocol. */
    public static Protocol service(String nodeId, Supplier<ServerIdentity> identity) {
        return protocol(nodeId, request -> request.reply(Json.write(identity.get())));
    }

    private static Protocol protocol(String nodeId, PeerConnection.Handler handler) {
        return new Protocol(
                PROTOCOL_ID,
                nodeId,
                handler,
                MAX_FRAME_BYTES,
                2 * MAX_FRAME_BYTES,
                Thread.ofVirtual().name("identity-connection-", 0).factory(),
                Role.CLIENT,
                false,
                0);
    }

    /**
     * Returns the RPC addresses that servers advertise in gossip, each with the server's gossip
     * state. The addresses have not been verified. Servers that have left are omitted.
     *
     * <p>At most 64 addresses are returned. Servers at this agent's join addresses have the highest
     * priority, followed by live servers.
     */
    public static Map<String, MembershipView.State> proposedAddresses(MembershipView members) {
        Set<String> joinTargets = members.joinTargets();
        Map<String, MembershipView.State> addresses = new HashMap<>();
        members.all().stream()
                .filter(member ->
                        member.server()
                                && member.rpcPort() > 0
                                && member.state() != MembershipView.State.LEFT)
                .sorted(
                        Comparator.comparing((MembershipView.Peer member) ->
                                        !joinTargets.contains(member.id()))
                                .thenComparing(MembershipView.Peer::state))
                .limit(MAX_ADDRESSES)
                .forEach(member ->
                        addresses.putIfAbsent(
                                IpAddresses.withPort(member.address(), member.rpcPort()),
                                member.state()));
        return addresses;
    }

    /**
     * Requests the identity of the server at each address. Opens connections to new addresses, and
     * closes connections to addresses that are no longer in the set. Does not block.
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
                target.identify(connection);
            }
        }
    }

    /**
     * Returns the latest response of each server. A response is omitted if the connection on which
     * it arrived has since closed.
     */
    public List<Response> responses() {
        return targets.values().stream()
                .map(target -> target.latest)
                .filter(latest -> latest != null && latest.connection().isOpen())
                .map(latest -> Objects.requireNonNull(latest).response())
                .toList();
    }

    @Override
    public void close() {
        poll(Set.of());
    }

    private record Received(PeerConnection connection, Response response) {}

    private final class Target implements PeerConnection.Handler {
        private final AtomicReference<@Nullable PeerConnection> awaited = new AtomicReference<>();
        private final PeerDialer dialer;
        private volatile @Nullable Received latest;

        Target(String address) {
            InetSocketAddress socketAddress = IpAddresses.socketAddress(address);
            dialer =
                    transport.dial(
                            "",
                            protocol(nodeId, this),
                            () -> socketAddress,
                            MAX_RECONNECT_DELAY_MILLIS);
        }

        @Override
        public void request(PeerConnection.Request request) {
            request.reject(
                    "unexpected request: only the node that opened this connection may send requests");
        }

        @Override
        public void opened(PeerConnection connection) {
            identify(connection);
        }

        /**
         * Requests the server's identity, unless an earlier request on this connection is still
         * pending.
         */
        void identify(PeerConnection connection) {
            if (awaited.getAndSet(connection) == connection) {
                return;
            }
            long requestedAt = System.nanoTime();
            connection
                    .call(IDENTIFY, ByteArrays.NONE, REQUEST_TIMEOUT_MILLIS, 0)
                    .thenAccept(body ->
                            receive(
                                    connection,
                                    new Response(
                                            Json.read(body, ServerIdentity.class), requestedAt)))
                    .whenComplete((_, error) -> {
                        awaited.compareAndSet(connection, null);
                        if (error != null) {
                            log.debug(
                                    "failed to identify server: address={} error=\"{}\"",
                                    connection.host(),
                                    error.toString());
                        }
                    });
        }

        private void receive(PeerConnection connection, Response response) {
            if (!response.server().datacenter().equals(datacenter)) {
                return;
            }
            Received previous = latest;
            latest = new Received(connection, response);
            if (previous == null
                    || previous.connection() != connection
                    || !previous.response().server().equals(response.server())) {
                onChange.run();
            }
        }
    }
}
