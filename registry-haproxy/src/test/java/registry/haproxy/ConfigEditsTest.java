package registry.haproxy;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.status.EditVerdict;

/**
 * Edits {@code publish}, {@code services} and the template while a client sends requests through a real HAProxy. Each
 * response must be the one that a model of the routing guide gives for the running or the new configuration. An edit
 * that is refused, or waits for the registry, must change nothing and delay nothing, also across restarts.
 */
final class ConfigEditsTest extends ControllerFixture {
    private static final long SEED = Long.getLong("registry.seed", 1);

    private static final List<String> SERVICES = List.of("shop", "api");
    private static final List<String> TAGS = List.of("public", "edge");
    private static final List<String> VERSIONS = List.of("v1", "v2", "v3");

    // A route or request is a host followed by a path. Most of the routes overlap.
    private static final List<String> PATTERNS =
            List.of("{name}.org/", "{name}.org/api/", "{name}.test/", "api.org/{name}/", "*/{name}/");
    private static final List<String> ROUTES = List.of("shop.org/", "shop.org/api/", "*.org/", "*.org/shop/", "*/api/");
    private static final List<String> REQUESTS = Stream.of("shop.org", "api.org", "www.org", "shop.test")
            .flatMap(host -> Stream.of(host + "/", host + "/api/", host + "/shop/"))
            .toList();

    private record Rule(String tag, String pattern, String version) {}

    private record Entry(String key, String route, String service, String version) {}

    /** A configuration. Its template adds the number {@code template} to each response. */
    private record Config(List<Rule> rules, List<Entry> entries, int template) {
        Config(List<Rule> rules, List<Entry> entries) {
            this(rules, entries, 0);
        }

        static Config of(Rule... rules) {
            return new Config(List.of(rules), List.of());
        }

        /** Returns the template, service and version that must respond to a request. */
        String select(String request) {
            Map<String, String> routes = new HashMap<>();
            entries.forEach(each -> routes.put(each.route(), each.service() + each.version()));
            for (Rule rule : rules) {
                for (String name : SERVICES) {
                    String route = rule.pattern().replace("{name}", name);
                    if (!rule.pattern().startsWith("{name}") || mayUse(host(route), name)) {
                        routes.putIfAbsent(route, name + rule.version());
                    }
                }
            }
            return template + " "
                    + Stream.of(host(request), host(request).replaceFirst("\\w+", "*"), "*")
                            .flatMap(host -> routes.keySet().stream()
                                    .filter((host + path(request))::startsWith)
                                    .sorted(Comparator.comparingInt(String::length)
                                            .reversed()))
                            .findFirst()
                            .map(routes::get)
                            .orElse("fallback");
        }

        private boolean mayUse(String host, String service) {
            List<String> owners = entries.stream()
                    .filter(each -> host(each.route()).equals(host))
                    .map(Entry::service)
                    .toList();
            return owners.isEmpty() || owners.contains(service);
        }

        boolean isValid() {
            return rules.stream()
                                    .map(each -> each.tag() + each.pattern())
                                    .distinct()
                                    .count()
                            == rules.size()
                    && entries.stream().map(Entry::key).distinct().count() == entries.size()
                    && entries.stream().map(Entry::route).distinct().count() == entries.size();
        }
    }

    private enum Fault {
        NONE,
        /** {@code haproxy -c} rejects the configuration. */
        INVALID,
        INVALID_TEMPLATE,
        /** The configuration is valid, but HAProxy fails to load it. */
        PORT_IN_USE
    }

    private enum Restart {
        NONE,
        CONTROLLER,
        HAPROXY,
        BOTH
    }

    private final Random random = Random.from(new SplittableRandom(SEED));
    private final ScheduledExecutorService client = Executors.newSingleThreadScheduledExecutor();
    private final Map<String, BackendServer> instances = new HashMap<>();
    private final List<String> log = new CopyOnWriteArrayList<>();
    private final List<String> violations = new CopyOnWriteArrayList<>();
    private ServerSocket usedPort;
    private int generation;
    private int requests;
    private int probes;
    private Config running;
    private ControllerConfig submitted;
    private String defaultKey = "main";

    /** The configurations that may determine a response. */
    private List<Config> allowed = List.of();

    /** Whether HAProxy may be restarting or trying to bind a port, during which it refuses connections. */
    private boolean mayRefuse;

    @BeforeEach
    void registerInstances() throws IOException {
        usedPort = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        SERVICES.forEach(service -> TAGS.forEach(tag -> registry.tag(service, tag)));
        replaceInstances();
    }

