package registry.agent.watch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;

/** Tests the delivery rules of a health watch against random timelines in virtual time. */
class HealthWatchTest {
    private static final String HEALTHY = "healthy";
    private static final List<String> STATES = List.of(HEALTHY, "degraded", "down");
    private static final List<String> IDS = List.of("node:a", "node:b", ProblemTracker.CLUSTER_ID);
    private static final int SECONDS = 600;

    /** The documented delay, and the delay plus the polling interval. */
    private static final int MIN_DELAY_SECONDS = 10;

    private static final int MAX_DELAY_SECONDS = 12;

    /** A watch whose clock advances only when it sleeps. */
    private static final class Simulation {
        record Delivery(int time, JsonNode payload) {}

        final List<Delivery> deliveries = new ArrayList<>();
        final IntFunction<@Nullable JsonNode> summaryAt;
        IntPredicate handlerFailsAt = _ -> false;
        @Nullable String saved;
        int now;
        int writes;

        /** Creates a simulation in which the query fails whenever the function returns null. */
        Simulation(IntFunction<@Nullable JsonNode> summaryAt) {
            this.summaryAt = summaryAt;
        }

        /** Starts the watch from its saved state, and stops it at the given time. */
        Simulation runUntil(int end) {
            var watch =
                    new HealthWatch(
                            this::poll,
                            this::handle,
                            (_, _) -> {},
                            delay -> {
                                now += (int) delay.toSeconds();
                                if (now > end) {
                                    throw new InterruptedException();
                                }
                            });
            assertThatThrownBy(() -> watch.run(saved, this::save))
                    .isInstanceOf(InterruptedException.class);
            return this;
        }

        private JsonNode poll() throws IOException {
            JsonNode summary = summaryAt.apply(now);
            if (summary == null) {
                throw new IOException("no server is responding");
            }
            return summary;
        }

        private boolean handle(long index, JsonNode payload) throws IOException {
            if (handlerFailsAt.test(now)) {
                throw new IOException("exit status 1");
            }
            return deliveries.add(new Delivery(now, payload));
        }

        private void save(String state) {
            saved = state;
            writes++;
        }

        List<String> texts() {
            return deliveries.stream().map(each -> each.payload().path("text").asText()).toList();
        }

        /** Returns the state of a problem that the receiver knows at the given time. */
        String known(String id, int time) {
            String state = HEALTHY;
            for (Delivery delivery : deliveries) {
                for (JsonNode change : delivery.payload().path("Changes")) {
                    if (delivery.time() <= time && change.path("ID").asText().equals(id)) {
                        state = change.path("To").asText();
                    }
                }
            }
            return state;
        }
    }

    /** The true state of each problem in each second. After {@link #SECONDS}, all are over. */
    private record Timeline(Map<String, List<String>> states) {
        static Timeline random(Random random) {
            var states = new HashMap<String, List<String>>();
            for (String id : IDS) {
                List<String> choices =
                        id.equals(ProblemTracker.CLUSTER_ID)
                                ? List.of(HEALTHY, HEALTHY, HEALTHY, "down")
                                : STATES;
                var seconds = new ArrayList<String>();
                while (seconds.size() < SECONDS) {
                    String state = choices.get(random.nextInt(choices.size()));
                    // A flap is at least as long as the polling interval, so that it is visible.
                    int length = 2 + random.nextInt(random.nextBoolean() ? 10 : 60);
                    IntStream.range(0, length).forEach(_ -> seconds.add(state));
                }
                states.put(id, seconds);
            }
            return new Timeline(states);
        }

        String at(String id, int time) {
            List<String> seconds = states.get(id);
            return time < seconds.size() ? seconds.get(time) : HEALTHY;
        }

        boolean hasLeader(int time) {
            return at(ProblemTracker.CLUSTER_ID, time).equals(HEALTHY);
        }

        /** Returns whether the state was observable and matched for the given duration. */
        boolean lasted(String id, int end, int seconds, Predicate<String> test) {
            return end >= seconds
                    && IntStream.rangeClosed(end - seconds, end)
                            .allMatch(time ->
                                    test.test(at(id, time))
                                            && (hasLeader(time)
                                                    || id.equals(ProblemTracker.CLUSTER_ID)));
        }

        /** Without a leader, a poll either fails or returns arbitrary stale problems. */
        @Nullable JsonNode summaryAt(int time, Random random) {
            if (!hasLeader(time)) {
                ObjectNode stale = summary().put("Leader", false);
                addProblem(stale, IDS.get(random.nextInt(2)), "down");
                addProblem(stale, "servers", "down").put("Kind", "no_leader");
                return random.nextBoolean() ? stale : null;
            }
            ObjectNode summary = summary();
            IDS.stream()
                    .filter(id -> !at(id, time).equals(HEALTHY))
                    .forEach(id -> addProblem(summary, id, at(id, time)));
            return summary;
        }
    }

    private static ObjectNode summary() {
        ObjectNode summary = Json.mapper().createObjectNode();
        summary.putArray("Problems");
        return summary.put("Leader", true).put("Message", "Cluster is healthy");
    }

    private static ObjectNode addProblem(ObjectNode summary, String id, String state) {
        return ((ArrayNode) summary.get("Problems"))
                .addObject()
                .put("ID", id)
                .put("State", state)
                .put("Title", id + " is " + state);
    }

