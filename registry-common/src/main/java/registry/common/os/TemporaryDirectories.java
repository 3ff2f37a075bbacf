package registry.common.os;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;

/** Creates temporary directories under {@code TMPDIR}, a variable that Java itself ignores. */
public final class TemporaryDirectories {
    private TemporaryDirectories() {}

    /**
     * Creates a directory that only its owner can access, and returns its absolute path.
     *
     * @param tmpdir the value of {@code TMPDIR}. If it is empty or unusable, the directory is created in Java's
     *     temporary directory, which is {@code /tmp} by default.
     */
    public static Path create(String tmpdir, String prefix) throws IOException {
        if (!tmpdir.isEmpty()) {
            try {
                return Files.createTempDirectory(Path.of(tmpdir).toAbsolutePath(), prefix);
            } catch (IOException | InvalidPathException unusable) {
                // Fall back to the default directory.
            }
        }
        try {
            return Files.createTempDirectory(prefix).toAbsolutePath();
        } catch (IOException e) {
            throw new IOException(
                    "failed to create a temporary directory in \"%s\": %s; set TMPDIR to a writable directory"
                            .formatted(System.getProperty("java.io.tmpdir"), DurableFiles.explain(e)),
                    e);
        }
    }
}
