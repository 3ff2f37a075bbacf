package registry.consul;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Set;
import org.msgpack.core.ExtensionTypeHeader;
import org.msgpack.core.MessageFormat;
import org.msgpack.core.MessageUnpacker;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * A decoder that converts Consul's MessagePack to JSON trees. The trees have the same field names as the HTTP API.
 *
 * <p>Consul encodes strings and byte arrays in the same format, so the decoder has to infer the type. The value of a KV
 * entry is always decoded as a byte array. Other data is decoded as a string if it is valid UTF-8, and as a byte array
 * if it is not, except in {@link #FREE_TEXT_FIELDS}.
 */
final class MsgpackDecoder {
    private static final int MAX_DEPTH = 64;
    private static final int MAX_BYTES = 64 << 20;
    private static final JsonNodeFactory JSON = JsonNodeFactory.instance;

    /**
     * The fields of a check in which invalid UTF-8 is replaced. Consul truncates an output in the middle of a
     * character, and takes the notes of maintenance mode from a URL.
     */
    private static final Set<String> FREE_TEXT_FIELDS = Set.of("Output", "Notes");

    private MsgpackDecoder() {}

    /**
     * Reads the next value.
     *
     * @param isKvEntry whether the value is a KV entry, whose {@code Value} field must be decoded as a byte array. A
     *     nested field named {@code DirEnt} is always treated as a KV entry.
     */
    static JsonNode read(MessageUnpacker in, boolean isKvEntry) throws IOException {
        return read(in, isKvEntry, 0);
    }

    private static JsonNode read(MessageUnpacker in, boolean isKvEntry, int depth) throws IOException {
        if (depth > MAX_DEPTH) {
            throw new IOException("a MessagePack value is nested more than " + MAX_DEPTH + " levels deep");
        }
        MessageFormat format = in.getNextFormat();
        return switch (format.getValueType()) {
            case NIL -> {
                in.unpackNil();
                yield JSON.nullNode();
            }
            case BOOLEAN -> JSON.booleanNode(in.unpackBoolean());
            case INTEGER ->
                format == MessageFormat.UINT64
                        ? JSON.numberNode(in.unpackBigInteger())
                        : JSON.numberNode(in.unpackLong());
            case FLOAT -> JSON.numberNode(in.unpackDouble());
            case STRING, BINARY -> text(bytes(in));
            case ARRAY -> {
                var list = JSON.arrayNode();
                for (int remaining = in.unpackArrayHeader(); remaining > 0; remaining--) {
                    list.add(read(in, false, depth + 1));
                }
                yield list;
            }
            case MAP -> map(in, isKvEntry, depth);
            case EXTENSION -> {
                ExtensionTypeHeader header = in.unpackExtensionTypeHeader();
                yield JSON.binaryNode(in.readPayload(bounded(header.getLength())));
            }
        };
    }

    /**
     * Returns the content of a decoded byte array, which is a string if it happens to be valid UTF-8. The result is
     * empty for a null or missing value.
     */
    static byte[] bytesOf(JsonNode value) {
        if (value.isString()) {
            return value.stringValue().getBytes(StandardCharsets.UTF_8);
        }
        return value.isBinary() ? value.binaryValue() : new byte[0];
    }

    private static ObjectNode map(MessageUnpacker in, boolean isKvEntry, int depth) throws IOException {
        ObjectNode map = JSON.objectNode();
        for (int remaining = in.unpackMapHeader(); remaining > 0; remaining--) {
            // A snapshot lists the chunks of unfinished writes by their numeric IDs.
            String name = in.getNextFormat().getValueType().isIntegerType()
                    ? in.unpackBigInteger().toString()
                    : new String(bytes(in), StandardCharsets.UTF_8);
            boolean isBytes = isKvEntry && name.equals("Value") && in.getNextFormat() != MessageFormat.NIL;
            JsonNode value = isBytes ? JSON.binaryNode(bytes(in)) : read(in, name.equals("DirEnt"), depth + 1);
            if (value.isBinary() && FREE_TEXT_FIELDS.contains(name)) {
                map.put(name, new String(value.binaryValue(), StandardCharsets.UTF_8));
            } else {
                map.set(name, value);
            }
        }
        return map;
    }

    private static byte[] bytes(MessageUnpacker in) throws IOException {
        return in.readPayload(bounded(in.unpackRawStringHeader()));
    }

    private static int bounded(int length) throws IOException {
        if (length > MAX_BYTES) {
            throw new IOException("a MessagePack value is too large: " + length + " bytes");
        }
        return length;
    }

    private static JsonNode text(byte[] bytes) {
        String text = new String(bytes, StandardCharsets.UTF_8);
        boolean replaced = text.indexOf('\uFFFD') >= 0 && !Arrays.equals(text.getBytes(StandardCharsets.UTF_8), bytes);
        return replaced ? JSON.binaryNode(bytes) : JSON.stringNode(text);
    }
}
