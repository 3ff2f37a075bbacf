package registry.agent.local;

import java.time.Duration;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.task.Clock;
import registry.common.task.Loop;

/** The periodic task that implements {@code deregister_critical_service_after}. */
final class CriticalServiceReaper {
    private static final Logger log = LoggerFactory.getLogger(CriticalServiceReaper.class);
    private static final Duration REAP_INTERVAL = Duration.ofSeconds(30);
    private static final Duration MIN_REAP_AFTER = Duration.ofMinutes(1);

    private final LocalTables localTables;
    private final Clock clock;
    private final Predicate<LocalCheck> deregister;
    private final Loop loop;

    /**
     * Creates a reaper that does nothing until it is started.
     *
     * @param deregister applies {@link #removeIfDue} as a change, and returns whether the service was removed
     */
    CriticalServiceReaper(LocalTables localTables, Clock clock, Predicate<LocalCheck> deregister) {
        this.localTables = localTables;
        this.clock = clock;
        this.deregister = deregister;
        this.loop = new Loop("reaper", clock, _ -> reap());
    }

    void start() {
        loop.start();
    }

    void close() {
        loop.close();
    }

    private Duration reap() {
        for (LocalCheck check : localTables.allChecks()) {
            Duration limit = limit(check);
            if (limit != null && deregister.test(check)) {
                log.info(
                        "deregistered service with critical health: service={} check={} after={}",
                        check.definition.serviceId(),
                        check.id(),
                        limit);
            }
        }
        return REAP_INTERVAL;
    }

    /**
     * Removes the service of a check that has been critical for longer than its limit, and returns null otherwise. The
     * caller holds the {@link LocalTables} lock, so the service ID cannot have passed to another service since the
     * decision.
     */
    @Nullable
    ChangeSet removeIfDue(LocalCheck check) {
        Duration limit = limit(check);
        return limit != null && !check.isRemoved() && check.failingNanos(clock.nanos()) > limit.toNanos()
                ? localTables.removeService(Authority.Agent.INSTANCE, check.definition.serviceId())
                : null;
    }

    /** Returns how long a check may be critical, or null if it never removes a service. */
    private static @Nullable Duration limit(LocalCheck check) {
        Duration after = check.definition.deregisterCriticalServiceAfter();
        if (after == null || !after.isPositive() || check.definition.serviceId().isEmpty()) {
            return null;
        }
        return after.compareTo(MIN_REAP_AFTER) < 0 ? MIN_REAP_AFTER : after;
    }
}
