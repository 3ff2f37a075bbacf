package registry.agent.config;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.DefinitionBinder.Bound;
import registry.agent.config.DefinitionBinder.BoundService;
import registry.agent.config.Setting.Effect;
import registry.agent.config.SourceReader.Source;
import registry.agent.config.SourceValidator.KeyUsage;
import registry.common.harness.AgentDirectory;
import registry.common.tls.TlsFiles;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Loads the agent's configuration with the precedence rules of Consul 1.9.8. Each source is read and validated
 * separately, the sources are merged as JSON trees, and the result is bound to an {@link AgentConfig}. No state is kept
 * between calls, so a reload simply loads the same sources again.
 */
public final class ConfigLoader {
    private static final List<String> DEFINITIONS = List.of("service", "services", "check", "checks", "watches");

    /** The keys which show that the service mesh is in use, and not merely enabled. */
    private static final Set<String> MESH_KEYS =
            Set.of("service.connect", "service.kind", "service.proxy", "primary_gateways");

    /** The keys with which a real agent's file would give a test cluster access to that agent's files or cluster. */
    private static final List<String> KEYS_IGNORED_IN_TEST_CLUSTER = List.of(
            "snapshot_agent", "pid_file", "log_file", "start_join", "retry_join", "start_join_wan", "retry_join_wan");

    private static final String DEV_DEFAULTS = """
            {"server": true, "bind_addr": "127.0.0.1", "log_level": "DEBUG", "enable_debug": true,
             "ui_config": {"enabled": true}}
            """;

    private enum Purpose {
        /** Loading for use, which stops at the first fatal error. */
        LOAD,
        /** A {@link Report}, which lists errors, and also rejects what would break a migration. */
        REPORT
    }

    private final Purpose purpose;
    private final ConfigSources sources;
    private final HostDefaults hostDefaults;
    private final List<String> warnings = new ArrayList<>();
    private final List<String> errors = new ArrayList<>();
    private final List<String> healthWatchErrors = new ArrayList<>();
    private final ObjectNode merged = JsonNodeFactory.instance.objectNode();
    private final Map<String, Bound<ServiceDefinition>> services = new LinkedHashMap<>();
    private final Map<String, Bound<CheckDefinition>> checks = new LinkedHashMap<>();
    private final List<WatchDefinition> watches = new ArrayList<>();

    /** Every service definition, including those that a later one has replaced in {@link #services}. */
    private final List<BoundService> allServices = new ArrayList<>();

    private boolean hasUnreadableFile;

    private final List<String> supportedKeys = new ArrayList<>();
    private final Set<String> ignoredKeys = new TreeSet<>();

    /**
     * A compatibility report for a Consul configuration.
     *
     * @param supported each key that takes effect, as {@code FILE: KEY}
     * @param ignored the keys that have no effect, except those that {@code warnings} names
     * @param settings see {@link LoadedConfig#settings}
     * @param config the configuration, or null if one of the rejections prevents loading it
     */
    public record Report(
            List<String> rejected,
            List<String> warnings,
            List<String> supported,
            List<String> ignored,
            ObjectNode settings,
            @Nullable AgentConfig config) {}

    /**
     * The result of {@link #validate}. The configuration is valid if there are no errors.
     *
     * @param config the configuration, or null if it cannot be loaded or consists only of definitions
     */
    public record Validation(
            List<String> errors,
            List<String> warnings,
            @Nullable AgentConfig config) {}

    private ConfigLoader(Purpose purpose, ConfigSources sources, HostDefaults hostDefaults) {
        this.purpose = purpose;
        this.sources = sources;
        this.hostDefaults = hostDefaults;
    }

    private static ConfigLoader ofFiles(List<String> paths, String format) {
        return new ConfigLoader(Purpose.LOAD, ConfigSources.files(paths, format), HostDefaults.local());
    }

    /**
     * Loads the configuration.
     *
     * @throws ConfigException for the first error, with Consul's message where Consul has one
     */
    public static LoadedConfig load(ConfigSources sources) {
        return load(sources, HostDefaults.local());
    }

    static LoadedConfig load(ConfigSources sources, HostDefaults hostDefaults) {
        return new ConfigLoader(Purpose.LOAD, sources, hostDefaults).readAndBind(Map.of());
    }

