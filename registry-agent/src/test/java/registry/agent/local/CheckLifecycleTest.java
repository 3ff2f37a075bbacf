package registry.agent.local;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.CapturedLog;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckKind;
import registry.agent.check.CheckResult;
import registry.agent.check.CheckScheduler;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.local.LocalCheck.Origin;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.common.task.VirtualClock;
import registry.server.storage.NodeStore;

/** Tests the transitions of a {@link LocalCheck} in virtual time, with a real database. */
class CheckLifecycleTest {
    private static final Duration TTL = Duration.ofHours(1);
    private static final AgentConfig.Checks CONFIG =
            LocalFixture.config(ofMinutes(1)).checks();
    private static final Duration MIN_DEFERRAL = ofSeconds(30);
    private static final Duration MAX_DEFERRAL = ofSeconds(90);
    private static final Registrant CLIENT = Registrant.startup(LocalState.Source.API);

    /** The limit for the output of all checks, beyond their short outputs. */
    private static final int MAX_EXCESS_CHARS = 1_000;

    private final VirtualClock clock = new VirtualClock();
    private final SplittableRandom random = new SplittableRandom(1);
    private final SimulatedCatalog catalog = new SimulatedCatalog(clock, random);
    private NodeStore database;
    private LocalStore store;
    private LocalTables tables;
    private LocalMemory memory;
    private CatalogSync sync;
    private LocalChecks checks;

    @BeforeEach
    void open(@TempDir Path dir) throws IOException {
        database = NodeStore.open(dir);
        store = new LocalStore(database);
        start(CONFIG, NO_DEFINITIONS);
        register(Checks.ttl("app", TTL));
    }

    @AfterEach
    void close() {
        stop();
        database.close();
    }

    @ParameterizedTest
    @CsvSource({
        "http://user:secret@api:80/health?key=secret, http://api:80",
        "HTTPS://api/health?key=secret, HTTPS://api",
        "http://user:my@secret@api/a@b, http://api"
    })
    void logsUrlInOutputWithoutCredentials(String url, String logged) {
        try (var log = new CapturedLog(LocalChecks.class)) {
            report(CRITICAL, "GET " + url + " failed");

            assertThat(log.messages()).anyMatch(line -> line.endsWith("output=\"GET " + logged + " failed\""));
        }
    }

    @Test
    void maintenanceCheckHasItsOwnType() {
        checks.change(() -> MaintenanceMode.set(tables, memory, CLIENT.authority(), "", true, ""));

        assertThat(view("_node_maintenance").type()).isEqualTo("maintenance");
    }

    @Test
    void fileCheckWithoutResultKeepsItsInitialStatusAfterRestart() {
        Definitions files = files(Checks.ttl("file", TTL, "passing"));
        restart(files);
        restart(files);

        assertThat(view("file").status()).isEqualTo("passing");
    }

    @ParameterizedTest
    @CsvSource({"-1, passing", "1, critical"})
    void restoredAndRedefinedCheckAdoptsOnlyANewerFailure(int offsetSeconds, String expected) {
        report(PASSING, "");
        restart(NO_DEFINITIONS);
        register(Checks.ttl("app", TTL.multipliedBy(2)));

        Instant failed = clock.now().plusSeconds(offsetSeconds);
        checks.restoreFailures(List.of(ServiceMapper.withResult(view("app"), CRITICAL, failed, "")));

        assertThat(view("app").status()).isEqualTo(expected);
    }

    @Test
    void removedCheckRejectsALateJobAndALateResult() {
        LocalCheck check = tables.checkEntry("app");
        remove();

        assertThat(check.attachJob(() -> {})).isFalse();
        assertThat(check.updateStatus(PASSING, "", Origin.RUN, clock)).isNull();
    }

    @Test
    void expiryIsIgnoredIfAnUpdateHasOvertakenIt() {
        // This task runs between the TTL's timer and the task that reports the expiry.
        clock.after(TTL, () -> report(PASSING, ""));

        clock.advance(TTL);

        assertThat(view("app").status()).isEqualTo("passing");
    }

    @Test
    void storesADeadlineOnlyForATtlCheck() {
        register(Checks.alias("alias", "", "web"));
        report(PASSING, "");

        var results = store.load().results();
        assertThat(results.get("alias").deadlineMillis()).isZero();
        assertThat(results.get("app").deadlineMillis()).isEqualTo(clock.millis() + TTL.toMillis());
    }

    @Test
    void defersEveryOutputChangeWithOneTimer() {
        report(PASSING, "0");
        for (int round = 1; round <= 20; round++) {
            String previous = outputToSync();
            report(PASSING, "superseded");
            report(PASSING, "" + round);

            Duration waited = Duration.ZERO;
            while (outputToSync().equals(previous) && waited.compareTo(MAX_DEFERRAL) < 0) {
                clock.advance(ofSeconds(1));
                waited = waited.plusSeconds(1);
            }
            assertThat(outputToSync()).isEqualTo("" + round);
            assertThat(waited).isGreaterThanOrEqualTo(MIN_DEFERRAL);
        }
    }

