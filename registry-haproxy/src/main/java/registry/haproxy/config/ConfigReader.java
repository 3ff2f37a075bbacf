package registry.haproxy.config;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import registry.api.json.Json;
import registry.common.os.DurableFiles;
import registry.common.os.TextFiles;
import registry.haproxy.config.ControllerConfig.AgentsTls;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Installation;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.IntNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * The parser for the controller's configuration file. {@link ConfigSchema} validates individual values; this class
 * derives the defaults that depend on other keys and rejects conflicting settings.
 */
public final class ConfigReader {
    static final JsonMapper MAPPER = Json.mapper()
            .rebuild()
            .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
            .enable(DeserializationFeature.ACCEPT_SINGLE_VALUE_AS_ARRAY)
            .build();

    /**
     * Maps each {@code on_empty} keyword to the time for which the last known instances are kept. The value for
     * {@code keep} is 100 years, which in practice means indefinitely.
     */
    private static final Map<String, String> ON_EMPTY = Map.of("keep", "876000h", "drop", "0s");

    private final ConfigDocument document;

    private ConfigReader(ConfigDocument document) {
        this.document = document;
    }

    public static ControllerConfig read(Path file) {
        return read(file, file);
    }

    /**
     * Reads and validates a configuration file. Unlike {@link #parse}, it also adds the default {@link WorkerUser}.
     *
     * @param location the path at which the file will be installed; relative paths are resolved against its directory
     * @throws InvalidConfigException if the file is unreadable or invalid; the message has one line for each error
     */
    public static ControllerConfig read(Path file, Path location) {
        return WorkerUser.addDefault(parse(location, readText(file)));
    }

    /** The settings that locate a running controller and its HAProxy. */
    public record Locations(Path dataDir, Installation haproxy) {}

    /**
     * Reads only the {@link Locations}, which costs less than {@link #read}. It does not look for conflicting settings.
     *
     * @throws InvalidConfigException if the file is unreadable or has an invalid value
     */
    public static Locations readLocations(Path file) {
        var document = new ConfigDocument(file, readText(file));
        return MAPPER.convertValue(new ConfigReader(document).complete(document.read(), file), Locations.class);
    }

    private static String readText(Path file) {
        try {
            return TextFiles.read(file);
        } catch (NoSuchFileException e) {
            throw new InvalidConfigException(file + ": file not found");
        } catch (IOException e) {
            throw new InvalidConfigException(file + ": failed to read file: " + DurableFiles.reason(e));
        }
    }

    public static ControllerConfig parse(Path file, String text) {
        var document = new ConfigDocument(file, text);
        JsonNode original = document.read();
        var reader = new ConfigReader(document);
        ObjectNode root = reader.complete(original, file);
        root.put("file", file.getFileName().toString());
        try {
            ControllerConfig config = MAPPER.treeToValue(root, ControllerConfig.class);
            reader.checkConflicts(config);
            new IneffectiveSettings(document, original, config).report();
            document.throwIfInvalid();
            return config;
        } catch (JacksonException e) {
            throw new InvalidConfigException(file + ": " + e.getOriginalMessage());
        }
    }

    /** Validates the values of a document, and returns a copy with all defaults. */
    private ObjectNode complete(JsonNode original, Path file) {
        Path directory = Objects.requireNonNullElse(file.toAbsolutePath().getParent(), Path.of("/"));
        JsonNode completed = new ConfigSchema(document, directory).complete(original.deepCopy());
        document.throwIfInvalid();
        var root = (ObjectNode) completed;
        deriveDefaults(root, original, file);
        document.throwIfInvalid();
        return root;
    }

