package registry.haproxy.config;

import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** The permissions of the files from which {@code haproxy.cfg} is generated. */
final class SourceFiles {
    private SourceFiles() {}

    /**
     * Returns whether other users cannot read a source. A closed directory does not count if it also protects the
     * generated file.
     */
    static boolean isPrivate(Path source, Path generated) {
        try {
            Path file = source.toRealPath();
            Path directory = file.getParent();
            while (directory != null && !generated.startsWith(directory)) {
                if (!Files.getPosixFilePermissions(directory).contains(OTHERS_EXECUTE)) {
                    return true;
                }
                directory = directory.getParent();
            }
            return !Files.getPosixFilePermissions(file).contains(OTHERS_READ);
        } catch (NoSuchFileException e) {
            return false;
        } catch (IOException e) {
            return true;
        }
    }
}
