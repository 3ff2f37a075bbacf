package registry.haproxy.render;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;

class RouteMapsTest {
    private static final List<String> KEYS = combine("a.org", "long.org", "*.org", "*");
    private static final List<String> REQUESTS = combine("a.org", "long.org", "b.org", "b.net");

    private final Random random = new Random(Long.getLong("registry.seed", 1));

    private static List<String> combine(String... hosts) {
        return Stream.of(hosts)
                .flatMap(host -> Stream.of("/", "/x/", "/x/longer/", "/y/").map(host::concat))
                .toList();
    }

    private static String lookUp(Map<String, String> map, String request) {
        return Stream.of(request, request.replaceFirst("\\w+", "*"), request.replaceFirst("[^/]+", "*"))
                .flatMap(text -> map.keySet().stream()
                        .filter(text::startsWith)
                        .sorted(Comparator.comparingInt(String::length).reversed()))
                .findFirst()
                .map(map::get)
                .orElse("default");
    }

    private Map<String, String> randomMap() {
        Map<String, String> map = new TreeMap<>();
        random.ints(6, 0, KEYS.size()).forEach(i -> map.put(KEYS.get(i), "b" + random.nextInt(9)));
        return map;
    }

    @Test
    void requestFollowsOldOrNewRouteAfterEachChange() {
        for (int run = 0; run < 100; run++) {
            Map<String, String> before = randomMap();
            Map<String, String> after = randomMap();
            var worker =
                    new Worker(1, 1, Optional.empty(), Map.of(), Map.of(), Set.of(), Map.of("file", before), false);
            Map<String, String> map = new TreeMap<>(before);
            for (SlotChange change : new RouteMaps(Map.of("file", after)).changes(worker)) {
                String[] words = change.commands().getFirst().text().split(" ");
                map.compute(words[3], (_, _) -> words[0].equals("del") ? null : words[4]);
                for (String request : REQUESTS) {
                    assertThat(lookUp(map, request))
                            .as("%s from %s to %s", request, before, after)
                            .isIn(lookUp(before, request), lookUp(after, request));
                }
            }
            assertThat(map).isEqualTo(after);
        }
    }
}
