package registry.haproxy.config;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.AnyDatacenter;
import registry.haproxy.config.ConfigTemplate.Directive;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import tools.jackson.databind.JsonNode;

/**
 * Reports settings that are valid on their own but have no effect in combination with others. This class examines the
 * file as written, so a default value is never reported.
 */
final class IneffectiveSettings {
    /** The values that {@code single_writer} sets. A file may repeat them but not change them. */
    static final Map<String, String> IMPLIED_BY_SINGLE_WRITER = Map.of(
            "on_empty", "drop",
            "drain", "0s",
            "weights", "equal",
            "health", "warning");

    private static final String[] HTTP_CHECK_KEYS = {"path", "method", "host", "expect"};

    private final ConfigDocument document;
    private final Section root;
    private final ControllerConfig config;

    private final Map<String, Directive> serviceDirectives;

    /**
     * The text of each {@code backend} and {@code listen} section in the template, by section name. Each value starts
     * with the text of the inherited {@code defaults} section.
     */
    private final Map<String, String> templateSections;

    /** A mapping in the configuration file, with its key path for error messages. */
    private record Section(String path, JsonNode values) {
        Section child(String key) {
            return new Section(ConfigDocument.join(path, key), values.path(key));
        }

        boolean has(String key) {
            return values.has(key);
        }

        String text(String key) {
            return values.path(key).asString("");
        }

        /**
         * Returns the value of a key that accepts either a string or a list of strings. The items of a list are joined
         * with newlines.
         */
        String lines(String key) {
            JsonNode value = values.path(key);
            return String.join(
                    "\n",
                    value.isArray()
                            ? value.valueStream().map(JsonNode::asString).toList()
                            : List.of(value.asString("")));
        }
    }

    /**
     * Creates a checker that reports errors to {@code document}.
     *
     * @param original the configuration as the user wrote it, before defaults were filled in. It must already have
     *     passed schema validation.
     */
    IneffectiveSettings(ConfigDocument document, JsonNode original, ControllerConfig config) {
        this.document = document;
        this.root = new Section("", original);
        this.config = config;
        ConfigTemplate template = config.haproxy().generated().template();
        this.serviceDirectives = template == null ? Map.of() : template.serviceDirectives();
        this.templateSections = template == null ? Map.of() : ConfigTemplate.settings(template.text());
    }

    void report() {
        if (config.agents().addresses().stream()
                .noneMatch(agent -> agent.getScheme().equals("https"))) {
            reject(root, "none of the addresses in \"agents\" starts with https://", "agents_tls");
        }
        checkVerification(root.child("agents_tls"));
        checkHaproxy(root.child("haproxy"));
        Section frontends = root.child("frontends");
        frontends.values().propertyNames().forEach(key -> checkFrontend(frontends.child(key)));
        Section services = root.child("services");
        services.values().propertyNames().forEach(key -> {
            checkBind(services.child(key));
            checkBackend(services.child(key), key);
        });
        JsonNode rules = root.values().path("publish");
        for (int i = 0; i < rules.size(); i++) {
            checkBackend(new Section("publish[" + i + "]", rules.get(i)), null);
        }
    }

    private void checkHaproxy(Section section) {
        HaproxyConfig haproxy = config.haproxy();
        List<String> global = new ArrayList<>(haproxy.generated().global());
        ConfigTemplate template = haproxy.generated().template();
        if (template != null) {
            global.addAll(template.global());
            if (!hasLine(template.text(), "@defaults")) {
                reject(section, "the template has no @defaults line", "defaults", "timeout");
            }
        }
        if (hasLine(String.join("\n", global), "maxconn")) {
            reject(section, "the global section already contains a maxconn directive", "max_connections");
        }
    }

    private void checkFrontend(Section frontend) {
        if (frontend.has("tls") && frontend.values().path("redirect_https").asBoolean()) {
            reject(
                    frontend,
                    "this frontend accepts only HTTPS; move this setting to the HTTP frontend",
                    "redirect_https");
        }
        if (frontend.lines("bind").isEmpty()) {
            reject(
                    frontend,
                    "this frontend is not generated because it has no \"bind\"; set \"bind\", or configure the frontend in the template",
                    "tls",
                    "redirect_https",
                    "default",
                    "allow_ambiguous_paths",
                    "frontend");
        } else if (hasLine(frontend.lines("frontend"), "default_backend")) {
            reject(frontend, "the \"frontend\" setting already contains a default_backend directive", "default");
        }
    }

    private void checkBind(Section service) {
        if (service.lines("bind").isEmpty()) {
            reject(
                    service,
                    "the service has no \"bind\" and therefore no frontend of its own; move"
                            + " this setting to the frontend that clients connect to",
                    "tls",
                    "frontend");
        }
    }

