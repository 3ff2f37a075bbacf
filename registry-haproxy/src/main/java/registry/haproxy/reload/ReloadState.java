package registry.haproxy.reload;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.render.HeldSelectors;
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
 * one, the running structure returns to disk, and reloads are retried with exponential backoff. This class only chooses
 * the structure of {@code haproxy.cfg}. {@code Planner} fills it with the current servers in every state.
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
    private static final Duration MAX_RETRY_DELAY = Duration.ofHours(1);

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
    private record Loading(long version, int failedBefore, long sentAt, int attempts) implements Phase {}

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
    private @Nullable Rejection rejection;
    private @Nullable Structure target;
    private @Nullable Structure onDisk;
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
        copy.target = target;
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

    /** Returns whether a reload has been forced and has not happened yet. */
    public boolean isReloadForced() {
        return obsoleteVersion != 0;
    }

    /** Returns a state that assumes this running structure until a worker shows otherwise. */
    public ReloadState withRunning(@Nullable Structure structure) {
        ReloadState next = copy();
        next.running = structure;
        return next;
    }

    /** Returns a state in which the running version must be replaced even if nothing changes. */
    public ReloadState forcingReload() {
        ReloadState next = copy();
        next.obsoleteVersion = running == null ? 0 : running.version();
        return next;
    }

    /** Returns a state in which a rejected structure is retried immediately. */
    public ReloadState withoutRejection() {
        ReloadState next = copy();
        next.rejection = null;
        return next;
    }

    /** Returns a state in which the rejection of a failed load has HAProxy's explanation appended. */
    public ReloadState explained(String cause) {
        ReloadState next = copy();
        var last = (FailedLoad) Objects.requireNonNull(rejection);
        next.rejection = new FailedLoad(last.reason() + ": " + cause, last.retryDelay(), last.retryAt());
        return next;
    }

    /**
     * Returns the state after one pass.
     *
     * @param wanted the structure that HAProxy should run, or null if it is not known yet
     */
    public ReloadState next(@Nullable Structure wanted, Observation seen, long now) {
        ReloadState next = copy();
        if (wanted != null) {
            next.target = wanted.withVersion(versionOf(wanted, seen));
        }
        next.observe(seen, now);
        if (phase instanceof Loading load) {
            next.verify(load, seen, now);
        } else if (wanted != null) {
            next.approach(Objects.requireNonNull(next.target), seen, now);
        } else {
            // An unfinished validation would keep a supervised HAProxy from being restarted.
            next.phase = new Idle();
        }
        return next;
    }

    /**
     * Returns the version to give a structure. It avoids a reload, unless one is forced or there are
     * {@link HeldSelectors}.
     */
    private long versionOf(Structure wanted, Observation seen) {
        Set<Long> obsolete = new HashSet<>(Set.of(obsoleteVersion));
        known().filter(each -> !HeldSelectors.of(each, wanted.services()).isEmpty())
                .forEach(each -> obsolete.add(each.version()));
        for (long version : List.of(seen.loadedVersion(), onDisk == null ? 0 : onDisk.version())) {
            if (!obsolete.contains(version) && Structure.hasSameHash(version, wanted.version())) {
                return version;
            }
        }
        long version = Structure.hasSameHash(obsoleteVersion, wanted.version()) ? obsoleteVersion : wanted.version();
        while (obsolete.contains(version)) {
            version = Structure.nextRevision(version);
        }
        return version;
    }

    private void observe(Observation seen, long now) {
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
        running = Stream.of(target, onDisk, running)
                .filter(known -> known != null && known.version() == worker.version())
                .findFirst()
                .orElse(null);
    }

    private void approach(Structure wanted, Observation seen, long now) {
        long version = wanted.version();
        Worker worker = seen.worker();
        if (worker == null ? onDisk != null && onDisk.version() == version : worker.version() == version) {
            onDisk = wanted;
            rejection = null;
            phase = new Idle();
        } else if (isRejected(version, now) || (worker == null && hasLoadFailed())) {
            phase = new Idle();
        } else if (phase.equals(new Validated(version))) {
            load(wanted, seen, now);
        } else if (!phase.equals(new Validating(version))) {
            phase = new Validating(version);
            action = Action.VALIDATE;
        } else if (seen.validation() != null && seen.validation().error() != null) {
            reject(version, seen.validation().error(), now);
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
                phase = new Loading(wanted.version(), processes.failed(), now, 1);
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
                && worker.version() == load.version()
                && processes.workers().contains(worker.pid())) {
            phase = new Idle();
            reloads++;
            lastReloadAt = now;
        } else if (processes != null && hasFailed(processes, load, age)) {
            onDisk = running;
            phase = new Idle();
            Duration delay = nextBackoffDelay();
            rejection = new FailedLoad("HAProxy could not load the configuration", delay, now + delay.toNanos());
            action = Action.EXPLAIN_FAILURE;
        } else if (age < (isBusy ? LOAD_TIMEOUT : RELOAD_TIMEOUT).toNanos()) {
            return;
        } else if (load.attempts() < MAX_ATTEMPTS) {
            phase = new Loading(load.version(), load.failedBefore(), now, load.attempts() + 1);
            action = Action.RELOAD;
        } else {
            String reason = "HAProxy did not load %s after repeated reload requests; check that the "
                    + "master responds on haproxy.master_socket and that HAProxy is "
                    + "started with -f for this file. In a container, mount the file's "
                    + "directory instead of the file itself";
            reject(load.version(), reason.formatted(file), now);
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
        if (!(rejection instanceof FailedLoad last)) {
            return MIN_RETRY_DELAY;
        }
        Duration doubled = last.retryDelay().multipliedBy(2);
        return doubled.compareTo(MAX_RETRY_DELAY) < 0 ? doubled : MAX_RETRY_DELAY;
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
