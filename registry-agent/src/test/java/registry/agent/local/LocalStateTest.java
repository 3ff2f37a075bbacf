package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.SortedMap;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.ServiceAddress;
import registry.api.Weights;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.server.storage.NodeStore;

class LocalStateTest {
    private static final Duration TTL = Duration.ofSeconds(30);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @TempDir
    Path dir;

    private LocalFixture local;
    private LocalState state;

    @BeforeEach
    void open() throws Exception {
        open(NO_DEFINITIONS);
    }

    @AfterEach
    void close() throws Exception {
        local.close();
    }

    private void open(Definitions files) throws Exception {
        if (local != null) {
            local.close();
        }
        local = LocalFixture.open(dir, servers, clock, files);
        state = local.state;
    }

    private void add(ServiceDefinition service) {
        state.addService(ALLOW_ALL, service, false);
    }

    /**
     * Waits until the first full sync has registered the node. Call this before counting writes and before registering
     * any service, because a service registration also creates the node.
     */
    private void awaitNodeRegistration() {
        awaitWakeUp().until(() -> servers.node("n1") != null);
    }

    private static CheckDefinition ttl(String id) {
        return Checks.ttl(id, TTL);
    }

    private String status(String checkId) {
        HealthCheck check = state.checks().get(checkId);
        return check == null ? "" : check.status();
    }

    @Test
    void registersServiceAndChecksInOneRequestBeforeReturning() {
        add(service("web1", "web", Checks.ttl("", TTL, "passing")));

        assertThat(servers.services("n1").get("web1").service()).isEqualTo("web");
        assertThat(servers.services("n1").get("web1").meta()).isNull();
        assertThat(servers.status("n1", "service:web1")).isEqualTo("passing");
        assertThat(servers.registrations().stream().filter(r -> r.service() != null))
                .hasSize(1);
    }

    @Test
    void addsTaggedAddressesForIpFamilyOfService() {
        var tagged = new TreeMap<String, ServiceAddress>();
        tagged.put("wan", new ServiceAddress("198.18.0.1", 80));
        add(serviceWithAddress("v4", "10.1.2.3", tagged));
        add(serviceWithAddress("v6", "2001:db8::1", new TreeMap<>()));
        add(serviceWithAddress("name", "db.example", new TreeMap<>()));

        var serviceAddress = new ServiceAddress("10.1.2.3", 80);
        assertThat(state.services().get("v4").taggedAddresses())
                .containsEntry("lan_ipv4", serviceAddress)
                .containsEntry("wan_ipv4", serviceAddress)
                .containsEntry("wan", new ServiceAddress("198.18.0.1", 80))
                .hasSize(3);
        assertThat(state.services().get("v6").taggedAddresses()).containsOnlyKeys("lan_ipv6", "wan_ipv6");
        assertThat(state.services().get("name").taggedAddresses()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"lan_ipv4,::1,ipv4", "wan_ipv4,x,ipv4", "lan_ipv6,10.0.0.1,ipv6", "wan_ipv6,,ipv6"})
    void rejectsTaggedAddressOfWrongFamily(String tag, String address, String family) {
        var tagged = new TreeMap<String, ServiceAddress>();
        tagged.put(tag, new ServiceAddress(address == null ? "" : address, 1));

        assertThatThrownBy(() -> add(serviceWithAddress("x", "", tagged)))
                .isInstanceOf(ApiException.class)
                .hasMessage("Service tagged address \"" + tag + "\" must be a valid " + family + " address");
        assertThat(state.services()).isEmpty();
    }

    private static ServiceDefinition serviceWithAddress(
            String id, String address, SortedMap<String, ServiceAddress> tagged) {
        return new ServiceDefinition(
                id,
                id,
                List.of(),
                address,
                80,
                null,
                null,
                new TreeMap<>(),
                tagged,
                Weights.DEFAULT,
                false,
                "",
                "",
                List.of(),
                null,
                null);
    }

    @Test
    void contentHashChangesOnlyWithServiceDefinition() {
        add(service("web", "web"));
        String hash = state.service("web").orElseThrow().contentHash();
        assertThat(hash).matches("[0-9a-f]{16}");
        assertThat(state.services().get("web").contentHash()).isNull();

        add(service("web", "web", Checks.ttl("", TTL)));
        assertThat(state.service("web").orElseThrow().contentHash()).isEqualTo(hash);

        add(service("web", "web", 81, List.of(), false));
        assertThat(state.service("web").orElseThrow().contentHash()).isNotEqualTo(hash);
    }

