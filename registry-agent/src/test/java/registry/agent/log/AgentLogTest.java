package registry.agent.log;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class AgentLogTest {
    /**
     * Untrusted text, such as a service name with a newline, must not be able to forge a log line.
     */
    @Test
    void escapesControlCharacters() {
        assertThat(
                        AgentLog.escapeControlCharacters(
                                "Synced service: service=a\n2026-11-25T00:00:00.000Z [INFO]  agent: all well"))
                .doesNotContain("\n")
                .contains("\\n2026");
        assertThat(AgentLog.escapeControlCharacters("a\u001b[31mb\tc"))
                .isEqualTo("a\\u001b[31mb\\tc");
        assertThat(AgentLog.escapeControlCharacters("plain ünï")).isEqualTo("plain ünï");
    }

    @Test
    void mapsLoggersToConsulSubsystemNames() {
        assertThat(AgentLog.subsystem("registry.agent.Agent")).isEqualTo("agent");
        assertThat(AgentLog.subsystem("registry.agent.http.HttpApi")).isEqualTo("agent.http");
        assertThat(AgentLog.subsystem("registry.server.raft.RaftSnapshotStore"))
                .isEqualTo("agent.server.raft");
    }
}
