package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.ServiceDefinition;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;

/**
 * Runs anti-entropy in virtual time with random local changes, failures and reordered messages. Every local change has
 * a version, which is stored as a service's port, a check's output or the node's metadata.
 */
@Isolated
class CatalogSyncSimulationTest {
    private static final Logger log = (Logger) LoggerFactory.getLogger("registry.agent.local");

    @BeforeEach
    void muteExpectedWarnings() {
        log.setLevel(Level.ERROR);
    }

    @AfterEach
    void restoreLogLevel() {
        log.setLevel(null);
    }

    @Test
    void convergesAndNeverOverwritesNewerState() {
        run(0, 200, false);
        run(2202, 1, false);
        run(3763, 1, false);
        run(1_000_221, 1, false);
        run(2_006_624, 1, false);
        run(2_017_051, 1, false);
        run(3_017_981, 1, false);
        run(3_087_873, 1, false);
        run(20_263_361, 1, false);
        run(20_265_105, 1, false);
        run(20_270_434, 1, false);
        run(246_593_352, 1, false);
    }

    @Test
    void convergesDespiteOtherClientsAndAbandonedWrites() {
        run(0, 200, true);
    }

    @Test
    void forgetsEntriesThatCameAndWentWhileServersWereUnreachable() {
        for (long seed = 0; seed < 20; seed++) {
            new Simulation(seed, false).runWithoutServers();
        }
    }

    @Test
    void agentWithoutTokenRarelyRewritesItsServicesAndRecoversWithAToken() {
        for (long seed = 0; seed < 20; seed++) {
            new Simulation(seed, false).runWithoutAgentToken();
        }
    }

    @Tag("soak")
    @Test
    void holdsForManyRandomSeeds() {
        long first = Long.getLong("registry.seed", System.nanoTime());
        run(first, 5_000, false);
        run(first, 5_000, true);
    }

