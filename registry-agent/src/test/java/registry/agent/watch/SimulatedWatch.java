package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import registry.common.task.VirtualClock;
import registry.server.health.summary.SimulatedLeader;

/** The real {@link HealthWatch} in virtual time. */
public final class SimulatedWatch {
    private final SimulatedLeader leader;
    private final VirtualClock clock;
    private final Consumer<JsonNode> receiver;
    private String saved;

    public SimulatedWatch(SimulatedLeader leader, VirtualClock clock, Consumer<JsonNode> receiver) {
        this.leader = leader;
        this.clock = clock;
        this.receiver = receiver;
    }

    /** Starts the watch from its saved state, and advances the clock until the condition holds. */
    public void runUntil(BooleanSupplier condition) {
        WatchHandler handler =
                (_, notification) -> {
                    receiver.accept(notification);
                    return true;
                };
        WatchLoop.Sleeper sleeper =
                delay -> {
                    clock.advance(delay);
                    if (condition.getAsBoolean()) {
                        throw new InterruptedException();
                    }
                };
        try {
            var target = new HealthWatch.Target("dc1", leader::summary, leader);
            new HealthWatch(target, Duration.ofMinutes(5), handler, (_, _) -> {}, clock, sleeper)
                    .run(saved, state -> saved = state);
        } catch (InterruptedException stopped) {
            // The condition holds.
        }
    }
}
