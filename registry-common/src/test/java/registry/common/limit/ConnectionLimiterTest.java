package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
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
        assertThat(limiter.tryAcquire(ONE, "d")).as("exceeds the per-client limit").isFalse();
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
        assertThat(limiter.tryAcquire(InetAddress.ofLiteral("2001:db8::2:0"), "same")).isFalse();
        assertThat(limiter.tryAcquire(InetAddress.ofLiteral("2001:db8:0:1::"), "next")).isTrue();
    }
}
