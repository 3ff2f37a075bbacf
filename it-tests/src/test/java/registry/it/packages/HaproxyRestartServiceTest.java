package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;

/** Tests the script that restarts {@code registry-haproxy} after a package upgrade, with stubs for its commands. */
class HaproxyRestartServiceTest {
    private static final Path SCRIPT =
            Path.of("../deploy/packages/haproxy/usr/lib/registry-haproxy/bin/restart-service");

    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({
        "run,                    check",
        "run|-config|/a b.yaml,  check -config=/a b.yaml",
        "run|--config=a|-exec,   check -config=a"
    })
    void restartsIfFileOfRunningProcessIsValid(String arguments, String check) throws Exception {
        String stub = "[ \"$*\" = '%s' ] && [ -e systemctl ]".formatted(check);

        assertThat(run(/* isActive= */ true, arguments, stub).all()).isEqualTo("restart registry-haproxy.service\n");
    }

    @Test
    void leavesProcessRunningIfNewVersionRejectsFile() throws Exception {
        Result result = run(/* isActive= */ true, "run", "echo 'a.yaml:3: unknown key' >&2; exit 2");

        assertThat(result.out()).isEmpty();
        assertThat(result.err())
                .contains("the old version is still running", "unknown key", "systemctl restart registry-haproxy");
    }

    @Test
    void doesNotStartStoppedUnit() throws Exception {
        assertThat(run(/* isActive= */ false, "run", "").all()).isEmpty();
    }

    private Result run(boolean isActive, String arguments, String registryHaproxy) throws Exception {
        List<String> command = new ArrayList<>(List.of("sh", "-c", "read -r _"));
        command.addAll(List.of(arguments.split("\\|")));
        Process process =
                new ProcessBuilder(command).directory(directory.toFile()).start();
        try {
            writeStub("systemctl", """
                    case $1 in
                        is-active) %b ;;
                        show) echo %d ;;
                        *) echo "$@" ;;
                    esac
                    """.formatted(isActive, process.pid()));
            writeStub("deb-systemd-invoke", "exec systemctl \"$@\"");
            writeStub("registry-haproxy", registryHaproxy);
            Path script = Files.copy(SCRIPT, directory.resolve("restart-service"));
            return Launcher.run(
                    List.of("sh", script.toString()), Map.of("PATH", directory + ":" + System.getenv("PATH")), "");
        } finally {
            process.destroyForcibly().waitFor();
        }
    }

    private void writeStub(String name, String script) throws IOException {
        Path file = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }
}
