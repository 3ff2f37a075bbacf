package registry.server.health.summary;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.AnyDatacenter;
import registry.api.BackendStatus;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.api.HealthCheck;
import registry.api.ServiceEntry;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The state of one instance in each HAProxy backend of its service. A report counts only if its index shows that it
 * covers the instance's last change, so no clock is involved.
 *
 * @param datacenter the name of this datacenter
 */
record BackendStatuses(State state, String datacenter, String service, String node, String serviceId) {
    /** Returns an entry for each backend of the service, and for each report that may lack such a backend. */
    List<BackendStatus> in(LoadBalancers balancers) {
        List<BackendStatus> statuses = new ArrayList<>();
        for (LoadBalancer balancer : balancers.all()) {
            BackendStatus.State common = stateOf(balancer);
            List<Backend> backends =
                    balancer.report().services().stream().filter(this::mayRoute).toList();
            for (Backend backend : backends) {
                statuses.add(new BackendStatus(
                        balancer.node(), backend.key(), common == null ? stateOf(backend.applied()) : common));
            }
            boolean mayLackBackend =
                    isEmpty(balancer.report()) || balancer.report().omittedServices() > 0;
            if (backends.isEmpty() && mayLackBackend && common != null && common != BackendStatus.State.STOPPED) {
                statuses.add(new BackendStatus(balancer.node(), "", common));
            } else if (balancer.report().isTransitional(service)
                    && common != BackendStatus.State.STOPPED
                    && isInMaintenance()) {
                statuses.add(new BackendStatus(
                        balancer.node(), "", Objects.requireNonNullElse(common, BackendStatus.State.DRAINING)));
            }
        }
        if (balancers.skippedReports().isPresent()) {
            statuses.add(new BackendStatus("", "", BackendStatus.State.INCOMPLETE));
        }
        return statuses;
    }

    private boolean mayRoute(Backend backend) {
        return Keys.fold(backend.service()).equals(Keys.fold(service))
                && (backend.isLocal()
                        || datacenter.equalsIgnoreCase(backend.datacenter())
                        || AnyDatacenter.NAME.equals(backend.datacenter()));
    }

    /** Returns whether the report is that of a controller that has not finished its first pass. */
    private static boolean isEmpty(HaproxyReport report) {
        return report.pid() == 0;
    }

    /** Returns the state of all backends of an HAProxy, or null if its report is current and complete. */
    private static BackendStatus.@Nullable State stateOf(LoadBalancer balancer) {
        return switch (balancer.status()) {
            case STOPPED -> BackendStatus.State.STOPPED;
            case SILENT, RESUMING -> BackendStatus.State.SILENT;
            case REPORTING -> {
                if (balancer.report().processesGone()) {
                    yield BackendStatus.State.STOPPED;
                }
                if (balancer.report().omittedServices() > 0) {
                    yield BackendStatus.State.INCOMPLETE;
                }
                yield isEmpty(balancer.report()) ? BackendStatus.State.OUTDATED : null;
            }
        };
    }

    private BackendStatus.State stateOf(Applied applied) {
        ServiceEntry entry = entry();
        if (entry == null) {
            return BackendStatus.State.PENDING;
        }
        String name =
                HaproxyReport.instanceName(entry.node().node(), entry.service().id());
        long maintenanceIndex = maintenanceIndex(entry);
        long changeIndex = maintenanceIndex > 0 ? maintenanceIndex : CatalogTable.passingIndex(state, entry);
        // An index beyond that of the service is from a cluster that this one has replaced.
        if (applied.index() < changeIndex || applied.index() > CatalogEndpoint.serviceIndex(state, service)) {
            return BackendStatus.State.OUTDATED;
        }
        if (maintenanceIndex > 0) {
            return applied.isBusy(name) ? BackendStatus.State.DRAINING : BackendStatus.State.DRAINED;
        }
        boolean isReady = entry.checks().stream().allMatch(HealthCheck::isPassing) && !applied.isPending(name);
        return isReady ? BackendStatus.State.READY : BackendStatus.State.PENDING;
    }

    private boolean isInMaintenance() {
        ServiceEntry entry = entry();
        return entry != null && maintenanceIndex(entry) > 0;
    }

    private @Nullable ServiceEntry entry() {
        Instance instance = CatalogTable.instance(state, node, serviceId);
        return instance == null || !instance.name().equals(Keys.fold(service))
                ? null
                : CatalogTable.entry(state, instance);
    }

    /** Returns the index at which an instance entered maintenance, or 0 if it is not in maintenance. */
    private static long maintenanceIndex(ServiceEntry entry) {
        return entry.checks().stream()
                .filter(check -> check.isMaintenance() && check.isCritical())
                .mapToLong(HealthCheck::createIndex)
                .max()
                .orElse(0);
    }
}
