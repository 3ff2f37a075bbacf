package registry.haproxy.reconcile;

import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import registry.common.task.Clock;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.Selection;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.ConfigWriter.Contents;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.Observation.Validation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;
import registry.haproxy.status.EditVerdict;

/**
 * A base class for tests that run the real {@link Planner}, {@link EditState} and {@link ReloadState} against a
 * simulated HAProxy, with slow and failed validations, slow writes, and lost and failed reloads.
 */
abstract class PlanSimulation {
    static final long SEED = Long.getLong("registry.seed", 1);
    private static final Path FILE = Path.of("/haproxy.cfg");

    final SplittableRandom random = new SplittableRandom(SEED);
    final Map<String, List<DesiredServer>> desired = new HashMap<>(Map.of("web", List.of(), "db", List.of()));
    final Map<String, List<Slot>> servers = new HashMap<>();
    EditState edit;
    ReloadState state = new ReloadState(FILE, null, null, 0);
    Contents onDisk;
    long loaded;
    List<Integer> kept = List.of();
    int lastEnabledWriter;
    int reloadRequests;

    boolean isAgentUp = true;
    boolean hasMaster = true;
    boolean isStopped;
    String obstacle;
    Predicate<Structure> isValid = _ -> true;
    Predicate<Structure> canLoad = _ -> true;

    private final SlotHistory history = new SlotHistory();
    private final Set<Selection> answered = new HashSet<>();
    private final DesiredState unused = new DesiredState(Path.of("/nonexistent"), Clock.SYSTEM);
    private Configurations configurations;
    private Structure validating;
    private Validation validation;
    private Worker previous;
    private long pid;
    private long failedStart;
    private int failed;
    private boolean isRunning;
    private long now;

    static ControllerConfig parse(String text) {
        return ConfigReader.parse(Path.of("/in.yaml"), text);
    }

    /** Returns a configuration. Other retries need a reload, and another tag needs a query. */
    static ControllerConfig config(int retries, String tag) {
        return parse("""
                services:
                  web: {bind: ":80", backend: [retries %d]}
                  db: {bind: ":81", mode: tcp, single_writer: true}
                  tagged: {tags: [%s]}
                """.formatted(retries, tag));
    }

    /** Returns an instance. Its port identifies it, and a later writer has a higher port. */
    static DesiredServer instance(int port) {
        return new DesiredServer(new Endpoint(InetAddress.ofLiteral("10.0.0.1"), port), 1, false, "n/" + port);
    }

    /** Starts or restarts the controller. */
    void start(ControllerConfig file) {
        configurations = new Configurations(file, state.running(), unused, () -> {});
        state = new ReloadState(FILE, state.onDisk(), state.running(), now);
        String triedEdit = edit == null ? null : edit.triedEdit();
        edit = EditState.start(configurations.reading(), triedEdit, state.running() == null, now);
        previous = null;
    }

    /** Makes the controller read its file again. */
    void read(ControllerConfig file) {
        configurations.update(file, List.of());
        state = state.retrying();
        edit = edit.read(configurations.reading(), now);
    }

    void readInvalid() {
        configurations.recordInvalid("unknown key");
        edit = edit.read(configurations.reading(), now);
    }

    void stopHaproxy() {
        isRunning = false;
        isStopped = true;
    }

    EditVerdict verdict() {
        return edit.verdict(1, state, obstacle);
    }

    boolean runs(ControllerConfig file) {
        return isRunning && loaded == state.running().version() && has(file).test(state.running());
    }

    static Predicate<Structure> has(ControllerConfig file) {
        return structure -> ConfigSource.of(file).equals(structure.source());
    }

    /** Runs a minute of passes without random faults. */
    void runForMinute() {
        for (int pass = 0; pass < 300; pass++) {
            pass(false);
        }
    }

    Plan plan(Observation seen, Function<ServiceConfig, View> views) {
        var configs =
                configurations.follow(edit.reading(), state.running(), seen.isTakeover(), HaproxyVersion.MIN_SUPPORTED);
        Plan plan = new Planner(
                        configs, services -> services.stream().map(views).toList(), seen, edit, state, history)
                .plan(now);
        state = plan.reload();
        edit = plan.edit().settle(plan.isServed(), obstacle);
        now += Duration.ofMillis(200).toNanos();
        return plan;
    }

    private View query(ServiceConfig service) {
        if (isAgentUp) {
            answered.add(Selection.of(service));
        }
        return view(service, answered.contains(Selection.of(service)), desired.getOrDefault(service.key(), List.of()));
    }

    static View view(ServiceConfig service, boolean isKnown, List<DesiredServer> instances) {
        Instant lastResponseAt = isKnown ? Instant.EPOCH : null;
        return new View(
                service,
                isKnown,
                instances,
                Set.of(),
                Set.of(),
                List.of(),
                List.of(),
                Set.of(),
                lastResponseAt,
                isKnown ? null : "refused",
                null,
                false,
                0);
    }

    List<Integer> ports(String backend) {
        return servers.getOrDefault(backend, List.of()).stream()
                .filter(Slot::isInService)
                .map(slot -> slot.endpoint().port())
                .toList();
    }

    Plan pass(boolean isFaulty) {
        Worker worker = !isRunning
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
            worker = history.observe(worker, _ -> Duration.ofSeconds(1), now);
        }
        var written = onDisk == null
                ? new ConfigWriter.Written(0, null, null)
                : new ConfigWriter.Written(onDisk.structure().version(), onDisk.layout(), null);
        var processes = isRunning && hasMaster ? new Processes(1, failed, Set.of(pid), Set.of()) : null;
        boolean cannotStart =
                !isRunning && state.onDisk() != null && state.onDisk().version() == failedStart;
        var seen = new Observation(
                worker, previous, false, hasMaster, processes, written, validation, "port in use", cannotStart);
        Plan plan = plan(seen, this::query);
        previous = seen.lastKnown();
        Contents queued = plan.files();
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
            validating = plan.target();
            validation = null;
        } else if (validating != null && validation == null && random.nextInt(3) == 0) {
            validation = new Validation(
                    !isValid.test(validating) || (isFaulty && random.nextInt(5) == 0) ? "invalid" : null);
        }
        boolean isRequested = state.action() == ReloadState.Action.RELOAD;
        reloadRequests += isRequested ? 1 : 0;
        if (isRequested || (!isRunning && !isStopped)) {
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
    void load() {
        if (onDisk == null) {
            return;
        }
        if (!canLoad.test(onDisk.structure())) {
            failed++;
            failedStart = onDisk.structure().version();
            return;
        }
        isRunning = true;
        failedStart = 0;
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
