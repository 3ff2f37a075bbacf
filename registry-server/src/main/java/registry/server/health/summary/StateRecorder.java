package registry.server.health.summary;

import static registry.api.HealthSummary.State.HEALTHY;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.HealthChange;
import registry.api.HealthChange.Code;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogOp.StateChange;
import registry.server.catalog.HealthHistoryTable;
import registry.server.kv.KvOp;
import registry.server.rpc.Proposer;
import registry.server.state.Keys;

/**
 * Writes the results of the leader's evaluations to the replicated state: the changes of each service's state,
 * dismissals, and the deletion of obsolete HAProxy reports. It writes nothing while no state changes.
 */
final class StateRecorder {
    /** Shorter states are not recorded. */
    private static final Duration MIN_STATE_DURATION = Duration.ofSeconds(1);

    /** The limit for one command and for one evaluation. Further changes stay pending. */
    private static final int MAX_CHANGES = 200;

    /** Longer names do not fit in a history entry together with the entry's other fields. */
    private static final int MAX_NAME_LENGTH = HealthHistoryTable.MAX_NAMES_LENGTH - 64;

    /** The state of a service that has no instances, if that is not a problem. */
    private static final String GONE = "";

    private final Proposer proposer;

    private record Pending(StateChange change, long foundAtNanos) {}

    /** The changes that have not lasted long enough to be recorded, by service. */
    private Map<String, Pending> pending = Map.of();

    /** The {@linkplain HealthEvaluator#lastEvent last event} of each service at the previous evaluation. */
    private Map<String, Instant> seenEvents = Map.of();

    StateRecorder(Proposer proposer) {
        this.proposer = proposer;
    }

    /** Returns whether a change is waiting for a later evaluation to confirm it. */
    boolean hasPending() {
        return !pending.isEmpty();
    }

    /** Forgets the unconfirmed changes. Call this method when leadership is lost. */
    void reset() {
        pending = Map.of();
        seenEvents = Map.of();
    }

    /** Records the changes that have lasted long enough. Only one thread may call this method. */
    void record(HealthEvaluator evaluation, Instant now, long nowNanos) {
        Map<String, Instant> events = new HashMap<>();
        evaluation.services().values().forEach(each -> events.put(each.health().name(), evaluation.lastEvent(each)));
        Map<String, Pending> found = new HashMap<>();
        List<StateChange> confirmed = new ArrayList<>();
        for (StateChange change : changes(evaluation, events, now)) {
            Pending first = pending.get(change.service());
            if (first == null || !first.change().state().equals(change.state())) {
                first = new Pending(change, nowNanos);
            }
            if (nowNanos - first.foundAtNanos() >= MIN_STATE_DURATION.toNanos() && confirmed.size() < MAX_CHANGES) {
                Instant time = first.change().time();
                confirmed.add(new StateChange(change.service(), change.state(), time, change.reason(), change.code()));
            } else if (change.service().length() <= MAX_NAME_LENGTH) {
                found.put(change.service(), first);
            }
        }
        pending = found;
        seenEvents = events;
        propose(confirmed);
        evaluation.balancers().obsolete().forEach(this::delete);
    }

    private List<StateChange> changes(HealthEvaluator evaluation, Map<String, Instant> events, Instant now) {
        List<StateChange> changes = new ArrayList<>();
        for (ServiceEvaluator.Service service : evaluation.services().values()) {
            ServiceState health = service.health();
            Instant event = Objects.requireNonNull(events.get(health.name()));
            HealthChange recorded = evaluation.history().state(health.name());
            String before = recorded == null ? HEALTHY.jsonValue() : recorded.to();
            boolean isGrowing = before.equals(HEALTHY.jsonValue()) && isDegradedOnlyByNewInstances(service, now);
            if (!health.state().jsonValue().equals(before) && !isGrowing) {
                changes.add(stateOf(service, isCause(event, health, recorded) && event.isBefore(now) ? event : now));
            }
        }
        for (HealthChange recorded : evaluation.history().states()) {
            String name = recorded.serviceName();
            if (isWorse(recorded.to(), HEALTHY) && !evaluation.services().containsKey(Keys.fold(name))) {
                changes.add(
                        evaluation.hasExpired(name)
                                ? new StateChange(name, GONE, now, "expired", Code.EXPIRED)
                                : new StateChange(name, GONE, now, "deregistered", null));
            }
        }
        return changes;
    }

