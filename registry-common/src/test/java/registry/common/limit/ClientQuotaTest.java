package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

class ClientQuotaTest {
    private static final InetAddress ONE = InetAddress.ofLiteral("10.0.0.1");
    private static final InetAddress OTHER = InetAddress.ofLiteral("10.0.0.2");

    private final ClientQuota quota = new ClientQuota(4, 3);

    @Test
    void enforcesPerClientAndTotalLimits() {
        ClientQuota.Permit two = quota.tryAcquire(ONE, 2);
        assertThat(quota.tryAcquire(ONE, 2)).as("exceeds the per-client limit").isNull();
        assertThat(quota.tryAcquire(ONE, 1)).isNotNull();
        assertThat(quota.tryAcquire(OTHER, 2)).as("exceeds the total limit").isNull();
        assertThat(quota.tryAcquire(OTHER, 1)).isNotNull();
        two.close();
        two.close();
        assertThat(quota.tryAcquire(OTHER, 1)).isNotNull();
        assertThat(quota.tryAcquire(OTHER, 1)).isNotNull();
        assertThat(quota.tryAcquire(OTHER, 1)).isNull();
    }

    @Test
    void capsOversizedRequestAtPerClientLimit() {
        assertThat(quota.tryAcquire(ONE, 100)).isNotNull();
        assertThat(quota.tryAcquire(ONE, 1)).isNull();
        assertThat(quota.tryAcquire(OTHER, 1)).isNotNull();
    }

    @Test
    void unblocksWaiterWhenPermitIsReleased() throws Exception {
        ClientQuota.Permit first = quota.acquire(ONE, 3);
        var next = new FutureTask<>(() -> quota.acquire(ONE, 1));
        Thread waiter = Thread.ofPlatform().start(next);
        await().until(() -> waiter.getState() == Thread.State.TIMED_WAITING);
        first.close();
        next.get().close();
        assertThat(quota.tryAcquire(ONE, 3)).isNotNull();
    }

    @Test
    void treatsIpv6NetworkAsOneClient() {
        assertThat(quota.tryAcquire(InetAddress.ofLiteral("2001:db8::1:0"), 3)).isNotNull();
        assertThat(quota.tryAcquire(InetAddress.ofLiteral("2001:db8::2:0"), 1)).isNull();
        assertThat(quota.tryAcquire(InetAddress.ofLiteral("2001:db8:0:1::"), 1)).isNotNull();
    }

    @Test
    void chargesTotalInFullForRequestAboveClientLimit() {
        var bytes = new ClientQuota(100, 25);
        ClientQuota.Permit large = bytes.tryAcquire(ONE, 60);
        assertThat(bytes.used()).isEqualTo(60);
        assertThat(bytes.tryAcquire(ONE, 1)).isNull();
        assertThat(bytes.tryAcquire(OTHER, 60)).isNull();
        large.close();
        assertThat(bytes.used()).isZero();
    }
}
