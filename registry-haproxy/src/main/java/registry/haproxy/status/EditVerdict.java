package registry.haproxy.status;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.StoredJson;

/**
 * The outcome of the last reading of the configuration file, for which the {@code reload} command waits.
 *
 * @param pid the process ID of the controller
 * @param reading the number of earlier readings by that process
 * @param fingerprint the fingerprint of the settings that were read, or null if the file was invalid
 * @param live whether HAProxy serves requests as the file says
 * @param reason why it does not, or null if it does or there is no outcome yet
 */
public record EditVerdict(
        long pid,
        long reading,
        @Nullable String fingerprint,
        boolean live,
        @Nullable String reason) {
    private static final String FILE = "edit.json";

    /** Returns the last verdict in a data directory, or null if there is none. */
    public static @Nullable EditVerdict read(Path dataDir) {
        return StoredJson.read(dataDir.resolve(FILE), EditVerdict.class);
    }

    /** Deletes the verdict of an earlier process, which may have had the same ID. */
    public static void delete(Path dataDir) throws IOException {
        Files.deleteIfExists(dataDir.resolve(FILE));
    }

    void save(Path dataDir) throws IOException {
        StoredJson.write(dataDir.resolve(FILE), this);
    }
}
