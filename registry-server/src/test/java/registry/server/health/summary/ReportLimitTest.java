package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.HaproxyReport;
import registry.api.HaproxyReports;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.KvPair;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.server.TestServer;
import registry.server.kv.KvTable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Tests the limit on the total size of the HAProxy reports. */
final class ReportLimitTest {
    private static final int MAX_VALUE_BYTES = 512 << 10;
    private static final String SKIPPED = "HAProxy reports are too large to evaluate";

    @AutoClose
    private final TestServer test = new TestServer();

    private String session = "";

    @Test
    void tenLargestReportsFitOnHostWithOneGigabyte() {
        for (int i = 0; i < 10; i++) {
            ObjectNode report = report("load-balancer-%d.example.org".formatted(i));
            for (int j = 0; j < 500; j++) {
                ObjectNode backend = report.withArray("services").addObject();
                backend.put("key", "checkout-service-" + j).put("service", "checkout-service-" + j);
                backend.put("failureCause", "x".repeat(300));
                backend.putArray("routes")
                        .addObject()
                        .putPOJO("bind", List.of(":443"))
                        .putPOJO("hosts", List.of("a"));
                for (int k = 0; k < 3; k++) {
                    backend.withArray("servers").addObject().put("instance", "x".repeat(60));
                    backend.withArray("differences").addObject().put("reason", "x".repeat(80));
                }
            }
            store("lb" + i, report, true);
        }

        var reports = HaproxyReports.of(pairs(), (512 << 20) / 20);

        assertThat(pairs()).allMatch(pair -> pair.value().length > MAX_VALUE_BYTES * 0.85);
        assertThat(reports.skippedKeys()).isEmpty();
        assertThat(reports.decoded()).hasSize(10);
    }

    @Test
    void skippedReportIsAProblemAndHidesNoOtherReport() {
        ObjectNode huge = report("x");
        IntStream.range(0, 170_000).forEach(_ -> huge.withArray("services").addObject());
        store("a/huge", huge, false);
        store("lb", report("lb").put("problem", "broken"), true);

        assertThat(summary().problems()).extracting(Problem::title).contains(SKIPPED, "HAProxy on lb has a problem");
        assertThat(summary().problems()).anyMatch(each -> each.detail().endsWith("skipped registry-haproxy/a/huge"));
    }

    @Test
    void newKeysDoNotDisplaceRunningOrOlderReports() {
        store("stopped", report("stopped"), false);
        store("old", report("old"), true);
        IntStream.range(0, 20).forEach(i -> store("new" + i, report("new"), true));

        var reports = HaproxyReports.of(pairs(), 100 << 10);

        assertThat(reports.decoded()).extracting(each -> each.report().node()).containsExactly("new", "new", "old");
        assertThat(reports.skippedKeys()).hasSize(19);
    }

    /** Each certificate becomes a symptom that repeats the node's name. */
    @Test
    void skipsSmallReportThatWouldMakeAHugeSummary() {
        ObjectNode report = report("x".repeat(40_000));
        for (int i = 0; i < 2_000; i++) {
            report.withObjectProperty("expiringCertificates").put("c" + i, "2001-01-01T00:00:00Z");
        }
        store("lb", report, true);

        assertThat(summary().problems()).extracting(Problem::title).contains(SKIPPED);
    }

    static IntStream seeds() {
        return IntStream.rangeClosed(1, 14);
    }

    /** Each report has one long string and one long list, which the summary might multiply. */
    @Tag("verify")
    @ParameterizedTest
    @MethodSource("seeds")
    void summaryStaysProportionalToTheLimit(int seed) {
        var random = new Random(seed * 7919L);
        int textLength = List.of(0, 200, 4000, 100_000).get(random.nextInt(4));
        int count = List.of(100, 1000, 4000).get(random.nextInt(3));
        String field =
                pick(random, "node", "problem", "key", "service", "datacenter", "failureCause", "backup", "reason");
        String list = pick(random, "services", "differences", "failingServers", "expiringCertificates");
        String state = pick(random, "down", "skipped", "missing");
        boolean isDistinct = random.nextBoolean();
        boolean isRunning = random.nextBoolean();
        boolean isServing = random.nextBoolean();
        int failedPercent = random.nextInt(2) * 100;
        for (int i = 0; i < 20; i++) {
            ObjectNode report = report("lb" + i).put("serving", isServing).put("problem", isServing ? null : "x");
            ArrayNode backends = report.withArray("services");
            ObjectNode first = backends.addObject()
                    .put("service", "web")
                    .put("routed", true)
                    .put("up", 1);
            first.put("failedPercent", failedPercent).put("failureImpact", failedPercent > 0 ? "outage" : "none");
            ObjectNode difference = first.putArray("differences").addObject().put("state", state);
            for (int j = 0; j < count; j++) {
                String name = isDistinct ? i + "-" + j : "web";
                switch (list) {
                    case "services" ->
                        backends.addObject()
                                .put("service", name)
                                .put("routed", true)
                                .put("failedPercent", failedPercent);
                    case "differences" ->
                        first.withArray(list).addObject().put("server", name).put("state", state);
                    case "failingServers" -> first.withArray(list).add(name);
                    default -> report.withObjectProperty(list).put(i + "-" + j, "2001-01-01T00:00:00Z");
                }
            }
            List.of(report, first, difference)
                    .forEach(each -> each.put(field, each.path(field).asString("") + "x".repeat(textLength)));
            store("lb" + i, report, isRunning);
        }

        int size = Json.write(summary()).length;
        assertThat((long) size).isLessThan(2 * LoadBalancers.MAX_REPORT_BYTES);
    }

    private static String pick(Random random, String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private static ObjectNode report(String node) {
        return Json.mapper()
                .createObjectNode()
                .put("node", node)
                .put("serving", true)
                .put("inSync", true)
                .put("reportedAt", Instant.now().toString());
    }

    private void store(String key, ObjectNode report, boolean isLocked) {
        if (session.isEmpty()) {
            test.register("{\"Node\":\"a\",\"Address\":\"10.0.0.1\",\"Service\":{\"Service\":\"web\"}}");
            session = test.createSession(new Session("", "", "a", 0, "release", "", List.of(), null, 0, 0));
        }
        for (var verb : isLocked ? List.of(KvWrite.Verb.LOCK) : List.of(KvWrite.Verb.LOCK, KvWrite.Verb.UNLOCK)) {
            assertThat(test.kv(new KvWrite(verb, HaproxyReport.KV_PREFIX + key, Json.write(report), 0, 0, session)))
                    .isTrue();
        }
    }

    private List<KvPair> pairs() {
        return new ArrayList<>(KvTable.list(test.state(), HaproxyReport.KV_PREFIX));
    }

    private HealthSummary summary() {
        return Json.read(test.text(HealthSummaryEndpoint.SUMMARY.name(), "").getBytes(UTF_8), HealthSummary.class);
    }
}
