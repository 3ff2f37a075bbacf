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

/** The session that holds a lock, renewed until it is closed. */
final class LockSession implements AutoCloseable {
    /** Also the servers' lock-delay, which begins when they think that this node has failed. */
    private static final Duration TTL = Duration.ofSeconds(15);

    private static final Duration RENEWAL = Duration.ofSeconds(3);

    /** What the program of a lock has to end in, before it is killed. */
    static final Duration GRACE = Duration.ofSeconds(5);

    /** Without a renewal for so long the holder has to end, to have ended after the TTL. */
    static final Duration SAFE = TTL.minus(GRACE).minusSeconds(1);

    /** How long one question is held; the answer to a lost lock does not wait for its end. */
    private static final String WAIT = "15s";

    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final AgentConnection agent;
    private final String id;
    private final long retries;
    private final Thread renewal;
    private volatile boolean ended;

    /** When the last renewal that succeeded was begun. */
    private volatile long renewed;

    private LockSession(AgentConnection agent, String id, long retries, long begun) {
        this.renewed = begun;
        this.agent = agent;
        this.id = id;
        this.retries = retries;
        this.renewal = Thread.ofVirtual().name("renew-session").start(this::renew);
    }

    /**
     * @param retries how often in a row a held lock is asked about without an answer, before it
     *     counts as lost
     * @param ofNode whether it ends with its node. Only locks of one holder have a lock-delay then.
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

    /** Whether the servers have reported that the session has ended. */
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

    /** Returns when the session was not renewed for so long that others may soon have the lock. */
    void awaitDoubt() throws InterruptedException {
        long left = SAFE.toNanos();
        while (left > 0) {
            TimeUnit.NANOSECONDS.sleep(left);
            left = SAFE.toNanos() - (System.nanoTime() - renewed);
        }
    }

    /** Null when the agent doesn't answer: the session may live on, so it is tried again. */
    private @Nullable Response tryToSend(String verb) {
        try {
            String path = "/v1/session/" + verb + "/" + id;
            return agent.send("", "PUT", path, new UrlQuery(), new byte[0], RENEWAL);
        } catch (CommandException e) {
            return null;
        }
    }

    // What locks do with keys.

    /** Pairs below a prefix, or of one key; {@code index} 0 asks for now. */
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

    /** Looks whether a lock is held. */
    interface Look {
        /**
         * @param index asks for the first state after it; 0 for the present one
         * @return the index to continue from; negative when the lock is lost
         */
        long from(long index);
    }

    /** Returns when the lock is lost, or no agent answers any more. */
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

    /** Whether the write was done: false when its condition did not hold. */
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

    /** Ends the session; whatever goes wrong, its TTL does it. */
    @Override
    public void close() {
        ended = true;
        renewal.interrupt();
        tryToSend("destroy");
    }
}
