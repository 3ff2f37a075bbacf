package registry.server.health.summary;

import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One backend in the status report of registry-haproxy. */
record HaproxyBackend(
        String service,
        String datacenter,
        String backup,
        int up,
        boolean stale,
        int failedPercent,
        @Nullable Instant failingSince,
        List<String> failingServers,
        List<Difference> differences) {
    /**
     * A service is down if any HAProxy reports that at least this percentage of its requests to the
     * service fail.
     */
    static final int DOWN_FAILURE_PERCENT = 90;

    record Difference(String server, String state, String reason) {}

    boolean isLocal() {
        return datacenter.isEmpty();
    }

    /** Returns whether HAProxy has no server for the backend's requests, not even a backup. */
    boolean isUnavailable() {
        return up == 0 && !stale && backup.isEmpty();
    }

    /** Returns the name for messages, such as "web" or "web in dc2". */
    String displayName() {
        return service + (isLocal() ? "" : " in " + datacenter);
    }
}
