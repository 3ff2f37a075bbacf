package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;

/** Builds the Debian packages with {@code dev/release/packages.sh} and inspects the unpacked files. */
@RequiresPrograms("dpkg-deb")
final class PackageContentsIT {
    /**
     * A script that builds the packages in the directory $1 from the distribution $2 and the sources $3. It replaces
     * large files and the Java runtime with small placeholders, because compressing the real files is slow.
     */
    private static final String BUILD = """
            cd "$1"
            for source in deploy dev docs README.md CHANGELOG.md pom.xml; do ln -s "$3/$source" .; done
            cp -a --attributes-only "$2/" home
            cp -a "$2/bin" "$2/etc" home
            cp "$2"/lib/*.sh "$2/lib/registry-cli.jar" "$2/lib/registry-haproxy.jar" home/lib
            mkdir -p home/runtime/bin
            cp /bin/true home/runtime/bin/java
            touch home/lib/agent.aot home/lib/cli.aot home/lib/haproxy.aot
            sh dev/release/packages.sh home
            for package in target/packages/*.deb; do dpkg-deb --extract "$package" root; done
            """;

    private static final Pattern HOME_PATH = Pattern.compile("\\$_registry_home/([\\w./-]+)");

    @TempDir
    private static Path directory;

    @BeforeAll
    static void buildPackages() throws IOException {
        String distribution = Launcher.home().toRealPath().toString();
        String sources = Path.of("..").toRealPath().toString();
        Launcher.Result result = Launcher.run(
                List.of("sh", "-ec", BUILD, "build", directory.toString(), distribution, sources),
                Map.of("JAVA_HOME", System.getProperty("java.home"), "SOURCE_DATE_EPOCH", "1"),
                "");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    /**
     * Verifies that the package contains every path that its launcher scripts refer to.
     *
     * @param omitted the path that the package omits on purpose, or null. {@code registry-haproxy} does not load
     *     RocksDB's libraries.
     */
    @ParameterizedTest
    @CsvSource({"registry,", "registry-haproxy, lib/native"})
    void packageContainsEveryFileThatItsLauncherNames(String program, String omitted) throws IOException {
        Path home = directory.resolve("root/usr/lib").resolve(program);
        String scripts = Files.readString(home.resolve("bin").resolve(program))
                + Files.readString(home.resolve("lib/launcher.sh"));

        assertThat(HOME_PATH
                        .matcher(scripts)
                        .results()
                        .map(match -> match.group(1))
                        .distinct())
                .contains("lib/java.security")
                .filteredOn(path -> !Files.exists(home.resolve(path)))
                .containsExactlyElementsOf(Stream.ofNullable(omitted).toList());
    }

    @ParameterizedTest
    @CsvSource({"agent.aot, cli.aot", "cli.aot, agent.aot"})
    void buildFailsIfAotCacheIsMissing(String present, String missing, @TempDir Path work) throws IOException {
        String script = """
                cd "$1"
                ln -s "$2/dev" "$2/pom.xml" .
                mkdir -p home/lib
                touch "home/lib/$3"
                sh dev/release/packages.sh home
                """;
        String sources = Path.of("..").toRealPath().toString();

        Launcher.Result result = Launcher.run(
                List.of("sh", "-ec", script, "build", work.toString(), sources, present),
                Map.of("AOT", "", "SOURCE_DATE_EPOCH", "1"),
                "");

        assertThat(result.exit()).isOne();
        assertThat(result.all()).contains("the AOT cache " + missing + " is missing");
    }

    @Test
    void packagesInstallNoAgentConfiguration() throws IOException {
        Path etc = directory.resolve("root/etc");

        try (Stream<Path> paths = Files.walk(etc)) {
            assertThat(paths.skip(1).map(path -> etc.relativize(path).toString()))
                    .containsExactlyInAnyOrder(
                            "default",
                            "default/registry",
                            "needrestart",
                            "needrestart/conf.d",
                            "needrestart/conf.d/registry.conf");
        }
    }

    @Test
    void configurationThatHoldsTheHaproxyTokenIsReadableOnlyByRoot(@TempDir Path root) throws IOException {
        Path file = root.resolve("etc/registry-haproxy.yaml");

        configureHaproxyPackage(root, /* previousVersion= */ "");

        assertThat(file).hasSameTextualContentAs(Launcher.home().resolve("etc/registry-haproxy.yaml"));
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("rw-------");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "0.9.0~rc.1"})
    void installationAndUpgradeKeepTheSitesFile(String previousVersion, @TempDir Path root) throws IOException {
        Path file = Files.createDirectory(root.resolve("etc")).resolve("registry-haproxy.yaml");
        Files.writeString(file, "services: {}");

        configureHaproxyPackage(root, previousVersion);

        assertThat(file).hasContent("services: {}");
    }

    /** Runs the package's postinst for the root directory, without the commands that would affect the host's units. */
    private static void configureHaproxyPackage(Path root, String previousVersion) {
        String script = """
                mkdir -p "$1/etc" "$1/bin"
                cp -R "$2/root/usr" "$1"
                for command in deb-systemd-helper systemctl; do ln -s /bin/true "$1/bin/$command"; done
                dpkg-deb --info "$2"/target/packages/registry-haproxy_*.deb postinst | grep -v restart-service >"$1/postinst"
                DPKG_ROOT=$1 PATH=$1/bin:$PATH sh "$1/postinst" configure "$3"
                """;
        Launcher.Result result = Launcher.run(
                List.of("sh", "-ec", script, "configure", root.toString(), directory.toString(), previousVersion),
                Map.of(),
                "");
        assertThat(result.exit()).as(result.all()).isZero();
    }
}
