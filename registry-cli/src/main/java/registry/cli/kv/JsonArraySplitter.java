package registry.cli.kv;

import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.util.function.Consumer;

/** Splits a streamed JSON array of objects into its elements, so that the array need not fit in memory. */
final class JsonArraySplitter extends OutputStream {
    private final Consumer<byte[]> consumer;
    private final ByteArrayOutputStream element = new ByteArrayOutputStream();
    private int depth;
    private boolean inString;
    private boolean escaped;

    /** Creates a splitter that passes the JSON of each element to {@code consumer}. */
    JsonArraySplitter(Consumer<byte[]> consumer) {
        this.consumer = consumer;
    }

    @Override
    public void write(int b) {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int from, int length) {
        int start = from;
        for (int i = from; i < from + length; i++) {
            byte b = bytes[i];
            if (inString) {
                inString = b != '"' || escaped;
                escaped = b == '\\' && !escaped;
            } else if (b == '"') {
                inString = true;
            } else if (b == '{' || b == '[') {
                start = depth++ == 1 ? i : start;
            } else if ((b == '}' || b == ']') && --depth == 1) {
                element.write(bytes, start, i + 1 - start);
                consumer.accept(element.toByteArray());
                element.reset();
            }
        }
        if (depth > 1) {
            element.write(bytes, start, from + length - start);
        }
    }
}
