package registry.agent.gossip.protocol;

import java.util.Comparator;
import registry.agent.gossip.member.MemberRecord;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;

/**
 * The resolver that decides whether this node may keep its name and node ID. There are two kinds of evidence for a
 * conflict:
 *
 * <ul>
 *   <li>A <em>report</em> is another member's statement that the name is taken. Reports only delay startup, because the
 *       reporter may not know yet that the name's holder has exited.
 *   <li>A <em>claim</em> is a direct message from a process that has the same name or node ID, a different address, and
 *       {@linkplain #hasPrecedence precedence}. If claims continue for {@link #CLAIM_TIMEOUT_MILLIS}, this node must
 *       stop, unless the cluster has already accepted it.
 * </ul>
 *
 * <p>All times are in milliseconds. This class is not thread-safe.
 */
final class NameConflictResolver {
    private static final long MEMBER_LIST_TIMEOUT_MILLIS = 1_000;

    /**
     * How long a conflict remains active after the last evidence of it has arrived. Until the cluster has accepted this
     * node, a conflict causes a new report or claim about every 500 ms.
     */
    private static final long QUIET_PERIOD_MILLIS = 2_500;

    /**
     * How long another process must keep claiming this node's name or ID before this node stops. A node that the
     * cluster has already accepted keeps running.
     */
    private static final long CLAIM_TIMEOUT_MILLIS = 8_000;

    /**
     * The largest difference between two uptimes that counts as a tie. A received uptime lags by the message's transit
     * time, so two processes that started together would each consider itself the older one.
     */
    private static final long UPTIME_MARGIN_MILLIS = 100;

    private static final Comparator<MemberRecord> TIE_ORDER = Comparator.comparing(MemberRecord::isLive)
            .thenComparingLong(MemberRecord::incarnation)
            .thenComparing(MemberRecord::process);

    private final long reportTtlMillis;
    private final Dispute reports;
    private final Dispute claims = new Dispute(CLAIM_TIMEOUT_MILLIS);
    private boolean receivedMembers;
    private long metOthersAt;
    private boolean metOthers;
    private boolean accepted;

    /**
     * An ongoing series of conflict reports or claims, described by the times of its first and its most recent message.
     * A gap of more than the quiet period starts a new series.
     */
    private static final class Dispute {

        private final long timeoutMillis;
        private long quietPeriodMillis = QUIET_PERIOD_MILLIS;
        private long since;
        private long last = LocalClock.LONG_AGO;

        Dispute(long timeoutMillis) {
            this.timeoutMillis = timeoutMillis;
        }

        void add(long now) {
            if (!isActive(now)) {
                since = now;
            }
            last = now;
        }

        boolean isActive(long now) {
            return now < quietAt();
        }

        long quietAt() {
            return last + quietPeriodMillis + 1;
        }

        long timeoutAt() {
            return since + timeoutMillis + 1;
        }
    }

    NameConflictResolver(FailureTimeouts timeouts) {
        reportTtlMillis = timeouts.nameReportTtl().toMillis();
        reports = new Dispute(timeouts.nameHolderTimeout().toMillis());
    }

    /**
     * Returns whether this node wins a conflict with another process. Both processes must reach the same result,
     * because two winners would refute each other forever.
     *
     * <ol>
     *   <li>Between two node IDs of one cluster, the higher {@link MembershipView#NODE_INDEX} wins. A takeover and a
     *       restore both advance the node's index, so the current owner wins even if the previous owner has not reached
     *       a server since.
     *   <li>Otherwise, or if either record lacks a valid index, the longer uptime wins.
     *   <li>If the uptimes are {@linkplain #UPTIME_MARGIN_MILLIS tied}, a process that has completed its startup wins,
     *       then the higher incarnation, and then the higher process ID. A winner raises its incarnation above the
     *       loser's, so the two also agree if only the loser sees a tie.
     * </ol>
     */
    static boolean hasPrecedence(MemberRecord local, long upMillis, MemberRecord other, long otherUpMillis) {
        long index = local.nodeIndex();
        long otherIndex = other.nodeIndex();
        boolean areComparable = index >= 0
                && otherIndex >= 0
                && !local.id().equals(other.id())
                && local.peer().clusterId().equals(other.peer().clusterId());
        if (areComparable && index != otherIndex) {
            return index > otherIndex;
        }
        if (Math.abs(upMillis - otherUpMillis) > UPTIME_MARGIN_MILLIS) {
            return upMillis > otherUpMillis;
        }
        return TIE_ORDER.compare(local, other) > 0;
    }

