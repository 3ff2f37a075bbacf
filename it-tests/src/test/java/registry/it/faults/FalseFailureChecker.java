package registry.it.faults;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload that detects healthy nodes that are wrongly marked as failed. Unless an injected fault affects a node, the
 * node must stay in the catalog with a passing {@code serfHealth} check.
 */
public final class FalseFailureChecker extends Workload {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final ActiveFaults activeFaults;
    private final Set<String> names = new TreeSet<>();
    private final AtomicLong pollCount = new AtomicLong();

    /**
     * The description of each violation, mapped to the time at which it was first seen. The time helps to find the
     * cause in the agents' logs.
     */
    private final Map<String, LocalTime> violations = new ConcurrentSkipListMap<>();

    private volatile Set<String> failedNodes = Set.of();

    /**
     * Creates a checker that polls every agent.
     *
     * @param agents the HTTP address of each agent, by node name
     */
    public FalseFailureChecker(Map<String, URI> agents, ActiveFaults activeFaults) {
        super(REQUEST_TIMEOUT.multipliedBy(2));
        this.activeFaults = activeFaults;
        names.addAll(agents.keySet());
        agents.forEach((name, agent) -> addWorker(agent, client -> poll(client, name)));
    }

    public static FalseFailureChecker forCluster(Cluster cluster, ActiveFaults activeFaults) {
        var agents = new TreeMap<String, URI>();
        cluster.nodes().forEach(node -> agents.put(node.name(), node.client().agent()));
        return new FalseFailureChecker(agents, activeFaults);
    }

    public long pollCount() {
        return pollCount.get();
    }

    /** Returns the nodes that were failed or missing in the latest successful poll. */
    public Set<String> failedNodes() {
        return failedNodes;
    }

    private void poll(RegistryClient client, String observer) throws InterruptedException {
        LockSupport.parkNanos(POLL_INTERVAL.toNanos());
        if (activeFaults.isAffected(observer)) {
            return;
        }
        Set<String> affectedBefore = affectedNodes();
        try {
            var response = client.get("/v1/health/state/any?consistent", REQUEST_TIMEOUT);
            if (response.status() != 200 || activeFaults.isAffected(observer)) {
                return;
            }
            var alive = new HashSet<String>();
            for (JsonNode check : JSON.readTree(response.body())) {
                if (check.get("CheckID").asString().equals("serfHealth")
                        && check.get("Status").asString().equals("passing")) {
                    alive.add(check.get("Node").asString());
                }
            }
            pollCount.incrementAndGet();
            var missing = new TreeSet<>(names);
            missing.removeAll(alive);
            failedNodes = Set.copyOf(missing);
            missing.removeAll(affectedBefore);
            missing.removeAll(affectedNodes());
            for (String name : missing) {
                violations.putIfAbsent(
                        "%s was falsely marked as failed, as seen from %s".formatted(name, observer),
                        LocalTime.now(ZoneId.systemDefault()));
            }
        } catch (IOException e) {
            // A failed request provides no information about any node.
        }
    }

    private Set<String> affectedNodes() {
        var affected = new TreeSet<>(names);
        affected.removeIf(name -> !activeFaults.isAffected(name));
        return affected;
    }

    @Override
    public List<String> violations() {
        return violations.entrySet().stream()
                .map(seen -> "%s at %s".formatted(seen.getKey(), seen.getValue()))
                .toList();
    }
}
