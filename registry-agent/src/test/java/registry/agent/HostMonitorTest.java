package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the detection of an enabled Consul systemd unit. The fixture is a directory tree with a
 * unit file, the symlink that enables the unit, and an executable.
 */
class HostMonitorTest {
    @TempDir Path root;
    private Path units;
    private Path link;

    @BeforeEach
    void createDirectories() throws IOException {
        units = root.resolve("system");
        link = Files.createDirectories(units.resolve("multi-user.target.wants"));
        link = link.resolve("consul.service");
    }

    private void enable(String program) throws IOException {
        Path unit = root.resolve("consul.service");
        Path bin = root.resolve("consul");
        Files.createSymbolicLink(bin, Files.createFile(root.resolve(program)));
        Files.writeString(unit, "[Service]\nExecStart=" + bin + " agent -config-dir=/etc\n");
        Files.createSymbolicLink(link, unit);
    }

    @Test
    void warnsWhenConsulUnitIsEnabled() throws IOException {
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
        enable("consul-1.9.8");
        assertThat(HostMonitor.checkConsulUnit(units)).get().asString().endsWith("disable consul");
        Files.delete(link);
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
    }

    @Test
    void ignoresConsulUnitThatStartsRegistry() throws IOException {
        enable("registry");
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
    }

    @Test
    void ignoresMissingUnitDirectory() {
        assertThat(HostMonitor.checkConsulUnit(root.resolve("none"))).isEmpty();
    }
}
