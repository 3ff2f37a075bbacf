package registry.agent.gossip;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.stream.Collectors.toSet;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.ObjLongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.autojoin.AutoJoinPoller;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.encryption.GossipSockets;
import registry.agent.gossip.encryption.IdentityProbe;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.event.UserEvents;
import registry.agent.gossip.keyring.KeyringManager;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringReport;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.protocol.GossipMetric;
import registry.agent.gossip.protocol.JoinPolicy;
import registry.agent.gossip.protocol.MembershipProtocol;
import registry.agent.gossip.protocol.ProtocolAction;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.agent.gossip.protocol.Seed;
import registry.agent.gossip.seed.JoinDialer;
import registry.agent.gossip.seed.JoinTargets;
import registry.agent.gossip.seed.MemberFileWriter;
import registry.agent.gossip.seed.RetryJoin;
import registry.agent.gossip.transport.GossipChannel;
import registry.agent.gossip.transport.GossipConfig;
import registry.agent.gossip.transport.GossipEventLoop;
import registry.api.ApiException;
import registry.api.Member;
import registry.api.Node;
import registry.api.duration.GoDuration;
import registry.common.limit.LogRateLimiter;
import registry.common.net.IpAddresses;
import registry.common.os.ListenException;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * The agent's {@link Membership} implementation, which runs {@link MembershipProtocol} over a {@link GossipChannel}.
 *
 * <p>No members are known before {@link #open} is called. Callers can add listeners and publish this node's metadata
 * before then, and both take effect when gossip starts. Operations that involve other members, such as {@link #join}
 * and {@link #leave}, block until {@code open} has finished.
 */
public final class GossipMembership implements Membership {
    private static final Logger log = LoggerFactory.getLogger(GossipMembership.class);
    private static final Duration LEFT_MEMBER_TTL = Duration.ofHours(24);
    private static final long JOIN_TIMEOUT_MILLIS = 5_000;
    private static final long LEAVE_TIMEOUT_MILLIS = 5_000;

    /** How long startup waits for a server to acknowledge this node's first announcement. */
    private static final long ANNOUNCE_TIMEOUT_MILLIS = 1_000;

    /** The interval at which the agent checks whether the result of a lookup has expired. */
    private static final Duration LOOKUP_EXPIRY_INTERVAL = Duration.ofSeconds(5);

    private final GossipConfig config;
    private final ObjLongConsumer<GossipMetric> metrics;
    private final AgentConfig.Gossip options;
    private final UUID id = UUID.randomUUID();
    private final MemberTable table;
    private final MemberRecord initialRecord;
    private final UserEvents events = new UserEvents();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final CompletableFuture<String> fatal = new CompletableFuture<>();

    @GuardedBy("itself")
    private final Deque<AutoCloseable> resources = new ArrayDeque<>();

    private final List<AutoJoinPoller> autoJoin;
    private final RetryJoin seeds;
    private final MemberFileWriter memberFileWriter;
    private final GossipSockets sockets;
    private final JoinDialer dialer;
    private final JoinTargets joinTargets;
    private final ConnectivityCheck connectivity;
    private final KeyringManager keyrings;
    private final MembershipProtocol membership;
    private final GossipEventLoop protocol;

    /** Completes when the first lookups have ended, or when a member is remembered or met. */
    private final CompletableFuture<Void> canCheckName = new CompletableFuture<>();

    private final CompletableFuture<Void> awaitsNameHolder = new CompletableFuture<>();
    private final CompletableFuture<Void> nameChecked = new CompletableFuture<>();
    private final CompletableFuture<Void> opened = new CompletableFuture<>();
    private final CompletableFuture<Void> hasLeft = new CompletableFuture<>();
    private final CompletableFuture<Void> announced = new CompletableFuture<>();
    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofSeconds(30));

    private final Loop notifier = new Loop("gossip-listeners", Clock.SYSTEM, _ -> notifyListeners());
    private final Loop seedFinder = new Loop("gossip-seeds", Clock.SYSTEM, _ -> findSeeds());

    private volatile BooleanSupplier hasLeader = () -> false;
    private volatile BooleanSupplier hasFoundCluster = () -> false;
    private volatile boolean isFirstLookupPending;

    /**
     * Loads the last known members from disk. The gossip port is not bound until {@link #open} is called.
     *
     * @param metrics receives the protocol's measurements on the gossip thread; must not block
     */
    public GossipMembership(GossipConfig config, ObjLongConsumer<GossipMetric> metrics) {
        this.config = config;
        this.metrics = metrics;
        this.options = config.options();
        table = new MemberTable(options.reconnectTimeout().toMillis(), LEFT_MEMBER_TTL.toMillis());
        var names = new ArrayList<>(options.startJoin());
        names.addAll(options.retryJoin());
        autoJoin = options.autoJoin().stream()
                .map(entry -> new AutoJoinPoller(
                        entry, options.retryInterval(), () -> hasLeader.getAsBoolean(), seedFinder::wake, Clock.SYSTEM))
                .toList();
        isFirstLookupPending = !autoJoin.isEmpty();
        seeds = new RetryJoin(
                host -> IpAddresses.resolveTarget(host).toArray(InetAddress[]::new),
                names,
                autoJoin,
                config.endpoint().port(),
                config.memberFile(),
                config::isSelf);
        if (autoJoin.isEmpty() || seeds.hasRememberedMembers()) {
            canCheckName.complete(null);
        }
        initialRecord = new MemberRecord(
                config.nodeId(),
                config.nodeName(),
                IpAddresses.shortest(config.endpoint().advertise()),
                config.endpoint().port(),
                config.server(),
                config.rpcPort(),
                config.tags(),
                new TreeMap<>(),
                id,
                seeds.incarnation(),
                0,
                State.STARTING,
                Clock.SYSTEM.now().toEpochMilli());
        memberFileWriter = new MemberFileWriter(id, table, seeds, config.keyring(), Clock.SYSTEM);
        connectivity = new ConnectivityCheck(initialRecord, table, config.keyring());
        sockets = new GossipSockets(
                config.keyring(),
                request -> request.indirect()
                        ? connectivity.probeMember(request.expected().nodeId())
                        : respondToProbe(request.expected()));
        dialer = new JoinDialer(seeds, sockets);
        keyrings = new KeyringManager(config.keyring(), config.nodeName());
        joinTargets = new JoinTargets(initialRecord.datacenter(), table);
        int retryMax = options.hasRetryJoin() ? options.retryMax() : 0;
        boolean isEstablished = config.hasAcls() && (seeds.hasRememberedMembers() || !seeds.hasOthers());
        var joinPolicy = new JoinPolicy(options.retryInterval(), retryMax, isEstablished);
        membership = new MembershipProtocol(
                initialRecord, table, joinPolicy, options.failureTimeouts(), new Random(), GossipEventLoop.now());
        protocol = new GossipEventLoop(config, membership, this::handleAction);
        resources.push(notifier);
        resources.push(seedFinder);
        for (AutoJoinPoller entry : autoJoin) {
            resources.push(entry);
        }
        resources.push(memberFileWriter);
        resources.push(keyrings);
        resources.push(() -> canCheckName.cancel(false));
        resources.push(() -> nameChecked.cancel(false));
    }

    @Override
    public boolean hasSeeds() {
        return seeds.hasOthers();
    }

    /**
     * Sets the nonblocking checks that limit cloud auto-join.
     *
     * @param hasLeader whether lookups may be rare
     * @param hasFoundCluster whether only {@linkplain AutoJoinPoller#isFresh fresh} results are contacted
     */
    public void setClusterChecks(BooleanSupplier hasLeader, BooleanSupplier hasFoundCluster) {
        this.hasLeader = hasLeader;
        this.hasFoundCluster = hasFoundCluster;
    }

    // Startup

    /**
     * Binds the gossip port, learns the members of the cluster, and blocks until this node's name has been checked for
     * conflicts. Other members do not see this node before {@link #announce}. A node that knows no member first waits
     * for its cloud auto-join lookups.
     *
     * @throws IOException if the port cannot be bound, if no {@code start_join} address can be joined, or if a live
     *     member has this node's name or ID. The message is suitable for the user.
     */
    public void open() throws IOException {
        try {
            connect();
            awaitAcceptance();
            opened.complete(null);
        } catch (IOException | RuntimeException e) {
            opened.completeExceptionally(e);
            close();
            throw e;
        }
    }

    /**
     * Runs {@link #open} on a background thread, so that the agent's startup can continue. Finding other members can
     * take seconds when all agents start together. A server that has seed addresses but no stored Raft peers must call
     * {@link #open} instead, because it has to find the existing members before it decides whether to bootstrap a
     * cluster.
     *
     * @throws IOException if the TCP port cannot be bound. The port is checked before this method returns, so that
     *     startup fails before any cluster state is written.
     */
    public void openInBackground() throws IOException {
        checkPortAvailable();
        Thread thread = Thread.ofPlatform().daemon().name("gossip-open").start(() -> {
            try {
                open();
            } catch (IOException | RuntimeException e) {
                log.debug("failed to start gossip in the background", e);
            }
        });
        synchronized (resources) {
            resources.push(thread::interrupt);
        }
    }

    /**
     * Blocks until the startup that {@link #openInBackground} began has finished.
     *
     * @throws IOException for the same reasons as {@link #open}
     */
    public void awaitOpened() throws IOException {
        try {
            opened.join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof IOException cause) {
                throw cause;
            }
            throw e;
        }
    }

    /**
     * Makes {@link #open} fail if it has to wait for a lookup or for the holder of this node's name. Does nothing
     * otherwise.
     */
    public void cancelStartupWaits() {
        var _ = awaitsNameHolder.thenRun(() -> nameChecked.cancel(false));
        if (!canCheckName.isDone()) {
            // Kill the commands first, because the process exits soon after open has failed.
            autoJoin.forEach(AutoJoinPoller::close);
            canCheckName.cancel(false);
        }
    }

    /**
     * Makes this node visible to other members, and waits up to one second for a server to acknowledge the
     * announcement. The agent calls this method after it has started its checks and completed all startup steps that
     * can fail.
     */
    public void announce() {
        protocol.accept(new ProtocolEvent.Started());
        announced.completeOnTimeout(null, ANNOUNCE_TIMEOUT_MILLIS, MILLISECONDS).join();
    }

    /**
     * Verifies that the TCP gossip port can be bound, by binding and releasing it. This separate check is needed
     * because JGroups does not report why binding fails.
     *
     * @throws ListenException if the port is in use or the bind address does not exist on this host
     */
    private void checkPortAvailable() throws ListenException {
        InetAddress address = config.endpoint().bind();
        try (var socket = new ServerSocket()) {
            socket.bind(new InetSocketAddress(address, config.endpoint().port()));
        } catch (IOException e) {
            throw new ListenException(
                    "ports.serf_lan",
                    "tcp",
                    address.getHostAddress(),
                    config.endpoint().port(),
                    e);
        }
    }

    private void connect() throws IOException {
        autoJoin.forEach(AutoJoinPoller::start);
        // Save this node's incarnation number to disk before other members can learn it.
        CompletableFuture<Void> incarnationSaved = CompletableFuture.runAsync(seeds::tryWrite);
        try {
            var channel = new GossipChannel(config, id, sockets, protocol);
            synchronized (resources) {
                resources.push(channel);
            }
            incarnationSaved.join();
            channel.connect(GossipChannel.CLUSTER);
            notifier.start();
            seedFinder.start();
        } catch (ListenException e) {
            throw e;
        } catch (Exception e) {
            // If the gossip port is unavailable, report that as the cause. Close the channel first,
            // because the channel may have bound the port itself.
            close();
            checkPortAvailable();
            throw new IOException("failed to start gossip: " + e, e);
        }
    }

    private Duration findSeeds() {
        List<AutoJoinPoller> contacted = autoJoin.stream()
                .filter(entry -> entry.isFresh() || !hasFoundCluster.getAsBoolean())
                .toList();
        RetryJoin.Found found = seeds.find(contacted::contains);
        joinTargets.setJoinAddresses(found.joinAddresses());
        protocol.accept(found.toContact());
        isFirstLookupPending = found.toContact().isFirstLookupPending();
        if (!isFirstLookupPending) {
            canCheckName.complete(null);
        }
        return contacted.isEmpty() ? Loop.UNTIL_WOKEN : LOOKUP_EXPIRY_INTERVAL;
    }

    @Override
    public Set<String> joinTargets() {
        return joinTargets.nodeIds();
    }

    @Override
    public List<String> joinAddresses() {
        return seeds.names();
    }

    private void awaitAcceptance() throws IOException {
        try {
            List<Seed> joined =
                    options.startJoin().isEmpty() ? List.of() : flatten(dialer.addReachable(options.startJoin()));
            awaitNameCheck();
            if (!joined.isEmpty()) {
                joinTargets.requireSameDatacenter(joined);
            }
        } catch (ApiException e) {
            throw new IOException("failed to join: " + e.text(), e);
        }
    }

    private void awaitNameCheck() throws IOException {
        if (!canCheckName.isDone()) {
            log.info("waiting for the first lookup of join addresses");
        }
        awaitStartupStep(canCheckName);
        protocol.accept(new ProtocolEvent.CheckName(hasSeeds()));
        awaitStartupStep(nameChecked);
    }

    private void awaitStartupStep(CompletableFuture<Void> step) throws IOException {
        try {
            CompletableFuture.anyOf(step, fatal).get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        } catch (ExecutionException | CancellationException e) {
            throw new IOException("gossip was stopped during startup", e);
        }
        if (fatal.isDone()) {
            throw new IOException(fatal.join());
        }
    }

    // Protocol actions

    private void handleAction(ProtocolAction.ForAgent action) {
        switch (action) {
            case ProtocolAction.Changed _ -> {
                if (!canCheckName.isDone() && !table.liveExcept(id).isEmpty()) {
                    canCheckName.complete(null);
                }
                memberFileWriter.onChange();
                notifier.wake();
            }
            case ProtocolAction.FindSeeds _ -> seedFinder.wake();
            case ProtocolAction.NameChecked _ -> nameChecked.complete(null);
            case ProtocolAction.AwaitsNameHolder(MemberRecord holder) -> {
                if (awaitsNameHolder.complete(null)) {
                    log.info(
                            "waiting for the member with this node's name or ID to respond or fail: node={} address={} timeout={}",
                            holder.name(),
                            holder.address(),
                            GoDuration.format(options.failureTimeouts().nameHolderTimeout()));
                }
            }
            case ProtocolAction.Deliver delivery -> receive(delivery.message());
            case ProtocolAction.JoinResponse(String address, MemberRecord responder) -> {
                joinTargets.onResponse(address, responder);
                notifier.wake();
            }
            case ProtocolAction.WrongDatacenter(MemberRecord member) -> {
                if (warnings.tryAcquire(member.address())) {
                    log.warn(
                            "rejected member of another datacenter: node={} address={} datacenter={} local_datacenter={}",
                            member.name(),
                            member.address(),
                            member.datacenter(),
                            initialRecord.datacenter());
                }
            }
            case ProtocolAction.Measure(GossipMetric metric, long value) -> metrics.accept(metric, value);
            case ProtocolAction.HeartbeatsMissing(MemberRecord neighbor) -> connectivity.setSilentNeighbor(neighbor);
            case ProtocolAction.Announced _ -> announced.complete(null);
            case ProtocolAction.Left left -> hasLeft.complete(null);
            case ProtocolAction.GiveUp giveUp -> fatal.complete(giveUp.reason());
            case ProtocolAction.Log entry -> log.atLevel(entry.level()).log("{}", entry.line());
        }
    }

    private Duration notifyListeners() {
        listeners.forEach(Runnable::run);
        return Loop.UNTIL_WOKEN;
    }

    private void receive(GossipMessage message) {
        // A starting agent cannot apply an event's filters. They need its services, which it loads
        // only after this thread has checked its name.
        if (message.event() != null && localRecord().state() != State.STARTING) {
            events.add(message.event());
        }
        if (message.keyringResponse() != null) {
            keyrings.onResponse(message.keyringResponse());
        }
        MemberRecord requester = message.self();
        if (message.keyringRequest() != null && requester != null && requester.socketAddress() != null) {
            List<InetSocketAddress> to = List.of(requester.socketAddress());
            var _ = keyrings.onRequest(message.keyringRequest())
                    .thenAccept(response -> protocol.sendMessage(
                            to, GossipMessage.keyringResponse(response).to(List.of(requester.id()))));
        }
    }

    // Members

    @Override
    public boolean isJoining() {
        return !opened.isDone();
    }

    @Override
    public boolean hasAutoJoin() {
        return !autoJoin.isEmpty();
    }

    @Override
    public boolean isFirstLookupPending() {
        return isFirstLookupPending;
    }

    @Override
    public List<Peer> all() {
        return table.peers();
    }

    @Override
    public List<Peer> pruned() {
        return table.all().stream()
                .filter(MemberRecord::isPruned)
                .map(MemberRecord::peer)
                .toList();
    }

    /**
     * Sends an {@link IdentityProbe} to a catalog node. The catalog does not store gossip ports, so a node without a
     * member record is assumed to use the same port as this node.
     */
    @Override
    public ProbeResult probe(Node target, String tokenDigest) {
        int port = table.find(target.node())
                .map(MemberRecord::port)
                .orElse(config.endpoint().port());
        InetAddress host;
        try {
            host = InetAddress.ofLiteral(target.address());
        } catch (IllegalArgumentException notAnIpAddress) {
            return ProbeResult.NOT_FOUND;
        }
        IdentityProbe.Identity expected = identityInThisCluster(target.id(), tokenDigest);
        // Another member may have forged the port in the member record. Therefore, first probe the
        // target on the gossip port that this node uses itself.
        if (port != config.endpoint().port()
                && IdentityProbe.send(
                                new InetSocketAddress(host, config.endpoint().port()), expected, config.keyring())
                        == ProbeResult.RUNNING) {
            return ProbeResult.RUNNING;
        }
        return IdentityProbe.send(new InetSocketAddress(host, port), expected, config.keyring());
    }

    private ProbeResult respondToProbe(IdentityProbe.Identity expected) {
        String tokenDigest = localRecord().peer().metadata().getOrDefault(NODE_TOKEN, "");
        if (!expected.matches(identityInThisCluster(config.nodeId(), tokenDigest))) {
            var inAnyCluster = new IdentityProbe.Identity(config.nodeId(), initialRecord.datacenter(), "", tokenDigest);
            return !config.server() && expected.matches(inAnyCluster)
                    ? ProbeResult.OTHER_CLUSTER
                    : ProbeResult.NOT_FOUND;
        }
        return localRecord().state() == State.ALIVE ? ProbeResult.RUNNING : ProbeResult.AGENT_DOWN;
    }

    private IdentityProbe.Identity identityInThisCluster(String nodeId, String tokenDigest) {
        MemberRecord localRecord = localRecord();
        return new IdentityProbe.Identity(
                nodeId, localRecord.datacenter(), localRecord.peer().clusterId(), tokenDigest);
    }

    @Override
    public List<Member> members() {
        return table.visible().stream().map(MemberRecord::member).toList();
    }

    @Override
    public Member self() {
        return localRecord().member();
    }

    @Override
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }

    /**
     * Publishes metadata about this node to all members, replacing the metadata of the previous call. Does not block.
     */
    public void publish(SortedMap<String, String> metadata) {
        protocol.accept(new ProtocolEvent.Publish(metadata));
    }

    @Override
    public void onFatal(Consumer<String> listener) {
        var _ = fatal.thenAccept(listener);
    }

    // Joining and leaving

    @Override
    public int join(List<String> addresses) {
        opened.join();
        Map<String, List<Seed>> dialed = dialer.addReachable(addresses);
        List<Seed> reachable = flatten(dialed);
        reachable.forEach(joinTargets::expectResponse);
        protocol.accept(new ProtocolEvent.Join(reachable));
        seeds.tryWrite();
        // Like Consul, wait until the joined nodes are in the member list.
        var finished = new CompletableFuture<Void>();
        Runnable check = () -> {
            if (reachable.stream().allMatch(joinTargets::isJoinFinished)) {
                finished.complete(null);
            }
        };
        listeners.add(check);
        check.run();
        finished.completeOnTimeout(null, JOIN_TIMEOUT_MILLIS, MILLISECONDS).join();
        listeners.remove(check);
        try {
            return joinTargets.requireSameDatacenter(reachable);
        } finally {
            forgetOtherDatacenters(dialed);
        }
    }

    private void forgetOtherDatacenters(Map<String, List<Seed>> dialed) {
        List<String> foreign = dialed.entrySet().stream()
                .filter(entry -> entry.getValue().stream().allMatch(joinTargets::isInOtherDatacenter))
                .map(Map.Entry::getKey)
                .toList();
        if (!foreign.isEmpty()) {
            foreign.forEach(seeds::remove);
            seeds.tryWrite();
            seedFinder.wake();
        }
    }

    private static List<Seed> flatten(Map<String, List<Seed>> dialed) {
        return dialed.values().stream().flatMap(List::stream).toList();
    }

    @Override
    public void leave() {
        opened.join();
        protocol.accept(new ProtocolEvent.Leave());
        hasLeft.completeOnTimeout(null, LEAVE_TIMEOUT_MILLIS, MILLISECONDS).join();
        if (!options.rejoinAfterLeave()) {
            seeds.forget();
            seeds.tryWrite();
        }
    }

    @Override
    public void forceLeave(String node, boolean prune) {
        opened.join();
        if (table.find(node).filter(member -> !member.isPruned()).isEmpty()) {
            throw ApiException.rejected("agent: No node found with name '" + node + "'");
        }
        protocol.accept(new ProtocolEvent.ForceLeave(node, prune));
    }

    /** Marks another member as failed, asynchronously. Only {@code test-cluster} uses this method. */
    public void markFailed(String node) {
        protocol.accept(new ProtocolEvent.Fail(node));
    }

    // Keyrings and events

    @Override
    public KeyringReport keyring(KeyringOp op, String key, boolean localOnly) {
        opened.join();
        Set<String> others = table.all().stream()
                .filter(member -> !localOnly && member.state() == State.ALIVE)
                .map(MemberRecord::name)
                .filter(name -> !name.equals(config.nodeName()))
                .collect(toSet());
        return keyrings.run(
                op,
                key,
                others,
                request -> protocol.accept(new ProtocolEvent.Broadcast(GossipMessage.keyringRequest(request))));
    }

    @Override
    public void fire(UserEvent event) {
        UserEvent timed = event.withLTime(events.nextTime());
        events.add(timed);
        opened.join();
        protocol.accept(new ProtocolEvent.Broadcast(GossipMessage.event(timed)));
    }

    @Override
    public UserEvents events() {
        return events;
    }

    public ConnectivityCheck connectivity() {
        return connectivity;
    }

    /** Returns this node's current member record. */
    MemberRecord localRecord() {
        return table.find(config.nodeName()).orElse(initialRecord);
    }

    /** Returns the member table. Visible for testing. */
    MemberTable table() {
        return table;
    }

    /** Returns the event loop. Visible for testing. */
    GossipEventLoop protocol() {
        return protocol;
    }

    @Override
    public void close() {
        synchronized (resources) {
            while (!resources.isEmpty()) {
                try {
                    resources.pop().close();
                } catch (Exception e) {
                    log.debug("failed to close gossip resource: error=\"{}\"", e.toString());
                }
            }
        }
    }
}
