package registry.agent;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.SortedMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.backup.SnapshotOwnerElection;
import registry.agent.backup.SnapshotScheduler;
import registry.agent.backup.SnapshotStore;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.ConfigWatcher;
import registry.agent.config.LoadedConfig;
import registry.agent.config.SnapshotAgentConfig;
import registry.agent.dns.DnsServer;
import registry.agent.gossip.ConnectivityCheck;
import registry.agent.http.HttpApi;
import registry.agent.http.local.AgentControl;
import registry.agent.http.route.AclCache;
import registry.agent.local.LocalState;
import registry.agent.log.AgentLog;
import registry.agent.metrics.ClusterGauges;
import registry.agent.metrics.GossipMetrics;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.ProcessMetrics;
import registry.agent.metrics.StateGauges;
import registry.agent.metrics.StatsdReporter;
import registry.agent.process.Shutdown;
import registry.agent.process.Signals;
import registry.agent.process.SystemdStatus;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.agent.token.NodeClient;
import registry.agent.watch.WatchRunner;
import registry.api.ApiException;
import registry.api.Member;
import registry.api.Node;
import registry.common.acl.Authorizer;
import registry.common.identity.MembershipView;
import registry.common.os.AsyncLogStream;
import registry.common.os.DurableFiles;
import registry.common.systemd.SystemdNotifier;
import registry.common.task.Clock;
import registry.rpc.ServerClient;
import registry.rpc.transport.TransportTls;
import registry.server.Server;

/**
 * The agent process that runs on a node. This class owns all of the agent's components.
 *
 * <p>The constructor creates the components in dependency order. {@link #start} starts them, and {@link #close} closes
 * them in reverse order. {@link #leaveCluster} performs a graceful leave.
 */
