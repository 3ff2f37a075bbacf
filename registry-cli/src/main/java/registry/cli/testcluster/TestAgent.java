package registry.cli.testcluster;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import registry.api.json.Json;
import registry.cli.terminal.CommandException;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.HostEnvironment;

/** An agent process of {@code registry test-cluster}, which a test may kill or suspend. */
final class TestAgent {
    /** The number of consecutive ports that an agent uses: HTTP, DNS, gossip and server RPC. */
    static final int PORTS = 4;

    private static final Duration READY_TIMEOUT = Duration.ofMinutes(3);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final int POLL_INTERVAL_MILLIS = 20;

    private final String name;
    private final int port;
    private final boolean isServer;
    private final Path log;
    private final RegistryClient client;
    private final ProcessBuilder command;
    private Process process;

    /**
     * Starts an agent.
     *
     * @param port the first of its ports
     * @param servers the expected number of servers, or 0 for a client agent
     * @param token a management token, or "" if ACLs are disabled
     */
    TestAgent(String name, int port, int servers, Path directory, List<String> files, String token)
            throws IOException {
        this.name = name;
        this.port = port;
        isServer = servers > 0;
        log = directory.resolve(name + ".log");
        client = new RegistryClient(URI.create("http://" + address(0)), token);
        Path home = Path.of(System.getProperty("java.library.path"), "../..").normalize();
        var args = new ArrayList<>(List.of(home.resolve("bin/registry").toString(), "agent"));
        files.forEach(file -> args.add("-config-file=" + file));
        args.addAll(List.of("-node=" + name, "-data-dir=" + directory.resolve(name)));
        args.addAll(List.of("-bind=127.0.0.1", "-client=127.0.0.1", "-server=" + isServer));
        args.addAll(List.of("-http-port=" + port, "-dns-port=" + (port + 1)));
        args.addAll(List.of("-serf-lan-port=" + (port + 2), "-server-port=" + (port + 3)));
        if (isServer) {
            args.add("-bootstrap-expect=" + servers);
        }
        command =
                HostEnvironment.restore(new ProcessBuilder(args))
                        .redirectErrorStream(true)
                        .redirectOutput(Redirect.appendTo(log.toFile()));
        command.environment().put(TestClusterCommand.DIRECTORY_VARIABLE, directory.toString());
        command.environment().put("REGISTRY_JAVA", System.getProperty("java.home"));
        process = command.start();
    }

    private String address(int offset) {
        return "127.0.0.1:" + (port + offset);
    }

    /** Returns the process ID and addresses that are reported to the test. */
    Map<String, Object> description() {
        var description =
                new TreeMap<String, Object>(Map.of("pid", process.pid(), "dns", address(1)));
        description.put("http", client.agent().toString());
        description.put("gossip", address(2));
        if (isServer) {
            description.put("server", address(3));
        }
        return description;
    }

    /** Restarts the agent if its process has exited. */
    void restartIfExited() {
        if (!process.isAlive()) {
            try {
                process = command.start();
            } catch (IOException e) {
                throw new CommandException(e.toString());
            }
        }
    }

    /**
     * Restarts a killed agent and waits until it responds.
     *
     * @throws CommandException if the agent is still running, exits during startup or does not
     *     respond in time
     */
    void restart() throws IOException, InterruptedException {
        if (!process.waitFor(1, TimeUnit.SECONDS)) {
            throw new CommandException("cannot restart the agent because it is still running");
        }
        restartIfExited();
        await(() -> call("GET", "/v1/agent/self").isObject());
    }

    /**
     * Waits until a condition is true. A {@link CommandException} from the condition counts as
     * false.
     *
     * @throws CommandException with the agent's log, if the agent exits or three minutes pass
     */
    void await(BooleanSupplier condition) throws IOException, InterruptedException {
        long deadlineNanos = System.nanoTime() + READY_TIMEOUT.toNanos();
        String lastError = "";
        boolean isRunning = true;
        while (isRunning && System.nanoTime() < deadlineNanos) {
            isRunning = process.isAlive();
            try {
                if (condition.getAsBoolean()) {
                    return;
                }
            } catch (CommandException notYet) {
                lastError = notYet.text();
            }
            // Check the process again, because evaluating the condition may have restarted an
            // agent that had exited.
            isRunning |= process.isAlive();
            Thread.sleep(POLL_INTERVAL_MILLIS);
        }
        throw new CommandException(
                "%s is not ready: %s\n%s".formatted(name, lastError, Files.readString(log)));
    }

    /**
     * Returns whether this agent sees at least {@code agents} alive gossip members and at least
     * {@code agents} passing {@code serfHealth} checks in the catalog.
     */
    boolean hasHealthyMembers(int agents) {
        List<String> states = call("GET", "/v1/agent/members").findValuesAsText("Status");
        List<String> healthy = call("GET", "/v1/health/state/passing").findValuesAsText("CheckID");
        return Collections.frequency(states, "1") >= agents
                && Collections.frequency(healthy, "serfHealth") >= agents;
    }

    /**
     * Deregisters all services or all checks of this agent.
     *
     * @param kind "service" or "check"
     */
    void deregisterEach(String kind) {
        String path = "/v1/agent/" + kind;
        call("GET", path + "s")
                .fieldNames()
                .forEachRemaining(id -> call("PUT", UrlQuery.path(path + "/deregister/", id)));
    }

    /**
     * Sends a request and returns the JSON response.
     *
     * @param body an optional object to send as JSON
     * @throws CommandException if the request fails or is rejected
     */
    JsonNode call(String method, String path, Object... body) {
        String error;
        try {
            byte[] json = body.length == 0 ? new byte[0] : Json.write(body[0]);
            Response response = client.send(method, path, json, REQUEST_TIMEOUT);
            if (response.isOk()) {
                return Json.tree(response.body());
            }
            error = response.text();
        } catch (IOException e) {
            error = e.toString();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            error = "interrupted";
        }
        throw new CommandException("%s: %s %s: %s".formatted(name, method, path, error));
    }
}
