package registry.haproxy.reload;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.task.ExponentialBackoff;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Worker;

/**
 * The state machine that brings a new {@link Structure} into HAProxy. HAProxy loses reload requests that arrive close
 * together, so only one reload runs at a time, including any that an operator started.
 *
 * <ol>
 *   <li>Validate the structure with {@code haproxy -c}.
 *   <li>When the last reload is two seconds old and no stick table entries would be lost, put the structure on disk,
 *       and then request a reload.
 *   <li>Wait until the new worker reports the new version and the master lists that worker. If the request appears to
 *       be lost, send it again, up to three attempts in total.
 * </ol>
 *
 * <p>The structure comes from an edit if there is one to try, and otherwise from the accepted configuration. One that
 * is invalid or never takes effect is retried after 30 seconds. If HAProxy fails to load a valid one, the running
 * structure returns to disk. The accepted configuration is then retried with exponential backoff, and an edit is not
 * retried. The failure of an edit never holds back the accepted configuration.
 *
 * <p>This class only chooses the structure of {@code haproxy.cfg}. {@code Planner} fills it with the current servers in
 * every state.
 *
 * <p>Instances are immutable and perform no I/O. Each transition modifies a private copy.
 */
public final class ReloadState {
    private static final Duration MIN_RELOAD_INTERVAL = Duration.ofSeconds(2);
    private static final Duration RELOAD_TIMEOUT = Duration.ofSeconds(2);
    // Loading a configuration with many certificates is slow.
    private static final Duration LOAD_TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_ATTEMPTS = 3;
    private static final Duration MIN_RETRY_DELAY = Duration.ofSeconds(30);
    private static final ExponentialBackoff LOAD_BACKOFF = new ExponentialBackoff(
            MIN_RETRY_DELAY.toMillis(), Duration.ofHours(1).toMillis());

    /** The action that the caller must take after a transition. */
    public enum Action {
        NONE,
        VALIDATE,
        RELOAD,
        /** HAProxy failed to load the file. The caller should fetch the reason from the master. */
        EXPLAIN_FAILURE
    }

    private sealed interface Phase {}

    private record Idle() implements Phase {}

    private record Validating(long version) implements Phase {}

    private record Validated(long version) implements Phase {}

    /** A reload that was requested but is not yet confirmed. */
    private record Loading(Structure structure, boolean isEdit, int failedBefore, long sentAt, int attempts)
            implements Phase {}

    /**
     * The failure of an edit.
     *
     * @param retryAt when the edit is tried again, or null if only the operator can ask for that
     */
    public record Refusal(
            @Nullable ConfigSource source,
            String reason,
            @Nullable Long retryAt) {}

    /** A failure after which a structure is not tried again before {@code retryAt}. */
    public sealed interface Rejection {
        String reason();

        long retryAt();
    }

    private record RejectedVersion(long version, String reason, long retryAt) implements Rejection {}

    /** A failed load. It rejects all versions, because its cause, such as a port in use, would affect them too. */
    private record FailedLoad(String reason, Duration retryDelay, long retryAt) implements Rejection {}

    private final Path file;
    private Phase phase = new Idle();
    private Action action = Action.NONE;

    /** Whether {@link Action#EXPLAIN_FAILURE} concerns an edit. */
    private boolean hasEditFailed;

    private @Nullable Rejection rejection;
    private @Nullable Refusal refusal;
    private @Nullable String triedEdit;
    private @Nullable Structure target;
    private boolean isTargetEdit;
    private @Nullable Structure onDisk;

    /** The structure that {@link #onDisk} has replaced, which HAProxy may have read just before. */
    private @Nullable Structure formerlyOnDisk;

    private @Nullable Structure running;
    private long obsoleteVersion;
    private long lastReloadAt;
    private long reloads;

    /**
     * Creates the initial state.
     *
     * @param file the path of {@code haproxy.cfg}, for error messages
     * @param onDisk the structure of that file, or null if it is not known
     */
    public ReloadState(Path file, @Nullable Structure onDisk, long now) {
        this.file = file;
        this.onDisk = onDisk;
        this.lastReloadAt = now - MIN_RELOAD_INTERVAL.toNanos();
    }

    private ReloadState copy() {
        var copy = new ReloadState(file, onDisk, 0);
        copy.phase = phase;
        copy.rejection = rejection;
        copy.refusal = refusal;
        copy.triedEdit = triedEdit;
        copy.target = target;
        copy.isTargetEdit = isTargetEdit;
        copy.formerlyOnDisk = formerlyOnDisk;
        copy.running = running;
        copy.obsoleteVersion = obsoleteVersion;
        copy.lastReloadAt = lastReloadAt;
        copy.reloads = reloads;
        return copy;
    }

