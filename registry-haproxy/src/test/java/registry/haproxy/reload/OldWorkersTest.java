package registry.haproxy.reload;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Worker;

/** Tests when the connection of one old worker is closed. {@code ControllerReloadTest} uses a real HAProxy. */
class OldWorkersTest {
    private static final Endpoint ENDPOINT = new Endpoint(InetAddress.ofLiteral("10.0.0.1"), 80);
    private static final Processes PROCESSES = new Processes(1, 0, Set.of(3L), Set.of(2L));
    private static final String WEB = "web: {bind: ':80', drain: 30s}";
    private static final String UP = "1 web 1 srv1 10.0.0.1 2 0 1 0 80 6 0 6\n";
    private static final String DOWN = "1 web 1 srv1 10.0.0.1 0 0 1 0 80 8 0 6\n";
    private static final String REMOVED = "";

    @TempDir
    private Path directory;

    private final RecordingRuntimeApi haproxy = new RecordingRuntimeApi()
            .reply("show info", "Pid: 3")
            .reply("@!2 show servers state", RecordingRuntimeApi.HEADER + UP)
            .reply("@!2 show sess", "0x1a: proto=tcpv4 fe=web be=web srv=srv1 ts=00");
    private OldWorkers oldWorkers;
    private Set<Endpoint> expired = Set.of();
    private boolean isMasterDown;
    private int closed;

    @BeforeEach
    void start() {
        oldWorkers = new OldWorkers(directory);
    }

    @Test
    void closesConnectionToRemovedInstanceAfterDrainTimeAndRetriesFailure() throws IOException {
        assertThat(pass(WEB, REMOVED, 0)).containsEntry("web", Set.of(ENDPOINT));
        pass(WEB, REMOVED, 29);
        isMasterDown = true;
        assertThat(pass(WEB, REMOVED, 30)).isNotEmpty();
        assertThat(closed).isZero();

        isMasterDown = false;
        assertThat(pass(WEB, REMOVED, 31)).isEmpty();
        assertThat(closed).isOne();
    }

    @ParameterizedTest
    @CsvSource({"false, false, 0", "true, false, 1", "false, true, 1"})
    void closesConnectionToFailedInstanceOnceIfItGetsNoDrainTime(boolean closesWhenDown, boolean hasExpired, int count)
            throws IOException {
        String service = closesWhenDown ? "web: {bind: ':80', server_options: on-marked-down shutdown-sessions}" : WEB;
        expired = hasExpired ? Set.of(ENDPOINT) : Set.of();
        pass(service, UP, 0);
        assertThat(closed).isZero();

        pass(service, DOWN, 1);
        assertThat(pass(service, DOWN, 2)).containsKey("web");
        assertThat(closed).isEqualTo(count);
    }

    @Test
    void drainTimeOfRemovedServiceSurvivesRestartUntilItsConnectionsAreClosed() throws IOException {
        String other = "api: {bind: ':81'}";
        pass(WEB, UP, 0);
        restart();
        pass(other, REMOVED, 1);
        assertThat(closed).isZero();
        pass(other, REMOVED, 31);
        assertThat(closed).isOne();

        restart();
        assertThat(pass(other, REMOVED, 32)).isEmpty();
    }

    private void restart() throws IOException {
        oldWorkers.save();
        start();
    }

    /** Runs a pass in which the current worker has the given servers, and returns the addresses still in use. */
    private Map<String, Set<Endpoint>> pass(String service, String servers, int seconds) throws IOException {
        ControllerConfig config = ConfigReader.parse(
                directory.resolve("in.yaml"), "haproxy: {config: haproxy.cfg}\nservices:\n  " + service);
        var session = haproxy.reply("show servers state", RecordingRuntimeApi.HEADER + servers)
                .connect();
        var master = new MasterCli(command -> {
            if (isMasterDown) {
                throw new IOException("the master does not respond");
            }
            closed += command.equals("@!2 shutdown session 0x1a") ? 1 : 0;
            return session.send(command);
        });
        Worker worker = Worker.read(session, config);
        var view = new View(
                config.services().getFirst(),
                /* isKnown= */ true,
                /* instances= */ List.of(),
                expired,
                /* barred= */ Set.of(),
                /* skipped= */ List.of(),
                /* excluded= */ List.of(),
                /* unresolved= */ Set.of(),
                /* lastResponseAt= */ null,
                /* error= */ null,
                /* queryFailingSince= */ null,
                /* stale= */ false,
                /* index= */ 1);
        oldWorkers.closeDueConnections(
                master,
                PROCESSES,
                worker,
                new ConfigRenderer(config).structure(Map.of(view.service().key(), 1)),
                List.of(view),
                Duration.ofSeconds(seconds).toNanos());
        return oldWorkers.addressesInUse(PROCESSES, worker);
    }
}
