package registry.cli;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;

/** The session that holds a lock. It is renewed in the background until it is closed. */
final class LockSession implements AutoCloseable {
    /**
     * The session's TTL. It equals the default lock-delay, which starts when the servers consider
     * this node failed.
     */
    private static final Duration TTL = Duration.ofSeconds(15);

    private static final Duration RENEWAL = Duration.ofSeconds(3);

    /** The time between SIGTERM and SIGKILL when the child process is terminated. */
    static final Duration GRACE = Duration.ofSeconds(5);

    /**
     * The time without a successful renewal after which the child must be terminated so that it is
     * gone before the TTL expires.
     */
    static final Duration SAFE = TTL.minus(GRACE).minusSeconds(1);

    /** The wait time of blocking queries. A query returns earlier when the lock changes. */
    private static final String WAIT = "15s";

    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final AgentConnection agent;
    private final String id;
    private final long retries;
    private final Thread renewal;
    private volatile boolean ended;

    /** The {@link System#nanoTime} at which the last successful renewal was sent. */
    private volatile long renewed;

    private LockSession(AgentConnection agent, String id, long retries, long begun) {
        this.renewed = begun;
        this.agent = agent;
        this.id = id;
        this.retries = retries;
        this.renewal = Thread.ofVirtual().name("renew-session").start(this::renew);
    }

    /**
     * Creates a session and starts renewing it.
     *
     * @param retries the number of consecutive failed reads to retry before a held lock is
     *     considered lost
     * @param bindToNode whether the session is invalidated when its node fails; only exclusive
     *     locks are then protected by a lock-delay
     */
    static LockSession begin(AgentConnection agent, String name, long retries, boolean ofNode) {
        long begun = System.nanoTime();
        Map<String, Object> session =
                new TreeMap<>(Map.of("Name", name, "TTL", TTL.toSeconds() + "s"));
        if (!ofNode) {
            session.put("NodeChecks", List.of());
        }
        String trouble = "Lock acquisition failed: failed to create session";
        Response answer = agent.putJson(trouble, "/v1/session/create", session);
        String id = Json.tree(answer.body()).path("ID").asText();
        return new LockSession(agent, id, retries, begun);
    }

    String id() {
        return id;
    }

    /** Returns whether the session was closed or the servers reported that it no longer exists. */
    boolean hasEnded() {
        return ended;
    }

    private void renew() {
        try {
            while (!ended) {
                Thread.sleep(RENEWAL);
                long begun = System.nanoTime();
                Response answer = tryToSend("renew");
                if (answer != null && answer.status() == 200) {
                    renewed = begun;
                }
                ended = answer != null && answer.status() == 404;
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Blocks until renewals have failed for so long that another client may soon acquire the lock.
     */
    void awaitDoubt() throws InterruptedException {
        long left = SAFE.toNanos();
        while (left > 0) {
            TimeUnit.NANOSECONDS.sleep(left);
            left = SAFE.toNanos() - (System.nanoTime() - renewed);
        }
    }

    /**
     * Sends a session request. Returns null if the agent does not respond, in which case the
     * session may still be valid.
     */
    private @Nullable Response tryToSend(String verb) {
        try {
            String path = "/v1/session/" + verb + "/" + id;
            return agent.send("", "PUT", path, new UrlQuery(), new byte[0], RENEWAL);
        } catch (CommandException e) {
            return null;
        }
    }

    // KV operations used by the lock implementations.

    /** The result of a KV read: the index for the next blocking query, and the entries. */
    record Pairs(long index, JsonNode list) {}

    Pairs read(String path, boolean recurse, long index) {
        var urlQuery =
                new UrlQuery()
                        .add("consistent", "")
                        .addIf(recurse, "recurse", "")
                        .addIf(index != 0, "index", Long.toString(index))
                        .addIf(index != 0, "wait", WAIT);
        Response answer = agent.send("failed to read lock", "GET", path, urlQuery, new byte[0]);
        if (answer.status() == 404) {
            return new Pairs(answer.index().orElse(0), Json.mapper().createArrayNode());
        }
        agent.ok("failed to read lock", answer);
        return new Pairs(answer.index().orElse(0), Json.tree(answer.body()));
    }

    /** A query that checks whether the lock is still held. */
    interface Look {
        /**
         * Reads the state of the lock.
         *
         * @param index the index to block on, or 0 to read the current state
         * @return the index for the next query, or a negative value if the lock is lost
         */
        long from(long index);
    }

    /** Blocks until the lock is lost or the retries are exhausted. */
    void whileHeld(Look look) throws InterruptedException {
        long index = 0;
        long left = retries;
        while (index >= 0) {
            try {
                index = look.from(index);
                left = retries;
            } catch (CommandException e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                if (left-- <= 0) {
                    return;
                }
                index = 0;
                Thread.sleep(PAUSE);
            }
        }
    }

    /** Writes a key. Returns false if the condition of the write was not met. */
    boolean write(String path, UrlQuery urlQuery, byte[] value) {
        return agent.call("failed to write lock", "PUT", path, urlQuery, value)
                .text()
                .contains("true");
    }

    boolean delete(String path, UrlQuery urlQuery) {
        return agent.call("failed to delete lock", "DELETE", path, urlQuery)
                .text()
                .contains("true");
    }

    static boolean hasFlags(JsonNode pair, String flags) {
        return pair.path("Flags").bigIntegerValue().toString().equals(flags);
    }

    /** Destroys the session. If the request fails, the session expires after its TTL. */
    @Override
    public void close() {
        ended = true;
        renewal.interrupt();
        tryToSend("destroy");
    }
}
