package registry.haproxy.reconcile;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

/**
 * The last known check state of each instance, from which HAProxy's server state file is built.
 *
 * <p>HAProxy matches saved state by server name, and a saved port overrides the configured one. The
 * output of {@code show servers state} is therefore not saved as it is. Each line is built for a
 * server of the generated configuration, from the state last seen at that server's address. The
 * format is described under {@code show servers state} in HAProxy's management guide, section 9.3.
 *
 * <p>Not thread-safe.
 */
final class ServerStates {
    /**
     * The header of a state file. The optional columns are omitted, because they would override the
     * configuration.
     */
    static final String HEADER =
            """
            1
            # be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight \
            srv_iweight srv_time_since_last_change srv_check_status srv_check_result \
            srv_check_health srv_check_state srv_agent_state bk_f_forced_id srv_f_forced_id \
            srv_fqdn srv_port srvrecord
            """;

    private static final int RUNNING = 2;
    private static final int CHECK_CONFIGURED_AND_ENABLED = 0x06;

    private Map<String, List<Slot>> lastKnown;

    /**
     * Restores the last known state from the state file of an earlier run.
     *
     * @param saved the contents of that file. If they are empty or malformed, no state is known
     *     initially.
     */
    ServerStates(String saved) {
        try {
            lastKnown = Slot.parse(saved);
        } catch (IOException e) {
            lastKnown = Map.of();
        }
    }

    /** Records the servers of the running HAProxy, by backend. */
    void observe(Map<String, List<Slot>> servers) {
        lastKnown = servers;
    }

    /**
     * Returns the changes that mark a server as down if it failed its health check in the previous
     * worker but is up in the new worker. The workers disagree if the check fails while HAProxy is
     * already loading the new configuration, because the state file does not contain that failure.
     */
    static List<SlotChange> missedFailures(
            ConfigRenderer renderer,
            Map<String, List<Slot>> previous,
            Map<String, List<Slot>> current) {
        List<SlotChange> changes = new ArrayList<>();
        for (ServiceConfig service : renderer.config().services()) {
            if (service.check().type() == CheckType.NONE) {
                continue;
            }
            Set<Endpoint> failed =
                    previous.getOrDefault(service.key(), List.of()).stream()
                            .filter(slot ->
                                    slot.isInService() && !slot.isUp() && slot.hasFailedCheck())
                            .map(Slot::endpoint)
                            .collect(Collectors.toSet());
            current.getOrDefault(service.key(), List.of()).stream()
                    .filter(slot -> slot.isUp() && failed.contains(slot.endpoint()))
                    .forEach(slot -> changes.add(SlotChange.markDown(service.key(), slot)));
        }
        return changes;
    }

    /**
     * Returns the contents of the server state file for the given assignment of instances to slots.
     */
    String render(ConfigRenderer renderer, Map<String, List<Optional<DesiredServer>>> assignments) {
        var out = new StringBuilder(HEADER);
        for (ServiceConfig service : renderer.config().services()) {
            CheckPolicy check = renderer.check(service);
            Map<Endpoint, Slot> known = known(renderer, service);
            List<Optional<DesiredServer>> slots =
                    assignments.getOrDefault(service.key(), List.of());
            boolean hasUsableServer =
                    slots.stream()
                            .flatMap(Optional::stream)
                            .filter(instance -> !instance.draining())
                            .map(instance -> known.get(instance.endpoint()))
                            .anyMatch(slot -> slot != null && slot.isUp());
            boolean startsDown = check.admission().waitsForCheck(hasUsableServer);
            for (PlacedServer server : PlacedServer.of(service, slots)) {
                if (server.instance().isEmpty()) {
                    continue;
                }
                DesiredServer instance = server.instance().get();
                Slot slot = known.get(instance.endpoint());
                // Do not restore the down state of a server that has no health check, because the
                // server would never come back up. A server with no known state needs a line in the
                // state file only if it must start as down.
                if (slot == null ? startsDown : slot.isUp() || check.isChecked()) {
                    appendLine(
                            out, service.key(), server, instance, slot, renderer.forbidsWarnings());
                }
            }
        }
        return out.toString();
    }

    /**
     * Returns the last known state of the service's in-service servers, by address. For a renamed
     * service, the state comes from its old backend.
     */
    private Map<Endpoint, Slot> known(ConfigRenderer renderer, ServiceConfig service) {
        List<Slot> slots = lastKnown.get(service.key());
        if (slots == null) {
            slots =
                    renderer.config().services().stream()
                            .filter(old -> old.removed() && old.service().equals(service.service()))
                            .flatMap(old -> lastKnown.getOrDefault(old.key(), List.of()).stream())
                            .toList();
        }
        Map<Endpoint, Slot> known = new HashMap<>();
        for (Slot slot : slots) {
            if (slot.isInService()) {
                known.put(slot.endpoint(), slot);
            }
        }
        return known;
    }

    /**
     * Appends the line for one server.
     *
     * @param slot the last known state, or null for a server that must wait for its first check
     */
    private static void appendLine(
            StringBuilder out,
            String backend,
            PlacedServer server,
            DesiredServer instance,
            @Nullable Slot slot,
            boolean forbidsWarnings) {
        int admin = instance.draining() ? Slot.FORCED_DRAIN : 0;
        int weight = instance.draining() ? 0 : instance.weight();
        int configuredWeight = weight;
        if (slot != null && slot.isAgentEnabled() && !instance.draining()) {
            admin = slot.admin() & (Slot.FORCED_MAINTENANCE | Slot.FORCED_DRAIN);
            weight = slot.weight();
            configuredWeight = ConfigRenderer.AGENT_WEIGHT;
        }
        int state = slot == null ? 0 : slot.operational();
        if (forbidsWarnings) {
            // HAProxy logs a warning for any saved state other than running or maintenance, and
            // zero-warning makes that warning fatal. A server that is down is therefore saved in
            // the maintenance state. The reconciler later puts it back into service in the same
            // way as a new server.
            admin = state == 0 ? Slot.FORCED_MAINTENANCE : 0;
            state = RUNNING;
        }
        // HAProxy ignores all check results of a server whose saved check status is 0.
        int checkStatus = Math.max(1, slot == null ? 0 : slot.checkStatus());
        Object[] fields = {
            slot == null ? 0 : slot.backendId(),
            backend,
            server.id(),
            server.name(),
            instance.endpoint().addressText(),
            state,
            admin,
            weight,
            configuredWeight,
            // Save the time since the last state change only during a slow start. Otherwise the
            // file would change every second. The saved value is at least 1 second, because
            // HAProxy's clock may lag slightly at startup. With 0, the slow start could appear to
            // begin in the future, and HAProxy would end it.
            slot != null && slot.isWarmingUp() ? Math.max(1, slot.sinceChange()) : 0,
            checkStatus,
            // These two fields are the check result and the health counter. HAProxy derives both
            // from the server's state.
            "0 0",
            CHECK_CONFIGURED_AND_ENABLED,
            slot == null ? 0 : slot.savedAgentState(),
            "0 1 -",
            instance.endpoint().port()
        };
        for (Object field : fields) {
            out.append(field).append(' ');
        }
        out.append("-\n");
    }
}
