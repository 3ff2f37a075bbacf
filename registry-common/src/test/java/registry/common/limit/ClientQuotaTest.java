package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

class ClientQuotaTest {
    private static final InetAddress ONE = InetAddress.ofLiteral("10.0.0.1");
    private static final InetAddress OTHER = InetAddress.ofLiteral("10.0.0.2");

    private final ClientQuota limit = new ClientQuota(4, 3);

    @Test
    void oneClientLeavesRoomForOthers() {
        ClientQuota.Permit two = limit.tryAcquire(ONE, 2);
        assertThat(limit.tryAcquire(ONE, 2)).as("exceeds the per-client limit").isNull();
        assertThat(limit.tryAcquire(ONE, 1)).isNotNull();
        assertThat(limit.tryAcquire(OTHER, 2)).as("exceeds the total limit").isNull();
        assertThat(limit.tryAcquire(OTHER, 1)).isNotNull();
        two.close();
        two.close();
        assertThat(limit.tryAcquire(OTHER, 1)).isNotNull();
        assertThat(limit.tryAcquire(OTHER, 1)).isNotNull();
        assertThat(limit.tryAcquire(OTHER, 1)).isNull();
    }

    @Test
    void whoWantsMoreThanEachMayHaveGetsAllOfThat() {
        assertThat(limit.tryAcquire(ONE, 100)).isNotNull();
        assertThat(limit.tryAcquire(ONE, 1)).isNull();
        assertThat(limit.tryAcquire(OTHER, 1)).isNotNull();
    }

    @Test
    void whoWaitsGoesOnWhenOthersHaveEnded() throws Exception {
        ClientQuota.Permit first = limit.acquire(ONE, 3);
        var next = new FutureTask<>(() -> limit.acquire(ONE, 1));
        Thread waiter = Thread.ofPlatform().start(next);
        await().until(() -> waiter.getState() == Thread.State.TIMED_WAITING);
        first.close();
        next.get().close();
        assertThat(limit.tryAcquire(ONE, 3)).isNotNull();
    }

    @Test
    void aNetworkOfIpv6IsOneClient() {
        assertThat(limit.tryAcquire(InetAddress.ofLiteral("2001:db8::1:0"), 3)).isNotNull();
        assertThat(limit.tryAcquire(InetAddress.ofLiteral("2001:db8::2:0"), 1)).isNull();
        assertThat(limit.tryAcquire(InetAddress.ofLiteral("2001:db8:0:1::"), 1)).isNotNull();
    }
}
