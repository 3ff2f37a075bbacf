package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;

/**
 * Tests the script that restarts the agent after a package upgrade. The commands that it calls are replaced by stubs.
 */
class RestartServiceTest {
    private static final Path SCRIPT = Path.of("../deploy/packages/agent/usr/lib/registry/bin/restart-service");
    private static final String STATE = """
            Healthy:                      true
            Failure Tolerance:            %d
            Optimistic Failure Tolerance: %1$d
            Servers:
               Node Type:       voter
               Node Type:       voter
            """;

    /** The name of a mapped file by which the script recognizes an agent. */
    private static final String AGENT_MAPPING = "librocksdb";

    @TempDir
    private Path directory;

    private String activeUnit = "registry";

    /** The command that prints the unit's control group. The default hides the agents of other tests. */
    private String controlGroup = "echo /empty";

    @BeforeEach
    void copyScript() throws IOException {
        Path defaults = Files.writeString(directory.resolve("default"), "");
        Files.writeString(
                directory.resolve("restart-service"),
                Files.readString(SCRIPT).replace("/etc/default/registry 2>", defaults + " 2>"));
        writeStub("sleep", "");
    }

    private void writeStub(String name, String script) throws IOException {
        Path file = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    /**
     * Runs the restart script with stubbed commands.
     *
     * @param status the status text that the agent reports to systemd
     * @param registry the shell code of the stub for the new {@code registry} binary. The restart script runs
     *     {@code registry keygen} to check that the binary works, and may call it again to read the Autopilot state.
     */
    private Result run(String status, String registry) throws IOException {
        writeStub("systemctl", """
                case "$*" in
                    'is-active --quiet %s.service') ;;
                    is-active*) exit 3 ;;
                    *ControlGroup*) %s ;;
                    show*) echo '%s' ;;
                    *) echo "$@" ;;
                esac
                """.formatted(activeUnit, controlGroup, status));
        writeStub("deb-systemd-invoke", "exec systemctl \"$@\"\n");
        writeStub("registry", registry);
        String path = directory + ":" + System.getenv("PATH");
        return Launcher.run(List.of("sh", directory.resolve("restart-service").toString()), Map.of("PATH", path), "");
    }

    private static String prints(String state) {
        return "cat <<END\n" + state + "END\n";
    }

    @Test
    void restartsClientOrSingleServerWithoutQuorumCheck() throws Exception {
        for (String status : List.of(
                "3 servers, 8 services",
                "1 server, 1 service",
                "waiting for a server: none is reachable; 0 services",
                "leader n1, 1 server, 8 services")) {
            assertThat(run(status, "[ $1 = keygen ]\n").all()).as(status).isEqualTo("restart registry.service\n");
        }
    }

    @Test
    void restartsServerOnlyWhenClusterToleratesFailure() throws Exception {
        String status = "leader n1, 3 servers, 8 services";
        assertThat(run(status, prints(STATE.formatted(1))).all()).isEqualTo("restart registry.service\n");
        assertThat(run(status, prints(STATE.formatted(0))).all())
                .contains("the old version is still running")
                .contains("systemctl restart registry")
                .doesNotContain("restart registry.service");
    }

    @Test
    void restartsConsulUnitOnlyIfItRunsRegistry() throws Exception {
        activeUnit = "consul";
        writeStub("runs-registry", "exit 1");
        assertThat(run("", prints(STATE.formatted(1))).all()).isEmpty();
        writeStub("runs-registry", "[ $1 = consul ]");
        assertThat(run("", prints(STATE.formatted(1))).all()).isEqualTo("restart consul.service\n");
    }

    @Test
    void passesAddressButNotJvmOptionsOfAgentToCommands() throws Exception {
        Files.writeString(directory.resolve("default"), "REGISTRY_JAVA_OPTS=-Xms512m\nCONSUL_HTTP_ADDR=host:1\n");
        String registry = "[ \"$REGISTRY_JAVA_OPTS$CONSUL_HTTP_ADDR\" = host:1 ] || exit\n";
        assertThat(run("leader n1, 3 servers, 8 services", registry + prints(STATE.formatted(1)))
                        .all())
                .isEqualTo("restart registry.service\n");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "CONSUL_CACERT=/a b/($c)=.pem",
                "CONSUL_CACERT='/a b/($c)=.pem'",
                " CONSUL_CACERT = \"/a b/($c)=.pem\" \r"
            })
    void readsEnvironmentFileWithSyntaxOfSystemd(String assignment) throws Exception {
        Files.write(
                directory.resolve("default"),
                List.of(
                        "; the site's settings",
                        "REGISTRY_JAVA_OPTS=-Xms64m -Dsite=(north)",
                        "CONSUL_CACERT=/overridden",
                        assignment,
                        "#CONSUL_CACERT=/disabled"));
        String registry = "[ \"$CONSUL_CACERT\" = '/a b/($c)=.pem' ] || exit\n";
        Result result = run("leader n1, 3 servers, 8 services", registry + prints(STATE.formatted(1)));
        assertThat(result.all()).isEqualTo("restart registry.service\n");
    }

