package registry.agent.local;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckResult;
import registry.agent.check.CheckScheduler;
import registry.agent.check.Timers;
import registry.agent.check.TtlCheck;
import registry.agent.config.AgentConfig.Checks;
import registry.agent.token.AgentTokenClient;
import registry.api.HealthCheck;
import registry.rpc.ServerClient;
import registry.rpc.acl.Permission;

/**
 * Applies changes of definitions, runs this node's checks, and passes their results to the tables,
 * the database, the alias checks and the catalog. Thread-safe.
 *
 * <p>No method waits for the disk, so results reach the servers even while the disk hangs. Database
 * writes are submitted under the lock of {@link LocalTables}, which keeps them in the same order as
 * the changes in memory.
 */
final class LocalChecks implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(LocalChecks.class);

    /**
     * The limit on evaluation passes over chained aliases, which prevents an endless loop on a
     * cycle.
     */
    private static final int MAX_ALIAS_STEPS = 16;

    private final String node;
    private final Checks config;
    private final LocalTables localTables;
    private final LocalStore store;
    private final CheckScheduler scheduler;
    private final ServerClient servers;
    private final CatalogSync catalogSync;
    private final Timers timers;
    private final RandomGenerator random;
    private volatile AliasPermissions aliasPermissions = (secret, right, onResolved) -> true;
    private volatile boolean discardOutput;
    private volatile boolean closed;

    LocalChecks(
            String node,
            Checks config,
            LocalTables localTables,
            LocalStore store,
            CheckScheduler scheduler,
            ServerClient servers,
            CatalogSync catalogSync,
            Timers timers,
            RandomGenerator random) {
        this.node = node;
        this.config = config;
        this.localTables = localTables;
        this.store = store;
        this.scheduler = scheduler;
        this.servers = servers;
        this.catalogSync = catalogSync;
        this.timers = timers;
        this.random = random;
        this.discardOutput = config.discardOutput();
    }

    void restrictAliases(AliasPermissions permissions) {
        aliasPermissions = permissions;
    }

    void discardOutput(boolean discard) {
        discardOutput = discard;
    }

    // Definition changes

    /**
     * Updates the tables, submits the change to the database, stops the removed checks and starts
     * the new ones.
     *
     * @param change called under the {@link LocalTables} lock; returns null if there is nothing to
     *     change
     * @param serviceRows adds the rows of the changed service, if any
     * @return the argument for {@link LocalStore#sync}, or null if nothing was changed
     */
    @Nullable CompletionStage<Long> change(
            Supplier<LocalTables.@Nullable ChangeSet> change,
            Consumer<LocalStore.Changes> serviceRows) {
        LocalStore.Changes changes = store.changes();
        serviceRows.accept(changes);
        LocalTables.ChangeSet swap;
        CompletionStage<Long> submitted;
        synchronized (localTables) {
            swap = change.get();
            if (swap == null) {
                return null;
            }
            // Invalidate under the lock. Otherwise anti-entropy could push the change first, and
            // it would be sent twice.
            catalogSync.forget(swap.touched());
            addCheckRows(swap, changes);
            submitted = changes.submit();
        }
        swap.removed().forEach(this::stop);
        swap.created().forEach(this::begin);
        swap.again().forEach(this::beginAgain);
        localTables.wakeWatchers();
        followAliases();
        return submitted;
    }

    private static void addCheckRows(LocalTables.ChangeSet swap, LocalStore.Changes changes) {
        for (LocalCheck check : swap.removed()) {
            if (swap.created().stream()
                    .noneMatch(other -> other.id().equalsIgnoreCase(check.id()))) {
                changes.deleteCheck(check.id());
                changes.deleteResult(check.id());
            }
        }
        for (LocalCheck check : swap.created()) {
            if (check.source == LocalState.Source.API) {
                changes.putCheck(check.definition);
            } else {
                changes.deleteCheck(check.id());
            }
        }
    }

    /** Starts running a check that has been added to the tables. */
    void begin(LocalCheck check) {
        String definedAs = CheckIds.definedAs(check.definition);
        if (!definedAs.equals(check.id())) {
            log.warn(
                    "duplicate check ID, registered under a qualified ID: check={} id={}",
                    definedAs,
                    check.id());
        }
        if (check.definition.type().isEmpty() || check.isLocalAlias(node)) {
            // Maintenance checks and local aliases have no job to run.
            return;
        }
        CheckScheduler.Job job;
        Duration ttl = check.definition.ttl();
        if (check.isTtl() && ttl != null) {
            var silence = new TtlCheck(ttl, timers, () -> expire(check));
            silence.reset();
            job = silence;
        } else {
            boolean confined = check.source == LocalState.Source.API && !config.enableLinkLocal();
            job =
                    scheduler.start(
                            check.definition,
                            confined,
                            new AgentTokenClient(servers, () -> localTables.aliasToken(check)),
                            result -> updateStatus(check, result, false));
        }
        if (!localTables.with(() -> check.start(job)) || closed) {
            job.stop();
        }
    }

    /**
     * Runs a re-registered check immediately, or resets its TTL. The check keeps its state, but the
     * service may have just been restarted.
     */
    private void beginAgain(LocalCheck check) {
        CheckScheduler.Job job = localTables.with(() -> check.job);
        if (job instanceof TtlCheck silence) {
            silence.reset();
        } else if (job != null) {
            job.runNow();
        }
    }

    private void stop(LocalCheck check) {
        CheckScheduler.Job job = localTables.with(check::stop);
        if (job != null) {
            job.stop();
        }
    }

    // Check results

    /** Marks a TTL check as critical after its TTL has expired. Called on the timer thread. */
    private void expire(LocalCheck check) {
        Thread.startVirtualThread(() -> {
            HealthCheck view = localTables.with(() -> check.view);
            if (!view.status().equals(HealthCheck.CRITICAL)
                    || !view.output().startsWith(TtlCheck.EXPIRED_OUTPUT)) {
                updateStatus(check, TtlCheck.expiredResult(view.output()), false);
            }
        });
    }

    /**
     * Applies a TTL update and resets the TTL. The output is truncated to the check's size limit.
     *
     * @return whether the status or the output changed
     */
    boolean updateTtl(LocalCheck check, CheckResult reported) {
        return updateStatus(check, cut(check, reported), true);
    }

    /**
     * Restores failures that reached the catalog but not the disk before the last restart, for
     * example because of a power failure or a hung disk. Otherwise anti-entropy would overwrite
     * them with the older stored result.
     */
    void restoreFailures(List<HealthCheck> inCatalog) {
        for (HealthCheck known : inCatalog) {
            LocalCheck check = localTables.checkEntry(known.checkId());
            if (check != null) {
                var failure = new CheckResult(known.status(), known.output());
                update(check, () -> check.missedFailure(known) ? failure : null, true);
            }
        }
        followAliases();
    }

    private boolean updateStatus(LocalCheck check, CheckResult found, boolean isReport) {
        boolean changed = update(check, () -> found, isReport);
        if (changed) {
            followAliases();
        }
        return changed;
    }

    /**
     * Applies a result. A status change is synced to the catalog immediately. A change to the
     * output alone is deferred by about {@code check_update_interval}.
     *
     * @param newResult called under the {@link LocalTables} lock; returns null if there is no
     *     result
     * @return whether the status or the output changed
     */
    private boolean update(
            LocalCheck check, Supplier<@Nullable CheckResult> found, boolean isReport) {
        LocalCheck.Update update;
        String output;
        synchronized (localTables) {
            CheckResult result = found.get();
            if (result == null || closed) {
                return false;
            }
            output = discardOutput ? "" : result.output();
            update = check.updateStatus(result.status(), output, isReport, timers);
            if (update != null && update.needsWrite()) {
                LocalStore.Changes changes = store.changes();
                changes.putResult(check.id(), check.resultToStore());
                changes.submit();
            }
        }
        if (update == null) {
            return false;
        }
        if (update.first() || update.newStatus()) {
            String previous = update.first() ? "none" : update.before();
            if (update.status().equals(HealthCheck.CRITICAL)) {
                log.warn(
                        "check is now critical: check={} previous={} output=\"{}\"",
                        check.id(),
                        previous,
                        output.strip().replaceAll("[\\s\\p{Cntrl}]+", " "));
            } else {
                log.info(
                        "check is now {}: check={} previous={}",
                        update.status(),
                        check.id(),
                        previous);
            }
        }
        if (update.newStatus()) {
            catalogSync.sendSoon(check.group());
        } else if (update.newOutput()) {
            sendOutput(check, update.first());
        }
        return update.newStatus() || update.newOutput();
    }

    /**
     * Schedules the sync of an output change. The first output is not deferred, because the catalog
     * does not yet show why the check is failing.
     */
    private void sendOutput(LocalCheck check, boolean first) {
        Duration interval = config.updateInterval();
        if (first || interval.isZero()) {
            outputIsDue(check);
            return;
        }
        // Add jitter of 50% in either direction to spread the updates of checks whose output
        // changes often.
        Duration delay =
                interval.dividedBy(2).plusNanos(random.nextLong(Math.max(1, interval.toNanos())));
        synchronized (localTables) {
            if (check.deferred == null && !check.removed) {
                check.deferred = timers.after(delay, () -> outputIsDue(check));
            }
        }
    }

    private void outputIsDue(LocalCheck check) {
        synchronized (localTables) {
            check.deferred = null;
            check.deferredOutput = null;
        }
        catalogSync.sendSoon(check.group());
    }

    /** Re-evaluates the aliases of local services, including aliases of aliases. */
    void followAliases() {
        boolean changes = true;
        for (int step = 0; changes && step < MAX_ALIAS_STEPS; step++) {
            changes = false;
            for (LocalCheck alias : localTables.aliases()) {
                changes |= update(alias, () -> evaluateAlias(alias), false);
            }
        }
    }

    private CheckResult evaluateAlias(LocalCheck alias) {
        Predicate<Permission> hasPermission =
                right ->
                        alias.source == LocalState.Source.FILE
                                || aliasPermissions.allows(
                                        localTables.aliasToken(alias), right, this::followAliases);
        return cut(alias, localTables.judge(alias, hasPermission));
    }

    private CheckResult cut(LocalCheck check, CheckResult result) {
        String output = head(result.output(), scheduler.outputMaxSize(check.definition));
        return new CheckResult(result.status(), output);
    }

    /**
     * Truncates text to {@code maxBytes} of UTF-8 and appends the original size, in the format of
     * Consul 1.9.8.
     */
    private static String head(String text, int maxBytes) {
        if (text.length() * 3L <= maxBytes) {
            return text;
        }
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        if (bytes.length <= maxBytes) {
            return text;
        }
        int end = maxBytes;
        while (end > 0 && (bytes[end] & 0xC0) == 0x80) {
            end--;
        }
        return "%s ... (captured %d of %d bytes)"
                .formatted(
                        new String(bytes, 0, end, StandardCharsets.UTF_8), maxBytes, bytes.length);
    }

    /**
     * Stops all checks, including any that start later. Results that arrive afterward are
     * discarded.
     */
    @Override
    public void close() {
        closed = true;
        localTables.allChecks().forEach(this::stop);
    }
}
