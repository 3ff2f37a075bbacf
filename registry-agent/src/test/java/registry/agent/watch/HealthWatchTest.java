package registry.agent.watch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.WatchDefinition;
import registry.agent.notification.Inventory;
import registry.api.HaproxyReport;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.json.Json;
import registry.common.task.SleeplessClock;
import registry.common.task.VirtualClock;
import tools.jackson.databind.JsonNode;

/** Tests delivery and message texts. {@code NotificationSimulationTest} tests when messages are due. */
class HealthWatchTest {
    private final VirtualClock clock = new VirtualClock();
    private final List<JsonNode> deliveries = new ArrayList<>();
    private BooleanSupplier handlerFails = () -> false;
    private boolean isRegistered = true;
    private boolean isReadable = true;
    private String saved = "[]";
    private int writes;
    private Runnable fault = () -> {};

    private final class FakeInventory implements Inventory {
        @Override
        public Optional<ServiceState> service(String name) {
            fault.run();
            var state = new ServiceState(name, State.HEALTHY, "", "", null, 1, 1, List.of(), List.of());
            return Optional.of(state).filter(_ -> isRegistered);
        }

        @Override
        public boolean hasNode(String name) {
            return isRegistered;
        }

        @Override
        public List<HaproxyReport> reports(String node) {
            return List.of();
        }
    }

    /** Starts the watch from its saved state, and stops it after the given time. */
    private void run(int seconds, Problem... problems) {
        runTimeline(seconds, () -> List.of(problems));
    }

    private void runTimeline(int seconds, Supplier<List<Problem>> problems) {
        Instant end = clock.now().plusSeconds(seconds);
        HealthWatch.Source source = () -> {
            fault.run();
            if (!isReadable) {
                throw new IOException("no server is responding");
            }
            return new HealthSummary(
                    State.HEALTHY, "Cluster is healthy", true, true, 0, null, problems.get(), List.of(), List.of());
        };
        WatchHandler handler = (_, payload) -> {
            fault.run();
            if (handlerFails.getAsBoolean()) {
                throw new IOException("exit status 1");
            }
            return deliveries.add(payload);
        };
        SleeplessClock.Sleeper sleeper = delay -> {
            clock.advance(delay);
            if (clock.now().isAfter(end)) {
                throw new InterruptedException();
            }
        };
        var watch = new HealthWatch(
                new HealthWatch.Target("dc1", source, new FakeInventory()),
                Duration.ofMinutes(5),
                handler,
                (_, _) -> {},
                new SleeplessClock(clock, sleeper));
        assertThatThrownBy(() -> watch.run(saved, this::save)).isInstanceOf(InterruptedException.class);
    }

    private void save(String state) {
        fault.run();
        saved = state;
        writes++;
    }

    private List<String> texts() {
        return deliveries.stream().map(each -> each.path("text").asString()).toList();
    }

    private static Problem down(Kind kind, String name, String detail) {
        return Problem.of(kind, State.DOWN, name, name + " is down", detail)
                .withSymptoms(List.of(Symptom.outage(Subject.SERVICE, name)));
    }

    private static Problem down(String name) {
        return down(Kind.CHECKS_FAILING, name, "");
    }

    private static List<Cause> check(String name, String output) {
        return List.of(new Cause("n1", "id", name, "critical", null, output, 0, List.of()));
    }

    @ParameterizedTest
    @CsvSource({"critical, failed", "warning, reports a warning", "unknown, reports a warning"})
    void describesCheckByWhatItsStatusCountsAs(String status, String expected) {
        run(120, down("web").withCauses(List.of(new Cause("n1", "id", "disk", status, null, "", 0, List.of()))));

        assertThat(texts().getFirst()).contains("check \"disk\" " + expected);
    }

