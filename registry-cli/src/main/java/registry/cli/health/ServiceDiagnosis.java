package registry.cli.health;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.ServiceEntry;
import registry.api.json.Json;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The state of one service, its recent changes, its status in each HAProxy, and the problems that affect it.
 *
 * @param service the name of the service
 * @param summary the response of {@code /v1/health/summary?service=NAME}
 * @param instances the instances of the service, or an empty list unless one has a silent check
 * @param serviceChanges the health history of the service, including its states, newest first
 * @param allChanges the health history of all nodes, newest first
 * @param reports the current status reports of registry-haproxy
 */
record ServiceDiagnosis(
        String service,
        HealthSummary summary,
        List<ServiceEntry> instances,
        List<HealthChange> serviceChanges,
        List<HealthChange> allChanges,
        List<HaproxyReport> reports,
        HealthFormatter formatter)
        implements Diagnosis {
    private static final int MAX_EARLIER_CHANGES = 3;
    private static final int MAX_STATE_CHANGES = 4;
    private static final Duration EARLIER_CHANGES_WINDOW = Duration.ofMinutes(10);

    @Override
    public State state() {
        return serviceState().map(ServiceState::state).orElse(State.UNKNOWN);
    }

    private Optional<ServiceState> serviceState() {
        return summary.serviceState(service).map(entry -> SilentInstances.apply(entry, instances));
    }

    @Override
    public List<Line> lines() {
        // The summary includes the service unless it has neither instances nor a problem.
        ServiceState entry = serviceState().orElse(null);
        var lines = new ArrayList<Line>();
        if (entry == null) {
            lines.add(new Line(state(), service, ": " + noInstancesMessage()));
        } else {
            lines.addAll(formatter.describe(entry));
        }
        var otherProblems = new ArrayList<Line>();
        for (Problem problem : problems()) {
            if (summary.serviceState(service)
                    .filter(listed -> repeats(problem, listed))
                    .isPresent()) {
                lines.addAll(formatter.advice(problem));
            } else {
                otherProblems.add(Line.EMPTY);
                otherProblems.add(formatter.heading(problem));
                otherProblems.addAll(formatter.advice(problem));
            }
        }
        changes(entry).forEach(text -> lines.add(Line.indented(text)));
        for (HaproxyReport report : reports) {
            for (Backend backend : backends(report)) {
                boolean isExplained = explainsDownServers(report, backend);
                lines.add(Line.indented(HealthFormatter.haproxy(report, backend, isExplained)));
            }
        }
        lines.addAll(otherProblems);
        return lines;
    }

    private static boolean repeats(Problem problem, ServiceState entry) {
        return problem.subject() == Subject.SERVICE
                && problem.kind() != Kind.REGISTRATION_FAILED
                && problem.kind() != Kind.OTHER
                && problem.state() == entry.state();
    }

    /** Returns whether a problem names the backend's only server that is down. */
    private boolean explainsDownServers(HaproxyReport report, Backend backend) {
        return backend.downServers().size() == 1
                && problems().stream()
                        .anyMatch(each -> each.kind() == Kind.HAPROXY_CHECK_FAILING
                                && each.name().equals(report.node()));
    }

    /**
     * Returns the changes that may explain a failing check. If no check is failing, returns the last change of an
     * instance, and the last changes of the service's state.
     */
    private List<String> changes(@Nullable ServiceState entry) {
        if (entry != null && !entry.causes().isEmpty()) {
            return earlierChanges(entry.causes().getFirst());
        }
        // The history is read after the summary. Omit a check that failed in between, because it
        // would contradict the heading.
        boolean allPassing = entry != null && entry.instances() > 0 && entry.healthy() == entry.instances();
        return Stream.concat(
                        serviceChanges.stream()
                                .filter(change -> !isStateChange(change))
                                .dropWhile(change -> allPassing && isCheckFailure(change))
                                .limit(1)
                                .map(change -> "last change: " + formatter.change(change)),
                        serviceChanges.stream()
                                .filter(ServiceDiagnosis::isStateChange)
                                .limit(MAX_STATE_CHANGES)
                                .map(change -> "history: " + formatter.change(change)))
                .toList();
    }

    private static boolean isCheckFailure(HealthChange change) {
        return !change.checkId().isEmpty()
                && !change.to().isEmpty()
                && !change.to().equals(HealthCheck.PASSING);
    }

    private static boolean isStateChange(HealthChange change) {
        return change.checkId().equals(HealthChange.SERVICE_STATE);
    }

    @Override
    public ObjectNode toJson() {
        ObjectNode json = Json.mapper().createObjectNode().put("Service", service);
        json.putPOJO("ServiceState", serviceState().orElse(null));
        json.putPOJO("Problems", problems());
        json.putPOJO("Changes", serviceChanges);
        ArrayNode haproxies = json.putArray("HAProxy");
        for (HaproxyReport report : reports) {
            for (Backend backend : backends(report)) {
                haproxies
                        .addObject()
                        .put("Node", report.node())
                        .put("InSync", report.inSync())
                        .putPOJO("Backend", backend);
            }
        }
        return json;
    }

    private List<Problem> problems() {
        return summary.problems().stream().filter(this::affectsService).toList();
    }

    /** An HAProxy problem that lists no service concerns the HAProxy as a whole. */
    private boolean affectsService(Problem problem) {
        return problem.services().isEmpty()
                ? problem.subject() == Subject.HAPROXY
                : problem.services().stream().anyMatch(service::equalsIgnoreCase);
    }

    private List<Backend> backends(HaproxyReport report) {
        return report.services().stream()
                .filter(backend -> backend.service().equalsIgnoreCase(service))
                .toList();
    }

    private String noInstancesMessage() {
        if (!summary.complete()) {
            return "no instances found; your token may lack permission to read them";
        }
        boolean isUnknown = serviceChanges.isEmpty()
                && problems().stream().allMatch(each -> each.services().isEmpty());
        return isUnknown ? "no service or node has this name" : "no instances are registered";
    }

    /**
     * Returns lines for up to three earlier changes that may explain a failing check. Only changes on the same node in
     * the ten minutes before the failure are considered. Changes to {@code passing} and changes of the failing check
     * itself are omitted.
     */
    private List<String> earlierChanges(Cause cause) {
        Instant since = cause.since();
        if (since == null) {
            return List.of();
        }
        Instant from = since.minus(EARLIER_CHANGES_WINDOW);
        String node = cause.node();
        return allChanges.stream()
                .filter(change -> change.node().equals(node))
                .filter(change -> !change.time().isAfter(since))
                .filter(change -> change.time().isAfter(from))
                .filter(change -> !change.to().equals(HealthCheck.PASSING))
                .filter(change -> !change.checkId().equals(cause.checkId()))
                .limit(MAX_EARLIER_CHANGES)
                .map(change -> "earlier change: " + formatter.change(change))
                .toList();
    }
}
