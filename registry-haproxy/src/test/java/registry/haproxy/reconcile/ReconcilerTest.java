package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Clock;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.systemd.SystemdNotifier;
import registry.haproxy.RealHaproxy;
import registry.haproxy.RecordingRuntimeApi;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.HaproxyVersion;

@Tag("verify")
class ReconcilerTest {
    @TempDir private Path directory;
    private final RecordingRuntimeApi haproxy = new RecordingRuntimeApi();
    private String template = "";
    private ControllerConfig config;
    private DesiredState desired;
    private StatusBoard status;
    private Reconciler reconciler;

    @BeforeEach
    void setUp() throws IOException {
        Files.createDirectory(directory.resolve("run"));
        config = parseConfig("");
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.systemUTC());
        status = new StatusBoard(directory);
        reconciler =
                new Reconciler(
                        config,
                        desired,
                        haproxy,
                        new Reloader(config.haproxy(), null),
                        null,
                        status,
                        new SystemdNotifier(Map.of(), 0, warning -> {}));
    }

    @AfterEach
    void finishWrites() throws InterruptedException {
        reconciler.finishWrites();
    }

    private ControllerConfig parseConfig(String extraServices) {
        String text =
                """
                data_dir: data
                haproxy: {%sconfig: haproxy.cfg, socket: run/ha.sock, binary: "%s"}
                services:
                  a: {bind: ":1001"}
                  b: {bind: ":1002"}
                %s
                """
                        .formatted(template, RealHaproxy.binary(), extraServices);
        return ConfigReader.parse(directory.resolve("in.yaml"), text);
    }

    private void setInstances(String key, int... lastOctets) {
        List<DesiredServer> instances = new ArrayList<>();
        for (int lastOctet : lastOctets) {
            instances.add(
                    new DesiredServer(
                            new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80),
                            1,
                            false,
                            "n/" + lastOctet));
        }
        var service =
                config.services().stream()
                        .filter(s -> s.key().equals(key))
                        .findFirst()
                        .orElseThrow();
        desired.applyResponse(
                service, new HealthResponse(instances, Set.of(), Set.of(), Set.of(), List.of()), 1);
    }

    @Test
    void savesLatestInstancesOnShutdown() throws Exception {
        setInstances("a", 1);
        setInstances("b", 2);
        reconciler.reconcile(Set.of(), true);
        reconciler.finishWrites();
        setInstances("b", 3);
        reconciler.finishWrites();
        assertThat(directory.resolve("last-good.json")).content().contains("10.0.0.3");
    }

    /** Stopping the controller interrupts the pass, which closes the socket to HAProxy. */
    @Test
    void doesNotReportInterruptedPassAsProblem() {
        setInstances("a", 1);
        setInstances("b", 2);
        Thread.currentThread().interrupt();
        try {
            reconciler.reconcile(Set.of(), true);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }
        assertThat(status.problem()).isNull();
    }

    @Test
    void keepsDrainingBackendWhenConfigUpdateIsInterrupted() throws IOException {
        ControllerConfig withoutService = config;
        config = parseConfig("  c: {bind: \":1003\"}");
        setInstances("c", 1);
        Files.writeString(config.haproxy().config(), new ConfigRenderer(config).text());
        var served = new AtomicReference<ControllerConfig>();
        var removedServices = new RemovedServices(config, desired, null, served::set);
        removedServices.updateConfig(config);
        removedServices.updateConfig(withoutService);

        Thread.currentThread().interrupt();
        try {
            removedServices.updateConfig(withoutService);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }

        assertThat(served.get().services())
                .filteredOn(ServiceConfig::removed)
                .extracting(ServiceConfig::key)
                .containsExactly("c");
    }

    @Test
    void appliesAllRemovalsBeforeAdditions() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 1 srv1 127.0.0.1 0 5 1 9 1 0 0\n3 a 2 srv2 127.0.0.1 0 5 1 9 1 0 0\n4 b 1 srv1 10.0.0.7 2 4 1 9 80 0 0\n4 b 2 srv2 127.0.0.1 0 5 1 9 1 0 0\n4 b 3 srv3 10.0.0.3 2 4 1 9 80 0 0\n");
        setInstances("a", 1);
        setInstances("b", 2, 3);
        reconciler.reconcile(Set.of(), true);
        assertThat(haproxy.changes())
                .containsExactly(
                        "set server b/srv1 state maint",
                        "set server a/srv1 addr 10.0.0.1 port 80",
                        "set server a/srv1 state ready",
                        "set server b/srv2 addr 10.0.0.2 port 80",
                        "set server b/srv2 state ready");
    }

    /**
     * HAProxy 2.6 silently turns port 99999 into 34463. A slot with the wrong address must never be
     * enabled.
     */
    @Test
    void doesNotEnableSlotWhenAddressChangeFails() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER + "3 a 1 srv1 127.0.0.1 0 5 1 9 1 0 0\n");
        haproxy.reply(
                "set server a/srv1 addr 10.0.0.1 port 80",
                "IP changed from '127.0.0.1' to '10.0.0.1', port changed from '1' to '34463' by 'stats socket command'");
        setInstances("a", 1);
        setInstances("b");
        reconciler.reconcile(Set.of(), true);
        assertThat(haproxy.changes()).containsExactly("set server a/srv1 addr 10.0.0.1 port 80");
        assertThat(status.problem())
                .contains("rejected \"set server a/srv1 addr 10.0.0.1 port 80\"");
    }

    @Test
    void checkThatFailsDuringAReloadIsPassedToTheNewWorker() {
        String server = RecordingRuntimeApi.HEADER + "3 a 1 srv1 10.0.0.1 %d 0 1 9 80 %d 0\n";
        long version =
                new ConfigRenderer(config, HaproxyVersion.MIN_SUPPORTED)
                        .version(Map.of("a", 1, "b", 8));
        haproxy.reply("get var proc.cfgver", "proc.cfgver: type=sint value=<" + version + ">");
        haproxy.reply("show info", "Version: 2.4\nPid: 7")
                .reply("show servers state", server.formatted(0, 17));
        setInstances("a", 1);
        setInstances("b");
        reconciler.reconcile(Set.of(), true);
        haproxy.reply("show info", "Version: 2.4\nPid: 8")
                .reply("show servers state", server.formatted(2, 15));
        reconciler.reconcile(Set.of(), false);
        assertThat(haproxy.changes()).containsExactly("set server a/srv1 health down");
    }

    @Test
    void leavesBackendUnchangedWhileInstancesAreUnknown() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 1 srv1 10.0.0.9 2 4 1 9 80 0 0\n4 b 1 srv1 10.0.0.7 2 4 1 9 80 0 0\n5 c 1 srv1 10.0.0.8 2 4 1 9 80 0 0\n");
        setInstances("a", 9);
        setInstances("b", 7);
        reconciler.reconcile(Set.of(), true);
        reconciler.updateConfig(parseConfig("  c: {bind: \":1003\"}"));
        reconciler.reconcile(Set.of(), true);
        assertThat(haproxy.changes()).isEmpty();
    }

    @Test
    void ignoresUserDefinedServers() {
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 7 legacy 10.0.0.9 2 0 1 9 80 0 0\n9 other 1 srv1 10.0.0.7 2 0 1 9 80 0 0\n");
        setInstances("a");
        setInstances("b");
        reconciler.reconcile(Set.of(), true);
        assertThat(haproxy.changes()).isEmpty();
    }

    /**
     * In a backend that the user wrote, connections to an unresponsive server must stay open.
     * HAProxy would not retry an aborted request in such a backend, and the server may only be
     * paused.
     */
    @Test
    void closesConnectionsToUnresponsiveServerOnlyInGeneratedBackend() throws IOException {
        Files.writeString(
                directory.resolve("t"),
                "listen a\n  bind :1001\n  @servers a\n@frontends\n@backend b\n");
        template = "template: t, ";
        reconciler.updateConfig(parseConfig(""));
        haproxy.reply(
                "show servers state",
                RecordingRuntimeApi.HEADER
                        + "3 a 1 srv1 10.0.0.1 0 4 1 9 80 12 0\n4 b 1 srv1 10.0.0.2 0 4 1 9 80 12 0\n");
        for (int backend = 3; backend <= 4; backend++) {
            haproxy.reply("show stat " + backend + " 4 -1", "# pxname,svname,scur\nx,srv1,1\n");
        }
        for (int lastOctet = 1; lastOctet <= 2; lastOctet++) {
            var critical = Set.of(new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80));
            setInstances(config.services().get(lastOctet - 1).key(), lastOctet);
            desired.applyResponse(
                    config.services().get(lastOctet - 1),
                    new HealthResponse(List.of(), critical, critical, Set.of(), List.of()),
                    2);
        }
        await().until(() -> {
            reconciler.reconcile(Set.of(), true);
            return haproxy.changes().contains("shutdown sessions server b/srv1");
        });
        assertThat(haproxy.changes()).hasSize(1);
    }

    @Test
    void writesFileAndRequestsManualReloadWithoutMaster() throws Exception {
        byte[] original = "# für alle\n".getBytes(StandardCharsets.ISO_8859_1);
        Path file = Files.write(directory.resolve("haproxy.cfg"), original);
        // The rewritten file must keep these permissions, because HAProxy may run as a different
        // user.
        Set<PosixFilePermission> permissions = PosixFilePermissions.fromString("rw-r--r--");
        Files.setPosixFilePermissions(file, permissions);
        haproxy.reply("show servers state", RecordingRuntimeApi.HEADER);
        setInstances("a", 1);
        setInstances("b");
        await().until(() -> {
            reconciler.reconcile(Set.of(), true);
            return status.problem() != null;
        });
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
        reconciler.reconcile(Set.of(), true);
        assertThat(status.problem()).contains("unexpected response to \"show servers state\"");
    }

    @Test
    void reportsInstancesBeyondSlotLimit() {
        var servers = new StringBuilder(RecordingRuntimeApi.HEADER);
        for (int number = 1; number <= 4096; number++) {
            servers.append(
                    ("3 a " + number + " srv")
                            + number
                            + " 10.1."
                            + number / 256
                            + "."
                            + number % 256
                            + " 2 4 1 9 80 0 0\n");
        }
        haproxy.reply("show servers state", servers.toString());
        haproxy.reply("show stat 3 4 -1", "# pxname,svname,scur");
        List<DesiredServer> instances = new ArrayList<>();
        for (int number = 1; number <= 4097; number++) {
            instances.add(
                    new DesiredServer(
                            new Endpoint(
                                    InetAddress.ofLiteral(
                                            "10.1." + number / 256 + "." + number % 256),
                                    80),
                            1,
                            false,
                            "n/x"));
        }
        desired.applyResponse(
                config.services().getFirst(),
                new HealthResponse(instances, Set.of(), Set.of(), Set.of(), List.of()),
                1);
        setInstances("b");
        reconciler.reconcile(Set.of(), true);
        assertThat(haproxy.changes()).isEmpty();
        assertThat(status.problem()).contains("a: no free server slots for 1 instances");
    }
}
