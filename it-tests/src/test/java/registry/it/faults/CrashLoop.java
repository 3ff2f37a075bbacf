package registry.it.faults;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import registry.it.fixture.Node;

/** A supervisor that keeps restarting an agent whose configuration makes every startup fail. */
final class CrashLoop {
    private static final Duration RESTART_DELAY = Duration.ofSeconds(1);

    private final Node node;
    private final Thread supervisor;

    /**
     * Kills the agent, adds a check for a nonexistent service to its configuration so that startup fails, and starts
     * the restart loop.
     */
    CrashLoop(Node node) {
        this.node = node;
        node.kill();
        node.agent().reconfigure("checks", List.of(Map.of("name", "extra", "service_id", "mistyped", "ttl", "10s")));
        supervisor = Thread.ofPlatform().daemon().name("crash-loop").start(this::supervise);
    }

    private void supervise() {
        try {
            while (true) {
                node.agent().spawn().waitFor();
                Thread.sleep(RESTART_DELAY);
            }
        } catch (InterruptedException stopped) {
            node.kill();
        }
    }

    /** Stops the loop and repairs the configuration. The agent stays stopped. */
    void stop() throws InterruptedException {
        supervisor.interrupt();
        supervisor.join();
        node.agent().reconfigure("checks", List.of());
    }
}
