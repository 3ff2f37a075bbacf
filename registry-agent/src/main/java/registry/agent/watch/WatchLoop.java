package registry.agent.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.function.BiConsumer;
import registry.agent.config.WatchDefinition;
import registry.agent.config.WatchType;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.task.Clock;
import registry.common.task.QueryCursor;
import tools.jackson.databind.JsonNode;

/**
 * A loop that repeats a blocking query and passes each changed result to a handler. Failed queries are retried with
 * quadratic backoff. The behavior follows Consul 1.9.8.
 */
public final class WatchLoop {
    private static final Duration BASE_RETRY_DELAY = Duration.ofSeconds(5);
    private static final Duration MAX_RETRY_DELAY = Duration.ofMinutes(3);

    /**
     * The wait time of each blocking query. It is sent explicitly, because the agent's {@code default_query_time} may
     * exceed {@link #REQUEST_TIMEOUT}.
     */
    private static final Duration WAIT_TIME = Duration.ofMinutes(5);

    /** The request timeout. It must exceed {@link #WAIT_TIME} plus the agent's jitter. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofMinutes(11);

    private final WatchPlan plan;
    private final RegistryClient agent;
    private final WatchHandler handler;
    private final WatchState state;
    private final BiConsumer<IOException, Duration> errorListener;
    private final Clock clock;

    /**
     * Creates a watch that keeps its state only in memory.
     *
     * @param definition a valid watch definition
     * @param pastEvents for an event watch, whether the handler receives the whole event list, including events that
     *     were fired before the watch started. If false, the handler receives an empty list for the first result, and
     *     then only new events.
     * @param errorListener called after each failed query with the error and the delay until the retry
     */
    public WatchLoop(
            WatchDefinition definition,
            boolean pastEvents,
            RegistryClient agent,
            WatchHandler handler,
            BiConsumer<IOException, Duration> errorListener) {
        WatchState state = pastEvents || !definition.hasType(WatchType.EVENT)
                ? new WatchState.LastResult()
                : new WatchState.EmptyThenNewEvents();
        this(definition, agent, handler, state, errorListener, Clock.SYSTEM);
    }

    WatchLoop(
            WatchDefinition definition,
            RegistryClient agent,
            WatchHandler handler,
            WatchState state,
            BiConsumer<IOException, Duration> errorListener,
            Clock clock) {
        this.plan = WatchPlan.of(definition);
        this.agent = agent;
        this.handler = handler;
        this.state = state;
        this.errorListener = errorListener;
        this.clock = clock;
    }

    /**
     * Runs the watch on the calling thread until the handler returns false or the thread is interrupted.
     *
     * @throws IOException if the handler fails
     */
    public void run() throws IOException, InterruptedException {
        var cursor = new QueryCursor(clock, Duration.ZERO, WatchLoop::retryDelay);
        while (true) {
            JsonNode result;
            long index;
            try {
                String target = plan.targetSince(cursor.index(), WAIT_TIME);
                Response response = agent.get(target, REQUEST_TIMEOUT);
                result = plan.result(response);
                index = indexOf(response);
            } catch (IOException e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                Duration delay = cursor.onFailure();
                errorListener.accept(e, delay);
                clock.sleep(delay);
                continue;
            }
            cursor.onResponse(index);
            JsonNode changes = state.takeChanges(result);
            if (changes != null && !handler.handle(index, changes)) {
                return;
            }
        }
    }

    private static long indexOf(Response response) throws IOException {
        return response.index().orElseThrow(() -> new IOException("the response has no X-Consul-Index header"));
    }

    static Duration retryDelay(int failures) {
        Duration delay = BASE_RETRY_DELAY.multipliedBy((long) failures * failures);
        return delay.compareTo(MAX_RETRY_DELAY) > 0 ? MAX_RETRY_DELAY : delay;
    }
}
