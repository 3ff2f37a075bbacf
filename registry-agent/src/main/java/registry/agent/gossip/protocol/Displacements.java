package registry.agent.gossip.protocol;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import registry.agent.gossip.member.MemberRecord;

/**
 * A holding area for records that would replace or redefine a live member, for example by changing its address.
 *
 * <p>Any member can send such a record, so it does not take effect immediately:
 *
 * <ol>
 *   <li>The record is held back, and the protocol sends it to the member that it would displace.
 *   <li>If that member is running, it announces a higher incarnation, and the held record is discarded.
 *   <li>Otherwise the held record is applied after a timeout, or as soon as the member has failed.
 * </ol>
 *
 * <p>At most one record is held for each live member.
 */
final class Displacements {
    static final long REFUTATION_TIMEOUT_MILLIS = 2_000;

    /**
     * The maximum time by which another member's clock is assumed to lag behind this node's clock.
     *
     * <p>An incarnation is a timestamp, and a member discards any record whose incarnation is too far ahead of the
     * member's clock. A member cannot refute a record that it has discarded. {@link #hold} therefore subtracts this
     * skew from the local time when it validates an incarnation.
     */
    private static final long MAX_CLOCK_SKEW_MILLIS = Duration.ofDays(365).toMillis();

    private record Held(MemberRecord update, MemberRecord holder, long deadline) {}

    private final LocalNode node;
    private final Map<String, Held> byHolder = new LinkedHashMap<>();

    Displacements(LocalNode node) {
        this.node = node;
    }

    /**
     * Delays a record that would displace the live member {@code holder}, so that the member has time to refute it.
     *
     * @return false if the record was dropped instead. This happens if another record is already held for that member.
     *     It also happens if the record's incarnation is so high that the member might discard the record without
     *     refuting it.
     */
    boolean hold(MemberRecord update, MemberRecord holder) {
        if (!update.isWellFormed(node.clock.wall() - MAX_CLOCK_SKEW_MILLIS)) {
            return false;
        }
        long deadline = node.clock.now() + REFUTATION_TIMEOUT_MILLIS;
        return byHolder.putIfAbsent(holder.name(), new Held(update, holder, deadline)) == null;
    }

    /** Removes and returns the records that were not refuted and may now be applied. */
    List<MemberRecord> takeUnrefuted() {
        List<MemberRecord> unrefuted = new ArrayList<>();
        byHolder.values().removeIf(held -> {
            MemberRecord current = node.table
                    .find(held.holder.name())
                    .filter(MemberRecord::isLive)
                    .orElse(null);
            if (current != null && current.incarnation() > held.update.incarnation()) {
                return true;
            }
            boolean isDue = current == null || node.clock.now() >= held.deadline;
            if (isDue) {
                unrefuted.add(held.update);
            }
            return isDue;
        });
        return unrefuted;
    }
}
