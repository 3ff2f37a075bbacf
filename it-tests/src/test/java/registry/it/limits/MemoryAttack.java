package registry.it.limits;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import registry.common.util.ByteArrays;

/**
 * A set of connections that together try to fill one memory pool with the largest accepted inputs.
 *
 * @param input returns the parts that the connection with a given number sends
 */
record MemoryAttack(String name, int port, int connections, IntFunction<List<byte[]>> input) {

    static final int RPC = 8300;
    private static final int GOSSIP = 8301;
    private static final int HTTP = 8500;
    private static final int DNS = 8600;

    /** The number of source addresses of one attack, which is enough to exceed every share. */
    private static final int ADDRESSES = 8;

    private static final int KIB = 1 << 10;
    private static final int MIB = 1 << 20;
    private static final String HEADERS = " HTTP/1.1\r\nHost: localhost\r\n";

    /** A query that waits. Without {@code stale}, a future index would end it after two seconds. */
    private static final String NEVER = "stale&index=999999999&wait=10m";

    private static final byte QUERY = 0;
    private static final byte LEADER_QUERY = 1;
    private static final byte WRITE = 2;
    private static final byte STREAMED = 4;
    private static final byte STALE = 2;

    /**
     * Returns all attacks. They need ACLs that allow everything, and they read the keys {@code small}, {@code large}
     * and {@code tree/}.
     */
    static List<MemoryAttack> all(String clusterId) {
        byte[] kib = letters(KIB);
        byte[] value = letters(512 * KIB);
        byte[] header = letters(1_000_000);
        byte[] end = text("\r\n\r\n");
        byte[] longName = text("%C4%80" + "a".repeat(16_000) + "?" + NEVER + HEADERS + "\r\n");
        byte[] tags = text("&tag=%C4%80".repeat(990) + HEADERS + "\r\n");
        byte[] fields = text(("x: " + "a".repeat(58) + "\r\n").repeat(250));
        String regex = "Notes%20matches%20%60(?:a?)%7B450%7Db%60";
        byte[] writeFrame = frame(1, WRITE, 0, 0, value, "PUT /v1/kv/", "written");
        // The reply repeats the segment, and escapes each "<" with six bytes.
        byte[] permissions =
                text("[{\"Resource\":\"key\",\"Access\":\"read\",\"Segment\":\"" + "<".repeat(170_000) + "\"}]");
        byte[] echoFrame = frame(1, LEADER_QUERY, 0, 0, permissions, "POST /v1/internal/acl/authorize", "");
        byte[] partialFrame = ByteArrays.of(4 * MIB, (byte) 2, 1L, (byte) 1, letters(4 * MIB - KIB));
        byte[] members = text("{\"Members\":[" + "{},".repeat(MIB) + "{}]}");
        byte[] gossipMessage = ByteArrays.of(16 + members.length, 1L, 1L, members);
        byte[] dnsPacket = ByteArrays.of((short) -1, letters(65_000));
        String wideKey = "\u0100" + "k".repeat(10_000);
        IntFunction<byte[]> rpc = n -> ByteArrays.of(0x52475354, (byte) 1, (byte) 2, clusterId, "a" + n, "", (byte) 0);
        return List.of(
                new MemoryAttack("idle connections", HTTP, 12_000, _ -> List.of(get("/v1/status/leader"))),
                new MemoryAttack("small headers", HTTP, 6_000, _ -> List.of(text("GET /" + HEADERS), fields)),
                new MemoryAttack("large headers", HTTP, 100, _ -> List.of(text("GET /" + HEADERS + "X: "), header)),
                new MemoryAttack("past headers", HTTP, 400, _ -> List.of(text("GET /" + HEADERS + "X: "), header, end)),
                new MemoryAttack(
                        "small bodies", HTTP, 6_000, _ -> List.of(put("/v1/kv/written", 4 * KIB), kib, kib, kib)),
                new MemoryAttack(
                        "partial bodies",
                        HTTP,
                        400,
                        _ -> List.of(put("/v1/catalog/register", 2 * MIB), header, header)),
                new MemoryAttack("large writes", HTTP, 200, _ -> List.of(put("/v1/kv/written", value.length), value)),
                new MemoryAttack("blocking queries", HTTP, 8_000, n -> List.of(get("/v1/kv/" + n + "?" + NEVER))),
                new MemoryAttack(
                        "long names", HTTP, 8_000, n -> List.of(text("GET /v1/health/service/" + n), longName)),
                new MemoryAttack(
                        "many tags",
                        HTTP,
                        4_000,
                        n -> List.of(text("GET /v1/health/service/" + n + "?" + NEVER), tags)),
                new MemoryAttack(
                        "cached queries", HTTP, 1_000, n -> List.of(get("/v1/kv/small?cached&separator=" + n))),
                new MemoryAttack(
                        "small responses",
                        HTTP,
                        1_000,
                        n -> Collections.nCopies(8, get("/v1/kv/small?separator=" + n))),
                new MemoryAttack(
                        "large responses",
                        HTTP,
                        1_000,
                        n -> Collections.nCopies(2, get("/v1/kv/large?separator=" + n))),
                new MemoryAttack("agent responses", HTTP, 400, _ -> List.of(get("/v1/agent/checks"))),
                new MemoryAttack("log streams", HTTP, 1_000, _ -> List.of(get("/v1/agent/monitor"))),
                new MemoryAttack("filters", HTTP, 100, _ -> List.of(get("/v1/agent/checks?filter=" + regex))),
                new MemoryAttack("RPC handshakes", RPC, 1_500, _ -> List.of(text("RGST"))),
                new MemoryAttack("RPC connections", RPC, 1_500, n -> List.of(rpc.apply(n))),
                new MemoryAttack("RPC replies", RPC, 20, n -> repeat(rpc.apply(n), 60, id -> readUncached(n, id, 0))),
                new MemoryAttack("echoed RPC replies", RPC, 20, n -> repeat(rpc.apply(n), 42, _ -> echoFrame)),
                new MemoryAttack("RPC writes", RPC, 50, n -> repeat(rpc.apply(n), 4, _ -> writeFrame)),
                new MemoryAttack("partial RPC requests", RPC, 100, n -> List.of(rpc.apply(n), partialFrame)),
                new MemoryAttack(
                        "blocking RPC queries",
                        RPC,
                        16,
                        n -> repeat(rpc.apply(n), 3_000, id -> read(id, 0, 999_999_999, "k" + id))),
                new MemoryAttack(
                        "long RPC names",
                        RPC,
                        16,
                        n -> repeat(rpc.apply(n), 100, id -> read(id, 0, 999_999_999, id + wideKey))),
                new MemoryAttack(
                        "unfetched RPC responses",
                        RPC,
                        16,
                        n -> repeat(rpc.apply(n), 60, id -> readUncached(n, id, STREAMED))),
                new MemoryAttack(
                        "buffered RPC responses",
                        RPC,
                        30,
                        n -> List.of(rpc.apply(n), read(1, 0, 0, "tree/", "recurse", ""))),
                new MemoryAttack("gossip handshakes", GOSSIP, 1_000, _ -> List.of(text("bela"))),
                new MemoryAttack(
                        "gossip connections", GOSSIP, 1_000, n -> List.of(greeting(n), ByteArrays.of(16 * KIB), kib)),
                new MemoryAttack("gossip messages", GOSSIP, 20, n -> List.of(greeting(1_000 + n), gossipMessage)),
                new MemoryAttack("DNS connections", DNS, 500, _ -> List.of(dnsPacket)));
    }

