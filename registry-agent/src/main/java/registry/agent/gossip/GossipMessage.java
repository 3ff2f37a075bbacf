package registry.agent.gossip;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;

/**
 * What members tell each other; JSON on the wire.
 *
 * @param self what the sender says of itself
 * @param upMillis for how long the sender has run
 * @param members what the sender knows of all
 * @param ask the receiver is to answer with its record, or with all if {@code self} is new to it
 * @param event fired by a user
 * @param keyringAsk what the receiver is to do with its keyring
 * @param keyringAnswer what has become of it
 * @param comparison whether sender and receiver know the same
 * @param envelope the intended receivers; null for any receiver
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
record GossipMessage(
        @Nullable MemberRecord self,
        long upMillis,
        List<MemberRecord> members,
        boolean ask,
        @Nullable UserEvent event,
        @Nullable KeyringAsk keyringAsk,
        @Nullable KeyringAnswer keyringAnswer,
        @Nullable Comparison comparison,
        @Nullable Envelope envelope) {
    /** The maximum size of a broadcast as JSON, without member records. */
    private static final int MAX_BROADCAST_BYTES = 8 << 10;

    /**
     * The intended receivers of a message. An address can pass to a node of another cluster, so a
     * message for a known member names that member's node ID, and any other node ignores it.
     *
     * @param to the node IDs of the receivers; empty in a request to a join address
     * @param joinAddress the join address that a request was sent to, which the response repeats;
     *     otherwise empty
     */
    record Envelope(List<String> to, String joinAddress) {}

    /**
     * * A round of {@link KeyringManager}.
     *
     * @param key base64; empty to list
     */
    record KeyringAsk(String round, KeyringOp op, String key) {
        KeyringAsk {
            Objects.requireNonNull(op, "Op is missing");
        }
    }

    /**
     * @param error empty when it is done
     * @param keys those of the ring after it, the primary one first
     */
    record KeyringAnswer(String round, String node, String error, List<String> keys) {}

    /**
     * Compares the member tables of two members in up to three messages: a digest; if the
     * receiver's differs, its table; then what the first knows beyond that.
     *
     * @param hop 0, 1 or 2 for these messages
     */
    record Comparison(int hop, long digest) {
        static final int LAST_HOP = 2;
    }

    /**
     * @param members what the sender says of others
     */
    static GossipMessage of(
            @Nullable MemberRecord self, long upMillis, List<MemberRecord> members) {
        return new GossipMessage(self, upMillis, members, false, null, null, null, null, null);
    }

    /** The first message to a member: it answers with all that it knows. */
    static GossipMessage hello(MemberRecord self, long upMillis) {
        return new GossipMessage(self, upMillis, List.of(), true, null, null, null, null, null);
    }

    /** The same, with the sender's own record. */
    GossipMessage by(MemberRecord own, long up) {
        return new GossipMessage(
                own, up, members, ask, event, keyringAsk, keyringAnswer, comparison, null);
    }

    static GossipMessage event(UserEvent event) {
        return new GossipMessage(null, 0, List.of(), false, event, null, null, null, null);
    }

    static GossipMessage ask(KeyringAsk ask) {
        return new GossipMessage(null, 0, List.of(), false, null, ask, null, null, null);
    }

    static GossipMessage answer(KeyringAnswer answer) {
        return new GossipMessage(null, 0, List.of(), false, null, null, answer, null, null);
    }

    static GossipMessage comparison(
            MemberRecord self, long upMillis, Comparison comparison, List<MemberRecord> members) {
        return new GossipMessage(
                self, upMillis, members, false, null, null, null, comparison, null);
    }

    /** Returns this message addressed to the nodes with these IDs. */
    GossipMessage to(List<String> nodeIds) {
        return in(new Envelope(nodeIds, ""));
    }

    GossipMessage in(Envelope addressed) {
        return new GossipMessage(
                self,
                upMillis,
                members,
                ask,
                event,
                keyringAsk,
                keyringAnswer,
                comparison,
                addressed);
    }

    boolean isFor(String nodeId) {
        return envelope == null || envelope.to().isEmpty() || envelope.to().contains(nodeId);
    }

    /**
     * Returns the ID that identifies copies of this broadcast. Returns null if the message is not a
     * broadcast, or is larger than any broadcast that the API creates.
     */
    @Nullable String broadcast() {
        String id = event != null ? event.id() : keyringAsk != null ? keyringAsk.round() : null;
        return id == null || Json.write(withoutRecords()).length > MAX_BROADCAST_BYTES ? null : id;
    }

    private GossipMessage withoutRecords() {
        return new GossipMessage(
                null, 0, List.of(), false, event, keyringAsk, keyringAnswer, null, null);
    }

    /** Returns this broadcast without anything else that its sender included. */
    GossipMessage forForwarding() {
        return self == null ? withoutRecords() : withoutRecords().by(self, upMillis);
    }
}
