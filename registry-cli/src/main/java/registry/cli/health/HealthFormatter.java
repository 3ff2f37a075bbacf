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
import registry.api.HealthChange;
import registry.api.HealthCheck;

/**
 * Formats the health summary, the health history and HAProxy status reports for the terminal.
 *
 * @param now the current time in the user's time zone
 */
record HealthFormatter(ZonedDateTime now) {
    static final String LAST_KNOWN_STATE =
            "Without a leader, this is the last known state and may be out of date.";

    private static final int MAX_INSTANCE_IDS = 5;
    private static final String SINCE = " (since %s, %s ago)";
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss");
    private static final DateTimeFormatter DATE_TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm");

    /** Returns the output of {@code registry status}. */
    List<Line> lines(JsonNode summary) {
        var lines = new ArrayList<Line>();
        JsonNode problems = summary.path("Problems");
        String headline = summary.path("Message").asText();
        if (!headline.equals(problems.path(0).path("Title").asText())) {
            lines.add(new Line(summary.path("State").asText(), headline, ""));
        }
        for (JsonNode problem : problems) {
            if (!lines.isEmpty()) {
                lines.add(Line.EMPTY);
            }
            lines.addAll(problem(problem));
        }
        if (!summary.path("Leader").asBoolean() && !summary.path("Totals").isNull()) {
            lines.add(Line.EMPTY);
            lines.add(Line.plain(LAST_KNOWN_STATE));
        } else if (problems.isEmpty() && summary.hasNonNull("Totals")) {
            lines.addAll(checked(summary));
        }
        return lines;
    }

    private static List<Line> checked(JsonNode summary) {
        JsonNode totals = summary.path("Totals");
        return Stream.of(
                        "Services:  %d, with %s passing"
                                .formatted(
                                        summary.path("Services").asInt(),
                                        count(totals.path("PassingInstances").asInt(), "instance")),
                        "Nodes:     " + totals.path("Nodes").asInt(),
                        "Servers:   %d, of which %d can fail without losing quorum"
                                .formatted(
                                        totals.path("Servers").asInt(),
                                        totals.path("FailureTolerance").asInt()),
                        "HAProxies: %d reporting".formatted(totals.path("LoadBalancers").asInt()))
                .map(Line::indented)
                .toList();
    }

    static String count(int number, String noun) {
        return number + " " + noun + (number == 1 ? "" : "s");
    }

    /** Returns the description of a problem, followed by its advice. */
    List<Line> problem(JsonNode problem) {
        var lines = new ArrayList<>(describe(problem));
        lines.addAll(advice(problem));
        return lines;
    }

    /** Returns the heading and the failing checks of a problem or of a service's state. */
    List<Line> describe(JsonNode entry) {
        var lines = new ArrayList<>(List.of(heading(entry)));
        // The only cause of an unreachable node would repeat the heading.
        if (!entry.path("Kind").asText().equals("node_unreachable")) {
            entry.path("Causes").forEach(cause -> lines.add(Line.indented(cause(cause))));
        }
        return lines;
    }

    Line heading(JsonNode entry) {
        return new Line(
                entry.path("State").asText(),
                entry.path("Title").asText(),
                withPrefix(": ", entry.path("Detail").asText())
                        + formatTime(SINCE, entry.path("Since")));
    }

    static List<Line> advice(JsonNode problem) {
        var lines = new ArrayList<Line>();
        for (JsonNode advice : problem.path("Advice")) {
            String command = withPrefix(": ", advice.path("Command").asText());
            lines.add(Line.indented(advice.path("Text").asText() + command));
        }
        if (problem.path("Dismissible").asBoolean()) {
            String id = shellWord(problem.path("ID").asText());
            lines.add(
                    Line.indented(
                            "If this is intended, dismiss the problem: registry dismiss " + id));
        }
        return lines;
    }

    /** Quotes an untrusted name, so that the user can safely paste it into a shell. */
    private static String shellWord(String word) {
        return word.matches("[\\w.:/-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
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
        String timeAndOutput =
                formatTime(" at %s (%s ago)", change.path("Time"))
                        + withPrefix(": ", change.path("Output").asText());
        if (checkId.equals(HealthChange.SERVICE_STATE)) {
            return change.path("ServiceName").asText()
                    + (to.isEmpty() ? " was removed" : " changed to " + to)
                    + timeAndOutput;
        }
        String event =
                checkId.isEmpty()
                        ? change.path("ServiceID").asText()
                                + (to.isEmpty() ? " was deregistered" : " was registered")
                        : "check "
                                + checkId
                                + (to.isEmpty() ? " was removed" : " changed to " + to);
        return event + " on " + change.path("Node").asText() + timeAndOutput;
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
            int percent = backend.path("failedPercent").asInt();
            parts.add((percent < 100 ? "at least " : "") + percent + "% of requests are failing");
        }
        backend.path("failingServers")
                .forEach(server -> parts.add(server.asText() + " is failing"));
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
