package registry.test;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.net.URI;
import java.net.URLConnection;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * A JUnit extension that runs a cluster for the tests of a class. The servers are named s1, s2 and
 * so on, and the first client agent is c1.
 *
 * <pre>{@code
 * @RegisterExtension static final TestCluster cluster = TestCluster.of(3);
 * }</pre>
 *
 * <p>A test method parameter of type {@link URI} receives the address of the HTTP API of c1, or of
 * s1 if the cluster has no client agents. The cluster is removed after the last test of the class,
 * or when the JVM exits.
 */
public final class TestCluster implements BeforeAllCallback, AfterAllCallback, ParameterResolver {
    /** Matches the description of one agent in the JSON output of {@code registry test-cluster}. */
    private static final Pattern AGENT = Pattern.compile("\"(\\w+)\":\\{(\"[^{}]+)");

    private static final Pattern FIELD = Pattern.compile("\"(\\w+)\":\"?([^\",{}]*)");

    private final List<String> options;
    private final Map<String, Agent> agents = new TreeMap<>();
    private String token = "";
    private Process process;

    private TestCluster(List<String> options) {
        this.options = options;
    }

    /**
     * Returns a cluster that JUnit starts before the first test.
     *
     * @param options additional flags for {@code registry test-cluster}, such as {@code -clients=2}
     */
    public static TestCluster of(int servers, String... options) {
        var arguments = new ArrayList<>(List.of("test-cluster", "-servers=" + servers));
        arguments.addAll(List.of(options));
        return new TestCluster(arguments);
    }

    @Override
    public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
        // Start the cluster only once, so that nested test classes share the cluster of the outer
        // class.
        if (process == null) {
            var command = new ArrayList<>(List.of(RegistryBinary.path()));
            command.addAll(options);
            process = new ProcessBuilder(command).redirectError(Redirect.INHERIT).start();
            readResponse();
        }
    }

    @Override
    public void afterAll(ExtensionContext context) throws IOException, InterruptedException {
        if (context.getParent().flatMap(ExtensionContext::getTestClass).isEmpty()) {
            process.getOutputStream().close();
            process.waitFor();
            process = null;
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == URI.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return agent(agents.containsKey("c1") ? "c1" : "s1").http();
    }

    /**
     * Removes all keys, sessions, prepared queries, services and checks, except for the built-in
     * {@code consul} service and serfHealth checks. Catalog nodes that are not agents of this
     * cluster are removed too. Also restarts killed agents and resumes frozen ones. Raft indexes
     * are not reset.
     */
    public void reset() {
        send("reset");
    }

    /** Returns the agent with the given name, such as {@code s1}. */
    public Agent agent(String name) {
        return Objects.requireNonNull(agents.get(name), () -> name + ": no such agent");
    }

    /** Returns the secret ID of a management token, or an empty string if ACLs are disabled. */
    public String token() {
        return token;
    }

    /**
     * Waits until a majority of the servers report the same leader, and returns that leader. The
     * leader itself must be part of the majority, so a server that was just killed or frozen is
     * never returned.
     */
    public Agent awaitLeader() {
        List<Agent> servers =
                agents.values().stream()
                        .filter(agent -> agent.fields.containsKey("server"))
                        .toList();
        for (int tries = 0; tries < 3000; tries++) {
            List<String> leaders = servers.stream().map(Agent::leader).toList();
            for (Agent server : servers) {
                int votes = Collections.frequency(leaders, server.address("server"));
                if (votes > servers.size() / 2
                        && server.leader().equals(server.address("server"))) {
                    return server;
                }
            }
            shell("sleep 0.02");
        }
        throw new IllegalStateException("timed out waiting for a leader");
    }

    private void send(String command) {
        io(() -> {
            process.getOutputStream().write((command + "\n").getBytes(UTF_8));
            process.getOutputStream().flush();
            return command;
        });
        readResponse();
    }

    private void readResponse() {
        String response = io(process.inputReader(UTF_8)::readLine);
        if (response == null || response.startsWith("{\"error\"")) {
            throw new IllegalStateException(
                    response == null
                            ? "registry test-cluster exited; see its standard error"
                            : response);
        }
        AGENT.matcher(response)
                .results()
                .forEach(agent ->
                        agents.computeIfAbsent(agent.group(1), Agent::new).fields =
                                parseFields(agent.group(2)));
        token = parseFields(response).getOrDefault("token", "");
    }

    private static Map<String, String> parseFields(String json) {
        return FIELD.matcher(json)
                .results()
                .collect(Collectors.toMap(m -> m.group(1), m -> m.group(2), (a, b) -> b));
    }

    private static void shell(String script) {
        io(() -> new ProcessBuilder("sh", "-c", script).start().waitFor());
    }

    private static <T> T io(Callable<T> call) {
        try {
            return call.call();
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    /** An agent of the cluster. */
    public final class Agent {
        private final String name;

        /** The fields that {@code registry test-cluster} last reported for this agent. */
        private Map<String, String> fields = Map.of();

        private Agent(String name) {
            this.name = name;
        }

        /** Returns the address of the HTTP API. */
        public URI http() {
            return URI.create(address("http"));
        }

        /**
         * Returns the {@code HOST:PORT} of the {@code dns}, {@code gossip} or {@code server}
         * listener, or an empty string if this agent does not have that listener.
         */
        public String address(String listener) {
            return fields.getOrDefault(listener, "");
        }

        /** Kills the process with SIGKILL and waits until it has exited. */
        public void kill() {
            shell(
                    "kill -9 %1$s; while kill -0 %1$s; do sleep 0.01; done"
                            .formatted(fields.get("pid")));
        }

        /**
         * Suspends the process with SIGSTOP. It keeps its connections open but does not respond.
         */
        public void freeze() {
            shell("kill -STOP " + fields.get("pid"));
        }

        /** Resumes a frozen process. */
        public void thaw() {
            shell("kill -CONT " + fields.get("pid"));
        }

        /** Restarts a killed agent with its data and addresses, and waits until it responds. */
        public void start() {
            send("start " + name);
        }

        /**
         * Returns the leader's RPC address as this agent reports it, or an empty string if the
         * agent knows no leader or does not respond.
         */
        private String leader() {
            try {
                URLConnection api = http().resolve("/v1/status/leader").toURL().openConnection();
                api.setReadTimeout(500);
                try (InputStream response = api.getInputStream()) {
                    return new String(response.readAllBytes(), UTF_8).replaceAll("[\"\\s]", "");
                }
            } catch (IOException e) {
                return "";
            }
        }
    }
}
