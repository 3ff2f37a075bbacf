package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.config.WatchDefinition;
import registry.api.json.Json;
import registry.common.client.RegistryClient;

/**
 * A watch of the type {@code health}, which calls its handler when a problem in the health summary
 * starts or ends. {@link ProblemTracker} has the rules.
 *
 * <p>Unlike {@link WatchLoop}, it polls, because the summary also depends on gossip and must be
 * available without a leader. It also retries a failed handler, because each call contains only
 * changes, so a later call would not make up for a lost one.
 */
public final class HealthWatch {
    public static final String TYPE = "health";

    static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

    /** The number of consecutive polls that must show a change. They span at least 10 seconds. */
    static final int CONFIRMING_POLLS = 6;

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    /** The source of the health summary. */
    interface Source {
        JsonNode summary() throws IOException, InterruptedException;
    }

    private final Source source;
    private final WatchHandler handler;
    private final BiConsumer<IOException, Duration> errorListener;
    private final WatchLoop.Sleeper sleeper;
    private boolean hasPollFailed;

    /**
     * Creates a watch.
     *
     * @param errorListener called with the error and the delay until the retry, after each handler
     *     failure and after the first of a series of failed queries
     */
    public HealthWatch(
            WatchDefinition definition,
            RegistryClient agent,
            WatchHandler handler,
            BiConsumer<IOException, Duration> errorListener) {
        this(source(WatchPlan.of(definition), agent), handler, errorListener, Thread::sleep);
    }

    HealthWatch(
            Source source,
            WatchHandler handler,
            BiConsumer<IOException, Duration> errorListener,
            WatchLoop.Sleeper sleeper) {
        this.source = source;
        this.handler = handler;
        this.errorListener = errorListener;
        this.sleeper = sleeper;
    }

    private static Source source(WatchPlan plan, RegistryClient agent) {
        return () -> plan.result(agent.get(plan.target(), REQUEST_TIMEOUT));
    }

    /** Polls once and calls the handler with the current problems, however recent they are. */
    public void runOnce() throws IOException, InterruptedException {
        var tracker = new ProblemTracker(1, null);
        tracker.observe(source.summary());
        handler.handle(0, Json.mapper().valueToTree(tracker.due().orElseThrow()));
    }

    /**
     * Runs the watch on the calling thread until the handler returns false or the thread is
     * interrupted.
     *
     * @param saved the state that an earlier run stored, or null if the watch is new
     * @param save the callback that persists the state after each delivery
     */
    public void run(@Nullable String saved, Consumer<String> save) throws InterruptedException {
        var tracker = new ProblemTracker(CONFIRMING_POLLS, saved);
        int failures = 0;
        while (true) {
            poll(tracker);
            Duration delay = POLL_INTERVAL;
            Optional<HealthNotification> due = tracker.due();
            try {
                if (due.isPresent()) {
                    if (!handler.handle(0, Json.mapper().valueToTree(due.get()))) {
                        return;
                    }
                    save.accept(tracker.markDelivered(due.get()));
                }
                failures = 0;
            } catch (IOException e) {
                checkInterrupted();
                delay = WatchLoop.retryDelay(++failures);
                errorListener.accept(
                        new IOException("handler failed: " + e.getMessage(), e), delay);
            }
            sleeper.sleep(delay);
        }
    }

    private void poll(ProblemTracker tracker) throws InterruptedException {
        try {
            tracker.observe(source.summary());
            hasPollFailed = false;
        } catch (IOException e) {
            checkInterrupted();
            tracker.observeFailure(String.valueOf(e.getMessage()));
            if (!hasPollFailed) {
                errorListener.accept(e, POLL_INTERVAL);
            }
            hasPollFailed = true;
        }
    }

    /** Detects an interrupt that closed a connection and was reported as an I/O error. */
    private static void checkInterrupted() throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
    }
}
