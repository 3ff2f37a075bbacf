package registry.server.members;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.Session;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.SerfHealth;
import registry.server.fsm.Fsm;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * Applies the commands that a host's agents and the leader propose, in random order, while the host fails, returns, is
 * renamed and is reinstalled, and snapshots are restored. After each command, the catalog must match a model.
 */
class NodeOwnershipTest {
    private State state;
    private String id;
    private String name;

    /** The services that the current installation has registered. */
    private final Set<String> owned = new HashSet<>();

    /** The services whose check has passed since the node last failed. */
    private final Set<String> confirmed = new HashSet<>();

    private boolean hasSession;

    @Test
    void onlyCurrentResultsOfTheCurrentInstallationPass() {
        long first = Long.getLong("registry.seed", 1);
        for (long seed = first; seed < first + 300; seed++) {
            var random = new Random(seed * 0x9E3779B97F4A7C15L);
            List<String> trace = new ArrayList<>();
            state = State.empty();
            name = "host";
            install(random);
            markAlive();
            for (int step = 0; step < 12; step++) {
                trace.add(act(random, step));
                if (!hasFailed()) {
                    assertThat(services(false)).as("seed %d: %s", seed, trace).isEqualTo(owned);
                    assertThat(services(true)).as("seed %d: %s", seed, trace).isEqualTo(confirmed);
                }
                assertThat(state.table(SessionTable.SESSIONS).rows().values())
                        .as("seed %d: %s", seed, trace)
                        .extracting(row -> row.session().node())
                        .isEqualTo(hasSession ? List.of(name) : List.of());
            }
        }
    }

