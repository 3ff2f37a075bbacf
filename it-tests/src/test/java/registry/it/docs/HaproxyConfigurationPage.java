package registry.it.docs;

import static registry.it.docs.Markdown.code;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/** Generates the reference page for the configuration keys of {@code registry-haproxy} from its JSON Schema. */
final class HaproxyConfigurationPage {
    private static final String SOURCE = "registry-haproxy/src/main/resources/registry-haproxy.schema.json";

    private static final String INTRODUCTION = """
            This page lists every key of `/etc/registry-haproxy.yaml`. For a first configuration, see [Set up HAProxy](../guides/haproxy-setup.md).

            The file is YAML, or JSON if its name ends in `.json`. Relative paths are resolved against the directory of the file.
            A duration is a string such as `500ms` or `1m30s`, up to `576h`. In the keys below, `*` stands for a name that you choose, and `[]` stands for an element of a list.

            Validate the file with `registry-haproxy check`, and apply it with `systemctl reload registry-haproxy`.
            `registry-haproxy check -schema` prints a JSON Schema that editors can use for completion.
            """;

    private final JsonNode root;
    private final Markdown page = new Markdown("registry-haproxy configuration", SOURCE);

    HaproxyConfigurationPage(Path repository) throws IOException {
        root = new ObjectMapper().readTree(repository.resolve(SOURCE).toFile());
    }

    String render() {
        page.paragraph(INTRODUCTION);
        root.get("properties").properties().forEach(key -> describe(key.getKey(), key.getValue(), false));
        return page.toString();
    }

    private void describe(String path, JsonNode declaration, boolean required) {
        JsonNode schema = resolve(declaration);
        var properties = new ArrayList<>(List.of("**Type:** " + type(declaration)));
        JsonNode defaultValue = schema.path("default");
        if (defaultValue.isValueNode() || !defaultValue.isEmpty()) {
            properties.add("**Default:** "
                    + code(defaultValue.isString() ? defaultValue.asString() : defaultValue.toString()));
        }
        if (required) {
            properties.add("*Required*");
        }
        page.heading(path.contains(".") ? 3 : 2, code(path))
                .paragraph(String.join(" · ", properties))
                .paragraph(schema.required("description").asString());
        describeChildren(path, schema);
    }

    private void describeChildren(String path, JsonNode schema) {
        for (Map.Entry<String, JsonNode> key : schema.path("properties").properties()) {
            // Skip a key whose schema is the boolean false. Such a schema forbids a key that would
            // otherwise be inherited through $ref.
            if (key.getValue().isObject()) {
                boolean required = schema.path("required")
                        .valueStream()
                        .anyMatch(name -> name.asString().equals(key.getKey()));
                describe(path + "." + key.getKey(), key.getValue(), required);
            }
        }
        if (schema.has("items")) {
            describeChildren(path + "[]", resolve(schema.get("items")));
        }
        if (schema.path("additionalProperties").isObject()) {
            describeChildren(path + ".*", resolve(schema.get("additionalProperties")));
        }
        // A key may accept either one object or a list of such objects. Skip the list alternative,
        // because it would describe the same keys again.
        schema.path("oneOf")
                .valueStream()
                .filter(form -> !form.has("items"))
                .forEach(form -> describeChildren(path, resolve(form)));
    }

    private String type(JsonNode declaration) {
        JsonNode schema = resolve(declaration);
        if (schema.has("oneOf")) {
            return schema.get("oneOf").valueStream().map(this::type).collect(Collectors.joining(" or "));
        }
        if (schema.has("enum")) {
            return schema.get("enum")
                    .valueStream()
                    .map(value -> code(value.asString()))
                    .collect(Collectors.joining(" or "));
        }
        if (schema.has("minDuration")) {
            String minimum = schema.get("minDuration").asString();
            return minimum.equals("0s") ? "duration" : "duration, at least " + minimum;
        }
        if (schema.has("minimum")) {
            return "integer, %s to %s".formatted(schema.get("minimum"), schema.get("maximum"));
        }
        String type = schema.path("format").asString(schema.required("type").asString());
        return switch (type) {
            case "array" -> "list of " + type(schema.get("items")) + "s";
            case "object" -> "mapping";
            default -> type;
        };
    }

    /**
     * Returns the schema merged with the definition that its {@code $ref} points to, or the schema itself if it has no
     * {@code $ref}. The schema's own keywords take precedence.
     */
    private JsonNode resolve(JsonNode schema) {
        if (!schema.has("$ref")) {
            return schema;
        }
        ObjectNode merged = (ObjectNode)
                root.requiredAt(schema.get("$ref").asString().substring(1)).deepCopy();
        merged.setAll((ObjectNode) schema);
        return merged;
    }
}
