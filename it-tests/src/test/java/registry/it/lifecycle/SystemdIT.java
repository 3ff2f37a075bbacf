package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;

/** Tests an agent that runs under systemd: its notifications, its log and how it is stopped. */
final class SystemdIT {
    /**
     * A script that prints each notification as one line. It is written in Python because the JDK does not support Unix
     * datagram sockets.
     */
    private static final String LISTENER = """
            import socket, sys
            s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
            s.bind(sys.argv[1])
            while True:
                print(s.recv(4096).decode().replace("\\n", " "), flush=True)
            """;

    @TempDir
    private Path directory;

    @Test
    @RequiresPrograms("python3")
    void notifiesSystemdAndLogsNoSecrets() throws Exception {
        Path socket = directory.resolve("notify");
        Path notifications = directory.resolve("heard");
        Process systemd = new ProcessBuilder("python3", "-c", LISTENER, socket.toString())
                .redirectErrorStream(true)
                .redirectOutput(notifications.toFile())
                .start();
        CleanupReaper.killOnExit(systemd);
        Path consulD = Files.createDirectory(directory.resolve("consul.d"));
        Path definitions = consulD.resolve("web.json");
        Files.writeString(definitions, definitions(":1"));
        try (AgentProcess agent = AgentProcess.agent()
                .with("log_level", "trace")
                .with("log_file", directory + "/logs/")
                .with("encrypt", "U0VDUkVULVNFQ1JFVC1TRUNSRVQtU0VDUkVULVNFQ1I=")
                .with("retry_join", List.of("provider=none secret_access_key=SECRET"))
                .with("acl", Map.of("tokens", Map.of("agent", "SECRET")))
                .with("telemetry", Map.of("prometheus_retention_time", "5m", "disable_hostname", true))
                .arguments("-config-dir", consulD.toString())
                .environment("NOTIFY_SOCKET", socket.toString())
                .environment("WATCHDOG_USEC", "3000000")
                .prepare()) {
            await().until(() -> Files.exists(socket));
            agent.restart();
            await().untilAsserted(() -> assertThat(notifications)
                    .content()
                    .contains("READY=1\n")
                    .contains("STATUS=leader n1, 1 server, 1 service\n", "WATCHDOG=1\n"));

            agent.signal("HUP");
            await().untilAsserted(() -> assertThat(notifications)
                    .content()
                    .containsPattern("RELOADING=1 MONOTONIC_USEC=\\d+\n(.*\n)*READY=1\n"));
            for (String invalidValue : List.of("1234567890", "SECRETSECRETSECRET")) {
                Files.writeString(definitions, definitions("").replace("\"SECRET\"", invalidValue));
                agent.signal("HUP");
            }
            await().untilAsserted(() ->
                    assertThat(agent.log().split("reload failed", -1)).hasSizeGreaterThanOrEqualTo(2));

            agent.signal("TERM");
            assertThat(agent.awaitExit(WAIT_TIMEOUT))
                    .as("exit code after SIGTERM")
                    .isZero();
            await().untilAsserted(() -> assertThat(notifications).content().contains("STOPPING=1\n"));
            assertThat(directory.resolve("logs/consul.log"))
                    .content()
                    .contains("agent started")
                    .satisfies(SystemdIT::assertContainsNoSecret);
            assertThat(agent.log()).satisfies(SystemdIT::assertContainsNoSecret);
        } finally {
            systemd.destroyForcibly();
        }
    }

    @Test
    void stopDoesNotFailRunningChecks() throws Exception {
        Path started = directory.resolve("started");
        try (AgentProcess agent =
                AgentProcess.agent().with("enable_script_checks", true).start()) {
            agent.put("/v1/agent/service/register", """
                    {"Name": "web", "Checks": [
                        {"CheckID": "api", "Status": "passing", "Interval": "1s", "Timeout": "1h",
                         "HTTP": "http://127.0.0.1:%d/v1/kv/absent?index=999999999"},
                        {"CheckID": "script", "Status": "passing", "Interval": "1s", "Timeout": "1h",
                         "Args": ["sh", "-c", "touch %s; sleep 600"]}]}
                    """.formatted(agent.httpPort(), started));
            agent.put("/v1/agent/check/run/api", "");
            await().until(() -> Files.exists(started));

            // See systemd.kill(5). By default, every process of the unit receives the signal.
            Path unit = Launcher.home().resolve("etc/systemd/registry.service");
            if (!Files.readAllLines(unit).contains("KillMode=mixed")) {
                agent.process().descendants().forEach(ProcessHandle::destroy);
            }
            agent.signal("TERM");

            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
            assertThat(agent.log().lines().filter(line -> line.contains("check is now")))
                    .isEmpty();
        }
    }

    private static void assertContainsNoSecret(String log) {
        assertThat(log.lines().filter(line -> line.matches(".*(SECRET|U0VDUkVU|1234567890).*")))
                .isEmpty();
    }

    /**
     * Returns a JSON configuration with a service and a watch. Both definitions contain secrets, and both cause HTTP
     * requests that are expected to fail.
     */
    private static String definitions(String port) throws IOException {
        return """
        {"service": {"name": "web", "token": "SECRET", "checks": [{
            "http": "http://user:SECRET@127.0.0.1%1$s/SECRET", "interval": "1s",
            "header": {"Authorization": ["SECRET"]}}]},
         "watches": [{"type": "services", "token": "SECRET", "handler_type": "http",
            "http_handler_config": {"path": "http://user:SECRET@127.0.0.1%1$s/SECRET"}}]}
        """.formatted(port);
    }
}