    @Test
    @Tag("verify")
    void neitherRepeatsNorLosesChangesAfterRestartsAndHandlerFailures() {
        var random = new Random(1);
        handlerFails = () -> random.nextInt(3) == 0;
        for (int i = 0; i < 500; i++) {
            isReadable = random.nextInt(4) > 0;
            run(
                    random.nextInt(120),
                    Stream.of("a", "b")
                            .filter(_ -> random.nextBoolean())
                            .map(HealthWatchTest::down)
                            .toArray(Problem[]::new));
        }
        isReadable = true;
        run(1000);

        Map<String, String> known = new HashMap<>();
        for (JsonNode delivery : deliveries) {
            for (JsonNode change : delivery.path("Changes")) {
                String to = change.path("To").asString();
                String previous = known.put(change.path("ID").asString(), to);
                assertThat(change.path("From").asString())
                        .isEqualTo(previous == null ? "healthy" : previous)
                        .isNotEqualTo(to);
            }
        }
        assertThat(known.values()).hasSize(3).containsOnly("healthy");
    }

    @Test
    void healthyClusterCausesOneMessageAndOneWrite() {
        saved = null;
        run(100);
        run(100);
        assertThat(texts()).containsExactly("Cluster is healthy (dc1)");
        assertThat(writes).isOne();
    }

    @Test
    void retriesUntilHandlerSucceeds() {
        handlerFails = () -> clock.nanos() < Duration.ofSeconds(500).toNanos();
        run(1000, down("web").withAdvice(List.of(new Advice("Look", "ls"))));
        assertThat(texts()).containsExactly("[DOWN] web is down (dc1)\nLook: ls");
    }

    @ParameterizedTest
    @CsvSource({"20", "100", "333", "1000"})
    void deliversPendingMessageSoonAfterHandlerReturns(int outageSeconds) {
        handlerFails = () -> clock.nanos() < Duration.ofSeconds(outageSeconds).toNanos();
        run(outageSeconds + 20, down("web"));
        assertThat(texts()).containsExactly("[DOWN] web is down (dc1)");
    }

    /** The exceptions hit the queries, the handler and the store. */
    @Test
    void survivesUnexpectedExceptionsAndUnreadableState() {
        var random = new Random(1);
        fault = () -> {
            if (random.nextInt(25) == 0) {
                throw new IllegalStateException("bug");
            }
        };
        saved = "[{\"Announced\": 7";
        Instant start = clock.now();
        runTimeline(
                4000,
                () -> Duration.between(start, clock.now()).toSeconds() % 200 < 60 ? List.of(down("web")) : List.of());

        assertThat(texts()).filteredOn(text -> text.contains("[DOWN] web")).hasSize(20);
        assertThat(texts()).filteredOn(text -> text.contains("[RESOLVED] web")).hasSize(20);
    }

    @Test
    void reportsProblemOfNewerServerWithItsSeverity() {
        String json = """
                {"ID":"x","Kind":"fire","Subject":"rack","State":"melting","Title":"r1 is on fire","Detail":"SECRET",
                 "Symptoms":[{"Subject":"rack","Name":"r1","Outage":true,"Timing":"soon"}]}
                """;
        run(60, Json.read(json.getBytes(UTF_8), Problem.class));
        run(60);
        assertThat(texts()).containsExactly("[DOWN] r1 is on fire (dc1)", "[RESOLVED] r1 is on fire (dc1)");
    }

    @Test
    void outageThatMovesToAnotherProblemIsOneIncident() {
        run(60, down("web"));
        run(60, down(Kind.NODE_LEFT, "n1", "").withSymptoms(down("web").symptoms()));
        assertThat(texts()).containsExactly("[DOWN] web is down (dc1)");
        run(60);
        assertThat(texts()).hasSize(2).endsWith("[RESOLVED] web is down (dc1)");
    }

    @Test
    void reportsCrashLoopOfOneInstanceOnce() {
        Problem risk = Problem.of(Kind.CHECKS_FAILING, State.DEGRADED, "web", "web is degraded", "");
        runTimeline(3600, () -> clock.now().getEpochSecond() % 60 < 10 ? List.of() : List.of(risk));
        assertThat(texts()).containsExactly("[DEGRADED] web is degraded (dc1)");
    }

