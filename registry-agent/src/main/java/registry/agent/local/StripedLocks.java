package registry.agent.local;

import java.util.stream.Stream;

/** An object to lock for each group of {@link LocalTables}; a few groups share one. */
final class StripedLocks {
    private final Object[] locks = Stream.generate(Object::new).limit(1024).toArray();

    Object of(String group) {
        return locks[Math.floorMod(group.hashCode(), locks.length)];
    }
}