    /**
     * Loads files as if the one at {@code draftPath} contained the HCL in {@code draft}.
     *
     * @throws ConfigException for the first error
     */
    public static LoadedConfig loadWithDraft(List<String> paths, String draftPath, String draft) {
        return ofFiles(paths, "").readAndBind(Map.of(draftPath, draft));
    }

    /**
     * Loads the configuration for a reload. In the result's {@code config}, the keys that require a restart keep their
     * values from {@code running}.
     *
     * @throws ConfigException for the first error
     */
    public static LoadedConfig reload(ConfigSources sources, LoadedConfig running) {
        return reload(sources, running, HostDefaults.local());
    }

    static LoadedConfig reload(ConfigSources sources, LoadedConfig running, HostDefaults hostDefaults) {
        LoadedConfig next = load(sources, hostDefaults);
        ConfigException.throwIf(!next.healthWatchErrors().isEmpty(), "%s", String.join("\n", next.healthWatchErrors()));
        var effective = new Settings(running.withReloadableValuesOf(next), SettingsTable.CONFIG);
        HostDefaults hostAtStartup = running.hostAtStartup();
        AgentConfig config = new ConfigBinder(
                        effective, sources.devMode(), hostAtStartup, hostDefaults, _ -> {}, _ -> {})
                .bind(next.config().definitions());
        return new LoadedConfig(config, next.warnings(), next.errors(), List.of(), next.settings(), hostAtStartup);
    }

    /**
     * Returns the service definitions of the files in order, including those that repeat an ID. The other settings are
     * not used, but their keys and value types are validated, as are check and watch definitions.
     */
    public static List<ServiceDefinition> servicesIn(List<String> paths, Consumer<String> warnings) {
        ConfigLoader loader = ofFiles(paths, "");
        loader.readAll();
        loader.warnings.forEach(warnings);
        for (BoundService each : loader.allServices) {
            requireRunnable(each.service());
            each.checks().values().forEach(ConfigLoader::requireRunnable);
        }
        return loader.allServices.stream()
                .map(each -> each.service().definition())
                .toList();
    }

    private static void requireRunnable(Bound<?> bound) {
        bound.problem().ifPresent(problem -> {
            throw new ConfigException("%s: %s: %s".formatted(bound.source(), bound.path(), problem));
        });
    }

    /** Returns the settings of a file under their canonical keys, without its definitions. */
    public static ObjectNode settingsIn(String path) {
        ConfigLoader loader = ofFiles(List.of(path), "");
        loader.readAll();
        return loader.merged;
    }

    /** Returns the private IPv4 addresses of this host that an agent could advertise. */
    public static List<String> privateAddresses() {
        return AddressTemplate.reachable(false, HostDefaults.local());
    }

    /**
     * Validates configuration files. If the files define services or checks and contain no agent settings, only the
     * definitions are validated. Otherwise the files must form a complete configuration.
     */
    public static Validation validate(List<String> paths, String format) {
        ConfigLoader loader = ofFiles(paths, format);
        AgentConfig config = null;
        try {
            loader.readAll();
            boolean hasDefinitions = !loader.services.isEmpty() || !loader.checks.isEmpty();
            if (!hasDefinitions || !loader.merged.isEmpty()) {
                config = loader.bind(loader.merged).config();
            } else {
                loader.runnableDefinitions();
            }
        } catch (ConfigException e) {
            return new Validation(List.of(String.valueOf(e.getMessage())), loader.warnings, null);
        }
        try {
            if (config != null) {
                loadTlsFiles(config);
                findConstraintViolation(config).ifPresent(loader.warnings::add);
            }
        } catch (IOException e) {
            // The agent may run on another host, as another user or in another directory.
            loader.warnings.add("The agent will not start unless it can load its TLS files: " + e.getMessage());
        }
        return new Validation(loader.errors, loader.warnings, config);
    }

    private static void loadTlsFiles(AgentConfig config) throws IOException {
        if (!config.https().addresses().isEmpty()) {
            config.https().files().load(TlsFiles.Trust.CA);
        }
        if (config.rpcTls().isUsed()) {
            config.rpcTls().files().load(TlsFiles.Trust.CA);
        }
    }

