package registry.agent.dns;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import registry.common.limit.ConnectionLimiter;
import registry.common.limit.LogRateLimiter;
import registry.common.os.FileDescriptorLimit;

/** The client that forwards queries for names outside the Consul domain to the configured upstream DNS servers. */
final class Recursors {
    private static final Logger log = LoggerFactory.getLogger(Recursors.class);

    /**
     * The maximum number of pending queries. The limit prevents an unresponsive recursor from exhausting the resources
     * that catalog queries need.
     */
    private static final int MAX_PENDING_QUERIES = Math.min(512, FileDescriptorLimit.share(1));

    /** The maximum size of a UDP response without EDNS. */
    private static final int DEFAULT_UDP_BYTES = 512;

    /** The largest UDP response that is requested from a recursor (RFC 6891, section 6.2.5). */
    private static final int MAX_UDP_BYTES = 4096;

    private final List<InetSocketAddress> addresses;
    private final boolean randomOrder;
    private final Duration timeout;
    private final LogRateLimiter warningLimiter = new LogRateLimiter(Duration.ofMinutes(1));
    private final Map<Question, CompletableFuture<@Nullable DnsPacket>> pending = new ConcurrentHashMap<>();
    private final ConnectionLimiter<CompletableFuture<@Nullable DnsPacket>> limit =
            new ConnectionLimiter<>(MAX_PENDING_QUERIES, Integer.MAX_VALUE, waiting -> waiting.complete(null));

    private static final SecureRandom RANDOM = new SecureRandom();

    /**
     * The key by which identical queries are coalesced. Names are compared case-insensitively. The header flags and the
     * OPT record are part of the key, because the response depends on them. For example, the CD flag disables DNSSEC
     * validation, and a cookie is echoed.
     */
    private record Question(
            Name name,
            int type,
            int dclass,
            boolean tcp,
            String flags,
            @Nullable OPTRecord opt) {
        static Question of(Message query, boolean tcp) {
            Record question = query.getQuestion();
            return new Question(
                    question.getName(),
                    question.getType(),
                    question.getDClass(),
                    tcp,
                    query.getHeader().printFlags(),
                    query.getOPT());
        }
    }

    Recursors(List<InetSocketAddress> addresses, boolean randomOrder, Duration timeout) {
        this.addresses = addresses;
        this.randomOrder = randomOrder;
        this.timeout = timeout;
    }

    boolean isConfigured() {
        return !addresses.isEmpty();
    }

    /**
     * Tries the recursors in turn and returns the first usable response. Returns null if all recursors fail, if the
     * query is dropped because too many are pending, or if the thread is interrupted. This method blocks.
     *
     * <p>A query that is identical to a pending one is not forwarded again, but waits for the same response. This also
     * breaks forwarding loops: if a recursor sends the query back to this agent, the first attempt times out and the
     * next recursor is tried.
     */
    @Nullable
    DnsPacket resolve(DnsPacket query, boolean tcp, InetAddress client) {
        var question = Question.of(query.summary(), tcp);
        var ownResult = new CompletableFuture<@Nullable DnsPacket>();
        CompletableFuture<@Nullable DnsPacket> existing = pending.putIfAbsent(question, ownResult);
        CompletableFuture<@Nullable DnsPacket> answer = existing == null ? ownResult : existing.copy();
        answer.completeOnTimeout(null, timeout.toMillis() * addresses.size() + 100, TimeUnit.MILLISECONDS);
        limit.tryAcquire(client, answer);
        try {
            if (existing == null) {
                ownResult.complete(queryInOrder(query, tcp, ownResult));
            }
            return answer.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        } catch (ExecutionException e) {
            throw new IllegalStateException(e.getCause());
        } finally {
            pending.remove(question, ownResult);
            ownResult.complete(null);
            limit.release(client, answer);
        }
    }

    /**
     * Queries the recursors in turn and returns the first usable response, or null if there is none.
     *
     * @param answer a future that completes when the response is no longer needed
     */
    private @Nullable DnsPacket queryInOrder(DnsPacket query, boolean tcp, CompletableFuture<?> answer) {
        var ordered = new ArrayList<>(addresses);
        if (randomOrder) {
            Collections.shuffle(ordered, RANDOM);
        }
        for (InetSocketAddress address : ordered) {
            DnsPacket response = answer.isDone() ? null : queryRecursor(address, query, tcp, answer);
            if (response != null) {
                return response;
            }
        }
        return null;
    }

    private @Nullable DnsPacket queryRecursor(
            InetSocketAddress address, DnsPacket query, boolean tcp, CompletableFuture<?> cancellation) {
        // An attacker who can predict the ID can forge the response (RFC 5452, section 9.2).
        int id = RANDOM.nextInt(1 << 16);
        try {
            var answer = new DnsPacket(
                    tcp
                            ? exchangeTcp(address, query, id, cancellation)
                            : exchangeUdp(address, query, id, cancellation));
            Message summary = answer.summary();
            int rcode = summary.getRcode();
            if (summary.getHeader().getID() == id
                    && query.summary().getQuestion().equals(summary.getQuestion())
                    && rcode != Rcode.SERVFAIL
                    && rcode != Rcode.REFUSED) {
                return answer;
            }
            log.debug(
                    "recursor returned an error or a response that does not match the query: address={} rcode={}",
                    address,
                    Rcode.string(rcode));
        } catch (IOException | RuntimeException e) {
            boolean warns = !cancellation.isDone() && warningLimiter.tryAcquire(address.toString());
            log.atLevel(warns ? Level.WARN : Level.DEBUG)
                    .log("failed to query recursor: address={} error=\"{}\"", address, e.toString());
        }
        return null;
    }

    private byte[] exchangeUdp(InetSocketAddress to, DnsPacket query, int id, CompletableFuture<?> cancellation)
            throws IOException {
        byte[] question = query.forwardedQuery(id, MAX_UDP_BYTES);
        OPTRecord opt = query.summary().getOPT();
        int maxBytes = Math.clamp(opt == null ? 0 : opt.getPayloadSize(), DEFAULT_UDP_BYTES, MAX_UDP_BYTES);
        try (var socket = new DatagramSocket()) {
            var _ = cancellation.thenRun(socket::close);
            socket.setSoTimeout((int) timeout.toMillis());
            socket.connect(to);
            socket.send(new DatagramPacket(question, question.length));
            var answer = new DatagramPacket(new byte[maxBytes], maxBytes);
            socket.receive(answer);
            return Arrays.copyOf(answer.getData(), answer.getLength());
        }
    }

    private byte[] exchangeTcp(InetSocketAddress to, DnsPacket query, int id, CompletableFuture<?> cancellation)
            throws IOException {
        byte[] question = query.forwardedQuery(id, Message.MAXLENGTH);
        try (var socket = new Socket()) {
            var _ = cancellation.thenRun(() -> DnsServer.closeQuietly(socket));
            socket.connect(to, (int) timeout.toMillis());
            socket.setSoTimeout((int) timeout.toMillis());
            socket.getOutputStream()
                    .write(ByteBuffer.allocate(Short.BYTES + question.length)
                            .putShort((short) question.length)
                            .put(question)
                            .array());
            var in = new DataInputStream(socket.getInputStream());
            byte[] answer = new byte[in.readUnsignedShort()];
            in.readFully(answer);
            return answer;
        }
    }
}
