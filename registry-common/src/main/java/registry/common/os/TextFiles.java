package registry.common.os;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;

/** Reads small text files and class path resources. */
public final class TextFiles {
    private TextFiles() {}

    /** Returns the content of a file that a user has written, as {@link #decode} does. */
    public static String read(Path file) throws IOException {
        return decode(Files.readAllBytes(file), file.toString());
    }

    /**
     * Decodes UTF-8, and removes a byte order mark.
     *
     * @param name the name of the file, for the exception
     * @throws FileSystemException if the bytes are not UTF-8
     */
    public static String decode(byte[] bytes, String name) throws FileSystemException {
        ByteBuffer in = ByteBuffer.wrap(bytes);
        try {
            String text = StandardCharsets.UTF_8.newDecoder().decode(in).toString();
            return text.substring(text.startsWith("\ufeff") ? 1 : 0);
        } catch (CharacterCodingException e) {
            long line = 1
                    + IntStream.range(0, in.position())
                            .filter(i -> bytes[i] == '\n')
                            .count();
            throw new FileSystemException(name, null, "line " + line + " is not valid UTF-8; save the file as UTF-8");
        }
    }

    /** Returns the lines of a system file, or an empty list if the file cannot be read. Invalid UTF-8 is replaced. */
    public static List<String> lines(Path file) {
        try {
            return new String(Files.readAllBytes(file), StandardCharsets.UTF_8)
                    .lines()
                    .toList();
        } catch (IOException e) {
            return List.of();
        }
    }

    /** Returns the content of a UTF-8 resource in the package of {@code owner}. */
    public static String resource(Class<?> owner, String name) {
        try (InputStream in = Objects.requireNonNull(owner.getResourceAsStream(name))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
