package registry.cli;

import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.util.function.Consumer;

/**
 * Splits a streamed JSON array of objects into its elements, so that the array need not fit in
 * memory.
 */
final class JsonArraySplitter extends OutputStream {
    private final Consumer<byte[]> each;
    private final ByteArrayOutputStream element = new ByteArrayOutputStream();
    private int depth;
    private boolean inString;
    private boolean escaped;

    /** Creates a splitter that passes the JSON of each element to {@code consumer}. */
    JsonArraySplitter(Consumer<byte[]> each) {
        this.each = each;
    }

    @Override
    public void write(int b) {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int from, int length) {
        int begin = from;
        for (int at = from; at < from + length; at++) {
            byte b = bytes[at];
            if (inString) {
                inString = b != '"' || escaped;
                escaped = b == '\\' && !escaped;
            } else if (b == '"') {
                inString = true;
            } else if (b == '{' || b == '[') {
                begin = depth++ == 1 ? at : begin;
            } else if ((b == '}' || b == ']') && --depth == 1) {
                element.write(bytes, begin, at + 1 - begin);
                each.accept(element.toByteArray());
                element.reset();
            }
        }
        if (depth > 1) {
            element.write(bytes, begin, from + length - begin);
        }
    }
}
