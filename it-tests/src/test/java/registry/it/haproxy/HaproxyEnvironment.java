package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.awaitility.pollinterval.IterativePollInterval;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.it.fixture.ProcessStats;

/**
 * A complete local deployment in which each component is a separate process:
 *
 * <ul>
 *   <li>one or more standalone agents, each of which has all instances registered;
 *   <li>the backends of the service {@code web}, three by default;
 *   <li>HAProxy in master-worker mode, as Debian's systemd unit starts it;
 *   <li>{@code registry-haproxy}, which keeps HAProxy in sync.
 * </ul>
 *
 * <p>This class starts and kills HAProxy itself, so that tests can distinguish an operator's actions from those of
 * {@code registry-haproxy}.
 */
public final class HaproxyEnvironment implements AutoCloseable {
    static final String WEB = "web";
    static final int BACKENDS = 3;
    private static final Duration RELOAD_RETRY_DELAY = Duration.ofSeconds(10);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);

    private final Path directory;
    private final HaproxySocket socket;
    private final List<AgentProcess> agents = new ArrayList<>();
    private final Map<String, Instance> instances = new LinkedHashMap<>();
    private final int frontendPort = Ports.free();
    private final ScheduledExecutorService backgroundReloader = Executors.newSingleThreadScheduledExecutor();
    private Process registryHaproxy;
    private Process haproxy;
    private String token = "";
    private int backendCount;
    private boolean ownsAgents = true;

    /** A backend with its service ID, port and process. */
    record Instance(String id, int port, Process process) {}

    private HaproxyEnvironment(Path directory) {
        this.directory = directory;
        this.socket = new HaproxySocket(directory.resolve("admin.sock"), directory.resolve("master.sock"));
    }

    /**
     * Starts all components with three backends for {@code web}. HAProxy is reloaded every four seconds in the
     * background, to simulate an operator or another tool.
     */
    static HaproxyEnvironment start(Path directory, int agents) {
        return start(directory, agents, BACKENDS, Duration.ofSeconds(4));
    }

    static HaproxyEnvironment start(Path directory, int agents, int backends, Duration reloadInterval) {
        List<AgentProcess> all = new ArrayList<>();
        for (int i = 0; i < agents; i++) {
            all.add(AgentProcess.agent().start());
        }
        return start(directory, all, backends, reloadInterval, "");
    }

    /**
     * Registers {@code backends} new instances, then starts {@code registry-haproxy} and HAProxy. Waits until HAProxy
     * serves all instances.
     *
     * @param agents the agents to use, which must already be running
     * @param token the ACL token of {@code registry-haproxy}, or an empty string for none
     */
    static HaproxyEnvironment start(
            Path directory, List<AgentProcess> agents, int backends, Duration reloadInterval, String token) {
        var site = new HaproxyEnvironment(directory);
        site.agents.addAll(agents);
        site.token = token;
        try {
            for (int i = 0; i < backends; i++) {
                site.register(site.startBackend());
            }
            site.writeServices(site.webService(""));
            site.startRegistryHaproxy();
            await(() -> Files.exists(site.haproxyConfigFile()));
            site.startHaproxy();
            site.awaitServing();
            long intervalMillis = reloadInterval.toMillis();
            var _ = site.backgroundReloader.scheduleWithFixedDelay(
                    () -> site.socket.reload(), intervalMillis, intervalMillis, TimeUnit.MILLISECONDS);
        } catch (RuntimeException | Error e) {
            String logs = site.logs();
            site.close();
            throw new AssertionError(logs, e);
        }
        return site;
    }

    /**
     * Starts {@code registry-haproxy} and HAProxy. Does not start any backend servers and does not reload HAProxy
     * periodically.
     *
     * @param agent the agent to use, which {@link #close} leaves running so that several environments can share it
     * @param configure a callback that writes the configuration file
     */
    public static HaproxyEnvironment start(Path directory, AgentProcess agent, Consumer<HaproxyEnvironment> configure) {
        var site = new HaproxyEnvironment(directory);
        site.agents.add(agent);
        site.ownsAgents = false;
        try {
            configure.accept(site);
            site.startRegistryHaproxy();
            await(() -> Files.exists(site.haproxyConfigFile()));
            site.startHaproxy();
            await(site::isInSync);
        } catch (RuntimeException | Error e) {
            String logs = site.logs();
            site.close();
            throw new AssertionError(logs, e);
        }
        return site;
    }

    public int frontendPort() {
        return frontendPort;
    }

    HaproxySocket haproxy() {
        return socket;
    }

    public Set<Integer> servingPorts(String backend) {
        return socket.servingPorts(backend);
    }

    AgentProcess agent() {
        return agents.getFirst();
    }

    List<Instance> instances() {
        return List.copyOf(instances.values());
    }

    Path haproxyConfigFile() {
        return directory.resolve("haproxy.cfg");
    }

    String haproxyConfig() {
        try {
            return Files.readString(haproxyConfigFile());
        } catch (IOException e) {
            return "";
        }
    }

    /** Returns the configuration entry of the service {@code web}, with the given additional lines. */
    String webService(String extraLines) {
        return serviceEntry(WEB, frontendPort, "check: {path: /}\ndrain: 5s\n" + extraLines);
    }

    static String serviceEntry(String key, int port, String extraLines) {
        return key + ":\n  bind: 127.0.0.1:" + port + "\n" + extraLines.indent(2);
    }

    /**
     * Writes the configuration file of {@code registry-haproxy} with the given service entries. Does not notify a
     * running process. This method indents the entries, unless {@code services} also contains a top-level
     * {@code publish} section. In that case, the caller must indent the entries.
     */
    void writeServices(String services) {
        writeConfig("", "services:\n" + (services.contains("\npublish:") ? services : services.indent(2)));
    }

    /**
     * Writes the configuration file of {@code registry-haproxy}. A running {@code registry-haproxy} is not notified.
     *
     * @param haproxyKeys additional lines of the {@code haproxy} section
     * @param sections the top-level sections that follow the {@code haproxy} section
     */
    public void writeConfig(String haproxyKeys, String sections) {
        var text = new StringBuilder("agents:\n");
        agents.forEach(agent -> text.append("  - http://").append(agent.http()).append('\n'));
        text.append(token.isEmpty() ? "" : "wait: 1s\ntoken: " + token + "\n");
        text.append("""
                data_dir: data
                haproxy:
                  config: haproxy.cfg
                  socket: admin.sock
                  master_socket: master.sock
                """);
        text.append(haproxyKeys.indent(2)).append(sections);
        try {
            Path next = Files.writeString(directory.resolve("input.new"), text);
            Files.move(next, registryHaproxyConfigFile(), StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            throw new IllegalStateException("failed to write the registry-haproxy configuration file", e);
        }
    }

    /**
     * Replaces the configured services, sends SIGHUP to {@code registry-haproxy}, and waits until HAProxy has loaded
     * the new configuration.
     */
    void applyServices(String services) {
        writeServices(services);
        String before = awaitConfigVersion();
        signal(registryHaproxy, "HUP");
        try {
            await(() -> !awaitConfigVersion().equals(before) && isInSync());
        } catch (RuntimeException e) {
            throw new AssertionError("HAProxy did not load the new configuration\n" + logs(), e);
        }
    }

    /**
     * Returns the configuration version of the current worker. Retries if the response is empty, because a background
     * reload can close the connection.
     */
    private String awaitConfigVersion() {
        return Awaitility.await()
                .pollInSameThread()
                .pollDelay(Duration.ZERO)
                .until(socket::configVersion, version -> !version.isEmpty());
    }

    private Path registryHaproxyConfigFile() {
        return directory.resolve("haproxy.yaml");
    }

    void startRegistryHaproxy() {
        registryHaproxy = spawn(
                "registry-haproxy",
                Launcher.registryHaproxy().toString(),
                "run",
                "-config",
                registryHaproxyConfigFile().toString());
    }

    void killRegistryHaproxy() {
        kill(registryHaproxy);
    }

    /** Stops {@code registry-haproxy} with SIGTERM and waits until it has exited. */
    public void stopRegistryHaproxy() {
        registryHaproxy.destroy();
        registryHaproxy.onExit().join();
    }

    /** Returns whether the running {@code registry-haproxy} has written a report. */
    boolean hasRegistryHaproxyStarted() {
        return report().replace(" ", "").contains("\"pid\":" + registryHaproxy.pid() + ",");
    }

    boolean isRegistryHaproxyAlive() {
        return registryHaproxy.isAlive();
    }

    void reloadRegistryHaproxy() {
        signal(registryHaproxy, "HUP");
    }

    ProcessStats registryHaproxyStats() {
        return ProcessStats.of(registryHaproxy.pid());
    }

    Launcher.Result status() {
        return Launcher.run(
                List.of(
                        Launcher.registryHaproxy().toString(),
                        "status",
                        "-config",
                        registryHaproxyConfigFile().toString()),
                Map.of(),
                "");
    }

    /** Returns how many times {@code registry-haproxy} has reloaded HAProxy. */
    int reloadCount() {
        return read(directory.resolve("registry-haproxy.log")).split("reloading HAProxy").length - 1;
    }

    /**
     * Returns whether the HAProxy worker, the generated file and the desired state all have the same configuration
     * version.
     */
    boolean isInSync() {
        String loaded = socket.configVersion();
        return !loaded.isEmpty()
                && haproxyConfig().contains("set-var proc.cfgver int(" + loaded + ")")
                && report().replace(" ", "").contains("\"desiredVersion\":" + loaded + ",");
    }

    /** Returns the latest status report of {@code registry-haproxy} as JSON, or an empty string if there is none. */
    String report() {
        return read(directory.resolve("data/status.json"));
    }

    void startHaproxy() {
        haproxy = spawn(
                "haproxy",
                "haproxy",
                "-W",
                "-S",
                directory.resolve("master.sock") + ",level,admin,mode,600",
                "-f",
                haproxyConfigFile().toString());
    }

    /** Reloads HAProxy as an operator does, and waits for the new worker. */
    void reloadHaproxy() {
        long before = socket.workerPid();
        Awaitility.await()
                .pollDelay(Duration.ZERO)
                .ignoreExceptionsInstanceOf(ConditionTimeoutException.class)
                .until(() -> {
                    // HAProxy ignores a reload request that arrives during another reload, so retry.
                    socket.reload();
                    Awaitility.await()
                            .atMost(RELOAD_RETRY_DELAY)
                            .pollInterval(Duration.ofMillis(20))
                            .until(() -> socket.workerPid() > 0 && socket.workerPid() != before);
                    return true;
                });
    }

    /** Kills the HAProxy master and its workers with SIGKILL, as the OOM killer does. */
    void killHaproxy() {
        List<ProcessHandle> workers = haproxy.descendants().toList();
        kill(haproxy);
        workers.forEach(worker -> {
            worker.destroyForcibly();
            worker.onExit().join();
        });
    }

    /** Starts a backend and waits until it responds. The backend is not registered. */
    Instance startBackend() {
        return startBackend(WEB + "-" + ++backendCount, Ports.free());
    }

    /**
     * Starts a backend that responds to every request with its ID. The backend is itself an HAProxy process, because
     * HAProxy starts quickly.
     */
    private Instance startBackend(String id, int port) {
        String config = """
                global
                  nbthread 1
                defaults
                  mode http
                  timeout client 1m
                frontend names
                  bind 127.0.0.1:%d
                  http-request return content-type text/plain string %s
                """.formatted(port, id);
        Process process = spawn("backend", "haproxy", "-db", "-f", "/dev/stdin");
        try (var input = process.getOutputStream()) {
            input.write(config.getBytes(UTF_8));
        } catch (IOException e) {
            throw new IllegalStateException("failed to start a backend", e);
        }
        var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
        await(() -> LoadGenerator.send(address, System.nanoTime()).isSuccess());
        return new Instance(id, port, process);
    }

    /** Restarts a killed backend on the same port. */
    Instance restart(Instance dead) {
        Instance restarted = startBackend(dead.id(), dead.port());
        instances.computeIfPresent(dead.id(), (id, before) -> restarted);
        return restarted;
    }

    /**
     * Registers an instance with all agents, with two passing checks: an HTTP check, and a TTL check that the test
     * controls.
     */
    void register(Instance instance) {
        register(instance, Duration.ofSeconds(1));
    }

    /** Registers an instance whose HTTP check uses {@code checkInterval} as both interval and timeout. */
    void register(Instance instance, Duration checkInterval) {
        String body = """
                {"ID": "%1$s", "Name": "web", "Address": "127.0.0.1", "Port": %2$d, "Checks": [
                  {"CheckID": "http-%1$s", "HTTP": "http://127.0.0.1:%2$d/", "Interval": "%3$ds",
                   "Timeout": "%3$ds", "Status": "passing"},
                  {"CheckID": "ttl-%1$s", "TTL": "1h", "Status": "passing"}]}
                """.formatted(instance.id(), instance.port(), checkInterval.toSeconds());
        instances.put(instance.id(), instance);
        agents.forEach(agent -> put(agent, "/v1/agent/service/register", body));
    }

    void deregister(Instance instance) {
        instances.remove(instance.id());
        agents.stream()
                .filter(AgentProcess::isAlive)
                .forEach(agent -> put(agent, "/v1/agent/service/deregister/" + instance.id(), ""));
    }

    /**
     * Updates the instance's TTL check on all agents.
     *
     * @param result {@code pass} or {@code fail}
     */
    void updateCheck(Instance instance, String result) {
        agents.forEach(agent -> put(agent, "/v1/agent/check/" + result + "/ttl-" + instance.id(), ""));
    }

    void put(AgentProcess agent, String path, String body) {
        RegistryClient.Response response = tryPut(agent, path, body);
        if (!response.isOk()) {
            throw new IllegalStateException(path + ": " + response.status() + " " + response.text());
        }
    }

    static RegistryClient.Response tryPut(AgentProcess agent, String path, String body) {
        try {
            return agent.client().put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT);
        } catch (IOException e) {
            throw new IllegalStateException("PUT " + path, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /** Waits until HAProxy serves exactly the registered instances. */
    void awaitServing() {
        Set<Integer> expected = new TreeSet<>();
        instances.values().forEach(instance -> expected.add(instance.port()));
        awaitServing(expected);
    }

    void awaitServing(Set<Integer> expected) {
        try {
            await(() -> socket.servingPorts(WEB).equals(expected));
        } catch (RuntimeException e) {
            throw new AssertionError(
                    "expected ports " + expected + ", but HAProxy serves " + socket.servingPorts(WEB) + "\n" + logs(),
                    e);
        }
    }

    /**
     * Returns how many of the expected instances HAProxy serves. Waits up to 90 seconds for HAProxy to serve all of
     * them, because an instance may briefly fail its health check on an overloaded host.
     */
    int countServed(List<Instance> expected) {
        List<Integer> ports = expected.stream().map(Instance::port).toList();
        try {
            await(() -> socket.servingPorts(WEB).containsAll(ports));
            return ports.size();
        } catch (ConditionTimeoutException e) {
            return (int)
                    ports.stream().filter(socket.servingPorts(WEB)::contains).count();
        }
    }

    /**
     * Waits until HAProxy can send new requests to the instance on {@code port}. If {@code served} is false, waits
     * until HAProxy no longer can. Returns the milliseconds elapsed since {@code sinceNanos}.
     */
    double millisUntil(int port, boolean served, long sinceNanos) {
        await(() -> socket.servingPorts(WEB).contains(port) == served);
        return Measurements.millisSince(sinceNanos);
    }

    /**
     * Waits up to 90 seconds for a condition. The polling interval starts at about a millisecond and grows by 20% with
     * each poll, up to 100 ms. The interval limits the precision of the benchmarks.
     */
    static void await(Callable<Boolean> condition) {
        Awaitility.await()
                .pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(
                        IterativePollInterval.iterative(HaproxyEnvironment::nextPollInterval, Duration.ofMillis(1)))
                .until(condition);
    }

    private static Duration nextPollInterval(Duration last) {
        return Duration.ofNanos(
                Math.min(last.toNanos() * 6 / 5, Duration.ofMillis(100).toNanos()));
    }

    static void kill(Process process) {
        process.destroyForcibly();
        process.onExit().join();
    }

    static void signal(Process process, String name) {
        Launcher.Result result = Launcher.run(List.of("kill", "-" + name, "" + process.pid()), Map.of(), "");
        if (result.exit() != 0) {
            throw new IllegalStateException("kill -" + name + ": " + result.err());
        }
    }

    private Process spawn(String name, String... command) {
        var builder = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(
                        directory.resolve(name + ".log").toFile()));
        Launcher.removeConsulVariables(builder);
        try {
            return builder.start();
        } catch (IOException e) {
            throw new IllegalStateException("failed to start " + name, e);
        }
    }

    /** Returns the tails of the logs of {@code registry-haproxy} and HAProxy, for failure messages. */
    String logs() {
        return "--- registry-haproxy:\n" + tail("registry-haproxy.log") + "--- haproxy:\n" + tail("haproxy.log");
    }

    /** Returns the whole log of {@code registry-haproxy}. */
    String controllerLog() {
        return read(directory.resolve("registry-haproxy.log"));
    }

    private String tail(String name) {
        String text = read(directory.resolve(name));
        return text.substring(Math.max(0, text.length() - 6_000));
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException e) {
            return "";
        }
    }

    @Override
    public void close() {
        backgroundReloader.shutdownNow();
        if (registryHaproxy != null) {
            registryHaproxy.destroy();
        }
        if (haproxy != null) {
            killHaproxy();
        }
        instances.values().forEach(instance -> instance.process().destroyForcibly());
        if (ownsAgents) {
            agents.forEach(AgentProcess::close);
        }
        if (registryHaproxy != null) {
            try {
                if (!registryHaproxy.waitFor(5, TimeUnit.SECONDS)) {
                    kill(registryHaproxy);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
