package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.task.VirtualClock;
import registry.haproxy.RealHaproxy;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.reload.HaproxyProbe;
import registry.haproxy.render.ConfigFile;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.status.StatusBoard;

@Tag("verify")
class ReconcilerTest {
    @TempDir
    private Path directory;

    private final RecordingRuntimeApi haproxy = new RecordingRuntimeApi();
    private final VirtualClock clock = new VirtualClock();
    private ControllerConfig config;
    private DesiredState desired;
    private StatusBoard status;
    private Reconciler reconciler;

    @BeforeEach
    void setUp() throws IOException {
        Files.createDirectory(directory.resolve("run"));
        Files.createDirectory(directory.resolve("data"));
        config = parseConfig("");
        haproxy.reply("get var proc.cfgver", "proc.cfgver: type=sint value=<1>");
        desired = new DesiredState(directory.resolve("last-good.json"), clock);
        status = new StatusBoard(directory);
        reconciler = new Reconciler(
                config,
                desired,
                _ -> {},
                new HaproxyProbe(config.haproxy(), haproxy, null, null),
                status,
                clock,
                () -> {},
                error -> {
                    throw new AssertionError(error);
                });
        reconciler.start();
    }

    @AfterEach
    void close() {
        if (reconciler != null) {
            reconciler.close();
        }
    }

    /** Runs a pass, and the background work that is due. */
    private void reconcile() {
        reconciler.wake();
        clock.advance(Duration.ZERO);
    }

    private void update(ControllerConfig next) {
        reconciler.configurations().update(next, List.of());
    }

    private ControllerConfig parseConfig(String extraServices) {
        String text = """
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: run/ha.sock, binary: "%s"}
                services:
                  a: {bind: ":1001"}
                  b: {bind: ":1002"}
                %s
                """.formatted(RealHaproxy.binary(), extraServices);
        return ConfigReader.parse(directory.resolve("in.yaml"), text);
    }

    private void setInstances(String key, int... lastOctets) {
        List<DesiredServer> instances = new ArrayList<>();
        for (int lastOctet : lastOctets) {
            instances.add(new DesiredServer(
                    new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80), 1, false, "n/" + lastOctet));
        }
        var service = config.services().stream()
                .filter(s -> s.key().equals(key))
                .findFirst()
                .orElseThrow();
        desired.applyResponse(
                service,
                new HealthResponse(instances, Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                1);
    }

    @Test
    void savesLatestInstancesOnShutdown() throws Exception {
        setInstances("a", 1);
        setInstances("b", 2);
        reconcile();
        setInstances("b", 3);
        reconciler.close();
        assertThat(directory.resolve("last-good.json")).content().contains("10.0.0.3");
    }

    /** Stopping the controller interrupts the pass, which closes the socket to HAProxy. */
    @Test
    void doesNotReportInterruptedPassAsProblem() {
        setInstances("a", 1);
        setInstances("b", 2);
        Thread.currentThread().interrupt();
        try {
            reconcile();
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }
        assertThat(status.problem()).isNull();
    }

