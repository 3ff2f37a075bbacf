package registry.simulation;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.server.catalog.CatalogOp;
import registry.server.health.summary.SimulatedLeader;
import tools.jackson.databind.node.ObjectNode;

/** A host and its agent, which copies the state of the host to the catalog. */
final class Host {
    private static final int FAILURE_DETECTION_SECONDS = 6;

    /** The state of an instance in the catalog. */
    record Entry(App app, String tag, boolean isPassing, boolean isInMaintenance) {}

    final String name;
    final List<App> apps = new ArrayList<>();
    final Map<App, Entry> catalog = new LinkedHashMap<>();
    boolean isOn = true;
    boolean hasLeft;
    boolean isInMaintenance;
    boolean isMaintenanceRegistered;

    private final SimulatedLeader leader;
    private final Clock clock;
    private int secondsOff;
    private String registeredStatus = "";

    Host(String name, SimulatedLeader leader, Clock clock) {
        this.name = name;
        this.leader = leader;
        this.clock = clock;
    }

    boolean isServer() {
        return name.startsWith("server");
    }

    boolean isPassingInCatalog() {
        return registeredStatus.equals("passing");
    }

    boolean isDrainedInCatalog(Entry entry) {
        return isMaintenanceRegistered || entry.isInMaintenance();
    }

    void tick() {
        secondsOff = isOn || hasLeft ? 0 : secondsOff + 1;
        boolean hasFailed = secondsOff > FAILURE_DETECTION_SECONDS;
        if (hasFailed) {
            leader.failedNodes.add(name);
        } else {
            leader.failedNodes.remove(name);
        }
        if (!leader.hasLeader) {
            return;
        }
        String status = hasLeft ? "" : hasFailed ? "critical" : "passing";
        if (!status.equals(registeredStatus)) {
            registeredStatus = status;
            if (hasLeft) {
                deregister("", "");
                catalog.clear();
                isMaintenanceRegistered = false;
            } else {
                register(null, HealthCheck.SERF_HEALTH, !hasFailed);
            }
        } else if (isOn && !hasLeft) {
            sync();
        }
    }

    private void sync() {
        if (isInMaintenance != isMaintenanceRegistered) {
            isMaintenanceRegistered = isInMaintenance;
            setMaintenance(null, "_node_maintenance", isInMaintenance);
        }
        for (App app : List.copyOf(catalog.keySet())) {
            if (!apps.contains(app)) {
                catalog.remove(app);
                deregister(app.id, "");
            }
        }
        for (App app : apps) {
            Entry old = catalog.put(app, new Entry(app, app.tag, app.isRunning, app.isInMaintenance));
            if (old == null || old.isPassing() != app.isRunning) {
                register(app, "service:" + app.id, app.isRunning);
            }
            if ((old != null && old.isInMaintenance()) != app.isInMaintenance) {
                setMaintenance(app, HealthCheck.SERVICE_MAINTENANCE_PREFIX + app.id, app.isInMaintenance);
            }
        }
    }

    private void setMaintenance(App app, String checkId, boolean isEnabled) {
        if (isEnabled) {
            register(app, checkId, false);
        } else {
            deregister("", checkId);
        }
    }

    private void register(App app, String checkId, boolean isPassing) {
        ObjectNode json = Json.mapper().createObjectNode().put("Node", name).put("Address", name);
        if (app != null) {
            json.putObject("Service").put("ID", app.id).put("Service", app.service);
        }
        json.putArray("Checks")
                .addObject()
                .put("Node", name)
                .put("CheckID", checkId)
                .put("Name", "check")
                .put("ServiceID", app == null ? "" : app.id)
                .put("Status", isPassing ? "passing" : "critical")
                .put("Since", clock.now().toString())
                .put("Notes", "SECRET")
                .put("Output", "Get \"http://host/SECRET\": connect: connection refused");
        leader.propose(new CatalogOp.Register(Json.mapper().convertValue(json, CatalogRegistration.class)));
    }

    private void deregister(String serviceId, String checkId) {
        leader.propose(new CatalogOp.Deregister(new CatalogDeregistration("", name, serviceId, checkId)));
    }
}
