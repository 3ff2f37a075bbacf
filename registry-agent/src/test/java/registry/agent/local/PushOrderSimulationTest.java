package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalTables.NODE;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;

/**
 * Checks the catalog while anti-entropy is at work. After every write, no instance is listed as healthier than it has
 * been, on the agent or in the catalog, since no request was in flight. Each change touches several services and the
 * node together, as a reload or a restart does. A service is exempt from its rejection until its next accepted push.
 */
@Isolated
class PushOrderSimulationTest {
    private static final Logger log = (Logger) LoggerFactory.getLogger("registry.agent.local");
    private static final List<String> SERVICE_IDS = List.of("a", "b", "c");
    private static final List<String> STATUSES = List.of("passing", "warning", "critical");
    private static final int CRITICAL = STATUSES.indexOf("critical");
    private static final Registrant CLIENT = Registrant.startup(LocalState.Source.API);

    /** The notes of a check that the servers reject. */
    private static final String OVERSIZED = "oversized";

    @BeforeEach
    void muteExpectedWarnings() {
        log.setLevel(Level.ERROR);
    }

    @AfterEach
    void restoreLogLevel() {
        log.setLevel(null);
    }

    @Test
    void neverListsAFailingInstanceAsHealthier() {
        run(0, 300, Simulation::run);
        run(104_223, 1, Simulation::run);
    }

    @Test
    void failureThatAlternatesBetweenNodeAndServiceIsAlwaysListed() {
        run(0, 100, Simulation::runWithAlternatingFailure);
    }

    @Tag("soak")
    @Test
    void holdsForManyRandomSeeds() {
        long first = Long.getLong("registry.seed", System.nanoTime());
        run(first, 5_000, Simulation::run);
        run(first, 2_000, Simulation::runWithAlternatingFailure);
    }

    @Test
    void sendsFailuresFirstWhenNodeChecksNeedSeveralRequests() {
        new Simulation(0).runWithManyNodeChecks();
    }

    @Test
    void registrationThatWaitsForTheNodeEndsDuringAnOutage() {
        new Simulation(0).runWithoutServers();
    }

