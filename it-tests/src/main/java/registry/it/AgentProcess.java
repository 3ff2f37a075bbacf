package registry.it;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.jspecify.annotations.Nullable;
import registry.common.client.RegistryClient;
import registry.common.harness.CleanupReaper;
import registry.common.harness.LoggedProcess;
import registry.common.os.DurableFiles;

/**
 * An agent that is launched from the packaged distribution as a separate process, with its own ports and data
 * directory. The process can be stopped and restarted. {@link Builder#start} and {@link #restart} block until the agent
 * {@linkplain #isReady is ready}.
 *
 * <p>This class is not thread-safe, except for {@link #client}, {@link #http} and {@link #log}.
 */
public final class AgentProcess implements AgentApi, AutoCloseable {
    private static final Duration READY_TIMEOUT = Duration.ofMinutes(3);
    private static final Duration EXIT_TIMEOUT = Duration.ofMinutes(3);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Builder setup;
    private final Path directory;
    private final Path dataDir;
    private final Path configFile;
    private final LoggedProcess process;
    private final RegistryClient client;
    private boolean exitExpected;

    /** A builder for an agent's configuration and command line. See {@link #agent}. */
    public static final class Builder {
        private final Map<String, Object> config = new LinkedHashMap<>();
        private final List<String> arguments = new ArrayList<>();
        private final Map<String, String> environment = new LinkedHashMap<>();
        private List<String> prefix = List.of();
        private Path command = Launcher.registry();
        private @Nullable Path dataDir;
        private @Nullable URI api;
        private @Nullable String token;
        private int[] ports = {};
        private int httpsPort = -1;

        private Builder() {
            config.put("node_name", "n1");
            config.put("server", true);
            config.put("bootstrap_expect", 1);
            config.put("bind_addr", "127.0.0.1");
            config.put("client_addr", "127.0.0.1");
            config.put("log_level", "info");
        }

        /** Sets a top-level key of the configuration file, replacing any previous value. */
        public Builder with(String key, Object value) {
            config.put(key, value);
            return this;
        }

        /** Sets the secret ID of the ACL token that {@link AgentProcess#client} sends. */
        public Builder token(String secret) {
            token = secret;
            return this;
        }

        /**
         * Enables ACLs with the default policy {@code deny}, and configures one token. {@link AgentProcess#client}
         * sends this token with its requests.
         *
         * @param tokenType the name of the setting under {@code acl.tokens}, such as {@code initial_management}
         * @param secret the token's secret ID
         */
        public Builder denyByDefault(String tokenType, String secret) {
            var acl = new LinkedHashMap<String, Object>();
            acl.put("enabled", true);
            acl.put("default_policy", "deny");
            acl.put("tokens", Map.of(tokenType, secret));
            return with("acl", acl).token(secret);
        }

        /** Removes a key from the configuration file, such as one that this builder sets by default. */
        public Builder without(String key) {
            config.remove(key);
            return this;
        }

        /**
         * Sets the address at which this JVM reaches the HTTP API. The default is the agent's HTTP port on 127.0.0.1.
         */
        Builder reachedAt(String host, int port) {
            api = URI.create("http://" + host + ":" + port);
            return this;
        }

        /** Appends command-line arguments after {@code agent -config-file FILE}. */
        public Builder arguments(String... args) {
            arguments.addAll(List.of(args));
            return this;
        }

        /** Sets an environment variable of the process. */
        public Builder environment(String name, String value) {
            environment.put(name, value);
            return this;
        }

        /**
         * Sets the arguments to put before the agent's command line. For example, {@link Sandbox#commandPrefix} runs
         * the agent in a sandbox.
         */
        public Builder commandPrefix(List<String> args) {
            prefix = List.copyOf(args);
            return this;
        }

        /** Sets the executable to run instead of {@code bin/registry}, such as a symlink to it. */
        public Builder command(Path executable) {
            command = executable;
            return this;
        }

        /**
         * Sets a data directory that is kept when the agent is closed. By default, the agent uses a temporary directory
         * and deletes it on close.
         */
        public Builder dataDir(Path directory) {
            dataDir = directory;
            return this;
        }

