package registry.agent.gossip.member;

import java.net.InetSocketAddress;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;

/**
 * A record in the {@link MemberTable}, with the values that are derived from it. The values are computed once, because
 * the table is scanned several times for each change. This class is immutable.
 */
final class MemberEntry {
    private static final long HASH_FACTOR = 31;

    final MemberRecord record;

    /** An upper bound for the JSON size of the record. */
    final int bytes;

    /** The time of the record's last state change, on this process's monotonic clock. */
    final long since;

    final @Nullable InetSocketAddress address;

    /** The member as other packages see it, or null if the member is pruned. */
    final @Nullable Peer peer;

    private final long digestFactor;
    private final long digestTerm;

    MemberEntry(MemberRecord record, int bytes, long since) {
        this.since = since;
        this.record = record;
        this.bytes = bytes;
        address = record.socketAddress();
        peer = record.isPruned() ? null : record.peer();
        long factor = 1;
        long term = 0;
        for (long value : hashedValues(record)) {
            factor *= HASH_FACTOR;
            term = HASH_FACTOR * term + value;
        }
        digestFactor = factor;
        digestTerm = term;
    }

    /**
     * Returns the digest of a table after this entry has been appended. The digest is a polynomial hash of the
     * {@link #hashedValues} of all entries, and is part of the wire protocol.
     */
    long appendTo(long digest) {
        return digestFactor * digest + digestTerm;
    }

    private static long[] hashedValues(MemberRecord member) {
        if (member.isPruned() || member.state() == State.STARTING) {
            return new long[0];
        }
        long process = member.process().toString().hashCode();
        long state = member.state().name().hashCode();
        if (member.state() != State.ALIVE) {
            return new long[] {process, member.incarnation(), member.version(), state};
        }
        // Hashing the content detects a forged record that has the same version as the real one.
        long content = Objects.hash(
                member.id(),
                member.address(),
                member.port(),
                member.server(),
                member.rpcPort(),
                member.tags(),
                member.metadata());
        return new long[] {content, process, member.incarnation(), member.version(), state};
    }
}
