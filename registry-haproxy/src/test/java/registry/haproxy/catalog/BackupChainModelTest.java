package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.task.VirtualClock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Compares {@link DesiredState} with a model of when a backup is healthy, on random query results for a chain of three
 * services with one instance each.
 */
class BackupChainModelTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final int GRACE_SECONDS = 10;
    private static final int[] DELAY_SECONDS = {0, 0, 1, 1, 9, 10, 30};
    private static final String CONFIG = "services: {near: {bind: ':80', backup: web}, web: {backup: dc2}}";

    private enum Result {
        HEALTHY,
        CRITICAL,
        ERROR
    }

    private record Query(int second, int service, Result result) {}

    private final List<ServiceConfig> chain =
            ConfigReader.parse(Path.of("/in.yaml"), CONFIG).services();
    private final List<Query> history = new ArrayList<>();

    @Test
    void servesSameInstancesAsModel(@TempDir Path directory) {
        var random = new SplittableRandom(SEED);
        for (int run = 0; run < 300; run++) {
            history.clear();
            var clock = new VirtualClock();
            var state = new DesiredState(directory.resolve("last-good.json"), clock);
            int now = 0;
            for (int step = 0; step < 30; step++) {
                Result result = Result.values()[random.nextInt(Result.values().length)];
                apply(state, new Query(now, random.nextInt(chain.size()), result));
                int delay = DELAY_SECONDS[random.nextInt(DELAY_SECONDS.length)];
                clock.advance(Duration.ofSeconds(delay));
                now += delay;
                List<DesiredState.View> views = state.views(chain);
                for (int service = 0; service < chain.size(); service++) {
                    assertThat(views.get(service).instances())
                            .as("service %d at %d after %s with seed %d", service, now, history, SEED)
                            .hasSize(isServed(service, now) ? 1 : 0);
                }
            }
        }
    }

    private void apply(DesiredState state, Query query) {
        history.add(query);
        ServiceConfig service = chain.get(query.service());
        if (query.result() == Result.ERROR) {
            state.recordFailure(service, URI.create("http://127.0.0.1:8500"), "status 500", false);
            return;
        }
        var endpoint = new Endpoint(InetAddress.getLoopbackAddress(), query.service() + 1);
        var server = new DesiredServer(endpoint, 1, false, "n1/w");
        boolean isHealthy = query.result() == Result.HEALTHY;
        var response = new HealthResponse(
                isHealthy ? List.of(server) : List.of(),
                isHealthy ? Set.of() : Set.of(endpoint),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of());
        state.applyResponse(service, response, history.size());
        state.recordSuccess(service);
    }

    private boolean isServed(int service, int now) {
        boolean wasHealthy = queries(service).stream().anyMatch(query -> query.result() == Result.HEALTHY);
        boolean hasHealthyBackup = IntStream.range(service + 1, chain.size())
                .anyMatch(backup -> isHealthy(backup) && !isOutdated(backup, service, now));
        return isHealthy(service) || (wasHealthy && !hasHealthyBackup);
    }

    private boolean isHealthy(int service) {
        return queries(service).reversed().stream()
                .filter(query -> query.result() != Result.ERROR)
                .limit(1)
                .anyMatch(query -> query.result() == Result.HEALTHY);
    }

    /** Returns whether the backup's current errors overlap the service's successes long enough. */
    private boolean isOutdated(int backup, int service, int now) {
        int failingSince = queries(backup).reversed().stream()
                .takeWhile(query -> query.result() == Result.ERROR)
                .mapToInt(Query::second)
                .min()
                .orElse(now);
        List<Query> own = queries(service);
        for (int first = 0; first < own.size(); first++) {
            int start = Math.max(failingSince, own.get(first).second());
            for (int at = first; at < own.size() && own.get(at).result() != Result.ERROR; at++) {
                int end = at == own.size() - 1 ? now : own.get(at).second();
                if (end - start >= GRACE_SECONDS) {
                    return true;
                }
            }
        }
        return false;
    }

    private List<Query> queries(int service) {
        return history.stream().filter(query -> query.service() == service).toList();
    }
}
