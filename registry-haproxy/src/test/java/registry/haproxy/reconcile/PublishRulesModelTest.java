package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.task.VirtualClock;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.RouteMaps;

/**
 * Registers and deregisters random instances under generated publish rules, and compares the route maps with a model of
 * {@code docs/reference/haproxy.md}. {@code RoutingModelTest} covers how HAProxy chooses between overlapping entries of
 * a map.
 */
final class PublishRulesModelTest {
    private static final long SEED = Long.getLong("registry.seed", 1);

    // The values are chosen so that routes and backend names often collide.
    private static final List<String> FRONTENDS = List.of("web", "web", "web", "lan");
    private static final List<String> TAGS = List.of("prod", "prod.2", "a=b", "a:b", "a_b");
    private static final List<String> NAMES = List.of("shop", "api", "shop-test", "dc2", "2");
    private static final List<String> PATTERNS = List.of(
            "{name}.org/",
            "{name}.org/",
            "{name}-test.org/",
            "{name}.org/api/",
            "api.org/{name}/",
            "shop.org/{name}/",
            "*/{name}/");

    /** A publish rule. Its pattern is the host followed by the path. */
    private record Rule(String frontend, String tag, String pattern) {
        String route(String service) {
            return frontend + " " + pattern.replace("{name}", service);
        }
    }

    private record Instance(String service, Set<String> tags, int port) {}

    @TempDir
    Path directory;

    private final VirtualClock clock = new VirtualClock();
    private final List<Instance> instances = new ArrayList<>();
    private Random random;
    private List<Rule> rules;

    /** The one entry in {@code services}, which selects instances by its tag. */
    private Rule entry;

    private String entryService;
    private DesiredState desired;
    private PublishedServices published;
    private ControllerConfig served;

    @Test
    void eachRuleRoutesToTheInstancesThatItMatches() throws IOException {
        for (long seed = SEED; seed < SEED + Integer.getInteger("registry.runs", 20); seed++) {
            random = Random.from(new SplittableRandom(seed));
            instances.clear();
            served = null;
            ControllerConfig config = generateConfig();
            start(config, directory.resolve(seed + ".json"));
            for (int port = 10; port < 22; port++) {
                if (!instances.isEmpty() && random.nextInt(3) == 0) {
                    instances.remove(random.nextInt(instances.size()));
                } else {
                    Set<String> tags = Set.copyOf(List.of(pick(rules).tag(), pick(TAGS)));
                    instances.add(new Instance(pick(NAMES), tags, port));
                }
                settle();
                assertMatchesModel(seed);
            }
            // A restarted controller has the same routes before the registry responds.
            desired.save();
            start(config, directory.resolve(seed + ".json"));
            assertMatchesModel(seed);
        }
    }

    private ControllerConfig generateConfig() {
        rules = Stream.generate(this::generateRule)
                .limit(random.nextInt(2, 6))
                .distinct()
                .toList();
        entry = generateRule();
        entryService = pick(NAMES);
        String[] entryRoute = entry.pattern().replace("{name}", entryService).split("/", 2);
        var text = new StringBuilder(
                """
                        data_dir: data
                        haproxy: {binary: not-installed}
                        frontends: {web: {bind: ":80"}, lan: {bind: ":81"}}
                        services:
                          entry: {service: "%s", tags: "%s", route: {frontend: %s, hosts: "%s", paths: "/%s"}}
                        publish:
                        """.formatted(entryService, entry.tag(), entry.frontend(), entryRoute[0], entryRoute[1]));
        for (Rule rule : rules) {
            String[] route = rule.pattern().split("/", 2);
            text.append("  - {tag: '%s', frontend: %s, host: '%s', path: '/%s'%s}\n"
                    .formatted(
                            rule.tag(),
                            rule.frontend(),
                            route[0],
                            route[1],
                            random.nextInt(4) == 0 ? ", backup: dc2" : ""));
        }
        return ConfigReader.parse(directory.resolve("in.yaml"), text.toString());
    }

    private Rule generateRule() {
        return new Rule(pick(FRONTENDS), pick(TAGS), pick(PATTERNS));
    }

    private void start(ControllerConfig config, Path cache) {
        desired = new DesiredState(cache, clock);
        published = new PublishedServices(config, served == null ? List.of() : served.services(), desired);
        served = published.config();
    }

    /** Delivers the responses of two rounds of blocking queries. */
    private void settle() {
        Map<String, List<String>> catalog = new TreeMap<>();
        for (Instance instance : instances) {
            catalog.computeIfAbsent(instance.service(), _ -> new ArrayList<>()).addAll(instance.tags());
        }
        for (int round = 0; round < 2; round++) {
            published.applyServiceList(catalog);
            served = published.config();
            desired.retainServices(served.services());
            for (ServiceConfig backend : served.services()) {
                List<DesiredServer> servers = ports(
                                backend.service(), backend.selector().tags())
                        .stream()
                        .map(port -> new Endpoint(InetAddress.getLoopbackAddress(), port))
                        .map(endpoint -> new DesiredServer(endpoint, 1, false, "n/i"))
                        .toList();
                desired.applyResponse(
                        backend,
                        new HealthResponse(servers, Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                        1);
            }
            clock.advance(Duration.ofSeconds(5));
        }
    }

    private List<Integer> ports(String service, List<String> tags) {
        return instances.stream()
                .filter(each -> each.service().equals(service) && each.tags().containsAll(tags))
                .map(Instance::port)
                .toList();
    }

    /** Returns the ports of the instances behind each route. */
    private Map<String, List<Integer>> model() {
        Map<String, List<Integer>> routes = new LinkedHashMap<>();
        String entryRoute = entry.route(entryService);
        routes.put(entryRoute, ports(entryService, List.of(entry.tag())));
        for (Rule rule : rules) {
            for (String name : NAMES) {
                boolean takesHostOfEntry = rule.pattern().startsWith("{name}")
                        && !name.equals(entryService)
                        && entryRoute.startsWith(rule.route(name).replaceFirst("/.*", "/"));
                List<Integer> ports = ports(name, List.of(rule.tag()));
                if (!ports.isEmpty() && !takesHostOfEntry) {
                    routes.putIfAbsent(rule.route(name), ports);
                }
            }
        }
        return routes;
    }

    private void assertMatchesModel(long seed) {
        // This also fails if two backends have the same name.
        Map<String, ServiceConfig> backends =
                served.services().stream().collect(Collectors.toMap(ServiceConfig::key, each -> each));
        assertThat(backends.keySet()).allMatch(key -> key.matches("[\\w.:-]+"));
        Map<String, List<Integer>> actual = new TreeMap<>();
        for (String frontend : Set.copyOf(FRONTENDS)) {
            RouteMaps.of(served)
                    .files()
                    .get(served.mapFile(frontend).toString())
                    .forEach((route, backend) -> actual.put(
                            frontend + " " + route,
                            desired.view(backends.get(backend)).instances().stream()
                                    .map(server -> server.endpoint().port())
                                    .toList()));
        }
        // The route of a deregistered service may remain, without instances.
        Map<String, List<Integer>> expected = model();
        actual.values().removeIf(List::isEmpty);
        expected.values().removeIf(List::isEmpty);
        assertThat(actual)
                .as("seed %d, %s, entry %s for %s, %s", seed, rules, entry, entryService, instances)
                .isEqualTo(expected);
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
