package registry.server.health.summary;

import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One backend in the status report of registry-haproxy. See {@code docs/reference/haproxy.md}. */
record HaproxyBackend(
        String key,
        String service,
        String datacenter,
        String backup,
        int up,
        boolean stale,
        boolean published,
        boolean routed,
        int failedPercent,
        String failureImpact,
        String failureCause,
        @Nullable Instant failingSince,
        List<String> failingServers,
        List<Difference> differences) {
    record Difference(String server, String state, String reason) {}

    boolean isLocal() {
        return datacenter.isEmpty();
    }

    /** Returns whether HAProxy has no server for the backend's requests, not even a backup. */
    boolean isUnavailable() {
        return up == 0 && (!stale || !downServers().isEmpty()) && backup.isEmpty();
    }

    boolean hasRequestOutage() {
        return failureImpact.equals("outage");
    }

    boolean hasRequestRisk() {
        return hasRequestOutage() || failureImpact.equals("risk");
    }

    /** Returns the instances that fail HAProxy's own check, each as {@code NODE/ID}. */
    List<String> downServers() {
        return differences.stream()
                .filter(each -> each.state().equals("down"))
                .map(Difference::server)
                .toList();
    }

    /** Returns the name for messages, such as "web" or "web in dc2". */
    String displayName() {
        return service + (isLocal() ? "" : " in " + datacenter);
    }
}
