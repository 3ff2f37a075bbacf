package registry.agent.local;

import java.util.stream.Stream;

/** A fixed pool of locks for the groups of {@link LocalTables}. Several groups may share a lock. */
final class StripedLocks {
    private final Object[] locks = Stream.generate(Object::new).limit(1024).toArray();

    Object of(String group) {
        return locks[Math.floorMod(group.hashCode(), locks.length)];
    }
}
