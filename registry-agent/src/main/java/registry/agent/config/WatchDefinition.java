package registry.agent.config;

import static registry.agent.config.DefinitionValidator.firstViolation;
import static registry.agent.config.DefinitionValidator.rule;
import static registry.agent.config.DefinitionValidator.skipRule;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import registry.api.duration.GoDuration;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * An entry of {@code watches} in a configuration file, with its parameters as they were written. Most validation
 * messages are the same as in Consul.
 */
public record WatchDefinition(String type, ObjectNode parameters) {
    private static final String URL_REQUIRED = "http_handler_config.path must be an http or https URL";

    private static final Set<String> COMMON =
            Set.of("type", "datacenter", "token", "stale", "handler", "args", "handler_type", "http_handler_config");

    /**
     * Returns the parsed {@link #type}.
     *
     * @throws IllegalArgumentException if the type is not supported
     */
    public WatchType supportedType() {
        return WatchType.parse(type).orElseThrow(() -> new IllegalArgumentException("unsupported watch type: " + type));
    }

    public boolean hasType(WatchType other) {
        return WatchType.parse(type).equals(Optional.of(other));
    }

    /**
     * Validates the parameters and returns the first error, if any. This method does not require a handler; use
     * {@code hasHandler} to check for one.
     */
    public Optional<String> validate() {
        return firstViolation(rules());
    }

    Stream<DefinitionValidator.Rule> rules() {
        Optional<WatchType> parsed = WatchType.parse(type);
        Set<String> known = parsed.map(WatchType::parameters).orElse(Set.of());
        String required = parsed.map(WatchType::requiredParameter).orElse(null);
        List<String> invalid = parameters
                .propertyStream()
                .map(Map.Entry::getKey)
                .filter(name -> !COMMON.contains(name) && !known.contains(name))
                .sorted()
                .toList();
        String handler = parameters.path("handler_type").asString("script");
        boolean isHttp = hasHttpHandler();
        String url = parameters.path("http_handler_config").path("path").asString("");
        return Stream.of(
                rule(type.isEmpty(), "Watch type must be specified"),
                rule(type.equals("agent_service"), "The watch type agent_service is not available in this version"),
                rule(parsed.isEmpty(), "Unsupported watch type: " + type),
                rule(required != null && !isSet(required), "Must specify a single " + required + " to watch"),
                rule(
                        hasType(WatchType.CHECKS) && isSet("service") && isSet("state"),
                        "Cannot specify service and state"),
                rule(!hasValidTags(), "Expecting tag to be a string or []string"),
                rule(!invalid.isEmpty(), "Invalid parameters: [" + String.join(" ", invalid) + "]"),
                rule(
                        riskDelay().isEmpty(),
                        "risk_delay must be a duration of zero or more, such as \"5m\", but is "
                                + parameters.path("risk_delay")),
                rule(handlerCount() > 1, "Only one watch handler allowed"),
                rule(!isHttp && !handler.equals("script"), "Handler type '" + handler + "' not recognized"),
                rule(isHttp && url.isEmpty(), "Requires 'path' to be set: " + URL_REQUIRED),
                skipRule(isHttp && !url.matches("(?i)https?://[^/?#\\s]+([/?#].*)?"), URL_REQUIRED));
    }

    private boolean isSet(String name) {
        return !parameters.path(name).asString("").isEmpty();
    }

    private boolean hasValidTags() {
        JsonNode tag = parameters.path("tag");
        return tag.isArray() ? tag.valueStream().allMatch(JsonNode::isString) : tag.isString() || tag.isMissingNode();
    }

    /** Returns how long a risk must last before a health watch reports it, or empty if the value is invalid. */
    public Optional<Duration> riskDelay() {
        try {
            return Optional.of(GoDuration.parse(parameters.path("risk_delay").asString("5m")))
                    .filter(delay -> !delay.isNegative());
        } catch (IllegalArgumentException invalid) {
            return Optional.empty();
        }
    }

    /** Returns whether the watch has a script or HTTP handler. */
    public boolean hasHandler() {
        return handlerCount() > 0;
    }

    public boolean hasHttpHandler() {
        return parameters.path("handler_type").asString("").equals("http");
    }

    private int handlerCount() {
        return (parameters.path("args").isEmpty() ? 0 : 1)
                + (parameters.has("handler") ? 1 : 0)
                + (hasHttpHandler() ? 1 : 0);
    }
}
