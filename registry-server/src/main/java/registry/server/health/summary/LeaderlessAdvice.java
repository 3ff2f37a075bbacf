package registry.server.health.summary;

import java.util.List;
import registry.api.ErrorTexts;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;

/**
 * The filter for the advice of a summary without a leader. It recognizes a step that needs a leader by its command, so
 * every such step must have a {@code registry} command.
 */
final class LeaderlessAdvice {
    private static final List<String> COMMANDS_WITHOUT_LEADER =
            List.of("registry status", "registry leave", "registry snapshot save -stale");

    private LeaderlessAdvice() {}

    /** Returns a copy that suggests nothing that needs a leader, including its dismissal. */
    static Problem filter(Problem problem) {
        // The full text of this rejection recommends force-leave.
        boolean isNameReserved =
                problem.kind() == Kind.REGISTRATION_FAILED && ErrorTexts.reportsReservedName(problem.detail());
        return new Problem(
                problem.id(),
                problem.kind(),
                problem.subject(),
                problem.name(),
                problem.state(),
                problem.title(),
                isNameReserved ? ErrorTexts.NAME_RESERVED : problem.detail(),
                problem.advice().stream().filter(step -> !needsLeader(step)).toList(),
                problem.since(),
                /* dismissible= */ false,
                problem.services(),
                problem.nodes(),
                problem.causes(),
                problem.symptoms());
    }

    private static boolean needsLeader(Advice step) {
        return step.command().startsWith("registry ")
                && COMMANDS_WITHOUT_LEADER.stream().noneMatch(step.command()::startsWith);
    }
}
