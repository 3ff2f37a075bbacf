package registry.server.health.summary;

import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;

/**
 * The start times of a summary's unreachable nodes. A node's problem starts before its failure is detected, and its
 * effects must show the same time. The time is an estimate, so it is applied only to the summary, and not to the states
 * that {@link StateRecorder} stores.
 */
final class UnreachableNodes {
    private final Map<String, @Nullable Instant> sinceByNode = new HashMap<>();

    UnreachableNodes(List<Problem> problems) {
        problems.stream()
                .filter(each -> each.kind() == Kind.NODE_UNREACHABLE)
                .forEach(each -> sinceByNode.put(each.name(), each.since()));
    }

    Problem backdate(Problem problem) {
        return problem.withSince(start(problem.state(), problem.since(), problem.causes()))
                .withCauses(problem.causes().stream().map(this::backdate).toList());
    }

    ServiceState backdate(ServiceState service) {
        return new ServiceState(
                service.name(),
                service.state(),
                service.title(),
                service.detail(),
                start(service.state(), service.since(), service.causes()),
                service.healthy(),
                service.instances(),
                service.causes().stream().map(this::backdate).toList(),
                service.backends());
    }

    private Cause backdate(Cause cause) {
        return new Cause(
                cause.node(),
                cause.checkId(),
                cause.name(),
                cause.status(),
                start(cause),
                cause.output(),
                cause.changes(),
                cause.instances());
    }

    private @Nullable Instant start(Cause cause) {
        return isUnreachable(cause) ? sinceByNode.get(cause.node()) : cause.since();
    }

    /**
     * Returns {@code since}, unless that is when a node's failure was detected. An outage then starts with its last
     * cause, and any other state with its first.
     */
    private @Nullable Instant start(State state, @Nullable Instant since, List<Cause> causes) {
        if (since == null || causes.stream().noneMatch(each -> isUnreachable(each) && since.equals(each.since()))) {
            return since;
        }
        Stream<Instant> starts =
                causes.stream().map(this::start).filter(Objects::nonNull).filter(each -> !each.isAfter(since));
        return (state == State.DOWN ? starts.max(Instant::compareTo) : starts.min(Instant::compareTo)).orElse(since);
    }

    private boolean isUnreachable(Cause cause) {
        return cause.checkId().equals(HealthCheck.SERF_HEALTH) && sinceByNode.containsKey(cause.node());
    }
}
