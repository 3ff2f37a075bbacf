package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import registry.agent.config.SourceReader.Source;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import registry.api.duration.GoDuration;
import registry.common.cli.SpellingSuggestions;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Validates one source against the known keys. Each source is validated before the merge, so that errors can name the
 * source. The resulting tree uses the canonical key names of {@code settings.txt}, omits unset values, and has only
 * values of the correct types.
 */
final class SourceValidator {
    /**
     * The shape of a misspelled key. Any other unknown key is not quoted, because a syntax error can turn a secret into
     * a key.
     */
    private static final Pattern KEY = Pattern.compile("[\\p{L}_ .$#@/-]*(\\d[\\p{L}_ .-]*){0,3}");

    private final String source;
    private final boolean isHcl;
    private final Consumer<KeyUsage> usages;
    private final List<String> unknown = new ArrayList<>();

    /**
     * An occurrence of a key in a configuration source.
     *
     * @param isActive whether the value requests behavior other than the default. It is false for the default value, an
     *     empty value, and a number that is not positive. It is also false if the key's section has {@code enabled =
     *     false}.
     */
    record KeyUsage(String source, String path, Setting setting, boolean isActive) {}

    private SourceValidator(String source, boolean isHcl, Consumer<KeyUsage> usages) {
        this.source = source;
        this.isHcl = isHcl;
        this.usages = usages;
    }

    /**
     * Returns the validated tree.
     *
     * @throws ConfigException if a value is invalid or a key is unknown. The message describes the first invalid value
     *     or, if there is none, lists all unknown keys in Consul's format.
     */
    static ObjectNode check(Source source, Consumer<KeyUsage> usages) {
        var tree = new SourceValidator(source.name(), source.isHcl(), usages);
        JsonNode raw = source.tree();
        if (!raw.isObject() && !raw.isNull()) {
            throw tree.parseError("", "%s, expected an object".formatted(typeOf(raw)));
        }
        return tree.root("", raw, SettingsTable.CONFIG);
    }

    /** Validates the entry of {@code watches} at {@code path}, as {@link #check} does for a source. */
    static ObjectNode checkWatch(String source, String path, ObjectNode raw) {
        Setting watches = Objects.requireNonNull(SettingsTable.CONFIG.keys().get("watches"));
        return new SourceValidator(source, /* isHcl= */ false, _ -> {})
                .root(path, raw, ((Sections) watches.type()).of());
    }

    private ObjectNode root(String path, JsonNode raw, Section section) {
        ObjectNode checked = section(path, raw, section);
        throwIf(!unknown.isEmpty(), "failed to parse %s: %s", source, unknownKeys());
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
        boolean isDisabled = !raw.path("enabled").asBoolean(true);
        for (Map.Entry<String, JsonNode> entry : raw.properties()) {
            Setting setting = section.keys().get(SettingsTable.normalizeKey(entry.getKey()));
            if (setting == null) {
                String hint = SpellingSuggestions.of(
                                entry.getKey(), section.keys().keySet())
                        .map(" (did you mean %s?)"::formatted)
                        .orElse("");
                String key = KEY.matcher(entry.getKey()).matches() ? entry.getKey() : "(redacted)";
                unknown.add(join(path, key) + hint);
            } else if (!isUnset(setting, entry.getValue())) {
                String location = join(path, setting.name());
                JsonNode value = value(location, entry.getValue(), setting.type());
                checked.set(setting.name(), value);
                if (setting.type() instanceof Scalar) {
                    usages.accept(new KeyUsage(source, location, setting, !isDisabled && isActive(setting, value)));
                }
            }
        }
        return checked;
    }

    /** Returns whether a value selects the default. As in Consul, an empty string does so in a watch. */
    private static boolean isUnset(Setting setting, JsonNode value) {
        boolean isString = setting.type() == Scalar.TEXT || setting.type() == Scalar.DURATION;
        return value.isNull()
                || (isString && setting.path().startsWith("watches.") && "".equals(value.stringValue(null)));
    }

