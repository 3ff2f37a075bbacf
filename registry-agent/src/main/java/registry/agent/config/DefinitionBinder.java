package registry.agent.config;

import static registry.agent.config.DefinitionValidator.firstViolation;
import static registry.agent.config.DefinitionValidator.skipRule;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.config.DefinitionValidator.Rule;
import registry.agent.config.Setting.Effect;
import registry.api.HealthCheck;
import registry.common.os.DurableFiles;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Extracts the service, check and watch definitions from one validated configuration source.
 *
 * @param source the name of the source, for error messages and warnings
 * @param file the source's file, or null if the source is the command line
 */
record DefinitionBinder(String source, @Nullable Path file, Consumer<String> warnings) {
    /** The watch types of Consul's service mesh. */
    private static final Set<String> MESH_WATCHES =
            Set.of("agent_service", "connect_roots", "connect_leaf", "connect_proxy_config");

    /**
     * A definition and its origin.
     *
     * @param path the location in the source, such as {@code services[0]}
     * @param problem why the agent cannot run a definition that Consul accepts, if it cannot
     */
    record Bound<T>(T definition, String source, String path, Optional<String> problem) {}

    /**
     * A service and its embedded checks by ID. Their problems are separate, because a later source can replace either.
     */
    record BoundService(Bound<ServiceDefinition> service, Map<String, Bound<CheckDefinition>> checks) {}

    List<BoundService> services(Settings root) {
        var services = new ArrayList<BoundService>();
        root.oneOrMore("service", "services").forEach((path, settings) -> services.add(service(path, settings)));
        return services;
    }

    private BoundService service(String path, Settings settings) {
        Map<String, Settings> embedded = settings.oneOrMore("check", "checks");
        embedded.values().removeIf(check -> check.tree().isEmpty());
        ArrayNode normalized = settings.tree().putArray("checks");
        embedded.forEach((key, check) -> normalized.add(normalizeCheck(path + "." + key, check)));
        ServiceDefinition service = settings.as(ServiceDefinition.class);
        Bound<ServiceDefinition> bound =
                bind(service, path, rules(settings, DefinitionValidator.serviceRules(service)));
        var checks = new LinkedHashMap<String, Bound<CheckDefinition>>();
        int index = 0;
        for (Settings checkSettings : embedded.values()) {
            CheckDefinition check = service.checks().get(index);
            List<Rule> rules = rules(checkSettings, DefinitionValidator.serviceCheckRules(check));
            checks.put(service.checkId(index++), bind(check, path, rules));
        }
        rejectIfInvalid(path, DefinitionValidator.validateTaggedAddresses(service.taggedAddresses()));
        return new BoundService(bound, checks);
    }

    List<Bound<CheckDefinition>> checks(Settings root) {
        var checks = new ArrayList<Bound<CheckDefinition>>();
        root.oneOrMore("check", "checks").forEach((path, settings) -> {
            normalizeCheck(path, settings).put("name", settings.getString("name", settings.getString("id")));
            CheckDefinition check = settings.as(CheckDefinition.class);
            checks.add(bind(check, path, rules(settings, DefinitionValidator.standaloneCheckRules(check))));
        });
        return checks;
    }

    /** Returns a rule for each unsupported key of the definition, followed by {@code valueRules}. */
    private static List<Rule> rules(Settings definition, Stream<Rule> valueRules) {
        Stream<Rule> keyRules = SettingsTable.settings(definition.section()).stream()
                .filter(setting -> setting.effect() == Effect.REJECTED && definition.has(setting.name()))
                .map(setting -> skipRule(
                        SourceValidator.isActive(setting, definition.tree().path(setting.name())), setting.reason()));
        return Stream.concat(keyRules, valueRules).toList();
    }

    private <T> Bound<T> bind(T definition, String path, List<Rule> rules) {
        rejectIfInvalid(path, firstViolation(rules.stream().filter(Rule::failsLoad)));
        return new Bound<>(definition, source, path, firstViolation(rules.stream()));
    }

