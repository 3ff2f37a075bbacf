package registry.cli.health;

import java.time.Duration;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.ServerState;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Totals;
import registry.cli.terminal.Terminal;
import registry.common.os.ShellWords;
import registry.common.util.Plurals;

/**
 * Formats the health summary, the health history and HAProxy status reports for the terminal.
 *
 * @param now the current time in the user's time zone
 * @param address the value of {@code -http-addr}, or an empty string
 * @param datacenter the value of {@code -datacenter}, or an empty string
 */
record HealthFormatter(ZonedDateTime now, String address, String datacenter) {
    static final String LAST_KNOWN_STATE = "Without a leader, this is the last known state and may be out of date.";

    private static final int MAX_INSTANCE_IDS = 5;
    private static final Pattern FORCE_LEAVE = Pattern.compile("(^|run: )registry force-leave ");
    private static final String SINCE = " (since %s, %s ago)";
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss");
    private static final DateTimeFormatter DATE_TIME = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm");

    /** Returns the output of {@code registry status}. */
    List<Line> lines(HealthSummary summary) {
        var lines = new ArrayList<Line>();
        List<Problem> problems = summary.problems();
        if (problems.isEmpty() || !summary.message().equals(problems.getFirst().title())) {
            lines.add(new Line(summary.state(), summary.message(), ""));
        }
        for (Problem problem : problems) {
            if (!lines.isEmpty()) {
                lines.add(Line.EMPTY);
            }
            lines.addAll(problem(problem));
        }
        Totals totals = summary.totals();
        if (totals != null && !summary.leader()) {
            lines.add(Line.EMPTY);
            lines.add(Line.plain(LAST_KNOWN_STATE));
        } else if (totals != null && problems.isEmpty()) {
            lines.addAll(checked(summary, totals));
        }
        return lines;
    }

    /** Returns the outages of the servers with their advice, for {@code registry why}. */
    List<Line> leaderlessWarning(HealthSummary summary) {
        var lines = new ArrayList<Line>();
        summary.problems().stream()
                .filter(each -> each.subject() == Subject.SERVERS && each.state() == State.DOWN)
                .forEach(each -> lines.addAll(problem(each)));
        lines.add(Line.plain(LAST_KNOWN_STATE));
        return lines;
    }

    private static List<Line> checked(HealthSummary summary, Totals totals) {
        return Stream.of(
                        "Services:  %d, with %s passing"
                                .formatted(summary.services(), Plurals.count(totals.passingInstances(), "instance")),
                        "Nodes:     " + totals.nodes(),
                        "Servers:   %d, of which %d can fail without losing quorum"
                                .formatted(totals.servers(), totals.failureTolerance()),
                        "HAProxies: %d reporting".formatted(totals.loadBalancers()))
                .map(Line::indented)
                .toList();
    }

    /** Returns the description of a problem, followed by its advice. */
    List<Line> problem(Problem problem) {
        var lines = new ArrayList<>(List.of(heading(problem)));
        // The only cause of an unreachable node would repeat the heading.
        if (problem.kind() != Kind.NODE_UNREACHABLE) {
            problem.causes().forEach(cause -> lines.add(Line.indented(cause(cause))));
        }
        lines.addAll(advice(problem));
        return lines;
    }

    /** Returns the heading and the failing checks of a service. */
    List<Line> describe(ServiceState service) {
        var lines = new ArrayList<Line>();
        lines.add(heading(service.state(), service.title(), service.detail(), service.since()));
        service.causes().forEach(cause -> lines.add(Line.indented(cause(cause))));
        return lines;
    }

    Line heading(Problem problem) {
        return heading(problem.state(), problem.title(), withForceLeaveAddress(problem.detail()), problem.since());
    }

    private Line heading(State state, String title, String detail, @Nullable Instant since) {
        return new Line(state, title, withPrefix(": ", detail) + formatTime(SINCE, since));
    }

    /** Omits a step whose command has control characters, because the printed command would have another name. */
    List<Line> advice(Problem problem) {
        var steps = new ArrayList<Advice>();
        problem.advice().forEach(step -> steps.add(new Advice(step.text(), withForceLeaveAddress(step.command()))));
        if (problem.dismissible()) {
            String flags = flag("http-addr", address) + flag("datacenter", datacenter);
            steps.add(new Advice(
                    "If this is intended, dismiss the problem",
                    "registry dismiss " + flags + ShellWords.argument(problem.id())));
        }
        return steps.stream()
                .filter(step -> Terminal.printable(step.command(), "").equals(step.command()))
                .map(step -> Line.indented(step.text() + withPrefix(": ", step.command())))
                .toList();
    }

    /**
     * Directs a suggested {@code force-leave} to the cluster that has the problem. The command only applies to its
     * agent's datacenter, so with {@code -datacenter} the user must fill in an address.
     */
    private String withForceLeaveAddress(String text) {
        String agent = datacenter.isEmpty() ? address : "ADDRESS IN " + datacenter;
        return FORCE_LEAVE.matcher(text).replaceFirst("$0" + Matcher.quoteReplacement(flag("http-addr", agent)));
    }