    @Test
    void notifiesWatcherUntilItIsRemoved() {
        var notifications = new AtomicInteger();
        Runnable unwatch = state.watchServices(notifications::incrementAndGet);
        add(service("web", "web"));
        add(service("other", "web"));
        state.removeService(ALLOW_ALL, "web");
        assertThat(notifications).hasValue(3);

        unwatch.run();
        add(service("web", "web"));
        assertThat(notifications).hasValue(3);
    }

    @Test
    void treatsIdsAsCaseInsensitive() {
        add(service("Web", "web", Checks.ttl("", TTL)));
        add(service("wEB", "web", Checks.ttl("", TTL)));

        assertThat(state.services()).containsOnlyKeys("wEB");
        assertThat(state.checks()).containsOnlyKeys("service:wEB");
        assertThat(state.removeService(ALLOW_ALL, "WEB")).isTrue();
        assertThat(state.checks()).isEmpty();
    }

    @Test
    void keepsExistingChecksUnlessReplaceIsRequested() {
        add(service("web", "web", Checks.ttl("a", TTL), Checks.ttl("b", TTL)));
        state.setMaintenance(ALLOW_ALL, "web", true, "why");
        add(service("web", "web"));
        assertThat(state.checks()).containsOnlyKeys("a", "b", "_service_maintenance:web");

        state.addService(ALLOW_ALL, service("web", "web", Checks.ttl("b", TTL), Checks.ttl("c", TTL)), true);
        assertThat(state.checks()).containsOnlyKeys("b", "c", "_service_maintenance:web");
        assertThat(servers.checks("n1")).containsOnlyKeys("b", "c", "_service_maintenance:web");
    }

    /**
     * Tools such as Registrator re-register all services every minute. That must not reset the state of their checks.
     */
    @Test
    void reregistrationKeepsStateOfUnchangedChecks() throws Exception {
        try (var server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            server.setSoTimeout(WAIT_MILLIS);
            String address = "127.0.0.1:" + server.getLocalPort();
            CheckDefinition open = Checks.tcp("open", Duration.ofHours(1), address);
            ServiceDefinition web = service("web", "web", open, Checks.ttl("t", TTL));
            CheckDefinition alone = Checks.onService(Checks.ttl("alone", TTL), "web");
            state.reload(files(web));
            state.addCheck(ALLOW_ALL, alone);
            state.updateTtl(ALLOW_ALL, "t", PASSING, "fine");
            state.updateTtl(ALLOW_ALL, "alone", WARNING, "hm");
            clock.advance(Duration.ofSeconds(1));
            server.accept().close();
            awaitWakeUp().until(() -> status("open").equals("passing"));
            var health = state.checks();

            for (int times = 0; times < 3; times++) {
                clock.advance(TTL.minusSeconds(2));
                add(web);
                state.addCheck(ALLOW_ALL, alone);
                assertThat(state.checks()).isEqualTo(health);
                assertThat(servers.status("n1", "t")).isEqualTo("passing");
                // The check runs again promptly, because the service may have just been restarted.
                clock.advance(Duration.ofSeconds(1));
                server.accept().close();
            }
            clock.advance(TTL);
            awaitWakeUp().until(() -> status("t").equals("critical"));
        }
    }

    @Test
    void redefinedCheckKeepsStateUntilNextResult() {
        add(service("web", "web", Checks.ttl("a", TTL)));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        add(service("web", "web", Checks.ttl("a", TTL.plusSeconds(1))));

        assertThat(status("a")).isEqualTo("passing");
        assertThat(state.checks().get("a").output()).isEqualTo("fine");
    }

