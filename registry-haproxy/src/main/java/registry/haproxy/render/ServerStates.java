package registry.haproxy.render;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.Slot;

/**
 * Builds HAProxy's server state files.
 *
 * <p>HAProxy matches saved state by server name, and a saved port overrides the configured one. The output of
 * {@code show servers state} is therefore not saved as it is. Each line is built for a server of the generated
 * configuration, from the state last seen at that server's address. The format is described under {@code show servers
 * state} in HAProxy's management guide, section 9.3.
 */
public final class ServerStates {
    /** The header of a state file. The optional columns are omitted, because they would override the configuration. */
    static final String HEADER = """
            1
            # be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight \
            srv_iweight srv_time_since_last_change srv_check_status srv_check_result \
            srv_check_health srv_check_state srv_agent_state bk_f_forced_id srv_f_forced_id \
            srv_fqdn srv_port srvrecord
            """;

    private static final int CHECK_CONFIGURED_AND_ENABLED = 0x06;

    /** The line of a probe that is down, with placeholders for its backend and its name. */
    private static final String STOPPED_PROBE = "0 %%s 0 %%s - %d 0 1 1 0 %d 0 0 %d 0 0 0 - 0 -\n"
            .formatted(Slot.STOPPED, Slot.UNCHECKED, CHECK_CONFIGURED_AND_ENABLED);

    /** The fields of a line that decide whether its server takes requests. They are those of {@link Slot}. */
    private record SavedState(int operational, int admin, int weight, int agent) {
        /**
         * Returns the state to save under {@code zero-warning}. HAProxy logs a warning for any saved state other than
         * running or maintenance, so a server that is down is saved in the maintenance state. The reconciler later puts
         * it back into service in the same way as a new server, provided that its agent check is disabled.
         */
        SavedState withoutWarning() {
            return operational == Slot.STOPPED
                    ? new SavedState(Slot.RUNNING, Slot.FORCED_MAINTENANCE, weight, Slot.AGENT_CONFIGURED)
                    : new SavedState(Slot.RUNNING, /* admin= */ 0, weight, agent);
        }
    }

    private ServerStates() {}

    /**
     * Returns the state file for a reload, which preserves the check results.
     *
     * @param known the last known servers, by backend
     */
    public static String forReload(Structure structure, SlotLayout layout, Map<String, List<Slot>> known) {
        var out = new StringBuilder(HEADER);
        Set<String> usable = new HashSet<>();
        structure.backends().forEach((key, backend) -> {
            Map<Endpoint, Slot> slots = new HashMap<>();
            Slot.filter(known.getOrDefault(key, List.of()), slot -> slot.isInService() && !slot.isReserve())
                    .forEach(slot -> slots.put(slot.endpoint(), slot));
            boolean hasUsableServer = layout.of(key).values().stream()
                    .filter(instance -> !instance.draining())
                    .map(instance -> slots.get(instance.endpoint()))
                    .anyMatch(slot -> slot != null && slot.isUp());
            boolean startsDown = backend.check().admission().waitsForCheck(hasUsableServer);
            layout.forEach(backend, (number, instance) -> {
                Slot slot = slots.get(instance.endpoint());
                boolean isSaved = slot == null ? startsDown : needsLine(slot, backend.check());
                if (isSaved || isIdleDespiteAgent(backend, instance)) {
                    appendLine(out, structure, backend, number, instance, slot);
                }
                if (instance.takesRequests() && (!isSaved || (slot != null && slot.isUp()))) {
                    usable.add(key);
                }
            });
        });
        appendProbes(out, structure, usable);
        return out.toString();
    }

    /** A server without a line is up until one check fails. */
    private static boolean needsLine(Slot slot, CheckPolicy check) {
        if (!slot.isUp()) {
            // A server that has no check would never come back up.
            return check.isChecked();
        }
        // HAProxy treats a server that is loaded as up as if it had passed its checks.
        return slot.checkStatus() != Slot.CHECK_PENDING || slot.isWarmingUp() || slot.hasAgent();
    }

    /**
     * Returns the state file for a start. Earlier check results may be arbitrarily old by then, so none are saved. See
     * {@link CheckPolicy#startsDown}.
     */
    public static String forStart(Structure structure, SlotLayout layout) {
        var out = new StringBuilder(HEADER);
        Set<String> usable = new HashSet<>();
        for (Backend backend : structure.backends().values()) {
            layout.forEach(backend, (number, instance) -> {
                if (backend.check().startsDown() || isIdleDespiteAgent(backend, instance)) {
                    appendLine(out, structure, backend, number, instance, null);
                }
                if (instance.takesRequests() && !backend.check().startsDown()) {
                    usable.add(backend.service().key());
                }
            });
        }
        appendProbes(out, structure, usable);
        return out.toString();
    }

