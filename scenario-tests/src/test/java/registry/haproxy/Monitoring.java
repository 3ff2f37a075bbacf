package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import registry.agent.watch.SimulatedWatch;
import registry.api.CatalogRegistration;
import registry.api.HaproxyReport;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.KvWrite;
import registry.api.ServiceEntry;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.task.VirtualClock;
import registry.haproxy.config.ControllerConfig;
import registry.server.catalog.CatalogOp;
import registry.server.health.summary.SimulatedLeader;
import registry.server.kv.KvOp;
import registry.server.session.SessionOp;
import registry.testsupport.Prerequisites;
import tools.jackson.databind.JsonNode;

/**
 * An operator's view of a running controller. Its report and the instances of the stub registry pass through the real
 * health summary and notifications, in virtual time.
 */
final class Monitoring {
    /** The duration of an observation, which is longer than the delay of any notification. */
    private static final Duration OBSERVATION_PERIOD = Duration.ofMinutes(8);

    private static final String NODE = "n1";
    private static final String SESSION = new UUID(0, 1).toString();
    private static final int SCAN_REQUESTS = 40;
    private static final Pattern BIND = Pattern.compile("(?m)^\\s*bind (127\\.0\\.0\\.1:\\d+)(.*)");

    /** The summary at the end of an observation, and the notifications during it. */
    record Result(HealthSummary summary, List<String> notifications) {}

    private final HaproxyController controller;
    private final StubRegistry registry;
    private final VirtualClock clock = new VirtualClock();
    private final SimulatedLeader leader = new SimulatedLeader(clock);
    private final List<String> notifications = new ArrayList<>();
    private final SimulatedWatch watch = new SimulatedWatch(leader, clock, this::receive);

    Monitoring(HaproxyController controller, StubRegistry registry) {
        this.controller = controller;
        this.registry = registry;
        clock.setNow(Instant.now());
        leader.propose(new CatalogOp.Register(Json.of(
                CatalogRegistration.class,
                json -> json.put("Node", NODE)
                        .put("Address", "127.0.0.1")
                        .putArray("Checks")
                        .addObject()
                        .put("Node", NODE)
                        .put("CheckID", HealthCheck.SERF_HEALTH)
                        .put("Status", HealthCheck.PASSING))));
        leader.propose(
                new SessionOp.Create(new Session(SESSION, "", NODE, 0, Session.RELEASE, "", List.of(), null, 0, 0), 0));
    }

    /** Asserts that nothing is reported, even after the requests that a public site receives. */
    void assertQuietDespiteScanner(ControllerConfig config) throws IOException {
        await().until(() -> report().services().stream().allMatch(backend -> backend.up() > 0));
        scan(config);
        Result result = observe();
        assertThat(result.summary().problems()).isEmpty();
        assertThat(result.summary().state()).isEqualTo(HealthSummary.State.HEALTHY);
        assertThat(result.notifications()).isEmpty();
    }

    /** Lets the current state last for {@link #OBSERVATION_PERIOD}. */
    Result observe() {
        HaproxyReport report = awaitCurrentReport();
        for (ServiceEntry entry : registry.entries()) {
            leader.propose(
                    new CatalogOp.Register(CatalogRegistration.on(entry.node(), entry.service(), List.of(), true)));
        }
        notifications.clear();
        Instant end = clock.now().plus(OBSERVATION_PERIOD);
        publish(report, end);
        watch.runUntil(() -> clock.now().isAfter(end));
        return new Result(leader.summary(), List.copyOf(notifications));
    }

    private void receive(JsonNode message) {
        // The first message only confirms that the watch has started.
        if (!message.get("Changes").isEmpty()) {
            notifications.add(message.get("text").stringValue());
        }
    }

    private HaproxyReport report() {
        return Json.mapper().convertValue(controller.report(), HaproxyReport.class);
    }

    /** Returns a report for which HAProxy's counters were sampled after this call started. */
    private HaproxyReport awaitCurrentReport() {
        Instant start = Instant.now();
        registry.wakeQueries();
        return await().until(
                        this::report,
                        report -> report.inSync()
                                && report.services().stream()
                                        .map(HaproxyReport.Backend::lastResponseAt)
                                        .allMatch(at -> at != null && at.isAfter(start)));
    }

    /** Writes the report once a minute, as the controller does. */
    private void publish(HaproxyReport report, Instant end) {
        if (clock.now().isBefore(end)) {
            byte[] value = Json.write(report.publishedBy(NODE, clock.now()));
            String key = HaproxyReport.KV_PREFIX + NODE + "/data";
            leader.propose(new KvOp.Write(new KvWrite(KvWrite.Verb.LOCK, key, value, 0, 0, SESSION)));
            clock.after(Duration.ofMinutes(1), () -> publish(report, end));
        }
    }

    /** Sends requests for random paths and for ACME challenges to every port of HAProxy. */
    private void scan(ControllerConfig config) throws IOException {
        List<String> locations = new ArrayList<>(List.of("*/"));
        for (HaproxyReport.Backend backend : report().services()) {
            for (HaproxyReport.Route route : backend.routes()) {
                route.hosts().forEach(host -> route.paths().forEach(path -> locations.add(host + path)));
            }
        }
        var random = new Random(Long.getLong("registry.seed", 1));
        Prerequisites.requirePrograms("curl");
        var statuses = new StringBuilder();
        String file = Files.readString(config.haproxy().installation().config());
        for (MatchResult bind : BIND.matcher(file).results().toList()) {
            String options =
                    "curl -sk -m60 -Z --parallel-immediate --parallel-max 20 --noproxy * -w \\nstatus=%{http_code}\\n --connect-to ::"
                            + bind.group(1)
                            + (bind.group(2).contains("accept-proxy") ? " --haproxy-protocol" : "");
            var curl = new ProcessBuilder(options.split(" ")).redirectError(Redirect.DISCARD);
            String scheme = bind.group(2).contains(" ssl ") ? "https://" : "http://";
            for (int i = 0; i < SCAN_REQUESTS; i++) {
                String location =
                        locations.get(random.nextInt(locations.size())).replace("*", "any");
                String token = "%043x".formatted(random.nextLong());
                String rest = i % 2 == 0
                        ? location.replaceFirst("/.*", "/.well-known/acme-challenge/") + token
                        : location.replaceFirst("/$", "") + "/" + token + ".php";
                curl.command().add(scheme + rest);
            }
            try (var output = curl.start().getInputStream()) {
                statuses.append(new String(output.readAllBytes(), US_ASCII));
            }
        }
        assertThat(statuses).as("output of curl").contains("status=");
    }
}