    @Test
    void qualifiesDuplicateCheckIdsAcrossServices() throws Exception {
        add(service("a", "a", ttl("ping")));
        add(service("b", "b", ttl("ping")));
        state.addCheck(ALLOW_ALL, Checks.onService(ttl("alive"), "a"));
        state.addCheck(ALLOW_ALL, Checks.onService(ttl("alive"), "b"));
        state.addCheck(ALLOW_ALL, ttl("alive"));
        String[] all = {"alive", "alive@b", "alive@node", "ping", "ping@b"};
        assertThat(state.checks()).containsOnlyKeys(all);

        // Two checks were defined with the ID "ping", so a TTL update for that ID applies to both.
        // Otherwise "ping@b" would expire even though its application sends updates.
        state.updateTtl(ALLOW_ALL, "ping", PASSING, "");
        assertThat(state.checks().get("ping").status()).isEqualTo("passing");
        assertThat(state.checks().get("ping@b").status()).isEqualTo("passing");

        close();
        open(NO_DEFINITIONS);
        assertThat(state.checks()).containsOnlyKeys(all);
        add(service("b", "b", ttl("ping")));
        assertThat(state.checks()).containsOnlyKeys(all);
        assertThat(state.removeService(ALLOW_ALL, "a")).isTrue();
        assertThat(state.checks()).containsOnlyKeys("alive@b", "alive@node", "ping@b");
        assertThat(state.removeCheck(ALLOW_ALL, "ping")).isTrue();
        assertThat(state.checks()).containsOnlyKeys("alive@b", "alive@node");
    }

    @Test
    void qualifiesDuplicateCheckNamesFromFiles() {
        CheckDefinition a = Checks.onService(ttl("alive"), "a");
        CheckDefinition b = Checks.onService(ttl("alive"), "b");
        var services = List.of(service("a", "a"), service("b", "b"));
        state.reload(new Definitions(services, List.of(a, b), List.of()));
        state.updateTtl(ALLOW_ALL, "alive", PASSING, "");
        state.reload(new Definitions(services, List.of(a, b), List.of()));
        assertThat(state.checks()).containsOnlyKeys("alive", "alive@b");
        assertThat(state.checks().values()).allMatch(check -> check.status().equals("passing"));
        state.reload(new Definitions(services, List.of(b), List.of()));
        assertThat(state.checks()).containsOnlyKeys("alive@b");
        // A check may move to another service.
        state.reload(new Definitions(services, List.of(a), List.of()));
        assertThat(state.checks()).containsOnlyKeys("alive");
        assertThat(state.checks().get("alive").serviceId()).isEqualTo("a");
        state.reload(new Definitions(services, List.of(b), List.of()));
        assertThat(state.checks()).containsOnlyKeys("alive");
        assertThat(state.checks().get("alive").serviceId()).isEqualTo("b");
    }

    @Test
    void deregistersFromCatalogBeforeReturning() {
        add(service("web", "web", Checks.ttl("a", TTL)));

        assertThat(state.removeService(ALLOW_ALL, "web")).isTrue();
        assertThat(state.removeService(ALLOW_ALL, "web")).isFalse();
        assertThat(servers.services("n1")).isEmpty();
        assertThat(servers.checks("n1")).isEmpty();
    }

