package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import registry.api.json.GoDuration;
import registry.common.cli.SpellingSuggestions;

/**
 * Validates one source against the known keys before it is merged, so that errors can name the
 * source. The resulting tree uses the canonical key names of {@code settings.txt}, has no nulls,
 * and has only values of the correct types.
 */
final class SourceValidator {
    /** The keys whose values must not appear in error messages. */
    private static final Pattern SECRET = Pattern.compile("encrypt$|token|secret|password|header");

    private final String source;
    private final Consumer<Finding> findings;
    private final List<String> unknown = new ArrayList<>();

    /**
     * A key that a source sets. {@code isActive} is false if the value is the default or its
     * section is disabled.
     */
    record Finding(String source, String path, Setting setting, boolean asks) {}

    private SourceValidator(String source, Consumer<Finding> findings) {
        this.source = source;
        this.findings = findings;
    }

    /**
     * Returns the validated tree.
     *
     * @throws ConfigException for the first invalid value, or else with all unknown keys in
     *     Consul's format
     */
    static ObjectNode check(
            String source, JsonNode raw, Section section, Consumer<Finding> findings) {
        var tree = new SourceValidator(source, findings);
        if (!raw.isObject() && !raw.isNull()) {
            throw tree.fault("", "%s, expected an object".formatted(show(raw)));
        }
        ObjectNode checked = tree.section("", raw, section);
        throwIf(!tree.unknown.isEmpty(), "failed to parse %s: %s", source, tree.unknownKeys());
        return checked;
    }

    /** Formats the unknown keys as Consul's error list, including its trailing empty line. */
    private String unknownKeys() {
        return "%d error%s occurred:\n\t* invalid config key %s\n\n"
                .formatted(
                        unknown.size(),
                        unknown.size() == 1 ? "" : "s",
                        String.join("\n\t* invalid config key ", unknown));
    }

    private ObjectNode section(String path, JsonNode raw, Section section) {
        ObjectNode checked = JsonNodeFactory.instance.objectNode();
        boolean isOff = !raw.path("enabled").asBoolean(true);
        for (Map.Entry<String, JsonNode> member : raw.properties()) {
            Setting setting = section.keys().get(SettingsTable.spelling(member.getKey()));
            if (setting == null) {
                String meant = SpellingSuggestions.of(member.getKey(), section.keys().keySet());
                unknown.add(
                        join(path, member.getKey())
                                + (meant.isEmpty() ? "" : " (did you mean " + meant + "?)"));
            } else if (!member.getValue().isNull()) {
                String at = join(path, setting.name());
                JsonNode value = value(at, member.getValue(), setting.type());
                checked.set(setting.name(), value);
                if (setting.type() instanceof Scalar) {
                    findings.accept(
                            new Finding(source, at, setting, !isOff && asks(setting, value)));
                }
            }
        }
        return checked;
    }

    private static boolean asks(Setting setting, JsonNode value) {
        if (value.isBoolean()) {
            return value.booleanValue() != Boolean.parseBoolean(setting.absent());
        }
        return asks(value) && (value.isContainerNode() || !value.asText().equals(setting.absent()));
    }

    /**
     * Returns whether a value enables anything. False, empty values and numbers that are not
     * positive do not.
     */
    private static boolean asks(JsonNode value) {
        if (value.isContainerNode()) {
            // In Consul, an empty sidecar_service registers a sidecar with default settings.
            boolean hasSidecar =
                    value.hasNonNull("sidecar_service") || value.hasNonNull("SidecarService");
            return value.path("enabled").asBoolean(true)
                    && (hasSidecar || value.valueStream().anyMatch(SourceValidator::asks));
        }
        return value.isTextual()
                ? !value.textValue().isEmpty()
                : value.isNumber() ? value.doubleValue() > 0 : value.asBoolean();
    }

    private JsonNode value(String path, JsonNode raw, ValueType valueType) {
        return switch (valueType) {
            case Scalar scalar ->
                    scalar(path, scalar == Scalar.TEXTS ? raw : unwrapped(raw), scalar);
            case Section section -> section(path, object(path, unwrapped(raw)), section);
            case Sections sections -> sections(path, raw, sections.of());
            case SectionMap map -> sectionMap(path, object(path, raw), map.of());
        };
    }

    private boolean isHcl() {
        return source.endsWith("hcl");
    }

    /** Unwraps a list with a single element, which is accepted in place of the element. */
    private static JsonNode unwrapped(JsonNode raw) {
        return raw.isArray() && raw.size() == 1 ? raw.get(0) : raw;
    }

