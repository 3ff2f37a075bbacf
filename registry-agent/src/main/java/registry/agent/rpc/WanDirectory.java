package registry.agent.rpc;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.limit.LogRateLimiter;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.rpc.Datacenters;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcProtocols;
import registry.rpc.encryption.Keyring;
import registry.rpc.membership.MembershipView;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;

/**
 * The other datacenters, by the servers that {@code retry_join_wan} lists. Each address is dialled
 * until its server says which datacenter it belongs to. From then on the {@link
 * RemoteDatacenterClient} of that datacenter keep a connection to it. While they have none, the
 * server may return under another name, so it is dialled for that again.
 */
public final class WanDirectory implements Datacenters, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WanDirectory.class);
    private static final long MAX_PAUSE_MILLIS = 2_000;

    /** All listed servers that run are found by then. */
    static final long FOUND_NANOS = TimeUnit.SECONDS.toNanos(15);

    private final long began = System.nanoTime();
    private final LogRateLimiter silent = new LogRateLimiter(Duration.ofHours(1));
    private final AgentConfig config;
    private final @Nullable TransportTls tls;
    private final Keyring keys;
    private final Transport transport;

    private final Map<String, PeerDialer> sought = new ConcurrentHashMap<>();

    /** The datacenters by address, as the servers there said last. */
    private final Map<String, String> found = new ConcurrentHashMap<>();

    private final Map<String, RemoteDatacenterClient> known = new ConcurrentHashMap<>();
    private final Thread resolver =
            Thread.ofVirtual().name("wan-resolver").unstarted(this::resolveAll);

    /**
     * @param tls of this server's own port; null for connections without TLS
     * @param keys one of which the other datacenter has to have, without TLS
     */
    public WanDirectory(AgentConfig config, @Nullable TransportTls tls, Keyring keys) {
        this.config = config;
        this.tls = tls;
        this.keys = keys;
        this.transport = transport("");
    }

    /** Begins to look for them, and tells the log what it finds. */
    public void start() {
        resolver.start();
    }

    /**
     * @param datacenter that the certificates of the servers have to name; empty while it is not
     *     known
     */
    private Transport transport(String datacenter) {
        String name =
                datacenter.isEmpty()
                        ? ""
                        : "server.%s.%s".formatted(datacenter, config.dns().domain());
        return new Transport(() -> "", tls == null ? null : tls.to(name), keys);
    }

    /** Names may get other addresses, so they are resolved again and again. */
    private void resolveAll() {
        try {
            while (true) {
                Set<String> all = new HashSet<>();
                boolean complete = true;
                for (String name : config.wan().servers()) {
                    complete &= resolve(name, all);
                }
                for (String address : all) {
                    if (known.values().stream().noneMatch(servers -> servers.answers(address))) {
                        sought.computeIfAbsent(address, this::seek);
                    }
                    if (System.nanoTime() - began > FOUND_NANOS
                            && !found.containsKey(address)
                            && silent.allows(address)) {
                        LOG.warn("retry_join_wan: no answer since the start: address={}", address);
                    }
                }
                if (complete) {
                    found.keySet().retainAll(all);
                    sought.keySet().stream()
                            .filter(address -> !all.contains(address))
                            .forEach(this::forget);
                }
                Thread.sleep(config.wan().interval());
            }
        } catch (InterruptedException closed) {
            // There is nothing more to do.
        }
    }

    /** Adds the addresses of a name; false when they can't be found now. */
    private boolean resolve(String name, Set<String> all) {
        int port = config.ports().server();
        try {
            HostPort at = HostPort.parse(name, port);
            // Files for Consul name the port of its gossip between datacenters.
            boolean gossip = at.port() == config.ports().serfWan();
            for (InetAddress ip : InetAddress.getAllByName(at.host())) {
                all.add(IpAddresses.withPort(ip.getHostAddress(), gossip ? port : at.port()));
            }
            return true;
        } catch (IOException e) {
            LOG.warn("retry_join_wan: not resolved: name={} error={}", name, e.getMessage());
            return false;
        }
    }

    private PeerDialer seek(String address) {
        Protocol protocol =
                RpcProtocols.wanClient(
                        config.node().datacenter(),
                        connection -> {
                            if (connection.isOpen()) {
                                found(address, connection.peer());
                            }
                        });
        return transport.dial(
                "", protocol, () -> IpAddresses.socketAddress(address), MAX_PAUSE_MILLIS);
    }

    private void found(String address, String datacenter) {
        if (!datacenter.equals(found.put(address, datacenter))) {
            LOG.info("retry_join_wan: server found: address={} datacenter={}", address, datacenter);
        }
        if (!datacenter.equals(config.node().datacenter())) {
            known.computeIfAbsent(
                            datacenter,
                            name ->
                                    new RemoteDatacenterClient(
                                            config.node().datacenter(),
                                            name,
                                            transport(name),
                                            () -> addresses(name)))
                    .follow();
        }
        forget(address);
    }

    private Map<String, MembershipView.State> addresses(String datacenter) {
        return found.entrySet().stream()
                .filter(entry -> entry.getValue().equals(datacenter))
                .collect(Collectors.toMap(Map.Entry::getKey, entry -> MembershipView.State.ALIVE));
    }

    private void forget(String address) {
        // An entry is complete when its server is found.
        sought.computeIfPresent(
                address,
                (at, dialer) -> {
                    dialer.close();
                    return null;
                });
    }

    @Override
    public RetryingServerClient in(String datacenter) {
        RemoteDatacenterClient servers = known.get(datacenter);
        if (servers == null || !found.containsValue(datacenter)) {
            // Not one that is tried again: by then it may have a name.
            ApiException missing = missing();
            throw missing == null
                    ? ApiException.noPathToDatacenter()
                    : new ApiException(ApiException.Kind.UNREACHABLE, missing.text());
        }
        return servers;
    }

    /**
     * A listed server that has not answered since the start may be of any datacenter. Later it is
     * rather one of those that are known, unless there are none.
     */
    @Override
    public @Nullable ApiException missing() {
        boolean isStarting = System.nanoTime() - began < FOUND_NANOS;
        boolean isComplete = !found.isEmpty() && found.keySet().containsAll(sought.keySet());
        return isComplete || !isStarting && !known.isEmpty()
                ? null
                : new ApiException(
                        isStarting ? ApiException.Kind.NO_LEADER : ApiException.Kind.UNREACHABLE,
                        "No path to datacenter: servers in retry_join_wan have not answered yet"
                                + refused().map(why -> ": " + why).orElse(""));
    }

    /** Why listed servers have refused this one, or this one them. */
    public Optional<String> refused() {
        return transport.refusal(sought.keySet());
    }

    @Override
    public List<String> names() {
        return known.entrySet().stream()
                .filter(entry -> found.containsValue(entry.getKey()))
                .sorted(Map.Entry.comparingByKey())
                .sorted(Comparator.comparingLong(entry -> entry.getValue().roundTripNanos()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The servers of all other datacenters. */
    public List<Member> members() {
        return known.values().stream().flatMap(servers -> servers.members().stream()).toList();
    }

    @Override
    public void close() {
        resolver.interrupt();
        transport.close();
        known.values().forEach(RemoteDatacenterClient::close);
    }
}
