package registry.server.identity;

import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/**
 * A model of one process's cloud auto-join entry. A random part of the join addresses is fixed. The others are known
 * only from lookups, which take up to 20 seconds and can fail.
 */
final class SimulatedLookup {
    private static final int[] DURATION_SECONDS = {0, 2, 8, 20};
    private static final long RESULT_TTL_NANOS = Duration.ofSeconds(30).toNanos();
    private static final long RETRY_INTERVAL_NANOS = Duration.ofSeconds(30).toNanos();
    private static final long SETTLED_INTERVAL_NANOS = Duration.ofMinutes(5).toNanos();

    private final IdentitySimulation world;
    private final SimulatedHost host;
    private final List<String> fixed;
    private List<String> result = List.of();
    private long nextEndNanos;
    private long lastEndNanos;
    private long lastSuccessNanos;
    private long firstEndNanos = Long.MAX_VALUE;

    SimulatedLookup(IdentitySimulation world, SimulatedHost host) {
        this.world = world;
        this.host = host;
        fixed = host.join.stream().filter(_ -> world.random.nextInt(3) == 0).toList();
        nextEndNanos = world.now + randomDurationNanos();
    }

    private long randomDurationNanos() {
        return Duration.ofSeconds(DURATION_SECONDS[world.random.nextInt(DURATION_SECONDS.length)])
                .toNanos();
    }

    void tick() {
        boolean isSkipped = !isFirstPending() && hasLeader() && world.now - lastEndNanos < SETTLED_INTERVAL_NANOS;
        if (world.now < nextEndNanos || isSkipped) {
            return;
        }
        if (world.hasFailingLookups && world.random.nextInt(4) == 0) {
            world.log(host.name + " fails to look up its join addresses");
        } else {
            result = world.joinAddresses(host);
            lastSuccessNanos = world.now;
            world.log(host.name + " finds " + result);
        }
        firstEndNanos = Math.min(firstEndNanos, world.now);
        lastEndNanos = world.now;
        nextEndNanos = world.now + RETRY_INTERVAL_NANOS + randomDurationNanos();
    }

    private boolean hasLeader() {
        return world.hosts.stream()
                .anyMatch(other -> other.isLeader()
                        && host.process.members.containsKey(other.name)
                        && other.side == host.side
                        && other.clusterId().equals(host.clusterId()));
    }

    boolean isFirstPending() {
        return firstEndNanos > world.now;
    }

    Duration sinceFirstEnded() {
        return Duration.ofNanos(Math.max(0, world.now - firstEndNanos));
    }

    List<String> addresses() {
        return Stream.concat(fixed.stream(), result.stream()).toList();
    }

    /** Returns the addresses that receive join requests. */
    List<String> contacted() {
        boolean mayChangeCluster = host.isServer ? host.disk.provisional : host.process.selector.hasNewJoinAddresses();
        return world.now - lastSuccessNanos < RESULT_TTL_NANOS || mayChangeCluster || !hasLeader()
                ? addresses()
                : fixed;
    }
}