    /** Returns an error if peers that verify this agent's certificate against the same CAs would reject its names. */
    private static Optional<String> findConstraintViolation(AgentConfig config) throws IOException {
        if (!config.rpcTls().verifyIncoming() && !config.rpcTls().verifyOutgoing()) {
            return Optional.empty();
        }
        return config.rpcTls()
                .files()
                .findConstraintViolation()
                .map(violation -> violation + ". Other agents reject this certificate. Issue one without that name");
    }

    /** Validates everything that an agent loads from {@code sources}, including its TLS files. */
    public static Validation validate(ConfigSources sources) {
        try {
            LoadedConfig loaded = load(sources);
            loadTlsFiles(loaded.config());
            var errors = new ArrayList<>(loaded.errors());
            findConstraintViolation(loaded.config()).ifPresent(errors::add);
            return new Validation(errors, loaded.warnings(), loaded.config());
        } catch (ConfigException | IOException e) {
            return new Validation(List.of(String.valueOf(e.getMessage())), List.of(), null);
        }
    }

    /**
     * Loads the sources and reports which of their settings the agent would reject, warn about or support.
     * Configuration errors are added to the report instead of being thrown.
     */
    public static Report report(ConfigSources sources) {
        var loader = new ConfigLoader(Purpose.REPORT, sources, HostDefaults.local());
        AgentConfig config = null;
        try {
            loader.readAll();
            // Binding only some of the files would report errors that do not exist.
            if (!loader.hasUnreadableFile) {
                config = loader.bindWithOptionalDataDir();
            }
        } catch (ConfigException e) {
            loader.throwOrReport(e);
        }
        return new Report(
                loader.errors,
                loader.warnings,
                loader.supportedKeys,
                List.copyOf(loader.ignoredKeys),
                loader.merged,
                config);
    }

    /** Tolerates a missing {@code data_dir}, because Consul's unit often passes it as a flag. */
    private AgentConfig bindWithOptionalDataDir() {
        ConfigException.throwIf(
                merged.isEmpty(),
                "found no agent settings: pass the .hcl or .json files and the flags that Consul runs with");
        ObjectNode settings = merged.deepCopy();
        if (settings.path("data_dir").asString("").isEmpty()) {
            settings.put("data_dir", ".");
        }
        return bind(settings).config();
    }

    private void throwOrReport(ConfigException error) {
        if (purpose == Purpose.LOAD) {
            throw error;
        }
        errors.add(String.valueOf(error.getMessage()).strip());
    }

    private LoadedConfig readAndBind(Map<String, String> drafts) {
        readAll(drafts);
        if (merged.isEmpty() && !sources.paths().isEmpty()) {
            throw new NotConfiguredException(sources.paths());
        }
        return bind(merged);
    }

    private LoadedConfig bind(ObjectNode settings) {
        Definitions definitions = runnableDefinitions();
        var binder = new ConfigBinder(
                new Settings(settings, SettingsTable.CONFIG),
                sources.devMode(),
                /* hostAtStartup= */ hostDefaults,
                /* currentHost= */ hostDefaults,
                warnings::add,
                purpose == Purpose.REPORT ? errors::add : warnings::add);
        AgentConfig config = binder.bind(definitions);
        rejectForbiddenScripts(config);
        checkHttpsCertificate(config);
        return new LoadedConfig(
                config,
                List.copyOf(warnings),
                List.copyOf(errors),
                List.copyOf(healthWatchErrors),
                settings,
                hostDefaults);
    }

    /**
     * Returns the definitions that the agent can run, and warns about the others. A service is skipped together with
     * all of its checks, so that it cannot pass without one of them.
     */
    private Definitions runnableDefinitions() {
        var skipped = new TreeSet<String>(String.CASE_INSENSITIVE_ORDER);
        for (Bound<ServiceDefinition> service : services.values()) {
            if (service.problem().isPresent()) {
                skipped.add(service.definition().id());
                warnSkipped(
                        service, "service \"%s\"".formatted(service.definition().id()));
            }
        }
        embeddedChecks().forEach((service, byId) -> {
            for (Bound<CheckDefinition> check : byId.values()) {
                if (check.problem().isPresent() && skipped.add(service)) {
                    warnSkipped(check, "service \"%s\"".formatted(service));
                }
            }
        });
        for (Bound<CheckDefinition> check : checks.values()) {
            String service = check.definition().serviceId();
            if (check.problem().isEmpty()) {
                continue;
            }
            warnSkipped(check, "check \"%s\"".formatted(check.definition().name()));
            if (services.containsKey(service.toLowerCase(Locale.ROOT)) && skipped.add(service)) {
                warnSkipped(check, "service \"%s\"".formatted(service));
            }
        }
        return new Definitions(
                allServices.stream()
                        .map(each -> each.service().definition())
                        .filter(service -> !skipped.contains(service.id()))
                        .toList(),
                checks.values().stream()
                        .filter(check -> check.problem().isEmpty())
                        .map(Bound::definition)
                        .filter(check -> !skipped.contains(check.serviceId()))
                        .toList(),
                List.copyOf(watches));
    }

