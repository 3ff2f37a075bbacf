package registry.agent.gossip;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.transport.GossipConfig;
import registry.agent.gossip.transport.GossipTcp;
import registry.api.Member;
import registry.common.encryption.Keyring;

/** The configuration of a test node on the loopback interface, with helpers for starting and inspecting nodes. */
public record TestNode(
        String name,
        String id,
        int port,
        List<String> seeds,
        Duration reconnectTimeout,
        @Nullable Path memberFile,
        Keyring keyring) {
    public static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final AgentConfig DEFAULTS = TestConfigs.load("{}", true);
    private static final Set<ServerSocket> PORT_RESERVATIONS = ConcurrentHashMap.newKeySet();

    public static TestNode node(String name, int port, int... seeds) {
        return new TestNode(
                name,
                "id-" + name,
                port,
                Arrays.stream(seeds).mapToObj(seed -> "127.0.0.1:" + seed).toList(),
                Duration.ofHours(72),
                null,
                Keyring.off());
    }

    TestNode withId(String other) {
        return new TestNode(name, other, port, seeds, reconnectTimeout, memberFile, keyring);
    }

    TestNode withReconnectTimeout(Duration timeout) {
        return new TestNode(name, id, port, seeds, timeout, memberFile, keyring);
    }

    TestNode withMemberFile(Path file) {
        return new TestNode(name, id, port, seeds, reconnectTimeout, file, keyring);
    }

    public TestNode with(Keyring ring) {
        return new TestNode(name, id, port, seeds, reconnectTimeout, memberFile, ring);
    }

    public static GossipMembership start(TestNode node) throws IOException {
        return start(config(node));
    }

    public static GossipMembership start(GossipConfig config) throws IOException {
        var membership = new GossipMembership(config, (_, _) -> {});
        membership.open();
        membership.announce();
        return membership;
    }

    static GossipMembership prepare(TestNode node) {
        return new GossipMembership(config(node), (_, _) -> {});
    }

    public static GossipConfig config(TestNode node) {
        return config(node, "dc1", LOOPBACK);
    }

    public static GossipConfig config(TestNode node, String datacenter, InetAddress bindAddress) {
        AgentConfig.Gossip options = TestConfigs.with(DEFAULTS.gossip(), "retryJoin", node.seeds);
        options = TestConfigs.with(options, "reconnectTimeout", node.reconnectTimeout);
        var tags = new TreeMap<>(Map.of("role", "consul", "dc", datacenter));
        GossipConfig config = GossipConfig.of(DEFAULTS, node.id, tags, node.memberFile, node.keyring, false);
        config = TestConfigs.with(config, "nodeName", node.name);
        var endpoint = new GossipConfig.Endpoint(
                bindAddress, node.port, config.endpoint().advertise());
        config = TestConfigs.with(config, "endpoint", endpoint);
        return TestConfigs.with(config, "options", options);
    }

    /**
     * Returns a free port below the ephemeral range, so that an outgoing connection cannot take the port before the
     * test binds it. No port is returned twice, even in concurrent test JVMs: each returned port is even, and is
     * reserved by listening on the next odd port until the JVM exits.
     */
    public static int freePort() throws IOException {
        while (true) {
            int port = 10_000 + 2 * ThreadLocalRandom.current().nextInt(5_000);
            try {
                PORT_RESERVATIONS.add(new ServerSocket(port + 1, 1, LOOPBACK));
                new ServerSocket(port, 1, LOOPBACK).close();
                return port;
            } catch (BindException taken) {
                // Try another port.
            }
        }
    }

    /**
     * Waits until the port of a closed node can be bound again. A closed socket stays bound until the thread that was
     * blocked on it has woken up.
     */
    static void awaitPortReleased(int port) {
        await().ignoreException(BindException.class).until(() -> {
            new DatagramSocket(port, LOOPBACK).close();
            new ServerSocket(port, 1, LOOPBACK).close();
            return true;
        });
    }

    /** Returns the status of a member, or 0 if the member is unknown. */
    static int statusOf(Membership seenBy, String name) {
        return seenBy.members().stream()
                .filter(m -> m.name().equals(name))
                .mapToInt(Member::status)
                .findFirst()
                .orElse(0);
    }

    static void awaitStatus(Membership seenBy, String name, int status) {
        await().pollInterval(10, TimeUnit.MILLISECONDS)
                .untilAsserted(() -> assertThat(statusOf(seenBy, name)).isEqualTo(status));
    }

    static void awaitAll(List<? extends Membership> members, int count) {
        await().untilAsserted(() -> {
            for (Membership m : members) {
                assertThat(m.members()).hasSize(count).allMatch(member -> member.status() == Member.ALIVE);
            }
        });
    }

    /** Simulates a killed process by cutting its connections without a graceful shutdown. */
    public static void kill(GossipMembership member) throws Exception {
        member.protocol().datagrams().close();
        ((GossipTcp) member.protocol().getTransport()).clearConnections(false);
        member.close();
        awaitPortReleased(member.self().port());
    }

    /** Returns a listener that sends the first byte of an HTTP response to its first client. */
    static ServerSocket webServer() throws IOException {
        var listener = new ServerSocket(0, 1, LOOPBACK);
        Thread.startVirtualThread(() -> {
            try (var connection = listener.accept()) {
                connection.getOutputStream().write('H');
                connection.getInputStream().readAllBytes();
            } catch (IOException e) {
                // The test fails on its own if the byte was not sent.
            }
        });
        return listener;
    }
}