    @Test
    void pushesDeferredOutputBeforeTheNextFullSync() {
        report(PASSING, "first");
        sync.start(_ -> {}, _ -> {});
        clock.advance(ofSeconds(30));

        report(PASSING, "second");
        clock.advance(MAX_DEFERRAL.plusSeconds(5));

        assertThat(catalog.checks()).extracting(HealthCheck::output).containsExactly("second");
    }

    @Test
    void defersNothingWithoutAnUpdateInterval() {
        stop();
        start(LocalFixture.config(Duration.ZERO).checks(), NO_DEFINITIONS);
        report(PASSING, "first");
        report(PASSING, "second");

        assertThat(outputToSync()).isEqualTo("second");
    }

    @Test
    void stopCancelsTheDeferredSync() {
        report(PASSING, "first");
        report(PASSING, "second");

        checks.stopAll();
        clock.advance(MAX_DEFERRAL);

        assertThat(outputToSync()).isEqualTo("first");
    }

    @Test
    void chargesDeferredOutputUntilItIsReleased() {
        register(Checks.ttl("other", TTL));
        report(PASSING, longOutput(300));
        report(PASSING, longOutput(300));
        assertRoom("other", PASSING, 700);
        assertRoom("app", PASSING, 700);
        assertRoom("app", WARNING, MAX_EXCESS_CHARS);

        report(PASSING, longOutput(200));
        assertRoom("other", PASSING, 500);

        clock.advance(MAX_DEFERRAL);
        assertRoom("other", PASSING, 800);

        remove();
        assertRoom("other", PASSING, MAX_EXCESS_CHARS);
    }

    @Test
    void unchangedOutputNeedsNoRoom() {
        report(PASSING, longOutput(MAX_EXCESS_CHARS));
        report(PASSING, longOutput(MAX_EXCESS_CHARS));

        assertThat(view("app").output()).isEqualTo(longOutput(MAX_EXCESS_CHARS));
    }

    @ParameterizedTest
    @CsvSource({"PASSING, '', true", "CRITICAL, '', false", "PASSING, web, false"})
    void adoptsTheCatalogsTimeOnlyForTheSameStatusAndOwner(CheckStatus status, String owner, boolean adopts) {
        report(PASSING, "");
        Instant since = clock.now().plusSeconds(1);
        HealthCheck listed =
                ServiceMapper.withResult(view("app"), status, since, "").with(c -> c.serviceId = owner);

        tables.mergeFromCatalog(owner, new SyncEntry(null, List.of(listed)), false);

        assertThat(view("app").since()).isEqualTo(adopts ? since : clock.now());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void checkFollowsTheTagsOfItsService(boolean isFromCatalog) {
        restart(files(service("web", "web", 80, List.of("old"), true, Checks.ttl("ping", TTL))));
        var tagged = service("web", "web", 80, List.of("new"), true);

        if (isFromCatalog) {
            var listed = ServiceMapper.nodeService(ServiceMapper.agentService(tagged, "dc1"));
            tables.mergeFromCatalog("web", new SyncEntry(listed, List.of()), false);
        } else {
            checks.change(() -> tables.putService(CLIENT, tagged, List.of(), false));
        }

        assertThat(view("ping").serviceTags()).containsExactly("new");
    }

    private void assertRoom(String id, CheckStatus status, int excessChars) {
        LocalCheck check = tables.checkEntry(id);
        assertThat(memory.checkOutputFits(check, status, longOutput(excessChars)))
                .isTrue();
        assertThat(memory.checkOutputFits(check, status, longOutput(excessChars + 1)))
                .isFalse();
    }

    private static String longOutput(int excessChars) {
        return "x".repeat(LocalMemory.SHORT_OUTPUT_CHARS + excessChars);
    }

    private void register(CheckDefinition check) {
        checks.change(() -> tables.putCheck(CLIENT, check));
    }

    private void remove() {
        checks.change(() -> tables.removeCheck(CLIENT.authority(), "app"));
    }

    private void report(CheckStatus status, String output) {
        checks.updateTtl(CLIENT.authority(), "app", new CheckResult(status, output));
    }

    private HealthCheck view(String id) {
        return tables.checks().get(id);
    }

    private String outputToSync() {
        return tables.checkEntry("app").catalogView().output();
    }

    private void restart(Definitions files) {
        stop();
        start(CONFIG, files);
    }

    private void start(AgentConfig.Checks config, Definitions files) {
        tables = new LocalTables(LocalFixture.node(), _ -> "");
        // The agent keeps two copies of each output.
        memory = new LocalMemory(tables, Long.MAX_VALUE, 2L * Character.BYTES * MAX_EXCESS_CHARS);
        sync = new CatalogSync(
                tables, new CatalogClient(catalog, tables::node, catalog), _ -> {}, _ -> {}, clock, random);
        var scheduler = new CheckScheduler(CheckKind.ALL, random, config.outputMaxSize(), config.tls());
        checks = new LocalChecks(
                "n1", config, tables, store, memory, scheduler, catalog, sync, LocalFixture.NO_ACLS, clock, random);
        new DefinitionLoader(config, tables, store, checks, clock).load(files);
    }

    private void stop() {
        checks.close();
        sync.close();
        store.flush();
    }
}
