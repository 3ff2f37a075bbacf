package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ConnectionLimiterTest {
    private static final InetAddress ONE = InetAddress.ofLiteral("10.0.0.1");
    private static final InetAddress OTHER = InetAddress.ofLiteral("10.0.0.2");

    private final List<String> ended = new ArrayList<>();
    private final ConnectionLimiter<String> limit = new ConnectionLimiter<>(4, 3, ended::add);

    @Test
    void whoHasTheMostLosesItsOldestPlace() {
        assertThat(limit.tryAcquire(ONE, "a")).isTrue();
        assertThat(limit.tryAcquire(ONE, "b")).isTrue();
        assertThat(limit.tryAcquire(ONE, "c")).isTrue();
        assertThat(limit.tryAcquire(ONE, "d")).as("exceeds the per-client limit").isFalse();
        assertThat(limit.tryAcquire(OTHER, "e")).isTrue();
        assertThat(ended).isEmpty();

        limit.touch(ONE, "a");
        limit.touch(ONE, "none");
        assertThat(limit.tryAcquire(OTHER, "f")).isTrue();
        assertThat(ended).containsExactly("b");

        limit.release(ONE, "b");
        limit.release(ONE, "a");
        limit.release(ONE, "a");
        assertThat(limit.tryAcquire(OTHER, "g")).isTrue();
        assertThat(ended).containsExactly("b");
    }

    @Test
    void aNetworkOfIpv6IsOneClient() {
        for (int n = 0; n < 3; n++) {
            limit.tryAcquire(InetAddress.ofLiteral("2001:db8::1:" + n), "host" + n);
        }
        assertThat(limit.tryAcquire(InetAddress.ofLiteral("2001:db8::2:0"), "same")).isFalse();
        assertThat(limit.tryAcquire(InetAddress.ofLiteral("2001:db8:0:1::"), "next")).isTrue();
    }
}
