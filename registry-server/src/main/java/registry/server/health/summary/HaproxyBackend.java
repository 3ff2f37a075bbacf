package registry.server.health.summary;

import java.util.List;

/** One backend in the status report of registry-haproxy. */
record HaproxyBackend(
        String service,
        String datacenter,
        String backup,
        int up,
        boolean stale,
        int failedPercent,
        List<String> failingServers,
        List<Difference> differences) {
    /**
     * A service is down if any HAProxy reports that at least this percentage of its requests to the
     * service fail.
     */
    static final int DOWN_FAILURE_PERCENT = 90;

    record Difference(String server, String state, String reason) {}
}