    public Action action() {
        return action;
    }

    /** Returns the structure that HAProxy should run, or null before the first is known. */
    public @Nullable Structure target() {
        return target;
    }

    /** Returns whether the target comes from an edit, as opposed to the accepted configuration. */
    public boolean isTargetEdit() {
        return isTargetEdit;
    }

    /** Returns the structure that {@code haproxy.cfg} should have, or null to leave it alone. */
    public @Nullable Structure onDisk() {
        return onDisk;
    }

    /** Returns the structure that HAProxy was last seen running, or null if it is not known. */
    public @Nullable Structure running() {
        return running;
    }

    /** Returns the structures that HAProxy is running or can load at any moment. */
    public Stream<Structure> known() {
        return Stream.concat(Stream.ofNullable(onDisk), Stream.ofNullable(running));
    }

    /** Returns the structure that a worker has loaded, or null if either is unknown. */
    public @Nullable Structure structureOf(@Nullable Worker worker) {
        return Stream.of(onDisk, running, formerlyOnDisk)
                .filter(each -> each != null && worker != null && each.version() == worker.version())
                .findFirst()
                .orElse(null);
    }

    /** Returns why the accepted configuration cannot be reloaded, or why the operator must reload HAProxy. */
    public @Nullable Rejection rejection() {
        return rejection;
    }

    /** Returns why an edit has failed, or null if it has not. */
    public @Nullable Refusal refusalOf(@Nullable ConfigSource edit) {
        return refusal != null && Objects.equals(refusal.source(), edit) ? refusal : null;
    }

    /**
     * Returns the fingerprint of an edit that HAProxy was asked to load and has not loaded, or null. A stopped HAProxy
     * does not get that edit, because it would probably fail to start.
     */
    public @Nullable String triedEdit() {
        return triedEdit;
    }

    public long reloads() {
        return reloads;
    }

    public boolean isIdle() {
        return phase instanceof Idle;
    }

    public boolean isLoading() {
        return phase instanceof Loading;
    }

    /** Returns whether a reload has been forced and has not happened yet. */
    public boolean isReloadForced() {
        return obsoleteVersion != 0;
    }

    /** Returns the state after a restart. It assumes the running structure until a worker shows otherwise. */
    ReloadState resuming(@Nullable Structure structure, @Nullable String lastTriedEdit) {
        ReloadState next = copy();
        next.running = structure;
        next.triedEdit = lastTriedEdit;
        return next;
    }

    /** Returns a state in which the running structure has been edited without a reload. */
    public ReloadState adopting(Structure edited) {
        ReloadState next = copy();
        next.running = edited;
        if (onDisk != null && onDisk.version() == edited.version()) {
            next.onDisk = edited;
        }
        return next;
    }

    /** Returns a state in which the running version must be replaced even if nothing changes. */
    public ReloadState forcingReload() {
        ReloadState next = copy();
        next.obsoleteVersion = running == null ? 0 : running.version();
        return next;
    }

    /** Returns a state in which a rejected structure or a refused edit is retried immediately. */
    public ReloadState withoutRejection() {
        ReloadState next = copy();
        next.rejection = null;
        next.refusal = null;
        next.triedEdit = null;
        return next;
    }

    /** Returns a state in which the rejection of a failed load has HAProxy's explanation appended. */
    public ReloadState explained(String cause) {
        ReloadState next = copy();
        if (hasEditFailed) {
            Refusal last = Objects.requireNonNull(refusal);
            next.refusal = new Refusal(last.source(), last.reason() + ": " + cause, null);
        } else {
            var last = (FailedLoad) Objects.requireNonNull(rejection);
            next.rejection = new FailedLoad(last.reason() + ": " + cause, last.retryDelay(), last.retryAt());
        }
        return next;
    }

    /**
     * Returns the state after one pass.
     *
     * @param accepted the structure of the accepted configuration, or null if there is none
     * @param edit the structure of an edit whose queries have been answered, or null
     */
    public ReloadState next(@Nullable Structure accepted, @Nullable Structure edit, Observation seen, long now) {
        ReloadState next = copy();
        Structure wanted = accepted == null ? null : versioned(accepted, seen);
        next.isTargetEdit = false;
        if (edit != null && mayTry(edit, wanted, seen, now)) {
            wanted = versioned(edit, seen);
            next.isTargetEdit = true;
        }
        if (wanted != null) {
            next.target = wanted;
        }
        next.observe(wanted, seen, now);
        if (phase instanceof Loading load) {
            next.verify(load, seen, now);
        } else {
            next.withdrawAbandonedEdit(wanted);
            if (wanted != null) {
                next.approach(wanted, seen, now);
            } else {
                // An unfinished validation would keep a supervised HAProxy from being restarted.
                next.phase = new Idle();
            }
        }
        if (onDisk != null && next.onDisk != null && next.onDisk.version() != onDisk.version()) {
            next.formerlyOnDisk = onDisk;
        }
        return next;
    }

