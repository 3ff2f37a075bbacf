package registry.it.watch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.OpenApi;
import registry.it.fixture.Soak;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/**
 * Tests that after a burst of changes and then silence, every observer reaches the last change without the help of a
 * timeout or a periodic refresh. For each {@link Topic}, the test does this:
 *
 * <ol>
 *   <li>It starts a {@link Watcher} for each query on each agent, with a random token and mode.
 *   <li>It makes a few changes, beside a neighbor's unrelated writes.
 *   <li>It waits until every observer shows what a new read returns, and continues with step 2.
 * </ol>
 */
@ExtendWith(NodeLogs.class)
@RequiresPrograms("haproxy")
final class LastChangeIT {
    private static final List<String> MODES = List.of("leader", "consistent", "stale", "cached");
    private static final List<String> TOKENS =
            List.of(Site.APPLICATION, Site.APPLICATION, Site.READER, Site.MANAGEMENT);

    private final Random random = new Random(Long.getLong("registry.seed", 1));
    private final List<Watcher> watchers = new ArrayList<>();

    @TempDir
    private Path directory;

    private int version;
    private int observations;
    private int leaderChanges;

    @Test
    void coversEveryBlockingRoute() throws IOException {
        List<String> watched = Topic.ALL.stream()
                .flatMap(topic -> topic.paths().stream())
                .map(path -> "/v1/" + path.split("\\?")[0])
                .toList();

        assertThat(OpenApi.read(Path.of("..")).operations())
                .filteredOn(operation -> operation.parameters().stream()
                        .anyMatch(parameter -> parameter.path("name").asString().equals("wait")))
                .map(operation -> operation.path().replace("{key}", ".+").replaceAll("\\{.*?}", "[^/]+"))
                .isNotEmpty()
                .allMatch(route -> watched.stream().anyMatch(path -> path.matches(route)));
    }

    @Test
    void everyObserverReachesLastChange() throws Exception {
        try (var site = new Site(false)) {
            run(site, 0);
        }
    }

    @Tag("soak")
    @Test
    void observersInTwoDatacentersReachLastChangeAcrossLeaderChanges() throws Exception {
        try (var site = new Site(true)) {
            run(site, 0.1);
        }
    }

    private void run(Site site, double leaderChangesPerBurst) throws Exception {
        site.start(directory);
        IntPredicate hasTime = Soak.rounds();
        try {
            for (int round = 0; round < Topic.ALL.size() || hasTime.test(round); round++) {
                int position = round % Topic.ALL.size();
                if (position == 0) {
                    changePermissions(site);
                }
                changeData(site, Topic.ALL.get(position), leaderChangesPerBurst);
            }
        } finally {
            watchers.forEach(Watcher::close);
            System.out.printf("%d changes, %d leader changes, %d observations%n", version, leaderChanges, observations);
        }
    }

    private void changeData(Site site, Topic topic, double leaderChangesPerBurst) throws Exception {
        for (String template : topic.paths()) {
            String path = "/v1/" + site.resolve(template);
            for (Node agent : site.agentsFor(template)) {
                watchers.add(new Watcher(site, agent, pick(TOKENS), path, pick(MODES)));
                if (!agent.isServer()) {
                    watchers.add(new Watcher(site, agent, Site.APPLICATION, path, "cached"));
                }
            }
        }
        for (int i = 0; i < topic.bursts(); i++) {
            site.setChangingLeader(random.nextDouble() < leaderChangesPerBurst);
            burst(site, topic);
            awaitLastChange(site);
        }
        site.setChangingLeader(false);
        stopWatchers();
    }

    private void burst(Site site, Topic topic) throws Exception {
        var background = new ArrayList<Future<?>>();
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            if (site.isChangingLeader()) {
                boolean kill = leaderChanges++ % 2 == 0;
                background.add(threads.submit(() -> site.changeLeader(kill)));
            }
            // A change is most easily lost while a query is about to wait.
            boolean isPaced = random.nextBoolean();
            Watcher pacer = pick(watchers);
            for (int left = 2 + random.nextInt(4); left > 0; left--) {
                if (isPaced) {
                    pacer.pace();
                    LockSupport.parkNanos(random.nextInt(1_000_000));
                }
                // A new token wakes every query, and any write contends for the leader's locks.
                String neighbor = random.nextInt(8) == 0 ? "acl/token" : "kv/neighbor";
                var body = Map.of("Description", "v" + ++version);
                background.add(threads.submit(() -> site.put(neighbor, body)));
                topic.change().apply(site, random, version);
            }
        }
        for (Future<?> task : background) {
            task.get();
        }
    }

    private void awaitLastChange(Site site) {
        var promptly = awaitWakeUp().pollInSameThread().pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(20));
        promptly.untilAsserted(site::assertBuiltInObserversAreCurrent);
        for (Watcher watcher : watchers) {
            promptly.untilAsserted(
                    () -> assertThat(watcher.last()).as("%s", watcher).isEqualTo(watcher.current()));
            assertThat(watcher.last().status()).as("%s", watcher).isIn(200, 404);
            observations++;
        }
    }

    /** Tests the section "Changes of permissions" of {@code api-overview.md}. */
    private void changePermissions(Site site) throws Exception {
        String secret = UUID.randomUUID().toString();
        JsonNode token = site.createToken(secret, rulesForIdleKey(0));
        String path = "kv/many/?recurse";
        for (Node agent : site.agentsFor(path)) {
            for (String mode : MODES) {
                // A follower rejects a token that it has not received yet.
                await().until(() -> agent.sendAs(secret, "GET", "/v1/" + path + "&dc=dc1&stale", "")
                        .isOk());
                watchers.add(new Watcher(site, agent, secret, "/v1/" + path, mode));
            }
        }
        awaitLastChange(site);

        // Only an open query returns, so change the policy until it has met one of each watcher.
        Watcher.Result initial = watchers.getFirst().last();
        var granted = new AtomicInteger();
        awaitWakeUp().pollInterval(Duration.ofMillis(100)).untilAsserted(() -> {
            var policy = Map.of("Name", secret, "Rules", rulesForIdleKey(granted.incrementAndGet()));
            site.put("acl/policy/" + token.at("/Policies/0/ID").asString(), policy);
            assertThat(watchers).noneMatch(watcher -> watcher.last().equals(initial));
        });
        for (Watcher watcher : watchers) {
            assertThat(watcher.current().body().findValuesAsString("Key"))
                    .filteredOn(key -> key.contains("idle"))
                    .containsExactly("many/idle/" + granted);
        }

        // A watcher that was between two queries catches up with the next change of the data.
        site.put("kv/many/live/0", ++version);
        awaitLastChange(site);

        site.delete("acl/token/" + token.get("AccessorID").asString());
        awaitWakeUp()
                .untilAsserted(() -> assertThat(watchers)
                        .allMatch(
                                watcher -> watcher.isCached() || watcher.last().status() == 403));
        stopWatchers();
    }

    private static String rulesForIdleKey(int number) {
        return """
        key_prefix "many/live/" { policy = "read" }
        key "many/idle/%d" { policy = "read" }
        """.formatted(number);
    }

    private void stopWatchers() {
        watchers.forEach(Watcher::close);
        watchers.clear();
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
