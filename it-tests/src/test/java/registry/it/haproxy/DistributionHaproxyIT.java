package registry.it.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Launcher;
import registry.it.fixture.Sandbox;
import registry.testsupport.RequiresPrograms;

/** Tests the default paths and users in a sandbox, with an HAProxy that is started like that of Debian's unit. */
@RequiresPrograms({"haproxy", "curl", "setpriv"})
class DistributionHaproxyIT {
    private static final String SETUP = """
            set -e
            mkdir -p /etc/haproxy
            for dir in /run /var/lib /etc/haproxy; do mount -t tmpfs -o mode=755 none $dir; done
            id haproxy || useradd --system --user-group haproxy
            install -d -o haproxy -g haproxy -m 2775 /run/haproxy
            printf 'global\\n stats socket /run/haproxy/admin.sock level admin\\n' >/etc/haproxy/haproxy.cfg
            """;
    private static final String HAPROXY = "haproxy -W -db -f /etc/haproxy/haproxy.cfg";
    private static final String MASTER_SOCKET = " -S /run/haproxy-master.sock";

    @TempDir
    private Path directory;

    private final List<Process> running = new ArrayList<>();
    private Sandbox sandbox;

    @BeforeEach
    void startAgent() throws IOException {
        try {
            sandbox = Sandbox.open();
        } catch (IOException e) {
            Assumptions.abort(e.getMessage());
        }
        sh(SETUP);
        start(Launcher.registry() + " agent -dev");
        awaitSuccess("curl -fsX PUT localhost:8500/v1/agent/service/register -d '{\"Name\": \"web\", \"Port\": 8500}'");
    }

