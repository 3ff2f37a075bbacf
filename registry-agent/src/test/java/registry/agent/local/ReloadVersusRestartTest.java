package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Resource;
import registry.common.acl.Rule;
import registry.common.task.VirtualClock;

/**
 * Mixes random file edits, API calls, reloads and restarts, with few IDs so that they collide and move. Before each
 * reload, a second agent starts from a copy of the database. Both must end up with the same services, checks and
 * results.
 */
@Isolated
class ReloadVersusRestartTest {
    private static final Logger log = (Logger) LoggerFactory.getLogger("registry.agent.local");
    private static final List<String> SERVICE_IDS = List.of("a", "A", "b", "c");
    private static final List<String> CHECK_IDS = List.of("x", "X", "y", "service:a");

    private final FakeServers servers = new FakeServers();
    private final List<ServiceDefinition> fileServices = new ArrayList<>();
    private final List<CheckDefinition> fileChecks = new ArrayList<>();
    private SplittableRandom random;

    @AutoClose
    private LocalFixture agent;

    @AutoClose
    private LocalFixture restarted;

    @BeforeEach
    void open(@TempDir Path dir, @TempDir Path otherDir) throws Exception {
        log.setLevel(Level.ERROR);
        var clock = new VirtualClock();
        agent = LocalFixture.open(dir, servers, clock, NO_DEFINITIONS);
        restarted = LocalFixture.open(otherDir, new FakeServers(), clock, NO_DEFINITIONS);
    }

    @AfterEach
    void restoreLogLevel() {
        log.setLevel(null);
    }

    @Test
    void reloadGivesWhatARestartGives() throws Exception {
        run(1, 300);
    }

    @Tag("soak")
    @Test
    void holdsForALongRandomSequence() throws Exception {
        run(Long.getLong("registry.seed", System.nanoTime()), 2_000);
    }

    private void run(long seed, int reloads) throws InterruptedException {
        random = new SplittableRandom(seed);
        for (int round = 0; round < reloads; round++) {
            for (int steps = random.nextInt(8); steps > 0; steps--) {
                switch (random.nextInt(3)) {
                    case 0 -> editFiles();
                    case 1 -> callApi();
                    default -> reportResults();
                }
            }
            List<String> before = describe(agent.state);
            try {
                compare();
            } catch (AssertionError e) {
                throw new AssertionError(
                        "seed %d, round %d, from %s: %s".formatted(seed, round, before, e.getMessage()), e);
            }
        }
    }

    private void compare() throws InterruptedException {
        awaitCatalog();
        Definitions files = files();
        try {
            restarted.restartFrom(agent, files);
        } catch (ApiException missingService) {
            fileChecks.removeIf(check -> !check.serviceId().isEmpty()
                    && fileServices.stream().noneMatch(s -> s.id().equalsIgnoreCase(check.serviceId())));
            files = files();
            restarted.restartFrom(agent, files);
        }
        if (random.nextInt(4) == 0) {
            agent.restart(files);
        } else {
            agent.state.reload(files);
        }
        assertThat(describe(agent.state)).isEqualTo(describe(restarted.state));
        assertThat(agent.state.checks().values())
                .as("each result is from the check's own service")
                .allMatch(check -> storedOutput(check).isEmpty()
                        || check.isSilent()
                        || check.output().equals(owner(check)));

        var checks = agent.state.checks();
        agent.state.reload(files);
        assertThat(agent.state.checks().values())
                .as("after a second reload")
                .usingRecursiveFieldByFieldElementComparatorIgnoringFields("since")
                .isEqualTo(checks.values());
    }

    private Definitions files() {
        return new Definitions(List.copyOf(fileServices), List.copyOf(fileChecks), List.of());
    }

    private void awaitCatalog() {
        LocalFixture.await(() -> assertThat(summarize(servers.checks("n1").values()))
                .isEqualTo(summarize(agent.state.checks().values())));
    }

    private static List<String> summarize(Collection<HealthCheck> checks) {
        return checks.stream()
                .map(check -> check.checkId() + " " + owner(check) + " " + check.status())
                .sorted()
                .toList();
    }

