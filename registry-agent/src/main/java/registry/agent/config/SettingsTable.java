package registry.agent.config;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import registry.agent.config.Setting.Effect;
import registry.agent.config.Setting.Range;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import registry.common.os.TextFiles;

/** Parses {@code settings.txt}, whose header describes the format. */
final class SettingsTable {
    private static final String RESOURCE = "settings.txt";
    private static final String WILDCARD_SUFFIX = ".*";

    /** All keys that a configuration file may contain. */
    static final Section CONFIG = new SettingsTable().section("");

    /** The columns of a line, without surrounding whitespace. */
    private record Line(
            String keys,
            String type,
            String defaultValue,
            String flag,
            String effect,
            String since,
            String description) {
        static Line parse(String text) {
            String[] columns = text.split("\\|", 7);
            Arrays.setAll(columns, i -> columns[i].strip());
            return new Line(columns[0], columns[1], columns[2], columns[3], columns[4], columns[5], columns[6]);
        }
    }

    /** The lines of {@code settings.txt}, grouped by section name. */
    private final Map<String, List<Line>> lines = new LinkedHashMap<>();

    private SettingsTable() {
        String section = "";
        for (String line :
                TextFiles.resource(SettingsTable.class, RESOURCE).lines().toList()) {
            if (line.startsWith("[")) {
                section = line.substring(1, line.indexOf(']'));
            } else if (!line.isBlank() && !line.startsWith("#")) {
                lines.computeIfAbsent(section, _ -> new ArrayList<>()).add(Line.parse(line));
            }
        }
    }

    /** Returns the settings of a section in file order, without their aliases. */
    static Collection<Setting> settings(Section section) {
        var byName = new LinkedHashMap<String, Setting>();
        section.keys().values().forEach(setting -> byName.put(setting.name(), setting));
        return byName.values();
    }

    /**
     * Converts a key to lower case and removes its underscores, so that its snake_case and CamelCase spellings find the
     * same setting.
     */
    static String normalizeKey(String key) {
        return key.toLowerCase(Locale.ROOT).replace("_", "");
    }

    private Section section(String name) {
        var keys = new LinkedHashMap<String, Setting>();
        String prefix = name.isEmpty() ? "" : name + ".";
        for (Line line : lines.getOrDefault(name, List.of())) {
            String[] spellings = line.keys().split(" ", -1);
            Setting setting = setting(prefix, spellings[0], line);
            for (String spelling : spellings) {
                keys.put(normalizeKey(spelling), setting);
            }
        }
        for (String other : lines.keySet()) {
            String key = other.startsWith(prefix) ? other.substring(prefix.length()) : "";
            int dot = key.indexOf('.');
            key = dot < 0 ? key : key.substring(0, dot);
            if (!key.isEmpty() && !keys.containsKey(normalizeKey(key))) {
                String inner = prefix + key;
                ValueType type = lines.containsKey(inner + WILDCARD_SUFFIX)
                        ? new SectionMap(section(inner + WILDCARD_SUFFIX))
                        : section(inner);
                keys.put(
                        normalizeKey(key),
                        new Setting(
                                /* path= */ inner,
                                /* name= */ key,
                                type,
                                Range.UNLIMITED,
                                /* positive= */ false,
                                /* defaultValue= */ "",
                                /* flag= */ "",
                                Effect.STARTUP,
                                /* since= */ "",
                                /* description= */ ""));
            }
        }
        return new Section(keys);
    }

    private Setting setting(String prefix, String name, Line line) {
        boolean positive = line.type().startsWith("positive ");
        String[] type = (positive ? line.type().substring("positive ".length()) : line.type()).split(" ", 2);
        Range range = type.length > 1 && type[1].contains("..") ? Range.parse(type[1]) : Range.UNLIMITED;
        ValueType valueType = switch (type[0]) {
            case "object" -> section(type[1]);
            case "list" -> new Sections(section(type[1]));
            default -> Scalar.valueOf(type[0].toUpperCase(Locale.ROOT).replace('-', '_'));
        };
        return new Setting(
                /* path= */ prefix + name,
                name,
                valueType,
                range,
                positive,
                line.defaultValue(),
                line.flag(),
                Effect.valueOf(line.effect().toUpperCase(Locale.ROOT)),
                line.since(),
                line.description());
    }
}
