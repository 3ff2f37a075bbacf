package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HaproxyReport.Applied;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

class AppliedStateTest {
    private static final String NAME = "app/web";
    private static final Endpoint ADDRESS = new Endpoint(InetAddress.ofLiteral("10.0.0.1"), 80);
    private static final List<DesiredServer> HEALTHY = List.of(new DesiredServer(ADDRESS, 1, false, NAME));
    private static final List<DesiredServer> DRAINING = List.of(new DesiredServer(ADDRESS, 1, true, NAME));

    private boolean isConnected;
    private boolean isSticky;
    private Map<String, Set<Endpoint>> oldWorkers = Map.of();

    @ParameterizedTest
    @CsvSource(textBlock = """
            # admin state, connected, sticky, busy
            0, false, false, true
            8, false, false, false
            8, true,  false, true
            8, false, true,  true
            1, false, true,  false
            1, true,  false, true
            """)
    void instanceIsBusyWhileItHasOrCanGetConnection(int admin, boolean connected, boolean sticky, boolean isBusy) {
        isConnected = connected;
        isSticky = sticky;

        assertThat(applied(DRAINING, admin, Slot.RUNNING).isBusy(NAME)).isEqualTo(isBusy);
        // An instance leaves the desired state if it fails its check or its drain time has passed.
        assertThat(applied(List.of(), admin, Slot.RUNNING).isBusy(NAME)).isEqualTo(isBusy);
    }

    @Test
    void trafficOfHealthyInstanceDoesNotChangeTheReport() {
        Applied idle = applied(HEALTHY, 0, Slot.RUNNING);
        isConnected = true;
        oldWorkers = Map.of("web", Set.of(ADDRESS));

        assertThat(applied(HEALTHY, 0, Slot.RUNNING)).isEqualTo(idle);
        assertThat(idle.busy()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"web, true", "removed, false", "db, false"})
    void oldWorkerKeepsInstanceOfItsBackendBusy(String backend, boolean isBusy) {
        oldWorkers = Map.of(backend, Set.of(ADDRESS));

        assertThat(applied(DRAINING, Slot.FORCED_DRAIN, Slot.RUNNING).isBusy(NAME))
                .isEqualTo(isBusy);
    }

    @ParameterizedTest
    @CsvSource({"0, 2, false", "0, 0, true", "8, 2, true", "1, 0, true"})
    void instanceIsPendingUntilHaproxyCanSelectIt(int admin, int operational, boolean isPending) {
        assertThat(applied(HEALTHY, admin, operational).isPending(NAME)).isEqualTo(isPending);
    }

    private Applied applied(List<DesiredServer> instances, int admin, int operational) {
        var slot = new Slot(1, 1, "srv1", ADDRESS, admin, operational, 1, 0, Slot.UNCHECKED, false, 0);
        var unused = new Slot(2, 1, "srv1", Endpoint.UNUSED, 1, 0, 1, 0, Slot.UNCHECKED, false, 0);
        Map<String, List<Slot>> slots = Map.of("web", List.of(slot), "db", List.of(unused));
        Worker worker = new Worker(
                        1, 1, Optional.empty(), slots, slots, isConnected ? Set.of(slot) : Set.of(), Map.of(), false)
                .withSlots((_, each) -> each.isInService() ? each.withCheckStatus(Slot.CHECK_PENDING) : each);
        var web = ConfigReader.parse(Path.of("/in.yaml"), "services: {web: {}}")
                .services()
                .getFirst();
        return new AppliedState(worker, List.of(), oldWorkers, _ -> isSticky)
                .of(List.of(PlanSimulation.view(web, true, instances)))
                .get("web");
    }
}
