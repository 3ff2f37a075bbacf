package registry.haproxy.reload;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.render.RouteMaps;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Worker;

class ReloadStateTest {
    private static final long VERSION = 5 << 8;

    private long now;
    private int requested;
    private boolean slow;
    private boolean loading;
    private boolean failing;
    private boolean stopped;
    private long listedWorker = 7;
    private long workerPid = 7;
    private long loaded = 1 << 8;
    private Worker previous;
    private ConfigSource source;
    private ReloadState state = new ReloadState(Path.of("/haproxy.cfg"), structure(loaded), null, now);

    private static Structure structure(long version) {
        return new Structure(version, "", Map.of(), new RouteMaps(Map.of()), "/state", false);
    }

    private void step(long version) {
        var worker = new Worker(workerPid, loaded, Optional.empty(), Map.of(), Map.of(), Set.of(), Map.of(), false);
        var processes = new Processes(1, failing ? requested : 0, Set.of(listedWorker), Set.of());
        var written = new ConfigWriter.Written(state.onDisk().version(), null, null);
        var seen = new Observation(
                stopped ? null : worker,
                previous,
                false,
                true,
                loading || stopped ? null : processes,
                written,
                new Observation.Validation(null),
                "port in use",
                false);
        state = state.next(structure(version).withSource(source), seen, now);
        previous = worker;
        if (state.action() == ReloadState.Action.RELOAD) {
            requested++;
            loading = slow;
        }
    }

    private void stepFor(Duration time, long version) {
        for (long end = now + time.toNanos();
                now < end;
                now += Duration.ofMillis(100).toNanos()) {
            step(version);
        }
    }

    /**
     * A reload never takes effect if HAProxy was started with a different file, or if its container sees only a copy of
     * the file.
     */
    @Test
    void stopsRetryingWhenHaproxyDoesNotLoadFile() {
        stepFor(Duration.ofSeconds(20), VERSION);
        assertThat(requested).isEqualTo(3);
        assertThat(state.rejection().reason()).contains("did not load /haproxy.cfg", "-f");
    }

    /** Retries must back off, because each failed load briefly prevents clients from connecting. */
    @Test
    void restoresRunningStructureAndBacksOffAfterFailedLoads() {
        failing = true;
        stepFor(Duration.ofHours(1), VERSION);
        assertThat(requested).isEqualTo(7);
        assertThat(state.onDisk().version()).isEqualTo(loaded);
        stepFor(Duration.ofSeconds(1), 6 << 8);
        assertThat(requested).as("for another version").isEqualTo(7);
        state = state.retrying();
        stepFor(Duration.ofSeconds(1), VERSION);
        assertThat(requested).isEqualTo(8);
    }

    @Test
    void failedLoadDoesNotHoldBackAnotherSource() {
        failing = true;
        stepFor(Duration.ofSeconds(10), VERSION);
        assertThat(state.rejection().reason()).endsWith("port in use");

        source = ConfigSource.of(ConfigReader.parse(Path.of("/in.yaml"), "services: {web: {}}"));
        stepFor(Duration.ofSeconds(1), VERSION);

        assertThat(requested).isEqualTo(2);
    }

    @Test
    void stoppedHaproxyKeepsFileThatItCanLoad() {
        failing = true;
        stepFor(Duration.ofSeconds(10), VERSION);
        stopped = true;
        stepFor(Duration.ofMinutes(1), VERSION);
        assertThat(state.onDisk().version()).isEqualTo(loaded);
        assertThat(state.isIdle()).isTrue();
        stopped = false;
        stepFor(Duration.ofSeconds(10), VERSION);
        assertThat(requested).isEqualTo(2);
    }

    /** The master does not respond while it loads thousands of certificates. */
    @Test
    void doesNotRetryDuringSlowLoad() {
        slow = true;
        stepFor(Duration.ofSeconds(30), VERSION);
        loading = false;
        loaded = VERSION;
        step(VERSION);
        assertThat(requested).isEqualTo(1);
        assertThat(state.isLoading()).isFalse();
        assertThat(state.reloads()).isEqualTo(1);
    }

    /** In HAProxy 3.1 and later, the master lists the new worker while it is still loading. */
    @Test
    void startsNoReloadWhileAnotherIsRunning() {
        listedWorker = 8;
        stepFor(Duration.ofSeconds(10), VERSION);
        assertThat(requested).isZero();
        workerPid = 8;
        stepFor(Duration.ofSeconds(1), VERSION);
        assertThat(requested).as("while stick tables are handed over").isZero();
        stepFor(Duration.ofSeconds(2), VERSION);
        assertThat(requested).isEqualTo(1);
        listedWorker = 9;
        stepFor(Duration.ofSeconds(30), VERSION);
        assertThat(requested).isEqualTo(1);
    }

    @Test
    void forcedReloadChangesTheVersionOnce() {
        step(1 << 8);
        state = state.forcingReload();
        stepFor(Duration.ofSeconds(1), 1 << 8);
        loaded = state.onDisk().version();
        assertThat(loaded).isEqualTo((1 << 8) + 1);
        stepFor(Duration.ofSeconds(30), 1 << 8);
        assertThat(requested).isEqualTo(1);
        assertThat(state.isReloadForced()).isFalse();
    }
}
