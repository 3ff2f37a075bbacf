package registry.server.health.summary;

import java.time.Duration;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;

/** Logs the changes of the health summary, and why there is no leader. Not thread-safe. */
final class HealthLogger {
    private static final Logger log = LoggerFactory.getLogger(HealthLogger.class);

    /** The time without a leader before the first warning is logged. */
    private static final Duration NO_LEADER_LOG_DELAY = Duration.ofSeconds(5);

    private static final Duration NO_LEADER_LOG_INTERVAL = Duration.ofMinutes(1);

    private String loggedMessage = "";
    private String previousMessage = "";
    private long nextNoLeaderLogNanos;

    HealthLogger(long nowNanos) {
        nextNoLeaderLogNanos = nowNanos + NO_LEADER_LOG_INTERVAL.toNanos();
    }

    void leaderSeen(long nowNanos) {
        nextNoLeaderLogNanos = nowNanos + NO_LEADER_LOG_DELAY.toNanos();
    }

    void logNoLeader(Servers servers, long nowNanos) {
        if (nowNanos - nextNoLeaderLogNanos <= 0) {
            return;
        }
        nextNoLeaderLogNanos = nowNanos + NO_LEADER_LOG_INTERVAL.toNanos();
        Problem problem = ServerProblems.availability(servers);
        String advice = problem.advice().stream()
                .map(step -> ". " + step.text() + (step.command().isEmpty() ? "" : ": " + step.command()))
                .collect(Collectors.joining());
        log.warn("no leader elected: message=\"{}{}\"", problem.describe(), advice);
    }

    /** Logs a change only if two consecutive evaluations agree, to omit transient problems. */
    void logChange(HealthSummary summary) {
        String message = summary.problems().isEmpty()
                ? summary.message()
                : summary.problems().getFirst().describe();
        if (message.equals(previousMessage) && !message.equals(loggedMessage)) {
            loggedMessage = message;
            boolean isFailure = summary.state().isWorseThan(HealthSummary.State.MAINTENANCE);
            log.atLevel(isFailure ? Level.WARN : Level.INFO)
                    .log(
                            "cluster health changed: state={} message=\"{}\"",
                            summary.state().jsonValue(),
                            message);
        }
        previousMessage = message;
    }
}
