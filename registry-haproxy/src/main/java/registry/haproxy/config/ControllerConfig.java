package registry.haproxy.config;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * The validated configuration of the controller. The components of this record and its nested
 * records correspond to the keys in {@code registry-haproxy.schema.json}. A component is null if
 * its key is absent and has no default.
 *
 * @param file the name of the configuration file, without its directory
 * @param unpublishedServices the services that match a publish rule but cannot be published, each
 *     as {@code name: reason}
 */
public record ControllerConfig(
        String file,
        List<URI> agents,
        @Nullable AgentsTls agentsTls,
        @Nullable String token,
        @JsonProperty("wait") Duration waitTime,
        Path dataDir,
        @Nullable InetSocketAddress listen,
        HaproxyConfig haproxy,
        List<FrontendConfig> frontends,
        List<PublishRule> publish,
        List<ServiceConfig> services,
        List<String> unpublishedServices) {

    public ControllerConfig {
        agents =
                agents.stream()
                        .map(agent -> URI.create(agent.toString().replaceFirst("/$", "")))
                        .toList();
    }

    /** Returns a copy with the given services and unpublished services. */
    public ControllerConfig with(List<ServiceConfig> newServices, List<String> newUnpublished) {
        return new ControllerConfig(
                file,
                agents,
                agentsTls,
                token,
                waitTime,
                dataDir,
                listen,
                haproxy,
                frontends,
                publish,
                List.copyOf(newServices),
                List.copyOf(newUnpublished));
    }

    /**
     * Returns the keys whose values differ in {@code other} and require a restart to take effect.
     */
    public List<String> changedStartupKeys(ControllerConfig other) {
        Map<String, @Nullable Object> otherSettings = other.startupSettings();
        return startupSettings().entrySet().stream()
                .filter(entry ->
                        !Objects.equals(entry.getValue(), otherSettings.get(entry.getKey())))
                .map(Map.Entry::getKey)
                .toList();
    }

    private Map<String, @Nullable Object> startupSettings() {
        Map<String, @Nullable Object> settings = new TreeMap<>();
        settings.put("data_dir", dataDir);
        settings.put("listen", listen);
        settings.put("haproxy.config", haproxy.config());
        settings.put("haproxy.files", haproxy.files());
        settings.put("haproxy.socket", haproxy.socket());
        settings.put("haproxy.master_socket", haproxy.masterSocket());
        settings.put("haproxy.state_file", haproxy.stateFile());
        settings.put("haproxy.binary", haproxy.binary());
        return settings;
    }

    /**
     * Returns a copy in which the settings that can change only with a restart are taken from
     * {@code startup}.
     */
    public ControllerConfig withStartupSettingsOf(ControllerConfig startup) {
        return new ControllerConfig(
                file,
                agents,
                agentsTls,
                token,
                waitTime,
                startup.dataDir,
                startup.listen,
                new HaproxyConfig(
                        startup.haproxy.config(),
                        startup.haproxy.files(),
                        startup.haproxy.socket(),
                        startup.haproxy.masterSocket(),
                        startup.haproxy.stateFile(),
                        startup.haproxy.binary(),
                        haproxy.template(),
                        haproxy.maxConnections(),
                        haproxy.timeout(),
                        haproxy.statsPage(),
                        haproxy.trustedProxies(),
                        haproxy.global(),
                        haproxy.defaults()),
                frontends,
                publish,
                services,
                unpublishedServices);
    }

    /** Returns the path of the map file from which HAProxy loads the routes of a frontend. */
    public Path mapFile(String key) {
        return dataDir.resolve("routes-" + key + ".map");
    }

    /** Returns the TLS settings for connections to the agents. */
    public ClientTls clientTls() {
        return agentsTls == null ? ClientTls.DEFAULT : agentsTls.client();
    }

    public record AgentsTls(
            @Nullable Path ca,
            @Nullable Path certificate,
            @Nullable Path key,
            String name,
            String verify) {
        private ClientTls client() {
            TlsFile certificateFile = TlsFile.of("agents_tls.certificate", certificate);
            return new ClientTls(
                    new TlsFiles(
                            TlsFile.of("agents_tls.ca", ca),
                            certificateFile,
                            key == null ? certificateFile : new TlsFile("agents_tls.key", key)),
                    verify.equals("required"),
                    name,
                    new ClientTls.Options(
                            "agents_tls.ca",
                            "agents_tls.certificate",
                            "agents_tls.key",
                            "agents_tls.name"));
        }
    }

    public record HaproxyConfig(
            Path config,
            List<Path> files,
            Path socket,
            @Nullable Path masterSocket,
            Path stateFile,
            String binary,
            @Nullable ConfigTemplate template,
            @Nullable Integer maxConnections,
            Timeouts timeout,
            @Nullable String statsPage,
            List<String> trustedProxies,
            List<String> global,
            List<String> defaults) {}

    public record Timeouts(Duration connect, Duration client, Duration server) {}

    /**
     * A shared frontend.
     *
     * @param redirectHttps the HTTPS port to which requests are redirected, or null
     */
    public record FrontendConfig(
            String key,
            List<String> bind,
            @Nullable BindTls tls,
            @Nullable Integer redirectHttps,
            @JsonProperty("default") @Nullable String defaultService,
            List<String> frontend) {}

    /**
     * A rule that sends requests from a shared frontend to a service. A request must match one of
     * the hosts and one of the path prefixes.
     */
    public record Route(String frontend, List<String> hosts, List<String> paths) {
        /**
         * Returns the keys for HAProxy's map file, one for each combination of host and path. Keys
         * end in a slash, so that a prefix matches only whole path segments.
         */
        public List<String> keys() {
            List<String> keys = new ArrayList<>();
            for (String host : hosts) {
                paths.forEach(path ->
                        keys.add(
                                host.toLowerCase(Locale.ROOT)
                                        + (path.endsWith("/") ? path : path + "/")));
            }
            return keys;
        }
    }

    /** The TLS settings for connections from clients. */
    public record BindTls(
            Path certificate, @Nullable Path clientCa, @Nullable String alpn, String options) {}

    /** The TLS settings for connections to service instances. */
    public record ServerTls(
            String verify, String ca, @Nullable String name, @Nullable Path certificate) {}

    /**
     * The settings of one service and its HAProxy backend.
     *
     * @param standby the key of the backup service, or null if there is none. If {@code backup}
     *     names a datacenter, this is the key of the service that {@link ConfigReader} generates
     *     for that datacenter.
     * @param slots the minimum number of server slots, or 0 to derive the number from the instance
     *     count
     * @param onEmpty how long the last known instances are kept when no instance is healthy
     */
    public record ServiceConfig(
            String key,
            String service,
            List<String> tags,
            Map<String, String> nodeMeta,
            Map<String, String> meta,
            @Nullable String filter,
            @Nullable String datacenter,
            @Nullable String backup,
            @Nullable String standby,
            @Nullable Integer port,
            @Nullable String portFromMeta,
            boolean hostnames,
            Duration resolveInterval,
            Mode mode,
            List<String> bind,
            @Nullable BindTls tls,
            @JsonProperty("route") List<Route> routes,
            String balance,
            int slots,
            CheckConfig check,
            @Nullable ServerTls serverTls,
            String serverOptions,
            String health,
            String weights,
            List<Subset> split,
            boolean singleWriter,
            Duration onEmpty,
            Duration drain,
            List<String> frontend,
            List<String> backend) {}

    /**
     * One entry of a service's {@code split}. An instance matches the subset if it has all of the
     * given tags, service metadata and node metadata.
     *
     * @param percent the percentage of the service's traffic that the subset receives
     */
    public record Subset(
            int percent,
            List<String> tags,
            Map<String, String> meta,
            Map<String, String> nodeMeta) {
        /**
         * Returns the tags, service metadata and node metadata as a canonical string. The string
         * does not depend on the order in which they were configured.
         */
        public String selectors() {
            return "" + new TreeSet<>(tags) + new TreeMap<>(meta) + new TreeMap<>(nodeMeta);
        }

        boolean hasSelector() {
            return !tags.isEmpty() || !meta.isEmpty() || !nodeMeta.isEmpty();
        }

        /** Returns whether this subset matches every instance that {@code other} matches. */
        boolean includes(Subset other) {
            return other.tags.containsAll(tags)
                    && other.meta.entrySet().containsAll(meta.entrySet())
                    && other.nodeMeta.entrySet().containsAll(nodeMeta.entrySet());
        }
    }

    public enum Mode {
        HTTP,
        TCP
    }

    public enum CheckType {
        HTTP,
        TCP,
        NONE
    }

    /**
     * The health check settings of a service. The intervals, the timeout, {@code fall} and {@code
     * rise} are null if they are not configured. {@code CheckPolicy} then chooses their values,
     * based on the HAProxy directives that apply to the backend.
     */
    public record CheckConfig(
            CheckType type,
            String method,
            String path,
            @Nullable String host,
            String expect,
            @Nullable Duration interval,
            @Nullable Duration fastInterval,
            @Nullable Duration timeout,
            @Nullable Integer fall,
            @Nullable Integer rise) {}
}
