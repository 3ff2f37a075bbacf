package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;
import registry.testsupport.RequiresPrograms;

/**
 * Tests what the Makefile installs, with stubs for the package managers and the build.
 * {@code dev/test/first-run-test.sh} uses the real programs.
 */
@Tag("verify")
@RequiresPrograms({"make", "script"})
final class BuildToolsTest {
    /** Creates a checkout that sees none of the host's build tools. */
    private static final String CREATE_HOST = """
            tar -C "$SOURCE" -c --exclude=website Makefile dev | tar -x
            sed -i '/^export PATH/s,:/usr/sbin:/sbin,,' Makefile
            sed -i "s,/usr/lib/jvm,$PWD/jvm," dev/build/find-jdk.sh
            sed -i 's,for service in .*;,for service in haproxy.service;,' dev/install/*.sh
            sed -i "s,/etc/ssl/certs/java,$PWD," dev/install/*.sh
            echo host >cacerts
            echo 'mkdir -p $1' | tee dev/build/dist.sh dev/build/aot.sh
            echo 'echo "demo uses $JAVA_HOME"' >dev/run.sh
            mkdir -p bin jdk/bin jdk/lib/security jvm
            cp $(type -P bash cp date dirname env find ln make mkdir mktemp rm script sed sh tail touch true) bin
            cp bin/true jdk/bin/javac
            echo 'JAVA_VERSION="25"' >jdk/release
            touch installed calls

            stub() { echo "#!/bin/sh" >bin/$1; echo "$2" >>bin/$1; chmod +x bin/$1; }
            stub mvn 'echo Apache Maven ${MAVEN-3.10.0}'
            stub id 'echo ${ID-1000}'
            stub systemctl 'echo systemctl $* >>calls'
            stub sudo 'echo sudo $1 >>calls; [ $1 != -n ] || shift; [ "$FAIL" != sudo ] && "$@"'
            stub micromamba '
                mkdir -p target/jdk/lib; cp -R jdk target/jdk/lib/jvm; [ "$FAIL" != micromamba ]'
            stub apt-get '
                case $* in
                    *satisfy*${UNAVAILABLE-none}*) exit 100 ;;
                    *download-only*) [ "$FAIL" != download ] ;;
                    install*)
                        for word; do
                            case $word in
                                install | -*) continue ;;
                                *jdk*) cp -R jdk jvm ;;
                                *) cp bin/true bin/$word ;;
                            esac
                            echo $word >>installed
                        done ;;
                esac'
            """;

    /** Serves an archive of a Maven that records its calls, and pins the checksum of that archive. */
    private static final String SERVE_MAVEN = """
            home=apache-maven-$(sed -n 's/^version=//p' dev/install/maven.sh)
            mkdir -p $home/bin
            printf '#!/bin/sh\\necho Apache Maven 3.10.0; echo downloaded mvn $1 >>calls' >$home/bin/mvn
            chmod +x $home/bin/mvn
            tar -czf archive $home
            sed -i "s/^sha512=.*/sha512=$(sha512sum <archive | cut -d' ' -f1)/" dev/install/maven.sh
            printf '#!/bin/sh\\nwhile [ $1 != --output ]; do shift; done; cp archive $2' >bin/curl
            chmod +x bin/curl
            cp $(type -P gzip mv sha512sum tar) bin
            """;

    @TempDir
    private Path directory;

    @BeforeEach
    void createHost() {
        succeeds(bash(CREATE_HOST));
    }

    @Test
    void installsOnlyWhatTargetLacks() throws IOException {
        assertThat(succeeds(onHost("make test"))).contains("sudo apt-get install", "default Java");
        assertThat(lines("installed")).containsExactly("openjdk-25-jdk-headless", "python3", "curl");
        assertThat(lines("calls")).containsOnly("sudo -n");

        assertThat(succeeds(onHost(">installed >calls; ID=0 make run")))
                .contains("demo uses " + directory.resolve("jvm/jdk"))
                .doesNotContain("default Java");
        assertThat(lines("installed")).containsExactly("haproxy");
        assertThat(lines("calls")).containsExactly("systemctl disable --now haproxy");

        succeeds(onHost("rm bin/apt-get bin/sudo bin/micromamba; make test run"));
    }