    static boolean isActive(Setting setting, JsonNode value) {
        if (value.isBoolean()) {
            return value.booleanValue() != Boolean.parseBoolean(setting.defaultValue());
        }
        return isActive(value) && (value.isContainer() || !value.asString("").equals(setting.defaultValue()));
    }

    /**
     * Returns whether a value turns a feature on. Returns false for {@code false}, empty values, numbers that are not
     * positive, and objects with {@code enabled = false}. Other lists and objects are active if they contain an active
     * value or a sidecar service.
     */
    private static boolean isActive(JsonNode value) {
        if (value.isContainer()) {
            // In Consul, an empty sidecar_service registers a sidecar with default settings.
            boolean hasSidecar = value.hasNonNull("sidecar_service") || value.hasNonNull("SidecarService");
            return value.path("enabled").asBoolean(true)
                    && (hasSidecar || value.valueStream().anyMatch(SourceValidator::isActive));
        }
        return value.isString()
                ? !value.stringValue().isEmpty()
                : value.isNumber() ? value.numberValue().doubleValue() > 0 : value.asBoolean();
    }

    private JsonNode value(String path, JsonNode raw, ValueType valueType) {
        return switch (valueType) {
            case Scalar scalar -> scalar(path, scalar == Scalar.TEXTS ? raw : unwrapped(raw), scalar);
            case Section section -> section(path, object(path, unwrapped(raw)), section);
            case Sections sections -> sections(path, raw, sections.of());
            case SectionMap map -> sectionMap(path, object(path, unwrapped(raw)), map.of());
        };
    }

    /**
     * Returns the element of a single-element list, or any other value unchanged. This allows such a list to be used in
     * place of a single value.
     */
    private static JsonNode unwrapped(JsonNode raw) {
        return raw.isArray() && raw.size() == 1 ? raw.get(0) : raw;
    }

    private JsonNode object(String path, JsonNode raw) {
        if (raw.isObject()) {
            return raw;
        }
        boolean several = raw.isArray() && (path.endsWith("service") || path.endsWith("check"));
        if (several && isHcl && path.indexOf('.') < 0) {
            // This is Consul's message for repeated blocks.
            throw parseError("", "1 error(s) decoding:\n\n* '%s' expected a map, got 'slice'".formatted(path));
        }
        String hint = several ? " (use \"" + path + "s\" for a list)" : "";
        throw parseError(path, "%s, expected an object%s".formatted(typeOf(raw), hint));
    }

    private ArrayNode sections(String path, JsonNode raw, Section of) {
        ArrayNode checked = JsonNodeFactory.instance.arrayNode();
        // A single HCL block is accepted as a list with one element.
        JsonNode members = raw.isObject() && isHcl
                ? JsonNodeFactory.instance.arrayNode().add(raw)
                : list(path, raw, "a list of objects");
        for (JsonNode entry : members) {
            String location = "%s[%d]".formatted(path, checked.size());
            checked.add(section(location, object(location, entry), of));
        }
        return checked;
    }

    private ObjectNode sectionMap(String path, JsonNode raw, Section of) {
        ObjectNode checked = JsonNodeFactory.instance.objectNode();
        for (Map.Entry<String, JsonNode> entry : raw.properties()) {
            String location = join(path, entry.getKey());
            checked.set(entry.getKey(), section(location, object(location, unwrapped(entry.getValue())), of));
        }
        return checked;
    }