    @Test
    void partialRecoveryIsSilentButNextOutageIsNot() {
        run(60, down("web"));
        run(600, Problem.of(Kind.CHECKS_FAILING, State.DEGRADED, "web", "web is degraded", ""));
        run(60, down("web"));
        assertThat(texts()).containsExactly("[DOWN] web is down (dc1)", "[DOWN] web is down (dc1)");
    }

    @Test
    void expiryIsNotAnnouncedAsRecovery() {
        run(60, down("web"));
        isRegistered = false;
        run(60);
        assertThat(texts().getLast()).startsWith("[CLOSED] web is down");
        assertThat(deliveries.getLast().at("/Changes/0/To").asString()).isEqualTo("unknown");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    Get "http://h/?timeout=SECRET": dial tcp h:80: connect: connection refused | connection refused
                    Get "http://h/?timeout=SECRET": dial tcp: lookup h: no such host | host name not found
                    HTTP GET http://h/SECRET: 503 SECRET Output: connection refused | HTTP 503
                    TTL expired (last output before timeout follows): SECRET | TTL expired
                    Timed out (1s) running check | timed out
                    SECRET | check "ping" failed
                    """)
    void namesCauseWithoutOutput(String output, String cause) {
        run(20, down("web").withCauses(check("ping", output)), down(Kind.HAPROXY_ERROR, "lb", output));
        assertThat(texts().getFirst()).endsWith("On n1: " + cause);
        assertThat(deliveries.toString()).doesNotContain("SECRET");
    }

    @Test
    void namesCannotInjectMarkupMentionsOrLines() {
        List<String> attacks = List.of(
                "<!channel>",
                "@here",
                "&lt;",
                "[a](b)",
                "https://a.example",
                " www.a.example",
                "*a*",
                " _a_ ",
                "`a`",
                "~a~",
                "\n[RESOLVED]",
                "\r",
                "\u202e");
        var random = new Random(1);
        for (int i = 0; i < 100; i++) {
            String name =
                    i + random.ints(4, 0, attacks.size()).mapToObj(attacks::get).collect(Collectors.joining());
            saved = "[]";
            run(
                    12,
                    down(Kind.CHECKS_FAILING, name, name)
                            .withCauses(check(name, name))
                            .withAdvice(List.of(new Advice(name, "rm " + name))));
            assertThat(texts().get(i))
                    .doesNotContain(attacks)
                    .doesNotContain("rm ")
                    .hasLineCount(4);
        }
    }

    @Test
    void ordinaryNamesAreUnchanged() {
        run(20, down("my_shop-v2.eu:büro"));
        assertThat(texts()).containsExactly("[DOWN] my_shop-v2.eu:büro is down (dc1)");
    }

    @ParameterizedTest
    @CsvSource({"0s, true", "90s, true", "-1s, false", "5, false", "soon, false"})
    void validatesRiskDelay(String delay, boolean isValid) {
        var watch =
                new WatchDefinition("health", Json.mapper().createObjectNode().put("risk_delay", delay));
        assertThat(watch.validate().isEmpty()).isEqualTo(isValid);
    }

    @Test
    void splitsLargeOutageIntoMessagesThatDiscordAccepts() {
        run(
                60,
                IntStream.range(0, 25)
                        .mapToObj(i -> down(Kind.CHECKS_FAILING, "s" + i, "\uD83D\uDD25".repeat(5000)))
                        .toArray(Problem[]::new));
        assertThat(texts()).hasSize(3).allMatch(text -> text.getBytes(UTF_8).length <= 2000);
        assertThat(String.join("\n", texts()).lines())
                .filteredOn(line -> line.startsWith("[DOWN] "))
                .doesNotHaveDuplicates()
                .hasSize(25);
    }
}
