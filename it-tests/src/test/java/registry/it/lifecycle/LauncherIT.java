package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;

/**
 * Tests the {@code bin/registry} shell script: locating the installation and Java, choosing JVM flags and the AOT
 * cache, reaping orphan processes as PID 1, and printing the version. One test also verifies that the SBOMs list every
 * bundled library.
 */
class LauncherIT {
    private static final Path HOME =
            Path.of(System.getProperty("registry.home")).toAbsolutePath();
    private static final String VERSION = "Consul v1\\.9\\.8\n"
            + "Protocol 2 spoken by default, understands 2 to 3"
            + " \\(agent will automatically use protocol >2 when speaking to compatible agents\\)\n"
            + "registry [0-9]+\\.[0-9]+\\.[0-9]+(-SNAPSHOT|-rc\\.[0-9]+)?"
            // Only make passes the commit ID to Maven.
            + "(\\+[0-9a-f]{10,}(-dirty)?)"
            + (System.getProperty("commit") == null ? "?" : "")
            + "\n\n";

    @TempDir
    Path dir;

    @Test
    void printsConsulCompatibleVersion() throws Exception {
        Result version = run(HOME, Map.of(), "version");
        assertThat(version.code()).isZero();
        assertThat(version.out()).matches(VERSION);
        assertThat(run(HOME, Map.of(), "--version")).isEqualTo(version);
    }

    @Test
    void sbomListsAllLibraries() throws Exception {
        String sboms = Files.readString(HOME.resolve("lib/registry-cli.cdx.json"))
                + Files.readString(HOME.resolve("lib/registry-haproxy.cdx.json"));
        assertThat(sboms).contains("\"bomFormat\" : \"CycloneDX\"", "npm/htm@", "npm/preact@");
        try (Stream<Path> files = Files.list(HOME.resolve("lib"))) {
            assertThat(files.map(file -> file.getFileName().toString())
                            .filter(name -> name.matches(".+-[0-9].*\\.jar"))
                            .map(name -> name.replaceFirst("-([0-9].*)\\.jar", "@$1?")))
                    .isNotEmpty()
                    .allSatisfy(each -> assertThat(sboms).contains("/" + each));
        }
    }

    @Test
    void worksThroughSymlinksFromAnywhere() throws Exception {
        Path link = Files.createSymbolicLink(dir.resolve("one"), HOME.resolve("bin/registry"));
        Path consul = Files.createSymbolicLink(
                dir.resolve("consul"), Path.of(link.getFileName().toString()));
        assertThat(start(Map.of(), List.of(consul.toString(), "version")).out()).matches(VERSION);
    }

