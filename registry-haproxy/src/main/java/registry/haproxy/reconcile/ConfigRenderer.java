package registry.haproxy.reconcile;

import java.lang.module.ModuleDescriptor.Version;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.util.Sha256;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.BindTls;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;
import registry.haproxy.runtime.AdminSocket;
import registry.haproxy.runtime.HaproxyVersion;

/**
 * The generator of the complete {@code haproxy.cfg}. The file lists each current instance in the
 * same server slot as in the running process. HAProxy therefore routes correctly from its first
 * request, even if it restarts while the controller is down. Not thread-safe.
 */
public final class ConfigRenderer {
    /** The text at the start of every generated HAProxy configuration file. */
    static final String HEADER_PREFIX = "# Written by registry-haproxy";

    /**
     * The configured weight of a server that has an HAProxy {@code agent-check}. A weight that the
     * check reports as a percentage is relative to this value.
     */
    static final int AGENT_WEIGHT = 100;

    /**
     * The backend that responds with 404 to requests that match no route and none of the user's
     * rules.
     */
    private static final String NO_ROUTE = "no-route:";

    private static final Pattern BALANCE_FIRST = Pattern.compile("(?m)^\\s*balance\\s+first\\b");

    private static final Pattern BACKEND_SELECTION =
            Pattern.compile("\\s*(use|default)_backend\\s.*");

    /** The template that is used if none is configured. */
    private static final ConfigTemplate DEFAULT_TEMPLATE =
            new ConfigTemplate("\nglobal\n@global\n\ndefaults\n@defaults\n@frontends");

    private final ControllerConfig config;
    private final Version haproxyVersion;
    private final Map<String, ServiceConfig> services = new LinkedHashMap<>();
    private final RouteMaps routes;
    private final ConfigTemplate template;
    private final Map<String, String> serviceDirectives;
    private final boolean hasUserStateFile;
    private final boolean forbidsWarnings;

    /** The contents of the other configuration files that HAProxy loads. */
    private final String otherFilesText;

    /** The user's global directives from all sources, without comments. */
    private final List<String> global;

    private Map<String, String> settings = Map.of();
    private final Map<String, BackendSection> sections = new HashMap<>();
    private final Map<String, CheckPolicy> checks = new HashMap<>();

    private RequestForwarding forwarding = new RequestForwarding(List.of(), "");

    private Map<String, Integer> versionedSlotCounts = Map.of();
    private long version;

    /**
     * Creates a renderer for the installed HAProxy, or for the oldest supported version if {@code
     * haproxy -v} cannot be run.
     */
    public ConfigRenderer(ControllerConfig config) {
        this(
                config,
                HaproxyVersion.ofBinary(config.haproxy().binary())
                        .orElse(HaproxyVersion.MIN_SUPPORTED));
    }

    /** Creates a renderer for a specific HAProxy version. */
    ConfigRenderer(ControllerConfig config, Version haproxyVersion) {
        this.config = config;
        this.haproxyVersion = haproxyVersion;
        this.routes = RouteMaps.of(config);
        config.services().forEach(service -> services.put(service.key(), service));
        this.template =
                Objects.requireNonNullElse(config.haproxy().template(), DEFAULT_TEMPLATE)
                        .withServices(services.keySet())
                        .withSections(RequestForwarding::prepareSection)
                        .withInternalSections();
        this.serviceDirectives = template.serviceDirectives();
        this.otherFilesText = ConfigFile.readOtherFiles(config.haproxy());
        this.global =
                Stream.of(
                                new ConfigTemplate(otherFilesText).global(),
                                template.global(),
                                config.haproxy().global())
                        .flatMap(List::stream)
                        .map(raw -> raw.replaceFirst("#.*", "").strip().replaceAll("\\s+", " "))
                        .toList();
        this.hasUserStateFile = isSet("server-state-file");
        this.forbidsWarnings = isSet("zero-warning");
        // The directives for health checks and request forwarding depend on the contents of each
        // backend section. To obtain those contents, render the configuration once without these
        // directives and parse the result.
        String userText = text();
        this.settings = ConfigTemplate.settings(userText);
        services.forEach((key, service) -> {
            var section = BackendSection.of(settings.getOrDefault(key, ""));
            sections.put(key, section);
            checks.put(
                    key,
                    CheckPolicy.of(service, section, "backend".equals(serviceDirectives.get(key))));
        });
        this.forwarding = new RequestForwarding(sections.values(), userText);
    }