    private static void run(long firstSeed, int count, Consumer<Simulation> scenario) {
        for (long seed = firstSeed; seed < firstSeed + count; seed++) {
            try {
                scenario.accept(new Simulation(seed));
            } catch (AssertionError e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static final class Simulation {
        private final VirtualClock clock = new VirtualClock();
        private final SplittableRandom random;
        private final SimulatedCatalog catalog;
        private final LocalTables tables = new LocalTables(node(0), source -> "");
        private final List<CompletableFuture<?>> requests = new ArrayList<>();
        private final List<String> history = new ArrayList<>();
        private final Set<String> rejectedServices = new HashSet<>();

        /** The best status with which each instance may be listed, as an index of STATUSES. */
        private final Map<String, Integer> allowed = new HashMap<>();

        private Set<String> exempt = Set.of();
        private CatalogSync sync;
        private boolean hasRejections;
        private boolean isNodeDenied;
        private boolean hasRestarted;

        Simulation(long seed) {
            random = new SplittableRandom(seed);
            catalog = new SimulatedCatalog(clock, random);
            catalog.failures = List.of(
                    ApiException.Kind.NO_LEADER,
                    ApiException.Kind.TIMEOUT,
                    ApiException.Kind.UNREACHABLE,
                    ApiException.Kind.INTERNAL);
            catalog.beforeWrite = this::admit;
            catalog.afterWrite = this::checkListedInstances;
            joinCluster();
            startAgent();
        }

        void run() {
            catalog.failureRate = pick(List.of(0.0, 0.0, 0.05, 0.3));
            hasRejections = random.nextBoolean();
            isNodeDenied = hasRejections && random.nextInt(4) == 0;
            for (int steps = random.nextInt(5, 40); steps > 0; steps--) {
                if (hasRejections && random.nextInt(4) == 0) {
                    String id = pick(SERVICE_IDS);
                    if (!rejectedServices.remove(id)) {
                        rejectedServices.add(id);
                    }
                }
                change(random.nextInt(8) == 0);
                advance(Duration.ofMillis(random.nextInt(pick(List.of(10, 100, 5_000)))));
            }
            catalog.failureRate = 0;
            advance(Duration.ofSeconds(90));
            checkThatRejectionsHoldNothingBack();
            assertThat(requests).allMatch(CompletableFuture::isDone);

            hasRejections = false;
            advance(Duration.ofSeconds(90));
            assertThat(describe(catalog.checks().stream())).isEqualTo(describe(tables.checks().values().stream()));
            sync.close();
        }

        /** Changes faster than the requests complete, so the agent's copy is often outdated. */
        void runWithAlternatingFailure() {
            catalog.failureRate = pick(List.of(0.0, 0.2));
            commit(tables.putService(CLIENT, LocalFixture.service("a", "a"), List.of(), false));
            for (int step = 0; step < 30; step++) {
                CheckDefinition failing = Checks.ttl("check" + step, Duration.ofHours(1));
                commit(tables.removeCheck(CLIENT.authority(), "check" + (step - 1)));
                commit(tables.putCheck(CLIENT, Checks.onService(failing, pick(List.of(NODE, "a")))));
                history.add("agent " + describe(tables.checks().values().stream()));
                advance(Duration.ofMillis(random.nextInt(pick(List.of(50, 2_000)))));
            }
            sync.close();
        }

        void runWithManyNodeChecks() {
            commit(tables.putService(CLIENT, LocalFixture.service("a", "a"), List.of(), false));
            for (String failing : List.of("0", "150", "299", "75", "225", "1")) {
                for (int i = 0; i < 300; i++) {
                    commit(tables.putCheck(CLIENT, Checks.ttl("" + i, Duration.ofHours(1))));
                    setStatus(tables.checkEntry("" + i), failing.equals("" + i) ? "critical" : "passing");
                }
                advance(Duration.ofSeconds(30));
            }
            assertThat(catalog.services()).hasSize(1);
            sync.close();
        }

        void runWithoutServers() {
            advance(Duration.ofSeconds(10));
            catalog.failureRate = 1;
            commit(tables.putCheck(CLIENT, Checks.ttl("maintenance", Duration.ofHours(1))));
            for (String id : SERVICE_IDS) {
                commit(tables.putService(CLIENT, LocalFixture.service(id, id), List.of(), false));
                var pushed = sync.syncNow(id);
                advance(Duration.ofSeconds(10));
                assertThat(pushed).isCompletedWithValue(false);
            }
            catalog.failureRate = 0;
            advance(Duration.ofSeconds(30));
            assertThat(catalog.services()).hasSameSizeAs(SERVICE_IDS);
            sync.close();
        }

        private void joinCluster() {
            catalog.apply(new CatalogOp.Register(CatalogRegistration.on(node(-1), null, List.of(), false)));
        }

        private void startAgent() {
            var client = new CatalogClient(catalog, tables::node, catalog);
            sync = new CatalogSync(tables, client, all -> exempt = all.keySet(), _ -> {}, clock, random);
            exempt = Set.of();
            sync.start(_ -> {}, _ -> {});
        }

        /** Changes the tables in one step, while the agent is running or stopped. */
        private void change(boolean restarts) {
            if (restarts) {
                history.add("restart");
                hasRestarted = true;
                sync.close();
            }
            for (int edits = random.nextInt(1, 5); edits > 0; edits--) {
                edit();
            }
            if (restarts) {
                if (random.nextBoolean()) {
                    catalog.apply(new CatalogOp.Deregister(new CatalogDeregistration("dc1", "n1", "", "")));
                    joinCluster();
                }
                startAgent();
            }
            history.add("agent " + tables.groups() + describe(tables.checks().values().stream()));
        }

        private void edit() {
            String id = pick(SERVICE_IDS);
            String owner = random.nextInt(3) == 0 ? NODE : id;
            CheckDefinition check = check(owner);
            switch (random.nextInt(12)) {
                case 0, 1, 2 -> {
                    String name = pick(List.of("web", "web", "web", "db"));
                    ServiceDefinition plain = LocalFixture.service(id, name, random.nextInt(1, 3), List.of(), false);
                    ServiceDefinition service = plain.with(pick(List.of(name, "")), List.of(), plain.weights());
                    var checks = Stream.generate(() -> check(id))
                            .limit(random.nextInt(3))
                            .toList();
                    commit(tables.putService(CLIENT, service, checks, random.nextBoolean()));
                }
                case 3 -> commit(tables.removeService(CLIENT.authority(), id));
                case 4, 5 -> commit(tables.putCheck(CLIENT, check));
                case 6, 7, 8 -> commit(tables.removeCheck(CLIENT.authority(), check.id()));
                case 9 -> {
                    tables.node(node(random.nextInt(3)));
                    sync.scheduleSync();
                }
                default -> {
                    LocalCheck entry = tables.checkEntry(check.id());
                    if (entry != null) {
                        setStatus(entry, pick(STATUSES));
                        schedule(owner);
                    }
                }
            }
        }

        /** Returns a check whose ID no other owner uses. */
        private CheckDefinition check(String owner) {
            String notes = owner.equals(NODE) && random.nextInt(5) == 0 ? OVERSIZED : "";
            String status = pick(List.of("passing", "warning", "critical", "critical"));
            return Checks.check(
                    owner + ":" + random.nextInt(2),
                    json -> json.put("TTL", "1h")
                            .put("ServiceID", owner)
                            .put("Notes", notes)
                            .put("Status", status));
        }

        private void setStatus(LocalCheck check, String status) {
            LocalFixture.setResult(check, CheckStatus.parse(status).orElseThrow(), "", clock);
        }

        private void commit(ChangeSet change) {
            if (change != null) {
                sync.invalidate(change);
                change.groups().forEach(this::schedule);
            }
        }

        private void schedule(String group) {
            if (random.nextBoolean()) {
                sync.scheduleSync(group);
            } else {
                requests.add(sync.syncNow(group));
            }
        }

        private void advance(Duration duration) {
            SERVICE_IDS.forEach(id -> allowed.merge(id, localSeverity(id), Math::min));
            clock.advance(duration);
            if (catalog.isIdle()) {
                SERVICE_IDS.forEach(id -> allowed.put(id, Math.min(localSeverity(id), listedSeverity(id))));
            }
        }

        private void admit(CatalogOp op) {
            if (!hasRejections || !(op instanceof CatalogOp.Register register)) {
                return;
            }
            CatalogRegistration write = register.registration();
            if ((isNodeDenied && !write.skipNodeUpdate())
                    || (write.service() != null
                            && rejectedServices.contains(write.service().id()))
                    || write.checks().stream().anyMatch(check -> rejectedServices.contains(check.serviceId()))) {
                history.add("denied");
                throw new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied");
            }
            if (write.checks().stream().anyMatch(this::isOversized)) {
                history.add("rejected");
                throw ApiException.badRequest("too large");
            }
        }

        private boolean isOversized(HealthCheck check) {
            return hasRejections && check.notes().equals(OVERSIZED);
        }

        private void checkListedInstances() {
            history.add("catalog " + listedIds() + describe(catalog.checks().stream()));
            for (String id : SERVICE_IDS) {
                if (exempt.contains(id)) {
                    allowed.merge(id, listedSeverity(id), Math::min);
                }
                if (listedSeverity(id) < allowed.get(id)) {
                    throw new AssertionError("%s is listed as %s after:%n%s"
                            .formatted(id, STATUSES.get(listedSeverity(id)), String.join("\n", lastEvents())));
                }
            }
        }

        private List<String> lastEvents() {
            return history.subList(Math.max(0, history.size() - 15), history.size());
        }

        private int localSeverity(String id) {
            List<HealthCheck> checks = tables.checksOf(id);
            if (checks.stream().anyMatch(c -> isOversized(c) && !c.status().equals("passing"))) {
                // The agent may have counted on that check to cover the failures of services.
                return severity(checks.stream().filter(c -> !isOversized(c)).toList(), NODE);
            }
            if (tables.serviceEntry(id) == null) {
                // An agent that has lost track of a removed instance finds it with its next read.
                return catalog.hasLostResponse || hasRestarted ? 0 : CRITICAL;
            }
            return severity(checks, id);
        }

        private int listedSeverity(String id) {
            return listedIds().contains(id) ? severity(catalog.checks(), id) : CRITICAL;
        }

        private List<String> listedIds() {
            return catalog.services().stream().map(NodeService::id).toList();
        }

        private static int severity(Collection<HealthCheck> checks, String serviceId) {
            return checks.stream()
                    .filter(c -> c.serviceId().isEmpty() || c.serviceId().equals(serviceId))
                    .mapToInt(check -> STATUSES.indexOf(check.status()))
                    .max()
                    .orElse(0);
        }

        private void checkThatRejectionsHoldNothingBack() {
            for (String group : List.of(NODE, "a", "b", "c")) {
                boolean exists = tables.hasGroup(group);
                boolean carriesNode = !group.equals(NODE) && tables.token(group).isEmpty();
                if (exists && (rejectedServices.contains(group) || (isNodeDenied && carriesNode))) {
                    continue;
                }
                assertThat(group.equals(NODE) || listedIds().contains(group)).isEqualTo(exists);
                assertThat(acceptedChecks(catalog.checks(), group))
                        .isEqualTo(acceptedChecks(tables.checks().values(), group));
            }
        }

        private List<String> acceptedChecks(Collection<HealthCheck> checks, String group) {
            return describe(checks.stream()
                    .filter(check -> check.serviceId().equals(group))
                    .filter(check -> {
                        LocalCheck local = tables.checkEntry(check.checkId());
                        return local == null || !isOversized(local.view());
                    }));
        }

        private static List<String> describe(Stream<HealthCheck> checks) {
            return checks.map(c -> (c.checkId() + "=" + c.status() + " " + c.notes()).strip())
                    .sorted()
                    .toList();
        }

        private static Node node(int version) {
            var meta = new TreeMap<>(Map.of("version", String.valueOf(version)));
            return new Node("", "n1", "10.0.0.1", "dc1", null, meta, null, 0, 0);
        }

        private <T> T pick(List<T> values) {
            return values.get(random.nextInt(values.size()));
        }
    }
}
