package registry.agent.config;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/** The flags of {@code registry agent} that set configuration keys. */
public final class AgentFlags {
    private static final Map<String, Setting> FLAGS = flags(SettingsTable.CONFIG);

    private AgentFlags() {}

    private static Map<String, Setting> flags(Section section) {
        var flags = new LinkedHashMap<String, Setting>();
        for (Setting setting : SettingsTable.settings(section)) {
            if (setting.type() instanceof Section inner) {
                flags.putAll(flags(inner));
            } else if (!setting.flag().isEmpty()) {
                List.of(setting.flag().split(" ")).forEach(flag -> flags.put(flag, setting));
            }
        }
        return flags;
    }

    /**
     * Returns one line per flag, in the form {@code -name=<value> description}. Boolean flags are shown without a
     * value.
     */
    public static String options() {
        var text = new StringBuilder();
        FLAGS.forEach((flag, setting) ->
                text.append('-').append(flag).append(valueSyntax(setting)).append(help(setting)));
        return text.toString();
    }

    private static String valueSyntax(Setting setting) {
        return switch ((Scalar) setting.type()) {
            case BOOL -> " ";
            case INT, PORT -> "=<number> ";
            case TEXTS, TEXT_MAP -> "=<value>... ";
            default -> "=<value> ";
        };
    }

    private static String help(Setting setting) {
        return switch (setting.effect()) {
            case STARTUP, RELOAD ->
                setting.defaultValue().isEmpty() || setting.type() == Scalar.BOOL
                        ? setting.description() + "\n"
                        : setting.description() + " Defaults to " + setting.defaultValue() + ".\n";
            case IGNORED, MISSING -> "Has no effect: " + setting.reason() + ".\n";
            case REJECTED -> "Rejected: " + setting.reason() + ".\n";
        };
    }

    /**
     * Converts command-line flags to a JSON tree in the format of a configuration file. Flags that do not correspond to
     * a configuration key are skipped.
     */
    public static ObjectNode settings(Map<String, List<String>> given) {
        ObjectNode tree = JsonNodeFactory.instance.objectNode();
        given.forEach((flag, values) -> {
            Setting setting = FLAGS.get(flag);
            if (setting != null) {
                set(tree, setting, values);
            }
        });
        return tree;
    }

    private static void set(ObjectNode tree, Setting setting, List<String> values) {
        var path = new ArrayList<>(List.of(setting.path().split("\\.", -1)));
        String key = path.removeLast();
        ObjectNode parent = tree;
        for (String section : path) {
            parent = parent.withObjectProperty(section);
        }
        String last = values.getLast();
        switch ((Scalar) setting.type()) {
            case BOOL -> parent.put(key, Boolean.parseBoolean(last));
            case INT, PORT -> parent.put(key, new BigInteger(last));
            case TEXTS -> values.forEach(parent.withArrayProperty(key)::add);
            case TEXT_MAP -> {
                ObjectNode map = parent.withObjectProperty(key);
                for (String value : values) {
                    String[] pair = value.split(":", 2);
                    map.put(pair[0], pair.length == 2 ? pair[1] : "");
                }
            }
            default -> parent.put(key, last);
        }
    }
}
