package registry.test;

import java.io.IOException;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.ObjectWriteContext;
import tools.jackson.core.json.JsonFactory;

/**
 * A parsed JSON value: an object's fields, an array's elements, or the text of a scalar. The published jar contains a
 * relocated copy of the parser, so that it does not conflict with the application's version of Jackson.
 */
record Json(Map<String, Json> fields, List<Json> elements, String text) {
    private static final JsonFactory FACTORY = new JsonFactory();
    private static final Json MISSING = new Json(Map.of(), List.of(), "");

    /** Returns a field, or an empty value if there is no such field. */
    Json get(String name) {
        return fields.getOrDefault(name, MISSING);
    }

    static Json parse(String json) {
        try (JsonParser parser = FACTORY.createParser(ObjectReadContext.empty(), json)) {
            return parser.nextToken() == null ? MISSING : read(parser);
        } catch (JacksonException e) {
            throw new UncheckedIOException(new IOException("invalid JSON: " + json, e));
        }
    }

    private static Json read(JsonParser parser) {
        if (parser.currentToken().isScalarValue()) {
            return new Json(Map.of(), List.of(), parser.getValueAsString(""));
        }
        if (parser.currentToken() == JsonToken.START_ARRAY) {
            var elements = new ArrayList<Json>();
            while (parser.nextToken() != JsonToken.END_ARRAY) {
                elements.add(read(parser));
            }
            return new Json(Map.of(), elements, "");
        }
        var fields = new LinkedHashMap<String, Json>();
        for (String name = parser.nextName(); name != null; name = parser.nextName()) {
            parser.nextToken();
            fields.put(name, read(parser));
        }
        return new Json(fields, List.of(), "");
    }

    /** Encodes an object whose values are integers, strings, or nested maps and collections. */
    static String write(Map<String, ?> object) {
        var text = new StringWriter();
        try (JsonGenerator out = FACTORY.createGenerator(ObjectWriteContext.empty(), text)) {
            write(object, out);
        }
        return text.toString();
    }

    private static void write(Object value, JsonGenerator out) {
        if (value instanceof Map<?, ?> object) {
            out.writeStartObject();
            for (Map.Entry<?, ?> field : object.entrySet()) {
                out.writeName(field.getKey().toString());
                write(field.getValue(), out);
            }
            out.writeEndObject();
        } else if (value instanceof Collection<?> elements) {
            out.writeStartArray();
            for (Object element : elements) {
                write(element, out);
            }
            out.writeEndArray();
        } else if (value instanceof Number number) {
            out.writeNumber(number.longValue());
        } else {
            out.writeString((String) value);
        }
    }
}
