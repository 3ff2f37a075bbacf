package registry.haproxy.config;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * The input, checked. Its records have the keys of the file, which {@code
 * registry-haproxy.schema.json} describes; null is one that is absent and has no default.
 *
 * @param file its name
 * @param publish each rule as in the input, with its defaults
 * @param unpublishedServices services that can't be published, and why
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
        List<ObjectNode> publish,
        List<ServiceConfig> services,
        List<String> unpublishedServices) {

    public ControllerConfig {
        agents =
                agents.stream()
                        .map(agent -> URI.create(agent.toString().replaceFirst("/$", "")))
                        .toList();
    }

    /** The same with another data folder and other services. */
    public ControllerConfig with(Path folder, List<ServiceConfig> others, List<String> without) {
        return new ControllerConfig(
                file,
                agents,
                agentsTls,
                token,
                waitTime,
                folder,
                listen,
                haproxy,
                frontends,
                publish,
                List.copyOf(others),
                List.copyOf(without));
    }

    /** Where the routes of the frontend {@code key} stand, for HAProxy to read at its start. */
    public Path mapFile(String key) {
        return dataDir.resolve("routes-" + key + ".map");
    }

    /** TLS towards the agents. */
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
            TlsFile both = TlsFile.of("agents_tls.certificate", certificate);
            return new ClientTls(
                    new TlsFiles(
                            TlsFile.of("agents_tls.ca", ca),
                            both,
                            key == null ? both : new TlsFile("agents_tls.key", key)),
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
            List<String> global,
            List<String> defaults) {}

    public record Timeouts(Duration connect, Duration client, Duration server) {}

    public record FrontendConfig(
            String key,
            List<String> bind,
            @Nullable BindTls tls,
            @JsonProperty("default") @Nullable String defaultService,
            List<String> frontend) {}

    /** Which requests of a shared frontend a service takes: any of the hosts and of the paths. */
    public record Route(String frontend, List<String> hosts, List<String> paths) {
        /**
         * Hosts and paths as the frontend's map has them: with a slash at the end, so that the
         * longest prefix found is one of whole segments.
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

    /** TLS towards the clients. */
    public record BindTls(
            Path certificate, @Nullable Path clientCa, @Nullable String alpn, String options) {}

    /** TLS towards the instances. */
    public record ServerTls(
            String verify, String ca, @Nullable String name, @Nullable Path certificate) {}

    /**
     * @param standby the key of the service that {@code backup} stands for; {@link ConfigReader}
     *     adds one for a datacenter
     * @param slots 0 chooses by the number of instances
     * @param onEmpty how long the last known instances are served when all are gone
     * @param removed whether the service is no longer configured and its backend is only draining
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
            String servers,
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
            List<String> backend,
            boolean removed) {

        public boolean dynamic() {
            return servers.equals("dynamic");
        }
    }

    /** The instances that match all selectors, and their share of the service's traffic. */
    public record Subset(
            int percent,
            List<String> tags,
            Map<String, String> meta,
            Map<String, String> nodeMeta) {
        /** Returns the selectors as text that does not depend on their order. */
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

    /** The {@code check} key. Null fields get defaults that depend on the HAProxy section. */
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
