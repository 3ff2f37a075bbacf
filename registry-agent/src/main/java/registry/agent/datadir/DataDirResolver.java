package registry.agent.datadir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;
import registry.common.os.TemporaryDirectories;

/**
 * The agent's data directory. This is normally the configured {@code data_dir}. With {@code -dev}, it is always a
 * temporary directory that is deleted on close, because {@code data_dir} may belong to a real agent.
 */
public record DataDirResolver(Path path, boolean temporary) implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(DataDirResolver.class);

    /**
     * Opens the data directory. A missing {@code data_dir} is created with owner-only permissions, because the database
     * contains secrets. It is also created with {@code -dev}, for a PID file, a log or a socket inside it.
     *
     * @throws IOException if the directory for the agent's data cannot be created
     */
    public static DataDirResolver open(AgentConfig config) throws IOException {
        Path configured = config.node().dataDir();
        if (!config.node().devMode()) {
            createIfMissing(Objects.requireNonNull(configured));
            return new DataDirResolver(configured, false);
        }
        if (configured != null) {
            try {
                createIfMissing(configured);
            } catch (IOException e) {
                log.warn("{}", e.getMessage());
            }
        }
        String tmpdir = System.getenv().getOrDefault("TMPDIR", "");
        return new DataDirResolver(TemporaryDirectories.create(tmpdir, "registry-dev-"), true);
    }

    private static void createIfMissing(Path dataDir) throws IOException {
        try {
            if (!Files.isDirectory(dataDir)) {
                PrivateFiles.createDirectory(dataDir);
            }
        } catch (IOException e) {
            throw new IOException("failed to create data_dir \"" + dataDir + "\": " + DurableFiles.explain(e), e);
        }
    }

    /** Returns the path of a file that must survive restarts, or null if the directory is temporary. */
    public @Nullable Path persistentFile(String file) {
        return temporary ? null : path.resolve(file);
    }

    @Override
    public void close() throws IOException {
        if (temporary) {
            DurableFiles.deleteTree(path);
        }
    }
}
