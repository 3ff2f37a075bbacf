package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Sandbox;
import registry.testsupport.RequiresPrograms;

/** Tests which checks may reach a link-local address. The address exists only in the test's network namespace. */
@RequiresPrograms({"curl", "jq", "haproxy"})
final class LinkLocalChecksIT {
    private static final String TARGET = """
            defaults
                mode http
                timeout client 10s
            frontend target
                bind :8080
                http-request redirect location http://169.254.7.7:8080/ if { path /redirect }
                http-request return status 200
            """;

    private static final String SETTINGS = """
            enable_link_local_checks = %s
            check { name = "file", tcp = "169.254.7.7:8080", interval = "1s" }
            """;

    private static final String SERVICE = """
            {"Name": "web", "Checks": [
              {"CheckID": "tcp", "TCP": "169.254.7.7:8080", "Interval": "1s"},
              {"CheckID": "http", "HTTP": "http://169.254.7.7:8080/", "Interval": "1s"},
              {"CheckID": "redirect", "HTTP": "http://127.0.0.1:8080/redirect", "Interval": "1s"}]}
            """;

    private final List<Process> processes = new ArrayList<>();

    @TempDir
    private Path directory;

    @AfterEach
    void stop() throws InterruptedException {
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlyApiChecksNeedTheSetting(boolean enabled) throws Exception {
        Path target = Files.writeString(directory.resolve("haproxy.cfg"), TARGET);
        Path settings = Files.writeString(directory.resolve("agent.hcl"), SETTINGS.formatted(enabled));
        Path service = Files.writeString(directory.resolve("web.json"), SERVICE);
        try (Sandbox sandbox = openSandbox()) {
            assertThat(sandbox.sh("ip addr add 169.254.7.7/32 dev lo").exit()).isZero();
            processes.add(sandbox.start("haproxy -db -f '%s'".formatted(target), directory.resolve("haproxy.log")));
            processes.add(sandbox.start(
                    "'%s' agent -dev -config-file '%s'".formatted(Launcher.registry(), settings),
                    directory.resolve("agent.log")));
            String register = "curl -sf -T '%s' http://127.0.0.1:8500/v1/agent/service/register".formatted(service);
            await().until(() -> sandbox.sh(register).exit() == 0);

            await().untilAsserted(() -> assertThat(result(sandbox, "file")).startsWith("passing"));
            for (String id : List.of("tcp", "http", "redirect")) {
                await().untilAsserted(() -> assertThat(result(sandbox, id))
                        .as(id)
                        .containsPattern(enabled ? "^passing" : "^critical .*169.254.7.7 is a link-local address"));
            }
        }
    }

    private static Sandbox openSandbox() {
        try {
            return Sandbox.open();
        } catch (IOException e) {
            return Assumptions.abort(e.getMessage());
        }
    }

    private static String result(Sandbox sandbox, String id) {
        return sandbox.sh("curl -s http://127.0.0.1:8500/v1/agent/checks | jq -r '.%s | .Status + \" \" + .Output'"
                        .formatted(id))
                .all();
    }
}
