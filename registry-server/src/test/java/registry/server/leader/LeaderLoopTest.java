package registry.server.leader;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class LeaderLoopTest {
    /**
     * On a busy host, a server can gain and lose leadership before the leader loop notices that the
     * server was the leader. The loop must still report the loss.
     */
    @Test
    void reportsLeadershipLossForUnobservedTerm() {
        var signals = new Semaphore(0);
        var lost = new AtomicInteger();
        try (var loop = new LeaderLoop(() -> 0, signals, List.of(), lost::incrementAndGet)) {
            loop.start();
            await().atMost(10, SECONDS).until(() -> lost.get() > 0);
            int before = lost.get();
            signals.release();
            await().atMost(10, SECONDS).until(() -> lost.get() > before);
        }
    }
}
