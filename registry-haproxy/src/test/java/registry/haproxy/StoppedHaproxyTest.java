package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.Socket;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.os.Signal;
import tools.jackson.databind.JsonNode;

/** Tests when the report says that the processes of an HAProxy, which the controller has not started, are gone. */
@Tag("verify")
final class StoppedHaproxyTest extends ControllerFixture {
    private final List<ProcessHandle> started = new ArrayList<>();

    @AfterEach
    void killHaproxy() {
        for (ProcessHandle process : started) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    @Test
    void processesAreGoneOnlyAfterLastOldWorkerAndUntilNextStart() throws Exception {
        try (var backend = new BackendServer("one")) {
            registry.put("web", "w1", "", backend.port());
            restartController();
            ProcessHandle master = startHaproxy(directory.resolve("haproxy.cfg").toString());
            awaitUp(backend.port());

            try (Socket client = connect()) {
                assertThat(request(client, "/", "")).endsWith("one");
                long oldWorker = processes().workers().iterator().next();
                reload();
                started.addAll(master.descendants().toList());
                // The old worker outlives the others, and no socket reveals it.
                Signal.STOP.send(oldWorker);
                deleteMasterSocket();
                Files.delete(directory.resolve("ha.sock"));
                started.stream().filter(each -> each.pid() != oldWorker).forEach(ProcessHandle::destroyForcibly);
                assertDownButNotGone();
            }
            killHaproxy();
            await().until(this::isGone);
            restartController();
            await().until(this::isGone);

            ProcessHandle frozen = startHaproxy(directory.resolve("haproxy.cfg").toString());
            assertThat(isGone()).isFalse();
            frozen.children().forEach(each -> Signal.STOP.send(each.pid()));
            Signal.STOP.send(frozen.pid());
            assertDownButNotGone();
        }
    }

    /** A relative path hides the processes, as another PID namespace or {@code hidepid} does. */
    @Test
    void hiddenProcessesAreNeverGone() throws Exception {
        registry.put("web", "w1", "", 1);
        restartController();
        assertDownButNotGone();
        startHaproxy(directory.resolve("haproxy.cfg").toString());
        killHaproxy();
        await().until(this::isGone);

        startHaproxy("haproxy.cfg");
        killHaproxy();
        assertDownButNotGone();
    }

    private void restartController() throws IOException {
        if (controller != null) {
            controller.close();
        }
        controller = new HaproxyController(config(web("mode: tcp")), /* supervise= */ false, Redirect.DISCARD);
        controller.start();
    }

    /** Returns the master, once the report has its worker. */
    private ProcessHandle startHaproxy(String file) throws IOException {
        await().until(() -> Files.exists(directory.resolve("haproxy.cfg")));
        String socket = directory.resolve("master.sock").toString();
        Process master = new ProcessBuilder(RealHaproxy.binary(), "-W", "-db", "-S", socket, "-f", file)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD)
                .start();
        started.add(master.toHandle());
        await().until(() -> controller.report().path("inSync").asBoolean());
        return master.toHandle();
    }

    private void assertDownButNotGone() {
        JsonNode report = await().until(
                        controller::report,
                        each -> each.path("problem").toString().contains("not responding on")
                                && !each.path("serving").asBoolean());
        assertThat(report.has("processesGone")).as(report.toString()).isFalse();
    }

    private boolean isGone() {
        return controller.report().path("processesGone").asBoolean();
    }
}
