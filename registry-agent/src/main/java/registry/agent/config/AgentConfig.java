package registry.agent.config;

import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckKind;
import registry.agent.token.AgentTokenType;
import registry.api.Locality;
import registry.api.Node;
import registry.api.compat.ConsulVersion;
import registry.common.net.HostPort;
import registry.common.net.IpNetwork;
import registry.common.tls.TlsFiles;
import registry.rpc.BodyLimits;
import registry.rpc.RequestLimits;
import registry.rpc.encryption.Keyring;
import registry.rpc.transport.TransportTls;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;

/**
 * What an agent was told by defaults, files and flags, merged and checked. Components have the
 * names of keys, which {@code settings.txt} explains. A new option needs a line there, a component
 * in the record of those who use it, and its value where a binder makes that record.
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
    public ServerConfig ofServer(Path dataDir, String nodeId, boolean trustsMembers) {
        AclConfig own = acl.server.withTrustedMembers(trustsMembers);
        return ServerConfig.of(
                dataDir,
                builder -> {
                    builder.datacenter = node.datacenter;
                    builder.nodeName = node.name;
                    builder.nodeId = nodeId;
                    builder.address = addresses.advertise;
                    builder.rpcPort = ports.server;
                    builder.options = server;
                    builder.reconnectTimeout = gossip.reconnectTimeout;
                    builder.acl = wan.primary.isEmpty() ? own : own.withInitialManagement("");
                    builder.limits = http.limits.requests().bodies();
                    builder.typeOf = CheckKind::typeOf;
                });
    }

    /** This node as it registers itself; indexes 0. */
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
     * The data directory is null only with {@code devMode}, the ID empty unless it is configured.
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

    /** {@code advertise} is what others are told, {@code tagged} all of it by name. */
    public record Addresses(
            String bind, String serfLan, String advertise, SortedMap<String, String> tagged) {}

    public record Gossip(
            List<String> startJoin,
            List<String> retryJoin,
            Duration retryInterval,
            int retryMax,
            boolean rejoinAfterLeave,
            Duration reconnectTimeout,
            Keyring.Config security) {
        public boolean joinsOthers() {
            return !startJoin.isEmpty() || !retryJoin.isEmpty();
        }
    }

    public record ProcessConfig(
            @Nullable Path pidFile,
            boolean autoReloadConfig,
            boolean leaveOnTerminate,
            boolean skipLeaveOnInterrupt) {}

    /** {@code level} is TRACE, DEBUG, INFO, WARN or ERR. */
    public record Log(String level, boolean json, @Nullable LogFile file) {}

    /** What checks may do, and what becomes of their output. */
    public record Checks(
            boolean enableScripts,
            boolean enableLocalScripts,
            boolean enableLinkLocal,
            Duration updateInterval,
            int outputMaxSize,
            boolean discardOutput,
            TlsFiles tls) {}

    /** How reads are answered; times are those that a blocking query waits. */
    public record Queries(
            boolean useCache, Duration defaultTime, Duration maxTime, Duration discoveryMaxStale) {}

    /** {@code log_file}; a directory ends with a slash. */
    public record LogFile(
            String path, long rotateBytes, Duration rotateDuration, int rotateMaxFiles) {}

    /** {@code downPolicy} is extend-cache, async-cache, allow or deny. */
    public record Acl(AclConfig server, String downPolicy, Map<AgentTokenType, String> tokens) {}

    /** {@code unix_sockets}: whose they are; empty for what the system does. */
    public record UnixSockets(String user, String group, String mode) {
        public Set<PosixFilePermission> permissions() {
            int bits = Integer.parseInt(mode, 8);
            return Arrays.stream(PosixFilePermission.values())
                    .filter(permission -> (bits & 0400 >> permission.ordinal()) != 0)
                    .collect(Collectors.toSet());
        }
    }

    /** Listening ports; -1 is off. */
    public record Ports(int dns, int http, int https, int serfLan, int serfWan, int server) {}

    /** Sockets of the file system are addresses such as {@code unix://PATH}. */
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
     * @param docsUrl the base URL of the documentation site, or an empty string
     */
    public record Ui(boolean enabled, boolean readOnly, String dashboard, String docsUrl) {}

    /**
     * {@code dns_config} and its neighbours. Domains have no last dot; {@code serviceTtl} has
     * services by name, by {@code prefix*}, or all as {@code *}. Source: Consul 1.9.8.
     */
    public record Dns(
            List<String> addresses,
            String domain,
            String altDomain,
            List<InetSocketAddress> recursors,
            boolean randomRecursors,
            Duration recursorTimeout,
            boolean allowStale,
            Duration maxStale,
            Duration nodeTtl,
            SortedMap<String, Duration> serviceTtl,
            boolean onlyPassing,
            boolean enableTruncate,
            boolean disableCompression,
            boolean nodeMetaTxt,
            int udpAnswerLimit,
            int addressLimit,
            Soa soa) {}

    /** Other datacenters; {@code primary} is empty where the tokens are the own ones. */
    public record Wan(
            List<String> servers, Duration interval, boolean translateAddrs, String primary) {}

    /** {@code dns_config.soa}, in seconds. */
    public record Soa(int refresh, int retry, int expire, int minTtl) {}

    /**
     * Without a retention there is no format of Prometheus; gauges have the host in their names.
     */
    public record Telemetry(
            Duration prometheusRetention,
            String host,
            String prefix,
            boolean oldNames,
            MetricsTargets targets) {}

    /** Where metrics are sent; null for nowhere. */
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

    /** There are no addresses when HTTPS is off, and no cipher suites for the default. */
    public record Https(
            List<String> addresses,
            TlsFiles files,
            boolean verifyIncoming,
            boolean onlyTls13,
            List<String> cipherSuites,
            Duration handshakeTimeout) {}

    /** {@code limits}; sizes in bytes. */
    public record Limits(
            int httpMaxConnsPerClient, int kvMaxValueSize, int txnMaxReqLen, int jsonMaxBodySize) {
        public RequestLimits requests() {
            return new RequestLimits(new BodyLimits(kvMaxValueSize, txnMaxReqLen, jsonMaxBodySize));
        }
    }

    public record Definitions(
            List<ServiceDefinition> services,
            List<CheckDefinition> checks,
            List<WatchDefinition> watches) {}
}
