package registry.agent.gossip.seed;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.autojoin.AutoJoinPoller;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.agent.gossip.protocol.Seed;
import registry.api.json.Json;
import registry.common.limit.LogRateLimiter;
import registry.common.net.HostPort;
import registry.common.os.DurableFiles;

/**
 * The source of seeds, which are the addresses at which other members may be found. Seeds come from the configuration,
 * from {@code join} requests, and from the member file in the data directory. Host names are resolved again for every
 * join attempt.
 *
 * <p>The member file stores the last known members and the incarnation number with which the agent last started. After
 * a restart, the agent uses a higher number, even if the clock has moved backward. The file also stores the addresses
 * of {@code join} requests, which apply until the agent leaves or its configured join addresses change.
 *
 * <p>This class is thread-safe. A slow DNS lookup or disk write does not block the other methods.
 */
public final class RetryJoin {
    private static final Logger log = LoggerFactory.getLogger(RetryJoin.class);

    private final Resolver resolver;
    private final int port;
    private final List<String> configured;
    private final List<AutoJoinPoller> autoJoin;

    @GuardedBy("this")
    private final Set<String> names;

    private final @Nullable Path file;
    private final Predicate<InetSocketAddress> isSelf;
    private final long incarnation;
    private final LogRateLimiter warningLimiter = new LogRateLimiter(Duration.ofSeconds(30));

    /** The last known members. */
    private volatile List<Seed> remembered;

    @GuardedBy("this")
    private boolean isForgotten;

    private final Object fileLock = new Object();

    /** A resolver from host names to IP addresses. */
    public interface Resolver {
        InetAddress[] resolve(String host) throws UnknownHostException;
    }

    /**
     * The JSON content of the member file.
     *
     * @param configured the configured join addresses
     * @param joined the further addresses from {@code join} requests
     */
    public record MemberFile(
            long incarnation, Map<String, String> members, List<String> configured, List<String> joined) {
        static final MemberFile NONE = new MemberFile(0, Map.of(), List.of(), List.of());
    }

    /**
     * The result of {@link #find}.
     *
     * @param toContact the seeds that receive join requests
     * @param joinAddresses all join addresses, including those that are not contacted
     */
    public record Found(ProtocolEvent.Seeds toContact, List<Seed> joinAddresses) {}

    /**
     * Loads the member file and chooses the incarnation of this process.
     *
     * @param resolver the DNS resolver, which tests replace
     * @param names the join addresses, as {@code host}, {@code host:port} or {@code [v6]:port}
     * @param autoJoin the cloud auto-join entries, which the caller starts and closes
     * @param port the port for addresses that do not specify one
     * @param file the member file, or null to store nothing
     * @param isSelf a predicate that is true for this node's own addresses, which are not used as seeds
     */
    public RetryJoin(
            Resolver resolver,
            List<String> names,
            List<AutoJoinPoller> autoJoin,
            int port,
            @Nullable Path file,
            Predicate<InetSocketAddress> isSelf) {
        this.resolver = resolver;
        this.autoJoin = autoJoin;
        this.configured = withAutoJoinNames(names);
        this.port = port;
        this.file = file;
        this.isSelf = isSelf;
        MemberFile saved = read(file);
        var all = new LinkedHashSet<>(names);
        if (Set.copyOf(configured).equals(Set.copyOf(saved.configured()))) {
            all.addAll(saved.joined());
        }
        this.names = all;
        remembered = toSeeds(saved.members());
        incarnation = Math.max(System.currentTimeMillis(), saved.incarnation() + 1);
    }

    private List<Seed> toSeeds(Map<String, String> nodeIdsByAddress) {
        List<Seed> seeds = new ArrayList<>();
        nodeIdsByAddress.forEach((text, nodeId) -> {
            try {
                seeds.add(new Seed(parseLiteral(text), nodeId));
            } catch (IOException | IllegalArgumentException e) {
                log.warn("ignoring invalid address of a last known member: file={} address={}", file, text);
            }
        });
        return seeds.stream().filter(seed -> !isSelf.test(seed.address())).toList();
    }

    /** Parses an IP address with an optional port, without a DNS lookup. */
    private InetSocketAddress parseLiteral(String text) throws IOException {
        HostPort hostPort = HostPort.parse(text, port);
        return new InetSocketAddress(InetAddress.ofLiteral(hostPort.host()), hostPort.port());
    }

    private static MemberFile read(@Nullable Path file) {
        if (file == null || !Files.exists(file)) {
            return MemberFile.NONE;
        }
        try {
            return Json.read(Files.readAllBytes(file), MemberFile.class);
        } catch (IOException | UncheckedIOException e) {
            log.warn("failed to read last known members: file={} error=\"{}\"", file, DurableFiles.reason(e));
            return MemberFile.NONE;
        }
    }

    /**
     * Returns the initial incarnation of this process. It is greater than the initial incarnation of every earlier
     * process that used the same data directory.
     */
    public long incarnation() {
        return incarnation;
    }

    synchronized void add(String name) {
        names.add(name);
    }

    /** Removes the address of a failed {@code join} request, unless it is also configured. */
    public synchronized void remove(String name) {
        if (!configured.contains(name)) {
            names.remove(name);
        }
    }

