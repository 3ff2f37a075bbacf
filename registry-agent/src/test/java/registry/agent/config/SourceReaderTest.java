package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the size limit of configuration files. */
class SourceReaderTest {
    private static final int LIMIT = 8 << 20;
    private static final String TOO_LARGE = "a configuration file is limited to 8 MiB";

    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

    @ParameterizedTest
    @ValueSource(strings = {"f.json", "f.hcl"})
    void acceptsFileUpToTheLimit(String name) {
        String text = "{\"node_name\": \"a\"}";
        sources.file(name, text + " ".repeat(LIMIT - text.length()));
        assertThat(sources.config().node().name()).isEqualTo("a");

        sources.write(name, text + " ".repeat(LIMIT - text.length() + 1));
        assertThat(sources.loadError()).startsWith("failed to read " + name + ": " + TOO_LARGE);
    }

    @Test
    void acceptsThousandsOfServicesInOneFile() {
        String service = """
                {"name": "web-%d", "port": 80, "check": {"http": "http://127.0.0.1/health", "interval": "10s"}}
                """;
        String services = IntStream.range(0, 2000).mapToObj(service::formatted).collect(Collectors.joining(","));
        sources.file("f.json", "{\"services\": [" + services + "]}");

        assertThat(sources.config().definitions().services()).hasSize(2000);
    }

    @Test
    void rejectsLinkToHugeFileUntilItIsRemoved() throws IOException {
        LoadedConfig running = sources.write("conf/a.json", "{}").path("conf").load();
        Path export = directory.resolve("export");
        try (var sparse = new RandomAccessFile(export.toFile(), "rw")) {
            sparse.setLength(3L << 30);
        }
        Path link = Files.createSymbolicLink(directory.resolve("conf/kv.json"), export);
        List<String> paths = List.of(link.getParent().toString());

        assertThatThrownBy(() -> sources.reload(running)).hasMessageContaining(TOO_LARGE);
        assertThat(ConfigLoader.validate(paths, "").errors()).anyMatch(error -> error.contains(TOO_LARGE));
        assertThatThrownBy(() -> ConfigLoader.servicesIn(paths, _ -> {})).hasMessageContaining(TOO_LARGE);

        Files.delete(link);
        assertThat(sources.reload(running).errors()).isEmpty();
    }

    @Test
    void rejectsEndlessFile() {
        assertThat(sources.format("json").path("/dev/zero").loadError()).contains(TOO_LARGE);
    }

    @Test
    void readsPipe() throws Exception {
        Path pipe = directory.resolve("f.json");
        assertThat(new ProcessBuilder("mkfifo", pipe.toString()).start().waitFor())
                .isZero();
        String text = " ".repeat(200_000) + "{\"node_name\": \"a\"}";
        Thread.ofPlatform().daemon().start(new FutureTask<>(() -> Files.writeString(pipe, text)));

        assertThat(sources.path("f.json").config().node().name()).isEqualTo("a");
    }
}
