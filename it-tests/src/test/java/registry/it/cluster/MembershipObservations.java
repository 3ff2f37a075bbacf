package registry.it.cluster;

import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.it.Cluster;
import registry.it.Node;

/** Observes how nodes see each other's gossip status, through the members API and the agents' logs. */
public final class MembershipObservations {
    public static final int ALIVE = 1;
    public static final int LEFT = 3;
    public static final int FAILED = 4;

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    /**
     * The base polling interval, which is multiplied by the number of observers. For example, with ten observers, each
     * is polled every 50 ms. The total request rate thus stays constant, and polling does not take CPU time from gossip
     * in a large cluster.
     */
    private static final Duration POLL_INTERVAL_PER_OBSERVER = Duration.ofMillis(5);

    private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(100);

    private static final Pattern FAILED_OR_LEFT_PATTERN = Pattern.compile("gossip member (?:failed|left): node=(\\S+)");
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Cluster cluster;
    private final Map<Node, Integer> logOffsets = new ConcurrentHashMap<>();

    public MembershipObservations(Cluster cluster) {
        this.cluster = cluster;
        skipExistingLogs();
    }

    /**
     * Returns the status of member {@code name} as seen by {@code observer}. Returns 0 if the observer does not know
     * the member, and -1 if the request fails.
     */
    public static int statusOf(Node observer, String name) {
        try {
            for (JsonNode member : JSON.readTree(
                    observer.client().get("/v1/agent/members", REQUEST_TIMEOUT).body())) {
                if (member.path("Name").asText().equals(name)) {
                    return member.path("Status").asInt();
                }
            }
            return 0;
        } catch (IOException unreachable) {
            return -1;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return -1;
        }
    }

    /**
     * Waits until every observer reports the given status for member {@code name}.
     *
     * @param sinceNanos the start time, from {@link System#nanoTime}
     * @return the time from {@code sinceNanos} until the last observer reported the status
     */
    public static Duration awaitStatus(Collection<Node> observers, String name, int status, long sinceNanos)
            throws InterruptedException {
        Map<Node, Long> seen = new ConcurrentHashMap<>();
        long pollIntervalNanos =
                Math.max(MIN_POLL_INTERVAL.toNanos(), POLL_INTERVAL_PER_OBSERVER.toNanos() * observers.size());
        List<Thread> pollers = observers.stream()
                .map(observer -> Thread.startVirtualThread(() -> {
                    long deadline = sinceNanos + WAIT_TIMEOUT.toNanos();
                    while (System.nanoTime() < deadline) {
                        if (statusOf(observer, name) == status) {
                            seen.put(observer, System.nanoTime());
                            return;
                        }
                        LockSupport.parkNanos(pollIntervalNanos);
                    }
                }))
                .toList();
        for (Thread poller : pollers) {
            poller.join();
        }
        if (seen.size() < observers.size()) {
            throw new AssertionError("timed out waiting for all observers to see %s with status %d; seen only by %s"
                    .formatted(name, status, seen.keySet()));
        }
        return Duration.ofNanos(
                seen.values().stream().mapToLong(Long::longValue).max().orElse(sinceNanos) - sinceNanos);
    }

    /**
     * Returns how often each member was logged as failed or left, by name. Only log lines written since the previous
     * call, or since this object was created, are counted.
     */
    public Map<String, Integer> failedOrLeftMembers() {
        Map<String, Integer> counts = new TreeMap<>();
        for (Node node : cluster.nodes()) {
            String log = node.agent().log();
            Matcher matcher = FAILED_OR_LEFT_PATTERN.matcher(log.substring(logOffsets.getOrDefault(node, 0)));
            while (matcher.find()) {
                counts.merge(matcher.group(1), 1, Integer::sum);
            }
            logOffsets.put(node, log.length());
        }
        return counts;
    }

    void skipExistingLogs() {
        cluster.nodes().forEach(node -> logOffsets.put(node, node.agent().log().length()));
    }
}
