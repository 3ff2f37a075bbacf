package registry.it.cluster;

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

/**
 * Observes how nodes see each other's gossip status, through the members API and the agents' logs.
 */
final class MembershipObservations {
    static final int ALIVE = 1;
    static final int LEFT = 3;
    static final int FAILED = 4;

    private static final Duration ASK = Duration.ofSeconds(2);
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    /**
     * The polling interval per observer. The interval grows with the number of observers so that
     * polling does not starve gossip of CPU in a large cluster.
     */
    private static final Duration PAUSE = Duration.ofMillis(5);

    private static final Pattern GONE =
            Pattern.compile("gossip member (?:failed|left): node=(\\S+)");
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Cluster cluster;
    private final Map<Node, Integer> read = new ConcurrentHashMap<>();

    MembershipObservations(Cluster cluster) {
        this.cluster = cluster;
        forgetLogs();
    }

    /**
     * Returns the status of member {@code name} as seen by {@code observer}: 0 if the member is
     * unknown, or -1 if the request fails.
     */
    static int statusOf(Node seenBy, String name) {
        try {
            for (JsonNode member :
                    JSON.readTree(seenBy.client().get("/v1/agent/members", ASK).body())) {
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
     * @param sinceNanos the {@link System#nanoTime} from which the result and the 60-second timeout
     *     are measured
     * @return the time until the last observer reported the status
     */
    static Duration untilAllSee(Collection<Node> seers, String name, int status, long since)
            throws InterruptedException {
        Map<Node, Long> seen = new ConcurrentHashMap<>();
        long pause = PAUSE.toNanos() * seers.size();
        List<Thread> askers =
                seers.stream()
                        .map(seer ->
                                Thread.startVirtualThread(() -> {
                                    long deadline = since + PATIENCE.toNanos();
                                    while (System.nanoTime() < deadline) {
                                        if (statusOf(seer, name) == status) {
                                            seen.put(seer, System.nanoTime());
                                            return;
                                        }
                                        LockSupport.parkNanos(pause);
                                    }
                                }))
                        .toList();
        for (Thread asker : askers) {
            asker.join();
        }
        if (seen.size() < seers.size()) {
            throw new AssertionError(
                    "timed out waiting for all observers to see %s with status %d; seen only by %s"
                            .formatted(name, status, seen.keySet()));
        }
        return Duration.ofNanos(
                seen.values().stream().mapToLong(Long::longValue).max().orElse(since) - since);
    }

    /**
     * Returns how often each member was logged as failed or left, by name, counting the log lines
     * that all nodes have written since the previous call or since this object was created.
     */
    Map<String, Integer> calledDead() {
        Map<String, Integer> dead = new TreeMap<>();
        for (Node node : cluster.nodes()) {
            String log = node.agent().log();
            Matcher gone = GONE.matcher(log.substring(read.getOrDefault(node, 0)));
            while (gone.find()) {
                dead.merge(gone.group(1), 1, Integer::sum);
            }
            read.put(node, log.length());
        }
        return dead;
    }

    void forgetLogs() {
        cluster.nodes().forEach(node -> read.put(node, node.agent().log().length()));
    }
}
