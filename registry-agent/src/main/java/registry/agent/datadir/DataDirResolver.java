package registry.agent.datadir;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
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
 * temporary directory that is deleted on close.
 */
public record DataDirResolver(Path path, boolean temporary) implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(DataDirResolver.class);

    /**
     * Opens the data directory. A missing {@code data_dir} is created with owner-only permissions, because the database
     * contains secrets. It is also created with {@code -dev}, for a PID file, a log or a socket inside it.
     *
     * @throws IOException if the directory for the agent's data cannot be created, or if a development agent has the
     *     {@code data_dir} of a real agent
     */
    public static DataDirResolver open(AgentConfig config) throws IOException {
        Path configured = config.node().dataDir();
        if (!config.node().devMode()) {
            createIfMissing(Objects.requireNonNull(configured));
            return new DataDirResolver(configured, false);
        }
        if (configured != null) {
            rejectRealAgent(configured);
            try {
                createIfMissing(configured);
            } catch (IOException e) {
                log.warn("{}", e.getMessage());
            }
        }
        String tmpdir = System.getenv().getOrDefault("TMPDIR", "");
        return new DataDirResolver(TemporaryDirectories.create(tmpdir, "registry-dev-"), true);
    }

    /**
     * Rejects the directory of a real agent, because it comes with that agent's address and gossip key. The real
     * cluster's client agents would then move to the development agent, and their writes would be lost.
     */
    private static void rejectRealAgent(Path dataDir) throws IOException {
        String problem;
        try {
            if (!isDirectory(dataDir.resolve("serf")) && !hasDatabase(dataDir)) {
                return;
            }
            problem = "belongs to a real agent";
        } catch (IOException e) {
            problem = "cannot be read (%s), so it may belong to a real agent".formatted(DurableFiles.reason(e));
        }
        throw new IOException("data_dir \"%s\" %s; to use -dev, start without that agent's configuration"
                .formatted(dataDir, problem));
    }

    private static boolean hasDatabase(Path dataDir) throws IOException {
        Path format = dataDir.resolve("format");
        if (!Files.exists(dataDir.resolve("db")) || !Files.isRegularFile(format)) {
            return false;
        }
        // A project can have a script of that name.
        return Files.readString(format, ISO_8859_1).strip().matches("\\d*");
    }

    /** Unlike {@link Files#isDirectory}, throws if the path's type cannot be determined. */
    private static boolean isDirectory(Path path) throws IOException {
        Path parent = path.getParent();
        try {
            // Below a plain file, the error has no exception type of its own.
            return (parent == null || isDirectory(parent))
                    && Files.readAttributes(path, BasicFileAttributes.class).isDirectory();
        } catch (NoSuchFileException e) {
            return false;
        }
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