        /**
         * Sets the HTTP, DNS, LAN gossip, server RPC and WAN gossip ports, in that order. Unless exactly five ports are
         * given, the agent uses free ports instead.
         */
        public Builder ports(int... agentPorts) {
            ports = agentPorts.clone();
            return this;
        }

        /** Enables HTTPS on a port. */
        public Builder httpsPort(int port) {
            httpsPort = port;
            return this;
        }

        /** Writes the agent's configuration file and returns the agent without starting its process. */
        public AgentProcess prepare() {
            return new AgentProcess(this);
        }

        /** Starts the agent and blocks until it is ready. */
        public AgentProcess start() {
            AgentProcess agent = prepare();
            try {
                agent.restart();
            } catch (RuntimeException | Error e) {
                agent.close();
                throw e;
            }
            return agent;
        }
    }

    private AgentProcess(Builder setup) {
        this.setup = setup;
        try {
            directory = Files.createTempDirectory("registry-it");
            CleanupReaper.deleteOnExit(directory);
            dataDir = setup.dataDir == null ? directory.resolve("data") : setup.dataDir;
            configFile = directory.resolve("agent.json");
            process = new LoggedProcess(directory.resolve("agent.log"));
            int[] ports = setup.ports.length == 5 ? setup.ports : Ports.free(5);
            setup.config.putIfAbsent("data_dir", dataDir.toString());
            setup.config.putIfAbsent("ports", portKeys(ports, setup.httpsPort));
            Files.writeString(configFile, JSON.writerWithDefaultPrettyPrinter().writeValueAsString(setup.config));
            URI local = URI.create("http://127.0.0.1:" + ports[0]);
            client = new RegistryClient(setup.api == null ? local : setup.api, setup.token);
        } catch (IOException e) {
            throw new IllegalStateException("failed to create the agent's files", e);
        }
    }

    /**
     * Changes a key of the configuration file. The change takes effect when the agent restarts or reloads its
     * configuration.
     */
    public void reconfigure(String key, Object value) {
        setup.config.put(key, value);
        try {
            Files.writeString(configFile, JSON.writerWithDefaultPrettyPrinter().writeValueAsString(setup.config));
        } catch (IOException e) {
            throw new IllegalStateException("failed to write " + configFile, e);
        }
    }

    /** Appends command-line arguments for subsequent starts of the process. */
    public void arguments(String... args) {
        setup.arguments(args);
    }

    /** Sets an environment variable for subsequent starts of the process. */
    public void environment(String variable, String value) {
        setup.environment.put(variable, value);
    }

    /** Sets the executable to run instead of {@code bin/registry} for subsequent starts. */
    public void command(Path executable) {
        setup.command = executable;
    }

    /** Returns a builder whose defaults describe a single server named {@code n1} on free ports of 127.0.0.1. */
    public static Builder agent() {
        return new Builder();
    }

    /**
     * Starts the process on its existing data directory and blocks until the agent is ready.
     *
     * @throws IllegalStateException if the process is already running
     */
    public AgentProcess restart() {
        spawn();
        awaitReady();
        return this;
    }

    /**
     * Starts the process without waiting for the agent to become ready.
     *
     * @throws IllegalStateException if the process is already running
     */
    public Process spawn() {
        var command = new ArrayList<>(setup.prefix);
        command.addAll(List.of(setup.command.toString(), "agent", "-config-file", configFile.toString()));
        command.addAll(setup.arguments);
        var builder = new ProcessBuilder(command);
        Launcher.removeConsulVariables(builder);
        builder.environment().putAll(setup.environment);
        Launcher.addJavaOptions(builder);
        try {
            Process started = process.start(builder);
            exitExpected = false;
            return started;
        } catch (IOException e) {
            throw new IllegalStateException("failed to start " + command, e);
        }
    }

    /**
     * Blocks until the agent {@linkplain #isReady is ready}.
     *
     * @throws AssertionError if the process exits, or if the agent is not ready within three minutes
     */
    public void awaitReady() {
        try {
            Awaitility.await()
                    .pollInSameThread()
                    .pollDelay(Duration.ZERO)
                    .atMost(READY_TIMEOUT)
                    .failFast("the agent exited", () -> !isAlive())
                    .until(this::isReady);
        } catch (ConditionTimeoutException | org.awaitility.core.TerminalFailureException e) {
            throw new AssertionError(
                    setup.config.get("node_name") + " is not ready: " + e.getMessage() + "\n" + logTail(), e);
        }
    }

