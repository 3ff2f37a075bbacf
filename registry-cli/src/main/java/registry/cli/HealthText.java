package registry.cli;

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

/**
 * What {@code /v1/health/summary} answers, in words.
 *
 * @param now the wall clock, in the time zone of the user
 */
record HealthText(ZonedDateTime now) {
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss");
    private static final DateTimeFormatter DAY = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm");

    /** The sentence on top, then each finding with its causes, the worst first. */
    List<String> lines(JsonNode judgement) {
        var lines = new ArrayList<String>();
        String top = judgement.path("Message").asText();
        lines.add(top);
        if (!judgement.path("Leader").asBoolean()) {
            lines.add("What follows is the last known state.");
        }
        for (JsonNode finding : judgement.path("Problems")) {
            if (finding.path("Suppressed").asBoolean()) {
                continue;
            }
            if (finding.path("Message").asText().equals(top)) {
                lines.removeFirst();
                lines.addAll(0, of(finding));
            } else {
                lines.add("");
                lines.addAll(of(finding));
            }
        }
        return lines.stream().map(line -> Terminal.printable(line, "")).toList();
    }

    /** A finding with its causes, and what to do about the first one. */
    List<String> of(JsonNode finding) {
        var lines = new ArrayList<String>();
        lines.add(
                finding.path("Message").asText()
                        + when(" (since %s, %s ago)", finding.path("Since")));
        finding.path("Causes").forEach(cause -> lines.add("  " + sentence(cause)));
        String advice = finding.path("Causes").path(0).path("Remediation").asText("");
        if (!advice.isEmpty()) {
            lines.add("  " + advice);
        }
        return lines;
    }

    /** What a check does to instances. */
    private String sentence(JsonNode cause) {
        String id = cause.path("CheckID").asText();
        String node = cause.path("Node").asText();
        String ids =
                cause.path("Instances")
                        .valueStream()
                        .limit(5)
                        .map(JsonNode::asText)
                        .collect(Collectors.joining(", "));
        String on = ids.isEmpty() ? node : ids + " on " + node;
        String since = when(" since %s (%s ago)", cause.path("Since"));
        String output = cause.path("Output").asText();
        if (id.equals(HealthCheck.SERF_HEALTH)) {
            return "the agent of node %s is not reachable%s%s"
                    .formatted(node, since, behind(": ", ids));
        }
        if (HealthCheck.isMaintenance(id)) {
            return on + " is in maintenance" + since + ": " + output;
        }
        String status = cause.path("Status").asText();
        boolean passes = status.equals(HealthCheck.PASSING);
        int changes = cause.path("Changes").asInt();
        String flaps = (passes ? " but" : " and") + " flaps, " + changes + " changes in a minute";
        return on
                + (passes ? " passes" : " is " + status + since)
                + (changes == 0 ? "" : flaps)
                + (": check " + id)
                + (output.isEmpty() ? ", without output yet" : ": " + output);
    }

    /** A change of the history, as in {@code "check http became critical on n2 at …"}. */
    String change(JsonNode change) {
        String check = change.path("CheckID").asText();
        String to = change.path("To").asText();
        String output = change.path("Output").asText();
        String what =
                check.isEmpty()
                        ? change.path("ServiceID").asText()
                                + (to.isEmpty() ? " was deregistered" : " was registered")
                        : "check " + check + (to.isEmpty() ? " was removed" : " became " + to);
        return what
                + (" on " + change.path("Node").asText())
                + when(" at %s (%s ago)", change.path("Time"))
                + behind(": ", output);
    }

    /**
     * What an HAProxy does with a service.
     *
     * @param report of its companion, see docs/haproxy.md
     * @param row the service in it
     */
    static String haproxy(JsonNode report, JsonNode row) {
        var parts = new ArrayList<String>();
        String followed =
                report.path("inSync").asBoolean() ? "has followed" : "has not followed yet";
        String counts =
                Stream.of("up", "down", "drained")
                        .map(state -> row.path(state).asInt() + " " + state)
                        .collect(Collectors.joining(", "));
        parts.add("HAProxy on " + report.path("node").asText() + " " + followed + ": " + counts);
        if (row.path("stale").asBoolean()) {
            parts.add("it keeps the last instances that were known");
        }
        if (row.path("failedPercent").asInt() > 0) {
            parts.add("requests fail: " + row.path("failedPercent") + " %");
        }
        for (JsonNode one : row.path("differences")) {
            String said =
                    switch (one.path("state").asText()) {
                        case "down" -> "HAProxy finds %s%s down";
                        case "missing" -> "HAProxy does not serve %s%s yet";
                        case "extra" -> "HAProxy still serves %s%s";
                        default -> "HAProxy leaves out %s%s";
                    };
            String address = behind(" ", one.path("address").asText());
            String why = behind(": ", one.path("reason").asText());
            parts.add(said.formatted(one.path("server").asText(), address) + why);
        }
        return String.join("; ", parts);
    }

    private static String behind(String mark, String text) {
        return text.isEmpty() ? "" : mark + text;
    }

    /** Fills in the time and how long ago that is; empty when the time is not known. */
    private String when(String form, JsonNode time) {
        if (time.asText("").isEmpty()) {
            return "";
        }
        Instant moment = Instant.parse(time.asText());
        Duration age = Duration.between(moment, now.toInstant());
        String ago =
                age.toHours() > 48
                        ? age.toDays() + "d"
                        : age.toHours() > 0
                                ? age.toHours() + "h"
                                : age.toMinutes() > 0
                                        ? age.toMinutes() + "m"
                                        : Math.max(0, age.toSeconds()) + "s";
        DateTimeFormatter clock = age.toHours() < 12 ? TIME : DAY;
        return form.formatted(clock.format(moment.atZone(now.getZone())), ago);
    }
}
