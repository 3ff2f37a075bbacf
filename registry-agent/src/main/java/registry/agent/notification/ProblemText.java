package registry.agent.notification;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.json.Strings;

/**
 * The description of a problem in a notification. It contains neither markup nor the output of checks and of HAProxy,
 * which may hold secrets.
 */
record ProblemText(
        String title,
        String detail,
        String advice,
        @Nullable Instant since) {
    private static final int MAX_FIELD_LENGTH = 1000;

    /** Markup and mentions in Slack, Mattermost, Discord and HTML, and the start of a link. */
    private static final Pattern MARKUP =
            Pattern.compile("(?i)[<>&@#*`~|\\[\\]\\\\]|(?<![a-z0-9])_|_(?![a-z0-9])|:(?=//)|(?<=\\bwww)\\.");

    private static final Pattern CONTROL = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");
    private static final int FULLWIDTH_OFFSET = 0xFEE0;

    private static final Set<Kind> KINDS_WITH_RAW_OUTPUT = Set.of(Kind.HAPROXY_ERROR, Kind.HAPROXY_STOPPED, Kind.OTHER);

    private static final Pattern HTTP_STATUS = Pattern.compile("HTTP \\S+ \\S+: ([1-5]\\d\\d) ");

    /** The causes that a notification can name, each with the pattern of the output that shows it. */
    private static final List<Map.Entry<String, Pattern>> CAUSES = List.of(
            entry("TTL expired", "^TTL expired"),
            entry("no result since the node returned", Pattern.quote(HealthCheck.OUTDATED_OUTPUT)),
            entry("no result yet", Pattern.quote(HealthCheck.SILENT_OUTPUT)),
            entry(
                    "configuration not loaded",
                    "HAProxy.* (rejected|not load)|reload HAProxy manually|\\[ALERT]|parsing \\["),
            entry("connection limit reached", "maxconn"),
            entry("not responding", "not respond|not accepting connections"),
            entry("connection refused", "connection refused"),
            entry("connection closed", "connection reset|\\bEOF\\b"),
            entry("timed out", "timed out|timeout|deadline exceeded"),
            entry("host name not found", "no such host"),
            entry("host unreachable", "no route to host|network is unreachable"),
            entry("TLS error", "\\btls:|x509|certificate"),
            entry("not serving", "serving status"),
            entry("disk full", "no space left"),
            entry("file not found", "no such file|file not found"),
            entry("permission denied", "permission denied|lacks read permission"));

    private static Map.Entry<String, Pattern> entry(String cause, String regex) {
        return Map.entry(cause, Pattern.compile(regex, Pattern.CASE_INSENSITIVE));
    }

    /**
     * Describes a problem.
     *
     * @param unreported the symptoms that are new to the receiver
     */
    static ProblemText of(Problem problem, List<Symptom> unreported) {
        // The title of a node's problem already says that it is unreachable or in maintenance.
        Stream<String> checks = problem.kind() == Kind.NODE_UNREACHABLE || problem.kind() == Kind.NODE_MAINTENANCE
                ? Stream.of()
                : problem.causes().stream().map(check -> "On " + check.node() + ": " + checkCause(check));
        return new ProblemText(
                lines(Stream.of(problem.title())),
                Stream.of(lines(Stream.concat(detail(problem), checks)), newBackends(unreported))
                        .filter(part -> !part.isEmpty())
                        .collect(Collectors.joining("\n")),
                lines(problem.advice().stream().map(ProblemText::adviceLine)),
                problem.since());
    }

    /** Names the backends with a new outage, unless they have the name of their service. */
    private static String newBackends(List<Symptom> unreported) {
        String keys = unreported.stream()
                .filter(each -> each.subject() == Subject.SERVICE || each.subject() == Subject.BACKEND)
                .filter(each -> each.outage() && !each.part().equalsIgnoreCase(each.name()))
                .map(Symptom::part)
                .filter(key -> !key.isEmpty())
                .collect(Collectors.joining(", "));
        return keys.isEmpty() ? "" : lines(Stream.of("Newly affected backends: " + keys));
    }

    private static Stream<String> detail(Problem problem) {
        // HAProxy's errors can quote its configuration, and so might the detail of an unknown kind.
        if (!KINDS_WITH_RAW_OUTPUT.contains(problem.kind())) {
            return Stream.of(problem.detail());
        }
        List<String> services = problem.services();
        return Stream.of(
                cause(problem.detail(), ""),
                services.isEmpty() ? "" : "Affected services: " + String.join(", ", services));
    }

    private static String checkCause(Cause check) {
        String id = check.checkId();
        if (id.equals(HealthCheck.SERF_HEALTH)) {
            return "node unreachable";
        } else if (HealthCheck.isMaintenance(id)) {
            return "in maintenance";
        }
        boolean isWarning = CheckStatus.countedAs(check.status()) == CheckStatus.WARNING;
        return cause(check.output(), "check \"" + check.name() + (isWarning ? "\" reports a warning" : "\" failed"));
    }

    private static String cause(String output, String fallback) {
        Matcher status = HTTP_STATUS.matcher(output);
        if (status.lookingAt()) {
            return "HTTP " + status.group(1);
        }
        String withoutUrls = output.replaceAll("://\\S*", "");
        return CAUSES.stream()
                .filter(cause -> cause.getValue().matcher(withoutUrls).find())
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(fallback);
    }

    /** Omits a command that escaping would change, because its shell quoting could break. */
    private static String adviceLine(Advice advice) {
        String command = advice.command();
        return advice.text() + (command.isEmpty() || !escape(command).equals(command) ? "" : ": " + command);
    }

    private static String lines(Stream<String> lines) {
        return Strings.truncate(
                lines.filter(line -> !line.isEmpty())
                        .distinct()
                        .map(ProblemText::escape)
                        .collect(Collectors.joining("\n")),
                MAX_FIELD_LENGTH);
    }

    /**
     * Replaces markup characters with their fullwidth forms. Unlike escape sequences, these work for every receiver.
     */
    static String escape(String line) {
        return MARKUP.matcher(CONTROL.matcher(line).replaceAll(" "))
                .replaceAll(match -> Character.toString(match.group().charAt(0) + FULLWIDTH_OFFSET));
    }
}
