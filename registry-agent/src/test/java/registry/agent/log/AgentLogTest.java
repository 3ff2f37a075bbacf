package registry.agent.log;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.core.ConsoleAppender;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import org.junit.jupiter.api.Test;

class AgentLogTest {
    /** Untrusted text, such as a service name with a newline, must not be able to forge a log line. */
    @Test
    void escapesControlCharacters() {
        assertThat(AgentLog.escapeControlCharacters(
                        "Synced service: service=a\n2026-11-25T00:00:00.000Z [INFO]  agent: all well"))
                .doesNotContain("\n")
                .contains("\\n2026");
        assertThat(AgentLog.escapeControlCharacters("a\u001b[31mb\tc")).isEqualTo("a\\u001b[31mb\\tc");
        assertThat(AgentLog.escapeControlCharacters("plain ünï")).isEqualTo("plain ünï");
    }

    @Test
    void commandsLogToStderr() {
        var context = new LoggerContext();
        new AgentLog().configure(context);

        assertThat(context.getLogger("ROOT").iteratorForAppenders())
                .toIterable()
                .extracting(appender -> ((ConsoleAppender<?>) appender).getTarget())
                .containsExactly("System.err");
    }

    @Test
    void mapsLoggersToConsulSubsystemNames() {
        assertThat(AgentLog.subsystem("registry.agent.Agent")).isEqualTo("agent");
        assertThat(AgentLog.subsystem("registry.agent.http.HttpApi")).isEqualTo("agent.http");
        assertThat(AgentLog.subsystem("registry.server.raft.RaftSnapshotStore")).isEqualTo("agent.server.raft");
    }

    @Test
    void jraftContainsFilteredMessages() throws IOException {
        var constants = new StringBuilder();
        for (String name : List.of("NodeImpl", "NodeImpl$ConfigurationCtx")) {
            String resource = "/com/alipay/sofa/jraft/core/" + name + ".class";
            try (InputStream code = AgentLog.class.getResourceAsStream(resource)) {
                constants.append(new String(code.readAllBytes(), ISO_8859_1));
            }
        }
        assertThat(AgentLog.FAILOVER_ERRORS).allMatch(constants.toString()::contains);
    }

    @Test
    void levelOfPlainOutputDependsOnlyOnItsStream() {
        assertThat(AgentLog.jsonLine("Node name: 'Error'".getBytes(UTF_8), false))
                .asString(UTF_8)
                .contains("\"@level\":\"info\"");
        assertThat(AgentLog.jsonLine("==> stopping server".getBytes(UTF_8), true))
                .asString(UTF_8)
                .contains("\"@level\":\"error\"");
    }
}
