package registry.agent.watch;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import registry.agent.notification.Inventory;
import registry.api.HaproxyReport;
import registry.api.HealthSummary.ServiceState;
import registry.common.task.SleeplessClock;
import registry.common.task.VirtualClock;
import registry.server.health.summary.SimulatedLeader;
import tools.jackson.databind.JsonNode;

/** The real {@link HealthWatch} in virtual time. */
public final class SimulatedWatch {
    private final SimulatedLeader leader;
    private final VirtualClock clock;
    private final Consumer<JsonNode> receiver;
    private String saved;
    private boolean isInventoryDelayed;

    /** Lets a second pass after a poll, because the catalog can change before the next query. */
    private final class SlowInventory implements Inventory {
        @Override
        public Optional<ServiceState> service(String name) {
            if (!isInventoryDelayed) {
                isInventoryDelayed = true;
                clock.advance(Duration.ofSeconds(1));
            }
            return leader.service(name);
        }

        @Override
        public boolean hasNode(String name) {
            return leader.hasNode(name);
        }

        @Override
        public List<HaproxyReport> reports(String node) {
            return leader.reports(node);
        }
    }

    public SimulatedWatch(SimulatedLeader leader, VirtualClock clock, Consumer<JsonNode> receiver) {
        this.leader = leader;
        this.clock = clock;
        this.receiver = receiver;
    }

    /** Starts the watch from its saved state, and advances the clock until the condition holds. */
    public void runUntil(BooleanSupplier condition) {
        WatchHandler handler = (_, notification) -> {
            receiver.accept(notification);
            return true;
        };
        SleeplessClock.Sleeper sleeper = delay -> {
            clock.advance(isInventoryDelayed ? delay.minusSeconds(1) : delay);
            isInventoryDelayed = false;
            if (condition.getAsBoolean()) {
                throw new InterruptedException();
            }
        };
        try {
            var target = new HealthWatch.Target("dc1", leader::summary, new SlowInventory());
            new HealthWatch(target, Duration.ofMinutes(5), handler, (_, _) -> {}, new SleeplessClock(clock, sleeper))
                    .run(saved, state -> saved = state);
        } catch (InterruptedException stopped) {
            // The condition holds.
        }
    }
}
