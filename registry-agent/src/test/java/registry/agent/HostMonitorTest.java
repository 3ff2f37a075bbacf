package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the Consul unit check on a directory tree with a unit file, the link that enables it, and
 * an executable.
 */
class HostMonitorTest {
    @TempDir Path machine;
    private Path units;
    private Path link;

    @BeforeEach
    void makeFolders() throws IOException {
        units = machine.resolve("system");
        link = Files.createDirectories(units.resolve("multi-user.target.wants"));
        link = link.resolve("consul.service");
    }

    private void enable(String program) throws IOException {
        Path unit = machine.resolve("consul.service");
        Path bin = machine.resolve("consul");
        Files.createSymbolicLink(bin, Files.createFile(machine.resolve(program)));
        Files.writeString(unit, "[Service]\nExecStart=" + bin + " agent -config-dir=/etc\n");
        Files.createSymbolicLink(link, unit);
    }

    @Test
    void anEnabledConsulIsToldOf() throws IOException {
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
        enable("consul-1.9.8");
        assertThat(HostMonitor.checkConsulUnit(units)).get().asString().endsWith("disable consul");
        Files.delete(link);
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
    }

    @Test
    void thisProgramMayHaveTheNameConsul() throws IOException {
        enable("registry");
        assertThat(HostMonitor.checkConsulUnit(units)).isEmpty();
    }

    @Test
    void aMachineMayHaveNoUnits() {
        assertThat(HostMonitor.checkConsulUnit(machine.resolve("none"))).isEmpty();
    }
}
