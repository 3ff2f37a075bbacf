package registry.haproxy.render;

import java.lang.module.ModuleDescriptor.Version;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.util.Sha256;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigTemplate;
import registry.haproxy.config.ConfigTemplate.Directive;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.InvalidConfigException;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.Slot;

/**
 * The generator of the {@link Structure} of {@code haproxy.cfg} from the configuration and its template. Not
 * thread-safe.
 */
public final class ConfigRenderer {
    /** The text at the start of every generated HAProxy configuration file. */
    static final String HEADER_PREFIX = "# Written by registry-haproxy";

    /** The line that makes {@link ConfigFile} withhold the file from other users. It follows the header. */
    static final String PRIVATE_NOTICE = "# Not readable by other users, like the files from which it is generated.";

    /**
     * The configured weight of a server that has an HAProxy {@code agent-check}. A weight that the check reports as a
     * percentage is relative to this value.
     */
    static final int AGENT_WEIGHT = 100;

    /** The first server option of a backend with an {@code agent-check}; see {@link Backend#hasAgentWeight}. */
    static final String AGENT_WEIGHT_OPTION = " weight " + AGENT_WEIGHT;

    private static final int RESERVE_ID = Structure.MAX_SLOTS + 1;

    /** The ID of the server that leads to a backup service. Forwarding servers follow it. */
    static final int BACKUP_ID = RESERVE_ID + 1;

    private static final String FRONTENDS = "@frontends";

    /** An HTTP rule, except those whose effect does not cross the socket to a backup. */
    private static final Pattern MESSAGE_RULE = Pattern.compile(
            "\\s*(http-request|http-response|http-after-response)\\s++(?!set-timeout|set-var|disable-l7-retry).*");

    /** A word that starts a condition or one of its alternatives, unless it is a value in an anonymous ACL. */
    private static final Pattern CONDITION_WORD = Pattern.compile("\\s(if|unless|[oO][rR]|\\|\\|)(?=\\s)(?![^{]*\\s})");

    private static final Pattern INSERTED_COOKIE = Pattern.compile("^\\s*cookie\\s+\\S+(?=.*\\sinsert\\b)");

    /** The template that is used if none is configured. */
    private static final ConfigTemplate DEFAULT_TEMPLATE =
            new ConfigTemplate("\nglobal\n@global\n\ndefaults\n@defaults\n@frontends");

    private final ControllerConfig config;
    private final Version haproxyVersion;
    private final Map<String, ServiceConfig> services = new LinkedHashMap<>();
    private final ConfigTemplate template;
    private final String otherFiles;
    private final GlobalSection global;
    private final BackupLinks backups;
    private final PathGuards guards;
    private final Frontends frontends;

    /** The user's settings for each service's backend. */
    private final Map<String, BackendSection> sections = new HashMap<>();

    private final Map<String, CheckPolicy> checks = new HashMap<>();

    /** The keys of the services that get the lines of {@link QuietConnections}. */
    private final Set<String> quiet = new HashSet<>();

    private Map<String, Integer> cachedSlots = Map.of();
    private @Nullable Structure cached;

    /**
     * Creates a renderer for the installed HAProxy, or for the oldest supported version if {@code haproxy -v} cannot be
     * run.
     */
    public ConfigRenderer(ControllerConfig config) {
        this(
                config,
                HaproxyVersion.ofBinary(config.haproxy().installation().binary())
                        .orElse(HaproxyVersion.MIN_SUPPORTED));
    }

