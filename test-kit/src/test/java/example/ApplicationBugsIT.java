package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.health.HealthServicesRequest;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import registry.test.Agent;
import registry.test.TestClusterExtension;

/**
 * The tests in {@code docs/guides/test-failure-handling.md}. Each one exposes a faulty and a
 * corrected application to the same fault.
 */
class ApplicationBugsIT {
    @RegisterExtension static final TestClusterExtension cluster = TestClusterExtension.of(1);

    private ConsulClient consul;

    @BeforeEach
    void resetCluster() {
        cluster.reset();
        consul = client(cluster.agent("c1"));
    }

    @Test
    void lockHolderStopsWhenPartitioned() {
        var faulty = new LockHolder.Faulty(consul, "locks/a");
        var corrected = new LockHolder.Corrected(consul, "locks/b");
        assertTrue(faulty.mayWork() && corrected.mayWork());

        cluster.agent("c1").isolate();
        cluster.agent("c1").markFailed();

        ConsulClient otherSide = client(cluster.agent("s1"));
        assertNull(otherSide.getKVValue("locks/a").getValue().getSession());
        assertTrue(faulty.mayWork(), "the bug: it works without the lock");
        assertFalse(corrected.mayWork());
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

        await().atMost(Duration.ofMinutes(1))
                .until(() -> {
                    faulty.heartbeat();
                    corrected.heartbeat();
                    return isDiscoverable("corrected");
                });
        assertFalse(isDiscoverable("faulty"), "the bug: it runs but receives no traffic");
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
