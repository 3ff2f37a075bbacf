package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.EnumSet;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.reconcile.EditState.Phase;
import registry.haproxy.reload.ReloadState;

class EditStateTest extends PlanSimulation {
    private static final ControllerConfig ACCEPTED = config(0, "a");
    private static final ControllerConfig EDITED = config(1, "b");

    enum Fault {
        INVALID,
        PORT_IN_USE,
        AGENT_DOWN,
        DISK_FULL
    }

    @BeforeEach
    void runAcceptedConfiguration() {
        start(ACCEPTED);
        runForMinute();
        assertThat(verdict().live()).isTrue();
    }

    /** Makes a fault the only one. Null removes all. */
    private void inject(Fault fault) {
        isValid = fault == Fault.INVALID ? has(EDITED).negate() : _ -> true;
        canLoad = fault == Fault.PORT_IN_USE ? has(EDITED).negate() : _ -> true;
        isAgentUp = fault != Fault.AGENT_DOWN;
        obstacle = fault == Fault.DISK_FULL ? "disk full" : null;
    }

    private void submitWith(Fault fault) {
        inject(fault);
        read(EDITED);
        runForMinute();
    }

    @Test
    void randomHistoryTriesEachReadingOnceAndReportsOnlyWhatHaproxyRuns() {
        ControllerConfig file = ACCEPTED;
        Set<Phase> reached = EnumSet.noneOf(Phase.class);
        int loads = 0;
        for (int pass = 0; pass < 20_000; pass++) {
            switch (random.nextInt(200)) {
                case 0, 1, 2, 3 -> {
                    file = config(random.nextInt(3), "v" + pass / 200);
                    read(file);
                    loads = 0;
                }
                case 4 -> readInvalid();
                case 5 -> isAgentUp = !isAgentUp;
                case 6 -> load();
                case 7 -> {
                    if (!state.isUnconfirmed() && onDisk.structure().equals(state.onDisk())) {
                        start(file);
                    }
                }
                default -> {}
            }
            Phase before = edit.phase();
            pass(true);
            Phase after = edit.phase();
            reached.add(after);

            String context = "pass %d with seed %d".formatted(pass, SEED);
            loads += after == Phase.LOADING && before != after ? 1 : 0;
            assertThat(loads).as(context).isLessThan(2);
            if (after == Phase.LIVE && before != after) {
                assertThat(runs(file)).as(context).isTrue();
            }
            // HAProxy can have read the edit before it was taken off the disk.
            if (before == Phase.REFUSED && !runs(file)) {
                assertThat(after).as(context).isEqualTo(Phase.REFUSED);
                assertThat(has(file).test(state.target())).as(context).isFalse();
            }
        }
        assertThat(reached).containsExactlyInAnyOrder(Phase.values());
    }

    @ParameterizedTest
    @EnumSource
    void failureIsFinalUntilNextReading(Fault fault) {
        submitWith(fault);
        assertThat(verdict().reason()).startsWith("the edit is not applied").endsWith("reload again.");

        inject(null);
        runForMinute();
        assertThat(runs(ACCEPTED)).isTrue();
        assertThat(onDisk.structure()).matches(has(ACCEPTED));
        assertThat(edit.problems(state)).singleElement().asString().startsWith("the edit is not applied");

        submitWith(null);
        assertThat(runs(EDITED)).isTrue();
        assertThat(verdict().live()).isTrue();
    }

    @Test
    void editOutlastsBriefOutage() {
        isAgentUp = false;
        read(EDITED);
        for (int pass = 0; pass < 25; pass++) {
            pass(false);
            assertThat(verdict().reason()).isNull();
        }

        isAgentUp = true;
        runForMinute();

        assertThat(runs(EDITED)).isTrue();
    }

    @Test
    void editOfStartWaitsForAgent() {
        isAgentUp = false;
        start(EDITED);
        runForMinute();
        assertThat(verdict().reason()).contains("waits until", "keeps trying");

        isAgentUp = true;
        runForMinute();

        assertThat(runs(EDITED)).isTrue();
    }

    @Test
    void editWaitsForManualReload() {
        hasMaster = false;
        submitWith(null);
        assertThat(verdict().reason()).startsWith("reload HAProxy manually");

        load();
        runForMinute();

        assertThat(runs(EDITED)).isTrue();
        assertThat(verdict().live()).isTrue();
    }

    @Test
    void fileRestoredDuringLoadIsNotLiveWhileHaproxyRunsEdit() {
        // HAProxy's configuration differs only in its slots, but the backend follows another selector.
        read(parse("""
                services:
                  web: {bind: ":80", backend: [retries 0]}
                  db: {bind: ":81", mode: tcp, single_writer: true}
                  tagged: {tags: [b], slots: 64}
                """));
        runUntil(Phase.LOADING);

        read(ACCEPTED);
        runUntil(Phase.LIVE);

        assertThat(runs(ACCEPTED)).isTrue();
    }

    @Test
    void restoredFileIsNotLiveWhileManualReloadWouldLoadEdit() {
        hasMaster = false;
        submitWith(null);

        read(ACCEPTED);
        runUntil(Phase.LIVE);
        load();
        runForMinute();

        assertThat(runs(ACCEPTED)).isTrue();
    }

    private void runUntil(Phase phase) {
        for (int pass = 0; pass < 300 && edit.phase() != phase; pass++) {
            pass(false);
        }
        assertThat(edit.phase()).isEqualTo(phase);
    }

    @Test
    void invalidFileWithdrawsPendingEdit() {
        hasMaster = false;
        submitWith(null);

        readInvalid();
        runForMinute();

        assertThat(onDisk.structure()).matches(has(ACCEPTED));
        assertThat(edit.problems(state)).containsExactly("the edit is not applied: unknown key");
    }

    @Test
    void editThatFailedToLoadStaysRefusedAfterStartWhileHaproxyRunsOrIsStopped() {
        submitWith(Fault.PORT_IN_USE);
        start(EDITED);
        runForMinute();
        assertThat(reloadRequests).isEqualTo(1);

        stopHaproxy();
        start(EDITED);
        runForMinute();

        assertThat(onDisk.structure()).matches(has(ACCEPTED));
        assertThat(verdict().reason()).contains("could not load");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void startUsesWhicheverConfigurationBecomesLoadable(boolean isEdit) {
        submitWith(Fault.PORT_IN_USE);
        stopHaproxy();
        canLoad = _ -> false;
        isStopped = false;
        start(EDITED);
        runForMinute();

        ControllerConfig loadable = isEdit ? EDITED : ACCEPTED;
        canLoad = has(loadable);
        runForMinute();

        assertThat(runs(loadable)).isTrue();
    }

    @Test
    void newEditIsWrittenForStoppedHaproxy() {
        stopHaproxy();
        submitWith(null);

        isStopped = false;
        runForMinute();

        assertThat(runs(EDITED)).isTrue();
        assertThat(reloadRequests).isZero();
    }

    @Test
    void firstConfigurationIsValidatedUntilItPasses() {
        state = new ReloadState(Path.of("/haproxy.cfg"), null, null, 0);
        start(EDITED);
        submitWith(Fault.INVALID);
        assertThat(verdict().reason()).contains("invalid", "keeps trying");

        inject(null);
        runForMinute();

        assertThat(runs(EDITED)).isTrue();
    }
}