    /** Returns the last definition of each embedded check, by service ID and check ID. */
    private Map<String, Map<String, Bound<CheckDefinition>>> embeddedChecks() {
        Map<String, Map<String, Bound<CheckDefinition>>> byService = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        for (BoundService each : allServices) {
            String id = each.service().definition().id();
            byService
                    .computeIfAbsent(id, _ -> new TreeMap<>(String.CASE_INSENSITIVE_ORDER))
                    .putAll(each.checks());
        }
        return byService;
    }

    private void warnSkipped(Bound<?> cause, String what) {
        warnings.add("%s: %s: %s is not registered: %s"
                .formatted(cause.source(), cause.path(), what, cause.problem().orElseThrow()));
    }

    /**
     * Reports an error if HTTPS is enabled without a certificate. If plain HTTP is also enabled, reports only a
     * warning, because HashiCorp's Go test helper configures agents that way.
     */
    private void checkHttpsCertificate(AgentConfig config) {
        if (config.https().addresses().isEmpty() || config.https().files().certificate() != null) {
            return;
        }
        boolean hasPlainHttp =
                config.ports().http() > 0 && !config.http().addresses().isEmpty();
        (hasPlainHttp ? warnings : errors)
                .add("HTTPS has no certificate and rejects all clients. Create a "
                        + "certificate with \"registry tls cert create -client\" and "
                        + "set cert_file and key_file (auto_encrypt does not issue "
                        + "HTTPS certificates). To use plain HTTP instead, set ports.https to -1 and use ports.http");
    }

    private void readAll() {
        readAll(Map.of());
    }

    /** Reads all sources. {@code drafts} has the HCL that stands in for the content of a file, by path. */
    private void readAll(Map<String, String> drafts) {
        if (sources.devMode()) {
            byte[] defaults = DEV_DEFAULTS.getBytes(StandardCharsets.UTF_8);
            Settings.merge(merged, (ObjectNode) SourceReader.parse("-dev", defaults));
        }
        // Flags with list values are added before the files, so that their values come first in the
        // merged lists. All other flags are added after the files, so that they override the files.
        ObjectNode lists = sources.flags().deepCopy();
        lists.removeIf(value -> !value.isArray());
        ObjectNode values = sources.flags().deepCopy();
        values.removeIf(JsonNode::isArray);
        add(new Source("command line", null, /* isHcl= */ false, lists));
        // A report omits the warning about skipped files, because Consul skips the same ones.
        var reader = new SourceReader(sources.format(), purpose == Purpose.REPORT ? _ -> {} : warnings::add);
        for (String path : sources.paths()) {
            String draft = drafts.get(path);
            if (draft != null) {
                addHcl(path, draft);
                continue;
            }
            for (String file : reader.files(path)) {
                try {
                    add(reader.read(file));
                } catch (ConfigException e) {
                    throwOrReport(e);
                    hasUnreadableFile = true;
                }
            }
        }
        add(new Source("command line", null, /* isHcl= */ false, values));
        sources.fragments().forEach(fragment -> addHcl("-hcl", fragment));
    }

    private void addHcl(String name, String hcl) {
        byte[] text = hcl.getBytes(StandardCharsets.UTF_8);
        add(new Source(name, null, /* isHcl= */ true, SourceReader.parseHcl(name, text)));
    }