    @AfterEach
    void stopAll() throws InterruptedException {
        for (Process process : running.reversed()) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly().waitFor();
        }
        if (sandbox != null) {
            sandbox.close();
        }
    }

    @Test
    void readmeFileServesWithoutRootWorkersAndFindsLateMasterSocket() throws Exception {
        String readme = Files.readString(Path.of("../README.md")).replaceFirst("(?s).*?```yaml\n(.*?)```.*", "$1");
        configure(readme);
        Process first = start(HAPROXY);
        startController();
        awaitSuccess(controller("status") + " | grep 'reload HAProxy manually'");
        sh("kill -USR2 " + first.pid());
        awaitSite(80);
        awaitWorkers(first, "haproxy");

        first.destroy();
        first.waitFor();
        Process second = start(HAPROXY + MASTER_SOCKET);
        awaitSite(80);
        configure(readme.replace(":80", ":81"));
        sh(controller("reload"));
        awaitSite(81);
        awaitWorkers(second, "haproxy");
    }

    /** A reload passes on the internal sockets, which only root could use before. */
    @Test
    void reachesBackupAfterWorkersHaveGivenUpRoot() throws Exception {
        String services = "services: {main: {bind: ':80', backup: web}, web: {}}\n";
        configure(services + "haproxy: {global: [user root, group root]}");
        Process haproxy = start(HAPROXY + MASTER_SOCKET);
        startController();
        awaitSite(80);
        awaitWorkers(haproxy, "root");

        configure(services);
        sh(controller("reload"));
        awaitWorkers(haproxy, "haproxy");
        awaitSite(80);
    }

    @Test
    void addsUserOnlyWhereHaproxyCanSwitchToIt() throws Exception {
        sh("install -d -m 700 /run/private; install -d -m 1777 /run/shared; install -d /run/other");
        sh("printf 'global\\n nbthread 1\\n' >/etc/haproxy/own.tmpl; echo '@frontends' >/etc/haproxy/other.tmpl");
        for (String haproxy : List.of(
                "socket: /run/other/s",
                "socket: /run/private/s",
                "socket: /run/shared/s",
                "template: haproxy/other.tmpl",
                "template: haproxy/own.tmpl",
                "global: [insecure-fork-wanted, external-check]",
                "config: /run/haproxy/haproxy.cfg")) {
            configure("{services: {web: {bind: ':80'}}, haproxy: {%s}}".formatted(haproxy));
            assertThat(sh(controller("dry-run")).contains("user haproxy"))
                    .as(haproxy)
                    .isEqualTo(haproxy.contains("other"));
        }
    }

    @Test
    void supervisesHaproxyAsRootWithoutCapabilityToSwitchUser() throws Exception {
        sh("chown root:root /run/haproxy; chmod 755 /run/haproxy");
        configure("services: {web: {bind: ':8080'}}");

        start("setpriv --bounding-set -setuid,-setgid --inh-caps -all " + controller("run -exec"));

        awaitSite(8080);
    }

    @Test
    void rootReloadsUnprivilegedController() throws Exception {
        sh("chmod 1777 /tmp");
        sh("chown haproxy /etc/haproxy /etc/haproxy/haproxy.cfg; install -d -o haproxy /var/lib/registry-haproxy");
        configure("services: {web: {bind: ':8080'}}");
        // The capability lets that user read the distribution wherever it was built.
        start("setpriv --reuid haproxy --regid haproxy --clear-groups --inh-caps +dac_read_search "
                + "--ambient-caps +dac_read_search " + controller("run -exec"));
        awaitSite(8080);

        configure("services: {web: {bind: ':8081'}}");

        assertThat(sh(controller("reload"))).contains("is in effect");
        awaitSite(8081);
    }

    @Test
    void warnsIfLineKeepsWorkersAsRootWithoutExplicitUser() throws Exception {
        for (String global : List.of("external-check", "external-check, user root", "nbthread 1")) {
            configure("{services: {web: {bind: ':80'}}, haproxy: {global: [%s]}}".formatted(global));
            assertThat(sh(controller("check") + " 2>&1").contains("workers run as root"))
                    .as(global)
                    .isEqualTo(global.equals("external-check"));
        }
    }

    @Test
    void givesLockToOwnerOfConfigurationDirectory() throws Exception {
        sh("chown haproxy /etc/haproxy");
        configure("services: {web: {bind: ':80'}}");

        startController();

        awaitSuccess("stat -c '%U %a' /etc/haproxy/haproxy.cfg.lock | grep -x 'haproxy 600'");
    }

    @Test
    void doesNotStartIfLockBelongsToAnotherUser() throws Exception {
        configure("services: {web: {bind: ':80'}}");
        sh("install -o haproxy -m 600 /dev/null /etc/haproxy/haproxy.cfg.lock");

        Launcher.Result result = sandbox.sh(
                "setpriv --bounding-set -dac_override,-dac_read_search --inh-caps -all " + controller("run"));

        assertThat(result.exit()).isNotZero();
        assertThat(result.all()).contains("haproxy.cfg.lock belongs to another user");
    }

    private void configure(String yaml) throws IOException {
        sh("cat >/etc/registry-haproxy.yaml <<'EOF'\n" + yaml + "\nEOF");
    }

    private static String controller(String command) {
        return Launcher.registryHaproxy() + " " + command;
    }

    private void startController() throws IOException {
        start(controller("run"));
    }

    private Process start(String command) throws IOException {
        running.add(sandbox.start(command, directory.resolve(running.size() + ".log")));
        return running.getLast();
    }

    private String sh(String command) {
        Launcher.Result result = sandbox.sh(command);
        assertThat(result.exit()).as("%s: %s", command, result).isZero();
        return result.out();
    }

    private void awaitSuccess(String command) {
        await().untilAsserted(() -> sh(command));
    }

    private void awaitSite(int port) {
        awaitSuccess("curl -fs 127.0.0.1:" + port + "/v1/status/leader");
    }

    /** Reads the user's name in the sandbox, which may have created that user. */
    private void awaitWorkers(Process master, String user) {
        await().untilAsserted(() -> assertThat(master.children()
                        .map(worker -> sh("id -nu $(awk '/^Uid/ {print $2}' /proc/%d/status)".formatted(worker.pid()))
                                .strip()))
                .containsExactly(user));
    }
}
