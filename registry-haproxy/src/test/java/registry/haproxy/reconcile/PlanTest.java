package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.StoredJson;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.ConfigWriter.Contents;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.Observation.Validation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;

/**
 * Runs plans against a simulated HAProxy, with random instance changes, edits, slow and failed validations, slow
 * writes, lost and failed reloads, and reloads by an operator.
 */
class PlanTest {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final List<ConfigRenderer> EDITS =
            IntStream.range(0, 3).mapToObj(PlanTest::renderer).toList();

    private final SplittableRandom random = new SplittableRandom(SEED);
    private final Map<String, List<DesiredServer>> desired = new HashMap<>(Map.of("web", List.of(), "db", List.of()));
    private final Map<String, List<Slot>> servers = new HashMap<>();
    private final SlotHistory history = new SlotHistory();
    private ConfigRenderer renderer = EDITS.getFirst();
    private ConfigRenderer accepted;
    private ReloadState state = new ReloadState(Path.of("/haproxy.cfg"), null, 0);
    private Contents queued;
    private Contents onDisk;
    private Validation validation;
    private Worker previous;
    private List<Integer> kept = List.of();
    private long pid;
    private long loaded;
    private int failed;
    private long now;
    private int lastWriter;
    private int lastEnabledWriter;

    private static ConfigRenderer renderer(int edit) {
        String text = """
                services:
                  web: {bind: ":80", backend: [retries %d]}
                  db: {bind: ":81", mode: tcp, single_writer: true}
                """;
        return new ConfigRenderer(
                ConfigReader.parse(Path.of("/in.yaml"), text.formatted(edit)), HaproxyVersion.MIN_SUPPORTED);
    }

    /** Returns an instance. Its port identifies it, and a later writer has a higher port. */
    private static DesiredServer instance(int port) {
        return new DesiredServer(new Endpoint(InetAddress.ofLiteral("10.0.0.1"), port), 1, false, "n/" + port);
    }

    @Test
    void fileListsCurrentServersInEveryStateAndNeverRestoresAnOldWriter() {
        for (int pass = 0; pass < 5_000; pass++) {
            disturb();
            Plan plan = pass(true);
            String context = "pass %d with seed %d".formatted(pass, SEED);
            if (state.onDisk() != null) {
                // Old servers stay while none of their successors has a slot.
                List<Integer> expected = Stream.concat(
                                desired.get("web").stream()
                                        .map(each -> each.endpoint().port()),
                                kept.stream())
                        .toList();
                assertThat(plan.files().layout().of("web").values())
                        .as(context)
                        .extracting(each -> each.endpoint().port())
                        .containsExactlyInAnyOrderElementsOf(expected);
            }
            List<Integer> writers = ports("db");
            assertThat(writers).as(context).hasSizeLessThan(2).allMatch(port -> port >= lastEnabledWriter);
        }
        assertThat(state.reloads()).isGreaterThan(5);
        assertThat(lastEnabledWriter).isGreaterThan(100);

        state = state.withoutRejection();
        for (int pass = 0; pass < 200; pass++) {
            pass(false);
        }
        assertThat(pass(false).needsReload()).isFalse();
        desired.forEach((key, instances) -> {
            assertThat(ports(key))
                    .containsExactlyInAnyOrderElementsOf(instances.stream()
                            .map(each -> each.endpoint().port())
                            .toList());
            assertThat(onDisk.layout().of(key).values()).containsExactlyInAnyOrderElementsOf(instances);
        });
    }

    @ParameterizedTest
    @CsvSource({"dc2, web-dc2, 1, false", "dc2, web-dc2, 0, true", "dc2, web, 0, true", "spare, spare, 1, true"})
    void takeoverWaitsForEveryQueryExceptBackupDatacenterOfServiceWithInstances(
            String backup, String failing, int instances, boolean waits) {
        String text = "services: {web: {bind: ':80', backup: %s}, spare: {}}".formatted(backup);
        var config = new ConfigRenderer(ConfigReader.parse(Path.of("/in.yaml"), text), HaproxyVersion.MIN_SUPPORTED);
        var written = new ConfigWriter.Written(0, null, null);
        var seen = new Observation(null, null, true, false, null, written, null);

        Plan plan = plan(
                config,
                seen,
                service -> view(
                        service,
                        !service.key().equals(failing),
                        List.of(instance(2)).subList(0, instances)));

        assertThat(plan.obstacle() != null).isEqualTo(waits);
    }

