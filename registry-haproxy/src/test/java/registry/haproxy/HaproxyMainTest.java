package registry.haproxy;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.ServerState;
import registry.api.json.Json;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.runtime.Slot;
import registry.haproxy.status.StatusBoard;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

@Tag("verify")
@RequiresPrograms("kill")
class HaproxyMainTest {
    @TempDir
    private Path directory;

    private final int frontend = RealHaproxy.freePort();
    private final int other = RealHaproxy.freePort();

    @AutoClose
    private StubRegistry registry;

    @BeforeEach
    void setUp() throws IOException {
        registry = new StubRegistry();
        registry.put("web", "w1", "127.0.0.1", 20001);
        writeConfig("");
    }

    private void writeConfig(String extraServices) throws IOException {
        Files.writeString(directory.resolve("in.yaml"), """
                agents: %s
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: ha.sock, master_socket: m.sock, binary: "%s"}
                services:
                  web: {bind: "127.0.0.1:%d"}
                %s
                """.formatted(
                        registry.uri(), RealHaproxy.binary(), frontend, extraServices));
    }

    private int execute(String command) {
        return HaproxyMain.execute(
                command, "-config", directory.resolve("in.yaml").toString());
    }

    @Test
    void exitCodeDistinguishesFailureFromInvalidInput() throws IOException {
        assertThat(execute("check")).isZero();
        assertThat(HaproxyMain.execute("check", "-schema")).isZero();
        assertThat(execute("dry-run")).isZero();
        assertThat(execute("dry")).isZero();
        assertThat(execute("status")).isEqualTo(1);
        assertThat(execute("nonsense")).isEqualTo(2);
        assertThat(HaproxyMain.execute()).isEqualTo(2);
        assertThat(HaproxyMain.execute("--help")).isZero();
        assertThat(HaproxyMain.execute("run", "-config", "/nowhere")).isEqualTo(2);
        writeConfig("  unused: {}");
        assertThat(execute("check")).isZero();
        writeConfig("  bad: {bind: 1}");
        assertThat(execute("run")).isEqualTo(2);
        assertThat(execute("status")).isEqualTo(2);
        writeConfig("  cycle: {bind: ':1', backup: cycle}");
        assertThat(execute("reload")).isEqualTo(2);
        assertThat(execute("status")).isEqualTo(1);
        writeConfig("  bad: {bind: ':1', backend: [no such keyword]}");
        assertThat(execute("check")).isEqualTo(2);
    }

    @Test
    void warnsAboutUnusedServiceWhoseNameIsPrefixOfUsedOne() throws IOException {
        writeConfig("  api: {}\n  api2: {}\n  site: {bind: ':1', frontend: 'use_backend api2 if TRUE'}");
        assertThat(checkWarnings()).contains("services.api: no frontend").doesNotContain("services.api2: no frontend");
    }

    @Test
    void warnsAboutEachRuleThatRejectsEveryAmbiguousPath() throws IOException {
        writeConfig("""
                  plain: {bind: ':1', backend: 'http-request set-path /b if { path_beg /a }'}
                  own: {bind: ':2', backend: ['http-request set-path /b', 'http-request deny if { path /own }']}
                  routed: {route: {frontend: f}, backend: 'http-request deny if { url_beg /routed }'}
                  open: {bind: ':3', allow_ambiguous_paths: true, backend: 'http-request deny if { url_beg /open }'}
                frontends:
                  f: {bind: ':4', frontend: 'http-request deny if { base_sub /shared }'}
                publish:
                  - {tag: t, frontend: f, host: '{name}.org', backend: 'http-request deny if { url_beg /rule }'}
                """);

        assertThat(checkWarnings().lines().filter(line -> line.contains("allow_ambiguous_paths")))
                .map(line -> line.substring(line.indexOf("entry=")))
                .containsExactlyInAnyOrder(
                        "entry=services.own rule=\"http-request deny if { path /own }\" rewrite=\"http-request set-path /b\"",
                        "entry=services.routed rule=\"http-request deny if { url_beg /routed }\"",
                        "entry=frontends.f rule=\"http-request deny if { base_sub /shared }\"",
                        "entry=publish[0] rule=\"http-request deny if { url_beg /rule }\"");
    }