    private static byte[] text(String text) {
        return text.getBytes(UTF_8);
    }

    private static byte[] letters(int count) {
        return text("a".repeat(count));
    }

    private static byte[] get(String target) {
        return text("GET " + target + HEADERS + "\r\n");
    }

    private static byte[] put(String target, int length) {
        return text("PUT " + target + HEADERS + "Content-Length: " + length + "\r\n\r\n");
    }

    /** Returns the start of a gossip connection from an invented address. */
    private static byte[] greeting(int number) {
        return ByteArrays.of(text("bela)G\0\7\4"), (127 << 24) + (2 << 16) + number, (short) 9);
    }

    private static List<byte[]> repeat(byte[] first, int count, IntFunction<byte[]> next) {
        return IntStream.rangeClosed(0, count)
                .mapToObj(n -> n == 0 ? first : next.apply(n))
                .toList();
    }

    /** Reads the large key with a unique parameter, so that replies cannot share a cached body. */
    private static byte[] readUncached(int connection, long id, int flags) {
        return read(id, flags, 0, "large", "separator", connection + "/" + id);
    }

    private static byte[] read(long id, int flags, long index, String... keyAndParameters) {
        return frame(id, QUERY, flags, index, ByteArrays.NONE, "GET /v1/kv/", keyAndParameters);
    }

