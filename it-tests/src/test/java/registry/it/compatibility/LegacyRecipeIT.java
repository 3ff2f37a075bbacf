package registry.it.compatibility;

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

/**
 * Runs a setup in the style of Consul 0.3: a check with the {@code script} key, and a watch whose handler writes an
 * HAProxy backend. {@code consul} is a symlink to the launcher. A sandbox allows the test to use the usual ports (80
 * and 8500) and paths (/tmp/consul and /etc/consul.d).
 */
@RequiresPrograms({"curl", "jq"})
final class LegacyRecipeIT {
    private static final Path FILES = Path.of("src/test/resources/legacy");

    /**
     * A replacement for the {@code service} command that logs its arguments, because the sandbox has no init system.
     */
    private static final String SERVICE = """
            #!/bin/sh
            echo "$@" >>/tmp/service.log
            """;

    /**
     * A command that prints how many outgoing packets were dropped because there was no route. The sandbox has no
     * default route, so every attempt to reach an external host increases this number.
     */
    private static final String PACKETS_WITHOUT_ROUTE =
            "awk '/^Ip:/ && !c {for (i = 1; i <= NF; i++) if ($i == \"OutNoRoutes\") c = i; next} /^Ip:/ {print $c}' /proc/net/snmp";

    private final List<Process> running = new ArrayList<>();
    private Sandbox sandbox;

    @TempDir
    private Path directory;

    @BeforeEach
    void openSandbox() {
        try {
            sandbox = Sandbox.open();
        } catch (IOException e) {
            Assumptions.abort(e.getMessage());
        }
    }

    @AfterEach
    void closeSandbox() throws Exception {
        for (Process process : running) {
            process.destroyForcibly().waitFor();
        }
        if (sandbox != null) {
            sandbox.close();
        }
    }

    @Test
    void watchReloadsHaproxyWhenScriptCheckFails() throws Exception {
        install("/usr/local/bin/write-backend.sh", Files.readString(FILES.resolve("write-backend.sh")), "755");
        install("/usr/local/bin/service", SERVICE, "755");
        sh("rm -rf /etc/consul.d");
        install("/etc/consul.d/shop.json", Files.readString(FILES.resolve("shop.json")), "644");
        // This command does not delete the directories from the host, because the sandbox mounts
        // an overlay file system on /tmp and /etc.
        sh("rm -rf /tmp/consul /etc/haproxy && mkdir /etc/haproxy");
        sh("ln -sf " + Launcher.registry() + " /usr/local/bin/consul");
        Process web =
                start("web", System.getProperty("java.home") + "/bin/jwebserver -b 127.0.0.1 -p 80 -d " + directory);

        start(
                "agent",
                "consul agent -server -bootstrap-expect 1 -data-dir /tmp/consul -node=shop1 -config-dir /etc/consul.d");
        await().untilAsserted(() -> assertThat(
                        outputOf("curl -s http://127.0.0.1:8500/v1/catalog/service/shop | jq -r '.[].Address'"))
                .as(log("agent"))
                .isEqualTo(Sandbox.ADDRESS));
        assertThat(outputOf("curl -s http://127.0.0.1:8500/v1/catalog/service/shop | jq -r '.[0].ServiceTags[0]'"))
                .isEqualTo("blue");

        Process watch = start("watch", "consul watch -type=service -service=shop /usr/local/bin/write-backend.sh");
        await().untilAsserted(() -> assertThat(reloads()).as(log("watch")).isPositive());
        // The handler rewrites the file when the check's first result arrives.
        String backend = "backend shop\n    server shop1 10.77.0.10:80 check\n";
        await().untilAsserted(() ->
                assertThat(sandbox.sh("cat /etc/haproxy/shop.cfg").out()).isEqualTo(backend));
        await().untilAsserted(() -> assertThat(checkStatus()).isEqualTo("passing"));

        long before = reloads();
        web.destroyForcibly().waitFor();
        await().untilAsserted(() -> assertThat(checkStatus()).isEqualTo("critical"));
        await().untilAsserted(() -> assertThat(reloads()).as(log("watch")).isGreaterThan(before));
        assertThat(watch.isAlive())
                .as("watch is still running\n%s", log("watch"))
                .isTrue();
        assertThat(outputOf(PACKETS_WITHOUT_ROUTE))
                .as("packets sent to external addresses")
                .isEqualTo("0");
    }

    private String checkStatus() {
        return outputOf("curl -s http://127.0.0.1:8500/v1/health/checks/shop | jq -r '.[].Status'");
    }

    /** Returns how many times the watch handler has run {@code service haproxy reload}. */
    private long reloads() {
        return sandbox.sh("cat /tmp/service.log")
                .out()
                .lines()
                .filter("haproxy reload"::equals)
                .count();
    }

    private void install(String path, String text, String mode) throws IOException {
        Path source = Files.writeString(directory.resolve(Path.of(path).getFileName()), text);
        sh("install -D -m " + mode + " " + source + " " + path);
    }

    private void sh(String line) {
        assertThat(sandbox.sh(line)).as(line).extracting(Launcher.Result::exit).isEqualTo(0);
    }

    /** Runs a shell command in the sandbox and returns its stripped output. */
    private String outputOf(String line) {
        return sandbox.sh(line).out().strip();
    }

    private Process start(String name, String line) throws IOException {
        Process process = sandbox.start(line, directory.resolve(name + ".log"));
        running.add(process);
        return process;
    }

    private String log(String name) throws IOException {
        return Files.readString(directory.resolve(name + ".log"));
    }
}
