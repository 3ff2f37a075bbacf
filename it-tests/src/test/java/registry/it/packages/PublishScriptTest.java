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
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;

/**
 * Tests the scripts of the release workflow in a temporary directory. The commands that need GitHub, Sigstore or a
 * container engine are replaced by stubs.
 */
final class PublishScriptTest {
    private static final Path SOURCE = Path.of("..").toAbsolutePath();

    @TempDir
    private Path directory;

    @BeforeEach
    void copyScripts() {
        assertThat(sh("", "tar -C \"$SOURCE\" -c --exclude=website dev | tar -x")
                        .exit())
                .isZero();
    }

    private Result sh(String tag, String script) {
        return Launcher.run(
                List.of("bash", "-ec", "cd \"$0\"; " + script, directory.toString()),
                Map.of(
                        "SOURCE",
                        SOURCE.toString(),
                        "PATH",
                        directory.resolve("bin") + ":" + System.getenv("PATH"),
                        "JAVA_HOME",
                        directory.toString(),
                        "GITHUB_REPOSITORY",
                        "Acme/Tools",
                        "GITHUB_REF_NAME",
                        tag,
                        "GITHUB_ACTOR",
                        "ann",
                        "GH_TOKEN",
                        "token",
                        "TEST_KIT_GROUP_ID",
                        ""),
                "");
    }

