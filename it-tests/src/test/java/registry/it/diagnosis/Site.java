package registry.it.diagnosis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.harness.CleanupReaper;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;

/**
 * A cluster with two services, a load balancer and clients. The node c1 runs {@code db} and one instance of
 * {@code web}, and the last server runs the other instance. The node c2 runs HAProxy and {@code registry-haproxy} as
 * separate processes, as the packages do.
 */
final class Site implements AutoCloseable {
    static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration PROCESS_TIMEOUT = Duration.ofSeconds(60);

    final Cluster cluster;
    final Node appHost;
    final Node balancerHost;
    final Application db;
    final List<Application> web;
    final List<Client> clients = new ArrayList<>();

    private final Path directory;
    private final List<Node> isolated = new ArrayList<>();
    private @Nullable Process haproxy;
    private @Nullable Process controller;

    /** Creates the site. {@link #restore} starts it. */
    Site(Path directory, int servers) throws IOException {
        this.directory = directory;
        cluster = Cluster.of(servers)
                .clients(2)
                .with("ui_config", Map.of("enabled", true))
                .prepare();
        appHost = cluster.node("c1");
        balancerHost = cluster.node("c2");
        db = new Application("db", appHost, 9001);
        web = List.of(
                new Application("web", appHost, 9002),
                new Application("web", cluster.servers().getLast(), 9002));
        Files.writeString(directory.resolve("lb.yaml"), """
                agents: ["http://%s:8500"]
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: admin.sock, master_socket: master.sock}
                services:
                  db: {bind: "%2$s:8001"}
                  web: {bind: "%2$s:8002"}
                """.formatted(
                        cluster.hasNetwork() ? "127.0.0.1" : balancerHost.address(), balancerHost.address()));
    }

    /** Undoes all faults, and starts every process that is not running. */
    void restore() throws IOException, InterruptedException {
        if (!isolated.isEmpty()) {
            cluster.heal();
            isolated.clear();
        }
        cluster.restart(
                cluster.nodes().stream().filter(node -> !node.agent().isAlive()).toList());
        for (Application application : applications()) {
            application.restore();
        }
        if (controller == null) {
            controller = spawn("registry-haproxy", Launcher.registryHaproxy().toString(), "run", "-config", "lb.yaml");
        }
        if (haproxy == null) {
            await().until(() -> Files.exists(directory.resolve("haproxy.cfg")));
            haproxy = spawn(
                    "haproxy",
                    "haproxy",
                    "-W",
                    "-S",
                    directory.resolve("master.sock").toString(),
                    "-f",
                    directory.resolve("haproxy.cfg").toString());
        }
        if (clients.isEmpty()) {
            clients.addAll(List.of(new Client("db", balancerHost, 8001), new Client("web", balancerHost, 8002)));
        }
    }

    private List<Application> applications() {
        return Stream.concat(Stream.of(db), web.stream()).toList();
    }

    /** Returns a running server that is not partitioned from the others. */
    Node observer() {
        return cluster.servers().stream()
                .filter(server -> server.agent().isAlive() && !isolated.contains(server))
                .findFirst()
                .orElseThrow();
    }

    /** Stops the processes of a host in the order in which systemd would. */
    void shutDown(Node node) throws IOException, InterruptedException {
        if (node == balancerHost) {
            stopController(false);
            stopHaproxy(false);
        }
        killApplications(node);
        node.agent().signal("TERM");
        node.agent().awaitExit(PROCESS_TIMEOUT);
    }

    /** Simulates a power failure. Without network namespaces, the host stays reachable. */
    void crash(Node node) throws IOException, InterruptedException {
        if (cluster.hasNetwork()) {
            isolate(node);
        }
        node.kill();
        killApplications(node);
        if (node == balancerHost) {
            stopController(true);
            stopHaproxy(true);
        }
    }

    void isolate(Node node) {
        isolated.add(node);
        cluster.isolate(node);
    }

    private void killApplications(Node node) throws IOException {
        for (Application application : applications()) {
            if (application.node == node) {
                application.kill();
            }
        }
    }

    void stopHaproxy(boolean kill) throws InterruptedException {
        stop(haproxy, kill);
        haproxy = null;
    }

    void stopController(boolean kill) throws InterruptedException {
        stop(controller, kill);
        controller = null;
    }

    private static void stop(@Nullable Process process, boolean kill) throws InterruptedException {
        if (process == null) {
            return;
        }
        if (kill) {
            List<ProcessHandle> children = process.descendants().toList();
            process.destroyForcibly();
            children.forEach(ProcessHandle::destroyForcibly);
        } else {
            process.destroy();
        }
        assertThat(process.waitFor(PROCESS_TIMEOUT))
                .as("%s has exited", process)
                .isTrue();
    }

    private Process spawn(String name, String... args) throws IOException {
        var command = new ArrayList<>(balancerHost.commandPrefix());
        command.addAll(List.of(args));
        var builder = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(
                        directory.resolve(name + ".log").toFile()));
        Launcher.removeConsulVariables(builder);
        Process process = builder.start();
        CleanupReaper.killOnExit(process);
        return process;
    }

    /** Returns the last lines of the log of {@code registry-haproxy}. */
    String controllerLog() throws IOException {
        Path file = directory.resolve("registry-haproxy.log");
        List<String> lines = Files.exists(file) ? Files.readAllLines(file) : List.of();
        return String.join("\n", lines.subList(Math.max(0, lines.size() - 20), lines.size()));
    }

    @Override
    public void close() throws IOException, InterruptedException {
        try (cluster) {
            clients.forEach(Client::close);
            stopController(true);
            stopHaproxy(true);
            for (Application application : applications()) {
                application.kill();
            }
        }
    }
}
