package registry.simulation;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.JsonNode;

/**
 * Compares the notifications with what happened in the {@link Site}. Like an operator, it reads only the messages, and
 * never the health summary.
 *
 * <p>In each second, the site reports its outages and risks, which must be notified if they last. It also reports the
 * possible ones, for which either outcome is right. The outage of a backend counts under the names of both the service
 * and the backend.
 */
final class Oracle {
    static final String CLUSTER = "leader";

    private static final int DEADLINE_SECONDS = 30;
    private static final int RISK_DELAY_SECONDS = 300;

    private record Risk(String name, Object source) {}

    private record Period(int start, int end) {}

    private record Incident(Set<String> names, Set<String> down) {}

    final List<String> log = new ArrayList<>();
    int messages;

    private final Map<String, Period> outages = new HashMap<>();
    private final Map<Risk, Period> risks = new HashMap<>();
    private final Map<String, Integer> lastPossibleOutages = new HashMap<>();
    private final Map<Risk, Period> possibleRisks = new HashMap<>();
    private final Map<String, Incident> open = new HashMap<>();

    /** The names whose outage has continued without interruption since it was announced. */
    private final Set<String> announced = new HashSet<>();

    /** The services whose incident must end with CLOSED, because nothing shows a recovery. */
    final Set<String> unrecovered = new HashSet<>();

    /** The services that have instances, none of which passes. Their incidents must stay open. */
    Set<String> undiscoverable = Set.of();

    private int now;
    private int secondsWithoutLeader;

    void startSecond(int second, boolean hasLeader) {
        now = second;
        secondsWithoutLeader = hasLeader ? 0 : secondsWithoutLeader + 1;
    }

    void outage(String name) {
        extend(outages, name);
        possibleOutage(name);
    }

    void possibleOutage(String name) {
        lastPossibleOutages.put(name, now);
    }

    /** Accepts another message about an outage that has changed its cause or has resumed. */
    void allowRepetition(String name) {
        announced.remove(name);
    }

    /** Requires a new message for the next outage, even if an incident is still open. */
    void forgetOutage(String name) {
        open.values().forEach(incident -> incident.down().remove(name));
    }

    void checkEnded(String name) {
        check(open.values().stream().noneMatch(each -> each.down().contains(name)), "missed end", name);
    }

    void checkStillDown(String name) {
        check(open.values().stream().anyMatch(each -> each.down().contains(name)), "false recovery", name);
    }

    /** Checks the service's own incident. That of a node can stay open for another service. */
    void checkResolved(String service) {
        check(!open.containsKey("service:" + service), "missed end", service);
    }

    void risk(String name, Object source) {
        extend(risks, new Risk(name, source));
        possibleRisk(name, source);
    }

    void possibleRisk(String name, Object source) {
        extend(possibleRisks, new Risk(name, source));
    }

    private <K> void extend(Map<K, Period> periods, K key) {
        periods.merge(key, new Period(now, now), (old, _) -> new Period(old.start(), now));
    }

    /** Starts the deadlines again, because the watch does not store how long a problem has lasted. */
    void watchRestarted() {
        outages.clear();
        risks.clear();
    }

    void endSecond() {
        outages.values().removeIf(period -> period.end() < now);
        risks.values().removeIf(period -> period.end() < now);
        announced.retainAll(outages.keySet());
        if (secondsWithoutLeader > 5) {
            // Nothing else can be observed without a quorum, so it may be reported afterward.
            outages.keySet().retainAll(Set.of(CLUSTER));
            risks.clear();
            lastPossibleOutages.replaceAll((_, last) -> now - last <= DEADLINE_SECONDS ? now : last);
            possibleRisks.replaceAll((_, period) -> new Period(period.start(), now));
        }
        possibleRisks.values().removeIf(period -> now - period.end() > DEADLINE_SECONDS + 10);
        outages.forEach((name, period) -> check(
                now - period.start() < DEADLINE_SECONDS
                        || open.values().stream().anyMatch(each -> each.down().contains(name)),
                "missed outage",
                name));
        risks.forEach((risk, period) -> check(
                now - period.start() < RISK_DELAY_SECONDS + DEADLINE_SECONDS
                        || open.values().stream().anyMatch(each -> each.names().contains(risk.name())),
                "missed risk",
                risk.name()));
    }

    void receive(JsonNode notification) {
        String text = notification.path("text").asString();
        note(text.replace("\n", " | "));
        check(!text.contains("SECRET"), "leaked check output", text);
        Set<String> newlyAnnounced = new HashSet<>();
        Set<String> named = new HashSet<>();
        for (JsonNode change : notification.path("Changes")) {
            messages++;
            String id = change.path("ID").asString();
            String message = change.path("Title").asString() + "; "
                    + change.path("Detail").asString();
            Set<String> names = words(message);
            Incident incident = open.computeIfAbsent(id, _ -> new Incident(new HashSet<>(), new HashSet<>()));
            switch (change.path("To").asString()) {
                case "down" -> {
                    List<String> down = namesOfOutage(message).stream()
                            .filter(name -> now - lastPossibleOutages.getOrDefault(name, -1000) <= DEADLINE_SECONDS)
                            .toList();
                    check(!down.isEmpty(), "unwanted outage", id);
                    check(!announced.containsAll(down), "repeated outage", id);
                    incident.down().addAll(down);
                    newlyAnnounced.addAll(down);
                    named.addAll(names);
                }
                case "degraded" -> {
                    // A failed node may be named early, in the message about the outage that it caused.
                    int delay = id.startsWith("node:") && !Collections.disjoint(names, newlyAnnounced)
                            ? 0
                            : RISK_DELAY_SECONDS;
                    check(
                            possibleRisks.entrySet().stream()
                                    .anyMatch(
                                            each -> names.contains(each.getKey().name())
                                                    && now - each.getValue().start() >= delay),
                            "unwanted risk",
                            id);
                    check(incident.names().isEmpty() || !id.startsWith("service:"), "repeated risk", id);
                }
                case "healthy", "unknown" -> {
                    // A premature end shows up as a missed outage or risk in the next second.
                    check(!incident.names().isEmpty(), "end without a start", id);
                    check(
                            change.path("To").asString().equals("unknown")
                                    || Collections.disjoint(incident.down(), unrecovered),
                            "false recovery",
                            id);
                    check(!undiscoverable.contains(id.replaceFirst("^service:", "")), "end while down", id);
                    open.remove(id);
                }
                default -> check(false, "unwanted state", id);
            }
            incident.names().addAll(names);
        }
        // A service that a message may only have counted can still get its own message.
        newlyAnnounced.retainAll(named);
        announced.addAll(newlyAnnounced);
    }

    /** A failed node's message names only four services, and counts the others. */
    private Set<String> namesOfOutage(String message) {
        return message.contains(" more are down")
                ? lastPossibleOutages.keySet()
                : words(message.replaceAll("[^;]* fewer healthy instances", ""));
    }

    private static Set<String> words(String text) {
        return Set.copyOf(List.of(text.split("[^\\w:]+|:(?!\\w)")));
    }

    void checkAllEnded() {
        check(open.isEmpty(), "missed end", open.keySet());
    }

    void note(String event) {
        log.add(now + "s " + event);
    }

    private void check(boolean condition, String violation, Object subject) {
        if (!condition) {
            throw new AssertionError("%s: %s at %ds%n%s"
                    .formatted(
                            violation,
                            subject,
                            now,
                            String.join("\n", log.subList(Math.max(0, log.size() - 25), log.size()))));
        }
    }
}
