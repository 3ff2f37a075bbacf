package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import registry.common.client.RegistryClient;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload in which one worker per agent competes for the same lock. The holder releases the lock, destroys its
 * session, or occasionally lets the session expire. The workload verifies that:
 *
 * <ul>
 *   <li>two sessions never hold the lock at the same time;
 *   <li>the fencing token increases with each holder;
 *   <li>no session acquires the lock during the lock-delay that follows a session invalidation.
 * </ul>
 */
public final class LockWorkload extends Workload {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Duration LOCK_DELAY = Duration.ofSeconds(1);
    private static final long MAX_HOLD_MILLIS = 100;
    private static final int DESTROY_ONE_IN = 4;
    private static final int EXPIRE_ONE_IN = 400;
    private static final String SESSION_REQUEST = """
            {"Name": "locks", "TTL": "10s", "LockDelay": "1s", "NodeChecks": []}
            """;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final String key;
    private final Duration retryDelay;
    private final List<Hold> holds = Collections.synchronizedList(new ArrayList<>());
    private final AtomicLong sequence = new AtomicLong();
    private final AtomicLong invalidated = new AtomicLong();

    /**
     * A period in which a worker could rely on holding the lock. Times are {@link System#nanoTime} values.
     *
     * @param requestedAt when the acquire request was sent
     * @param from when the successful response was received
     * @param until the earlier of two times: when the worker gave up the lock, and when its session could first have
     *     expired
     * @param token the fencing token (the key's {@code ModifyIndex}), or 0 if it could not be read
     * @param destroyed whether the period ended because the session was destroyed or left to expire
     */
    record Hold(String session, long requestedAt, long from, long until, long token, boolean destroyed) {}

    /** The way in which a worker gives up the lock. */
    private enum ReleaseMode {
        RELEASED,
        DESTROYED,
        EXPIRED
    }

    /** The state that a worker keeps between iterations. */
    private static final class WorkerState {
        private final Random random;
        private @Nullable String session;

        /** The earliest time at which the session's TTL can expire. */
        private long validUntilNanos;

        /** A session that may still hold the lock after a failed request, and must be destroyed. */
        private @Nullable String abandonedSession;

        WorkerState(Random random) {
            this.random = random;
        }
    }

    /**
     * Creates a workload with one worker per agent.
     *
     * @param name the name of the lock; workloads with different names are independent
     * @param retryDelay the pause after a failed attempt to acquire the lock
     */
    public LockWorkload(String name, List<URI> agents, long seed, Duration retryDelay) {
        super(REQUEST_TIMEOUT.multipliedBy(4));
        key = "/v1/kv/lock/" + name;
        this.retryDelay = retryDelay;
        for (int i = 0; i < agents.size(); i++) {
            var worker = new WorkerState(new Random(seed + i));
            addWorker(agents.get(i), client -> compete(client, worker));
        }
    }

    public int count() {
        return holds.size();
    }

    /** Returns the number of sessions that were destroyed or left to expire while holding the lock. */
    public long invalidated() {
        return invalidated.get();
    }

    private void compete(RegistryClient client, WorkerState worker) throws InterruptedException {
        try {
            if (worker.abandonedSession != null) {
                put(client, "/v1/session/destroy/" + worker.abandonedSession, "");
                worker.abandonedSession = null;
            }
            String session = ensureSession(client, worker);
            long requestedAt = System.nanoTime();
            String value = "h" + sequence.incrementAndGet();
            if (!put(client, key + "?acquire=" + session, value).equals("true")) {
                LockSupport.parkNanos(retryDelay.toNanos());
                return;
            }
            hold(client, worker, session, requestedAt);
        } catch (IOException e) {
            // The outcome is unknown, so the session may hold the lock. Destroy the session in the next iteration.
            if (worker.session != null) {
                worker.abandonedSession = worker.session;
                worker.session = null;
            }
            LockSupport.parkNanos(retryDelay.toNanos());
        }
    }

