package registry.api.compat;

import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import registry.api.ApiException;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

/**
 * A JSON value in a request body, with methods that convert it to Java types by the rules of Go's JSON decoder. JSON
 * null converts to the zero value of the target type.
 *
 * @param path the path of the field for error messages, such as {@code Service.Weights}. List elements share the path
 *     of their list. The path of the body itself is empty.
 */
record GoValue(String path, JsonNode json) {
    private static final int MAX_QUOTED_LENGTH = 100;

    /** Returns the last element of the path. */
    String name() {
        return path.substring(path.lastIndexOf('.') + 1);
    }

    /**
     * Returns whether the value is a Go zero value, or an object whose fields are all unset. Go clients send such
     * values for fields that they have not set.
     */
    boolean isUnset() {
        return isUnset(json);
    }

    private static boolean isUnset(JsonNode value) {
        return Json.isZero(value) || (value.isObject() && value.valueStream().allMatch(GoValue::isUnset));
    }

    /**
     * Converts the value to the given Java type.
     *
     * @param type {@code int}, {@code long}, {@code double}, {@code Double}, {@code boolean}, {@code String},
     *     {@code byte[]}, {@code Duration}, {@code JsonNode}, a record, or a {@code List} or {@code SortedMap} of these
     * @throws ApiException with {@code BAD_REQUEST} if the value cannot be converted to {@code type}
     */
    Object as(Type type) {
        if (type instanceof ParameterizedType generic) {
            Type[] types = generic.getActualTypeArguments();
            return generic.getRawType() == List.class ? list(types[0]) : map(types[1]);
        }
        var plain = (Class<?>) type;
        if (plain.isRecord()) {
            return RequestBodyDecoder.read(this, body -> body.record(plain));
        }
        return switch (plain.getSimpleName()) {
            case "String" -> expect("a string", json.isString()).asString("");
            case "int" ->
                expect("an integer", json.isIntegralNumber() && json.canConvertToInt())
                        .asInt();
            case "long" ->
                expect("a non-negative integer", isUnsigned()).asBigInteger().longValue();
            case "double", "Double" -> expect("a number", isFinite()).asDouble();
            case "boolean" -> expect("true or false", json.isBoolean()).asBoolean();
            case "byte[]" ->
                json.isArray()
                        ? listedBytes()
                        : bytes(expect("a string", json.isString()).asString(""));
            case "Duration" -> duration();
            default -> json.isNull() ? Json.mapper().createObjectNode() : object();
        };
    }

    private boolean isUnsigned() {
        return json.isIntegralNumber()
                && json.bigIntegerValue().signum() >= 0
                && json.bigIntegerValue().bitLength() <= Long.SIZE;
    }

    private boolean isFinite() {
        return json.isNumber() && Double.isFinite(json.numberValue().doubleValue());
    }

    private byte[] bytes(String encoded) {
        try {
            return GoBase64.decode(encoded);
        } catch (IllegalArgumentException e) {
            throw RequestBodyDecoder.decodeError(path + " is not valid base64: " + e.getMessage());
        }
    }

    /** Converts a list of numbers, which Go accepts in place of a Base64 string. */
    private byte[] listedBytes() {
        var bytes = new byte[json.size()];
        for (int i = 0; i < bytes.length; i++) {
            JsonNode number = json.get(i);
            boolean isByte = number.isInt() && number.intValue() >= 0 && number.intValue() <= 255;
            bytes[i] = (byte) new GoValue(path, number)
                    .expect("an integer from 0 to 255", isByte)
                    .asInt();
        }
        return bytes;
    }

    /** Converts a Go duration string or a number of nanoseconds. */
    private Duration duration() {
        try {
            if (isFinite()) {
                return Duration.ofNanos(json.decimalValue().toBigInteger().longValueExact());
            }
            String text = expect("a duration", json.isString()).asString("");
            return text.isEmpty() ? Duration.ZERO : GoDuration.parse(text);
        } catch (ArithmeticException e) {
            throw RequestBodyDecoder.decodeError("time: " + path + " is too long");
        } catch (IllegalArgumentException e) {
            throw RequestBodyDecoder.decodeError("time: " + e.getMessage());
        }
    }

    /**
     * Converts a JSON array to a list whose elements have the given type. Null elements are skipped if that type is a
     * record.
     */
    List<?> list(Type type) {
        boolean isRecord = type instanceof Class<?> plain && plain.isRecord();
        return expect("a list", json.isArray())
                .valueStream()
                .filter(element -> !element.isNull() || !isRecord)
                .map(element -> new GoValue(path, element).as(type))
                .toList();
    }

    private SortedMap<String, Object> map(Type type) {
        var entries = new TreeMap<String, Object>();
        object().properties()
                .forEach(entry -> entries.put(entry.getKey(), new GoValue(path, entry.getValue()).as(type)));
        return Collections.unmodifiableSortedMap(entries);
    }

    JsonNode object() {
        return expect("an object", json.isObject());
    }

    /**
     * Returns the JSON of this value if {@code matches} is true or the value is JSON null.
     *
     * @param type a description of the expected type, for the error message
     * @param matches whether the value has the expected type
     * @throws ApiException with {@code BAD_REQUEST} if the value is not null and has the wrong type
     */
    JsonNode expect(String type, boolean matches) {
        if (matches || json.isNull()) {
            return json;
        }
        String text = json.toString();
        throw RequestBodyDecoder.decodeError("%s: expected %s, not %s"
                .formatted(
                        path.isEmpty() ? "body" : path,
                        type,
                        text.length() > MAX_QUOTED_LENGTH ? text.substring(0, MAX_QUOTED_LENGTH) + "…" : text));
    }
}
