package registry.it.docs;

import static registry.it.docs.Markdown.anchor;
import static registry.it.docs.Markdown.code;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import registry.it.fixture.OpenApi;
import registry.it.fixture.OpenApi.Operation;
import tools.jackson.databind.JsonNode;

/**
 * Generates the HTTP API reference from the OpenAPI document. The reference consists of an index page, one page for
 * each OpenAPI tag, and a page that lists the schemas.
 */
record HttpApiPages(OpenApi api) {
    /** Parameters that many endpoints accept. They are described once, on the index page. */
    private static final List<String> COMMON_PARAMETERS =
            List.of("dc", "index", "wait", "stale", "max_stale", "consistent", "leader", "cached", "pretty");

    /** Returns the Markdown text of each page, keyed by the page's path relative to {@code docs/reference}. */
    Map<String, String> render() {
        var pages = new LinkedHashMap<String, String>();
        Markdown index = indexIntroduction();
        for (JsonNode tag : api.root().get("tags")) {
            String file = "http-api/" + tag.get("name").asString() + ".md";
            String title = tag.required("x-displayName").asString();
            var page = new Markdown(title + " API", OpenApi.SOURCE).paragraph(description(tag));
            var rows = new ArrayList<List<String>>();
            // Operations with the same summary share one section, which lists all of their methods.
            api.operations().stream()
                    .filter(operation -> operation.tag().equals(tag.get("name").asString()))
                    .collect(Collectors.groupingBy(Operation::summary, LinkedHashMap::new, Collectors.toList()))
                    .forEach((summary, operations) -> {
                        String methods =
                                operations.stream().map(Operation::method).collect(Collectors.joining(", "));
                        String endpoint = methods + " " + operations.getFirst().path();
                        rows.add(List.of(code(endpoint), "[%s](%s#%s)".formatted(summary, file, anchor(summary))));
                        describe(page, endpoint, operations.getFirst());
                    });
            index.heading(2, title).paragraph(description(tag)).table(rows, "Endpoint", "Description");
            pages.put(file, page.toString());
        }
        pages.put("http-api.md", index.toString());
        pages.put("http-api/schemas.md", schemas());
        return pages;
    }

    private Markdown indexIntroduction() {
        JsonNode components = api.root().get("components");
        return new Markdown("HTTP API endpoints", OpenApi.SOURCE)
                .paragraph(description(api.root().get("info")))
                .paragraph(
                        ("The [HTTP API overview](api-overview.md) explains blocking queries, consistency modes and errors,"
                                        + " and [Schemas](http-api/schemas.md) describes the request and response bodies."
                                        + " To generate a client, use the [OpenAPI document](../../%s).")
                                .formatted(OpenApi.SOURCE))
                .heading(2, "Common parameters")
                .table(
                        COMMON_PARAMETERS.stream()
                                .map(name -> parameterRow(components.requiredAt("/parameters/" + name)))
                                .toList(),
                        "Parameter",
                        "In",
                        "Description")
                .heading(2, "Response headers")
                .table(
                        components
                                .get("headers")
                                .propertyStream()
                                .map(header -> List.of(code(header.getKey()), description(header.getValue())))
                                .toList(),
                        "Header",
                        "Description");
    }

    private void describe(Markdown page, String endpoint, Operation operation) {
        page.heading(2, operation.summary())
                .paragraph("```text\n" + endpoint + "\n```")
                .paragraph(description(operation.definition()));

        var rows = new ArrayList<List<String>>();
        var common = new ArrayList<String>();
        for (JsonNode parameter : operation.parameters()) {
            String name = parameter.get("name").asString();
            if (COMMON_PARAMETERS.contains(name) && parameter.equals(api.root().at("/components/parameters/" + name))) {
                common.add(code(name));
            } else {
                rows.add(parameterRow(parameter));
            }
        }
        page.table(rows, "Parameter", "In", "Description");
        if (!common.isEmpty()) {
            page.paragraph("[Common parameters](../http-api.md#common-parameters): " + String.join(", ", common) + ".");
        }

        JsonNode request = api.resolve(operation.definition().path("requestBody"));
        if (!request.isMissingNode()) {
            page.paragraph("Request body: " + bodyType(request) + ".");
            fieldTable(page, request.at("/content/application~1json/schema"));
        }
        JsonNode responses = operation.definition().get("responses");
        page.table(
                responses
                        .propertyStream()
                        .map(status -> {
                            JsonNode response = api.resolve(status.getValue());
                            return List.of(status.getKey(), description(response), bodyType(response));
                        })
                        .toList(),
                "Status",
                "Description",
                "Body");
        fieldTable(page, responses.at("/200/content/application~1json/schema"));
    }