    private static boolean isDegradedOnlyByNewInstances(ServiceEvaluator.Service service, Instant now) {
        return service.health().state() == HealthSummary.State.DEGRADED
                && service.health().healthy() > 0
                && service.kind() == HealthSummary.Kind.CHECKS_FAILING
                && service.failures().stream().allMatch(each -> CheckEvaluator.isStarting(each.check(), now));
    }

    private static StateChange stateOf(ServiceEvaluator.Service service, Instant time) {
        ServiceState health = service.health();
        return new StateChange(
                health.name(),
                health.state().jsonValue(),
                time,
                HealthChange.firstLine(service.reason()),
                service.code());
    }

    private static boolean isWorse(String recorded, HealthSummary.State other) {
        return Stream.of(HealthSummary.State.values())
                .anyMatch(each -> each.jsonValue().equals(recorded) && each.isWorseThan(other));
    }

    /**
     * Returns whether a service's last event explains its new state. The event must be newer than those that the
     * previous state already reflected. Otherwise, the cause has no time of its own, like a recovery or the end of a
     * failover, and is as recent as this evaluation.
     */
    private boolean isCause(Instant event, ServiceState health, @Nullable HealthChange recorded) {
        return health.since() != null
                && event.isAfter(seenEvents.getOrDefault(health.name(), Instant.EPOCH))
                && (recorded == null || (event.isAfter(recorded.time()) && !isWorse(recorded.to(), health.state())));
    }

    /**
     * Ends a problem about something that has disappeared. May be called from any thread.
     *
     * @throws ApiException if there is no such problem, or it cannot be dismissed
     */
    void dismiss(String id, HealthEvaluator evaluation, List<Problem> problems, Instant now) {
        Problem problem = problems.stream()
                .filter(each -> Keys.fold(each.id()).equals(Keys.fold(id)))
                .findFirst()
                .orElseThrow(() -> ApiException.notFound("No current problem has the ID \"" + id + "\""));
        if (!problem.dismissible()) {
            throw ApiException.badRequest(
                    "Problem \"%s\" cannot be dismissed: it ends when its cause is fixed. Only a service, node or HAProxy that has disappeared can be dismissed",
                    id);
        }
        if (problem.subject() != Subject.HAPROXY) {
            propose(problem.services().stream()
                    .map(name -> evaluation.services().get(Keys.fold(name)))
                    .filter(service -> service != null && service.health().instances() == 0)
                    .flatMap(service -> dismissal(service, evaluation.history(), now))
                    .toList());
        }
        if (problem.subject() != Subject.SERVICE) {
            evaluation.balancers().all().stream()
                    .filter(each -> Keys.fold(each.node()).equals(Keys.fold(problem.name())))
                    .filter(each -> each.status() != LoadBalancer.Status.REPORTING)
                    .forEach(each -> delete(each.pair()));
        }
    }

    /** The history ignores a repeated entry, so a second dismissal must follow the problem that it ends. */
    private static Stream<StateChange> dismissal(ServiceEvaluator.Service service, HistoryIndex history, Instant now) {
        String name = service.health().name();
        var dismissal = new StateChange(name, GONE, now, "dismissed", Code.DISMISSED);
        HealthChange recorded = history.state(name);
        return recorded != null && recorded.code() == Code.DISMISSED
                ? Stream.of(stateOf(service, now), dismissal)
                : Stream.of(dismissal);
    }

    private void propose(List<StateChange> changes) {
        for (int start = 0; start < changes.size(); start += MAX_CHANGES) {
            int end = Math.min(changes.size(), start + MAX_CHANGES);
            proposer.propose(new CatalogOp.RecordServiceStates(changes.subList(start, end)));
        }
    }

    /** Deletes a report, unless registry-haproxy has published a new one in the meantime. */
    private void delete(KvPair report) {
        proposer.propose(new KvOp.Write(
                new KvWrite(KvWrite.Verb.DELETE_CAS, report.key(), null, 0, report.modifyIndex(), null)));
    }
}
