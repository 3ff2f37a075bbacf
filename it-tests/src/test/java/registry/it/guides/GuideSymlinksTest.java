package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;

/**
 * Runs commands of the guides as root in a directory where the agent's user, here {@code daemon}, can create symbolic
 * links. The directory itself is behind a link that the operator has created.
 */
@Tag("verify")
class GuideSymlinksTest {
    @TempDir
    private Path directory;

    @BeforeEach
    void createDirectories() {
        assumeTrue("root".equals(System.getProperty("user.name")), "only root can switch users");
        sh("chmod 755 .; install -d -o daemon disk; ln -s disk agent; echo original >private");
        assumeTrue(
                trySh("runuser -u daemon -- ls " + directory).exit() == 0,
                "other users cannot read the temporary directory");
    }

    @ParameterizedTest
    @CsvSource({
        "outage-recovery.md, Recover from lost quorum, raft/peers.json",
        "acl-tokens.md, Reset the ACL bootstrap, acl-bootstrap-reset"
    })
    void writesFileForAgentButNotThroughItsLink(String guide, String heading, String file) throws IOException {
        String block = block(guide, heading, file);
        sh("umask 022\n" + block);
        assertThat(asAgent("cat agent/" + file)).isNotEmpty();

        asAgent("ln -sf $PWD/private agent/" + file);
        assertThat(trySh(block).exit()).isNotZero();
        assertThat(directory.resolve("private")).hasContent("original");
    }

    @Test
    void makesKeyReadableButNotTargetOfLink() throws IOException {
        String block = block("tls.md", "Create a certificate authority and certificates", "chmod");
        sh("echo key >agent/node-key.pem");
        sh(block);
        assertThat(asAgent("cat agent/node-key.pem")).isEqualTo("key\n");
        assertThat(sh("stat -c %U:%a agent/node-key.pem")).isEqualTo("root:640\n");

        asAgent("ln -s $PWD/private agent/linked-key.pem");
        trySh(block);
        assertThat(sh("stat -c '%u:%g %a' private")).isEqualTo("0:0 600\n");
    }

    private String block(String guide, String heading, String fragment) throws IOException {
        return new GuideOperator(_ -> {})
                .follow(guide, heading)
                .block(fragment)
                .replace(" registry", " daemon")
                .replace("systemctl", "true")
                .replaceAll("/var/lib/registry|/etc/consul.d", directory + "/agent");
    }

    private String asAgent(String command) {
        return sh("runuser -u daemon -- " + command);
    }

    private String sh(String script) {
        Launcher.Result result = trySh(script);
        assertThat(result.exit()).as("%s%n%s", script, result.all()).isZero();
        return result.out();
    }

    private Launcher.Result trySh(String script) {
        String prefix = "PATH=$PATH:/usr/sbin; umask 077; cd " + directory + "\n";
        return Launcher.run(List.of("sh", "-ec", prefix + script), Map.of(), "");
    }
}