    /**
     * Saves the probe of each empty backup as down. Otherwise its {@linkplain BackupLinks link} would take requests
     * from the user's own backup servers until the first check.
     *
     * @param usable the keys of the services that have a usable instance once HAProxy has loaded the file
     */
    private static void appendProbes(StringBuilder out, Structure structure, Set<String> usable) {
        if (structure.forbidsWarnings()) {
            // HAProxy logs a warning when it loads a server as down.
            return;
        }
        Map<String, Set<String>> probes = BackupLinks.probes(structure.text());
        probes.forEach((name, backends) -> {
            if (isEmpty(name, structure, key -> probes.containsKey(key) && !usable.contains(key))) {
                backends.forEach(backend -> out.append(STOPPED_PROBE.formatted(backend, name)));
            }
        });
    }

    /** Returns whether a key names a service that, like each of its backups, has no usable server of its own. */
    private static boolean isEmpty(String key, Structure structure, Predicate<String> lacksServers) {
        ServiceConfig service = structure.service(key);
        if (service == null || !lacksServers.test(key)) {
            return false;
        }
        String backup = service.failover().standby();
        return backup == null || isEmpty(backup, structure, lacksServers);
    }

    /** The {@code server} line of such an instance cannot keep requests away from it. */
    private static boolean isIdleDespiteAgent(Backend backend, DesiredServer instance) {
        return backend.hasAgentWeight() && !instance.takesRequests();
    }

    private static SavedState savedState(Backend backend, DesiredServer instance, @Nullable Slot slot) {
        int operational = slot == null ? Slot.STOPPED : slot.operational();
        int agent = slot == null ? 0 : slot.savedAgentState();
        int admin = instance.draining() ? Slot.FORCED_DRAIN : 0;
        int weight = instance.draining() ? 0 : instance.weight();
        if (!backend.hasAgentWeight()) {
            return new SavedState(operational, admin, weight, agent);
        }
        if (isIdleDespiteAgent(backend, instance)) {
            return new SavedState(operational, admin, weight, Slot.AGENT_CONFIGURED);
        }
        if (slot != null && slot.isAgentEnabled()) {
            int setByAgent = slot.admin() & (Slot.FORCED_MAINTENANCE | Slot.FORCED_DRAIN);
            return new SavedState(operational, setByAgent, slot.weight(), agent);
        }
        return new SavedState(operational, admin, ConfigRenderer.AGENT_WEIGHT, agent);
    }

    /**
     * Appends the line for one server.
     *
     * @param slot the last known state, or null for a server that must wait for its first check
     */
    private static void appendLine(
            StringBuilder out,
            Structure structure,
            Backend backend,
            int number,
            DesiredServer instance,
            @Nullable Slot slot) {
        SavedState wanted = savedState(backend, instance, slot);
        SavedState saved = structure.forbidsWarnings() ? wanted.withoutWarning() : wanted;
        // HAProxy ignores all check results of a server whose saved check status is 0.
        int checkStatus = Math.max(Slot.UNCHECKED, slot == null ? 0 : slot.checkStatus());
        Object[] fields = {
            slot == null ? 0 : slot.backendId(),
            backend.service().key(),
            number,
            Slot.nameOf(number),
            instance.endpoint().addressText(),
            saved.operational(),
            saved.admin(),
            saved.weight(),
            backend.hasAgentWeight() ? ConfigRenderer.AGENT_WEIGHT : saved.weight(), // srv_iweight
            // Save the time since the last state change only during a slow start. Otherwise the file would change every
            // second. The saved value is at least 1 second, because HAProxy's clock may lag slightly at startup. With
            // 0, the slow start could appear to begin in the future, and HAProxy would end it.
            slot != null && slot.isWarmingUp() ? Math.max(1, slot.sinceChange()) : 0,
            checkStatus,
            // HAProxy derives the next two fields from the server's state.
            0, // srv_check_result
            0, // srv_check_health
            CHECK_CONFIGURED_AND_ENABLED,
            saved.agent(),
            0, // bk_f_forced_id
            1, // srv_f_forced_id
            "-", // srv_fqdn
            instance.endpoint().port()
        };
        for (Object field : fields) {
            out.append(field).append(' ');
        }
        out.append("-\n"); // srvrecord
    }
}
