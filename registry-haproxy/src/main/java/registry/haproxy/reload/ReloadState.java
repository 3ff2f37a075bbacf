package registry.haproxy.reload;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.task.ExponentialBackoff;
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
 * <p>A structure that is invalid or never takes effect is retried after 30 seconds. If HAProxy fails to load a valid
 * one, the running structure returns to disk, and the retries back off. A failure is forgotten as soon as the caller
 * wants a structure with another source.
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
        RELOAD
    }

    private sealed interface Phase {}

    private record Idle() implements Phase {}

    private record Validating(long version) implements Phase {}

    private record Validated(long version) implements Phase {}

    /** A reload that was requested but is not yet confirmed. */
    private record Loading(Structure structure, int failedBefore, long sentAt, int attempts) implements Phase {}

    /** The kind of a {@link Rejection}. */
    public enum Cause {
        /** The structure is invalid, or HAProxy ignores the reload requests. */
        NOT_LOADED,
        /** This rejects all versions, because its cause, such as a port in use, would affect them too. */
        LOAD_FAILED,
        /** The structure is on disk, and an operator must reload HAProxy. */
        NO_MASTER
    }

    /** The reason why a structure is not tried again until a delay after {@code at}. */
    public record Rejection(Structure structure, Cause cause, String reason, long at, Duration delay) {}

    private final Path file;
    private Phase phase = new Idle();
    private Action action = Action.NONE;
    private @Nullable Rejection rejection;
    private @Nullable Structure target;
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
     * @param running the structure to assume until a worker shows otherwise, or null
     */
    public ReloadState(Path file, @Nullable Structure onDisk, @Nullable Structure running, long now) {
        this.file = file;
        this.onDisk = onDisk;
        this.running = running;
        this.lastReloadAt = now - MIN_RELOAD_INTERVAL.toNanos();
    }

    private ReloadState copy() {
        var copy = new ReloadState(file, onDisk, running, 0);
        copy.phase = phase;
        copy.rejection = rejection;
        copy.target = target;
        copy.formerlyOnDisk = formerlyOnDisk;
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

    /** Returns the structure that {@code haproxy.cfg} should have, or null to leave it alone. */
    public @Nullable Structure onDisk() {
        return onDisk;
    }

    /** Returns the structure that HAProxy was last seen running, or null if it is not known. */
    public @Nullable Structure running() {
        return running;
    }

    /** Returns the structure that a worker has loaded, or null if either is unknown. */
    public @Nullable Structure structureOf(@Nullable Worker worker) {
        return Stream.of(onDisk, running, formerlyOnDisk)
                .filter(each -> each != null && worker != null && each.version() == worker.version())
                .findFirst()
                .orElse(null);
    }

    /** Returns why the target has not been loaded, or null if nothing has failed. */
    public @Nullable Rejection rejection() {
        return rejection;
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

    /** Returns whether {@code haproxy.cfg} has a structure that HAProxy is about to load, and may fail to. */
    public boolean isUnconfirmed() {
        return isLoading() || (onDisk != null && phase.equals(new Validated(onDisk.version())));
    }

    public boolean isReloadForced() {
        return obsoleteVersion != 0;
    }

    /** Returns whether no reload is in progress, forced or failing. More slots may still need a manual one. */
    public boolean isSettled() {
        return isIdle() && !isReloadForced() && (rejection == null || rejection.cause() == Cause.NO_MASTER);
    }

    /** Returns a state in which the running structure has been changed without a reload. */
    public ReloadState adopting(Structure changed) {
        ReloadState next = copy();
        next.running = changed;
        if (onDisk != null && onDisk.version() == changed.version()) {
            next.onDisk = changed;
        }
        return next;
    }

    /** Returns a state in which the running version must be replaced even if nothing changes. */
    public ReloadState forcingReload() {
        ReloadState next = copy();
        next.obsoleteVersion = running == null ? 0 : running.version();
        return next;
    }

    /** Returns a state in which the target is validated again immediately, because its files may have changed. */
    public ReloadState retrying() {
        ReloadState next = copy();
        next.rejection = null;
        next.phase = isLoading() ? phase : new Idle();
        return next;
    }

    /**
     * Returns the state after one pass.
     *
     * @param structure the structure that HAProxy should run, or null if there is none
     */
    public ReloadState next(@Nullable Structure structure, Observation seen, long now) {
        ReloadState next = copy();
        Structure wanted = structure == null ? null : versioned(structure, seen);
        next.target = wanted == null ? target : wanted;
        next.observe(wanted, seen, now);
        if (phase instanceof Loading load) {
            next.verify(load, seen, now);
        }
        if (wanted != null
                && next.rejection != null
                && !next.rejection.structure().hasSameSource(wanted)) {
            next.rejection = null;
        }
        if (!isLoading()) {
            next.withdrawUnwanted(wanted);
            next.approach(wanted, seen, now);
        }
        if (onDisk != null && next.onDisk != null && next.onDisk.version() != onDisk.version()) {
            next.formerlyOnDisk = onDisk;
        }
        return next;
    }

    /**
     * Returns a structure with its version. That avoids a reload, unless one is forced or the source is another. The
     * version thus tells which selectors a worker's backends follow.
     */
    private Structure versioned(Structure wanted, Observation seen) {
        Set<Long> obsolete = new HashSet<>(Set.of(obsoleteVersion));
        Stream.of(onDisk, running)
                .filter(each -> each != null && !each.hasSameSource(wanted))
                .forEach(each -> obsolete.add(each.version()));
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

    /** Takes a structure that is no longer wanted off the disk, where a restart of HAProxy would load it. */
    private void withdrawUnwanted(@Nullable Structure wanted) {
        if (running != null
                && onDisk != null
                && !onDisk.hasSameSource(running)
                && (wanted == null || !onDisk.hasSameSource(wanted))) {
            onDisk = running;
        }
    }

    private void approach(@Nullable Structure wanted, Observation seen, long now) {
        // If HAProxy is down, what counts is the version with which it would start.
        long current = seen.worker() == null && onDisk != null ? onDisk.version() : seen.loadedVersion();
        if (wanted != null && wanted.version() == current) {
            onDisk = wanted;
            rejection = null;
            phase = new Idle();
        } else if (wanted == null || isHeldBack(wanted, seen, now)) {
            // An unfinished validation would keep a supervised HAProxy from being restarted.
            phase = new Idle();
        } else if (phase.equals(new Validated(wanted.version()))) {
            load(wanted, seen, now);
        } else if (!phase.equals(new Validating(wanted.version()))) {
            phase = new Validating(wanted.version());
            action = Action.VALIDATE;
        } else if (seen.validation() != null && seen.validation().error() != null) {
            reject(wanted, Cause.NOT_LOADED, seen.validation().error(), now);
        } else if (seen.validation() != null) {
            phase = new Validated(wanted.version());
            load(wanted, seen, now);
        }
    }

    /** A failed load is retried only by a reload. At a start, it would leave HAProxy down. */
    private boolean isHeldBack(Structure wanted, Observation seen, long now) {
        if (rejection == null) {
            return false;
        }
        boolean isDue = now - rejection.at() >= rejection.delay().toNanos();
        return rejection.cause() == Cause.LOAD_FAILED
                ? !isDue || seen.worker() == null
                : !isDue && rejection.structure().version() == wanted.version();
    }

    private void load(Structure wanted, Observation seen, long now) {
        Worker worker = seen.worker();
        Processes processes = seen.processes();
        if (worker == null || !seen.hasMaster()) {
            onDisk = wanted;
            if (worker != null && seen.written().version() == wanted.version()) {
                String reason =
                        "reload HAProxy manually to apply %s, or set haproxy.master_socket to enable automatic reloads";
                reject(wanted, Cause.NO_MASTER, reason.formatted(file), now);
            }
        } else if (processes != null
                && !processes.isReplacing(worker.pid())
                && !worker.isSyncingTables()
                && now - lastReloadAt >= MIN_RELOAD_INTERVAL.toNanos()) {
            onDisk = wanted;
            if (seen.written().version() == wanted.version()) {
                phase = new Loading(wanted, processes.failed(), now, 1);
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
            reloads++;
            lastReloadAt = now;
        } else if (processes != null && hasFailed(processes, load, age)) {
            onDisk = running;
            String reason = "HAProxy could not load the configuration: " + seen.loadError();
            reject(load.structure(), Cause.LOAD_FAILED, reason, now);
        } else if (age < (isBusy ? LOAD_TIMEOUT : RELOAD_TIMEOUT).toNanos()) {
            return;
        } else if (load.attempts() < MAX_ATTEMPTS) {
            phase = new Loading(load.structure(), load.failedBefore(), now, load.attempts() + 1);
            action = Action.RELOAD;
        } else {
            String reason = "HAProxy did not load %s after repeated reload requests; check that the "
                    + "master responds on haproxy.master_socket and that HAProxy is "
                    + "started with -f for this file. In a container, mount the file's "
                    + "directory instead of the file itself";
            reject(load.structure(), Cause.NOT_LOADED, reason.formatted(file), now);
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
     * Records a failure. The delay after a failed load grows, because a retry is disruptive if another process uses a
     * configured port. HAProxy then spends two seconds trying to bind it, and accepts no connections meanwhile.
     */
    private void reject(Structure structure, Cause cause, String reason, long now) {
        Duration delay = cause == Cause.LOAD_FAILED && rejection != null && rejection.cause() == cause
                ? Duration.ofMillis(LOAD_BACKOFF.nextMillis(rejection.delay().toMillis()))
                : MIN_RETRY_DELAY;
        phase = new Idle();
        rejection = new Rejection(structure, cause, reason, now, delay);
    }
}
