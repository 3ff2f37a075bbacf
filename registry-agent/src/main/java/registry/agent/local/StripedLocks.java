package registry.agent.local;

import java.util.stream.Stream;

/**
 * A fixed pool of locks, from which a lock is selected by the hash of a group name (lock striping).
 * A group is a service with its checks, or the node-level checks. Several groups may share a lock.
 */
final class StripedLocks {
    private final Object[] locks = Stream.generate(Object::new).limit(1024).toArray();

    Object of(String group) {
        return locks[Math.floorMod(group.hashCode(), locks.length)];
    }
}
