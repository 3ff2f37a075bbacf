package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.log.AgentLog;

class ReadinessLogTest {
    private static final String RUNNING = "agent: Consul agent running!";
    private static final String ACQUIRED = "agent.server: cluster leadership acquired";
    private static final String SYNCED = "agent: Synced node info";

    private final List<String> lines = new ArrayList<>();
    private Optional<ReadinessLog.Leader> leader = Optional.empty();
    private long term;
    private Closeable tap;

    /** The thread of the test method, which differs from that of the lifecycle methods. */
    private volatile long testThread;

    @BeforeEach
    void captureLinesOfTestThread() {
        tap = AgentLog.tap("info", false, line -> {
            if (Thread.currentThread().threadId() == testThread) {
                lines.add(line.substring(line.indexOf(']') + 1).strip());
            }
        });
    }

    @AfterEach
    void stopCapturing() throws IOException {
        tap.close();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "start elect sync",
                "start sync elect",
                "elect start sync",
                "elect sync start",
                "sync start elect",
                "sync elect start"
            })
    void logsLeaderAndSyncOnlyAfterAllEvents(String events) {
        ReadinessLog readiness = create(/* isServer= */ true);
        for (String event : events.split(" ", -1)) {
            assertThat(lines).isSubsetOf(RUNNING);
            switch (event) {
                case "start" -> readiness.onStarted();
                case "sync" -> readiness.onNodeSynced();
                default -> elect(readiness, "n1");
            }
        }
        assertThat(lines)
                .containsExactly(RUNNING, ACQUIRED, elected("server", "n1"), SYNCED, "agent: Synced service 'consul'");
    }

    @Test
    void logsLeaderButNoSyncWhileNodeIsRejected() {
        ReadinessLog readiness = create(/* isServer= */ false);
        readiness.onStarted();
        elect(readiness, "s1");

        readiness.onNodeRejected();
        assertThat(lines).containsExactly(RUNNING, elected("client", "s1"));

        readiness.onNodeSynced();
        assertThat(lines).containsExactly(RUNNING, elected("client", "s1"), SYNCED);
    }

    @Test
    void logsEachChangeOfLeaderButNoReconnection() {
        ReadinessLog readiness = create(/* isServer= */ true);
        readiness.onStarted();
        readiness.onNodeSynced();
        elect(readiness, "n2");
        lines.clear();

        for (String name : new String[] {"n2", null, "n2", "n1", "n1", "n2"}) {
            elect(readiness, name);
        }

        assertThat(lines).containsExactly(ACQUIRED, elected("server", "n1"), elected("server", "n2"));
    }

    @Test
    void logsSameLeaderAgainInNewTerm() {
        ReadinessLog readiness = create(/* isServer= */ true);
        readiness.onStarted();
        readiness.onNodeSynced();
        elect(readiness, "n2");
        lines.clear();

        term++;
        elect(readiness, "n2");

        assertThat(lines).containsExactly(elected("server", "n2"));
    }

    private ReadinessLog create(boolean isServer) {
        testThread = Thread.currentThread().threadId();
        return new ReadinessLog("n1", isServer, /* isDevMode= */ false, () -> leader);
    }

    private void elect(ReadinessLog readiness, String name) {
        leader = Optional.ofNullable(name).map(known -> new ReadinessLog.Leader(known, term));
        readiness.update();
    }

    private static String elected(String role, String name) {
        return "agent.%s: New leader elected: payload=%s legacy=\"consul: New leader elected: %s\""
                .formatted(role, name, name);
    }
}
