package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Statistics;

/**
 * Detects servers that have stopped responding, and aborts their requests so that HAProxy can retry
 * them on another server. A server counts as unresponsive only if HAProxy's check has timed out and
 * the registry reports the instance as critical. Neither condition is enough on its own: a check
 * can time out because the instance is busy, and a critical instance that still responds may be
 * finishing its requests.
 */
final class UnresponsiveServers {
    private UnresponsiveServers() {}

    /**
     * Returns whether a server is unresponsive: HAProxy's health check has timed out, and the
     * registry reports the instance as critical. Always returns false for a backend that the user
     * wrote, because such a backend might not be configured to retry aborted requests.
     */
    static boolean isUnresponsive(
            ConfigRenderer renderer, DesiredState desired, ServiceConfig service, Slot slot) {
        return slot.hasTimedOut()
                && renderer.isRetried(service.key())
                && desired.isCritical(service, slot.endpoint());
    }

    /**
     * Returns the commands that close the connections to unresponsive servers. A server is included
     * only after it has been down for longer than {@code timeout connect}. By then, HAProxy has
     * itself redispatched the requests that were still connecting.
     */
    static List<SlotChange> shutdowns(
            ConfigRenderer renderer,
            DesiredState desired,
            Map<String, List<Slot>> actual,
            Session session) {
        long delaySeconds = renderer.config().haproxy().timeout().connect().toSeconds();
        Predicate<Slot> isConnected = Statistics.isConnected(session);
        List<SlotChange> changes = new ArrayList<>();
        for (ServiceConfig service : renderer.config().services()) {
            for (Slot slot : actual.getOrDefault(service.key(), List.of())) {
                if (isUnresponsive(renderer, desired, service, slot)
                        && slot.sinceChange() > delaySeconds
                        && isConnected.test(slot)) {
                    changes.add(SlotChange.shutdown(service.key(), slot));
                }
            }
        }
        return changes;
    }
}
