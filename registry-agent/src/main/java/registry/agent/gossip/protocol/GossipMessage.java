package registry.agent.gossip.protocol;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.keyring.KeyringRequest;
import registry.agent.gossip.keyring.KeyringResponse;
import registry.agent.gossip.member.MemberRecord;
import registry.api.json.Json;

/**
 * A message between members, sent as JSON over TCP.
 *
 * <p>To request the receiver's full member table, a node sets {@code wantsTable} and puts its own record in
 * {@code self}. If {@code self} is missing from the request, the response contains only the receiver's record instead
 * of the table.
 *
 * @param self the record of the member that created the message, or null if the record is omitted
 * @param upMillis the uptime of that member's process, which resolves name conflicts and orders its broadcasts
 * @param members records of other members
 * @param wantsTable whether the sender requests the receiver's full member table
 * @param event a user event, or null
 * @param keyringRequest a keyring operation for the receiver to perform, or null
 * @param keyringResponse the result of a keyring operation, or null
 * @param comparison a step of a member table comparison, or null
 * @param envelope the intended receivers, or null for any receiver
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record GossipMessage(
        @Nullable MemberRecord self,
        long upMillis,
        List<MemberRecord> members,
        boolean wantsTable,
        @Nullable UserEvent event,
        @Nullable KeyringRequest keyringRequest,
        @Nullable KeyringResponse keyringResponse,
        @Nullable Comparison comparison,
        @Nullable Envelope envelope) {
    /** The maximum size of a JSON-encoded broadcast, not counting its member records. */
    private static final int MAX_BROADCAST_BYTES = 8 << 10;

    /**
     * The intended receivers of a message. A message for a known member carries that member's node ID, and any other
     * node ignores the message. This is necessary because an address can be reassigned to a node of another cluster.
     *
     * @param to the node IDs of the receivers; empty in a request to a join address
     * @param joinAddress in a join request and in its response, the address that the request was sent to; empty in all
     *     other messages
     */
    record Envelope(List<String> to, String joinAddress) {}

    /**
     * One step in the comparison of two member tables. The initiator sends its digest (hop 0). If the digests differ,
     * the receiver responds with its full table (hop 1). The initiator then sends the records that the receiver lacks
     * (hop 2). The receiver skips hop 1 if its own table is still changing or if its responses are rate-limited.
     *
     * @param hop the number of the step, from 0 to 2
     * @param digest the digest of the sender's table
     */
    public record Comparison(int hop, long digest) {
        static final int DIGEST_HOP = 0;
        static final int TABLE_HOP = 1;
        static final int LAST_HOP = 2;
    }

    /**
     * Creates a message that carries member records.
     *
     * @param members records of members other than the sender
     */
    public static GossipMessage of(@Nullable MemberRecord self, long upMillis, List<MemberRecord> members) {
        return create(m -> {
            m.self = self;
            m.upMillis = upMillis;
            m.members = members;
        });
    }

    /** Creates a message that carries member records, but not the sender's own. */
    public static GossipMessage withoutSender(List<MemberRecord> members) {
        return create(m -> m.members = members);
    }

    /** Creates a message that introduces the sender and requests the receiver's full member table. */
    public static GossipMessage hello(MemberRecord self, long upMillis) {
        return create(m -> {
            m.self = self;
            m.upMillis = upMillis;
            m.wantsTable = true;
        });
    }

    /**
     * Returns a copy of this message with {@code self} and {@code upMillis} set to the given values. The copy has no
     * envelope, so it is not addressed to particular nodes.
     */
    public GossipMessage withOriginator(MemberRecord originator, long originatorUpMillis) {
        return with(m -> {
            m.self = originator;
            m.upMillis = originatorUpMillis;
            m.envelope = null;
        });
    }

    public static GossipMessage event(UserEvent event) {
        return create(m -> m.event = event);
    }

    public static GossipMessage keyringRequest(KeyringRequest request) {
        return create(m -> m.keyringRequest = request);
    }

    public static GossipMessage keyringResponse(KeyringResponse response) {
        return create(m -> m.keyringResponse = response);
    }

    public static GossipMessage comparison(
            MemberRecord self, long upMillis, Comparison comparison, List<MemberRecord> members) {
        return create(m -> {
            m.self = self;
            m.upMillis = upMillis;
            m.members = members;
            m.comparison = comparison;
        });
    }

    /** Returns this message addressed to the nodes with these IDs. */
    public GossipMessage to(List<String> nodeIds) {
        return withEnvelope(new Envelope(nodeIds, ""));
    }

    GossipMessage withEnvelope(Envelope newEnvelope) {
        return with(m -> m.envelope = newEnvelope);
    }

    boolean isFor(String nodeId) {
        return envelope == null || envelope.to().isEmpty() || envelope.to().contains(nodeId);
    }

    /**
     * Returns the ID that is used to detect duplicates of this broadcast. Returns null if the message is not a
     * broadcast, or is larger than any broadcast that the API creates.
     */
    @Nullable
    String broadcastId() {
        String id = event != null ? event.id() : keyringRequest != null ? keyringRequest.round() : null;
        return id == null || Json.write(withoutRecords()).length > MAX_BROADCAST_BYTES ? null : id;
    }

    private GossipMessage withoutRecords() {
        return create(m -> {
            m.event = event;
            m.keyringRequest = keyringRequest;
            m.keyringResponse = keyringResponse;
        });
    }

    /**
     * Returns the copy of this broadcast that is forwarded to other members. The copy keeps the user event or keyring
     * message. It also keeps the record and uptime of the member that created the broadcast. Everything else is
     * dropped.
     */
    GossipMessage forForwarding() {
        return withoutRecords().withOriginator(Objects.requireNonNull(self), upMillis);
    }

    private static GossipMessage create(Consumer<Builder> initializer) {
        var builder = new Builder();
        initializer.accept(builder);
        return builder.build();
    }

    private GossipMessage with(Consumer<Builder> changes) {
        var builder = new Builder(this);
        changes.accept(builder);
        return builder.build();
    }

    /** The mutable fields of a message that is being built. */
    private static final class Builder {
        @Nullable
        MemberRecord self;

        long upMillis;
        List<MemberRecord> members = List.of();
        boolean wantsTable;

        @Nullable
        UserEvent event;

        @Nullable
        KeyringRequest keyringRequest;

        @Nullable
        KeyringResponse keyringResponse;

        @Nullable
        Comparison comparison;

        @Nullable
        Envelope envelope;

        private Builder() {}

        private Builder(GossipMessage message) {
            self = message.self;
            upMillis = message.upMillis;
            members = message.members;
            wantsTable = message.wantsTable;
            event = message.event;
            keyringRequest = message.keyringRequest;
            keyringResponse = message.keyringResponse;
            comparison = message.comparison;
            envelope = message.envelope;
        }

        private GossipMessage build() {
            return new GossipMessage(
                    self, upMillis, members, wantsTable, event, keyringRequest, keyringResponse, comparison, envelope);
        }
    }
}
