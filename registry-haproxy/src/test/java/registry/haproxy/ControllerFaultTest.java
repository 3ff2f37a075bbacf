package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.haproxy.RealHaproxy.SOCKET_TIMEOUT;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.Generated;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.testsupport.RequiresPrograms;

/**
 * Tests how the controller behaves when instances, HAProxy, the registry, the disk or its own reconciler fail, and when
 * registrations or configuration changes are invalid.
 */
@Tag("verify")
final class ControllerFaultTest extends ControllerFixture {
    @Test
    void failsNoRequestWhenInstanceIsKilled() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two");
                var three = new BackendServer("three")) {
            for (BackendServer backend : List.of(one, two, three)) {
                registry.put("web", "w" + backend.port(), "127.0.0.1", backend.port());
            }
            start(web(""));
            awaitUp(one.port(), two.port(), three.port());
            int before;
            try (var load = new LoadClient(frontend, 200)) {
                await().until(() -> load.responsesFrom("two") > 50);
                two.kill();
                before = load.sent();
                await().until(() -> state("web", two.port()) == 0);
                System.out.println(load.sent() - before + " requests until HAProxy marked the server as down");
                await().until(() -> load.sent() > 600);
                load.close();
                assertThat(load.failures()).isEmpty();
            }
        }
    }

    @Test
    void maintenanceRemovesCriticalInstanceThatOnEmptyHasKept() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web("on_empty: keep"));
        awaitServing(20001);
        registry.putWithCheck("web", "w1", 20001, "service:w1", "critical");
        await().until(() -> status().contains("\"stale\": true"));
        awaitServing(20001);

        registry.putRaw("web", "w1", """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"w1","Service":"web","Port":20001},
                 "Checks":[{"CheckID":"service:w1","Status":"critical"},
                           {"CheckID":"_service_maintenance:w1","Status":"critical"}]}
                """);

        await().until(() -> serving("web").isEmpty());
    }

    /**
     * Two registrations share an address when an instance restarts with a new ID while its old registration is in
     * maintenance.
     */
    @Test
    void prefersActiveRegistrationWhenAddressesCollide() throws Exception {
        String entry = """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"w%d","Address":"127.0.0.1","Port":%d,"Weights":{"Passing":%d,"Warning":1}},
                 "Checks":[{"CheckID":"_service_maintenance:w1","Status":"%s"}]}
                """;
        try (var one = new BackendServer("one")) {
            registry.putRaw("web", "w1", entry.formatted(1, one.port(), 1, "critical"));
            registry.putRaw("web", "w2", entry.formatted(2, one.port(), 1, "passing"));
            start(web(""));
            awaitServing(one.port());
            await().until(() -> httpGet(frontend, "x", "/").endsWith("one"));
            registry.putRaw("web", "w1", entry.formatted(1, one.port(), 0, "passing"));
            registry.putRaw("web", "w3", entry.formatted(3, one.port(), 1, "critical"));
            await().until(() -> status().contains("n1/w3"));
            assertThat(httpGet(frontend, "x", "/")).endsWith("one");
        }
    }

    /**
     * HAProxy must stop sending traffic to deregistered instances, because other processes may reuse their ports
     * immediately.
     */
    @Test
    void stopsServingServicesDeregisteredTogether() throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            registry.put("b", "b1", "127.0.0.1", 20001);
            registry.put("c", "c1", "127.0.0.1", 20002);
            start(web("")
                    + "b: {bind: '127.0.0.1:%d'}\nc: {bind: '127.0.0.1:%d'}"
                            .formatted(RealHaproxy.freePort(), RealHaproxy.freePort()));
            await().until(() -> httpGet(frontend, "x", "/").endsWith("one"));
            registry.remove("b", "b1");
            registry.remove("c", "c1");
            registry.remove("web", "w1");
            await().until(() -> httpGet(frontend, "x", "/").startsWith("HTTP/1.1 503"));
        }
    }

    private int state(String backend, int port) throws IOException {
        try (RuntimeApi.Session session = new UnixRuntimeApi(directory.resolve("ha.sock"), SOCKET_TIMEOUT).connect()) {
            return Slot.parse(session.send("show servers state " + backend)).get(backend).stream()
                    .filter(slot -> slot.endpoint().port() == port)
                    .mapToInt(Slot::operational)
                    .findFirst()
                    .orElse(-1);
        }
    }

    @Test
    void resyncsWhenIndexGoesBackward() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        registry.resetIndex();
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
    }

    @Test
    void maliciousRegistrationsDoNotAffectOtherInstances() throws Exception {
        int injectedPort = RealHaproxy.freePort();
        registry.put("web", "good", "127.0.0.1", 20001);
        registry.put(
                "web",
                "newline",
                "127.0.0.1:80 check\n    server evil 127.0.0.1:12\nlisten pwned\n    bind 127.0.0.1:"
                        + injectedPort
                        + "\n#",
                20002);
        registry.put("web", "semicolon", "127.0.0.1; shutdown sessions server web/srv1", 20003);
        registry.put("web", "quotes", "\"127.0.0.1\" '#", 20004);
        registry.put("web", "name", "backend.invalid", 20005);
        registry.put("web", "zero", "127.0.0.1", 0);
        registry.put("web", "high", "127.0.0.1", 99999);
        registry.put("web", "any", "0.0.0.0", 20006);
        registry.put("web", "octal", "127.0.0.010", 20007);
        registry.put("web", "reserved enabled disabled id", "127.0.0.1", 20008);
        registry.put("web", "line\nbreak", "127.0.0.1", 20015);
        registry.put("web", "x".repeat(70_000), "127.0.0.1", 20009);
        registry.put("web", "\u0000\u001b[2Jé", "127.0.0.1", 20010);
        registry.put("web", "é листен", "127.0.0.1", 20012);
        registry.put("web", "twice", "127.0.0.1", 20013);
        registry.putRaw("web", "the same id on another node", """
                {"Node":{"Node":"n2","Address":"127.0.0.1"},
                 "Service":{"ID":"twice","Address":"127.0.0.1","Port":20014},"Checks":[]}
                """);
        registry.putRaw("web", "nothing", "{}");
        registry.putRaw("web", "types", "{\"Node\":[],\"Service\":{\"Port\":\"80\",\"Address\":{}},\"Checks\":7}");
        start(web(""));
        awaitServing(20001, 20008, 20012, 20013, 20014);
        registry.put("web", "later", "127.0.0.1", 20011);
        awaitServing(20001, 20008, 20011, 20012, 20013, 20014);
        assertThat(RealHaproxy.isListening(injectedPort)).isFalse();
        await().untilAsserted(() -> assertThat(status())
                .contains(
                        "n1/newline",
                        "n1/semicolon",
                        "n1/quotes",
                        "n1/name",
                        "n1/zero",
                        "n1/high",
                        "n1/any",
                        "n1/octal",
                        "n1/xxxxx",
                        "is too long: 70000 characters",
                        "n1/\\\\u0000\\\\u001b[2J",
                        "n1/line\\\\nbreak"));
    }

    @Test
    void restartsKilledHaproxyWithCurrentInstances() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web", "w1", "127.0.0.1", 20001);
            registry.put("web", "w2", "127.0.0.1", one.port());
            start(web(""));
            awaitServing(20001, one.port());
            registry.put("web", "w3", "127.0.0.1", two.port());
            registry.remove("web", "w1");
            awaitServing(one.port(), two.port());
            await().untilAsserted(() ->
                    assertThat(file()).contains(":" + two.port() + " id").doesNotContain(":20001"));
            MasterCli.Processes before = processes();
            before.workers().forEach(RealHaproxy::kill);
            RealHaproxy.kill(before.pid());
            await().until(() -> masterPid() > 0 && masterPid() != before.pid());
            await().until(() -> RealHaproxy.isListening(frontend));
            awaitUp(one.port(), two.port());
            try (var load = new LoadClient(frontend, 100)) {
                await().until(() -> load.responsesFrom("one") > 10 && load.responsesFrom("two") > 10);
                load.close();
                assertThat(load.failures()).isEmpty();
            }
            assertThat(serving("web")).containsExactlyInAnyOrder(one.port(), two.port());
        }
    }

    @Test
    void keepsExternalHaproxyInSyncAcrossRestarts() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        controller = new HaproxyController(config(web("")), false, Redirect.DISCARD);
        controller.start();
        await().until(() -> Files.exists(directory.resolve("haproxy.cfg")));
        Process first = startHaproxy();
        try {
            awaitServing(20001);
            registry.put("web", "w2", "127.0.0.1", 20002);
            awaitServing(20001, 20002);
            await().untilAsserted(() -> assertThat(file()).contains(":20002 id"));
        } finally {
            first.destroy();
            first.waitFor();
        }
        registry.remove("web", "w1");
        await().untilAsserted(() -> assertThat(file()).doesNotContain(":20001"));
        Process second = startHaproxy();
        try {
            await().until(() -> !serving("web").contains(-1));
            assertThat(serving("web")).containsExactly(20002);
            long before = loadedVersion();
            controller.updateConfig(config(web("backend: [\"http-response set-header X-Other 1\"]")));
            await().until(() -> loadedVersion() > 0 && loadedVersion() != before);
        } finally {
            second.destroy();
            second.waitFor();
        }
    }

    /** The service {@code web} has no instance, so its first result is empty. */
    @ParameterizedTest
    @CsvSource({
        "true, '', until the query for the backend web succeeds",
        "true, 'publish: [{tag: t, frontend: entrance, host: \"{name}.org\"}]', until an agent has listed",
        "false, '', until the query for the backend web succeeds"
    })
    void firstStartKeepsUserConfigurationUntilQueriesSucceed(boolean isReachable, String publish, String problem)
            throws Exception {
        String before = """
                defaults
                    mode http
                    timeout connect 1s
                    timeout client 1s
                    timeout server 1s
                frontend own
                    bind 127.0.0.1:%d
                    http-request return status 200 content-type text/plain string own
                """.formatted(frontend);
        Files.writeString(directory.resolve("haproxy.cfg"), before);
        String text = publish.isEmpty() ? text(web("")) : text("").replace("services:", publish);
        if (!isReachable) {
            text = text.replace("master_socket: master.sock", "");
        }
        registry.stop();
        Process haproxy = startHaproxy();
        try {
            await().until(() -> httpGet(frontend, "x", "/").endsWith("own"));
            ControllerConfig config = ConfigReader.parse(directory.resolve("input.yaml"), text);
            controller = new HaproxyController(config, false, Redirect.DISCARD);
            controller.start();

            await().until(() -> status().contains(problem) || !file().equals(before));
            assertThat(file()).isEqualTo(before);
            assertThat(httpGet(frontend, "x", "/")).endsWith("own");

            registry.start();
            await().until(() -> !file().equals(before));
            if (isReachable) {
                await().until(() -> loadedVersion() > 0);
            }
        } finally {
            haproxy.destroy();
            haproxy.waitFor();
        }
    }

    @Test
    void firstConfigurationThatFailsToLoadRestoresUserFile() throws Exception {
        String before = """
                global
                    stats socket %s level admin
                frontend own
                    bind 127.0.0.1:%d
                """.formatted(directory.resolve("ha.sock"), frontend);
        Files.writeString(directory.resolve("haproxy.cfg"), before);
        Process haproxy = startHaproxy();
        try {
            processes();
            ControllerConfig config;
            try (var portInUse = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                config = config("web: {bind: '127.0.0.1:%d'}".formatted(portInUse.getLocalPort()));
                controller = new HaproxyController(config, false, Redirect.DISCARD);
                controller.start();

                await().until(() -> status().contains("could not load"));
                assertThat(file()).isEqualTo(before);
            }

            controller.updateConfig(config);
            await().until(() -> loadedVersion() > 0);
        } finally {
            haproxy.destroy();
            haproxy.waitFor();
        }
    }

    private Process startHaproxy() throws IOException {
        return new ProcessBuilder(
                        RealHaproxy.binary(),
                        "-W",
                        "-S",
                        directory.resolve("master.sock") + ",level,admin,mode,600",
                        "-f",
                        directory.resolve("haproxy.cfg").toString())
                .redirectErrorStream(true)
                .redirectOutput(
                        Redirect.appendTo(directory.resolve("haproxy.log").toFile()))
                .start();
    }

    @Test
    void keepsRunningConfigurationWhenValidationFails() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        long before = loadedVersion();
        controller.updateConfig(config(web("backend: [\"unheard-of keyword\"]")));
        await().until(() -> status().contains("unknown keyword"));
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
        assertThat(loadedVersion()).isEqualTo(before);
        assertThat(file()).doesNotContain("unheard-of keyword");
    }

    /** {@code haproxy -c} binds no ports, so a port conflict is detected only by the reload. */
    @Test
    void restoresPreviousConfigurationWhenReloadFails() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        long before = loadedVersion();
        try (var portInUse = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            controller.updateConfig(config(web("") + "other:\n  bind: 127.0.0.1:" + portInUse.getLocalPort() + "\n"));
            await().until(() -> status().contains("could not load"));
            assertThat(file()).doesNotContain("frontend other");
        }
        assertThat(loadedVersion()).isEqualTo(before);
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
        controller.updateConfig(config(web("")));
        awaitWakeUp().until(() -> status().contains("\"problem\": null"));
    }

    @Test
    void reportsMasterSocketThatIsMissing() throws Exception {
        start(web(""));
        await().until(() -> status().contains("\"inSync\": true"));
        deleteMasterSocket();
        await().until(() -> status().contains("master is not responding"));
    }

    @Test
    void revertsManualRuntimeApiChanges() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        registry.put("web", "w2", "127.0.0.1", 20002);
        start(web(""));
        awaitServing(20001, 20002);
        RealHaproxy.send(directory.resolve("ha.sock"), "set server web/srv1 state maint");
        RealHaproxy.send(directory.resolve("ha.sock"), "set server web/srv3 state ready");
        awaitServing(20001, 20002);
    }

    @Test
    void reportsFrontendThatAcceptsNoConnections() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web("frontend: [maxconn 1]"));
        awaitServing(20001);
        try (var client = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
            await().until(() -> status().contains("all 1 connections of frontend web:in are in use"));
            assertThat(client.isConnected()).isTrue();
        }
        RealHaproxy.send(directory.resolve("ha.sock"), "disable frontend web:in");
        await().until(() -> status().contains("frontend web:in is not accepting connections: status PAUSED"));
        RealHaproxy.send(directory.resolve("ha.sock"), "enable frontend web:in");
        await().until(() -> status().contains("\"problem\": null"));
    }

    @Test
    void fallsBackToMasterWhenSocketFileIsDeleted() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        await().until(() -> masterPid() > 0);
        Files.delete(directory.resolve("ha.sock"));
        registry.put("web", "w2", "127.0.0.1", 20002);
        await().until(() -> throughMaster("@1 show servers state web").contains(" 20002 "));
        controller.updateConfig(config(web("backend: [\"http-response set-header X-Other 1\"]")));
        await().until(() -> status().contains("\"reloads\": 1"));
    }

    private String throughMaster(String command) throws IOException {
        return new UnixRuntimeApi(directory.resolve("master.sock"), SOCKET_TIMEOUT).sendOnce(command);
    }

    /** The controller adopts an HAProxy that a killed controller left running, instead of starting a second one. */
    @Test
    void adoptsRunningHaproxy() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        await().until(() -> masterPid() > 0);
        long pid = masterPid();
        controller.detach();
        registry.put("web", "w2", "127.0.0.1", 20002);
        start(web(""));
        awaitServing(20001, 20002);
        assertThat(masterPid()).isEqualTo(pid);
        RealHaproxy.kill(pid);
        await().until(() -> masterPid() > 0 && masterPid() != pid);
        awaitServing(20001, 20002);
    }

    @Test
    void stopsHaproxyThatEarlierControllerStarted() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        await().until(() -> masterPid() > 0);
        controller.detach();
        start(web(""));

        controller.close();
        controller = null;

        await().until(() -> !RealHaproxy.isListening(frontend));
    }

    /**
     * The test simulates a full disk by filling a small tmpfs with one file. It is skipped if the tmpfs cannot be
     * mounted.
     */
    @Test
    void keepsUpdatingServersWhenDiskIsFull() throws Exception {
        Path disk = Files.createDirectory(directory.resolve("disk"));
        assumeTrue(
                succeeds("mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", disk.toString()),
                "mounting requires root");
        try {
            String text = text(web(""))
                    .replace("data_dir: data", "data_dir: disk/data")
                    .replace("config: haproxy.cfg", "config: disk/haproxy.cfg");
            registry.put("web", "w1", "127.0.0.1", 20001);
            controller = new HaproxyController(
                    ConfigReader.parse(directory.resolve("input.yaml"), text),
                    true,
                    Redirect.appendTo(directory.resolve("haproxy.log").toFile()));
            controller.start();
            awaitServing(20001);
            await().until(() -> !controller.report().hasNonNull("problem"));
            assertThatThrownBy(() -> Files.write(disk.resolve("filler"), new byte[1 << 20]))
                    .hasMessageContaining("No space left");
            registry.put("web", "w2", "127.0.0.1", 20002);
            awaitServing(20001, 20002);
            await().until(() -> controller.report().path("problem").asString().contains("No space left"));
            // Kill HAProxy while the disk is full. The controller must restart it with the outdated configuration file.
            MasterCli.Processes before = processes();
            before.workers().forEach(RealHaproxy::kill);
            RealHaproxy.kill(before.pid());
            await().until(() -> masterPid() > 0 && masterPid() != before.pid());
            awaitServing(20001, 20002);
            Files.delete(disk.resolve("filler"));
            awaitWakeUp().until(() -> !controller.report().hasNonNull("problem"));
            await().untilAsserted(() -> {
                assertThat(Files.readString(disk.resolve("haproxy.cfg"))).contains(":20002 id");
                assertThat(Files.readString(disk.resolve("data/last-good.json")))
                        .contains("20002");
            });
        } finally {
            controller.close();
            succeeds("umount", "-l", disk.toString());
        }
    }

    private static boolean succeeds(String... command) throws Exception {
        return new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(Redirect.DISCARD)
                        .start()
                        .waitFor()
                == 0;
    }

    /**
     * The controller must time out and report a problem when HAProxy is stopped with SIGSTOP. The kernel still accepts
     * connections for the process, but no reply arrives.
     */
    @Test
    @RequiresPrograms("kill")
    void reportsFrozenHaproxy() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        Long worker = processes().workers().iterator().next();
        await().until(() -> !controller.report().hasNonNull("problem"));
        assertThat(succeeds("kill", "-STOP", worker.toString())).isTrue();
        await().until(() -> controller.report().path("problem").asString().contains("HAProxy is not responding"));
        assertThat(controller.report().toString()).contains("HAProxy is not responding");
        assertThat(succeeds("kill", "-CONT", worker.toString())).isTrue();
        await().until(() -> !controller.report().hasNonNull("problem"));
    }

    /** Returns a configuration with null settings, which makes the reconciler crash. */
    private ControllerConfig crashingConfig() {
        ControllerConfig config = config(web(""));
        HaproxyConfig haproxy = config.haproxy();
        return new ControllerConfig(
                config.file(),
                config.agents(),
                config.dataDir(),
                config.listen(),
                new HaproxyConfig(
                        haproxy.installation(),
                        new Generated(null, null, haproxy.generated().timeout(), null, null, null, false),
                        null),
                config.frontends(),
                config.publish(),
                config.services(),
                List.of());
    }

    @Test
    void restartsFailedReconcilerWhenSupervisingHaproxy() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        awaitServing(20001);
        long pid = processes().pid();
        controller.updateConfig(crashingConfig());
        await().until(controller::hasFailed);
        controller.updateConfig(config(web("")));
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
        assertThat(masterPid()).isEqualTo(pid);
    }

    @Test
    void stopsOnReconcilerFailureWhenHaproxyIsExternal() throws Exception {
        controller = new HaproxyController(config(web("")), false, Redirect.DISCARD);
        controller.start();
        controller.updateConfig(crashingConfig());
        controller.join();
        assertThat(controller.hasFailed()).isTrue();
    }
}