    @AfterEach
    void stopClientAndInstances() throws IOException {
        client.close();
        usedPort.close();
        for (BackendServer instance : instances.values()) {
            instance.close();
        }
    }

    @Test
    @Tag("verify")
    void randomEditsNeverMisroute() throws IOException {
        editAtRandom(12);
    }

    @Test
    @Tag("soak")
    void manyRandomEditsNeverMisroute() throws IOException {
        editAtRandom(30 * Integer.getInteger("registry.minutes", 1));
    }

    /** Each edit gives requests of the first rule to the second, and changes its selector. */
    @Test
    @Tag("verify")
    void selectorOfRuleWaitsForRouteThatTakesItsRequests() throws IOException {
        var legacy = new Rule("public", "{name}.org/api/", "v1");
        var beta = new Rule("public", "api.org/{name}/", "v2");
        begin(Config.of(new Rule("public", "{name}.org/", "v1"), beta));
        Config promoted = Config.of(new Rule("public", "{name}.org/", "v2"), legacy);

        apply(promoted, Fault.INVALID, false);
        apply(promoted, Fault.PORT_IN_USE, true);
        apply(promoted, Fault.NONE, false);

        // This edit would need no reload if it changed only the selector or only the route.
        apply(withEntry("v2", "*/api/"), Fault.NONE, false);
        apply(withEntry("v1", "shop.org/api/"), Fault.NONE, false);
    }

    @Test
    @Tag("verify")
    void selectorsAndRoutesChangeWithoutReload() throws IOException {
        begin(withEntry("v1", "*/api/"));
        long version = loadedVersion();

        apply(withEntry("v2", "*/api/"), Fault.NONE, false);
        apply(withEntry("v2", "shop.org/api/"), Fault.NONE, false);
        assertThat(loadedVersion()).isEqualTo(version);

        // A selector does not apply while the rest of its edit is refused.
        var unrelated = new Rule("public", "{name}.test/", "v1");
        Config next = withEntry("v1", "shop.org/api/");
        apply(new Config(List.of(unrelated, next.rules().getFirst()), next.entries()), Fault.INVALID, false);
        assertThat(send("shop.org/")).startsWith("0 shopv2");
    }

    @Test
    @Tag("verify")
    void routeKeepsServingWhenItMovesToAnotherBackend() throws IOException {
        var entry = new Config(List.of(), List.of(new Entry("one", "shop.org/", "shop", "v1")));
        begin(entry);
        apply(Config.of(new Rule("public", "{name}.org/", "v1")), Fault.NONE, false);

        applyDuringOutage(Config.of(new Rule("edge", "{name}.org/", "v1")), false);

        apply(entry, Fault.NONE, true);
    }

    @Test
    @Tag("verify")
    void restartDuringFailingReloadKeepsRunningConfiguration() throws IOException {
        begin(Config.of(new Rule("public", "{name}.org/", "v1")));
        Config promoted =
                Config.of(new Rule("public", "{name}.org/", "v2"), new Rule("public", "{name}.org/api/", "v1"));
        submit(promoted, Fault.PORT_IN_USE, false);
        await().until(() -> file().contains("frontend extra") || status().contains("not load"));

        apply(promoted, Fault.PORT_IN_USE, true);

        String address = ":" + instances.get("shopv1#" + generation).port() + " ";
        await().until(() -> file().contains(address) && !file().contains("frontend extra"));
    }

    @Test
    @Tag("verify")
    void editThatFailedToLoadDelaysNothingAfterRestartOfBothPrograms() throws IOException {
        begin(withEntry("v1", "*/api/"));
        apply(withEntry("v2", "*/api/"), Fault.PORT_IN_USE, false);

        restart(Restart.BOTH, Fault.PORT_IN_USE);

        awaitRefusal();
        assertPublishesAndGrows();
    }

    @Test
    @Tag("verify")
    void stopDuringFailingReloadLeavesFileThatHaproxyCanStartWith() throws IOException {
        begin(withEntry("v1", "*/api/"));
        submit(withEntry("v2", "*/api/"), Fault.PORT_IN_USE, false);
        await().until(() -> file().contains("frontend extra") || status().contains("not load"));

        controller.detach();

        assertThat(file()).doesNotContain("frontend extra");
        awaitResponsesOf(running);
        // Another attempt would make HAProxy refuse connections, which is a violation from here on.
        start(submitted);
        awaitRefusal();
    }

    @Test
    @Tag("verify")
    void routeChangesDuringOutageAndSurvivesRestart() throws IOException {
        begin(withEntry("v1", "*/api/"));
        registry.stop();
        Config moved = withEntry("v1", "shop.org/api/");
        submit(moved, Fault.NONE, false);
        awaitApplied(moved);

        restart(Restart.BOTH, Fault.NONE);

        awaitApplied(moved);
    }

