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
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.xbill.DNS.ExtendedFlags;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import registry.common.limit.ConnectionLimiter;
import registry.common.os.FileDescriptorLimit;

/**
 * The client that forwards queries for names outside the Consul domain to the configured upstream
 * DNS servers.
 */
final class Recursors {
    private static final Logger log = LoggerFactory.getLogger(Recursors.class);

    /**
     * The maximum number of pending queries, so that an unresponsive recursor cannot exhaust the
     * resources that catalog queries need.
     */
    private static final int MOST = Math.min(512, FileDescriptorLimit.share(1));

    /** The maximum size of a UDP response without EDNS. */
    private static final int SHORT_ANSWER = 512;

    private final List<InetSocketAddress> addresses;
    private final boolean anyOrder;
    private final Duration timeout;
    private final Map<Question, CompletableFuture<@Nullable Message>> pending =
            new ConcurrentHashMap<>();
    private final ConnectionLimiter<CompletableFuture<@Nullable Message>> limit =
            new ConnectionLimiter<>(MOST, Integer.MAX_VALUE, waiting -> waiting.complete(null));

    /** A holder that defers loading the security providers until the first query is forwarded. */
    private static final class Holder {
        static final SecureRandom RANDOM = new SecureRandom();
    }

    /** The key by which identical queries are coalesced. Names are compared case-insensitively. */
    private record Question(Name name, int type, int dclass, boolean tcp, boolean dnssec) {
        static Question of(Message query, boolean tcp) {
            Record question = query.getQuestion();
            OPTRecord opt = query.getOPT();
            return new Question(
                    question.getName(),
                    question.getType(),
                    question.getDClass(),
                    tcp,
                    opt != null && (opt.getFlags() & ExtendedFlags.DO) != 0);
        }
    }

    Recursors(List<InetSocketAddress> addresses, boolean anyOrder, Duration timeout) {
        this.addresses = addresses;
        this.anyOrder = anyOrder;
        this.timeout = timeout;
    }

    boolean any() {
        return !addresses.isEmpty();
    }

    /**
     * Tries the recursors in turn and returns the first usable response, with the ID and question
     * of {@code query}. Returns null if all of them fail. Blocks.
     *
     * <p>A query that is identical to a pending one waits for the same response. This also breaks
     * forwarding loops: a recursor that sends a query back to this agent receives it only once, and
     * the next recursor is tried after the timeout.
     */
    @Nullable Message ask(Message query, boolean tcp, InetAddress client) {
        var question = Question.of(query, tcp);
        var own = new CompletableFuture<@Nullable Message>();
        CompletableFuture<@Nullable Message> first = pending.putIfAbsent(question, own);
        CompletableFuture<@Nullable Message> answer = first == null ? own : first.copy();
        answer.completeOnTimeout(
                null, timeout.toMillis() * addresses.size() + 100, TimeUnit.MILLISECONDS);
        limit.take(client, answer);
        try {
            if (first == null) {
                own.complete(askInTurn(query, tcp, own));
            }
            return addressed(answer.join(), query);
        } finally {
            pending.remove(question, own);
            own.complete(null);
            limit.leave(client, answer);
        }
    }

    private static @Nullable Message addressed(@Nullable Message answer, Message query) {
        if (answer == null) {
            return null;
        }
        Message own = answer.clone();
        own.getHeader().setID(query.getHeader().getID());
        own.getHeader().setFlag(Flags.RA);
        own.removeAllRecords(Section.QUESTION);
        own.addRecord(query.getQuestion(), Section.QUESTION);
        return own;
    }

    /**
     * Queries one recursor after another until one returns a usable response.
     *
     * @param answer a future that completes when the response is no longer needed
     */
    private @Nullable Message askInTurn(Message query, boolean tcp, CompletableFuture<?> answer) {
        var inTurn = new ArrayList<>(addresses);
        if (anyOrder) {
            Collections.shuffle(inTurn, Holder.RANDOM);
        }
        for (InetSocketAddress address : inTurn) {
            Message good = answer.isDone() ? null : ask(address, query, tcp, answer);
            if (good != null) {
                return good;
            }
        }
        return null;
    }

    private @Nullable Message ask(
            InetSocketAddress address, Message query, boolean tcp, CompletableFuture<?> wanted) {
        Message forwarded = query.clone();
        // An attacker who can predict the ID can forge the response (RFC 5452, section 9.2).
        int id = Holder.RANDOM.nextInt(1 << 16);
        forwarded.getHeader().setID(id);
        try {
            Message answer =
                    new Message(
                            tcp
                                    ? overTcp(address, forwarded.toWire(), wanted)
                                    : overUdp(address, forwarded, wanted));
            int rcode = answer.getRcode();
            if (answer.getHeader().getID() == id
                    && query.getQuestion().equals(answer.getQuestion())
                    && rcode != Rcode.SERVFAIL
                    && rcode != Rcode.REFUSED) {
                return answer;
            }
            log.debug(
                    "recursor returned an unusable response: address={} rcode={}",
                    address,
                    Rcode.string(rcode));
        } catch (IOException | RuntimeException e) {
            log.debug("failed to query recursor: address={} error=\"{}\"", address, e.toString());
        }
        return null;
    }

    private byte[] overUdp(InetSocketAddress to, Message query, CompletableFuture<?> wanted)
            throws IOException {
        byte[] question = query.toWire();
        OPTRecord opt = query.getOPT();
        int most = Math.max(SHORT_ANSWER, opt == null ? 0 : opt.getPayloadSize());
        try (var socket = new DatagramSocket()) {
            wanted.thenRun(socket::close);
            socket.setSoTimeout((int) timeout.toMillis());
            socket.connect(to);
            socket.send(new DatagramPacket(question, question.length));
            var answer = new DatagramPacket(new byte[most], most);
            socket.receive(answer);
            return Arrays.copyOf(answer.getData(), answer.getLength());
        }
    }

    private byte[] overTcp(InetSocketAddress to, byte[] question, CompletableFuture<?> wanted)
            throws IOException {
        try (var socket = new Socket()) {
            wanted.thenRun(() -> DnsServer.end(socket));
            socket.connect(to, (int) timeout.toMillis());
            socket.setSoTimeout((int) timeout.toMillis());
            socket.getOutputStream()
                    .write(
                            ByteBuffer.allocate(Short.BYTES + question.length)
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
