package registry.agent.config;

import java.nio.charset.StandardCharsets;
import registry.agent.config.Setting.Range;
import registry.agent.config.ValueType.Scalar;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import registry.api.json.Json;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Generates the JSON Schema of the configuration for editors. The build runs this class when it assembles the
 * distribution.
 */
final class SettingsSchema {
    private static final String TEXT = "{\"type\":\"string\"}";
    private static final String LIST = "{\"type\":\"array\",\"items\":%s}";
    private static final String MAP = "{\"type\":\"object\",\"additionalProperties\":%s}";

    /** The schemas of services and checks, which are referenced from several places. */
    private final ObjectNode definitions = JsonNodeFactory.instance.objectNode();

    public static void main(String[] unused) {
        System.out.writeBytes(Json.writePretty(new SettingsSchema().schema()));
    }

    ObjectNode schema() {
        ObjectNode schema = JsonNodeFactory.instance.objectNode();
        schema.put("$schema", "https://json-schema.org/draft/2020-12/schema");
        schema.put("title", "Configuration of registry agent");
        schema.setAll(object(SettingsTable.CONFIG));
        schema.set("$defs", definitions);
        return schema;
    }

    private ObjectNode object(Section section) {
        ObjectNode schema = JsonNodeFactory.instance.objectNode().put("type", "object");
        ObjectNode properties = schema.putObject("properties");
        for (Setting setting : SettingsTable.settings(section)) {
            ObjectNode property = json(typeSchema(setting));
            if (!setting.description().isEmpty()) {
                property.put("description", description(setting));
            }
            properties.set(setting.name(), property);
        }
        return schema.put("additionalProperties", false);
    }

    private static ObjectNode json(String text) {
        return (ObjectNode) Json.tree(text.getBytes(StandardCharsets.UTF_8));
    }

    private static String description(Setting setting) {
        return switch (setting.effect()) {
            case STARTUP, RELOAD -> setting.description();
            case IGNORED, MISSING -> "No effect: " + setting.reason() + ".";
            case REJECTED -> "Rejected: " + setting.reason() + ".";
        };
    }

    private String typeSchema(Setting setting) {
        return switch (setting.type()) {
            case Section section -> reference(section);
            case Sections sections -> LIST.formatted(reference(sections.of()));
            case SectionMap map -> MAP.formatted(reference(map.of()));
            case Scalar.TEXT -> TEXT;
            case Scalar.DURATION -> "{\"type\":\"string\",\"pattern\":\"^-?([0-9.]+(ns|us|µs|ms|s|m|h))+$|^0$\"}";
            case Scalar.BOOL -> "{\"type\":\"boolean\"}";
            case Scalar.NUMBER -> "{\"type\":\"number\"}";
            case Scalar.SERVICE_PORT -> integerSchema(new Range("0", "65535"));
            case Scalar.PORT -> integerSchema(new Range("-1", "65535"));
            case Scalar.INT -> integerSchema(setting.range());
            case Scalar.TEXTS -> LIST.formatted(TEXT);
            case Scalar.TEXT_MAP -> MAP.formatted(TEXT);
            case Scalar.TEXTS_MAP -> MAP.formatted(LIST.formatted(TEXT));
            case Scalar.ANY -> "{}";
        };
    }

    private static String integerSchema(Range range) {
        return "{\"type\":\"integer\""
                + (range.min().isEmpty() ? "" : ",\"minimum\":" + range.min())
                + (range.max().isEmpty() ? "" : ",\"maximum\":" + range.max())
                + "}";
    }

    private String reference(Section section) {
        String path = SettingsTable.settings(section).iterator().next().path();
        String name = path.substring(0, path.lastIndexOf('.'));
        if (!name.equals("service") && !name.equals("check")) {
            return object(section).toString();
        }
        if (!definitions.has(name)) {
            definitions.putObject(name);
            definitions.set(name, object(section));
        }
        return "{\"$ref\":\"#/$defs/" + name + "\"}";
    }
}
