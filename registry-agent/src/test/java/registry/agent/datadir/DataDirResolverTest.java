package registry.agent.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.server.storage.DataDirectory;
import tools.jackson.databind.node.JsonNodeFactory;

/** Tests which data directories an agent with {@code -dev} accepts. */
class DataDirResolverTest {
    @TempDir
    private Path directory;

    @Test
    void rejectsDirectoryOfRegistryAgent() throws IOException {
        DataDirectory.open(directory).close();

        assertRejected(directory, "belongs to a real agent");
    }

    @Test
    void rejectsDirectoryOfConsulAgent() throws IOException {
        create("node-id serf/");

        assertRejected(directory, "belongs to a real agent");
    }

    /** A loop of symbolic links stands in for a missing permission, which would not stop root. */
    @Test
    void rejectsDirectoryThatCannotBeSearched() throws IOException {
        Path parent = Files.createSymbolicLink(directory.resolve("loop"), Path.of("loop"));

        assertRejected(parent.resolve("data"), "may belong to a real agent");
    }

    @ParameterizedTest
    @ValueSource(strings = {"db/", "db/ format", "db/ format/", "serf", "node-id services/ checks/", "agent.pid"})
    void acceptsDirectoryOfProjectOrDevelopmentAgent(String entries) throws IOException {
        create(entries);

        assertAccepted(directory);
    }

    @ParameterizedTest
    @ValueSource(strings = {"missing/data", "file", "file/data"})
    void acceptsPathThatIsNoDirectory(String path) throws IOException {
        create("file");

        assertAccepted(directory.resolve(path));
        assertAccepted(directory.resolve(path));
    }

    /** Creates a directory for each name that ends with a slash, and a script for any other. */
    private void create(String entries) throws IOException {
        for (String name : entries.split(" ", -1)) {
            if (name.endsWith("/")) {
                Files.createDirectory(directory.resolve(name));
            } else {
                Files.writeString(directory.resolve(name), "#!/bin/sh\n");
            }
        }
    }

    private static void assertAccepted(Path dataDir) throws IOException {
        try (DataDirResolver opened = open(dataDir)) {
            assertThat(opened.temporary()).isTrue();
        }
    }

    private static void assertRejected(Path dataDir, String reason) {
        assertThatThrownBy(() -> open(dataDir).close())
                .isInstanceOf(IOException.class)
                .hasMessageContainingAll(dataDir.toString(), reason, "without that agent's configuration");
    }

    private static DataDirResolver open(Path dataDir) throws IOException {
        var flags = JsonNodeFactory.instance.objectNode().put("data_dir", dataDir.toString());
        var sources = new ConfigSources(/* devMode= */ true, List.of(), "", List.of(), flags);
        return DataDirResolver.open(ConfigLoader.load(sources).config());
    }
}
