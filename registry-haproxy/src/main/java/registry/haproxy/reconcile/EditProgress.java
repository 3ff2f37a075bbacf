package registry.haproxy.reconcile;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.haproxy.reconcile.Configurations.Reading;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.reload.ReloadState.Refusal;
import registry.haproxy.render.Structure;
import registry.haproxy.status.EditVerdict;

/** The progress of one reading of the configuration file, which ends when HAProxy serves it. Not thread-safe. */
final class EditProgress {
    private final Reading reading;
    private final @Nullable String fingerprint;
    private boolean isApplied;

    EditProgress(Reading reading) {
        this.reading = reading;
        this.fingerprint = reading.readError() == null ? reading.file().source().fingerprint() : null;
    }

    Reading reading() {
        return reading;
    }

    /** Records a plan that was made for this reading. */
    void record(Plan plan) {
        Structure running = plan.reload().running();
        isApplied |= !plan.hasCandidate()
                && plan.seen().worker() != null
                && plan.reload().isIdle()
                && running != null
                && running.hasSameText(plan.target())
                && plan.changes().isEmpty()
                && plan.handovers().isEmpty()
                && plan.slotPlans().stream().noneMatch(SlotPlan::isBridging);
    }

    /** Returns why the edit is not accepted, or null if it is or may be at any moment. */
    @Nullable
    String problem(Plan plan, ReloadState reload, boolean hasAccepted) {
        Refusal refusal = reload.refusalOf(reading.file().source());
        if (!plan.hasCandidate() || plan.obstacle() != null || refusal == null) {
            return plan.obstacle();
        }
        return (hasAccepted ? "the edit is not applied: " : "") + refusal.reason();
    }

    /**
     * Returns the verdict.
     *
     * @param problem the result of {@link #problem}
     * @param obstacles the other problems that keep HAProxy from loading a configuration
     */
    EditVerdict verdict(@Nullable String problem, ReloadState reload, List<String> obstacles) {
        String reason = null;
        if (reading.readError() != null) {
            reason = reading.readError();
        } else if (isApplied && !reading.restartKeys().isEmpty()) {
            reason = "restart registry-haproxy to apply %s; the other settings are in effect"
                    .formatted(String.join(", ", reading.restartKeys()));
        } else if (!isApplied && problem != null) {
            Refusal refusal = reload.refusalOf(reading.file().source());
            boolean isRetried = reading.ruleError() == null && (refusal == null || refusal.retryAt() != null);
            reason = problem + (isRetried ? "\nregistry-haproxy keeps trying." : "\nFix the cause, and reload again.");
        } else if (!isApplied && !obstacles.isEmpty() && !reload.isLoading()) {
            reason = obstacles.getFirst() + "\nregistry-haproxy keeps trying.";
        }
        return new EditVerdict(
                ProcessHandle.current().pid(), reading.number(), fingerprint, isApplied && reason == null, reason);
    }
}