    private static List<String> parameterRow(JsonNode parameter) {
        JsonNode defaultValue = parameter.at("/schema/default");
        String text = description(parameter);
        if (!defaultValue.isMissingNode()) {
            text += " Defaults to " + code(defaultValue.asString()) + ".";
        }
        return List.of(
                code(parameter.get("name").asString()), parameter.get("in").asString(), text);
    }

    private static String bodyType(JsonNode message) {
        return message.path("content")
                .propertyStream()
                .map(content -> switch (content.getKey()) {
                    case "application/json" -> type(content.getValue().path("schema"));
                    case "text/plain" -> "plain text";
                    default -> "binary data";
                })
                .collect(Collectors.joining(" or "));
    }

    private String schemas() {
        var page = new Markdown("Schemas", OpenApi.SOURCE)
                .paragraph("The JSON bodies of [HTTP API](../http-api.md) requests and responses.");
        api.root()
                .at("/components/schemas")
                .propertyStream()
                .sorted(Comparator.comparing(Map.Entry::getKey))
                .forEach(schema -> {
                    page.heading(2, schema.getKey()).paragraph(description(schema.getValue()));
                    if (!schema.getValue().has("properties")) {
                        page.paragraph("Type: " + type(schema.getValue()) + ".");
                    }
                    for (JsonNode included : schema.getValue().path("allOf")) {
                        page.paragraph("It has all fields of " + type(included) + ", and the following:");
                    }
                    fieldTable(page, schema.getValue());
                });
        return page.toString();
    }

    private static void fieldTable(Markdown page, JsonNode schema) {
        var rows = new ArrayList<List<String>>();
        addFields(rows, "", schema);
        page.table(rows, "Field", "Type", "Description");
    }

    /**
     * Adds a table row for each field of a schema, including the fields of nested objects. If a field refers to a named
     * schema through {@code $ref}, its row links to that schema instead of listing the nested fields.
     */
    private static void addFields(List<List<String>> rows, String path, JsonNode schema) {
        for (Map.Entry<String, JsonNode> field : schema.path("properties").properties()) {
            String name = (path.isEmpty() ? "" : path + ".") + field.getKey();
            boolean required = schema.path("required")
                    .valueStream()
                    .anyMatch(each -> each.asString().equals(field.getKey()));
            rows.add(List.of(
                    code(name),
                    type(field.getValue()) + (required ? ", required" : ""),
                    description(field.getValue())));
            addFields(rows, name, field.getValue());
        }
        if (schema.has("items")) {
            addFields(rows, path.isEmpty() ? "" : path + "[]", schema.get("items"));
        }
        if (schema.has("additionalProperties")) {
            addFields(rows, path.isEmpty() ? "*" : path + ".*", schema.get("additionalProperties"));
        }
    }

    private static String type(JsonNode schema) {
        if (schema.has("$ref")) {
            String name = schema.get("$ref").asString().replaceFirst(".*/", "");
            return "[%s](schemas.md#%s)".formatted(name, anchor(name));
        }
        JsonNode alternatives = schema.has("oneOf") ? schema.get("oneOf") : schema.path("anyOf");
        if (!alternatives.isEmpty()) {
            return alternatives.valueStream().map(HttpApiPages::type).collect(Collectors.joining(" or "));
        }
        if (schema.has("enum")) {
            return schema.get("enum")
                    .valueStream()
                    .map(value -> code(value.toString()))
                    .collect(Collectors.joining(", "));
        }
        JsonNode types = schema.path("type");
        if (types.isArray()) {
            return types.valueStream()
                    .map(type -> type(type.asString(), schema))
                    .collect(Collectors.joining(" or "));
        }
        return type(types.asString("any"), schema);
    }

    private static String type(String name, JsonNode schema) {
        if (name.equals("array") && schema.has("items")) {
            return "array of " + type(schema.get("items"));
        }
        if (name.equals("object") && schema.has("additionalProperties")) {
            return "map of " + type(schema.get("additionalProperties"));
        }
        return name;
    }

    private static String description(JsonNode node) {
        return node.path("description").asString();
    }
}
