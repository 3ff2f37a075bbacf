package registry.haproxy.config;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.Collectors;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.net.GoUrl;
import registry.common.os.TextFiles;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * Validates a configuration file against {@code registry-haproxy.schema.json}. That JSON Schema defines the type and
 * default of each configuration key. Text editors can use it too.
 *
 * <p>This class supports only the JSON Schema keywords that occur in that file. Three keywords have a special meaning:
 *
 * <ul>
 *   <li>{@code title} describes the expected value in error messages.
 *   <li>{@code minDuration} is the lower bound of a duration.
 *   <li>{@code format} with the value {@code path} marks a path, which is resolved against the directory of the
 *       configuration file.
 * </ul>
 */
public final class ConfigSchema {
    // HAProxy stores timeouts as 31-bit millisecond values, which hold a little over 24 days.
    private static final Duration MAX_DURATION = Duration.ofHours(576);
    private static final JsonNode ROOT = Json.tree(text().getBytes(StandardCharsets.UTF_8));

    private final ConfigDocument source;
    private final Path directory;

    /**
     * Creates a validator that reports errors to {@code source}.
     *
     * @param directory the directory against which relative paths are resolved
     */
    ConfigSchema(ConfigDocument source, Path directory) {
        this.source = source;
        this.directory = directory;
    }

    public static String text() {
        return TextFiles.resource(ConfigSchema.class, "/registry-haproxy.schema.json");
    }

    /**
     * Validates the document, fills in its defaults in place, and returns it. Errors are recorded in the
     * {@link ConfigDocument}.
     */
    JsonNode complete(JsonNode document) {
        return complete("", document, ROOT);
    }

    private JsonNode complete(String path, JsonNode value, JsonNode schema) {
        JsonNode rules = resolve(schema, value);
        if (!matches(value, rules)) {
            source.addError(path, "expected " + describeExpected(rules) + ", found " + describeValue(path, value));
        } else if (value instanceof ObjectNode section) {
            validateKeys(path, section, rules);
            applyDefaults(path, section, rules);
        } else if (value instanceof ArrayNode list) {
            for (int i = 0; i < list.size(); i++) {
                list.set(i, complete(path + "[" + i + "]", list.get(i), rules.get("items")));
            }
        } else if (rules.path("format").asString("").equals("path")) {
            return StringNode.valueOf(
                    directory.resolve(value.stringValue()).normalize().toString());
        }
        return value;
    }

    private void validateKeys(String path, ObjectNode section, JsonNode rules) {
        JsonNode known = rules.path("properties");
        for (Map.Entry<String, JsonNode> field : section.properties()) {
            String key = field.getKey();
            String keyPath = ConfigDocument.join(path, key);
            if (rules.has("propertyNames")) {
                complete(keyPath, StringNode.valueOf(key), rules.get("propertyNames"));
                field.setValue(complete(keyPath, field.getValue(), rules.get("additionalProperties")));
            } else if (known.has(key)) {
                field.setValue(complete(keyPath, field.getValue(), known.get(key)));
            } else {
                var names = new TreeSet<String>();
                known.propertyNames().forEach(names::add);
                source.addError(keyPath, "unknown key; valid keys are " + String.join(", ", names));
            }
        }
    }

    private void applyDefaults(String path, ObjectNode section, JsonNode rules) {
        for (Map.Entry<String, JsonNode> key : rules.path("properties").properties()) {
            JsonNode defaultValue = key.getValue().get("default");
            if (defaultValue != null && !section.has(key.getKey())) {
                String keyPath = ConfigDocument.join(path, key.getKey());
                section.set(key.getKey(), complete(keyPath, defaultValue.deepCopy(), key.getValue()));
            }
        }
        for (JsonNode key : rules.path("required")) {
            if (!section.has(key.stringValue())) {
                JsonNode description = rules.at("/properties/" + key.stringValue() + "/description");
                source.addError(ConfigDocument.join(path, key.stringValue()), "missing: " + description.asString(""));
            }
        }
    }