    /**
     * Prepares the validated document for conversion to {@code ControllerConfig}. Fills in the defaults that depend on
     * other keys, reads the template, converts the frontends and services from mappings to lists, and adds the
     * generated standby services.
     *
     * @param original the document as the user wrote it
     */
    private void deriveDefaults(ObjectNode root, JsonNode original, Path file) {
        var haproxy = (ObjectNode) root.get("haproxy");
        Path output = Path.of(haproxy.get("config").stringValue());
        Stream<Path> template =
                Stream.ofNullable(haproxy.path("template").stringValue(null)).map(Path::of);
        haproxy.put(
                "has_private_source",
                Stream.concat(Stream.of(file), template).anyMatch(source -> SourceFiles.isPrivate(source, output)));
        JsonNode timeouts = original.at("/haproxy/timeout");
        haproxy.withObject("/timeout").put("sets_idle", timeouts.has("client") || timeouts.has("server"));
        haproxy.putIfAbsent(
                "state_file", StringNode.valueOf(root.get("data_dir").stringValue() + "/server-state"));
        if (haproxy.has("template")) {
            readTemplate(haproxy);
        } else if (!haproxy.has("files")) {
            haproxy.putIfAbsent("max_connections", IntNode.valueOf(4096));
        }
        haproxy.putIfAbsent("files", haproxy.get("config"));
        root.set("frontends", toList(root.get("frontends")));
        for (JsonNode frontend : root.get("frontends")) {
            JsonNode redirect = frontend.get("redirect_https");
            if (redirect.isBoolean()) {
                ((ObjectNode) frontend).put("redirect_https", redirect.booleanValue() ? Integer.valueOf(443) : null);
            }
        }
        root.set("services", toList(root.get("services")));
        if (root.get("services").isEmpty() && root.get("publish").isEmpty()) {
            document.addError("services", "expected at least one service or publish rule");
        }
        ArrayNode all = MAPPER.createArrayNode().addAll((ArrayNode) root.get("services"));
        for (JsonNode entry : all.addAll((ArrayNode) root.get("publish"))) {
            var service = (ObjectNode) entry;
            service.putIfAbsent("service", service.get("key"));
            var check = (ObjectNode) service.get("check");
            boolean isHttp = Stream.of("path", "method", "host", "expect").anyMatch(check::has);
            check.putIfAbsent("type", StringNode.valueOf(isHttp ? "http" : "tcp"));
            check.putIfAbsent("method", StringNode.valueOf("GET"));
            // If no path is configured, any response other than a server error shows that the instance is alive.
            check.putIfAbsent("expect", StringNode.valueOf(check.has("path") ? "200-399" : "200-499"));
            check.putIfAbsent("path", StringNode.valueOf("/"));
            if (service.get("single_writer").booleanValue()) {
                IneffectiveSettings.IMPLIED_BY_SINGLE_WRITER.forEach(service::put);
            }
            service.put("drops_critical", !service.has("on_empty"));
            service.putIfAbsent("on_empty", StringNode.valueOf("keep"));
            JsonNode onEmpty = service.get("on_empty");
            service.put(
                    "on_empty",
                    ON_EMPTY.getOrDefault(
                            onEmpty.asString(""), onEmpty.path("after").asString("")));
        }
        Set<String> keys = new HashSet<>();
        root.get("services").forEach(service -> keys.add(service.get("key").stringValue()));
        ArrayNode services = MAPPER.createArrayNode();
        Map<String, String> sections = templateSections(haproxy);
        for (JsonNode service : root.get("services")) {
            ArrayNode expanded = withStandby((ObjectNode) service, keys);
            String key = service.get("key").stringValue();
            String section = sections.get(key);
            // A service with a section in the template needs no "mode", but its standby has no such section.
            if (expanded.get(1) instanceof ObjectNode standby
                    && section != null
                    && !BackendSection.of(section).isHttp()
                    && !original.path("services").path(key).has("mode")) {
                standby.put("mode", "tcp");
            }
            services.addAll(expanded);
        }
        root.set("services", services);
        root.set("publish", toRules(root.get("publish")));
    }

    /** Returns the {@link ConfigTemplate#settings} of the template, including those from {@code haproxy.defaults}. */
    private static Map<String, String> templateSections(ObjectNode haproxy) {
        JsonNode defaults = haproxy.path("defaults");
        String lines = defaults.isArray()
                ? defaults.valueStream().map(JsonNode::asString).collect(Collectors.joining("\n"))
                : defaults.asString("");
        String template = haproxy.at("/template/text").asString("");
        return ConfigTemplate.settings(template.replaceAll("(?m)^\\h*@defaults\\b", Matcher.quoteReplacement(lines)));
    }