    /**
     * Returns the contents of the other files that HAProxy loads, followed by the generated
     * configuration. The generated part has no {@code server} lines for instances.
     */
    String text() {
        return otherFilesText + render(0, Map.of());
    }

    public ControllerConfig config() {
        return config;
    }

    @Nullable ServiceConfig service(String backend) {
        return services.get(backend);
    }

    public boolean usesBalanceFirst(ServiceConfig service) {
        return BALANCE_FIRST.matcher(settings.getOrDefault(service.key(), "")).find();
    }

    /** Returns whether HAProxy closes a server's connections as soon as it is marked as down. */
    boolean closesConnectionsWhenDown(ServiceConfig service) {
        return addedOptions(service).contains(" on-marked-down shutdown-sessions");
    }

    private BackendSection section(String key) {
        return sections.getOrDefault(key, BackendSection.EMPTY);
    }

    CheckPolicy check(ServiceConfig service) {
        return checks.getOrDefault(service.key(), CheckPolicy.NONE);
    }

    /** Returns the comment that marks the backend of a removed service. */
    static String removedComment(ServiceConfig service) {
        return "# The service " + service.key() + " was removed. Its backend is draining.";
    }

    /** Returns the path of the server state file for the given assignment of instances to slots. */
    Path stateFile(Map<String, List<Optional<DesiredServer>>> slots) {
        var servers = new StringBuilder();
        for (ServiceConfig service : services.values()) {
            servers.append(service.key());
            for (PlacedServer server :
                    PlacedServer.of(service, slots.getOrDefault(service.key(), List.of()))) {
                if (server.instance().isPresent()) {
                    servers.append(ServerLine.of(server.name(), server.id(), server.instance()));
                }
            }
        }
        return StateFiles.path(
                config.haproxy(), servers.toString().getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Returns whether a slot can be reassigned to another address. This is unsafe with {@code
     * http-reuse never} before HAProxy 3.2. In that mode, an idle server connection stays attached
     * to its client. HAProxy does not report the connection, and keeps using it after the server's
     * address has changed.
     */
    boolean canReuseSlots(ServiceConfig service) {
        return service.dynamic()
                || isAtLeast("3.2")
                || !lastDirective(service, "http-reuse").equals("http-reuse never");
    }

    /**
     * Returns whether the backend uses {@code cookie ... dynamic} and HAProxy is older than 3.2. In
     * that case, HAProxy does not generate a cookie value for a server that is added at run time.
     */
    boolean omitsDynamicCookie(ServiceConfig service) {
        return !isAtLeast("3.2") && lastDirective(service, "cookie").matches(".* dynamic( .*)?");
    }

    private String lastDirective(ServiceConfig service, String keyword) {
        return section(service.key()).last(keyword).orElse("");
    }

    /**
     * Returns whether the configuration sets {@code zero-warning}, which makes HAProxy treat
     * configuration warnings as errors.
     */
    boolean forbidsWarnings() {
        return forbidsWarnings;
    }

    RouteMaps routes() {
        return routes;
    }

    Version haproxyVersion() {
        return haproxyVersion;
    }

    boolean isAtLeast(String version) {
        return haproxyVersion.compareTo(Version.parse(version)) >= 0;
    }

    /**
     * Returns a hash of the configuration's structure, which is everything except the assignment of
     * instances to slots. The hash is stable across restarts of the controller.
     *
     * <p>The result is positive and less than 2^48, and its low byte is 0. The reconciler changes
     * that byte to force a reload when the structure has not changed.
     *
     * @param slots the number of slots of each service, by key
     */
    public long version(Map<String, Integer> slots) {
        if (version == 0 || !slots.equals(versionedSlotCounts)) {
            Map<String, List<Optional<DesiredServer>>> empty = new HashMap<>();
            slots.forEach(
                    (key, count) -> empty.put(key, Collections.nCopies(count, Optional.empty())));
            var text = new StringBuilder(render(0, empty));
            // Include the server options in the hash. The rendered text does not contain them for
            // services with dynamic servers, because those services have no server lines.
            services.values().forEach(service -> text.append(options(service)));
            byte[] bytes = text.toString().getBytes(StandardCharsets.UTF_8);
            version = Math.max(1, Long.parseLong(Sha256.hex(bytes, 5), 16)) << 8;
            versionedSlotCounts = slots;
        }
        return version;
    }

    public static boolean isSameStructure(long version, long other) {
        return version >>> 8 == other >>> 8;
    }

    /** Returns the options that apply to every server of the service, each preceded by a space. */
    private String options(ServiceConfig service) {
        String text = settings.getOrDefault(service.key(), "") + service.serverOptions();
        String weight = text.contains("agent-check") ? " weight " + AGENT_WEIGHT : "";
        // By default, consistent hashing uses the server ID as the key, and that ID differs between
        // HAProxy instances. On HAProxy 3.0 and later, use the address and port instead, so that
        // all HAProxy instances choose the same server.
        boolean hasKey = text.contains("hash-type consistent") && isAtLeast("3.0");
        return weight
                + (hasKey ? " hash-key addr-port" : "")
                + check(service).serverOptions()
                + ServerLine.options(service);
    }

    /**
     * Returns the options for a server that is added at run time. HAProxy does not apply {@code
     * default-server} to such a server, so the {@code default-server} options are repeated in the
     * result. The DNS resolution options ({@code init-addr}, {@code resolvers} and {@code
     * resolve-*}) are left out.
     */
    String addedOptions(ServiceConfig service) {
        return section(service.key())
                        .defaultServerOptions()
                        .replaceAll(" (init-addr|resolvers|resolve-[a-z]+) +\\S+|[^ -~]|[;\"']", "")
                + options(service);
    }

    public String render(long version, Map<String, List<Optional<DesiredServer>>> slots) {
        var out = new StringBuilder(4096);
        out.append(HEADER_PREFIX + " from ").append(config.file());
        out.append(". Do not edit; changes will be overwritten.\n");
        Path stateFile = stateFile(slots);
        out.append(
                template.render(
                        (word, key) -> expandDirective(word, key, version, stateFile, slots)));
        if (out.indexOf("default_backend " + NO_ROUTE) > 0) {
            out.append(
                    """

                    backend no-route:
                        mode http
                        http-request return status 404 content-type text/plain string "no route\\n"
                    """);
        }
        // The local peer lets an old worker pass its stick tables to the new worker during a
        // reload. Do not add the peer if HAProxy runs in a chroot, because the old worker could
        // not reach the peer's socket.
        return global("chroot .*").isPresent()
                ? out.toString()
                : StickTables.addLocalPeer(
                        out.toString(), bind(StickTables.PEERS + ":"), isAtLeast("3.1"));
    }

    /**
     * Writes the internal frontends. They receive the requests that a backend sends to its backup
     * service, and those that an old worker forwards to the current worker.
     *
     * @param isolated whether to write an empty {@code defaults} section first, so that the
     *     frontends do not inherit the user's defaults
     */
    private void internalFrontends(StringBuilder out, boolean isolated) {
        Set<String> standbys = new HashSet<>();
        services.values().forEach(service -> standbys.add(service.standby()));
        for (ServiceConfig standby : services.values()) {
            if (standbys.contains(standby.key())) {
                internalFrontend(out, standby.key() + ":standby", standby.mode(), standby.key());
                line(out, "default_backend " + standby.key());
            }
        }
        for (RequestForwarding.Frontend frontend : forwarding.frontends()) {
            internalFrontend(out, frontend.name(), frontend.mode(), frontend.name());
            forwarding.frontendLines(frontend).forEach(directive -> line(out, directive));
        }
        if (isolated && !out.isEmpty()) {
            out.insert(0, "defaults\n").append('\n');
        }
    }

    private void internalFrontend(StringBuilder out, String name, Mode mode, String socket) {
        frontend(out, name, mode);
        line(out, bind(socket) + " accept-proxy");
        // Use a very long timeout here. The real client timeout is enforced by the frontend that
        // accepted the client's connection.
        line(out, "timeout client 24d");
    }

    /** Returns the lines that replace a template directive. */
    private String expandDirective(
            String word,
            @Nullable String key,
            long version,
            Path stateFile,
            Map<String, List<Optional<DesiredServer>>> slots) {
        var out = new StringBuilder();
        switch (word) {
            case "global" -> global(out, version, stateFile);
            case "defaults" -> defaults(out);
            case "frontends" -> frontends(out);
            case "isolated", "internal" -> internalFrontends(out, word.equals("isolated"));
            case "rules" -> forwardingRules(out, Objects.requireNonNull(key));
            default -> {
                ServiceConfig service = Objects.requireNonNull(services.get(key));
                if (word.equals("backend")) {
                    backend(out, service);
                } else {
                    check(service).directives().forEach(directive -> line(out, directive));
                }
                servers(out, service, stateFile, slots.getOrDefault(key, List.of()));
            }
        }
        return out.toString();
    }

    private void forwardingRules(StringBuilder out, String key) {
        RequestForwarding.rules(key, section(key)).forEach(rule -> line(out, rule));
    }

    /**
     * Returns whether HAProxy is assumed to retry the backend's aborted HTTP requests on another
     * server. The result is true for every backend that the controller generates, and false for
     * every backend that the user wrote.
     */
    boolean isRetried(String key) {
        return "backend".equals(serviceDirectives.get(key));
    }

    private void frontends(StringBuilder out) {
        config.frontends().stream()
                .filter(shared -> !shared.bind().isEmpty())
                .forEach(shared -> sharedFrontend(out, shared));
        config.services().stream()
                .filter(service -> !service.bind().isEmpty())
                .forEach(service -> frontend(out, service));
    }

    private void global(StringBuilder out, long version, Path stateFile) {
        HaproxyConfig haproxy = config.haproxy();
        if (haproxy.maxConnections() != null) {
            addUnlessSet(out, "maxconn", "maxconn " + haproxy.maxConnections());
            // When HAProxy estimates how many file descriptors it needs, it counts one for each
            // unused server slot. If the estimate exceeds the process's limit, "no strict-limits"
            // makes HAProxy log a warning instead of exiting.
            addUnlessSet(out, "(no )?strict-limits", "no strict-limits");
        }
        AdminSocket.missing(haproxy.socket(), global)
                .ifPresent(socket ->
                        line(
                                out,
                                "stats socket "
                                        + socket
                                        + " mode 600 level admin expose-fd listeners"));
        if (otherFilesText.isEmpty()) {
            addUnlessSet(out, "stats timeout", "stats timeout 30s");
            // Limit how long old workers keep running after a reload.
            addUnlessSet(out, "(hard-stop-after|mworker-max-reloads)", "hard-stop-after 1h");
        }
        addUnlessSet(out, "server-state-file", "server-state-file " + stateFile);
        line(out, "set-var proc.cfgver int(" + version + ")");
        haproxy.global().forEach(raw -> line(out, raw));
    }

    /**
     * Adds a global directive unless the user has set an equivalent one.
     *
     * @param pattern a regular expression for the first words of an equivalent directive
     */
    private void addUnlessSet(StringBuilder out, String pattern, String line) {
        if (!isSet(pattern)) {
            line(out, line);
        }
    }

    private boolean isSet(String pattern) {
        return global(pattern + "( .*)?").isPresent();
    }

    /** Returns the last of the user's global directives that matches the pattern. */
    private Optional<String> global(String pattern) {
        return global.stream().filter(raw -> raw.matches(pattern)).reduce((_, last) -> last);
    }

    private void defaults(StringBuilder out) {
        HaproxyConfig haproxy = config.haproxy();
        line(out, "timeout connect " + millis(haproxy.timeout().connect()));
        line(out, "timeout client " + millis(haproxy.timeout().client()));
        line(out, "timeout server " + millis(haproxy.timeout().server()));
        line(out, "timeout http-request 10s");
        line(out, "timeout queue 5s");
        line(out, "timeout http-keep-alive 10s");
        line(out, "option redispatch 1");
        line(out, "retries 3");
        haproxy.defaults().forEach(raw -> line(out, raw));
    }

    /**
     * Writes a shared frontend. The frontend first tries the routes for the request's exact host,
     * then those for the matching wildcard host, such as {@code *.example.com}, and then those for
     * any host. Within each group, the longest matching path prefix wins.
     */
    private void sharedFrontend(StringBuilder out, FrontendConfig shared) {
        String mapLookup =
                ",concat(,txn.route_path,/),map_beg(" + config.mapFile(shared.key()) + ")";
        String unless = " unless { var(txn.route) -m found }";
        frontend(out, shared.key(), Mode.HTTP);
        shared.bind().forEach(bind -> line(out, "bind " + bind + tls(shared.tls(), Mode.HTTP)));
        Predicate<String> selectsBackend = raw -> BACKEND_SELECTION.matcher(raw).matches();
        shared.frontend().stream().filter(selectsBackend.negate()).forEach(raw -> line(out, raw));
        line(out, "http-request set-var(txn.route_host) req.hdr(host),field(1,:),lower");
        line(out, "http-request set-var(txn.route_path) path");
        line(out, "http-request set-var(txn.route) var(txn.route_host)" + mapLookup);
        String domain = "var(txn.route_host),regsub(^[^.]*,*)";
        line(out, "http-request set-var(txn.route) " + domain + mapLookup + unless);
        line(out, "http-request set-var(txn.route) str(*)" + mapLookup + unless);
        List<String> selections = shared.frontend().stream().filter(selectsBackend).toList();
        selections.forEach(raw -> line(out, raw));
        line(out, "use_backend %[var(txn.route)] if { var(txn.route) -m found }");
        if (selections.stream().noneMatch(raw -> raw.strip().startsWith("default"))) {
            String service = shared.defaultService();
            line(out, "default_backend " + (service == null ? NO_ROUTE : service));
        }
    }

    private static String tls(@Nullable BindTls tls, Mode mode) {
        if (tls == null) {
            return "";
        }
        var text = new StringBuilder(" ssl crt ").append(tls.certificate());
        String alpn = tls.alpn() == null && mode == Mode.HTTP ? "h2,http/1.1" : tls.alpn();
        if (alpn != null && !alpn.isEmpty()) {
            text.append(" alpn ").append(alpn);
        }
        if (tls.clientCa() != null) {
            text.append(" ca-file ").append(tls.clientCa()).append(" verify required");
        }
        return text + (tls.options().isEmpty() ? "" : " " + tls.options());
    }

    /**
     * Writes the header of a frontend. If {@code key} is also the key of a service, the frontend is
     * named {@code key:in}, because HAProxy 3.3 rejects a frontend with the same name as a backend.
     * A configured key cannot contain a colon, so it never collides with {@code key:in}.
     */
    private void frontend(StringBuilder out, String key, Mode mode) {
        String name = services.containsKey(key) ? key + ":in" : key;
        out.append("\nfrontend ").append(name).append('\n');
        line(out, mode(mode));
        if (mode == Mode.HTTP && isAtLeast("2.4.12")) {
            // Without this option, a reload closes idle keep-alive connections. A client that has
            // just sent a request on such a connection would get an error.
            line(out, "option idle-close-on-response");
        }
    }

    private static String mode(Mode mode) {
        return "mode " + (mode == Mode.HTTP ? "http" : "tcp");
    }

    private void frontend(StringBuilder out, ServiceConfig service) {
        frontend(out, service.key(), service.mode());
        service.bind()
                .forEach(bind -> line(out, "bind " + bind + tls(service.tls(), service.mode())));
        service.frontend().forEach(raw -> line(out, raw));
        line(out, "default_backend " + service.key());
    }

    /**
     * Returns the path of an internal socket, which receives requests from another backend or
     * worker. Abstract sockets are not used, because they make HAProxy 2.6 exit when a reload
     * fails.
     *
     * @param directory the path of the socket directory as HAProxy sees it. The path is different
     *     inside a chroot.
     */
    private String internalSocket(String directory, String name) {
        String identity = config.haproxy().config() + " " + name;
        String hash = Sha256.hex(identity.getBytes(StandardCharsets.UTF_8), 4);
        return directory + "/registry-" + hash + ".sock";
    }

    private String bind(String name) {
        String owner = global("(user|uid) .*").map(line -> " " + line).orElse("");
        return "bind " + internalSocket(socketDirectory(), name) + " mode 600" + owner;
    }

    private String socketDirectory() {
        return global("chroot .*")
                .map(line -> line.substring("chroot ".length()))
                .orElse(String.valueOf(config.haproxy().socket().getParent()));
    }

    /**
     * Returns the address of the internal socket for {@code key} in the syntax of a {@code server}
     * line, followed by the options for connecting to that socket.
     */
    private String internalAddress(String key) {
        String directory = global("chroot .*").isPresent() ? "" : socketDirectory();
        return "unix@" + internalSocket(directory, key) + " send-proxy-v2 no-ssl ";
    }

    private void backend(StringBuilder out, ServiceConfig service) {
        out.append("\nbackend ").append(service.key()).append('\n');
        if (service.removed()) {
            line(out, removedComment(service));
        }
        line(out, mode(service.mode()));
        line(out, "balance " + service.balance());
        if (service.mode() == Mode.HTTP) {
            RequestForwarding.skipRules(section(service.key())).forEach(rule -> line(out, rule));
            line(out, "retry-on conn-failure empty-response response-timeout");
            // Non-idempotent requests must not be sent twice. Failed connection attempts are still
            // retried.
            line(out, "http-request disable-l7-retry if METH_POST or { method PATCH }");
        }
        forwardingRules(out, service.key());
        check(service).directives().forEach(directive -> line(out, directive));
        service.backend().forEach(raw -> line(out, raw));
    }

    private void servers(
            StringBuilder out,
            ServiceConfig service,
            Path stateFile,
            List<Optional<DesiredServer>> slots) {
        line(out, "load-server-state-from-file " + (hasUserStateFile ? "local" : "global"));
        if (hasUserStateFile) {
            line(out, "server-state-file-name " + stateFile);
        }
        String options = options(service);
        for (PlacedServer server : PlacedServer.of(service, slots)) {
            line(out, ServerLine.of(server.name(), server.id(), server.instance()) + options);
        }
        if (service.standby() != null) {
            String server = "server " + service.backup() + " " + internalAddress(service.standby());
            line(out, server + "backup id " + (SlotLayout.MAX_SLOTS + 1));
        }
        forwarding
                .servers(section(service.key()), this::internalAddress)
                .forEach(directive -> line(out, directive));
    }

    static String millis(Duration duration) {
        return duration.toMillis() + "ms";
    }

    private static void line(StringBuilder out, String text) {
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) < ' ' || text.charAt(i) == 127) {
                throw new IllegalStateException(
                        "generated configuration line contains a control character: "
                                + LogSanitizer.quoted(text));
            }
        }
        out.append("    ").append(text).append('\n');
    }
}
