package registry.common.tls;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * A PEM file, or a directory of PEM files.
 *
 * @param option the configuration key or flag that names the file, for error messages
 * @param isRecursive whether the files in subdirectories are included
 */
public record TlsFile(String option, Path path, boolean isRecursive) {
    public TlsFile(String option, Path path) {
        this(option, path, true);
    }

    /** Returns the system's CAs. Go and OpenSSL do not trust the subdirectories of {@code SSL_CERT_DIR}. */
    static TlsFile systemCas(Path path) {
        return new TlsFile("system CA certificates", path, false);
    }

    public static @Nullable TlsFile of(String option, @Nullable Path path) {
        return path == null ? null : new TlsFile(option, path);
    }

    @Override
    public String toString() {
        return option + ": " + path;
    }
}