    /** Converts the publish rules to the form of {@link PublishRule}. */
    private static ArrayNode toRules(JsonNode entries) {
        ArrayNode rules = MAPPER.createArrayNode();
        for (JsonNode entry : entries) {
            ObjectNode rule = rules.addObject();
            for (String key : List.of("tag", "frontend", "host", "path")) {
                rule.set(key, ((ObjectNode) entry).remove(key));
            }
            rule.set("settings", entry);
            rule.put("name", PublishRule.nameOf(rule));
        }
        return rules;
    }

    /**
     * Returns a list that contains the service, followed by its generated standby service if it needs one. A standby
     * service is generated if {@code backup} names a datacenter instead of another service. It selects the instances in
     * that datacenter, and has a backend but no frontend or routes.
     *
     * @param keys the keys of the configured services. Any other {@code backup} value is treated as the name of a
     *     datacenter.
     */
    private static ArrayNode withStandby(ObjectNode service, Set<String> keys) {
        ArrayNode expanded = MAPPER.createArrayNode().add(service);
        String backup = service.path("backup").stringValue(null);
        String key = service.get("key").stringValue();
        String standby = key + (PublishRule.isPublished(key) ? ":" : "-") + backup;
        if (backup != null && !keys.contains(backup)) {
            ObjectNode copy = service.deepCopy().put("key", standby).put("datacenter", backup);
            copy.remove(List.of("backup", "bind", "tls", "route", "frontend"));
            copy.withObject("/check").putIfAbsent("host", StringNode.valueOf(key));
            expanded.add(copy);
        }
        service.put("standby", expanded.size() == 1 ? backup : standby);
        return expanded;
    }

    /**
     * Converts a service from JSON to {@code ServiceConfig}. If the service's {@code backup} names a datacenter, the
     * result also contains a generated standby service for that datacenter.
     *
     * @param service the service, with its defaults already filled in
     * @param keys the keys of the configured services. Any other {@code backup} value is treated as the name of a
     *     datacenter.
     */
    static List<ServiceConfig> services(ObjectNode service, Set<String> keys) {
        return List.of(MAPPER.convertValue(withStandby(service, keys), ServiceConfig[].class));
    }

    private void readTemplate(ObjectNode haproxy) {
        String file = haproxy.get("template").stringValue();
        try {
            String text = new String(Files.readAllBytes(Path.of(file)), StandardCharsets.UTF_8);
            ConfigTemplate template = ConfigTemplate.of(file, text.replace("\r\n", "\n"));
            haproxy.putObject("template").put("text", template.text());
        } catch (IOException e) {
            document.addError("haproxy.template", "failed to read template: " + DurableFiles.reason(e));
        }
    }

    /** Converts a mapping of sections to a list, and stores each section's name in its {@code key} field. */
    private static ArrayNode toList(JsonNode sections) {
        ArrayNode list = MAPPER.createArrayNode();
        sections.properties().forEach(entry -> list.add(((ObjectNode) entry.getValue()).put("key", entry.getKey())));
        return list;
    }

