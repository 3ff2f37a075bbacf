package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.task.Clock;
import registry.haproxy.catalog.DesiredState.Availability;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Compares {@link DesiredState} with a model of which service gets the requests, for all states of a chain of three
 * services with one instance each.
 */
class BackupChainModelTest {
    private enum State {
        HEALTHY,
        /** Healthy in the catalog, but down in HAProxy. */
        DOWN,
        CRITICAL,
        AGENT_FAILED,
        DATA_LOST
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void keptInstanceYieldsOnlyToBackupThatIsUpAndNotKept(boolean middleKeeps, @TempDir Path directory) {
        String text = "services: {near: {bind: ':80', backup: web}, web: {backup: far%s}, far: {}}"
                .formatted(middleKeeps ? ", on_empty: keep" : "");
        List<ServiceConfig> chain =
                ConfigReader.parse(Path.of("/in.yaml"), text).services();
        for (State near : State.values()) {
            for (State web : State.values()) {
                for (State far : State.values()) {
                    List<State> states = List.of(near, web, far);
                    var desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
                    assertThat(serving(desired, chain, states))
                            .as("%s", states)
                            .isEqualTo(expected(states, middleKeeps));
                }
            }
        }
    }

    @Test
    void keptInstanceServesUntilHaproxyPassesRequestsToTheBackup(@TempDir Path directory) {
        List<ServiceConfig> chain = ConfigReader.parse(Path.of("/in.yaml"), "services: {web: {backup: dc2}}")
                .services();
        var desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        desired.applyResponse(chain.getFirst(), response(0, State.HEALTHY), 5);
        desired.applyResponse(chain.getFirst(), response(0, State.AGENT_FAILED), 6);
        desired.applyResponse(chain.getLast(), response(1, State.HEALTHY), 6);

        for (boolean isOpen : List.of(false, true)) {
            var haproxy = new Availability(_ -> Set.of(endpoint(1)), _ -> isOpen);
            assertThat(desired.views(chain, haproxy).getFirst().instances())
                    .extracting(DesiredServer::draining)
                    .containsExactly(isOpen);
        }
    }

    /** Returns the position of the service that should get the requests, or -1. */
    private static int expected(List<State> states, boolean middleKeeps) {
        int lastResort = -1;
        for (int i = 0; i < states.size(); i++) {
            State state = states.get(i);
            if (state == State.HEALTHY) {
                return i;
            }
            if (state == State.DATA_LOST || (i == 1 && middleKeeps && state != State.DOWN)) {
                return lastResort < 0 ? i : lastResort;
            }
            if (state == State.AGENT_FAILED && lastResort < 0) {
                lastResort = i;
            }
        }
        return lastResort;
    }

    /** Runs passes against a simulated HAProxy, and returns the position of the first service with a usable server. */
    private static int serving(DesiredState desired, List<ServiceConfig> chain, List<State> states) {
        Map<String, Set<Endpoint>> usable = new HashMap<>();
        for (int i = 0; i < chain.size(); i++) {
            desired.applyResponse(chain.get(i), response(i, State.HEALTHY), 5);
            desired.applyResponse(chain.get(i), response(i, states.get(i)), states.get(i) == State.DATA_LOST ? 1 : 6);
            usable.put(chain.get(i).key(), Set.of(endpoint(i)));
        }
        List<Boolean> serves = new ArrayList<>();
        for (int pass = 0; pass < 3; pass++) {
            serves.clear();
            for (DesiredState.View view : desired.views(chain, new Availability(usable::get, _ -> true))) {
                int i = serves.size();
                serves.add(states.get(i) != State.DOWN
                        && view.instances().stream().anyMatch(DesiredServer::takesRequests));
                usable.put(view.service().key(), serves.getLast() ? Set.of(endpoint(i)) : Set.of());
            }
        }
        return serves.indexOf(true);
    }

    private static Endpoint endpoint(int position) {
        return new Endpoint(InetAddress.getLoopbackAddress(), position + 1);
    }

    private static HealthResponse response(int position, State state) {
        Set<Endpoint> own = Set.of(endpoint(position));
        return new HealthResponse(
                state == State.HEALTHY || state == State.DOWN
                        ? List.of(new DesiredServer(endpoint(position), 1, false, "n1/w"))
                        : List.of(),
                state == State.CRITICAL || state == State.AGENT_FAILED ? own : Set.of(),
                state == State.CRITICAL ? own : Set.of(),
                Set.of(),
                Set.of(),
                List.of(),
                List.of());
    }
}
