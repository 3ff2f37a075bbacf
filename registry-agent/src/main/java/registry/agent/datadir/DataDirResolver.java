package registry.agent.datadir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;

/**
 * The agent's data directory. This is normally the configured {@code data_dir}. In {@code -dev} mode without a
 * {@code data_dir}, it is a temporary directory that is deleted on close.
 */
public record DataDirResolver(Path path, boolean temporary) implements AutoCloseable {
    /**
     * Opens the data directory. A missing directory is created with owner-only permissions, because the database
     * contains secrets. If no data directory is configured, a temporary one is created.
     *
     * @throws IOException if the directory cannot be created
     */
    public static DataDirResolver open(AgentConfig config) throws IOException {
        Path configured = config.node().dataDir();
        if (configured == null) {
            return new DataDirResolver(Files.createTempDirectory("registry-dev-"), true);
        }
        try {
            if (!Files.isDirectory(configured)) {
                PrivateFiles.createDirectory(configured);
            }
        } catch (IOException e) {
            throw new IOException("failed to create data_dir \"" + configured + "\": " + DurableFiles.explain(e), e);
        }
        return new DataDirResolver(configured, false);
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
