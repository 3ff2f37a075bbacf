package registry.haproxy.config;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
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
 * The validated configuration of the controller. The components of this record and its nested records correspond to the
 * keys in {@code registry-haproxy.schema.json}. A component is null if its key is absent and has no default. A
 * component with {@code @JsonUnwrapped} groups related keys that have no section of their own in the file.
 *
 * @param file the name of the configuration file, without its directory
 * @param unpublishedServices the services that match a publish rule but cannot be published, each as {@code name:
 *     reason}
 */
public record ControllerConfig(
        String file,
        // The property is renamed, because it would otherwise capture the key "agents".
        @JsonUnwrapped @JsonProperty("agent_settings") Agents agents,
        Path dataDir,
        @Nullable InetSocketAddress listen,
        HaproxyConfig haproxy,
        List<FrontendConfig> frontends,
        List<PublishRule> publish,
        List<ServiceConfig> services,
        List<String> unpublishedServices) {

    /** Returns a copy with the given services and unpublished services. */
    public ControllerConfig with(List<ServiceConfig> newServices, List<String> newUnpublished) {
        return new ControllerConfig(
                file,
                agents,
                dataDir,
                listen,
                haproxy,
                frontends,
                publish,
                List.copyOf(newServices),
                List.copyOf(newUnpublished));
    }

    /** Returns a copy with other lines in {@code haproxy.global}. */
    ControllerConfig withGlobal(List<String> lines) {
        Generated old = haproxy.generated();
        var generated = new Generated(
                old.template(),
                old.maxConnections(),
                old.timeout(),
                old.trustedProxies(),
                List.copyOf(lines),
                old.defaults(),
                old.hasPrivateSource());
        var edited = new HaproxyConfig(haproxy.installation(), generated, haproxy.statsPage());
        return new ControllerConfig(
                file, agents, dataDir, listen, edited, frontends, publish, services, unpublishedServices);
    }

    /** Returns whether a backend was generated for the backup datacenter of another service. */
    public boolean isBackupDatacenter(String key) {
        return services.stream()
                .map(ServiceConfig::failover)
                .anyMatch(each -> key.equals(each.standby()) && !key.equals(each.backup()));
    }

    /** Returns the keys whose values differ in {@code other} and require a restart to take effect. */
    public List<String> changedStartupKeys(ControllerConfig other) {
        Map<String, @Nullable Object> otherSettings = other.startupSettings();
        return startupSettings().entrySet().stream()
                .filter(entry -> !Objects.equals(entry.getValue(), otherSettings.get(entry.getKey())))
                .map(Map.Entry::getKey)
                .toList();
    }

    private Map<String, @Nullable Object> startupSettings() {
        Map<String, @Nullable Object> settings = new TreeMap<>();
        settings.put("data_dir", dataDir);
        settings.put("listen", listen);
        Installation installation = haproxy.installation();
        settings.put("haproxy.config", installation.config());
        settings.put("haproxy.files", installation.files());
        settings.put("haproxy.socket", installation.socket());
        settings.put("haproxy.master_socket", installation.masterSocket());
        settings.put("haproxy.state_file", installation.stateFile());
        settings.put("haproxy.binary", installation.binary());
        return settings;
    }

    /** Returns a copy in which the settings that can change only with a restart are taken from {@code startup}. */
    public ControllerConfig withStartupSettingsOf(ControllerConfig startup) {
        return new ControllerConfig(
                file,
                agents,
                startup.dataDir,
                startup.listen,
                new HaproxyConfig(startup.haproxy.installation(), haproxy.generated(), haproxy.statsPage()),
                frontends,
                publish,
                services,
                unpublishedServices);
    }

    /** Returns the path of the map file from which HAProxy loads the routes of a frontend. */
    public Path mapFile(String key) {
        return dataDir.resolve("routes-" + key + ".map");
    }

    /** The settings for queries to the agents. */
    public record Agents(
            @JsonProperty("agents") List<URI> addresses,
            @JsonProperty("agents_tls") @Nullable AgentsTls tls,
            @Nullable String token,
            @JsonProperty("wait") Duration waitTime) {
        public Agents {
            addresses = addresses.stream()
                    .map(agent -> URI.create(agent.toString().replaceFirst("/$", "")))
                    .toList();
        }

        public ClientTls clientTls() {
            return tls == null ? ClientTls.DEFAULT : tls.client();
        }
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
                            "agents_tls.ca", "agents_tls.certificate", "agents_tls.key", "agents_tls.name"));
        }
    }

    public record HaproxyConfig(
            @JsonUnwrapped Installation installation,
            @JsonUnwrapped Generated generated,
            @Nullable String statsPage) {}

    /** The files, sockets and binary of HAProxy. Changing them requires a restart. */
    public record Installation(
            Path config,
            List<Path> files,
            Path socket,
            @Nullable Path masterSocket,
            Path stateFile,
            String binary) {}

    /**
     * The settings for the parts of {@code haproxy.cfg} that all services share.
     *
     * @param hasPrivateSource whether the configuration file or the template is {@linkplain SourceFiles private}
     */
    public record Generated(
            @Nullable ConfigTemplate template,
            @Nullable Integer maxConnections,
            Timeouts timeout,
            List<String> trustedProxies,
            List<String> global,
            List<String> defaults,
            boolean hasPrivateSource) {}

    /**
     * The timeouts of the generated {@code defaults} section.
     *
     * @param setsIdle whether the file sets {@code client} or {@code server}
     */
    public record Timeouts(Duration connect, Duration client, Duration server, boolean setsIdle) {}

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
            List<String> frontend,
            @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean allowAmbiguousPaths) {}

    /**
     * A rule that sends requests from a shared frontend to a service. A request must match one of the hosts and one of
     * the path prefixes.
     */
    public record Route(String frontend, List<String> hosts, List<String> paths) {
        /**
         * Returns the keys for HAProxy's map file, one for each combination of host and path. Keys end in a slash, so
         * that a prefix matches only whole path segments.
         */
        public List<String> keys() {
            List<String> keys = new ArrayList<>();
            for (String host : hosts) {
                paths.forEach(
                        path -> keys.add(host.toLowerCase(Locale.ROOT) + (path.endsWith("/") ? path : path + "/")));
            }
            return keys;
        }
    }

    /** The TLS settings for connections from clients. */
    public record BindTls(
            Path certificate,
            @Nullable Path clientCa,
            @Nullable String alpn,
            String options) {}

    /** The TLS settings for connections to service instances. */
    public record ServerTls(
            String verify,
            String ca,
            @Nullable String name,
            @Nullable Path certificate) {}

    /**
     * The settings of one service and its HAProxy backend.
     *
     * @param backend the user's lines for the {@code backend} section
     */
    public record ServiceConfig(
            String key,
            Mode mode,
            @JsonUnwrapped Selector selector,
            @JsonUnwrapped Addressing addressing,
            @JsonUnwrapped Retention retention,
            @JsonUnwrapped Balancing balancing,
            @JsonUnwrapped Failover failover,
            @JsonUnwrapped Listener listener,
            @JsonProperty("route") List<Route> routes,
            @JsonUnwrapped Servers servers,
            CheckConfig check,
            List<String> backend,
            @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean allowAmbiguousPaths) {
        /** Returns the name of the service in the catalog. */
        public String service() {
            return selector.service();
        }

        /** Returns the name of the frontend that is generated for the service's own {@code bind}. */
        public String frontendName() {
            return key + ":in";
        }

        /** Returns the service's own listening addresses, and each route key with its frontend. */
        public List<String> entryPoints() {
            List<String> all = new ArrayList<>(listener.bind());
            routes.forEach(route -> route.keys().forEach(each -> all.add(route.frontend() + " " + each)));
            return all;
        }
    }

    /** The criteria that select the instances of a backend. */
    public record Selector(
            String service,
            List<String> tags,
            Map<String, String> nodeMeta,
            Map<String, String> meta,
            @Nullable String filter,
            @Nullable String datacenter,
            MinHealth health) {}

    /** The worst check status with which an instance receives traffic. */
    public enum MinHealth {
        PASSING,
        WARNING
    }

    /** The rules that derive a server's address and port from a registration. */
    public record Addressing(
            @Nullable Integer port, @Nullable String portFromMeta, boolean hostnames, Duration resolveInterval) {}

    /**
     * The periods for which instances stay in use after they are no longer selected.
     *
     * @param onEmpty how long the last known instances are kept when no instance is healthy
     * @param dropsCritical whether {@code on_empty} is unset. An instance is then not kept after its own check has been
     *     critical or HAProxy has had it down, and it gives way to a healthy backup.
     */
    public record Retention(Duration onEmpty, boolean dropsCritical, Duration drain) {}

    /** The division of the traffic between the instances. */
    public record Balancing(
            @JsonProperty("balance") String algorithm,
            WeightSource weights,
            List<Subset> split,
            boolean singleWriter) {}

    public enum WeightSource {
        REGISTRATION,
        EQUAL
    }

    /**
     * The destination of the traffic while a service has no usable instance.
     *
     * @param standby the key of the backup service, or null if there is none. If {@code backup} names a datacenter,
     *     this is the key of the service that {@link ConfigReader} generates for that datacenter.
     */
    public record Failover(
            @Nullable String backup, @Nullable String standby) {}

    /**
     * The frontend that is dedicated to a service. It exists only if {@code bind} is not empty.
     *
     * @param lines the user's lines for the {@code frontend} section
     */
    public record Listener(
            List<String> bind,
            @Nullable BindTls tls,
            @JsonProperty("frontend") List<String> lines) {}

    /**
     * The {@code server} lines of a backend.
     *
     * @param slots the minimum number of slots, or 0 to derive the number from the instance count
     */
    public record Servers(
            int slots,
            @JsonProperty("server_tls") @Nullable ServerTls tls,
            @JsonProperty("server_options") String options) {}

    /**
     * One entry of a service's {@code split}. An instance matches the subset if it has all of the given tags, service
     * metadata and node metadata.
     *
     * @param percent the percentage of the service's traffic that the subset receives
     */
    public record Subset(int percent, List<String> tags, Map<String, String> meta, Map<String, String> nodeMeta) {
        /**
         * Returns the tags, service metadata and node metadata as a canonical string. The string does not depend on the
         * order in which they were configured.
         */
        public String selectors() {
            return "" + new TreeSet<>(tags) + new TreeMap<>(meta) + new TreeMap<>(nodeMeta);
        }

        boolean hasSelector() {
            return !tags.isEmpty() || !meta.isEmpty() || !nodeMeta.isEmpty();
        }

        /** Returns whether this subset matches every instance that {@code other} matches. */
        boolean includes(Subset other) {
            return tags.stream().allMatch(tag -> other.tags.stream().anyMatch(tag::equalsIgnoreCase))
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

    /** The health check settings of a service. */
    public record CheckConfig(
            CheckType type,
            @JsonUnwrapped HttpCheck http,
            @JsonUnwrapped CheckTiming timing) {}

    public record HttpCheck(
            String method, String path, @Nullable String host, String expect) {}

    /**
     * The intervals of a check and the thresholds that change a server's state. For a null component,
     * {@code CheckPolicy} chooses a value based on the HAProxy directives that apply to the backend.
     */
    public record CheckTiming(
            @Nullable Duration interval,
            @Nullable Duration fastInterval,
            @Nullable Duration timeout,
            @Nullable Integer fall,
            @Nullable Integer rise) {}
}
