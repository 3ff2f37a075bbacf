package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import registry.common.client.RegistryClient;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload that verifies the reported outcome of writes. The key of an acknowledged transaction must be present in
 * the cluster under test, and a rejected write must never be applied.
 *
 * <p>The workload sends uniquely named transactions and session creations through every agent. These writes succeed
 * only while a precondition, called the gate, is met. The workload opens and closes the gate continuously. A delayed
 * duplicate of a rejected write could therefore succeed later, and the workload would detect it.
 */
public final class WriteOutcomes extends Workload {
    /** The request timeout. It is long enough for the agent to finish its internal retries and report the outcome. */
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    private static final Duration WRITE_INTERVAL = Duration.ofMillis(400);
    private static final Duration GATE_INTERVAL = Duration.ofMillis(700);
    private static final int MAX_REPORTED = 10;
    private static final String KEY_PREFIX = "outcome/";
    private static final List<String> REJECTIONS =
            List.of("No cluster leader", "No known Consul servers", "is in critical state");
    private static final ObjectMapper JSON = new ObjectMapper();

    private final URI reader;
    private final AtomicLong sequence = new AtomicLong();
    private final Set<String> acknowledgedKeys = ConcurrentHashMap.newKeySet();

    /** The error response to each rejected write, by key or session name. */
    private final Map<String, String> rejected = new ConcurrentHashMap<>();

    /** The keys and session names that were seen in the cluster. */
    private final Set<String> applied = ConcurrentHashMap.newKeySet();

    enum Outcome {
        APPLIED,
        REJECTED,
        UNKNOWN;

        /** Classifies a write as applied, rejected or unknown, based on the status and body of its HTTP response. */
        static Outcome of(int status, String body) {
            if (status == 200 || body.contains("the write was applied, but")) {
                return APPLIED;
            }
            if (body.contains("it is not known whether")) {
                return UNKNOWN;
            }
            boolean isRejection = status != 500 || REJECTIONS.stream().anyMatch(body::contains);
            return isRejection ? REJECTED : UNKNOWN;
        }
    }

    public WriteOutcomes(List<URI> agents) {
        super(TIMEOUT);
        reader = agents.getFirst();
        for (URI agent : agents) {
            addWorker(agent, this::sendTransaction);
            addWorker(agent, this::createSession);
        }
        addWorker(agents.getLast(), this::cycleGate);
    }

    public long rejections() {
        return rejected.size();
    }

    private void sendTransaction(RegistryClient client) throws InterruptedException {
        String key = KEY_PREFIX + sequence.incrementAndGet();
        String transaction = """
                [{"KV": {"Verb": "check-not-exists", "Key": "gate-closed"}},
                 {"KV": {"Verb": "set", "Key": "%s"}}]
                """;
        if (write(client, key, "/v1/txn", transaction.formatted(key)) == Outcome.APPLIED) {
            acknowledgedKeys.add(key);
        }
    }

    private void createSession(RegistryClient client) throws InterruptedException {
        String name = "session-" + sequence.incrementAndGet();
        String session = """
                {"Name": "%s", "Node": "gate", "NodeChecks": ["open"], "LockDelay": "1ms"}
                """;
        write(client, name, "/v1/session/create", session.formatted(name));
    }

    private Outcome write(RegistryClient client, String name, String path, String body) throws InterruptedException {
        LockSupport.parkNanos(WRITE_INTERVAL.toNanos());
        try {
            var response = client.put(path, body.getBytes(UTF_8), TIMEOUT);
            Outcome outcome = Outcome.of(response.status(), response.text());
            if (outcome == Outcome.REJECTED) {
                rejected.put(name, response.status() + " " + response.text().strip());
            }
            return outcome;
        } catch (IOException e) {
            return Outcome.UNKNOWN;
        }
    }

    /**
     * Opens the gate so that writes succeed, and then closes it so that they are rejected. Closing the gate fails the
     * health check of the created sessions, which invalidates them. This method therefore records which sessions exist
     * before it closes the gate.
     */
    private void cycleGate(RegistryClient client) throws InterruptedException {
        try {
            setGate(client, "delete", "passing");
            recordSessions(client);
            setGate(client, "set", "critical");
        } catch (IOException e) {
            LockSupport.parkNanos(GATE_INTERVAL.toNanos());
        }
    }

    private static void setGate(RegistryClient client, String verb, String status)
            throws IOException, InterruptedException {
        String transaction = """
                [{"KV": {"Verb": "%s", "Key": "gate-closed"}},
                 {"Node": {"Verb": "set", "Node": {"Node": "gate", "Address": "203.0.113.2"}}},
                 {"Check": {"Verb": "set",
                            "Check": {"Node": "gate", "CheckID": "open", "Name": "open", "Status": "%s"}}}]
                """;
        client.put("/v1/txn", transaction.formatted(verb, status).getBytes(UTF_8), TIMEOUT);
        LockSupport.parkNanos(GATE_INTERVAL.toNanos());
    }

    private void recordSessions(RegistryClient client) throws IOException, InterruptedException {
        read(client, "/v1/session/node/gate?consistent")
                .forEach(session -> applied.add(session.get("Name").asString()));
    }

    private static JsonNode read(RegistryClient client, String path) throws IOException, InterruptedException {
        var response = client.get(path, TIMEOUT);
        if (response.status() == 404) {
            return JSON.createArrayNode();
        }
        if (!response.isOk()) {
            throw new IOException(path + ": " + response.status() + " " + response.text());
        }
        return JSON.readTree(response.body());
    }

    @Override
    public List<String> violations() throws Exception {
        try (var client = new RegistryClient(reader, token())) {
            recordSessions(client);
            read(client, "/v1/kv/" + KEY_PREFIX + "?keys&consistent").forEach(key -> applied.add(key.asString()));
        }
        return violations(acknowledgedKeys, rejected, applied);
    }

    static List<String> violations(Set<String> acknowledged, Map<String, String> rejected, Set<String> applied) {
        var violations = new ArrayList<String>();
        acknowledged.stream()
                .filter(name -> !applied.contains(name))
                .limit(MAX_REPORTED)
                .forEach(name -> violations.add(name + " was acknowledged but is not in the cluster"));
        rejected.keySet().stream()
                .filter(applied::contains)
                .limit(MAX_REPORTED)
                .forEach(
                        name -> violations.add(name + " was applied after it was rejected with " + rejected.get(name)));
        return violations;
    }
}
