package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;

/**
 * Tests the entry point script of the agent image without a container. The {@code registry} command is replaced by a
 * stub. The stub prints its arguments to standard output, and its user ID, group ID and capabilities to standard error.
 * {@code dev/test/images-test.sh} tests the entry point in real containers.
 */
@Tag("verify")
class EntrypointTest {
    private static final Path SCRIPT = Path.of("../deploy/packages/container/docker-entrypoint.sh")
            .toAbsolutePath()
            .normalize();
    private static final String NET_BIND_SERVICE = "0000000000000400";

    @TempDir
    private Path directory;

    private final Map<String, String> environment = new HashMap<>();
    private Path data;
    private Path config;
    private Path script;

    @BeforeEach
    void installFakePrograms() throws IOException {
        // Copy the script, because some tests run it as another user, who may be unable to read the source tree.
        script = Files.copy(SCRIPT, directory.resolve("docker-entrypoint.sh"));
        data = Files.createDirectory(directory.resolve("data"));
        config = Files.createDirectory(directory.resolve("config"));
        Path bin = Files.createDirectory(directory.resolve("bin"));
        writeScript(bin.resolve("registry"), """
                [ "$*" = -h ] && printf 'commands are:\\n    agent  Runs.\\n    kv  Keys.\\n    join  Joins.\\n' && exit
                printf '<%s>' registry "$@"
                echo "user=$(id -u):$(id -g) ambient=$(grep CapAmb /proc/$$/status | cut -f2) java=$REGISTRY_JAVA_OPTS" >&2
                """);
        writeScript(bin.resolve("ip"), """
                case "$*" in
                    '-o -4 addr show dev eth0 scope global') echo '2: eth0    inet 10.1.2.3/24 brd 10.1.2.255 scope global eth0' ;;
                    '-o -6 addr show dev six scope global') echo '3: six    inet6 fd00::7/64 scope global' ;;
                esac
                """);
        environment.put("PATH", bin + ":" + System.getenv("PATH"));
        environment.put("CONSUL_DATA_DIR", data.toString());
        environment.put("CONSUL_CONFIG_DIR", config.toString());
        environment.put("CONSUL_DISABLE_PERM_MGMT", "1");
    }

    private static void writeScript(Path file, String body) throws IOException {
        Files.writeString(file, "#!/bin/sh\n" + body);
        setMode(file, "rwxr-xr-x");
    }

