package registry.agent.notification;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.agent.notification.HealthNotification.Change;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.json.Json;

/**
 * Decides which changes of the health summary a health watch delivers. It times each {@link
 * Symptom} separately, because the summary can regroup the same failure under another problem, and
 * a deployment can keep one problem alive with many brief symptoms.
 *
 * <ol>
 *   <li>A problem is announced when it has an unreported symptom that has lasted for the delay of
 *       an outage or a risk. This opens or updates an incident, which covers the problem's
 *       symptoms.
 *   <li>Further risks of a service join its open incident without a message.
 *   <li>A reported symptom is forgotten after it has been absent for {@link #RECOVERY_DELAY}. An
 *       incident ends when it has no symptoms left.
 *   <li>A poll that fails or finds no leader shows only the outage {@link #CLUSTER_ID}. Nothing
 *       else starts or ends.
 * </ol>
 */
public final class ProblemTracker {
    static final String CLUSTER_ID = "cluster";

    /** The maximum number of changes in a notification. The others follow in the next one. */
    private static final int MAX_CHANGES = 10;

    private static final Duration RECOVERY_DELAY = Duration.ofSeconds(30);

    /**
     * A gap of up to this fraction of the delay does not restart it, so crash loops are reported.
     */
    private static final double MAX_GAP_FRACTION = 0.1;

    private static final Symptom NO_LEADER = Symptom.outage(Subject.SERVERS, "");

    /**
     * A problem that the handler knows, in the form in which it is stored across restarts.
     *
     * @param announced the symptoms at the time of the last message, and those of the HAProxy
     *     reports with which they disappeared
     * @param symptoms the symptoms that keep the incident open
     */
    private record Incident(
            String id,
            State state,
            String title,
            @Nullable Instant since,
            List<Symptom> announced,
            Set<Symptom> symptoms) {
        Incident {
            announced = new ArrayList<>(announced);
            symptoms = symptoms == null ? new LinkedHashSet<>() : new LinkedHashSet<>(symptoms);
        }
    }

    /** A query whether the service, node or HAProxy of a symptom is still registered. */
    public interface Inventory {
        boolean contains(Symptom symptom) throws IOException, InterruptedException;
    }

    private final Duration outageDelay;
    private final Duration riskDelay;
    private final Map<String, Incident> incidents = new TreeMap<>();
    private final Map<Symptom, Long> firstSeen = new HashMap<>();
    private final Map<Symptom, Long> lastSeen = new HashMap<>();
    private final Map<String, Problem> problems = new TreeMap<>();
    private long now;

    /**
     * Creates or restores a tracker.
     *
     * @param saved an earlier result of {@link #state}, or null if the watch is new
     */
    public ProblemTracker(
            Duration outageDelay, Duration riskDelay, @Nullable String saved, long nowNanos) {
        this.outageDelay = outageDelay;
        this.riskDelay = riskDelay;
        if (saved != null) {
            for (Incident each :
                    Json.read(saved.getBytes(StandardCharsets.UTF_8), Incident[].class)) {
                incidents.put(each.id(), each);
            }
        }
        reported().forEach(symptom -> lastSeen.put(symptom, nowNanos));
    }

    /** Records the result of a poll. */
    public void observe(HealthSummary summary, long nowNanos) {
        now = nowNanos;
        Set<Symptom> ended = new HashSet<>(currentSymptoms());
        problems.clear();
        boolean hasLeader = summary.leader();
        for (Problem problem : summary.problems()) {
            if (hasLeader) {
                problems.put(problem.id(), problem);
            } else if (problem.kind() == Kind.NO_LEADER) {
                problems.put(CLUSTER_ID, problem.withSymptoms(List.of(NO_LEADER)));
            }
        }
        if (!hasLeader) {
            lastSeen.replaceAll((_, _) -> now);
        }
        List<Symptom> current = currentSymptoms();
        if (hasLeader) {
            current.forEach(ended::remove);
            attributeToReports(ended);
        }
        for (Symptom symptom : current) {
            firstSeen.putIfAbsent(symptom, now);
            lastSeen.put(symptom, now);
        }
        Set<Symptom> reported = reported();
        incidents.values().forEach(incident -> extend(incident, current, reported));
        lastSeen.entrySet()
                .removeIf(each ->
                        now - each.getValue()
                                > (reported.contains(each.getKey())
                                        ? RECOVERY_DELAY.toNanos()
                                        : (long) (delayNanos(each.getKey()) * MAX_GAP_FRACTION)));
        firstSeen.keySet().retainAll(lastSeen.keySet());
        incidents.values().forEach(incident -> incident.symptoms().retainAll(lastSeen.keySet()));
    }

    private List<Symptom> currentSymptoms() {
        return problems.values().stream().flatMap(each -> each.symptoms().stream()).toList();
    }

    /**
     * Failing requests disappear when the report of an unmonitored HAProxy expires or is dismissed.
     * Their end is a recovery only if that report still exists.
     */
    private void attributeToReports(Set<Symptom> ended) {
        for (Incident incident : incidents.values()) {
            if (incident.symptoms().stream()
                    .anyMatch(each -> each.subject() == Subject.SERVICE && ended.contains(each))) {
                ended.stream()
                        .filter(each ->
                                each.subject() == Subject.HAPROXY
                                        && !incident.announced().contains(each))
                        .forEach(incident.announced()::add);
            }
        }
    }

