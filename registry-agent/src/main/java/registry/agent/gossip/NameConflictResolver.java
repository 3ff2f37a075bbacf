package registry.agent.gossip;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Decides whether this node may have its name and node ID. Only a process at another address that
 * answers this node itself can dispute them, because other members may not know yet that it is
 * dead; and only until the cluster has accepted this node. Times are in milliseconds. One lock.
 */
final class NameConflictResolver {
    private static final long WELCOME = 1_000;

    /** A dispute is over when it was not repeated for so long. It is each half second. */
    private static final long QUIET = 2_500;

    /**
     * After so long a dispute this node gives up. The death of a process is noticed in less time.
     */
    private static final long DISPUTE = 8_000;

    @GuardedBy("this")
    private final Dispute doubts = new Dispute();

    @GuardedBy("this")
    private final Dispute claims = new Dispute();

    @GuardedBy("this")
    private boolean welcomed;

    @GuardedBy("this")
    private long metOthersAt;

    @GuardedBy("this")
    private boolean metOthers;

    @GuardedBy("this")
    private boolean accepted;

    /** Lasts as long as it is repeated within {@link #QUIET}. */
    private static final class Dispute {
        static final long NEVER = Long.MIN_VALUE / 2;

        private long since;
        private long last = NEVER;

        void add(long now) {
            if (!isOpen(now)) {
                since = now;
            }
            last = now;
        }

        boolean isOpen(long now) {
            return now - last <= QUIET;
        }

        boolean isLong(long now) {
            return now - since > DISPUTE;
        }
    }

    /** A member has sent this node its list of members. */
    synchronized void welcome() {
        welcomed = true;
    }

    /** Other members are in the view. A node that has been among them for a while is accepted. */
    synchronized void metOthers(long now) {
        if (!metOthers) {
            metOthers = true;
            metOthersAt = now;
        }
        if (now - metOthersAt > DISPUTE + QUIET && !claims.isOpen(now)) {
            accepted = true;
        }
    }

    /**
     * Records that a server has stored this node's record. From then on, the node keeps running.
     */
    synchronized void accept() {
        accepted = true;
    }

    synchronized boolean hasMetOthers() {
        return metOthers;
    }

    synchronized boolean isAccepted() {
        return accepted;
    }

    /** A member reports that another has the name. The start waits for an answer of that one. */
    synchronized void doubted(long now) {
        doubts.add(now);
        welcomed = true;
    }

    /** Ends the doubt, because no process listens at the address of the reported holder. */
    synchronized void rivalIsDown() {
        doubts.last = Dispute.NEVER;
    }

    /**
     * * A process at another address, which has run longer, has claimed the name or ID itself.
     *
     * @return whether this node has to give up
     */
    synchronized boolean claimed(long now) {
        claims.add(now);
        welcomed = true;
        return !accepted && claims.isLong(now);
    }

    /**
     * Returns whether the startup may continue, because no other process disputes the name.
     *
     * @param others whether there are other members
     * @param since when this node came to them
     */
    synchronized boolean passes(long now, boolean others, long since) {
        boolean greeted = !others || welcomed || now - since >= WELCOME;
        boolean disputed = claims.isOpen(now) || (doubts.isOpen(now) && !doubts.isLong(now));
        if (!greeted || disputed) {
            return false;
        }

        metOthers |= others;
        return true;
    }
}