    /** Encodes a request as described in {@code docs/internals/rpc.md}. */
    private static byte[] frame(
            long id, byte kind, int flags, long index, byte[] body, String route, String... nameAndParameters) {
        var strings = new ArrayList<>(List.of(nameAndParameters));
        strings.addAll(1, List.of("", ""));
        strings.addFirst(route);
        var out = new ByteArrayOutputStream();
        byte consistency = index == 0 ? 0 : STALE;
        out.writeBytes(ByteArrays.of(
                (byte) flags, kind, consistency, 7_000, id, index, Long.MAX_VALUE, (short) strings.size()));
        strings.forEach(string -> out.writeBytes(ByteArrays.of(text(string).length, text(string))));
        out.writeBytes(body);
        return ByteArrays.of(10 + out.size(), (byte) 2, id, (byte) 1, out.toByteArray());
    }

    /** Returns a smaller attack, so that all attacks together fit in the test's file limit. */
    MemoryAttack limitedTo(int maxConnections) {
        return new MemoryAttack(name, port, Math.min(connections, maxConnections), input);
    }

    /** The open connections of some attacks. */
    static final class Running implements AutoCloseable {

        private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();

        /**
         * Opens all connections of an attack, each of which then sends its input in the background.
         *
         * @param reads whether the connections read and discard the responses
         */
        void start(MemoryAttack attack, String host, boolean reads) throws IOException {
            for (int n = 0; n < attack.connections(); n++) {
                var socket = new Socket();
                sockets.add(socket);
                socket.setReceiveBufferSize(reads ? 64 * KIB : 4 * KIB);
                socket.setSendBufferSize(32 * KIB);
                socket.setSoLinger(true, 0);
                String from = "127.1.%d.%d".formatted(attack.name().hashCode() & 0xFF, 1 + n % ADDRESSES);
                socket.bind(new InetSocketAddress(from, 0));
                try {
                    socket.connect(new InetSocketAddress(host, attack.port()));
                } catch (IOException e) {
                    return; // The agent has exited, which the test reports.
                }
                List<byte[]> input = attack.input().apply(n);
                inBackground(() -> {
                    for (byte[] part : input) {
                        socket.getOutputStream().write(part);
                    }
                });
                if (reads) {
                    inBackground(() -> socket.getInputStream().transferTo(OutputStream.nullOutputStream()));
                }
            }
        }

        private interface Transfer {
            void run() throws IOException;
        }

        private static void inBackground(Transfer transfer) {
            Thread.startVirtualThread(() -> {
                try {
                    transfer.run();
                } catch (IOException e) {
                    // The agent has closed the connection, or the attack is over.
                }
            });
        }

        @Override
        public void close() throws IOException {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }
}