    /**
     * Reports the backend settings of a service or a publish rule that have no effect or that conflict with
     * {@code single_writer}.
     *
     * @param key the key of the service, or null for a {@code publish} rule
     */
    private void checkBackend(Section service, @Nullable String key) {
        String lines;
        if (key != null && serviceDirectives.get(key) == Directive.SERVERS) {
            lines = templateSections.getOrDefault(key, "");
            checkTemplateSection(service, BackendSection.of(lines));
        } else {
            String balance = "balance " + service.values().path("balance").asString("roundrobin");
            lines = String.join("\n", root.child("haproxy").lines("defaults"), balance, service.lines("backend"));
            if (hasLine(service.lines("backend"), "balance")) {
                reject(service, "the \"backend\" setting already contains a balance directive", "balance");
            }
        }
        checkInstances(service);
        checkWeights(service, BackendSection.of(lines));
        checkHealthCheck(service.child("check"));
        checkVerification(service.child("server_tls"));
        checkServerName(service, BackendSection.of(lines));
        if (service.values().path("single_writer").asBoolean()) {
            checkSingleWriter(service);
        }
    }

    private void checkTemplateSection(Section service, BackendSection section) {
        String reason = "the template defines this backend; put the equivalent HAProxy directives in the "
                + "template section that contains @servers";
        reject(service, reason, "balance", "backend");
        section.last("mode")
                .filter(line -> !line.equals("mode " + service.text("mode")))
                .ifPresent(line -> reject(service, "the template sets " + line, "mode"));
        if (section.definesCheck()) {
            reject(
                    service.child("check"),
                    "the template section that contains @servers defines its own health check",
                    HTTP_CHECK_KEYS);
        }
    }

    private void checkInstances(Section service) {
        if (service.has("port")) {
            reject(service, "\"port\" overrides the port of all instances", "port_from_meta");
        }
        if (!service.values().path("hostnames").asBoolean()) {
            reject(service, "host names are not resolved unless \"hostnames\" is true", "resolve_interval");
        }
    }

    private void checkWeights(Section service, BackendSection section) {
        if (BackendSection.enables(section.serverOptions(service.text("server_options")), "agent-check")) {
            reject(
                    service,
                    "with the server option agent-check, each instance reports its own weight",
                    "split",
                    "weights");
        }
        String balance = section.last("balance").orElse("balance roundrobin").replaceFirst("balance ([\\w-]+).*", "$1");
        boolean keepsPercentages = switch (balance) {
            case "roundrobin", "random" -> true;
            case "leastconn", "first", "static-rr" -> false;
            default -> section.last("hash-type").orElse("").startsWith("hash-type consistent");
        };
        if (!keepsPercentages) {
            String reason = "\"balance %s\" does not honor the split percentages; use roundrobin, "
                    + "random, or a hash with \"hash-type consistent\"";
            reject(service, reason.formatted(balance), "split");
        }
    }

    private void checkHealthCheck(Section check) {
        String type = check.text("type");
        if (type.equals("tcp") || type.equals("none")) {
            reject(check, "the check type is " + type, HTTP_CHECK_KEYS);
        }
        if (type.equals("none")) {
            reject(check, "the check type is none", "interval", "fast_interval", "timeout", "fall", "rise");
        }
    }

    private void checkVerification(Section tls) {
        if (tls.text("verify").equals("none")) {
            reject(tls, "\"verify: none\" disables certificate verification", "ca");
        }
    }

    /** Anyone can get a certificate from one of the system's CAs, so verification without a name has no effect. */
    private void checkServerName(Section service, BackendSection section) {
        Section tls = service.child("server_tls");
        boolean usesSystemCas = tls.values().isObject()
                && !tls.text("verify").equals("none")
                && (!tls.has("ca") || tls.text("ca").equals("@system-ca"));
        if (usesSystemCas
                && !tls.has("name")
                && !section.serverOptions(service.text("server_options")).contains(" verifyhost ")) {
            document.addError(
                    tls.child("name").path(),
                    "missing: with the system's CAs, any public certificate would be accepted; set the name in the "
                            + "instances' certificates, or set \"ca\" to your own CA");
        }
    }

    private void checkSingleWriter(Section service) {
        reject(service, "single_writer sends all traffic to one instance", "balance", "split", "backup");
        IMPLIED_BY_SINGLE_WRITER.forEach((key, value) -> {
            if (!service.text(key).equals(value)) {
                reject(service, "single_writer implies \"" + key + ": " + value + "\"", key);
            }
        });
        if (service.text("datacenter").equals(AnyDatacenter.NAME)) {
            document.addError(
                    service.child("datacenter").path(),
                    "single_writer cannot be used with \"any\", because two HAProxy instances might choose different writers; name a specific datacenter");
        }
    }

    /** Records a "has no effect" error for each of the given keys that is present in the section. */
    private void reject(Section section, String reason, String... keys) {
        for (String key : keys) {
            if (section.has(key)) {
                document.addError(section.child(key).path(), "has no effect: " + reason);
            }
        }
    }

    private static boolean hasLine(String lines, String firstWord) {
        return Pattern.compile("(?m)^\\s*" + firstWord + "(\\s|$)")
                .matcher(lines)
                .find();
    }
}