    @Test
    void outdatedResultHasTheTimeOfTheFailure() {
        state = State.empty();
        name = "host";
        install(new Random(1));
        register(null, List.of(SerfHealth.passing(name).with(c -> c.checkId = "disk")));
        Instant failure = Instant.parse("2026-03-01T10:00:00Z");
        register(null, List.of(SerfHealth.critical(name).with(c -> c.since = failure)));

        markAlive();

        assertThat(CatalogTable.check(state, name, "disk").since()).isEqualTo(failure);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void sessionSurvivesAnOutdatedResultButNotTheNextFailure(boolean isAgentFirst) {
        state = State.empty();
        name = "host";
        install(new Random(1));
        report(HealthCheck.PASSING, "");
        createSession("disk");
        fail();

        if (isAgentFirst) {
            report(HealthCheck.CRITICAL, HealthCheck.OUTDATED_OUTPUT);
        }
        markAlive();
        report(HealthCheck.CRITICAL, HealthCheck.OUTDATED_OUTPUT);
        assertThat(state.table(SessionTable.SESSIONS).rows()).hasSize(1);

        report(HealthCheck.CRITICAL, "disk full");
        assertThat(state.table(SessionTable.SESSIONS).rows()).isEmpty();
    }

    private void report(String status, String output) {
        HealthCheck check = HealthCheck.of(c -> {
            c.checkId = "disk";
            c.status = status;
            c.output = output;
        });
        register(null, List.of(check));
    }

    @Test
    void registrationThatSkipsItsNodeDoesNotAffectTheNodeWithItsId() {
        state = State.empty();
        name = "other";
        install(new Random(1));
        markAlive();
        name = "host";
        install(new Random(2));
        register(null, List.of(SerfHealth.passing(name).with(c -> c.checkId = "disk")));
        fail();

        var forged = new Node(id, "other", "10.0.0.1", "dc1", null, null, null, 0, 0);
        List<HealthCheck> checks = List.of(SerfHealth.passing("other"));
        apply(new CatalogOp.Register(CatalogRegistration.on(forged, null, checks, true), true));

        assertThat(CatalogTable.check(state, name, "disk").status()).isEqualTo(HealthCheck.PASSING);
    }

    private String act(Random random, int step) {
        return switch (random.nextInt(7)) {
            case 0 -> {
                fail();
                yield "fail";
            }
            case 1 -> {
                markAlive();
                yield "return";
            }
            case 2 -> {
                name = "host" + step;
                boolean isTaken = random.nextBoolean();
                if (isTaken) {
                    addFailedNode(new UUID(0, step).toString());
                }
                register(null, List.of());
                yield isTaken ? "rename to a failed node's name" : "rename";
            }
            case 3 -> {
                fail();
                install(random);
                register(null, List.of());
                yield "reinstall";
            }
            case 4 -> {
                apply(new RestoreChecks());
                if (hasFailed()) {
                    // The restored indexes no longer show which results followed the failure.
                    confirmed.clear();
                }
                yield "restore";
            }
            default -> {
                String service = "web" + random.nextInt(3);
                HealthCheck check = HealthCheck.of(c -> {
                    c.checkId = service;
                    c.serviceId = service;
                    c.status = HealthCheck.PASSING;
                    c.output = "result " + step;
                });
                register(NodeService.of(service, service, List.of(), null, 80), List.of(check));
                owned.add(service);
                confirmed.add(service);
                createSession(service);
                yield "report " + service;
            }
        };
    }

    private void install(Random random) {
        id = new UUID(random.nextLong(), random.nextLong()).toString();
        owned.clear();
        confirmed.clear();
        hasSession = false;
    }

    /** Adds another host's failed node under the current name, with a service and a session. */
    private void addFailedNode(String otherId) {
        var node = new Node(otherId, name, "10.0.0.2", "dc1", null, null, null, 0, 0);
        NodeService service = NodeService.of("other", "other", List.of(), null, 80);
        List<HealthCheck> checks = List.of(SerfHealth.critical(name));
        apply(new CatalogOp.Register(CatalogRegistration.on(node, service, checks, false)));
        var session = new Session("other", "", name, 0, Session.RELEASE, "", List.of(), null, 1, 1);
        apply(new PutSession(session));
    }

    private void fail() {
        if (!hasFailed()) {
            register(null, List.of(SerfHealth.critical(name)));
            confirmed.clear();
        }
    }

    private void markAlive() {
        register(null, List.of(SerfHealth.passing(name)));
    }

    /** Creates a session that depends on a service's check, but not on serfHealth. */
    private void createSession(String checkId) {
        var session = new Session("s", "", name, 0, Session.RELEASE, "", List.of(checkId), null, 1, 1);
        apply(new PutSession(session));
        hasSession = true;
    }

    private record PutSession(Session session) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            tx.put(SessionTable.SESSIONS, new SessionRow(session, 0, 0));
            return true;
        }
    }

    /** Gives all checks the same index, as a snapshot restore does. */
    private record RestoreChecks() implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            for (HealthCheck check :
                    List.copyOf(tx.table(CatalogTable.CHECKS).rows().values())) {
                tx.put(CatalogTable.CHECKS, check.with(c -> c.modifyIndex = tx.index()));
            }
            return true;
        }
    }

    private void register(NodeService service, List<HealthCheck> checks) {
        var node = new Node(id, name, "10.0.0.1", "dc1", null, null, null, 0, 0);
        apply(new CatalogOp.Register(CatalogRegistration.on(node, service, checks, false), true));
    }

    private void apply(Op<?> op) {
        State next = Fsm.after(state, state.index() + 1, 0, op);
        assertThat(next).as("%s must not be rejected", op).isNotSameAs(state);
        state = next;
    }

    private boolean hasFailed() {
        return !isPassing(HealthCheck.SERF_HEALTH);
    }

    private boolean isPassing(String checkId) {
        return CatalogTable.check(state, name, checkId).status().equals(HealthCheck.PASSING);
    }

    private Set<String> services(boolean passingOnly) {
        Set<String> services = new HashSet<>();
        state.table(CatalogTable.INSTANCES).rows().values().forEach(each -> services.add(each.id()));
        services.removeIf(service -> passingOnly && !isPassing(service));
        return services;
    }
}
