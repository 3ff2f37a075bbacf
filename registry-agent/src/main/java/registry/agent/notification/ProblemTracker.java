package registry.agent.notification;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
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
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.HealthSummary.Timing;
import registry.api.json.Json;

/**
 * Decides which changes of the health summary a health watch delivers. It times each {@link Symptom} separately,
 * because the summary can regroup the same failure under another problem, and a deployment can keep one problem alive
 * with many brief symptoms.
 *
 * <ol>
 *   <li>A problem is announced when it has an unreported symptom that has lasted for the delay of an outage or a risk.
 *       This opens or updates an incident, which covers the problem's symptoms.
 *   <li>Further risks of a service join its open incident without a message.
 *   <li>An {@link Timing#INTERMITTENT} risk is timed across its gaps, and counts from its third appearance.
 *   <li>A reported symptom is forgotten after it has been absent for {@link #RECOVERY_DELAY}, unless it is
 *       {@linkplain HiddenSymptoms hidden}. An incident ends when it has no symptoms left, and none of its services is
 *       down.
 *   <li>The end is a recovery if the subjects still exist, and requests succeed again wherever they had failed.
 *   <li>A poll that fails or finds no leader shows only the outage {@link #CLUSTER_ID}. Nothing else starts or ends.
 * </ol>
 */
public final class ProblemTracker {
    static final String CLUSTER_ID = "cluster";

    /** The maximum number of changes in a notification. The others follow in the next one. */
    private static final int MAX_CHANGES = 10;

    private static final Duration RECOVERY_DELAY = Duration.ofSeconds(30);

    /** A gap of up to this fraction of the delay does not restart it, so crash loops are reported. */
    private static final double MAX_GAP_FRACTION = 0.1;

    /** The longest gap between the failed attempts of one crash loop. */
    private static final Duration MAX_ATTEMPT_GAP = Duration.ofMinutes(5);

    /** A second attempt may be the fix for a failed deployment, so a loop needs a third. */
    private static final int MIN_LOOP_GAPS = 2;

    private static final Symptom NO_LEADER = Symptom.outage(Subject.SERVERS, "");

    /**
     * A problem that the handler knows, in the form in which it is stored across restarts.
     *
     * @param announced the symptoms at the time of the last message, and later failed requests
     * @param symptoms the symptoms that keep the incident open
     * @param backends the {@link ServiceState#backends} of each service when it was announced
     */
    private record Incident(
            String id,
            State state,
            String title,
            @Nullable Instant since,
            List<Symptom> announced,
            Set<Symptom> symptoms,
            Map<String, Set<String>> backends) {
        Incident {
            announced = new ArrayList<>(announced);
            symptoms = symptoms == null ? new LinkedHashSet<>() : new LinkedHashSet<>(symptoms);
        }
    }

    /** The periods in which an intermittent symptom was absent. */
    private record Gaps(int count, long longestNanos) {
        static final Gaps NONE = new Gaps(0, 0);

        Gaps plus(long nanos) {
            return new Gaps(count + 1, Math.max(longestNanos, nanos));
        }
    }

    private final Duration outageDelay;
    private final Duration riskDelay;
    private final Map<String, Incident> incidents = new TreeMap<>();
    private final Map<Symptom, Long> firstSeen = new HashMap<>();
    private final Map<Symptom, Long> lastSeen = new HashMap<>();
    private final Map<String, Problem> problems = new TreeMap<>();
    private final Map<Symptom, Gaps> gaps = new HashMap<>();
    private List<ServiceState> services = List.of();
    private long now;

    /**
     * Creates or restores a tracker.
     *
     * @param saved an earlier result of {@link #state}, or null if the watch is new
     */
    public ProblemTracker(Duration outageDelay, Duration riskDelay, @Nullable String saved, long nowNanos) {
        this.outageDelay = outageDelay;
        this.riskDelay = riskDelay;
        if (saved != null) {
            for (Incident each : Json.read(saved.getBytes(StandardCharsets.UTF_8), Incident[].class)) {
                incidents.put(each.id(), each);
            }
        }
        reported().forEach(symptom -> lastSeen.put(symptom, nowNanos));
    }

    /** Records the result of a poll. */
    public void observe(HealthSummary summary, long nowNanos) {
        long previousPoll = now;
        now = nowNanos;
        services = summary.serviceStates();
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
        for (Symptom symptom : current) {
            firstSeen.putIfAbsent(symptom, now);
            Long seen = lastSeen.put(symptom, now);
            if (symptom.timing() == Timing.INTERMITTENT && seen != null && seen - previousPoll < 0) {
                gaps.put(symptom, gapsOf(symptom).plus(now - seen));
            }
        }
        incidents.forEach((id, incident) -> incident.symptoms().stream()
                .filter(each -> HiddenSymptoms.isHidden(each, id, summary))
                .forEach(each -> lastSeen.put(each, now)));
        Set<Symptom> reported = reported();
        incidents.values().forEach(incident -> extend(incident, current, reported));
        lastSeen.entrySet().removeIf(each -> now - each.getValue() > maxGapNanos(each.getKey(), reported));
        firstSeen.keySet().retainAll(lastSeen.keySet());
        gaps.keySet().retainAll(lastSeen.keySet());
        incidents.values().forEach(incident -> incident.symptoms().removeIf(this::hasEnded));
        incidents.values().forEach(ProblemTracker::rememberFailedRequests);
    }