    private static String flag(String name, String value) {
        return value.isEmpty() ? "" : "-%s=%s ".formatted(name, ShellWords.quote(value));
    }

    /** Returns a line such as "web-2 on n2: check http is critical (since …): timeout". */
    private String cause(Cause cause) {
        String checkId = cause.checkId();
        String node = cause.node();
        String instanceIds = cause.instances().stream().limit(MAX_INSTANCE_IDS).collect(Collectors.joining(", "));
        String subject = instanceIds.isEmpty() ? node : instanceIds + " on " + node;
        String since = formatTime(SINCE, cause.since());
        String output = cause.output();
        String status = cause.status();
        boolean isPassing = status.equals(HealthCheck.PASSING);
        if (checkId.equals(HealthCheck.SERF_HEALTH) && !isPassing) {
            return subject + ": the agent is unreachable" + since;
        }
        if (HealthCheck.isMaintenance(checkId)) {
            return subject + ": in maintenance" + since + withPrefix(": ", output);
        }
        int changes = cause.changes();
        String flapping = " %s flapping (%d status changes in a minute)".formatted(isPassing ? "but" : "and", changes);
        return "%s: check %s is %s".formatted(subject, checkId, status)
                + (isPassing ? "" : since)
                + (changes == 0 ? "" : flapping)
                + (output.isEmpty() ? ", no output" : ": " + output);
    }

    /** Formats a health history entry, such as "check http changed to critical on n2 at …". */
    String change(HealthChange change) {
        String checkId = change.checkId();
        String to = change.to();
        String timeAndOutput = formatTime(" at %s (%s ago)", change.time()) + withPrefix(": ", change.output());
        if (checkId.equals(HealthChange.SERVICE_STATE)) {
            return change.serviceName() + (to.isEmpty() ? " was removed" : " changed to " + to) + timeAndOutput;
        }
        String event = checkId.isEmpty()
                ? change.serviceId() + (to.isEmpty() ? " was deregistered" : " was registered")
                : "check " + checkId + (to.isEmpty() ? " was removed" : " changed to " + to);
        return event + " on " + change.node() + timeAndOutput;
    }

    /**
     * Formats the status of one HAProxy backend.
     *
     * @param omitsDownServers whether a problem already explains why servers are down
     */
    static String haproxy(HaproxyReport report, Backend backend, boolean omitsDownServers) {
        var parts = new ArrayList<String>();
        String key = backend.key().equalsIgnoreCase(backend.service()) ? "" : backend.key();
        parts.add("HAProxy on %s%s%s: %d up, %d down, %d drained"
                .formatted(
                        report.node(),
                        report.inSync() ? "" : " is not in sync",
                        withPrefix(", backend ", key),
                        backend.up(),
                        backend.down(),
                        backend.drained()));
        if (backend.stale()) {
            parts.add("serving the last known instances");
        }
        if (backend.failedPercent() > 0) {
            int percent = backend.failedPercent();
            parts.add((percent < 100 ? "at least " : "") + percent + "% of requests are failing");
        }
        backend.failingServers().forEach(server -> parts.add(server + " is failing"));
        for (Difference difference : backend.differences()) {
            if (omitsDownServers && difference.state() == ServerState.DOWN) {
                continue;
            }
            String state = switch (difference.state()) {
                case DOWN -> " is down in HAProxy";
                case MISSING -> " has not been added to HAProxy yet";
                case EXTRA -> " has not been removed from HAProxy yet";
                case SKIPPED -> " was skipped";
                default -> " differs from the catalog";
            };
            parts.add(difference.server()
                    + withPrefix(" at ", difference.address())
                    + state
                    + withPrefix(": ", difference.reason()));
        }
        return String.join("; ", parts);
    }

    /** Returns the prefix followed by the text, or "" if the text is empty. */
    private static String withPrefix(String prefix, String text) {
        return text.isEmpty() ? "" : prefix + text;
    }

    /**
     * Formats a timestamp. The format string receives two arguments: the local time and the time elapsed since then.
     * Returns "" if the timestamp is null.
     */
    private String formatTime(String format, @Nullable Instant instant) {
        if (instant == null) {
            return "";
        }

        Duration age = Duration.between(instant, now.toInstant());
        DateTimeFormatter formatter = age.toHours() < 12 ? TIME : DATE_TIME;
        return format.formatted(formatter.format(instant.atZone(now.getZone())), formatAge(age));
    }

    private static String formatAge(Duration age) {
        if (age.toHours() > 48) {
            return age.toDays() + "d";
        } else if (age.toHours() > 0) {
            return age.toHours() + "h";
        } else if (age.toMinutes() > 0) {
            return age.toMinutes() + "m";
        }
        return Math.max(0, age.toSeconds()) + "s";
    }
}
