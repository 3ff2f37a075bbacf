package registry.agent.local;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckResult;
import registry.agent.check.CheckScheduler;
import registry.agent.check.TtlCheck;
import registry.api.HealthCheck;
import registry.common.task.Clock;

/**
 * A local check and its runtime state. Mutable fields are guarded by the {@link LocalTables} lock.
 */
final class LocalCheck {
    final CheckDefinition definition;
    final LocalState.Source source;

    /** Whether the check is part of its service's definition, as opposed to a standalone check. */
    final boolean embedded;

    HealthCheck view;

    /**
     * The running job. Null before the check starts, and for maintenance checks and local aliases.
     */
    CheckScheduler.@Nullable Job job;

    @Nullable TtlCheck ttl;

    /** The timer that syncs a deferred output change to the catalog. */
    Clock.@Nullable Timer deferredSync;

    /**
     * The output that the catalog still shows while the sync of a newer output is deferred. Null if
     * no sync is deferred.
     */
    @Nullable String deferredOutput;

    boolean removed;

    /** The charge in {@link LocalMemory}, or 0 until it is needed. */
    long memoryBytes;

    /** The output that {@link LocalMemory} has counted for this check. */
    long outputChars;

    /**
     * Whether the check has a result, as opposed to only the initial status from its definition.
     */
    boolean hasResult;

    /** Whether the check was loaded at startup and has not produced a result since. */
    boolean restored;

    long resultMillis;
    boolean isCritical;
    long criticalSinceNanos;

    /** The TTL deadline that was last written to the database, in epoch milliseconds. */
    long storedDeadlineMillis;

    LocalCheck(
            CheckDefinition definition,
            LocalState.Source source,
            boolean embedded,
            HealthCheck view) {
        this.definition = definition;
        this.source = source;
        this.embedded = embedded;
        this.view =
                source == LocalState.Source.MAINTENANCE
                        ? view.with(c -> c.type = "maintenance")
                        : view;
    }

    /** Copies the state of the check that this one replaces. */
    void inheritState(LocalCheck old) {
        HealthCheck last = old.view;
        view = ServiceMapper.withResult(view, last.status(), last.since(), last.output());
        hasResult = old.hasResult;
        restored = old.restored;
        resultMillis = old.resultMillis;
        isCritical = old.isCritical;
        criticalSinceNanos = old.criticalSinceNanos;
    }

    /**
     * Stores the job that runs this check. Returns false if the check was removed while the job was
     * starting. The caller must then stop the job.
     */
    boolean start(CheckScheduler.Job running) {
        job = running;
        ttl = running instanceof TtlCheck ttlCheck ? ttlCheck : null;
        return !removed;
    }

    /**
     * Cancels the timer for a deferred output sync, and returns the job that runs this check.
     *
     * @return the job, which the caller must stop, or null if the check has no job
     */
    CheckScheduler.@Nullable Job stop() {
        if (deferredSync != null) {
            deferredSync.cancel();
        }
        return job;
    }

    /** Returns how long the check has been critical, or 0 if it is not critical. */
    long criticalNanos(long now) {
        return isCritical ? now - criticalSinceNanos : 0;
    }

    /**
     * The changes that a new result has made to a check.
     *
     * @param before the previous status
     * @param first whether this is the check's first result
     * @param rowIsOld whether the TTL deadline in the database is so outdated that the result must
     *     be written even if its status and output are unchanged
     */
    record Update(
            String before,
            String status,
            String output,
            boolean first,
            boolean newStatus,
            boolean newOutput,
            boolean rowIsOld) {
        boolean needsWrite() {
            return first || newStatus || newOutput || rowIsOld;
        }
    }

    /**
     * Returns whether the catalog shows a failure of this check that the agent did not save to disk
     * before it restarted. This is the case if the catalog's warning or critical status is newer
     * than the result restored from disk. Returns false if the check is already critical or has
     * produced a new result since startup. A result that is merely outdated is not a failure.
     */
    boolean missedFailure(HealthCheck inCatalog) {
        Instant since = inCatalog.since();
        return restored
                && !definition.type().isEmpty()
                && belongsTo(inCatalog.serviceId())
                && !view.status().equals(HealthCheck.CRITICAL)
                && !inCatalog.status().equals(HealthCheck.PASSING)
                && !inCatalog.output().equals(HealthCheck.OUTDATED_OUTPUT)
                && since != null
                && since.toEpochMilli() > resultMillis;
    }