    /**
     * Returns whether any remembered member or join address could refer to another node. A join address that is this
     * node's own IP address and port is ignored. A host name always counts, because it may resolve to more addresses
     * later.
     */
    public boolean hasOthers() {
        return !remembered.isEmpty() || !names().stream().allMatch(this::isLocalAddress);
    }

    /** Returns whether this node has been a member of a cluster and has not left it. */
    public boolean hasRememberedMembers() {
        return !remembered.isEmpty();
    }

    private boolean isLocalAddress(String name) {
        try {
            return isSelf.test(parseLiteral(name));
        } catch (IOException | IllegalArgumentException e) {
            return false;
        }
    }

    /** Returns the join addresses, including the names of the cloud auto-join entries. */
    public List<String> names() {
        return withAutoJoinNames(hosts());
    }

    private synchronized List<String> hosts() {
        return List.copyOf(names);
    }

    private List<String> withAutoJoinNames(List<String> hosts) {
        return Stream.concat(hosts.stream(), autoJoin.stream().map(AutoJoinPoller::name))
                .toList();
    }

    /**
     * Returns the seeds for the join addresses and the remembered members, skipping this node's own addresses and names
     * that cannot be resolved. May block on DNS lookups.
     *
     * @param isContacted whether the addresses of a cloud auto-join entry receive join requests
     */
    public Found find(Predicate<AutoJoinPoller> isContacted) {
        // Read this first, so that a lookup never counts as ended while its addresses are missing.
        boolean isPending = autoJoin.stream().anyMatch(AutoJoinPoller::isFirstLookupPending);
        Set<InetSocketAddress> addresses = resolveAll(hosts());
        Set<InetSocketAddress> contacted = new LinkedHashSet<>(addresses);
        for (AutoJoinPoller entry : autoJoin) {
            Set<InetSocketAddress> result = resolveAll(entry.addresses());
            addresses.addAll(result);
            if (isContacted.test(entry)) {
                contacted.addAll(result);
            }
        }
        boolean includesSelf = addresses.removeIf(isSelf);
        contacted.retainAll(addresses);
        Map<InetSocketAddress, Seed> seeds = new LinkedHashMap<>();
        contacted.forEach(address -> seeds.put(address, Seed.joinAddress(address)));
        remembered.forEach(seed -> seeds.putIfAbsent(seed.address(), seed));
        return new Found(
                new ProtocolEvent.Seeds(List.copyOf(seeds.values()), includesSelf, isPending),
                addresses.stream().map(Seed::joinAddress).toList());
    }

    private Set<InetSocketAddress> resolveAll(List<String> hosts) {
        Set<InetSocketAddress> resolved = new LinkedHashSet<>();
        for (String name : hosts) {
            try {
                resolved.addAll(resolve(name));
            } catch (UnknownHostException e) {
                if (warningLimiter.tryAcquire(name)) {
                    log.warn("failed to resolve join address: name={}", name);
                }
            }
        }
        return resolved;
    }

    /**
     * Replaces the list of last known members in memory, without blocking. The list lets the agents find each other
     * again after all of them have restarted.
     *
     * @return whether the list has changed, in which case the caller must save it with {@link #write}
     */
    boolean remember(Collection<MemberRecord> members) {
        List<Seed> next = new ArrayList<>();
        for (MemberRecord member : members) {
            InetSocketAddress address = Objects.requireNonNull(member.socketAddress());
            if (!isSelf.test(address)) {
                next.add(new Seed(address, member.id()));
            }
        }
        synchronized (this) {
            if (isForgotten || Set.copyOf(next).equals(Set.copyOf(remembered))) {
                return false;
            }
            remembered = next;
            return true;
        }
    }

    /** Clears the list of last known members in memory. Later calls to {@link #remember} have no effect. */
    public synchronized void forget() {
        isForgotten = true;
        remembered = List.of();
    }

    /**
     * Saves the incarnation and the last known members to the member file, and blocks until the write has finished.
     * Does nothing if there is no member file.
     */
    void write() throws IOException {
        if (file == null) {
            return;
        }
        synchronized (fileLock) {
            Map<String, String> members = new TreeMap<>();
            remembered.forEach(seed -> members.put(seed.addressText(), seed.nodeId()));
            DurableFiles.replace(file, Json.write(new MemberFile(incarnation, members, configured, joined())));
        }
    }

    private synchronized List<String> joined() {
        return isForgotten
                ? List.of()
                : names.stream().filter(name -> !configured.contains(name)).toList();
    }

    /** Like {@link #write}, but logs a failure instead of throwing it. */
    public void tryWrite() {
        try {
            write();
        } catch (IOException e) {
            log.warn("failed to save last known members: file={} error=\"{}\"", file, DurableFiles.reason(e));
        }
    }

    /**
     * Resolves a join address to all of its socket addresses. May block on a DNS lookup.
     *
     * @throws UnknownHostException if the host cannot be resolved, or the address or port is invalid
     */
    List<InetSocketAddress> resolve(String name) throws UnknownHostException {
        HostPort hostPort;
        try {
            hostPort = HostPort.parse(name, port);
        } catch (IOException e) {
            throw new UnknownHostException(name);
        }
        if (hostPort.port() == 0) {
            throw new UnknownHostException(name);
        }
        return Arrays.stream(resolver.resolve(hostPort.host()))
                .map(ip -> new InetSocketAddress(ip, hostPort.port()))
                .toList();
    }
}