    private JsonNode scalar(String path, JsonNode raw, Scalar shape) {
        boolean matches = switch (shape) {
            case TEXT -> raw.isString();
            case BOOL -> raw.isBoolean();
            case INT -> isInteger(raw);
            case NUMBER -> raw.isNumber();
            case SERVICE_PORT -> isInteger(raw) && raw.canConvertToInt();
            case PORT -> isInteger(raw) && raw.canConvertToInt() && raw.intValue() <= 65535;
            case DURATION -> raw.isString() && isDuration(path, raw.stringValue());
            case ANY -> true;
            case TEXTS, TEXT_MAP, TEXTS_MAP -> true;
        };
        if (!matches) {
            boolean maybeSecret = shape == Scalar.TEXT || path.contains("token");
            String found = maybeSecret ? typeOf(raw) : describe(raw);
            throw parseError(path, "%s, expected %s".formatted(found, shape.description()));
        }
        return switch (shape) {
            case TEXTS -> texts(path, list(path, raw, shape.description()));
            case TEXT_MAP -> texts(path, map(path, raw));
            case TEXTS_MAP -> {
                ObjectNode checked = JsonNodeFactory.instance.objectNode();
                for (Map.Entry<String, JsonNode> entry : map(path, raw).properties()) {
                    JsonNode values = entry.getValue().isNull() ? checked.arrayNode() : entry.getValue();
                    checked.set(entry.getKey(), scalar(join(path, entry.getKey()), values, Scalar.TEXTS));
                }
                yield checked;
            }
            default -> raw;
        };
    }

    /** Returns a map. As in Consul, an empty list is an empty map, because some JSON encoders write both alike. */
    private JsonNode map(String path, JsonNode raw) {
        return raw.isArray() && raw.isEmpty() ? JsonNodeFactory.instance.objectNode() : object(path, raw);
    }

    private static boolean isInteger(JsonNode raw) {
        return (raw.isIntegralNumber() || raw.canConvertToExactIntegral()) && raw.canConvertToLong();
    }

    private boolean isDuration(String path, String text) {
        try {
            GoDuration.parse(text);
            return true;
        } catch (IllegalArgumentException e) {
            throw parseError(path, String.valueOf(e.getMessage()));
        }
    }

    private JsonNode list(String path, JsonNode raw, String expected) {
        if (!raw.isArray()) {
            throw parseError(path, "%s, expected %s".formatted(typeOf(raw), expected));
        }
        return raw;
    }

    /** Returns a copy of a list or map in which every element is a string. */
    private JsonNode texts(String path, JsonNode container) {
        if (container.size() > 10_000) {
            throw parseError(path, "%d elements, expected at most 10000".formatted(container.size()));
        }
        if (container.isArray()) {
            ArrayNode list = JsonNodeFactory.instance.arrayNode();
            container.forEach(value -> list.add(text(path + "[" + list.size() + "]", value)));
            return list;
        }
        ObjectNode map = JsonNodeFactory.instance.objectNode();
        container.forEachEntry((key, value) -> map.put(key, text(join(path, key), value)));
        return map;
    }

    /** Returns a string. As in Consul and in the HTTP API, null is an empty string. */
    private String text(String path, JsonNode value) {
        if (!value.isString() && !value.isNull()) {
            throw parseError(path, "%s, expected a string".formatted(typeOf(value)));
        }
        return value.asString("");
    }

    private ConfigException parseError(String path, String message) {
        String location = path.isEmpty() ? source : source + ": " + path;
        return new ConfigException("failed to parse %s: %s".formatted(location, message));
    }

    /**
     * Describes a value only by its type. Errors use this wherever a string, list or object is expected, because the
     * value may be a token, a command line or a URL with a password.
     */
    private static String typeOf(JsonNode value) {
        return switch (value.getNodeType()) {
            case ARRAY -> "a list";
            case OBJECT -> "an object";
            case STRING -> "a string";
            case NUMBER -> "a number";
            default -> value.toString();
        };
    }

    /** Returns a scalar as JSON, truncated to 100 characters, or the type of a list or object. */
    private static String describe(JsonNode value) {
        String text = value.isContainer() ? typeOf(value) : value.toString();
        return text.length() <= 100 ? text : text.substring(0, 100) + "…";
    }

    private static String join(String path, String name) {
        return path.isEmpty() ? name : path + "." + name;
    }
}