    /** Returns whether it is an edit's turn. A retry waits until the accepted configuration needs no reload. */
    private boolean mayTry(Structure edit, @Nullable Structure accepted, Observation seen, long now) {
        ConfigSource source = edit.source();
        if (seen.worker() == null
                && running != null
                && triedEdit != null
                && source != null
                && triedEdit.equals(source.fingerprint())) {
            return false;
        }
        Refusal last = refusalOf(source);
        return last == null
                || (last.retryAt() != null
                        && now - last.retryAt() >= 0
                        && (accepted == null || isInPlace(accepted, seen) || isRejected(accepted.version(), now)));
    }

    /** Returns whether HAProxy runs a structure or, if it is down, would start with it. */
    private boolean isInPlace(Structure structure, Observation seen) {
        Worker worker = seen.worker();
        return worker == null
                ? onDisk != null && onDisk.version() == structure.version()
                : worker.version() == structure.version();
    }

    /**
     * Returns a structure with its version. That avoids a reload, unless one is forced or the source is another. The
     * version thus tells which selectors a worker's backends follow.
     */
    private Structure versioned(Structure wanted, Observation seen) {
        Set<Long> obsolete = new HashSet<>(Set.of(obsoleteVersion));
        known().filter(each -> !each.hasSameSource(wanted)).forEach(each -> obsolete.add(each.version()));
        for (long version : List.of(seen.loadedVersion(), onDisk == null ? 0 : onDisk.version())) {
            if (!obsolete.contains(version) && Structure.hasSameHash(version, wanted.version())) {
                return wanted.withVersion(version);
            }
        }
        long version = Structure.hasSameHash(obsoleteVersion, wanted.version()) ? obsoleteVersion : wanted.version();
        while (obsolete.contains(version)) {
            version = Structure.nextRevision(version);
        }
        return wanted.withVersion(version);
    }

    private void observe(@Nullable Structure wanted, Observation seen, long now) {
        if (seen.isTakeover()) {
            running = null;
        }
        Worker worker = seen.worker();
        if (worker == null) {
            return;
        }
        if (seen.previous() != null && seen.previous().pid() != worker.pid()) {
            // Give the old worker time to transfer its stick tables after any reload.
            lastReloadAt = now;
        }
        if (worker.version() != obsoleteVersion) {
            obsoleteVersion = 0;
        }
        running = wanted != null && wanted.version() == worker.version() ? wanted : structureOf(worker);
    }

    /** Takes an edit that is no longer wanted off the disk, where a restart of HAProxy would load it. */
    private void withdrawAbandonedEdit(@Nullable Structure wanted) {
        if (running != null
                && onDisk != null
                && !onDisk.hasSameSource(running)
                && (wanted == null || !onDisk.hasSameSource(wanted))) {
            onDisk = running;
        }
    }

    private void approach(Structure wanted, Observation seen, long now) {
        long version = wanted.version();
        // A failed load of the accepted configuration does not hold back an edit, which may remove its cause.
        boolean isHeldBack = hasLoadFailed()
                ? !isTargetEdit && (seen.worker() == null || isRejected(version, now))
                : isRejected(version, now);
        if (isInPlace(wanted, seen)) {
            onDisk = wanted;
            rejection = null;
            phase = new Idle();
        } else if (isHeldBack) {
            phase = new Idle();
        } else if (phase.equals(new Validated(version))) {
            load(wanted, seen, now);
        } else if (!phase.equals(new Validating(version))) {
            phase = new Validating(version);
            action = Action.VALIDATE;
        } else if (seen.validation() != null && seen.validation().error() != null) {
            fail(wanted, isTargetEdit, seen.validation().error(), now);
        } else if (seen.validation() != null) {
            phase = new Validated(version);
            load(wanted, seen, now);
        }
    }