    @Test
    void deliversExactlyTheChangesThatLast() {
        int changes = 0;
        for (int seed = 0; seed < 25; seed++) {
            var random = new Random(seed);
            Timeline truth = Timeline.random(random);
            var watch = new Simulation(time -> truth.summaryAt(time, random)).runUntil(2 * SECONDS);
            changes += assertConsistent(watch, truth, seed);
            for (Simulation.Delivery delivery : watch.deliveries) {
                for (JsonNode change : delivery.payload().path("Changes")) {
                    String from = change.path("From").asText();
                    Predicate<String> differs =
                            change.path("To").asText().equals(HEALTHY)
                                    ? HEALTHY::equals
                                    : state -> !state.equals(from);
                    String id = change.path("ID").asText();
                    assertThat(truth.lasted(id, delivery.time(), MIN_DELAY_SECONDS, differs))
                            .as("seed %d: a flap was delivered: %s", seed, delivery)
                            .isTrue();
                }
            }
            for (String id : IDS) {
                for (int time = 0; time < SECONDS; time++) {
                    String state = truth.at(id, time);
                    if (truth.lasted(id, time, MAX_DELAY_SECONDS, state::equals)) {
                        assertThat(watch.known(id, time))
                                .as("seed %d: %s at %d s", seed, id, time)
                                .isEqualTo(state);
                    }
                    // A problem that alternates between two severities is not a brief flap.
                    if (truth.lasted(id, time, MAX_DELAY_SECONDS, each -> !each.equals(HEALTHY))) {
                        assertThat(watch.known(id, time))
                                .as("seed %d: %s at %d s", seed, id, time)
                                .isNotEqualTo(HEALTHY);
                    }
                }
            }
        }
        assertThat(changes).isGreaterThan(250);
    }

    @Test
    void neitherRepeatsNorLosesTransitionsAfterRestartsAndHandlerFailures() {
        for (int seed = 0; seed < 25; seed++) {
            var random = new Random(seed);
            Timeline truth = Timeline.random(random);
            var watch = new Simulation(time -> truth.summaryAt(time, random));
            watch.handlerFailsAt = time -> time < SECONDS && random.nextInt(3) == 0;
            while (watch.now < SECONDS) {
                watch.runUntil(watch.now + random.nextInt(120));
            }
            assertThat(assertConsistent(watch.runUntil(2 * SECONDS), truth, seed)).isPositive();
        }
    }

    /**
     * Asserts that each change continues the previous one and is true when it is delivered, and
     * that every problem ends. Returns the number of changes.
     */
    private static int assertConsistent(Simulation watch, Timeline truth, int seed) {
        var known = new HashMap<String, String>();
        int changes = 0;
        for (Simulation.Delivery delivery : watch.deliveries) {
            for (JsonNode change : delivery.payload().path("Changes")) {
                String id = change.path("ID").asText();
                String to = change.path("To").asText();
                assertThat(change.path("From").asText())
                        .as("seed %d: %s", seed, delivery)
                        .isEqualTo(known.getOrDefault(id, HEALTHY))
                        .isNotEqualTo(to);
                assertThat(to)
                        .as("seed %d: %s", seed, delivery)
                        .isEqualTo(truth.at(id, delivery.time()));
                known.put(id, to);
                changes++;
            }
        }
        assertThat(known.values()).as("seed %d", seed).allMatch(HEALTHY::equals);
        return changes;
    }

    @Test
    void healthyClusterCausesOneMessageAndOneWrite() {
        var watch = new Simulation(_ -> summary()).runUntil(100).runUntil(200);
        assertThat(watch.texts()).containsExactly("Cluster is healthy");
        assertThat(watch.writes).isEqualTo(1);
    }

    @Test
    void retriesUntilHandlerSucceeds() {
        ObjectNode summary = summary();
        addProblem(summary, "web", "down")
                .put("Detail", "0 of 1 passing")
                .putArray("Advice")
                .addObject()
                .put("Text", "Look")
                .put("Command", "ls");
        var watch = new Simulation(_ -> summary);
        watch.handlerFailsAt = time -> time < 500;
        assertThat(watch.runUntil(1000).texts())
                .containsExactly("[DOWN] web is down\n0 of 1 passing\nLook: ls");
    }

    @Test
    void serviceIsNotResolvedWhileAnotherProblemExplainsIt() {
        ObjectNode failing = summary();
        addProblem(failing, "web", "down").put("Subject", "service").put("Name", "web");
        ObjectNode nodeFailed = summary();
        addProblem(nodeFailed, "n1", "down");
        nodeFailed.putArray("ServiceStates").addObject().put("Name", "web");
        var watch =
                new Simulation(time -> time < 30 ? failing : time < 60 ? nodeFailed : summary());
        assertThat(watch.runUntil(90).texts())
                .containsExactly(
                        "[DOWN] web is down",
                        "[DOWN] n1 is down",
                        "[RESOLVED] n1 is down\n\n[RESOLVED] web is down");
    }

    @Test
    void splitsLargeOutageIntoMessagesThatNtfyAccepts() {
        ObjectNode summary = summary();
        for (int i = 0; i < 25; i++) {
            addProblem(summary, "s" + i, "down").put("Detail", "\uD83D\uDD25".repeat(5000));
        }
        var watch = new Simulation(_ -> summary).runUntil(60);
        assertThat(watch.texts())
                .hasSize(3)
                .allMatch(text -> text.getBytes(UTF_8).length <= HealthNotification.MAX_TEXT_BYTES);
        assertThat(String.join("\n", watch.texts()).lines())
                .filteredOn(line -> line.startsWith("[DOWN] "))
                .doesNotHaveDuplicates()
                .hasSize(25);
    }
}