    @Test
    void reportsMissingJavaInOneLine() throws Exception {
        Path java = dir.resolve("no-such-java");
        Result result = run(HOME, Map.of("REGISTRY_JAVA", java.toString()), "members");
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).isEqualTo("registry: REGISTRY_JAVA=\"" + java + "\" is not a java program\n");
    }

    @Test
    void skipsOutdatedJava() throws Exception {
        Path old = Files.createDirectories(dir.resolve("jdk-17/bin"));
        Files.createSymbolicLink(old.resolve("java"), Path.of("/bin/false"));
        Files.writeString(dir.resolve("jdk-17/release"), "JAVA_VERSION=\"17.0.1\"\n");
        Map<String, String> path = Map.of("JAVA_HOME", old.getParent().toString(), "PATH", old + ":" + currentPath());
        // The fake Java 17 is /bin/false, which prints nothing, so any output shows that the launcher skipped it. The
        // output is either the version of a newer Java or an error saying that no suitable Java was found.
        Result result = run(HOME, with(path, "REGISTRY_JAVA_OPTS", "-version"), "members");
        assertThat(result.err()).containsAnyOf("build 2", "registry needs Java 25 or newer");
    }

    @ParameterizedTest
    @CsvSource({
        "agent, -XX:MaxRAM=256m, agent",
        "agent, -XX:MaxRAM=512g, agent",
        "agent, -Xmx6g, agent",
        "agent, -XX:ActiveProcessorCount=1, agent",
        "members, -XX:MaxRAM=1g, cli",
        "members, -XX:ActiveProcessorCount=1, cli"
    })
    @RequiresPrograms("curl")
    void aotCacheMatchesLauncherFlags(String command, String option, String cache) throws Exception {
        assertThat(HOME.resolve("lib/" + cache + ".aot")).exists();
        Map<String, String> variables =
                Map.of("REGISTRY_JAVA_OPTS", "-XX:AOTMode=on -XX:+PrintFlagsFinal " + option + " -version");
        Result result = run(HOME, variables, command);
        assertThat(result.code()).as(result.err()).isZero();
        assertThat(result.out()).containsPattern("AOTCache += .*" + cache + "\\.aot");
    }

    @Test
    @RequiresPrograms("curl")
    void haproxyCommandsUseTheirAotCache() throws Exception {
        var result = Launcher.run(
                List.of(HOME.resolve("bin/registry-haproxy").toString(), "status"),
                Map.of("REGISTRY_JAVA_OPTS", "-XX:AOTMode=on -XX:+PrintFlagsFinal -version"),
                "");
        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(result.out()).containsPattern("AOTCache += .*haproxy\\.aot");
    }

    @ParameterizedTest
    @CsvSource({"status, false", "reload, false", "status -log-level=debug, true", "check, true"})
    void haproxyStatusAndReloadStartLogbackOnlyOnRequest(String command, boolean startsLogback) throws Exception {
        String launcher = HOME.resolve("bin/registry-haproxy").toString();
        var result = Launcher.run(
                List.of("sh", "-c", "\"$0\" $1 -config=/dev/null/missing.yaml", launcher, command),
                Map.of("REGISTRY_JAVA_OPTS", "-Xlog:class+load"),
                "");
        assertThat(result.exit()).isEqualTo(2);
        assertThat(result.all().contains("JoranConfigurator")).isEqualTo(startsLogback);
        assertThat(result.all().lines()).noneMatch(line -> line.startsWith("SLF4J"));
    }

    @Test
    void printsJvmWarningToStandardError() throws Exception {
        Result result = run(HOME, Map.of("REGISTRY_JAVA_OPTS", "-Xlog:gc+jni+cds"), "keygen");

        assertThat(result.out()).matches("\\S{44}\n");
        assertThat(result.err()).contains("[warning]", "gc+jni+cds");
    }

    /** {@code System.exit} loads a logger, and opens every jar to find it. */
    @Test
    void successfulCommandExitsWithoutLoadingLogger() throws Exception {
        Result result = run(HOME, Map.of("REGISTRY_JAVA_OPTS", "-Xlog:class+init:stderr"), "keygen");

        assertThat(result.code()).isZero();
        assertThat(result.out()).matches("\\S{44}\n");
        assertThat(result.err()).contains("registry/cli/Main").doesNotContain("LoggerFinderLoader");
    }

    @Test
    void successfulCommandExitsWhileAnotherThreadRuns() throws Exception {
        Path program = Files.writeString(dir.resolve("Lingering.java"), """
                void main() {
                    ThreadGroup system = Thread.currentThread().getThreadGroup().getParent();
                    Thread.ofPlatform().group(system).start(new Semaphore(0)::acquireUninterruptibly);
                    registry.cli.Main.main(new String[] {"keygen"});
                }
                """);
        Path java = Path.of(System.getProperty("java.home"), "bin/java");
        Path jar = HOME.resolve("lib/registry-cli.jar");

        Result result = start(Map.of(), List.of(java.toString(), "-cp", jar.toString(), program.toString()));

        assertThat(result.code()).as(result.err()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"1g, '', 512", "24g, '', 12288", "24g, 300m, 300"})
    void heapIsHalfOfTheMemoryUnlessOverridden(String memory, String heap, int megabytes) throws Exception {
        Result result = run(
                HOME,
                Map.of(
                        "REGISTRY_HEAP",
                        heap,
                        "REGISTRY_JAVA_OPTS",
                        "-XX:+PrintFlagsFinal -XX:MaxRAM=" + memory + " -version"),
                "agent");
        assertThat(result.out()).containsPattern(" MaxHeapSize += " + ((long) megabytes << 20) + " ");
    }

    /**
     * A script that stands in for the {@code java} executable. It creates an orphan process and waits until PID 1 has
     * reaped the orphan. It then sends SIGTERM to PID 1, and exits with code 7 when PID 1 forwards the signal.
     */
    private static final String ORPHANS = """
            #!/bin/sh
            trap 'echo ended; exit 7' TERM
            ( (sh -c 'echo $$ >orphan') & )
            until [ -s orphan ] && ! [ -e "/proc/$(cat orphan)" ]; do sleep 0.01; done
            kill -TERM 1
            while :; do sleep 0.01; done
            """;

    @Test
    void reapsOrphansWhenRunningAsPid1() throws Exception {
        assertThat(runAsPid1(ORPHANS, "exec \"$@\" agent")).isEqualTo(new Result(7, "ended\n", ""));
    }

    @ParameterizedTest
    @CsvSource(delimiter = ';', textBlock = """
                    printf value | "$@" kv put key - ; value
                    "$@" kv put key - <&-            ; ''
                    """)
    void passesStandardInputOnWhenRunningAsPid1(String command, String input) throws Exception {
        assertThat(runAsPid1("#!/bin/sh\ncat\n", command)).isEqualTo(new Result(0, input, ""));
    }

    /** Runs a shell command in which {@code "$@"} starts the launcher as PID 1, with a script in place of Java. */
    private Result runAsPid1(String script, String command) throws Exception {
        Path java = Files.writeString(dir.resolve("java"), script);
        assertThat(java.toFile().setExecutable(true)).isTrue();
        String unshare = "unshare -r --pid --fork --kill-child --mount-proc";
        assumeTrue(
                start(Map.of(), List.of("sh", "-c", unshare + " true")).code() == 0,
                "PID namespaces are not available");
        String registry = HOME.resolve("bin/registry").toString();
        return start(
                Map.of("REGISTRY_JAVA", java.toString()),
                List.of("sh", "-c", "set -- " + unshare + " \"$0\"; " + command, registry));
    }

    @Test
    void disablesVulnerableBase64DecoderOfC2() throws Exception {
        Map<String, String> variables = Map.of("REGISTRY_JAVA_OPTS", "-XX:+PrintFlagsFinal -version");
        assertThat(run(HOME, variables, "agent").out()).containsPattern("UseBASE64Intrinsics += false");
    }

    @Test
    void selectsEnglishSystemMessagesForTheJvm() throws Exception {
        Path java = Files.writeString(dir.resolve("java"), "#!/bin/sh\nenv\n");
        assertThat(java.toFile().setExecutable(true)).isTrue();
        Map<String, String> german =
                Map.of("REGISTRY_JAVA", java.toString(), "LC_ALL", "de_DE.UTF-8", "LANGUAGE", "de");
        assertThat(run(HOME, german, "agent").out().lines())
                .contains("LC_ALL=C.UTF-8")
                .doesNotContain("LANGUAGE=de");
    }

    @ParameterizedTest
    @CsvSource({
        "registry, agent, false",
        "registry, lock, true",
        "registry-haproxy, run, false",
        "registry-haproxy, check, true"
    })
    void everyCommandUsesJvmOptionsButDaemonsDoNotPassThemOn(String program, String command, boolean isInherited)
            throws Exception {
        List<String> launch = List.of(HOME.resolve("bin/" + program).toString(), command);
        List<String> seen = start(recordingJava(), launch).out().lines().toList();
        assertThat(seen).contains("-Dgiven");
        assertThat(seen.contains("REGISTRY_JAVA_OPTS=-Dgiven")).isEqualTo(isInherited);
    }

    @ParameterizedTest
    @ValueSource(strings = {"registry", "registry-haproxy"})
    void reloadOfUnitDoesNotUseJvmOptionsOfDaemon(String program) throws Exception {
        String reload = Files.readAllLines(HOME.resolve("etc/systemd/" + program + ".service")).stream()
                .filter(line -> line.matches("ExecReload=.*/opt/registry/.*"))
                .findFirst()
                .orElseThrow()
                .replace("ExecReload=", "")
                .replace("/opt/registry", HOME.toString());
        assertThat(start(recordingJava(), List.of("sh", "-c", reload)).out())
                .contains("-cp")
                .doesNotContain("-Dgiven");
    }

    /** Reads the sources, to include every branch. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "registry-cli/src/main/dist/bin/registry",
                "registry-cli/src/main/dist/lib/launcher.sh",
                "registry-haproxy/src/main/dist/bin/registry-haproxy"
            })
    void assignsOnlyReservedNames(String script) throws IOException {
        // An assignment before `read` applies only to that command.
        String code = Files.readString(Path.of("..", script))
                .replaceAll("(?m)(^| )#.*|IFS=\\S*(?= read )|\"registry: .*", "");
        var assignment = Pattern.compile(
                "(?<=[\\s;&|({\"'])\\w+(?=:?=)|(?<=\\bfor )\\w+|(?<=\\b(read -r|read|unset) )\\w[\\w ]*");

        assertThat(assignment
                        .matcher(code)
                        .results()
                        .flatMap(names -> Stream.of(names.group().split(" "))))
                .isNotEmpty()
                .allMatch(name -> name.matches("_registry_\\w+|REGISTRY_JAVA_OPTS"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"registry version", "registry keygen", "registry-haproxy check -schema"})
    void failsIfOutputCannotBeWritten(String command) throws Exception {
        Result result = start(Map.of(), List.of("sh", "-c", "\"$0\"/bin/" + command + " >/dev/full", HOME.toString()));

        assertThat(result.code()).isOne();
        assertThat(result.err()).isNotEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"registry version", "registry keygen"})
    void discardsOutputIfItIsClosed(String command) throws Exception {
        assertThat(start(Map.of(), List.of("sh", "-c", "\"$0\"/bin/" + command + " >&-", HOME.toString())))
                .isEqualTo(new Result(0, "", ""));
    }

    @Test
    void printsVersionWithoutJava() throws Exception {
        assertThat(run(HOME, Map.of("REGISTRY_JAVA", "/bin/false"), "version").out())
                .matches(VERSION);
    }

    /** Returns variables with a JVM option, and a "JVM" that prints its arguments and variables. */
    private Map<String, String> recordingJava() throws IOException {
        Path java = Files.writeString(dir.resolve("java"), "#!/bin/sh\nprintf '%s\\n' \"$@\"; env\n");
        assertThat(java.toFile().setExecutable(true)).isTrue();
        return Map.of("REGISTRY_JAVA", java.toString(), "REGISTRY_JAVA_OPTS", "-Dgiven");
    }

    @Test
    void silentlyIgnoresCorruptAotCache() throws Exception {
        Path copy = copyOfHome();
        Files.writeString(copy.resolve("lib/cli.aot"), "not a cache");
        Result expected = run(HOME, Map.of(), "version", "-no-such-flag");
        assertThat(run(copy, Map.of(), "version", "-no-such-flag")).isEqualTo(expected);
    }

    @Test
    void ignoresAotCacheOfDifferentJdk() throws Exception {
        Path copy = copyOfHome();
        Files.writeString(copy.resolve("lib/cli.aot.jdk"), "some other build\n");
        Result result = run(copy, Map.of("REGISTRY_JAVA_OPTS", "-XX:+PrintFlagsFinal -version"), "members");
        assertThat(result.out()).containsPattern("AOTCache += +\\{");
    }

    private Path copyOfHome() throws IOException {
        Path copy = dir.resolve("home");
        try (Stream<Path> files = Files.walk(HOME)) {
            for (Path file : (Iterable<Path>) files::iterator) {
                Path to = copy.resolve(HOME.relativize(file).toString());
                if (Files.isDirectory(file)) {
                    Files.createDirectories(to);
                } else {
                    Files.copy(file, to, StandardCopyOption.COPY_ATTRIBUTES);
                }
            }
        }
        return copy;
    }

    private Result run(Path home, Map<String, String> environment, String... arguments) throws Exception {
        return start(
                environment,
                Stream.concat(Stream.of(home.resolve("bin/registry").toString()), Stream.of(arguments))
                        .toList());
    }

    private Result start(Map<String, String> environment, List<String> command) throws Exception {
        Path out = Files.createTempFile(dir, "out", "");
        Path err = Files.createTempFile(dir, "err", "");
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(dir.toFile())
                .redirectOutput(out.toFile())
                .redirectError(err.toFile());
        builder.environment().putAll(environment);
        Process process = builder.start();
        try {
            assertThat(process.waitFor(WAIT_SECONDS, TimeUnit.SECONDS))
                    .as("%s exited", command)
                    .isTrue();
        } finally {
            process.destroyForcibly();
        }
        return new Result(process.exitValue(), Files.readString(out), Files.readString(err));
    }

    private static String currentPath() {
        return System.getenv().getOrDefault("PATH", "/usr/bin:/bin");
    }

    private static Map<String, String> with(Map<String, String> map, String name, String value) {
        var copy = new java.util.HashMap<>(map);
        copy.put(name, value);
        return copy;
    }

    private record Result(int code, String out, String err) {}
}
