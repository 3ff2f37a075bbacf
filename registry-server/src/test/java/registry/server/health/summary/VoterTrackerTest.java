package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.api.AutopilotConfig;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;
import registry.common.task.VirtualClock;
import registry.server.TestServer;
import registry.server.autopilot.AutopilotHealthMonitor;
import registry.server.autopilot.FakeConsensus;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/** Tests how the health summary determines which voters are available. */
class VoterTrackerTest {
    private static final Duration PAUSE = Duration.ofSeconds(35);

    private final FakeConsensus consensus = new FakeConsensus();
    private final TestServer.FakeMembers members = new TestServer.FakeMembers();
    private final StateStore store = new StateStore(new StateWatches(_ -> {}));
    private final VirtualClock clock = new VirtualClock();
    private final AutopilotHealthMonitor autopilot =
            new AutopilotHealthMonitor(store, consensus, members, AutopilotConfig.DEFAULT, clock);
    private final VoterTracker voters =
            new VoterTracker(consensus, members, "s1", autopilot, new FailureTimeouts(PAUSE), clock);

    @Test
    void reportsVoterAsSoonAsGossipMarksItFailed() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, State.ALIVE, name);
        }
        assertThat(voters.servers().unavailable()).isEmpty();

        members.put("s2", "10.0.0.1", 8300, State.FAILED, "s2");

        var unavailable = voters.servers().unavailable();
        assertThat(unavailable).containsOnlyKeys("s2");
        assertThat(unavailable.get("s2").since()).isEqualTo(clock.now().minus(PAUSE));
        assertThat(voters.servers().unavailable())
                .as("the start time of the failure does not move")
                .isEqualTo(unavailable);
    }

    @Test
    void doesNotReportItselfWhileStarting() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, State.STARTING, name);
        }
        assertThat(voters.servers().unavailable()).containsOnlyKeys("s2", "s3");
    }

    @Test
    void reportsVoterByIdIfItsNameIsUnknown() {
        members.put("s1", "10.0.0.1", 8300, State.ALIVE, "s1");
        members.put("s2", "10.0.0.1", 8300, State.ALIVE, "s2");
        consensus.unnamed.add("s3");

        assertThat(voters.servers().unavailable()).containsOnlyKeys("s3");
    }

    @Test
    void gracePeriodOfUnhealthyVoterDoesNotDependOnWallClock() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, State.ALIVE, name);
        }
        consensus.unresponsive.add("s2");
        voters.poll();
        clock.setNow(clock.now().plusSeconds(3600));
        assertThat(voters.servers().unavailable()).isEmpty();

        clock.setNow(clock.now().minusSeconds(7200));
        clock.advance(Duration.ofSeconds(12));
        assertThat(voters.servers().unavailable()).containsOnlyKeys("s2");
    }
}
