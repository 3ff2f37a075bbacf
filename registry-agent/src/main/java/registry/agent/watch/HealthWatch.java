package registry.agent.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.config.WatchDefinition;
import registry.agent.notification.HealthNotification;
import registry.agent.notification.HealthNotification.Change;
import registry.agent.notification.Inventory;
import registry.agent.notification.ProblemTracker;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.task.Clock;

/**
 * A watch of the type {@code health}, which calls its handler when a problem in the health summary starts or ends.
 * {@link ProblemTracker} has the rules.
 *
 * <p>Unlike {@link WatchLoop}, it polls, because the summary also depends on gossip and must be available without a
 * leader. It also retries a failed handler, because each call contains only changes, so a later call would not make up
 * for a lost one.
 */
public final class HealthWatch {
    /**
     * The limit that keeps a hung script from blocking all later notifications. For the same reason, the next script
     * starts even if the hung one cannot be killed.
     */
    public static final Duration SCRIPT_TIMEOUT = Duration.ofMinutes(1);

    static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

    /** How long an outage must last. It hides elections, failovers and restarts of an agent. */
    private static final Duration OUTAGE_DELAY = Duration.ofSeconds(10);

    /** The delay after a failed delivery. It does not grow, because an outage may be pending. */
    private static final Duration RETRY_DELAY = Duration.ofSeconds(15);

    /** The source of the health summary. */
    interface Source {
        HealthSummary summary() throws IOException, InterruptedException;
    }

    /** A bug that keeps the watch from delivering notifications. */
    static final class UnexpectedException extends IOException {
        UnexpectedException(RuntimeException cause) {
            super("unexpected error: " + cause, cause);
        }
    }

    /** The datacenter that is watched. */
    record Target(String datacenter, Source source, Inventory inventory) {}

    private final Target target;
    private final Duration riskDelay;
    private final WatchHandler handler;
    private final BiConsumer<IOException, Duration> errorListener;
    private final Clock clock;
    private boolean hasPollFailed;

    /**
     * Creates a watch.
     *
     * @param localDatacenter the agent's datacenter, or an empty string if it is unknown
     * @param errorListener called with the error and the delay until the retry, after each handler failure and after
     *     the first of a series of failed queries
     */
    public HealthWatch(
            WatchDefinition definition,
            RegistryClient agent,
            String localDatacenter,
            WatchHandler handler,
            BiConsumer<IOException, Duration> errorListener) {
        this(
                target(definition, agent, localDatacenter),
                definition.riskDelay().orElseThrow(),
                handler,
                errorListener,
                Clock.SYSTEM);
    }

    HealthWatch(
            Target target,
            Duration riskDelay,
            WatchHandler handler,
            BiConsumer<IOException, Duration> errorListener,
            Clock clock) {
        this.target = target;
        this.riskDelay = riskDelay;
        this.handler = handler;
        this.errorListener = errorListener;
        this.clock = clock;
    }

    private static Target target(WatchDefinition definition, RegistryClient agent, String localDatacenter) {
        WatchPlan plan = WatchPlan.of(definition);
        String datacenter = definition.parameters().path("datacenter").asString("");
        var source = new AgentSource(agent, plan, datacenter);
        return new Target(datacenter.isEmpty() ? localDatacenter : datacenter, source, source);
    }

    /** Polls once and calls the handler with the current outages and risks, however recent they are. */
    public void runOnce() throws IOException, InterruptedException {
        var tracker = new ProblemTracker(Duration.ZERO, Duration.ZERO, null, 0);
        HealthSummary summary = target.source().summary();
        tracker.observe(summary, 0);
        deliver(summary, tracker.due(target.inventory()));
    }

    /**
     * Runs the watch on the calling thread until the handler returns false or the thread is interrupted. A new watch
     * always sends a first message, to show that the handler works.
     *
     * @param saved the state that an earlier run stored, or null if the watch is new
     * @param save the callback that persists the state when it changes
     */
    public void run(@Nullable String saved, Consumer<String> save) throws InterruptedException {
        HealthSummary summary = poll();
        long now = clock.nanos();
        ProblemTracker tracker = restore(saved, now);
        boolean isNew = saved == null;
        long nextDelivery = now + (isNew ? OUTAGE_DELAY.toNanos() : 0);
        while (true) {
            try {
                tracker.observe(summary, now);
                if (now - nextDelivery >= 0) {
                    List<Change> changes = tracker.due(target.inventory());
                    if ((isNew || !changes.isEmpty()) && !deliver(summary, changes)) {
                        return;
                    }
                    tracker.markDelivered(changes);
                    isNew = false;
                }
            } catch (IOException e) {
                checkInterrupted();
                nextDelivery = clock.nanos() + RETRY_DELAY.toNanos();
                errorListener.accept(new IOException("handler failed: " + e.getMessage(), e), RETRY_DELAY);
            } catch (RuntimeException e) {
                errorListener.accept(new UnexpectedException(e), POLL_INTERVAL);
            }
            String state = tracker.state();
            if (!isNew && !state.equals(saved)) {
                saved = state;
                try {
                    save.accept(state);
                } catch (RuntimeException e) {
                    errorListener.accept(new IOException("failed to store state: " + e), POLL_INTERVAL);
                }
            }
            clock.sleep(POLL_INTERVAL);
            summary = poll();
            now = clock.nanos();
        }
    }

    /** Restores the tracker. If its state is unreadable, the current problems are reported again. */
    private ProblemTracker restore(@Nullable String saved, long now) {
        try {
            return new ProblemTracker(OUTAGE_DELAY, riskDelay, saved, now);
        } catch (RuntimeException e) {
            errorListener.accept(new IOException("failed to restore state: " + e), Duration.ZERO);
            return new ProblemTracker(OUTAGE_DELAY, riskDelay, null, now);
        }
    }

    private boolean deliver(HealthSummary summary, List<Change> changes) throws IOException, InterruptedException {
        var notification = HealthNotification.of(target.datacenter(), summary.message(), changes);
        return handler.handle(0, Json.mapper().valueToTree(notification));
    }

    /** Returns the summary. A failed query becomes a summary without a leader. */
    private HealthSummary poll() throws InterruptedException {
        try {
            HealthSummary summary = target.source().summary();
            hasPollFailed = false;
            return summary;
        } catch (IOException | RuntimeException e) {
            checkInterrupted();
            if (!hasPollFailed) {
                errorListener.accept(new IOException(e.getMessage()), POLL_INTERVAL);
            }
            hasPollFailed = true;
            String title = "The health of the cluster cannot be read";
            Problem problem = Problem.of(Kind.NO_LEADER, State.DOWN, "", title, String.valueOf(e.getMessage()));
            return HealthSummary.withoutLeader(problem);
        }
    }

    /** Detects an interrupt that closed a connection and was reported as an I/O error. */
    private static void checkInterrupted() throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
    }
}
