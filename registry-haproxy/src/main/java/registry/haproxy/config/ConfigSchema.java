package registry.haproxy.config;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.Collectors;
import registry.api.json.GoDuration;
import registry.api.json.Json;

/**
 * The validator for {@code registry-haproxy.schema.json}, which defines the type and default of
 * each configuration key and is also used by editors.
 *
 * <p>Only the JSON Schema keywords that occur in that file are supported, with three extensions:
 * {@code title} describes the expected value in error messages, {@code minDuration} is the lower
 * bound of a duration, and a value with the format {@code path} is resolved against the directory
 * of the configuration file.
 */
public final class ConfigSchema {
    // HAProxy stores timeouts as 31-bit millisecond values, which hold a little over 24 days.
    private static final Duration LONGEST = Duration.ofHours(576);
    private static final JsonNode ROOT = Json.tree(text().getBytes(StandardCharsets.UTF_8));

    private final ConfigDocument input;
    private final Path folder;

    /**
     * Creates a validator that reports errors to {@code source}.
     *
     * @param directory the directory against which relative paths are resolved
     */
    ConfigSchema(ConfigDocument input, Path folder) {
        this.input = input;
        this.folder = folder;
    }

    public static String text() {
        try (InputStream in =
                ConfigSchema.class.getResourceAsStream("/registry-haproxy.schema.json")) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Validates the document, fills in its defaults in place, and returns it. Errors are recorded
     * in the {@link ConfigDocument}.
     */
    JsonNode complete(JsonNode document) {
        return complete("", document, ROOT);
    }

    private JsonNode complete(String path, JsonNode value, JsonNode schema) {
        JsonNode rules = rules(schema, value);
        if (!fits(value, rules)) {
            input.problem(path, "expected " + expected(rules) + ", found " + found(value));
        } else if (value instanceof ObjectNode section) {
            refuseUnknownKeys(path, section, rules);
            fill(path, section, rules);
        } else if (value instanceof ArrayNode list) {
            for (int at = 0; at < list.size(); at++) {
                list.set(at, complete(path + "[" + at + "]", list.get(at), rules.get("items")));
            }
        } else if (rules.path("format").asText().equals("path")) {
            return TextNode.valueOf(folder.resolve(value.textValue()).normalize().toString());
        }
        return value;
    }

    private void refuseUnknownKeys(String path, ObjectNode section, JsonNode rules) {
        JsonNode known = rules.path("properties");
        for (Map.Entry<String, JsonNode> member : section.properties()) {
            String key = member.getKey();
            String at = ConfigDocument.join(path, key);
            if (rules.has("propertyNames")) {
                complete(at, TextNode.valueOf(key), rules.get("propertyNames"));
                member.setValue(complete(at, member.getValue(), rules.get("additionalProperties")));
            } else if (known.has(key)) {
                member.setValue(complete(at, member.getValue(), known.get(key)));
            } else {
                var names = new TreeSet<String>();
                known.fieldNames().forEachRemaining(names::add);
                input.problem(at, "unknown key; valid keys are " + String.join(", ", names));
            }
        }
    }

    private void fill(String path, ObjectNode section, JsonNode rules) {
        for (Map.Entry<String, JsonNode> key : rules.path("properties").properties()) {
            JsonNode absent = key.getValue().get("default");
            if (absent != null && !section.has(key.getKey())) {
                String at = ConfigDocument.join(path, key.getKey());
                section.set(key.getKey(), complete(at, absent.deepCopy(), key.getValue()));
            }
        }
        for (JsonNode key : rules.path("required")) {
            if (!section.has(key.textValue())) {
                JsonNode description = rules.at("/properties/" + key.textValue() + "/description");
                input.problem(
                        ConfigDocument.join(path, key.textValue()),
                        "missing: " + description.asText());
            }
        }
    }

    /**
     * Returns the schema with {@code $ref} resolved. For {@code oneOf}, returns the first
     * alternative that matches the value, or the first alternative if none matches.
     */
    private static JsonNode rules(JsonNode schema, JsonNode value) {
        if (schema.has("$ref")) {
            ObjectNode rules = ROOT.at(schema.get("$ref").textValue().substring(1)).deepCopy();
            JsonNode properties = rules.path("properties").deepCopy();
            rules.setAll((ObjectNode) schema);
            if (properties instanceof ObjectNode more && schema.has("properties")) {
                more.setAll((ObjectNode) schema.get("properties"));
                more.properties().removeIf(key -> key.getValue().isBoolean());
                rules.set("properties", more);
            }
            rules.remove("$ref");
            return rules(rules, value);
        }
        JsonNode forms = schema.path("oneOf");
        for (JsonNode form : forms) {
            JsonNode rules = rules(form, value);
            if (fits(value, rules)) {
                return rules;
            }
        }
        return forms.isEmpty() ? schema : rules(forms.get(0), value);
    }

    /** Returns whether the value matches the schema, without validating its fields or elements. */
    private static boolean fits(JsonNode value, JsonNode rules) {
        if (rules.has("enum")) {
            return rules.get("enum").valueStream().anyMatch(value::equals);
        }
        return switch (rules.get("type").textValue()) {
            case "object" ->
                    value.isObject() && value.size() >= rules.path("minProperties").asInt();
            case "array" -> value.isArray() && value.size() >= rules.path("minItems").asInt();
            case "boolean" -> value.isBoolean();
            case "integer" ->
                    value.canConvertToInt()
                            && value.isIntegralNumber()
                            && value.intValue() >= rules.get("minimum").intValue()
                            && value.intValue() <= rules.get("maximum").intValue();
            default ->
                    value.isTextual()
                            && value.textValue().matches(rules.get("pattern").textValue())
                            && (!rules.has("minDuration")
                                    || isInRange(value.textValue(), rules.get("minDuration")));
        };
    }

    private static boolean isInRange(String text, JsonNode minDuration) {
        try {
            Duration duration = GoDuration.parse(text);
            return duration.compareTo(GoDuration.parse(minDuration.textValue())) >= 0
                    && duration.compareTo(LONGEST) <= 0;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    private static String expected(JsonNode rules) {
        if (rules.has("minimum")) {
            return "a number from %s to %s".formatted(rules.get("minimum"), rules.get("maximum"));
        }
        if (rules.has("minDuration")) {
            return "%s, from %s to 576h"
                    .formatted(
                            rules.get("title").textValue(), rules.get("minDuration").textValue());
        }
        if (rules.has("title")) {
            return rules.get("title").textValue();
        }
        return rules.has("enum")
                ? rules.get("enum")
                        .valueStream()
                        .map(JsonNode::textValue)
                        .collect(Collectors.joining(", ", "one of ", ""))
                : "a mapping";
    }

    private static String found(JsonNode value) {
        return switch (value.getNodeType()) {
            case OBJECT -> value.isEmpty() ? "nothing" : "a mapping";
            case ARRAY -> value.isEmpty() ? "nothing" : "a list";
            case NULL, MISSING -> "nothing";
            case STRING -> LogSanitizer.quoted(value.textValue());
            default -> value.toString();
        };
    }
}
