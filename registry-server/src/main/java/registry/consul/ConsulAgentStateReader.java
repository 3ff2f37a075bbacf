package registry.consul;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.common.os.DurableFiles;
import registry.common.os.TextFiles;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The services and checks that were registered through a Consul agent's API. Consul stores each registration as a JSON
 * file in the {@code services} or {@code checks} subdirectory of its data directory.
 *
 * @param services the services, as bodies of {@code PUT /v1/agent/service/register}
 * @param checks the checks, as bodies of {@code PUT /v1/agent/check/register}. They include the checks of maintenance
 *     mode, which that route rejects.
 * @param unreadable each file or setting that could not be imported, with the reason
 */
public record ConsulAgentStateReader(List<ObjectNode> services, List<ObjectNode> checks, List<String> unreadable) {
    private static final String NODE_ID = "node-id";
    private static final String SERVICES = "services";
    private static final String CHECKS = "checks";

    public static boolean existsIn(Path dataDir) {
        return Stream.of(NODE_ID, SERVICES, CHECKS).anyMatch(name -> Files.exists(dataDir.resolve(name)));
    }

    public static Optional<String> nodeId(Path dataDir) throws IOException {
        Path file = dataDir.resolve(NODE_ID);
        return Files.exists(file)
                ? Optional.of(TextFiles.read(file).strip()).filter(id -> !id.isEmpty())
                : Optional.empty();
    }

    public static ConsulAgentStateReader read(Path dataDir, Instant now) throws IOException {
        List<String> unreadable = new ArrayList<>();
        List<ObjectNode> services =
                files(dataDir.resolve(SERVICES), now, unreadable, (file, _) -> service(file, unreadable));
        Map<String, String> statuses = new HashMap<>();
        files(dataDir.resolve(CHECKS).resolve("state"), now, unreadable, (file, _) -> {
            boolean isExpired = file.path("Expires").longValue(0) <= now.getEpochSecond();
            statuses.put(text(file, "CheckID"), isExpired ? HealthCheck.CRITICAL : text(file, "Status"));
            return null;
        });
        List<ObjectNode> checks =
                files(dataDir.resolve(CHECKS), now, unreadable, (file, age) -> check(file, age, statuses));
        return new ConsulAgentStateReader(services, checks, List.copyOf(unreadable));
    }

    /** Reads a directory. {@code reader} receives the content and the age of each file. */
    private static List<ObjectNode> files(
            Path directory,
            Instant now,
            List<String> unreadable,
            BiFunction<JsonNode, Duration, @Nullable ObjectNode> reader)
            throws IOException {
        List<ObjectNode> read = new ArrayList<>();
        if (!Files.isDirectory(directory)) {
            return read;
        }
        // Skip temporary files, which belong to incomplete writes.
        try (DirectoryStream<Path> files = Files.newDirectoryStream(
                directory, file -> Files.isRegularFile(file) && !file.toString().endsWith(".tmp"))) {
            for (Path file : files) {
                try {
                    JsonNode json = Json.tree(Files.readAllBytes(file));
                    Duration age = Files.getLastModifiedTime(file).toInstant().until(now);
                    // Skip definitions that came from configuration files, because the agent loads those files itself.
                    ObjectNode body = isFromConfigFile(json) ? null : reader.apply(json, age);
                    if (body != null) {
                        read.add(body);
                    }
                } catch (IOException | UncheckedIOException | JacksonException | IllegalArgumentException e) {
                    unreadable.add(file + ": " + DurableFiles.reason(e));
                }
            }
        }
        return read;
    }

    /** Consul also gives the checks of maintenance mode the source of a configuration file. */
    private static boolean isFromConfigFile(JsonNode file) {
        return text(file, "Source").equals("local") && !HealthCheck.isMaintenance(text(file.path("Check"), "CheckID"));
    }

    private static ObjectNode service(JsonNode file, List<String> skipped) {
        JsonNode service = file.path("Service");
        String name = text(service, "Service");
        if (name.isEmpty()) {
            throw new IllegalArgumentException("the service has no name");
        }
        if (!text(service, "Kind").isEmpty()) {
            throw new IllegalArgumentException("service mesh proxies and gateways are not supported");
        }
        var body = (ObjectNode) service.deepCopy();
        if (ConsulStructMapper.keepDefaultPort(body)) {
            skipped.add("the additional ports of service " + text(service, "ID") + ": a service has only one port");
        }
        body.retain(
                "ID",
                "Tags",
                "Address",
                "TaggedAddresses",
                "Meta",
                "Port",
                "SocketPath",
                "Locality",
                "Weights",
                "EnableTagOverride");
        return body.put("Name", name).put("Token", text(file, "Token"));
    }

    /**
     * Converts a persisted check to a registration.
     *
     * @param age the time since the check was registered
     * @param statuses the current statuses of the TTL checks that have been updated, by check ID
     */
    private static ObjectNode check(JsonNode file, Duration age, Map<String, String> statuses) {
        JsonNode check = file.path("Check");
        String id = text(check, "CheckID");
        if (id.isEmpty()) {
            throw new IllegalArgumentException("the check has no ID");
        }
        ObjectNode body = Json.mapper().createObjectNode();
        if (file.path("ChkType") instanceof ObjectNode type) {
            body.setAll(type);
        }
        if (!text(body, "OSService").isEmpty()) {
            throw new IllegalArgumentException("OSService checks are not supported");
        }
        body.remove(List.of("CheckID", "OSService", "ProxyHTTP", "ProxyGRPC"));
        for (String name : List.of("Name", "Notes", "ServiceID")) {
            body.put(name, text(check, name));
        }
        // The file has the status of the registration, even if the TTL expired long ago.
        Duration ttl = Duration.ofNanos(body.path("TTL").longValue(0));
        boolean isExpired = ttl.isPositive() && age.compareTo(ttl) >= 0;
        String initialStatus = isExpired ? HealthCheck.CRITICAL : text(check, "Status");
        return body.put("ID", id)
                .put("Status", statuses.getOrDefault(id, initialStatus))
                // Maintenance mode must not depend on the token of the operator who enabled it.
                .put("Token", HealthCheck.isMaintenance(id) ? "" : text(file, "Token"));
    }

    private static String text(JsonNode object, String field) {
        return object.path(field).asString("");
    }
}