    @Test
    @Tag("verify")
    void routeWaitsForInstancesOfNewSelector() throws IOException {
        begin(withEntry("v1", "shop.org/api/"));

        applyDuringOutage(withEntry("v2", "*/api/"), false);
    }

    @Test
    @Tag("verify")
    void renamedDefaultServiceWaitsForItsInstances() throws IOException {
        begin(withEntry("v1", "*/api/"));
        defaultKey = "renamed";

        applyDuringOutage(running, false);
    }

    @Test
    @Tag("verify")
    void routeThatMovesToRuleWaitsForListOfServices() throws IOException {
        begin(new Config(List.of(), List.of(new Entry("one", "shop.org/", "shop", "v1"))));

        applyDuringOutage(Config.of(new Rule("public", "{name}.org/", "v1")), false);
    }

    @Test
    @Tag("verify")
    void restartWithEditedRuleWaitsForListOfServices() throws IOException {
        begin(Config.of(new Rule("public", "{name}.org/", "v1")));

        applyDuringOutage(Config.of(new Rule("public", "{name}.org/", "v2")), true);
    }

    private static Config withEntry(String ruleVersion, String entryRoute) {
        return new Config(
                List.of(new Rule("public", "{name}.org/", ruleVersion)),
                List.of(new Entry("one", entryRoute, "shop", "v3")));
    }

    private void editAtRandom(int edits) throws IOException {
        Config config = Config.of(new Rule("public", "{name}.org/", "v1"));
        begin(config);
        for (int i = 0; i < edits; i++) {
            for (int changes = random.nextInt(1, 5); changes > 0; changes--) {
                Config changed = change(config);
                config = changed.isValid() ? changed : config;
            }
            Fault fault = random.nextBoolean() ? Fault.NONE : pick(List.of(Fault.values()));
            boolean byRestart = random.nextInt(5) == 0;
            Restart restart = pick(List.of(Restart.values()));
            if (fault == Fault.NONE && random.nextInt(3) == 0) {
                applyDuringOutage(config, byRestart, restart);
                continue;
            }
            apply(config, fault, byRestart);
            if (fault != Fault.NONE) {
                restart(restart, fault);
                awaitRefusal();
                // More would exceed the rate limit for publishing.
                if (probes < 15) {
                    assertPublishesAndGrows();
                }
            }
        }
    }

    private Config change(Config config) {
        List<Rule> rules = new ArrayList<>(config.rules());
        List<Entry> entries = new ArrayList<>(config.entries());
        var rule = new Rule(pick(TAGS), pick(PATTERNS), pick(VERSIONS));
        var entry = new Entry(pick(List.of("one", "two", "three")), pick(ROUTES), pick(SERVICES), pick(VERSIONS));
        switch (random.nextInt(9)) {
            case 8 -> {
                return new Config(rules, entries, config.template() + 1);
            }
            case 0, 1 -> rules.add(random.nextInt(rules.size() + 1), rule);
            case 2 -> entries.add(random.nextInt(entries.size() + 1), entry);
            case 3 -> {
                rules.removeIf(_ -> random.nextInt(3) == 0);
                entries.removeIf(_ -> random.nextInt(3) == 0);
            }
            case 4 -> {
                Collections.shuffle(rules, random);
                Collections.shuffle(entries, random);
            }
            case 5, 6 ->
                rules.replaceAll(old -> new Rule(
                        sometimes(rule.tag(), old.tag()),
                        sometimes(rule.pattern(), old.pattern()),
                        sometimes(rule.version(), old.version())));
            default ->
                entries.replaceAll(old -> new Entry(
                        sometimes(entry.key(), old.key()),
                        sometimes(entry.route(), old.route()),
                        sometimes(entry.service(), old.service()),
                        sometimes(entry.version(), old.version())));
        }
        return new Config(rules, entries, config.template());
    }