    public ConfigRenderer(ControllerConfig config, Version haproxyVersion) {
        this.config = config;
        this.haproxyVersion = haproxyVersion;
        config.services().forEach(service -> services.put(service.key(), service));
        this.template = Objects.requireNonNullElse(config.haproxy().generated().template(), DEFAULT_TEMPLATE)
                .withServices(services.keySet());
        this.otherFiles = ConfigFile.readOtherFiles(config.haproxy());
        this.global = new GlobalSection(config.haproxy(), template, otherFiles);
        String userText = otherFiles + template.render(this::userLines);
        Map<String, String> settings = ConfigTemplate.settings(userText);
        String frontendDefaults = settings.getOrDefault(FRONTENDS, "");
        var quietConnections = new QuietConnections(
                config, template.has(Directive.DEFAULTS), frontendSections(userText, frontendDefaults));
        Map<String, Directive> directives = template.serviceDirectives();
        Set<String> generated = new HashSet<>();
        services.forEach((key, service) -> {
            var section = BackendSection.of(settings.getOrDefault(key, ""));
            boolean isGenerated = directives.get(key) == Directive.BACKEND;
            sections.put(key, section);
            checks.put(key, CheckPolicy.of(service, section, isGenerated, startsAsBackup(service, section, userText)));
            if (quietConnections.appliesTo(service, section)) {
                quiet.add(key);
            }
            // The two directives are mode and balance. "balance hash" takes any expression.
            if (isGenerated
                    && section.isHttp()
                    && section.directiveCount() == 2
                    && service.servers().options().isEmpty()
                    && !service.balancing().algorithm().startsWith("hash")) {
                generated.add(key);
            }
        });
        this.backups = new BackupLinks(config, global, this::section, this::check);
        this.guards = new PathGuards(config, settings);
        this.frontends = new Frontends(config, global, guards, frontendDefaults, generated, quiet);
    }

    /** Returns the user's settings for their own frontends and for those of the services. */
    private Stream<BackendSection> frontendSections(String userText, String defaults) {
        Stream<String> dedicated = config.services().stream()
                .filter(service -> !service.listener().bind().isEmpty())
                .map(service -> defaults + ConfigLines.mode(service.mode()) + "\n"
                        + String.join("\n", service.listener().lines()) + "\ndefault_backend " + service.key());
        return Stream.concat(ConfigTemplate.frontendSettings(userText).values().stream(), dedicated)
                .map(BackendSection::of);
    }

    /**
     * Returns whether a service is a backup that may receive traffic before its first check. A TCP service with clients
     * of its own may not, because its check can be what finds the primary of a database.
     */
    private boolean startsAsBackup(ServiceConfig service, BackendSection section, String userText) {
        return services.values().stream()
                        .anyMatch(main -> service.key().equals(main.failover().standby()))
                && (section.isHttp()
                        || (service.listener().bind().isEmpty()
                                && !section.has("bind")
                                && !BackendSection.canSelect(service.key()).test(userText)));
    }

    /** Returns the lines that the user's settings contribute at a template directive. */
    private String userLines(Directive directive, @Nullable String key) {
        var out = new ConfigLines();
        switch (directive) {
            case DEFAULTS -> out.addAll(config.haproxy().generated().defaults());
            // This section only serves to find out which defaults the frontends inherit.
            case FRONTENDS -> out.section("listen " + FRONTENDS);
            case BACKEND -> {
                backendHeader(out, service(key));
                out.addAll(service(key).backend());
                out.add(BackendSection.SERVERS);
            }
            case SERVERS -> out.add(BackendSection.SERVERS);
            case GLOBAL, ISOLATED, INTERNAL -> {}
        }
        return out.toString();
    }

    public ControllerConfig config() {
        return config;
    }

    public Version haproxyVersion() {
        return haproxyVersion;
    }

    private boolean isAtLeast(String version) {
        return haproxyVersion.compareTo(Version.parse(version)) >= 0;
    }

    private ServiceConfig service(@Nullable String key) {
        return Objects.requireNonNull(services.get(key));
    }

    private BackendSection section(ServiceConfig service) {
        return Objects.requireNonNull(sections.get(service.key()));
    }

    private CheckPolicy check(ServiceConfig service) {
        return Objects.requireNonNull(checks.get(service.key()));
    }

    /** Returns the longest time between two health checks of a backend's server. */
    public Duration checkInterval(String backend) {
        ServiceConfig service = services.get(backend);
        return CheckPolicy.longestInterval(
                service == null ? "" : section(service).defaultServerOptions() + options(service));
    }

    /** Returns whether a backend can send new requests to a draining server. An unknown backend may. */
    public boolean usesDrainingServers(String backend) {
        BackendSection section = sections.get(backend);
        return section == null || section.hasPersistence() || section.has("persist") || section.has("use-server");
    }

    public boolean usesBalanceFirst(ServiceConfig service) {
        return section(service).last("balance").orElse("").equals("balance first");
    }

