package registry.it.storage;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.Awaitility;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A load generator that writes from several threads as fast as the agent responds, and records the acknowledged writes.
 * It writes catalog registrations, agent service registrations and KV entries in equal parts. Each object is written by
 * only one thread, which stores an increasing sequence number in it. An acknowledged write has therefore been lost if
 * its object is missing or has a lower sequence number than that write.
 */
final class RegistrationLoad implements AutoCloseable {
    private static final int THREADS = 12;
    private static final int MAX_REPORTED_LOSSES = 10;
    private static final Duration RETRY_DELAY = Duration.ofMillis(5);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(20);

    /**
     * The number of distinct names that each thread uses as KV keys and service IDs. After a thread has used all of its
     * names, it starts again with the first and overwrites each object with a higher sequence number.
     */
    private static final int NAMES_PER_THREAD = 60;

    private static final String CATALOG =
            "{'Node':'load%s','Address':'10.0.0.1','Service':{'Service':'load','ID':'%s','Meta':{'number':'%d'}}}";
    private static final String LOCAL = "{'Name':'local','ID':'%s','Meta':{'number':'%d'}}";
    private static final ObjectMapper JSON = new ObjectMapper();

    private final AgentProcess agent;
    private final AtomicInteger acknowledged = new AtomicInteger();

    /**
     * The sequence number of the last acknowledged write to each object. The map key has the form {@code KIND/NAME},
     * where the kind is {@code kv}, {@code catalog} or {@code local}.
     */
    private final Map<String, Integer> lastAcknowledged = new ConcurrentHashMap<>();

    private final List<Thread> threads = new ArrayList<>();
    private final int[] next = new int[THREADS];
    private volatile boolean running;

    RegistrationLoad(AgentProcess agent) {
        this.agent = agent;
    }

    void start() {
        running = true;
        for (int i = 0; i < THREADS; i++) {
            int id = i;
            threads.add(Thread.ofPlatform().name("load-" + id).start(() -> write(id)));
        }
    }

    /** Stops all writers and waits for them. Their last writes may or may not have been acknowledged. */
    void stop() throws InterruptedException {
        running = false;
        for (Thread thread : threads) {
            thread.join();
        }
        threads.clear();
    }

    int acknowledged() {
        return acknowledged.get();
    }

    /** Waits until {@code count} more writes have been acknowledged. */
    void awaitMore(int count) {
        int target = acknowledged.get() + count;
        Awaitility.await()
                .pollDelay(0, TimeUnit.MILLISECONDS)
                .pollInterval(2, TimeUnit.MILLISECONDS)
                .until(() -> acknowledged.get() >= target);
    }

    /**
     * Returns descriptions of the acknowledged writes that have been lost. If there are more than
     * {@link #MAX_REPORTED_LOSSES}, the list is truncated and ends with the total count.
     */
    List<String> missing() throws IOException, InterruptedException {
        var missing = new ArrayList<String>();
        Map<String, Integer> present = present();
        lastAcknowledged.forEach((name, number) -> {
            Integer stored = present.get(name);
            if (stored == null || stored < number) {
                missing.add(name + ": acknowledged " + number + ", found " + stored);
            }
        });
        if (missing.size() <= MAX_REPORTED_LOSSES) {
            return missing;
        }
        var sample = new ArrayList<>(missing.subList(0, MAX_REPORTED_LOSSES));
        sample.add("... " + missing.size() + " of " + lastAcknowledged.size() + " in total");
        return sample;
    }

    /**
     * Returns the sequence number that is currently stored in each object, with the same map keys as
     * {@code lastAcknowledged}. A service that was registered through the agent API is included only if it exists both
     * on the agent and in the catalog.
     */
    private Map<String, Integer> present() throws IOException, InterruptedException {
        var present = new ConcurrentHashMap<String, Integer>();
        for (JsonNode pair : read("/v1/kv/load/?recurse")) {
            String key = pair.get("Key").asString();
            String value = new String(
                    java.util.Base64.getDecoder().decode(pair.get("Value").asString()), StandardCharsets.UTF_8);
            present.put("kv/" + key.substring("load/".length()), Integer.parseInt(value));
        }
        for (JsonNode instance : read("/v1/catalog/service/load")) {
            present.put(
                    "catalog/" + instance.get("ServiceID").asString(),
                    instance.get("ServiceMeta").get("number").asInt());
        }
        JsonNode local = read("/v1/agent/services");
        for (JsonNode instance : read("/v1/catalog/service/local")) {
            String id = instance.get("ServiceID").asString();
            if (local.has(id)) {
                present.put(
                        "local/" + id, instance.get("ServiceMeta").get("number").asInt());
            }
        }
        return present;
    }

    private JsonNode read(String path) throws IOException, InterruptedException {
        var response = agent.client().get(path, REQUEST_TIMEOUT);
        return response.status() == 404 ? JSON.createArrayNode() : JSON.readTree(response.body());
    }

    /** Runs one writer until it is stopped, continuing after connection errors. */
    private void write(int id) {
        try (var client = new RegistryClient(agent.client().agent(), null)) {
            while (running) {
                try {
                    writeNext(client, id);
                } catch (IOException e) {
                    // The agent is starting or was killed, so this write is not acknowledged.
                    LockSupport.parkNanos(RETRY_DELAY.toNanos());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void writeNext(RegistryClient client, int id) throws IOException, InterruptedException {
        int number = ++next[id];
        String name = id + "-" + (number / 3) % NAMES_PER_THREAD;
        switch (number % 3) {
            case 0 -> put(client, "kv/" + name, number, "/v1/kv/load/" + name, Integer.toString(number));
            case 1 ->
                put(client, "catalog/" + name, number, "/v1/catalog/register", CATALOG.formatted(name, name, number));
            default ->
                put(client, "local/" + name, number, "/v1/agent/service/register", LOCAL.formatted(name, number));
        }
    }

    private void put(RegistryClient client, String name, int number, String path, String body)
            throws IOException, InterruptedException {
        var response = client.put(path, body.replace('\'', '"').getBytes(StandardCharsets.UTF_8), REQUEST_TIMEOUT);
        if (response.status() == 200) {
            lastAcknowledged.put(name, number);
            acknowledged.incrementAndGet();
        }
    }

    @Override
    public void close() throws InterruptedException {
        stop();
    }
}