    private void editFiles() {
        switch (random.nextInt(6)) {
            case 0 -> removeOne(fileServices);
            case 1 -> removeOne(fileChecks);
            case 2 -> fileChecks.add(random.nextInt(fileChecks.size() + 1), standaloneCheck());
            default -> {
                ServiceDefinition service = service();
                fileServices.removeIf(old -> old.id().equalsIgnoreCase(service.id()));
                fileServices.add(random.nextInt(fileServices.size() + 1), service);
            }
        }
    }

    private void removeOne(List<?> definitions) {
        if (!definitions.isEmpty()) {
            definitions.remove(random.nextInt(definitions.size()));
        }
    }

    private void callApi() {
        LocalState state = agent.state;
        try {
            switch (random.nextInt(7)) {
                case 0, 1 -> state.addService(ALLOW_ALL, service(), random.nextBoolean());
                case 2 -> state.removeService(ALLOW_ALL, pick(SERVICE_IDS));
                case 3, 4 -> state.addCheck(ALLOW_ALL, standaloneCheck());
                case 5 -> state.removeCheck(ALLOW_ALL, pick(CHECK_IDS));
                default -> state.setMaintenance(ALLOW_ALL, pickOwner(), random.nextBoolean(), "why");
            }
        } catch (ApiException e) {
            assertThat(e.kind()).isEqualTo(ApiException.Kind.NOT_FOUND);
        }
    }

    /** Updates checks with their owner's token, so that colliding checks get different results. */
    private void reportResults() {
        for (HealthCheck check : agent.state.checks().values()) {
            if (!check.isMaintenance() && random.nextBoolean()) {
                Resource resource = check.serviceId().isEmpty() ? Resource.NODE : Resource.SERVICE;
                var rule = new Rule(resource, true, check.serviceName(), AccessLevel.WRITE);
                agent.state.updateTtl(
                        new Authorizer("owner", CompiledPolicy.of(List.of(rule), false)),
                        check.checkId(),
                        pick(List.of(PASSING, PASSING, WARNING, CRITICAL)),
                        owner(check));
            }
        }
    }

    private ServiceDefinition service() {
        String id = pick(SERVICE_IDS);
        String name = LocalTables.group(id) + pick(List.of("-web", "-web", "-db"));
        ServiceDefinition plain = LocalFixture.service(id, name, random.nextInt(1, 3), List.of(), false);
        List<CheckDefinition> checks = Stream.generate(() -> check(random.nextBoolean() ? "" : pick(CHECK_IDS)))
                .limit(random.nextInt(4))
                .toList();
        return plain.with(pick(List.of("", "secret")), checks, plain.weights());
    }

    private CheckDefinition standaloneCheck() {
        return Checks.onService(check(pick(CHECK_IDS)), pickOwner());
    }

    private CheckDefinition check(String id) {
        String notes = pick(List.of("one", "two"));
        return Checks.check(id, json -> json.put("TTL", "1h").put("Notes", notes));
    }

    private String pickOwner() {
        return random.nextInt(4) == 0 ? "" : pick(SERVICE_IDS);
    }

    private static String owner(HealthCheck check) {
        return check.serviceId().isEmpty() ? "node" : LocalTables.group(check.serviceId());
    }

    /** Describes the services and checks, without the suffixes of colliding IDs. */
    private static List<String> describe(LocalState state) {
        Stream<String> services =
                state.services().values().stream().map(s -> "%s %s:%d".formatted(s.id(), s.service(), s.port()));
        Stream<String> checks = state.checks().values().stream()
                .map(c -> String.join(
                        " ",
                        c.serviceId() + "/" + c.checkId().replaceAll("@.*", ""),
                        c.name(),
                        c.notes(),
                        c.status(),
                        storedOutput(c)));
        return Stream.concat(services, checks).sorted().toList();
    }

    private static String storedOutput(HealthCheck check) {
        return check.output().equals(LocalCheck.INITIAL_OUTPUT) ? "" : check.output();
    }

    private <T> T pick(List<T> values) {
        return values.get(random.nextInt(values.size()));
    }
}
