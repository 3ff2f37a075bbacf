package registry.server;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import registry.common.util.Sha256;

/** Adds valid inputs to the corpus from which a fuzz target starts. See {@code dev/test/fuzz.sh}. */
public final class Corpus {
    private Corpus() {}

    public static void add(byte[] input) throws IOException {
        Files.write(Path.of(System.getProperty("registry.corpus"), Sha256.hex(input, 8)), input);
    }

    public static void add(String input) throws IOException {
        add(input.getBytes(StandardCharsets.UTF_8));
    }
}
