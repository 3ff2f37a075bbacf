package registry.haproxy.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import tools.jackson.core.JacksonException;

/** Stores records in JSON files, with the same key names and formats as the configuration file. */
public final class StoredJson {
    private static final Logger log = LoggerFactory.getLogger(StoredJson.class);

    private StoredJson() {}

    /** Returns the stored value, or null if the file is missing or unreadable. */
    public static <T> @Nullable T read(Path file, Class<T> type) {
        try {
            return Files.exists(file) ? ConfigReader.MAPPER.readValue(Files.readAllBytes(file), type) : null;
        } catch (IOException | JacksonException e) {
            log.warn("ignoring unreadable file: path={} error=\"{}\"", file, DurableFiles.reason(e));
            return null;
        }
    }

    public static void write(Path file, Object value) throws IOException {
        AtomicFile.write(file, bytes(value));
    }

    /** Writes a value that can contain secrets to a file that only its owner can read. */
    public static void writePrivate(Path file, Object value) throws IOException {
        try {
            DurableFiles.replace(file, bytes(value));
        } catch (IOException e) {
            throw new IOException("failed to write %s: %s".formatted(file, DurableFiles.reason(e)), e);
        }
    }

    static byte[] bytes(Object value) {
        return ConfigReader.MAPPER.writeValueAsBytes(value);
    }
}