    /**
     * Returns whether the agent is ready. An agent is ready when it knows the leader and the catalog has a
     * {@code serfHealth} check for its node. In addition, at least one check of that node must be passing.
     */
    public boolean isReady() {
        try {
            var leader = client.get("/v1/status/leader", REQUEST_TIMEOUT);
            if (leader.status() != 200 || leader.text().length() <= 2) {
                return false;
            }
            var health = client.get("/v1/health/node/" + setup.config.get("node_name"), REQUEST_TIMEOUT);
            return health.status() == 200
                    && health.text().contains("\"serfHealth\"")
                    && health.text().contains("\"passing\"");
        } catch (IOException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for an agent", e);
        }
    }

    public boolean isAlive() {
        return process.isAlive();
    }

    /**
     * Returns whether the process has exited unexpectedly. An exit is expected if the test killed the running process
     * with {@link #kill} or has called {@link #awaitExit}.
     */
    public boolean exitedUnexpectedly() {
        return process.hasExited() && !exitExpected;
    }

    /**
     * Returns the most recently started process.
     *
     * @throws IllegalStateException if the agent has never been started
     */
    public Process process() {
        return process.current();
    }

    public long pid() {
        return process().pid();
    }

    /** Returns the CPU time and resident memory of the process. */
    public ProcessStats stats() {
        return ProcessStats.of(pid());
    }

    /** Simulates a crash by sending SIGKILL, and blocks until the process has exited. */
    public void kill() {
        if (isAlive()) {
            exitExpected = true;
        }
        process().destroyForcibly();
        awaitExit(EXIT_TIMEOUT);
    }

    /** Sends a signal by name, such as {@code HUP}. For {@code STOP}, blocks until all threads have stopped. */
    public void signal(String name) {
        try {
            process.signal(name);
        } catch (IOException e) {
            throw new IllegalStateException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while sending SIG" + name, e);
        }
    }

    /**
     * Waits for the process to exit and returns its exit code.
     *
     * @throws AssertionError if the process is still running after {@code timeout}
     */
    public int awaitExit(Duration timeout) {
        exitExpected = true;
        try {
            return Launcher.awaitExit(process(), timeout);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for the agent to exit", e);
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "\n" + logTail(), e);
        }
    }

    /** Returns a client for the agent's HTTP API. */
    @Override
    public RegistryClient client() {
        return client;
    }

    /**
     * Returns the HTTP API's address as {@code host:port}, the format of {@code -http-addr} and
     * {@code CONSUL_HTTP_ADDR}.
     */
    public String http() {
        return client.agent().getAuthority();
    }

    public int httpPort() {
        return client.agent().getPort();
    }

    public Path dataDir() {
        return dataDir;
    }

    /**
     * Returns the temporary directory that contains the agent's configuration file and log. {@link #close} deletes this
     * directory.
     */
    public Path directory() {
        return directory;
    }

    /** Runs {@code registry ARGS} against this agent and waits for the command to exit. */
    public Launcher.Result cli(String... args) {
        return Launcher.run(http(), args);
    }

    /** Returns the combined standard output and standard error of all runs of this agent. */
    public String log() {
        return process.log();
    }

    /** Returns the last lines of the {@link #log}, for use in a failure message. */
    public String logTail() {
        return process.logTail();
    }

    /** Kills the process if it is running, and removes the temporary files. */
    @Override
    public void close() {
        client.close();
        if (isAlive()) {
            kill();
        }
        deleteRecursively(directory);
    }

    private static Map<String, Integer> portKeys(int[] ports, int https) {
        return Map.of(
                "http", ports[0],
                "dns", ports[1],
                "serf_lan", ports[2],
                "server", ports[3],
                "serf_wan", ports[4],
                "https", https,
                "grpc", -1);
    }

    private static void deleteRecursively(Path root) {
        try {
            DurableFiles.deleteTree(root);
        } catch (IOException e) {
            throw new IllegalStateException("failed to delete " + root, e);
        }
    }
}
