package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.common.util.Plurals;
import registry.server.health.summary.Servers.Absence;
import registry.server.health.summary.Servers.Absent;

/** The problems of the Raft servers as a group. */
final class ServerProblems {
    /** The ID of {@link #availability}, which stays the same when the quorum is lost. */
    private static final String ID = "servers";

    /** More elections than this within {@link #ELECTION_WINDOW} are a problem. */
    private static final int MAX_ELECTIONS = 4;

    private static final Duration ELECTION_WINDOW = Duration.ofMinutes(5);

    private static final Advice CHECK_LOGS =
            HealthMessages.systemdAdvice("Check the server logs", HealthMessages.SHOW_AGENT_LOG);

    private ServerProblems() {}

    /** Returns the problem for a cluster that has no leader or an unavailable voter. */
    static Problem availability(Servers servers) {
        Instant since = servers.unavailable().values().stream()
                .map(Absent::since)
                .filter(time -> time.isAfter(Instant.EPOCH))
                .max(Comparator.naturalOrder())
                .orElse(null);
        Problem problem = servers.hasLeader()
                ? Problem.of(Kind.SERVER_UNAVAILABLE, DEGRADED, "", unavailableServers(servers), tolerance(servers))
                        .withAdvice(advice(servers))
                : noLeader(servers);
        List<Symptom> symptoms = servers.hasLeader()
                ? servers.unavailable().keySet().stream()
                        .map(name -> Symptom.risk(Subject.NODE, name, HealthCheck.SERF_HEALTH))
                        .toList()
                : List.of(Symptom.outage(Subject.SERVERS, ""));
        return problem.withId(ID)
                .withNodes(servers.unavailableNames())
                .withSince(since)
                .withSymptoms(symptoms);
    }

    private static Problem noLeader(String detail) {
        return Problem.of(Kind.NO_LEADER, DOWN, "", "The cluster has no leader", detail);
    }

    private static Problem noLeader(Servers servers) {
        if (servers.voters() == 0) {
            return noLeader("the servers are waiting to bootstrap")
                    .withAdvice(List.of(
                            new Advice("Check that at least bootstrap_expect servers have joined", "registry status")));
        } else if (servers.available() < servers.quorum()) {
            return noLeader("%s, but a quorum requires %d. %s"
                            .formatted(availableServers(servers), servers.quorum(), unavailableServers(servers)))
                    .withAdvice(advice(servers));
        } else if (!servers.disconnected().isEmpty()) {
            return Problem.of(
                            Kind.NO_LEADER,
                            DOWN,
                            "",
                            "The cluster has no reachable leader",
                            "cannot connect to " + HealthMessages.joinNames(servers.disconnected()))
                    .withAdvice(List.of(new Advice(
                            "Check that the agents are running, and that the firewall allows connections to the server port",
                            "")));
        }
        return noLeader(availableServers(servers) + ", but no election has succeeded")
                .withAdvice(List.of(CHECK_LOGS));
    }

    /** Describes how many more servers can fail. */
    static String tolerance(Servers servers) {
        int spare = servers.available() - servers.quorum();
        return availableServers(servers)
                + (spare > 0
                        ? ", and the cluster can tolerate " + Plurals.count(spare, "more failure")
                        : ", and one more failure will cause a loss of quorum");
    }

    /** @param elections the recorded elections, oldest first */
    static Optional<Problem> repeatedElections(List<HealthChange> elections, Instant now) {
        List<HealthChange> recent = elections.stream()
                .filter(each -> HistoryIndex.isWithin(each, ELECTION_WINDOW, now))
                .toList();
        if (recent.size() <= MAX_ELECTIONS) {
            return Optional.empty();
        }
        String detail =
                "%d elections in the last %d minutes. Common causes are an overloaded server, a slow disk and packet loss"
                        .formatted(recent.size(), ELECTION_WINDOW.toMinutes());
        return Optional.of(Problem.of(Kind.REPEATED_ELECTIONS, DEGRADED, "", "The leader keeps changing", detail)
                .withAdvice(List.of(HealthMessages.systemdAdvice(
                        "Find the reason for each election in the server logs",
                        HealthMessages.SHOW_AGENT_LOG + " --grep leader")))
                .withSince(recent.getFirst().time()));
    }

    private static String availableServers(Servers servers) {
        int available = servers.available();
        return "%d of %s %s available"
                .formatted(
                        available,
                        Plurals.count(servers.voters(), "server"),
                        available == 1 || servers.voters() == 1 ? "is" : "are");
    }

    /**
     * Returns one sentence for each reason why servers are unavailable, such as "Servers s1 and s2 are unreachable".
     */
    private static String unavailableServers(Servers servers) {
        List<String> sentences = new ArrayList<>();
        namesByReason(servers).forEach((reason, names) -> {
            String subject = names.size() == 1 ? "Server %s is " : "Servers %s are ";

            sentences.add(subject.formatted(HealthMessages.joinNames(names)) + condition(reason));
        });
        return String.join(". ", sentences);
    }

    private static List<Advice> advice(Servers servers) {
        List<Advice> advice = new ArrayList<>();
        namesByReason(servers).forEach((reason, names) -> {
            String list = HealthMessages.joinNames(names);
            advice.add(
                    switch (reason) {
                        case UNREACHABLE -> new Advice("Start " + list + ", or check the network", "");
                        case DISCONNECTED ->
                            new Advice(
                                    "Check that the agent is running and the server port (ports.server, default 8300) is open on "
                                            + list,
                                    "");
                        case DATA_LOST, UNHEALTHY ->
                            HealthMessages.systemdAdvice("Check the log on " + list, HealthMessages.SHOW_AGENT_LOG);
                    });
        });
        return advice;
    }

    private static Map<Absence, List<String>> namesByReason(Servers servers) {
        Map<Absence, List<String>> names = new EnumMap<>(Absence.class);
        servers.unavailable()
                .forEach((name, server) -> names.computeIfAbsent(server.reason(), _ -> new ArrayList<>())
                        .add(name));
        return names;
    }

    static String condition(Absence reason) {
        return switch (reason) {
            case UNREACHABLE -> "unreachable";
            case DATA_LOST -> "running with missing Raft data";
            case DISCONNECTED -> "not accepting connections from the leader";
            case UNHEALTHY -> "running but unhealthy";
        };
    }
}
