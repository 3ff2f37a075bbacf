package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.runtime.HaproxyVersion;

class ConfigFileTest {
    @TempDir
    private Path directory;

    private Path file;

    @BeforeEach
    void writeSources() throws IOException {
        file = directory.resolve("haproxy.cfg");
        Files.createDirectory(directory.resolve("templates"));
        Files.writeString(directory.resolve("templates/t"), "");
        Files.writeString(
                directory.resolve("in.yaml"),
                "haproxy: {config: haproxy.cfg, template: templates/t}\nservices: {web: {bind: ':80'}}");
        chmod("in.yaml", "rw-r--r--");
        chmod("templates", "rwxr-xr-x");
        chmod("templates/t", "rw-r--r--");
    }

    private void chmod(String name, String permissions) throws IOException {
        Files.setPosixFilePermissions(directory.resolve(name), PosixFilePermissions.fromString(permissions));
    }

    private String permissions(String name) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(directory.resolve(name)));
    }

    /** Replaces the file as a new controller process does. */
    private void generate() throws IOException {
        ControllerConfig config = ConfigReader.read(directory.resolve("in.yaml"));
        var output = new ConfigFile(config.haproxy());
        output.backUp();
        output.write(Rendering.render(new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED), 1, Map.of()));
    }

    @Test
    void savesEachFileOfTheUserOnce() throws IOException {
        Files.writeString(directory.resolve("haproxy.cfg.orig"), "distribution");

        for (String text : new String[] {"first", "second", "first", "distribution"}) {
            Files.writeString(file, text);
            generate();
            generate();
        }

        assertThat(directory.resolve("haproxy.cfg.orig")).hasContent("distribution");
        assertThat(directory.resolve("haproxy.cfg.orig.1")).hasContent("first");
        assertThat(directory.resolve("haproxy.cfg.orig.2")).hasContent("second");
        assertThat(directory.resolve("haproxy.cfg.orig.3")).doesNotExist();
    }

    @ParameterizedTest
    @CsvSource({
        "in.yaml,     rw-r--r--, rw-rw-r--",
        ".,           rwx------, rw-rw-r--",
        "in.yaml,     rw-------, rw-rw----",
        "templates/t, rw-r-----, rw-rw----",
        "templates,   rwxr-x---, rw-rw----"
    })
    void letsOthersReadOnlyWhatTheyCanReadInTheSources(String source, String sourcePermissions, String expected)
            throws IOException {
        Files.writeString(file, "own");
        chmod("haproxy.cfg", "rw-rw-r--");
        generate();

        chmod(source, sourcePermissions);
        generate();

        assertThat(permissions("haproxy.cfg")).isEqualTo(expected);
        assertThat(permissions("haproxy.cfg.good")).isEqualTo(expected);
        assertThat(permissions("haproxy.cfg.orig")).isEqualTo("rw-rw-r--");
    }
}
