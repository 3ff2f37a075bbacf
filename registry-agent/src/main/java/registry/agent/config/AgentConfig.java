package registry.agent.config;

import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckKind;
import registry.agent.token.AgentTokens;
import registry.api.AnyDatacenter;
import registry.api.Locality;
import registry.api.Node;
import registry.api.compat.ConsulVersion;
import registry.common.encryption.Keyring;
import registry.common.identity.FailureTimeouts;
import registry.common.net.HostPort;
import registry.common.net.IpNetwork;
import registry.common.tls.TlsFiles;
import registry.rpc.BodyLimits;
import registry.rpc.RequestLimits;
import registry.rpc.transport.TransportTls;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;

/**
 * The agent's configuration after defaults, files and flags have been merged and validated. The configuration keys are
 * defined in {@code settings.txt}. To add a setting, add a line to that file, add a component to the appropriate
 * record, and read the key in the binder that creates that record, such as {@code ConfigBinder}.
 */
public record AgentConfig(
        NodeConfig node,
        Addresses addresses,
        Ports ports,
        Gossip gossip,
        Wan wan,
        ServerConfig.Options server,
        ProcessConfig process,
        Log log,
        Checks checks,
        HttpConfig http,
        Https https,
        Queries queries,
        Ui ui,
        Dns dns,
        Acl acl,
        Telemetry telemetry,
        TransportTls.Config rpcTls,
        @Nullable SnapshotAgentConfig snapshotAgent,
        Definitions definitions) {

    /** Returns the TLS files of RPC and of HTTPS. */
    public List<TlsFiles> tlsFiles() {
        return List.of(rpcTls.files(), https.files());
    }

    /** Returns whether {@code translate_wan_addrs} applies to the addresses of a datacenter. */
    public boolean translatesAddressesOf(String datacenter) {
        return wan.translateAddrs() && !datacenter.equals(node.datacenter()) && !datacenter.equals(AnyDatacenter.NAME);
    }

    public ServerConfig serverConfig(Path dataDir, String nodeId, boolean trustsMembers) {
        AclConfig aclConfig = acl.server.withTrustedMembers(trustsMembers);
        return ServerConfig.of(dataDir, builder -> {
            builder.datacenter = node.datacenter;
            builder.nodeName = node.name;
            builder.nodeId = nodeId;
            builder.address = addresses.advertise;
            builder.rpcPort = ports.server;
            builder.options = server;
            builder.reconnectTimeout = gossip.reconnectTimeout;
            builder.failureTimeouts = gossip.failureTimeouts;
            builder.acl = wan.primary.isEmpty() ? aclConfig : aclConfig.withInitialManagement("");
            builder.devMode = node.devMode;
            builder.limits = http.limits.requests().bodies();
            builder.typeOf = CheckKind::typeOf;
        });
    }

    /** Returns the catalog entry that the agent registers for this node. Its create index and modify index are 0. */
    public Node catalogNode(String id) {
        SortedMap<String, String> meta = new TreeMap<>(node.meta);
        meta.put("consul-network-segment", "");
        meta.put("consul-version", ConsulVersion.TEXT);
        return new Node(
                id,
                node.name,
                addresses.advertise,
                node.datacenter,
                new TreeMap<>(addresses.tagged),
                meta,
                node.locality,
                0,
                0);
    }

    /**
     * The identity and role of the node. {@code id} is empty unless it is configured. In dev mode, {@code dataDir} may
     * be null, and is not where the agent keeps its data.
     */
    public record NodeConfig(
            boolean devMode,
            boolean server,
            @Nullable Path dataDir,
            String datacenter,
            String name,
            String id,
            SortedMap<String, String> meta,
            @Nullable Locality locality) {}

    /**
     * The addresses of this agent: its bind addresses, the address that it advertises to other agents, and its tagged
     * addresses, keyed by name.
     */
    public record Addresses(String bind, String serfLan, String advertise, SortedMap<String, String> tagged) {}

    public record Gossip(
            List<String> startJoin,
            List<String> retryJoin,
            List<AutoJoinEntry> autoJoin,
            Duration retryInterval,
            int retryMax,
            boolean rejoinAfterLeave,
            Duration reconnectTimeout,
            FailureTimeouts failureTimeouts,
            Keyring.Config security) {
        public boolean joinsOthers() {
            return !startJoin.isEmpty() || hasRetryJoin();
        }

        public boolean hasRetryJoin() {
            return !retryJoin.isEmpty() || !autoJoin.isEmpty();
        }
    }

    public record ProcessConfig(
            @Nullable Path pidFile, boolean autoReloadConfig, boolean leaveOnTerminate, boolean skipLeaveOnInterrupt) {}

    /** The log settings. {@code level} is TRACE, DEBUG, INFO, WARN or ERR. */
    public record Log(String level, boolean json, @Nullable LogFile file) {}

    /**
     * The agent-wide health check settings. They define which checks are allowed, how check output is stored and
     * synced, and which TLS files checks use.
     */
    public record Checks(
            boolean enableScripts,
            boolean enableLocalScripts,
            boolean enableLinkLocal,
            Duration updateInterval,
            int outputMaxSize,
            boolean discardOutput,
            TlsFiles tls) {}

    /**
     * The settings for reads. {@code defaultTime} and {@code maxTime} are the default and maximum wait of a blocking
     * query.
     */
    public record Queries(boolean useCache, Duration defaultTime, Duration maxTime, Duration discoveryMaxStale) {}

    /** The settings of {@code log_file}. A path that ends with a slash names a directory. */
    public record LogFile(String path, long rotateBytes, Duration rotateDuration, int rotateMaxFiles) {}

    /** The ACL settings. */
    public record Acl(AclConfig server, DownPolicy downPolicy, AgentTokens.Config tokens) {}

    /** The owner and mode of Unix sockets. An empty value keeps the system's default. */
    public record UnixSockets(String user, String group, String mode) {
        public Set<PosixFilePermission> permissions() {
            int bits = Integer.parseInt(mode, 8);
            // The constants are in the order of their bits, from OWNER_READ (0400) down.
            return Arrays.stream(PosixFilePermission.values())
                    .filter(permission -> (bits & (0400 >> permission.ordinal())) != 0)
                    .collect(Collectors.toSet());
        }
    }

    /**
     * The configured ports. A value of -1 disables the DNS, HTTP or HTTPS listener. The agent never listens on
     * {@code serfWan}, and only a server listens on {@code server}.
     */
    public record Ports(int dns, int http, int https, int serfLan, int serfWan, int server) {}

    /** The settings of the HTTP API. The address of a Unix socket has the form {@code unix://PATH}. */
    public record HttpConfig(
            List<String> addresses,
            UnixSockets unixSockets,
            List<String> blockEndpoints,
            List<IpNetwork> allowWriteHttpFrom,
            SortedMap<String, String> responseHeaders,
            int maxHeaderBytes,
            List<String> allowedHosts,
            boolean disableUnprintableCharFilter,
            boolean enableDebug,
            Limits limits) {}

    /**
     * The settings of the web UI.
     *
     * @param dashboard the URL template for the dashboard of a service, or an empty string
     * @param docsUrl the base URL of the documentation site, or an empty string for the default of the build
     */
    public record Ui(boolean enabled, boolean readOnly, String dashboard, String docsUrl) {}

    /** The DNS settings, as in Consul 1.9.8. Domains have no trailing dot. */
    public record Dns(
            List<String> addresses,
            String domain,
            String altDomain,
            Recursion recursion,
            Staleness staleness,
            Ttls ttls,
            boolean onlyPassing,
            ResponseSize responseSize,
            boolean nodeMetaTxt,
            Soa soa) {
        /** The servers that resolve names outside of the agent's domains. */
        public record Recursion(List<InetSocketAddress> servers, boolean randomOrder, Duration timeout) {}

        /** The values of {@code allow_stale}, {@code max_stale} and {@code use_cache}. */
        public record Staleness(boolean allowed, Duration max, boolean useCache) {}

        /**
         * The TTLs of records. Each key in {@code services} is a service name, a prefix followed by {@code *}, or
         * {@code *} alone.
         */
        public record Ttls(Duration node, SortedMap<String, Duration> services) {}

        /** The settings that determine the size of a response. */
        public record ResponseSize(
                int udpAnswerLimit, boolean enableTruncate, int addressLimit, boolean disableCompression) {}
    }

    /**
     * The settings for federation with other datacenters. {@code primary} is the datacenter from which this server
     * replicates ACLs. It is empty on a client agent and on a server that has no ACLs or is not in a secondary
     * datacenter.
     */
    public record Wan(
            List<String> servers,
            List<AutoJoinEntry> autoJoin,
            Duration interval,
            boolean translateAddrs,
            String primary) {
        public boolean joinsOthers() {
            return !servers.isEmpty() || !autoJoin.isEmpty();
        }

        /**
         * Returns a message about {@code retry_join_wan}, with a remedy, if this is a server of a secondary datacenter
         * and that list is empty.
         */
        public Optional<String> replicationProblem() {
            if (primary.isEmpty() || joinsOthers()) {
                return Optional.empty();
            }
            return Optional.of(("no address is set, so this server replicates nothing from primary datacenter %1$s. "
                            + "List the servers of %1$s in retry_join_wan, or set primary_datacenter to "
                            + "this server's own datacenter")
                    .formatted(primary));
        }
    }

    /** The values of {@code dns_config.soa}, in seconds. */
    public record Soa(int refresh, int retry, int expire, int minTtl) {}

    /**
     * The telemetry settings.
     *
     * @param prometheusRetention how long a summary stays in the Prometheus output after its last sample, or zero to
     *     disable the Prometheus format
     * @param host the host name to include in gauge names, or an empty string to omit it
     */
    public record Telemetry(
            Duration prometheusRetention, String host, String prefix, boolean oldNames, MetricsTargets targets) {}

    /** The destinations of metrics. A null destination is disabled. */
    public record MetricsTargets(
            @Nullable HostPort statsd,
            @Nullable HostPort statsite,
            @Nullable HostPort dogstatsd,
            List<String> tags) {
        public static final MetricsTargets NONE = new MetricsTargets(null, null, null, List.of());

        public boolean any() {
            return statsd != null || statsite != null || dogstatsd != null;
        }
    }

    /**
     * The HTTPS settings. {@code addresses} is empty if HTTPS is disabled, and an empty {@code cipherSuites} selects
     * the defaults.
     */
    public record Https(
            List<String> addresses,
            TlsFiles files,
            boolean verifyIncoming,
            boolean onlyTls13,
            List<String> cipherSuites,
            Duration handshakeTimeout) {}

    /** The values of the {@code limits} section. Sizes are in bytes. */
    public record Limits(int httpMaxConnsPerClient, int kvMaxValueSize, int txnMaxReqLen, int jsonMaxBodySize) {
        public RequestLimits requests() {
            return new RequestLimits(new BodyLimits(kvMaxValueSize, txnMaxReqLen, jsonMaxBodySize));
        }
    }

    /**
     * The definitions from all sources, in the order in which they were read.
     *
     * @param services can repeat an ID. As in Consul, the last definition determines the service, but the checks of all
     *     of them apply.
     */
    public record Definitions(
            List<ServiceDefinition> services, List<CheckDefinition> checks, List<WatchDefinition> watches) {}
}
