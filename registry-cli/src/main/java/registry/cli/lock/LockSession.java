package registry.cli.lock;

import static registry.cli.client.AgentConnection.decode;
import static registry.cli.client.AgentConnection.wasApplied;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.KvPair;
import registry.api.Session;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.task.Clock;
import registry.common.task.QueryCursor;

/**
 * The session that holds a lock. A background thread renews the session until {@link #close} is called or the session
 * no longer exists.
 */
final class LockSession implements AutoCloseable {
    /**
     * The session's TTL, which equals the default lock-delay. If this node fails, the servers may invalidate the
     * session before its TTL expires. For an exclusive lock, the lock-delay then keeps other clients from acquiring the
     * lock for another full TTL.
     */
    private static final Duration TTL = Duration.ofSeconds(15);

    /** The time between renewals, and the timeout of each request. */
    static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(3);

    /** The time between SIGTERM and SIGKILL when the child process is terminated. */
    static final Duration KILL_GRACE_PERIOD = Duration.ofSeconds(5);

    /**
     * How long renewals may keep failing before the child process is terminated. This timeout leaves the process enough
     * time to exit before the session's TTL expires.
     */
    static final Duration RENEWAL_TIMEOUT = TTL.minus(KILL_GRACE_PERIOD).minusSeconds(1);

    /** The wait time of blocking queries. A query returns earlier when the lock changes. */
    private static final String BLOCKING_WAIT = "15s";

    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    /** The number of retries of a failed read that lasts until {@link #RENEWAL_TIMEOUT}. */
    static final int DEFAULT_RETRIES = Math.toIntExact(RENEWAL_TIMEOUT.dividedBy(RETRY_DELAY));

    private final AgentConnection agent;
    private final String id;
    private final long retries;
    private final Clock clock;
    private final Thread renewal;
    private volatile boolean ended;

    /**
     * The {@linkplain Clock#nanos time} at which the last successful renewal was sent. Until the first renewal
     * succeeds, this is the time at which the request to create the session was sent.
     */
    private volatile long lastRenewalNanos;

    LockSession(AgentConnection agent, String id, long retries, Clock clock, long startNanos) {
        this.clock = clock;
        this.lastRenewalNanos = startNanos;
        this.agent = agent;
        this.id = id;
        this.retries = retries;
        this.renewal = Thread.ofVirtual().name("renew-session").start(this::renew);
    }

    /**
     * Creates a session and starts renewing it.
     *
     * @param retries how many times in a row a failed read is retried while monitoring a held lock. If the last retry
     *     also fails, the lock is considered lost.
     * @param isExclusive whether the session is for an exclusive lock. Only then do the servers invalidate it when its
     *     node fails. A semaphore has no lock-delay, so another client could take the slot as soon as the session is
     *     invalidated, while the child process is still running.
     */
    static LockSession create(AgentConnection agent, String name, long retries, boolean isExclusive, Clock clock) {
        long startNanos = clock.nanos();
        Map<String, Object> session = new TreeMap<>(Map.of("Name", name, "TTL", TTL.toSeconds() + "s"));
        if (!isExclusive) {
            session.put("NodeChecks", List.of());
            // No other client removes the contender key of a process that has crashed.
            session.put("Behavior", Session.DELETE);
        }
        String errorPrefix = "Lock acquisition failed: failed to create session";
        Response response = agent.putJson(errorPrefix, "/v1/session/create", session);
        String id = decode(response.body(), Session.class).id();
        return new LockSession(agent, id, retries, clock, startNanos);
    }