    @ParameterizedTest
    @CsvSource({"/upgrade, /upgrade", "'', /watches"})
    void prefersUpgradeTokenToTokenOfWatches(String upgradeFile, String expected) throws Exception {
        Files.write(
                directory.resolve("default"),
                List.of("REGISTRY_UPGRADE_TOKEN_FILE=" + upgradeFile, "CONSUL_HTTP_TOKEN_FILE=/watches"));
        String registry = "[ \"$CONSUL_HTTP_TOKEN_FILE\" = %s ] || exit\n".formatted(expected);
        Result result = run("leader n1, 3 servers, 8 services", registry + prints(STATE.formatted(1)));
        assertThat(result.all()).isEqualTo("restart registry.service\n");
    }

    @Test
    void doesNotRestartWhenNewVersionFailsToRun() throws Exception {
        assertThat(run("3 servers, 8 services", "echo 'no Java 25' >&2; exit 1").all())
                .contains("the old version is still running", "the new version failed to run: no Java 25")
                .doesNotContain("restart");
    }

    /** Runs the script while a shell with the argument "agent" runs, for which {@code validate} runs this code. */
    private Result runWithProcess(String executable, String validate) throws Exception {
        controlGroup = "sed -n '$s/^[^:]*:[^:]*://p' /proc/self/cgroup";
        Path shell = Files.copy(Path.of("/bin/sh"), directory.resolve(executable));
        Process process = new ProcessBuilder(shell.toString(), "-c", "read -r _", "agent")
                .directory(directory.toFile())
                .start();
        try {
            String registry = "[ \"$*\" != 'validate -quiet -pid %d' ] || { %s; }".formatted(process.pid(), validate);
            return run("3 servers, 8 services", registry);
        } finally {
            process.destroyForcibly().waitFor();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"Config validation failed: web.hcl is not UTF-8", ""})
    void leavesAgentRunningAfterAnyErrorOfValidate(String error) throws Exception {
        Result result = runWithProcess(AGENT_MAPPING, "echo '%s' >&2; false".formatted(error));
        assertThat(result.out()).isEmpty();
        assertThat(result.err())
                .contains("the old version is still running", "rejects its configuration", "registry: " + error)
                .contains("systemctl restart registry");
    }

    @Test
    void restartsAgentWithValidConfiguration() throws Exception {
        assertThat(runWithProcess(AGENT_MAPPING, "echo a warning >&2").all()).isEqualTo("restart registry.service\n");
    }

    @Test
    void restartsAgentWhoseTlsFilesHaveRelativePaths() throws Exception {
        Files.createFile(directory.resolve("ca.pem"));

        assertThat(runWithProcess(AGENT_MAPPING, "cat ca.pem").all()).isEqualTo("restart registry.service\n");
    }

    @Test
    void doesNotValidateArgumentsOfWrapperScript() throws Exception {
        assertThat(runWithProcess("wrapper", "false").all()).isEqualTo("restart registry.service\n");
    }

    @Test
    void explainsTokenSetupWhenPermissionIsDenied() throws Exception {
        String denied =
                "[ $1 = keygen ] || { echo 'Unexpected response code: 403 (Permission denied: x)' >&2; exit 1; }";
        assertThat(run("leader n1, 3 servers, 8 services", denied).err())
                .contains("operator:read", "REGISTRY_UPGRADE_TOKEN_FILE", "/etc/default/registry")
                .contains("systemctl restart registry");
    }
}
