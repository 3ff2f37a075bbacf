package registry.common.util;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** Encodes and decodes binary messages and rows that consist of several fields. */
public final class ByteArrays {
    public static final byte[] NONE = {};

    private ByteArrays() {}

    /**
     * Concatenates the given values. Numbers are big-endian with the width of their type. Strings are UTF-8 with a
     * one-byte length prefix. Byte arrays are copied without a prefix.
     */
    public static byte[] of(Object... parts) {
        byte[][] encoded = new byte[parts.length][];
        int length = 0;
        for (int i = 0; i < parts.length; i++) {
            encoded[i] = encode(parts[i]);
            length += encoded[i].length;
        }
        ByteBuffer out = ByteBuffer.allocate(length);
        for (byte[] part : encoded) {
            out.put(part);
        }
        return out.array();
    }

    private static byte[] encode(Object part) {
        if (part instanceof byte[] bytes) {
            return bytes;
        }
        if (part instanceof String text) {
            byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            if (bytes.length > 255) {
                throw new IllegalArgumentException("string is longer than 255 bytes: " + text);
            }
            return of((byte) bytes.length, bytes);
        }
        if (part instanceof Byte number) {
            return new byte[] {number};
        }
        if (part instanceof Short number) {
            return ByteBuffer.allocate(Short.BYTES).putShort(number).array();
        }
        return part instanceof Integer number
                ? ByteBuffer.allocate(Integer.BYTES).putInt(number).array()
                : ByteBuffer.allocate(Long.BYTES).putLong((Long) part).array();
    }

    /** Reads a string with a one-byte length prefix. */
    public static String readString(ByteBuffer in) {
        byte[] text = new byte[Byte.toUnsignedInt(in.get())];
        in.get(text);
        return new String(text, StandardCharsets.UTF_8);
    }

    /** Reads all remaining bytes. */
    public static byte[] readRemaining(ByteBuffer in) {
        byte[] rest = new byte[in.remaining()];
        in.get(rest);
        return rest;
    }
}