    /**
     * Reports settings that conflict with each other or refer to something undefined. This includes settings that
     * HAProxy would accept but never use.
     */
    private void checkConflicts(ControllerConfig config) {
        AgentsTls tls = config.agents().tls();
        if (tls != null && tls.key() != null && tls.certificate() == null) {
            document.addError("agents_tls.key", "requires agents_tls.certificate");
        }
        // The paths of the route maps appear in commands of the runtime API.
        if (!config.frontends().isEmpty() && !config.dataDir().toString().matches("[!-~&&[^;]]+")) {
            document.addError(
                    "data_dir",
                    "with frontends, expected an ASCII path without spaces or \";\", found \"%s\"; set an absolute path"
                            .formatted(config.dataDir()));
        }
        Map<String, String> owners = new HashMap<>();
        Set<String> frontendKeys = new HashSet<>();
        for (FrontendConfig frontend : config.frontends()) {
            frontendKeys.add(frontend.key());
            checkBinds(owners, "frontends." + frontend.key(), frontend.bind());
            if (frontend.bind().isEmpty() && config.haproxy().generated().template() == null) {
                document.addError(
                        "frontends." + frontend.key() + ".bind", "missing: set the address that HAProxy listens on");
            }
        }

        Map<String, ServiceConfig> services = new HashMap<>();
        for (ServiceConfig service : config.services()) {

            if (services.put(service.key(), service) != null) {
                document.addError(
                        "services." + service.key(),
                        "this name is already used by the backend that is generated for another"
                                + " service's backup datacenter; rename one of the services");
            }
        }
        for (ServiceConfig service : config.services()) {
            String path = "services." + service.key();
            ServiceConfig backup = service;
            for (int steps = 0; backup != null && steps < services.size(); steps++) {
                backup = services.get(backup.failover().standby());
            }
            if (backup != null) {
                document.addError(path + ".backup", "backup services form a cycle that includes " + backup.key());
            }
            if (!service.listener().bind().isEmpty() && frontendKeys.contains(service.key())) {
                document.addError(
                        path,
                        "a service with bind cannot have the same name as a frontend; rename "
                                + "either the service or the frontend \""
                                + service.key()
                                + "\"");
            }
            checkBinds(owners, path, service.listener().bind());
            checkBackupName(path, service);
            validateSplit(path, service.balancing().split());
            service.routes().forEach(route -> checkRoute(path, service, route, frontendKeys, owners));
        }
        for (FrontendConfig frontend : config.frontends()) {
            String key = frontend.defaultService();
            ServiceConfig service = services.get(key);
            if (key != null && (service == null || service.mode() != Mode.HTTP)) {
                document.addError(
                        "frontends." + frontend.key() + ".default",
                        "\"" + key + "\" must be the name of a service with \"mode: http\"");
            }
        }
        for (int i = 0; i < config.publish().size(); i++) {
            checkRule("publish[" + i + "]", config.publish().get(i), frontendKeys, owners);
        }
        ConfigTemplate template = config.haproxy().generated().template();
        if (template != null) {
            checkTemplate(template, services.keySet());
        }
        checkRateLimits(config);
    }

    private void checkRateLimits(ControllerConfig config) {
        boolean hasBackup = config.services().stream()
                        .anyMatch(service -> service.failover().backup() != null)
                || config.publish().stream().anyMatch(rule -> rule.settings().hasNonNull("backup"));
        ConfigTemplate template = config.haproxy().generated().template();
        if (hasBackup) {
            rejectRateLimits("haproxy.global", config.haproxy().generated().global());
            rejectRateLimits("haproxy.template", template == null ? List.of() : template.global());
        }
    }

    private void rejectRateLimits(String path, List<String> globalLines) {
        rateLimitErrors(globalLines).forEach(error -> document.addError(path, error));
    }

    /**
     * Returns an error for each global line that would throttle a failover. A request to a backup opens a connection to
     * HAProxy itself, which the global rate limits count as a client's.
     */
    public static Stream<String> rateLimitErrors(List<String> globalLines) {
        return globalLines.stream()
                .filter(line -> line.matches("\\s*max(conn|sess)rate\\s+(?!0\\b).*"))
                .map(line ->
                        "%s cannot be combined with a backup, whose requests it would throttle; set \"rate-limit sessions\" in the frontends instead"
                                .formatted(line.strip().split("\\s")[0]));
    }

    private void checkTemplate(ConfigTemplate template, Set<String> serviceKeys) {
        Set<String> placed = template.serviceDirectives().keySet();
        for (String key : placed) {
            if (!serviceKeys.contains(key)) {
                document.addError(
                        "services." + LogSanitizer.of(key),
                        "the template refers to this service, but it is not defined");
            }
        }
        for (String section : ConfigTemplate.settings(template.text()).keySet()) {
            if (serviceKeys.contains(section) && !placed.contains(section)) {
                document.addError(
                        "services." + section,
                        "the template's section \"%1$s\" has no directive for this service; add \"@servers %1$s\" to that section, or rename the section"
                                .formatted(section));
            }
        }
    }

    private void checkRule(String path, PublishRule rule, Set<String> frontendKeys, Map<String, String> owners) {
        if (!frontendKeys.contains(rule.frontend())) {
            document.addError(path + ".frontend", "\"" + rule.frontend() + "\" is not defined under frontends");
        }
        if (!(rule.host() + rule.path()).contains(PublishRule.PLACEHOLDER)) {
            document.addError(
                    path + ".host", "expected {name} in host or path, as in \"{name}.example.org\" or \"/api/{name}\"");
        }
        ServiceConfig example = rule.services("name", Set.of()).getFirst();
        checkBackupName(path, example);
        validateSplit(path, example.balancing().split());
        checkUnique(
                owners,
                path,
                "in frontend %s with tag \"%s\", route".formatted(rule.frontend(), rule.tag()),
                rule.route(PublishRule.PLACEHOLDER).keys());
    }

