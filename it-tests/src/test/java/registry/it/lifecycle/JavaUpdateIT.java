package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.OpenApi;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/** Tests running daemons whose Java runtime or installation has changed on disk. */
final class JavaUpdateIT {
    /**
     * Creates a runtime in $2 from links to the one in $1. The files from whose real paths Java derives its home
     * directory are copied.
     */
    private static final String COPY_RUNTIME = """
            cp -Rs "$1/." "$2"
            for file in bin/java lib/libjli.so lib/server/libjvm.so; do
                cp --remove-destination "$1/$file" "$2/$file"
            done
            """;

    private static final String HAPROXY_CONFIG = """
            agents: [http://%s]
            data_dir: data
            haproxy: {config: haproxy.cfg, socket: admin.sock}
            services: {web: {bind: "127.0.0.1:%d"}}
            """;

    @TempDir
    private Path directory;

    @TempDir
    private Path runtime;

    @Test
    @RequiresPrograms("haproxy")
    void agentControllerAndLockStartProcessesAfterJavaIsRemoved() throws Exception {
        sh(COPY_RUNTIME, Path.of(System.getProperty("java.home")), runtime);
        Path runs = Files.createFile(directory.resolve("runs"));
        try (AgentProcess agent = agentWithScript("echo >>" + runs).start()) {
            agent.put("/v1/session/create", "{\"LockDelay\": \"0s\"}");
            String holder = sessions(agent).at("/0/ID").asString();
            agent.put("/v1/kv/job/.lock?flags=3304740253564472344&acquire=" + holder, "");
            Process lock = start(Launcher.registry(), "lock", "-http-addr=" + agent.http(), "job", "true");
            Process controller = startController(agent);
            try {
                await().until(() -> sessions(agent).size() == 2);
                await().until(() -> log().contains("started HAProxy"));

                sh("rm -r \"$1/bin\" \"$2/lib\"", runtime, runtime);

                long before = Files.size(runs);
                await().until(() -> Files.size(runs) >= before + 2);
                controller.descendants().toList().forEach(ProcessHandle::destroyForcibly);
                await().until(() -> log().split("started HAProxy", -1).length > 2);
                agent.put("/v1/session/destroy/" + holder, "");
                assertThat(lock.waitFor()).as(log()).isZero();
            } finally {
                lock.destroy();
                controller.destroy();
                controller.waitFor();
            }
        }
    }

    @Test
    void agentServesAllRoutesAfterItsInstallationIsRemoved() throws Exception {
        Path home = directory.resolve("installation");
        sh("cp -a \"$1/.\" \"$2\"", Launcher.home(), home);
        sh(COPY_RUNTIME, Path.of(System.getProperty("java.home")), runtime);
        try (AgentProcess agent = AgentProcess.agent()
                .command(home.resolve("bin/registry"))
                .environment("REGISTRY_JAVA", runtime.toString())
                .with("ui_config", Map.of("enabled", true))
                .with("enable_debug", true)
                .prepare()) {
            agent.spawn();
            // The usual readiness check would start Javalin.
            await().ignoreExceptionsInstanceOf(IOException.class)
                    .until(() -> agent.get("/v1/health/node/n1").text().contains("passing"));

            sh("rm -rf \"$1\" \"$2\"/*", home, runtime);

            for (String path : List.of("/v1/status/leader", "/v1/agent/metrics", "/ui/")) {
                assertThat(agent.get(path).status())
                        .as("%s%n%s", path, agent.log())
                        .isEqualTo(200);
            }
            var check = Map.of("Name", "c", "Interval", "1s", "HTTP", "https://" + agent.http());
            agent.put("/v1/agent/check/register", Json.write(check));
            await().untilAsserted(() ->
                    assertThat(agent.get("/v1/agent/checks").text()).contains("tls: "));
            agent.put("/v1/snapshot", agent.get("/v1/snapshot").body());
            for (OpenApi.Operation operation : OpenApi.read(Path.of("..")).operations()) {
                String path = operation.path().replaceAll("\\{.*?}", "127.0.0.1:1");
                if (!path.matches("/v1/agent/(leave|monitor|metrics/stream)")) {
                    assertThat(agent.send(operation.method(), path, "").text())
                            .as(path)
                            .doesNotStartWith("Server Error")
                            .doesNotStartWith("Internal error");
                }
            }
            agent.put("/v1/agent/leave", "");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
            assertThat(agent.log()).doesNotContain("unexpectedly");
        }
    }

    private static JsonNode sessions(AgentProcess agent) throws Exception {
        return Json.mapper().readTree(agent.get("/v1/session/list").body());
    }

    private static void sh(String script, Path first, Path second) {
        var command = List.of("sh", "-ec", script, "sh", first.toString(), second.toString());
        assertThat(Launcher.run(command, Map.of(), "").all()).isEmpty();
    }

    private AgentProcess.Builder agentWithScript(String script) {
        var check = Map.of("name", "c", "interval", "1s", "args", List.of("sh", "-c", script));
        return AgentProcess.agent()
                .environment("REGISTRY_JAVA", runtime.toString())
                .with("check", check);
    }

    private Process startController(AgentProcess agent) throws IOException {
        Path config =
                Files.writeString(directory.resolve("lb.yaml"), HAPROXY_CONFIG.formatted(agent.http(), Ports.free()));
        return start(Launcher.registryHaproxy(), "run", "-exec", "-config=" + config);
    }

    private Process start(Path program, String... arguments) throws IOException {
        var builder = new ProcessBuilder(program.toString())
                .redirectErrorStream(true)
                .redirectOutput(Redirect.appendTo(directory.resolve("log").toFile()));
        builder.command().addAll(List.of(arguments));
        Launcher.removeConsulVariables(builder);
        builder.environment().put("REGISTRY_JAVA", runtime.toString());
        Process process = builder.start();
        CleanupReaper.killOnExit(process);
        return process;
    }

    private String log() throws IOException {
        return Files.readString(directory.resolve("log"));
    }
}