    @Test
    void appliesAllRemovalsBeforeAdditions() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 1 srv1 127.0.0.1 0 5 1 9 1 0 0 6\n3 a 2 srv2 127.0.0.1 0 5 1 9 1 0 0 6\n4 b 1 srv1 10.0.0.7 2 4 1 9 80 0 0 6\n4 b 2 srv2 127.0.0.1 0 5 1 9 1 0 0 6\n4 b 3 srv3 10.0.0.3 2 4 1 9 80 0 0 6\n");
        setInstances("a", 1);
        setInstances("b", 2, 3);
        reconcile();
        assertThat(haproxy.changes())
                .startsWith(
                        "set server b/srv1 state maint",
                        "set server a/srv1 addr 10.0.0.1 port 80",
                        "set server a/srv1 state ready",
                        "set server b/srv2 addr 10.0.0.2 port 80",
                        "set server b/srv2 state ready");
    }

    /** HAProxy 2.6 silently turns port 99999 into 34463. A slot with the wrong address must never be enabled. */
    @Test
    void doesNotEnableSlotWhenAddressChangeFails() {
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER + "3 a 1 srv1 127.0.0.1 0 5 1 9 1 0 0 6\n");
        haproxy.reply(
                "set server a/srv1 addr 10.0.0.1 port 80",
                "IP changed from '127.0.0.1' to '10.0.0.1', port changed from '1' to '34463' by 'stats socket command'");
        setInstances("a", 1);
        setInstances("b");
        reconcile();
        assertThat(haproxy.changes()).containsOnly("set server a/srv1 addr 10.0.0.1 port 80");
        assertThat(status.problem()).contains("rejected \"set server a/srv1 addr 10.0.0.1 port 80\"");
    }

    /** Makes HAProxy report the version of a configuration in which backend a has one slot. */
    private void reportLoadedConfiguration() {
        long version = new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED)
                .structure(Map.of("a", 1, "b", 8))
                .version();
        haproxy.reply("get var proc.cfgver", "proc.cfgver: type=sint value=<" + version + ">");
    }

    /** A script runs {@code status} right after an edit to learn when HAProxy has applied it. */
    @Test
    void reportsEditAsNotInSyncWhileItWaitsForFirstResponse() {
        reportLoadedConfiguration();
        haproxy.reply("show info", "Version: 2.6\nPid: 7")
                .reply("show servers state", RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.1 2 0 1 9 80 6 0 6\n");
        setInstances("a", 1);
        setInstances("b");
        clock.advance(Duration.ofSeconds(2));
        assertThat(status.latest().inSync()).isTrue();

        update(parseConfig("  c: {bind: ':1003'}"));
        clock.advance(Duration.ZERO);

        assertThat(status.latest().inSync()).isFalse();
        assertThat(status.problem()).isNull();
    }

    @ParameterizedTest
    @CsvSource({"0, true", "5, false"})
    void rejectedWeightCausesImmediateReloadOnlyIfServerGetsNoRequests(int weight, boolean reloads) {
        reportLoadedConfiguration();
        haproxy.reply("show info", "Version: 2.6\nPid: 7")
                .reply(
                        "show servers state",
                        RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.1 2 0 %d 9 80 6 0 6\n".formatted(weight))
                .reply("set server a/srv1 weight 1", "Backend is using a static LB algorithm");
        setInstances("a", 1);
        setInstances("b");
        clock.advance(Duration.ofSeconds(2));
        // The file is backed up when a new version replaces it.
        assertThat(Files.exists(directory.resolve("haproxy.cfg.good"))).isEqualTo(reloads);
    }

    @Test
    void checkThatFailsDuringAReloadIsPassedToTheNewWorker() {
        String server = RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.1 %d 0 1 9 80 %d 0 6\n";
        reportLoadedConfiguration();
        haproxy.reply("show info", "Version: 2.6\nPid: 7").reply("show servers state", server.formatted(0, 17));
        setInstances("a", 1);
        setInstances("b");
        reconcile();
        haproxy.reply("show info", "Version: 2.6\nPid: 8").reply("show servers state", server.formatted(2, 15));
        reconcile();
        assertThat(haproxy.changes()).containsExactly("set server a/srv1 health down");
    }

    /** Makes the agent of the only instance of backend a fail. */
    private void failInstance() {
        setInstances("a", 1);
        setInstances("b");
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0.1"), 80);
        desired.applyResponse(
                config.services().getFirst(),
                new HealthResponse(List.of(), Set.of(endpoint), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                2);
    }

    private void observeServer(String row) {
        haproxy.reply("show info", "Version: 2.6\nPid: 7")
                .reply("show servers state", RecordingRuntimeApi.HEADER + row + "\n");
        reconcile();
    }

    private List<DesiredServer> savedInstances() {
        return new DesiredState(directory.resolve("last-good.json"), clock)
                .view(config.services().getFirst())
                .instances();
    }

    /** The clock stands still, so the result must be saved without waiting for the next interval. */
    @ParameterizedTest
    @CsvSource({
        "connection failed,           3 a 1 srv1 10.0.0.1 0 0 1 9 80 8 0 6,    false",
        "in the reserve slot,         3 a 4097 srv0 10.0.0.1 0 0 1 9 80 8 0 6, false",
        "still up after one failure,  3 a 1 srv1 10.0.0.1 2 0 1 9 80 8 0 6,    true",
        "connection timed out,        3 a 1 srv1 10.0.0.1 0 0 1 9 80 7 0 6,    false",
        "response timed out,          3 a 1 srv1 10.0.0.1 0 0 1 9 80 12 0 6,   false",
        "unexpected status code,      3 a 1 srv1 10.0.0.1 0 0 1 9 80 17 0 6,   false",
        "not checked yet,             3 a 1 srv1 10.0.0.1 0 0 1 9 80 1 0 6,    true",
        "old result in maintenance,   3 a 1 srv1 10.0.0.1 0 1 1 9 80 8 0 6,    true",
        "another backend,             4 b 1 srv1 10.0.0.1 0 0 1 9 80 8 0 6,    true",
        "the user's own server,       3 a 9000 own 10.0.0.1 0 0 1 9 80 8 0 6,  true"
    })
    void forgetsKeptInstanceOnlyIfItsServerIsDown(String state, String row, boolean isKept) {
        failInstance();
        observeServer("3 a 1 srv1 10.0.0.1 2 0 1 9 80 6 0 6");

        observeServer(row);

        assertThat(savedInstances()).as(state).hasSize(isKept ? 1 : 0);
    }

    @Test
    void failedConnectionToFormerOccupantOfSlotEndsNoKeeping() {
        // With a protocol-level check in TCP mode, a server is down until its first check.
        config = ConfigReader.parse(directory.resolve("in.yaml"), """
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: run/ha.sock, binary: "%s"}
                services: {a: {mode: tcp, check: {path: /}}, b: {}}
                """.formatted(RealHaproxy.binary()));
        update(config);
        failInstance();
        observeServer("3 a 1 srv1 10.0.0.2 0 1 1 9 80 8 0 6");

        observeServer("3 a 1 srv1 10.0.0.1 0 0 1 0 80 8 0 6");
        assertThat(savedInstances()).hasSize(1);

        // By now, the result must be the instance's own.
        clock.advance(Duration.ofSeconds(2));
        assertThat(savedInstances()).isEmpty();
    }

    @Test
    void leavesBackendUnchangedWhileInstancesAreUnknown() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 1 srv1 10.0.0.9 2 4 1 9 80 0 0 6\n4 b 1 srv1 10.0.0.7 2 4 1 9 80 0 0 6\n5 c 1 srv1 10.0.0.8 2 4 1 9 80 0 0 6\n");
        setInstances("a", 9);
        setInstances("b", 7);
        reconcile();
        update(parseConfig("  c: {bind: \":1003\"}"));
        reconcile();
        assertThat(haproxy.changes()).isEmpty();
    }

    @Test
    void ignoresUserDefinedServers() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 7 legacy 10.0.0.9 2 0 1 9 80 0 0\n9 other 1 srv1 10.0.0.7 2 0 1 9 80 0 0 6\n");
        setInstances("a");
        setInstances("b");
        reconcile();
        assertThat(haproxy.changes()).isEmpty();
    }

    /** Makes HAProxy report a configuration that the controller did not generate. */
    private void reportUserConfiguration() {
        haproxy.reply("get var proc.cfgver", "Variable not found.");
    }

    @Test
    void takeoverIgnoresUserDefinedServersThatAreNamedLikeSlots() {
        reportUserConfiguration();
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 101 srv1 10.0.0.1 2 0 1 9 80 6 0 6\n3 a 102 srv2 10.0.0.9 2 0 1 9 80 6 0 6\n");
        setInstances("a", 1);
        setInstances("b");
        clock.advance(Duration.ofSeconds(1));

        assertThat(haproxy.changes()).isEmpty();
        assertThat(directory.resolve("haproxy.cfg")).content().contains("server srv1 10.0.0.1:80 id 1 ");
    }

    /** The edit puts a section under the controller's management. The section's name is in the first column. */
    @ParameterizedTest
    @CsvSource({"c, own", "c, srv1", "other, own"})
    void sectionKeepsItsOwnServersUntilQuerySucceeds(String section, String server) throws IOException {
        reportLoadedConfiguration();
        observeServer(
                "3 a 1 srv1 10.0.0.1 2 0 1 9 80 6 0 6\n5 %s 1 %s 10.0.0.9 2 0 1 9 80 6 0 6".formatted(section, server));
        setInstances("a", 1);
        setInstances("b");
        reconcile();
        config = parseConfig("  c: {}");
        update(config);
        clock.advance(Duration.ofSeconds(5));
        String generated = "backend c\n";
        assertThat(readConfigFile()).doesNotContain(generated);

        setInstances("c", 2);
        clock.advance(Duration.ofSeconds(1));
        assertThat(readConfigFile()).contains(generated, "10.0.0.2:80");
        assertThat(haproxy.changes()).isEmpty();
    }

    @Test
    void ignoresUserDefinedServersThatReplaceSlotsOfRemovedService() throws IOException {
        config = parseConfig("  c: {}");
        update(config);
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        List.of("a", "b", "c").forEach(this::setInstances);
        reloadManually();
        reconcile();

        update(parseConfig(""));
        reloadManually();
        observeServer("5 c 1 srv1 10.0.0.9 2 0 1 9 80 6 0 6");

        assertThat(haproxy.changes()).isEmpty();
    }

    /** Waits for the file, and makes HAProxy report its version to the next pass. */
    private void reloadManually() throws IOException {
        clock.advance(Duration.ofSeconds(5));
        long version = new ConfigFile(config.haproxy()).version();
        haproxy.reply("get var proc.cfgver", "proc.cfgver: type=sint value=<" + version + ">");
    }

    private String readConfigFile() throws IOException {
        return Files.readString(directory.resolve("haproxy.cfg"));
    }

    /**
     * HAProxy cannot start without the directory of its socket. On Red Hat, for example, /run/haproxy does not exist by
     * default.
     */
    @Test
    void rejectsConfigurationWhenSocketDirectoryIsMissing() throws IOException {
        Files.delete(directory.resolve("run"));
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        List.of("a", "b").forEach(this::setInstances);
        clock.advance(Duration.ofSeconds(10));
        assertThat(directory.resolve("haproxy.cfg")).doesNotExist();
        assertThat(status.problem()).isEqualTo("haproxy.socket: directory does not exist: " + directory.resolve("run"));
    }

    @Test
    void reportsFailedReloadInsteadOfTheRejectedCommandThatNeedsIt() throws IOException {
        Files.delete(directory.resolve("run"));
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.1 2 0 0 9 80 6 0 6\n")
                .reply("set server a/srv1 weight 1", "Backend is using a static LB algorithm");
        setInstances("a", 1);
        setInstances("b");
        clock.advance(Duration.ofSeconds(10));
        assertThat(haproxy.changes()).contains("set server a/srv1 weight 1");
        assertThat(status.problem()).startsWith("haproxy.socket: directory does not exist");
    }

    @Test
    void backsUpManualEditBeforeOverwriting() throws IOException {
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        List.of("a", "b").forEach(this::setInstances);
        clock.advance(Duration.ofSeconds(10));
        Path file = directory.resolve("haproxy.cfg");
        String generated = Files.readString(file);
        Files.writeString(file, "# by hand\n");
        clock.advance(Duration.ofSeconds(1));
        assertThat(file).hasContent(generated);
        assertThat(directory.resolve("haproxy.cfg.edited")).hasContent("# by hand\n");
    }

    @Test
    void restoresDamagedAndDeletedFilesWhileNothingChanges() throws IOException {
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        setInstances("a", 1);
        setInstances("b", 2);
        clock.advance(Duration.ofSeconds(10));
        List<Path> files =
                new ArrayList<>(List.of(directory.resolve("haproxy.cfg"), directory.resolve("last-good.json")));
        try (Stream<Path> all = Files.walk(directory)) {
            all.filter(file -> file.getFileName().toString().startsWith("server-state."))
                    .forEach(files::add);
        }
        assertThat(files).hasSize(4);

        for (Path file : files) {
            String generated = Files.readString(file);
            Files.writeString(file, generated.replace('1', '2'));
            clock.advance(Duration.ofSeconds(1));
            assertThat(file).hasContent(generated);

            Files.delete(file);
            clock.advance(Duration.ofSeconds(1));
            assertThat(file).hasContent(generated);
        }
    }

    @Test
    void keepsBackupWhenNewConfigurationNeverLoads() throws IOException {
        reportUserConfiguration();
        String good = "# set-var proc.cfgver int(0)\n";
        Files.writeString(directory.resolve("haproxy.cfg"), good);
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        List.of("a", "b").forEach(this::setInstances);
        clock.advance(Duration.ofSeconds(10));
        config = parseConfig("  c: {bind: \":1003\"}");
        update(config);
        setInstances("c");
        clock.advance(Duration.ofSeconds(10));
        assertThat(directory.resolve("haproxy.cfg")).content().contains("backend c");
        assertThat(directory.resolve("haproxy.cfg.good")).hasContent(good);
    }

    @Test
    void reportsMissingWriter() {
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        config = parseConfig("  db: {bind: \":1003\", single_writer: true}");
        update(config);
        List.of("a", "b", "db").forEach(this::setInstances);
        reconcile();
        assertThat(status.problem()).startsWith("db: no writer");
    }

    @Test
    void writesFileAndRequestsManualReloadWithoutMaster() throws Exception {
        reportUserConfiguration();
        byte[] original = "# für alle\n".getBytes(StandardCharsets.ISO_8859_1);
        Path file = Files.write(directory.resolve("haproxy.cfg"), original);
        // The rewritten file must keep these permissions, because HAProxy may run as a different user.
        Set<PosixFilePermission> permissions = PosixFilePermissions.fromString("rw-r--r--");
        Files.setPosixFilePermissions(file, permissions);
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        setInstances("a", 1);
        setInstances("b");
        clock.advance(Duration.ofSeconds(5));
        assertThat(Files.readString(file)).contains("server srv1 10.0.0.1:80 id 1 weight 1");
        assertThat(Files.getPosixFilePermissions(file)).isEqualTo(permissions);
        assertThat(directory.resolve("haproxy.cfg.orig")).hasBinaryContent(original);
        assertThat(status.problem()).contains("reload HAProxy manually", file.toString());
    }

    @Test
    void reportsUnexpectedReplyWithoutThrowing() {
        haproxy.reply("show servers state", "Unknown command: 'show'");
        setInstances("a", 1);
        setInstances("b");
        reconcile();
        assertThat(status.problem()).contains("unexpected response to \"show servers state\"");
    }

    @Test
    void reportsInstancesBeyondSlotLimit() {
        var servers = new StringBuilder(RecordingRuntimeApi.HEADER);
        for (int number = 1; number <= 4096; number++) {
            servers.append(("3 a " + number + " srv")
                    + number
                    + " 10.1."
                    + number / 256
                    + "."
                    + number % 256
                    + " 2 4 1 9 80 0 0 6\n");
        }
        haproxy.reply("show servers state", servers.toString());
        haproxy.reply("show stat 3 4 -1", "# pxname,svname,scur");
        List<DesiredServer> instances = new ArrayList<>();
        for (int number = 1; number <= 4097; number++) {
            instances.add(new DesiredServer(
                    new Endpoint(InetAddress.ofLiteral("10.1." + number / 256 + "." + number % 256), 80),
                    1,
                    false,
                    "n/x"));
        }
        desired.applyResponse(
                config.services().getFirst(),
                new HealthResponse(instances, Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                1);
        setInstances("b");
        reconcile();
        assertThat(haproxy.changes()).isEmpty();
        assertThat(status.problem()).contains("a: no free server slots for 1 instances");
    }
}
