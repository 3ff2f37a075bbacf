package registry.agent.http;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import registry.agent.check.SystemTimers;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.http.local.AgentControl;
import registry.agent.local.LocalState;
import registry.agent.local.LocalStore;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.ProcessMetrics;
import registry.agent.token.AgentTokens;
import registry.api.Node;
import registry.api.json.Json;
import registry.rpc.ServerClient;
import registry.server.storage.NodeStore;

/** An HTTP API on a free port of the loopback, over servers that the test holds in its hand. */
final class TestApi implements AutoCloseable {
    final FakeServers servers = new FakeServers();
    final FakeMembers members = new FakeMembers();
    private final Path dataDir;
    private final NodeStore store;
    final AgentTokens tokens;
    private final SystemTimers timers = new SystemTimers();
    final LocalState local;
    final HttpApi http;
    final AgentConfig config;
    final List<String> control = new ArrayList<>();
    final List<Consumer<String>> taps = new CopyOnWriteArrayList<>();

    /**
     * @param others null for {@link #servers}
     */
    TestApi(AgentConfig config, ServerClient others) throws IOException {
        ServerClient servers = others == null ? this.servers : others;
        this.config = config;
        dataDir = Files.createTempDirectory("http-test-");
        store = NodeStore.open(dataDir);
        tokens = new AgentTokens(dataDir, config.acl().tokens());
        local =
                new LocalState(
                        config,
                        config.catalogNode("11111111-2222-3333-4444-555555555501"),
                        new LocalStore(store),
                        servers,
                        source -> "",
                        timers,
                        new Random(1));
        local.load(config.definitions());
        http =
                new HttpApi(
                        config,
                        servers,
                        local,
                        members,
                        new Control(),
                        new Metrics(config.telemetry(), List.of(new ProcessMetrics())));
    }

    static TestApi start() throws IOException {
        return start("{}");
    }

    /**
     * @param settings as a file would have them
     */
    static TestApi start(String settings) throws IOException {
        return start(settings, true);
    }

    static TestApi start(String settings, boolean isServer) throws IOException {
        var api = new TestApi(config(settings, isServer), null);
        api.servers.hasAccessControl = isServer;
        api.http.start();
        return api;
    }

    static AgentConfig config(String settings) {
        return config(settings, true);
    }

    private static AgentConfig config(String settings, boolean isServer) {
        var flags = Json.mapper().createObjectNode();
        flags.put("server", isServer)
                .put("bootstrap_expect", isServer ? 1 : 0)
                .put("data_dir", "/nonexistent/registry-test")
                .put("bind_addr", "127.0.0.1")
                .put("node_name", "n1");
        try {
            AgentConfig config =
                    ConfigLoader.load(
                                    new ConfigSources(
                                            false, List.of(), "", List.of(settings), flags))
                            .config();
            var ports = config.ports();
            return with(
                    config,
                    "ports",
                    new AgentConfig.Ports(
                            ports.dns(),
                            0,
                            Math.min(ports.https(), 0),
                            ports.serfLan(),
                            ports.serfWan(),
                            ports.server()));
        } catch (ConfigException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** A copy of a record with one component changed. */
    static <T extends Record> T with(T record, String name, Object value) {
        RecordComponent[] components = record.getClass().getRecordComponents();
        try {
            var values = new Object[components.length];
            for (int at = 0; at < values.length; at++) {
                var accessor = components[at].getAccessor();
                accessor.setAccessible(true);
                values[at] =
                        components[at].getName().equals(name) ? value : accessor.invoke(record);
            }
            @SuppressWarnings("unchecked")
            var type = (Class<T>) record.getClass();
            var types =
                    Arrays.stream(components)
                            .map(RecordComponent::getType)
                            .toArray(Class<?>[]::new);
            return type.getDeclaredConstructor(types).newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    Wire wire() throws IOException {
        return new Wire(http.port());
    }

    /** One request on a connection of its own. */
    Wire.Response send(String method, String target, String... headers) throws IOException {
        return send(method, target, null, headers);
    }

    Wire.Response send(String method, String target, byte[] body, String... headers)
            throws IOException {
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
        timers.close();
        store.close();
        try (var files = Files.walk(dataDir)) {
            files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private final class Control implements AgentControl {
        @Override
        public void reload() {
            control.add("reload");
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
