package registry.agent.config;

import static registry.agent.config.DefinitionValidator.firstViolation;
import static registry.agent.config.DefinitionValidator.skipRule;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.config.DefinitionValidator.Rule;
import registry.agent.config.Setting.Effect;
import registry.api.HealthCheck;
import registry.common.os.DurableFiles;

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

    List<Bound<ServiceDefinition>> services(Settings root) {
        var services = new ArrayList<Bound<ServiceDefinition>>();
        root.oneOrMore("service", "services").forEach((path, settings) -> {
            var rules = new ArrayList<>(unsupportedKeys(settings));
            ArrayNode checks = JsonNodeFactory.instance.arrayNode();
            settings.oneOrMore("check", "checks").forEach((key, check) -> {
                if (!check.tree().isEmpty()) {
                    rules.addAll(unsupportedKeys(check));
                    checks.add(normalizeCheck(path + "." + key, check));
                }
            });
            settings.tree().set("checks", checks);
            ServiceDefinition service = settings.as(ServiceDefinition.class);
            rules.addAll(DefinitionValidator.serviceRules(service).toList());
            services.add(bind(service, path, rules));
            rejectIfInvalid(path, DefinitionValidator.validateTaggedAddresses(service.taggedAddresses()));
        });
        return services;
    }

    List<Bound<CheckDefinition>> checks(Settings root) {
        var checks = new ArrayList<Bound<CheckDefinition>>();
        root.oneOrMore("check", "checks").forEach((path, settings) -> {
            var rules = new ArrayList<>(unsupportedKeys(settings));
            normalizeCheck(path, settings).put("name", settings.getString("name", settings.getString("id")));
            CheckDefinition check = settings.as(CheckDefinition.class);
            rules.addAll(DefinitionValidator.standaloneCheckRules(check).toList());
            checks.add(bind(check, path, rules));
        });
        return checks;
    }

    private static List<Rule> unsupportedKeys(Settings definition) {
        return SettingsTable.settings(definition.section()).stream()
                .filter(setting -> setting.effect() == Effect.REJECTED && definition.has(setting.name()))
                .map(setting -> skipRule(
                        SourceValidator.isActive(setting, definition.tree().path(setting.name())), setting.reason()))
                .toList();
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
                    && watch.path("type").asText().equals("health")) {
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
            var watch = new WatchDefinition(parameters.path("type").asText(""), (ObjectNode) parameters.deepCopy());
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
