package registry.cli;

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
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.common.client.UrlQuery;
import registry.common.os.HostEnvironment;

/** An agent process of {@code registry test-cluster}, which a test may kill or suspend. */
final class TestAgent {
    /** The number of consecutive ports that an agent uses: HTTP, DNS, gossip and server RPC. */
    static final int PORTS = 4;

    private static final Duration READY = Duration.ofMinutes(3);
    private static final Duration ANSWER = Duration.ofSeconds(10);
    private static final int PAUSE_MILLIS = 20;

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
    TestAgent(String name, int port, int servers, Path folder, List<String> files, String token)
            throws IOException {
        this.name = name;
        this.port = port;
        isServer = servers > 0;
        log = folder.resolve(name + ".log");
        client = new RegistryClient(URI.create("http://" + address(0)), token);
        Path home = Path.of(System.getProperty("java.library.path"), "../..").normalize();
        var words = new ArrayList<>(List.of(home.resolve("bin/registry").toString(), "agent"));
        files.forEach(file -> words.add("-config-file=" + file));
        words.addAll(List.of("-node=" + name, "-data-dir=" + folder.resolve(name)));
        words.addAll(List.of("-bind=127.0.0.1", "-client=127.0.0.1", "-server=" + isServer));
        words.addAll(List.of("-http-port=" + port, "-dns-port=" + (port + 1)));
        words.addAll(List.of("-serf-lan-port=" + (port + 2), "-server-port=" + (port + 3)));
        if (isServer) {
            words.add("-bootstrap-expect=" + servers);
        }
        command =
                HostEnvironment.restore(new ProcessBuilder(words))
                        .redirectErrorStream(true)
                        .redirectOutput(Redirect.appendTo(log.toFile()));
        command.environment().put(TestClusterCommand.FOLDER, folder.toString());
        command.environment().put("REGISTRY_JAVA", System.getProperty("java.home"));
        process = command.start();
    }

    private String address(int offset) {
        return "127.0.0.1:" + (port + offset);
    }

    /** Returns the process ID and addresses that are reported to the test. */
    Map<String, Object> description() {
        var told = new TreeMap<String, Object>(Map.of("pid", process.pid(), "dns", address(1)));
        told.put("http", client.agent().toString());
        told.put("gossip", address(2));
        if (isServer) {
            told.put("server", address(3));
        }
        return told;
    }

    /** Restarts the agent if its process has exited. */
    void revive() {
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
     * @throws CommandException if the agent is still running or exits during startup
     */
    void startAgain() throws IOException, InterruptedException {
        if (!process.waitFor(1, TimeUnit.SECONDS)) {
            throw new CommandException("the agent is still running");
        }
        revive();
        await(() -> call("GET", "/v1/agent/self").isObject());
    }

    /**
     * Waits until a condition is true. A {@link CommandException} from the condition counts as
     * false.
     *
     * @throws CommandException with the agent's log, if the agent exits or three minutes pass
     */
    void await(BooleanSupplier condition) throws IOException, InterruptedException {
        long end = System.nanoTime() + READY.toNanos();
        String why = "";
        boolean runs = true;
        while (runs && System.nanoTime() < end) {
            runs = process.isAlive();
            try {
                if (condition.getAsBoolean()) {
                    return;
                }
            } catch (CommandException notYet) {
                why = notYet.text();
            }
            // Evaluating the condition may have restarted the agent.
            runs |= process.isAlive();
            Thread.sleep(PAUSE_MILLIS);
        }
        throw new CommandException(
                "%s is not ready: %s\n%s".formatted(name, why, Files.readString(log)));
    }

    /** Returns whether at least this many agents are alive in gossip and healthy in the catalog. */
    boolean sees(int agents) {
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
        String trouble;
        try {
            byte[] json = body.length == 0 ? new byte[0] : Json.write(body[0]);
            Response answer = client.send(method, path, json, ANSWER);
            if (answer.isOk()) {
                return Json.tree(answer.body());
            }
            trouble = answer.text();
        } catch (IOException e) {
            trouble = e.toString();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            trouble = "interrupted";
        }
        throw new CommandException("%s: %s %s: %s".formatted(name, method, path, trouble));
    }
}