    /** Returns a session with at least half of its TTL remaining, creating or renewing it if necessary. */
    private static String ensureSession(RegistryClient client, WorkerState worker)
            throws IOException, InterruptedException {
        long now = System.nanoTime();
        String session = worker.session;
        if (session == null) {
            session = createSession(client);
            worker.session = session;
            worker.validUntilNanos = now + TTL.toNanos();
        } else if (worker.validUntilNanos - now < TTL.toNanos() / 2) {
            put(client, "/v1/session/renew/" + session, "");
            worker.validUntilNanos = now + TTL.toNanos();
        }
        return session;
    }

    private void hold(RegistryClient client, WorkerState worker, String session, long requestedAt)
            throws IOException, InterruptedException {
        long from = System.nanoTime();
        long token = readFencingToken(client, session);
        LockSupport.parkNanos(worker.random.nextLong(MAX_HOLD_MILLIS) * 1_000_000);
        ReleaseMode releaseMode = releaseMode(worker.random.nextInt(EXPIRE_ONE_IN));
        long until = Math.min(System.nanoTime(), worker.validUntilNanos);
        boolean invalidatesSession = releaseMode != ReleaseMode.RELEASED && until > from;
        holds.add(new Hold(session, requestedAt, from, until, token, invalidatesSession));
        if (invalidatesSession) {
            invalidated.incrementAndGet();
        }
        switch (releaseMode) {
            case DESTROYED -> {
                put(client, "/v1/session/destroy/" + session, "");
                worker.session = null;
            }
            case EXPIRED -> worker.session = null;
            case RELEASED -> {
                if (!put(client, key + "?release=" + session, "").equals("true")) {
                    worker.session = null;
                }
            }
        }
    }

    private static ReleaseMode releaseMode(int number) {
        if (number == 0) {
            return ReleaseMode.EXPIRED;
        }
        return number % DESTROY_ONE_IN == 0 ? ReleaseMode.DESTROYED : ReleaseMode.RELEASED;
    }

    /** Returns the fencing token, or 0 if the read fails or the session no longer holds the lock. */
    private long readFencingToken(RegistryClient client, String session) throws InterruptedException {
        try {
            var response = client.get(key + "?consistent", REQUEST_TIMEOUT);
            if (response.status() == 200) {
                JsonNode pair = JSON.readTree(response.body()).get(0);
                if (pair.path("Session").asString().equals(session)) {
                    return pair.get("ModifyIndex").asLong();
                }
            }
        } catch (IOException e) {
            // Fall through and return 0, which skips the fencing token check for this holder.
        }
        return 0;
    }

    private static String createSession(RegistryClient client) throws IOException, InterruptedException {
        return JSON.readTree(put(client, "/v1/session/create", SESSION_REQUEST))
                .get("ID")
                .asString();
    }

    private static String put(RegistryClient client, String path, String body)
            throws IOException, InterruptedException {
        var response = client.put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT);
        if (response.status() != 200) {
            throw new IOException(path + ": " + response.status() + " " + response.text());
        }
        return response.text().strip();
    }

    @Override
    public List<String> violations() {
        synchronized (holds) {
            return violations(List.copyOf(holds));
        }
    }

    static List<String> violations(List<Hold> holds) {
        var violations = new ArrayList<String>();
        List<Hold> byTime =
                holds.stream().sorted(Comparator.comparingLong(Hold::from)).toList();
        for (int i = 1; i < byTime.size(); i++) {
            Hold before = byTime.get(i - 1);
            Hold after = byTime.get(i);
            if (after.from() < before.until()) {
                violations.add("two sessions held the lock at the same time: " + before + " and " + after);
            } else if (before.token() != 0 && after.token() != 0 && after.token() <= before.token()) {
                violations.add("the fencing token did not increase: " + before + " and " + after);
            } else if (before.destroyed() && after.from() - before.until() < LOCK_DELAY.toNanos()) {
                violations.add("the lock was acquired during the lock-delay: " + before + " and " + after);
            }
        }
        return violations;
    }
}
