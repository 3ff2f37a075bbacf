package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.xbill.DNS.ClientSubnetOption;
import org.xbill.DNS.CookieOption;
import org.xbill.DNS.ExtendedFlags;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;

class RecursorsTest {
    private static final InetAddress BUSY_CLIENT = InetAddress.ofLiteral("10.0.0.1");
    private static final InetAddress OTHER_CLIENT = InetAddress.ofLiteral("10.0.0.2");
    private static final int QUESTIONS = 1000;

    private static DnsPacket query(String name) throws IOException {
        return new DnsPacket(DnsQueryHandlerTest.query(name, Type.A).toWire());
    }

    /** Runs a fake recursor that responds to queries for {@code good.example} and ignores all others. */
    private static void serve(DatagramSocket socket) {
        var packet = new DatagramPacket(new byte[512], 512);
        try {
            while (true) {
                packet.setLength(512);
                socket.receive(packet);
                var question = new Message(packet.getData());
                if (question.getQuestion().getName().toString().equals("good.example.")) {
                    question.getHeader().setFlag(Flags.QR);
                    packet.setData(question.toWire());
                    socket.send(packet);
                    packet.setData(new byte[512]);
                }
            }
        } catch (IOException e) {
            // The socket was closed at the end of the test.
        }
    }

    /**
     * Waits until the fake recursor has read the queries in its receive buffer. The kernel drops further queries while
     * that buffer is full.
     */
    private static void awaitReceiveBufferDrained(DatagramSocket recursor) throws IOException {
        byte[] query = DnsQueryHandlerTest.query("good.example.", Type.A).toWire();
        try (var probe = new DatagramSocket()) {
            probe.connect(recursor.getLocalSocketAddress());
            probe.setSoTimeout(100);
            await().ignoreException(SocketTimeoutException.class).until(() -> {
                probe.send(new DatagramPacket(query, query.length));
                probe.receive(new DatagramPacket(new byte[512], 512));
                return true;
            });
        }
    }

    /**
     * One client floods the agent with queries that the recursor never answers. Queries from other clients must still
     * be resolved.
     */
    @Test
    void evictsPendingQueriesOfBusiestClient() throws Exception {
        try (var socket = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            threads.execute(() -> serve(socket));
            var recursors = new Recursors(
                    List.of((InetSocketAddress) socket.getLocalSocketAddress()), false, Duration.ofSeconds(60));
            for (boolean equal : new boolean[] {true, false}) {
                var finished = new AtomicInteger();
                for (int n = 0; n < QUESTIONS; n++) {
                    DnsPacket question = query((equal ? "same" : n) + ".example.");
                    threads.execute(() -> {
                        assertThat(recursors.resolve(question, false, BUSY_CLIENT))
                                .isNull();
                        finished.incrementAndGet();
                    });
                }
                await().until(() -> finished.get() >= QUESTIONS - 512);
                awaitReceiveBufferDrained(socket);
                DnsPacket good = query("good.example.");
                assertThat(recursors.resolve(good, false, OTHER_CLIENT)).isNotNull();
            }
            threads.shutdownNow();
        }
    }

    @Test
    void forwardsConcurrentQueriesThatDifferInFlagsOrOptions() throws Exception {
        Message plain = DnsQueryHandlerTest.query("slow.example.", Type.A);
        Message unvalidated = plain.clone();
        unvalidated.getHeader().setFlag(Flags.CD);
        var queries = new ArrayList<>(List.of(plain, unvalidated));
        for (OPTRecord opt : List.of(
                new OPTRecord(512, 0, 0),
                new OPTRecord(4096, 0, 0),
                new OPTRecord(512, 0, 0, ExtendedFlags.DO),
                new OPTRecord(512, 0, 0, 0, new CookieOption(new byte[8])),
                new OPTRecord(512, 0, 0, 0, new ClientSubnetOption(32, BUSY_CLIENT)),
                new OPTRecord(512, 0, 0, 0, new ClientSubnetOption(32, OTHER_CLIENT)))) {
            queries.add(plain.clone());
            queries.getLast().addRecord(opt, Section.ADDITIONAL);
        }
        try (var silent = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            silent.setSoTimeout(WAIT_MILLIS);
            var address = (InetSocketAddress) silent.getLocalSocketAddress();
            var recursors = new Recursors(List.of(address), false, Duration.ofHours(1));
            var threads = new ArrayList<Thread>();
            for (Message query : queries) {
                var parsed = new DnsPacket(query.toWire());
                threads.add(Thread.startVirtualThread(() -> recursors.resolve(parsed, false, BUSY_CLIENT)));
                var packet = new DatagramPacket(new byte[512], 512);
                silent.receive(packet);
                assertThat(new Message(packet.getData()).getOPT()).isEqualTo(query.getOPT());
            }
            threads.forEach(Thread::interrupt);
        }
    }

    @Test
    void interruptEndsWaitForIdenticalQuery() throws Exception {
        try (var silent = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            var address = (InetSocketAddress) silent.getLocalSocketAddress();
            var recursors = new Recursors(List.of(address), false, Duration.ofHours(1));
            DnsPacket query = query("slow.example.");
            Runnable resolve = () -> recursors.resolve(query, false, BUSY_CLIENT);
            Thread first = Thread.startVirtualThread(resolve);
            silent.receive(new DatagramPacket(new byte[512], 512));

            for (Thread thread : List.of(Thread.startVirtualThread(resolve), first)) {
                thread.interrupt();
                await().until(() -> !thread.isAlive());
            }
        }
    }
}
