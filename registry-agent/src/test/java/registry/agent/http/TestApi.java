package registry.agent.http;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.http.local.AgentControl;
import registry.agent.http.route.AclCache;
import registry.agent.local.LocalState;
import registry.agent.local.LocalStore;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.ProcessMetrics;
import registry.agent.token.AgentTokenClient;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.api.Node;
import registry.common.task.Clock;
import registry.rpc.ServerClient;
import registry.server.storage.NodeStore;

/**
 * An agent's HTTP API on a free loopback port. It sends its server requests to {@code FakeServers}, unless the test
 * supplies its own server client.
 */
final class TestApi implements AutoCloseable {
    final FakeServers servers = new FakeServers();
    final FakeMembers members = new FakeMembers();
    private final Path dataDir;
    private final NodeStore store;
    private final AclCache acls;
    final AgentTokens tokens;
    final LocalState local;
    final HttpApi http;
    final AgentConfig config;
    final List<String> control = new ArrayList<>();
    final List<Consumer<String>> taps = new CopyOnWriteArrayList<>();

    /**
     * Creates the API without starting it.
     *
     * @param serverClient the client through which the API calls the servers, or null to use the fake in
     *     {@link #servers}
     */
    TestApi(AgentConfig config, ServerClient serverClient) throws IOException {
        this(config, serverClient, Clock.SYSTEM);
    }

    TestApi(AgentConfig config, ServerClient serverClient, Clock aclClock) throws IOException {
        ServerClient servers = serverClient == null ? this.servers : serverClient;
        this.config = config;
        dataDir = Files.createTempDirectory("http-test-");
        store = NodeStore.open(dataDir);
        tokens = new AgentTokens(dataDir, config.acl().tokens());
        acls = new AclCache(servers, tokens, config, aclClock);
        local = new LocalState(
                config,
                config.catalogNode("11111111-2222-3333-4444-555555555501"),
                new LocalStore(store),
                new AgentTokenClient(
                        servers, () -> tokens.secret(AgentTokenType.AGENT).orElse("")),
                source -> "",
                acls::allows,
                _ -> {},
                _ -> {},
                Clock.SYSTEM,
                Clock.SYSTEM,
                new Random(1));
        local.load(config.definitions());
        http = new HttpApi(
                config,
                servers,
                acls,
                local,
                members,
                new Control(),
                new Metrics(config.telemetry(), List.of(new ProcessMetrics())));
    }

    static TestApi start() throws IOException {
        return start("{}");
    }

    /**
     * Creates and starts the API of a server agent.
     *
     * @param settings the agent configuration as JSON
     */
    static TestApi start(String settings) throws IOException {
        return start(settings, true);
    }

    static TestApi start(String settings, boolean isServer) throws IOException {
        var api = new TestApi(config(settings, isServer), null);
        api.servers.aclEnabled = isServer;
        api.http.start();
        return api;
    }

    static AgentConfig config(String settings) {
        return config(settings, true);
    }

    private static AgentConfig config(String settings, boolean isServer) {
        AgentConfig config = TestConfigs.load(settings, isServer);
        AgentConfig.Ports ports = TestConfigs.with(config.ports(), "http", 0);
        ports = TestConfigs.with(ports, "https", Math.min(ports.https(), 0));
        return TestConfigs.with(config, "ports", ports);
    }

    Wire wire() throws IOException {
        return new Wire(http.port());
    }

    /** Sends one request on a new connection. */
    Wire.Response send(String method, String target, String... headers) throws IOException {
        return send(method, target, null, headers);
    }

    Wire.Response send(String method, String target, byte[] body, String... headers) throws IOException {
        try (Wire wire = wire()) {
            wire.request(method, target, body, headers);
            return wire.response(method);
        }
    }

    @Override
    public void close() {
        http.close();
        try {
            local.close();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        acls.close();
        store.close();
        try (var files = Files.walk(dataDir)) {
            files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private final class Control implements AgentControl {
        @Override
        public List<String> reload() {
            control.add("reload");
            return List.of("ports.http", "domain");
        }

        @Override
        public void leave() {
            control.add("leave");
        }

        @Override
        public SortedMap<String, SortedMap<String, String>> stats() {
            return new TreeMap<>();
        }

        @Override
        public Closeable tapLog(String level, boolean json, Consumer<String> lines) {
            control.add("log " + level + (json ? " json" : ""));
            taps.add(lines);
            return () -> taps.remove(lines);
        }

        @Override
        public AgentTokens tokens() {
            return tokens;
        }

        @Override
        public Path dataDir() {
            return dataDir;
        }

        @Override
        public Node node() {
            return new Node(
                    "11111111-2222-3333-4444-555555555501",
                    "n1",
                    "127.0.0.1",
                    "dc1",
                    null,
                    new TreeMap<>(),
                    null,
                    0,
                    0);
        }
    }
}
