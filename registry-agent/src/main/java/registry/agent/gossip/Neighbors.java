package registry.agent.gossip;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * Which members watch each other: in a small cluster all, in a larger one the neighbours in three
 * rings, each in a random order of its own. The order follows from the IDs of the processes, so
 * that members that know the same others agree without a word.
 *
 * @param next those that news is passed on to: the next one in each ring
 */
record Neighbors(Map<UUID, MemberRecord> all, Set<UUID> next) {
    /** Up to so many members all watch each other. */
    static final int ALL = 8;

    private static final int RINGS = 3;

    /**
     * The neighbours of a process, itself excluded.
     *
     * @param members also those that are not alive, which are nobody's neighbours
     */
    static Neighbors of(UUID process, Collection<MemberRecord> members) {
        List<MemberRecord> others = new ArrayList<>(members.size());
        for (MemberRecord member : members) {
            if (member.lives() && !member.process().equals(process)) {
                others.add(member);
            }
        }
        Map<UUID, MemberRecord> chosen = new LinkedHashMap<>();
        if (others.size() < ALL) {
            others.forEach(other -> chosen.put(other.process(), other));
            return new Neighbors(chosen, chosen.keySet());
        }
        Set<UUID> next = new HashSet<>();
        for (int ring = 1; ring <= RINGS; ring++) {
            int number = ring;
            long own = place(process, ring);
            Comparator<MemberRecord> byWay =
                    (one, other) ->
                            Long.compareUnsigned(
                                    place(one.process(), number) - own,
                                    place(other.process(), number) - own);
            MemberRecord before = Collections.max(others, byWay);
            MemberRecord after = Collections.min(others, byWay);
            chosen.put(before.process(), before);
            chosen.put(after.process(), after);
            next.add(after.process());
        }
        return new Neighbors(chosen, next);
    }

    /** Mixes as MurmurHash3 does at its end. */
    private static long place(UUID process, int ring) {
        long mixed = process.getLeastSignificantBits() + ring * process.getMostSignificantBits();
        mixed = (mixed ^ mixed >>> 33) * 0xff51afd7ed558ccdL;
        mixed = (mixed ^ mixed >>> 33) * 0xc4ceb9fe1a85ec53L;
        return mixed ^ mixed >>> 33;
    }
}
