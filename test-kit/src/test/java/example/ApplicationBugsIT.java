package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.health.HealthServicesRequest;
import com.ecwid.consul.v1.kv.model.PutParams;
import com.ecwid.consul.v1.session.model.NewSession;
import java.time.Duration;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.test.Agent;

/**
 * The tests in {@code docs/guides/test-failure-handling.md}. Each one exposes a faulty and a corrected application to
 * the same fault.
 */
@Tag("soak")
class ApplicationBugsIT extends SharedClusterBase {
    private final ConsulClient consul = client(cluster.agent("c1"));
    private final ScheduledExecutorService renewals = Executors.newScheduledThreadPool(2);

    @AfterEach
    void stopRenewals() {
        renewals.shutdownNow();
    }

    @Test
    void lockHolderStopsBeforeItsSuccessorStarts() {
        var faulty = new LockHolder.Faulty(consul, "locks/a");
        var corrected = new LockHolder.Corrected(consul, "locks/b");
        renewInBackground(faulty);
        renewInBackground(corrected);
        await().atMost(Duration.ofMinutes(1)).until(corrected::mayWork);

        cluster.agent("c1").freeze();
        cluster.agent("c1").markFailed();

        awaitSuccessor("locks/b");
        assertFalse(corrected.mayWork());
        awaitSuccessor("locks/a");
        assertTrue(faulty.mayWork(), "the bug: it works without the lock");
    }

    @Test
    void watcherFollowsIndexThatGoesBackward() {
        // Raise the index far above that of a new cluster.
        for (int i = 1; i <= 50; i++) {
            cluster.putKey("color", "blue " + i);
        }
        var faulty = new KeyWatcher.Faulty(consul, "color");
        var corrected = new KeyWatcher.Corrected(consul, "color");
        assertEquals("blue 50", faulty.poll());
        assertEquals("blue 50", corrected.poll());

        cluster.wipeServers();
        cluster.putKey("color", "green");

        assertEquals("blue 50", faulty.poll(), "the bug: it keeps the lost value");
        assertEquals("green", corrected.poll());
    }

    @Test
    void serviceRegistersAgainAfterAgentLosesItsState() {
        var faulty = new RegisteredService.Faulty(consul, "faulty");
        var corrected = new RegisteredService.Corrected(consul, "corrected");
        awaitDiscoverable("faulty");
        awaitDiscoverable("corrected");

        cluster.agent("c1").wipe();

        await().atMost(Duration.ofMinutes(1)).until(() -> {
            faulty.heartbeat();
            corrected.heartbeat();
            return isDiscoverable("corrected");
        });
        assertFalse(isDiscoverable("faulty"), "the bug: it runs but receives no traffic");
    }

    private void renewInBackground(LockHolder holder) {
        var unused = renewals.scheduleWithFixedDelay(holder::renew, 0, 1, TimeUnit.SECONDS);
    }

    /** Waits until a session on the server's node has acquired the lock. */
    private static void awaitSuccessor(String key) {
        ConsulClient server = client(cluster.agent("s1"));
        var lock = new PutParams();
        lock.setAcquireSession(
                server.sessionCreate(new NewSession(), QueryParams.DEFAULT).getValue());
        await().atMost(Duration.ofMinutes(1))
                .until(() -> server.setKVValue(key, "", lock).getValue());
    }

    private void awaitDiscoverable(String service) {
        await().atMost(Duration.ofMinutes(1)).until(() -> isDiscoverable(service));
    }

    private static boolean isDiscoverable(String service) {
        var passing = HealthServicesRequest.newBuilder().setPassing(true).build();
        return !client(cluster.agent("s1"))
                .getHealthServices(service, passing)
                .getValue()
                .isEmpty();
    }

    private static ConsulClient client(Agent agent) {
        return new ConsulClient(agent.http().getHost(), agent.http().getPort());
    }
}