    /**
     * Adds the symptoms that need no message of their own. These include an outage that another
     * incident has reported, because the summary then hides the service's lesser problems.
     */
    private void extend(Incident incident, List<Symptom> current, Set<Symptom> reported) {
        if (incident.symptoms().isEmpty()) {
            // The handler has not learned of the end yet, so a relapse is no news.
            incident.announced().stream()
                    .filter(current::contains)
                    .forEach(incident.symptoms()::add);
        }
        Set<String> services =
                incident.symptoms().stream()
                        .filter(each -> each.subject() == Subject.SERVICE && !each.name().isEmpty())
                        .map(Symptom::name)
                        .collect(Collectors.toSet());
        current.stream()
                .filter(each -> each.subject() == Subject.SERVICE && services.contains(each.name()))
                .filter(each -> each.outage() ? reported.contains(each) : !reported.contains(each))
                .forEach(incident.symptoms()::add);
        Problem problem = problems.get(incident.id());
        if (problem != null) {
            boolean isDown = incident.symptoms().stream().anyMatch(Symptom::outage);
            problem.symptoms().stream()
                    .filter(each -> reported.contains(each) || (isDown && !each.outage()))
                    .forEach(incident.symptoms()::add);
        }
    }

    private Set<Symptom> reported() {
        return incidents.values().stream()
                .flatMap(each -> each.symptoms().stream())
                .collect(Collectors.toSet());
    }

    private long delayNanos(Symptom symptom) {
        return (symptom.outage() ? outageDelay : riskDelay).toNanos();
    }

    private boolean hasLasted(Symptom symptom) {
        return now - firstSeen.getOrDefault(symptom, now) >= delayNanos(symptom);
    }

    /** HAProxy notices a failed host before gossip does. The two belong in the same message. */
    private boolean isRecentNodeFailure(Symptom symptom) {
        return symptom.subject() == Subject.NODE
                && now - firstSeen.getOrDefault(symptom, now) <= 2 * outageDelay.toNanos();
    }

    /** Returns the changes to deliver now, most severe first. */
    public List<Change> due(Inventory inventory) throws InterruptedException {
        Set<Symptom> reported = reported();
        List<Change> changes = new ArrayList<>();
        Set<String> newlyDown =
                problems.values().stream()
                        .flatMap(problem -> problem.symptoms().stream())
                        .filter(each ->
                                each.outage() && !reported.contains(each) && hasLasted(each))
                        .map(Symptom::name)
                        .collect(Collectors.toSet());
        problems.forEach((id, problem) -> {
            List<Symptom> unreported =
                    problem.symptoms().stream().filter(each -> !reported.contains(each)).toList();
            boolean isOutage = unreported.stream().anyMatch(Symptom::outage);
            // A risk waits for an unconfirmed outage, so that the two cause only one message.
            if (unreported.stream().anyMatch(each -> each.outage() == isOutage && hasLasted(each))
                    || (unreported.stream().anyMatch(this::isRecentNodeFailure)
                            && affectsAny(problem, newlyDown))) {
                Incident known = incidents.get(id);
                ProblemText text = ProblemText.of(problem);
                changes.add(
                        new Change(
                                id,
                                known == null ? State.HEALTHY : known.state(),
                                isOutage ? State.DOWN : State.DEGRADED,
                                text.title(),
                                text.detail(),
                                text.advice(),
                                text.since()));
            }
        });
        for (Incident incident : incidents.values()) {
            Problem problem = problems.get(incident.id());
            if (changes.size() < MAX_CHANGES
                    && incident.symptoms().isEmpty()
                    && (problem == null || problem.symptoms().isEmpty())) {
                end(incident, inventory).ifPresent(changes::add);
            }
        }
        return changes.stream()
                .sorted(Comparator.comparing(Change::to))
                .limit(MAX_CHANGES)
                .toList();
    }

    private static boolean affectsAny(Problem problem, Set<String> services) {
        return problem.services().stream()
                .anyMatch(each -> services.contains(each.toLowerCase(Locale.ROOT)));
    }

    private static Optional<Change> end(Incident incident, Inventory inventory)
            throws InterruptedException {
        boolean hasRecovered = true;
        Set<String> checked = new HashSet<>();
        try {
            for (Symptom each : incident.announced()) {
                if (!each.name().isEmpty() && checked.add(each.subject() + ":" + each.name())) {
                    hasRecovered &= inventory.contains(each);
                }
            }
        } catch (IOException retriedAfterNextPoll) {
            return Optional.empty();
        }
        return Optional.of(
                new Change(
                        incident.id(),
                        incident.state(),
                        hasRecovered ? State.HEALTHY : State.UNKNOWN,
                        incident.title(),
                        hasRecovered ? "" : "No longer monitored: removed, dismissed or expired",
                        "",
                        incident.since()));
    }

    /** Records that the handler has accepted the latest result of {@link #due}. */
    public void markDelivered(List<Change> changes) {
        for (Change change : changes) {
            Incident previous = incidents.remove(change.id());
            Problem problem = problems.get(change.id());
            if (problem != null && !problem.symptoms().isEmpty()) {
                Set<Symptom> symptoms = new LinkedHashSet<>(problem.symptoms());
                symptoms.addAll(previous == null ? Set.of() : previous.symptoms());
                incidents.put(
                        change.id(),
                        new Incident(
                                change.id(),
                                change.to(),
                                change.title(),
                                change.since(),
                                problem.symptoms(),
                                symptoms));
            }
        }
    }

    /** Returns the state to store for the next start. */
    public String state() {
        return new String(Json.write(incidents.values()), StandardCharsets.UTF_8);
    }
}
