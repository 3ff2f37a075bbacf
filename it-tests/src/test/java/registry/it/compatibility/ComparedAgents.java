package registry.it.compatibility;

import static org.awaitility.Awaitility.await;

import java.util.Map;
import registry.it.fixture.AgentProcess;

/** Starts registry and Consul in the same way, for the tests that compare them. */
public final class ComparedAgents {
    private ComparedAgents() {}

    /** Starts an agent that sends no update check and elects itself quickly, and blocks until it is ready. */
    public static AgentProcess start(AgentProcess.Builder builder) {
        AgentProcess agent = builder.with("disable_update_check", true)
                .with("performance", Map.of("raft_multiplier", 1))
                .prepare();
        try {
            await().until(() -> {
                // Consul exits if a busy host makes it miss its startup deadline.
                if (!agent.isAlive()) {
                    agent.spawn();
                }
                return agent.isReady();
            });
        } catch (RuntimeException e) {
            agent.close();
            throw e;
        }
        return agent;
    }
}
