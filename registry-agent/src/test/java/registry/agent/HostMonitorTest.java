package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the warnings that another program may start in place of the agent. */
class HostMonitorTest {
    private static final Path LAUNCHER = Path.of("../registry-cli/src/main/dist/bin/registry");

    @TempDir
    Path root;

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void warnsWhenBinaryReplacesLinkOrItsTarget(boolean replacesLink) throws IOException {
        Path target = Files.copy(LAUNCHER, root.resolve("registry"));
        Path link = Files.createSymbolicLink(root.resolve("consul"), target);
        assertThat(HostMonitor.checkLauncher(link)).isEmpty();

        if (replacesLink) {
            Files.delete(link);
        }
        Files.write(link, Files.readAllBytes(Path.of("/bin/sh")));
        assertThat(HostMonitor.checkLauncher(link).orElseThrow())
                .startsWith(link + " has been replaced")
                .doesNotContain("disable");
    }

    @ParameterizedTest
    @CsvSource({
        "registry.service, registry,",
        "registry.service, registry consul, systemctl disable consul",
        "consul.service, consul,",
        "consul.service, registry consul, systemctl disable registry",
        "session-1.scope, registry consul,",
        "test-registry.service, consul,"
    })
    void advisesDisablingOnlyTheUnitThatDoesNotRunTheAgent(String own, String enabled, String advice)
            throws IOException {
        Path cgroups = Files.writeString(root.resolve("cgroup"), "0::/system.slice/" + own + "\n");
        Path wants = Files.createDirectory(root.resolve("multi-user.target.wants"));
        for (String unit : enabled.split(" ")) {
            Files.createFile(wants.resolve(unit + ".service"));
        }
        assertThat(HostMonitor.checkOtherUnit(cgroups, root).map(text -> text.split("run: ")[1]))
                .isEqualTo(Optional.ofNullable(advice));
    }

    @Test
    void ignoresMissingFiles() {
        Path missing = root.resolve("none");
        assertThat(HostMonitor.checkLauncher(missing)).isEmpty();
        assertThat(HostMonitor.checkOtherUnit(missing, missing)).isEmpty();
    }
}