    /**
     * Returns whether the catalog has marked this check as outdated because of a node failure that
     * is later than the check's last result. An alias check has no result of its own.
     */
    boolean predatesFailure(HealthCheck inCatalog) {
        Instant failure = inCatalog.since();
        return inCatalog.status().equals(HealthCheck.CRITICAL)
                && inCatalog.output().equals(HealthCheck.OUTDATED_OUTPUT)
                && !view.type().equals("alias")
                && failure != null
                && failure.toEpochMilli() > resultMillis;
    }

    /**
     * Returns the result with which the check continues if its result is outdated. Returns null if
     * the result may stay: it is critical, or the check is configured to start as passing.
     */
    @Nullable CheckResult insteadOfOutdatedResult() {
        String initial = definition.status().isEmpty() ? HealthCheck.CRITICAL : definition.status();
        boolean isOutdated =
                hasResult
                        && !definition.type().isEmpty()
                        && !view.status().equals(HealthCheck.CRITICAL)
                        && !initial.equals(HealthCheck.PASSING);
        return isOutdated ? new CheckResult(initial, HealthCheck.OUTDATED_OUTPUT) : null;
    }

    /**
     * Applies a new result to this check. The result is ignored if the check has been removed. A
     * result that reports an expired TTL is also ignored if a client has updated the check since
     * the TTL expired.
     *
     * @param isTtlUpdate true if the result resets the TTL; false if it reports an expired TTL or
     *     belongs to a check without a TTL
     * @return the changes, or null if the result was ignored
     */
    @Nullable Update updateStatus(String status, String output, boolean isTtlUpdate, Clock clock) {
        if (removed || (ttl != null && !isTtlUpdate && !ttl.isExpired())) {
            return null;
        }
        if (ttl != null && isTtlUpdate) {
            ttl.reset();
        }
        HealthCheck before = view;
        boolean first = !hasResult;
        hasResult = true;
        restored = false;
        resultMillis = clock.now().toEpochMilli();
        boolean critical = status.equals(HealthCheck.CRITICAL);
        if (critical && !isCritical) {
            criticalSinceNanos = clock.nanos();
        }
        isCritical = critical;
        boolean newStatus = !before.status().equals(status);
        boolean newOutput = !before.output().equals(output);
        if (newStatus || newOutput) {
            Instant since = newStatus ? now(clock) : before.since();
            view = ServiceMapper.withResult(before, status, since, output);
            deferredOutput =
                    newStatus ? null : Objects.requireNonNullElse(deferredOutput, before.output());
        }
        return new Update(
                before.status(),
                status,
                output,
                first,
                newStatus,
                newOutput,
                isStoredDeadlineStale());
    }

    /** Returns the current time at the millisecond precision of the API. */
    static Instant now(Clock clock) {
        return clock.now().truncatedTo(ChronoUnit.MILLIS);
    }

    /**
     * Returns the check as it should appear in the catalog. While the sync of an output change is
     * deferred, the returned check has the previous output.
     */
    HealthCheck catalogView() {
        String output = deferredOutput;
        return output == null ? view : view.with(c -> c.output = output);
    }

    /**
     * Returns the database row for the current result, and updates {@code storedDeadlineMillis} to
     * the TTL deadline in that row.
     */
    LocalStore.Result resultToStore() {
        Duration ttlDuration = definition.ttl();
        storedDeadlineMillis =
                ttl == null || ttlDuration == null ? 0 : resultMillis + ttlDuration.toMillis();
        return new LocalStore.Result(
                view.status(), view.output(), resultMillis, storedDeadlineMillis);
    }

    /**
     * Returns whether the TTL deadline in the database is earlier than the current deadline by more
     * than {@link #deadlineSlack}.
     */
    private boolean isStoredDeadlineStale() {
        Duration ttlDuration = definition.ttl();
        return ttl != null
                && ttlDuration != null
                && resultMillis + ttlDuration.toMillis() - storedDeadlineMillis
                        > deadlineSlack(ttlDuration);
    }

    /**
     * Returns how far, in milliseconds, the TTL deadline in the database may lag behind the current
     * deadline. This tolerance avoids a database write for every TTL update.
     */
    static long deadlineSlack(Duration ttl) {
        return Math.max(1_000, ttl.toMillis() / 4);
    }

    String id() {
        return definition.id();
    }

    String group() {
        return LocalTables.group(definition.serviceId());
    }

    /**
     * Returns whether the check belongs to the given service, or to the node if the ID is empty.
     */
    boolean belongsTo(String serviceId) {
        return LocalTables.isSameId(definition.serviceId(), serviceId);
    }

    boolean isTtl() {
        return view.type().equals("ttl");
    }

    boolean isLocalAlias(String node) {
        return view.type().equals("alias")
                && (definition.aliasNode().isEmpty()
                        || definition.aliasNode().equalsIgnoreCase(node));
    }
}
