package registry.it.haproxy;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import registry.it.haproxy.EchoClient.Protocol;
import registry.it.haproxy.EchoClient.StreamRefusedException;

/**
 * Checks that every response and failure that a client observes is consistent with the actions of the test. A response
 * must come from an instance of the requested service. A removed instance must stop receiving traffic within a
 * deadline. Only these failures are allowed:
 *
 * <ul>
 *   <li>A message failed because its instance was killed.
 *   <li>A WebSocket or TCP connection was closed after the drain timeout.
 *   <li>An HTTP/2 stream was refused, so the request is safe to retry.
 * </ul>
 *
 * <p>Instance names must have the form {@code SERVICE-NUMBER}. This class is thread-safe.
 */
final class TrafficAudit {
    /**
     * How long HAProxy may keep sending new requests to an instance after the test has removed it. The value is
     * generous because the host may be overloaded.
     */
    private static final Duration REMOVAL_MARGIN = Duration.ofSeconds(20);

    private final Duration drain;
    private final Map<String, Instant> leftAt = new ConcurrentHashMap<>();

    /** The time at which the last socket of each killed instance was closed. */
    private final Map<String, Instant> kills = new ConcurrentHashMap<>();

    /** The first and last time at which each instance was seen in a subset with 0 percent. */
    private final Map<String, Period> withheld = new ConcurrentHashMap<>();

    private final Queue<Rename> renames = new ConcurrentLinkedQueue<>();
    private final Map<String, Long> counts = new ConcurrentSkipListMap<>();
    private final Queue<String> violations = new ConcurrentLinkedQueue<>();

    /** The time after which each removed instance must receive no new requests. */
    private final Map<String, Instant> removalDeadlines = new ConcurrentHashMap<>();

    private volatile boolean restarting;

    private record Period(Instant from, Instant to) {}

    private record Rename(String service, Instant from, Instant to) {}

    /**
     * One message that a client sent.
     *
     * @param connected the time at which the client opened the connection
     * @param peer the instance at the other end of a WebSocket or TCP connection; null for HTTP and before the first
     *     response
     */
    record Message(Protocol protocol, String service, Instant connected, Instant sent, String peer) {}

    /**
     * A test step, such as a kill or a restart. The test passes the step to the audit, which runs it and records when
     * it took place.
     */
    interface Action {
        void run() throws IOException;
    }

    TrafficAudit(Duration drain) {
        this.drain = drain;
    }

    /** Records that an instance is about to be killed, put into maintenance or deregistered. */
    void leaving(String instance) {
        leftAt.put(instance, Instant.now());
        removalDeadlines.put(instance, Instant.now().plus(REMOVAL_MARGIN));
    }

    /**
     * Returns whether the test has watched a removed instance for long enough to detect requests that HAProxy sends to
     * it after its removal deadline.
     */
    boolean isObservationComplete(String instance) {
        return removalDeadlines.get(instance).plus(drain).plusSeconds(5).isBefore(Instant.now());
    }

    /**
     * Runs the given action, which restarts {@code registry-haproxy}. HAProxy receives no updates during the restart,
     * so this method extends all removal deadlines by the time that the restart took.
     */
    void restarting(Action restart) throws IOException {
        Instant from = Instant.now();
        restarting = true;
        restart.run();
        Duration downtime = Duration.between(from, Instant.now());
        removalDeadlines.replaceAll((_, deadline) -> deadline.plus(downtime));
        restarting = false;
    }

    /** Records that an instance is, or is about to be, in a subset with 0 percent. */
    void withholding(String instance) {
        var now = new Period(Instant.now(), Instant.now());
        withheld.merge(instance, now, (first, _) -> new Period(first.from(), now.to()));
    }

    void killing(String instance, Action kill) throws IOException {
        kills.put(instance, Instant.MAX);
        kill.run();
        kills.put(instance, Instant.now());
    }

    /**
     * Runs the given action, which renames the HAProxy backend of a service, and records when it started and finished.
     * The audit needs these times because a rename drains all open connections of the old backend.
     */
    void renaming(String service, Action rename) throws IOException {
        var running = new Rename(service, Instant.now(), Instant.MAX);
        renames.add(running);
        rename.run();
        renames.add(new Rename(service, running.from(), Instant.now()));
        renames.remove(running);
    }

    void succeeded(Message message, String instance) {
        count(message.protocol() + " ok");
        Instant sent = message.peer() == null ? message.sent() : message.sent().minus(drain);
        if (!isInstanceOf(message.service(), instance)) {
            violation(message, "response from " + instance);
        } else if (!restarting && sent.isAfter(removalDeadlines.getOrDefault(instance, Instant.MAX))) {
            violation(message, "response from " + instance + ", which left at " + leftAt.get(instance));
        }
    }

    void failed(Message message, IOException error) {
        if (error instanceof StreamRefusedException) {
            count(message.protocol() + " refused");
        } else if (wasKilled(message)) {
            count(message.protocol() + " killed");
        } else if (wasDrained(message)) {
            count(message.protocol() + " drained");
        } else {
            violation(message, error.toString());
        }
    }

    /**
     * Returns whether the message may have failed because the test killed an instance. If the message's instance is
     * known, that instance must have been killed. Otherwise, any instance of the same service counts, provided that it
     * was killed after the message was sent.
     */
    private boolean wasKilled(Message message) {
        if (message.peer() != null) {
            return kills.containsKey(message.peer());
        }
        return kills.entrySet().stream()
                .anyMatch(kill -> isInstanceOf(message.service(), kill.getKey())
                        && !kill.getValue().isBefore(message.sent()));
    }

    private boolean wasDrained(Message message) {
        if (message.peer() == null) {
            return false;
        }
        Instant drainedBefore = Instant.now().minus(drain);
        Period period = withheld.get(message.peer());
        return leftAt.getOrDefault(message.peer(), Instant.MAX).isBefore(drainedBefore)
                || (period != null
                        && period.from().isBefore(drainedBefore)
                        && period.to().plus(REMOVAL_MARGIN).isAfter(message.connected()))
                || renames.stream()
                        .anyMatch(rename -> rename.service().equals(message.service())
                                && rename.from().isBefore(drainedBefore)
                                && rename.to().isAfter(message.connected()));
    }

    private static boolean isInstanceOf(String service, String instance) {
        return instance.startsWith(service + "-");
    }

    private void count(String outcome) {
        counts.merge(outcome, 1L, Long::sum);
    }

    private void violation(Message message, String problem) {
        violations.add(Instant.now() + " " + problem + ": " + message);
    }

    /** Returns the number of messages for each protocol and outcome. */
    Map<String, Long> counts() {
        return new TreeMap<>(counts);
    }

    List<String> violations() {
        return violations.stream().limit(20).toList();
    }
}