    private long maxGapNanos(Symptom symptom, Set<Symptom> reported) {
        if (symptom.timing() == Timing.INTERMITTENT) {
            return MAX_ATTEMPT_GAP.toNanos();
        }
        return reported.contains(symptom) ? RECOVERY_DELAY.toNanos() : (long) (delayNanos(symptom) * MAX_GAP_FRACTION);
    }

    private boolean hasEnded(Symptom symptom) {
        Long seen = lastSeen.get(symptom);
        return seen == null || now - seen > RECOVERY_DELAY.toNanos();
    }

    private Gaps gapsOf(Symptom symptom) {
        return gaps.getOrDefault(symptom, Gaps.NONE);
    }

    private List<Symptom> currentSymptoms() {
        return problems.values().stream()
                .flatMap(each -> each.symptoms().stream())
                .toList();
    }

    /**
     * Records where requests have failed, so that {@link #end} can look for a recovery there. They are forgotten if an
     * outage outlasts them, because the end of that outage is the recovery.
     */
    private static void rememberFailedRequests(Incident incident) {
        if (incident.symptoms().stream().anyMatch(Symptom::outage)) {
            incident.announced().removeIf(each -> each.timing() == Timing.EXPIRING);
        }
        incident.symptoms().stream()
                .filter(each -> each.timing() == Timing.EXPIRING
                        && !incident.announced().contains(each))
                .forEach(incident.announced()::add);
    }

