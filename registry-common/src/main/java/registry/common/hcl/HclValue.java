package registry.common.hcl;

import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/** A value in an HCL document. Unlike a JSON tree, it keeps repeated names and their order. */
public sealed interface HclValue {
    JsonNode toJson();

    /** A string, number or boolean, or JSON's {@code null}. */
    record Literal(JsonNode value) implements HclValue {
        @Override
        public JsonNode toJson() {
            return value;
        }
    }

    /** A list in square brackets. */
    record Sequence(List<HclValue> elements) implements HclValue {
        @Override
        public ArrayNode toJson() {
            ArrayNode array = JsonNodeFactory.instance.arrayNode();
            elements.forEach(element -> array.add(element.toJson()));
            return array;
        }
    }

    /**
     * A document or the content of a pair of braces. Each label adds a level, so {@code key "a" { … }} is the same as
     * {@code key { "a" { … } }}.
     */
    record Block(List<Item> items) implements HclValue {
        /**
         * Returns the block as a JSON object. As in Consul's configuration, blocks and lists with the same name are
         * concatenated to one array. For other repeated names, the last value wins.
         */
        @Override
        public ObjectNode toJson() {
            ObjectNode object = JsonNodeFactory.instance.objectNode();
            for (Item item : items) {
                JsonNode before = object.path(item.name());
                JsonNode value = item.value().toJson();
                boolean concatenates = before.isContainer() && value.isContainer();
                object.set(item.name(), concatenates ? asArray(before).addAll(asArray(value)) : value);
            }
            return object;
        }

        private static ArrayNode asArray(JsonNode value) {
            return value instanceof ArrayNode array
                    ? array
                    : JsonNodeFactory.instance.arrayNode().add(value);
        }
    }

    /** An attribute or a nested block. */
    record Item(String name, HclValue value) {}
}
