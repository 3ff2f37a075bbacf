package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.core.ConditionTimeoutException;
import registry.common.client.RegistryClient;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload that verifies that every acknowledged write took effect. It writes new keys, and registers and deregisters
 * local services, through every agent.
 *
 * <p>When the results are verified, all acknowledged keys must already be present. Service changes may take up to 60
 * more seconds to appear, because agents sync them to the catalog through anti-entropy.
 */
public final class DurabilityWorkload extends Workload {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration VERIFICATION_READ_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration ERROR_BACKOFF = Duration.ofMillis(50);
    private static final Duration ANTI_ENTROPY_TIMEOUT = Duration.ofSeconds(60);
    private static final int SERVICES_PER_AGENT = 100;
    private static final int MAX_REPORTED = 10;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final URI verificationAgent;
    private final Duration requestInterval;
    private final AtomicLong sequence = new AtomicLong();
    private final Set<String> keys = ConcurrentHashMap.newKeySet();

    /** The agent of each registered service, by service ID. */
    private final Map<String, URI> services = new ConcurrentHashMap<>();

    private final Set<String> deregisteredIds = ConcurrentHashMap.newKeySet();

    private enum Result {
        ACKNOWLEDGED,
        UNKNOWN
    }

    /**
     * Creates a workload with one worker per agent.
     *
     * @param requestInterval the pause between two writes to the same agent
     */
    public DurabilityWorkload(List<URI> agents, Duration requestInterval) {
        super(REQUEST_TIMEOUT.multipliedBy(3));
        verificationAgent = agents.getFirst();
        this.requestInterval = requestInterval;
        for (URI agent : agents) {
            Deque<String> registeredIds = new ArrayDeque<>();
            addWorker(agent, client -> write(client, registeredIds));
        }
    }

    /**
     * Returns the number of acknowledged writes that this workload still tracks. A deregistered service counts as two
     * writes: its registration and its deregistration.
     */
    public long count() {
        return keys.size() + services.size() + 2L * deregisteredIds.size();
    }

    /** Stops expecting the local services of an agent whose data directory was deleted. */
    void forgetServicesOf(URI agent) {
        services.values().removeIf(agent::equals);
    }

    private void write(RegistryClient client, Deque<String> registeredIds) throws InterruptedException {
        long number = sequence.incrementAndGet();
        if (number % 4 != 0) {
            String key = "acknowledged/" + number;
            if (put(client, "/v1/kv/" + key, "x") == Result.ACKNOWLEDGED) {
                keys.add(key);
            }
        } else if (registeredIds.size() < SERVICES_PER_AGENT) {
            String id = "acknowledged-" + number;
            String service = "{\"Name\":\"acknowledged\",\"ID\":\"" + id + "\"}";
            if (put(client, "/v1/agent/service/register", service) == Result.ACKNOWLEDGED) {
                services.put(id, client.agent());
                registeredIds.add(id);
            }
        } else {
            String id = registeredIds.remove();
            services.remove(id);
            if (put(client, "/v1/agent/service/deregister/" + id, "") == Result.ACKNOWLEDGED) {
                deregisteredIds.add(id);
            }
        }
        LockSupport.parkNanos(requestInterval.toNanos());
    }

    private static Result put(RegistryClient client, String path, String body) throws InterruptedException {
        try {
            if (client.put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT).status() == 200) {
                return Result.ACKNOWLEDGED;
            }
        } catch (IOException e) {
            // The write was not acknowledged, but it may have been applied.
        }
        LockSupport.parkNanos(ERROR_BACKOFF.toNanos());
        return Result.UNKNOWN;
    }

    @Override
    public List<String> violations() throws Exception {
        try (var client = new RegistryClient(verificationAgent, token())) {
            var violations = new ArrayList<>(missingKeys(client));
            try {
                org.awaitility.Awaitility.await()
                        .atMost(ANTI_ENTROPY_TIMEOUT)
                        .pollDelay(0, TimeUnit.MILLISECONDS)
                        .pollInterval(250, TimeUnit.MILLISECONDS)
                        .until(() -> serviceViolations(client).isEmpty());
            } catch (ConditionTimeoutException timeout) {
                violations.addAll(serviceViolations(client));
            }
            return violations.subList(0, Math.min(MAX_REPORTED, violations.size()));
        }
    }

    private List<String> missingKeys(RegistryClient client) throws Exception {
        var present = new HashSet<String>();
        for (JsonNode key : getJson(client, "/v1/kv/acknowledged?keys&consistent")) {
            present.add(key.asString());
        }
        return keys.stream()
                .filter(key -> !present.contains(key))
                .map(key -> key + " was acknowledged but is missing")
                .toList();
    }

    private List<String> serviceViolations(RegistryClient client) throws Exception {
        var present = new HashSet<String>();
        for (JsonNode instance : getJson(client, "/v1/catalog/service/acknowledged?consistent")) {
            present.add(instance.get("ServiceID").asString());
        }
        var violations = new ArrayList<String>();
        services.keySet().stream()
                .filter(id -> !present.contains(id))
                .forEach(id -> violations.add(id + " was acknowledged but is missing"));
        deregisteredIds.stream()
                .filter(present::contains)
                .forEach(id -> violations.add(id + " was deregistered but is still in the catalog"));
        return violations;
    }

    private static JsonNode getJson(RegistryClient client, String path) throws Exception {
        var response = client.get(path, VERIFICATION_READ_TIMEOUT);
        if (response.status() == 404) {
            return JSON.createArrayNode();
        }
        if (response.status() != 200) {
            throw new IOException(path + ": " + response.status() + " " + response.text());
        }
        return JSON.readTree(response.body());
    }
}