    private void load(Structure wanted, Observation seen, long now) {
        Worker worker = seen.worker();
        Processes processes = seen.processes();
        if (worker == null) {
            onDisk = wanted;
        } else if (!seen.hasMaster()) {
            onDisk = wanted;
            if (seen.written().version() == wanted.version()) {
                String reason =
                        "reload HAProxy manually to apply %s, or set haproxy.master_socket to enable automatic reloads";
                reject(wanted.version(), reason.formatted(file), now);
            }
        } else if (processes != null
                && !processes.isReplacing(worker.pid())
                && !worker.isSyncingTables()
                && now - lastReloadAt >= MIN_RELOAD_INTERVAL.toNanos()) {
            onDisk = wanted;
            if (seen.written().version() == wanted.version()) {
                phase = new Loading(wanted, isTargetEdit, processes.failed(), now, 1);
                if (isTargetEdit && wanted.source() != null) {
                    triedEdit = wanted.source().fingerprint();
                }
                action = Action.RELOAD;
            }
        }
    }

    private void verify(Loading load, Observation seen, long now) {
        Worker worker = seen.worker();
        Processes processes = seen.processes();
        long age = now - load.sentAt();
        if (worker == null) {
            // In HAProxy 3.1 and later, no worker responds while the new one tries to bind a port
            // that is in use. Without a master, HAProxy has stopped.
            if (age >= (processes == null ? RELOAD_TIMEOUT : LOAD_TIMEOUT).toNanos()) {
                phase = new Idle();
            }
            return;
        }
        boolean isBusy = processes == null || processes.isReplacing(worker.pid());
        if (processes != null
                && worker.version() == load.structure().version()
                && processes.workers().contains(worker.pid())) {
            phase = new Idle();
            triedEdit = load.isEdit() ? null : triedEdit;
            reloads++;
            lastReloadAt = now;
        } else if (processes != null && hasFailed(processes, load, age)) {
            onDisk = running;
            phase = new Idle();
            String reason = "HAProxy could not load the configuration";
            hasEditFailed = load.isEdit();
            if (hasEditFailed) {
                refusal = new Refusal(load.structure().source(), reason, null);
            } else {
                Duration delay = nextBackoffDelay();
                rejection = new FailedLoad(reason, delay, now + delay.toNanos());
            }
            action = Action.EXPLAIN_FAILURE;
        } else if (age < (isBusy ? LOAD_TIMEOUT : RELOAD_TIMEOUT).toNanos()) {
            return;
        } else if (load.attempts() < MAX_ATTEMPTS) {
            phase = new Loading(load.structure(), load.isEdit(), load.failedBefore(), now, load.attempts() + 1);
            action = Action.RELOAD;
        } else {
            String reason = "HAProxy did not load %s after repeated reload requests; check that the "
                    + "master responds on haproxy.master_socket and that HAProxy is "
                    + "started with -f for this file. In a container, mount the file's "
                    + "directory instead of the file itself";
            fail(load.structure(), load.isEdit(), reason.formatted(file), now);
        }
    }

    /**
     * Returns whether the reload failed. Normally a failure increases the master's failure count, but HAProxy 3.2 does
     * not increase it for consecutive failures. The reload therefore also counts as failed if the count is nonzero and
     * the master still lists no current worker two seconds after the request.
     */
    private static boolean hasFailed(Processes processes, Loading load, long age) {
        return processes.failed() > load.failedBefore()
                || (processes.failed() > 0 && processes.workers().isEmpty() && age >= RELOAD_TIMEOUT.toNanos());
    }

    /**
     * Returns the retry delay after a failed load. The delay is long because a retry is disruptive if another process
     * is using one of the configured ports. HAProxy then spends two seconds trying to bind that port, and accepts no
     * connections on its other ports during that time.
     */
    private Duration nextBackoffDelay() {
        long previousMillis =
                rejection instanceof FailedLoad last ? last.retryDelay().toMillis() : 0;
        return Duration.ofMillis(LOAD_BACKOFF.nextMillis(previousMillis));
    }

    private void fail(Structure structure, boolean isEdit, String reason, long now) {
        if (isEdit) {
            phase = new Idle();
            refusal = new Refusal(structure.source(), reason, now + MIN_RETRY_DELAY.toNanos());
        } else {
            reject(structure.version(), reason, now);
        }
    }

    private void reject(long version, String reason, long now) {
        phase = new Idle();
        rejection = new RejectedVersion(version, reason, now + MIN_RETRY_DELAY.toNanos());
    }

    /** Such a failure is retried only by a reload. At a start, it would leave HAProxy down. */
    private boolean hasLoadFailed() {
        return rejection instanceof FailedLoad;
    }

    private boolean isRejected(long version, long now) {
        return switch (rejection) {
            case null -> false;
            case FailedLoad failed -> now - failed.retryAt() < 0;
            case RejectedVersion rejected -> rejected.version() == version && now - rejected.retryAt() < 0;
        };
    }
}
