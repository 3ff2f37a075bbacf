package registry.agent.gossip.protocol;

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
import registry.agent.gossip.member.MemberRecord;

/**
 * The members that a process monitors and gossips with. In a small cluster, all members are neighbors. In a larger
 * cluster, the members are arranged in three rings, each in a different pseudorandom order, and a member's neighbors
 * are its predecessor and successor in each ring. The order depends only on the process IDs, so nodes with the same
 * member table compute the same rings without coordination.
 *
 * @param all the neighbors by process ID
 * @param successors the neighbors to which updates are forwarded: the next member in each ring, or all neighbors in a
 *     small cluster
 */
record Neighbors(Map<UUID, MemberRecord> all, Set<UUID> successors) {
    /** The largest cluster size at which all members monitor each other. */
    static final int MAX_FULL_MESH_SIZE = 8;

    private static final int RINGS = 3;

    /**
     * Computes the neighbors of a process. A process is never its own neighbor.
     *
     * @param members the known members; those that are not live are ignored
     */
    static Neighbors of(UUID process, Collection<MemberRecord> members) {
        List<MemberRecord> others = new ArrayList<>(members.size());
        for (MemberRecord member : members) {
            if (member.isLive() && !member.process().equals(process)) {
                others.add(member);
            }
        }
        Map<UUID, MemberRecord> chosen = new LinkedHashMap<>();
        if (others.size() < MAX_FULL_MESH_SIZE) {
            others.forEach(other -> chosen.put(other.process(), other));
            return new Neighbors(chosen, chosen.keySet());
        }
        Set<UUID> successors = new HashSet<>();
        for (int ring = 1; ring <= RINGS; ring++) {
            int ringNumber = ring;
            long origin = position(process, ring);
            Comparator<MemberRecord> byDistance = (one, other) -> Long.compareUnsigned(
                    position(one.process(), ringNumber) - origin, position(other.process(), ringNumber) - origin);
            MemberRecord before = Collections.max(others, byDistance);
            MemberRecord after = Collections.min(others, byDistance);
            chosen.put(before.process(), before);
            chosen.put(after.process(), after);
            successors.add(after.process());
        }
        return new Neighbors(chosen, successors);
    }

    /** Returns the position of a process in a ring, using the MurmurHash3 finalizer as the hash function. */
    private static long position(UUID process, int ring) {
        long mixed = process.getLeastSignificantBits() + ring * process.getMostSignificantBits();
        mixed = (mixed ^ mixed >>> 33) * 0xff51afd7ed558ccdL;
        mixed = (mixed ^ mixed >>> 33) * 0xc4ceb9fe1a85ec53L;
        return mixed ^ mixed >>> 33;
    }
}
