package registry.agent.gossip.protocol;

import org.jspecify.annotations.Nullable;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.common.identity.MembershipView.State;

/**
 * The source of the log lines and counters for members that join, fail, leave or return. The counters follow
 * {@code handleNodeJoin} and {@code handleNodeLeave} in Serf, Consul's gossip library. This class is not thread-safe.
 */
final class MemberChangeReporter {
    /** Serf's {@code FlapTimeout}: a failed member that returns sooner has flapped. */
    private static final long FLAP_TIMEOUT_MILLIS = 60_000;

    /**
     * The time from the first record of another member during which new members are not logged. They belong to the
     * initial member list, which can arrive in several messages and long after startup.
     */
    private static final long INITIAL_LIST_WINDOW_MILLIS = 2_000;

    /** The time within which refutations count once, because several members report one outage. */
    private static final long REFUTATION_WINDOW_MILLIS = 5_000;

    private final LocalNode node;
    private long firstRecordAt = LocalClock.NEVER;
    private long refutationWindowEnd = Long.MIN_VALUE;

    MemberChangeReporter(LocalNode node) {
        this.node = node;
    }

    /**
     * Reports a record that the member table has stored.
     *
     * @param previous the record with the same node name that it replaced, if any
     */
    void onStored(@Nullable MemberRecord previous, MemberRecord member) {
        firstRecordAt = Math.min(firstRecordAt, node.clock.now());
        if (previous == null) {
            if (member.isLive()) {
                onJoin(member);
            }
        } else if (!previous.isLive()) {
            if (member.isLive()) {
                onReturn(previous, member);
            }
        } else if (member.state() == State.FAILED) {
            node.count(GossipMetric.MEMBER_FAILED);
            log(Level.WARN, "gossip member failed", member);
        } else if (member.state() == State.LEFT) {
            node.count(GossipMetric.MEMBER_LEFT);
            log(Level.INFO, "gossip member left", member);
        } else if (!previous.process().equals(member.process())) {
            log(Level.INFO, "gossip member restarted", member);
        }
    }

    /** Reports that this process has refuted its own failure. */
    void onFailureRefuted() {
        if (node.clock.now() >= refutationWindowEnd) {
            refutationWindowEnd = node.clock.now() + REFUTATION_WINDOW_MILLIS;
            node.count(GossipMetric.REFUTATION);
        }
    }

    private void onJoin(MemberRecord member) {
        node.count(GossipMetric.MEMBER_JOINED);
        if (!node.isStarting() && node.clock.now() - firstRecordAt > INITIAL_LIST_WINDOW_MILLIS) {
            log(Level.INFO, "gossip member joined", member);
        }
    }

    private void onReturn(MemberRecord previous, MemberRecord member) {
        node.count(GossipMetric.MEMBER_JOINED);
        if (previous.state() == State.FAILED && node.clock.wall() - previous.since() < FLAP_TIMEOUT_MILLIS) {
            node.count(GossipMetric.MEMBER_FLAPPED);
        }
        boolean isSameProcess = previous.process().equals(member.process());
        String event = isSameProcess ? "gossip member recovered" : "gossip member restarted";
        log(Level.INFO, event, member);
    }

    private void log(Level level, String event, MemberRecord member) {
        node.log(level, "%s: node=%s address=%s:%d", event, member.name(), member.address(), member.port());
    }
}
