package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.function.BiConsumer;
import registry.agent.config.WatchDefinition;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Answer;

/**
 * A loop that repeats a blocking query and passes each changed result to a handler. Failed queries
 * are retried with quadratic backoff. The behavior follows Consul 1.9.8.
 */
public final class WatchLoop {
    private static final Duration RETRY = Duration.ofSeconds(5);
    private static final Duration MAX_RETRY = Duration.ofMinutes(3);

    /** The time allowed after a restart for this node to register its services and checks again. */
    private static final Duration SETTLE = Duration.ofSeconds(3);

    /**
     * The request timeout, which exceeds the maximum wait of a blocking query (10 minutes) plus its
     * jitter.
     */
    private static final Duration PATIENCE = Duration.ofMinutes(11);

    private final WatchPlan plan;
    private final RegistryClient agent;
    private final WatchHandler handler;
    private final WatchState seen;
    private final BiConsumer<IOException, Duration> trouble;
    private final Pause pause;

    /** A replacement for {@link Thread#sleep(Duration)} that tests can control. */
    interface Pause {
        void pass(Duration time) throws InterruptedException;
    }

    /**
     * Creates a watch that starts from the current state.
     *
     * @param definition a valid watch definition
     * @param pastEvents whether the handler also receives events that were fired before the watch
     *     started
     * @param errorListener the consumer of each query failure and the delay before the retry
     */
    public WatchLoop(
            WatchDefinition definition,
            boolean pastEvents,
            RegistryClient agent,
            WatchHandler handler,
            BiConsumer<IOException, Duration> trouble) {
        var seen = new WatchState(pastEvents ? "" : definition.type(), null, saved -> {});
        this(definition, agent, handler, seen, trouble, Thread::sleep);
    }

    WatchLoop(
            WatchDefinition definition,
            RegistryClient agent,
            WatchHandler handler,
            WatchState seen,
            BiConsumer<IOException, Duration> trouble,
            Pause pause) {
        this.plan = WatchPlan.of(definition);
        this.agent = agent;
        this.handler = handler;
        this.seen = seen;
        this.trouble = trouble;
        this.pause = pause;
    }

    /**
     * Runs the watch on the calling thread until the handler returns false or the thread is
     * interrupted.
     *
     * @throws IOException if the handler fails
     */
    public void run() throws IOException, InterruptedException {
        long index = 0;
        int failures = 0;
        while (true) {
            JsonNode result;
            long since = index;
            try {
                Answer answer = agent.get(plan.targetSince(since), PATIENCE);
                result = plan.result(answer);
                index = indexOf(answer);
                failures = 0;
            } catch (IOException e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                failures++;
                index = 0;
                Duration wait = retry(failures);
                trouble.accept(e, wait);
                pause.pass(wait);
                continue;
            }
            long current = index;
            if (since != 0 && current == since) {
                continue;
            }
            if (Long.compareUnsigned(current, since) < 0) {
                // The index went backward, for example after a snapshot restore. Reset it so that
                // the next query does not block.
                index = 0;
            }
            JsonNode fresh = seen.newIn(result);
            if (fresh == null) {
                continue;
            }
            if (seen.takeRestored()) {
                index = 0;
                pause.pass(SETTLE);
                continue;
            }
            if (!handler.handle(current, fresh)) {
                return;
            }
            seen.saw(result);
        }
    }

    /**
     * Returns the index of a response. An index of 0 becomes 1, because a query with index 0 would
     * not block.
     */
    private static long indexOf(Answer answer) throws IOException {
        if (answer.index().isEmpty()) {
            throw new IOException("the response has no X-Consul-Index header");
        }
        long index = answer.index().getAsLong();
        return index == 0
                ? 1
                : index; // The index of the event list uses all 64 bits, so it may be negative.
    }

    static Duration retry(int failures) {
        Duration wait = RETRY.multipliedBy((long) failures * failures);
        return wait.compareTo(MAX_RETRY) > 0 ? MAX_RETRY : wait;
    }
}