    /** Returns the contents of the other configuration files that HAProxy loads. */
    public String otherFiles() {
        return otherFiles;
    }

    /**
     * Returns the structure with the given number of slots for each service, by key. A service that is missing gets one
     * slot. The version is stable across restarts, and its revision is 0.
     */
    public Structure structure(Map<String, Integer> slots) {
        if (cached != null && slots.equals(cachedSlots)) {
            return cached;
        }
        String text = text();
        var hashed = new StringBuilder(text);
        Map<String, Backend> backends = new LinkedHashMap<>();
        services.forEach((key, service) -> {
            Backend backend = backend(service, slots.getOrDefault(key, 1));
            backends.put(key, backend);
            hashed.append(backend.slots()).append(backend.options()).append('\n');
        });
        String hash = Sha256.hex(hashed.toString().getBytes(StandardCharsets.UTF_8), 5);
        cachedSlots = slots;
        cached = new Structure(
                Structure.firstRevision(Long.parseLong(hash, 16)),
                text,
                backends,
                RouteMaps.of(config),
                config.haproxy().installation().stateFile().toString(),
                global.isSet("zero-warning"));
        return cached;
    }

    /**
     * Returns the sockets that generated lines bind in the directory of {@code haproxy.socket}.
     *
     * @throws InvalidConfigException if HAProxy could not connect to its internal sockets
     */
    public List<Path> sockets() {
        String text = text();
        if (global.bindsOutsideJail(text)) {
            throw new InvalidConfigException(config.file()
                    + ": HAProxy cannot reach its internal sockets: \"unix-bind prefix\" is outside the \"chroot\""
                    + " directory; remove the prefix, or set it to a path in that directory");
        }
        return global.sockets(text);
    }

