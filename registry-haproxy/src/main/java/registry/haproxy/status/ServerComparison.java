package registry.haproxy.status;

import static registry.api.HaproxyReport.ServerState.DOWN;
import static registry.api.HaproxyReport.ServerState.DRAINED;
import static registry.api.HaproxyReport.ServerState.EXTRA;
import static registry.api.HaproxyReport.ServerState.MISSING;
import static registry.api.HaproxyReport.ServerState.SKIPPED;
import static registry.api.HaproxyReport.ServerState.UP;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.Server;
import registry.api.HaproxyReport.ServerState;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.FailureWindow;
import registry.haproxy.runtime.Slot;

/**
 * The comparison of a backend's desired instances with its servers in HAProxy.
 *
 * @param view the desired state, without the former addresses of host names that are down
 * @param slots the backend's servers, as HAProxy last reported them
 * @param servers the desired instances that HAProxy has
 */
record ServerComparison(View view, List<Slot> slots, List<Server> servers, List<Difference> differences) {
    static ServerComparison of(View view, List<Slot> slots) {
        Map<Endpoint, Slot> serving = new HashMap<>();
        slots.stream()
                .filter(Slot::isInService)
                .forEach(slot -> serving.merge(slot.endpoint(), slot, (a, b) -> a.isUp() ? a : b));
        List<Difference> differences = new ArrayList<>();
        List<Server> servers = new ArrayList<>();
        List<DesiredServer> instances = new ArrayList<>();
        for (DesiredServer server : view.instances()) {
            String address = server.endpoint().toString();
            Slot slot = serving.remove(server.endpoint());
            if (server.isFormerAddress() && slot != null && !slot.isUp()) {
                // The instance has moved, so this is not a failure.
                continue;
            }
            instances.add(server);
            if (slot == null) {
                differences.add(new Difference(server.name(), address, MISSING, "", false));
                continue;
            }
            ServerState state = stateOf(slot);
            servers.add(new Server(slot.name(), server.name(), address, state, slot.weight()));
            if (state == DOWN) {
                differences.add(new Difference(
                        server.name(), address, DOWN, slot.checkFailureReason().orElse(""), slot.isUnreachable()));
            }
        }
        serving.forEach((endpoint, slot) ->
                differences.add(new Difference(slot.name(), endpoint.toString(), EXTRA, "", false)));
        view.skipped().forEach(each -> differences.add(new Difference(each.name(), "", SKIPPED, each.reason(), false)));
        return new ServerComparison(view.withInstances(instances), slots, servers, differences);
    }

    private static ServerState stateOf(Slot slot) {
        if (!slot.isUp()) {
            return DOWN;
        }
        return slot.isDraining() ? DRAINED : UP;
    }

    int count(ServerState state) {
        return (int) servers.stream().filter(server -> server.state() == state).count();
    }

    /** Attributes the backend's later requests to its current service and servers. */
    void updateFailureWindow(ErrorRateTracker errorRates) {
        ServiceConfig service = view.service();
        boolean hasOldServers = differences.stream().anyMatch(each -> each.state() == EXTRA);
        FailureWindow requests = errorRates.of(service.key());
        requests.setService(service.service() + "@" + service.selector().datacenter(), hasOldServers);
        // While HAProxy is down, its servers are unknown. They must not count as replaced afterward.
        if (!slots.isEmpty()) {
            requests.setServers(servers);
        }
    }
}
