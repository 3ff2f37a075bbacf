package registry.agent.datadir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.os.DurableFiles;
import registry.common.os.PrivateFiles;

/**
 * The data directory: the configured one, or with {@code -dev} a temporary one that goes with the
 * process.
 */
public record DataDirResolver(Path path, boolean temporary) implements AutoCloseable {
    /**
     * Makes a directory that is not there for its owner alone: the database holds secrets.
     *
     * @throws IOException naming the directory, when it can't be made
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
            throw new IOException(
                    "data_dir \"" + configured + "\" can't be made: " + DurableFiles.explain(e), e);
        }
        return new DataDirResolver(configured, false);
    }

    /** A file that outlives the process; null in a temporary directory. */
    public @Nullable Path kept(String file) {
        return temporary ? null : path.resolve(file);
    }

    @Override
    public void close() throws IOException {
        if (temporary) {
            DurableFiles.deleteTree(path);
        }
    }
}
