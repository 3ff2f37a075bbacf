package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.awaitility.core.ThrowingRunnable;
import registry.agent.check.CheckDefinition;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.ServiceDefinition;
import registry.api.CheckStatus;
import registry.api.Node;
import registry.api.Weights;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.rpc.ServerClient;
import registry.server.storage.NodeStore;
import tools.jackson.databind.node.ObjectNode;

/**
 * A test fixture that opens and closes a {@link LocalState} as an agent does, using a real database and fake servers.
 */
final class LocalFixture implements AutoCloseable {
    static final Definitions NO_DEFINITIONS = new Definitions(List.of(), List.of(), List.of());
    static final AliasPermissions NO_ACLS = (_, _, _) -> true;

    final NodeStore nodeStore;
    final LocalStore store;
    private final FakeServers servers;
    private final Clock clock;
    private final AgentConfig config;
    LocalState state;
    volatile Map<String, String> rejections = Map.of();

    LocalFixture(Path dir, FakeServers servers, Clock clock, AgentConfig config, Definitions files) throws IOException {
        this.servers = servers;
        this.clock = clock;
        this.config = config;
        nodeStore = NodeStore.open(dir);
        store = new LocalStore(nodeStore);
        load(files);
        state.startSync();
    }

    /** Restarts without reopening the database, and waits for the first sync of the node. */
    void restart(Definitions files) throws InterruptedException {
        state.close();
        load(files);
        state.startSync();
        await(() -> assertThat(state.nameProblem()).isEmpty());
    }

    /** Starts again from a copy of another agent's database, without anti-entropy. */
    void restartFrom(LocalFixture other, Definitions files) throws InterruptedException {
        state.close();
        other.store.flush();
        var family = nodeStore.family(NodeStore.LOCAL);
        List<byte[]> keys = new ArrayList<>();
        nodeStore.scan(NodeStore.LOCAL, new byte[0], (key, _) -> keys.add(key));
        nodeStore.write(
                batch -> {
                    for (byte[] key : keys) {
                        batch.delete(family, key);
                    }
                },
                false);
        other.nodeStore.scan(
                NodeStore.LOCAL, new byte[0], (key, value) -> nodeStore.put(NodeStore.LOCAL, key, value, false));
        load(files);
    }

    /** Waits for anti-entropy, which needs only microseconds with fake servers. */
    static void await(ThrowingRunnable assertion) {
        awaitWakeUp()
                .pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(1))
                .untilAsserted(assertion);
    }

    private void load(Definitions files) {
        state = new LocalState(
                config,
                node(),
                store,
                servers,
                source -> "",
                NO_ACLS,
                all -> rejections = all,
                _ -> {},
                clock,
                Clock.SYSTEM,
                new SplittableRandom(7));
        state.load(files);
    }

    static LocalFixture open(Path dir, FakeServers servers, Clock clock, Definitions files) throws IOException {
        return new LocalFixture(dir, servers, clock, config(Duration.ofMinutes(5)), files);
    }

    /** Returns a local state that has not been loaded, for tests with a real server. */
    static LocalState stateOn(
            LocalStore store,
            ServerClient servers,
            Consumer<Map<String, String>> onRejections,
            LongConsumer onNodeIndex) {
        return new LocalState(
                config(Duration.ofMinutes(5)),
                node(),
                store,
                servers,
                _ -> "",
                NO_ACLS,
                onRejections,
                onNodeIndex,
                Clock.SYSTEM,
                Clock.SYSTEM,
                new SplittableRandom(1));
    }

    static AgentConfig config(Duration checkUpdateInterval) {
        return config(flags().put("check_update_interval", GoDuration.format(checkUpdateInterval)));
    }

    static ObjectNode flags() {
        ObjectNode flags = Json.mapper().createObjectNode();
        flags.put("node_name", "n1").put("bind_addr", "127.0.0.1").put("data_dir", "/unused");
        return flags.put("enable_local_script_checks", true);
    }

    static AgentConfig config(ObjectNode flags) {
        return ConfigLoader.load(new ConfigSources(false, List.of(), "", List.of(), flags))
                .config();
    }

    /** Sets a result without deferring its output. Even an unchanged status gets a new time. */
    static void setResult(LocalCheck check, CheckStatus status, String output, Clock clock) {
        check.restoreResult(new LocalStore.Result(status, output, clock.millis(), 0));
        check.mergeFromCatalog(check.view().with(c -> c.since = clock.now()));
    }

    static Node node() {
        var addresses = new TreeMap<String, String>();
        addresses.put("lan", "10.0.0.1");
        addresses.put("lan_ipv4", "10.0.0.1");
        var meta = new TreeMap<String, String>();
        meta.put("consul-network-segment", "");
        return new Node("11111111-2222-3333-4444-555555555501", "n1", "10.0.0.1", "dc1", addresses, meta, null, 0, 0);
    }

    static Definitions files(ServiceDefinition... services) {
        return new Definitions(List.of(services), List.of(), List.of());
    }

    static Definitions files(CheckDefinition... checks) {
        return new Definitions(List.of(), List.of(checks), List.of());
    }

    static ServiceDefinition service(String id, String name, CheckDefinition... checks) {
        return service(id, name, 80, List.of(), false, checks);
    }

    static ServiceDefinition service(
            String id, String name, int port, List<String> tags, boolean override, CheckDefinition... checks) {
        return new ServiceDefinition(
                id,
                name,
                tags,
                "",
                port,
                null,
                null,
                new TreeMap<>(),
                new TreeMap<>(),
                Weights.DEFAULT,
                override,
                "",
                "",
                List.of(checks),
                null,
                null);
    }

    @Override
    public void close() throws InterruptedException {
        state.close();
        nodeStore.close();
    }
}
