package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.api.AutopilotConfig;
import registry.common.task.Clock;
import registry.rpc.membership.MembershipView.State;
import registry.server.TestServer;
import registry.server.autopilot.AutopilotHealthMonitor;
import registry.server.autopilot.FakeConsensus;
import registry.server.rpc.Proposer;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/** Tests how the health summary determines which voters are available. */
class HealthSummaryEndpointTest {
    private static final Proposer NO_WRITES =
            new Proposer() {
                @Override
                public <R> R propose(Op<R> op) {
                    throw new AssertionError("unexpected command: " + op);
                }
            };

    private final FakeConsensus consensus = new FakeConsensus();
    private final TestServer.FakeMembers members = new TestServer.FakeMembers();
    private final StateStore store = new StateStore(new StateWatches(_ -> {}));
    private final Clock clock = Clock.SYSTEM;
    private final AutopilotHealthMonitor autopilot =
            new AutopilotHealthMonitor(store, consensus, members, AutopilotConfig.DEFAULT, clock);
    private final HealthSummaryEndpoint endpoint =
            new HealthSummaryEndpoint(
                    store, consensus, members, "s1", autopilot, List::of, NO_WRITES, () -> 0,
                    clock);

    /** The test does not start the background thread, so the result cannot depend on its timing. */
    @Test
    void reportsVoterAsSoonAsGossipMarksItFailed() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, State.ALIVE, name);
        }
        assertThat(endpoint.servers().unavailable()).isEmpty();

        members.put("s2", "10.0.0.1", 8300, State.FAILED, "s2");

        var unavailable = endpoint.servers().unavailable();
        assertThat(unavailable).containsOnlyKeys("s2");
        assertThat(endpoint.servers().unavailable())
                .as("the start time of the failure does not move")
                .isEqualTo(unavailable);
    }

    @Test
    void doesNotReportItselfWhileStarting() {
        for (String name : List.of("s1", "s2", "s3")) {
            members.put(name, "10.0.0.1", 8300, State.STARTING, name);
        }
        assertThat(endpoint.servers().unavailable()).containsOnlyKeys("s2", "s3");
    }

    @Test
    void reportsVoterByIdIfItsNameIsUnknown() {
        members.put("s1", "10.0.0.1", 8300, State.ALIVE, "s1");
        members.put("s2", "10.0.0.1", 8300, State.ALIVE, "s2");
        consensus.unnamed.add("s3");

        assertThat(endpoint.servers().unavailable()).containsOnlyKeys("s3");
    }
}
