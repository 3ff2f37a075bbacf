package registry.it.hostile;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import java.util.function.ToIntFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.util.ByteArrays;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Dns;
import registry.it.fixture.Soak;

/**
 * Verifies that agents stay responsive while unauthenticated clients attack their HTTP, DNS, gossip and RPC ports. The
 * test measures the latency of legitimate requests to the attacked agents and to a baseline agent that is not attacked.
 * The attack must add less than one second to the 99th percentile latency, and less than three seconds to the maximum
 * latency. The resident memory of each attacked agent must grow by less than 32 MiB.
 */
@Tag("soak")
final class UnauthenticatedLoadIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int DRIP_INTERVAL_MILLIS = 1_000;
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
    private static final long LONG_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The minimum interval between new attack connections. The attackers share the CPUs with the agents, so together
     * they are limited to 500 connections per second. The interval grows by {@code NANOS_PER_BYTE} for each byte that
     * an attacker sends right after connecting. This limits that traffic to 20 MB per second.
     */
    private static final long CONNECT_INTERVAL_NANOS = 2_000_000;

    private static final long NANOS_PER_BYTE = 50;
    private static final int MIB = 1 << 20;

    /** A DNS query for the A record of {@code slow.example}. */
    private static final byte[] RECURSIVE_QUERY =
            "\0\1\1\0\0\1\0\0\0\0\0\0\4slow\7example\0\0\1\0\1".getBytes(ISO_8859_1);

    private static final int LABEL_OFFSET = 13;

    /**
     * A set of malicious connections from one source address. Each connection sends some initial bytes and then one
     * byte per second. When the agent closes a connection, the attacker opens it again.
     *
     * @param prefix a function that returns the initial bytes for a given connection number
     */
    private record Attack(ToIntFunction<AgentPorts> port, int connections, IntFunction<byte[]> prefix) {
        Attack(ToIntFunction<AgentPorts> port, int connections, byte[] prefix) {
            this(port, connections, _ -> prefix);
        }
    }

    private static final List<Attack> ATTACKS = List.of(
            new Attack(AgentPorts::http, 300, new byte[0]),
            new Attack(AgentPorts::http, 100, http("GET /v1/kv/a", "X-A: ")),
            new Attack(AgentPorts::http, 30, padded(http("PUT /v1/kv/a", body(400_000)), 390_000)),
            new Attack(AgentPorts::http, 30, padded(http("PUT /v1/agent/service/register", body(2 * MIB)), MIB)),
            new Attack(AgentPorts::http, 2, http("GET /v1/status/leader?" + "a&".repeat(50_000), end())),
            new Attack(AgentPorts::http, 2, http("GET /v1/kv/" + "/..".repeat(30_000), end())),
            new Attack(AgentPorts::dns, 200, padded(new byte[] {-1, -1}, 60_000)),
            new Attack(AgentPorts::dns, 4, chainOfNames()),
            new Attack(AgentPorts::gossip, 300, number -> greeting(number, MIB)),
            new Attack(AgentPorts::gossip, 40, number -> padded(greeting(1000 + number, MIB), 1_000_000)),
            new Attack(AgentPorts::gossip, 100, "bela".getBytes(ISO_8859_1)),
            new Attack(AgentPorts::rpc, 100, "RGST".getBytes(ISO_8859_1)),
            new Attack(AgentPorts::rpc, 100, frame(30 * MIB)),
            new Attack(AgentPorts::rpc, 60, padded(frame(4 * MIB - 100), 4 * MIB - 1_000)),
            new Attack(AgentPorts::rpc, 1, padded(frame(30 * MIB), 30 * MIB - 1)));

    private final Set<Socket> open = ConcurrentHashMap.newKeySet();

    /** The response latencies in milliseconds, by agent address. */
    private final Map<String, Queue<Long>> latencies = new ConcurrentSkipListMap<>();

    /** The earliest {@link System#nanoTime} at which the next connection may be opened. */
    private final AtomicLong nextConnectNanos = new AtomicLong(System.nanoTime());

    private volatile boolean stopped;

    private static String body(int length) {
        return "Content-Length: " + length + "\r\n\r\n";
    }

    private static String end() {
        return "Connection: close\r\n\r\n";
    }

    private static byte[] http(String target, String headers) {
        return (target + " HTTP/1.1\r\nHost: localhost\r\n" + headers).getBytes(ISO_8859_1);
    }

    private static byte[] padded(byte[] prefix, int paddingBytes) {
        return Arrays.copyOf(prefix, prefix.length + paddingBytes);
    }

    /** Returns a DNS message with thousands of names, each a compression pointer to the previous one. */
    private static byte[] chainOfNames() {
        int names = 2_700;
        var message = ByteBuffer.allocate(2 + 19 + 6 * names);
        message.putShort((short) (message.capacity() - 2));
        message.putInt(0x00010000).putShort((short) (names + 1)).position(2 + 12);
        message.put(new byte[] {1, 'a', 0, 0, 1, 0, 1});
        for (int before = 12; message.hasRemaining(); before = message.position() - 2 - 6) {
            message.putShort((short) (0xC000 | before)).putShort((short) 1).putShort((short) 1);
        }
        return message.array();
    }

    /**
     * Returns a gossip handshake followed by a header that announces a message of {@code length} bytes. The member
     * address in the handshake is derived from {@code number}.
     */
    private static byte[] greeting(int number, int length) {
        return ByteBuffer.allocate(19)
                .put("bela)G\0\7\4".getBytes(ISO_8859_1))
                .putInt((10 << 24) + number)
                .putShort((short) 8301)
                .putInt(length)
                .array();
    }

    /**
     * Returns the RPC handshake of a client agent followed by a request header that announces a body of {@code length}
     * bytes.
     */
    private static byte[] frame(int length) {
        byte[] handshake = ByteArrays.of(0x52475354, (byte) 1, (byte) 2, "", "stranger", "", (byte) 0);
        return ByteBuffer.allocate(handshake.length + 14)
                .put(handshake)
                .putInt(10 + length)
                .put((byte) 2)
                .putLong(7)
                .put((byte) 1)
                .array();
    }

    @Test
    void keepsLatencyAndMemoryBoundedUnderAttack() throws Exception {
        AgentPorts ports = AgentPorts.free();
        AgentPorts clientPorts = AgentPorts.free();
        AgentPorts baselinePorts = AgentPorts.free();
        try (var silentRecursor = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                AgentProcess baseline = agent(baselinePorts, silentRecursor).start();
                AgentProcess server = agent(ports, silentRecursor).start();
                AgentProcess client = agent(clientPorts, silentRecursor)
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                        .start()) {
            var agents = Map.of(server, ports, client, clientPorts, baseline, baselinePorts);
            // Warm up first, so that compiled code and permanent buffers do not count as a leak.
            runAttacks(agents, baseline, Soak.LENGTH.dividedBy(10));
            latencies.clear();
            long serverBefore = FuzzIT.residentAfterCollection(server);
            long clientBefore = FuzzIT.residentAfterCollection(client);
            runAttacks(agents, baseline, Soak.LENGTH);
            for (AgentProcess agent : List.of(baseline, server, client)) {
                System.out.printf(
                        "unauthenticated load: %s: %d responses, latency in ms: p50 %d, p99 %d, max %d%n",
                        agent.http(),
                        latencies.get(agent.http()).size(),
                        latencyPercentile(agent, 50),
                        latencyPercentile(agent, 99),
                        latencyPercentile(agent, 100));
            }
            for (AgentProcess agent : List.of(server, client)) {
                assertThat(latencyPercentile(agent, 99) - latencyPercentile(baseline, 99))
                        .isLessThan(1_000);
                assertThat(latencyPercentile(agent, 100) - latencyPercentile(baseline, 100))
                        .isLessThan(3_000);
            }
            await().untilAsserted(() -> {
                assertThat(FuzzIT.residentAfterCollection(server) - serverBefore)
                        .isLessThan(32 * MIB);
                assertThat(FuzzIT.residentAfterCollection(client) - clientBefore)
                        .isLessThan(32 * MIB);
            });
        }
    }

    private static AgentProcess.Builder agent(AgentPorts ports, DatagramSocket silentRecursor) {
        return AgentProcess.agent()
                .environment("REGISTRY_HEAP", "512m")
                .ports(ports)
                .denyByDefault("initial_management", "root")
                .with("recursors", List.of("127.0.0.1:" + silentRecursor.getLocalPort()));
    }

    /**
     * Runs the attacks for the given duration. Meanwhile, measures the latency of legitimate requests.
     *
     * @param baseline the agent that receives only legitimate requests
     */
    private void runAttacks(Map<AgentProcess, AgentPorts> agents, AgentProcess baseline, Duration time)
            throws Exception {
        stopped = false;
        long end = System.nanoTime() + time.toNanos();
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<?>> legitimateClients = new ArrayList<>();
            agents.forEach((agent, ports) -> {
                for (Attack attack : agent == baseline ? List.<Attack>of() : ATTACKS) {
                    for (int n = 0; n < attack.connections; n++) {
                        byte[] prefix = attack.prefix.apply(n);
                        var to = new InetSocketAddress("127.0.0.1", attack.port.applyAsInt(ports));
                        String from = "127.0.1." + (1 + ATTACKS.indexOf(attack));
                        threads.execute(() -> holdConnection(from, to, prefix));
                    }
                }
                if (agent != baseline) {
                    threads.execute(() -> floodRecursiveQueries(ports.dns()));
                }
                legitimateClients.add(threads.submit(() -> {
                    while (System.nanoTime() - end < 0) {
                        sendLegitimateRequests(agent, ports.dns());
                    }
                    return null;
                }));
            });
            try {
                for (Future<?> one : legitimateClients) {
                    one.get();
                }
            } finally {
                stopped = true;
                threads.shutdown();
                // Keep closing sockets until all threads have exited, because a thread may open a
                // new socket after the existing ones have been closed.
                do {
                    for (Socket socket : open) {
                        socket.close();
                    }
                } while (!threads.awaitTermination(100, TimeUnit.MILLISECONDS));
            }
        }
        for (AgentProcess agent : agents.keySet()) {
            assertThat(agent.isAlive()).as(agent::logTail).isTrue();
        }
    }

    private void holdConnection(String from, InetSocketAddress to, byte[] prefix) {
        while (!stopped) {
            var socket = new Socket();
            open.add(socket);
            awaitTurn(prefix.length);
            try (socket) {
                socket.bind(new InetSocketAddress(from, 0));
                socket.connect(to, (int) TIMEOUT.toMillis());
                socket.setSoTimeout(DRIP_INTERVAL_MILLIS);
                socket.getOutputStream().write(prefix);
                while (!stopped && isOpen(socket)) {
                    socket.getOutputStream().write('x');
                }
            } catch (IOException e) {
                // The agent closed the connection, as expected.
            } finally {
                open.remove(socket);
            }
            LockSupport.parkNanos(LONG_PAUSE_NANOS);
        }
    }

    private void awaitTurn(int bytes) {
        long slotNanos = nextConnectNanos.getAndUpdate(
                next -> Math.max(next, System.nanoTime()) + CONNECT_INTERVAL_NANOS + bytes * NANOS_PER_BYTE);
        while (!stopped && slotNanos - System.nanoTime() > 0) {
            LockSupport.parkNanos(Math.min(PAUSE_NANOS, slotNanos - System.nanoTime()));
        }
    }

    /** Reads for up to a second and returns whether the connection is still open. */
    private static boolean isOpen(Socket socket) throws IOException {
        try {
            return socket.getInputStream().read(new byte[8192]) >= 0;
        } catch (SocketTimeoutException quiet) {
            return true;
        }
    }

    /** Floods the agent with recursive DNS queries, half of them identical. The recursor never responds. */
    private void floodRecursiveQueries(int port) {
        try (var socket = new DatagramSocket()) {
            byte[] question = RECURSIVE_QUERY.clone();
            for (int n = 0; !stopped; n++) {
                if (n % 2 == 0) {
                    ByteBuffer.wrap(question).putInt(LABEL_OFFSET, n);
                } else {
                    System.arraycopy(RECURSIVE_QUERY, 0, question, 0, question.length);
                }
                socket.send(new DatagramPacket(question, question.length, InetAddress.getLoopbackAddress(), port));
                if (n % 1_500 == 0) {
                    LockSupport.parkNanos(2 * LONG_PAUSE_NANOS);
                } else if (n % 100 == 0) {
                    LockSupport.parkNanos(PAUSE_NANOS / 40);
                }
            }
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    private void sendLegitimateRequests(AgentProcess agent, int dns) throws Exception {
        byte[] value = new byte[100_000];
        String name = agent.http();
        time(name, () -> agent.client().put("/v1/kv/good", value, TIMEOUT).text());
        time(name, () -> agent.get("/v1/kv/good?raw").status());
        String service = "{\"Name\": \"good\"}";
        time(
                name,
                () -> agent.client()
                        .put("/v1/agent/service/register", service.getBytes(ISO_8859_1), TIMEOUT)
                        .status());
        time(name, () -> Dns.addresses(dns, "good.service.consul"));
        LockSupport.parkNanos(PAUSE_NANOS);
    }

    private void time(String agent, Callable<Object> request) throws Exception {
        long begin = System.nanoTime();
        assertThat(request.call()).as(agent).isIn("true", 200, List.of());
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - begin);
        latencies.computeIfAbsent(agent, _ -> new ConcurrentLinkedQueue<>()).add(millis);
    }

    /** Returns a percentile of the agent's response latency in milliseconds. */
    private long latencyPercentile(AgentProcess agent, int percent) {
        List<Long> sorted = latencies.get(agent.http()).stream().sorted().toList();
        return sorted.get((sorted.size() - 1) * percent / 100);
    }
}