    /** The server that leads to a backup has the backup's name, so it must not look like a slot. */
    private void checkBackupName(String path, ServiceConfig service) {
        String backup = service.failover().backup();
        if (backup != null && backup.matches("srv[0-9]{1,5}")) {
            document.addError(
                    path + ".backup",
                    "\"%s\" is reserved for a server slot; define the backup under another key in services"
                            .formatted(backup));
        }
    }

    private void validateSplit(String path, List<Subset> split) {
        int total = split.stream().mapToInt(Subset::percent).sum();
        if (total > 100) {
            document.addError(path + ".split", "the percentages add up to " + total + ", expected at most 100");
        }
        for (int i = 0; i < split.size(); i++) {
            Subset subset = split.get(i);
            String subsetPath = path + ".split[" + i + "]";
            if (!subset.hasSelector()) {
                document.addError(
                        subsetPath,
                        "expected tags, meta or node_meta. A catch-all subset is not needed, "
                                + "because instances that match no subset receive the remaining percentage");
            } else if (split.subList(0, i).stream().anyMatch(earlier -> earlier.includes(subset))) {
                document.addError(
                        subsetPath,
                        "has no effect, because an earlier subset already matches every instance "
                                + "that this subset selects");
            }
        }
    }

    /** HAProxy accepts two frontends on one address, and the kernel then divides the connections between them. */
    private void checkBinds(Map<String, String> owners, String path, List<String> binds) {
        for (String bind : binds) {
            for (String socket : listeningSockets(bind)) {
                String owner = owners.putIfAbsent("bind " + socket, path);
                if (owner != null && !owner.equals(path)) {
                    document.addError(path, "bind \"%s\" is already used by %s".formatted(bind, owner));
                    break;
                }
            }
        }
    }

    /** Returns a canonical name for each socket that a {@code bind} value opens. */
    private static List<String> listeningSockets(String bind) {
        List<String> words = List.of(bind.split(" +"));
        String address = words.getFirst();
        if (address.startsWith("/")) {
            return List.of(Path.of(address).normalize().toString());
        }
        int colon = address.lastIndexOf(':');
        String host = address.substring(0, colon).replaceFirst("^\\*?$", "0.0.0.0");
        var scope = new StringBuilder(canonicalHost(host));
        for (String option : List.of("interface", "namespace")) {
            int value = words.lastIndexOf(option) + 1;
            scope.append(' ').append(value > 0 && value < words.size() ? words.get(value) : "");
        }
        List<Integer> range = Stream.of(address.substring(colon + 1).split("-"))
                .map(Integer::valueOf)
                .toList();
        return IntStream.rangeClosed(range.getFirst(), range.getLast())
                .mapToObj(port -> scope + " " + port)
                .toList();
    }

    private static String canonicalHost(String host) {
        try {
            return InetAddress.ofLiteral(host).getHostAddress();
        } catch (IllegalArgumentException e) {
            // HAProxy's validation reports an invalid address.
            return host;
        }
    }

    private void checkUnique(Map<String, String> owners, String path, String kind, List<String> values) {
        for (String value : values) {
            String owner = owners.putIfAbsent(kind + value, path);
            if (owner != null && !owner.equals(path)) {
                document.addError(path, "%s \"%s\" is already used by %s".formatted(kind, value, owner));
            }
        }
    }

    private void checkRoute(
            String path, ServiceConfig service, Route route, Set<String> frontendKeys, Map<String, String> owners) {
        if (service.mode() != Mode.HTTP) {
            document.addError(path + ".route", "routes require \"mode: http\"");
        }
        if (!frontendKeys.contains(route.frontend())) {
            document.addError(path + ".route.frontend", "\"" + route.frontend() + "\" is not defined under frontends");
        }
        checkUnique(owners, path, "in frontend " + route.frontend() + ", route", route.keys());
    }
}
