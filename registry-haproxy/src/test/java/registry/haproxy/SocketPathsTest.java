package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;
import registry.haproxy.render.ConfigFile;

@Tag("verify")
class SocketPathsTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({"socket: s, http, 74", "socket: s, tcp, 95", "'socket: s, global: chroot /tmp', http, 95"})
    void hasSameLengthLimitAsHaproxy(String haproxy, String mode, int maxDirectoryLength) throws IOException {
        ControllerConfig longest = config(nameForLength(maxDirectoryLength), haproxy, mode);
        assertThat(ConfigFile.validationError(longest)).isNull();
        open(longest, false);

        ControllerConfig tooLong = config(nameForLength(maxDirectoryLength + 1), haproxy, mode);
        assertThat(ConfigFile.validationError(tooLong)).contains("too long");
        assertRejected(tooLong, false, "haproxy.socket", "at most 97 bytes, found 98");
    }

    @ParameterizedTest
    @ValueSource(strings = {"My Projects", "a\"b", "a'b", "C#", "a$b", "a,b"})
    void rejectsCharacterThatHaproxyInterprets(String name) throws IOException {
        assertRejected(config(name, "socket: s", "http"), false, "haproxy.socket", name);
    }

    @Test
    void checkRejectsPathThatHaproxyWouldTruncate() throws IOException {
        config("C#", "socket: s", "tcp");

        assertThat(HaproxyMain.execute("check", "-config", directory + "/C#/in.yaml"))
                .isEqualTo(2);
    }

    @Test
    void acceptsOtherPunctuation() throws IOException {
        ControllerConfig config = config("a@b+(1)~=", "socket: s", "http");

        assertThat(ConfigFile.validationError(config)).isNull();
        open(config, true);
    }

    @Test
    void validatesMasterSocketOnlyIfControllerStartsHaproxy() throws IOException {
        String socket = "socket: " + directory.resolve("s");
        String both = socket + ", master_socket: m";
        open(config("My Projects", both, "tcp"), true);
        open(config(nameForLength(95), both, "tcp"), true);
        assertRejected(config("a,b", both, "tcp"), true, "haproxy.master_socket", "a,b");

        for (String haproxy : new String[] {socket, both}) {
            ControllerConfig tooLong = config(nameForLength(96), haproxy, "tcp");
            open(tooLong, false);
            assertRejected(tooLong, true, "haproxy.master_socket", "at most 97 bytes");
        }
    }

    @Test
    void rejectsRouteMapThatRuntimeApiCannotName() {
        Path file = Path.of("/home/a;b/in.yaml");
        String text = "{data_dir: data, services: {web: {bind: ':80'}}%s}";

        ConfigReader.parse(file, text.formatted(""));
        assertThatThrownBy(() -> ConfigReader.parse(file, text.formatted(", frontends: {main: {bind: ':81'}}")))
                .hasMessageContainingAll("data_dir", "/home/a;b/data");
    }

    private String nameForLength(int pathLength) {
        return "x".repeat(pathLength - directory.toString().length() - 1);
    }

    private ControllerConfig config(String name, String haproxy, String mode) throws IOException {
        Path file = Files.createDirectories(directory.resolve(name)).resolve("in.yaml");
        Files.writeString(file, """
                data_dir: data
                haproxy: {config: haproxy.cfg, binary: "%s", %s}
                services:
                  web: {bind: "127.0.0.1:9000", mode: %s}
                """.formatted(RealHaproxy.binary(), haproxy, mode));
        return ConfigReader.read(file);
    }

    private static void open(ControllerConfig config, boolean supervise) throws IOException {
        new HaproxyController(config, supervise, Redirect.DISCARD).close();
    }

    private static void assertRejected(ControllerConfig config, boolean supervise, String setting, String detail) {
        assertThatThrownBy(() -> open(config, supervise))
                .isInstanceOf(InvalidConfigException.class)
                .hasMessageContainingAll("in.yaml: " + setting + ": ", detail);
    }
}