    Clock clock() {
        return clock;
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
            long startNanos = lastRenewalNanos;
            boolean succeeded = true;
            while (!ended) {
                Duration elapsed = Duration.ofNanos(clock.nanos() - startNanos);
                clock.sleep(renewalDelay(succeeded, elapsed));
                startNanos = clock.nanos();
                succeeded = tryToRenew();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean tryToRenew() {
        long startNanos = clock.nanos();
        Response response = tryToSend("renew");
        boolean succeeded = response != null && response.status() == 200;
        if (succeeded) {
            lastRenewalNanos = startNanos;
        }
        if (response != null && response.status() == 404) {
            ended = true;
        }
        return succeeded;
    }

    /**
     * Renews the session now if the regular renewal is late. The lock can be acquired before the first renewal after an
     * outage, and the child process would then be terminated as soon as it starts.
     *
     * @throws CommandException if the renewal fails and {@code RENEWAL_TIMEOUT} has passed
     */
    void renewIfLate() {
        if (nanosSinceRenewal() > RENEWAL_INTERVAL.toNanos()) {
            tryToRenew();
        }
        if (nanosSinceRenewal() >= RENEWAL_TIMEOUT.toNanos()) {
            throw new CommandException("Lock acquisition failed: the session was not renewed for %d s"
                    .formatted(RENEWAL_TIMEOUT.toSeconds()));
        }
    }

    private long nanosSinceRenewal() {
        return clock.nanos() - lastRenewalNanos;
    }

    /**
     * Returns how long to wait before the next renewal. The time that the previous request took is subtracted, because
     * it also counts toward {@code RENEWAL_TIMEOUT}.
     */
    static Duration renewalDelay(boolean succeeded, Duration elapsed) {
        Duration delay = (succeeded ? RENEWAL_INTERVAL : RETRY_DELAY).minus(elapsed);
        return delay.isNegative() ? Duration.ZERO : delay;
    }

    /**
     * Blocks until {@code RENEWAL_TIMEOUT} has passed since the last successful renewal. At that point the session may
     * soon expire, and another client could acquire the lock.
     */
    void awaitRenewalOverdue() throws InterruptedException {
        while (true) {
            long remaining = RENEWAL_TIMEOUT.toNanos() - nanosSinceRenewal();
            if (remaining <= 0) {
                return;
            }
            clock.sleep(Duration.ofNanos(remaining));
        }
    }

    /**
     * Sends a session request. Returns null if the agent does not respond, in which case the session may still be
     * valid.
     */
    private @Nullable Response tryToSend(String verb) {
        try {
            String path = "/v1/session/" + verb + "/" + id;
            return agent.send("", "PUT", path, new UrlQuery(), new byte[0], RENEWAL_INTERVAL);
        } catch (CommandException e) {
            return null;
        }
    }

    // KV operations used by the lock implementations.

    /** The result of a KV read: the index for the next blocking query, and the entries. */
    record Pairs(long index, List<KvPair> list) {
        Optional<KvPair> first() {
            return list.stream().findFirst();
        }
    }

    /** Reads one key. Blocks on {@code index}, unless it is 0. */
    Pairs readKey(String path, long index) {
        return read(path, /* recurse= */ false, index);
    }

    /** Reads the keys under a prefix. Blocks on {@code index}, unless it is 0. */
    Pairs readPrefix(String path, long index) {
        return read(path, /* recurse= */ true, index);
    }

    private Pairs read(String path, boolean recurse, long index) {
        var urlQuery = new UrlQuery()
                .add("consistent", "")
                .addIf(recurse, "recurse", "")
                .addIf(index != 0, "index", Long.toString(index))
                .addIf(index != 0, "wait", BLOCKING_WAIT);
        Response response = agent.send("failed to read lock", "GET", path, urlQuery, new byte[0]);
        if (response.status() == 404) {
            return new Pairs(response.index().orElse(0), List.of());
        }
        agent.requireOk("failed to read lock", response);
        return new Pairs(response.index().orElse(0), List.of(decode(response.body(), KvPair[].class)));
    }

    /** A query that checks whether the lock is still held. */
    interface LockProbe {
        /**
         * Reads the state of the lock.
         *
         * @param index the index to block on, or 0 to read the current state
         * @return the index for the next query, or empty if the lock is lost
         */
        OptionalLong poll(long index);
    }

    /**
     * Blocks until the probe reports that the lock is lost. Also returns if the probe keeps failing after the
     * configured number of retries, because the state of the lock is then unknown.
     */
    void awaitLockLoss(LockProbe probe) throws InterruptedException {
        var cursor = new QueryCursor(clock, Duration.ZERO, _ -> RETRY_DELAY);
        while (true) {
            try {
                OptionalLong index = probe.poll(cursor.index());
                if (index.isEmpty()) {
                    return;
                }
                cursor.onResponse(index.getAsLong());
            } catch (CommandException e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                if (cursor.failures() >= retries) {
                    return;
                }
                clock.sleep(cursor.onFailure());
            }
        }
    }

    /** Writes a key. Returns false if the condition of the write was not met. */
    boolean write(String path, UrlQuery urlQuery, byte[] value) {
        return wasApplied(agent.call("failed to write lock", "PUT", path, urlQuery, value));
    }

    boolean delete(String path, UrlQuery urlQuery) {
        return wasApplied(agent.call("failed to delete lock", "DELETE", path, urlQuery));
    }

    static boolean hasFlags(KvPair pair, String flags) {
        return Long.toUnsignedString(pair.flags()).equals(flags);
    }

    /** Destroys the session. If the request fails, the session expires after twice its TTL. */
    @Override
    public void close() {
        ended = true;
        renewal.interrupt();
        tryToSend("destroy");
    }
}
