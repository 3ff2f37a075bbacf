package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.AgentConfig.Ports;
import registry.api.AutopilotConfig;
import registry.api.Locality;
import registry.api.duration.GoDuration;
import registry.common.encryption.GossipKey;
import registry.common.encryption.Keyring;
import registry.common.identity.FailureTimeouts;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;
import registry.common.net.IpNetwork;
import registry.common.tls.TlsFiles;
import registry.server.catalog.MetadataValidator;
import registry.server.config.ServerConfig;
import registry.server.state.Keys;

/**
 * Converts the merged settings to an {@link AgentConfig}. Rejects invalid values and conflicting combinations of keys.
 *
 * @param currentHost the host for the templates of reloadable keys. All other keys use {@code hostAtStartup}.
 * @param joinProblems receives the problems that let the agent start, but may keep it from reaching its cluster or its
 *     primary datacenter
 */
record ConfigBinder(
        Settings settings,
        boolean devMode,
        HostDefaults hostAtStartup,
        HostDefaults currentHost,
        Consumer<String> warnings,
        Consumer<String> joinProblems) {
    private static final Pattern DATACENTER = Pattern.compile("[a-z0-9_-]+");
    private static final List<String> LOG_LEVELS = List.of("TRACE", "DEBUG", "INFO", "WARN", "ERR");

    AgentConfig bind(Definitions definitions) {
        AgentConfig.NodeConfig node = node();
        boolean server = node.server();
        ServerConfig.Options serverOptions = server(server);
        var addresses = new AddressBinder(settings, hostAtStartup, warnings);
        AgentConfig.Addresses bound = addresses.bind();
        Ports ports = ports(server);
        AgentConfig.Dns dns = new DnsBinder(settings, settings.section("dns_config"), currentHost, warnings)
                .bind(addresses.listeners("dns"));
        var tls = new TlsBinder(settings, warnings);
        AgentConfig.Https https = tls.https(ports.https() < 0 ? List.of() : addresses.listeners("https"));
        AgentConfig.HttpConfig http = http(addresses.listeners("http"));
        if (https.verifyIncoming() && !https.addresses().isEmpty() && ports.http() > 0) {
            warnAboutPlainHttp(http.addresses());
        }
        AgentConfig.Acl acl = new AclBinder(settings, settings.section("acl"), devMode, warnings).bind();
        return new AgentConfig(
                node,
                bound,
                ports,
                gossip(addresses, server && acl.server().enabled()),
                wan(server, node.datacenter(), acl, addresses),
                serverOptions,
                process(server),
                log(),
                checks(tls.checks()),
                http,
                https,
                queries(),
                ui(),
                dns,
                acl,
                telemetry(),
                tls.rpc(node.datacenter() + "." + dns.domain()),
                snapshotAgent(server),
                definitions);
    }

    private void warnAboutPlainHttp(List<String> addresses) {
        for (String address : addresses) {
            if (IpAddresses.isIp(address) && !InetAddress.ofLiteral(address).isLoopbackAddress()) {
                warnings.accept(("HTTPS requires client certificates, but plain HTTP on %s accepts any "
                                + "client: set ports.http to -1, or addresses.http to 127.0.0.1")
                        .formatted(address));
            }
        }
    }

    private AgentConfig.NodeConfig node() {
        Settings locality = settings.section("locality");
        return new AgentConfig.NodeConfig(
                devMode,
                settings.getBoolean("server"),
                dataDir(),
                datacenter(),
                nodeName(),
                nodeId(),
                nodeMeta(),
                !locality.tree().isEmpty()
                        ? new Locality(locality.getString("region"), locality.getString("zone"))
                        : null);
    }

    private ServerConfig.Options server(boolean server) {
        Settings autopilot = settings.section("autopilot");
        return ServerConfig.Options.of(options -> {
            options.bootstrapExpect = bootstrapExpect(server);
            options.electionTimeoutMillis =
                    1_000 * settings.section("performance").getInt("raft_multiplier");
            options.raftSnapshotBytes = settings.getLong("raft_snapshot_bytes");
            options.sessionTtlMin = settings.getDuration("session_ttl_min");
            options.autopilot = new AutopilotConfig(
                    autopilot.getBoolean("cleanup_dead_servers"),
                    autopilot.getDuration("last_contact_threshold"),
                    autopilot.getInt("max_trailing_logs"),
                    autopilot.getInt("min_quorum"),
                    autopilot.getDuration("server_stabilization_time"),
                    autopilot.getString("redundancy_zone_tag"),
                    autopilot.getBoolean("disable_upgrade_migration"),
                    autopilot.getString("upgrade_version_tag"),
                    /* createIndex= */ 0,
                    /* modifyIndex= */ 0);
        });
    }

    private AgentConfig.Gossip gossip(AddressBinder addresses, boolean enforcesAcls) {
        return new AgentConfig.Gossip(
                addresses.join("start_join"),
                addresses.join("retry_join"),
                addresses.autoJoin(joinProblems, "start_join", "retry_join"),
                settings.getDuration("retry_interval"),
                settings.getInt("retry_max"),
                settings.getBoolean("rejoin_after_leave"),
                settings.getDuration("reconnect_timeout"),
                failureTimeouts(),
                keyring(enforcesAcls));
    }

    /** Derives the tolerated pause, which is Consul's minimum for a cluster of up to ten nodes. */
    private FailureTimeouts failureTimeouts() {
        Settings gossip = settings.section("gossip_lan");
        long multiplier = gossip.getLong("suspicion_mult");
        Duration interval = gossip.getDuration("probe_interval");
        // Multiply as doubles, because the product can overflow a long.
        long pauseNanos = (long) ((multiplier + 1.0) * interval.toNanos());
        long minNanos = FailureTimeouts.MIN_PAUSE.toNanos();
        long maxNanos = FailureTimeouts.MAX_PAUSE.toNanos();
        if (pauseNanos > maxNanos) {
            warnings.accept(("gossip_lan: the tolerated pause is limited to %s, although suspicion_mult = %d "
                            + "and probe_interval = \"%s\" request more; lower one of them")
                    .formatted(GoDuration.format(FailureTimeouts.MAX_PAUSE), multiplier, GoDuration.format(interval)));
        }
        return new FailureTimeouts(Duration.ofNanos(Math.clamp(pauseNanos, minNanos, maxNanos)));
    }

    private AgentConfig.ProcessConfig process(boolean server) {
        return new AgentConfig.ProcessConfig(
                settings.path("pid_file"),
                settings.getBoolean("auto_reload_config"),
                settings.getBoolean("leave_on_terminate", !server),
                settings.getBoolean("skip_leave_on_interrupt", server));
    }

    private AgentConfig.Checks checks(TlsFiles tls) {
        return new AgentConfig.Checks(
                settings.getBoolean("enable_script_checks"),
                settings.getBoolean("enable_local_script_checks"),
                settings.getBoolean("enable_link_local_checks"),
                settings.getDuration("check_update_interval"),
                checkOutputMaxSize(),
                settings.getBoolean("discard_check_output"),
                tls);
    }

    private AgentConfig.Queries queries() {
        return new AgentConfig.Queries(
                settings.section("http_config").getBoolean("use_cache"),
                settings.getDuration("default_query_time"),
                settings.getDuration("max_query_time"),
                settings.getDuration("discovery_max_stale"));
    }

    private AgentConfig.Wan wan(boolean server, String datacenter, AgentConfig.Acl acl, AddressBinder addresses) {
        var servers = new ArrayList<>(addresses.join("start_join_wan"));
        servers.addAll(addresses.join("retry_join_wan"));
        var autoJoin = new ArrayList<>(
                addresses.autoJoin(server ? joinProblems : warnings, "start_join_wan", "retry_join_wan"));
        boolean hasEntries = !servers.isEmpty() || !autoJoin.isEmpty();
        if (!server && hasEntries) {
            warnings.accept("retry_join_wan and start_join_wan have no effect on a client agent: "
                    + "only servers connect to other datacenters");
            servers.clear();
            autoJoin.clear();
        }
        var wan = new AgentConfig.Wan(
                List.copyOf(servers),
                List.copyOf(autoJoin),
                settings.getDuration("retry_interval_wan"),
                settings.getBoolean("translate_wan_addrs"),
                server && acl.server().enabled() ? primary(datacenter) : "");
        wan.replicationProblem().ifPresent(problem -> joinProblems.accept("retry_join_wan: " + problem));
        return wan;
    }

    /** Returns the datacenter from which ACLs are replicated, or an empty string if there is none. */
    private String primary(String datacenter) {
        String primary = settings.getString("primary_datacenter");
        if (primary.isEmpty()) {
            primary = settings.getString("acl_datacenter");
        }
        return primary.equalsIgnoreCase(datacenter) ? "" : primary.toLowerCase(Locale.ROOT);
    }

    private String datacenter() {
        String datacenter = settings.getString("datacenter").toLowerCase(Locale.ROOT);
        throwIf(datacenter.isEmpty(), "datacenter cannot be empty");
        throwIf(
                !DATACENTER.matcher(datacenter).matches(),
                "datacenter can only contain lowercase alphanumeric, - or _ characters. received: \"%s\"",
                datacenter);
        return datacenter;
    }

    private @Nullable Path dataDir() {
        Path dataDir = settings.path("data_dir");
        if (devMode) {
            if (dataDir != null) {
                warnings.accept("data_dir is ignored with -dev: the agent starts empty and discards its data on exit");
            }
            return dataDir;
        }
        throwIf(dataDir == null, "data_dir cannot be empty");
        throwIf(
                dataDir != null && Files.exists(dataDir) && !Files.isDirectory(dataDir),
                "data_dir \"%s\" is not a directory",
                dataDir);
        return dataDir;
    }

    private String nodeName() {
        String name = settings.getString("node_name", hostAtStartup.hostName()).strip();
        throwIf(name.isEmpty(), "node_name cannot be empty");
        if (!DefinitionValidator.isDnsName(name)) {
            warnings.accept(
                    "node_name \"%s\" is not a DNS label, so DNS lookups of this node may fail; use at most 63 letters, digits and hyphens"
                            .formatted(name));
        }
        return name;
    }

    private String nodeId() {
        String id = settings.getString("node_id");
        throwIf(!id.isEmpty() && !Keys.isUuid(id), "node_id: \"%s\" is not a UUID", id);
        return id.toLowerCase(Locale.ROOT);
    }

    private SortedMap<String, String> nodeMeta() {
        SortedMap<String, String> meta = settings.getStringMap("node_meta");
        String error = MetadataValidator.nodeValidationError(meta).orElse("");
        throwIf(!error.isEmpty(), "node_meta invalid: %s", error);
        return meta;
    }

    private int bootstrapExpect(boolean server) {
        boolean bootstrap = settings.getBoolean("bootstrap");
        int expect = settings.getInt("bootstrap_expect");
        throwIf(bootstrap && !server, "'bootstrap = true' requires 'server = true'");
        throwIf(expect < 0, "bootstrap_expect cannot be %d. Must be greater than or equal to zero", expect);
        throwIf(expect > 0 && !server, "'bootstrap_expect > 0' requires 'server = true'");
        // The next two checks accept a value of 1, because it is equivalent to 'bootstrap = true'.
        // Their messages say "> 0" only to match Consul's text.
        throwIf(expect > 1 && devMode, "'bootstrap_expect > 0' not allowed in dev mode");
        throwIf(expect > 1 && bootstrap, "'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive");
        if (expect > 1 && expect % 2 == 0) {
            warnings.accept(("bootstrap_expect is set to %d: an even number of servers does not "
                            + "improve fault tolerance; use an odd number such as 3 or 5")
                    .formatted(expect));
        }
        return bootstrap || (devMode && server) ? 1 : expect;
    }

    private AgentConfig.UnixSockets unixSockets() {
        Settings sockets = settings.section("unix_sockets");
        String mode = sockets.getString("mode");
        throwIf(
                !mode.matches("[0-7]{0,4}"),
                "unix_sockets.mode: \"%s\" is not an octal file mode such as \"0660\"",
                mode);
        return new AgentConfig.UnixSockets(sockets.getString("user"), sockets.getString("group"), mode);
    }

    private Ports ports(boolean server) {
        Settings ports = settings.section("ports");
        var bound = new Ports(
                ports.getPort("dns"),
                ports.getPort("http"),
                ports.getPort("https"),
                ports.getPort("serf_lan"),
                ports.getPort("serf_wan"),
                ports.getPort("server"));
        throwIf(
                bound.serfLan() < 0 || (server && bound.server() < 0),
                "ports.%s cannot be disabled, because other agents connect to this port",
                bound.serfLan() < 0 ? "serf_lan" : "server");
        if (!settings.has("addresses")) {
            requireDifferentPorts("ports.dns", bound.dns(), "ports.http", bound.http());
            requireDifferentPorts("ports.http", bound.http(), "ports.https", bound.https());
        }
        requireDifferentPorts("ports.server", bound.server(), "ports.serf_lan", bound.serfLan());
        return bound;
    }

    private static void requireDifferentPorts(String one, int port, String other, int otherPort) {
        throwIf(
                port > 0 && port == otherPort,
                "%s and %s are both %d; they must use different ports",
                one,
                other,
                port);
    }

    private Keyring.Config keyring(boolean enforcesAcls) {
        String encrypt = settings.getString("encrypt");
        if (!encrypt.isEmpty()) {
            try {
                GossipKey.of(encrypt);
            } catch (IllegalArgumentException e) {
                throw new ConfigException("encrypt has invalid key: " + e.getMessage());
            }
        }
        return new Keyring.Config(
                encrypt,
                settings.getBoolean("encrypt_verify_incoming", !devMode || !encrypt.isEmpty()),
                /* trustsOwnHost= */ devMode || !enforcesAcls,
                settings.getBoolean("encrypt_verify_outgoing"),
                settings.getBoolean("encrypt_verify_incoming", false)
                        || settings.getBoolean("encrypt_verify_outgoing", false),
                !settings.getBoolean("disable_keyring_file"),
                networks("serf_lan_allowed_cidrs", settings.getStrings("serf_lan_allowed_cidrs")));
    }

    private AgentConfig.Log log() {
        String level = settings.getString("log_level", "INFO").toUpperCase(Locale.ROOT);
        level = level.equals("ERROR") ? "ERR" : level.equals("WARNING") ? "WARN" : level;
        throwIf(
                !LOG_LEVELS.contains(level),
                "Invalid log level: %s. Valid log levels are: %s",
                settings.getString("log_level"),
                String.join(", ", LOG_LEVELS));
        AgentConfig.LogFile file = settings.path("log_file") == null
                ? null
                : new AgentConfig.LogFile(
                        settings.getString("log_file"),
                        settings.getLong("log_rotate_bytes"),
                        settings.getDuration("log_rotate_duration"),
                        settings.getInt("log_rotate_max_files"));
        return new AgentConfig.Log(level, settings.getBoolean("log_json"), file);
    }

    private int checkOutputMaxSize() {
        int size = settings.getInt("check_output_max_size");
        throwIf(size < 1, "check_output_max_size must be at least 1; set discard_check_output to store no output");
        return size;
    }

    private @Nullable SnapshotAgentConfig snapshotAgent(boolean server) {
        Settings agent = settings.section("snapshot_agent");
        Settings snapshot = agent.section("snapshot");
        var config = new SnapshotAgentConfig(
                snapshot.getDuration("interval"),
                snapshot.getInt("retain"),
                agent.section("local_storage").path("path"),
                agent.getString("command"));
        boolean saves = config.path() != null || !config.command().isEmpty();
        if (saves && devMode) {
            warnings.accept("snapshot_agent is ignored with -dev: its snapshots would replace a real server's backups");
            return null;
        }
        if (saves && !server) {
            warnings.accept("snapshot_agent has no effect on a client agent: only servers save snapshots");
        }
        return saves && server ? config : null;
    }

    private AgentConfig.HttpConfig http(List<String> addresses) {
        Settings http = settings.section("http_config");
        var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
        headers.putAll(settings.getStringMap("http_api_response_headers"));
        headers.putAll(http.getStringMap("response_headers"));
        for (String name : headers.keySet()) {
            // A name is a token (RFC 9110, section 5.6.2). Any other name would fail every HTTP/2 response.
            if (!name.matches("[!#$%&'*+.^_`|~0-9A-Za-z-]+")) {
                throw new ConfigException(("http_config.response_headers: invalid header name \"%s\"; "
                                + "use ASCII letters, digits and hyphens")
                        .formatted(name));
            }
        }
        return new AgentConfig.HttpConfig(
                addresses,
                unixSockets(),
                http.getStrings("block_endpoints"),
                networks("http_config.allow_write_http_from", http.getStrings("allow_write_http_from")),
                headers,
                http.getInt("max_header_bytes"),
                http.getStrings("allowed_hosts"),
                settings.getBoolean("disable_http_unprintable_char_filter"),
                settings.getBoolean("enable_debug"),
                limits());
    }

    private AgentConfig.Ui ui() {
        Settings ui = settings.section("ui_config");
        return new AgentConfig.Ui(
                ui.getBoolean("enabled")
                        || settings.getBoolean("ui")
                        || !ui.getString("dir", settings.getString("ui_dir")).isEmpty(),
                ui.getBoolean("read_only"),
                ui.getStringMap("dashboard_url_templates").getOrDefault("service", ""),
                ui.getString("docs_url"));
    }

    private static List<IpNetwork> networks(String key, List<String> texts) {
        var networks = new ArrayList<IpNetwork>();
        for (String text : texts) {
            try {
                networks.add(IpNetwork.parse(text.strip()));
            } catch (IllegalArgumentException e) {
                throw new ConfigException("%s: invalid CIDR address: %s".formatted(key, text));
            }
        }
        return List.copyOf(networks);
    }

    private AgentConfig.Telemetry telemetry() {
        Settings telemetry = settings.section("telemetry");
        return new AgentConfig.Telemetry(
                telemetry.getDuration("prometheus_retention_time"),
                telemetry.getBoolean("disable_hostname") ? "" : hostAtStartup.hostName(),
                telemetry.getString("metrics_prefix"),
                !telemetry.getBoolean("disable_compat_1.9"),
                new AgentConfig.MetricsTargets(
                        target(telemetry, "statsd_address", "statsd_addr"),
                        target(telemetry, "statsite_address", "statsite_addr"),
                        target(telemetry, "dogstatsd_addr", "dogstatsd_addr"),
                        telemetry.getStrings("dogstatsd_tags").isEmpty()
                                ? settings.getStrings("dogstatsd_tags")
                                : telemetry.getStrings("dogstatsd_tags")));
    }

    /**
     * Returns a metrics destination, or null if it is not set or not supported. If {@code key} is not set in the
     * telemetry section, uses {@code legacyKey}, the top-level key of Consul 0.x.
     */
    private @Nullable HostPort target(Settings telemetry, String key, String legacyKey) {
        String text = telemetry.getString(key).isEmpty() ? settings.getString(legacyKey) : telemetry.getString(key);
        try {
            return text.isEmpty() ? null : HostPort.parse(text, "udp", -1);
        } catch (IOException e) {
            warnings.accept("telemetry.%s has no effect: \"%s\", expected HOST:PORT".formatted(key, text));
            return null;
        }
    }

    private AgentConfig.Limits limits() {
        Settings limits = settings.section("limits");
        return new AgentConfig.Limits(
                limits.getInt("http_max_conns_per_client"),
                limits.getInt("kv_max_value_size"),
                // As in Consul, a transaction may be at least as large as a single value.
                Math.max(limits.getInt("txn_max_req_len"), limits.getInt("kv_max_value_size")),
                limits.getInt("json_max_body_size"));
    }
}