    @Test
    void stoppedHaproxyKeepsRunningConfigurationWhileEditWaitsForQuery() {
        for (int pass = 0; pass < 100; pass++) {
            pass(false);
        }
        renderer = EDITS.getLast();
        assertThat(pass(false).reload().action()).isEqualTo(ReloadState.Action.VALIDATE);

        var renamed = new ConfigRenderer(
                ConfigReader.parse(Path.of("/in.yaml"), "services: {shop: {bind: ':80'}}"),
                HaproxyVersion.MIN_SUPPORTED);
        var written = new ConfigWriter.Written(loaded, null, null);
        var stopped = new Observation(null, previous, false, true, null, written, new Validation(null));
        for (int pass = 0; pass < 5; pass++) {
            state = plan(
                            renamed,
                            stopped,
                            service -> view(service, !service.key().equals("shop"), List.of()))
                    .reload();
        }

        assertThat(state.onDisk().version()).isEqualTo(loaded);
        assertThat(state.isIdle()).as("a supervised HAProxy may start").isTrue();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    route: {frontend: f}, tags: [blue]               | false
                    route: {frontend: f}, port: 8443                 | false
                    route: {frontend: f}, drain: 1s                  | false
                    route: {frontend: f, hosts: a}                   | false
                    route: {frontend: f, hosts: a}, tags: [blue]     | true
                    route: {frontend: f}, tags: [blue], slots: 16    | true
                    route: {frontend: f}, port: 8443, backend: retries 1 | true
                    """)
    void selectorWaitsForReloadOnlyWithAnotherChange(String settings, boolean reloads) {
        Function<String, ConfigRenderer> parse = text -> new ConfigRenderer(
                ConfigReader.parse(
                        Path.of("/in.yaml"), "frontends: {f: {bind: ':80'}}\nservices: {web: {" + text + "}}"),
                HaproxyVersion.MIN_SUPPORTED);
        renderer = parse.apply("route: {frontend: f}");
        for (int pass = 0; pass < 100; pass++) {
            pass(false);
        }
        Structure before = state.running();

        renderer = parse.apply(settings);
        Plan plan = pass(false);

        assertThat(plan.needsReload()).isEqualTo(reloads);
        assertThat(state.running().equals(before)).isEqualTo(reloads);
    }

    @ParameterizedTest
    @CsvSource({"0, a, false", "20, b, false", "0, b, true", "100, b, true"})
    void percentageNeedsReloadOnlyIfRoutesAndUsedSubsetsChangeTogether(int percent, String host, boolean reloads) {
        String text = "frontends: {f: {bind: ':80'}}\n"
                + "services: {web: {split: [{percent: %d, tags: c}], route: {frontend: f, hosts: %s}}}";
        renderer = new ConfigRenderer(
                ConfigReader.parse(Path.of("/in.yaml"), text.formatted(10, "a")), HaproxyVersion.MIN_SUPPORTED);
        for (int pass = 0; pass < 100; pass++) {
            pass(false);
        }

        renderer = new ConfigRenderer(
                ConfigReader.parse(Path.of("/in.yaml"), text.formatted(percent, host)), HaproxyVersion.MIN_SUPPORTED);

        assertThat(pass(false).needsReload()).isEqualTo(reloads);
    }

    @Test
    void storedStructureRendersSameConfigurationWithoutTheToken(@TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("t"), "defaults\n@defaults\n");
        ControllerConfig config = ConfigReader.parse(directory.resolve("in.yaml"), """
                token: the-secret
                haproxy: {template: t, trusted_proxies: [10.0.0.0/8], global: [nbthread 1], stats_page: "http://a/"}
                frontends:
                  f: {bind: ":80", redirect_https: true}
                  g: {bind: ":443", default: web, tls: {certificate: a.pem}}
                services:
                  web: {backup: dc2, split: [{percent: 5, tags: canary}], server_tls: {ca: ca.pem}, on_empty: keep}
                publish: [{tag: t, frontend: g, host: "{name}.org", slots: 4, check: {path: /x}}]
                """);
        Structure structure = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED)
                .structure(Map.of())
                .withSource(ConfigSource.of(config));
        Path file = directory.resolve("structure.json");

        StoredJson.writePrivate(file, structure);

        assertThat(StoredJson.read(file, Structure.class).source().completedBy(config))
                .isEqualTo(config);
        assertThat(file).content().doesNotContain("the-secret");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("rw-------");
    }

    /** Plans for a file. The accepted configuration follows the running structure, as in the reconciler. */
    private Plan plan(ConfigRenderer file, Observation seen, Function<ServiceConfig, View> views) {
        Structure running = state.running();
        accepted = Stream.concat(Stream.of(file, accepted), EDITS.stream())
                .filter(each -> each != null
                        && running != null
                        && ConfigSource.of(each.config()).equals(running.source()))
                .findFirst()
                .orElse(null);
        var configs =
                new Renderers.Choice(accepted, file.equals(accepted) ? null : new Candidate(file, true, null, true));
        return new Planner(configs, services -> services.stream().map(views).toList(), seen, state, history).plan(now);
    }

    private static View view(ServiceConfig service, boolean isKnown, List<DesiredServer> instances) {
        Instant lastResponseAt = isKnown ? Instant.EPOCH : null;
        return new View(
                service,
                isKnown,
                instances,
                Set.of(),
                Set.of(),
                List.of(),
                Set.of(),
                lastResponseAt,
                isKnown ? null : "refused",
                null,
                false);
    }

    private List<Integer> ports(String backend) {
        return servers.getOrDefault(backend, List.of()).stream()
                .filter(Slot::isInService)
                .map(slot -> slot.endpoint().port())
                .toList();
    }

    private void disturb() {
        switch (random.nextInt(40)) {
            case 0, 1 ->
                desired.put(
                        "web",
                        random.ints(random.nextInt(20), 2, 40)
                                .distinct()
                                .mapToObj(PlanTest::instance)
                                .toList());
            case 2, 3 -> desired.put("db", List.of(instance(++lastWriter + 1)));
            case 4 -> {
                renderer = EDITS.get(random.nextInt(EDITS.size()));
                state = state.withoutRejection();
            }
            case 5 -> load();
            default -> {}
        }
    }

    private Plan pass(boolean isFaulty) {
        now += Duration.ofMillis(200).toNanos();
        Worker worker = pid == 0
                ? null
                : new Worker(
                        pid,
                        loaded,
                        Optional.empty(),
                        Map.copyOf(servers),
                        Map.copyOf(servers),
                        Set.of(),
                        Map.of(),
                        isFaulty && random.nextBoolean());
        if (worker != null) {
            worker = history.observe(worker, renderer::checkInterval, now);
        }
        var written = onDisk == null
                ? new ConfigWriter.Written(0, null, null)
                : new ConfigWriter.Written(onDisk.structure().version(), onDisk.layout(), null);
        var seen = new Observation(
                worker, previous, false, true, new Processes(1, failed, Set.of(pid), Set.of()), written, validation);
        Plan plan = plan(renderer, seen, service -> view(service, true, desired.get(service.key())));
        state = plan.reload();
        previous = worker;
        queued = plan.files();
        plan.changes().forEach(this::apply);
        boolean lacksSuccessor = !desired.get("web").isEmpty()
                && ports("web").stream().map(PlanTest::instance).noneMatch(desired.get("web")::contains);
        kept = lacksSuccessor ? ports("web") : List.of();
        for (SlotPlan handover : plan.safeHandovers()) {
            if (handover.removals().isEmpty()) {
                handover.additions().forEach(this::apply);
                lastEnabledWriter = desired.get("db").getFirst().endpoint().port();
            }
        }
        if (state.action() == ReloadState.Action.VALIDATE) {
            validation = null;
        } else if (validation == null && random.nextInt(3) == 0) {
            validation = new Validation(isFaulty && random.nextInt(5) == 0 ? "invalid" : null);
        }
        if (state.action() == ReloadState.Action.RELOAD || pid == 0) {
            switch (isFaulty ? random.nextInt(5) : 2) {
                case 0 -> failed++;
                case 1 -> {}
                default -> load();
            }
        }
        if (queued != null && random.nextInt(3) == 0) {
            onDisk = queued;
        }
        return plan;
    }

    /** Starts a new worker from the file. */
    private void load() {
        if (onDisk == null) {
            return;
        }
        pid++;
        failed = 0;
        loaded = onDisk.structure().version();
        onDisk.structure()
                .backends()
                .forEach((key, backend) -> servers.put(
                        key,
                        IntStream.rangeClosed(1, backend.slots())
                                .mapToObj(number -> {
                                    DesiredServer instance =
                                            onDisk.layout().of(key).get(number);
                                    return slot(
                                            number,
                                            instance == null ? Endpoint.UNUSED : instance.endpoint(),
                                            instance != null);
                                })
                                .toList()));
    }

    private static Slot slot(int number, Endpoint endpoint, boolean isInService) {
        return new Slot(
                1, number, "srv" + number, endpoint, isInService ? 0 : 1, isInService ? 2 : 0, 1, 9, 0, false, 0);
    }

    private void apply(SlotChange change) {
        for (SlotChange.Command command : change.commands()) {
            String[] words = command.text().split("[ /]");
            if (words[0].equals("set")) {
                List<Slot> slots = new ArrayList<>(servers.get(words[2]));
                Slot slot = slots.get(Integer.parseInt(words[3].substring(3)) - 1);
                slots.set(
                        slot.id() - 1,
                        words[4].equals("addr")
                                ? slot(
                                        slot.id(),
                                        new Endpoint(InetAddress.ofLiteral(words[5]), Integer.parseInt(words[7])),
                                        slot.isInService())
                                : slot(slot.id(), slot.endpoint(), words[5].equals("ready")));
                servers.put(words[2], slots);
            }
        }
    }
}
