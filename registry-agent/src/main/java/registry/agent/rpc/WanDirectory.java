package registry.agent.rpc;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.autojoin.AutoJoinPoller;
import registry.agent.config.AgentConfig;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.rpc.Datacenters;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcProtocols;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;

/**
 * The directory of remote datacenters, discovered from the servers listed in {@code retry_join_wan}.
 *
 * <p>Each address is dialed until the handshake reveals its datacenter. The {@link RemoteDatacenterClient} for that
 * datacenter then maintains the connection. If a server stops responding, discovery starts again for its address,
 * because the server may rejoin as part of a different datacenter.
 *
 * <p>If connections are authenticated, a client also uses the voters that its servers report, so the federation
 * survives their replacement. It verifies them like configured addresses. They are not stored, and nothing is learned
 * from incoming connections.
 *
 * <p>This class is thread-safe.
 */
public final class WanDirectory implements Datacenters, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(WanDirectory.class);
    private static final long MAX_RECONNECT_DELAY_MILLIS = 2_000;

    /** The time after the first lookups by which all running servers are expected to be discovered. */
    static final long DISCOVERY_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(15);

    /** When the first lookups ended. Valid once {@link #isFirstLookupPending} is false. */
    private volatile long startNanos;

    private final AgentConfig config;
    private final @Nullable TransportTls tls;
    private final Keyring keys;
    private final Transport transport;

    private final List<AutoJoinPoller> autoJoin;

    /** An entry of {@code retry_join_wan} with its RPC addresses, of which there may be none. */
    private record Entry(String name, Set<String> addresses, long maxReconnectDelayMillis) {}

    private record Discovery(PeerDialer dialer, long startNanos) {}

    /** The entries, except those whose first lookup is pending. */
    private volatile List<Entry> entries = List.of();

    /** The last addresses of each name. They stay in use while the name does not resolve. */
    private final Map<String, Set<String>> lastResolved = new ConcurrentHashMap<>();

    private final Map<String, Discovery> discoveryDialers = new ConcurrentHashMap<>();

    /** The names of the {@linkplain #isUnresponsive unresponsive} entries. */
    private volatile SortedSet<String> unresponsive = new TreeSet<>();

    private volatile Runnable warningListener = () -> {};

    /** The datacenter that each address last reported. */
    private final Map<String, String> datacenterByAddress = new ConcurrentHashMap<>();

    private final Map<String, RemoteDatacenterClient> clients = new ConcurrentHashMap<>();
    private final Loop resolver = new Loop("wan-resolver", Clock.PLATFORM, _ -> resolveAndDial());

    /**
     * Creates an empty directory.
     *
     * @param tls the TLS settings of this server's RPC port, or null to disable TLS
     * @param keys the gossip keys. Without TLS, the remote datacenter must share one of them.
     */
    public WanDirectory(AgentConfig config, @Nullable TransportTls tls, Keyring keys) {
        this.config = config;
        this.tls = tls;
        this.keys = keys;
        this.transport = transport("");
        autoJoin = config.wan().autoJoin().stream()
                .map(entry ->
                        new AutoJoinPoller(entry, config.wan().interval(), () -> false, resolver::wake, Clock.SYSTEM))
                .toList();
    }

    /** Starts discovery in the background. */
    public void start() {
        resolver.start();
        autoJoin.forEach(AutoJoinPoller::start);
    }

    /**
     * Creates a transport for the servers of a datacenter.
     *
     * @param datacenter the datacenter that the server certificates must name, or empty if it is not known yet
     */
    private Transport transport(String datacenter) {
        return new Transport(
                () -> "",
                tls == null ? null : tls.forDatacenter(datacenter, config.dns().domain()),
                keys);
    }

    /**
     * Resolves the configured names periodically, because their DNS records may change, and dials the addresses that
     * have no responsive connection.
     */
    private Duration resolveAndDial() {
        List<Entry> current = new ArrayList<>();
        for (String name : config.wan().servers()) {
            Set<String> addresses = resolve(name);
            current.add(new Entry(name, addresses, MAX_RECONNECT_DELAY_MILLIS));
            if (!addresses.isEmpty()) {
                lastResolved.put(name, addresses);
            }
        }
        for (AutoJoinPoller poller : autoJoin) {
            if (!poller.isFirstLookupPending()) {
                Set<String> addresses = new HashSet<>();
                poller.addresses().forEach(address -> addresses.addAll(resolve(address)));
                // A tag often covers client agents too, which never respond.
                long delayMillis = Math.max(
                        MAX_RECONNECT_DELAY_MILLIS, config.wan().interval().toMillis());
                current.add(new Entry(poller.name(), addresses, delayMillis));
            }
        }
        Set<String> resolved = new HashSet<>();
        lastResolved.values().forEach(resolved::addAll);
        SortedSet<String> failed = new TreeSet<>();
        for (Entry entry : current) {
            resolved.addAll(entry.addresses());
            if (isUnresponsive(entry)) {
                failed.add(entry.name());
            }
            for (String address : entry.addresses()) {
                if (!isConnected(address)) {
                    discoveryDialers.computeIfAbsent(
                            address, _ -> startDiscovery(address, entry.maxReconnectDelayMillis()));
                }
            }
        }
        if (isFirstLookupPending()) {
            startNanos = Clock.PLATFORM.nanos();
        }
        entries = current;
        if (!failed.equals(unresponsive)) {
            unresponsive = failed;
            warningListener.run();
        }
        discoveryDialers.keySet().stream()
                .filter(address -> !resolved.contains(address))
                .forEach(this::stopDiscovery);
        // Keep the old addresses until the new ones have responded or timed out. Otherwise, a
        // datacenter would disappear whenever its name resolves to other servers.
        if (discoveryDialers.keySet().stream()
                .allMatch(address -> datacenterByAddress.containsKey(address) || isSilent(address))) {
            datacenterByAddress.keySet().retainAll(resolved);
        }
        return config.wan().interval();
    }

    private boolean isConnected(String address) {
        return datacenterByAddress.containsKey(address)
                && clients.values().stream().anyMatch(servers -> servers.isResponsive(address));
    }

    /** Returns whether an entry should lead to another datacenter, but has not for an interval. */
    private boolean isUnresponsive(Entry entry) {
        String local = config.node().datacenter();
        List<String> others = entry.addresses().stream()
                .filter(address -> !local.equals(datacenterByAddress.get(address)))
                .toList();
        if (!others.stream().allMatch(this::isSilent)) {
            return false;
        }
        boolean hasLocalServer = others.size() < entry.addresses().size();
        if (!hasLocalServer || others.stream().anyMatch(datacenterByAddress::containsKey)) {
            return true;
        }
        // The other addresses have never responded. If another entry works, this one is probably
        // the tag of this datacenter, and they are its client agents.
        return !others.isEmpty() && datacenterByAddress.keySet().stream().noneMatch(this::isConnected);
    }

    private boolean isSilent(String address) {
        Discovery discovery = discoveryDialers.get(address);
        return discovery != null
                && Clock.PLATFORM.nanos() - discovery.startNanos()
                        >= config.wan().interval().toNanos()
                && !isConnected(address);
    }

    private boolean isFirstLookupPending() {
        return entries.size() < config.wan().servers().size() + autoJoin.size();
    }

    /** Returns the RPC addresses of a name, or an empty set if DNS resolution fails. */
    private Set<String> resolve(String name) {
        Set<String> resolved = new HashSet<>();
        int port = config.ports().server();
        try {
            HostPort hostPort = HostPort.parse(name, port);
            // An address from a Consul configuration may have the WAN gossip port. In that case,
            // use the server RPC port instead.
            boolean isGossipPort = hostPort.port() == config.ports().serfWan();
            for (InetAddress ip : IpAddresses.resolveTarget(hostPort.host())) {
                resolved.add(IpAddresses.withPort(IpAddresses.shortest(ip), isGossipPort ? port : hostPort.port()));
            }
        } catch (IOException e) {
            log.warn("failed to resolve retry_join_wan address: name={} error={}", name, e.getMessage());
        }
        return resolved;
    }

    private Discovery startDiscovery(String address, long maxReconnectDelayMillis) {
        Protocol protocol = RpcProtocols.wanClient(config.node().datacenter(), connection -> {
            if (connection.isOpen()) {
                onDiscovered(address, connection.peer());
            }
        });
        PeerDialer dialer =
                transport.dial("", protocol, () -> IpAddresses.socketAddress(address), maxReconnectDelayMillis);
        return new Discovery(dialer, Clock.PLATFORM.nanos());
    }

    private void onDiscovered(String address, String datacenter) {
        if (!datacenter.equals(datacenterByAddress.put(address, datacenter))) {
            log.info("discovered retry_join_wan server: address={} datacenter={}", address, datacenter);
        }
        if (!datacenter.equals(config.node().datacenter())) {
            clients.computeIfAbsent(
                            datacenter,
                            name -> new RemoteDatacenterClient(
                                    config.node().datacenter(), name, transport(name), () -> addresses(name)))
                    .refreshServers();
        }
        stopDiscovery(address);
    }

    private Map<String, MembershipView.State> addresses(String datacenter) {
        Set<String> addresses = datacenterByAddress.entrySet().stream()
                .filter(entry -> entry.getValue().equals(datacenter))
                .map(Map.Entry::getKey)
                .collect(Collectors.toCollection(HashSet::new));
        RemoteDatacenterClient client = clients.get(datacenter);
        if (client != null && !addresses.isEmpty() && authenticatesServers()) {
            addresses.addAll(client.learnVoters());
        }
        return addresses.stream().collect(Collectors.toMap(address -> address, _ -> MembershipView.State.ALIVE));
    }

    /** Returns whether remote servers must present a certificate or prove that they have a gossip key. */
    public boolean authenticatesServers() {
        return (tls != null && tls.isUsedForOutgoing()) || keys.isStrict();
    }

    private void stopDiscovery(String address) {
        // The handshake runs on another thread, so this method can run while resolveAndDial() is still
        // adding the dialer to the map. computeIfPresent() waits for that computeIfAbsent() call to
        // finish, so it still finds and closes the dialer.
        discoveryDialers.computeIfPresent(address, (key, discovery) -> {
            discovery.dialer().close();
            return null;
        });
    }

    @Override
    public RetryingServerClient in(String datacenter) {
        RemoteDatacenterClient servers = clients.get(datacenter);
        if (servers == null || !datacenterByAddress.containsValue(datacenter)) {
            // Use an error kind that the RPC client does not retry. A retry would not repeat this
            // lookup, so the request would keep failing even after the datacenter was discovered.
            ApiException missing = discoveryError();
            throw missing == null
                    ? ApiException.noPathToDatacenter()
                    : new ApiException(ApiException.Kind.UNREACHABLE, missing.text());
        }
        return servers;
    }

    /**
     * Returns the error to report for an unknown datacenter while discovery is incomplete. Returns null once discovery
     * is complete.
     *
     * <p>Discovery is complete when every {@code retry_join_wan} entry has addresses, and each has reported its
     * datacenter. It also counts as complete if the discovery timeout has passed and at least one remote datacenter is
     * known.
     */
    @Override
    public @Nullable ApiException discoveryError() {
        boolean isStarting = isFirstLookupPending() || Clock.PLATFORM.nanos() - startNanos < DISCOVERY_TIMEOUT_NANOS;
        long resolvedCount =
                entries.stream().filter(entry -> !entry.addresses().isEmpty()).count();
        boolean isComplete = resolvedCount == config.wan().servers().size() + autoJoin.size()
                && !datacenterByAddress.isEmpty()
                && datacenterByAddress.keySet().containsAll(discoveryDialers.keySet());
        return isComplete || (!isStarting && !clients.isEmpty())
                ? null
                : new ApiException(
                        isStarting ? ApiException.Kind.NO_LEADER : ApiException.Kind.UNREACHABLE,
                        "No path to datacenter: some servers in retry_join_wan have not responded yet"
                                + rejectionReason().map(reason -> ": " + reason).orElse(""));
    }

    /**
     * Returns why a handshake with a {@code retry_join_wan} server was rejected by either side, or empty if none was
     * rejected. Only servers that are still being discovered are considered, and only if their entry has no connected
     * server.
     */
    private Optional<String> rejectionReason() {
        return transport.rejectionReason(entries.stream()
                .filter(entry -> entry.addresses().stream().noneMatch(this::isConnected))
                .flatMap(entry -> entry.addresses().stream())
                .filter(discoveryDialers::containsKey)
                .collect(Collectors.toSet()));
    }

    /** Returns why some entries of {@code retry_join_wan} do not work, or empty if all work. */
    public Optional<String> warning() {
        String format = "no response from %s; if a server was replaced, update its address before this agent restarts";
        SortedSet<String> failed = unresponsive;
        return rejectionReason()
                .or(() ->
                        failed.isEmpty() ? Optional.empty() : Optional.of(format.formatted(String.join(", ", failed))));
    }

    /** Sets the listener for changes of the unresponsive entries. It must not block. */
    public void onWarningChange(Runnable listener) {
        warningListener = listener;
    }

    @Override
    public List<String> names() {
        return clients.entrySet().stream()
                .filter(entry -> datacenterByAddress.containsValue(entry.getKey()))
                .sorted(Map.Entry.comparingByKey())
                .sorted(Comparator.comparingLong(entry -> entry.getValue().roundTripNanos()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /**
     * Returns the known servers of all remote datacenters. A server is included once it has responded to a status
     * request.
     */
    public List<Member> members() {
        return clients.values().stream()
                .flatMap(servers -> servers.members().stream())
                .toList();
    }

    @Override
    public void close() {
        autoJoin.forEach(AutoJoinPoller::close);
        resolver.close();
        transport.close();
        clients.values().forEach(RemoteDatacenterClient::close);
    }
}
