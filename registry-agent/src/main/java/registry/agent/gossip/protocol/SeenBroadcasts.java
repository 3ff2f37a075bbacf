package registry.agent.gossip.protocol;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.UUID;
import registry.agent.gossip.member.MemberRecord;
import registry.common.util.LruMap;

/**
 * The duplicate filter for broadcasts, which has a bounded size and accepts no broadcast twice.
 *
 * <p>Recent broadcasts are remembered individually, so they may arrive in any order. Evicting one raises its
 * originator's low-water mark, and everything that the originator sent up to that mark counts as seen. Without the
 * mark, a member that lags by more than {@link #MAX_RECENT} broadcasts would make a burst circulate forever. The price
 * is that a member misses a broadcast that is overtaken by that many others.
 *
 * <p>A mark applies to one version of the originator's record. An originator that is reverted to a memory snapshot
 * returns to an earlier time, and gets a new mark when it refutes its failure or its later record.
 *
 * <p>This class is not thread-safe.
 */
final class SeenBroadcasts {
    private static final int MAX_RECENT = 4_096;

    /** More processes than the member table can hold. */
    private static final int MAX_ORIGINATORS = 16_384;

    private record Originator(UUID process, long incarnation, long version) {}

    private record Broadcast(Originator originator, long sentAt, UUID idHash) {}

    private final SequencedSet<Broadcast> recent = new LinkedHashSet<>();
    private final Map<Originator, Long> lowWaterMarks = new LruMap<>(MAX_ORIGINATORS);

    /**
     * Records a broadcast, and returns whether it is new.
     *
     * @param sender the record of the process that created the broadcast
     * @param sentAt the time of the broadcast on the originator's clock
     */
    boolean add(MemberRecord sender, long sentAt, String id) {
        var originator = new Originator(sender.process(), sender.incarnation(), sender.version());
        if (sentAt <= lowWaterMarks.getOrDefault(originator, Long.MIN_VALUE)
                || !recent.add(new Broadcast(originator, sentAt, UUID.nameUUIDFromBytes(id.getBytes(UTF_8))))) {
            return false;
        }
        if (recent.size() > MAX_RECENT) {
            Broadcast evicted = recent.removeFirst();
            lowWaterMarks.merge(evicted.originator(), evicted.sentAt(), Math::max);
        }
        return true;
    }
}