    /** Returns the warnings of a {@code check} command, which must succeed. */
    private String checkWarnings() {
        PrintStream original = System.err;
        var errors = new ByteArrayOutputStream();
        try {
            System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
            assertThat(execute("check")).isZero();
        } finally {
            System.setErr(original);
        }
        return errors.toString(StandardCharsets.UTF_8);
    }

    @Test
    void takesOverHaproxyWithUserConfiguration() throws Exception {
        String before = """
                global
                    stats socket %s mode 600 level admin expose-fd listeners
                defaults
                    timeout connect 1s
                    timeout client 1s
                    timeout server 1s
                """.formatted(directory.resolve("ha.sock"));
        Files.writeString(directory.resolve("haproxy.cfg"), before);
        // SITE is set only in HAProxy's environment. To validate this configuration, the
        // controller must read the variable from the running HAProxy.
        writeConfig("  site: {bind: '127.0.0.1:%d', frontend: 'http-after-response set-header X-Site \"${SITE}\"'}"
                .formatted(other));
        var command = new ProcessBuilder(
                        RealHaproxy.binary(),
                        "-W",
                        "-S",
                        directory.resolve("m.sock") + ",level,admin,mode,600",
                        "-f",
                        directory.resolve("haproxy.cfg").toString())
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD);
        command.environment().put("SITE", "north");
        Process haproxy = command.start();
        try {
            await().until(() -> RealHaproxy.send(directory.resolve("m.sock"), "@1 show info")
                    .orElse("")
                    .contains("Pid: "));
            try (var controller =
                    new HaproxyController(ConfigReader.read(directory.resolve("in.yaml")), false, Redirect.DISCARD)) {
                controller.start();
                await().until(() -> RealHaproxy.isListening(frontend));
                await().until(() -> execute("status") == 0);
                assertThat(execute("check")).isZero();
                assertThat(ControllerFixture.httpGet(other, "x", "/")).contains("x-site: north");
            }
            assertThat(directory.resolve("haproxy.cfg.orig")).hasContent(before);

            // HAProxy and the PID in the report are still alive, but the controller is not.
            assertThat(execute("status")).isEqualTo(1);
            try (var _ = HaproxyController.lock(directory.resolve("data"))) {
                setSavedInSync(true);
                assertThat(execute("status")).isZero();
                setSavedInSync(false);
                assertThat(execute("status")).isEqualTo(1);
            }
        } finally {
            haproxy.destroy();
            haproxy.waitFor();
        }
    }

    private void setSavedInSync(boolean inSync) throws IOException {
        Path file = directory.resolve("data/status.json");
        String field = "\"inSync\": ";
        Files.writeString(file, Files.readString(file).replaceFirst(field + "\\w+", field + inSync));
    }

    private Process run(Path log) throws IOException {
        return new ProcessBuilder(List.of(
                        "sh",
                        "-c",
                        "trap '' HUP USR1; exec \"$@\"",
                        "sh",
                        System.getProperty("java.home") + "/bin/java",
                        "-cp",
                        System.getProperty("java.class.path"),
                        "-XX:TieredStopAtLevel=1",
                        // These are the memory settings of bin/registry-haproxy.
                        "-XX:+UseSerialGC",
                        "-Xms16m",
                        "-XX:MaxNewSize=24m",
                        "-Xmx64m",
                        "-Djdk.net.hosts.file=" + directory.resolve("hosts"),
                        HaproxyMain.class.getName(),
                        "run",
                        "-exec",
                        "-config",
                        directory.resolve("in.yaml").toString()))
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
    }

    /**
     * The controller must not run out of memory with its default heap. The 300 services have 10 instances each, plus
     * spare slots, so HAProxy lists thousands of servers.
     */
    @Test
    void handlesThreeHundredServicesWithDefaultHeap() throws Exception {
        Path log = directory.resolve("log");
        var services = new StringBuilder("  web-0: {bind: '127.0.0.1:" + other + "'}\n");
        for (int service = 0; service < 300; service++) {
            services.append(
                    "  s%d: {check: {type: none}, route: {frontend: all, hosts: [s%d]}}\n".formatted(service, service));
            for (int instance = 0; instance < 10; instance++) {
                registry.put(
                        "s" + service,
                        "i" + instance,
                        "10.0.%d.%d".formatted(service / 250, service % 250),
                        1000 + instance);
            }
        }
        writeConfig(services + "frontends: {all: {bind: '127.0.0.1:" + RealHaproxy.freePort() + "'}}");
        Process controller = run(log);
        try {
            await().untilAsserted(() ->
                    assertThat(servers("s299")).as(Files.readString(log)).contains("10.0.1.49 ", " 1009 "));
            registry.put("s299", "i0", "10.9.9.9", 1000);
            await().untilAsserted(() ->
                    assertThat(servers("s299")).as(Files.readString(log)).contains("10.9.9.9 "));
            assertThat(Files.readString(log)).doesNotContain("OutOfMemoryError");
        } finally {
            controller.destroy();
        }
        assertThat(controller.waitFor(WAIT_SECONDS, SECONDS)).isTrue();
    }

    private String servers(String backend) {
        return RealHaproxy.send(directory.resolve("ha.sock"), "show servers state " + backend)
                .orElse("");
    }

    /**
     * The controller runs as a separate process. It must handle SIGHUP and SIGUSR1 even if its parent process had set
     * them to be ignored.
     */
    @Test
    void reloadsOnSighupAndStopsHaproxyOnSigterm() throws Exception {
        Path log = directory.resolve("log");
        Process controller = run(log);
        try {
            await().until(() -> RealHaproxy.isListening(frontend));
            signal(controller, "USR1");
            await().until(() -> Files.readString(log).contains("report: {"));
            writeConfig("  bad: {bind: 1}");
            signal(controller, "HUP");
            await().until(() -> Files.readString(log).contains("services.bad.bind: expected"));
            writeConfig("  other: {bind: '127.0.0.1:" + other + "'}");
            signal(controller, "HUP");
            await().until(() -> RealHaproxy.isListening(other));
            assertThat(RealHaproxy.isListening(frontend)).isTrue();
        } finally {
            controller.destroy();
        }
        assertThat(controller.waitFor(WAIT_SECONDS, SECONDS)).isTrue();
        assertThat(controller.exitValue()).isZero();
        assertThat(RealHaproxy.isListening(frontend)).isFalse();
    }

    private static void signal(Process controller, String name) throws IOException, InterruptedException {
        assertThat(new ProcessBuilder("kill", "-" + name, Long.toString(controller.pid()))
                        .start()
                        .waitFor())
                .isZero();
    }

    @Test
    void followsDnsRecordAndKeepsLastAddressWhenLookupFails() throws Exception {
        Path log = directory.resolve("log");
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.5 db.example\n");
        registry.putWith("db", "d1", 1, "\"Address\":\"db.example\",\"Meta\":{\"sql\":\"20005\"}");
        writeConfig("  db: {bind: '127.0.0.1:%d', hostnames: true, resolve_interval: 100ms, port_from_meta: sql}"
                .formatted(other));
        Process process = run(log);
        try {
            awaitOnlyServer("db", "127.0.0.5:20005");

            Files.writeString(hosts, "127.0.0.6 db.example\n");
            awaitOnlyServer("db", "127.0.0.6:20005");

            Files.writeString(hosts, "");
            await().until(() -> Files.readString(log).contains("last_addresses=[127.0.0.6]"));
            await().until(() ->
                    savedReport().at("/services/1/unresolvedHosts/0").asString().equals("db.example"));
            process.destroy();
            assertThat(process.waitFor(WAIT_SECONDS, SECONDS)).isTrue();

            // Change the registered port while the controller is stopped. The DNS lookup still fails, so the restarted
            // controller must combine the new port with the cached IP address.
            registry.putWith("db", "d1", 1, "\"Address\":\"db.example\",\"Meta\":{\"sql\":\"20006\"}");
            process = run(log);
            awaitOnlyServer("db", "127.0.0.6:20006");
        } finally {
            process.destroy();
            process.waitFor(WAIT_SECONDS, SECONDS);
        }
    }

    @Test
    void reportsFailingInstancesButNotFormerAddressOfHostName() throws Exception {
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.5 db.example\n");
        writeConfig("  db: {bind: '127.0.0.1:%d', hostnames: true, resolve_interval: 2s}".formatted(other));
        int idlePort = RealHaproxy.freePort();
        registry.putWith("db", "idle", idlePort, "\"Weights\":{\"Passing\":0,\"Warning\":0}");
        String idle = "127.0.0.1:" + idlePort;
        Process process = run(directory.resolve("log"));
        try (var db = new BackendServer("db")) {
            registry.put("db", "moving", "db.example", db.port());
            String former = "127.0.0.5:" + db.port();
            String current = "127.0.0.1:" + db.port();
            awaitDb(backend -> downAddresses(backend).equals(Set.of(idle, former)));

            Files.writeString(hosts, "127.0.0.1 db.example\n");
            Backend moved = awaitDb(backend -> backend.up() == 1);
            assertThat(downAddresses(moved)).containsExactly(idle);
            assertThat(moved.differences()).hasSize(1);
            assertThat(List.of(moved.instances(), moved.down())).containsExactly(2, 1);

            db.kill();
            assertThat(downAddresses(awaitDb(backend -> backend.up() == 0))).containsOnly(idle, current);
        } finally {
            process.destroy();
            process.waitFor(WAIT_SECONDS, SECONDS);
        }
    }

    private Backend awaitDb(Predicate<Backend> condition) {
        return await().ignoreExceptions()
                .until(
                        () -> StatusBoard.read(directory.resolve("data"))
                                .orElseThrow()
                                .services()
                                .get(1),
                        condition);
    }

    private static Set<String> downAddresses(Backend backend) {
        return backend.differences().stream()
                .filter(difference -> difference.state() == ServerState.DOWN)
                .map(Difference::address)
                .collect(Collectors.toSet());
    }

    private JsonNode savedReport() throws IOException {
        return Json.mapper()
                .valueToTree(StatusBoard.read(directory.resolve("data")).orElse(null));
    }

    private void awaitOnlyServer(String backend, String endpoint) {
        await().ignoreExceptions()
                .untilAsserted(() -> assertThat(Slot.parse(servers(backend)).get(backend))
                        .filteredOn(slot -> slot.isInService() && slot.weight() > 0)
                        .extracting(slot -> slot.endpoint().toString())
                        .containsExactly(endpoint));
    }

    @Test
    void statusFailsWhileQueryKeepsFailing() throws Exception {
        try (var controller =
                new HaproxyController(ConfigReader.read(directory.resolve("in.yaml")), true, Redirect.DISCARD)) {
            controller.start();
            await().until(() -> execute("status") == 0);

            registry.stop();
            await().until(() ->
                    savedReport().at("/services/0/queryFailingSince").isString());
            assertThat(execute("status")).isEqualTo(1);

            registry.start();
            await().until(() -> execute("status") == 0);
        }
    }

    @Test
    void statusFailsWhenAllInstancesOfServiceAreSkipped() throws Exception {
        registry.put("web", "w2", "web2.example", 20002);
        try (var controller =
                new HaproxyController(ConfigReader.read(directory.resolve("in.yaml")), true, Redirect.DISCARD)) {
            controller.start();
            await().until(() -> execute("status") == 0);

            registry.remove("web", "w1");

            await().until(() -> savedReport().at("/services/0/differences").size() == 1
                    && savedReport().at("/services/0/instances").asInt() == 0);
            assertThat(execute("status")).isEqualTo(1);
        }
    }
}