    private static void setMode(Path file, String mode) throws IOException {
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(mode));
    }

    /**
     * Enables the entry point's permission management, which changes file owners and drops root privileges. Skips the
     * test if it is not running as root, or if other users cannot read the temporary directory.
     */
    private void requireRoot() throws IOException {
        assumeTrue("root".equals(System.getProperty("user.name")), "only root can switch users");
        setMode(directory, "rwxr-xr-x");
        List<String> readScript = List.of("setpriv", "--reuid=1234", "test", "-r", script.toString());
        assumeTrue(
                Launcher.run(readScript, Map.of(), "").exit() == 0, "other users cannot read the temporary directory");
        environment.remove("CONSUL_DISABLE_PERM_MGMT");
    }

    private Result run(String... arguments) {
        return runWith(List.of(), arguments);
    }

    private Result runAsUser1234(String... arguments) {
        return runWith(List.of("setpriv", "--reuid=1234", "--regid=1234", "--clear-groups"), arguments);
    }

    private Result runWith(List<String> prefix, String... arguments) {
        var command = new ArrayList<>(prefix);
        command.addAll(List.of("sh", script.toString()));
        command.addAll(List.of(arguments));
        return Launcher.run(command, environment, "");
    }

    /** Returns the command line that the entry point runs for these arguments. */
    private String commandLine(String... arguments) {
        Result result = run(arguments);
        assertThat(result.exit()).as(result.all()).isZero();
        return result.out()
                .replace("<-config-dir><" + config + ">", "<CONFIG>")
                .replace("<-data-dir><" + data + ">", "<DATA>");
    }

    private static Path configFileIn(String commandLine) {
        return Path.of(commandLine.replaceAll(".*<-config-file><([^>]*)>.*", "$1"));
    }

    private static Object owner(Path file) throws IOException {
        return Files.getAttribute(file, "unix:uid");
    }

    @Test
    void acceptsTheCommandsOfConsulsImage() {
        assertThat(commandLine("agent", "-dev", "-client", "0.0.0.0"))
                .isEqualTo("<registry><agent><CONFIG><-dev><-client><0.0.0.0>");
        assertThat(commandLine("agent", "-server", "-bootstrap-expect=1"))
                .isEqualTo("<registry><agent><DATA><CONFIG><-server><-bootstrap-expect=1>");
        assertThat(commandLine("agent", "-data-dir=/other")).isEqualTo("<registry><agent><CONFIG><-data-dir=/other>");
        assertThat(commandLine("-server")).isEqualTo("<registry><agent><DATA><CONFIG><-server>");
        assertThat(commandLine("consul", "agent", "-config-file=/etc/server.hcl"))
                .as("a flag would override the file's data_dir")
                .isEqualTo("<registry><agent><-config-file=/etc/server.hcl>");
        assertThat(commandLine()).isEqualTo("<registry><agent><DATA><CONFIG>");
        assertThat(commandLine("--version")).isEqualTo("<registry><--version>");
        assertThat(commandLine("kv", "get", "a b")).isEqualTo("<registry><kv><get><a b>");
        assertThat(commandLine("join", "10.0.0.1"))
                .as("the subcommand takes precedence over /usr/bin/join")
                .isEqualTo("<registry><join><10.0.0.1>");
        assertThat(commandLine("sh", "-c", "echo other")).isEqualTo("other\n");
    }

    @Test
    void convertsEnvironmentVariablesToFlags() {
        environment.put("TMPDIR", directory.toString());
        environment.put("CONSUL_LOCAL_CONFIG", "{\"datacenter\": \"east 1\"}");
        environment.put("CONSUL_BIND_INTERFACE", "eth0");
        environment.put("CONSUL_CLIENT_INTERFACE", "six");
        String commandLine = commandLine("agent", "-server");
        assertThat(commandLine)
                .startsWith("<registry><agent><DATA><-bind=10.1.2.3><-client=fd00::7><CONFIG><-config-file><")
                .endsWith("><-server>");
        assertThat(configFileIn(commandLine)).hasContent("{\"datacenter\": \"east 1\"}");

        environment.put("CONSUL_BIND", "-bind=10.9.9.9");
        environment.remove("CONSUL_CLIENT_INTERFACE");
        environment.remove("CONSUL_LOCAL_CONFIG");
        assertThat(commandLine("agent")).isEqualTo("<registry><agent><DATA><-bind=10.9.9.9><CONFIG>");
    }

    @Test
    void writesLocalConfigToConfigDirectoryForOtherPrograms() throws IOException {
        Path linkTarget = Files.writeString(directory.resolve("other"), "unchanged");
        Files.createSymbolicLink(config.resolve("local.json"), linkTarget);
        environment.put("CONSUL_LOCAL_CONFIG", "{\"acl\": {\"enabled\": true}}");

        assertThat(commandLine("sh", "-c", "cat $CONSUL_CONFIG_DIR/*")).isEqualTo("{\"acl\": {\"enabled\": true}}\n");
        assertThat(linkTarget).hasContent("unchanged");
        assertThat(commandLine("sh", script.toString(), "agent"))
                .as("the agent must not load the value twice")
                .isEqualTo("<registry><agent><DATA><CONFIG>");

        environment.put("CONSUL_CONFIG_DIR", directory.resolve("missing").toString());
        Result result = run("true");
        assertThat(result.exit()).isZero();
        assertThat(result.err()).contains("cannot write CONSUL_LOCAL_CONFIG");
    }

    /** Consul's image leaves this file in a mounted configuration directory. */
    @Test
    void replacesLocalConfigOfEarlierContainer() throws IOException {
        Path file = Files.writeString(config.resolve("local.json"), "{\"enable_script_checks\": true}\n");
        environment.put("TMPDIR", directory.toString());
        environment.put("CONSUL_LOCAL_CONFIG", "{}");

        String commandLine = commandLine("agent");

        assertThat(file).hasContent("{}");
        assertThat(commandLine).isEqualTo("<registry><agent><DATA><CONFIG>");
    }

    @ParameterizedTest
    @CsvSource({
        "-config-dir CONFIG, true",
        "--config-dir=CONFIG/ -server, true",
        "-config-file=CONFIG/local.json, true",
        "-config-file=CONFIG/server.json, false",
        "-config-dir CONFIG/services, false",
        "-server, false"
    })
    void providesLocalConfigOnceToConsulAgent(String flags, boolean namesLocalJson) throws IOException {
        Files.writeString(config.resolve("local.json"), "{}\n");
        environment.put("TMPDIR", directory.toString());
        environment.put("CONSUL_LOCAL_CONFIG", "{}");
        String command = "consul agent " + flags.replace("CONFIG", config.toString());

        String commandLine = commandLine(command.split(" "));

        assertThat(commandLine.contains("<-config-file><"))
                .as("adds a file: %s", commandLine)
                .isEqualTo(!namesLocalJson);
    }

    /** Uses every lowercase word of the script as a name, so that new variables are covered too. */
    @ParameterizedTest
    @CsvSource({"agent", "env"})
    void keepsVariablesOfContainer(String command) throws IOException {
        writeScript(directory.resolve("bin/registry"), "exec env");
        environment.put("TMPDIR", directory.toString());
        environment.put("CONSUL_LOCAL_CONFIG", "{}");
        environment.put("CONSUL_BIND_INTERFACE", "eth0");
        List<String> names = Pattern.compile("\\b[a-z]\\w*")
                .matcher(Files.readString(script))
                .results()
                .map(MatchResult::group)
                .toList();
        names.forEach(name -> environment.put(name, "inherited"));

        List<String> variables = commandLine(command).lines().toList();

        assertThat(names).isNotEmpty().allMatch(name -> variables.contains(name + "=inherited"));
    }

    @Test
    void failsWhenInterfaceHasNoAddress() {
        environment.put("CONSUL_BIND_INTERFACE", "eth7");
        Result result = run("agent");
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.err()).contains("CONSUL_BIND_INTERFACE: interface \"eth7\" does not exist or has no");
    }

    @Test
    void keepsTemporaryFilesInDataDirectoryWhenTmpIsNotWritable() {
        environment.put("TMPDIR", directory.resolve("missing").toString());
        environment.put("CONSUL_LOCAL_CONFIG", "{}");
        Path ofPreviousStart = configFileIn(commandLine("agent"));

        Result result = run("agent");

        assertThat(configFileIn(result.out())).hasParent(data.resolve(".tmp")).hasContent("{}");
        assertThat(result.err()).contains("java=-Djava.io.tmpdir=" + data.resolve(".tmp"));
        assertThat(ofPreviousStart).doesNotExist();
    }

    @Test
    void reportsOwnerWhenDataDirectoryIsNotWritable() throws IOException {
        requireRoot();
        Path raft = Files.createDirectory(data.resolve("raft"));
        Files.createDirectory(data.resolve("lost+found"));
        Result result = runAsUser1234("agent");
        assertThat(result.exit()).as(result.all()).isEqualTo(1);
        assertThat(result.err())
                .contains("user 1234 cannot write to " + data + ", which is owned by user 0")
                .contains("chown -R 1234");

        Files.setAttribute(data, "unix:uid", 1234);
        assertThat(runAsUser1234("agent").err()).contains("cannot write to " + raft);

        Files.setAttribute(raft, "unix:uid", 1234);
        assertThat(runAsUser1234("agent").err()).startsWith("user=1234:1234 ");
    }

    @Test
    void dropsRootForAgentAndSubcommandsOnly() throws IOException {
        requireRoot();
        assertThat(run("agent").err()).startsWith("user=100:1000 ambient=0000000000000000");
        assertThat(run("consul", "agent").err()).startsWith("user=100:1000 ");
        assertThat(commandLine("consul", "agent")).isEqualTo("<registry><agent>");
        assertThat(run("kv", "get", "a").err()).startsWith("user=100:1000 ");
        assertThat(run("id", "-u").out()).isEqualTo("0\n");

        environment.put("CONSUL_UID", "0");
        environment.put("CONSUL_GID", "8");
        assertThat(run("agent").err()).startsWith("user=0:8 ");
    }

    @Test
    void changesOwnerOfDataDirectoryAndOfUnreadableConfigDirectory() throws IOException {
        requireRoot();
        Files.setAttribute(data, "unix:uid", 100);
        Path leftByRoot = Files.createFile(data.resolve("file"));
        Files.createSymbolicLink(data.resolve(".link"), script);
        commandLine("agent");
        assertThat(owner(leftByRoot)).isEqualTo(100);
        assertThat(owner(script)).as("target of a symbolic link").isEqualTo(0);
        assertThat(owner(config)).isEqualTo(0);

        setMode(config, "rwx------");
        commandLine("agent");
        assertThat(owner(config)).isEqualTo(100);
    }

    @ParameterizedTest
    @CsvSource({
        "CONSUL_CONFIG_DIR, link",
        "CONSUL_DATA_DIR, link",
        "CONSUL_CONFIG_DIR, link/inner/",
        "CONSUL_DATA_DIR, link/inner/",
        "CONSUL_CONFIG_DIR, link-to-link",
        "CONSUL_DATA_DIR, link-to-link"
    })
    void changesOwnerThroughLinkUnlessAgentOwnsLink(String variable, String path) throws IOException {
        requireRoot();
        Path disk = Files.createDirectories(directory.resolve("disk/inner")).getParent();
        Path link = Files.createSymbolicLink(directory.resolve("link"), disk);
        Files.createSymbolicLink(directory.resolve("link-to-link"), link);
        Path target = directory.resolve(path);
        setMode(target, "rwx------");
        environment.put(variable, directory + "/" + path);

        // The first user has a name, and the second has none.
        for (int uid : List.of(65534, 54321)) {
            environment.put("CONSUL_UID", String.valueOf(uid));
            Files.setAttribute(link, "unix:uid", uid, LinkOption.NOFOLLOW_LINKS);
            run("agent");
            assertThat(owner(target)).isEqualTo(0);
        }

        Files.setAttribute(link, "unix:uid", 0, LinkOption.NOFOLLOW_LINKS);
        commandLine("agent");
        assertThat(owner(target)).isEqualTo(54321);
    }

    @Test
    void treatsEmptySwitchesAsSet() throws IOException {
        requireRoot();
        environment.put("CONSUL_ALLOW_PRIVILEGED_PORTS", "");
        assertThat(run("agent").err()).startsWith("user=100:1000 ambient=" + NET_BIND_SERVICE);

        environment.put("CONSUL_DISABLE_PERM_MGMT", "");
        assertThat(run("agent").err()).startsWith("user=0:0 ");
    }
}