    private void add(Source source) {
        var binder = new DefinitionBinder(source.name(), source.file(), warnings::add);
        Map<Integer, String> invalidWatches = binder.clearInvalidHealthWatches(source.tree());
        errors.addAll(invalidWatches.values());
        healthWatchErrors.addAll(invalidWatches.values());
        var findings = new ArrayList<KeyUsage>();
        ObjectNode tree = SourceValidator.check(source, findings::add);
        var ineffective = new ArrayList<KeyUsage>();
        for (KeyUsage finding : findings) {
            classify(finding, ineffective);
        }
        ineffective.stream()
                .collect(groupingBy(
                        each -> each.setting().reason(), LinkedHashMap::new, mapping(KeyUsage::path, toList())))
                .forEach((reason, paths) -> warnings.add("%s: %s %s no effect: %s"
                        .formatted(
                                source.name(), String.join(", ", paths), paths.size() > 1 ? "have" : "has", reason)));
        var settings = new Settings(tree, SettingsTable.CONFIG);

        for (BoundService each : binder.services(settings)) {
            allServices.add(each);
            String id = each.service().definition().id();
            add(services, id, "service", id, each.service());
        }
        for (Bound<CheckDefinition> bound : binder.checks(settings)) {
            CheckDefinition check = bound.definition();
            String id = check.id().isEmpty() ? check.name() : check.id();
            // Checks of different services do not replace each other. The agent renames one of them.
            add(checks, check.serviceId() + '\0' + id, "check", id, bound);
        }
        watches.addAll(binder.watches(tree, invalidWatches.keySet()));
        tree.remove(DEFINITIONS);
        if (source.file() != null && AgentDirectory.ofThisProcess().isPresent()) {
            for (String key : KEYS_IGNORED_IN_TEST_CLUSTER) {
                if (tree.remove(key) != null) {
                    warnings.add("%s: %s is ignored in a test cluster".formatted(source.name(), key));
                }
            }
        }
        Settings.merge(merged, tree);
    }

    /** Rejects or records a key, or adds it to {@code ineffective} if it deserves a warning. */
    private void classify(KeyUsage finding, List<KeyUsage> ineffective) {
        Setting setting = finding.setting();
        if (finding.isActive() && setting.effect() == Effect.REJECTED) {
            if (setting.path().matches("(service|check)\\..*")) {
                return; // DefinitionBinder skips the definition instead.
            }
            throwOrReport(new ConfigException("failed to parse %s: %s: %s; remove this setting to start the agent"
                    .formatted(finding.source(), finding.path(), setting.reason())));
        } else if (purpose == Purpose.REPORT && finding.isActive() && MESH_KEYS.contains(setting.path())) {
            errors.add(("%s: %s needs the service mesh, which registry does not have. Move "
                            + "this traffic off the mesh, and remove the setting")
                    .formatted(finding.source(), finding.path()));
        } else if (!setting.isIgnored()) {
            supportedKeys.add(finding.source() + ": " + finding.path());
        } else if (finding.isActive()) {
            if (purpose == Purpose.REPORT && setting.effect() == Effect.IGNORED) {
                ignoredKeys.add(finding.path());
            } else {
                ineffective.add(finding);
            }
        }
    }

    /** Adds a definition, and warns if it replaces a different one with the same key. */
    private <T> void add(Map<String, Bound<T>> definitions, String key, String kind, String id, Bound<T> next) {
        @Nullable Bound<T> previous = definitions.put(key.toLowerCase(Locale.ROOT), next);
        if (previous != null && !previous.definition().equals(next.definition())) {
            boolean hadChecks = previous.definition() instanceof ServiceDefinition service
                    && !service.checks().isEmpty();
            String keptChecks = hadChecks ? ", and the earlier checks are kept unless it reuses their IDs" : "";
            warnings.add("%s \"%s\" is defined in both %s and %s; the latter definition is used%s"
                    .formatted(kind, id, previous.source(), next.source(), keptChecks));
        }
    }

    private void rejectForbiddenScripts(AgentConfig config) {
        if (config.checks().enableScripts() || config.checks().enableLocalScripts()) {
            return;
        }
        Stream.concat(
                        allServices.stream().map(BoundService::service).filter(each -> runsScripts(each.definition())),
                        checks.values().stream()
                                .filter(each -> each.definition().isScript()))
                .findFirst()
                .ifPresent(script -> {
                    throw new ConfigException(script.source()
                            + ": Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or"
                            + " 'enable_local_script_checks' to true");
                });
    }

    private static boolean runsScripts(ServiceDefinition service) {
        return service.checks().stream().anyMatch(CheckDefinition::isScript);
    }
}
