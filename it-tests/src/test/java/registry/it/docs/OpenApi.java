package registry.it.docs;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/** The OpenAPI document of the HTTP API, as text and as a tree. */
public record OpenApi(String text, JsonNode root) {
    static final String SOURCE = "api-spec/src/main/resources/openapi/registry.yaml";

    /**
     * An API operation, which is identified by an HTTP method and a path.
     *
     * @param parameters the parameters of the path and of the operation, with references resolved
     */
    public record Operation(String method, String path, JsonNode definition, List<JsonNode> parameters) {
        String id() {
            return definition.required("operationId").asText();
        }

        String tag() {
            return definition.requiredAt("/tags/0").asText();
        }

        String summary() {
            return definition.required("summary").asText();
        }
    }

    public static OpenApi read(Path repository) throws IOException {
        String text = Files.readString(repository.resolve(SOURCE));
        return new OpenApi(text, new YAMLMapper().readTree(text));
    }

    /** Returns all operations in document order. */
    public List<Operation> operations() {
        var operations = new ArrayList<Operation>();
        for (Map.Entry<String, JsonNode> path : root.get("paths").properties()) {
            for (Map.Entry<String, JsonNode> method : path.getValue().properties()) {
                if (!method.getKey().equals("parameters")) {
                    List<JsonNode> parameters = Stream.of(path.getValue(), method.getValue())
                            .flatMap(owner -> owner.path("parameters").valueStream())
                            .map(this::resolve)
                            .toList();
                    String name = method.getKey().toUpperCase(Locale.ROOT);
                    operations.add(new Operation(name, path.getKey(), method.getValue(), parameters));
                }
            }
        }
        return operations;
    }

    /**
     * Returns the target of a {@code $ref}, or the node itself if it is not a reference.
     *
     * @throws IllegalArgumentException if the target does not exist
     */
    JsonNode resolve(JsonNode node) {
        return node.has("$ref") ? root.requiredAt(node.get("$ref").asText().substring(1)) : node;
    }
}
