package registry.agent.local;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckScheduler;
import registry.agent.check.Timers;
import registry.agent.check.TtlCheck;
import registry.api.HealthCheck;

/** A check of this node with its state. Guarded by {@link LocalTables}. */
final class LocalCheck {
    final CheckDefinition definition;
    final LocalState.Source source;

    /** Part of its service's definition, not added on its own. */
    final boolean listed;

    HealthCheck view;

    /** Null before the check runs, and for maintenance, which has nothing to run. */
    CheckScheduler.@Nullable Job job;

    @Nullable TtlCheck ttl;

    /** Sends a changed output that the catalogue does not get at once. */
    Timers.@Nullable Timer deferred;

    /** The output that the catalogue keeps until then; null when it gets the present one. */
    @Nullable String deferredOutput;

    boolean removed;

    /** False while the state is only what the definition began with. */
    boolean hasResult;

    /** True from the agent's start until the first new result. */
    boolean restored;

    long resultMillis;
    boolean isCritical;
    long criticalSinceNanos;

    /** The end of a TTL as the database has it. */
    long storedDeadlineMillis;

    LocalCheck(
            CheckDefinition definition,
            LocalState.Source source,
            boolean listed,
            HealthCheck view) {
        this.definition = definition;
        this.source = source;
        this.listed = listed;
        this.view = view;
    }

    /** Continues in the state of a check with the same ID. */
    void continueAs(LocalCheck old) {
        HealthCheck last = old.view;
        view = ServiceMapper.withResult(view, last.status(), last.since(), last.output());
        hasResult = old.hasResult;
        restored = old.restored;
        resultMillis = old.resultMillis;
        isCritical = old.isCritical;
        criticalSinceNanos = old.criticalSinceNanos;
    }

    /** It runs from now on; false if it was removed meanwhile. */
    boolean start(CheckScheduler.Job running) {
        job = running;
        ttl = running instanceof TtlCheck silence ? silence : null;
        return !removed;
    }

    /** What has to be stopped; null if it does not run. */
    CheckScheduler.@Nullable Job stop() {
        if (deferred != null) {
            deferred.cancel();
        }
        return job;
    }

    /** How long it has been critical; 0 if it is not. */
    long criticalNanos(long now) {
        return isCritical ? now - criticalSinceNanos : 0;
    }

    /** What a result has changed; an old row is worth writing though nothing has. */
    record Update(
            String before,
            String status,
            boolean first,
            boolean newStatus,
            boolean newOutput,
            boolean rowIsOld) {
        boolean needsWrite() {
            return first || newStatus || newOutput || rowIsOld;
        }
    }

    /** Returns whether the catalog has a failure that is newer than the restored result. */
    boolean missedFailure(HealthCheck inCatalog) {
        Instant since = inCatalog.since();
        return restored
                && !definition.type().isEmpty()
                && isOf(inCatalog.serviceId())
                && !view.status().equals(HealthCheck.CRITICAL)
                && !inCatalog.status().equals(HealthCheck.PASSING)
                && since != null
                && since.toEpochMilli() > resultMillis;
    }

    /** Takes up a result; null when it comes too late to count. */
    @Nullable Update updateStatus(String status, String output, boolean isReport, Timers timers) {
        if (removed || ttl != null && !isReport && !ttl.isExpired()) {
            return null;
        }
        if (ttl != null && isReport) {
            ttl.reset();
        }
        HealthCheck before = view;
        boolean first = !hasResult;
        hasResult = true;
        restored = false;
        resultMillis = timers.now().toEpochMilli();
        boolean critical = status.equals(HealthCheck.CRITICAL);
        if (critical && !isCritical) {
            criticalSinceNanos = timers.nanos();
        }
        isCritical = critical;
        boolean newStatus = !before.status().equals(status);
        boolean newOutput = !before.output().equals(output);
        if (newStatus || newOutput) {
            Instant since = newStatus ? now(timers) : before.since();
            view = ServiceMapper.withResult(before, status, since, output);
            deferredOutput =
                    newStatus ? null : Objects.requireNonNullElse(deferredOutput, before.output());
        }
        return new Update(before.status(), status, first, newStatus, newOutput, isRowOld());
    }

    /** As exact as the API tells it. */
    static Instant now(Timers timers) {
        return timers.now().truncatedTo(ChronoUnit.MILLIS);
    }

    /** As the catalogue has to have it. */
    HealthCheck registered() {
        String output = deferredOutput;
        return output == null ? view : view.with(c -> c.output = output);
    }

    /** Returns the row for the current result and records its TTL deadline as stored. */
    LocalStore.Result resultToStore() {
        Duration silence = definition.ttl();
        storedDeadlineMillis =
                ttl == null || silence == null ? 0 : resultMillis + silence.toMillis();
        return new LocalStore.Result(
                view.status(), view.output(), resultMillis, storedDeadlineMillis);
    }

    /** Whether the end of a TTL is worth writing: it may be a little behind in the database. */
    private boolean isRowOld() {
        Duration silence = definition.ttl();
        return ttl != null
                && silence != null
                && resultMillis + silence.toMillis() - storedDeadlineMillis
                        > deadlineSlack(silence);
    }

    /** How much later than stored a TTL check's deadline may really be. */
    static long deadlineSlack(Duration ttl) {
        return Math.max(1_000, ttl.toMillis() / 4);
    }

    String id() {
        return definition.id();
    }

    String group() {
        return LocalTables.group(definition.serviceId());
    }

    /** Whether it belongs to that service; empty for the node. */
    boolean isOf(String serviceId) {
        return definition.serviceId().equalsIgnoreCase(serviceId);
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
