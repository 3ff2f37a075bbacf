package registry.agent.config;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import registry.api.duration.GoDuration;
import registry.api.json.ConsulNamingStrategy;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/** Typed access to a validated configuration tree. A missing key has its default value from {@code settings.txt}. */
record Settings(ObjectNode tree, Section section) {
    /**
     * Merges {@code upper} into {@code lower}. Scalars are replaced, lists are appended, and objects are merged
     * recursively.
     */
    static void merge(ObjectNode lower, ObjectNode upper) {
        for (Map.Entry<String, JsonNode> field : upper.properties()) {
            JsonNode existing = lower.get(field.getKey());
            if (existing instanceof ObjectNode object && field.getValue() instanceof ObjectNode override) {
                merge(object, override);
            } else if (existing instanceof ArrayNode list && field.getValue() instanceof ArrayNode more) {
                list.addAll(more);
            } else {
                lower.set(field.getKey(), field.getValue().deepCopy());
            }
        }
    }

    /**
     * Returns whether a key is set. The key may be given in the snake_case of configuration files or in the CamelCase
     * of Consul's API.
     */
    boolean has(String key) {
        return tree.has(setting(key).name());
    }

    private Setting setting(String key) {
        Setting setting = section.keys().get(SettingsTable.normalizeKey(key));
        if (setting == null) {
            throw new IllegalArgumentException("setting is not declared in settings.txt: " + key);
        }
        return setting;
    }

    private JsonNode value(Setting setting) {
        return tree.path(setting.name());
    }

    /** Returns the section under {@code key}, or an empty section if the key is not set. */
    Settings section(String key) {
        var type = (Section) setting(key).type();
        return value(setting(key)) instanceof ObjectNode object
                ? new Settings(object, type)
                : new Settings(JsonNodeFactory.instance.objectNode(), type);
    }

    String getString(String key) {
        Setting setting = setting(key);
        return value(setting).asString(setting.defaultValue());
    }

    String getString(String key, String defaultValue) {
        String text = getString(key);
        return text.isEmpty() ? defaultValue : text;
    }

    @Nullable
    Path path(String key) {
        String text = getString(key);
        return text.isEmpty() ? null : path(setting(key).path(), text);
    }

    static Path path(String name, String text) {
        // Errors quote paths, so reject a private key that was given in place of its file.
        ConfigException.throwIf(text.contains("-----BEGIN"), "%s: found PEM data, expected a path", name);
        try {
            return Path.of(text);
        } catch (InvalidPathException e) {
            throw new ConfigException("%s: invalid path: %s".formatted(name, e.getReason()));
        }
    }

    boolean getBoolean(String key) {
        return getBoolean(key, Boolean.parseBoolean(setting(key).defaultValue()));
    }

    boolean getBoolean(String key, boolean defaultValue) {
        return value(setting(key)).asBoolean(defaultValue);
    }

    int getInt(String key) {
        return Math.clamp(getLong(key), Integer.MIN_VALUE, Integer.MAX_VALUE);
    }

    long getLong(String key) {
        Setting setting = setting(key);
        JsonNode value = value(setting);
        return setting.inRange(value.isMissingNode() ? Long.parseLong(setting.defaultValue()) : value.longValue());
    }

    /** Returns a port, or -1 if it is disabled. */
    int getPort(String key) {
        Setting setting = setting(key);
        int port = value(setting).asInt(Integer.parseInt(setting.defaultValue()));
        return port > 0 ? port : -1;
    }

    Duration getDuration(String key) {
        Setting setting = setting(key);
        return setting.inRange(GoDuration.parse(getString(key)));
    }

    List<String> getStrings(String key) {
        return getStrings(value(setting(key)));
    }

    SortedMap<String, String> getStringMap(String key) {
        var map = new TreeMap<String, String>();
        for (Map.Entry<String, JsonNode> field : value(setting(key)).properties()) {
            map.put(field.getKey(), field.getValue().stringValue());
        }
        return map;
    }

    /** Converts the section to a record whose components are named after the keys. */
    <T> T as(Class<T> type) {
        return Json.mapper().convertValue(json(), type);
    }

    /**
     * Converts this section to a JSON object that uses the API's field names. Defaults are applied, ranges are checked,
     * and ignored keys are omitted.
     */
    private ObjectNode json() {
        ObjectNode json = JsonNodeFactory.instance.objectNode();
        for (Setting setting : SettingsTable.settings(section)) {
            String key = setting.name();
            boolean isSet = has(key);
            if (setting.isIgnored() || (!isSet && setting.defaultValue().isEmpty())) {
                continue;
            }
            String name = ConsulNamingStrategy.of(key);
            switch (setting.type()) {
                case Section _ -> json.set(name, section(key).json());
                case Sections list -> {
                    ArrayNode all = json.putArray(name);
                    value(setting).forEach(each -> all.add(json(each, list.of())));
                }
                case SectionMap map -> {
                    ObjectNode all = json.putObject(name);
                    value(setting)
                            .properties()
                            .forEach(each -> all.set(each.getKey(), json(each.getValue(), map.of())));
                }
                case Scalar.BOOL -> json.put(name, getBoolean(key));
                case Scalar.INT -> json.put(name, getInt(key));
                case Scalar.DURATION -> json.put(name, GoDuration.format(getDuration(key)));
                default -> json.set(name, isSet ? value(setting) : null);
            }
        }
        return json;
    }

    private static ObjectNode json(JsonNode tree, Section section) {
        return new Settings((ObjectNode) tree, section).json();
    }

    /**
     * Returns the definitions from a pair of keys such as {@code service} and {@code services}. The definition under
     * {@code singular}, if any, comes last, as in Consul. Each key of the returned map is the path of a definition in
     * the configuration, such as {@code services[0]}.
     */
    Map<String, Settings> oneOrMore(String singular, String plural) {
        var all = new LinkedHashMap<String, Settings>();
        var of = (Section) setting(singular).type();
        int index = 0;
        for (JsonNode field : tree.path(plural)) {
            all.put("%s[%d]".formatted(plural, index++), new Settings((ObjectNode) field, of));
        }
        if (tree.get(singular) instanceof ObjectNode one) {
            all.put(singular, new Settings(one, of));
        }
        return all;
    }

    private static List<String> getStrings(JsonNode list) {
        var texts = new ArrayList<String>();
        list.forEach(field -> texts.add(field.stringValue()));
        return List.copyOf(texts);
    }
}
