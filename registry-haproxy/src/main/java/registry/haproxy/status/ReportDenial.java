package registry.haproxy.status;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.StoredJson;

/** The ACL error that keeps the {@link ReportPublisher} from writing, which is saved for the {@code status} command. */
public final class ReportDenial {
    private static final Logger log = LoggerFactory.getLogger(ReportDenial.class);

    private static final String FILE = "report-denial.json";

    private ReportDenial() {}

    /** Returns the last denial in a data directory, or null if no write was denied since the last successful one. */
    public static @Nullable String read(Path dataDir) {
        return StoredJson.read(dataDir.resolve(FILE), String.class);
    }

    /** Saves a denial, or deletes it if {@code error} is null. */
    static void save(Path dataDir, @Nullable String error) {
        try {
            if (error == null) {
                Files.deleteIfExists(dataDir.resolve(FILE));
            } else {
                StoredJson.write(dataDir.resolve(FILE), error);
            }
        } catch (IOException e) {
            // The status monitor reports a data directory that cannot be written.
            log.debug("failed to save denial of status report: error=\"{}\"", e.toString());
        }
    }
}
