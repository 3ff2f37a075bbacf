package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Test;

class ConnectionLimiterTest {
    private static final InetAddress ONE = InetAddress.ofLiteral("10.0.0.1");
    private static final InetAddress OTHER = InetAddress.ofLiteral("10.0.0.2");

    private final List<String> evicted = new ArrayList<>();
    private final ConnectionLimiter<String> limiter = new ConnectionLimiter<>(4, 3, evicted::add);

    @Test
    void evictsLeastRecentlyUsedConnectionOfLargestClient() {
        assertThat(limiter.tryAcquire(ONE, "a")).isTrue();
        assertThat(limiter.tryAcquire(ONE, "b")).isTrue();
        assertThat(limiter.tryAcquire(ONE, "c")).isTrue();
        assertThat(limiter.tryAcquire(ONE, "d"))
                .as("exceeds the per-client limit")
                .isFalse();
        assertThat(limiter.tryAcquire(OTHER, "e")).isTrue();
        assertThat(evicted).isEmpty();

        limiter.touch(ONE, "a");
        limiter.touch(ONE, "none");
        assertThat(limiter.tryAcquire(OTHER, "f")).isTrue();
        assertThat(evicted).containsExactly("b");

        limiter.release(ONE, "b");
        limiter.release(ONE, "a");
        limiter.release(ONE, "a");
        assertThat(limiter.tryAcquire(OTHER, "g")).isTrue();
        assertThat(evicted).containsExactly("b");
    }

    @Test
    void treatsIpv6NetworkAsOneClient() {
        for (int n = 0; n < 3; n++) {
            limiter.tryAcquire(InetAddress.ofLiteral("2001:db8::1:" + n), "host" + n);
        }
        assertThat(limiter.tryAcquire(InetAddress.ofLiteral("2001:db8::2:0"), "same"))
                .isFalse();
        assertThat(limiter.tryAcquire(InetAddress.ofLiteral("2001:db8:0:1::"), "next"))
                .isTrue();
    }

    /** Compares random operations with a model of the open connections and their sizes. */
    @Test
    void staysWithinMemoryLimitAndSparesSmallClient() {
        var random = new Random(1);
        Map<Integer, Long> sizes = new HashMap<>();
        var sized = new ConnectionLimiter<Integer>(500, 500, 10_000, _ -> true, sizes::remove);
        IntFunction<InetAddress> clientOf = id -> InetAddress.ofLiteral("10.0.1." + id % 8);
        sizes.put(-1, 100L);
        sized.tryAcquire(ONE, -1, 100);
        for (int step = 0; step < 20_000; step++) {
            int id = random.nextInt(200);
            Long size = sizes.get(id);
            long bytes = 1 + random.nextLong(random.nextBoolean() ? 100 : 3_000);
            if (size == null) {
                sizes.put(id, bytes);
                sized.tryAcquire(clientOf.apply(id), id, bytes);
            } else if (random.nextInt(4) == 0) {
                sizes.remove(id);
                sized.release(clientOf.apply(id), id);
            } else {
                sizes.put(id, bytes);
                sized.charge(clientOf.apply(id), id, bytes - size);
            }
            assertThat(sizes.values().stream().mapToLong(Long::longValue).sum()).isLessThanOrEqualTo(10_000);
            assertThat(sizes).containsKey(-1);
        }
        sizes.keySet().stream().filter(id -> id >= 0).toList().forEach(id -> sized.release(clientOf.apply(id), id));
        sizes.put(1_000, 9_900L);
        sized.tryAcquire(OTHER, 1_000, 9_900);
        assertThat(sizes).as("no bytes have leaked").containsKeys(-1, 1_000);
    }

    @Test
    void manySmallClientsDoNotLockOutNewClient() {
        var sized = new ConnectionLimiter<String>(1_000, 9, 2_000, _ -> true, evicted::add);
        for (int n = 0; n < 200; n++) {
            sized.tryAcquire(InetAddress.ofLiteral("10.0.1." + n), "idle" + n, 10);
        }
        sized.tryAcquire(ONE, "probe", 20);
        assertThat(evicted).containsExactly("idle0", "idle1");
    }

    @Test
    void doesNotGrowWhileHeapIsNearlyFull() {
        var sized = new ConnectionLimiter<String>(9, 9, 2_000, bytes -> bytes <= 20, evicted::add);
        sized.tryAcquire(ONE, "a", 20);
        sized.tryAcquire(OTHER, "b", 10);
        assertThat(evicted).containsExactly("a");
    }
}
