package registry.server.autopilot;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AutopilotConfig;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.server.TestServer;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/** Tests the Autopilot configuration and the reported server health. */
class AutopilotHealthMonitorTest {
    private final FakeConsensus consensus = new FakeConsensus();
    private final TestServer.FakeMembers members = new TestServer.FakeMembers();
    private final StateStore store = new StateStore(new StateWatches(waiters -> {}));
    private long index;
    private final AutopilotHealthMonitor autopilot = autopilot(AutopilotConfig.DEFAULT);

    private AutopilotHealthMonitor autopilot(AutopilotConfig config) {
        return new AutopilotHealthMonitor(store, consensus, members, config, Clock.SYSTEM);
    }

    /** The leader must manage voters according to the most recently written configuration. */
    @Test
    void passesLatestConfigurationToConsensus() {
        autopilot.run(1);
        assertThat(consensus.configured).isEqualTo(AutopilotConfig.DEFAULT);
        cas(config(false, 3), 0);
        autopilot.run(1);
        assertThat(consensus.configured.minQuorum()).isEqualTo(3);
    }

    private static AutopilotConfig config(boolean cleanup, long minQuorum) {
        return AutopilotConfigs.of(cleanup, minQuorum, Duration.ZERO);
    }

    @Test
    void casRequiresMatchingIndexOrZeroWhenAbsent() {
        AutopilotConfig next = config(false, 0);
        assertThat(autopilot.config()).isEqualTo(AutopilotConfig.DEFAULT);
        assertThat(cas(next, 1)).isFalse();
        assertThat(cas(next, 0)).isTrue();
        long first = index;
        assertThat(autopilot.config()).isEqualTo(next.withIndexes(first, first));
        assertThat(cas(next, 0)).isFalse();
        assertThat(cas(next, first)).isTrue();
        assertThat(autopilot.config()).isEqualTo(next.withIndexes(first, index));
    }

    private boolean cas(AutopilotConfig config, long cas) {
        var tx = new Tx(store.current(), ++index, 0);
        boolean written = new AutopilotTable.Write(config, AutopilotTable.Verb.CAS, cas).apply(tx);
        store.commit(tx);
        return written;
    }

    @Test
    void failureToleranceDropsWhenVoterIsUnresponsive() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, MembershipView.State.ALIVE, name);
        }
        assertThat(autopilot.evaluate().healthy()).isTrue();
        assertThat(autopilot.evaluate().failureTolerance()).isEqualTo(1);
        consensus.unresponsive.add("s2");
        assertThat(autopilot.evaluate().healthy()).isFalse();
        assertThat(autopilot.evaluate().failureTolerance()).isZero();
    }

    @Test
    void renamedServerIsHealthyWhileGossipListsItsOldName() {
        members.put("old-name", "10.0.0.1", 8300, MembershipView.State.FAILED, "s2");
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, MembershipView.State.ALIVE, name);
        }

        assertThat(autopilot.evaluate().healthy()).isTrue();
        assertThat(autopilot.evaluate().failureTolerance()).isEqualTo(1);
    }

    /** The limit is unsigned, so -1 is its highest value. */
    @ParameterizedTest
    @CsvSource({
        "100, 0, true",
        "99, 0, false",
        "101, 0, true",
        "99, 1, true",
        "1, 9223372036854775807, true",
        "1, -1, true"
    })
    void followerIsHealthyWithinMaxTrailingLogs(long followerIndex, long maxTrailingLogs, boolean isHealthy) {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, MembershipView.State.ALIVE, name);
        }
        consensus.lastIndexes.put("s2", followerIndex);
        var config = new AutopilotConfig(
                true, Duration.ofSeconds(1), maxTrailingLogs, 0, Duration.ZERO, "", false, "", 0, 0);

        assertThat(autopilot(config).evaluate().healthy()).isEqualTo(isHealthy);
    }

    @ParameterizedTest
    @ValueSource(strings = {"s1", "s2"})
    void serverWithStalledDiskIsUnhealthy(String stalled) {
        for (String name : List.of("s1", "s2", "s3")) {
            Map<String, String> metadata =
                    name.equals(stalled) ? Map.of(MembershipView.DISK_STALLED, "stalled") : Map.of();
            members.put(name, "10.0.0.1", 8300, MembershipView.State.ALIVE, name, metadata);
        }

        assertThat(autopilot.evaluate().servers())
                .filteredOn(server -> !server.healthy())
                .extracting(AutopilotHealth.ServerHealth::name)
                .containsExactly(stalled);
        assertThat(autopilot.evaluate().failureTolerance()).isZero();
    }
}