    /**
     * Empties each invalid {@code health} watch in a source that has not been validated yet, so that the agent can
     * start without it. Returns the errors by the watch's position.
     */
    Map<Integer, String> clearInvalidHealthWatches(JsonNode raw) {
        var errors = new TreeMap<Integer, String>();
        JsonNode list = raw.path("watches");
        List<JsonNode> watches = list.isArray() ? list.valueStream().toList() : List.of(list);
        for (int index = 0; index < watches.size(); index++) {
            if (watches.get(index) instanceof ObjectNode watch
                    && watch.path("type").asString("").equals("health")) {
                try {
                    checkHealthWatch(index, watch);
                } catch (ConfigException e) {
                    errors.put(index, String.valueOf(e.getMessage()).strip());
                    watch.removeAll();
                }
            }
        }
        return errors;
    }

    private void checkHealthWatch(int index, ObjectNode raw) {
        String path = "watches[%d]".formatted(index);
        var watch = new WatchDefinition("health", SourceValidator.checkWatch(source, path, raw));
        rejectIfInvalid(path, watch.validate());
        requireHandler(path, watch);
    }

    private void requireHandler(String path, WatchDefinition watch) {
        if (!watch.hasHandler()) {
            throw parseError(
                    path,
                    "the watch has no handler; set args to run a command, or set handler_type to \"http\" and configure http_handler_config");
        }
    }

    List<WatchDefinition> watches(JsonNode root, Set<Integer> skippedPositions) {
        var watches = new ArrayList<WatchDefinition>();
        for (int index = 0; index < root.path("watches").size(); index++) {
            if (skippedPositions.contains(index)) {
                continue;
            }
            JsonNode parameters = root.path("watches").path(index);
            String path = "watches[%d]".formatted(index);
            var watch = new WatchDefinition(parameters.path("type").asString(""), (ObjectNode) parameters.deepCopy());
            if (MESH_WATCHES.contains(watch.type())) {
                warnings.accept("%s: %s has no effect: watches of type %s require a service mesh"
                        .formatted(source, path, watch.type()));
                continue;
            }
            Optional<String> problem = bind(watch, path, watch.rules().toList()).problem();
            requireHandler(path, watch);
            if (problem.isEmpty()) {
                watches.add(watch);
            } else {
                warnings.accept("%s: %s is skipped: %s".formatted(source, path, problem.get()));
            }
        }
        return watches;
    }

    /**
     * Returns the check with a valid initial status and with its command in {@code args}. Converts the {@code script}
     * field of Consul 0.3 to a shell command.
     */
    private ObjectNode normalizeCheck(String path, Settings check) {
        String status = check.getString("status");
        if (!DefinitionValidator.isInitialStatus(status)) {
            warnings.accept("%s: %s.status: \"%s\" is not passing, warning or critical, so the check starts as critical"
                    .formatted(source, path, status));
            check.tree().put("status", HealthCheck.CRITICAL);
        }
        String script = check.getString("script");
        if (!script.isEmpty()) {
            if (!check.getStrings("args").isEmpty()) {
                throw parseError(path, "expected \"args\" or \"script\", not both");
            }
            check.tree().putArray("args").add("/bin/sh").add("-c").add(script);
        }
        if (!check.getStrings("args").isEmpty() && isWorldWritable()) {
            warnings.accept(("%s: the file is world-writable, so any local user can run commands as "
                            + "the agent; to fix this: chmod o-w %s")
                    .formatted(source, source));
        }
        return check.tree().without("script");
    }

    private boolean isWorldWritable() {
        try {
            return file != null && Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_WRITE);
        } catch (IOException e) {
            throw new ConfigException(
                    "%s: failed to read the file's permissions: %s".formatted(source, DurableFiles.explain(e)));
        }
    }

    private void rejectIfInvalid(String path, Optional<String> error) {
        if (error.isPresent()) {
            throw parseError(path, error.get());
        }
    }

    private ConfigException parseError(String path, String message) {
        return new ConfigException("failed to parse %s: %s: %s".formatted(source, path, message));
    }
}