    private JsonNode object(String path, JsonNode raw) {
        if (raw.isObject()) {
            return raw;
        }
        boolean several = raw.isArray() && (path.endsWith("service") || path.endsWith("check"));
        if (several && isHcl() && path.indexOf('.') < 0) {
            // This is Consul's message for repeated blocks.
            throw fault(
                    "",
                    "1 error(s) decoding:\n\n* '%s' expected a map, got 'slice'".formatted(path));
        }
        String hint = several ? " (use \"" + path + "s\" for a list)" : "";
        throw fault(path, "%s, expected an object%s".formatted(show(raw), hint));
    }

    private ArrayNode sections(String path, JsonNode raw, Section of) {
        ArrayNode checked = JsonNodeFactory.instance.arrayNode();
        // A single HCL block is accepted as a list with one element.
        JsonNode members =
                raw.isObject() && isHcl()
                        ? JsonNodeFactory.instance.arrayNode().add(raw)
                        : list(path, raw, "a list of objects");
        for (JsonNode member : members) {
            String at = "%s[%d]".formatted(path, checked.size());
            checked.add(section(at, object(at, member), of));
        }
        return checked;
    }

    private ObjectNode sectionMap(String path, JsonNode raw, Section of) {
        ObjectNode checked = JsonNodeFactory.instance.objectNode();
        for (Map.Entry<String, JsonNode> member : raw.properties()) {
            String at = join(path, member.getKey());
            checked.set(member.getKey(), section(at, object(at, unwrapped(member.getValue())), of));
        }
        return checked;
    }

    private JsonNode scalar(String path, JsonNode raw, Scalar shape) {
        boolean fits =
                switch (shape) {
                    case TEXT -> raw.isTextual();
                    case BOOL -> raw.isBoolean();
                    case INT -> isWhole(raw);
                    case NUMBER -> raw.isNumber();
                    case SERVICE_PORT ->
                            isWhole(raw) && raw.longValue() >= 0 && raw.longValue() <= 65535;
                    case PORT -> isWhole(raw) && raw.longValue() <= 65535;
                    case DURATION -> raw.isTextual() && isDuration(path, raw.textValue());
                    case ANY -> true;
                    case TEXTS, TEXT_MAP, TEXTS_MAP -> true;
                };
        if (!fits) {
            throw fault(path, "%s, expected %s".formatted(show(path, raw), shape.words()));
        }
        switch (shape) {
            case TEXTS -> texts(path, list(path, raw, shape.words()));
            case TEXT_MAP -> texts(path, object(path, raw));
            case TEXTS_MAP -> {
                for (Map.Entry<String, JsonNode> member : object(path, raw).properties()) {
                    String at = join(path, member.getKey());
                    texts(at, list(at, member.getValue(), Scalar.TEXTS.words()));
                }
            }
            default -> {}
        }
        return raw;
    }

    private static boolean isWhole(JsonNode raw) {
        return (raw.isIntegralNumber() || raw.canConvertToExactIntegral())
                && raw.canConvertToLong();
    }

    private boolean isDuration(String path, String text) {
        try {
            GoDuration.parse(text);
            return true;
        } catch (IllegalArgumentException e) {
            throw fault(path, String.valueOf(e.getMessage()));
        }
    }

    private JsonNode list(String path, JsonNode raw, String expected) {
        if (!raw.isArray()) {
            throw fault(path, "%s, expected %s".formatted(show(raw), expected));
        }
        return raw;
    }

    private void texts(String path, JsonNode container) {
        int index = 0;
        for (JsonNode member : container) {
            if (!member.isTextual()) {
                throw fault(path, "%s, expected a string".formatted(show(path, member)));
            }
            index++;
        }
        if (index > 10_000) {
            throw fault(path, "%d elements, expected at most 10000".formatted(index));
        }
    }

    private ConfigException fault(String path, String what) {
        String at = path.isEmpty() ? source : source + ": " + path;
        return new ConfigException("failed to parse %s: %s".formatted(at, what));
    }

    private static String show(String path, JsonNode value) {
        return value.isValueNode() && SECRET.matcher(path).find()
                ? "a value of another type"
                : show(value);
    }

    /**
     * Describes a value for an error message: a scalar as it was written, truncated if long, and a
     * container by its type.
     */
    private static String show(JsonNode value) {
        return switch (value.getNodeType()) {
            case ARRAY -> "a list";
            case OBJECT -> "an object";
            default -> {
                String text = value.toString();
                yield text.length() <= 100 ? text : text.substring(0, 100) + "…";
            }
        };
    }

    private static String join(String path, String name) {
        return path.isEmpty() ? name : path + "." + name;
    }
}