    /**
     * Records that this node has received member records from the cluster. Startup waits for these records, because
     * they would reveal a name conflict.
     */
    void onMembersReceived() {
        receivedMembers = true;
    }

    /**
     * Records that this node currently has neighbors. The node counts as accepted by the cluster 10.5 seconds after it
     * first had neighbors, unless another process is claiming its name or ID. An accepted node keeps running if a name
     * conflict occurs.
     */
    void onNeighborsPresent(long now) {
        if (!metOthers) {
            metOthers = true;
            metOthersAt = now;
        }
        if (now - metOthersAt > CLAIM_TIMEOUT_MILLIS + QUIET_PERIOD_MILLIS && !claims.isActive(now)) {
            accepted = true;
        }
    }

    /** Records that a server has stored this node's record. From then on, a name conflict no longer stops this node. */
    void accept() {
        accepted = true;
    }

    boolean hasMetOthers() {
        return metOthers || receivedMembers;
    }

    boolean isAccepted() {
        return accepted;
    }

    /**
     * Records that another member has reported a different process with this node's name or ID. Startup is then delayed
     * for at most {@link FailureTimeouts#nameHolderTimeout}. The delay ends earlier if the reports stop or if a
     * connection to the other process is refused.
     */
    void onConflictReported(long now) {
        reports.quietPeriodMillis = reportTtlMillis;
        reports.add(now);
        receivedMembers = true;
    }

    /**
     * Records that a member lists no other live process under this node's name or ID. Startup then continues after
     * {@link #QUIET_PERIOD_MILLIS}, unless the conflict is reported again.
     */
    void onNameReportedFree() {
        reports.quietPeriodMillis = QUIET_PERIOD_MILLIS;
    }

    /**
     * Discards the conflict reports after a connection to the conflicting process was refused. The refusal shows that
     * the process has exited and no longer uses this node's name or ID.
     */
    void onHolderDown() {
        reports.last = LocalClock.LONG_AGO;
    }

    /** Returns whether another process has recently claimed this node's name or ID. */
    boolean isClaimed(long now) {
        return claims.isActive(now);
    }

    /**
     * Records that a process at another address has claimed this node's name or ID.
     *
     * @return whether this node must stop, because the claims have continued for too long and the cluster has not
     *     accepted this node
     */
    boolean onClaim(long now) {
        claims.add(now);
        receivedMembers = true;
        return !accepted && now >= claims.timeoutAt();
    }

    /**
     * Returns the time at which startup may continue unless more evidence arrives. A claim blocks startup for as long
     * as it is repeated. A report may be outdated, so it blocks startup for at most
     * {@link FailureTimeouts#nameHolderTimeout}.
     *
     * @param expectsOthers whether other members may exist. If true, startup also waits up to one second to receive
     *     their member records.
     * @param since the time at which this node started to wait
     */
    long proceedAt(boolean expectsOthers, long since) {
        long membersAt = expectsOthers && !receivedMembers ? since + MEMBER_LIST_TIMEOUT_MILLIS : since;
        long reportsEndAt = Math.min(reports.quietAt(), reports.timeoutAt());
        return Math.max(membersAt, Math.max(claims.quietAt(), reportsEndAt));
    }
}
