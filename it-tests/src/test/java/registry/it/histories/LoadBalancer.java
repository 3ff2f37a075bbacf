package registry.it.histories;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.api.json.Json;
import registry.common.harness.LoggedProcess;
import registry.common.os.DurableFiles;
import registry.it.fixture.Launcher;
import registry.it.haproxy.HaproxySocket;
import registry.it.histories.Setup.Protocol;
import registry.it.histories.Setup.Service;
import registry.it.histories.Tokens.Holder;
import tools.jackson.databind.JsonNode;

/**
 * HAProxy and {@code registry-haproxy} on one host of a {@link Site}. They are separate processes, as in the packages.
 * Closing the cluster kills them.
 */
final class LoadBalancer {
    /** Few, so that a backend outgrows them quickly. */
    private static final int SLOTS = 3;

    final Member host;
    final Path certificate;

    /** The distribution from which {@code registry-haproxy} starts next. */
    Path home;

    private final OperatedCluster cluster;
    private final Tokens tokens;
    private final Path directory;
    private final Path configFile;
    private final HaproxySocket socket;
    private final LoggedProcess controller;
    private final LoggedProcess haproxy;
    private final Map<String, Map<String, Object>> entries = new HashMap<>();

    LoadBalancer(OperatedCluster cluster, Tokens tokens, Member host, Path home, Path directory) throws IOException {
        this.cluster = cluster;
        this.tokens = tokens;
        this.host = host;
        this.home = home;
        this.directory = Files.createDirectory(directory);
        certificate = directory.resolve("frontend.pem");
        configFile = directory.resolve("registry-haproxy.json");
        socket = new HaproxySocket(directory.resolve("admin.sock"), directory.resolve("master.sock"));
        controller = new LoggedProcess(directory.resolve("registry-haproxy.log"));
        haproxy = new LoggedProcess(directory.resolve("haproxy.log"));
    }

    void start(List<Service> services) throws IOException {
        services.forEach(this::addEntry);
        writeConfig();
        startController();
        Path generated = directory.resolve("haproxy.cfg");
        cluster.await("registry-haproxy writes haproxy.cfg").until(() -> {
            requireRunning(controller);
            return Files.exists(generated);
        });
        haproxy.start(command("haproxy", "-W", "-S", socket.master().toString(), "-f", generated.toString()));
    }

    private void addEntry(Service service) {
        String mode = service.protocol() == Protocol.TCP ? "tcp" : "http";
        var entry = new HashMap<String, Object>(Map.of("bind", "127.0.0.1:" + service.port(), "mode", mode));
        entry.put("slots", SLOTS);
        if (service.protocol() == Protocol.HTTPS) {
            entry.put("tls", Map.of("certificate", certificate.toString()));
        }
        switch (service.stickiness()) {
            case NONE -> {}
            case STICK_TABLE -> entry.put("backend", List.of("stick-table type ip size 1k expire 1h", "stick on src"));
            case COOKIE ->
                entry.put("backend", List.of("cookie SRV insert indirect nocache dynamic", "dynamic-cookie-key test"));
        }
        if (service.hasBackup()) {
            entry.put("backup", service.backupName());
            entries.put(service.backupName(), Map.of("mode", mode));
        }
        entries.put(service.name(), entry);
    }

    private void writeConfig() throws IOException {
        int agentPort = host.call("GET", "/v1/agent/self", Map.of())
                .at("/DebugConfig/HTTPPort")
                .asInt();
        var config = new HashMap<String, Object>();
        config.put("agents", "http://127.0.0.1:" + agentPort);
        config.put("data_dir", "data");
        config.put("haproxy", Map.of("config", "haproxy.cfg", "socket", "admin.sock", "master_socket", "master.sock"));
        config.put("services", entries);
        if (!tokens.secret(Holder.HAPROXY).isEmpty()) {
            config.put("token", tokens.secret(Holder.HAPROXY));
        }
        DurableFiles.replace(configFile, Json.writePretty(config));
    }

    private void startController() throws IOException {
        controller.start(controllerCommand("run"));
    }

    private ProcessBuilder controllerCommand(String name) {
        return command(home.resolve("bin/registry-haproxy").toString(), name, "-config", configFile.toString());
    }