    private String sometimes(String changed, String unchanged) {
        return random.nextInt(3) == 0 ? changed : unchanged;
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private void begin(Config config) throws IOException {
        submitted = parse(config, Fault.NONE);
        start(submitted);
        awaitApplied(config);
        var _ = client.scheduleWithFixedDelay(this::checkNextRequest, 0, 5, MILLISECONDS);
    }

    private synchronized void allow(Config next) {
        allowed = Stream.concat(allowed.stream(), Stream.of(next)).toList();
    }

    private synchronized void setMayRefuse(boolean value) {
        mayRefuse = value;
    }

    private void submit(Config next, Fault fault, boolean byRestart) throws IOException {
        log.add("%s with fault %s".formatted(next, fault));
        if (fault == Fault.NONE) {
            allow(next);
        }
        submitted = parse(next, fault);
        if (byRestart) {
            restart(Restart.CONTROLLER, fault);
        } else {
            setMayRefuse(fault == Fault.PORT_IN_USE);
            controller.updateConfig(submitted);
        }
    }

    /** Restarts a program. The controller starts with the last file. */
    private void restart(Restart kind, Fault fault) throws IOException {
        log.add("restart " + kind);
        if (kind == Restart.NONE) {
            return;
        }
        setMayRefuse(kind != Restart.CONTROLLER || fault == Fault.PORT_IN_USE);
        if (kind == Restart.HAPROXY) {
            // A restart loads the file, which follows the servers with a short delay.
            String address = ":" + instances.get("fallback#" + generation).port() + " ";
            await().until(() -> file().contains(address) && !file().contains("frontend extra"));
            MasterCli.Processes killed = processes();
            RealHaproxy.kill(killed.pid());
            killed.workers().forEach(RealHaproxy::kill);
            await().until(this::masterPid, pid -> pid > 0 && pid != killed.pid());
            return;
        }
        if (kind == Restart.BOTH) {
            controller.close();
        } else {
            controller.detach();
        }
        start(submitted);
    }

    private void apply(Config next, Fault fault, boolean byRestart) throws IOException {
        submit(next, fault, byRestart);
        if (fault == Fault.NONE) {
            awaitApplied(next);
        } else {
            awaitRefusal();
        }
    }

    /** Waits until the last edit is refused, and asserts that instance changes reach the running configuration. */
    private void awaitRefusal() throws IOException {
        awaitVerdict(verdict -> String.valueOf(verdict.reason()).matches("(?s).*(haproxy -c|could not load).*"));
        replaceInstances();
        awaitResponsesOf(running);
    }

    /** Asserts that a new service is published, and that its backend then gets more slots. */
    private void assertPublishesAndGrows() {
        String name = "late" + ++probes;
        String backend = "web:late:NAME.late:" + name;
        registry.put(name, "0", "127.0.0.1", 20000);
        registry.tag(name, "late");
        awaitCondition(() -> serving(backend).contains(20000));
        IntStream.rangeClosed(1, 9).forEach(id -> registry.put(name, "" + id, "127.0.0.1", 20000 + id));
        awaitCondition(() -> serving(backend).size() == 10);
    }

    /** Submits an edit that cannot be applied until the registry responds again. */
    private void applyDuringOutage(Config next, boolean byRestart) throws IOException {
        assertThat(applyDuringOutage(next, byRestart, Restart.NONE))
                .as("waited")
                .isTrue();
    }

    /** Submits an edit while the registry is down, and returns whether the edit has waited for it. */
    private boolean applyDuringOutage(Config next, boolean byRestart, Restart restart) throws IOException {
        log.add("outage");
        registry.stop();
        submit(next, Fault.NONE, byRestart);
        boolean waits = !awaitVerdict(verdict -> verdict.live() || verdict.reason() != null)
                .live();
        if (waits) {
            assertThat(REQUESTS)
                    .as("seed %d after %s", SEED, log)
                    .allMatch(request -> isSelected(request, send(request), List.of(running)));
            awaitResponsesOf(running);
            restart(restart, Fault.NONE);
            awaitVerdict(
                    verdict -> String.valueOf(verdict.reason()).matches("(?s).*(waits|timed out waiting) until.*"));
            awaitResponsesOf(running);
            allow(next);
        }
        registry.start();
        if (waits && EditVerdict.read(submitted.dataDir()).reading() > 0) {
            // Only the edit of a start outlasts an outage.
            awaitResponsesOf(running);
            allow(next);
            controller.updateConfig(submitted);
        }
        awaitApplied(next);
        return waits;
    }

    private void awaitApplied(Config config) {
        awaitVerdict(EditVerdict::live);
        awaitResponsesOf(config);
        running = config;
    }

    private EditVerdict awaitVerdict(Predicate<EditVerdict> condition) {
        String fingerprint = ConfigSource.of(submitted).fingerprint();
        var last = new AtomicReference<EditVerdict>();
        awaitCondition(() -> {
            last.set(EditVerdict.read(submitted.dataDir()));
            return last.get() != null && fingerprint.equals(last.get().fingerprint()) && condition.test(last.get());
        });
        return last.get();
    }

    /** Returns a setting that identifies the latest edit, and has no effect on HAProxy. */
    private String statsPage() {
        return "http://edit/" + log.size();
    }

    /** Waits until only the latest instances respond, and allows only this configuration. */
    private void awaitResponsesOf(Config config) {
        awaitCondition(() -> REQUESTS.stream().allMatch(request -> {
            String response = send(request);
            return isSelected(request, response, List.of(config)) && response.endsWith("#" + generation);
        }));
        synchronized (this) {
            allowed = List.of(config);
            mayRefuse = false;
        }
    }

    private void awaitCondition(BooleanSupplier condition) {
        String context = "seed %d after %s".formatted(SEED, String.join("\n", log));
        await(context).until(() -> !violations.isEmpty() || condition.getAsBoolean());
        assertThat(violations.stream().limit(5)).as(context).isEmpty();
    }

    private synchronized void checkNextRequest() {
        String request = REQUESTS.get(requests++ % REQUESTS.size());
        String response = send(request);
        boolean isRefused = response.isEmpty() || response.startsWith("java.net.");
        if (isRefused ? !mayRefuse : !isSelected(request, response, allowed)) {
            violations.add(request + " got " + response);
        }
    }

    private static boolean isSelected(String request, String response, List<Config> configs) {
        return configs.stream().anyMatch(config -> response.startsWith(config.select(request)));
    }

    /** Returns the number of the template and the name of the instance that responds, or else the error. */
    private String send(String request) {
        try {
            return httpGet(frontend, host(request), path(request))
                    .replaceFirst("(?s)^HTTP/1.1 200.*x-template: (\\d+).*\n", "$1 ");
        } catch (IOException e) {
            return e.toString();
        }
    }

    /** Registers each instance at a new address. The former addresses keep responding. */
    private void replaceInstances() throws IOException {
        generation++;
        var fallback = new BackendServer("fallback#" + generation);
        instances.put("fallback#" + generation, fallback);
        registry.put("fallback", "f", "127.0.0.1", fallback.port());
        for (String service : SERVICES) {
            for (String version : VERSIONS) {
                String name = service + version + "#" + generation;
                instances.put(name, new BackendServer(name));
                registry.putWith(
                        service,
                        version,
                        instances.get(name).port(),
                        "\"Meta\":{\"version\":\"%s\"}".formatted(version));
            }
        }
    }

    /** Each fault contains a new number, so that it results in a new configuration version. */
    private ControllerConfig parse(Config config, Fault fault) throws IOException {
        Files.writeString(directory.resolve("template"), """
                global
                    set-var proc.template int(%d)
                    %s
                defaults
                    @defaults
                """.formatted(
                        config.template(), fault == Fault.INVALID_TEMPLATE ? "typo" + log.size() : ""));
        var text = new StringBuilder(
                """
                        agents: %s
                        data_dir: data
                        haproxy: {config: haproxy.cfg, socket: ha.sock, master_socket: master.sock, binary: %s, stats_page: "%s", template: template, max_connections: 100}
                        frontends:
                          web: {bind: "127.0.0.1:%d", default: %s, frontend: "http-after-response set-header X-Template %%[var(proc.template)]"}
                        """.formatted(registry.uri(), RealHaproxy.binary(), statsPage(), frontend, defaultKey));
        if (fault == Fault.PORT_IN_USE) {
            text.append("  extra%d: {bind: '127.0.0.1:%d'}\n".formatted(log.size(), usedPort.getLocalPort()));
        }
        text.append("services:\n  %s: {service: fallback, check: {type: none}%s}\n"
                .formatted(defaultKey, fault == Fault.INVALID ? ", backend: typo" + log.size() : ""));
        for (Entry entry : config.entries()) {
            text.append(
                    "  %s: {service: %s, meta: {version: %s}, route: {frontend: web, hosts: '%s', paths: '%s'}, check: {type: none}}\n"
                            .formatted(
                                    entry.key(),
                                    entry.service(),
                                    entry.version(),
                                    host(entry.route()),
                                    path(entry.route())));
        }
        text.append("publish:\n  - {tag: late, frontend: web, host: '{name}.late', check: {type: none}}\n");
        for (Rule rule : config.rules()) {
            text.append(
                    "  - {tag: %s, meta: {version: %s}, frontend: web, host: '%s', path: '%s', check: {type: none}}\n"
                            .formatted(rule.tag(), rule.version(), host(rule.pattern()), path(rule.pattern())));
        }
        return ConfigReader.parse(directory.resolve("input.yaml"), text.toString());
    }

    private static String host(String route) {
        return route.substring(0, route.indexOf('/'));
    }

    private static String path(String route) {
        return route.substring(route.indexOf('/'));
    }
}
