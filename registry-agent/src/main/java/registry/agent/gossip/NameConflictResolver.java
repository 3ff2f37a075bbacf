package registry.agent.gossip;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * The state that decides whether this node may keep its name and node ID. There are two kinds of
 * evidence for a conflict:
 *
 * <ul>
 *   <li>A <em>report</em> is another member's statement that the name is taken. Reports only delay
 *       startup, because the reporter may not know yet that the name's holder has exited.
 *   <li>A <em>claim</em> is a direct message from an older process that has the same name or node
 *       ID and a different address. If claims continue for {@link #CONFLICT_TIMEOUT_MILLIS}, this
 *       node must stop. A node that the cluster has already accepted keeps running.
 * </ul>
 *
 * <p>All times are in milliseconds. This class is thread-safe.
 */
final class NameConflictResolver {
    private static final long MEMBER_LIST_TIMEOUT_MILLIS = 1_000;

    /**
     * How long a conflict stays active after the last report or claim (see the class comment for
     * both terms). During a conflict, a new report or claim arrives about every 500 ms.
     */
    private static final long QUIET_PERIOD_MILLIS = 2_500;

    /**
     * How long claims must continue before this node gives up. This exceeds the time needed to
     * detect that a silent process has failed.
     */
    private static final long CONFLICT_TIMEOUT_MILLIS = 8_000;

    @GuardedBy("this")
    private final Dispute reports = new Dispute();

    @GuardedBy("this")
    private final Dispute claims = new Dispute();

    @GuardedBy("this")
    private boolean receivedMembers;

    @GuardedBy("this")
    private long metOthersAt;

    @GuardedBy("this")
    private boolean metOthers;

    @GuardedBy("this")
    private boolean accepted;

    /**
     * The start time and the latest time of an ongoing series of conflict reports or claims. A gap
     * of more than {@link #QUIET_PERIOD_MILLIS} starts a new series.
     */
    private static final class Dispute {
        static final long NEVER = Long.MIN_VALUE / 2;

        private long since;
        private long last = NEVER;

        void add(long now) {
            if (!isActive(now)) {
                since = now;
            }
            last = now;
        }

        boolean isActive(long now) {
            return now - last <= QUIET_PERIOD_MILLIS;
        }

        boolean hasTimedOut(long now) {
            return now - since > CONFLICT_TIMEOUT_MILLIS;
        }
    }

    /** Records that another member has sent member records to this node. */
    synchronized void onMembersReceived() {
        receivedMembers = true;
    }

    /**
     * Records that this node currently has neighbors. Also marks this node as accepted by the
     * cluster if no claim is active and more than 10.5 seconds have passed since {@code
     * metOthersAt}. A name conflict does not stop an accepted node.
     */
    synchronized void onNeighborsPresent(long now) {
        if (!metOthers) {
            metOthers = true;
            metOthersAt = now;
        }
        if (now - metOthersAt > CONFLICT_TIMEOUT_MILLIS + QUIET_PERIOD_MILLIS
                && !claims.isActive(now)) {
            accepted = true;
        }
    }

    /**
     * Records that a server has stored this node's record. From then on, a name conflict no longer
     * stops this node.
     */
    synchronized void accept() {
        accepted = true;
    }

    synchronized boolean hasMetOthers() {
        return metOthers || receivedMembers;
    }

    synchronized boolean isAccepted() {
        return accepted;
    }

    /**
     * Records another member's report that a different process has this node's name or ID. Startup
     * is delayed until the reports stop, the other process's address refuses a connection, or
     * {@link #CONFLICT_TIMEOUT_MILLIS} has passed.
     */
    synchronized void onConflictReported(long now) {
        reports.add(now);
        receivedMembers = true;
    }

    /**
     * Discards the reports, because no process is listening at the address of the reported holder.
     */
    synchronized void onHolderDown() {
        reports.last = Dispute.NEVER;
    }

    /**
     * Records a claim to this node's name or ID by an older process at another address.
     *
     * @return whether this node must give up
     */
    synchronized boolean onClaim(long now) {
        claims.add(now);
        receivedMembers = true;
        return !accepted && claims.hasTimedOut(now);
    }

    /**
     * Returns whether startup may continue. Startup waits for as long as an older process keeps
     * claiming this node's name or ID. It also waits while other members report such a conflict,
     * but for at most {@link #CONFLICT_TIMEOUT_MILLIS}.
     *
     * @param expectsOthers whether other members may exist. If true, startup waits up to one second
     *     for their records.
     * @param since the time at which this node started to wait
     */
    synchronized boolean canProceed(long now, boolean expectsOthers, long since) {
        boolean doneWaiting =
                !expectsOthers || receivedMembers || now - since >= MEMBER_LIST_TIMEOUT_MILLIS;
        boolean disputed =
                claims.isActive(now) || (reports.isActive(now) && !reports.hasTimedOut(now));
        return doneWaiting && !disputed;
    }
}