    private ProcessBuilder command(String... arguments) {
        var command = new ArrayList<>(host.node().commandPrefix());
        command.addAll(List.of(arguments));
        var builder = new ProcessBuilder(command);
        Launcher.removeConsulVariables(builder);
        return builder;
    }

    /** Restarts {@code registry-haproxy}, and blocks until it has written a report. */
    void restart() throws IOException, InterruptedException {
        cluster.note("restart registry-haproxy from %s", home);
        controller.signal("TERM");
        Launcher.awaitExit(controller.current(), WAIT_TIMEOUT);
        startController();
        cluster.await("a report of the new registry-haproxy").until(() -> {
            requireRunning(controller);
            return report().path("pid").asLong() == controller.current().pid();
        });
    }

    /** Sets a key of a service's entry, and reloads. */
    void edit(Service service, String key, Object value) {
        cluster.note("set %s=%s for the backend %s", key, value, service.name());
        entries.get(service.name()).put(key, value);
        reload();
    }

    /** Writes the configuration file, and does what {@code systemctl reload registry-haproxy} does. */
    void reload() {
        cluster.note("reload registry-haproxy");
        try {
            writeConfig();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Launcher.Result result = Launcher.run(controllerCommand("reload").command(), Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
    }

    /** Makes {@code registry-haproxy} reload without waiting for it, which saves the JVM of {@link #reload}. */
    void signalReload() throws IOException, InterruptedException {
        cluster.note("SIGHUP registry-haproxy");
        controller.signal("HUP");
    }

    /** Blocks until the current worker's stick tables have these keys. */
    void awaitStickTableKeys(List<String> keys) {
        cluster.await("the stick tables are complete")
                .untilAsserted(() -> assertThat(entries.keySet().stream()
                                .flatMap(backend -> Stream.of(
                                        socket.execute("show table " + backend).split("\\s+"))))
                        .containsAll(keys.stream().map(key -> "key=" + key).toList()));
    }

    /** Does what {@code systemctl reload haproxy} does, and blocks until there is a new worker. */
    void reloadHaproxy() {
        long oldWorker = cluster.await("an HAProxy worker").until(socket::workerPid, pid -> pid > 0);
        cluster.note("reload HAProxy");
        socket.reload();
        cluster.await("a new HAProxy worker").until(socket::workerPid, pid -> pid > 0 && pid != oldWorker);
    }

    int slots(Service service) {
        return (int) cluster
                .await("the servers of " + service.name())
                .until(() -> socket.servers(service.name()), servers -> !servers.isEmpty())
                .stream()
                .filter(server -> server.name().matches("srv[1-9][0-9]*"))
                .count();
    }

    /** Asserts that each backend serves exactly its instances, and that {@code registry-haproxy} is in sync. */
    void assertServes(Definitions definitions) throws IOException {
        requireRunning(controller);
        requireRunning(haproxy);
        for (String backend : entries.keySet()) {
            assertThat(socket.servingPorts(backend))
                    .as("the ports that the backend %s serves", backend)
                    .containsExactlyInAnyOrderElementsOf(definitions.instancesOf(backend).stream()
                            .map(instance -> instance.port)
                            .toList());
        }
        JsonNode report = report();
        assertThat(report.path("inSync").asBoolean()).as("inSync in %s", report).isTrue();
    }

    private JsonNode report() throws IOException {
        Path file = directory.resolve("data/status.json");
        return Files.exists(file)
                ? Json.tree(Files.readAllBytes(file))
                : Json.mapper().missingNode();
    }

    private static void requireRunning(LoggedProcess process) {
        if (process.hasExited()) {
            throw new IllegalStateException("a process of the load balancer has exited\n" + process.logTail());
        }
    }

    void saveLogs(Path target) throws IOException {
        for (String name : List.of(
                "registry-haproxy.json", "registry-haproxy.log", "haproxy.cfg", "haproxy.log", "data/status.json")) {
            Path file = directory.resolve(name);
            if (Files.exists(file)) {
                Files.copy(file, target.resolve(file.getFileName()));
            }
        }
    }
}