    /**
     * Returns why a global limit in another file or in an environment variable would hinder a failover, or null. Such a
     * limit can change without an edit, so this error must never prevent a start or a reload of the accepted
     * configuration.
     */
    public static @Nullable String backupLimitError(ControllerConfig config) {
        if (config.services().stream().noneMatch(BackupLinks::hasBackup)) {
            return null;
        }
        var renderer = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED);
        return ConfigReader.rateLimitErrors(new ConfigTemplate(renderer.otherFiles).global())
                .findFirst()
                .map(error -> "haproxy.files: " + error)
                .or(() -> ConnectionLimits.error(
                        renderer.text(),
                        renderer.otherFiles,
                        renderer.backups,
                        new ConfigFile(config.haproxy())::runningVariables))
                .orElse(null);
    }

    /** Returns a warning for each of the user's lines because of which HAProxy rejects every ambiguous path. */
    public static List<String> pathWarnings(ControllerConfig config) {
        var renderer = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED);
        renderer.frontends.render(new ConfigLines());
        return renderer.guards.warnings();
    }

    /** Returns the settings of a service's backend. */
    public Backend backend(ServiceConfig service, int slots) {
        BackendSection section = section(service);
        String options = options(service);
        // With "http-reuse never" before HAProxy 3.2, an idle server connection stays attached to
        // its client. HAProxy does not report it, and keeps using it after an address change.
        boolean reusesSlots =
                isAtLeast("3.2") || !section.last("http-reuse").orElse("").equals("http-reuse never");
        boolean closesWhenDown = section.serverOptions(options).contains(" on-marked-down shutdown-sessions");
        return new Backend(service, slots, options, check(service), reusesSlots, closesWhenDown);
    }

    private String options(ServiceConfig service) {
        BackendSection section = section(service);
        String userOptions = section.serverOptions(service.servers().options());
        // By default, consistent hashing uses the server ID as the key, and that ID differs between
        // HAProxy instances. On HAProxy 3.0 and later, use the address and port instead, so that
        // all HAProxy instances choose the same server.
        boolean hasKey = section.has("hash-type consistent")
                && isAtLeast("3.0")
                && !CheckPolicy.hasOption(userOptions, "hash-key");
        // Mark a server as down at its first connection error, so that failover to a backup server
        // does not wait for the check to fail.
        boolean observes = (service.failover().standby() != null || hasReserve(service))
                && service.check().type() != CheckType.NONE;
        return (BackendSection.enables(userOptions, "agent-check") ? AGENT_WEIGHT_OPTION : "")
                + (hasKey ? " hash-key addr-port" : "")
                + check(service).serverOptions()
                + (observes ? " observe layer4 error-limit 1 on-error mark-down" : "")
                + ServerLine.options(service);
    }

    /**
     * Returns whether the backend has a {@linkplain Slot#isReserve reserve slot}. A backend with session persistence
     * has none, because HAProxy sends sticky clients even to a backup server.
     */
    private boolean hasReserve(ServiceConfig service) {
        return !service.balancing().split().isEmpty() && !section(service).hasPersistence();
    }

    private String text() {
        var out = new ConfigLines();
        out.addVerbatim(HEADER_PREFIX + " from " + config.file() + ". Do not edit; changes will be overwritten.\n");
        if (config.haproxy().generated().hasPrivateSource()) {
            out.addVerbatim(PRIVATE_NOTICE + "\n");
        }
        out.addVerbatim(template.withInternalSections().render(this::expand));
        frontends.renderNoRoute(out);
        String text = ConnectionLimits.reserveForLinks(out.toString(), otherFiles, backups);
        // The local peer lets an old worker pass its stick tables to the new worker during a
        // reload. In a chroot, the old worker could not reach the peer's socket.
        return global.isJailed()
                ? text
                : global.withoutDefaultJail(
                        StickTables.addLocalPeer(text, global.internalBind(StickTables.PEERS + ":"), isAtLeast("3.1")));
    }

    /** Returns the lines that replace a template directive. */
    private String expand(Directive directive, @Nullable String key) {
        var out = new ConfigLines();
        switch (directive) {
            case GLOBAL -> global.render(out);
            case DEFAULTS -> defaults(out);
            case FRONTENDS -> frontends.render(out);
            case ISOLATED, INTERNAL -> backups.renderSections(out, directive == Directive.ISOLATED);
            case BACKEND -> backend(out, service(key));
            case SERVERS -> {
                settings(out, service(key));
                servers(out, service(key));
                backups.renderLink(out, service(key));
                backups.renderQueueRule(out, service(key));
                // A section header must start a line, even if it follows the placeholder of the slots.
                out.addVerbatim("\n");
            }
        }
        return out.toString();
    }

    private void defaults(ConfigLines out) {
        HaproxyConfig haproxy = config.haproxy();
        out.add("timeout connect "
                + ConfigLines.millis(haproxy.generated().timeout().connect()));
        out.add("timeout client "
                + ConfigLines.millis(haproxy.generated().timeout().client()));
        out.add("timeout server "
                + ConfigLines.millis(haproxy.generated().timeout().server()));
        out.add("timeout http-request 10s");
        out.add("timeout queue 5s");
        out.add("timeout http-keep-alive 10s");
        out.add("option redispatch 1");
        out.add("retries 3");
        out.addAll(haproxy.generated().defaults());
    }

    private static void backendHeader(ConfigLines out, ServiceConfig service) {
        out.section("backend " + service.key());
        out.add(ConfigLines.mode(service.mode()));
        out.add("balance " + service.balancing().algorithm());
    }

    private void backend(ConfigLines out, ServiceConfig service) {
        backendHeader(out, service);
        if (frontends.usesGlobalLog(section(service))) {
            out.add("log global");
        }
        settings(out, service);
        // HAProxy prefers the first backup server, so the order is the reserve, the link, and then the user's.
        if (!hasReserve(service)) {
            backups.renderLink(out, service);
        }
        List<String> rules = new ArrayList<>();
        if (service.mode() == Mode.HTTP && !section(service).has("retry-on")) {
            // A timeout is not retried, because the instance may still be running the request.
            out.add("retry-on conn-failure empty-response");
        }
        if (service.mode() == Mode.HTTP) {
            // These are the safe methods (RFC 9110, section 9.2.1). Failed connection
            // attempts are retried for any method.
            rules.add("http-request disable-l7-retry unless { method GET HEAD OPTIONS TRACE }");
        }
        List<String> lines =
                config.isBackupDatacenter(service.key()) ? backupDatacenterLines(service) : service.backend();
        boolean movesBackupServers = hasReserve(service) && canMoveBackupServers(lines);
        Predicate<String> isLastResort = line -> movesBackupServers && BackendSection.isBackupServer(line);
        out.addWithRules(lines.stream().filter(isLastResort.negate()).toList(), rules);
        frontends.renderForwarding(out, service.key());
        servers(out, service);
        if (hasReserve(service)) {
            backups.renderLink(out, service);
        }
        out.addAll(lines.stream().filter(isLastResort).toList());
        backups.renderQueueRule(out, service);
    }

    /** Returns false if the user's backup servers could leave a conditional block, or inherit other options. */
    private static boolean canMoveBackupServers(List<String> lines) {
        return lines.stream().noneMatch(line -> line.strip().startsWith(".if"))
                && lines.stream()
                        .dropWhile(line -> !BackendSection.isBackupServer(line))
                        .noneMatch(line -> line.strip().startsWith("default-server"));
    }

    /**
     * Adapts the user's lines that a backup datacenter shares with its service, whose backend a request passes first.
     * That backend has already applied the rules, and it would remove a persistence cookie with the same name.
     */
    private List<String> backupDatacenterLines(ServiceConfig service) {
        List<String> lines = new ArrayList<>();
        Set<String> skippedRuleSets = new HashSet<>();
        // "allow" would also skip a rule that follows @backend in the template, which no other backend has applied.
        Set<String> templateKeywords = section(service)
                .afterServers()
                .map(line -> line.split(" ", 2)[0])
                .collect(Collectors.toSet());
        for (String line : service.backend()) {
            Matcher rule = MESSAGE_RULE.matcher(line);
            if (rule.matches() && !templateKeywords.contains(rule.group(1)) && skippedRuleSets.add(rule.group(1))) {
                lines.add(
                        "%s allow if { fe_name %s }".formatted(rule.group(1), BackupLinks.frontendName(service.key())));
            }
            // "allow" does not skip the redirect directive.
            lines.add(
                    line.strip().startsWith("redirect ")
                            ? exceptInFrontend(line, BackupLinks.frontendName(service.key()))
                            : INSERTED_COOKIE.matcher(line).replaceFirst("$0-backup"));
        }
        return lines;
    }

    /** Extends the condition of a rule, so that the rule does not apply to the requests of a frontend. */
    private static String exceptInFrontend(String rule, String frontend) {
        String acl = "{ fe_name " + frontend + " }";
        Matcher word = CONDITION_WORD.matcher(rule);
        return word.find() && word.group(1).equals("unless")
                ? word.replaceFirst("$0 " + acl + " ||")
                : word.replaceAll("$0 !" + acl);
    }

    /** Writes the settings that a backend gets even if the user has written its section. */
    private void settings(ConfigLines out, ServiceConfig service) {
        out.addAll(check(service).directives());
        if (quiet.contains(service.key())) {
            QuietConnections.renderBackend(out, section(service));
        }
    }

    private void servers(ConfigLines out, ServiceConfig service) {
        global.loadState(out);
        switchAutomaticSni(out, service, false);
        out.addVerbatim(Structure.placeholder(service.key()));
        if (hasReserve(service)) {
            out.add("server %s %s id %d disabled backup%s"
                    .formatted(Slot.RESERVE_NAME, Endpoint.UNUSED, RESERVE_ID, options(service)));
        }
        // The user's own servers can follow.
        switchAutomaticSni(out, service, true);
    }

    /**
     * Switches automatic SNI for the servers that follow, unless the user has configured it.
     *
     * <p>HAProxy 3.3 and later send the {@code Host} header as SNI by default, and then require that name in the
     * instance's certificate. HAProxy evaluates the version itself, so that the file is already correct when HAProxy is
     * upgraded.
     */
    private void switchAutomaticSni(ConfigLines out, ServiceConfig service, boolean enabled) {
        if (service.servers().tls() == null) {
            return;
        }
        String inherited = section(service).defaultServerOptions();
        String options = Stream.of("sni-auto", "check-sni-auto")
                .filter(option -> !CheckPolicy.hasOption(inherited, "(no-)?" + option))
                .map(option -> (enabled ? " " : " no-") + option)
                .collect(Collectors.joining());
        if (!options.isEmpty()) {
            out.addVerbatim(".if version_atleast(3.3)\n");
            out.add("default-server" + options);
            out.addVerbatim(".endif\n");
        }
    }
}