    @Test
    void installsJdkInCheckoutIfAptHasNone() throws IOException {
        assertThat(succeeds(onHost("UNAVAILABLE=jdk make run")))
                .contains("demo uses " + directory.toRealPath().resolve("target/jdk/lib/jvm"));
        assertThat(lines("installed")).containsExactly("python3", "curl", "haproxy");
        assertThat(lines("target/jdk/lib/jvm/lib/security/cacerts")).containsExactly("host");

        succeeds(onHost("rm -r target bin/apt-get bin/sudo; make run"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"rm bin/mvn;", "MAVEN=3.9.16"})
    void downloadsMavenOnceIfHostHasNoRecentOne(String host) throws IOException {
        succeeds(bash(SERVE_MAVEN));

        succeeds(onHost(host + " make run"));
        assertThat(lines("calls")).contains("downloaded mvn -q");

        succeeds(onHost("rm archive; MAVEN=3.9.16 make run"));
    }

    @Test
    void rejectsMavenWithWrongChecksum() {
        succeeds(bash(SERVE_MAVEN + "echo >>archive"));

        Result result = onHost("MAVEN=3.9.16 make run");

        assertThat(result.exit()).isNotZero();
        assertThat(result.err()).contains("checksum", "https://maven.apache.org");
        assertThat(directory.resolve("target")).isEmptyDirectory();
    }

    @ParameterizedTest
    @CsvSource({
        "rm bin/micromamba; UNAVAILABLE=jdk, micromamba was not found",
        "UNAVAILABLE=jdk FAIL=micromamba, micromamba could not",
        "UNAVAILABLE=jdk FAIL=sudo, apt needs root",
        "UNAVAILABLE=jdk FAIL=download, could not download",
        "UNAVAILABLE=python3, no suitable python3",
        "rm bin/apt-get;, no suitable python3",
        "touch haproxy.service;, haproxy.service exists"
    })
    void installsNothingUnlessEverythingIsAvailable(String host, String cause) throws IOException {
        Result result = onHost(host + " make run");

        assertThat(result.exit()).isNotZero();
        assertThat(result.err()).contains(cause, "https://adoptium.net", "python3", "curl", "haproxy");
        assertThat(lines("installed")).isEmpty();
        assertThat(directory.resolve("target/jdk")).doesNotExist();
    }

    @Test
    void asksOnTerminalEvenIfOutputIsRedirected() throws IOException {
        String make = " | script -qec 'make test >log 2>&1' /dev/null";

        assertThat(onHost("echo n" + make).out()).contains("apt-get install", "Continue?");
        assertThat(lines("calls")).isEmpty();

        succeeds(onHost("echo y" + make));
        assertThat(lines("calls")).containsOnly("sudo env");
    }

    @Test
    void otherTargetsOnlyReportWhatIsMissing() throws IOException {
        assertThat(onHost("make build").err()).contains("JDK 25", "https://adoptium.net");
        assertThat(onHost("cp -R jdk jvm; rm bin/mvn; make build").err()).contains("install Maven 3.10");
        succeeds(onHost("cp bin/true bin/mvn; make build"));
        assertThat(onHost("make verify").err()).contains("install Python 3");
        assertThat(lines("installed")).isEmpty();
    }

    private Result onHost(String commands) {
        return bash("env -i PATH=\"$PWD/bin\" sh -c \"" + commands + "\"");
    }

    private Result bash(String script) {
        return Launcher.run(
                List.of("bash", "-ec", "cd \"$0\"; " + script, directory.toString()),
                Map.of("SOURCE", Path.of("..").toAbsolutePath().toString()),
                "");
    }

    private static String succeeds(Result result) {
        assertThat(result.exit()).as(result.all()).isZero();
        return result.out();
    }

    private List<String> lines(String file) throws IOException {
        return Files.readAllLines(directory.resolve(file));
    }
}