    /**
     * Adds the symptoms that need no message of their own. These include an outage that another incident has reported,
     * because the summary then hides the service's lesser problems.
     */
    private void extend(Incident incident, List<Symptom> current, Set<Symptom> reported) {
        if (incident.symptoms().isEmpty()) {
            // The handler has not learned of the end yet, so a relapse is no news.
            incident.announced().stream().filter(current::contains).forEach(incident.symptoms()::add);
        }
        Set<String> affected = incident.symptoms().stream()
                .filter(each ->
                        each.subject() == Subject.SERVICE && !each.name().isEmpty())
                .map(Symptom::name)
                .collect(Collectors.toSet());
        current.stream()
                .filter(each -> each.subject() == Subject.SERVICE && affected.contains(each.name()))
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
        return now - firstSeen.getOrDefault(symptom, now) >= delayNanos(symptom)
                && (symptom.timing() != Timing.INTERMITTENT || gapsOf(symptom).count() >= MIN_LOOP_GAPS);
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
        Set<String> newlyDown = problems.values().stream()
                .flatMap(problem -> problem.symptoms().stream())
                .filter(each -> each.outage() && !reported.contains(each) && hasLasted(each))
                .map(Symptom::name)
                .collect(Collectors.toSet());
        problems.forEach((id, problem) -> {
            List<Symptom> unreported = problem.symptoms().stream()
                    .filter(each -> !reported.contains(each))
                    .toList();
            boolean isOutage = unreported.stream().anyMatch(Symptom::outage);
            // A risk waits for an unconfirmed outage, so that the two cause only one message.
            boolean isDue = unreported.stream().anyMatch(each -> each.outage() == isOutage && hasLasted(each))
                    || (unreported.stream().anyMatch(this::isRecentNodeFailure) && affectsAny(problem, newlyDown));
            // The outages of a fast crash loop are too short to ever be confirmed.
            boolean isLoop =
                    unreported.stream().anyMatch(each -> each.timing() == Timing.INTERMITTENT && hasLasted(each));
            if (isDue || isLoop) {
                Incident known = incidents.get(id);
                ProblemText text = ProblemText.of(problem, unreported);
                changes.add(new Change(
                        id,
                        known == null ? State.HEALTHY : known.state(),
                        isOutage && isDue ? State.DOWN : State.DEGRADED,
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
        return problem.services().stream().anyMatch(each -> services.contains(each.toLowerCase(Locale.ROOT)));
    }

    private Optional<Change> end(Incident incident, Inventory inventory) throws InterruptedException {
        if (services.stream()
                .filter(each -> each.state() == State.DOWN)
                .anyMatch(each -> incident.backends().containsKey(each.name().toLowerCase(Locale.ROOT)))) {
            return Optional.empty();
        }
        boolean hasRecovered = true;
        Set<Symptom> subjects = incident.announced().stream()
                .filter(each -> !each.name().isEmpty())
                .map(each -> each.subject() == Subject.BACKEND || each.timing() == Timing.EXPIRING
                        ? each
                        : Symptom.risk(each.subject(), each.name(), ""))
                .collect(Collectors.toSet());
        try {
            for (Symptom subject : subjects) {
                // The service may have failed again since the poll.
                Optional<ServiceState> service =
                        subject.subject() == Subject.SERVICE ? inventory.service(subject.name()) : Optional.empty();
                if (service.filter(each -> each.state() == State.DOWN).isPresent()) {
                    return Optional.empty();
                }
                if (!hasRecovered(subject, service, incident, inventory)) {
                    if (expectsAnotherAttempt(subject)) {
                        return Optional.empty();
                    }
                    hasRecovered = false;
                }
            }
        } catch (IOException retriedAfterNextPoll) {
            return Optional.empty();
        }
        return Optional.of(new Change(
                incident.id(),
                incident.state(),
                hasRecovered ? State.HEALTHY : State.UNKNOWN,
                incident.title(),
                hasRecovered ? "" : "No longer monitored: removed, dismissed or expired",
                "",
                incident.since()));
    }

    private static boolean hasRecovered(
            Symptom symptom, Optional<ServiceState> state, Incident incident, Inventory inventory)
            throws IOException, InterruptedException {
        boolean isOfRequests = symptom.timing() == Timing.EXPIRING;
        if (isOfRequests && symptom.subject() == Subject.SERVICE) {
            return hasRecovered(symptom.toBackend(), state, incident, inventory);
        }
        String name = symptom.name();
        return switch (symptom.subject()) {
            case SERVICE ->
                state.filter(service -> service.instances() > 0)
                        .filter(service -> service.backends()
                                .containsAll(incident.backends().getOrDefault(name, Set.of())))
                        .isPresent();
            case NODE, SERVERS -> inventory.hasNode(name);
            case HAPROXY -> !inventory.reports(name).isEmpty();
            case BACKEND ->
                inventory.reports(name).stream()
                        .flatMap(report -> report.services().stream())
                        .filter(each -> each.key().equals(symptom.part()))
                        .anyMatch(each -> !isOfRequests || each.succeeding() || each.hasFailedOver());
            case OTHER -> true;
        };
    }

    /** Returns whether a service has been absent for less than twice the gaps of its crash loop. */
    private boolean expectsAnotherAttempt(Symptom subject) {
        return gaps.keySet().stream()
                .filter(each ->
                        each.subject() == subject.subject() && each.name().equals(subject.name()))
                .anyMatch(each -> now - lastSeen.getOrDefault(each, now)
                        < 2 * gapsOf(each).longestNanos());
    }

    /** Records that the handler has accepted the latest result of {@link #due}. */
    public void markDelivered(List<Change> changes) {
        for (Change change : changes) {
            Set<Symptom> reported = reported();
            Incident previous = incidents.remove(change.id());
            Problem problem = problems.get(change.id());
            if (problem != null && !problem.symptoms().isEmpty()) {
                List<Symptom> announced = problem.symptoms().stream()
                        .filter(each -> change.to() == State.DOWN || !each.outage() || reported.contains(each))
                        .toList();
                Set<Symptom> symptoms = new LinkedHashSet<>(announced);
                symptoms.addAll(previous == null ? Set.of() : previous.symptoms());
                incidents.put(
                        change.id(),
                        new Incident(
                                change.id(),
                                change.to(),
                                change.title(),
                                change.since(),
                                announced,
                                symptoms,
                                backends(announced, previous)));
            } else if (previous != null) {
                // The delay of a crash loop starts again.
                firstSeen
                        .keySet()
                        .removeIf(each -> each.timing() == Timing.INTERMITTENT
                                && previous.announced().stream()
                                        .anyMatch(old -> old.name().equals(each.name())));
            }
        }
    }

    private Map<String, Set<String>> backends(List<Symptom> announced, @Nullable Incident previous) {
        Map<String, Set<String>> backends = new TreeMap<>(previous == null ? Map.of() : previous.backends());
        Set<String> names = announced.stream()
                .filter(each -> each.subject() == Subject.SERVICE)
                .map(Symptom::name)
                .collect(Collectors.toSet());
        for (ServiceState service : services) {
            String name = service.name().toLowerCase(Locale.ROOT);
            if (names.contains(name)) {
                backends.computeIfAbsent(name, _ -> new LinkedHashSet<>()).addAll(service.backends());
            }
        }
        return backends;
    }

    /** Returns the state to store for the next start. */
    public String state() {
        return new String(Json.write(incidents.values()), StandardCharsets.UTF_8);
    }
}
