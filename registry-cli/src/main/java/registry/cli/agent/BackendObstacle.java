package registry.cli.agent;

import registry.api.BackendStatus;

/**
 * The explanation of a backend that does not confirm a change of maintenance mode.
 *
 * @param advice what to do if the state persists
 */
record BackendObstacle(String cause, String advice) {
    static BackendObstacle of(BackendStatus status) {
        String haproxy = nameOf(status);
        String backend = status.backend().isEmpty() ? haproxy : haproxy + " (backend " + status.backend() + ")";
        String showStatus = "To see its servers and problems, run on that node: registry-haproxy status";
        return switch (status.state()) {
            case SILENT, STOPPED ->
                new BackendObstacle(
                        haproxy + " has stopped reporting, and may still be serving",
                        "Run on that node: systemctl restart registry-haproxy\n"
                                + "If that HAProxy is gone permanently, dismiss its problem as shown by: registry status");
            case INCOMPLETE ->
                new BackendObstacle(
                        "the report of " + haproxy + " is too large to be complete",
                        "A report holds up to 500 backends. To see other limits, run: registry status");
            case DRAINING ->
                status.backend().isEmpty()
                        ? new BackendObstacle(
                                haproxy + " has a backend for the service that is being added or removed",
                                "If the backend is new, reload HAProxy. If it was removed, run this command again "
                                        + "with a -wait above its drain time.\n" + showStatus)
                        : new BackendObstacle(
                                backend + " is still draining the instance",
                                "Long connections, sticky clients and old workers can take the backend's whole drain time. "
                                        + "Run this command again with a -wait above that time.");
            case PENDING ->
                new BackendObstacle(
                        backend + " does not have the instance up",
                        "If HAProxy's own check is meant to keep it down, as for a database replica, "
                                + "use -wait without -haproxy.\n" + showStatus);
            // The last two are obstacles only if another client has reversed the change.
            case OUTDATED, DRAINED, READY -> new BackendObstacle(backend + " has not applied the change", showStatus);
        };
    }

    static String nameOf(BackendStatus status) {
        return status.node().isEmpty() ? "an HAProxy" : "HAProxy on " + status.node();
    }
}
