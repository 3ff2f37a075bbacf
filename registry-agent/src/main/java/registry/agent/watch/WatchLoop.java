package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.function.BiConsumer;
import registry.agent.config.WatchDefinition;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Answer;

/**
 * Repeats a blocking query and hands each new result to a handler. Run by one thread, which it
 * blocks; an interrupt ends it. Source: Consul 1.9.8.
 */
public final class WatchLoop {
    private static final Duration RETRY = Duration.ofSeconds(5);
    private static final Duration MAX_RETRY = Duration.ofMinutes(3);

    /** How long after a restart this node may take until it is registered as before. */
    private static final Duration SETTLE = Duration.ofSeconds(3);

    /** Above the longest wait of a server, 10m, and its random part. */
    private static final Duration PATIENCE = Duration.ofMinutes(11);

    private final WatchPlan plan;
    private final RegistryClient agent;
    private final WatchHandler handler;
    private final WatchState seen;
    private final BiConsumer<IOException, Duration> trouble;
    private final Pause pause;

    /** How time passes between attempts. */
    interface Pause {
        void pass(Duration time) throws InterruptedException;
    }

    /**
     * A watch that begins with the present state.
     *
     * @param definition without faults
     * @param pastEvents whether the handler also gets events that were fired before
     * @param trouble receives each failed query with the time until the next one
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
     * Runs until the handler ends it.
     *
     * @throws IOException from the handler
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
                // The agent's history was replaced: whatever it is now, ask for it without waiting.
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

    /** At least 1: to ask with 0 is not to wait. */
    private static long indexOf(Answer answer) throws IOException {
        if (answer.index().isEmpty()) {
            throw new IOException("the answer has no X-Consul-Index");
        }
        long index = answer.index().getAsLong();
        return index == 0 ? 1 : index; // the events' takes all 64 bits
    }

    static Duration retry(int failures) {
        Duration wait = RETRY.multipliedBy((long) failures * failures);
        return wait.compareTo(MAX_RETRY) > 0 ? MAX_RETRY : wait;
    }
}