    private static void run(long firstSeed, int count, boolean hasOtherWriters) {
        for (long seed = firstSeed; seed < firstSeed + count; seed++) {
            try {
                new Simulation(seed, hasOtherWriters).run();
            } catch (AssertionError e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static final class Simulation {
        private static final List<String> SERVICE_IDS = List.of("a", "b", "c");
        private static final List<String> CHECK_IDS = List.of("x", "y", "z");
        private static final Registrant CLIENT = Registrant.startup(LocalState.Source.API);

        private final VirtualClock clock = new VirtualClock();
        private final SplittableRandom random;
        private final boolean hasOtherWriters;
        private final SimulatedCatalog catalog;
        private final LocalTables tables = new LocalTables(node(0), source -> "");
        private final CatalogSync sync;
        private final List<CompletableFuture<?>> requests = new ArrayList<>();

        /** The newest version of each entry that the agent has written to the catalog. */
        private final Map<String, Integer> written = new HashMap<>();

        /** The newest version of each entry whose push was reported to a client as successful. */
        private final Map<String, Integer> acknowledged = new HashMap<>();

        /** The version since which each local entry has existed with its current owner. */
        private final Map<String, Integer> existsSince = new HashMap<>();

        /**
         * The name in the last write of each service, and the service in the last write of each check. It is kept after
         * a removal, because the agent may not know that the removal succeeded.
         */
        private final Map<String, String> owners = new HashMap<>();

        /** The entries to which the request being served gives another owner, or for which it repeats a lost move. */
        private final Set<String> moving = new HashSet<>();

        /** The entries for which every write of a move has lost its response, with the number of full syncs since. */
        private final Map<String, Integer> lostMoves = new HashMap<>();

        /** The services that have had their own token. */
        private final Set<String> hadToken = new HashSet<>();

        private Map<String, String> rejections = Map.of();
        private int version;

        Simulation(long seed, boolean hasOtherWriters) {
            this.random = new SplittableRandom(seed);
            this.hasOtherWriters = hasOtherWriters;
            this.catalog = new SimulatedCatalog(clock, random);
            var client = new CatalogClient(catalog, tables::node, catalog);
            this.sync = new CatalogSync(tables, client, all -> rejections = all, _ -> {}, clock, random);
        }

        void run() {
            catalog.failureRate = List.of(0.0, 0.0, 0.05, 0.3).get(random.nextInt(4));
            catalog.appliesAbandonedWrites = hasOtherWriters;
            if (hasOtherWriters) {
                catalog.beforeQuery = () -> changeCatalog(10);
            } else {
                catalog.beforeWrite = this::checkOrder;
            }
            catalog.afterRequest = this::recordOutcome;
            sync.start(_ -> {}, _ -> expireLostMoves());
            for (int steps = random.nextInt(5, 60); steps > 0; steps--) {
                changeLocalState();
                if (hasOtherWriters) {
                    changeCatalog(3);
                }
                clock.advance(Duration.ofMillis(random.nextInt(random.nextInt(3) == 0 ? 2_000 : 10)));
                if (!hasOtherWriters) {
                    checkThatNoOldTagsWereAdopted();
                }
            }
            catalog.failureRate = 0;
            catalog.beforeQuery = () -> {};

            // This is too short for the periodic full sync, which would hide a lost change.
            clock.advance(Duration.ofSeconds(90));
            assertThat(describe(catalog.node(), catalog.services(), catalog.checks()))
                    .isEqualTo(describeLocalState());
            assertThat(rejections).isEmpty();
            for (CompletableFuture<?> request : requests) {
                assertThat(request).isDone();
                request.join();
            }

            int writes = catalog.writes;
            clock.advance(Duration.ofMinutes(11));
            assertThat(catalog.writes).as("writes after convergence").isEqualTo(writes);
            sync.close();
        }

        void runWithoutServers() {
            sync.start(_ -> {}, _ -> {});
            clock.advance(Duration.ofSeconds(10));
            catalog.failureRate = 1;
            for (version = 1; version <= 50; version++) {
                String id = "job-" + version;
                registerService(id);
                commit(tables.putCheck(CLIENT, check("node-" + id, "")));
                commit(tables.removeService(CLIENT.authority(), id));
                commit(tables.removeCheck(CLIENT.authority(), "node-" + id));
                // As in LocalState, a client waits for the push of each change.
                requests.add(sync.syncNow(id));
                requests.add(sync.syncNow(LocalTables.NODE));
                clock.advance(Duration.ofSeconds(10));
            }
            catalog.failureRate = 0;
            catalog.writes = 0;
            clock.advance(Duration.ofSeconds(90));
            assertThat(catalog.writes).as("writes after the outage").isZero();
            assertThat(rejections).isEmpty();
            sync.close();
        }

        void runWithoutAgentToken() {
            catalog.hasAgentToken = false;
            catalog.apply(new CatalogOp.Register(CatalogRegistration.on(node(0), null, List.of(), false)));
            ServiceDefinition plain = LocalFixture.service("a", "web");
            tables.putService(CLIENT, plain.with("web", List.of(), plain.weights()), List.of(), false);
            sync.start(_ -> {}, _ -> {});
            clock.advance(Duration.ofSeconds(15));
            catalog.writes = 0;
            clock.advance(Duration.ofMinutes(5));
            assertThat(catalog.writes).as("writes in five minutes").isLessThanOrEqualTo(11);
            assertThat(rejections.get(LocalTables.NODE)).contains("node:write");

            // As after a reload. The agent must start watching before its next slow retry.
            catalog.hasAgentToken = true;
            sync.scheduleSync();
            catalog.apply(deregistration("a", ""));
            clock.advance(Duration.ofSeconds(15));
            assertThat(catalog.services()).hasSize(1);
            assertThat(rejections).isEmpty();
            sync.close();
        }

        private void changeLocalState() {
            version++;
            String serviceId = pick(SERVICE_IDS);
            String checkId = pick(CHECK_IDS);
            String owner = random.nextInt(4) == 0 ? "" : serviceId;
            switch (random.nextInt(10)) {
                case 0, 1 -> registerService(serviceId);
                case 2 -> commit(tables.removeService(CLIENT.authority(), serviceId));
                case 3 -> commit(tables.putCheck(CLIENT, check(checkId, owner)));
                case 4 -> commit(tables.removeCheck(CLIENT.authority(), checkId));
                case 5 -> {
                    commit(tables.removeCheck(CLIENT.authority(), checkId));
                    commit(tables.putCheck(CLIENT, check(checkId, owner)));
                }
                case 6 -> {
                    tables.node(node(version));
                    sync.scheduleSync();
                }
                default -> {
                    LocalCheck check = tables.checkEntry(checkId);
                    if (check != null) {
                        setResult(check);
                        schedule(check.group());
                    }
                }
            }
        }

        private void registerService(String id) {
            String name = pick(List.of("web", "web", "db"));
            ServiceDefinition plain =
                    LocalFixture.service(id, name, version, List.of("v" + version), random.nextBoolean());
            ServiceDefinition service = plain.with(random.nextBoolean() ? name : "", List.of(), plain.weights());
            if (!service.token().isEmpty()) {
                hadToken.add(id);
            }
            LocalService old = tables.serviceEntry(id);
            if (old == null || !old.definition.name().equals(name)) {
                existsSince.put(id, version);
            }
            List<CheckDefinition> checks = random.nextBoolean() ? List.of(check(pick(CHECK_IDS), id)) : List.of();
            commit(tables.putService(CLIENT, service, checks, random.nextBoolean()));
        }

        private CheckDefinition check(String id, String serviceId) {
            return Checks.onService(Checks.ttl(id, Duration.ofSeconds(version)), serviceId);
        }

        private void commit(ChangeSet change) {
            if (change != null) {
                for (LocalCheck check : change.created()) {
                    setResult(check);
                    existsSince.put(check.id(), version);
                }
                sync.invalidate(change);
                change.groups().forEach(this::schedule);
            }
        }

        private void setResult(LocalCheck check) {
            CheckStatus status = pick(List.of(PASSING, CRITICAL));
            LocalFixture.setResult(check, status, "" + version, clock);
        }

        private void schedule(String group) {
            if (random.nextBoolean()) {
                sync.scheduleSync(group);
                return;
            }
            SyncEntry requested = tables.desiredState(group);
            int requestedVersion = version;
            requests.add(sync.syncNow(group).thenAccept(succeeded -> {
                if (succeeded && !hasOtherWriters) {
                    checkArrived(requested, requestedVersion);
                }
            }));
        }

        /** Checks that a successful push has delivered each entry that still exists locally. */
        private void checkArrived(SyncEntry requested, int requestedVersion) {
            versions(requested.service(), requested.checks()).forEach((id, entryVersion) -> {
                if (existsLocallySince(id, requestedVersion - 1)
                        || (existsLocallySince(id, entryVersion) && version == requestedVersion)) {
                    assertThat(written.getOrDefault(id, 0))
                            .as("version of %s after its push", id)
                            .isGreaterThanOrEqualTo(entryVersion);
                    acknowledged.merge(id, entryVersion, Math::max);
                }
            });
        }

        private void checkOrder(CatalogOp op) {
            if (op instanceof CatalogOp.Register register) {
                CatalogRegistration registration = register.registration();
                Map<String, Integer> versions = versions(registration.service(), registration.checks());
                if (!registration.skipNodeUpdate()) {
                    versions.put(
                            "node", Integer.parseInt(registration.nodeMeta().get("version")));
                }
                recordMoves(registration);
                versions.forEach((id, sent) -> {
                    assertThat(sent).as("version of %s", id).isGreaterThanOrEqualTo(written.getOrDefault(id, 0));
                    written.put(id, sent);
                });
            } else if (op instanceof CatalogOp.Deregister(CatalogDeregistration target)) {
                String id = target.serviceId() + target.checkId();
                assertThat(acknowledged.containsKey(id) && existsLocallySince(id, acknowledged.get(id)))
                        .as("a deregistration removes the acknowledged %s", id)
                        .isFalse();
                String group = target.checkId().isEmpty() ? id : owners.get(id);
                if (lostMoves.containsKey(id) && (hadToken.contains(group) || rejections.containsKey(group))) {
                    // The agent may not know that the move succeeded. It then removes the previous owner's entry,
                    // because the group's token may not replace it, or because the servers reject the group. The
                    // same would happen if the requests had been lost, and no client has been told of a success.
                    return;
                }
                assertThat(written.containsKey(id) && existsLocallySince(id, written.get(id)))
                        .as("an old deregistration removes the current %s", id)
                        .isFalse();
            }
        }

        private void recordMoves(CatalogRegistration registration) {
            if (registration.service() != null) {
                recordOwner(registration.service().id(), registration.service().service());
            }
            registration.checks().forEach(check -> recordOwner(check.checkId(), check.serviceId()));
        }

        private void recordOwner(String id, String owner) {
            String oldOwner = owners.put(id, owner);
            if (lostMoves.containsKey(id) || (oldOwner != null && !oldOwner.equals(owner))) {
                moving.add(id);
            }
        }

        private void recordOutcome(boolean isResponseLost) {
            for (String id : moving) {
                lostMoves.compute(id, (_, _) -> isResponseLost ? 0 : null);
            }
            moving.clear();
        }

        /**
         * Forgets the moves that the agent must know by now. The first read after a move may have started before it,
         * and a push in flight may have been planned before the second.
         */
        private void expireLostMoves() {
            lostMoves.replaceAll((_, syncs) -> syncs + 1);
            lostMoves.values().removeIf(syncs -> syncs >= 2 && catalog.isIdle());
        }

        private boolean existsLocallySince(String id, int sinceVersion) {
            return (tables.serviceEntry(id) != null || tables.checkEntry(id) != null)
                    && existsSince.get(id) <= sinceVersion;
        }

        private static Map<String, Integer> versions(NodeService service, List<HealthCheck> checks) {
            Map<String, Integer> versions = new HashMap<>();
            if (service != null) {
                versions.put(service.id(), service.port());
            }
            checks.stream()
                    .filter(check -> !check.output().equals(CatalogCopy.REPLACED_OUTPUT))
                    .forEach(check -> versions.put(check.checkId(), Integer.parseInt(check.output())));
            return versions;
        }

        private void checkThatNoOldTagsWereAdopted() {
            for (LocalService service : tables.allServices()) {
                assertThat(service.view.tags()).isEqualTo(service.definition.tags());
            }
        }

        /** Changes the catalog as another client, in one of {@code odds} calls. */
        private void changeCatalog(int odds) {
            if (random.nextInt(odds) != 0) {
                return;
            }
            String id = pick(SERVICE_IDS);
            HealthCheck check = HealthCheck.of(c -> {
                c.checkId = pick(CHECK_IDS);
                c.serviceId = random.nextBoolean() ? id : "";
            });
            var service = NodeService.of(id, pick(List.of("web", "other")), List.of("t"), null, 0);
            catalog.apply(
                    switch (random.nextInt(6)) {
                        case 0 -> deregistration("", "");
                        case 1 -> deregistration(id, "");
                        case 2 -> deregistration("", check.checkId());
                        default ->
                            new CatalogOp.Register(
                                    CatalogRegistration.on(node(-1), service, List.of(check), random.nextBoolean()));
                    });
        }

        private static CatalogOp deregistration(String serviceId, String checkId) {
            return new CatalogOp.Deregister(new CatalogDeregistration("dc1", "n1", serviceId, checkId));
        }

        private SortedSet<String> describeLocalState() {
            List<NodeService> services = tables.services().values().stream()
                    .map(ServiceMapper::nodeService)
                    .toList();
            return describe(tables.node(), services, List.copyOf(tables.checks().values()));
        }

        private static SortedSet<String> describe(Node node, List<NodeService> services, List<HealthCheck> checks) {
            var lines = new TreeSet<String>();
            lines.add("node " + (node == null ? null : node.meta()));
            services.forEach(s -> lines.add("%s %s %d %s".formatted(s.id(), s.service(), s.port(), s.tags())));
            checks.forEach(c -> lines.add(String.join(" ", c.checkId(), c.serviceId(), c.status(), c.output())));
            return lines;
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
