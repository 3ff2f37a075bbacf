package registry.it.histories;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.it.histories.Tokens.Holder;
import tools.jackson.databind.JsonNode;

/** What a {@link Site} tells its operator: the health summary, notifications and the health history. */
final class Alarms {
    /** The states of checks, services and notifications that mean a failure. */
    private static final Set<String> FAILURES = Set.of("critical", "warning", "down", "degraded", "flapping");

    private static final String HISTORY = "/v1/health/history?states&elections&limit=20000";

    /** The default of five minutes would outlast the history. */
    private static final String RISK_DELAY = "30s";

    private final Set<String> expectedMaintenance = new HashSet<>();
    private final OperatedCluster cluster;
    private final Tokens tokens;
    private final Member watchHost;
    private final Path notificationFile;

    /** The latest state in the history for each check and service. */
    private final Map<List<String>, String> recordedStates = new HashMap<>();

    private String lastChangeId = "";
    private int readNotifications;
    private long bytesOfEarlierWatches;

    /** A new watch sends one message without changes, to show that its handler works. */
    private int expectedGreetings;

    Alarms(OperatedCluster cluster, Tokens tokens, Member watchHost, Path notificationFile) throws IOException {
        this.cluster = cluster;
        this.tokens = tokens;
        this.watchHost = watchHost;
        this.notificationFile = Files.createFile(notificationFile);
    }

    /** Adds the health watch, or replaces it with one that has the current token. */
    void configureWatch() {
        cluster.note("configure the health watch on %s", watchHost);
        expectedGreetings++;
        Map<String, ?> watch = Map.of(
                "type",
                "health",
                "token",
                tokens.secret(Holder.NOTIFICATIONS),
                "risk_delay",
                RISK_DELAY,
                "args",
                List.of("sh", "-c", "printf '%s\\n' \"$(cat)\" >>\"$0\"", notificationFile.toString()));
        watchHost.node().agent().reconfigure("watches", List.of(watch));
        watchHost.call("PUT", "/v1/agent/reload", Map.of());
        bytesOfEarlierWatches = notificationFile.toFile().length();
    }

    /** Expects the first result of a check that is registered with a new instance, which starts as critical. */
    void expectFirstResult(Check check) {
        recordedStates.put(List.of(check.host().name, "", check.id()), "critical");
    }

    /** Blocks until the current watch has sent a message, without which its silence would prove nothing. */
    void awaitFirstNotification() {
        cluster.await("the first message of the health watch")
                .until(() -> Files.size(notificationFile) > bytesOfEarlierWatches);
    }

    /** Asserts that the summary, which {@code registry status} prints, is healthy on every host. */
    void assertNoProblem() {
        for (Member host : cluster.members()) {
            JsonNode summary = host.get("/v1/health/summary");
            assertThat(summary.path("State").asString().equals("healthy")
                            && summary.path("Problems").isEmpty()
                            && summary.at("/Totals/LoadBalancers").asInt() == 1)
                    .as("the summary on %s is healthy and has the load balancer: %s", host, summary)
                    .isTrue();
        }
    }

    /** Returns a line for each notification and each failure in the history that is new since the last call. */
    List<String> takeNew() throws IOException {
        var alarms = new ArrayList<String>();
        takeNotifications(alarms);
        takeFailures(alarms);
        return alarms;
    }

    /** Allows the history to show the maintenance of an instance. */
    void expectMaintenance(Instance instance) {
        expectedMaintenance.add(HealthCheck.SERVICE_MAINTENANCE_PREFIX + instance.id);
    }

    private void takeNotifications(List<String> alarms) throws IOException {
        List<String> lines = Files.readAllLines(notificationFile);
        for (String line : lines.subList(readNotifications, lines.size())) {
            JsonNode notification = Json.tree(line.getBytes(UTF_8));
            JsonNode changes = notification.path("Changes");
            // The end of a problem is no further alarm. It can arrive several steps after a killed agent caused it.
            if (changes.isEmpty()
                    ? --expectedGreetings < 0
                    : changes.valueStream()
                            .anyMatch(change ->
                                    FAILURES.contains(change.path("To").asString()))) {
                alarms.add("notification: " + notification.path("text"));
            }
        }
        expectedGreetings = Math.max(0, expectedGreetings);
        readNotifications = lines.size();
    }

    /** A recovery counts too if the history lacks its failure, because it shows the whole past as failed. */
    private void takeFailures(List<String> alarms) {
        for (HealthChange change : history()) {
            if (change.id().compareTo(lastChangeId) > 0) {
                lastChangeId = change.id();
                if (expectedMaintenance.contains(change.checkId())) {
                    continue;
                }
                String service = change.checkId().equals(HealthChange.SERVICE_STATE) ? change.serviceName() : "";
                String recorded = recordedStates.put(List.of(change.node(), service, change.checkId()), change.to());
                if (FAILURES.contains(change.to())
                        || (FAILURES.contains(change.from()) && !change.from().equals(recorded))) {
                    alarms.add("history: " + change);
                }
            }
        }
    }

    /** Returns the changes, oldest first. */
    private List<HealthChange> history() {
        JsonNode changes = cluster.await("the health history")
                .until(() -> cluster.servers().getFirst().get(HISTORY), JsonNode::isArray);
        return List.of(Json.mapper().convertValue(changes, HealthChange[].class))
                .reversed();
    }

    void saveLogs(Path target) throws IOException {
        Files.copy(notificationFile, target.resolve("notifications.txt"));
        Member server = cluster.servers().getFirst();
        Files.write(target.resolve("history.json"), Json.writePretty(server.get(HISTORY)));
        Files.write(target.resolve("summary.json"), Json.writePretty(server.get("/v1/health/summary")));
    }
}
