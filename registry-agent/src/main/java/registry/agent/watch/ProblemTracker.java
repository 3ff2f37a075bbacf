package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.watch.HealthNotification.Change;
import registry.api.HealthSummary.State;
import registry.api.json.Json;
import registry.api.json.Strings;

/**
 * Decides which changes of the health summary a health watch delivers. It compares the problems
 * that the handler knows with a sliding window of polls:
 *
 * <ol>
 *   <li>A problem starts, or changes its severity, if it is more severe than the handler knows in
 *       every poll of the window, or less severe in every poll.
 *   <li>A problem ends if it is absent from every poll of the window.
 *   <li>A poll that fails or finds no leader reports the problem {@link #CLUSTER_ID}. It says
 *       nothing about other problems, so they count as unchanged.
 *   <li>A service's problem also counts as unchanged while the service is unhealthy and the summary
 *       groups it under another cause, such as a failed node.
 * </ol>
 *
 * <p>The window counts polls instead of time, so that a pause between two polls cannot make a brief
 * flap look like a lasting problem.
 */
final class ProblemTracker {
    static final String CLUSTER_ID = "cluster";

    /** The maximum number of changes in a notification. The others follow in the next one. */
    static final int MAX_CHANGES = 10;

    private static final int MAX_FIELD_LENGTH = 1000;

    /**
     * A problem of the summary, in the form in which it is stored across restarts.
     *
     * @param service the name of the service if the problem's subject is a service, and otherwise
     *     an empty string
     */
    private record Problem(
            String id,
            State state,
            String service,
            String title,
            String detail,
            String advice,
            @Nullable String since) {
        static Problem of(String id, JsonNode json) {
            String advice =
                    json.path("Advice")
                            .valueStream()
                            .map(ProblemTracker::adviceLine)
                            .collect(Collectors.joining("\n"));
            String state = json.path("State").asText();
            return new Problem(
                    id,
                    Stream.of(State.values())
                            .filter(each -> each.jsonValue().equals(state))
                            .findFirst()
                            .orElse(State.UNKNOWN),
                    json.path("Subject").asText().equals("service")
                            ? json.path("Name").asText()
                            : "",
                    Strings.truncate(json.path("Title").asText(), MAX_FIELD_LENGTH),
                    Strings.truncate(json.path("Detail").asText(), MAX_FIELD_LENGTH),
                    Strings.truncate(advice, MAX_FIELD_LENGTH),
                    json.path("Since").textValue());
        }

        Change change(State from, State to) {
            return new Change(id, from, to, title, detail, advice, since);
        }
    }

    private final int windowSize;

    /** The problems of each recent poll by ID, oldest poll first. */
    private final Deque<Map<String, Problem>> window = new ArrayDeque<>();

    private final Map<String, Problem> delivered = new HashMap<>();
    private boolean isNew;
    private String headline = "";

    /**
     * Creates or restores a tracker.
     *
     * @param saved an earlier result of {@link #markDelivered}, or null if the watch is new
     */
    ProblemTracker(int windowSize, @Nullable String saved) {
        this.windowSize = windowSize;
        this.isNew = saved == null;
        if (saved != null) {
            for (Problem each :
                    Json.read(saved.getBytes(StandardCharsets.UTF_8), Problem[].class)) {
                delivered.put(each.id(), each);
            }
        }
    }

    private static String adviceLine(JsonNode advice) {
        String command = advice.path("Command").asText();
        return advice.path("Text").asText() + (command.isEmpty() ? "" : ": " + command);
    }

    /** Records a poll that returned a summary. */
    void observe(JsonNode summary) {
        headline = summary.path("Message").asText();
        if (!summary.path("Leader").asBoolean()) {
            summary.path("Problems")
                    .valueStream()
                    .filter(problem -> problem.path("Kind").asText().equals("no_leader"))
                    .findFirst()
                    .ifPresentOrElse(
                            problem -> observeOnly(Problem.of(CLUSTER_ID, problem)),
                            () -> observeFailure(headline));
            return;
        }
        Set<String> unhealthyServices =
                summary.path("ServiceStates")
                        .valueStream()
                        .map(service -> service.path("Name").asText())
                        .collect(Collectors.toSet());
        var problems = new HashMap<>(delivered);
        problems.values().removeIf(problem -> !unhealthyServices.contains(problem.service()));
        for (JsonNode problem : summary.path("Problems")) {
            String id = problem.path("ID").asText();
            problems.put(id, Problem.of(id, problem));
        }
        add(problems);
    }

    /** Records a poll that failed. */
    void observeFailure(String error) {
        observeOnly(
                new Problem(
                        CLUSTER_ID,
                        State.DOWN,
                        "",
                        "The health of the cluster cannot be read",
                        Strings.truncate(error, MAX_FIELD_LENGTH),
                        "",
                        null));
    }

    private void observeOnly(Problem problem) {
        var problems = new HashMap<>(delivered);
        problems.put(problem.id(), problem);
        add(problems);
    }

    private void add(Map<String, Problem> problems) {
        window.addLast(problems);
        if (window.size() > windowSize) {
            window.removeFirst();
        }
    }

    /**
     * Returns the notification that is due, if any. The first notification of a new watch has no
     * changes if there are no problems. It shows the operator that the handler works.
     */
    Optional<HealthNotification> due() {
        if (window.size() < windowSize) {
            return Optional.empty();
        }
        if (isNew && window.getLast().isEmpty()) {
            return Optional.of(new HealthNotification(headline, List.of()));
        }
        List<Change> changes =
                Stream.concat(delivered.keySet().stream(), window.getLast().keySet().stream())
                        .distinct()
                        .flatMap(id -> change(id).stream())
                        .sorted(Comparator.comparing(Change::to).thenComparing(Change::id))
                        .limit(MAX_CHANGES)
                        .toList();
        return changes.isEmpty() ? Optional.empty() : Optional.of(HealthNotification.of(changes));
    }

    private Optional<Change> change(String id) {
        State known = stateIn(delivered, id);
        Problem current = window.getLast().get(id);
        if (current == null) {
            return window.stream().noneMatch(poll -> poll.containsKey(id))
                    ? Optional.of(
                            Objects.requireNonNull(delivered.get(id)).change(known, State.HEALTHY))
                    : Optional.empty();
        }
        boolean hasChanged =
                window.stream().allMatch(poll -> stateIn(poll, id).compareTo(known) < 0)
                        || window.stream().allMatch(poll -> stateIn(poll, id).compareTo(known) > 0);
        return hasChanged ? Optional.of(current.change(known, current.state())) : Optional.empty();
    }

    private static State stateIn(Map<String, Problem> problems, String id) {
        Problem problem = problems.get(id);
        return problem == null ? State.HEALTHY : problem.state();
    }

    /**
     * Records that the handler has accepted the latest result of {@link #due}.
     *
     * @return the state to store for the next start
     */
    String markDelivered(HealthNotification notification) {
        isNew = false;
        for (Change change : notification.changes()) {
            delivered.compute(change.id(), (id, _) -> window.getLast().get(id));
        }
        return new String(Json.write(delivered.values()), StandardCharsets.UTF_8);
    }
}
