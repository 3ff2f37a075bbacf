package registry.cli.health;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.HealthCheck;
import registry.cli.terminal.Terminal;

/**
 * Formats the health summary, the health history and HAProxy status reports for the terminal.
 *
 * @param now the current time in the user's time zone
 */
record HealthFormatter(ZonedDateTime now) {
    static final String LAST_KNOWN_STATE =
            "The following is the last known state and may be out of date.";

    private static final int MAX_INSTANCE_IDS = 5;
    private static final String SINCE = " (since %s, %s ago)";
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss");
    private static final DateTimeFormatter DATE_TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm");

    /**
     * Returns the output lines of {@code registry status}. The first line is the summary's
     * headline, and the problems follow. Suppressed problems are omitted. If a problem's message
     * equals the headline, the problem replaces the headline so that the message is not printed
     * twice.
     */
    List<String> lines(JsonNode summary) {
        var lines = new ArrayList<String>();
        String headline = summary.path("Message").asText();
        lines.add(headline);
        if (!summary.path("Leader").asBoolean()) {
            lines.add(LAST_KNOWN_STATE);
        }
        for (JsonNode problem : summary.path("Problems")) {
            if (problem.path("Suppressed").asBoolean()) {
                continue;
            }
            if (problem.path("Message").asText().equals(headline)) {
                lines.removeFirst();
                lines.addAll(0, problem(problem));
            } else {
                lines.add("");
                lines.addAll(problem(problem));
            }
        }
        return lines.stream().map(line -> Terminal.printable(line, "")).toList();
    }

    /** Returns the message of a problem, its causes, and the remediation for the first cause. */
    List<String> problem(JsonNode problem) {
        var lines = new ArrayList<String>();
        lines.add(problem.path("Message").asText() + formatTime(SINCE, problem.path("Since")));
        problem.path("Causes").forEach(cause -> lines.add("  " + cause(cause)));
        String remediation = problem.path("Causes").path(0).path("Remediation").asText("");
        if (!remediation.isEmpty()) {
            lines.add("  " + remediation);
        }
        return lines;
    }

    /** Returns a line such as "web-2 on n2: check http is critical (since …): timeout". */
    private String cause(JsonNode cause) {
        String checkId = cause.path("CheckID").asText();
        String node = cause.path("Node").asText();
        String instanceIds =
                cause.path("Instances")
                        .valueStream()
                        .limit(MAX_INSTANCE_IDS)
                        .map(JsonNode::asText)
                        .collect(Collectors.joining(", "));
        String subject = instanceIds.isEmpty() ? node : instanceIds + " on " + node;
        String since = formatTime(SINCE, cause.path("Since"));
        String output = cause.path("Output").asText();
        String status = cause.path("Status").asText();
        boolean isPassing = status.equals(HealthCheck.PASSING);
        if (checkId.equals(HealthCheck.SERF_HEALTH) && !isPassing) {
            return subject + ": the agent is unreachable" + since;
        }
        if (HealthCheck.isMaintenance(checkId)) {
            return subject + ": in maintenance" + since + withPrefix(": ", output);
        }
        int changes = cause.path("Changes").asInt();
        String flapping =
                " %s flapping (%d status changes in a minute)"
                        .formatted(isPassing ? "but" : "and", changes);
        return "%s: check %s is %s".formatted(subject, checkId, status)
                + (isPassing ? "" : since)
                + (changes == 0 ? "" : flapping)
                + (output.isEmpty() ? ", no output" : ": " + output);
    }

    /** Formats a health history entry, such as "check http changed to critical on n2 at …". */
    String change(JsonNode change) {
        String checkId = change.path("CheckID").asText();
        String to = change.path("To").asText();
        String event =
                checkId.isEmpty()
                        ? change.path("ServiceID").asText()
                                + (to.isEmpty() ? " was deregistered" : " was registered")
                        : "check "
                                + checkId
                                + (to.isEmpty() ? " was removed" : " changed to " + to);
        return event
                + (" on " + change.path("Node").asText())
                + formatTime(" at %s (%s ago)", change.path("Time"))
                + withPrefix(": ", change.path("Output").asText());
    }

    /**
     * Formats the status of one HAProxy backend.
     *
     * @param report a status report of registry-haproxy
     * @param backend an element of the report's {@code services}
     */
    static String haproxy(JsonNode report, JsonNode backend) {
        var parts = new ArrayList<String>();
        String sync = report.path("inSync").asBoolean() ? "in sync" : "not in sync";
        String counts =
                Stream.of("up", "down", "drained")
                        .map(state -> backend.path(state).asInt() + " " + state)
                        .collect(Collectors.joining(", "));
        parts.add("HAProxy on %s is %s: %s".formatted(report.path("node").asText(), sync, counts));
        if (backend.path("stale").asBoolean()) {
            parts.add("serving the last known instances");
        }
        if (backend.path("failedPercent").asInt() > 0) {
            parts.add(backend.path("failedPercent") + "% of requests are failing");
        }
        for (JsonNode difference : backend.path("differences")) {
            String state =
                    switch (difference.path("state").asText()) {
                        case "down" -> " is down in HAProxy";
                        case "missing" -> " has not been added to HAProxy yet";
                        case "extra" -> " has not been removed from HAProxy yet";
                        default -> " was skipped";
                    };
            parts.add(
                    difference.path("server").asText()
                            + withPrefix(" at ", difference.path("address").asText())
                            + state
                            + withPrefix(": ", difference.path("reason").asText()));
        }
        return String.join("; ", parts);
    }

    /** Returns the prefix followed by the text, or "" if the text is empty. */
    private static String withPrefix(String prefix, String text) {
        return text.isEmpty() ? "" : prefix + text;
    }

    /**
     * Formats a timestamp. The format string receives two arguments: the local time and the time
     * elapsed since then. Returns "" if the timestamp is missing or null.
     */
    private String formatTime(String format, JsonNode time) {
        if (time.asText("").isEmpty()) {
            return "";
        }
        Instant instant = Instant.parse(time.asText());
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