    private Path write(String name, String text) throws IOException {
        Path file = directory.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, text);
    }

    private void writeStub(String name, String script) throws IOException {
        Files.setPosixFilePermissions(
                write("bin/" + name, "#!/bin/sh\necho " + name + " \"$@\" >>calls\n" + script),
                PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    @ParameterizedTest
    @CsvSource({
        "v1.2.0, 1.2.0, 99.0.1, ''",
        "v1.2.0-rc.1, 1.2.0-rc.1, 99, ''",
        "v1.2.0, 1.2.0, 25.0.3, a release requires",
        "v1.2.0, 1.2.0, 25, a release requires",
        "v1.2.0, 1.2.0-SNAPSHOT, 99, does not match",
        "v1.2.0-SNAPSHOT, 1.2.0-SNAPSHOT, 99, invalid tag",
        "v1.2.1, 1.2.1, 99, has no section"
    })
    void checksTagChangelogAndJavaVersion(String tag, String version, String java, String error) throws IOException {
        write("pom.xml", "  <version>" + version + "</version>\n");
        write("CHANGELOG.md", "## 1.2.10\n\nLater.\n\n## 1.2.0\n\nChanges.\n");
        write("release", "JAVA_VERSION=\"" + java + "\"\n");
        writeStub("javac", "");

        Result result = sh(tag, "dev/release/publish.sh check");

        assertThat(result.all()).contains(error);
        assertThat(result.exit()).as(result.all()).isEqualTo(error.isEmpty() ? 0 : 1);
    }

    @ParameterizedTest
    @CsvSource({
        "v0.9.0, '', true",
        "v0.10.0, v0.9.1 v0.9.0, true",
        "v0.10.0, v0.10.0 v0.9.0, true",
        "v0.9.2, v0.9.1 v0.10.0, false",
        "v1.0.0-rc.1, v0.9.0, false"
    })
    void signsEveryImageAndMovesLatestOnlyForNewestFinalVersion(String tag, String published, boolean latest)
            throws IOException {
        writeStub("gh", "echo " + published);
        writeStub("docker", "");
        writeStub("jq", "cat; echo sha256:1");
        writeStub("cosign", "");

        Result result = sh(tag, "dev/release/publish.sh release");

        assertThat(result.exit()).as(result.all()).isZero();
        String calls = Files.readString(directory.resolve("calls"));
        assertThat(calls).contains("--latest=" + latest + " --prerelease=" + tag.contains("-"));
        for (String image : List.of("ghcr.io/acme/registry-agent", "ghcr.io/acme/registry-haproxy")) {
            assertThat(calls).contains("cosign sign --yes --recursive " + image + "@sha256:1");
            assertThat(calls.contains(image + ":latest")).as(calls).isEqualTo(latest);
        }
    }

    @Test
    void collectsPackagesWithChecksumsAndReleaseNotes() throws IOException {
        String name = "registry_1.2.0-rc.1_amd64.deb";
        String testKit = "test-kit/io/github/acme/registry/test-kit/1.2.0/test-kit-1.2.0";
        write("CHANGELOG.md", """
                ## 1.2.0

                See the [guide](docs/guide.md).

                ## Upgrade from a development build

                Rename a setting.
                """);
        for (String part : List.of("x86_64/SHA256SUMS", "aarch64/SHA256SUMS", testKit + ".jar", testKit + ".pom")) {
            write("target/parts/release-" + part, "");
        }
        write("target/parts/release-x86_64/" + name.replace("-rc", "~rc"), "");

        Result result = sh("v1.2.0", "dev/release/publish.sh collect");

        assertThat(result.exit()).as(result.all()).isZero();
        String checksums = Files.readString(directory.resolve("target/publish/files/SHA256SUMS"));
        assertThat(checksums).contains(name);
        assertThat(directory.resolve("target/publish/notes.md"))
                .content()
                .contains("/Acme/Tools/blob/main/docs/guide.md)")
                .doesNotContain("development build", "Rename a setting");
    }

    @Test
    void publishesNothingIfReleasesCannotBeListed() throws IOException {
        writeStub("gh", "exit 1");
        writeStub("cosign", "");

        assertThat(sh("v0.9.0", "dev/release/publish.sh release").exit()).isNotZero();
        assertThat(Files.readAllLines(directory.resolve("calls"))).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({"v1.0.0-rc.1, '', true", "v1.1.0-rc.1, v1.0.0, false", "v1.1.0, v1.0.0, true", "v1.0.1, v1.1.0, false"})
    void publishesSiteForNewestFinalVersionOrEarlierCandidate(String tag, String published, String expected)
            throws IOException {
        writeStub("gh", "echo " + published);

        assertThat(sh(tag, "dev/release/publish.sh replaces-site").all().strip())
                .isEqualTo(expected);
    }

    @Test
    void fillsInEveryPlaceholderOfDocumentation() throws IOException {
        String earlier = "dev/release/fill-placeholders.sh Other/Fork 1.1.0-rc.1 org.other";
        String fill = "dev/release/fill-placeholders.sh Acme/Tools 1.2.0 org.acme";
        Result result = sh("", "cp -R \"$SOURCE\"/{README.md,CHANGELOG.md,deploy,docs} .; " + earlier + "; " + fill);

        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(sh("", "grep -rE 'Other/Fork|ghcr.io/other|1.1.0-rc' README.md deploy docs")
                        .all())
                .isEmpty();
        assertThat(Files.readAllLines(directory.resolve("README.md")))
                .filteredOn(line -> line.matches("(docker|make) run .*"))
                .first()
                .asString()
                .endsWith(" ghcr.io/acme/registry-agent:1.2.0");
        assertThat(directory.resolve("deploy/compose/compose.yaml"))
                .content()
                .contains("ghcr.io/acme/registry-agent:1.2.0", "ghcr.io/acme/registry-haproxy:1.2.0")
                .doesNotContain("pull_policy");
        assertThat(directory.resolve("deploy/kubernetes/kustomization.yaml"))
                .content()
                .contains("newName: ghcr.io/acme/registry-agent\n", "newTag: 1.2.0\n")
                .doesNotContain("OWNER");
        assertThat(directory.resolve("docs/guides/containers.md"))
                .content()
                .contains("ghcr.io/acme/registry-agent", "downloads the published images");
        for (String guide : List.of("containers.md", "testing.md")) {
            String text = Files.readString(directory.resolve("docs/guides").resolve(guide));
            assertThat(text.replace("\\\n", "").lines())
                    .filteredOn(line -> line.matches("(docker run |new Consul).*"))
                    .isNotEmpty()
                    .allMatch(line -> line.matches(".*ghcr.io/acme/registry-\\w+:1.2.0([ \"].*)?"));
        }
        assertThat(directory.resolve("docs/getting-started/install.md"))
                .content()
                .contains("repository=Acme/Tools version=1.2.0")
                .doesNotContain("No release");
        assertThat(directory.resolve("docs/guides/testing.md"))
                .content()
                .contains("<groupId>org.acme</groupId>", "<version>1.2.0</version>");

        write("docs/new.md", "See https://OWNER.github.io.\n");
        assertThat(sh("", fill).all()).contains("docs/new.md:1:", "failed to fill in");
    }

    @Test
    void workflowsPinEveryActionToCommit() {
        assertThat(sh("", "grep -rh 'uses: [^.]' \"$SOURCE/.github/workflows\"")
                        .out()
                        .lines())
                .isNotEmpty()
                .allMatch(line -> line.matches(".*@[0-9a-f]{40} # v.*"));
    }
}
