package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Compares {@link CachedService} with a model of the documented rule, on random responses and times. The model has no
 * state of its own: it derives each result from the whole history.
 */
class CachedServiceModelTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final int INSTANCES = 3;
    private static final int DRAIN_SECONDS = 30;
    private static final long[] DELAY_SECONDS = {0, 0, 1, 1, 2, 3, 29, 30, 60, 61, 1000};

    private enum State {
        HEALTHY,
        DRAINING,
        CRITICAL,
        /** The agent has failed, or a check has a warning or waits for a new result. */
        SILENT,
        UNSELECTED,
        MISSING;

        boolean isListed() {
            return this == HEALTHY || this == DRAINING;
        }

        boolean isFailing() {
            return this == CRITICAL || this == SILENT;
        }
    }

    private record Response(long second, long index, List<State> states) {}

    /** A server that is down, which HAProxy reported after a response. */
    private record Down(int response, int id) {}

    private final List<Response> history = new ArrayList<>();
    private final Set<Down> downs = new HashSet<>();

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    on_empty: keep              | 1000000 | true
                    on_empty: drop              | 0       | true
                    on_empty: {after: 30s}      | 30      | true
                    slots: 3                    | 1000000 | false
                    """)
    void servesSameInstancesAsModel(String settings, int keepSeconds, boolean isExplicit) {
        String text = "services: {web: {bind: ':80', " + settings + "}}";
        ServiceConfig config =
                ConfigReader.parse(Path.of("/in.yaml"), text).services().getFirst();
        var random = new SplittableRandom(SEED);
        for (int run = 0; run < 200; run++) {
            history.clear();
            downs.clear();
            var cached = new CachedService("query", false);
            cached.service = config;
            var states = new ArrayList<>(List.of(State.HEALTHY, State.HEALTHY, State.MISSING));
            long index = 1000;
            long now = 0;
            for (int step = 0; step < 20; step++) {
                boolean losesData = random.nextInt(15) == 0;
                index += losesData ? -20 : random.nextInt(2);
                State changed = State.values()[random.nextInt(State.values().length)];
                states.replaceAll(old -> losesData ? State.MISSING : old);
                states.replaceAll(old -> random.nextInt(3) == 0 ? changed : old);
                history.add(new Response(now, index, List.copyOf(states)));
                cached.applyResponse(toHealthResponse(states), index, Instant.ofEpochSecond(now));
                for (int read = 0; read < 2; read++) {
                    now += read * DELAY_SECONDS[random.nextInt(DELAY_SECONDS.length)];
                    Instant time = Instant.ofEpochSecond(now);
                    if (!isExplicit && random.nextInt(4) == 0) {
                        int id = random.nextInt(INSTANCES);
                        downs.add(new Down(last(), id));
                        cached.forgetIfKept(server(id, false).endpoint());
                    }
                    List<DesiredServer> expected = expected(now, keepSeconds, isExplicit);
                    assertServes(cached.view(config, false, time), expected, now);
                    expected.removeIf(server -> !survivesRestart(server));
                    CachedService restarted = CachedService.restore(cached.save(config, time));
                    assertServes(restarted.view(config, false, time), expected, now);
                    if (!isExplicit) {
                        expected.forEach(server -> restarted.forgetIfKept(server.endpoint()));
                        expected.removeIf(server -> !server.draining() && !hasHealthy(last()));
                        assertServes(restarted.view(config, false, time), expected, now);
                    }
                }
            }
        }
    }

    private void assertServes(DesiredState.View view, List<DesiredServer> expected, long now) {
        assertThat(Set.copyOf(view.instances()))
                .as("at %d after %s and %s with seed %d", now, history, downs, SEED)
                .isEqualTo(Set.copyOf(expected));
    }

    /** A restart forgets the kept instances that are deregistered or take no new requests. */
    private boolean survivesRestart(DesiredServer server) {
        State state = state(last(), server.endpoint().port() - 1);
        return state.isListed() || (!server.draining() && (state != State.MISSING || isDataLost(last())));
    }

    private List<DesiredServer> expected(long now, int keepSeconds, boolean keepsCritical) {
        List<DesiredServer> served = new ArrayList<>();
        for (int each = 0; each < INSTANCES; each++) {
            int id = each;
            int listed = findLast(last(), at -> state(at, id).isListed());
            if (listed < 0 || (listed < last() && !isKept(id, listed, now, keepSeconds, keepsCritical))) {
                continue;
            }
            boolean isDraining = state(listed, id) == State.DRAINING;
            if (!isDraining || now - drainingSince(id, listed) < DRAIN_SECONDS) {
                served.add(server(id, isDraining));
            }
        }
        return served;
    }

    private boolean isKept(int id, int listed, long now, int keepSeconds, boolean keepsCritical) {
        if (hasHealthy(last())) {
            return false;
        }
        long emptySince = second(findLast(last(), this::hasHealthy) + 1);
        boolean hasOtherInstance =
                history.getLast().states().stream().anyMatch(state -> state == State.DRAINING || state.isFailing());
        return now - emptySince < keepSeconds
                && emptySince - second(listed + 1) <= 60
                && (keepsCritical || findLast(last(), at -> state(at, id) == State.CRITICAL) < listed)
                && findLast(last(), at -> isGone(id, at, now)) < listed
                && !(state(last(), id) == State.MISSING && hasOtherInstance && !isDataLost(last()));
    }

    /** Returns whether a response, or the time until the next one, removes an instance. */
    private boolean isGone(int id, int response, long now) {
        if (!state(response, id).isListed() && downs.contains(new Down(response, id))) {
            return true;
        }
        if (state(response, id) != State.MISSING) {
            return state(response, id) == State.UNSELECTED;
        }
        long missingSince = second(findLast(response, at -> state(at, id) != State.MISSING) + 1);
        long until = response == last() ? now : second(response + 1);
        return until - missingSince > 2 && !isDataLost(response);
    }

    private long drainingSince(int id, int listed) {
        int reset = findLast(listed - 1, at -> state(at, id) == State.HEALTHY || isGone(id, at, 0));
        int first = reset + 1;
        while (state(first, id) != State.DRAINING) {
            first++;
        }
        return second(first);
    }

    private boolean isDataLost(int response) {
        return findLast(
                        response,
                        at -> at > 0
                                && history.get(at).index() < history.get(at - 1).index())
                > findLast(response, this::hasHealthy);
    }

    private boolean hasHealthy(int response) {
        return history.get(response).states().contains(State.HEALTHY);
    }

    /** Returns the last response up to {@code limit} that satisfies a condition, or -1. */
    private static int findLast(int limit, IntPredicate condition) {
        return IntStream.rangeClosed(0, limit).filter(condition).max().orElse(-1);
    }

    private int last() {
        return history.size() - 1;
    }

    private State state(int response, int id) {
        return history.get(response).states().get(id);
    }

    private long second(int response) {
        return history.get(response).second();
    }

    private static HealthResponse toHealthResponse(List<State> states) {
        List<DesiredServer> listed = IntStream.range(0, INSTANCES)
                .filter(id -> states.get(id).isListed())
                .mapToObj(id -> server(id, states.get(id) == State.DRAINING))
                .toList();
        return new HealthResponse(
                listed,
                endpoints(states, State::isFailing),
                endpoints(states, State.CRITICAL::equals),
                Set.of(),
                endpoints(states, State.UNSELECTED::equals),
                List.of(),
                List.of());
    }

    private static Set<Endpoint> endpoints(List<State> states, Predicate<State> wanted) {
        return IntStream.range(0, INSTANCES)
                .filter(id -> wanted.test(states.get(id)))
                .mapToObj(id -> server(id, false).endpoint())
                .collect(Collectors.toSet());
    }

    private static DesiredServer server(int id, boolean draining) {
        var endpoint = new Endpoint(InetAddress.getLoopbackAddress(), id + 1);
        return new DesiredServer(endpoint, 1, draining, "n1/w" + id);
    }
}
