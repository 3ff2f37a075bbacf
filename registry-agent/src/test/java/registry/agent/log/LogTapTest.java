package registry.agent.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tests log taps. A tap receives the agent's log lines at its own log level, regardless of the configured level. */
class LogTapTest {
    private static final Logger AGENT = LoggerFactory.getLogger("registry.agent.http.Thing");
    private static final Logger JETTY = LoggerFactory.getLogger("org.eclipse.jetty.io.Thing");
    private static final Logger OTHER = LoggerFactory.getLogger("com.example.Thing");

    private final List<String> lines = new CopyOnWriteArrayList<>();

    @BeforeEach
    void setWarnLevel() {
        AgentLog.setLevel("warn");
    }

    @AfterEach
    void restoreLevel() {
        AgentLog.setLevel("warn");
    }

    @Test
    void receivesLinesBelowConfiguredLevelUntilClosed() throws Exception {
        try (AutoCloseable tap = AgentLog.tap("debug", false, lines::add)) {
            assertThat(tap).isNotNull();
            AGENT.debug("heard");
            AGENT.trace("too low");
            OTHER.info("libraries stay at warnings");
            OTHER.warn("also heard");
        }
        AGENT.warn("too late");
        assertThat(AGENT.isInfoEnabled()).isFalse();
        assertThat(lines).hasSize(2);
        assertThat(lines.getFirst()).endsWith("Z [DEBUG] agent.http: heard\n");
        assertThat(lines.getLast()).contains("[WARN]", "also heard");
    }

    @Test
    void exceptionMessageCannotForgeLogLine() throws Exception {
        String hostile = "x\n2026-11-25T00:00:00.000Z [INFO]  agent: forged\r\u001b[2J";
        var thrown = new IllegalStateException(hostile, new IllegalArgumentException(hostile));
        thrown.addSuppressed(new IllegalStateException(hostile));
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            AGENT.warn("failed", thrown);
        }
        assertThat(lines.getFirst())
                .contains("\tat registry.", "Caused by: ", "forged\\r\\u001b[2J")
                .doesNotContain("\r", "\u001b");
        assertThat(lines.getFirst().lines().skip(1)).allMatch(line -> line.startsWith("\t"));
    }

    /**
     * Streaming a line makes Jetty log at debug level. If a tap received that output, each line would produce another
     * in an endless loop.
     */
    @Test
    void doesNotReceiveJettyDebugLines() throws Exception {
        AgentLog.setLevel("trace");
        try (AutoCloseable tap = AgentLog.tap("trace", true, lines::add)) {
            assertThat(tap).isNotNull();
            JETTY.debug("wrote a line");
            AGENT.trace("heard");
        }
        assertThat(lines).hasSize(1);
        assertThat(lines.getFirst()).startsWith("{\"@level\":\"trace\"");
    }

    @Test
    void levelChangeDoesNotAffectTapAndPersistsAfterClose() throws Exception {
        try (AutoCloseable tap = AgentLog.tap("debug", false, lines::add)) {
            assertThat(tap).isNotNull();
            AgentLog.setLevel("err");
            AGENT.debug("still heard");
        }
        assertThat(AGENT.isWarnEnabled()).isFalse();
        assertThat(lines).hasSize(1);
    }
}