    /**
     * Returns the schema with {@code $ref} resolved. For {@code oneOf}, returns the first alternative that matches the
     * value, or the first alternative if none matches.
     */
    private static JsonNode resolve(JsonNode schema, JsonNode value) {
        if (schema.has("$ref")) {
            ObjectNode rules = (ObjectNode)
                    ROOT.at(schema.get("$ref").stringValue().substring(1)).deepCopy();
            JsonNode properties = rules.path("properties").deepCopy();
            rules.setAll((ObjectNode) schema);
            if (properties instanceof ObjectNode merged && schema.has("properties")) {
                merged.setAll((ObjectNode) schema.get("properties"));
                merged.properties().removeIf(key -> key.getValue().isBoolean());
                rules.set("properties", merged);
            }
            rules.remove("$ref");
            return resolve(rules, value);
        }
        JsonNode alternatives = schema.path("oneOf");
        for (JsonNode alternative : alternatives) {
            JsonNode rules = resolve(alternative, value);
            if (matches(value, rules)) {
                return rules;
            }
        }
        return alternatives.isEmpty() ? schema : resolve(alternatives.get(0), value);
    }

    /** Returns whether the value matches the schema, without validating its fields or elements. */
    private static boolean matches(JsonNode value, JsonNode rules) {
        if (rules.has("enum")) {
            return rules.get("enum").valueStream().anyMatch(value::equals);
        }
        return switch (rules.get("type").stringValue()) {
            case "object" ->
                value.isObject() && value.size() >= rules.path("minProperties").asInt();
            case "array" ->
                value.isArray() && value.size() >= rules.path("minItems").asInt();
            case "boolean" -> value.isBoolean();
            case "integer" ->
                value.canConvertToInt()
                        && value.isIntegralNumber()
                        && value.intValue() >= rules.get("minimum").intValue()
                        && value.intValue() <= rules.get("maximum").intValue();
            default ->
                value.isString()
                        && value.stringValue().matches(rules.get("pattern").stringValue())
                        && (!rules.has("minDuration") || isInRange(value.stringValue(), rules.get("minDuration")));
        };
    }

    private static boolean isInRange(String text, JsonNode minDuration) {
        try {
            Duration duration = GoDuration.parse(text);
            return duration.compareTo(GoDuration.parse(minDuration.stringValue())) >= 0
                    && duration.compareTo(MAX_DURATION) <= 0;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    private static String describeExpected(JsonNode rules) {
        if (rules.has("minimum")) {
            return "a number from %s to %s".formatted(rules.get("minimum"), rules.get("maximum"));
        }
        if (rules.has("minDuration")) {
            return "%s, from %s to 576h"
                    .formatted(
                            rules.get("title").stringValue(),
                            rules.get("minDuration").stringValue());
        }
        if (rules.has("title")) {
            return rules.get("title").stringValue();
        }
        return rules.has("enum")
                ? rules.get("enum")
                        .valueStream()
                        .map(JsonNode::stringValue)
                        .collect(Collectors.joining(", ", "one of ", ""))
                : "a mapping";
    }

    private static String describeValue(String path, JsonNode value) {
        // The whole file is one string if the colon after "token" is missing.
        if ((path.isEmpty() || path.equals("token")) && (value.isString() || value.isNumber())) {
            return value.isNumber() ? "a number" : "other text";
        }
        return switch (value.getNodeType()) {
            case OBJECT -> value.isEmpty() ? "nothing" : "a mapping";
            case ARRAY -> value.isEmpty() ? "nothing" : "a list";
            case NULL, MISSING -> "nothing";
            case STRING ->
                LogSanitizer.quoted(
                        path.startsWith("agents") ? GoUrl.withoutPassword(value.stringValue()) : value.stringValue());
            default -> value.toString();
        };
    }
}
