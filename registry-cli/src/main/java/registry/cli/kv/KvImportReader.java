package registry.cli.kv;

import java.io.IOException;
import java.io.InputStream;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import registry.api.compat.GoBase64;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.cli.terminal.CommandException;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.exc.JacksonIOException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.NullNode;

/**
 * Reads the input of {@code kv import}, a JSON array, one entry at a time.
 *
 * <p>As in Consul, field names are case-insensitive, unknown fields are ignored, and a missing or null {@code flags} or
 * {@code value} is zero or empty. The response of {@code /v1/kv/?recurse} can therefore be imported too.
 */
final class KvImportReader {
    private static final String EXAMPLE = "{\"key\": \"a\", \"value\": \"BASE64\"}";
    private static final int MAX_QUOTED_LENGTH = 100;

    /**
     * A valid entry.
     *
     * @param key the key, including the prefix
     * @param flags an unsigned 64-bit number
     */
    record Entry(String key, long flags, byte[] value) {}

    private KvImportReader() {}

    /**
     * Passes each entry to {@code consumer}.
     *
     * @param prefix the text to add to the start of each key
     * @throws CommandException at the first invalid part of the input
     */
    static void read(InputStream in, String prefix, Consumer<Entry> consumer) throws IOException {
        try (JsonParser parser = Json.mapper().createParser(in)) {
            JsonToken first = parser.nextToken();
            if (first == JsonToken.START_ARRAY) {
                for (long number = 1; parser.nextToken() != JsonToken.END_ARRAY; number++) {
                    String location = "entry %d on line %d"
                            .formatted(number, parser.currentTokenLocation().getLineNr());
                    consumer.accept(entry(Json.mapper().readTree(parser), prefix, location));
                }
            } else if (first != JsonToken.VALUE_NULL) {
                throw invalid("the input is %s, expected [%s, ...]"
                        .formatted(first == null ? "empty" : "not an array", EXAMPLE));
            }
            if (parser.nextToken() != null) {
                throw invalid("line %d: more JSON follows, expected a single array"
                        .formatted(parser.currentTokenLocation().getLineNr()));
            }
        } catch (JacksonIOException e) {
            throw e.getCause();
        } catch (JacksonException e) {
            throw invalid(Json.describe(e));
        }
    }

    private static Entry entry(JsonNode entry, String prefix, String location) {
        if (!entry.isObject()) {
            throw mismatch(location, entry, "an object such as " + EXAMPLE);
        }
        JsonNode name = field(entry, "key");
        String key = name.isString() ? prefix + name.asString("") : "";
        if (key.isEmpty()) {
            throw mismatch(location + ": key", name, "a non-empty string");
        }
        String named = "%s (key %s)".formatted(location, quote(name));
        return new Entry(key, flags(field(entry, "flags"), named), value(field(entry, "value"), named));
    }

    private static long flags(JsonNode flags, String location) {
        boolean isUnsigned = flags.isIntegralNumber()
                && flags.bigIntegerValue().signum() >= 0
                && flags.bigIntegerValue().bitLength() <= Long.SIZE;
        if (!isUnsigned && !flags.isNull()) {
            throw mismatch(location + ": flags", flags, "an unsigned 64-bit integer");
        }
        return flags.asBigInteger().longValue();
    }

    /** Decodes a value. Errors do not quote it, because it may be a secret. */
    private static byte[] value(JsonNode value, String location) {
        if (!value.isString() && !value.isNull()) {
            throw invalid("%s: value is a JSON %s, expected a Base64 string"
                    .formatted(location, value.getNodeType().name().toLowerCase(Locale.ROOT)));
        }
        try {
            return GoBase64.decode(value.asString(""));
        } catch (IllegalArgumentException e) {
            throw new CommandException("Error base 64 decoding value of %s: %s".formatted(location, e.getMessage()));
        }
    }

    /** Returns the last value of a field that is not null, as Go does, or else JSON null. */
    private static JsonNode field(JsonNode entry, String name) {
        return entry.propertyStream()
                .filter(field -> field.getKey().equalsIgnoreCase(name)
                        && !field.getValue().isNull())
                .map(Map.Entry::getValue)
                .reduce(NullNode.getInstance(), (_, last) -> last);
    }

    private static String quote(JsonNode value) {
        return Strings.truncate(value.toString(), MAX_QUOTED_LENGTH);
    }

    private static CommandException mismatch(String location, JsonNode value, String expected) {
        return invalid(
                "%s is %s, expected %s".formatted(location, value.isNull() ? "missing" : quote(value), expected));
    }

    private static CommandException invalid(String reason) {
        return new CommandException("Cannot unmarshal data: " + reason);
    }
}
