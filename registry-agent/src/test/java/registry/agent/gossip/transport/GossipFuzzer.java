package registry.agent.gossip.transport;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import org.jgroups.BytesMessage;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringRequest;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Datagram;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.protocol.JoinPolicy;
import registry.agent.gossip.protocol.MembershipProtocol;
import registry.agent.gossip.protocol.ProtocolAction;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.api.json.Json;
import registry.common.encryption.DatagramCipher;
import registry.common.encryption.Keyring;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;

/**
 * A fuzzer for the datagrams and TCP messages that the gossip port receives. Any input that can be decoded is passed to
 * the membership protocol, which must not throw an exception, either immediately or on later ticks.
 */
public final class GossipFuzzer {
    private static final MemberRecord SELF = TestRecords.member("n1", "127.0.0.1", 1);
    private static final MemberRecord PEER = TestRecords.member("n2", "127.0.0.1", 2);
    private static final List<Long> TICK_MILLIS = List.of(1_000L, 2_000L, 10_000L, 100_000L);
    private static DatagramCipher cipher;

    private GossipFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        String key = Base64.getEncoder().encodeToString(new byte[32]);
        Keyring keyring = Keyring.open(new Keyring.Config(key, false, true, true, false, true, List.of()), null);
        cipher = new DatagramCipher(keyring);

        MemberRecord third = TestRecords.member("n3", "::1", 3);
        List<MemberRecord> records = List.of(third, SELF.withState(MembershipView.State.FAILED, 5));
        var event = new UserEvent(new UUID(1, 1).toString(), "deploy", new byte[1], "", "", "", 1, 1);
        byte[] datagram = new Datagram(
                        Datagram.Kind.PING_REQ, PEER.process(), SELF.process(), third.process(), third.socketAddress())
                .encode();
        List<byte[]> seeds = List.of(
                datagram,
                new DatagramCipher(keyring).seal(datagram),
                Json.write(GossipMessage.hello(third, 2).to(List.of(SELF.id()))),
                Json.write(GossipMessage.of(PEER, 2, records)),
                Json.write(GossipMessage.comparison(PEER, 2, new GossipMessage.Comparison(0, 1), records)),
                Json.write(GossipMessage.event(event).withOriginator(PEER, 2)),
                Json.write(GossipMessage.keyringRequest(new KeyringRequest("1", KeyringOp.LIST, ""))
                        .withOriginator(PEER, 2)));
        for (int i = 0; i < seeds.size(); i++) {
            Files.write(Path.of(System.getProperty("registry.corpus"), "seed" + i), seeds.get(i));
        }
    }

    public static void fuzzerTestOneInput(byte[] bytes) {
        ProtocolEvent input = decode(bytes);
        if (input == null) {
            return;
        }
        var table = new MemberTable(60_000, 60_000);
        var policy = new JoinPolicy(Duration.ofSeconds(30), 0, false);
        var protocol = new MembershipProtocol(SELF, table, policy, FailureTimeouts.DEFAULT, new Random(1), 0);
        protocol.step(0, new ProtocolEvent.Tick(0));
        protocol.step(1, new ProtocolEvent.Message(PEER.process(), GossipMessage.hello(PEER, 2)));
        encode(protocol.step(2, input));
        for (long millis : TICK_MILLIS) {
            table.all().forEach(MemberRecord::member);
            encode(protocol.step(millis, new ProtocolEvent.Tick(millis)));
        }
    }

    /**
     * Decodes the bytes as a datagram or, if that fails, as a TCP message. Returns null if the transport would drop
     * them.
     */
    private static ProtocolEvent decode(byte[] bytes) {
        byte[] plain = cipher.open(bytes, bytes.length);
        Datagram datagram = plain == null ? null : Datagram.decode(plain, plain.length);
        if (datagram != null) {
            return new ProtocolEvent.Packet(datagram, PEER.socketAddress());
        }
        try {
            return GossipEventLoop.decode(PEER.process(), new BytesMessage(null, bytes));
        } catch (UncheckedIOException malformed) {
            return null;
        }
    }

    private static void encode(List<ProtocolAction> outputs) {
        for (ProtocolAction output : outputs) {
            switch (output) {
                case ProtocolAction.SendMessage sendMessage -> Json.write(sendMessage.message());
                case ProtocolAction.Send send -> send.datagram().encode();
                default -> {}
            }
        }
    }
}
