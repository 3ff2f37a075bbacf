package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;

/** Validates the systemd unit files with {@code systemd-analyze}, if it is installed. */
@Tag("verify")
@RequiresPrograms("systemd-analyze")
class UnitFilesTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({"registry-agent, registry", "registry-haproxy, registry-haproxy"})
    void unitFilePassesSystemdVerification(String module, String name) throws IOException {
        String text = Files.readString(Path.of("..", module, "src/main/dist/etc/systemd", name + ".service"));
        Path unit = directory.resolve(name + ".service");
        // Replace the executables with /bin/true, because systemd-analyze requires them to exist.
        Files.writeString(unit, text.replace("/opt/registry/bin", "/bin").replaceAll("/registry\\S* ", "/true "));
        var result = Launcher.run(
                List.of("systemd-analyze", "verify", "--man=no", unit.toString()),
                Map.of("SYSTEMD_LOG_LEVEL", "warning"),
                "");
        assertThat(result.all()
                        .lines()
                        .filter(line -> line.contains(unit.getFileName().toString())))
                .isEmpty();
    }
}
