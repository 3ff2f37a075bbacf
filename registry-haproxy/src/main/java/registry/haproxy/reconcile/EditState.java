package registry.haproxy.reconcile;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.reconcile.Configurations.Reading;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.reload.ReloadState.Cause;
import registry.haproxy.reload.ReloadState.Rejection;
import registry.haproxy.render.Structure;
import registry.haproxy.status.EditVerdict;

/**
 * The state machine that decides the fate of an edit, and thereby which structure {@link ReloadState} brings into
 * HAProxy. Each reading of the file goes through the {@link Phase}s once. A failure is final, because the operator has
 * been told of it and may restore the file without another reload. The exceptions are in {@link #mayWait} and
 * {@link #afterRefusal}. Instances are immutable and perform no I/O.
 *
 * @param since when the edit started to wait for the registry
 * @param reason why the edit is refused or still waits, or null
 * @param triedEdit the fingerprint of the edit if HAProxy was asked to load it and has not. It survives a restart.
 * @param isFirst whether there is no accepted configuration
 */
record EditState(
        Reading reading,
        Phase phase,
        long since,
        @Nullable String reason,
        @Nullable String triedEdit,
        boolean isFirst) {
    /** The time after which a failing query is reported. A start waits that long for any query. */
    static final Duration FIRST_RESPONSE_TIMEOUT = Duration.ofSeconds(3);

    /** Long enough for an election, or for the restart of an agent. */
    private static final Duration FAILING_QUERY_TIMEOUT = Duration.ofSeconds(10);

    /** Shorter than the timeout of the {@code reload} command. */
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(45);

    private static final String RETRY_HINT = "\nregistry-haproxy keeps trying.";
    private static final String FINAL_HINT = "\nFix the cause, and reload again.";

    enum Phase {
        /** The edit's new queries have not been answered. */
        WAITING,
        /** The edit is being validated, or is on disk until HAProxy is reloaded or started. */
        TRYING,
        LOADING,
        REFUSED,
        /** HAProxy runs the edit, but its servers or certificates may still be changing. */
        ACCEPTED,
        LIVE
    }

    /** The states of both machines after a pass. */
    record Step(EditState edit, ReloadState reload) {}

    /** Returns the state of a starting process. An edit that has failed to load would interrupt HAProxy again. */
    static EditState start(Reading reading, @Nullable String triedEdit, boolean isFirst, long now) {
        return !isFirst && triedEdit != null && triedEdit.equals(reading.fingerprint())
                ? new EditState(reading, Phase.REFUSED, now, "HAProxy could not load it before", triedEdit, false)
                : new EditState(reading, Phase.WAITING, now, null, null, isFirst);
    }

    /** Returns the state after the file has been read again. An invalid file starts no attempt. */
    EditState read(Reading next, long now) {
        return next.fingerprint() == null
                ? new EditState(next, phase, since, reason, triedEdit, isFirst)
                : new EditState(next, Phase.WAITING, now, null, null, isFirst);
    }

    /**
     * Advances both machines by one pass.
     *
     * @param accepted the structure of the accepted configuration, or null if there is none
     * @param edit the file's configuration, or null if it is the accepted one or has been refused
     */
    Step next(@Nullable Structure accepted, @Nullable Edit edit, Observation seen, ReloadState reload, long now) {
        EditState state = new EditState(reading, phase, since, reason, triedEdit, accepted == null)
                .beforeAttempt(accepted, edit, seen, reload, now);
        if (edit == null || (state.phase != Phase.TRYING && state.phase != Phase.LOADING)) {
            return new Step(state, reload.next(accepted, seen, now));
        }
        Structure adopted = edit.withoutReload(accepted, seen, reload);
        ReloadState after = (adopted == null ? reload : reload.adopting(adopted)).next(edit.structure(), seen, now);
        state = state.afterAttempt(seen, reload, after);
        // A refused edit leaves the disk in the same pass, before HAProxy can be started with it.
        return new Step(state, state.isRefused() ? after.next(accepted, seen, now) : after);
    }

    private EditState beforeAttempt(
            @Nullable Structure accepted, @Nullable Edit edit, Observation seen, ReloadState reload, long now) {
        if (isFile(accepted)) {
            return phase == Phase.LIVE ? this : in(Phase.ACCEPTED, null, null);
        } else if (edit == null) {
            return afterRefusal(seen);
        } else if (phase == Phase.LOADING) {
            return this;
        } else if (reading.error() != null && !isFirst) {
            return in(Phase.REFUSED, reading.error(), triedEdit);
        }
        Edit.Wait wait = edit.pendingQuery(seen, reload);
        if (wait == null) {
            return in(Phase.TRYING, null, triedEdit);
        } else if (phase != Phase.WAITING) {
            return new EditState(reading, Phase.WAITING, now, null, triedEdit, isFirst);
        } else if (mayWait()) {
            boolean isReported = wait.hasFailed() && now - since >= FIRST_RESPONSE_TIMEOUT.toNanos();
            String problem = "the new configuration waits until " + wait.condition();
            return in(Phase.WAITING, isReported ? problem : null, triedEdit);
        }
        return now - since < (wait.hasFailed() ? FAILING_QUERY_TIMEOUT : QUERY_TIMEOUT).toNanos()
                ? this
                : in(Phase.REFUSED, "timed out waiting until " + wait.condition(), triedEdit);
    }

    /** At a start, an edit that failed to load is the last resort for an HAProxy that cannot start without it. */
    private EditState afterRefusal(Observation seen) {
        return reading.number() == 0 && triedEdit != null && seen.lastKnown() == null && seen.cannotStart()
                ? in(Phase.WAITING, null, triedEdit)
                : this;
    }

    private EditState afterAttempt(Observation seen, ReloadState before, ReloadState after) {
        Rejection rejection = after.rejection();
        String fingerprint = reading.fingerprint() == null ? triedEdit : reading.fingerprint();
        if (isFile(after.running())) {
            return in(Phase.ACCEPTED, null, null);
        } else if (after.isLoading() && isFile(after.onDisk())) {
            return in(Phase.LOADING, null, fingerprint);
        } else if (rejection != null && rejection.cause() == Cause.LOAD_FAILED) {
            return in(Phase.REFUSED, rejection.reason(), fingerprint);
        } else if (isFirst) {
            return in(Phase.TRYING, null, triedEdit);
        } else if (rejection != null && rejection.cause() != Cause.NO_MASTER) {
            return in(Phase.REFUSED, rejection.reason(), triedEdit);
        } else if (phase == Phase.LOADING || (triedEdit != null && seen.cannotStart() && isFile(before.onDisk()))) {
            return in(Phase.REFUSED, "HAProxy could not load it, and is not running", fingerprint);
        }
        return this;
    }

    /**
     * Returns the state after a plan has been applied.
     *
     * @param isServed whether HAProxy serves the accepted configuration with the files on disk
     * @param obstacle why no configuration can be loaded, or null
     */
    EditState settle(boolean isServed, @Nullable String obstacle) {
        return switch (phase) {
            case ACCEPTED -> isServed ? in(Phase.LIVE, null, null) : this;
            case WAITING, TRYING -> obstacle == null || mayWait() ? this : in(Phase.REFUSED, obstacle, triedEdit);
            case LOADING, REFUSED, LIVE -> this;
        };
    }

    /** Returns whether the edit outlasts outages. No operator waits for the outcome of a start. */
    private boolean mayWait() {
        return reading.number() == 0 || isFirst;
    }

    boolean isRefused() {
        return phase == Phase.REFUSED;
    }

    private boolean isFile(@Nullable Structure structure) {
        return structure != null && reading.file().source().equals(structure.source());
    }

    private EditState in(Phase next, @Nullable String newReason, @Nullable String newTriedEdit) {
        return new EditState(reading, next, since, newReason, newTriedEdit, isFirst);
    }

    /** Returns why HAProxy cannot be reloaded, and why the file is not in effect. The former can cause the latter. */
    List<String> problems(ReloadState reload) {
        return Stream.of(reloadProblem(reload), limitProblem() == null ? fileProblem() : reason)
                .filter(Objects::nonNull)
                .distinct()
                .toList();
    }

    private @Nullable String reloadProblem(ReloadState reload) {
        Rejection rejection = reload.rejection();
        if (rejection == null) {
            return null;
        }
        boolean isBlocked = !isFirst && rejection.cause() != Cause.NO_MASTER;
        return (isBlocked ? "a reload of the running configuration is blocked: " : "") + rejection.reason();
    }

    private @Nullable String fileProblem() {
        String error = reading.error() != null ? reading.error() : reason;
        return hasFailed() ? "the edit is not applied: " + error : error;
    }

    /** Returns the error in the accepted or first configuration, which is served nevertheless. */
    @Nullable
    String limitProblem() {
        return hasFailed() ? null : reading.error();
    }

    private boolean hasFailed() {
        return reading.fingerprint() == null || (isRefused() && !isFirst);
    }

    /**
     * Returns the verdict for the {@code reload} command.
     *
     * @param outage why HAProxy loads nothing until an operator acts, or null
     */
    EditVerdict verdict(long pid, ReloadState reload, @Nullable String outage) {
        String blocker = reload.rejection() != null ? reloadProblem(reload) : outage;
        String failure = switch (reading.error() != null ? Phase.REFUSED : phase) {
            case WAITING -> reason == null ? null : reason + RETRY_HINT;
            case TRYING, ACCEPTED -> blocker == null || reload.isLoading() ? null : blocker + RETRY_HINT;
            case LOADING -> null;
            case REFUSED -> fileProblem() + FINAL_HINT;
            case LIVE ->
                reading.restartKeys().isEmpty()
                        ? null
                        : "restart registry-haproxy to apply %s; the other settings are in effect"
                                .formatted(String.join(", ", reading.restartKeys()));
        };
        boolean isLive = phase == Phase.LIVE && failure == null;
        return new EditVerdict(pid, reading.number(), reading.fingerprint(), isLive, failure);
    }
}