public final class Agent implements AgentControl, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Agent.class);

    private final AgentConfig config;
    private final SystemdStatus status;
    private final Shutdown shutdown;
    private final Closer closer = new Closer();
    private final Metrics metrics;
    private final NodeStorage storage;
    private final ClusterComponents cluster;
    private final @Nullable SnapshotScheduler snapshots;
    private final LocalState local;
    private final ReadinessLog readiness;
    private final HttpApi http;
    private final CertificateExpiryReporter certificates;
    private final DnsServer dns;

    /**
     * The address of this agent's HTTP API. Null if the API is disabled, in which case {@code watches} is also null.
     */
    private final @Nullable LocalApiAddress api;

    private final @Nullable WatchRunner watches;
    private final @Nullable ConfigWatcher configWatcher;
    private final ConfigReloader reloader;

    /**
     * Runs an agent and blocks until it shuts down.
     *
     * <p>Unlike Consul, the agent exits with 0 after a shutdown signal even if it does not leave the cluster. Consul
     * exits with 1 in that case, which makes a stopped systemd unit or container appear to have failed. A second
     * shutdown signal halts the process immediately with exit code 1.
     *
     * @return the exit code: 0 after a graceful leave or a signal, otherwise 1
     * @throws ConfigException if the agent cannot start because of its configuration, its data directory or a port. The
     *     message is intended for the user.
     */
    public static int run(ConfigSources sources) {
        Signals signals = Signals.installStartupHandlers();
        LoadedConfig loaded = ConfigLoader.load(sources);
        AgentConfig config = loaded.config();
        if (config.log().json()) {
            AsyncLogStream.setTransformer(AgentLog::jsonLine);
        }
        System.out.println("==> Starting Consul agent...");
        InstallationFiles.preload();
        SystemdNotifier systemd = SystemdNotifier.ofThisProcess(warning -> log.warn("{}", warning));
        var shutdown = new Shutdown();
        try (var status = new SystemdStatus(systemd);
                var agent = new Agent(sources, loaded, status, signals, shutdown)) {
            agent.start();
            signals.started(() -> agent.reloadAndLog("caught signal: signal=hangup"), agent.metrics::log);
            boolean gracefully = shutdown.await();
            status.stopping();
            // A check that uses this agent's HTTP API or DNS server would fail when they close.
            agent.local.stopChecks();
            if (gracefully) {
                agent.leaveCluster();
            }
            // Clear the stored cluster ID only if an operator requested the leave through the API. A client agent also
            // leaves on SIGTERM by default, but it must keep the ID across an ordinary restart.
            if (gracefully && !shutdown.isBySignal()) {
                agent.cluster.forgetCluster();
            }
            shutdown.completeLeaveRequests();
            log.info("stopping agent: graceful={}", gracefully);
            return gracefully || shutdown.isBySignal() ? 0 : 1;
        } catch (IOException | UncheckedIOException e) {
            if (shutdown.isBySignal()) {
                log.info("stopping agent during startup: reason=\"{}\"", DurableFiles.explain(e));
                return 0;
            }
            throw new ConfigException("Error starting agent: " + DurableFiles.explain(e));
        } catch (ApiException e) {
            throw new ConfigException("Error starting agent: " + e.text());
        }
    }

    private Agent(ConfigSources sources, LoadedConfig loaded, SystemdStatus status, Signals signals, Shutdown shutdown)
            throws IOException {
        this.config = loaded.config();
        this.status = status;
        this.shutdown = shutdown;
        configWatcher = config.process().autoReloadConfig()
                ? new ConfigWatcher(
                        sources,
                        config.tlsFiles(),
                        Clock.PLATFORM,
                        () -> reloadAndLog("configuration files changed, reloading"))
                : null;
        api = LocalApiAddress.of(config);
        metrics = new Metrics(config.telemetry(), List.of(new ProcessMetrics(), this::readGauges));
        try {
            TransportTls tls = config.rpcTls().isUsed() ? new TransportTls(config.rpcTls()) : null;
            storage = new NodeStorage(config, tls, new GossipMetrics(metrics), status, closer);
            // Until now a signal kills the process, because a database recovery may never finish.
            signals.installShutdownHandlers(shutdown, config.process());
            startLogging(loaded, storage);
            cluster = new ClusterComponents(config, storage, tls, metrics, shutdown, closer);
            ServerClient servers = cluster.servers(metrics);
            snapshots = createSnapshotScheduler();
            var acls = closer.register(new AclCache(servers, storage.tokens, config, Clock.SYSTEM));
            local = closer.register(new LocalState(
                    config,
                    storage.node,
                    storage.localStore,
                    new NodeClient(servers, storage.tokens, config.node().name()),
                    source -> serviceToken(source, acls),
                    acls::allows,
                    this::announceRejections,
                    this::announceNodeIndex,
                    Clock.SYSTEM,
                    Clock.SYSTEM,
                    new Random()));
            readiness = new ReadinessLog(
                    config.node().name(), config.node().server(), config.node().devMode(), cluster::usableLeader);
            local.setSyncListener(readiness);
            cluster.onServersChecked(readiness::update);
            http = closer.register(new HttpApi(config, servers, acls, local, cluster.membership, this, metrics));
            certificates = new CertificateExpiryReporter(tls, http);
            dns = closer.register(new DnsServer(config, servers, this::dnsToken, metrics));
            watches = api == null
                    ? null
                    : closer.register(new WatchRunner(
                            api.address(),
                            api.tls(),
                            config.node().datacenter(),
                            storage.localStore,
                            warning("notifications")));
            reloader = new ConfigReloader(
                    sources, loaded, storage, local, http, dns, tls, watches, configWatcher, warning("health_watch"));
        } catch (IOException | RuntimeException e) {
            close();
            throw e;
        }
    }

    /** Returns a consumer that shows a warning in the health summary, or clears it if it is empty. */
    private Consumer<String> warning(String name) {
        return text -> cluster.members.set(MembershipView.WARNING + name, text);
    }

    /**
     * Prints the banner and configures the log. The data directory must exist by now, because a log file inside it
     * would create it without owner-only permissions.
     */
    private static void startLogging(LoadedConfig loaded, NodeStorage storage) throws IOException {
        Banner.print(System.out, loaded.config(), storage.node, storage.keyring.isEnabled());
        AgentLog.configure(loaded.config().log());
        loaded.warnings().forEach(warning -> log.warn("{}", warning));
        loaded.errors().forEach(error -> log.error("{}", error));
        if (storage.directory.temporary()) {
            log.info("keeping data in a temporary directory: path={}", storage.directory.path());
        }
    }

    /** Starts the cluster components and the listeners, and then the local services and checks. */
    private void start() throws IOException {
        cluster.start();
        SecurityReport.log(config, storage.keyring);
        warning("encryption").accept(SecurityReport.warning(storage.keyring));
        storage.migration.complete(config, storage.localStore, cluster.server);
        http.start();
        certificates.announce(cluster.members);
        dns.start();
        if (config.telemetry().targets().any()) {
            closer.register(new StatsdReporter(metrics, config.telemetry()));
        }
        status.starting("discovering cluster members");
        cluster.membership.awaitOpened();
        status.starting("loading services and checks");
        local.load(config.definitions());
        reloader.reloadWatches(reloader.loaded());
        cluster.membership.onFatal(reason -> {
            log.error("shutting down after fatal gossip error: reason=\"{}\"", reason);
            shutdown.request(false);
        });
        if (snapshots != null) {
            snapshots.start();
        }
        if (configWatcher != null) {
            closer.register(configWatcher).start();
        }
        if (!config.node().devMode()) {
            ConnectivityCheck connectivity = cluster.membership.connectivity();
            HostMonitor monitor = closer.register(new HostMonitor(
                    storage.directory.path(),
                    connectivity::diagnose,
                    cluster::wanWarning,
                    warnings -> cluster.members.announce(MembershipView.WARNING + "host_", warnings)));
            connectivity.onChange(monitor::checkNow);
            cluster.onWanWarningChange(monitor::checkNow);
        }
        // Announce this agent only after all steps that can fail. Other members must not mistake
        // an agent that fails during startup for one that has restarted.
        cluster.membership.announce();
        local.startSync();
        TestCommandReader.startInTestCluster(cluster, this::reloadDefinitions);
        if (cluster.server != null) {
            // "Recover from lost quorum" in docs/guides/outage-recovery.md relies on this message.
            var raft = cluster.server.consensus().stats();
            log.info(
                    "opened Raft log: last_log_term={} last_log_index={}",
                    raft.getOrDefault("last_log_term", "0"),
                    raft.getOrDefault("last_log_index", "0"));
        }
        log.info(
                "agent started: node={} data_dir={}",
                config.node().name(),
                config.node().devMode() ? "none" : storage.directory.path());
        readiness.onStarted();
        if (config.ui().enabled() && api != null) {
            log.info("web UI available: url={}/ui/", api.address());
        }
        status.ready(api == null ? null : api.client(), this::describe);
    }

    /**
     * Leaves the cluster gracefully. A server first transfers leadership if it is the leader. This method stops
     * anti-entropy before it gossips the leave, so that a later sync cannot register the node again.
     */
    private void leaveCluster() {
        if (watches != null) {
            // Do not invoke watch handlers for this node's own departure.
            watches.close();
        }
        Server server = cluster.server;
        if (server != null) {
            server.consensus().relinquishLeadership();
        }
        local.stopSync();
        cluster.membership.leave();
        if (storage.keyring.isEnabled()
                && (config.acl().server().enabled() || (server == null && storage.tokens.isAclEnabled()))) {
            cluster.removeProtectedNode(storage);
        }
        if (server != null) {
            server.consensus().awaitRemoval();
        }
        closer.close(cluster.membership);
    }

    @Override
    public void close() {
        closer.close();
    }

    private void announceRejections(Map<String, String> reasons) {
        cluster.members.announce(MembershipView.REJECTED_SERVICE_PREFIX, reasons);
    }

    private void announceNodeIndex(long index) {
        cluster.members.set(MembershipView.NODE_INDEX, Long.toString(index));
    }

    private String dnsToken() {
        return storage.tokens.secret(AgentTokenType.DNS).orElse("");
    }

    private String serviceToken(LocalState.Source source, AclCache acls) {
        if (source == LocalState.Source.FILE) {
            return storage.tokens
                    .secret(AgentTokenType.CONFIG_FILE_SERVICE_REGISTRATION)
                    .orElse("");
        }
        // The anonymous token has authorized the registration. The agent's token may lack that permission.
        return storage.tokens
                .secret(AgentTokenType.DEFAULT)
                .orElse(acls.isEnabled() ? Authorizer.ANONYMOUS_SECRET : "");
    }

    private @Nullable SnapshotScheduler createSnapshotScheduler() {
        SnapshotAgentConfig snapshotAgent = config.snapshotAgent();
        Server server = cluster.server;
        if (snapshotAgent == null || server == null) {
            return null;
        }
        // Wait for a leader until the next attempt is due, so that an election causes no failure.
        Duration leaderTimeout = SnapshotScheduler.retryDelay(snapshotAgent.interval());
        return closer.register(new SnapshotScheduler(
                new SnapshotStore(snapshotAgent, storage.directory.path().resolve("snapshot-staging")),
                out -> server.writeSnapshot(out, leaderTimeout),
                server.consensus()::clusterId,
                snapshotAgent.interval(),
                new SnapshotOwnerElection(
                        cluster.membership, server.consensus(), config.node().name()),
                cluster.members::set,
                Clock.PLATFORM));
    }

    /**
     * Reports the cluster, certificate, state and snapshot gauges. These gauges cannot be passed to the constructor of
     * {@link #metrics}, because the components that provide them are created later.
     */
    private void readGauges(Metrics.Gauges.Sink sink) {
        new ClusterGauges(cluster.membership, cluster.server, config.node().datacenter()).read(sink);
        Duration toleratedPause = config.gossip().failureTimeouts().toleratedPause();
        sink.put("gossip.tolerated_pause", (double) toleratedPause.toMillis());
        certificates.read(sink);
        Server server = cluster.server;
        if (server != null) {
            sink.put("rpc.queries_blocking", server.blockingQueryCount());
            new StateGauges(server, config.node().datacenter()).read(sink);
        }
        if (snapshots != null) {
            snapshots.read(sink);
        }
    }

    private String describe() {
        return SystemdStatus.describe(
                config.node().server(),
                config.server().bootstrapExpect(),
                cluster.server == null ? Optional.empty() : cluster.server.leaderAddress(),
                cluster.membership.all(),
                local.services().size());
    }

    @Override
    public synchronized List<String> reload() {
        status.reloading();
        AgentLog.reopenFile();
        try {
            List<String> restartKeys = reloader.run();
            warning("reload").accept("");
            return restartKeys;
        } catch (RuntimeException e) {
            // The error can quote a secret from a file, and every member receives the warning.
            warning("reload")
                    .accept(
                            "the last configuration reload failed, and a restart may fail too; see the agent's log, correct the error and reload again");
            throw e;
        } finally {
            certificates.announce(cluster.members);
            status.reloaded();
        }
    }

    private synchronized void reloadDefinitions() {
        local.reload(reloader.read().config().definitions());
    }

    /** Reloads after a signal or a file change, which has no caller to receive an error. */
    private void reloadAndLog(String reason) {
        log.info(reason);
        try {
            reload();
        } catch (ApiException e) {
            log.error("reload failed: error={}", e.text());
        }
    }

    @Override
    public void leave() {
        shutdown.requestAndWait();
    }

    @Override
    public SortedMap<String, SortedMap<String, String>> stats() {
        return AgentStats.of(
                config,
                cluster.server,
                cluster.datacenterCount(),
                local,
                cluster.membership,
                storage.keyring.isEnabled());
    }

    @Override
    public Closeable tapLog(String level, boolean json, Consumer<String> lines) {
        return AgentLog.tap(level, json, lines);
    }

    @Override
    public List<Member> wanMembers() {
        return cluster.wanMembers();
    }

    @Override
    public AgentTokens tokens() {
        return storage.tokens;
    }

    @Override
    public Path dataDir() {
        return storage.directory.path();
    }

    @Override
    public Node node() {
        return storage.node;
    }
}