    @Test
    void standaloneCheckRequiresNodeOrExistingService() {
        state.addCheck(ALLOW_ALL, Checks.ttl("node ttl", TTL, "passing"));
        assertThat(servers.status("n1", "node ttl")).isEqualTo("passing");

        assertThatThrownBy(() -> state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("x", TTL), "nope")))
                .isInstanceOf(ApiException.class)
                .hasMessage("ServiceID \"nope\" does not exist");

        add(service("web", "web"));
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("x", TTL), "web"));
        assertThat(state.checksOf("web").stream().map(HealthCheck::checkId)).containsExactly("node ttl", "x");
        assertThat(state.removeCheck(ALLOW_ALL, "x")).isTrue();
        assertThat(state.removeCheck(ALLOW_ALL, "x")).isFalse();
        assertThat(servers.checks("n1")).containsOnlyKeys("node ttl");
    }

    @Test
    void syncsStatusChangeImmediately() {
        add(service("web", "web", Checks.ttl("a", TTL)));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");

        awaitWakeUp().until(() -> servers.status("n1", "a").equals("passing"));
        assertThat(servers.checks("n1").get("a").output()).isEqualTo("fine");
    }

    @Test
    void defersSyncWhenOnlyOutputChanges() {
        awaitNodeRegistration();
        add(service("web", "web", Checks.ttl("a", Duration.ofHours(1), "passing")));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "one");
        // The first output of a check is synced immediately. Only later changes are deferred.
        awaitWakeUp().until(() -> servers.checks("n1").get("a").output().equals("one"));
        long before = servers.callCount();
        state.updateTtl(ALLOW_ALL, "a", PASSING, "two");
        clock.advance(Duration.ofSeconds(140));
        assertThat(servers.callCount()).isEqualTo(before);
        assertThat(state.checks().get("a").output()).isEqualTo("two");

        clock.advance(Duration.ofSeconds(320));
        awaitWakeUp().until(() -> servers.checks("n1").get("a").output().equals("two"));
    }

    @Test
    void truncatesLongOutput() {
        state.addCheck(ALLOW_ALL, Checks.ttl("a", TTL));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "x".repeat(5000));
        assertThat(state.checks().get("a").output()).hasSize(4130).endsWith("x ... (captured 4096 of 5000 bytes)");

        state.addCheck(ALLOW_ALL, Checks.sized("b", TTL, 5));
        state.updateTtl(ALLOW_ALL, "b", PASSING, "ab€cd");
        assertThat(state.checks().get("b").output()).isEqualTo("ab€ ... (captured 5 of 7 bytes)");
        state.updateTtl(ALLOW_ALL, "b", PASSING, "abc€d");
        assertThat(state.checks().get("b").output()).isEqualTo("abc ... (captured 5 of 7 bytes)");
    }

    @Test
    void discardsOutputWhenConfigured() {
        state.addCheck(ALLOW_ALL, Checks.ttl("a", TTL));
        state.discardCheckOutput(true);
        state.updateTtl(ALLOW_ALL, "a", PASSING, "noise");

        assertThat(state.checks().get("a").output()).isEmpty();
    }

    @Test
    void expiredTtlCheckTurnsCriticalWithLastOutput() {
        state.addCheck(ALLOW_ALL, Checks.ttl("a", TTL));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        clock.advance(TTL.minusMillis(1));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        clock.advance(TTL.minusMillis(1));
        assertThat(status("a")).isEqualTo("passing");

        clock.advance(Duration.ofMillis(1));
        awaitWakeUp().until(() -> status("a").equals("critical"));
        assertThat(state.checks().get("a").output())
                .isEqualTo("TTL expired (last output before timeout follows): fine");
    }

    @Test
    void rejectsApiScriptChecksUnlessEnabled() {
        var check = Checks.script("s", Duration.ofMinutes(1), "true");
        String text =
                "Scripts are disabled on this agent from remote calls; to enable, configure 'enable_script_checks' to true";

        assertThatThrownBy(() -> state.addCheck(ALLOW_ALL, check))
                .isInstanceOf(ApiException.class)
                .hasMessage(text);
        assertThatThrownBy(() -> add(service("web", "web", check)))
                .isInstanceOf(ApiException.class)
                .hasMessage(text);
        assertThat(state.services()).isEmpty();
        state.reload(files(service("web", "web", check)));
        assertThat(state.checks()).containsOnlyKeys("s");
    }

    @Test
    void storedScriptCheckIsCriticalWhileScriptsAreDisabled() throws Exception {
        var enabled = LocalFixture.config(LocalFixture.flags().put("enable_script_checks", true));
        local.close();
        local = new LocalFixture(dir, servers, clock, enabled, NO_DEFINITIONS);
        var script = Checks.script("s", Duration.ofMinutes(1), "true");
        local.state.addService(ALLOW_ALL, service("web", "web", script), false);
        awaitWakeUp().until(() -> local.state.checks().get("s").isPassing());

        for (int restart = 0; restart < 2; restart++) {
            open(NO_DEFINITIONS);

            assertThat(status("s")).isEqualTo("critical");
            assertThat(state.checks().get("s").output()).contains("enable_script_checks is false");
            awaitWakeUp().until(() -> "critical".equals(servers.status("n1", "s")));
        }

        local.close();
        local = new LocalFixture(dir, servers, clock, enabled, NO_DEFINITIONS);
        awaitWakeUp().until(() -> local.state.checks().get("s").isPassing());

        open(NO_DEFINITIONS);
        state.removeCheck(ALLOW_ALL, "s");
        assertThat(local.store.load().checks()).isEmpty();
    }

    @Test
    void updatesAliasBeforeRegistrationReturns() {
        add(service("db", "db"));
        add(service("web", "web", Checks.alias("al", "", "db")));
        assertThat(servers.status("n1", "al")).isEqualTo("passing");
        assertThat(state.checks().get("al").output()).isEqualTo("No checks found.");

        state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("alive", TTL), "db"));
        state.updateTtl(ALLOW_ALL, "alive", PASSING, "");
        assertThat(status("al")).isEqualTo("passing");
        state.updateTtl(ALLOW_ALL, "alive", WARNING, "slow");
        assertThat(state.checks().get("al").output()).isEqualTo("Aliased check \"alive\" failing: slow");
        assertThat(status("al")).isEqualTo("warning");

        state.removeService(ALLOW_ALL, "db");
        assertThat(state.checks().get("al").output()).isEqualTo("Service db could not be found on node ");
    }

    @Test
    void terminatesEvaluationOfCyclicAliases() {
        add(service("a", "a"));
        add(service("b", "b"));
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.alias("ab", "", "b"), "a"));
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.alias("ba", "", "a"), "b"));
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("t", TTL), "a"));

        assertThat(status("ba")).isEqualTo("critical");
    }

    @Test
    void deregistersServiceThatStaysCritical() {
        add(service("web", "web", Checks.reaped("a", Duration.ofSeconds(10), Duration.ofSeconds(5))));
        clock.advance(Duration.ofSeconds(10));
        awaitWakeUp().until(() -> state.checks().get("a").output().startsWith("TTL expired"));
        clock.advance(Duration.ofSeconds(55));
        assertThat(state.services()).containsKey("web");

        clock.advance(Duration.ofSeconds(40));
        awaitWakeUp().until(() -> servers.services("n1").isEmpty());
    }

    // The following tests cover agent restarts.

    @Test
    void restoresApiRegistrationsAndStateAfterRestart() throws Exception {
        add(service("web", "web", Checks.ttl("a", TTL), Checks.ttl("b", TTL)));
        state.addCheck(ALLOW_ALL, Checks.ttl("node", TTL));
        state.setMaintenance(ALLOW_ALL, "web", true, "why");
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        state.updateTtl(ALLOW_ALL, "node", WARNING, "hm");
        var services = state.services();
        var checks = state.checks();

        clock.advance(Duration.ofSeconds(20));
        open(NO_DEFINITIONS);

        assertThat(state.services()).isEqualTo(services);
        // The time of the last status change is restored from the catalog.
        awaitWakeUp().until(() -> state.checks().equals(checks));
        clock.advance(Duration.ofSeconds(20));
        assertThat(status("a")).isEqualTo("passing");
    }

    @Test
    void checkWithoutTypeKeepsItsStatus() throws Exception {
        local.store.importDefinitions(
                List.of(),
                List.of(Json.of(
                        CheckDefinition.class, json -> json.put("ID", "lost").put("Name", "lost"))));
        open(NO_DEFINITIONS);
        assertThat(status("lost")).isEqualTo("critical");
    }

    @Test
    void maintenanceOfFileServiceSurvivesRestartAndReload() throws Exception {
        Definitions files = files(service("web", "web"));
        open(files);
        state.setMaintenance(ALLOW_ALL, "", true, "kernel");
        state.setMaintenance(ALLOW_ALL, "web", true, "disk");
        open(files);
        state.reload(files);
        assertThat(state.checks().values()).extracting(HealthCheck::notes).containsExactlyInAnyOrder("kernel", "disk");
    }

    @Test
    void restartDoesNotWriteToCatalog() throws Exception {
        awaitNodeRegistration();
        add(service("web", "web", Checks.ttl("a", TTL)));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        awaitWakeUp().until(() -> servers.status("n1", "a").equals("passing"));
        long before = servers.callCount();

        open(NO_DEFINITIONS);
        add(service("other", "other"));

        assertThat(servers.callCount()).isEqualTo(before + 1);
    }

    @Test
    void marksCheckCriticalWhenTtlExpiredDuringDowntime() throws Exception {
        state.addCheck(ALLOW_ALL, Checks.ttl("a", TTL));
        state.updateTtl(ALLOW_ALL, "a", PASSING, "fine");
        local.close();
        local = null;
        clock.advance(Duration.ofMinutes(2));
        open(NO_DEFINITIONS);

        assertThat(status("a")).isEqualTo("critical");
        assertThat(state.checks().get("a").isSilent()).isTrue();
    }

    @Test
    void ttlChecksStartCriticalAfterADatabaseRepair() throws Exception {
        Definitions files = files(Checks.ttl("from-file", TTL, "passing"));
        open(files);
        state.addCheck(ALLOW_ALL, Checks.ttl("from-api", TTL, "passing"));
        local.store.markResultsLost();

        for (int restart = 0; restart < 2; restart++) {
            open(files);
            assertThat(state.checks().values())
                    .hasSize(2)
                    .allMatch(check -> check.status().equals("critical"))
                    .allMatch(check -> check.output().contains("database was repaired"));
        }

        state.updateTtl(ALLOW_ALL, "from-api", PASSING, "");
        open(files);
        assertThat(status("from-api")).isEqualTo("passing");
    }

    @ParameterizedTest
    @ValueSource(bytes = {-1, 3})
    void readsInvalidStoredStatusAsCriticalAndKeepsDefinitions(byte code) throws Exception {
        add(service("web", "web", Checks.ttl("beat", TTL, "passing")));
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "fine");
        local.store.flush();
        byte[] key = "r/beat".getBytes(StandardCharsets.UTF_8);
        byte[] row = Objects.requireNonNull(local.nodeStore.get(NodeStore.LOCAL, key));
        row[0] = code;
        local.nodeStore.put(NodeStore.LOCAL, key, row, false);

        for (int restarts = 0; restarts < 2; restarts++) {
            open(NO_DEFINITIONS);

            assertThat(state.services()).containsOnlyKeys("web");
            assertThat(status("beat")).isEqualTo("critical");
        }
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "fine");
        open(NO_DEFINITIONS);
        assertThat(status("beat")).isEqualTo("passing");
    }

    @Test
    void restoresAFailureThatReachedTheCatalogButNotTheDisk() throws Exception {
        add(service("web", "web", ttl("beat")));
        state.addCheck(ALLOW_ALL, Checks.alias("alias", "", "web"));
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "");
        LocalStore.Result passing = local.store.load().results().get("beat");
        clock.advance(Duration.ofSeconds(1));
        state.updateTtl(ALLOW_ALL, "beat", CRITICAL, "out of memory");
        LocalStore.Changes lostWrite = local.store.changes();
        lostWrite.putResult("beat", passing);
        lostWrite.submit();

        open(NO_DEFINITIONS);

        awaitWakeUp()
                .until(() ->
                        status("beat").equals("critical") && status("alias").equals("critical"));
        assertThat(servers.checks("n1").get("beat").output()).isEqualTo("out of memory");
    }

    @Test
    void discardsPassingResultsAfterAReboot() throws Exception {
        add(service("web", "web", ttl("beat"), Checks.ttl("optimist", TTL, "passing")));
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "");
        state.updateTtl(ALLOW_ALL, "optimist", PASSING, "");
        LocalStore.Changes earlierBoot = local.store.changes();
        earlierBoot.putBootId("earlier");
        earlierBoot.submit();
        servers.down();

        open(NO_DEFINITIONS);
        assertThat(status("beat")).isEqualTo("critical");
        assertThat(status("optimist")).isEqualTo("passing");

        open(NO_DEFINITIONS);
        assertThat(status("beat")).as("after another restart").isEqualTo("critical");
    }

    @Test
    void discardsPassingResultsIfTheNodeHasLeftTheCatalog() throws Exception {
        add(service("web", "web", ttl("beat")));
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "");
        local.close();
        var emptied = new FakeServers();

        local = LocalFixture.open(dir, emptied, clock, NO_DEFINITIONS);

        awaitWakeUp().until(() -> emptied.checks("n1").containsKey("beat"));
        assertThat(emptied.registrations().stream().flatMap(each -> each.checks().stream()))
                .extracting(HealthCheck::status)
                .containsOnly("critical");
    }

    @Test
    void keepsAStoredRecoveryThatIsNewerThanTheFailureInTheCatalog() throws Exception {
        add(service("web", "web", ttl("beat")));
        state.updateTtl(ALLOW_ALL, "beat", WARNING, "");
        servers.down();
        clock.advance(Duration.ofSeconds(1));
        state.updateTtl(ALLOW_ALL, "beat", PASSING, "");

        open(NO_DEFINITIONS);
        servers.up();

        awaitWakeUp().until(() -> servers.status("n1", "beat").equals("passing"));
    }

    @Test
    void doesNotRestoreRemovedEntriesAfterRestart() throws Exception {
        add(service("web", "web", Checks.ttl("a", TTL)));
        add(service("db", "db", Checks.ttl("b", TTL)));
        state.removeService(ALLOW_ALL, "web");
        state.removeCheck(ALLOW_ALL, "b");

        open(NO_DEFINITIONS);

        assertThat(state.services()).containsOnlyKeys("db");
        assertThat(state.checks()).isEmpty();
    }

    @Test
    void fileDefinitionOverridesApiRegistrationOnLoad() throws Exception {
        add(service("web", "api", Checks.ttl("a", TTL)));
        Definitions files = files(service("web", "file", Checks.ttl("f", TTL)));

        open(files);
        assertThat(state.services().get("web").service()).isEqualTo("file");
        assertThat(state.checks()).containsOnlyKeys("a", "f");

        open(NO_DEFINITIONS);
        assertThat(state.services()).isEmpty();
    }

    @Test
    void fileServiceDoesNotInheritChecksOfAnotherTokensService() throws Exception {
        add(service("web", "app").with("app's token", List.of(ttl("planted")), Weights.DEFAULT));
        state.setMaintenance(ALLOW_ALL, "web", true, "");

        open(files(service("web", "web")));

        assertThat(state.checks()).isEmpty();
    }

    @Test
    void checkWithTheMaintenanceIdDoesNotCountAsMaintenance() {
        state.reload(files(Checks.ttl(HealthCheck.NODE_MAINTENANCE, TTL, "passing")));
        state.setMaintenance(ALLOW_ALL, "", true, "kernel");

        assertThat(servers.status("n1", HealthCheck.NODE_MAINTENANCE)).isEqualTo("critical");
    }

    @Test
    void restoresStateOfFileCheckAfterRestart() throws Exception {
        Definitions files = files(service("web", "web", Checks.ttl("", TTL)));
        open(files);
        state.updateTtl(ALLOW_ALL, "service:web", PASSING, "fine");

        open(files);
        assertThat(status("service:web")).isEqualTo("passing");
    }

    // The following tests cover configuration reloads.

    @Test
    void reloadLeavesUnchangedDefinitionsRunning() throws Exception {
        awaitNodeRegistration();
        Path runs = dir.resolve("runs");
        var script = Checks.script("s", Duration.ofHours(1), "echo run >>" + runs);
        state.reload(files(service("web", "web", script, Checks.ttl("t", TTL)), service("old", "old")));
        clock.advance(Duration.ofSeconds(1));
        awaitWakeUp().until(() -> status("s").equals("passing"));
        state.updateTtl(ALLOW_ALL, "t", PASSING, "fine");
        awaitWakeUp()
                .until(() -> servers.status("n1", "t").equals("passing")
                        && servers.status("n1", "s").equals("passing")
                        && servers.services("n1").containsKey("old"));
        long before = servers.callCount();

        state.reload(files(service("web", "web", script, Checks.ttl("t", TTL)), service("new", "new")));
        clock.advance(Duration.ofSeconds(10));
        awaitWakeUp()
                .until(() -> servers.services("n1").containsKey("new")
                        && !servers.services("n1").containsKey("old"));

        assertThat(status("t")).isEqualTo("passing");
        assertThat(Files.readAllLines(runs)).hasSize(1);
        assertThat(servers.callCount()).isEqualTo(before + 2);
        clock.advance(Duration.ofSeconds(25));
        awaitWakeUp().until(() -> status("t").equals("critical"));
    }

    @Test
    void reloadKeepsCheckStateWhenServiceChanges() {
        state.reload(files(service("web", "web", Checks.ttl("t", TTL), Checks.ttl("gone", TTL))));
        state.updateTtl(ALLOW_ALL, "t", PASSING, "fine");

        state.reload(files(service("web", "web", 81, List.of("x"), false, Checks.ttl("t", Duration.ofSeconds(60)))));

        assertThat(status("t")).isEqualTo("passing");
        assertThat(state.checks()).containsOnlyKeys("t");
        assertThat(state.checks().get("t").serviceTags()).containsExactly("x");
        awaitWakeUp()
                .until(() -> servers.services("n1").get("web").port() == 81
                        && servers.checks("n1").size() == 1);
    }

    @Test
    void reloadKeepsApiRegistrations() {
        add(service("api", "api", Checks.ttl("a", TTL, "passing")));
        state.reload(files(service("web", "web")));
        state.reload(NO_DEFINITIONS);

        assertThat(state.services()).containsOnlyKeys("api");
        assertThat(status("a")).isEqualTo("passing");
    }

    @Test
    void reloadRestoresFileDefinitionReplacedThroughApi() {
        state.reload(files(service("web", "file")));
        add(service("web", "api"));
        state.reload(files(service("web", "file")));

        assertThat(state.services().get("web").service()).isEqualTo("file");
    }

    @Test
    void invalidReloadChangesNothing() {
        state.reload(files(service("web", "web")));
        var orphanedCheck =
                new Definitions(List.of(), List.of(Checks.onService(Checks.ttl("x", TTL), "nope")), List.of());

        assertThatThrownBy(() -> state.reload(orphanedCheck))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("ServiceID \"nope\" does not exist");
        assertThat(state.services()).containsOnlyKeys("web");
    }

    @Test
    void reloadAddsAndRemovesStandaloneChecks() {
        state.reload(files(Checks.ttl("one", TTL), Checks.ttl("two", TTL)));
        state.updateTtl(ALLOW_ALL, "one", PASSING, "");
        state.reload(files(Checks.ttl("one", TTL), Checks.ttl("three", TTL)));

        assertThat(state.checks()).containsOnlyKeys("one", "three");
        assertThat(status("one")).isEqualTo("passing");
    }

    @Test
    void acceptsRegistrationWhileServersAreDown() {
        servers.down();
        add(service("web", "web"));
        assertThat(state.services()).containsKey("web");

        servers.up();
        awaitWakeUp().until(() -> servers.services("n1").containsKey("web"));
    }

    @ParameterizedTest
    @CsvSource({"critical, critical", "passing, warning"})
    void failureBelowTheCriticalThresholdNeverImprovesACheck(String initial, String expected) {
        Path runs = dir.resolve("runs");
        List<String> args = List.of("/bin/sh", "-c", "echo >>" + runs + "; exit 2");
        state.reload(files(Checks.check(
                "s",
                json -> json.putPOJO("Args", args)
                        .put("Interval", "1h")
                        .put("Status", initial)
                        .put("FailuresBeforeWarning", 1)
                        .put("FailuresBeforeCritical", 3))));
        awaitWakeUp().until(() -> Files.exists(runs) && Files.size(runs) == 1);

        // The second run starts after the first result has been recorded.
        state.runCheck(ALLOW_ALL, "s");
        awaitWakeUp().until(() -> Files.size(runs) == 2);

        assertThat(status("s")).isEqualTo(expected);
    }

    @Test
    void killsRunningScriptsOnClose() throws Exception {
        Path pid = dir.resolve("pid");
        state.reload(files(Checks.script("s", Duration.ofHours(1), "echo $$ >" + pid + "; sleep 600")));
        clock.advance(Duration.ofSeconds(1));
        awaitWakeUp().until(() -> Files.exists(pid) && Files.size(pid) > 1);

        open(NO_DEFINITIONS);

        awaitWakeUp()
                .until(() -> ProcessHandle.of(
                                Long.parseLong(Files.readString(pid).strip()))
                        .isEmpty());
    }

    @Test
    void interruptedRequestFailsOnlyUntilStateIsLoaded() throws Exception {
        try (var early = unloaded(local.store)) {
            Thread.currentThread().interrupt();
            assertThatThrownBy(early::services).hasMessageContaining("the agent is starting");
            assertThat(Thread.interrupted()).isTrue();

            early.load(NO_DEFINITIONS);

            Thread.currentThread().interrupt();
            assertThat(early.services()).isEmpty();
            assertThat(Thread.interrupted()).isTrue();
        }
    }

    private LocalState unloaded(LocalStore store) {
        return new LocalState(
                LocalFixture.config(Duration.ZERO),
                LocalFixture.node(),
                store,
                servers,
                source -> "",
                LocalFixture.NO_ACLS,
                _ -> {},
                _ -> {},
                clock,
                Clock.SYSTEM,
                new SplittableRandom(1));
    }

    @Test
    void blocksRegistrationUntilStateIsLoaded() throws Exception {
        add(service("old", "old"));
        local.close();
        try (var nodeStore = NodeStore.open(dir);
                var early = unloaded(new LocalStore(nodeStore))) {
            Thread registering =
                    Thread.ofVirtual().start(() -> early.addService(ALLOW_ALL, service("new", "new"), false));
            awaitWakeUp().until(() -> registering.getState() == Thread.State.WAITING);
            early.load(NO_DEFINITIONS);
            registering.join();

            assertThat(early.services()).containsOnlyKeys("new", "old");
        }
        open(NO_DEFINITIONS);
        assertThat(state.services()).containsOnlyKeys("new", "old");
    }
}
