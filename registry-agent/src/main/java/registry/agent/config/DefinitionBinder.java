package registry.agent.config;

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
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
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

    List<ServiceDefinition> services(Settings root) {
        var services = new ArrayList<ServiceDefinition>();
        root.oneOrMore("service", "services")
                .forEach((path, settings) -> {
                    ArrayNode checks = JsonNodeFactory.instance.arrayNode();
                    settings.oneOrMore("check", "checks")
                            .forEach((key, check) -> {
                                if (!check.tree().isEmpty()) {
                                    checks.add(normalizeScript(path + "." + key, check));
                                }
                            });
                    settings.tree().set("checks", checks);
                    ServiceDefinition service = settings.as(ServiceDefinition.class);
                    rejectIfInvalid(path, DefinitionValidator.validateService(service));
                    rejectIfInvalid(
                            path,
                            DefinitionValidator.validateTaggedAddresses(service.taggedAddresses()));
                    services.add(service);
                });
        return services;
    }

    List<CheckDefinition> checks(Settings root) {
        var checks = new ArrayList<CheckDefinition>();
        root.oneOrMore("check", "checks")
                .forEach((path, settings) -> {
                    normalizeScript(path, settings)
                            .put("name", settings.getString("name", settings.getString("id")));
                    CheckDefinition check = settings.as(CheckDefinition.class);
                    rejectIfInvalid(path, DefinitionValidator.validateStandaloneCheck(check));
                    checks.add(check);
                });
        return checks;
    }

    List<WatchDefinition> watches(JsonNode root) {
        var watches = new ArrayList<WatchDefinition>();
        int index = 0;
        for (JsonNode parameters : root.path("watches")) {
            String path = "watches[%d]".formatted(index++);
            var watch =
                    new WatchDefinition(
                            parameters.path("type").asText(""), (ObjectNode) parameters.deepCopy());
            if (MESH_WATCHES.contains(watch.type())) {
                warnings.accept(
                        "%s: %s has no effect: watches of type %s require a service mesh"
                                .formatted(source, path, watch.type()));
                continue;
            }
            rejectIfInvalid(path, watch.validate());
            if (!watch.hasHandler()) {
                throw parseError(
                        path,
                        "the watch has no handler; set args to run a command, or set handler_type to \"http\" and configure http_handler_config");
            }
            watches.add(watch);
        }
        return watches;
    }

    /**
     * Returns the check with its command in {@code args}. Converts the {@code script} field of
     * Consul 0.3 to a shell command.
     */
    private ObjectNode normalizeScript(String path, Settings check) {
        String script = check.getString("script");
        if (!script.isEmpty()) {
            if (!check.getStrings("args").isEmpty()) {
                throw parseError(path, "expected \"args\" or \"script\", not both");
            }
            check.tree().putArray("args").add("/bin/sh").add("-c").add(script);
        }
        if (!check.getStrings("args").isEmpty() && isWorldWritable()) {
            warnings.accept(
                    ("%s: the file is world-writable, so any local user can run commands as "
                                    + "the agent; to fix this: chmod o-w %s")
                            .formatted(source, source));
        }
        return check.tree().without("script");
    }

    private boolean isWorldWritable() {
        try {
            return file != null
                    && Files.getPosixFilePermissions(file)
                            .contains(PosixFilePermission.OTHERS_WRITE);
        } catch (IOException e) {
            throw new ConfigException(
                    "%s: failed to read the file's permissions: %s"
                            .formatted(source, DurableFiles.explain(e)));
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
