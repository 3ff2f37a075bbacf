package registry.common.tls;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * A PEM file, or a directory of PEM files.
 *
 * @param option the configuration key or flag that names the file, for error messages
 */
public record TlsFile(String option, Path path) {
    public static @Nullable TlsFile of(String option, @Nullable Path path) {
        return path == null ? null : new TlsFile(option, path);
    }

    @Override
    public String toString() {
        return option + ": " + path;
    }
}
