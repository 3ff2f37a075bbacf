package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.junit.jupiter.api.parallel.ExecutionMode.CONCURRENT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import registry.common.os.TextFiles;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** Tests an agent that can start neither threads nor processes for a while. */
@Execution(CONCURRENT)
final class ProcessLimitIT {
    /** The limit does not apply to root. The capability gives the other user access to the test's files. */
    private static final List<String> AS_OTHER_USER = List.of(
            "setpriv",
            "--reuid=54329",
            "--securebits=+no_setuid_fixup",
            "--inh-caps=+dac_override",
            "--ambient-caps=+dac_override");

    @Test
    void checksFailAtTheLimitAndRecoverAfterward() throws Exception {
        assumeTrue("root".equals(System.getProperty("user.name")), "only root can switch users");
        ServerSocket application = listen(0);
        List<?> checks = List.of(
                Map.of("name", "tcp", "tcp", "127.0.0.1:" + application.getLocalPort(), "interval", "1s"),
                Map.of("name", "script", "args", List.of("true"), "interval", "1h"));
        try (application;
                AgentProcess agent = AgentProcess.agent()
                        .commandPrefix(AS_OTHER_USER)
                        // More carriers than an idle agent starts on demand.
                        .environment("REGISTRY_JAVA_OPTS", "-Djdk.virtualThreadScheduler.parallelism=16")
                        .with("checks", checks)
                        // A server's periodic writes would keep an idle thread available.
                        .with("server", false)
                        .without("bootstrap_expect")
                        .prepare()) {
            agent.spawn();
            awaitStatus(agent, "tcp", "passing");
            awaitStatus(agent, "script", "passing");
            await().ignoreExceptions().until(() -> countThreads(agent, "disk-io") == 0);

            setProcessLimit(agent, 1);
            application.close();
            agent.put("/v1/agent/check/run/script", "");

            awaitStatus(agent, "tcp", "critical");
            awaitStatus(agent, "script", "critical");

            setProcessLimit(agent, 1_000);

            try (var _ = listen(application.getLocalPort())) {
                awaitStatus(agent, "tcp", "passing");
            }
            agent.put("/v1/agent/check/run/script", "");
            awaitStatus(agent, "script", "passing");
        }
    }

    @Test
    void limitsCarriersOnHostWithManyCpus() throws Exception {
        try (AgentProcess agent = AgentProcess.agent()
                .environment("REGISTRY_JAVA_OPTS", "-XX:ActiveProcessorCount=64")
                .start()) {
            // The JDK adds spare carriers while some are blocked.
            assertThat(countThreads(agent, "ForkJoinPool-")).isBetween(1L, 32L);
        }
    }

    private static ServerSocket listen(int port) throws IOException {
        return new ServerSocket(port, /* backlog= */ 1_000, InetAddress.getLoopbackAddress());
    }

    private static void setProcessLimit(AgentProcess agent, int limit) {
        var command = new ArrayList<>(AS_OTHER_USER);
        command.addAll(List.of("prlimit", "--pid=" + agent.pid(), "--nproc=" + limit + ":"));
        Launcher.Result result = Launcher.run(command, Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    private static long countThreads(AgentProcess agent, String prefix) throws IOException {
        try (Stream<Path> threads = Files.list(Path.of("/proc/" + agent.pid() + "/task"))) {
            return threads.flatMap(thread -> TextFiles.lines(thread.resolve("comm")).stream())
                    .filter(name -> name.startsWith(prefix))
                    .count();
        }
    }

    private static void awaitStatus(AgentProcess agent, String id, String status) {
        await().ignoreExceptions()
                .until(() -> agent.getJson("/v1/agent/checks")
                        .path(id)
                        .path("Status")
                        .asString()
                        .equals(status));
    }
}
