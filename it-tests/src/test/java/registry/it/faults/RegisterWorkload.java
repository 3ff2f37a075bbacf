package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import registry.common.client.RegistryClient;
import registry.it.faults.Operation.Action;
import registry.it.faults.Operation.Outcome;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload that sends consistent reads, writes and check-and-set operations to a few keys through every agent, and
 * verifies that the history of each key is linearizable. The workload regularly switches to new keys to keep the
 * histories short. A write with an unknown outcome is recorded as possibly applied.
 */
public final class RegisterWorkload extends Workload {
    private static final int WORKERS_PER_AGENT = 2;
    private static final int OPERATIONS_PER_KEY = 150;
    private static final int CONCURRENT_KEYS = 3;
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration ERROR_BACKOFF = Duration.ofMillis(50);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Duration requestInterval;
    private final AtomicLong startedCount = new AtomicLong();
    private final AtomicLong valueSequence = new AtomicLong();
    private final AtomicLong completedCount = new AtomicLong();
    private final Map<String, List<Operation>> histories = new ConcurrentHashMap<>();

    private record ReadResult(String value, long index) {}

    /**
     * Creates a workload with two workers per agent.
     *
     * @param requestInterval the pause between two operations of one worker
     */
    public RegisterWorkload(List<URI> agents, long seed, Duration requestInterval) {
        super(REQUEST_TIMEOUT.multipliedBy(3));
        this.requestInterval = requestInterval;
        for (int i = 0; i < agents.size() * WORKERS_PER_AGENT; i++) {
            var random = new Random(seed + i);
            addWorker(agents.get(i % agents.size()), client -> runOperation(client, random));
        }
    }

    /** Returns the number of operations with a known outcome. */
    public long completedCount() {
        return completedCount.get();
    }

    /** Returns a description of each key whose history is not linearizable. */
    @Override
    public List<String> violations() {
        return histories.entrySet().stream()
                .filter(key -> !LinearizabilityChecker.isLinearizable(key.getValue()))
                .map(key -> key.getKey() + " is not linearizable: " + key.getValue())
                .toList();
    }

    private void runOperation(RegistryClient client, Random random) throws InterruptedException {
        long round = startedCount.getAndIncrement() / (OPERATIONS_PER_KEY * CONCURRENT_KEYS);
        String key = "register/" + round + "-" + random.nextInt(CONCURRENT_KEYS);
        switch (random.nextInt(4)) {
            case 0 -> write(client, key);
            case 1 -> swap(client, key);
            default -> read(client, key);
        }
        LockSupport.parkNanos(requestInterval.toNanos());
    }

    private ReadResult read(RegistryClient client, String key) throws InterruptedException {
        long called = System.nanoTime();
        try {
            var response = client.get("/v1/kv/" + key + "?consistent", REQUEST_TIMEOUT);
            long returned = System.nanoTime();
            if (response.status() != 200 && response.status() != 404) {
                throw new IOException("read failed with status " + response.status());
            }
            var result = new ReadResult(Operation.ABSENT, 0);
            if (response.status() == 200) {
                JsonNode pair = JSON.readTree(response.body()).get(0);
                byte[] value = Base64.getDecoder().decode(pair.get("Value").asString());
                result = new ReadResult(
                        new String(value, UTF_8), pair.get("ModifyIndex").asLong());
            }
            recordOperation(key, new Action.Read(result.value()), called, returned);
            return result;
        } catch (IOException e) {
            // A failed read provides no information, so it is left out of the history.
            LockSupport.parkNanos(ERROR_BACKOFF.toNanos());
            return new ReadResult(Operation.ABSENT, -1);
        }
    }

    private void write(RegistryClient client, String key) throws InterruptedException {
        String value = "v" + valueSequence.incrementAndGet();
        long called = System.nanoTime();
        boolean acknowledged = !put(client, key, value).isEmpty();
        recordOperation(key, new Action.Write(value), called, acknowledged ? System.nanoTime() : Long.MAX_VALUE);
    }

    private void swap(RegistryClient client, String key) throws InterruptedException {
        ReadResult result = read(client, key);
        if (result.index() < 0) {
            return;
        }
        String value = "v" + valueSequence.incrementAndGet();
        long called = System.nanoTime();
        String response = put(client, key + "?cas=" + result.index(), value);
        long returned = response.isEmpty() ? Long.MAX_VALUE : System.nanoTime();
        Outcome outcome = switch (response) {
            case "true" -> Outcome.APPLIED;
            case "false" -> Outcome.REJECTED;
            default -> Outcome.UNKNOWN;
        };
        recordOperation(key, new Action.Swap(result.value(), value, outcome), called, returned);
    }

    /**
     * Writes the value to the key. Returns the response body, or an empty string if the outcome of the write is
     * unknown.
     */
    private static String put(RegistryClient client, String key, String value) throws InterruptedException {
        try {
            var response = client.put("/v1/kv/" + key, value.getBytes(UTF_8), REQUEST_TIMEOUT);
            if (response.status() == 200) {
                return response.text().strip();
            }
        } catch (IOException e) {
            // The write may have been applied.
        }
        LockSupport.parkNanos(ERROR_BACKOFF.toNanos());
        return "";
    }

    private void recordOperation(String key, Action action, long called, long returned) {
        List<Operation> history = histories.computeIfAbsent(key, first -> new ArrayList<>());
        synchronized (history) {
            history.add(new Operation(action, called, returned));
        }
        if (returned != Long.MAX_VALUE) {
            completedCount.incrementAndGet();
        }
    }
}
