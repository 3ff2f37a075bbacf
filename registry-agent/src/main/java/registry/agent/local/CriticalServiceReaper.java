package registry.agent.local;

import java.time.Duration;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.check.Timers;

/** The periodic task that implements {@code deregister_critical_service_after}. */
final class CriticalServiceReaper {
    private static final Logger log = LoggerFactory.getLogger(CriticalServiceReaper.class);
    private static final Duration REAP_INTERVAL = Duration.ofSeconds(30);
    private static final Duration MIN_REAP_AFTER = Duration.ofMinutes(1);

    private final LocalTables localTables;
    private final Timers timers;
    private final Predicate<String> removeService;

    /**
     * Creates a reaper that does nothing until it is started.
     *
     * @param removeService deregisters a service by ID and returns whether it existed
     */
    CriticalServiceReaper(LocalTables localTables, Timers timers, Predicate<String> removeService) {
        this.localTables = localTables;
        this.timers = timers;
        this.removeService = removeService;
    }

    /** Schedules {@link #reap} to run periodically, starting one interval from now. */
    void start() {
        timers.after(
                REAP_INTERVAL,
                () -> {
                    Thread.ofVirtual().name("reaper").start(this::reap);
                    start();
                });
    }

    /**
     * Deregisters a service if one of its checks has been critical for longer than the check's
     * {@code deregister_critical_service_after} setting. A positive value below one minute is
     * treated as one minute.
     */
    private void reap() {
        for (LocalCheck check : localTables.allChecks()) {
            String service = check.definition.serviceId();
            Duration after = check.definition.deregisterCriticalServiceAfter();
            if (after == null || !after.isPositive() || service.isEmpty()) {
                continue;
            }
            Duration limit = after.compareTo(MIN_REAP_AFTER) < 0 ? MIN_REAP_AFTER : after;
            if (localTables.withLock(() -> check.criticalNanos(timers.nanos())) > limit.toNanos()
                    && removeService.test(service)) {
                log.info(
                        "deregistered service with critical health: service={} check={} after={}",
                        service,
                        check.id(),
                        limit);
            }
        }
    }
}
