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
        assertThat(limit.take(ONE, "a")).isTrue();
        assertThat(limit.take(ONE, "b")).isTrue();
        assertThat(limit.take(ONE, "c")).isTrue();
        assertThat(limit.take(ONE, "d")).as("more than each may have").isFalse();
        assertThat(limit.take(OTHER, "e")).isTrue();
        assertThat(ended).isEmpty();

        limit.use(ONE, "a");
        limit.use(ONE, "none");
        assertThat(limit.take(OTHER, "f")).isTrue();
        assertThat(ended).containsExactly("b");

        limit.leave(ONE, "b");
        limit.leave(ONE, "a");
        limit.leave(ONE, "a");
        assertThat(limit.take(OTHER, "g")).isTrue();
        assertThat(ended).containsExactly("b");
    }

    @Test
    void aNetworkOfIpv6IsOneClient() {
        for (int n = 0; n < 3; n++) {
            limit.take(InetAddress.ofLiteral("2001:db8::1:" + n), "host" + n);
        }
        assertThat(limit.take(InetAddress.ofLiteral("2001:db8::2:0"), "same")).isFalse();
        assertThat(limit.take(InetAddress.ofLiteral("2001:db8:0:1::"), "next")).isTrue();
    }
}
